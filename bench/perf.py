"""Runs Linux's `perf` beside a pass of a bench."""

import contextlib
import os
import shutil
import signal
import subprocess
from collections.abc import Iterator, Sequence

from testbed.process import die_with_parent


def require_perf(subject: str) -> None:
    if os.geteuid() != 0 or not shutil.which("perf"):
        raise SystemExit(f"bench: {subject} need root, and perf from the package linux-perf")


@contextlib.contextmanager
def running_perf(arguments: Sequence[object]) -> Iterator[None]:
    """Runs `perf stat` or `perf record` for as long as the block."""
    command = [str(part) for part in ["perf", *arguments, "--delay=-1", "--control=fd:0,1"]]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as perf:
        assert perf.stdin and perf.stdout
        try:
            print("enable", file=perf.stdin, flush=True)
            if "ack" not in perf.stdout.readline():
                raise SystemExit(f"bench: perf doesn't start:\n{perf.communicate()[1]}")
            yield
        finally:
            perf.send_signal(signal.SIGINT)
            perf.wait()
