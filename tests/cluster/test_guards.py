"""Every guard on every route, in both layouts: as the file sets it, as it is set at run time, and after a restart."""

import base64
import contextlib
import http.client
import json
import os
import ssl
import struct
import subprocess
from urllib.parse import urlsplit

from test_audit import CLIENT_ADDRESS, AuditTest, ask, read_events
from testbed.acls import ALLOW, AUTHORIZER, DENY, add_read_acl
from testbed.certificates import Authority
from testbed.node import BrokerFailed
from testbed.ports import free_ports
from testbed.process import die_with_parent, write_properties
from testbed.raw_client import RawClient
from testbed.secured import SecuredNode, password_of
from testbed.tool import run

PHASES = ("file", "dynamic", "restarted")
# Each of these may create one topic and send one large record.
LIMITED = [f"{route}-{phase}" for route in ("protocol", "controller", "http", "console", "mirror", "restore")
           for phase in PHASES]
USERS = ["node", "admin", "ann", "mover", *LIMITED]
NAME_RULE = "moldau.topic.rules.name.pattern"
CONTROLLER_LOGIN = "listener.name.controller.plain.sasl.jaas.config"
ADDRESS_LIMITS = "max.connections.per.ip.overrides"
LOADED = "has loaded new certificates"
VALIDATION = "moldau.value.schema.validation=true"
# A burst has room for one batch with a small record. The large value overdraws it for an hour.
BYTE_RATE = 10
LARGE_VALUE = "a" * 40_000
DENIED, BREAKS_RULE, THROTTLED = 29, 44, 89


def jaas(*users):
    return ('org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="node-pw" '
            + " ".join(f'user_{name}="{name}-pw"' for name in users) + ";")


def plain_logins(*users):
    return {"listener.security.protocol.map": "PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
            "sasl.enabled.mechanisms": "PLAIN", "sasl.jaas.config": jaas(*users),
            "sasl.mechanism.inter.broker.protocol": "PLAIN", "sasl.mechanism.controller.protocol": "PLAIN",
            "connection.failed.authentication.delay.ms": 0}


def can_log_in(port, user, password=None):
    try:
        with RawClient(port, user, password or f"{user}-pw"):
            return True
    except (BrokerFailed, ConnectionRefusedError):
        return False


def json_record(value):
    return json.dumps({"value": {"base64": base64.b64encode(value).decode()}})


def basic(user, password=None):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password or user + '-pw'}".encode()).decode()}


def send(url, path, body, headers, method="POST"):
    """The status, the body and the cookie."""
    with contextlib.closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
        is_raw = isinstance(body, bytes)
        kind = "application/octet-stream" if is_raw else "application/json"
        connection.request(method, path, body if is_raw else json.dumps(body), {"Content-Type": kind, **headers})
        response = connection.getresponse()
        return response.status, response.read().decode(), response.getheader("Set-Cookie", "").partition(";")[0]


class GuardsTest(AuditTest):
    def start(self, is_dedicated):
        self.rest, self.registry = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        write_properties(self.folder / "users", {name: f"{name}-pw" for name in USERS})
        common = {
            **plain_logins(*USERS, "early"),
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node;User:admin",
            "default.replication.factor": 1, "offsets.topic.replication.factor": 1, "offsets.topic.num.partitions": 1}
        of_broker = {
            "moldau.rest.listener": self.rest, "moldau.rest.users.file": self.folder / "users",
            "moldau.schema.registry.listener": self.registry, "moldau.schema.registry.users.file": self.folder / "users",
            "moldau.schema.registry.acls.enable": "true", "moldau.audit.dir": self.audit,
            "moldau.audit.topics": "open-valid", ADDRESS_LIMITS: f"{CLIENT_ADDRESS}:0"}
        self.controller_audit = self.folder / "controller-audit" if is_dedicated else self.audit
        of_controller = {NAME_RULE: "[a-z-]+", "moldau.audit.dir": self.controller_audit}
        [self.controller] = self.nodes(1, {**common, **of_controller, **({} if is_dedicated else of_broker)})
        self.broker = self.controller
        if is_dedicated:
            self.controller.drop_broker_role()
            self.broker = self.broker_only(2, {**common, **of_broker})
        self.all_nodes = [self.controller, self.broker] if is_dedicated else [self.broker]
        for node in self.all_nodes:
            node.is_ready = lambda node=node: "moldau: ready" in node.said()
            node.start()

    def login(self, user, password=None):
        path = self.folder / "client.properties"
        write_properties(path, {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.username": user,
                                "sasl.password": password or f"{user}-pw"})
        return path

    def run_as(self, user, *words, stdin="", password=None):
        return run("--command-config", self.login(user, password), *words, stdin=stdin, bootstrap=self.broker.bootstrap)

    def admin(self, *words):
        return self.assert_done(self.run_as("admin", *words))

    def assert_done(self, done):
        self.assertEqual(done.code, 0, done.err)
        return done

    def assert_refused(self, done, text):
        self.assertNotEqual(done.code, 0, done.out)
        self.assertIn(text, done.err)

    def assert_status(self, response, status, *texts):
        self.assertEqual(response[0], status, response[1])
        for text in texts:
            self.assertIn(text, response[1])

    def set_plain_users(self, node, port, listener, *users):
        """Returns the error message."""
        change = {"name": f"listener.name.{listener}.plain.sasl.jaas.config", "value": jaas(*users)}
        with RawClient(port, "admin", "admin-pw") as raw:
            resource = {"resource_type": 4, "resource_name": str(node.number), "configs": [change]}
            return raw.call("IncrementalAlterConfigs", 1, {"resources": [resource]})["responses"][0]["error_message"]


