"""Every example of the guide, run as a reader would run it. Needs MOLDAU_BIN and MOLDAU_EXAMPLES."""

import os
import shutil
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.node import Node

FOLDER = Path(__file__).resolve().parents[3] / "docs" / "guide" / "examples"
SECONDS = 60


class Examples(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-guide-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.broker = Node("moldau", cls.folder, {"moldau.admin.port": "-1"})
        cls.broker.start()
        cls.addClassCleanup(cls.broker.kill)
        cls.ran = set()

    def run_example(self, name, bootstrap=None):
        self.ran.add(name)
        done = subprocess.run([Path(os.environ["MOLDAU_EXAMPLES"]) / name, bootstrap or self.broker.bootstrap],
                              text=True, capture_output=True, timeout=SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_first_programs(self):
        self.assertIn("sent to offset 0", self.run_example("first_producer"))
        self.assertIn("greetings: hello", self.run_example("first_consumer"))
        self.assertIn("1000 delivered", self.run_example("callbacks"))
        self.assertEqual(self.run_example("coroutines"), "the cluster answers\nsent\n")
        self.assertEqual(self.run_example("asio"), "sent, told on the loop's thread\n")

    def test_consumers(self):
        self.assertEqual(self.run_example("record_loop"),
                         "baskets at 0: apples\nbaskets at 1: pears\nbaskets at 2: plums\nwoken\n")
        self.assertEqual(self.run_example("rebalancing"), "given jobs-0\npaint\ngone jobs-0\ncommitted 1\n")
        self.assertEqual(self.run_example("positions"),
                         "the first: 0\nat offset 7: 7\nfrom minute 4 on: 4\nbehind by 4\n")
        self.assertEqual(self.run_example("pattern"), "sensors.cellar\nsensors.roof\n")
        self.assertEqual(self.run_example("long_work"), "converted a long one\n")

    def test_share_consumer(self):
        self.assertEqual(self.run_example("share_consumer"), "invoice 17 is printed at attempt 2\n")

    def test_groups_of_ones_own(self):
        self.assertEqual(self.run_example("assignor"), "the large one has all, the small one 0\n")
        lines = self.run_example("group_member").splitlines()
        self.assertEqual(lines[0], "anna has 0 1 2 3 4 5")
        # The last that each was told: together they have everything.
        last = {line.split()[0]: line.split()[2:] for line in lines}
        self.assertEqual(sorted(last["anna"] + last["bert"]), list("012345"))

    def test_transactions(self):
        self.assertEqual(self.run_example("transactions"), "transferred\n")
        self.assertEqual(self.run_example("read_process_write"), "1 receipt committed\n")

    def test_admin(self):
        self.assertEqual(self.run_example("admin"), "orders: made\nretention.ms = 86400000\norders-0 ends at 0\n")

    def test_errors(self):
        lines = self.run_example("errors").splitlines()
        self.assertEqual(lines[0], "request.timeout.ms=soon: must be a whole number")
        self.assertIn("did you mean linger.ms?", lines[1])
        self.assertIn("UNKNOWN_TOPIC_OR_PARTITION", lines[2])
        self.assertEqual(lines[3], "closed")

    def test_a_client_without_a_log_function_says_that_it_finds_no_broker(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{closed.getsockname()[1]}"
            with subprocess.Popen([Path(os.environ["MOLDAU_EXAMPLES"]) / "first_producer", address],
                                  text=True, stderr=subprocess.PIPE) as program:
                line = program.stderr.readline()
                program.kill()
        self.assertRegex(line, f"^moldau: .*{address}")

    def test_serdes(self):
        out = self.run_example("typed")
        self.assertIn("cellar: 11.5", out)
        self.assertRegex(out, r"the value of temperatures-\d+ at offset \d+: a temperature takes 12 bytes")
        lines = self.run_example("json").splitlines()
        self.assertEqual(lines[:2], ['{"amount":3,"customer":"alice"}', "alice"])
        self.assertIn("isn't the JSON that is expected", lines[2])

    def test_statistics_and_properties(self):
        out = self.run_example("statistics")
        self.assertRegex(out, r"\S+:\d+: [1-9]\d* answers")
        self.assertIn('moldau_client_broker_connected{client_id="inspector",kind="admin"', out)
        out = self.run_example("properties")
        self.assertIn("key.deserializer means nothing here", out)
        self.assertIn("group billing", out)

    def test_tracing(self):
        out = self.run_example("tracing")
        self.assertIn("traceparent: 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01", out)
        self.assertIn("same trace", out)

    def test_testing(self):
        self.assertEqual(self.run_example("in_memory"), "a crate of apples, after 3 requests\n")

    @classmethod
    def tearDownClass(cls):
        left = {path.stem for path in FOLDER.glob("*.cpp")} - cls.ran
        if left:
            raise AssertionError(f"examples that no test runs: {sorted(left)}")


if __name__ == "__main__":
    unittest.main()
