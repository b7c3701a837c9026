"""`moldau up` runs all parts, and starts and stops them together."""

import json
import os
import signal
import socket
import tempfile
import unittest
import urllib.request
from pathlib import Path

from testbed.ports import free_ports
from testbed.process import Server, child_processes
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS

PORT_OPTIONS = ("--port", "--registry-port", "--connect-port", "--http-port", "--postgres-port", "--console-port")


class AllParts(Server):
    def __init__(self, folder):
        super().__init__("moldau up", folder / "up.log")
        self.folder = folder
        self.ports = dict(zip(PORT_OPTIONS, free_ports(len(PORT_OPTIONS)), strict=True))
        self.variables = {}

    def launch(self):
        options = [word for pair in self.ports.items() for word in pair]
        return self.spawn([os.environ["MOLDAU_BIN"], "up", *options], cwd=self.folder, env=os.environ | self.variables)

    def is_ready(self):
        return b"moldau: ready\n" in self.log.read_bytes()[self.log_start:]

    def url(self, option):
        return f"http://127.0.0.1:{self.ports[option]}"

    def get(self, option, path):
        with urllib.request.urlopen(self.url(option) + path, timeout=TIMEOUT_SECONDS) as response:
            return json.load(response)

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=f"localhost:{self.ports['--port']}")
        assert done.code == 0, done.err + self.log_tail()
        return done

    def parts(self):
        return {Path(f"/proc/{pid}/cmdline").read_text().split("\0")[1]: pid for pid in child_processes(self.pid)}


class Up(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.up = AllParts(self.folder)
        self.addCleanup(self.up.stop)

    def assert_ended(self, parts):
        self.assertEqual([name for name, pid in parts.items() if Path(f"/proc/{pid}").exists()], [])

    def test_a_view_is_served_and_goes_on_after_a_restart(self):
        self.up.start()
        self.assertEqual(self.up.get("--registry-port", "/subjects"), [])
        self.up.tool("produce", "sales", stdin='{"shop": "Brno", "amount": 7}\n')
        self.up.tool("sql", "CREATE MATERIALIZED VIEW revenue AS SELECT shop, sum(amount) AS total FROM sales GROUP BY ALL",
                     "--worker", self.up.url("--connect-port"))
        parts = self.up.parts()
        self.assertEqual(set(parts), {"start", "connect", "console", "serve"})
        self.assertEqual(self.up.stop(), 0, self.up.log_tail())
        self.assert_ended(parts)

        self.up.start()
        self.up.tool("produce", "sales", stdin='{"shop": "Brno", "amount": 5}\n')
        self.assertEqual(self.up.get("--http-port", "/views/revenue/rows/Brno?wait"), {"shop": "Brno", "total": 12})
        self.assertEqual({path.name for path in self.folder.iterdir()}, {"moldau-data", "up.log"})

    def test_the_end_of_one_part_stops_the_others(self):
        parts = self.up.start().parts()
        os.kill(parts["console"], signal.SIGKILL)
        self.assertEqual(self.up.wait_for_exit(), 1)
        self.assertIn("console was killed by signal 9", self.up.log_text())
        self.assert_ended(parts)

    def test_the_settings_for_another_cluster_are_ignored(self):
        (self.folder / "other.properties").write_text("security.protocol=SSL\n")
        self.up.variables = {"MOLDAU_PROFILE": "missing", "MOLDAU_COMMAND_CONFIG": str(self.folder / "other.properties"),
                             "MOLDAU_BOOTSTRAP_SERVER": "127.0.0.1:1"}
        self.up.start()
        self.assertEqual(self.up.get("--connect-port", "/connectors"), [])

    def test_a_port_in_use_is_refused_with_its_option(self):
        with socket.create_server(("127.0.0.1", self.up.ports["--postgres-port"])):
            self.assertNotEqual(self.up.launch().wait_for_exit(), 0)
        self.assertIn("choose another port with --postgres-port", self.up.log_text())
        self.assertFalse((self.folder / "moldau-data").exists())


if __name__ == "__main__":
    unittest.main()
