"""Runs the README's example "From a file to a query" word for word.

The example uses the default ports, so it runs in a network namespace of its own.
"""

import fcntl
import os
import re
import socket
import sqlite3
import struct
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path
from typing import Self

from testbed import ROOT
from testbed.guide import run_shell
from testbed.process import Server, die_with_parent
from testbed.waiting import TIMEOUT_SECONDS, poll

SIOCSIFFLAGS, IFF_UP = 0x8914, 1
TOTALS = {"Prague": 42, "Brno": 12}


class Terminal(Server):
    """The command that the reader leaves running."""

    def __init__(self, command: Sequence[str]) -> None:
        super().__init__(" ".join(command), Path("terminal.log"))
        self.command = command

    def launch(self) -> Self:
        return self.spawn(self.command)

    def is_ready(self) -> bool:
        return "moldau: ready" in self.log_text()


def check_readme_example(moldau: Path) -> None:
    """Runs the example in an empty folder, with none of the caller's variables."""
    namespaces = ["--net"] if os.geteuid() == 0 else ["--net", "--map-root-user"]
    with tempfile.TemporaryDirectory(prefix="readme-") as folder:
        variables = {"PATH": f"{moldau.parent}:/usr/bin:/bin", "HOME": folder, "MOLDAU_BIN": str(moldau),
                     "PYTHONPATH": str(ROOT / "testing/python"), "PYTHONDONTWRITEBYTECODE": "1"}
        done = subprocess.run(["unshare", *namespaces, sys.executable, "-m", __name__], cwd=folder,
                              env=variables, capture_output=True, text=True, preexec_fn=die_with_parent, check=False)
        logs = [f"{log.name}:\n{log.read_text(errors='replace')[-4000:]}" for log in Path(folder).glob("*.log")]
        assert done.returncode == 0, "\n".join([done.stderr, *logs])


def bring_loopback_up() -> None:
    with socket.socket() as handle:
        fcntl.ioctl(handle, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def read_totals() -> dict[str, int]:
    with closing(sqlite3.connect("shop.db", timeout=TIMEOUT_SECONDS)) as database:
        if not database.execute("SELECT 1 FROM sqlite_master WHERE name = 'revenue'").fetchall():
            return {}
        return dict(database.execute("SELECT shop, total FROM revenue"))


def run_example() -> None:
    section = (ROOT / "README.md").read_text().partition("\n## From a file to a query\n")[2].partition("\n## ")[0]
    (command,) = re.findall(r"Leave `(moldau [^`]+)` running", section)
    load, store, read = re.findall(r"^```\w+\n(.*?)^```$", section, re.DOTALL | re.MULTILINE)
    with Terminal(command.split()) as terminal:
        counts = run_shell(load, Path.cwd(), {})
        assert re.search(r"Prague\W+2\b", counts), counts
        run_shell(store, Path.cwd(), {})
        answers = run_shell(read, Path.cwd(), {})
        assert re.search(r'"total": ?12\b.*Prague\W+42\b.*Brno\W+12\b', answers, re.DOTALL), answers
        totals = poll(read_totals, lambda found: found == TOTALS, TIMEOUT_SECONDS)
        assert totals == TOTALS, totals
        assert terminal.stop() == 0


if __name__ == "__main__":
    del os.environ["PYTHONPATH"]
    bring_loopback_up()
    run_example()
