import os
import socket
import subprocess

from testbed.cases import WithBroker
from testbed.cluster import ClusterTest
from testbed.tool import run
from testbed.waiting import wait_until


class Cluster(WithBroker):
    def test_describe(self):
        found = self.ok("--output", "json", "cluster", "describe").json
        self.assertEqual(len(found["id"]), 22)
        self.assertIn(found["brokers"][0].pop("release"), self.ok("--version").out.split())
        self.assertEqual(found["brokers"], [{"id": 1, "host": "127.0.0.1", "port": self.broker.port, "rack": None,
                                             "fenced": False}])
        self.assertIn("alive, controller", self.ok("cluster", "describe").out)

    def test_an_address_may_begin_with_a_listeners_name(self):
        self.assertIn("alive", self.ok("-b", f"PLAINTEXT://{self.broker.bootstrap}", "cluster", "describe").out)

    def test_strict_health_passes_a_single_node(self):
        done = self.tool("--output", "json", "cluster", "health", "--strict")
        # The machine's own disk may deserve a warning.
        self.assertEqual([text for text in done.json["warnings"] if str(self.broker.data) not in text], [])
        self.assertEqual(done.code, 1 if done.json["warnings"] else 0)

    def test_clients_lists_the_busiest_writer_first(self):
        self.ok("topic", "create", "busy")
        for name, words in (("slow", "perf produce -t busy --duration 5m --throughput 20 --record-size 10"),
                            ("torrent", "perf produce -t busy --duration 5m --throughput 20 --record-size 10K"),
                            ("reader", "consume busy")):
            client = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "-X", f"client.id={name}",
                                       *words.split()], stdout=subprocess.DEVNULL)
            self.addCleanup(client.wait)
            self.addCleanup(client.kill)

        def ranking():
            return [(one["client_id"], one["written_bytes_per_second"] > 0, one["read_bytes_per_second"] > 0)
                    for one in self.ok("--output", "json", "cluster", "clients").json["clients"][:3]]

        wait_until("the clients are ranked",
                   lambda: ranking() == [("torrent", True, False), ("slow", True, False), ("reader", False, True)])

    def test_clients_leaves_out_a_connection_until_its_first_request(self):
        def addresses():
            return {one["address"] for one in self.ok("--output", "json", "cluster", "clients").json["clients"]}

        with socket.create_connection(tuple(self.broker.bootstrap.split(":")), 60, ("127.0.0.7", 0)) as peer:
            self.assertNotIn("127.0.0.7", addresses())
            peer.sendall(bytes.fromhex("0000000a 0012 0000 00000001 ffff"))  # ApiVersions, without a client id.
            peer.recv(4)
            self.assertIn("127.0.0.7", addresses())

    def test_log_level_changes_at_run_time(self):
        (_, before), = self.ok("cluster", "log-level").rows
        self.addCleanup(self.ok, "cluster", "log-level", before)
        self.assertEqual(self.ok("cluster", "log-level", "DEBUG", "--node", 1).rows, [["1", "debug"]])
        self.assertEqual(self.ok("--output", "json", "cluster", "log-level").json, [{"broker": 1, "level": "debug"}])
        self.assertIn("node 7 isn't a running broker", self.fails(2, "cluster", "log-level", "info", "--node", 7).err)

    def test_quorum(self):
        found = self.ok("--output", "json", "cluster", "quorum").json
        self.assertEqual(found["leader"], 1)
        self.assertEqual([v["id"] for v in found["voters"]], [1])
        self.assertGreaterEqual(found["voters"][0]["log_end_offset"], found["high_watermark"])
        self.assertIn("leader", self.ok("cluster", "quorum").out)

    def test_features(self):
        found = {f["name"]: f for f in self.ok("--output", "json", "cluster", "features").json["features"]}
        self.assertEqual(found["metadata.version"]["finalized"], 30)
        self.assertEqual(self.fails(1, "cluster", "update-features", "metadata.version=999").out, "")

    def finalized(self, name):
        return {f["name"]: f["finalized"] for f in self.ok("--output", "json", "cluster", "features").json["features"]}[name]

    def test_features_go_down_only_when_that_is_allowed(self):
        self.assertIn("downgrade", self.fails(1, "cluster", "update-features", "share.version=0").err)
        self.assertEqual(self.finalized("share.version"), 1)
        self.assertEqual(self.ok("cluster", "update-features", "share.version=0", "--downgrade").lines,
                         ["share.version is at 0 now"])
        self.assertIn(self.finalized("share.version"), (0, None))
        self.ok("cluster", "update-features", "share.version=1")
        self.assertEqual(self.finalized("share.version"), 1)

    def test_log_dirs(self):
        self.ok("topic", "create", "stored", "-p", 1)
        self.ok("produce", "stored", stdin="x\n")
        directory, = self.ok("--output", "json", "cluster", "log-dirs").json
        self.assertEqual(directory["path"], str(self.broker.data))
        sizes = {r["topic"]: r["bytes"] for r in directory["replicas"]}
        self.assertGreater(sizes["stored"], 0)

    def test_broker_that_is_not_there(self):
        done = self.fails(1, "--timeout", 2000, "-b", "127.0.0.1:1", "topic", "list")
        self.assertIn("127.0.0.1:1", done.err)
        self.assertIn("is the broker running", done.err)


class StoppedNodes(ClusterTest):
    def unregister(self, node, stopped):
        def is_fenced():
            health = run("--output", "json", "cluster", "health", bootstrap=node.bootstrap)
            return health.out and health.json["fenced_brokers"] == [stopped.number]

        self.assertEqual(stopped.stop(), 0, stopped.log_tail())
        self.until("the broker is fenced", is_fenced)
        return self.tool(node, "cluster", "unregister", stopped.number)

    def test_unregister_warns_of_an_only_replica_and_its_advice_keeps_the_records(self):
        first, = self.nodes(1)
        second = self.broker_only(2)
        self.start_all([first, second])
        self.create_topic(first, "narrow", "-p", 2, "-r", 1)
        self.tool(first, "produce", "narrow", "-p", 0, stdin="a\n")
        self.tool(first, "produce", "narrow", "-p", 1, stdin="b\n")
        self.assertRegex(self.unregister(first, second).err, r"broker 2 has the only replica of narrow-[01], so .* drain 2")
        second.start()
        self.until_in_sync(first, "narrow")
        self.tool(first, "cluster", "drain", 2)
        self.assertEqual(self.unregister(first, second).err, "")
        self.assertEqual(sorted(self.tool(first, "consume", "narrow", "-e").out.split()), ["a", "b"])

    def test_produce_asks_whether_an_unreachable_broker_runs(self):
        first, *others = nodes = self.nodes(3, {"broker.session.timeout.ms": "600000"})
        self.start_all(nodes)
        self.create_topic(first, "wide", "-p", 1, "-r", 3)
        for node in others:
            node.kill()
        done = run("produce", "wide", "--timeout", 2000, stdin="a\n", bootstrap=first.bootstrap)
        self.assertEqual(done.code, 1)
        self.assertRegex(done.err, r"can't be reached: is broker [23] running\?")
