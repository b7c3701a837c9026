"""Writes state.tar.xz: a broker's data and a state folder, after release 0.5 has run program.py.

MOLDAU_BIN and PYTHONPATH must name the program and the Python package of commit 47a3b7bb.
"""

import subprocess
import tarfile
import tempfile
from pathlib import Path

import program
from testbed.node import Node
from testbed.waiting import wait_until

if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        with Node("moldau", folder, program.BROKER) as node:
            def tool(*words, stdin=None):
                subprocess.run([node.command()[0], "-b", node.bootstrap, *words], input=stdin, text=True, check=True)

            for topic in ("visits", "users", "out"):
                tool("topic", "create", topic, "--partitions", "2")
            tool("produce", "users", "--json", stdin=program.records(str, 1000))
            tool("produce", "visits", "--json", stdin=program.records(lambda _: 12345678, 2000))
            with program.application(node, folder, program.build()) as app:
                wait_until("all are processed", lambda: app.metrics().processed == 4 * len(program.USERS))
            assert node.stop() == 0
        with tarfile.open(Path(__file__).with_name("state.tar.xz"), "w:xz") as archive:
            for part in ("data", "state"):
                archive.add(folder / part, part)
