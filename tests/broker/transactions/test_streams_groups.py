"""Java's Kafka Streams with group.protocol=streams counts exactly, while instances and coordinators come and go."""

import select
import subprocess
import unittest
from typing import Any

from programs import CLUSTER, TransactionTest, java
from testbed.kafka_tools import Tools
from testbed.node import Node
from testbed.process import die_with_parent
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS

WORDS = [f"word{number}" for number in range(10)]
PARTITIONS = 4
GROUP = {"group.streams.heartbeat.interval.ms": "500", "group.streams.min.heartbeat.interval.ms": "500",
         "group.streams.min.session.timeout.ms": "10000", "group.streams.initial.rebalance.delay.ms": "0",
         "group.streams.num.standby.replicas": "1"}


class StreamsGroups(TransactionTest):
    def begin(self, nodes: list[Node]) -> None:
        self.bootstrap = ",".join(node.bootstrap for node in nodes)
        self.instances: dict[int, subprocess.Popen[str]] = {}
        self.errors = self.folder / "counts.err"
        self.rounds = 0
        for topic in ("words", "counts"):
            self.create_topic(nodes[0], topic, "-p", PARTITIONS, "-r", len(nodes))

    def start_instance(self, number: int) -> None:
        command = java("GroupCounts", self.bootstrap, str(self.folder / f"state-{number}"), str(number))
        with open(self.errors, "ab") as errors:
            process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors, text=True,
                                       bufsize=1, preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.instances[number] = process

    def stop_instance(self, number: int) -> None:
        process = self.instances.pop(number)
        process.communicate(timeout=TIMEOUT_SECONDS)
        self.assertEqual(process.returncode, 0, self.errors.read_text())

    def endpoints_known_to(self, number: int) -> list[str]:
        process = self.instances[number]
        assert process.stdin is not None and process.stdout is not None
        process.stdin.write("\n")
        self.assertTrue(select.select([process.stdout], [], [], TIMEOUT_SECONDS)[0])
        return process.stdout.readline().split()

    def described(self) -> dict[str, Any]:
        for process in self.instances.values():
            self.assertIsNone(process.poll(), self.errors.read_text())
        done = run("--output", "json", "group", "describe", "counts", bootstrap=self.bootstrap)
        return dict(done.json[0]) if done.code == 0 else {"error": done.err}

    def await_stable(self) -> dict[str, Any]:
        def stable() -> dict[str, Any]:
            group = self.described()
            return group if group.get("state") == "Stable" and len(group["members"]) == 2 * len(self.instances) else {}

        return self.until("the group is stable with two threads of each instance", stable, details=self.described)

    def feed(self) -> None:
        done = run("produce", "words", stdin="\n".join(WORDS * 50) + "\n", bootstrap=self.bootstrap)
        self.assertEqual(done.code, 0, done.err)
        self.rounds += 50

    def expect_totals(self) -> None:
        expected = sorted(f"{word}={count + 1}" for word in WORDS for count in range(self.rounds))
        self.until("all words are counted", lambda: len(self.committed(self.bootstrap, "counts") or []) >= len(expected),
                   details=self.described)
        self.assertEqual(self.committed(self.bootstrap, "counts"), expected)

    def test_counts_are_exact_through_kills_of_instances_and_of_the_coordinator(self) -> None:
        nodes = self.nodes(properties={**CLUSTER, **GROUP, "default.replication.factor": "3"})
        self.start_all(nodes)
        self.begin(nodes)
        self.tool(nodes[0], "config", "set", "group", "counts", "streams.session.timeout.ms=15000")
        self.feed()
        self.start_instance(1)
        self.start_instance(2)
        group = self.await_stable()
        self.assertEqual(group["type"], "streams")
        self.assertEqual([len(member["assignment"]) for member in group["members"]], [2] * 4)
        self.expect_totals()

        def has_all_endpoints() -> bool:
            known = [one.split(":") for one in self.endpoints_known_to(1)]
            standbys = sum(int(one[2]) for one in known)
            return [one[:2] for one in known] == [["1", "4"], ["2", "4"]] and standbys == PARTITIONS

        self.until("an instance knows where tasks and standbys are", has_all_endpoints,
                   details=lambda: self.endpoints_known_to(1))

        self.feed()
        self.instances.pop(1).kill()
        self.feed()
        coordinator = next(node for node in nodes if node.number == group["coordinator"])
        coordinator.kill()
        self.feed()
        self.assertNotEqual(self.await_stable()["coordinator"], coordinator.number)
        self.expect_totals()
        self.until("the dead instance's endpoint is forgotten", lambda: self.endpoints_known_to(2) == ["2:8:0"])

        coordinator.start()
        self.start_instance(1)
        self.feed()
        self.await_stable()
        self.feed()
        self.instances.pop(2).kill()
        self.feed()
        self.await_stable()
        self.expect_totals()

    def test_a_live_group_moves_to_apache_kafka_and_back(self) -> None:
        properties = {**GROUP, "controlled.shutdown.enable": "false"}
        broker = Node("moldau", self.folder / "broker", properties)
        self.addCleanup(broker.kill)
        self.begin([broker.start()])
        tools = self.enterContext(Tools())

        def kafka_tool(*words: str) -> str:
            return tools.must("streams-groups", "--bootstrap-server", self.bootstrap, *words)

        def shown() -> list[list[str]]:
            self.await_stable()
            parts = (kafka_tool("--describe", "--group", "counts", part, "--verbose") for part in ("--state", "--members"))
            return sorted(line.split() for line in (kafka_tool("--list", "--state") + "".join(parts)).splitlines())

        def reopen(kind: str) -> Node:
            self.assertIn(broker.stop(), (0, 143), broker.log_tail())
            reopened = broker.reopened_as(kind, properties)
            self.addCleanup(reopened.kill)
            return reopened.start()

        self.start_instance(1)
        for kind in ("kafka", "moldau"):
            self.feed()
            self.expect_totals()
            before = shown()
            broker = reopen(kind)
            self.feed()
            self.expect_totals()
            self.assertEqual(shown(), before, f"on {kind}")
            if kind == "kafka":
                # Now all the members' records are Kafka's.
                self.stop_instance(1)
                self.start_instance(2)
        self.stop_instance(2)
        self.assertEqual(self.described()["state"], "Empty")
        self.assertIn("words", kafka_tool("--reset-offsets", "--group", "counts", "--all-input-topics", "--to-earliest",
                                          "--execute"))
        self.assertEqual({row["committed"] for row in self.described()["partitions"] if row["topic"] == "words"}, {0})
        kafka_tool("--delete", "--group", "counts", "--delete-all-internal-topics")
        self.assertEqual([row[0] for row in self.tool(broker, "topic", "list").rows if row[0].startswith("counts-")], [])
        # Kafka can't load a partition whose tombstones are incomplete or out of order.
        broker = reopen("kafka")
        self.until("Kafka has loaded the group's partition",
                   lambda: self.stable_offset(broker.port, "counts", "words") == -1)


if __name__ == "__main__":
    unittest.main()
