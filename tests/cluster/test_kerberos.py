"""Kerberos with a real KDC: listeners, connections between nodes, and our client."""

import os
import re
import signal
import socket
import struct
import subprocess
import time
from pathlib import Path
from unittest import mock

from test_audit import read_events
from testbed import ROOT
from testbed.cluster import ClusterTest
from testbed.kerberos import LOGIN_MODULE, REALM, Kdc
from testbed.node import Node
from testbed.ports import free_ports
from testbed.probes import read_exactly
from testbed.process import die_with_parent
from testbed.raw_client import RawClient, parse_response
from testbed.tool import run
from testbed.worker import Worker, call

SERVICE = "kafka/localhost"


def flags(properties):
    return [word for name, value in properties.items() for word in ("-X", f"{name}={value}")]


class WithKdc(ClusterTest):
    def setUp(self):
        super().setUp()
        self.kdc = self.enterContext(Kdc(self.folder / "kdc"))
        self.enterContext(mock.patch.dict(os.environ, self.kdc.environment))
        self.kdc.add(SERVICE)
        self.kdc.add("alice")

    def broker(self, properties=None):
        """Its own port is a plaintext listener for a super user; `self.secure` takes GSSAPI, Kafka's default."""
        plain, controller, self.secure_port = free_ports(3)
        self.secure = f"localhost:{self.secure_port}"
        made = Node("moldau", self.folder / "node", {
            "listeners": f"PLAINTEXT://127.0.0.1:{plain},CLIENT://127.0.0.1:{self.secure_port},"
                         f"CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{plain},CLIENT://{self.secure}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "listener.name.client.gssapi.sasl.jaas.config": self.kdc.jaas(SERVICE),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS;User:alice",
            "connection.failed.authentication.delay.ms": 0,
            "moldau.cores": 1,
            "num.partitions": 1,
            **(properties or {}),
        }, (plain, controller))
        self.addCleanup(made.kill)
        return made

    def with_keytab(self, name):
        return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanisms": "GSSAPI", "sasl.kerberos.principal": name,
                "sasl.kerberos.keytab": self.kdc.keytab(name)}

    def client(self, properties, *words, stdin=""):
        return run(*flags(properties), *words, stdin=stdin, bootstrap=self.secure)

    def assert_works(self, done):
        self.assertEqual(done.code, 0, done.err)

    def assert_fails(self, done, text):
        self.assertNotEqual(done.code, 0, done.out)
        self.assertIn(text, done.err)

    def start_producer(self, node, properties):
        """Returns a function that sends one more record through the same process, and waits until it has arrived."""
        self.tool(node, "topic", "create", "stream")
        errors = self.folder / "producer.log"
        process = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "-b", self.secure, *flags(properties), "produce", "stream"], text=True,
            stdin=subprocess.PIPE, stderr=self.enterContext(errors.open("w")), preexec_fn=die_with_parent))
        self.addCleanup(process.kill)

        def send(record, after_first_login=None):
            print(record, file=process.stdin, flush=True)
            if after_first_login:
                self.until("the producer has tried", lambda: "libgssapi" in Path(f"/proc/{process.pid}/maps").read_text())
                after_first_login()
            self.until(f"{record} has arrived", lambda: record in self.tool(node, "consume", "stream", "-e").lines,
                       details=lambda: errors.read_text() + node.log_tail())

        return send


