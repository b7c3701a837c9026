"""The tool and the metrics with a streams group (KIP-1071)."""

import unittest

from testbed.cases import FaultTest
from testbed.ports import free_ports
from testbed.streams_member import join_streams_group
from testbed.tool import run


class StreamsGroups(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder, {"group.streams.initial.rebalance.delay.ms": "0"})
        self.broker.serve_admin_port(free_ports(1)[0])
        self.broker.start()
        self.tool(self.broker, "topic", "create", "orders", "-p", 2)
        self.tool(self.broker, "topic", "create", "prices", "-p", 1)
        self.tool(self.broker, "produce", "orders", "-p", 1, stdin="a\nb\nc\n")
        self.tool(self.broker, "group", "reset", "app", "-t", "orders:1", "--to", "1", "--execute")
        join_streams_group(self.broker.port, "app", "thread", ["orders", "prices"])

    def test_shows_the_members_partitions_and_their_lag(self):
        self.assertEqual(self.tool(self.broker, "group", "list").rows, [["app", "Stable", "streams", "streams", "2"]])
        group, = self.tool(self.broker, "--output", "json", "group", "describe", "app").json
        self.assertEqual([(one["topic"], one["partition"], one["lag"], one["member"]) for one in group["partitions"]],
                         [("orders", 0, None, "thread"), ("orders", 1, 2, "thread"), ("prices", 0, None, "thread")])
        shown = self.tool(self.broker, "group", "describe", "app", "--members").out
        self.assertIn("streams protocol, epoch 2", shown)
        self.assertIn("orders-0,orders-1,prices-0", shown)
        metrics = self.broker.http_get("/metrics")[1]
        self.assertIn('moldau_group_members{group="app"} 1\n', metrics)
        self.assertIn('moldau_group_lag_records{group="app",topic="orders"} 2\n', metrics)

    def test_changes_nothing_until_the_members_are_removed(self):
        for words in (("group", "delete", "app"), ("group", "reset", "app", "--to", "latest", "--execute"),
                      ("group", "delete-offsets", "app", "-t", "orders"), ("streams", "reset", "app", "--execute")):
            self.assertEqual(run(*words, bootstrap=self.broker.bootstrap).code, 1, words)
        self.tool(self.broker, "streams", "reset", "app", "--execute", "--force")
        group, = self.tool(self.broker, "--output", "json", "group", "describe", "app").json
        self.assertEqual((group["state"], [one["committed"] for one in group["partitions"]]), ("Empty", [0, 0]))
        self.tool(self.broker, "group", "delete", "app")
        self.assertEqual(self.tool(self.broker, "group", "list").rows, [])


if __name__ == "__main__":
    unittest.main()
