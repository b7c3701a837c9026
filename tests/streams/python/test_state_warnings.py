"""The application warns where its offsets and its stores disagree, and its advice gives the right result."""

import logging
import logging.handlers
import re
from datetime import timedelta

import moldau.streams as ms
from cluster_case import ClusterCase
from testbed.waiting import wait_until


class StateWarnings(ClusterCase):
    def setUp(self):
        super().setUp()
        self.log = logging.handlers.BufferingHandler(10_000)
        logging.getLogger("moldau.streams").addHandler(self.log)
        self.addCleanup(logging.getLogger("moldau.streams").removeHandler, self.log)

    def warnings(self, text):
        return [record.getMessage() for record in self.log.buffer if text in record.getMessage()]

    def run_until(self, result, counts=True, **options):
        """Counts or copies the input until a new record of the output has this value."""
        flow = ms.Builder()
        records = flow.stream(self.input).map_values(str.lower)
        if counts:
            records = records.group_by(lambda _: "all").count("s").to_stream()
        records.to(self.output, value=ms.JSON)
        before = len(self.read())
        with ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder, **options) as app:
            wait_until(f"the output has {result}", lambda: app.wait(timedelta(0)) or result in self.read()[before:])

    def follow_advice(self, text, count):
        [warning] = self.warnings(text)
        self.tool(*re.search("`moldau (.*?)`", warning)[1].split())
        self.log.flush()
        self.run_until(count)
        self.assertEqual(self.read()[-count:], list(range(1, count + 1)))
        self.assertEqual(self.warnings("streams reset"), [])

    def test_state_without_offsets(self):
        self.write("a")
        self.run_until(1)
        self.tool("group", "delete", self.name)
        self.run_until(2)
        self.follow_advice("but no committed offsets", 1)

    def test_a_store_that_was_removed_and_comes_back(self):
        for count in (1, 2):
            self.write("a")
            self.run_until(count)
        self.write("b")
        self.run_until("b", counts=False)
        self.assertEqual(self.warnings("streams reset"), [])
        self.write("c")
        self.run_until(3)
        self.follow_advice(f"store s lacks the records of {self.input}", 4)

    def test_a_failed_record_behind_the_last_commit(self):
        self.write(["a", "b", 0, "c"])
        with self.assertRaisesRegex(ms.StreamsError, "at offset 2"):
            self.run_until("c", counts=False, guarantee="at_least_once", commit_interval=timedelta(hours=1))
        [warning] = self.warnings("is committed up to offset 0")
        self.assertIn("set on_bad_record", warning)
        self.run_until("c", counts=False, on_bad_record=ms.OnError.SKIP)
        self.assertEqual(self.read()[-3:], ["a", "b", "c"])
