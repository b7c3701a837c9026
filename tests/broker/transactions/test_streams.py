"""Java's Kafka Streams with exactly_once_v2 counts exactly on three nodes, while they and the program are killed."""

import subprocess
import threading
import unittest

from programs import CLUSTER, TransactionTest, java
from testbed.process import die_with_parent
from testbed.tool import run

WORDS = [f"word{number}" for number in range(10)]


class ExactlyOnce(TransactionTest):
    def start_program(self) -> None:
        self.errors = self.folder / "counts.err"
        with open(self.errors, "ab") as errors:
            self.program = subprocess.Popen(java("Counts", self.bootstrap, str(self.folder / "state")), stdout=errors,
                                            stderr=errors, preexec_fn=die_with_parent)

    def kill_program(self) -> None:
        self.program.kill()
        self.program.wait()

    def counted(self) -> list[str]:
        self.assertIsNone(self.program.poll(), self.errors.read_text())
        return self.committed(self.bootstrap, "counts") or []

    def await_progress(self) -> None:
        before = len(self.counted())
        self.until("more words are counted", lambda: len(self.counted()) > before)

    def test_every_count_is_sent_once(self) -> None:
        nodes = self.nodes(properties=CLUSTER)
        self.start_all(nodes)
        self.bootstrap = ",".join(node.bootstrap for node in nodes)
        for topic in ("words", "counts"):
            self.create_topic(nodes[0], topic, "-p", 3, "-r", 3)
        feed = self.producers("librdkafka", self.bootstrap)
        feed.do("feed", "init feed 600000")
        stop = threading.Event()
        rounds, failures = [], []

        def feed_words() -> None:
            try:
                while not stop.wait(0.05):
                    feed.do("feed", "begin", *(f"send words {i % 3} {word}" for i, word in enumerate(WORDS)), "commit")
                    rounds.append(True)
            except (AssertionError, ValueError, OSError) as failure:
                failures.append(failure)

        feeder = threading.Thread(target=feed_words)
        feeder.start()
        self.addCleanup(stop.set)
        self.start_program()
        self.addCleanup(self.kill_program)
        self.await_progress()
        for number, node in enumerate(nodes):
            node.kill()
            if number == 1:
                self.kill_program()
                self.start_program()
            self.await_progress()
            node.start()
            for topic in ("words", "counts", "__transaction_state", "__consumer_offsets"):
                self.until_in_sync(node, topic)
        stop.set()
        feeder.join()
        self.assertEqual(failures, [])

        expected = sorted(f"{word}={count + 1}" for word in WORDS for count in range(len(rounds)))
        self.until("all words are counted", lambda: len(self.counted()) >= len(expected))
        self.assertEqual(self.counted(), expected)
        written = len(run("consume", "counts", "-e", "-Xisolation.level=read_uncommitted",
                          bootstrap=self.bootstrap).out.split())
        print(f"{len(expected)} counts are committed, and {written - len(expected)} more were aborted")


if __name__ == "__main__":
    unittest.main()
