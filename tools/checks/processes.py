"""Runs commands in process groups of their own, and stops them with everything that they started."""

import contextlib
import os
import select
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import NamedTuple

from tools import pidfd

POLL_SECONDS = 0.1
GRACE_SECONDS = 3
LOW_PRIORITY = ["nice", "-n", "19"]


class Ended(NamedTuple):
    status: int
    timed_out: bool
    wall_seconds: float
    processor_seconds: float


def descendants(pid: int) -> list[int]:
    """Finds also the children that have left the process group, such as ninja's compilers."""
    children: dict[int, list[int]] = {}
    for path in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError, IndexError):
            parent = int((path / "stat").read_bytes().rpartition(b")")[2].split()[1])
            children.setdefault(parent, []).append(int(path.name))
    found = list(children.get(pid, []))
    for child in found:
        found += children.get(child, [])
    return found


def terminate(pid: int, exited: int) -> None:
    """Asks the group to end, then kills the descendants. Descriptors guard against reused process ids."""
    with contextlib.ExitStack() as stack:
        handles = []
        for child in descendants(pid):
            with contextlib.suppress(ProcessLookupError):
                handles.append(pidfd.open_process(child))
                stack.callback(os.close, handles[-1])
        os.killpg(pid, signal.SIGTERM)
        select.select([exited], [], [], GRACE_SECONDS)
        for handle in handles:
            with contextlib.suppress(ProcessLookupError):
                pidfd.send_signal(handle, signal.SIGKILL)


def run(command: list[str], directory: Path, environment: Mapping[str, str], log: Path, stop: threading.Event,
        timeout: float = float("inf"), on_line: Callable[[str], None] | None = None) -> Ended:
    """Runs `command` with its output in `log`, until it ends, `timeout` seconds pass or `stop` is set."""
    log.parent.mkdir(parents=True, exist_ok=True)
    began = time.monotonic()
    with log.open("wb") as output, log.open("rb") as reader:
        # A group, not a session: Linux shares the processor evenly between sessions, whatever their nice values.
        process = subprocess.Popen(command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=output,
                                   stderr=subprocess.STDOUT, process_group=0)
        exited = pidfd.open_process(process.pid)
        partial, timed_out = b"", False
        try:
            while True:
                has_ended = bool(select.select([exited], [], [], POLL_SECONDS)[0])
                if on_line:
                    *lines, partial = (partial + reader.read()).split(b"\n")
                    for line in lines:
                        on_line(line.decode(errors="replace"))
                if has_ended:
                    break
                timed_out = time.monotonic() - began > timeout
                if timed_out or stop.is_set():
                    terminate(process.pid, exited)
                    break
        finally:
            # The leader isn't reaped yet, so its id still names this group.
            os.killpg(process.pid, signal.SIGKILL)
            _, status, usage = os.wait4(process.pid, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            os.close(exited)
    return Ended(process.returncode, timed_out, time.monotonic() - began, usage.ru_utime + usage.ru_stime)
