"""librdkafka's and Java's transactional producers, and kafka-transactions, on three nodes."""

import unittest

from programs import CLUSTER, Producers, TransactionTest
from testbed.kafka_tools import Tools
from testbed.tool import run


class OnThreeNodes(TransactionTest):
    @classmethod
    def setUpClass(cls) -> None:
        maker = TransactionTest()
        maker.setUp()
        cls.addClassCleanup(maker.doCleanups)
        cls.cluster = maker.nodes(properties=CLUSTER)
        maker.start_all(cls.cluster)
        cls.bootstrap = ",".join(node.bootstrap for node in cls.cluster)
        cls.port = cls.cluster[0].port
        cls.clients = [maker.producers(client, cls.bootstrap) for client in ("librdkafka", "java")]

    def begin(self, client: Producers, case: str, timeout_ms: int = 600000) -> str:
        """Returns the name of a new topic, which is also that of the producer, its transactional id and its group."""
        name = f"{case}-{client.client}"
        self.create_topic(self.cluster[0], name, "-p", 3, "-r", 3)
        client.do(name, f"init {name} {timeout_ms}", "begin")
        return name

    def test_records_and_offsets_are_committed_or_aborted_together(self) -> None:
        for client in self.clients:
            name = self.begin(client, "mixed")
            for number, end in enumerate(("commit", "abort", "commit", "abort")):
                client.do(name, *(f"send {name} {partition} {number}.{partition}" for partition in range(3)),
                          f"offset {name} {name} {number}", end, "begin")
            client.do(name, f"send {name} 0 open")
            self.await_committed(self.bootstrap, name, ["0.0", "0.1", "0.2", "2.0", "2.1", "2.2"])
            self.await_offset(self.port, name, name, 2)

    def test_a_new_instance_fences_the_old_one(self) -> None:
        for client, other in zip(self.clients, reversed(self.clients)):
            name = self.begin(client, "fenced")
            client.do(name, f"send {name} 0 zombie")
            other.do("successor", f"init {name} 60000", "begin", f"send {name} 0 successor", "commit")
            self.assertIn("fenced", client.attempt(name, "commit").lower())
            self.await_committed(self.bootstrap, name, ["successor"])

    def test_a_transaction_is_aborted_at_its_timeout(self) -> None:
        for client in self.clients:
            name = self.begin(client, "slow", timeout_ms=5000)
            client.do(name, f"send {name} 0 slow")
        for client in self.clients:
            name = f"slow-{client.client}"
            self.tool(self.cluster[0], "produce", name, "-p", 0, stdin="behind\n")
            self.await_committed(self.bootstrap, name, ["behind"])
            self.assertNotEqual(client.attempt(name, "commit"), "ok")

    def test_an_open_transaction_commits_after_all_nodes_were_killed(self) -> None:
        names = [self.begin(client, "killed") for client in self.clients]
        for client, name in zip(self.clients, names):
            client.do(name, f"send {name} 0 before", f"offset {name} {name} 7")
        for node in self.cluster:
            node.kill()
        self.start_all(self.cluster)
        for client, name in zip(self.clients, names):
            self.await_offset(self.port, name, name, "unstable")
            client.do(name, f"send {name} 1 after", "commit")
            self.await_committed(self.bootstrap, name, ["before", "after"])
            self.await_offset(self.port, name, name, 7)

    def test_kafka_transactions_lists_describes_and_aborts(self) -> None:
        client = self.clients[0]
        name = self.begin(client, "tool")
        client.do(name, f"send {name} 0 stuck")
        self.tool(self.cluster[0], "produce", name, "-p", 0, stdin="behind\n")
        with Tools() as tools:
            def tool(*words: str) -> str:
                return tools.must("transactions", "--bootstrap-server", self.bootstrap, *words)

            self.assertRegex(tool("list"), rf"{name}\s+\d+\s+\d+\s+Ongoing")
            self.assertRegex(tool("describe", "--transactional-id", name), rf"Ongoing\s+600000\s.*{name}-0")
            self.assertNotIn(name, tool("find-hanging", "--topic", name, "--max-transaction-timeout", "0"))
            blocked = run("consume", name, "-e", bootstrap=self.bootstrap)
            self.assertEqual((blocked.code, blocked.out), (1, ""))
            self.assertIn(f"the open transaction '{name}' hides committed records", blocked.err)
            tool("abort", "--topic", name, "--partition", "0", "--start-offset", "0")
            self.await_committed(self.bootstrap, name, ["behind"])
            tool("forceTerminateTransaction", "--transactionalId", name)
            self.assertRegex(tool("describe", "--transactional-id", name), r"\sEmpty\s")


if __name__ == "__main__":
    unittest.main()
