"""The producer and the readers of the long run: processes whose output is checked line by line."""

import os
import subprocess
from pathlib import Path

from testbed.process import Server, die_with_parent

from tests.soak.long_run.records import Acknowledgements, Output

READ_BYTES = 1 << 20


class Client(Server):
    def __init__(self, title: str, folder: Path, command: list[str], output: Output | Acknowledgements) -> None:
        super().__init__(title, folder / f"{title}.log")
        self.output, self.rest, self.is_at_end = output, b"", False
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                            preexec_fn=die_with_parent)
        assert self.process.stdin is not None and self.process.stdout is not None
        self.input, self.pipe = self.process.stdin, self.process.stdout

    def fileno(self) -> int:
        return self.pipe.fileno()

    def read(self) -> None:
        """Checks the lines that have arrived. It blocks unless the pipe is readable."""
        data = os.read(self.fileno(), READ_BYTES)
        self.is_at_end = not data
        *lines, self.rest = (self.rest + data).split(b"\n")
        for line in lines:
            self.output.add(line)
