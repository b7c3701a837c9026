"""`moldau mirror --keep-offsets` between two nodes: the guide's pages word for word, and TLS, SASL, ACLs and schemas."""

import contextlib
import json
import os
import re
import shlex
import shutil
import sqlite3
import subprocess
import unittest
import urllib.request

from testbed import ROOT
from testbed.acls import ALLOW, AUTHORIZER, DENY, add_read_acl
from testbed.cases import FaultTest
from testbed.mirror import Mirror
from testbed.node import Node
from testbed.ports import free_port, free_ports
from testbed.process import die_with_parent, write_properties
from testbed.raw_client import RawClient
from testbed.secured import SecuredNode, password_of
from testbed.streams_member import join_streams_group
from testbed.tool import run
from testbed.worker import Worker


class MirrorTest(FaultTest):
    def mirror(self, *words, name="mirror"):
        made = Mirror(self.folder, *words, name=name)
        self.addCleanup(made.kill)
        return made.start()

    def records(self, broker, topic):
        return sorted(run("consume", topic, "-e", "--committed", "--json", bootstrap=broker.bootstrap).lines)

    def status(self, broker):
        return self.tool(broker, "--output", "json", "mirror", "status").json

    def until_caught_up(self, broker):
        self.until("the offsets are copied", lambda: all(one["offsets_ms"] for one in self.status(broker)["mirrors"]))