class Logins(WithKdc):
    def test_takes_a_keytab_or_a_ticket_cache_under_javas_names_and_librdkafkas(self):
        self.broker().start()
        java = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
        self.assert_works(self.client({**java, "sasl.jaas.config": self.kdc.jaas("alice")}, "produce", "t", stdin="a\n"))
        self.assertEqual(self.client(self.with_keytab("alice"), "consume", "t", "-e").lines, ["a"])

        from_cache = {**java, "sasl.jaas.config": f"{LOGIN_MODULE} useTicketCache=true;"}
        self.assert_fails(self.client(from_cache, "topic", "list"), "run kinit")
        both = self.kdc.jaas("alice").replace(";", " useTicketCache=true;")
        self.assert_works(self.client({**java, "sasl.jaas.config": both}, "topic", "list"))
        self.kdc.run("kinit", "-kt", self.kdc.keytab("alice"), "alice")
        self.assert_works(self.client(from_cache, "topic", "list"))
        self.assert_works(self.client(java, "topic", "list"))
        self.assert_fails(self.client({**java, "sasl.kerberos.principal": "bob"}, "topic", "list"), "isn't that of bob")

    def test_rules_name_the_user_and_refuse_other_principals(self):
        rules = r"RULE:[2:$1-$2@$0](.*@MOLDAU\\.TEST)s/@.*///U,RULE:[1:$1](alice)"
        self.broker({"sasl.kerberos.principal.to.local.rules": rules}).start()
        for name in ("shop/till", "bob"):
            self.kdc.add(name)
        self.assert_fails(self.client(self.with_keytab("shop/till"), "topic", "create", "t"), "User:SHOP-TILL needs")
        self.assert_works(self.client(self.with_keytab("alice"), "topic", "create", "t"))
        self.assert_fails(self.client(self.with_keytab("bob"), "topic", "list"), f"'bob@{REALM}' has no user name: no rule")

    def test_the_guides_rule_keeps_a_partners_principals_apart_from_the_own(self):
        rules = re.search(r"`(RULE:\[.*?)`", (ROOT / "docs/reference/security.md").read_text())[1]
        # This realm plays the partner's.
        node = self.broker({"sasl.kerberos.principal.to.local.rules": rules.replace("PARTNER[.]COM", REALM),
                            "super.users": "User:ANONYMOUS;User:kafka", "moldau.audit.dir": self.folder / "audit"}).start()
        self.kdc.add("kafka")
        self.assert_fails(self.client(self.with_keytab("kafka"), "topic", "create", "t"), "User:kafka-partner needs")
        self.assert_works(self.client(self.with_keytab(SERVICE), "topic", "create", "t"))
        self.assertEqual(node.stop(), 0)
        for file, principal in (("logins", "kafka"), ("failures", "kafka"), ("changes", SERVICE)):
            self.assertIn(f"{principal}@{REALM}",
                          [one.get("kerberos_principal") for one in read_events(self.folder / "audit", file)])

    def test_a_rule_that_would_lock_out_the_node_or_the_caller_is_refused(self):
        self.broker({"inter.broker.listener.name": "CLIENT", "super.users": "User:ANONYMOUS;User:alice;User:kafka"}).start()
        words = ("config", "set", "broker", 1)
        name = "sasl.kerberos.principal.to.local.rules"
        for rules, text in (("RULE:[1:$1]", f"this node out of the listener CLIENT: {SERVICE}@{REALM} would have no user"),
                            ("RULE:[2:$1]/U,DEFAULT", "it would be User:KAFKA"),
                            ("RULE:[2:$1]", f"you out of the listener CLIENT: alice@{REALM} would have no user"),
                            ("RULE:[1:$1]/U,DEFAULT", "you would be User:ALICE")):
            self.assert_fails(self.client(self.with_keytab("alice"), *words, f"{name}={rules}"), text)
        self.assert_works(self.client(self.with_keytab("alice"), *words, f"{name}=RULE:[1:$1](bob)/U,DEFAULT"))

    def test_another_service_principal_that_would_lock_somebody_out_is_refused(self):
        self.kdc.add("other/localhost")
        entry = f"listener.name.client.gssapi.sasl.jaas.config={self.kdc.jaas('other/localhost')}"
        words = (self.with_keytab("alice"), "config", "set", "broker", 1)
        with self.broker():
            self.assert_fails(self.client(*words, entry), f"your ticket for {SERVICE}@{REALM} would be refused")
        with self.broker({"inter.broker.listener.name": "CLIENT", "super.users": "User:ANONYMOUS;User:alice;User:kafka"}):
            for change in (entry, "listener.name.client.sasl.kerberos.service.name=other"):
                self.assert_fails(self.client(*words, change), "lock this node out of the listener CLIENT")

    def test_a_rule_that_would_lock_out_the_node_is_refused_while_the_kdc_is_down(self):
        node = self.broker({"inter.broker.listener.name": "CLIENT", "super.users": "User:ANONYMOUS;User:kafka"}).start()
        self.kdc.kill()
        done = run("config", "set", "broker", 1, "sasl.kerberos.principal.to.local.rules=RULE:[1:$1]",
                   bootstrap=node.bootstrap)
        self.assert_fails(done, "lock this node out")

    def test_a_broker_refuses_a_login_without_rights_at_its_controller(self):
        name = "listener.name.controller.gssapi.sasl.jaas.config"
        common = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                  name: self.kdc.jaas(SERVICE), "super.users": "User:ANONYMOUS;User:kafka;User:bob",
                  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
        self.kdc.add("bob")
        [controller] = self.nodes(1, common)
        controller.drop_broker_role()
        broker = self.broker_only(2, common)
        for node in (controller, broker):
            node.properties["controller.quorum.voters"] = f"1@localhost:{controller.controller_port}"
            node.write_config()
            node.is_ready = lambda node=node: "moldau: ready" in node.said()
            node.start()
        words = ("config", "set", "broker", 2)
        self.assert_fails(run(*words, f"{name}={self.kdc.jaas('alice')}", bootstrap=broker.bootstrap),
                          "lacks ClusterAction")
        self.assert_works(run(*words, f"{name}={self.kdc.jaas('bob')}", bootstrap=broker.bootstrap))

    def test_the_ticket_cache_never_silently_replaces_a_named_user(self):
        self.broker().start()
        self.kdc.add("bob")
        self.kdc.run("kinit", "-kt", self.kdc.keytab("alice"), "alice")
        jaas = self.folder / "jaas.conf"
        option = f"-Djava.security.auth.login.config={jaas}"
        bare = {"security.protocol": "SASL_PLAINTEXT", "sasl.kerberos.service.name": "kafka"}
        named = {**bare, "sasl.username": "bob"}
        note = "the login is that of the ticket cache"
        self.assertNotIn(note, self.client(bare, "topic", "list").err)
        self.assertIn(note, self.client(named, "topic", "list").err)
        for variable in ("KAFKA_OPTS", "JAVA_TOOL_OPTIONS"):
            with mock.patch.dict(os.environ, {variable: option}):
                jaas.write_text(f"kafkaClient {{ {self.kdc.jaas('bob')} }};")
                self.assertIn(note, self.client(bare, "topic", "list").err)
                jaas.write_text(f"KafkaClient {{ {self.kdc.jaas('bob')} }};")
                for properties in (bare, named):
                    self.assert_fails(self.client(properties, "topic", "create", "t"), "User:bob needs")

    def test_the_section_kafka_client_goes_before_the_ticket_cache(self):
        node = self.broker().start()
        self.kdc.add("bob")
        self.kdc.run("kinit", "-kt", self.kdc.keytab("alice"), "alice")
        jaas = self.folder / "jaas.conf"
        bare = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI"}
        options = f"-Djava.security.auth.login.config={jaas} -Djava.security.krb5.conf={self.kdc.config}"
        with mock.patch.dict(os.environ, KAFKA_OPTS=options):
            del os.environ["KRB5_CONFIG"]
            self.assert_fails(self.client(bare, "topic", "list"), "the JAAS file in KAFKA_OPTS")
            jaas.write_text("KafkaClient { a.b.PlainLoginModule required username=bob password=x; };")
            self.assert_fails(self.client(bare, "topic", "list"), "has no Krb5LoginModule")
            jaas.write_text(f"KafkaServer {{ {self.kdc.jaas(SERVICE)} }}; KafkaClient {{ {self.kdc.jaas('bob')} }};")
            self.assert_fails(self.client(bare, "topic", "create", "t"), "User:bob needs")
            self.assert_works(self.client(self.with_keytab("alice"), "topic", "create", "t"))
            self.assert_fails(run("mirror", node.bootstrap, self.secure, "-t", "t", "--prefix", "new-", "--once",
                                  *(f"--destination-property={key}={value}" for key, value in bare.items())), "new-t")
            self.kdc.run("kdestroy")
            jaas.write_text(f"KafkaClient {{ {self.kdc.jaas('alice')} }};")
            with Worker("moldau", self.folder / "worker", self.secure, free_ports(1)[0], "workers", bare) as worker:
                self.assertEqual(worker.ask("GET", "/connectors").json, [])

    def test_a_cached_service_ticket_serves_only_while_the_kdc_is_down(self):
        self.broker().start()
        bare = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI"}
        self.kdc.run("kinit", "-kt", self.kdc.keytab("alice"), "alice")
        self.kdc.run("kvno", SERVICE)
        os.kill(self.kdc.pid, signal.SIGSTOP)
        self.assert_works(self.client(bare, "topic", "list"))
        self.kdc.kill()
        self.assert_works(self.client(bare, "topic", "list"))
        self.kdc.start()
        self.kdc.rotate(SERVICE)
        self.assert_works(self.client(bare, "topic", "list"))

    def test_a_node_takes_its_krb5_conf_from_kafka_opts(self):
        damaged = self.folder / "damaged.conf"
        damaged.write_text("[libdefaults\n")
        with mock.patch.dict(os.environ, KAFKA_OPTS=f"-Djava.security.krb5.conf={damaged} -Xmx1g"):
            self.broker().start().stop()
            del os.environ["KRB5_CONFIG"]
            self.assert_fails(run("start", self.broker().config), "can't read krb5.conf")

    def test_mistakes_of_a_client_name_their_cause(self):
        node = self.broker().start()
        alice = self.with_keytab("alice")
        self.kdc.add("other/localhost")
        for change, text in (({"sasl.kerberos.keytab": self.folder / "missing"}, "/missing"),
                             ({"sasl.kerberos.principal": "nobody"}, "can't get a ticket for nobody"),
                             ({"sasl.kerberos.service.name": "wrong"}, f"wrong/localhost@{REALM} not found"),
                             ({"sasl.kerberos.service.name": "other"}, "the broker refused the Kerberos ticket")):
            self.assert_fails(self.client(alice | change, "topic", "list"), text)
        self.assertIn("other/localhost", node.said())
        for token in (b"", b"\x60\x01", bytes(range(256))):
            with RawClient(self.secure_port) as raw:
                raw.call("SaslHandshake", 1, {"mechanism": "GSSAPI"})
                self.assertEqual(raw.call("SaslAuthenticate", 2, {"auth_bytes": token})["error_code"], 58)

    def test_a_ticket_is_accepted_only_once(self):
        node = self.broker().start()
        frames = []

        def relay(listener):
            """Records the first connection, up to the request with the ticket."""
            with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", self.secure_port)) as broker:
                while not frames or frames[-1][4:6] != b"\0\x24":
                    for source, target in ((client, broker), (broker, client)):
                        size = read_exactly(source, 4)
                        frame = size + read_exactly(source, struct.unpack(">i", size)[0])
                        target.sendall(frame)
                        frames.extend([frame] if source is client else [])

        with socket.create_server(("127.0.0.1", 0)) as listener:
            listener.settimeout(60)
            address = f"localhost:{listener.getsockname()[1]}"
            with subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", address, *flags(self.with_keytab("alice")), "topic",
                                   "list"], stderr=subprocess.DEVNULL) as tool:
                try:
                    relay(listener)
                finally:
                    tool.kill()
        with socket.create_connection(("127.0.0.1", self.secure_port), timeout=60) as again:
            for frame in frames:
                again.sendall(frame)
                response = read_exactly(again, struct.unpack(">i", read_exactly(again, 4))[0])
        self.assertEqual(parse_response("SaslAuthenticate", 2, response)["error_code"], 58)
        self.assertIn("replay", node.said())

    def test_mistakes_of_a_listener_stop_the_start(self):
        entry = "listener.name.client.gssapi.sasl.jaas.config"
        for properties, text in (({entry: None}, "GSSAPI (Kerberos, the default), which needs a keytab"),
                                 ({entry: self.kdc.jaas(SERVICE).replace("kafka/", "x/")}, "a key of x/localhost"),
                                 ({"sasl.kerberos.principal.to.local.rules": "RULE:[1:$2]"}, "a number from 0 to 1")):
            self.assert_fails(run("start", self.broker(properties).config), text)

    def test_the_library_is_loaded_only_for_kerberos(self):
        (self.folder / "libgssapi_krb5.so.2").write_text("no library")
        with mock.patch.dict(os.environ, LD_LIBRARY_PATH=str(self.folder)):
            self.assert_fails(run("start", self.broker().config), "install the package libgssapi-krb5-2")
            # A JAAS file that is left from Kerberos doesn't matter to another mechanism.
            jaas = self.folder / "jaas.conf"
            jaas.write_text(f"KafkaServer {{ {self.kdc.jaas(SERVICE)} org.apache.kafka.common.security.plain."
                            'PlainLoginModule required user_alice="secret"; };')
            self.broker({"sasl.enabled.mechanisms": "PLAIN", "moldau.jaas.file": jaas}).start()
            RawClient(self.secure_port, "alice", "secret").socket.close()
            self.assert_fails(self.client(self.with_keytab("alice"), "topic", "list"), "libgssapi-krb5-2")

    def test_the_registry_and_the_http_listener_log_in_as_their_node(self):
        registry, producers = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        node = self.broker({"inter.broker.listener.name": "CLIENT", "super.users": "User:ANONYMOUS;User:kafka",
                            "moldau.schema.registry.listener": registry, "moldau.rest.listener": producers,
                            "moldau.rest.anonymous": "true", "moldau.schema.registry.acls.enable": "false"}).start()
        self.until("all ports are open", lambda: "moldau: ready" in node.said(), details=node.log_tail)
        for url, path, body in ((registry, "/subjects/a/versions", {"schema": '"string"'}), (producers, "/topics/t", {})):
            answer = call(url, "POST", path, body)
            self.assertEqual(answer.status, 200, answer.text)

    def test_connect_logs_in(self):
        node = self.broker().start()
        (self.folder / "lines").write_text("one\n")
        worker = self.enterContext(Worker("moldau", self.folder / "worker", self.secure, free_ports(1)[0], "workers",
                                          self.with_keytab("alice")))
        self.assertEqual(worker.ask("GET", "/connectors").json, [])
        self.assertIn("workers-config", self.tool(node, "topic", "list").out)
        self.assertEqual(worker.stop(), 0)


