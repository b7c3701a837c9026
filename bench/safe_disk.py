"""The folder for the data of cluster.py, on a file system that docs/guide/disks.md calls safe."""

import argparse
import contextlib
import json
import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

from testbed import ROOT, mounts

GB = 1 << 30
GIGABYTES = 16
# Topics get this share of the space beyond the first GB. The rest is for journals, the nodes' reserve and the file system.
TOPIC_SHARE = 0.9
# Not XFS, which counts space as used that it has preallocated for growing files: up to as much again as they hold.
LOOP_FILE_SYSTEM = "ext4"
# Without discards, which would free the image's blocks again, and without work in the background after the mount.
MKFS = {"xfs": ["mkfs.xfs", "-q", "-K"],
        "ext4": ["mkfs.ext4", "-q", "-m", "0", "-E", "nodiscard,lazy_itable_init=0,lazy_journal_init=0"]}


def add_options(parser: argparse.ArgumentParser) -> None:
    place = parser.add_mutually_exclusive_group()
    place.add_argument("--folder", type=Path,
                       help="for the nodes' data; default: build/bench, or a loop device there if it isn't safe")
    place.add_argument("--loop-device", choices=MKFS,
                       help=f"always use a loop device, with this file system; default: {LOOP_FILE_SYSTEM}")
    parser.add_argument("--disk-gigabytes", type=int, default=GIGABYTES, metavar="N",
                        help=f"the most disk space to use; default: {GIGABYTES}")


def topic_bytes_max(options: argparse.Namespace) -> int:
    """Of all replicas of one pass's topic. One such topic exists at a time."""
    return int((options.disk_gigabytes - 1) * GB * TOPIC_SHARE)


def output_of(*command: object) -> str:
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise OSError(f"{command[0]} failed: {done.stderr.strip()}")
    return done.stdout.strip()


def judge(kind: str, mount_options: str, has_journal: bool) -> tuple[str, bool]:
    """A file system's description, and whether it is safe. `has_journal` matters only for ext4."""
    if kind == "ext4" and not has_journal:
        return "ext4 without a journal", False
    if {"nobarrier", "barrier=0"} & set(mount_options.split(",")):
        return f"{kind} without barriers", False
    return kind, kind in MKFS


def inspect(path: Path) -> tuple[str, bool]:
    found = json.loads(output_of("findmnt", "--json", "-o", "FSTYPE,OPTIONS,MAJ:MIN", "--target", path))["filesystems"][-1]
    device = Path("/sys/dev/block", found["maj:min"].strip()).resolve().name
    return judge(found["fstype"], found["options"], any(Path("/proc/fs/jbd2").glob(f"{device}-*")))


@contextlib.contextmanager
def loop_mount(parent: Path, kind: str, gigabytes: int, is_quick: bool) -> Iterator[Path]:
    """The mount, the device and its image go with the bench's last process, even after a kill."""
    if os.geteuid() != 0:
        raise OSError("it needs root")
    mounts.enter_mount_namespace()
    with tempfile.NamedTemporaryFile(prefix="image-", dir=parent) as image:
        os.posix_fallocate(image.fileno(), 0, gigabytes * GB)
        if not is_quick:
            # A block's first write would also change the outer file system's metadata, and slow the early passes.
            output_of("dd", "if=/dev/zero", f"of={image.name}", "bs=16M", f"count={gigabytes * 64}", "oflag=direct",
                      "conv=notrunc,fsync")
        # With direct I/O, the image has no second page cache that would serve the reads of a backlog.
        device = output_of("losetup", "--find", "--show", "--direct-io=on", image.name)
        mount_point = parent / "mount"
        try:
            output_of(*MKFS[kind], device)
            mount_point.mkdir()
            mounts.mount(device, mount_point, kind, 0)
        finally:
            # The kernel defers this while the device is mounted.
            output_of("losetup", "--detach", device)
    try:
        yield mount_point
    finally:
        mounts.unmount(mount_point)


@contextlib.contextmanager
def folder(options: argparse.Namespace) -> Iterator[Path]:
    """An empty folder, which is deleted afterwards. Prints its file system, with a warning if that isn't safe."""
    parent = options.folder or ROOT / "build" / "bench"
    parent.mkdir(parents=True, exist_ok=True)
    if shutil.disk_usage(parent).free < options.disk_gigabytes * GB:
        raise SystemExit(f"bench: {parent} needs {options.disk_gigabytes} GB of free disk space")
    with contextlib.ExitStack() as made:
        path = Path(made.enter_context(tempfile.TemporaryDirectory(prefix="disk-", dir=parent))).resolve()
        place = f"in {parent}"
        if options.loop_device or not (options.folder or inspect(path)[1]):
            try:
                kind = options.loop_device or LOOP_FILE_SYSTEM
                path = made.enter_context(loop_mount(path, kind, options.disk_gigabytes, options.quick))
                place = "on a loop device"
            except OSError as failure:
                if options.loop_device:
                    raise SystemExit(f"bench: no loop device: {failure}") from failure
                print(f"# no loop device: {failure}. --folder chooses another file system")
        description, is_safe = inspect(path)
        warning = "" if is_safe else "; NOT SAFE by docs/guide/disks.md, so these figures aren't for reports"
        print(f"# file system: {description} {place}{warning}", flush=True)
        yield path
