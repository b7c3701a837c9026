"""Memory file systems that only this process and its children see, for tests of full and read-only disks."""

import ctypes
import functools
import os
from pathlib import Path

from testbed.process import LIBC

CLONE_NEWNS, CLONE_NEWUSER = 0x00020000, 0x10000000
MS_RDONLY, MS_REMOUNT, MS_REC, MS_PRIVATE = 1, 32, 1 << 14, 1 << 18
MNT_DETACH = 2
FULL = "No space left on device"
READ_ONLY = "Read-only file system"


def check_errno(result: int) -> None:
    if result != 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))


def mount(what: str, where: Path | str, kind: str | None, flags: int, options: str = "") -> None:
    check_errno(LIBC.mount(what.encode(), str(where).encode(), kind.encode() if kind else None, flags, options.encode()))


def unmount(where: Path) -> None:
    LIBC.umount2(str(where).encode(), MNT_DETACH)


@functools.cache
def enter_mount_namespace() -> None:
    """Call this before the first `mount`. Users other than root also get a user namespace.

    Further calls do nothing. Children that stayed behind in the first namespace would keep its mounts for ever.
    """
    user, group = os.geteuid(), os.getegid()
    check_errno(LIBC.unshare(CLONE_NEWNS if user == 0 else CLONE_NEWNS | CLONE_NEWUSER))
    if user != 0:
        with open("/proc/self/setgroups", "w") as file:
            file.write("deny")
        for name, own in (("uid_map", user), ("gid_map", group)):
            with open(f"/proc/self/{name}", "w") as file:
                file.write(f"0 {own} 1")
    mount("none", "/", None, MS_REC | MS_PRIVATE)
