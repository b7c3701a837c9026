"""Nodes find one another, elect a controller, and say so when they can't."""

import signal
import time
import unittest

from testbed.cluster import ClusterTest
from testbed.raw_client import crc32c


class Nodes(ClusterTest):
    def test_three_fresh_nodes_agree_on_one_cluster_and_create_topics_through_any_of_them(self):
        nodes = self.nodes()
        self.start_all(nodes)
        ids = {node.cluster_id() for node in nodes}
        self.assertEqual(len(ids), 1)
        for node in nodes:
            self.create_topic(node, f"through-{node.number}", "-p", 3, "-r", 3)
        for topic in ("through-1", "through-2", "through-3"):
            described, = self.tool(nodes[0], "--output", "json", "topic", "describe", topic).json
            for partition in described["partitions"]:
                self.assertEqual(sorted(partition["replicas"]), [1, 2, 3])
        for node in nodes:
            self.assertEqual(node.stop(), 0, node.log_tail())
        self.start_all(nodes)
        self.assertEqual({node.cluster_id() for node in nodes}, ids)
        self.assertIn("through-2", self.tool(nodes[2], "topic", "list").out)

    def test_another_node_leads_soon_after_the_active_controller_was_killed(self):
        nodes = self.nodes()
        self.start_all(nodes)
        for turn in range(3):
            old = next(node for node in nodes if node.number == self.leader(nodes[0]))
            others = [node for node in nodes if node is not old]
            old.kill()
            began = time.monotonic()
            self.create_topic(others[turn % 2], f"after-{turn}", "-r", 2)
            self.assertLess(time.monotonic() - began, 5, "a failover takes about a second")
            self.assertNotEqual(self.leader(others[0]), old.number)
            old.start()
            self.until("the node is back", lambda: old.number in others[0].metadata())

    def test_a_node_that_is_only_a_broker_joins_and_gets_partitions(self):
        nodes = self.nodes()
        self.start_all(nodes)
        fourth = self.broker_only(4).start()
        self.assertEqual(fourth.cluster_id(), nodes[0].cluster_id())
        self.until("all know it", lambda: all(4 in node.metadata() for node in nodes))
        self.create_topic(fourth, "wide", "-p", 1, "-r", 4)
        described, = self.tool(nodes[1], "--output", "json", "topic", "describe", "wide").json
        self.assertEqual(sorted(described["partitions"][0]["replicas"]), [1, 2, 3, 4])

    def test_controllers_without_brokers_serve_a_broker(self):
        nodes = self.nodes(1)
        controller, = nodes
        controller.properties |= {"process.roles": "controller",
                                  "listeners": f"CONTROLLER://127.0.0.1:{controller.controller_port}",
                                  "advertised.listeners": f"CONTROLLER://127.0.0.1:{controller.controller_port}"}
        controller.write_config()
        controller.launch()
        broker = self.broker_only(2).start()
        self.create_topic(broker, "orders", "-r", 1)
        self.assertEqual(set(broker.metadata()), {2})
        saved = self.tool(broker, "--output", "json", "backup", "create", self.folder / "backups").json
        self.assertIn("any rules for topics that are set only in the controllers' files", saved["left_out"])
        self.assertEqual(broker.stop(), 0, broker.log_tail())
        self.assertEqual(controller.stop(), 0, controller.log_tail())

    def test_a_node_of_another_cluster_says_so_and_changes_nothing(self):
        nodes = self.nodes()
        self.start_all(nodes)
        stranger = self.broker_only(4)
        stranger.data.mkdir(parents=True)
        before = f"version=1\ncluster.id={'A' * 22}\nnode.id=4\n"
        (stranger.data / "meta.properties").write_text(before)
        (stranger.data / "__cluster_metadata-0").mkdir()
        stranger.launch()
        self.assertEqual(stranger.wait_for_exit(), 1)
        self.assertIn("belongs to another cluster than AAAAAAAAAAAAAAAAAAAAAA", stranger.said())
        self.assertEqual(set(nodes[0].metadata()), {1, 2, 3})

    def test_a_directory_of_a_newer_kafka_is_refused_before_metadata_is_written(self):
        node = self.broker_on(self.folder / "node").start()
        node.stop()
        log, = (node.data / "__cluster_metadata-0").glob("*.log")
        content, start = bytearray(log.read_bytes()), 0
        level_at = content.index(b"metadata.version") + len(b"metadata.version")
        content[level_at:level_at + 2] = (99).to_bytes(2)
        while (end := start + 12 + int.from_bytes(content[start + 8:start + 12])) < level_at:
            start = end
        content[start + 17:start + 21] = crc32c(content[start + 21:end]).to_bytes(4)
        log.write_bytes(content)
        node.launch()
        self.assertEqual(node.wait_for_exit(), 1)
        self.assertIn("the cluster has metadata.version 99", node.said())
        self.assertEqual(log.read_bytes(), content)

    def test_a_node_with_a_used_id_says_so_and_the_other_goes_on(self):
        nodes = self.nodes()
        self.start_all(nodes)
        fourth = self.broker_only(4).start()
        self.spare_ports = self.spare_ports[2:]
        second = self.broker_only(4)
        second.data = self.folder / "another" / "data"
        second.properties["log.dirs"] = str(second.data)
        second.write_config()
        second.launch()
        self.assertEqual(second.wait_for_exit(), 1)
        self.assertIn("another broker that runs in this cluster has the node.id 4", second.said())
        self.assertEqual(nodes[0].metadata()[4], fourth.port)

    def test_a_broker_whose_id_was_taken_while_it_was_frozen_says_so_and_stops(self):
        nodes = self.nodes(properties={"broker.session.timeout.ms": "3000", "broker.heartbeat.interval.ms": "300"})
        self.start_all(nodes)
        frozen = self.broker_only(4, {"broker.heartbeat.interval.ms": "300"}).start()
        frozen.process.send_signal(signal.SIGSTOP)
        self.spare_ports = self.spare_ports[2:]
        second = self.broker_only(4, {"broker.heartbeat.interval.ms": "300"})
        second.data = self.folder / "another" / "data"
        second.properties["log.dirs"] = str(second.data)
        second.write_config()
        second.start()
        frozen.process.send_signal(signal.SIGCONT)
        self.assertEqual(frozen.wait_for_exit(), 1)
        self.assertIn("another process has registered with the node.id 4", frozen.said())
        self.assertEqual(second.metadata()[4], second.port)

    def test_a_broker_whose_quorum_is_unreachable_says_so_and_formats_nothing(self):
        self.nodes()
        lonely = self.broker_only(4)
        lonely.properties["initial.broker.registration.timeout.ms"] = "1000"
        lonely.write_config()
        lonely.launch()
        self.assertEqual(lonely.wait_for_exit(), 1)
        self.assertIn("the cluster can't be reached", lonely.said())
        self.assertFalse((lonely.data / "meta.properties").exists())


if __name__ == "__main__":
    unittest.main()
