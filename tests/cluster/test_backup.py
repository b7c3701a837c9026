"""Backups in a folder: a restored cluster has the same records, offsets, settings, groups, schemas and ACLs."""

import json
import shutil
import subprocess
import unittest
from pathlib import Path

from testbed import install
from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.tool import run

AUTHORIZER = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}
CLEANER = {"log.cleaner.backoff.ms": "100"}
COMPACTED = ["-c", "cleanup.policy=compact", "-c", "segment.ms=1", "-c", "min.cleanable.dirty.ratio=0"]
TRANSACTIONS = """
import sys, confluent_kafka
producer = confluent_kafka.Producer({"bootstrap.servers": sys.argv[1], "transactional.id": "payer",
                                     "compression.type": "lz4"})
producer.init_transactions(60)
for number in range(6):
    producer.begin_transaction()
    producer.produce("payments", b"value %d" % number, b"key", partition=0, headers=[("empty", None), ("bytes", b"\\xff")])
    producer.flush(60)
    (producer.abort_transaction if number % 2 else producer.commit_transaction)(60)
"""


class Backups(FaultTest):
    def setUp(self):
        super().setUp()
        self.url = self.folder / "back ups"

    def started(self, name, properties=None):
        return self.broker_on(self.folder / name, properties).start()

    def back_up(self, broker, *words):
        return self.tool(broker, "--output", "json", "backup", "create", self.url, *words).json

    def records(self, broker, topic):
        return sorted(self.tool(broker, "consume", topic, "-e", "--committed", "--json").lines)

    def refusal(self, broker, *words):
        done = run(*words, bootstrap=broker.bootstrap)
        self.assertEqual(done.code, 1, done.out + done.err)
        return done.err

    def test_a_restored_cluster_has_everything(self):
        install.ensure("python")
        ports = [free_port(), free_port()]
        old, new = (self.started(name, {**AUTHORIZER, **CLEANER,
                                        "moldau.schema.registry.listener": f"http://127.0.0.1:{port}", **more})
                    for name, port, more in [("old", ports[0], {}), ("new", ports[1], {"log.retention.ms": "3600000"})])
        self.tool(old, "topic", "create", "orders", "-p", 3, "-c", "max.message.bytes=2000000")
        self.tool(old, "topic", "create", "payments", "empty", "emptied")
        self.tool(old, "topic", "create", "table", *COMPACTED)
        self.tool(old, "produce", "orders", "-K", ":", "-z", "zstd", stdin="".join(f"{i}:{i}\n" for i in range(3000)))
        self.tool(old, "topic", "delete-records", "orders", "1:17")
        self.tool(old, "produce", "emptied", stdin="a\nb\n")
        self.tool(old, "topic", "delete-records", "emptied", "0:2")
        for number in range(4):
            self.tool(old, "produce", "table", "-K", ":", "-Z", stdin=f"same:{number}\nkey-{number}:value\ngone:\n")
        self.until("the table is compacted", lambda: len(self.records(old, "table")) == 8)
        subprocess.run([install.PYTHON, "-c", TRANSACTIONS, old.bootstrap], check=True, timeout=120)
        self.tool(old, "group", "reset", "billing", "-t", "orders", "--to", 100, "--execute")
        self.until("the last marker is written", lambda: self.tool(old, "group", "reset", "audit", "-t", "payments", "--to",
                                                                   "latest", "--execute").rows[0][-1] == "12")
        self.tool(old, "group", "reset", "queue", "--share", "-t", "orders", "--to", 200, "--execute")
        self.tool(old, "acl", "add", "User:zoë", "--consumer", "-t", "ord", "-g", "bill", "--prefix")
        schema = self.folder / "order.avsc"
        schema.write_text(json.dumps({"type": "record", "name": "order", "fields": []}))
        registries = [["--schema-registry", f"http://127.0.0.1:{port}"] for port in ports]
        self.tool(old, "schema", "register", "orders-value", schema, *registries[0])

        self.back_up(old)
        self.assertEqual(run("backup", "verify", self.url).code, 0)
        self.tool(new, "restore", self.url)
        for topic in ("orders", "payments", "empty", "emptied", "table"):
            self.assertEqual(self.records(new, topic), self.records(old, topic), topic)
        self.assertEqual(len(self.records(new, "payments")), 3)
        for words in (["acl", "list"], ["group", "describe", "billing"], ["group", "describe", "audit"]):
            self.assertEqual(self.tool(new, *words).out, self.tool(old, *words).out)
        self.assertEqual(self.tool(new, "consume", "orders", "--share", "-g", "queue", "-c", 1, "-f", "%o\\n").lines,
                         ["200"])
        self.assertEqual(*(self.tool(old, "schema", "get", "orders-value", *registry).out for registry in registries))
        settings = self.tool(new, "config", "describe", "topic", "orders").out
        self.assertRegex(settings, r"max.message.bytes +2000000")
        self.assertRegex(settings, r"retention.ms +-1")
        # A new producer gets an id that the old cluster has used too.
        for topic, next_offset in {"payments": 12, "emptied": 2}.items():
            self.tool(new, "produce", topic, stdin="new\n")
            self.assertEqual(self.tool(new, "consume", topic, "-e", "-f", "%o %s\\n").lines[-1], f"{next_offset} new")
        new.stop()
        self.assertEqual((checked := run("log", "verify", new.data)).code, 0, checked.out)

    def test_a_backup_copies_only_new_records_and_outlives_the_older_ones(self):
        old, new = self.started("old"), self.started("new")
        self.tool(old, "topic", "create", "orders", "again")
        self.tool(old, "produce", "orders", stdin="x" * 100_000 + "\n")
        self.tool(old, "produce", "again", stdin="first life\n")
        first = self.back_up(old)
        self.tool(old, "produce", "orders", stdin="second\n")
        self.tool(old, "topic", "delete", "again")
        self.tool(old, "topic", "create", "again")
        self.tool(old, "produce", "again", stdin="second\nlife\n")
        second = self.back_up(old)
        self.assertLess(second["copied_bytes"], 1000)
        self.assertEqual(self.back_up(old)["copied_bytes"], 0)
        # An interrupted restore looks like that of an older backup.
        self.tool(new, "restore", self.url, "--id", first["id"], "-t", "orders")
        self.assertEqual(run("--output", "json", "backup", "prune", self.url, "--keep", 1).json,
                         {"deleted_backups": [first["id"], second["id"]], "deleted_objects": 1})
        self.tool(new, "restore", self.url)
        for topic in ("orders", "again"):
            self.assertEqual(self.records(new, topic), self.records(old, topic))
        self.assertIn("newest backup there is of the cluster", self.refusal(new, "backup", "create", self.url))

    def test_a_deleted_key_does_not_come_back(self):
        old, new = self.started("old", CLEANER), self.started("new")
        self.tool(old, "topic", "create", "table", *COMPACTED, "-c", "delete.retention.ms=1")
        self.tool(old, "produce", "table", "-K", ":", stdin="gone:value\n")
        self.tool(old, "produce", "table", "-K", ":", stdin="kept:value\n")
        self.back_up(old)
        self.tool(new, "restore", self.url)
        self.tool(old, "produce", "table", "-K", ":", "-Z", stdin="gone:\n")

        def is_purged():
            self.tool(old, "produce", "table", "-K", ":", stdin="other:value\n")
            return "gone" not in "".join(self.records(old, "table"))

        self.until("the tombstone is removed", is_purged)
        self.back_up(old)
        self.assertIn("deleted keys could come back", self.refusal(new, "restore", self.url))
        self.tool(new, "topic", "delete", "table")
        self.tool(new, "restore", self.url)
        self.assertNotIn("gone", "".join(self.records(new, "table")))

    def test_a_backup_of_some_topics_does_not_replace_those_of_all(self):
        old = self.started("old")
        for topic in ("orders", "payments"):
            self.tool(old, "produce", topic, stdin="saved\n")
        _, first, _ = self.back_up(old), self.back_up(old, "-t", "orders"), self.back_up(old, "-t", "orders")
        self.assertEqual(run("--output", "json", "backup", "prune", self.url, "--keep", 1).json,
                         {"deleted_backups": [first["id"]], "deleted_objects": 0})
        self.assertEqual(self.back_up(old)["copied_bytes"], 0)

    def test_a_disk_that_was_put_back_to_a_snapshot_is_copied_anew(self):
        old, new, snapshot = self.started("old"), self.started("new"), self.folder / "snapshot"
        self.tool(old, "produce", "orders", stdin="early\n")
        old.stop()
        shutil.copytree(old.data, snapshot)
        old.start()
        self.tool(old, "produce", "orders", stdin="discarded\n")
        self.back_up(old)
        old.stop()
        shutil.rmtree(old.data)
        shutil.copytree(snapshot, old.data)
        old.start()
        for value in ("second", "third"):
            self.tool(old, "produce", "orders", stdin=f"{value}\n")
        self.back_up(old)
        self.tool(new, "restore", self.url)
        self.assertEqual(self.records(new, "orders"), self.records(old, "orders"))

    def test_excluded_topics_are_left_out_and_such_backups_do_not_replace_whole_ones(self):
        old, new = self.started("old"), self.started("new")
        for topic in ("orders", "payments", "tmp-1"):
            self.tool(old, "produce", topic, stdin="saved\n")
        self.back_up(old)
        self.assertEqual(self.back_up(old, "--exclude", "tmp-.*")["topics"], 2)
        self.assertEqual(run("--output", "json", "backup", "prune", self.url, "--keep", 1).json["deleted_backups"], [])
        restored = self.tool(new, "--output", "json", "restore", self.url, "--exclude", "pay.*").json
        self.assertEqual((restored["topics"], restored["left_out"]), (1, ["the topics that match tmp-.*"]))
        self.assertEqual(self.records(new, "orders"), self.records(old, "orders"))

    def test_a_backup_in_the_first_format_verifies_and_is_restored(self):
        shutil.copytree(Path(__file__).parent / "backup" / "first_format", self.url)
        new = self.started("new")
        self.assertEqual(run("backup", "verify", self.url).code, 0)
        self.tool(new, "restore", self.url, "-c", "retention.ms=-1")
        self.assertEqual(self.tool(new, "consume", "orders", "-g", "billing", "-e").lines, ["second", "third"])

    def test_expired_records_stay_in_a_topic_with_a_retention_of_its_own(self):
        old = self.started("old", {"log.initial.task.delay.ms": 3_600_000})
        new = self.started("new", {"log.retention.check.interval.ms": 100, "log.initial.task.delay.ms": 0})
        record = '{"value": "early", "timestamp": 1000}\n'

        def write_expired(node, topic):
            self.tool(node, "topic", "create", topic, "-p", 1)
            self.tool(node, "produce", topic, "--json", stdin=record)
            self.tool(node, "topic", "alter", topic, "-c", "retention.ms=86400000")

        write_expired(old, "history")
        self.back_up(old)
        self.assertIn("so it gets moldau.log.keep.old.records=true", self.tool(new, "restore", self.url).err)
        # The brokers have applied the retention once this later record is gone.
        write_expired(new, "witness")
        self.until("the retention is applied", lambda: not self.tool(new, "consume", "witness", "-e").lines)
        self.assertEqual(self.tool(new, "consume", "history", "-e").lines, ["early"])

    def test_topics_that_the_user_may_not_describe_are_named_and_fail_a_backup_and_a_single_mirror(self):
        guarded = self.started("guarded", {**AUTHORIZER, "super.users": "User:admin",
                                           "allow.everyone.if.no.acl.found": "true"})
        for topic in ("orders", "payroll"):
            self.tool(guarded, "produce", topic, stdin="saved\n")
        whole = self.back_up(guarded)["id"]
        self.tool(guarded, "acl", "add", "User:other", "-t", "payroll", "--operation", "Read")
        self.assertIn("may not describe: 'payroll'", self.refusal(guarded, "backup", "create", self.url))
        for command in ("list", "verify"):
            self.assertIn("may not describe: 'payroll'", self.tool(guarded, "backup", command, self.url).err)
        self.tool(guarded, "backup", "prune", self.url, "--keep", 1)
        self.tool(guarded, "backup", "verify", self.url, "--id", whole)
        self.assertEqual(self.back_up(guarded, "--exclude", "payroll")["topics"], 1)
        copy = self.started("copy")
        for mode in ([], ["--keep-offsets", "--no-acls"]):
            done = run("mirror", guarded.bootstrap, copy.bootstrap, "--regex", ".*", "--once", *mode)
            self.assertEqual(done.code, 1, done.err)
            self.assertIn("may not describe 'payroll'", done.err)
        self.tool(guarded, "acl", "add", "User:other", "--cluster", "--operation", "Describe")
        self.assertIn("any topics that its user may not describe", " ".join(self.back_up(guarded, "--no-acls")["left_out"]))
        done = run("mirror", guarded.bootstrap, copy.bootstrap, "--regex", ".*", "--once")
        self.assertEqual(done.code, 0, done.err)
        self.assertIn("the copy lacks any topics that this user may not describe", done.err)

    def test_a_topic_that_the_user_may_not_describe_fails_the_promotion_of_all_topics(self):
        guarded = self.started("guarded", {**AUTHORIZER, "super.users": "User:admin",
                                           "allow.everyone.if.no.acl.found": "true"})
        copy = self.started("copy")
        self.tool(guarded, "produce", "orders", stdin="saved\n")
        done = run("mirror", guarded.bootstrap, copy.bootstrap, "--regex", ".*", "--once", "--keep-offsets", "--no-acls")
        self.assertEqual(done.code, 0, done.err)
        self.tool(guarded, "produce", "payroll", stdin="hidden\n")
        self.tool(guarded, "acl", "add", "User:other", "-t", "payroll", "--operation", "Read")
        done = run("mirror", "promote", guarded.bootstrap, copy.bootstrap, "--all")
        self.assertEqual(done.code, 1, done.err)
        self.assertIn("may not describe 'payroll'", done.err)

    def test_damage_other_records_and_missing_rights_are_refused(self):
        old = self.started("old")
        self.tool(old, "produce", "orders", stdin="saved\n")
        self.back_up(old)
        self.assertIn("store.ulr isn't a setting",
                      self.refusal(old, "backup", "list", "s3://bucket", "--store", "store.ulr=x",
                                   "--store", f"store.url=http://127.0.0.1:{free_port()}"))
        used = self.started("used")
        self.tool(used, "produce", "orders", stdin="other\n")
        self.assertIn("has records that aren't the backup's", self.refusal(used, "restore", self.url))
        guarded = self.started("guarded", {**AUTHORIZER, "super.users": "User:admin",
                                           "allow.everyone.if.no.acl.found": "true"})
        self.tool(guarded, "acl", "add", "User:ANONYMOUS", "--cluster",
                  "--operation", "ClusterAction", "--operation", "Create")
        self.assertRegex(self.refusal(guarded, "restore", self.url), "(?i)authoriz|permi|allowed")
        self.assertIn("there is no topic 'orders'", self.refusal(guarded, "topic", "describe", "orders"))
        piece, = self.url.rglob("*.log")
        self.assertEqual(run("log", "dump", piece).code, 0)
        piece.write_bytes(piece.read_bytes().replace(b"saved", b"Saved"))
        self.assertIn(f"{piece.name} is damaged", self.refusal(old, "backup", "verify", self.url))
        self.tool(used, "topic", "delete", "orders")
        self.assertIn(f"{piece.name} is damaged", self.refusal(used, "restore", self.url))
        self.assertEqual(self.records(used, "orders"), [])


if __name__ == "__main__":
    unittest.main()