class Guide(MirrorTest):
    def open_page(self, name, **hosts):
        self.enterContext(contextlib.chdir(self.folder))
        self.metrics_port = free_port()
        self.page = (ROOT / "docs" / "guide" / name).read_text().replace("localhost:9465", f"127.0.0.1:{self.metrics_port}")
        for host, broker in hosts.items():
            self.page = self.page.replace(f"{host}:9092", broker.bootstrap)
        self.commands = [shlex.split(line) for line in re.findall(r"^ *\$ moldau (.*)$", self.page, re.MULTILINE)]

    def next_command(self, word, stdin="", code=0):
        words = self.commands.pop(0) if code == 0 else self.commands[0]
        self.assertIn(word, words)
        done = run(*words, stdin=stdin)
        self.assertEqual(done.code, code, done.out + done.err)
        return done

    def two_nodes(self):
        nodes = [self.broker_on(self.folder / name, {"moldau.cores": 1}).start() for name in ("first", "second")]
        self.tool(nodes[0], "topic", "create", "orders", "payments", "scratch-1")
        for topic in ("orders", "payments"):
            self.tool(nodes[0], "produce", topic, "-z", "zstd", stdin="".join(f"{i}\n" for i in range(100)))
        self.tool(nodes[0], "group", "reset", "billing", "-t", "orders", "--to", 40, "--execute")
        return nodes

    def test_the_move(self):
        old, new = self.two_nodes()
        self.open_page("migrating.md", old=old, new=new)
        mirror = self.mirror(*self.commands.pop(0))
        self.until("the records are copied", lambda: self.status(new)["topics"] and self.records(new, "orders"))
        self.assertRegex(self.next_command("status").out, r"orders +mirroring")
        refused = run("produce", "orders", stdin="early\n", bootstrap=new.bootstrap)
        self.assertEqual(refused.code, 1)
        self.assertIn("read-only mirror", refused.err)

        self.tool(old, "group", "reset", "billing", "-t", "orders", "--to", 70, "--execute")
        self.assertEqual(self.next_command("promote").out, "promoted 1 topic\n")
        self.assertEqual(self.tool(new, "consume", "orders", "-g", "billing", "-c", 1, "-f", "%o %s\\n").lines, ["70 70"])
        self.tool(new, "produce", "orders", stdin="new\n")
        self.tool(old, "produce", "payments", stdin="late\n")
        self.assertEqual(self.next_command("--all").out, "promoted 2 topics\n")
        self.assertEqual(self.records(new, "payments"), self.records(old, "payments"))
        self.assertEqual(mirror.wait_for_exit(), 0, mirror.log_tail())
        self.assertEqual(self.commands, [])
        new.stop()
        self.assertEqual((checked := run("log", "verify", new.data)).code, 0, checked.out)
        old.stop()
        # The first batch: its attributes, which name the codec, and its compressed records.
        original, copy = ((node.data / "payments-0" / f"{0:020}.log").read_bytes() for node in (old, new))
        end = 12 + int.from_bytes(original[8:12])
        self.assertEqual((copy[21:23], copy[61:end]), (b"\0\4", original[61:end]))

    def test_the_standby(self):
        primary, standby = self.two_nodes()
        self.open_page("standby.md", primary=primary, standby=standby)
        (self.folder / "mirror.properties").write_text(re.search(r"# mirror.properties\n(.*?)```", self.page, re.DOTALL)[1])
        mirror = self.mirror(*self.commands.pop(0))
        self.until_caught_up(standby)
        self.assertEqual([row[:3] for row in self.next_command("status").rows[1:]],
                         [["orders", "mirroring", "0"], ["payments", "mirroring", "0"]])
        with urllib.request.urlopen(f"http://127.0.0.1:{self.metrics_port}/metrics", timeout=60) as response:
            metrics = response.read().decode()
        reference = (ROOT / "docs" / "reference" / "migration.md").read_text()
        self.assertEqual(set(re.findall(r"^moldau_\w+", metrics, re.MULTILINE)),
                         set(re.findall(r"`(moldau_mirror_\w+)`", reference)))
        self.assertIn('moldau_mirror_lag_records{topic="orders"} 0\n', metrics)

        mirror.kill()
        self.tool(primary, "produce", "orders", stdin="never copied\n")
        primary.kill()
        self.assertRegex(self.next_command("--force").out, r"orders +0 +100 +0 +20")
        self.tool(standby, "produce", "orders", stdin="after the disaster\n")
        self.tool(standby, "produce", "payments", stdin="after the disaster\n")
        self.tool(standby, "group", "reset", "billing", "-t", "orders", "--to", 101, "--execute")
        primary.start()
        self.assertEqual(mirror.launch().wait_for_exit(), 0)
        self.assertIn("writes nothing", mirror.log_tail())

        self.assertIn("orders-0 has the offsets 100 to 100, which the source never got: 1 record would be lost",
                      self.next_command("rejoin", stdin="no\n", code=1).err)
        self.assertIn("never copied", "".join(self.records(primary, "orders")))
        self.assertIn("kept 1 topic, discarded 1 topic", self.next_command("rejoin", stdin="discard\n").out)
        self.mirror(*self.commands.pop(0), name="back")
        self.next_command("promote")
        for topic in ("orders", "payments"):
            self.assertEqual(self.records(primary, topic), self.records(standby, topic))
        self.assertEqual(*(self.tool(node, "group", "describe", "billing").out for node in (primary, standby)))
        self.tool(primary, "produce", "orders", stdin="home again\n")
        self.assertIn("kept 2 topics, discarded 0 topics", self.next_command("rejoin").out)
        again = self.mirror(*self.commands.pop(0))
        self.until("the standby follows again", lambda: self.records(standby, "orders") == self.records(primary, "orders"))
        self.assertEqual(again.stop(), 0, again.log_tail())
        self.assertEqual(self.commands, [])


