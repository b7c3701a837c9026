"""A disk whose writes a control group limits, as a container's may be. Needs root."""

import contextlib
import ctypes
import os
import subprocess
from pathlib import Path

from testbed import mounts
from testbed.volatile_disk import FORMAT_COMMANDS

GROUPS = Path("/sys/fs/cgroup")
# Version 1 limits only the writes that the group's own threads submit, and not the kernel's writeback.
IS_VERSION_1 = (GROUPS / "blkio").is_dir()
SECTOR_BYTES = 512


def create_memory_file() -> int:
    """conda-forge's Python is built for old systems, so it lacks `os.memfd_create`."""
    close_on_exec = 1
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(b"disk", close_on_exec)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


class ContainerDisk:
    """XFS on a loop device in memory, mounted at `path`. Call `remove` once its processes have ended."""

    def __init__(self, folder: Path, size_mb: int) -> None:
        self.path = folder / "mounted"
        self.path.mkdir(parents=True)
        with contextlib.ExitStack() as made:
            memory = create_memory_file()
            made.callback(os.close, memory)
            os.ftruncate(memory, size_mb << 20)
            image = f"/proc/{os.getpid()}/fd/{memory}"
            subprocess.run([*FORMAT_COMMANDS["xfs"], image], check=True)
            subprocess.run(["mount", "--no-canonicalize", "-o", "loop", image, self.path], check=True)
            made.callback(mounts.unmount, self.path)
            device = self.path.stat().st_dev
            self.device = f"{os.major(device)}:{os.minor(device)}"
            self.group = (GROUPS / "blkio" if IS_VERSION_1 else GROUPS) / f"moldau-bench-{os.getpid()}-{os.minor(device)}"
            self.group.mkdir()
            made.callback(self.group.rmdir)
            self.made = made.pop_all()

    def limit(self, bytes_per_second: float, operations_per_second: float) -> None:
        if IS_VERSION_1:
            (self.group / "blkio.throttle.write_bps_device").write_text(f"{self.device} {bytes_per_second:.0f}")
            (self.group / "blkio.throttle.write_iops_device").write_text(f"{self.device} {operations_per_second:.0f}")
        else:
            (self.group / "io.max").write_text(
                f"{self.device} wbps={bytes_per_second:.0f} wiops={operations_per_second:.0f}")

    def add_process(self, pid: int) -> None:
        (self.group / "cgroup.procs").write_text(str(pid))

    def totals(self) -> list[int]:
        """The bytes, writes and flushes that the device has completed, after it has merged adjacent writes."""
        counts = [int(word) for word in Path(f"/sys/dev/block/{self.device}/stat").read_text().split()]
        return [counts[6] * SECTOR_BYTES, counts[4], counts[15]]

    def remove(self) -> None:
        self.made.close()
