"""The guide's last resorts: an unclean election, and a quorum that has lost most of its disks."""

import re
import shutil
import unittest

from testbed.cluster import ClusterTest
from testbed.tool import run


class Recovery(ClusterTest):
    def until_healthy(self, node):
        self.until("the cluster is healthy", lambda: run("cluster", "health", bootstrap=node.bootstrap).code == 0)

    def put_voters_into_the_log(self, node):
        self.until("all voters have told their directories",
                   lambda: run("cluster", "update-features", "kraft.version=1", bootstrap=node.bootstrap).code == 0)
        # Once the node has applied a later topic, its log has the voters too.
        self.create_topic(node, "later", "-r", 3)
        self.until("the node has applied the topic", lambda: (node.data / "later-0").exists())

    def partition(self, node):
        return self.tool(node, "--output", "json", "topic", "describe", "orders").json[0]["partitions"][0]

    def test_an_unclean_election_goes_on_with_a_stale_replica_and_the_lost_leader_follows_it(self):
        controller, = self.nodes(1)
        controller.drop_broker_role()
        controller.launch()
        nodes = {2: self.broker_only(2)}
        self.spare_ports = self.spare_ports[2:]
        nodes[3] = self.broker_only(3)
        self.start_all(nodes.values())
        self.create_topic(nodes[2], "orders", "-r", 2)
        self.tool(nodes[2], "produce", "orders", stdin="on both\n")
        leader, stale = (nodes[number] for number in self.partition(nodes[2])["replicas"])
        stale.kill()
        self.tool(leader, "produce", "orders", stdin="on the leader only\n")
        leader.kill()
        stale.start()
        self.until("the partition is offline",
                   lambda: "offline: orders-0" in run("cluster", "health", bootstrap=stale.bootstrap).out)
        refused = run("cluster", "elect", "orders", bootstrap=stale.bootstrap)
        self.assertEqual(refused.code, 1)
        self.assertIn("orders-0: its preferred replica is down or out of sync", refused.err)

        elected = self.tool(stale, "--output", "json", "cluster", "elect", "--unclean", "orders")
        self.assertEqual(elected.json["elected"], ["orders-0"])
        self.assertIn("warning: orders-0: Records that its new leader lacks are lost", elected.err)
        self.assertIn(f"unclean election: broker {stale.number} leads orders-0", controller.said())
        self.tool(stale, "produce", "orders", stdin="afterwards\n")
        self.assertIn("no partition needs an election", self.tool(stale, "cluster", "elect", "--unclean").out)
        leader.start()
        self.until_healthy(leader)
        stale.kill()
        self.assertEqual(self.tool(leader, "consume", "orders", "-e").lines, ["on both", "afterwards"])

    def test_a_consumer_that_meets_damage_keeps_its_position_through_the_repair(self):
        nodes = self.nodes(3)
        self.start_all(nodes)
        self.until_healthy(nodes[0])
        self.create_topic(nodes[0], "orders", "-p", 12, "-r", 3)
        sent = [f"{turn}.{number}" for turn in ("first", "second", "third") for number in range(500)]
        for first in range(0, len(sent), 500):
            lines = "".join(f"{value}:{value}\n" for value in sent[first:first + 500])
            self.tool(nodes[0], "produce", "orders", "-K", ":", stdin=lines)
        nodes[0].stop()
        for segment in nodes[0].data.glob("orders-*/*.log"):
            segment.write_bytes(segment.read_bytes().replace(b"second", b"wrong!", 1))
        nodes[0].start()
        self.until_healthy(nodes[1])
        self.tool(nodes[1], "cluster", "elect")
        got = self.tool(nodes[1], "consume", "orders", "-e", "-f", "%k:%s\\n").lines
        self.assertCountEqual(got, [f"{value}:{value}" for value in sent])
        self.assertIn("is fetched again", nodes[0].said())

    def test_the_tool_removes_only_stray_folders_whose_records_the_cluster_has(self):
        node, = self.nodes(1)
        self.start_all([node])
        strays = {topic: node.data / f"{topic}-0.{'a' * 32}-stray" for topic in ("deleted", "orders")}
        for topic, stray in strays.items():
            self.create_topic(node, topic, "-r", 1)
            self.tool(node, "produce", topic, stdin="one\ntwo\n")
        node.stop()
        for topic, stray in strays.items():
            shutil.copytree(node.data / f"{topic}-0", stray)
        node.start()
        self.tool(node, "topic", "delete", "deleted")
        listed = self.tool(node, "--output", "json", "log", "strays", node.data).json
        self.assertEqual([(one["topic"], one["end_offset"]) for one in listed], [("deleted", 2), ("orders", 2)])
        done = run("log", "strays", node.data, "--remove", bootstrap=node.bootstrap)
        self.assertEqual(done.code, 1, done.err)
        self.assertIn("kept: the cluster doesn't have its topic", done.out)
        self.assertEqual([stray.exists() for stray in strays.values()], [True, False])
        self.assertIn("deleted for good", self.tool(node, "log", "strays", strays["deleted"], "--remove", "--force").err)
        self.assertEqual(self.tool(node, "log", "strays", node.data).out, "no stray folders\n")

    def test_voters_that_cannot_find_one_another_after_a_change_of_properties_say_why(self):
        nodes = first, *_ = self.nodes()
        first.serve_admin_port(self.spare_ports[0])
        self.start_all(nodes)
        for node in nodes:
            node.kill()
        voters = first.properties.pop("controller.quorum.voters")
        first.write_config()
        first.launch()
        self.until("the node misses its voters",
                   lambda: "put controller.quorum.voters back" in first.http_get("/readyz")[1])
        first.kill()
        first.properties["controller.quorum.voters"] = voters
        first.write_config()
        self.start_all(nodes)
        self.put_voters_into_the_log(first)
        for node in nodes:
            node.kill()
        del first.properties["controller.quorum.voters"]
        earlier, first.controller_port = first.controller_port, self.spare_ports[1]
        first.write_config()
        first.launch()
        self.until("the node names its earlier address",
                   lambda: f"has this node at 127.0.0.1:{earlier}" in first.http_get("/readyz")[1])

    def test_voters_that_lost_their_disks_name_their_earlier_directories_and_come_back_with_them(self):
        nodes = survivor, *replaced = self.nodes()
        for node, port in zip(nodes, self.spare_ports):
            node.serve_admin_port(port)
        self.start_all(nodes)
        self.create_topic(survivor, "orders", "-r", 3)
        self.tool(survivor, "produce", "orders", stdin="kept\n")
        self.put_voters_into_the_log(survivor)
        for node in nodes:
            node.kill()
        survivor.launch()
        for node in replaced:
            node.wipe()
            node.launch()

        directories = {}
        for node in replaced:
            told = self.until("the node says why it has no vote",
                              lambda: re.search(r"earlier directory, ([\w-]+), .*When most disks are lost",
                                                node.http_get("/readyz")[1]))
            directories[node] = told.group(1)
            self.until("the survivor says so too", lambda: directories[node] in survivor.http_get("/readyz")[1])
        for node in replaced:
            node.kill()
        for node in replaced:
            node.wipe()
            node.data.mkdir()
            (node.data / "meta.properties").write_text(
                f"version=1\ncluster.id={survivor.cluster_id()}\nnode.id={node.number}\ndirectory.id={directories[node]}\n")
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        self.until_healthy(survivor)
        survivor.kill()
        self.assertEqual(self.tool(replaced[0], "consume", "orders", "-e").out, "kept\n")

    def test_nodes_that_lost_only_their_metadata_fetch_it_again_and_keep_their_records(self):
        nodes = [*self.nodes(), self.broker_only(4)]
        for node in nodes:
            node.properties |= {"log.dirs": str(node.folder / "logs"), "metadata.log.dir": str(node.data)}
            node.write_config()
        self.start_all(nodes)
        self.until("all brokers are registered",
                   lambda: run("topic", "create", "orders", "-p", "4", "-r", "4", bootstrap=nodes[0].bootstrap).code == 0)
        self.create_topic(nodes[0], "single", "-p", 4, "-r", 1)
        for partition in range(4):
            self.tool(nodes[0], "produce", "single", "-p", partition, stdin=f"{partition}\n")
        self.until_healthy(nodes[0])
        for node, lost in ((nodes[3], "."), (nodes[1], "."), (nodes[2], "__cluster_metadata-0")):
            node.kill()
            shutil.rmtree(node.data / lost)
            node.start()
            self.assertIn("it is fetched from the controllers", node.said())
            self.until_healthy(nodes[0])
        self.assertEqual(sorted(self.tool(nodes[0], "consume", "single", "-e").out.split()), list("0123"))

        # No copy is left, so the nodes must not begin a new history.
        for node in nodes:
            node.kill()
        for node in nodes[:3]:
            shutil.rmtree(node.data)
            node.launch()
        self.until("a node stops with advice",
                   lambda: any("This node keeps its data" in node.said() for node in nodes[:3]))
        self.assertEqual(len(list(self.folder.glob("**/logs/single-?"))), 4)

    def test_health_names_a_disk_that_refuses_producers(self):
        node, = self.nodes(1)
        node.start()
        self.tool(node, "config", "set", "broker", 1, f"moldau.log.reserve.bytes={1 << 60}")
        self.until("the disk is named",
                   lambda: "broker 1 refuses producers" in run("cluster", "health", bootstrap=node.bootstrap).out)
        self.assertEqual(run("cluster", "health", bootstrap=node.bootstrap).code, 1)
        self.tool(node, "config", "delete", "broker", 1, "moldau.log.reserve.bytes")
        self.until_healthy(node)


if __name__ == "__main__":
    unittest.main()
