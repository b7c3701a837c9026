"""Listeners that are added and removed while the brokers run."""

import socket
import unittest

from testbed import probes
from testbed.certificates import Authority
from testbed.cluster import ClusterTest
from testbed.ports import free_ports
from testbed.raw_client import RawClient
from testbed.tool import run


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def brokers_at(port):
    """The brokers' ports by their ids, as a client of that listener is told them."""
    if not is_open(port):
        return {}
    with socket.create_connection(("127.0.0.1", port), timeout=10) as connection:
        return probes.read_brokers(connection)


def listeners_of(node, protocol="PLAINTEXT", **added):
    """The two properties that give the node these listeners beside those of its file."""
    return ("listeners=" + ",".join([f"PLAINTEXT://{node.bootstrap}", f"CONTROLLER://127.0.0.1:{node.controller_port}",
                                     *(f"{name}://127.0.0.1:{port}" for name, port in added.items())]),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT"
            + "".join(f",{name}:{protocol}" for name in added))


class Listeners(ClusterTest):
    def single(self, properties=None):
        return self.broker_on(self.folder / "node", {"moldau.cores": "2", **(properties or {})})

    def change(self, node, *properties):
        self.tool(node, "config", "set", "broker", node.number, *properties)

    def refusal(self, node, *properties):
        done = run("config", "set", "broker", node.number, *properties, bootstrap=node.bootstrap)
        self.assertEqual(done.code, 1, done.out + done.err)
        return done.err

    def test_every_broker_advertises_its_new_listener_also_after_a_restart(self):
        nodes = self.nodes()
        self.start_all(nodes)
        self.create_topic(nodes[0], "orders", "-p", 3)

        def placement():
            topic, = self.tool(nodes[0], "--output", "json", "topic", "describe", "orders").json
            return [{**partition, "size_bytes": None} for partition in topic["partitions"]]

        before = placement()
        ports = dict(zip((1, 2, 3), self.spare_ports))
        for node in nodes:
            self.change(node, *listeners_of(node, NEW=ports[node.number]))
        self.until("the listener is advertised", lambda: all(brokers_at(port) == ports for port in ports.values()))
        self.assertEqual(placement(), before)
        self.assertEqual(run("produce", "orders", stdin="first\n", bootstrap=f"127.0.0.1:{ports[1]}").code, 0)

        nodes[1].restart(hard=True)
        self.until("the listener is back", lambda: brokers_at(ports[2]) == ports)
        self.tool(nodes[2], "config", "delete", "broker", 3, "listeners", "listener.security.protocol.map")
        self.until("the listener is gone", lambda: not is_open(ports[3]) and 3 not in brokers_at(ports[1]))

        # The other brokers can't try this one's ports.
        with RawClient(nodes[0].port) as client:
            resource = {"resource_type": 4, "resource_name": "2", "configs": [{"name": "listeners", "value": "A://:1"}]}
            response, = client.call("IncrementalAlterConfigs", 1, {"resources": [resource]})["responses"]
        self.assertIn("Only broker 2 can test its listeners", response["error_message"])

    def test_a_new_listener_has_its_own_certificate_and_logins(self):
        node = self.single().start()
        port, = free_ports(1)
        authority = Authority(self.folder / "ca")
        self.tool(node, "user", "set", "ann", stdin="secret\n")
        self.change(node, *listeners_of(node, "SASL_SSL", OUTSIDE=port), "listener.name.outside.ssl.keystore.type=PEM",
                    f"listener.name.outside.ssl.keystore.location={authority.issue('broker').pem}",
                    "listener.name.outside.sasl.enabled.mechanisms=SCRAM-SHA-256")

        def list_topics(password):
            properties = ("security.protocol=SASL_SSL", f"ssl.ca.location={authority.certificate}",
                          "sasl.mechanism=SCRAM-SHA-256", "sasl.username=ann", f"sasl.password={password}")
            return run(*(f"-X{one}" for one in properties), "topic", "list", bootstrap=f"127.0.0.1:{port}")

        for _ in range(2):
            self.until("ann logs in", lambda: list_topics("secret").code == 0)
            self.assertIn("Invalid username or password", list_topics("wrong").err)
            self.assertFalse(probes.serves_clients(port))
            node.restart(hard=False)

        # The name may return with another protocol.
        self.assertIn("security protocol of the listener OUTSIDE", self.refusal(node, *listeners_of(node, OUTSIDE=port)))
        self.change(node, *listeners_of(node))
        self.until("the listener is gone", lambda: not is_open(port))
        self.change(node, *listeners_of(node, OUTSIDE=port))
        self.until("it serves plain clients", lambda: brokers_at(port) == {1: port})

    def test_a_refused_change_stores_and_opens_nothing(self):
        node = self.single().start()
        good, other = free_ports(2)
        before = self.tool(node, "config", "describe", "broker", 1).out
        with socket.create_server(("127.0.0.1", other)):
            self.assertIn(f"cannot listen on 127.0.0.1:{other} (B)",
                          self.refusal(node, *listeners_of(node, A=good, B=other), "log.cleaner.threads=2"))
        listeners, protocols = listeners_of(node, A=good)
        for cause, properties in (
                ("cannot listen on", listeners_of(node, A=good, B=good)),
                ("No security protocol is known for the listener A", (listeners,)),
                ("names no security protocol", listeners_of(node, "TLS", A=good)),
                ("listener A", listeners_of(node, "SSL", A=good)),
                ("missing.pem", (*listeners_of(node, "SSL", A=good), "listener.name.a.ssl.keystore.location=missing.pem")),
                ("there is no listener B", (listeners, protocols, "listener.name.b.ssl.client.auth=required")),
                ("PLAINTEXT must stay", (listeners.replace(node.bootstrap, f"127.0.0.1:{other}"), protocols)),
                ("must keep CONTROLLER:PLAINTEXT", (listeners, protocols.replace("LER:PLAINTEXT", "LER:SSL")))):
            self.assertIn(cause, self.refusal(node, *properties))
        self.assertFalse(is_open(good))
        self.assertEqual(self.tool(node, "config", "describe", "broker", 1).out, before)

    def test_a_listener_of_the_file_is_removed_over_its_own_connection_and_stays_closed(self):
        node = self.single({"advertised.listeners": None})
        port, = free_ports(1)
        node.properties |= dict(one.split("=") for one in listeners_of(node, OLD=port))
        node.write_config()
        node.start()
        with RawClient(port) as idle, RawClient(port) as client:
            idle.call("ApiVersions", 0, {})
            change = {"name": "listeners", "value": listeners_of(node)[0].removeprefix("listeners=")}
            resource = {"resource_type": 4, "resource_name": "1", "configs": [change]}
            response, = client.call("IncrementalAlterConfigs", 1, {"resources": [resource]})["responses"]
            self.assertEqual(response["error_code"], 0)
            self.assertEqual(idle.socket.recv(1), b"")
            self.assertEqual(client.socket.recv(1), b"")
        self.assertFalse(is_open(port))
        node.restart(hard=False)
        self.assertFalse(is_open(port))

    def restart_with_file(self, node, *properties):
        node.properties |= dict(one.split("=", 1) for one in properties)
        node.write_config()
        node.restart(hard=False)

    def test_the_guides_steps_advertise_an_added_listener_under_another_name(self):
        node = self.single().start()
        port, = free_ports(1)
        self.change(node, *listeners_of(node, NEW=port))
        self.restart_with_file(node, *listeners_of(node, NEW=port),
                               f"advertised.listeners=PLAINTEXT://{node.bootstrap},NEW://localhost:{port}")
        with RawClient(port) as client:
            self.assertEqual([one["host"] for one in client.call("Metadata", 12, {})["brokers"]], ["localhost"])

    def test_a_stored_protocol_does_not_weaken_a_listener_that_the_file_secures_later(self):
        node = self.single().start()
        port, = free_ports(1)
        self.change(node, *listeners_of(node, NEW=port))
        self.restart_with_file(node, *listeners_of(node, "SASL_PLAINTEXT", NEW=port),
                               "listener.name.new.sasl.enabled.mechanisms=SCRAM-SHA-256")
        self.assertTrue(is_open(port))
        self.assertFalse(probes.serves_clients(port))
        self.assertIn("can't lower NEW to PLAINTEXT", node.said())

    def test_deleting_the_stored_list_returns_to_the_listeners_of_the_file(self):
        node = self.single().start()
        stored, moved, other = free_ports(3)
        self.change(node, *listeners_of(node, NEW=stored))
        self.restart_with_file(node, *listeners_of(node, NEW=moved, OTHER=other),
                               f"advertised.listeners=PLAINTEXT://{node.bootstrap},NEW://127.0.0.1:{moved}")
        said = node.said()
        with socket.create_server(("127.0.0.1", moved)):
            taken = run("config", "delete", "broker", 1, "listeners", bootstrap=node.bootstrap)
        self.tool(node, "config", "delete", "broker", 1, "listeners")
        self.until("the file's listeners are open",
                   lambda: brokers_at(moved) == {1: moved} and brokers_at(other) == {1: other})
        self.assertFalse(is_open(stored))
        self.assertIn(f"cannot listen on 127.0.0.1:{moved} (NEW)", taken.err)
        self.assertIn("the listener NEW differs from the file", said)
        self.assertIn("the listener OTHER of the file stays closed", said)

    def test_a_port_that_is_taken_at_a_restart_is_reported_and_opened_later(self):
        node = self.single().start()
        port, = free_ports(1)
        self.change(node, *listeners_of(node, NEW=port))
        node.stop()
        with socket.create_server(("127.0.0.1", port)):
            node.start()
            self.assertIn("the listener NEW stays closed", node.said())
        self.until("the listener opens", lambda: brokers_at(port) == {1: port})


if __name__ == "__main__":
    unittest.main()