class Table(GuardsTest):
    def test_with_a_combined_node(self):
        self.check_table(is_dedicated=False)

    def test_with_a_dedicated_controller(self):
        self.check_table(is_dedicated=True)

    def check_table(self, is_dedicated):
        self.start(is_dedicated)
        self.prepare()
        self.check_routes("file", allowed="a", banned="A", known="early", unknown="late")

        for count, status in ((5, 200), (0, 403)):
            self.admin("config", "set", "cluster", "-", f"{ADDRESS_LIMITS}={CLIENT_ADDRESS}:{count}")
            self.until("the limit applies", lambda status=status: ask(self.rest, "GET", "/topics", "ann:ann-pw") == status)
        self.admin("config", "set", "cluster", "-", f"{NAME_RULE}=[a-zA-Z-]+")
        for node, port, listener in ((self.broker, self.broker.port, "plaintext"),
                                     (self.controller, self.controller.controller_port, "controller")):
            self.assertIn("lock this node out", self.set_plain_users(node, port, listener, "admin"))
            self.assertIn("lock you out", self.set_plain_users(node, port, listener, "node"))
            self.assertIsNone(self.set_plain_users(node, port, listener, *USERS, "late"))
            self.until("the listener has its new users", lambda port=port: can_log_in(port, "late"))
        self.check_routes("dynamic", allowed="A", banned="0", known="late", unknown="early")

        for node in reversed(self.all_nodes):
            self.assertEqual(node.stop(), 0)
        for node in self.all_nodes:
            node.start()
        self.check_routes("restarted", allowed="A", banned="0", known="late", unknown="early")
        self.assertEqual([one["action"] for one in read_events(self.audit, "changes") if one["event"] == "node"],
                         ["start", "stop", "start"])

    def prepare(self):
        self.admin("acl", "add", "*", "--operation=All", "--topic", "open-", "--prefix")
        self.admin("acl", "add", "*", "--operation=All", "--group", "*")
        for user in ("mover", *(f"restore-{phase}" for phase in PHASES)):
            self.admin("acl", "add", user, "--operation=Alter", "--cluster")
        limits = {name: ("producer_byte_rate", "controller_mutation_rate") for name in LIMITED}
        # The node's own clients would pause for hours.
        limits["node"] = ("producer_byte_rate", "consumer_byte_rate", "controller_mutation_rate")
        with RawClient(self.broker.port, "admin", "admin-pw") as raw:
            response = raw.call("AlterClientQuotas", 1, {"entries": [
                {"entity": [{"entity_type": "user", "entity_name": name}],
                 "ops": [{"key": key, "value": 1e-4 if "mutation" in key else 1 if name == "node" else BYTE_RATE}
                         for key in keys]}
                for name, keys in limits.items()]})
        self.assertEqual({one["error_code"] for one in response["entries"]}, {0})
        self.admin("topic", "create", "open-valid", "-c", VALIDATION)
        self.until("the broker has all that", lambda: "open-valid" in self.admin("topic", "list").out)
        registered = send(self.registry, "/subjects/open-valid-value/versions", {"schema": '"string"'}, basic("admin"))
        self.assert_status(registered, 200)
        self.valid, self.invalid = (struct.pack(">bib", 0, one, 0) for one in (json.loads(registered[1])["id"], 99))

        self.source = self.broker_on(self.folder / "source").start()
        self.tool(self.source, "produce", "copy", stdin=LARGE_VALUE)
        for topic, value in (("valid", self.valid), ("invalid", self.invalid)):
            self.tool(self.source, "produce", topic, "--json", stdin=json_record(value))
        self.tool(self.source, "backup", "create", self.folder / "backup")

    def check_routes(self, phase, allowed, banned, known, unknown):
        for route in ("protocol", "controller", "http", "registry", "console", "mirror", "restore"):
            # One name passes every guard, one lacks an ACL, and one breaks the rule.
            self.good, self.closed, self.banned = (f"open-{route}-{phase}-{allowed}", f"closed-{route}-{phase}",
                                                   f"open-{route}-{phase}-{banned}")
            self.known, self.unknown, self.limited = known, unknown, f"{route}-{phase}"
            with self.subTest(route=route, phase=phase):
                getattr(self, f"check_{route}")()

    def assert_audited(self, user, good, closed, folder=None):
        folder = folder or self.audit
        self.event("changes", folder, action="create", resource=good, principal=f"User:{user}")
        self.event("failures", folder, outcome="denied", resource=closed, principal=f"User:{user}")
        self.assertEqual(len([one for one in read_events(folder, "changes")
                              if (one.get("action"), one.get("resource")) == ("create", good)]), 1)

    def register_schema_for(self, topic):
        self.until("the broker has the setting",
                   lambda: "schema.validation" in self.run_as("admin", "config", "describe", "topic", topic).out)
        self.assert_status(send(self.registry, f"/subjects/{topic}-value/versions", {"schema": '"string"'}, basic("admin")),
                           200)

    def assert_validated(self, topic):
        valid, invalid = (self.run_as("ann", "produce", topic, "--json", stdin=json_record(value))
                          for value in (self.valid, self.invalid))
        self.assert_done(valid)
        self.assert_refused(invalid, "99")

    def assert_bytes_charged(self):
        """The route's user has written more than its quota."""
        self.assert_status(send(self.rest, "/topics/open-valid/raw", self.valid, basic(self.limited)), 429,
                           "producer_byte_rate")

    def check_kafka_port(self, port, folder):
        def create(user, name):
            with RawClient(port, user, f"{user}-pw") as raw:
                topic = {"name": name, "num_partitions": 1, "replication_factor": 1}
                return raw.call("CreateTopics", 7, {"topics": [topic], "timeout_ms": 30000})["topics"][0]["error_code"]

        self.assertEqual([can_log_in(port, self.known), can_log_in(port, self.unknown)], [True, False])
        self.assertEqual([create("ann", name) for name in (self.good, self.closed, self.banned)], [0, DENIED, BREAKS_RULE])
        self.assertEqual([create(self.limited, self.good + more) for more in "xy"], [0, THROTTLED])
        self.assert_audited("ann", self.good, self.closed, folder)

    def check_protocol(self):
        self.check_kafka_port(self.broker.port, self.audit)
        with self.assertRaises((BrokerFailed, OSError)):
            RawClient(self.broker.port, "ann", "ann-pw", CLIENT_ADDRESS)
        self.assert_validated("open-valid")
        self.event("access", principal="User:ann", listener="PLAINTEXT", operation="Write", resource="open-valid")

    def check_controller(self):
        self.check_kafka_port(self.controller.controller_port, self.controller_audit)
        refusal = self.set_plain_users(self.broker, self.controller.controller_port, "plaintext", "admin")
        self.assertIn("lock this node out" if self.broker is self.controller else "Only broker 2 can test", refusal)

    def check_http(self):
        def produce(user, topic, value=b"a", password=None):
            return send(self.rest, f"/topics/{topic}/raw", value, basic(user, password))

        self.assert_status(produce("ann", self.good), 200)
        self.assert_status(produce("ann", self.good, password="wrong"), 401)
        self.assertEqual(ask(self.rest, "POST", f"/topics/{self.good}", "ann:ann-pw", {}), 403)
        self.assert_status(produce("ann", self.closed), 403, "User:ann")
        self.assert_status(produce("ann", self.banned), 403, "User:ann", NAME_RULE)
        self.assert_status(produce(self.limited, self.good + "x"), 200)
        self.assert_status(produce(self.limited, self.good + "y"), 429, "controller_mutation_rate")
        self.assert_status(produce(self.limited, self.good, b"a" * 100_000), 200)
        self.assert_status(produce(self.limited, self.good), 429, "producer_byte_rate")
        self.assert_status(produce("ann", "open-valid", self.valid), 200)
        self.assert_status(produce("ann", "open-valid", self.invalid), 422)
        self.event("failures", event="denial", path=f"/topics/{self.closed}/raw", principal="User:ann")
        self.event("access", principal="User:ann", listener="http", operation="Write", resource="open-valid")
        self.event("changes", resource=self.good + "x")
        self.assertEqual([(one["principal"], one["listener"]) for one in read_events(self.audit, "changes")
                          if one.get("resource") == self.good], [("User:ann", "http")])

    def check_registry(self):
        def register(topic, password=None):
            return send(self.registry, f"/subjects/{topic}-value/versions", {"schema": '"int"'}, basic("ann", password))

        self.assert_status(register(self.good, "wrong"), 401)
        self.assertEqual(ask(self.registry, "GET", "/subjects", "ann:ann-pw"), 403)
        self.assert_status(register(self.closed), 403, "User:ann")
        subject = f"{self.good}-value"
        schema_id = json.loads(register(self.good)[1])["id"]
        self.event("changes", principal="User:ann",
                   changes=[{"action": "register", "subject": subject, "version": 1, "id": schema_id}])
        for mode in ("READONLY", "READWRITE"):
            self.assert_status(send(self.registry, f"/mode/{subject}", {"mode": mode}, basic("admin"), "PUT"), 200)
        self.event("changes", changes=[{"action": "alter_mode", "subject": subject, "value": "READWRITE",
                                        "old_value": "READONLY"}])
        self.event("failures", event="denial", path=f"/subjects/{self.closed}-value/versions", principal="User:ann")

    def check_console(self):
        folder = self.folder / "console-audit"
        with subprocess.Popen([os.environ["MOLDAU_BIN"], "console", "-b", self.broker.bootstrap, "--listen", "127.0.0.1:0",
                               "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=PLAIN", "--login", "--audit-dir",
                               folder], stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
                              preexec_fn=die_with_parent) as console:
            try:
                url = console.stdout.readline().removeprefix("The console is at ").strip()
                logins = [send(url, "/api/login", {"user": user, "password": f"{user}-pw"}, {})
                          for user in (self.known, self.unknown)]
                self.assertEqual([one[0] for one in logins], [200, 401])
                session = {"Cookie": logins[0][2]}
                wanted = {"partitions": 1, "replication_factor": 1, "config": {"retention.ms": "5000"}}
                self.assert_status(send(url, "/api/topic/create", {"name": self.good, **wanted}, session), 200)
                self.assert_status(send(url, "/api/topic/create", {"name": self.closed, **wanted}, session), 403)
                self.assert_status(send(url, "/api/topic/create", {"name": self.banned, **wanted}, session), 403, NAME_RULE)
                produced = [send(url, "/api/record/produce", {"topic": "open-valid", "value": value.decode()}, session)[0]
                            for value in (self.valid, self.invalid)]
                self.assertEqual([status == 200 for status in produced], [True, False])
                self.event("changes", folder, principal=f"User:{self.known}", parameters={"name": self.good, **wanted})
                login = send(url, "/api/login", {"user": self.limited, "password": f"{self.limited}-pw"}, {})
                session = {"Cookie": login[2]}
                self.assert_status(send(url, "/api/topic/create", {"name": self.good + "x"}, session), 200)
                self.assert_status(send(url, "/api/topic/create", {"name": self.good + "y"}, session), 429,
                                   "controller_mutation_rate")
                large = {"topic": self.good, "value": "a" * 100_000}
                self.assert_status(send(url, "/api/record/produce", large, session), 200)
                self.assert_bytes_charged()
            finally:
                console.terminate()
        self.assert_audited(self.known, self.good, self.closed)

    def check_mirror(self):
        def mirror(user, prefix, topic="copy"):
            return run("mirror", self.source.bootstrap, self.broker.bootstrap, "-t", topic, "--prefix", prefix, "--once",
                       "-g", prefix, "--destination-config", self.login(user))

        self.assert_refused(mirror(self.unknown, self.good), "Invalid username or password")
        self.assert_refused(mirror(self.known, self.banned), NAME_RULE)
        self.assert_refused(mirror(self.known, self.closed), self.closed)
        self.assert_done(mirror(self.known, self.good))
        self.assert_audited(self.known, f"{self.good}copy", f"{self.closed}copy")
        self.assert_done(mirror(self.limited, self.good + "x"))
        self.assert_refused(mirror(self.limited, self.good + "y"), "controller_mutation_rate")
        self.assert_bytes_charged()
        for topic in ("valid", "invalid"):
            self.admin("topic", "create", self.good + topic, "-c", VALIDATION)
            self.register_schema_for(self.good + topic)
        self.assert_done(mirror(self.known, self.good, "valid"))
        self.assert_refused(mirror(self.known, self.good, "invalid"), "99")

    def check_restore(self):
        def restore(user, name, *more):
            return self.run_as(user, "restore", self.folder / "backup", "-t", "copy", "--as", name, *more)

        self.assert_refused(restore(self.unknown, self.good), "Invalid username or password")
        self.assert_refused(restore("ann", self.good), "Alter on the cluster")
        self.assert_refused(restore("mover", self.closed), self.closed)
        self.assert_refused(restore("mover", self.banned), NAME_RULE)
        self.assert_done(restore("mover", self.good))
        self.event("changes", action="create", resource=self.good, principal="User:mover")
        self.assert_done(restore(self.limited, self.good + "x"))
        self.assert_refused(restore(self.limited, self.good + "y"), "controller_mutation_rate")
        self.assert_bytes_charged()
        # The backup's record may be older than the validation, so only later ones are checked.
        self.assert_done(restore("mover", self.good + "z", "--config", VALIDATION))
        self.assertEqual(self.admin("consume", self.good + "z", "-e").lines, [LARGE_VALUE])
        self.register_schema_for(self.good + "z")
        self.assert_validated(self.good + "z")


