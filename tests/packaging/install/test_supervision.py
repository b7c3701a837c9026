"""The program's side of systemd's protocols. tests/platforms/test_systemd.py runs the units under a real systemd."""

import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.node import TEMPORARY_FOLDER, Node
from testbed.ports import free_port
from testbed.process import die_with_parent, write_properties
from testbed.waiting import TIMEOUT_SECONDS


class Supervision(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-supervision-", dir="/tmp")))
        self.systemd = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.systemd.bind(str(self.folder / "notify"))
        self.systemd.settimeout(TIMEOUT_SECONDS)
        self.journal = self.folder / "journal"

    def launch(self, *words, **variables):
        with self.journal.open("w") as journal:
            stream = self.journal.stat()
            process = subprocess.Popen(
                [os.environ["MOLDAU_BIN"], *words], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=journal,
                preexec_fn=die_with_parent, env={**os.environ, "NOTIFY_SOCKET": str(self.folder / "notify"),
                                                 "JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}", **variables})
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def receive_until(self, wanted):
        """Returns the messages before it."""
        return list(iter(lambda: self.systemd.recv(4096).decode(), wanted))

    def test_a_node_reports_its_start_its_temporary_folders_and_that_it_is_alive(self):
        node = Node("moldau", self.folder, {"moldau.cores": 3, "metadata.log.dir": self.folder / "metadata",
                                            "moldau.audit.dir": self.folder / "audit"})
        process = self.launch("start", node.config, WATCHDOG_USEC="1000000")
        self.assertIn(f"STATUS=Serving, but {node.data} {TEMPORARY_FOLDER}", self.receive_until("READY=1")[-1])
        for _ in range(3):
            self.receive_until("WATCHDOG=1")
        for name in ("log.dirs", "metadata.log.dir", "moldau.audit.dir"):
            self.assertRegex(self.journal.read_text(), rf"(?m)^<4>\S+ warning config: \S+ {TEMPORARY_FOLDER}.* {name}$")
        process.terminate()
        self.receive_until("STATUS=")
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 0)

    def test_a_standalone_worker_reports_its_start_and_its_temporary_offsets(self):
        node = self.enterContext(Node("moldau", self.folder))
        write_properties(self.folder / "worker", {
            "bootstrap.servers": node.bootstrap, "listeners": f"http://127.0.0.1:{free_port()}",
            "offset.storage.file.filename": self.folder / "offsets"})
        self.launch("connect", "standalone", self.folder / "worker", WATCHDOG_USEC="1000000")
        self.receive_until("READY=1")
        self.receive_until("WATCHDOG=1")
        self.assertRegex(self.journal.read_text(), rf"(?m)^<4>.*/offsets {TEMPORARY_FOLDER}")

    def test_a_failed_start_is_not_ready_and_each_line_is_an_error(self):
        node = Node("moldau", self.folder)
        self.enterContext(socket.create_server(("127.0.0.1", node.port)))
        for more, code, cause in (((), 1, str(node.port)), (("--override", "num.partitions=many"), 2, "num.partitions")):
            self.assertEqual(self.launch("start", node.config, *more).wait(TIMEOUT_SECONDS), code)
            self.assertRegex(self.journal.read_text(), f"(?m)^<3>.*{cause}")
            self.assertRegex(self.journal.read_text(), r"\A(<\d>.*\n)+\Z")
        self.systemd.sendto(b"end", self.systemd.getsockname())
        self.assertNotIn("READY=1", self.receive_until("end"))

    def test_a_redirected_log_has_no_priorities(self):
        self.assertEqual(self.launch("start", self.folder / "missing", JOURNAL_STREAM="0:1").wait(TIMEOUT_SECONDS), 2)
        self.assertRegex(self.journal.read_text(), "^moldau: cannot read")
