"""Today's package goes on from the stores, topics and commits that release 0.5 has written."""

import shutil
import subprocess
import tarfile
import tempfile
import unittest
from datetime import timedelta
from pathlib import Path

import moldau.streams as ms
from released import program
from test_application import until_answer
from testbed.node import Node
from testbed.waiting import wait_until


class ReleasedState(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        with tarfile.open(Path(program.__file__).with_name("state.tar.xz")) as archive:
            archive.extractall(self.folder)
        self.node = self.enterContext(Node("moldau", self.folder, program.BROKER))

    def tool(self, *words, stdin=""):
        return subprocess.run([self.node.command()[0], "-b", self.node.bootstrap, *words], input=stdin, text=True,
                              check=True, stdout=subprocess.PIPE, timeout=60).stdout

    def erase_commit_metadata(self):
        subprocess.run([self.node.command()[0], "kafka-consumer-groups", "--bootstrap-server", self.node.bootstrap,
                        "--group", "app", "--reset-offsets", "--all-topics", "--to-current", "--execute"],
                       check=True, stdout=subprocess.PIPE, timeout=60)

    def visit_again(self, visits):
        """Returns the number of restored records."""
        self.tool("produce", "visits", "--json", stdin=program.records(lambda _: 1, 2000 + visits))
        with self.assertLogs("moldau.streams", "WARNING") as logs:
            with program.application(self.node, self.folder, program.build()) as app:
                for store in ("as-written", "rewritten", "typed", "windows"):
                    until_answer(lambda: [row.value for row in app.store(store).range()], [visits] * len(program.USERS))
                wait_until("every visit has met its user",
                           lambda: len(self.tool("consume", "out", "-e").splitlines()) == visits * len(program.USERS))
        self.assertIn("state is of release 0.5", "".join(logs.output))
        return app.metrics().restored

    def test_keys_keep_their_rows_in_the_state_folder_and_in_the_changelogs(self):
        self.assertEqual(self.visit_again(2), 0)
        shutil.rmtree(self.folder / "state")
        self.assertGreater(self.visit_again(3), 0)

    def test_keys_in_the_old_form_are_refused_after_a_tool_has_set_the_offsets(self):
        self.erase_commit_metadata()
        for steps in (lambda grouped: grouped.count("as-written"),
                      lambda grouped: grouped.windowed(ms.tumbling(timedelta(hours=1))).count("windows")):
            flow = ms.Builder()
            steps(flow.stream("visits", key=ms.JSON).group_by_key())
            with self.assertRaisesRegex(ms.StreamsError, "set canonical_keys=False"):
                with program.application(self.node, self.folder, flow):
                    pass

    def test_canonical_keys_go_on_after_a_tool_has_set_the_offsets(self):
        self.tool("streams", "reset", "app", "--execute")
        for visits in (1, 2):
            with program.application(self.node, self.folder, program.build(grace=timedelta(0))) as app:
                for store in ("as-written", "rewritten", "typed", "windows"):
                    until_answer(lambda: [row.value for row in app.store(store).range()], [visits] * len(program.USERS))
            self.erase_commit_metadata()
            self.tool("produce", "visits", "--json", stdin=program.records(lambda _: 1, 2000))

    def test_a_count_does_not_continue_a_sum(self):
        self.tool("produce", "visits", "--json", stdin=program.records(lambda _: 1, 3000))
        app = program.application(self.node, self.folder, program.build(counts_amounts=True))
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "is no count"):
            app.run()
