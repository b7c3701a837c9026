"""Apache Kafka 4.4: its client and tools against moldau, its directories, and one cluster of both."""

import subprocess
import unittest
import unittest.mock
from pathlib import Path

from testbed import install
from testbed.cluster import ClusterTest
from testbed.java import kafka_command
from testbed.node import Node, new_cluster_id
from testbed.ports import free_ports
from testbed.raw_client import RawClient
from testbed.tool import run

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "allow.everyone.if.no.acl.found": "true"}
TOPIC, CLUSTER = 2, 4
READ, ALTER = 3, 7
DENY, ALLOW = 2, 3
TOPIC_DENIED, CLUSTER_DENIED, UNKNOWN_TOPIC_ID = 29, 31, 100


def call(node, api, version, request):
    with RawClient(node.port) as client:
        return client.call(api, version, request)


class Kafka44(ClusterTest):
    @classmethod
    def setUpClass(cls):
        install.ensure("kafka-4.4.0")
        cls.enterClassContext(unittest.mock.patch.object(Node, "classpath", install.KAFKA_4_4_CLASSPATH))

    def java(self, program, *arguments, code=0):
        done = subprocess.run(kafka_command(program, *arguments, classpath=install.KAFKA_4_4_CLASSPATH), text=True,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300)
        self.assertEqual(done.returncode, code, done.stdout)
        return done.stdout

    def levels(self, node):
        features = call(node, "ApiVersions", 4, {"client_software_name": "test", "client_software_version": "1"})
        finalized = {one["name"]: one["max_version_level"] for one in features["finalized_features"]}
        return finalized["metadata.version"], finalized["share.version"]

    def deny_loopback(self, node, operation, resource, name):
        """Everybody may, except the range that the tests connect from."""
        acl = {"resource_type": resource, "resource_name": name, "principal": "User:*", "operation": operation}
        created = call(node, "CreateAcls", 3, {"creations": [{**acl, "host": "*", "permission_type": ALLOW},
                                                             {**acl, "host": "127.0.0.0/8", "permission_type": DENY}]})
        self.assertEqual([one["error_code"] for one in created["results"]], [0, 0], created)

    def test_its_client_and_tools_work_and_raise_the_feature_levels(self):
        node = self.broker_on(self.folder / "node", AUTHORIZER).start()
        self.assertEqual(self.java(str(Path(__file__).parent / "java" / "Kafka44.java"), node.bootstrap).splitlines(),
                         ["committed 1", "GroupNotEmptyException"])
        deleted, = call(node, "DeleteGroups", 3, {"groups_names": ["missing"]})["results"]
        self.assertEqual(deleted["error_message"], "The group id does not exist.")
        self.assertEqual(self.tool(node, "consume", "output", "-e").out, "first\n")

        self.assertEqual(self.levels(node), (30, 1))
        server = ("--bootstrap-server", node.bootstrap)
        self.java("org.apache.kafka.tools.FeatureCommand", *server, "upgrade", "--release-version", "4.4")
        node.restart(hard=True)
        self.assertEqual(self.levels(node), (33, 2))
        self.assertIn("not currently registered",
                      self.java("org.apache.kafka.tools.ClusterTool", "unregister-controller", *server, "--id", 9, code=1))

        def commit(topic_id):
            response = call(node, "TxnOffsetCommit", 6, {"transactional_id": "copier", "group_id": "copiers",
                                                         "topics": [{"topic_id": topic_id, "partitions": [{}]}]})
            self.assertEqual(response["topics"][0]["topic_id"], topic_id)
            return response["topics"][0]["partitions"][0]["error_code"]

        input_id = call(node, "Metadata", 12, {"topics": [{"name": "input"}]})["topics"][0]["topic_id"]
        self.deny_loopback(node, READ, TOPIC, "input")
        self.assertEqual(commit(input_id), TOPIC_DENIED)
        self.assertEqual(commit(bytes(range(16))), UNKNOWN_TOPIC_ID)
        self.deny_loopback(node, ALTER, CLUSTER, "kafka-cluster")
        self.assertEqual(call(node, "UnregisterController", 0, {"controller_id": 9})["error_code"], CLUSTER_DENIED)

    def test_a_directory_that_it_only_formatted_gives_its_levels_and_users_to_every_node(self):
        first, = self.nodes(1)
        cluster_id = new_cluster_id()
        first.format_with_kafka("-t", cluster_id, "--add-scram", "SCRAM-SHA-256=[name=boot,password=secret]")
        second = self.broker_only(2)
        self.start_all([first, second])
        self.assertEqual(self.levels(second), (33, 2))
        self.assertEqual([row[0] for row in self.tool(second, "user", "list").rows], ["boot"])

    def test_its_directory_moves_to_moldau_and_back(self):
        kafka = Node("kafka", self.folder / "node", AUTHORIZER, ready_seconds=180)
        self.addCleanup(kafka.kill)
        kafka.start()
        for topic in ("orders", "secret"):
            self.create_topic(kafka, topic, "-p", 1)
            self.tool(kafka, "produce", topic, stdin="first\n")
        self.tool(kafka, "config", "set", "topic", "orders", "max.decompressed.message.bytes=5000000")
        self.deny_loopback(kafka, READ, TOPIC, "secret")
        kafka.stop()

        moldau = kafka.reopened_as("moldau", AUTHORIZER)
        self.addCleanup(moldau.kill)
        moldau.start()
        self.assertEqual(self.levels(moldau), (33, 2))
        self.assertIn("max.decompressed.message.bytes of the topic orders has no effect", moldau.said())
        denied = run("consume", "secret", "-e", bootstrap=moldau.bootstrap)
        self.assertEqual((denied.code, denied.out), (1, ""), denied.err)
        self.tool(moldau, "produce", "orders", stdin="second\n")
        moldau.stop()

        kafka.start()
        self.assertEqual(self.tool(kafka, "consume", "orders", "-e").out, "first\nsecond\n")

    def test_moldau_joins_its_cluster_and_takes_over_the_quorum(self):
        port, controller_port, *ports, added_port = free_ports(5)
        quorum = {"controller.quorum.voters": None, "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller_port}",
                  "default.replication.factor": "2", "broker.session.timeout.ms": "20000"}
        self.voters = {}
        # Once it has no vote, Kafka finds the leader only among these.
        both = f"127.0.0.1:{controller_port},127.0.0.1:{ports[1]}"
        kafka = self.node(1, (port, controller_port), {**quorum, "controller.quorum.bootstrap.servers": both}, "kafka")
        kafka.ready_seconds = 180
        kafka.start()
        moldau = self.node(2, ports, quorum).start()
        self.assertEqual(self.levels(moldau), (33, 2))
        self.create_topic(moldau, "orders", "-p", 2)
        self.tool(kafka, "produce", "orders", stdin="first\n")

        # Kafka's controller takes the changed registration of a running broker.
        self.tool(moldau, "config", "set", "broker", 2,
                  f"listeners=PLAINTEXT://{moldau.bootstrap},CONTROLLER://127.0.0.1:{ports[1]},NEW://127.0.0.1:{added_port}",
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NEW:PLAINTEXT")
        describe = ("--timeout", 2000, "-b", f"127.0.0.1:{added_port}", "cluster", "describe")
        self.until("the new listener is advertised", lambda: str(added_port) in run(*describe).out)

        def unregister(node, number):
            return call(node, "UnregisterController", 0, {"controller_id": number})["error_code"]

        # moldau applies the record of Kafka's controller, and registers again because it still runs.
        for _ in range(2):
            self.until("moldau's controller is unregistered", lambda: unregister(moldau, 2) == 0)

        add_voter = ("cluster", "add-voter", 2, "--listener", f"CONTROLLER://127.0.0.1:{ports[1]}")
        self.until("moldau is a voter", lambda: run(*add_voter, bootstrap=moldau.bootstrap).code == 0)
        self.tool(moldau, "cluster", "remove-voter", 1)
        self.until("moldau leads the quorum", lambda: self.leader(moldau) == 2)
        # Kafka forwards the request, applies moldau's record, and registers again.
        for _ in range(2):
            self.until("Kafka's controller is unregistered", lambda: unregister(kafka, 1) == 0)
        self.until_in_sync(moldau, "orders")
        kafka.stop()
        self.assertEqual(self.tool(moldau, "consume", "orders", "-e").out, "first\n")


if __name__ == "__main__":
    unittest.main()