class SingleRuns(MirrorTest):
    def start_nodes(self, properties=None):
        self.old, self.new = (self.broker_on(self.folder / name, {"moldau.cores": 1, **(properties or {})}).start()
                              for name in ("old", "new"))

    def once(self, code=0):
        done = run("mirror", self.old.bootstrap, self.new.bootstrap, "--keep-offsets", "--once")
        self.assertEqual(done.code, code, done.err)
        return done.err

    def put(self, topic, key, value):
        self.tool(self.old, "produce", topic, "--json", stdin=json.dumps({"key": key, "value": value}))

    def test_only_narrows_access_while_a_denial_is_refused(self):
        self.start_nodes(AUTHORIZER)
        self.tool(self.old, "cluster", "update-features", "metadata.version=32")
        add_read_acl(self.old, ALLOW, "User:former", "orders")
        add_read_acl(self.old, DENY, "User:replaced", "orders", "10.0.0.7")
        self.once()
        for user in ("former", "replaced"):
            self.tool(self.old, "acl", "remove", user, "--all")
        add_read_acl(self.old, DENY, "User:*", "orders", "10.0.0.0/8")
        add_read_acl(self.old, ALLOW, "User:shop", "orders")
        refusal = self.once(code=1)
        self.assertEqual([row[0] for row in self.tool(self.new, "acl", "list").rows], ["User:replaced"])
        self.tool(self.new, *re.search(r"Run 'moldau (.*?)' there", refusal)[1].split())
        self.once()
        self.assertEqual(*(self.tool(node, "acl", "list").out for node in (self.old, self.new)))

    def test_keeps_a_resource_closed_while_the_replacement_of_its_last_acl_is_refused(self):
        self.start_nodes(AUTHORIZER)
        self.tool(self.old, "cluster", "update-features", "metadata.version=32")
        add_read_acl(self.old, ALLOW, "User:former", "orders")
        self.once()
        self.tool(self.old, "acl", "remove", "former", "--all")
        add_read_acl(self.old, ALLOW, "User:shop", "orders", "10.0.0.0/8")
        for _ in range(2):
            self.once(code=1)
            principals = [row[0] for row in self.tool(self.new, "acl", "list").rows]
            self.assertEqual(principals, ["User:moldau-mirror-placeholder"])
        self.tool(self.new, "cluster", "update-features", "metadata.version=32")
        self.once()
        self.assertEqual(*(self.tool(node, "acl", "list").out for node in (self.old, self.new)))

    def test_copies_records_while_a_rule_refuses_a_setting_or_a_partition(self):
        self.start_nodes()
        self.tool(self.new, "config", "set", "cluster", "-", "moldau.topic.rules.partitions.max=1",
                  "moldau.topic.rules.settings=retention.ms<=5000000,cleanup.policy=compact")
        topics = ("longer", "wider", "uncompacted")
        self.tool(self.old, "topic", "create", *topics, "-c", "retention.ms=5000000", "-c", "cleanup.policy=compact")
        self.once()
        self.tool(self.old, "topic", "alter", "longer", "-c", "retention.ms=-1", "-c", "segment.ms=7777777")
        self.tool(self.old, "topic", "alter", "uncompacted", "-c", "cleanup.policy=delete")
        for topic in topics:
            self.put(topic, "key", "value")
        self.tool(self.old, "topic", "alter", "wider", "-p", 2)
        problems = self.once(code=1)
        for topic in topics:
            self.assertRegex(problems, f"topic {topic}: .* would break the rule")
        # The copy of the last would be compacted, unlike its source.
        self.assertEqual([len(self.records(self.new, topic)) for topic in topics], [1, 1, 0])
        self.assertIn("segment.ms=7777777", self.tool(self.new, "topic", "describe", "longer").out)
        refused = run("mirror", "promote", self.old.bootstrap, self.new.bootstrap, "-t", "wider", "--wait", 1)
        self.assertIn("another number of partitions", refused.err)
        self.assertNotIn("is the broker running", refused.err)

    def test_appends_nothing_of_a_restored_source_that_has_compacted_the_last_copied_batch(self):
        self.start_nodes({"log.cleaner.backoff.ms": 50})
        # The fourth gets the same record again, with another timestamp. The last loses nothing by the restore.
        topics = ("lost", "skipped", "changed", "repeated", "untouched")
        self.tool(self.old, "topic", "create", *topics, "-c", "cleanup.policy=compact", "-c", "segment.ms=1",
                  "-c", "min.cleanable.dirty.ratio=0")
        for topic in topics:
            self.put(topic, "first", "1")
        for key in ("key", "filler"):
            self.put("untouched", key, "1")
        self.old.stop()
        shutil.copytree(self.old.data, self.folder / "snapshot")

        def write_history(records):
            self.old.start()
            for topic, record in zip(topics, records):
                self.put(topic, *record)
                self.put(topic, "filler", "x")

        write_history([("first", "2"), ("filler", "x"), ("key", "old"), ("key", "1")])
        self.once()
        self.old.stop()
        self.old.wipe()
        shutil.copytree(self.folder / "snapshot", self.old.data)
        write_history([("filler", "x"), ("key", "new"), ("key", "new"), ("key", "1")])

        def is_compacted(topic):
            self.put(topic, "filler", "x")
            return all(json.loads(record)["offset"] != 2 for record in self.records(self.old, topic))

        for topic in topics:
            self.until(f"{topic} is compacted", lambda topic=topic: is_compacted(topic))
        self.once(code=1)
        self.assertEqual({topic["topic"]: topic["state"] for topic in self.status(self.new)["topics"]},
                         {**dict.fromkeys(topics, "stopped"), "untouched": "mirroring"})
        self.assertEqual([self.tool(self.new, "consume", topic, "-e", "-f", "%o\\n").lines[-1] for topic in topics[:4]],
                         ["2"] * 4)

    def test_a_strict_mirror_stops_at_records_that_the_source_has_replaced(self):
        self.start_nodes({"log.cleaner.backoff.ms": 50})
        self.tool(self.old, "topic", "create", "table", "-c", "cleanup.policy=compact", "-c", "segment.ms=1",
                  "-c", "min.cleanable.dirty.ratio=0")
        self.put("table", "key", "first")
        self.once()

        def is_compacted():
            self.put("table", "key", "later")
            return "first" not in "".join(self.records(self.old, "table"))

        self.until("the first value is gone", is_compacted)
        write_properties(config := self.folder / "mirror.properties", {"strict.history": "true"})
        done = run("mirror", self.old.bootstrap, self.new.bootstrap, "--config", config, "--once")
        self.assertEqual(done.code, 1)
        self.assertIn("it goes on with strict.history=false", done.err)
        self.assertIn("table-0 goes on: no key differs", self.once())

    def test_a_new_schema_does_not_get_an_id_that_the_source_may_have_given_out(self):
        ports = free_ports(6)
        urls = [f"http://127.0.0.1:{port}" for port in ports[4:]]
        self.old, self.new = (
            self.enterContext(Node("moldau", self.folder / name,
                                   {"moldau.cores": 1, "moldau.schema.registry.listener": url}, own))
            for name, url, own in zip(("old", "new"), urls, (ports[:2], ports[2:4])))

        def register(url, name):
            schema = json.dumps({"type": "record", "name": name, "fields": []})
            request = urllib.request.Request(f"{url}/subjects/{name}/versions", json.dumps({"schema": schema}).encode(),
                                             {"Content-Type": "application/json"})
            with urllib.request.urlopen(request, timeout=60) as response:
                return json.load(response)["id"]

        self.assertEqual(register(urls[0], "copied"), 1)
        self.once()
        self.assertEqual(register(urls[0], "lost"), 2)
        self.tool(self.new, "mirror", "promote", self.new.bootstrap, "--all", "--force")
        self.assertEqual(register(urls[1], "copied"), 1)
        after_failover = register(urls[1], "later")
        self.assertGreater(after_failover, 100_001)
        self.assertEqual(register(urls[1], "next"), after_failover + 1)

        # The first node's registry is running, and has given out ids before.
        sites = (self.new.bootstrap, self.old.bootstrap)
        for words in (("rejoin", *sites, "--yes"), (*sites, "--keep-offsets", "--once"), ("promote", *sites, "--all")):
            self.tool(self.old, "mirror", *words)
        after_move = register(urls[0], "back")
        self.assertGreater(after_move, after_failover + 100_001)

        self.tool(self.old, "backup", "create", self.folder / "backups")
        self.assertEqual(register(urls[0], "unsaved"), after_move + 1)
        self.tool(self.new, "topic", "delete", "_schemas")
        self.tool(self.new, "restore", self.folder / "backups")
        self.new.restart(hard=False)
        self.assertEqual(register(urls[1], "back"), after_move)
        self.assertGreater(register(urls[1], "restored"), after_move + 100_000)

    def test_refuses_to_add_partitions_to_a_copy(self):
        self.start_nodes()
        self.tool(self.old, "topic", "create", "orders")
        self.once()
        refused = run("topic", "alter", "orders", "-p", 2, bootstrap=self.new.bootstrap)
        self.assertEqual(refused.code, 1)
        self.assertIn("Add the partitions at its source", refused.err)
        self.tool(self.old, "topic", "alter", "orders", "-p", 2)
        self.once()
        self.assertEqual(len(self.status(self.new)["topics"][0]["partitions"]), 2)

    def test_never_moves_a_group_that_has_a_member_at_the_destination(self):
        self.start_nodes({"group.streams.initial.rebalance.delay.ms": 0, "group.streams.session.timeout.ms": 3_600_000,
                          "group.streams.max.session.timeout.ms": 3_600_000})
        self.tool(self.old, "topic", "create", "orders")
        self.tool(self.old, "produce", "orders", stdin="a\nb\nc\n")
        self.tool(self.old, "group", "reset", "app", "-t", "orders", "--to", 1, "--execute")
        self.once()
        join_streams_group(self.new.port, "app", "member", ["orders"])
        self.tool(self.old, "group", "reset", "app", "-t", "orders", "--to", 2, "--execute")
        self.assertIn("the group 'app' is in use at the destination", self.once())
        self.assertRegex(self.tool(self.new, "group", "describe", "app").out, r"orders +0 +1 +3 ")

    def test_open_offsets_of_a_group_hold_up_only_the_promotion_of_their_topics(self):
        self.start_nodes()
        self.tool(self.old, "topic", "create", "orders", "payments", "-p", 1)
        for group, topic in (("billing", "orders"), ("refunds", "payments")):
            self.tool(self.old, "group", "reset", group, "-t", topic, "--to", 0, "--execute")
        self.once()
        with RawClient(self.old.port) as raw:
            def call(name, version, request):
                return self.until(name, lambda: (got := raw.call(name, version, request))["error_code"] == 0 and got)

            call("FindCoordinator", 3, {"key": "slow", "key_type": 1})
            got = call("InitProducerId", 4, {"transactional_id": "slow", "transaction_timeout_ms": 600_000})
            ids = {"transactional_id": "slow", "group_id": "refunds", "producer_id": got["producer_id"],
                   "producer_epoch": got["producer_epoch"]}
            call("AddOffsetsToTxn", 3, ids)
            partitions = [{"partition_index": 0, "committed_offset": 0}]
            sent = raw.call("TxnOffsetCommit", 3, {**ids, "topics": [{"name": "payments", "partitions": partitions}]})
            self.assertEqual(sent["topics"][0]["partitions"][0]["error_code"], 0)
        promote = ("--timeout", 3000, "mirror", "promote", self.old.bootstrap, self.new.bootstrap, "--wait", 0, "-t")
        self.assertIn("the group 'refunds' can't be read", run(*promote, "payments").err)
        self.assertIn("copied the offsets of 1 group", run(*promote, "orders").err)

    def test_copies_the_offsets_of_a_streams_group(self):
        self.start_nodes({"group.streams.initial.rebalance.delay.ms": 0})
        self.tool(self.old, "topic", "create", "orders")
        self.tool(self.old, "produce", "orders", stdin="a\nb\nc\n")
        self.tool(self.old, "group", "reset", "app", "-t", "orders", "--to", 2, "--execute")
        join_streams_group(self.old.port, "app", "first", ["orders"])
        self.once()
        join_streams_group(self.new.port, "app", "second", ["orders"])
        self.assertRegex(self.tool(self.new, "group", "describe", "app").out, r"(?s)streams protocol.*orders +0 +2 +3 ")


