"""A real file system on a disk that can be slow, hang or lose its power. It needs root, and `enter_mount_namespace` first.

The disk is a loop device over a file that this module serves through FUSE, in a process of its own. That process keeps
the former content of every sector that was written since the last flush, and a power cut puts it back.
"""

import errno
import os
import random
import select
import struct
import subprocess
import sys
import time
from pathlib import Path

from testbed.disk_limits import DiskLimits
from testbed.mounts import mount, unmount
from testbed.waiting import wait_until

SECTOR_BYTES = 512
REQUEST_BYTES_MAX = 128 * 1024
FORMAT_COMMANDS = {
    "ext4": ["mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0"],
    "xfs": ["mkfs.xfs", "-q"],
}

# From <linux/fuse.h>.
FORGET, GETATTR, OPEN, READ, WRITE, STATFS, RELEASE, FSYNC = 2, 3, 14, 15, 16, 17, 18, 20
FLUSH, INIT, INTERRUPT, BATCH_FORGET = 25, 26, 36, 42
BIG_WRITES, DIRECT_IO = 1 << 5, 1
REQUEST_HEADER = struct.Struct("<IIQ24x")
TRANSFER = struct.Struct("<8xQI20x")


class Medium:
    """The image file, and the means to take back its unflushed writes."""

    def __init__(self, image: str) -> None:
        self.file = os.open(image, os.O_RDWR)
        self.flushed_sectors: dict[int, bytes] = {}
        self.has_power = True
        self.write_seconds = 0.0
        self.refused_text = b""
        self.is_volatile = True
        self.limits: DiskLimits | None = None

    def write(self, position: int, data: bytes) -> None:
        assert position % SECTOR_BYTES == 0 and len(data) % SECTOR_BYTES == 0
        if self.is_volatile:
            before = os.pread(self.file, len(data), position)
            for start in range(0, len(data), SECTOR_BYTES):
                self.flushed_sectors.setdefault(position + start, before[start:start + SECTOR_BYTES])
        os.pwrite(self.file, data, position)

    def cut_power(self, kept_share: float, chance: random.Random) -> None:
        self.has_power = False
        for position, content in self.flushed_sectors.items():
            if chance.random() >= kept_share:
                os.pwrite(self.file, content, position)
        self.flushed_sectors.clear()

    def respond(self, operation: int, body: bytes) -> bytes | int:
        """The response to a FUSE request, or an error number."""
        if operation == INIT:
            return struct.pack("<IIIIHHI40x", 7, 26, 0, BIG_WRITES, 1, 1, REQUEST_BYTES_MAX)
        if operation == GETATTR:
            size = os.fstat(self.file).st_size
            return struct.pack("<Q8xQQQ36xII12xI4x", 3600, 1, size, size // SECTOR_BYTES, 0o100600, 1, 4096)
        if operation == STATFS:
            return struct.pack("<40xIII28x", 4096, 255, 4096)
        if operation == OPEN:
            return struct.pack("<QI4x", 0, DIRECT_IO)
        if operation in (FLUSH, RELEASE):
            return b""
        if operation not in (READ, WRITE, FSYNC):
            return errno.ENOSYS
        if not self.has_power:
            return errno.EIO
        if operation == FSYNC:
            if self.limits:
                time.sleep(self.limits.flush())
            self.flushed_sectors.clear()
            return b""
        position, size = TRANSFER.unpack_from(body)
        if self.limits and (wait := self.limits.transfer(position, size, time.monotonic())):
            time.sleep(wait)
        if operation == READ:
            return os.pread(self.file, size, position)
        if self.refused_text and self.refused_text in body:
            return errno.EIO
        if self.write_seconds:
            time.sleep(self.write_seconds)
        self.write(position, body[TRANSFER.size:])
        return struct.pack("<I4x", size)


def serve(image: str, channel: int) -> None:
    """Runs until standard input closes. Each line there is a command, which gets a line as its response."""
    medium = Medium(image)
    hangs = False
    while True:
        if 0 in select.select([0] if hangs else [0, channel], [], [])[0]:
            command = sys.stdin.readline().split()
            if not command:
                return
            hangs = command[0] == "hang"
            if command[0] == "cut":
                medium.cut_power(float(command[1]), random.Random(command[2]))
            elif command[0] == "on":
                medium.has_power = True
            elif command[0] == "slow":
                medium.write_seconds = float(command[1])
            elif command[0] == "refuse":
                medium.refused_text = "".join(command[1:]).encode()
            elif command[0] == "keep":
                medium.is_volatile = False
            elif command[0] == "limit":
                medium.limits = DiskLimits(float(command[1]), float(command[2]))
            elif command[0] == "totals" and medium.limits:
                print(medium.limits.transferred_bytes, medium.limits.operations, medium.limits.flushes, end="")
            print(flush=True)
            continue
        try:
            request = os.read(channel, 2 * REQUEST_BYTES_MAX)
            _, operation, unique = REQUEST_HEADER.unpack_from(request)
            if operation in (FORGET, INTERRUPT, BATCH_FORGET):
                continue
            response = medium.respond(operation, request[REQUEST_HEADER.size:])
            status, body = (-response, b"") if isinstance(response, int) else (0, response)
            os.write(channel, struct.pack("<IiQ", 16 + len(body), status, unique) + body)
        except OSError as failure:
            if failure.errno == errno.ENODEV:
                return
            # The kernel has withdrawn the request.
            if failure.errno not in (errno.ENOENT, errno.EAGAIN):
                raise


class VolatileDisk:
    """Formats a disk in the new `folder`, and mounts it at `path`. Call `remove` once nothing uses it."""

    def __init__(self, folder: Path, kind: str, size_mb: int = 512, format_options: tuple[str, ...] = ()) -> None:
        self.kind = kind
        self.path = folder / "mounted"
        self.device = folder / "device"
        image = folder / "image"
        self.path.mkdir(parents=True)
        self.device.touch()
        with image.open("wb") as file:
            file.truncate(size_mb << 20)
        subprocess.run([*FORMAT_COMMANDS[kind], *format_options, image], check=True)
        channel = os.open("/dev/fuse", os.O_RDWR | os.O_NONBLOCK)
        mount("volatile", self.device, "fuse", 0, f"fd={channel},rootmode=100000,user_id=0,group_id=0,allow_other")
        # In a session of its own: it has to outlive an interrupted test, whose exit waits for the disk.
        self.server = subprocess.Popen([sys.executable, "-B", "-m", __name__, image, str(channel)], pass_fds=[channel],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True)
        os.close(channel)
        self._mount()

    def hang(self) -> None:
        """Requests get no response until `resume`."""
        self._command("hang")

    def resume(self) -> None:
        self._command("on")

    def delay_writes(self, seconds: float) -> None:
        self._command(f"slow {seconds}")

    def limit(self, bytes_per_second: float, operations_per_second: float) -> None:
        """The limits are the device's, so they also bind the kernel's writeback."""
        self._command(f"limit {bytes_per_second} {operations_per_second}")

    def totals(self) -> list[int]:
        """The bytes, operations and flushes since `limit`."""
        return [int(word) for word in self._command("totals").split()]

    def keep_all_writes(self) -> None:
        """Saves the processor time that preparing for a power cut takes."""
        self._command("keep")

    def fail_writes(self, word: str) -> None:
        """Writes that contain the word fail. An empty one ends that."""
        self._command(f"refuse {word}")

    def cut_power(self, kept_share: float, seed: int) -> None:
        """Each unflushed sector survives with the probability `kept_share`. All requests fail until `restore_power`."""
        self._command(f"cut {kept_share} {seed}")

    def restore_power(self) -> None:
        """Mounts the file system again, without its page cache. Its users must have ended."""
        self._unmount()
        self.resume()
        self._mount()

    def remove(self) -> None:
        try:
            self.resume()
            self._unmount()
        finally:
            unmount(self.device)
            self.server.communicate()

    def _command(self, line: str) -> str:
        assert self.server.stdin is not None and self.server.stdout is not None
        print(line, file=self.server.stdin, flush=True)
        response: str = self.server.stdout.readline()
        assert response, "the disk's process has ended"
        return response

    def _mount(self) -> None:
        subprocess.run(["mount", "-t", self.kind, "-o", "loop", self.device, self.path], check=True)

    def _unmount(self) -> None:
        def is_detached() -> bool:
            return not subprocess.run(["losetup", "-j", self.device], capture_output=True, check=True).stdout

        if not is_detached():
            subprocess.run(["umount", self.path], check=True)
        wait_until("the loop device is free", is_detached)


if __name__ == "__main__":
    serve(sys.argv[1], int(sys.argv[2]))
