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
import subprocess
import tempfile
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

WATCHDOG = "kill -s KILL 0"
CLEANER = 'command -p rm -rf -- "$1"'

_open_workspaces: set[Workspace] = set()
# Held while pipes are opened or closed, and across a fork.
_pipes_lock = threading.RLock()


Process = subprocess.Popen[bytes]


def kill_and_wait(process: Process) -> None:
    process.kill()
    process.wait()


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
        with _pipes_lock, log.open("ab") as output:
            assert self.is_open
            child = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                     pass_fds=[self._cleaner_pipe], process_group=self._watchdog.pid)
            self._children.append(child)
        return child

    def close(self) -> None:
        """Kills the children, waits for them and removes the folder."""
        with _pipes_lock:
            if not self.is_open:
                return
            for child in self._children:
                child.kill()
            for child in self._children:
                child.wait()
            with contextlib.suppress(FileNotFoundError):
                shutil.rmtree(self.folder)
            for shell in self._shells:
                kill_and_wait(shell)
            self._release()

    def _start_shell(self, action: str) -> tuple[Process, int]:
        """Returns the shell, and the pipe whose closing runs `action`."""
        read_end, write_end = os.pipe()
        self._pipes.append(write_end)
        script = f"trap '' HUP INT TERM; read -r line; {action}"
        try:
            shell = subprocess.Popen(["/bin/sh", "-c", script, "moldau-watchdog", self.folder], env={}, stdin=read_end,
                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, process_group=0)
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
        # They aren't this process's children, so `poll` marks them as ended. That prevents a ResourceWarning.
        for process in workspace._children + workspace._shells:
            process.poll()
    _pipes_lock.release()


atexit.register(_close_all)
os.register_at_fork(before=_pipes_lock.acquire, after_in_parent=_pipes_lock.release,
                    after_in_child=_release_all_after_fork)