class LongRuns(WithKdc):
    def test_rotated_keys_of_both_sides_need_no_restart(self):
        node = self.broker({"connections.max.reauth.ms": 1500}).start()
        send = self.start_producer(node, self.with_keytab("alice"))
        send("before")
        self.kdc.rotate(SERVICE)
        self.kdc.rotate("alice")
        self.assert_works(self.client(self.with_keytab("alice"), "topic", "list"))
        numbers = iter(range(10_000))
        # The producer's ticket is for the old key, so its next re-authentication is refused.
        self.until("the producer has new tickets", lambda: send(f"r{next(numbers)}") or self.kdc.logins_of("alice") >= 3)
        send("after")

    def test_a_ticket_of_kinit_is_renewed_beyond_its_life(self):
        node = self.broker({"connections.max.reauth.ms": 1500}).start()
        self.kdc.run("kinit", "-l", "8s", "-r", "1h", "-kt", self.kdc.keytab("alice"), "alice")
        expired_at = time.monotonic() + 9
        send = self.start_producer(node, {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI",
                                          "sasl.kerberos.ticket.renew.window.factor": 0.3})
        send("before")
        self.until("the first ticket has expired", lambda: time.monotonic() > expired_at)
        self.assert_fails(self.client({"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI"}, "topic", "list"),
                          "the ticket has expired")
        node.restart(hard=False)
        send("after")

    def test_a_client_keeps_its_user_when_the_cache_gets_another(self):
        audit = self.folder / "audit"
        node = self.broker({"connections.max.reauth.ms": 1500, "moldau.audit.dir": audit}).start()
        self.kdc.add("bob")
        self.kdc.run("kinit", "-l", "10m", "-kt", self.kdc.keytab("alice"), "alice")
        send = self.start_producer(node, {
            "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "GSSAPI", "sasl.kerberos.min.time.before.relogin": 0,
            "sasl.kerberos.ticket.renew.window.factor": 0, "sasl.kerberos.ticket.renew.jitter": 0})
        send("before")
        self.kdc.run("kinit", "-kt", self.kdc.keytab("bob"), "bob")
        earlier, numbers = len(read_events(audit, "logins")), iter(range(10_000))
        self.until("the producer has logged in a few times",
                   lambda: send(f"r{next(numbers)}") or len(read_events(audit, "logins")) >= earlier + 3)
        self.assertEqual({one["principal"] for one in read_events(audit, "logins")}, {"User:alice"})

    def test_a_client_waits_for_a_kdc_that_is_away(self):
        node = self.broker().start()
        self.kdc.kill()
        self.assert_fails(self.client(self.with_keytab("alice"), "--timeout", 3000, "topic", "list"),
                          "Cannot contact any KDC")
        send = self.start_producer(node, self.with_keytab("alice"))
        send("after its return", self.kdc.start)
        # Tickets at hand need no KDC, and a broker never asks it.
        self.kdc.kill()
        node.restart(hard=False)
        send("without it")


