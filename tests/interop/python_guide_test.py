"""Runs the programs of docs/guide/python-client.md with confluent-kafka. Only the broker's address differs."""

import re
import signal
import subprocess
import unittest

from testbed import install
from testbed.cases import FaultTest
from testbed.guide import fenced_blocks
from testbed.process import die_with_parent
from testbed.tool import against
from testbed.waiting import TIMEOUT_SECONDS


def prepare_for_ctrl_c():
    die_with_parent()
    # A shell's background job inherits an ignored SIGINT.
    signal.signal(signal.SIGINT, signal.SIG_DFL)


class PythonClientPage(FaultTest):
    def setUp(self):
        super().setUp()
        install.ensure("python")
        self.broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": 1}).start()
        self.tool(self.broker, "topic", "create", "orders", "-p", 3)
        self.producer, self.consumer = (
            [install.PYTHON, "-c", block.replace("localhost:9092", self.broker.bootstrap)]
            for block in fenced_blocks("python-client.md", "python"))

    def run_program(self, command):
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)

    def count_committed_records(self):
        described = against(self.broker, "group", "describe", "billing").out
        return sum(map(int, re.findall(r"orders +\d+ +(\d+) ", described)))

    def consume_until(self, total):
        """The consumer's lines, if it gets Ctrl-C once its group has committed `total` records."""
        output = self.folder / "consumed"
        with output.open("w") as out:
            process = subprocess.Popen(self.consumer, stdout=out, preexec_fn=prepare_for_ctrl_c)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.until("the orders are committed", lambda: self.count_committed_records() == total)
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 0)
        return output.read_text().splitlines()

    def test_a_second_run_of_the_consumer_prints_only_newer_orders(self):
        self.assertEqual(self.run_program(self.producer).returncode, 0)
        self.assertEqual(sorted(self.consume_until(3), key=lambda line: line.split()[0]),
                         ["ann tea", "ann milk", "bob cake"])
        self.tool(self.broker, "produce", "orders", "-k", "ann", stdin='{"product": "soup"}\n')
        self.assertEqual(self.consume_until(4), ["ann soup"])

    def test_keys_get_the_same_partitions_as_with_our_producer(self):
        self.tool(self.broker, "topic", "alter", "orders", "-p", 31)
        self.assertEqual(self.run_program(self.producer).returncode, 0)
        self.tool(self.broker, "produce", "orders", "-K", ":", stdin="ann:{}\nbob:{}\n")
        places = self.tool(self.broker, "consume", "orders", "-e", "-f", "%k %p\\n").lines
        self.assertEqual((len(places), len(set(places))), (5, 2), places)

    def test_the_producer_fails_if_its_records_are_refused(self):
        self.tool(self.broker, "topic", "alter", "orders", "-c", "max.message.bytes=10")
        done = self.run_program(self.producer)
        self.assertEqual(done.returncode, 1)
        self.assertIn("3 records weren't acknowledged", done.stderr)

    def test_a_record_whose_processing_failed_comes_again(self):
        self.tool(self.broker, "produce", "orders", "-k", "ann", stdin="no JSON\n")
        for _ in range(2):
            self.assertIn("JSONDecodeError", self.run_program(self.consumer).stderr)


if __name__ == "__main__":
    unittest.main()
