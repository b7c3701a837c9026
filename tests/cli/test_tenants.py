"""The metrics, the commands and the console name the user or the member that causes trouble."""

import base64
import json
import os
import re
import shutil
import subprocess
import tempfile
import unittest
import urllib.request
from pathlib import Path

from testbed.certificates import Authority, openssl
from testbed.manifests import WITH_ACLS
from testbed.node import Node
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.tool import run
from testbed.waiting import wait_until


class Tenants(unittest.TestCase):
    def start(self, **more):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-tenants-")))
        plain, controller, self.login_port, self.admin_port = free_ports(4)
        listeners = f"PLAINTEXT://127.0.0.1:{plain},LOGIN://127.0.0.1:{self.login_port}"
        self.broker = Node("moldau", self.folder, {
            **WITH_ACLS, "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-512", "listener.name.login.scram-sha-512.sasl.jaas.config":
                "org.apache.kafka.common.security.scram.ScramLoginModule required;",
            "moldau.admin.port": self.admin_port, "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1,
            **more}, (plain, controller))
        self.addCleanup(self.broker.kill)
        self.broker.start()

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        self.assertEqual(done.code, 0, done.out + done.err)
        return done

    def launch(self, *words):
        address = () if "-b" in words else ("-b", self.broker.bootstrap)
        process = self.enterContext(subprocess.Popen([os.environ["MOLDAU_BIN"], *address, *map(str, words)],
                                                     stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
                                                     preexec_fn=die_with_parent))
        self.addCleanup(process.kill)

    def add_user(self, name, *rights):
        """Returns the options with which it logs in."""
        self.tool("user", "set", name, stdin="word")
        self.tool("acl", "add", name, *rights)
        return ("-b", f"127.0.0.1:{self.login_port}", "-Xsecurity.protocol=SASL_PLAINTEXT",
                "-Xsasl.mechanism=SCRAM-SHA-512", f"-Xsasl.username={name}", "-Xsasl.password=word")

    def series(self, name):
        """The values by their labels' text."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.admin_port}/metrics", timeout=60) as response:
            page = response.read().decode()
        return {labels: float(value) for labels, value in re.findall(rf"(?m)^{name}{{(.*)}} (\S+)$", page)}

    def start_console(self):
        """Returns a function that gets a path of its API, or nothing while it starts."""
        port, = free_ports(1)
        self.launch("console", "--listen", f"127.0.0.1:{port}", "--interval-ms", 200)

        def get(path):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/api/{path}", timeout=60) as response:
                    return json.load(response)
            except OSError:
                return {}

        return get

    def test_users_are_named_up_to_the_limit(self):
        self.start(**{"moldau.metrics.users.max": 3})
        self.tool("topic", "create", "events")
        quiet, noisy, late = (self.add_user(name, "--producer", "--topic", "events") for name in ("quiet", "noisy", "late"))
        self.tool("quota", "set", "--user", "noisy", "producer_byte_rate=20000")
        for _ in range(3):
            self.tool("produce", "events", *quiet, stdin="a\n")
        (self.folder / "records").write_text(("x" * 999 + "\n") * 5000)
        self.launch(*noisy, "produce", "events", self.folder / "records")
        wait_until("a user is throttled",
                   lambda: self.series("moldau_user_throttle_milliseconds_total").get('user="noisy"'))
        self.tool("produce", "events", *late, stdin="a\n")
        self.tool("consume", "events", "-c", 1, "-o", "beginning")

        self.assertEqual(self.series("moldau_user_producer_ids_total"),
                         {'user="ANONYMOUS"': 0, 'user="quiet"': 3, 'user="noisy"': 1, 'user="(others)"': 1})
        self.assertEqual(self.series("moldau_user_throttle_milliseconds_total")['user="quiet"'], 0)
        self.assertGreater(self.series("moldau_user_produced_bytes_total")['user="noisy"'], 20000)
        self.assertEqual([user for user, size in self.series("moldau_user_fetched_bytes_total").items() if size],
                         ['user="ANONYMOUS"'])
        clients = self.tool("--output", "json", "cluster", "clients").json["clients"]
        self.assertEqual({one["principal"] for one in clients if one["throttled_ms_per_second"]}, {"User:noisy"})
        self.tool("produce", "events", *quiet, stdin="a\n")
        users = {one["user"]: one for one in self.tool("--output", "json", "cluster", "clients", "--users").json["users"]}
        self.assertIn(users["noisy"]["throttled_ms_per_second"], range(1, 1001))
        self.assertGreater(users["quiet"]["producer_ids_per_minute"], 0, "its connections have closed")

        console = self.start_console()
        overview = wait_until("the console has a sample", lambda: console("overview"))
        self.assertEqual([one["user"] for one in overview["user_findings"] if "quota" in one["text"]], ["noisy"])
        shown = console("clients")
        self.assertEqual({one["name"] for one in shown["users"] if one["throttled_ms_per_second"]}, {"noisy"})
        self.assertEqual({one["user"] for one in shown["clients"] if one["throttled_ms_per_second"]}, {"noisy"})

    def test_an_http_producer_counts_under_its_own_name(self):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        self.start(**{"moldau.rest.listener": url})
        self.tool("topic", "create", "events")
        self.add_user("web", "--producer", "--topic", "events")
        body = json.dumps({"records": [{"value": "x" * 1000}]}).encode()
        headers = {"Content-Type": "application/vnd.kafka.json.v2+json",
                   "Authorization": "Basic " + base64.b64encode(b"web:word").decode()}
        urllib.request.urlopen(urllib.request.Request(f"{url}/topics/events", body, headers), timeout=60).close()
        self.assertEqual(self.series("moldau_user_requests_total")['user="web"'], 1)
        produced = self.series("moldau_user_produced_bytes_total")
        self.assertGreater(produced.pop('user="web"'), 1000)
        self.assertEqual(sum(produced.values()), 0, "the node's own writer isn't counted")

    def test_a_group_that_keeps_rebalancing_shows_with_its_member(self):
        self.start()
        self.tool("topic", "create", "orders")
        self.launch("-Xheartbeat.interval.ms=20", "-Xfetch.max.wait.ms=20", "consume", "orders", "-g", "billing")
        wait_until("the group has a member",
                   lambda: " 1 member " in run("group", "describe", "billing", bootstrap=self.broker.bootstrap).out)
        self.assertEqual(self.tool("group", "describe", "billing").err, "")

        def keeps_rebalancing():
            self.tool("-Xclient.id=flapping", "consume", "orders", "-g", "billing", "-e")
            return self.series("moldau_group_rebalancing")

        self.assertFalse(keeps_rebalancing())
        self.assertIn("(client flapping at /127.0.0.1) joined", self.tool("group", "describe", "billing").err)
        labels, = wait_until("the group keeps rebalancing", keeps_rebalancing)
        self.assertRegex(labels, r'group="billing",client_id="flapping",host="/127.0.0.1",reason="left"')
        self.assertGreaterEqual(self.series("moldau_group_rebalances_total")['group="billing",reason="joined"'], 3)
        cause = r"member flapping-\S+ \(client flapping at /127.0.0.1\) (left|joined)"
        owner = self.add_user("owner", "--consumer", "--topic", "orders", "--group", "billing")
        self.assertRegex(self.tool("group", "describe", "billing", *owner).out, f"keeps rebalancing: .* because {cause}")
        group, = self.tool("--output", "json", "group", "describe", "billing").json
        self.assertTrue(group["rebalances"]["keeps_rebalancing"])
        console = self.start_console()
        shown = wait_until("the console has the group", lambda: console("group?name=billing"))
        self.assertRegex(" ".join(shown["problems"]), f"keeps rebalancing: .* because {cause}")
        self.assertRegex(shown["rebalances"][0], cause)

    def test_the_console_has_the_problems_and_warnings_of_cluster_health(self):
        self.start(**{"moldau.log.reserve.bytes": shutil.disk_usage(tempfile.gettempdir()).total,
                      "offsets.topic.replication.factor": 3})
        health = run("--output", "json", "cluster", "health", bootstrap=self.broker.bootstrap).json
        console = self.start_console()
        overview = wait_until("the console has a sample", lambda: console("overview"))

        def without_sizes(sentences):
            return sorted(re.sub(r"[\d.]+ ?\w?i?B", "", one) for one in sentences)

        self.assertIn("broker 1 refuses producers", health["problems"][0])
        self.assertEqual(without_sizes(one["text"] for one in overview["problems"]), without_sizes(health["problems"]))
        self.assertIn("consumer groups don't work", " ".join(health["warnings"]))
        self.assertEqual(without_sizes(overview["risks"]), without_sizes(health["warnings"]))

    def test_an_authority_near_its_end_is_named(self):
        authority = Authority(Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-authority-"))))
        lapsed = authority.folder / "lapsed.crt"
        old, request = Authority(authority.folder, "old"), authority.folder / "old.csr"
        openssl("x509", "-x509toreq", "-copy_extensions", "copy", "-in", old.certificate, "-key", old.key, "-out", request)
        old.sign_aged(request, lapsed, days_ago=2, days_left=-1)
        lapsed.write_text(lapsed.read_text() + authority.certificate.read_text())
        self.start(**{"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,LOGIN:SSL,CONTROLLER:PLAINTEXT",
                      "ssl.keystore.type": "PEM", "ssl.keystore.location": authority.issue("node").pem,
                      "ssl.truststore.type": "PEM", "ssl.truststore.location": lapsed, "ssl.client.auth": "required"})
        warning, = (one for one in self.tool("--output", "json", "cluster", "health").json["warnings"] if "listener" in one)
        self.assertIn("node 1: the authority 'CN=Test old' of the listener LOGIN has expired", warning)
        notice = self.series("moldau_certificate_notice_seconds")
        left = self.series("moldau_certificate_left_seconds")
        self.assertEqual({labels: left[labels] < notice[labels] for labels in left}, {
            'listener="LOGIN",role="certificate",subject="CN=node"': False,
            'listener="LOGIN",role="authority",subject="CN=Test ca"': False,
            'listener="LOGIN",role="authority",subject="CN=Test old"': True})

    def test_topics_are_listed_by_size(self):
        self.start()
        for name, size in (("a", 10), ("b", 5000), ("c", 500)):
            self.tool("topic", "create", name, "-p", 2)
            self.tool("produce", name, stdin="x" * size + "\n")
        self.assertEqual([row[0] for row in self.tool("topic", "list", "--sort", "size").rows], ["b", "c", "a"])
        self.assertGreater(self.tool("--output", "json", "topic", "list", "--sort", "size").json[0]["size_bytes"], 5000)
        self.broker.kill()
        self.broker.properties["moldau.log.reserve.bytes"] = shutil.disk_usage(self.folder).total
        self.broker.write_config()
        self.broker.start()
        health = run("--output", "json", "cluster", "health", bootstrap=self.broker.bootstrap).json
        for sentences in (health["problems"], health["warnings"]):
            self.assertRegex(" ".join(sentences), r"Its topics hold only .*? in use. The rest is other files")
        reader = self.add_user("reader", "--producer", "--topic", "b")
        self.assertEqual(self.tool("topic", "list", "--sort", "size", *reader).rows, [["b", "2", "1", "unknown"]])


if __name__ == "__main__":
    unittest.main()
