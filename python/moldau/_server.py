"""One server of a cluster: a node or the Connect worker."""

import os
import re
import signal
from collections.abc import Iterable, Mapping, Sequence

from .__main__ import PROGRAM
from ._properties import write_properties
from ._workspace import Process, Workspace

LOG_TAIL_LINES = 50


class ClusterError(RuntimeError):
    """A server didn't start, exited by itself, or refused a request."""


def describe_exit(status: int) -> str:
    if status < 0:
        return f"was killed by signal {-status} ({signal.strsignal(-status)})"
    return f"exited with status {status}"


class Server:
    def __init__(self, name: str, workspace: Workspace, subcommand: Sequence[str], properties: Mapping[str, str]) -> None:
        self.name = name
        # None while the server is meant to be down.
        self.process: Process | None = None
        self._workspace = workspace
        file = workspace.folder / f"{name.replace(' ', '-')}.properties"
        write_properties(file, properties)
        self._command = [PROGRAM, *subcommand, str(file)]
        self._log = file.with_suffix(".log")
        self._log.touch()
        self._saved_log = ""

    def launch(self) -> None:
        assert self.process is None
        self.process = self._workspace.spawn(self._command, self._log, os.environ)

    def check_alive(self) -> None:
        """Raises, once, if the server has exited by itself."""
        status = None if self.process is None else self.process.poll()
        if status is not None:
            self.process = None
            raise ClusterError(f"{self.name} {describe_exit(status)}\n{self.log_tail()}")

    def check_honours(self, names: Iterable[str]) -> None:
        """Raises if the started server warns that it ignores one of these properties: a test would miss the warning."""
        log = self.log()
        for name in names:
            if found := re.search(rf" ({re.escape(name)} (is not a known property|has no effect|is ignored).*)", log):
                raise ClusterError(f"{self.name}: {found[1]}")

    def log(self) -> str:
        """The last text that was read remains after the folder is removed."""
        try:
            self._saved_log = self._log.read_text("utf-8", "replace")
        except FileNotFoundError:
            pass
        return self._saved_log

    def log_tail(self) -> str:
        return "\n".join(f"{self.name} | {line}" for line in self.log().splitlines()[-LOG_TAIL_LINES:])