class SingleGuards(GuardsTest):
    def test_the_guides_steps_undo_a_change_that_has_locked_the_operator_out(self):
        self.start(is_dedicated=False)
        name = "listener.name.plaintext.plain.sasl.jaas.config"
        change = ("config", "set", "broker", 1, f"{name}={jaas('node', 'admin').replace('admin-pw', 'mistyped')}")
        self.assert_refused(self.run_as("admin", *change), "lock you out")
        self.assert_done(self.run_as("node", *change))
        self.until("the password has changed", lambda: not can_log_in(self.broker.port, "admin"))
        for ignores in ("true", None):
            self.broker.properties["moldau.security.ignore.dynamic"] = ignores
            self.broker.write_config()
            self.broker.restart(hard=False)
            self.assertEqual(f"{name} has no effect while" in self.broker.said(), bool(ignores))
            self.admin("config", "delete", "broker", 1, name)

    def test_a_revoked_login_stays_out_after_a_restart_without_a_quorum(self):
        def start(nodes):
            for node in nodes:
                node.launch()
            for node in nodes:
                node.wait_until_ready()

        def launch_alone():
            first.launch()
            self.until("it takes logins", lambda: can_log_in(first.controller_port, "admin"))

        def is_closed(raw):
            try:
                raw.call("ApiVersions", 0, {})
                return False
            except (BrokerFailed, OSError):
                return True

        first, *others = nodes = self.nodes(3, plain_logins("node", "admin", "bob"))
        for node in nodes:
            node.is_ready = lambda node=node: "moldau: ready" in node.said()
        start(nodes)
        self.assertIsNone(self.set_plain_users(first, first.port, "controller", "node", "admin"))
        self.until("bob is out", lambda: not can_log_in(first.controller_port, "bob"))
        for node in nodes:
            node.kill()
        launch_alone()
        self.assertFalse(can_log_in(first.controller_port, "bob"))

        # With an empty disk, the node learns of the change only from the others.
        first.kill()
        first.wipe()
        launch_alone()
        with RawClient(first.controller_port, "bob", "bob-pw") as raw:
            start(others)
            self.until("bob's connection is closed", lambda: is_closed(raw))

    def log_in_at_controller_as(self, user):
        entry = jaas(*USERS).replace('username="node" password="node-pw"', f'username="{user}" password="{user}-pw"')
        return self.run_as("admin", "config", "set", "broker", 2, f"{CONTROLLER_LOGIN}={entry}")

    def test_a_node_keeps_the_user_that_another_node_still_has(self):
        self.start(is_dedicated=True)
        as_admin = 'username="admin" password="admin-pw"'

        def set_controller_users(*users):
            entry = jaas(*users).replace('username="node" password="node-pw"', as_admin)
            resource = {"resource_type": 4, "resource_name": "1", "configs": [{"name": CONTROLLER_LOGIN, "value": entry}]}
            with RawClient(self.controller.controller_port, "admin", "admin-pw") as raw:
                return raw.call("IncrementalAlterConfigs", 1, {"resources": [resource]})["responses"][0]["error_message"]

        self.assertIsNone(set_controller_users("node", "admin"))
        self.assertIn("lock the other nodes out", set_controller_users("admin"))
        self.assert_done(self.log_in_at_controller_as("admin"))
        self.assertIsNone(set_controller_users("admin"))

    def test_a_broker_rejoins_if_its_stored_login_was_revoked_while_it_was_down(self):
        self.start(is_dedicated=True)
        self.assert_done(self.log_in_at_controller_as("admin"))
        self.until("the broker has it", lambda: CONTROLLER_LOGIN in self.admin("config", "describe", "broker", 2).out)
        self.assertEqual(self.broker.stop(), 0)
        with RawClient(self.controller.controller_port, "node", "node-pw") as raw:
            got = raw.call("IncrementalAlterConfigs", 1, {"resources": [
                {"resource_type": 4, "resource_name": "2",
                 "configs": [{"name": CONTROLLER_LOGIN, "config_operation": 1}]}]})
            self.assertEqual(got["responses"][0]["error_code"], 0)
            got = raw.call("IncrementalAlterConfigs", 1, {"resources": [
                {"resource_type": 4, "resource_name": "1",
                 "configs": [{"name": CONTROLLER_LOGIN, "value": jaas("node")}]}]})
            self.assertEqual(got["responses"][0]["error_code"], 0)
        self.broker.start()
        self.assertIn("moldau.security.ignore.dynamic", self.broker.said())

    def test_a_refused_change_of_the_nodes_scram_user_changes_no_mechanism(self):
        cluster = SecuredNode(self.folder, self.addCleanup)
        cluster.tool("user", "set", "node", stdin="node-secret\n")
        login = ("-Xsasl.mechanism=SCRAM-SHA-512", "-Xsasl.username=node", "-Xsasl.password=node-secret")
        for words in (("set", "node"), ("delete", "node")):
            self.assert_refused(run("--command-config", cluster.client_file, *login, "user", *words, stdin="other\n",
                                    bootstrap=cluster.bootstrap), "logs in as node")
            self.assertTrue(cluster.can_log_in("node", "node-secret", "SCRAM-SHA-256"))

    def test_an_unused_scram_mechanism_of_a_node_or_the_caller_can_be_deleted(self):
        cluster = SecuredNode(self.folder, self.addCleanup)
        login = ("-Xsasl.mechanism=SCRAM-SHA-512", "-Xsasl.username=node", "-Xsasl.password=node-secret")
        self.assert_done(run("--command-config", cluster.client_file, *login, "user", "delete", "node", "--mechanism",
                             "SCRAM-SHA-256", bootstrap=cluster.bootstrap))
        self.assertEqual([cluster.can_log_in("node", "node-secret", f"SCRAM-SHA-{bits}") for bits in (256, 512)],
                         [False, True])

    def test_user_set_reaches_the_node_that_can_test_the_password(self):
        scram = "listener.name.controller.scram-sha-512.sasl.jaas.config"
        module = "org.apache.kafka.common.security.scram.ScramLoginModule required"
        common = {"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
                  "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-512", "moldau.cores": 1}
        [first] = self.nodes(1, {**common, "sasl.mechanism.controller.protocol": "PLAIN", CONTROLLER_LOGIN: jaas("node"),
                                 scram: f"{module};"})
        self.tool(first.start(), "user", "set", "next", stdin="next-pw\n")
        second = self.broker_only(2, {**common, "sasl.mechanism.controller.protocol": "SCRAM-SHA-512",
                                      scram: f'{module} username="next" password="next-pw";'}).start()
        with RawClient(first.port) as raw:
            self.until("both brokers are listed", lambda: len(raw.call("Metadata", 12, {"topics": []})["brokers"]) == 2)
        # The tool picks either broker.
        for node in 5 * [first, second]:
            self.tool(node, "user", "set", "next", stdin="next-pw\n")
            refused = run("user", "set", "next", stdin="other\n", bootstrap=node.bootstrap)
            self.assert_refused(refused, "Node 2 logs in as next")
            self.assertNotIn("retry", refused.err)

    def start_http_node(self, properties):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        write_properties(self.folder / "users", {name: f"{name}-pw" for name in ("ann", "bob")})
        node = self.broker_on(self.folder / "node", {
            "moldau.rest.listener": url, "moldau.rest.users.file": self.folder / "users", **properties}).start()
        self.until("the port is open", lambda: "HTTP producers on" in node.said())
        return node, url

    def test_http_requests_are_charged_to_their_users_request_percentage(self):
        # In an hour's burst, the quota allows 3.6 microseconds, which is less than any request costs.
        node, url = self.start_http_node({"quota.window.num": 3601})
        self.tool(node, "quota", "set", "--user", "ann", "request_percentage=0.0000001")
        self.tool(node, "quota", "set", "--user", "bob", "request_percentage=100")
        self.assert_status(send(url, "/topics/t", {}, basic("ann")), 200)
        self.assert_status(send(url, "/topics/t", {}, basic("ann")), 429, "request_percentage")
        self.assert_status(send(url, "/topics", b"", basic("ann"), "GET"), 429, "request_percentage")
        for _ in range(2):
            self.assert_status(send(url, "/topics/t", {}, basic("bob")), 200)
        self.assertEqual(len(self.tool(node, "consume", "t", "-e").lines), 3)

    def test_empty_records_are_charged_to_the_byte_rate(self):
        node, url = self.start_http_node({})
        self.tool(node, "quota", "set", "--user", "ann", "producer_byte_rate=1")
        headers = {**basic("ann"), "Content-Type": "application/vnd.kafka.binary.v2+json"}
        self.assertEqual([send(url, "/topics/t", {"records": [{"value": ""}] * 1000}, headers)[0] for _ in range(2)],
                         [200, 429])

    def test_http_access_is_logged_once_for_each_connection_user_and_topic(self):
        node, url = self.start_http_node({"moldau.audit.dir": self.audit, "moldau.audit.topics": "t,u"})
        writes = [("ann", "t"), ("ann", "u"), ("bob", "t")]
        for _ in range(2):
            with contextlib.closing(http.client.HTTPConnection(urlsplit(url).netloc, timeout=60)) as connection:
                for user, topic in [*writes, ("ann", "unlogged"), *writes]:
                    connection.request("POST", f"/topics/{topic}/raw", b"a", basic(user))
                    response = connection.getresponse()
                    self.assertEqual(response.status, 200, response.read())
        self.assertEqual(node.stop(), 0)
        self.assertEqual([(one["principal"], one["resource"]) for one in read_events(self.audit, "access")
                          if one["listener"] == "http"], 2 * [(f"User:{user}", topic) for user, topic in writes])

    def test_the_http_listener_needs_a_login_from_an_added_listener_until_a_start_without_it(self):
        rest, added = free_ports(2)
        url = f"http://127.0.0.1:{rest}"
        node = self.broker_on(self.folder / "node", {"moldau.rest.listener": url}).start()
        self.until("the port is open", lambda: "HTTP producers on" in node.said())
        self.assert_status(send(url, "/topics/t", {}, {}), 200)
        self.tool(node, "config", "set", "broker", 1,
                  f"listeners=PLAINTEXT://{node.bootstrap},CONTROLLER://127.0.0.1:{node.controller_port},"
                  f"NEW://127.0.0.1:{added}", "listener.name.new.sasl.enabled.mechanisms=SCRAM-SHA-256",
                  "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,NEW:SASL_PLAINTEXT")
        self.assert_status(send(url, "/topics/t", {}, {}), 401)
        self.tool(node, "config", "delete", "broker", 1, "listeners", "listener.security.protocol.map")
        self.assert_status(send(url, "/topics/t", {}, {}), 401)
        node.is_ready = lambda: "moldau: ready" in node.said()
        node.restart(hard=False)
        self.assert_status(send(url, "/topics/t", {}, {}), 200)

    def test_a_mirror_creates_a_denial_before_its_grant_and_deletes_it_after(self):
        source = self.broker_on(self.folder / "source", AUTHORIZER).start()
        copy = self.broker_on(self.folder / "copy", {**AUTHORIZER, "moldau.audit.dir": self.audit}).start()
        self.tool(source, "topic", "create", "t")
        add_read_acl(source, DENY, "User:*", "t", "10.0.0.7")
        add_read_acl(source, ALLOW, "User:shop", "t")
        words = ("mirror", source.bootstrap, copy.bootstrap, "--keep-offsets", "--once")
        self.assert_done(run(*words))
        for user in ("shop", "*"):
            self.tool(source, "acl", "remove", user, "--all")
        self.assert_done(run(*words))
        self.assertEqual(copy.stop(), 0)
        changes = [one for one in read_events(self.audit, "changes") if "acl" in one]
        self.assertEqual([(one["action"], one["acl"]["permission"]) for one in changes], [
            ("create_acl", "Deny"), ("create_acl", "Allow"), ("delete_acl", "Allow"), ("delete_acl", "Deny")])

    def test_a_refused_denial_keeps_kafka_acls_from_adding_its_grant(self):
        self.start(is_dedicated=False)
        done = run("kafka-acls", "--bootstrap-server", self.broker.bootstrap, "--command-config", self.login("admin"),
                   "--add", "--topic", "t", "--allow-principal", "User:*", "--deny-principal", "User:ann", "--deny-host",
                   "10.0.0.0/8")
        self.assert_refused(done, "metadata.version")
        self.assertEqual(self.admin("acl", "list", "--output", "json").json, [])