class MovedSink(MirrorTest):
    """An SQL sink without a key, so a record that it writes twice is in its table twice."""

    def setUp(self):
        super().setUp()
        self.database = self.folder / "shop.db"
        self.query("CREATE TABLE orders (id INTEGER)")
        self.old = self.broker_on(self.folder / "old", {"moldau.cores": 1}).start()
        self.tool(self.old, "topic", "create", "orders", "-p", 1)
        worker = self.start_worker(self.old)
        worker.create("sink", {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "orders",
                               "connection.url": f"jdbc:sqlite:{self.database}"})
        self.write_through(self.old, 0)
        worker.stop()

    def query(self, statement):
        with contextlib.closing(sqlite3.connect(self.database, timeout=60)) as database:
            return [row for row, in database.execute(statement)]

    def start_worker(self, broker):
        worker = Worker("moldau", self.folder, broker.bootstrap, free_port(), "workers",
                        {"value.converter.schemas.enable": "false", "scheduled.rebalance.max.delay.ms": 0})
        self.addCleanup(worker.kill)
        return worker.start()

    def write_through(self, broker, number):
        self.tool(broker, "produce", "orders", stdin=json.dumps({"id": number}))
        self.until("the sink has the record", lambda: number in self.query("SELECT id FROM orders"))
        self.assertEqual(self.query("SELECT id FROM orders"), list(range(number + 1)))

    def move_to(self, new):
        self.tool(new, "mirror", self.old.bootstrap, new.bootstrap, "--keep-offsets", "--once", "--no-acls")
        self.tool(new, "mirror", "promote", self.old.bootstrap, new.bootstrap, "--all")

    def test_goes_on_after_a_move_and_then_after_a_restore(self):
        moved, restored = (self.broker_on(self.folder / name, {"moldau.cores": 1}).start()
                           for name in ("moved", "restored"))
        self.move_to(moved)
        worker = self.start_worker(moved)
        self.write_through(moved, 1)
        worker.stop()
        self.tool(moved, "backup", "create", self.folder / "backups")
        self.tool(restored, "restore", self.folder / "backups")
        self.start_worker(restored)
        self.write_through(restored, 2)

    def test_fails_until_it_may_read_the_origin_of_its_topic(self):
        new = self.broker_on(self.folder / "new", {**AUTHORIZER, "super.users": "User:admin", "moldau.cores": 1,
                                                   "allow.everyone.if.no.acl.found": "true"}).start()
        self.move_to(new)
        self.tool(new, "acl", "add", "User:ANONYMOUS", "-t", "orders", "--operation", "Read", "--operation", "Write")
        worker = self.start_worker(new)
        self.until("the task fails", lambda: "DescribeConfigs" in str(worker.ask("GET", "/connectors/sink/status").json))
        self.tool(new, "acl", "add", "User:ANONYMOUS", "-t", "orders", "--operation", "DescribeConfigs")
        worker.ask("POST", "/connectors/sink/tasks/0/restart")
        self.write_through(new, 1)


