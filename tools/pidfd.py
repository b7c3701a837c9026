"""Descriptors of processes. conda-forge's Python is built for old kernels, so its `os` and `signal` lack these calls."""

import ctypes
import os

# The same on every processor.
SEND_SIGNAL, OPEN = 424, 434
LIBC = ctypes.CDLL(None, use_errno=True)


def call_kernel(*arguments: int) -> int:
    result: int = LIBC.syscall(*map(ctypes.c_long, arguments))
    if result < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return result


def open_process(pid: int) -> int:
    """The descriptor becomes readable when the process ends. Raises ProcessLookupError if it is gone."""
    return call_kernel(OPEN, pid, 0)


def send_signal(descriptor: int, number: int) -> None:
    call_kernel(SEND_SIGNAL, descriptor, number, 0, 0)
