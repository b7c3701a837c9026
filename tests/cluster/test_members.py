"""The operator's commands: a node grows into a cluster, voters come and go, and health tells the truth."""

import re
import signal
import unittest

from testbed.cluster import ClusterTest
from testbed.tool import run


class Members(ClusterTest):
    def health(self, node):
        done = run("--output", "json", "cluster", "health", bootstrap=node.bootstrap)
        found = done.json if done.out else {"healthy": None, "quorum": None, "fenced_brokers": []}
        self.assertEqual(done.code == 0, found["healthy"] is True, done.out + done.err)
        return found

    def refusal(self, node, *words):
        done = run("cluster", *words, bootstrap=node.bootstrap)
        self.assertEqual(done.code, 1, done.out + done.err)
        return done.err

    def voter_ids(self, node):
        return [voter["id"] for voter in self.tool(node, "--output", "json", "cluster", "quorum").json["voters"]]

    def test_health_names_a_frozen_broker_before_it_is_fenced_and_describe_names_the_leader(self):
        nodes = self.nodes(properties={"broker.session.timeout.ms": "600000"})
        self.start_all(nodes)
        frozen = self.broker_only(4, {"broker.session.timeout.ms": "600000"}).start()

        def names_leader(node):
            return (self.tool(node, "--output", "json", "cluster", "describe").json["controller"]
                    == self.health(node)["quorum"]["leader"])

        self.until("the cluster is healthy", lambda: self.health(nodes[0])["healthy"])
        self.until("every node names the quorum's leader", lambda: all(map(names_leader, nodes)))
        frozen.process.send_signal(signal.SIGSTOP)
        # Any call of the tool may go to the frozen broker, and fail there.
        self.until("health names the frozen broker", lambda: any(
            "broker 4 didn't respond" in problem for problem in self.health(nodes[0]).get("problems", [])))

    def test_health_warns_that_groups_lack_brokers(self):
        node = self.broker_on(self.folder / "alone", {"offsets.topic.replication.factor": "3"}).start()
        self.until("the cluster is healthy", lambda: self.health(node)["healthy"])
        self.assertIn("consumer groups don't work", " ".join(self.health(node)["warnings"]))

    def minimum(self, node, topic):
        rows = self.tool(node, "config", "describe", "topic", topic).rows
        return next(row[1] for row in rows if row[0] == "min.insync.replicas")

    def test_topics_of_a_single_node_become_as_safe_as_new_ones(self):
        unset = dict.fromkeys(["default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor",
                               "share.coordinator.state.topic.replication.factor",
                               "share.coordinator.state.topic.min.isr"])
        first, = self.nodes(1, unset)
        first.start()
        self.tool(first, "produce", "old", stdin="job\n")
        self.tool(first, "consume", "old", "--share", "-g", "workers", "-c", 1)
        self.create_topic(first, "chosen", "-c", "min.insync.replicas=1")
        self.tool(first, "backup", "create", self.folder / "backups")
        for number in (2, 3):
            self.broker_only(number, unset).start()
            del self.spare_ports[:2]
        self.until("three brokers run", lambda: len(first.metadata()) == 3)

        self.tool(first, "restore", self.folder / "backups", "-t", "old", "--as", "restored")
        restored = self.tool(first, "--output", "json", "topic", "describe", "restored").json[0]
        self.assertEqual(len(restored["partitions"][0]["replicas"]), 3)
        self.assertEqual(self.minimum(first, "restored"), "2")

        self.assertIn("set min.insync.replicas=2 on 3 topics", self.tool(first, "cluster", "replicate", 3).out)
        for topic in ("old", "__consumer_offsets", "__share_group_state"):
            self.until(f"{topic} needs two replicas", lambda topic=topic: self.minimum(first, topic) == "2")
        self.assertEqual(self.minimum(first, "chosen"), "1")

        self.tool(first, "config", "set", "cluster", "-", "min.insync.replicas=1")
        self.create_topic(first, "later", "-r", 1)
        self.assertNotIn("min.insync.replicas", self.tool(first, "cluster", "replicate", 3).out)

    def test_the_advice_for_a_lost_voter_makes_the_cluster_healthy(self):
        nodes = first, _, third = self.nodes()
        self.start_all(nodes)

        def advice():
            self.until("the broker is fenced", lambda: self.health(first)["fenced_brokers"] == [3])
            self.until("the quorum has a leader", lambda: self.health(first)["quorum"])
            return next(problem for problem in self.health(first)["problems"] if "is fenced" in problem)

        third.kill()
        self.assertNotIn("unregister", advice(), "a static quorum can't drop a voter")
        third.start()
        self.until("the cluster is healthy", lambda: self.health(first)["healthy"])
        self.tool(first, "cluster", "update-features", "kraft.version=1")
        third.kill()
        for words in re.findall(r"moldau (cluster [a-z-]+ 3)", advice()):
            self.tool(first, *words.split())
        self.until("the cluster is healthy without the node", lambda: self.health(first)["healthy"])

    def test_one_node_becomes_three_and_one_of_them_leaves(self):
        nodes = first, second, third = self.nodes()
        three = first.properties["controller.quorum.voters"]
        first.properties["controller.quorum.voters"] = three.split(",")[0]
        first.write_config()
        first.start()
        self.create_topic(first, "old", "-r", 1)
        self.tool(first, "produce", "old", stdin="kept\n")
        self.assertEqual(first.stop(), 0, first.log_tail())
        for node in nodes:
            node.properties |= {"controller.quorum.voters": three, "min.insync.replicas": "2"}
            node.write_config()
        self.start_all(nodes)
        self.assertEqual(self.tool(third, "consume", "old", "-e").out, "kept\n")
        self.assertIn("moldau config set cluster - min.insync.replicas=2", second.said())
        self.tool(first, "config", "set", "cluster", "-", "min.insync.replicas=2")
        self.tool(third, "produce", "old", stdin="one replica is enough for a topic that has only one\n")
        self.create_topic(first, "wide", "-p", 3, "-r", 3)
        self.create_topic(first, "narrow", "-p", 3, "-r", 1)
        self.until("the cluster is healthy", lambda: self.health(first)["healthy"])
        self.assertEqual(self.health(first)["single_replica_partitions"], 4)

        self.assertIn("update-features kraft.version=1", self.refusal(first, "remove-voter", 3))
        self.tool(first, "cluster", "update-features", "kraft.version=1")
        self.assertIn("2 voters and no spare voter", self.tool(second, "cluster", "remove-voter", 3).err)
        self.assertEqual(self.voter_ids(first), [1, 2])
        self.tool(second, "cluster", "add-voter", 3)
        self.assertEqual(self.voter_ids(first), [1, 2, 3])
        self.assertIn("doesn't read the metadata log", self.refusal(first, "add-voter", 9))
        self.assertIn("stop it first", self.refusal(first, "unregister", 3))

        third.kill()
        self.until("the broker is fenced", lambda: self.health(first)["fenced_brokers"] == [3])
        found = self.health(first)
        self.assertEqual(found["under_replicated_partitions"], ["wide-0", "wide-1", "wide-2"])
        self.assertEqual([name.split("-")[0] for name in found["offline_partitions"]], ["narrow"])
        self.assertIn("none of its replicas runs", self.refusal(first, "elect", "--unclean", "narrow"))
        third.start()
        self.until("the cluster is healthy again", lambda: self.health(first)["healthy"])
        self.assertEqual(len(self.tool(first, "--output", "json", "cluster", "elect", "wide").json["elected"]), 1)

        self.assertEqual(third.stop(), 0, third.log_tail())
        self.until("the broker is fenced", lambda: self.health(first)["fenced_brokers"] == [3])
        self.tool(first, "cluster", "unregister", 3)
        self.until("the broker is forgotten", lambda: self.health(first)["fenced_brokers"] == [])

        second.kill()
        self.until("the quorum has no leader", lambda: self.health(first)["quorum"] is None)


if __name__ == "__main__":
    unittest.main()