class Console(MirrorTest):
    def test_shows_the_state_and_the_problems(self):
        old, new = (self.broker_on(self.folder / name, {"moldau.cores": 1}).start() for name in ("old", "new"))
        self.tool(old, "topic", "create", "orders", "gone")
        self.tool(new, "mirror", old.bootstrap, new.bootstrap, "--keep-offsets", "--once")
        self.tool(old, "topic", "delete", "gone")
        self.assertEqual(run("mirror", old.bootstrap, new.bootstrap, "--keep-offsets", "--once").code, 1)
        port = free_port()
        console = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "-b", new.bootstrap, "console", "--listen", f"127.0.0.1:{port}"],
            preexec_fn=die_with_parent))
        self.addCleanup(console.kill)

        def ask():
            with contextlib.suppress(OSError), urllib.request.urlopen(f"http://127.0.0.1:{port}/api/mirror") as response:
                return json.load(response)

        shown = self.until("the console responds", ask)
        self.assertEqual([source["cluster"] for source in shown["sources"]], [old.cluster_id()])
        self.assertEqual([(topic["name"], topic["state"], topic["lag"]) for topic in shown["topics"]],
                         [("gone", "stuck", None), ("orders", "mirroring", 0)])
        self.assertRegex(*shown["problems"], "^topic gone: the source no longer has it")


