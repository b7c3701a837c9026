"""An exactly-once word count as real processes under kills: on three moldau nodes, and on Apache Kafka.

Needs MOLDAU_BIN and MOLDAU_STREAMS_PROGRAMS. MOLDAU_KILLS says how many kills there are.
"""

import os
import signal
import subprocess
import time
import unittest
from collections import Counter, defaultdict

from testbed.cluster import ClusterTest
from testbed.node import Node
from testbed.process import die_with_parent

KILLS = int(os.environ.get("MOLDAU_KILLS") or 6)


class ExactCount(ClusterTest):
    def prepare(self, servers: list[Node]) -> None:
        self.servers = servers
        self.expected: Counter[str] = Counter()
        self.instances: dict[int, subprocess.Popen[bytes]] = {}
        for topic in ("lines", "counts"):
            self.tool(servers[0], "topic", "create", topic, "-p", 2)
        for number in range(2):
            self.launch(number)

    def command(self, state_dir: str) -> list[str]:
        return [f"{os.environ['MOLDAU_STREAMS_PROGRAMS']}/streams_word_count", self.servers[0].bootstrap, "count",
                state_dir, "100", "1", "processing.guarantee=exactly_once_v2", "heartbeat.interval.ms=500"]

    def launch(self, number: int) -> None:
        """The last instance of that number is killed first."""
        if number in self.instances:
            self.assertIsNone(self.instances[number].poll(), self.logs())
            self.instances[number].kill()
            self.instances[number].wait()
        command = self.command(str(self.folder / f"state-{number}"))
        with open(self.folder / f"instance-{number}.log", "ab") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.instances[number] = process

    def logs(self) -> str:
        return "\n".join(path.read_text(errors="replace")[-1500:] for path in sorted(self.folder.glob("instance-*.log")))

    def write(self) -> None:
        words = [f"word-{self.random.randrange(20)}" for _ in range(600)]
        self.expected.update(words)
        self.tool(self.servers[0], "produce", "lines", stdin="".join(f"{word}\n" for word in words))

    def counts(self) -> dict[str, list[int]]:
        """Every committed count of each word, in order."""
        found = defaultdict(list)
        read = self.tool(self.servers[0], "-X", "isolation.level=read_committed",
                         "consume", "counts", "-e", "-f", "%k %s\\n")
        for word, count in (line.split() for line in read.lines):
            found[word].append(int(count))
        return found

    def until_counted(self) -> None:
        def is_counted() -> bool:
            for process in self.instances.values():
                self.assertIsNone(process.poll(), self.logs())
            return sum(map(len, self.counts().values())) >= self.expected.total()

        try:
            self.until("all words are counted", is_counted)
        except AssertionError as late:
            raise AssertionError(f"{late}\n{self.logs()}") from None

    def count_under_kills(self, kills_nodes: bool) -> None:
        self.write()
        self.until_counted()
        for kill in range(KILLS):
            self.write()
            # In the middle of the work, wherever that is.
            time.sleep(self.random.uniform(0, 0.25))
            if kills_nodes and kill % 3 == 2:
                node = self.servers[1 + kill // 3 % 2]
                node.kill()
                node.start()
            else:
                self.launch(kill % 2)
            self.write()
            self.until_counted()
        for process in self.instances.values():
            process.send_signal(signal.SIGTERM)
            self.assertEqual(process.wait(60), 0, self.logs())
        self.assertEqual(self.counts(), {word: list(range(1, count + 1)) for word, count in self.expected.items()})


class OnThreeNodes(ExactCount):
    def test_each_count_is_committed_once_though_instances_and_nodes_are_killed(self) -> None:
        nodes = self.nodes(properties={"transaction.state.log.replication.factor": "3",
                                       "transaction.state.log.min.isr": "2",
                                       "min.insync.replicas": "2"})
        self.start_all(nodes)
        self.prepare(nodes)
        self.count_under_kills(kills_nodes=True)


class OnKafka(ExactCount):
    def test_each_count_is_committed_once_though_instances_are_killed(self) -> None:
        broker = Node("kafka", self.folder / "broker", {})
        self.addCleanup(broker.kill)
        broker.start()
        self.prepare([broker])
        self.count_under_kills(kills_nodes=False)


if __name__ == "__main__":
    unittest.main()