class BetweenNodes(WithKdc):
    def node(self, number, ports, properties=None, kind="moldau"):
        jaas = self.folder / "jaas.conf"
        jaas.write_text(f"KafkaServer {{ {self.kdc.jaas(SERVICE)} }};")
        made = super().node(number, ports, {
            "listeners": f"SASL_PLAINTEXT://127.0.0.1:{ports[0]},CONTROLLER://127.0.0.1:{ports[1]}",
            "advertised.listeners": f"SASL_PLAINTEXT://localhost:{ports[0]},CONTROLLER://localhost:{ports[1]}",
            "controller.quorum.voters": ",".join(f"{voter}@localhost:{port}" for voter, port in self.voters.items()),
            "controller.quorum.bootstrap.servers": None,
            "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "security.inter.broker.protocol": "SASL_PLAINTEXT",
            "moldau.jaas.file": jaas,
            "sasl.kerberos.service.name": "kafka",
            "connections.max.reauth.ms": 2000,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:kafka;User:alice",
            "min.insync.replicas": 3,
            "moldau.cores": 2,
        })
        made.is_ready = lambda: "moldau: ready" in made.said()
        return made

    def test_a_cluster_replicates_and_a_hung_kdc_holds_up_only_new_tickets(self):
        nodes = self.nodes(3)
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        self.secure = f"localhost:{nodes[0].port}"
        alice = self.with_keytab("alice")
        self.assert_works(self.client(alice, "topic", "create", "t", "-p", 3))
        self.assert_works(self.client(alice, "produce", "t", stdin="before\n"))

        self.assertEqual(nodes[2].stop(), 0)
        os.kill(self.kdc.pid, signal.SIGSTOP)
        nodes[2].launch()
        tasks = f"/proc/{nodes[2].pid}/task"

        def waits_for_kdc():
            return "moldau-kerberos" in subprocess.getoutput(f"cat {tasks}/*/comm")

        self.until("the node asks the KDC", waits_for_kdc)
        began = time.monotonic()
        nodes[2].stop()
        self.assertLess(time.monotonic() - began, 9, "the stop has waited for the KDC")
        nodes[2].launch()
        tasks = f"/proc/{nodes[2].pid}/task"
        self.until("the node asks the KDC", waits_for_kdc)
        os.kill(self.kdc.pid, signal.SIGCONT)
        nodes[2].wait_until_ready()
        self.assert_works(self.client(alice, "produce", "t", stdin="after\n"))
        self.assertCountEqual(self.client(alice, "consume", "t", "-e").lines, ["before", "after"])
