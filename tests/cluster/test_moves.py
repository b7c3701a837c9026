"""Moving partitions between brokers: with our commands and with Kafka's tools, on our nodes and on Apache Kafka's."""

import json
import os
import signal
import subprocess
import unittest
from collections import defaultdict
from typing import Any

from testbed.cluster import ClusterTest
from testbed.kafka_tools import Tools
from testbed.load import Load
from testbed.node import new_cluster_id
from testbed.process import die_with_parent
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS

PARTITIONS = 20


def on_any_disk(words: tuple[object, ...]) -> tuple[object, ...]:
    """The nodes share this machine's disk, which may be fuller than a plan allows by default."""
    plans = words[0] == "cluster" and words[1] in ("balance", "drain", "replicate")
    return (*words, "--keep-free", 0) if plans else words


class Moves(ClusterTest):
    bootstrap = ""

    def ok(self, *words: object, stdin: str = "") -> Any:
        done = run(*on_any_disk(words), stdin=stdin, bootstrap=self.bootstrap)
        self.assertEqual(done.code, 0, f"{words}: {done.out}{done.err}")
        return done

    def begin(self, *words: object) -> subprocess.Popen[str]:
        """Runs a command in the background, and returns when its first moves are in progress."""
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.bootstrap, *map(str, on_any_disk(words))],
                                   text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.until("moves are in progress", lambda: process.poll() is not None or self.moves())
        if process.poll() is not None:
            self.fail(process.communicate()[0])
        return process

    def moves(self) -> Any:
        return self.ok("--output", "json", "cluster", "moves").json["in_progress"]

    def until_healthy(self) -> None:
        self.until("the cluster is healthy", lambda: run("cluster", "health", bootstrap=self.bootstrap).code == 0)

    def replicas(self, topic: str) -> list[list[int]]:
        return [one["replicas"] for one in self.ok("--output", "json", "topic", "describe", topic).json[0]["partitions"]]

    def until_unthrottled(self, topic: str, numbers: list[int]) -> None:
        def is_set(*resource: object) -> bool:
            return "throttled" in self.ok("config", "describe", *resource).out

        self.until("no throttle is left",
                   lambda: not is_set("topic", topic) and not any(is_set("broker", number) for number in numbers))

    def check_even(self, numbers: list[int]) -> None:
        def settled_directories() -> Any:
            # Each broker drops its old replicas when it reads the metadata, which may be after the command has ended.
            found = self.ok("--output", "json", "cluster", "log-dirs", *numbers).json
            count = sum(replica["topic"] == "orders" for directory in found for replica in directory["replicas"])
            return count == 3 * PARTITIONS and found

        sizes = {directory["broker"]: sum(replica["bytes"] for replica in directory["replicas"])
                 for directory in self.until("the brokers hold only their replicas", settled_directories)}
        self.assertLessEqual(max(sizes.values()), 1.1 * min(sizes.values()), sizes)

    def read_with_kcat(self, topic: str) -> dict[int, list[tuple[int, int]]]:
        """By partition: the sequence and offset of each record."""
        lines = subprocess.run(["kcat", "-b", self.bootstrap, "-C", "-t", topic, "-e", "-q", "-f", "%p %k %o\\n"],
                               capture_output=True, text=True, check=True, timeout=TIMEOUT_SECONDS).stdout
        found = defaultdict(list)
        for line in lines.splitlines():
            partition, sequence, offset = map(int, line.split())
            found[partition].append((sequence, offset))
        return found

    def test_three_nodes_grow_to_five_and_shrink_to_three_under_load(self) -> None:
        properties = {"min.insync.replicas": "2", "log.segment.delete.delay.ms": "0"}
        nodes = self.nodes(properties=properties)
        self.start_all(nodes)
        self.bootstrap = ",".join(node.bootstrap for node in nodes)
        self.ok("topic", "create", "orders", "-p", PARTITIONS, "-r", 3)
        load = Load.produce(self, nodes[0], {"orders": PARTITIONS}, burst=10 * PARTITIONS, pause_ms=200)
        load.goes_on(4000)
        self.ok("consume", "orders", "-g", "readers", "-c", 100)
        offsets = self.ok("--output", "json", "group", "describe", "readers").json
        refused = run("cluster", "drain", 3, bootstrap=self.bootstrap)
        self.assertEqual(refused.code, 1)
        self.assertIn("needs 3 replica(s), but only 2 broker(s)", refused.err)

        for number in (4, 5):
            nodes.append(self.broker_only(number, properties).start())
            del self.spare_ports[:2]
        self.until("all nodes know all nodes", lambda: all(len(node.metadata()) == 5 for node in nodes))
        self.until_healthy()
        before = self.replicas("orders")
        self.assertIn("to copy", self.ok("cluster", "balance", "--dry-run").out)
        self.assertEqual(self.replicas("orders"), before)
        balance = self.begin("cluster", "balance", "--throttle", "1K")
        balance.send_signal(signal.SIGINT)
        self.assertIn("Run the same command to resume", balance.communicate(timeout=TIMEOUT_SECONDS)[0])
        nodes[3].kill()
        load.goes_on()
        nodes[3].start()
        self.until("all nodes know all nodes", lambda: all(len(node.metadata()) == 5 for node in nodes))
        self.ok("cluster", "balance", "--throttle", "100M")
        self.check_even([1, 2, 3, 4, 5])
        self.until_unthrottled("orders", [1, 2, 3, 4, 5])

        drain = self.begin("cluster", "drain", 4, 5, "--throttle", "1K")
        controller = nodes[self.leader(nodes[0]) - 1]
        controller.kill()
        load.goes_on()
        controller.start()
        self.ok("cluster", "moves", "--wait", "--throttle", 0)
        said = drain.communicate(timeout=TIMEOUT_SECONDS)[0]
        self.assertEqual(drain.returncode, 0, said)
        self.assertIn("broker 5 is empty", said)
        self.until_healthy()
        self.check_even([1, 2, 3])
        self.until_unthrottled("orders", [1, 2, 3])
        for node in nodes[3:]:
            self.until("its old replicas are deleted", lambda data=node.data: not list(data.glob("orders-*")))
            node.kill()

        load.goes_on()
        load.finish()
        sent = {partition: sorted(records.items()) for (_, partition), records in load.acknowledged.items()}
        self.assertTrue(self.read_with_kcat("orders") == sent, "kcat doesn't read what was acknowledged")
        self.assertEqual(committed(self.ok("--output", "json", "group", "describe", "readers").json), committed(offsets))

    def test_a_lower_replication_factor_keeps_the_records(self) -> None:
        nodes = self.nodes(properties={"min.insync.replicas": None})
        self.start_all(nodes)
        self.bootstrap = nodes[0].bootstrap
        self.create_topic(nodes[0], "orders", "-p", 3, "-r", 3)
        self.ok("produce", "orders", stdin="first\nsecond\n")
        self.assertIn("removed min.insync.replicas=2", self.ok("cluster", "replicate", 2, "orders", "--lower").out)
        self.until("one stopped broker can't block writes",
                   lambda: "min.insync.replicas" not in self.ok("topic", "describe", "orders").out)
        self.ok("cluster", "replicate", 1, "orders", "--lower")
        self.until("each partition has one replica", lambda: all(len(one) == 1 for one in self.replicas("orders")))
        self.assertEqual(sorted(self.ok("consume", "orders", "-e").lines), ["first", "second"])

    def test_kafkas_tools_move_throttle_and_cancel(self) -> None:
        first, = self.nodes(1)
        nodes = [first, self.broker_only(2)]
        self.start_all(nodes)
        self.bootstrap = nodes[1].bootstrap
        self.ok("topic", "create", "orders", "-r", 1)
        for _ in range(3):
            self.ok("produce", "orders", stdin="x" * 50_000 + "\n")
        source = self.replicas("orders")[0][0]
        plan = self.folder / "plan.json"
        plan.write_text(json.dumps({"version": 1,
                                    "partitions": [{"topic": "orders", "partition": 0, "replicas": [3 - source]}]}))
        with Tools() as tools:
            def reassign(*words: str) -> Any:
                return tools.must("reassign-partitions", "--bootstrap-server", self.bootstrap, *words)

            def configs(*words: str) -> Any:
                return tools.must("configs", "--bootstrap-server", self.bootstrap, "--describe", *words)

            with_plan = ("--reassignment-json-file", str(plan))
            reassign("--execute", *with_plan, "--throttle", "1")
            self.assertIn(f"adding: {3 - source}. removing: {source}.", reassign("--list"))
            self.until("the rate shows", lambda: "leader.replication.throttled.rate=1 sensitive=false" in configs(
                "--entity-type", "brokers", "--entity-name", "1"))
            self.assertIn(f"follower.replication.throttled.replicas=0:{3 - source} ", configs("--topic", "orders"))
            self.assertIn("Successfully cancelled", reassign("--cancel", *with_plan))
            self.until("the move is taken back", lambda: self.replicas("orders") == [[source]])
            reassign("--execute", *with_plan, "--throttle", "10000000")
            self.until("the move ends", lambda: "is completed" in reassign("--verify", *with_plan))
        self.until_unthrottled("orders", [1, 2])
        self.assertEqual(len(self.ok("consume", "orders", "-e").lines), 3)

    def test_our_commands_work_on_apache_kafka(self) -> None:
        first, = self.nodes(1, kinds=["kafka"])
        port, unused = self.spare_ports[:2]
        second = self.node(2, (port, unused), {
            "process.roles": "broker",
            "listeners": f"PLAINTEXT://127.0.0.1:{port}",
            "controller.quorum.bootstrap.servers": f"127.0.0.1:{first.controller_port}",
        }, "kafka")
        cluster_id = new_cluster_id()
        for node in (first, second):
            node.format_with_kafka("-t", cluster_id)
        self.start_all([first, second])
        self.bootstrap = first.bootstrap
        self.ok("topic", "create", "orders", "-p", 4, "-r", 1)
        self.ok("produce", "orders", stdin="first\nsecond\n")

        def until_on(*wanted: list[int]) -> None:
            self.until(f"the replicas are {wanted}", lambda: sorted(self.replicas("orders")) == list(wanted))

        self.ok("cluster", "drain", 2)
        until_on([1], [1], [1], [1])
        self.assertIn("broker 2 is cordoned", self.ok("cluster", "balance").err)
        self.ok("config", "delete", "broker", 2, "cordoned.log.dirs")
        self.until("it is uncordoned", lambda: "cordoned" not in self.ok("cluster", "balance").err)
        until_on([1], [1], [2], [2])
        self.ok("cluster", "replicate", 2)
        until_on([1, 2], [1, 2], [2, 1], [2, 1])
        self.until_unthrottled("orders", [1, 2])
        self.assertEqual(sorted(self.ok("consume", "orders", "-e").lines), ["first", "second"])


def committed(groups: Any) -> Any:
    return [(one["partition"], one["committed"]) for one in groups[0]["partitions"]]


if __name__ == "__main__":
    unittest.main()
