"""Three nodes of Apache Kafka are replaced by moldau one by one, and back, as docs/guide/migrating.md says."""

import unittest

from testbed.cluster import ClusterTest
from testbed.load import Load, check_records
from testbed.node import Node, new_cluster_id
from testbed.tool import run

PARTITIONS = 6


class LeavingKafka(ClusterTest):
    def replace(self, nodes: list[Node], index: int, kind: str) -> None:
        """The other program takes over the node's directory, properties and ports."""
        old = nodes[index]
        old.stop()
        nodes[index] = self.node(old.number, (old.port, old.controller_port), old.properties, kind).start()
        bootstrap = ",".join(node.bootstrap for node in nodes)

        # Each check is a process, which takes processor time from the node that catches up.
        self.until("the cluster is healthy", lambda: run("cluster", "health", bootstrap=bootstrap).code == 0, interval=0.5)

    def test_three_nodes_are_replaced_and_go_back_under_load(self) -> None:
        nodes: list[Node] = self.nodes(kinds=["kafka"] * 3, properties={"min.insync.replicas": "2"})
        cluster_id = new_cluster_id()
        for node in nodes:
            node.format_with_kafka("-t", cluster_id)
        self.start_all(nodes)
        self.create_topic(nodes[0], "orders", "-p", PARTITIONS, "-r", 3, "-c", "segment.ms=5000")
        load = Load.produce(self, nodes[0], {"orders": PARTITIONS}, burst=PARTITIONS, pause_ms=100)
        group = Load.consume(self, nodes[0], "readers", ["orders"], members=1)

        def clients_go_on() -> None:
            load.goes_on(2 * PARTITIONS)
            ends = {place: max(offsets.values()) for place, offsets in load.acknowledged.items()}
            self.until("the group commits what was acknowledged",
                       lambda: all(group.read().committed.get(place, 0) > end for place, end in ends.items()))

        clients_go_on()
        for kind in ("moldau", "kafka"):
            for index in range(len(nodes)):
                self.replace(nodes, index, kind)
                clients_go_on()
            # Each kind must take over the metadata that the other has written.
            self.create_topic(nodes[0], f"by-{kind}", "-r", 3)
        self.assertIn("by-moldau", self.tool(nodes[0], "topic", "list").out.split())
        group.finish()
        load.finish()
        check_records(self, nodes[0], load)


if __name__ == "__main__":
    unittest.main()
