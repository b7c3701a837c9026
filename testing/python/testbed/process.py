"""The life of a server's process: launch, readiness, stop and kill."""

import ctypes
import re
import signal
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from testbed.waiting import TIMEOUT_SECONDS, wait_until

LIBC = ctypes.CDLL(None, use_errno=True)
PR_SET_PDEATHSIG = 1
SANITIZER_REPORT = re.compile(rb"ERROR: AddressSanitizer|WARNING: ThreadSanitizer")


def die_with_parent() -> None:
    """For `preexec_fn`: the child doesn't outlive a test that was killed."""
    LIBC.prctl(PR_SET_PDEATHSIG, signal.SIGKILL)


def write_properties(path: Path, properties: Mapping[str, object]) -> None:
    """Leaves out the properties whose value is None."""
    path.write_text("".join(f"{key}={value}\n" for key, value in properties.items() if value is not None))


class Server:
    """A process that appends its output to `log` and may be started again. Not thread-safe.

    Subclasses define `launch`, which calls `spawn`, and `is_ready`.
    """

    ready_seconds: float = TIMEOUT_SECONDS
    stop_seconds: float = TIMEOUT_SECONDS
    stop_signal = signal.SIGTERM
    error: type[Exception] = AssertionError

    def __init__(self, title: str, log: Path) -> None:
        self.title = title
        self.log = log
        self.process: subprocess.Popen[bytes] | None = None
        self.log_start = 0

    def launch(self) -> Self:
        """Starts the process and doesn't wait for it."""
        raise NotImplementedError

    def is_ready(self) -> bool:
        raise NotImplementedError

    def spawn(self, command: Sequence[object], **options: Any) -> Self:
        """`options` are those of `subprocess.Popen`."""
        assert not self.alive(), f"{self.title} runs already"
        with open(self.log, "ab") as log:
            self.log_start = log.tell()
            self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, preexec_fn=die_with_parent, **options)
        return self

    def start(self) -> Self:
        self.launch()
        return self.wait_until_ready()

    def wait_until_ready(self) -> Self:
        """Kills the process if it doesn't get ready."""
        def has_started() -> bool:
            assert self.process is not None, f"{self.title} wasn't launched"
            if (status := self.process.poll()) is not None:
                raise self.error(f"{self.title} ended with {status} before it was ready\n{self.log_tail()}")
            return self.is_ready()

        try:
            wait_until(f"{self.title} is ready", has_started, self.ready_seconds, details=self.log_tail, error=self.error)
        except self.error:
            self.kill()
            raise
        return self

    @property
    def pid(self) -> int:
        assert self.process is not None, f"{self.title} doesn't run"
        return self.process.pid

    def alive(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def check_alive(self) -> None:
        if not self.alive():
            status = f" with {self.process.returncode}" if self.process else ""
            raise self.error(f"{self.title} has ended{status}\n{self.log_tail()}")

    def wait_for_exit(self, seconds: float = TIMEOUT_SECONDS) -> int:
        """Returns the exit status. Kills the process and fails if it still runs after `seconds`."""
        assert self.process is not None, f"{self.title} doesn't run"
        try:
            return self.process.wait(seconds)
        except subprocess.TimeoutExpired:
            raise self.error(f"{self.title} didn't end within {seconds} s\n{self.log_tail()}") from None
        finally:
            self.kill()

    def stop(self) -> int | None:
        """Shuts down cleanly. Returns the exit status, or None if there is no process."""
        if self.process is None:
            return None
        self.process.send_signal(self.stop_signal)
        return self.wait_for_exit(self.stop_seconds)

    def kill(self) -> None:
        """kill -9. Fails if a sanitizer has reported an error, which would otherwise pass for the test's own kill."""
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None
            output = self.log.read_bytes()[self.log_start:] if self.log.exists() else b""
            if report := SANITIZER_REPORT.search(output):
                raise AssertionError(f"{self.title}: {output[report.start():][:20_000].decode(errors='replace')}")

    def memory_mb(self, field: str) -> float:
        """`field` is VmRSS for the resident memory, or VmHWM for its peak."""
        for line in Path(f"/proc/{self.pid}/status").read_text().splitlines():
            if line.startswith(f"{field}:"):
                return int(line.split()[1]) / 1024
        raise self.error(f"{self.title} has no {field}: it has ended")

    def log_text(self) -> str:
        return self.log.read_text(errors="replace") if self.log.exists() else ""

    def log_tail(self, size_bytes: int = 4000) -> str:
        return self.log_text()[-size_bytes:]

    def __enter__(self) -> Self:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()


def child_processes(parent: int) -> list[int]:
    found = []
    for file in Path("/proc").glob("[0-9]*/stat"):
        try:
            if int(file.read_bytes().rpartition(b")")[2].split()[1]) == parent:
                found.append(int(file.parent.name))
        except OSError:
            continue  # It has ended.
    return found
