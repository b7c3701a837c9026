"""An operator's routine: may-stop, the early warnings of health, and the nodes' reports."""

import os
import shutil
import signal
import subprocess
import unittest

from testbed import ROOT
from testbed.certificates import Authority
from testbed.cluster import ClusterTest
from testbed.guide import run_shell
from testbed.ports import free_ports
from testbed.secured import SecuredNode, password_of
from testbed.tool import run

ACLS = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"}


class Routine(ClusterTest):
    def cluster(self, node, *words):
        return run("cluster", *words, bootstrap=node.bootstrap)

    def await_output(self, text, node, *words):
        self.until(f"{words} says: {text}", lambda: text in self.cluster(node, *words).out)

    def chart_check(self, node, allows_blocked_writes):
        script = f"work=. ; . {ROOT}/packaging/helm/moldau/scripts/restarts.sh; may_stop {node.number} || echo refused"
        return run_shell(script, self.folder, {"MOLDAU_BOOTSTRAP_SERVER": node.bootstrap, "NAMESPACE": "test",
                                               "ALLOW_BLOCKED_WRITES": allows_blocked_writes})

    def test_may_stop_refuses_right_after_another_nodes_stop_and_waits_for_its_return(self):
        nodes = self.nodes()
        self.start_all(nodes)
        self.create_topic(nodes[0], "orders", "-r", 3, "-c", "min.insync.replicas=2")
        leader = self.leader(nodes[0])
        first, second = (node for node in nodes if node.number != leader)
        self.assertIn("no spare voter", self.tool(first, "cluster", "may-stop", second.number, "--wait", "1m").out)
        self.assertEqual(self.cluster(first, "may-stop", 9).code, 2)

        second.kill()
        self.assertEqual(self.cluster(first, "may-stop", first.number).code, 1)
        self.await_output(f"voters are down or catching up: {second.number}\n"
                          "- these partitions have too few other replicas in sync: orders-0",
                          first, "may-stop", first.number)
        self.await_output("warning: the quorum has no spare voter", first, "health")
        waiting = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", first.bootstrap, "cluster", "may-stop",
                                    str(first.number), "--wait", "1m"], stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(waiting.communicate)
        self.addCleanup(waiting.kill)
        self.assertIn(b"waiting: ", waiting.stderr.readline())
        second.start()
        self.assertEqual(waiting.wait(), 0)
        self.assertEqual(first.stop(), 0)
        self.tool(second, "produce", "orders", stdin="accepted\n")

    def test_may_stop_does_not_count_a_frozen_broker_that_is_still_in_sync(self):
        patient = {"broker.session.timeout.ms": "600000", "replica.lag.time.max.ms": "600000"}
        first = self.nodes(1, patient)[0].start()
        frozen = self.broker_only(2, patient).start()
        self.create_topic(first, "orders", "-r", 2, "-c", "min.insync.replicas=1")
        self.tool(first, "cluster", "may-stop", 1, "--allow", "quorum", "--wait", "1m")
        frozen.process.send_signal(signal.SIGSTOP)
        self.assertEqual(self.cluster(first, "may-stop", 1, "--allow", "quorum", "--timeout", "2s").code, 1)

    def test_outages_that_waiting_cannot_avoid_are_named_and_can_be_allowed(self):
        nodes = first, _ = self.nodes(2)
        self.start_all(nodes)
        self.create_topic(first, "tight", "-r", 2, "-c", "min.insync.replicas=2")
        self.create_topic(first, "single", "-r", 1, "-p", 2)
        refused = self.cluster(first, "may-stop", 1, "--wait", "1d", "--output", "json")
        self.assertEqual((refused.code, refused.json["may_stop"]), (1, False))
        self.assertRegex(refused.out,
                         r"(?s)--allow quorum.*: single\..*--allow single-replica.*: tight\..*--allow blocked-")
        self.assertRegex(self.chart_check(first, "false"), r"(?s): tight\..*the value allowBlockedWrites.*refused")
        self.until("the chart goes on", lambda: "refused" not in self.chart_check(first, "true"))

        self.until("warnings leave the cluster healthy", lambda: self.cluster(first, "health").code == 0)
        strict = self.cluster(first, "health", "--strict")
        self.assertEqual(strict.code, 1)
        self.assertRegex(strict.out, r"warning: the quorum has no spare voter.*\nwarning: .*min.insync.replicas: tight\.")

    def test_health_compares_the_security_of_brokers_and_dedicated_controllers(self):
        controller, = self.nodes(1, {**ACLS, "process.roles": "controller"})
        address = f"CONTROLLER://127.0.0.1:{controller.controller_port}"
        controller.properties |= {"listeners": address, "advertised.listeners": address}
        controller.write_config()
        controller.launch()
        broker = self.broker_only(2, ACLS).start()
        self.tool(broker, "acl", "add", "shop", "--producer", "-t", "orders")
        self.assertNotRegex(self.cluster(broker, "health").out, "differ|authorizer")
        release = run("--version").out.split(" (")[0].split()[-1]
        self.await_output(f"  {release}\nvoter 1  release {release}\n", broker, "describe")

        del self.spare_ports[:2]
        added = self.broker_only(3).start()
        self.until("its log warns", lambda: "this node has no authorizer" in added.log_text())
        self.await_output("warning: node 3: the cluster has ACLs, but this node has no authorizer", broker, "health")
        self.await_output(f"authorizer.class.name is not set on node 3, but '{ACLS['authorizer.class.name']}' "
                          "on nodes 1, 2", broker, "health")

    def test_health_warns_of_a_certificate_until_it_is_renewed_and_of_a_disk_near_its_reserve(self):
        authority = Authority(self.folder)
        node, = self.nodes(1)
        listeners = f"PLAINTEXT://{node.bootstrap},SSL://127.0.0.1:{free_ports(1)[0]}"
        node.properties |= {"listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}",
                            "advertised.listeners": listeners, "ssl.keystore.type": "PEM",
                            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
                            "ssl.keystore.location": authority.issue_aged("old", "/CN=node", days_ago=355, days_left=10.5),
                            "moldau.log.reserve.bytes": shutil.disk_usage(self.folder).free * 9 // 10}
        node.write_config()
        node.start()
        self.await_output("warning: node 1: the certificate 'CN=node' of the listener SSL expires in 10 days",
                          node, "health")
        self.await_output(f"warning: node 1: {node.data} has only ", node, "health")
        self.tool(node, "config", "set", "broker", 1,
                  f"listener.name.ssl.ssl.keystore.location={authority.issue('new', '/CN=node').pem}")
        self.until("the warning is gone", lambda: "certificate" not in self.cluster(node, "health").out)

    def test_values_that_a_user_may_not_read_are_unknown(self):
        secured = SecuredNode(self.folder, self.addCleanup)
        secured.add_user("shop")
        secured.tool("topic", "create", "orders", "hidden")
        secured.allow("shop", "Describe", "-t", "orders")

        def as_shop(*words):
            return run("--command-config", secured.client_file, "-X", "sasl.mechanism=SCRAM-SHA-512", "-X",
                       "sasl.username=shop", "-X", f"sasl.password={password_of('shop')}", "--output", "json", *words,
                       bootstrap=secured.bootstrap)

        topic, = as_shop("topic", "describe", "orders").json
        self.assertEqual((topic["configs"], topic["size_bytes"]), (None, None))
        clients = as_shop("cluster", "clients")
        self.assertEqual((clients.code, clients.json), (1, {"clients": [], "unknown_brokers": [1]}))
        self.assertNotIn("denied Describe on Cluster", secured.node.log_text())
        self.assertIsNone(as_shop("cluster", "describe").json["brokers"][0]["release"])

        secured.allow("shop", "Describe", "--cluster")
        secured.allow("shop", "DescribeConfigs", "-t", "orders")
        self.assertIn("User:shop", [one["principal"] for one in as_shop("cluster", "clients").json["clients"]])
        self.assertIn("lacks DescribeConfigs", as_shop("cluster", "health").json["unknown"][0])
        unsure = as_shop("cluster", "may-stop", 1, "--allow", "quorum", "--allow", "single-replica")
        self.assertEqual((unsure.code, unsure.out), (1, ""), "a topic that the user can't see was skipped")


if __name__ == "__main__":
    unittest.main()
