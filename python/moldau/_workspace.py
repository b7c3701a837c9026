"""A temporary folder and child processes that never outlive this process, even after a SIGKILL.

Two shells wait for the end of a pipe each. The kernel closes a process's pipes however it ends.

- The watchdog leads the children's process group. Only this process holds its pipe; it then kills the group.
- The cleaner's pipe is also held by every child. It removes the folder once nothing can write there.

PR_SET_PDEATHSIG doesn't suit: it fires when the starting thread ends, and it removes no folder. The two are shells so
that killing every Python process by name spares them.
"""

import atexit
import contextlib
import os
import shutil
import signal
import tempfile
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

from .__main__ import IGNORED_SIGNALS

WATCHDOG = "kill -s KILL 0"
CLEANER = 'command -p rm -rf -- "$1"'

_open_workspaces: set[Workspace] = set()
# Held while pipes are opened or closed, and across a fork.
_pipes_lock = threading.RLock()


class Process:
    """A child process. `subprocess` would pass the calling thread's blocked signals on to it."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self._status: int | None = None
        self._lock = threading.Lock()

    def poll(self) -> int | None:
        """The exit status, negative for a signal, or None while the process runs."""
        with self._lock:
            return self._reap(os.WNOHANG)

    def send_signal(self, number: int) -> None:
        with self._lock:
            if self._reap(os.WNOHANG) is None:
                os.kill(self.pid, number)

    def kill(self) -> None:
        """Returns once the process has ended."""
        self.send_signal(signal.SIGKILL)
        with self._lock:
            self._reap(0)

    def _reap(self, options: int) -> int | None:
        if self._status is None:
            try:
                pid, status = os.waitpid(self.pid, options)
            except ChildProcessError:
                # The application ignores SIGCHLD or reaps children itself. `subprocess` reports 0 too.
                pid, status = self.pid, 0
            if pid != 0:
                self._status = os.waitstatus_to_exitcode(status)
        return self._status


def _spawn(command: Sequence[str], group: int, output: str, descriptors: Mapping[int, int],
           environment: Mapping[str, str]) -> Process:
    """`descriptors` maps the child's numbers to ours. Group 0 is a new process group."""
    actions: list[tuple[object, ...]] = [(os.POSIX_SPAWN_DUP2, ours, theirs) for theirs, ours in descriptors.items()]
    if 0 not in descriptors:
        actions.append((os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0))
    actions.append((os.POSIX_SPAWN_OPEN, 1, output, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600))
    actions.append((os.POSIX_SPAWN_DUP2, 1, 2))
    return Process(os.posix_spawn(command[0], list(command), environment, file_actions=actions, setpgroup=group,
                                  setsigmask=(), setsigdef=IGNORED_SIGNALS))


class Workspace:
    def __init__(self) -> None:
        self._children: list[Process] = []
        self._shells: list[Process] = []
        self._pipes: list[int] = []
        with _pipes_lock:
            self.folder = Path(tempfile.mkdtemp(prefix="moldau-")).absolute()
            _open_workspaces.add(self)
            try:
                _, self._cleaner_pipe = self._start_shell(CLEANER)
                self._watchdog, _ = self._start_shell(WATCHDOG)
            except BaseException:
                self.close()
                raise

    @property
    def is_open(self) -> bool:
        """False after `close`, and in a forked child."""
        return self in _open_workspaces

    def spawn(self, command: Sequence[str], log: Path, environment: Mapping[str, str]) -> Process:
        """Starts a child that appends its output to `log`."""
        with _pipes_lock:
            assert self.is_open
            # glibc 2.28 leaves close-on-exec set when a descriptor is duplicated onto itself.
            number = 4 if self._cleaner_pipe == 3 else 3
            child = _spawn(command, self._watchdog.pid, str(log), {number: self._cleaner_pipe}, environment)
            self._children.append(child)
        return child

    def close(self) -> None:
        """Kills the children, waits for them and removes the folder."""
        with _pipes_lock:
            if not self.is_open:
                return
            for child in self._children:
                child.send_signal(signal.SIGKILL)
            for child in self._children:
                child.kill()
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(self.folder)
            for shell in self._shells:
                shell.kill()
            self._release()

    def _start_shell(self, action: str) -> tuple[Process, int]:
        """Returns the shell, and the pipe whose closing runs `action`."""
        read_end, write_end = os.pipe()
        self._pipes.append(write_end)
        script = f"trap '' HUP INT TERM; read -r line; {action}"
        try:
            shell = _spawn(["/bin/sh", "-c", script, "moldau-watchdog", str(self.folder)], 0, os.devnull, {0: read_end}, {})
        finally:
            os.close(read_end)
        self._shells.append(shell)
        return shell, write_end

    def _release(self) -> None:
        _open_workspaces.remove(self)
        while self._pipes:
            os.close(self._pipes.pop())


def _close_all() -> None:
    for workspace in list(_open_workspaces):
        workspace.close()


def _release_all_after_fork() -> None:
    """A forked child must neither keep its parent's clusters alive nor stop them."""
    for workspace in list(_open_workspaces):
        workspace._release()
    _pipes_lock.release()


atexit.register(_close_all)
os.register_at_fork(before=_pipes_lock.acquire, after_in_parent=_pipes_lock.release,
                    after_in_child=_release_all_after_fork)
