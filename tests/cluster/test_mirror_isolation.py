"""`moldau mirror --once` through a source broker that is cut off from the controller, but still responds to clients."""

import contextlib
import select
import socket
import threading
import unittest

from testbed.cluster import ClusterTest
from testbed.ports import free_port
from testbed.tool import run


class Relay:
    """Forwards connections to a loopback port until it is cut."""

    def __init__(self, port):
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.stopped, self.stop = socket.socketpair()
        self.thread = threading.Thread(target=self.forward, args=(port,))
        self.thread.start()

    def forward(self, port):
        peers = {}
        while self.stopped not in (ready := select.select([self.stopped, self.listener, *peers], [], [])[0]):
            with contextlib.suppress(OSError):
                if ready[0] is self.listener:
                    outer, inner = self.listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                    peers.update({outer: inner, inner: outer})
                    continue
                if data := ready[0].recv(1 << 16):
                    peers[ready[0]].sendall(data)
                    continue
            if ready[0] in peers:
                other = peers.pop(ready[0])
                peers.pop(other).close()
                other.close()
        for one in (self.stopped, self.listener, *peers):
            one.close()

    def cut(self):
        self.stop.close()
        self.thread.join()


class IsolatedSourceBroker(ClusterTest):
    def setUp(self):
        super().setUp()
        self.main, = self.nodes(1, {"offsets.topic.replication.factor": 1})
        self.relay = Relay(self.voters[1])
        self.addCleanup(self.relay.cut)
        self.voters[1] = self.relay.port
        self.main.properties["controller.quorum.voters"] = f"1@127.0.0.1:{self.relay.port}"
        self.main.properties["advertised.listeners"] = (f"PLAINTEXT://{self.main.bootstrap},"
                                                        f"CONTROLLER://127.0.0.1:{self.relay.port}")
        self.main.write_config()
        self.main.start()
        self.isolated = self.broker_only(2).start()
        self.destination = self.broker_on(self.folder / "destination", {"moldau.cores": 1}).start()
        # Each broker leads one partition.
        self.create_topic(self.main, "orders", "-p", 2, "-r", 2)
        self.produce_orders("before")
        self.relay.cut()
        self.until("the broker is fenced", lambda: set(self.main.metadata()) == {1})

    def produce_orders(self, value):
        for partition in (0, 1):
            self.tool(self.main, "produce", "orders", "-p", partition, stdin=f"{value}\n")

    def mirror_through(self, broker):
        return run("--timeout", 5000, "mirror", broker.bootstrap, self.destination.bootstrap, "--regex", ".*", "--once")

    def check_whole_copy_or_refusal(self, subject):
        done = self.mirror_through(self.isolated)
        if done.code != 0:
            self.assertIn(subject, done.err)
            self.assertIn("outdated metadata", done.err)
            self.assertEqual(self.mirror_through(self.main).code, 0)

    def copied(self, topic):
        return self.tool(self.destination, "consume", topic, "-e").lines

    def test_it_does_not_hide_records_of_the_new_leader(self):
        self.produce_orders("after")
        self.check_whole_copy_or_refusal("orders-")
        self.assertCountEqual(self.copied("orders"), ["before", "after"] * 2)

    def test_it_does_not_hide_a_new_topic(self):
        self.create_topic(self.main, "refunds", "-r", 1)
        self.tool(self.main, "produce", "refunds", stdin="after\n")
        self.check_whole_copy_or_refusal("'refunds'")
        self.assertEqual(self.copied("refunds"), ["after"])


class UnreachableSourceBroker(ClusterTest):
    def test_a_single_run_fails_and_names_it(self):
        main, = self.nodes(1, {"offsets.topic.replication.factor": 1})
        main.start()
        self.create_topic(main, "orders", "-r", 1)
        hidden = self.broker_only(2)
        hidden.properties["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{free_port()}"
        hidden.write_config()
        hidden.launch()
        self.until("the broker is listed", lambda: set(main.metadata()) == {1, 2})
        done = run("--timeout", 3000, "mirror", main.bootstrap, main.bootstrap, "-t", "orders", "--prefix", "copy.",
                   "--once")
        self.assertEqual(done.code, 1, done.err)
        self.assertIn("broker 2 doesn't respond", done.err)


if __name__ == "__main__":
    unittest.main()