class HttpLogins(GuardsTest):
    def test_only_the_listeners_scram_mechanisms_count(self):
        cluster = SecuredNode(self.folder, self.addCleanup, {"sasl.enabled.mechanisms": "SCRAM-SHA-512,OAUTHBEARER"})

        def statuses(password):
            return [ask(url, "GET", path, f"shop:{password}")
                    for url, path in ((cluster.rest_url, "/topics"), (cluster.registry_url, "/subjects"))]

        cluster.add_user("shop")
        self.assertEqual(statuses(password_of("shop")), [200, 200])
        cluster.tool("user", "set", "shop", "--mechanism", "SCRAM-SHA-512", stdin="new\n")
        self.assertEqual(statuses(password_of("shop")) + statuses("new"), [401, 401, 200, 200])
        cluster.tool("user", "delete", "shop", "--mechanism", "SCRAM-SHA-512")
        self.assertEqual(statuses(password_of("shop")) + statuses("new"), 4 * [401])

    def test_removing_a_listener_admits_nobody(self):
        rest, secure = free_ports(2)
        url = f"http://127.0.0.1:{rest}"
        node = self.broker_on(self.folder / "node", {"moldau.rest.listener": url})
        plain = f"PLAINTEXT://{node.bootstrap},CONTROLLER://127.0.0.1:{node.controller_port}"
        node.is_ready = lambda: "moldau: ready" in node.said()

        def statuses():
            return [ask(url, "GET", "/topics", login) for login in (None, "shop:256", "shop:512")]

        node.start()
        for bits in (256, 512):
            self.tool(node, "user", "set", "shop", "--mechanism", f"SCRAM-SHA-{bits}", stdin=f"{bits}\n")
        self.assertEqual(statuses(), [200, 200, 200])
        secured = {
            "listeners": f"{plain},OUT://127.0.0.1:{secure}", "listener.name.out.sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OUT:SASL_PLAINTEXT"}
        self.tool(node, "config", "set", "broker", 1, *(f"{name}={value}" for name, value in secured.items()))
        self.until("the new listener counts", lambda: statuses() == [401, 401, 200])
        self.tool(node, "config", "delete", "broker", 1, *secured)
        self.assertEqual(statuses(), [401, 401, 200])
        node.properties |= secured
        node.write_config()
        node.restart(hard=False)
        self.assertEqual(statuses(), [401, 401, 200])
        self.tool(node, "config", "set", "broker", 1, f"listeners={plain}")
        self.assertEqual(statuses(), [401, 401, 200])
        node.restart(hard=False)
        self.assertEqual(statuses(), [401, 401, 200])

    def test_the_list_of_all_schemas_stays_within_the_budget(self):
        url = f"http://127.0.0.1:{free_ports(1)[0]}"
        node = self.broker_on(self.folder / "node", {"moldau.schema.registry.listener": url,
                                                     "moldau.memory.bytes": 64 << 20})
        node.is_ready = lambda: "moldau: ready" in node.said()
        node.start()
        schema = json.dumps({"type": "record", "name": "R", "doc": "x" * 500_000, "fields": []})
        for number in range(20):
            self.assert_status(send(url, f"/subjects/s{number}/versions", {"schema": schema}, {}), 200)
        self.assert_status(send(url, "/schemas", b"", {}, "GET"), 422, "limit=17")
        pages = [json.loads(send(url, f"/schemas?offset={first}&limit=17", b"", {}, "GET")[1]) for first in (0, 17)]
        self.assertEqual(len({one["subject"] for page in pages for one in page}), 20)

    def start_open_registry(self, producers_host):
        """Returns a function with which ann, who may write only to clicks, produces with a schema."""
        rest, registry = free_ports(2)
        url, self.registry = f"http://{producers_host}:{rest}", f"http://127.0.0.1:{registry}"
        cluster = SecuredNode(self.folder, self.addCleanup, {
            "moldau.rest.listener": url, "moldau.schema.registry.listener": self.registry,
            "moldau.schema.registry.acls.enable": "false"})
        cluster.add_user("ann")
        cluster.allow("ann", "Write", "--topic", "clicks")
        cluster.tool("topic", "create", "clicks")
        self.assert_status(send(self.registry, "/subjects/payments-value/versions", {"schema": '"int"'}, {}), 200)
        return lambda subject, schema: send(
            url, f"/v3/clusters/{cluster.node.cluster_id()}/topics/clicks/records",
            {"value": {"type": "AVRO", "subject": subject, "schema": json.dumps(schema), "data": 1}},
            basic("ann", password_of("ann")))

    def test_a_producer_changes_only_its_own_subjects_in_a_registry_on_another_address(self):
        produce = self.start_open_registry("127.0.0.2")
        self.assert_status(send(self.registry, "/config/clicks-key", {"alias": "payments-value"}, {}, "PUT"), 200)
        for subject in ("payments-value", ":.:payments-value", "clicks-key", "clicks-eu-value"):
            self.assert_status(produce(subject, "long"), 403, "lacks Write")
        for subject in ("clicks-value", "clicks-shop.Click", "payments-value"):
            self.assert_status(produce(subject, "int"), 200)
        self.assertEqual(send(self.registry, "/subjects/payments-value/versions", b"", {}, "GET")[1], "[1]")

    def test_a_producer_changes_any_subject_of_an_open_registry_that_it_reaches(self):
        self.assert_status(self.start_open_registry("127.0.0.1")("shop.Click", "long"), 200)