class Secured(MirrorTest):
    def test_copies_acls_and_schemas_over_tls_with_the_rights_that_the_guide_names(self):
        for name in ("old", "new"):
            (self.folder / name).mkdir()
        old, new = (SecuredNode(self.folder / name, self.addCleanup) for name in ("old", "new"))
        old.add_user("mirror")
        old.allow("mirror", "read describe_configs", "-t", "*")
        old.allow("mirror", "describe", "-g", "*", "--cluster")
        old.allow("former", "read", "-t", "orders")
        new.allow("local", "read", "-t", "orders")
        old.tool("topic", "create", "orders")
        old.tool("produce", "orders", stdin="a\nb\n")
        old.tool("group", "reset", "billing", "-t", "orders", "--to", 1, "--execute")
        schemas = [self.folder / f"{name}.avsc" for name in ("order", "refund")]
        for path in schemas:
            path.write_text(json.dumps({"type": "record", "name": path.stem, "fields": []}))
        old.schema_tool("schema", "register", "orders-value", schemas[0])
        # The destination's registry has created its topic by now.
        new.schema_tool("schema", "list")

        properties = {"refresh.interval.ms": 200, "commit.interval.ms": 200}
        for side, node, user, password in (("source", old, "mirror", password_of("mirror")),
                                           ("destination", new, "node", "node-secret")):
            properties |= {f"{side}.{key}": value for key, value in {
                "bootstrap.servers": node.bootstrap, "security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM",
                "ssl.truststore.location": node.authority.certificate, "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": user, "sasl.password": password}.items()}
        write_properties(config := self.folder / "mirror.properties", properties)
        self.mirror("mirror", "--config", config)
        self.until_caught_up(new.node)
        self.assertEqual(*(node.schema_tool("schema", "get", "orders-value").out for node in (old, new)))
        self.assertEqual(*(node.tool("group", "describe", "billing").out for node in (old, new)))
        self.assertIn("User:former", new.tool("acl", "list").out)
        old.tool("acl", "remove", "former", "--operation=read", "-t", "orders")
        self.until("the ACL is revoked", lambda: "User:former" not in new.tool("acl", "list").out)
        self.assertIn("User:local", new.tool("acl", "list").out)

        # A backup of a mirror restores ordinary topics, and the other mirror copies them as such.
        plain = self.broker_on(self.folder / "plain", {"moldau.cores": 1}).start()
        new.tool("backup", "create", self.folder / "backup", "-t", "orders")
        self.tool(plain, "restore", self.folder / "backup", "--no-acls")
        self.tool(plain, "mirror", new.node.bootstrap, plain.bootstrap, "--regex", "ord.*|__m.*", "--prefix", "c.",
                  "--once")
        for topic in ("orders", "c.orders"):
            self.tool(plain, "produce", topic, stdin="c\n")
        refused = run("mirror", old.node.bootstrap, plain.bootstrap, "--keep-offsets")
        self.assertEqual(refused.code, 1)
        self.assertIn("--no-acls", refused.err)

        new.tool("mirror", "promote", "--config", config, "--all")
        registered = [node.schema_tool("schema", "register", "refunds-value", schemas[1]).out for node in (old, new)]
        self.assertNotEqual(*registered)


class Usage(FaultTest):
    def test_mistakes_are_refused_before_any_connection(self):
        nowhere = "127.0.0.1:1"
        (path := self.folder / "mirror.properties").write_text(f"source.bootstrap.servers={nowhere}\ntopics.exlude=a\n")
        for words, message in ((["--config", path], "did you mean topics.exclude?"),
                               (["--config", ROOT / "packaging/debian/mirror.properties"], "source.bootstrap.servers"),
                               ([nowhere, nowhere, "--keep-offsets", "--prefix", "a"], "--prefix doesn't go with"),
                               ([nowhere, nowhere, "-t", "a", "--rate-limit", 1], "needs --keep-offsets"),
                               ([nowhere], "destination is required"),
                               (["promote", nowhere, "--all"], "--force"),
                               (["promote", nowhere, nowhere], "--topic or --all"),
                               (["promote", nowhere, nowhere, "--all", "--exclude", "a"], "doesn't go with")):
            with self.subTest(words):
                done = run("mirror", *words)
                self.assertEqual(done.code, 2, done.err)
                self.assertIn(message, done.err)


if __name__ == "__main__":
    unittest.main()