class RenewedFiles(GuardsTest):
    """Three nodes that know one another by certificates, each with files of its own."""

    def setUp(self):
        super().setUp()
        self.old, self.new = (Authority(self.folder / name, name) for name in ("old", "new"))
        self.all_nodes = self.nodes(3, {
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:SSL", "ssl.client.auth": "required",
            "ssl.keystore.type": "PEM", "ssl.truststore.type": "PEM", "moldau.security.reload.interval.ms": 200,
            "moldau.log.level": "info", "moldau.cores": 1})
        for node in self.all_nodes:
            node.properties |= {f"ssl.{kind}.location": node.folder / kind for kind in ("keystore", "truststore")}
            node.write_config()
            self.replace(node, "keystore", self.old.issue("node").pem)
            self.replace(node, "truststore", self.old.certificate)
            node.is_ready = lambda node=node: "moldau: ready" in node.said()
            node.launch()
        for node in self.all_nodes:
            node.wait_until_ready()
        for node in self.all_nodes:
            with RawClient(node.controller_port) as raw:
                context = ssl.create_default_context(cafile=self.old.certificate)
                context.load_cert_chain(node.folder / "keystore")
                raw.socket = context.wrap_socket(raw.socket, server_hostname="localhost")
                self.until("all controllers have registered",
                           lambda raw=raw: len(raw.call("DescribeCluster", 1, {"endpoint_type": 2})["brokers"]) == 3)

    def replace(self, node, kind, *parts):
        (node.folder / "next").write_text("".join(part.read_text() for part in parts))
        (node.folder / "next").rename(node.folder / kind)

    def await_line(self, node, text, count=1):
        self.until(f"node {node.number} logs '{text}'", lambda: node.said().count(text) >= count, details=node.said)

    def load(self, node, kind, *parts):
        count = node.said().count(LOADED)
        self.replace(node, kind, *parts)
        self.await_line(node, LOADED, count + 1)

    def test_the_guides_change_of_the_authority_gives_no_warning(self):
        for step in (("truststore", self.old.certificate, self.new.certificate), ("keystore", self.new.issue("node").pem),
                     ("truststore", self.new.certificate)):
            for node in self.all_nodes:
                self.load(node, *step)
        for node in self.all_nodes:
            self.assertNotIn("would lock", node.said())

    def test_a_certificate_waits_until_every_node_trusts_it(self):
        first, second, last = self.all_nodes
        for node in (first, second):
            self.load(node, "truststore", self.old.certificate, self.new.certificate)
        self.replace(first, "keystore", self.new.issue("node").pem)
        self.await_line(first, f"a login at 127.0.0.1:{last.controller_port} failed")
        self.assertEqual(first.said().count(LOADED), 1)
        self.load(last, "truststore", self.old.certificate, self.new.certificate)
        self.await_line(first, LOADED, 2)

        # A removed authority is dropped even if that locks nodes out.
        self.load(last, "truststore", self.new.certificate)
        self.assertIn("despite a failed check", last.said())
