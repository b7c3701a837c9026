"""A move from Apache Kafka or moldau under load, through kills of the mirror and of both brokers. Java's and librdkafka's
consumers and a Kafka Streams application then resume at moldau."""

import collections
import signal
import subprocess
import unittest
from pathlib import Path

from testbed import install
from testbed.acls import ALLOW, AUTHORIZER, DENY, add_read_acl
from testbed.cases import FaultTest
from testbed.java import kafka_command
from testbed.mirror import Mirror
from testbed.node import Node
from testbed.process import die_with_parent
from testbed.servers.zookeeper_kafka import OldKafka, ZooKeeper
from testbed.tool import run

CLIENTS = Path(__file__).with_name("mirror_clients.py")
CLEANER = {"log.cleaner.backoff.ms": 500, "log.cleaner.dedupe.buffer.size": 4 << 20}
READ_BEFORE = 7
SECONDS = 300


class Move(FaultTest):
    def background(self, command, **options):
        process = self.enterContext(subprocess.Popen(list(map(str, command)), preexec_fn=die_with_parent, **options))
        self.addCleanup(process.kill)
        return process

    def start_counts(self, broker):
        classpath = f"{install.KAFKA_CLASSPATH}:{install.TRANSACTIONS}:{install.TRANSACTIONS}/*"
        return self.background(kafka_command("Counts", broker.bootstrap, self.folder / f"state-{broker.port}",
                                             classpath=classpath))

    def committed(self, broker, topic, form="%o %T %k %s"):
        done = run("consume", topic, "-e", "--committed", "-f", form + "\\n", bootstrap=broker.bootstrap)
        return done.lines if done.code == 0 else []

    def consume_with_both(self, broker, count):
        """The keys that each client's group reads next."""
        java = kafka_command("org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", broker.bootstrap,
                             "--topic", "words", "--group", "java", "--from-beginning", "--max-messages", count,
                             "--isolation-level", "read_committed", "--formatter-property", "print.key=true",
                             "--formatter-property", "print.value=false")
        return [subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE, timeout=SECONDS).stdout.split()
                for command in (java, [install.PYTHON, CLIENTS, "consume", broker.bootstrap, str(count)])]

    def until_more(self, broker, topic, more=1):
        wanted = len(self.committed(broker, topic)) + more
        self.until(f"{topic} grows", lambda: len(self.committed(broker, topic)) >= wanted, SECONDS, interval=1)

    def await_markers(self, broker):
        """Waits until no transaction is between its producer's EndTxn request and its markers."""
        self.until("the markers are written", lambda: "Prepare" not in self.tool(broker, "transaction", "list").out)

    def move_from(self, old, *, loses_markers=False):
        install.ensure("python", "transactions")
        self.addCleanup(old.kill)
        old.start()
        new = self.broker_on(self.folder / "new", {**CLEANER, "moldau.cores": 1}).start()
        self.tool(old, "topic", "create", "words", "counts", "-p", 1)
        self.tool(old, "topic", "create", "table", "-p", 1, "-c", "cleanup.policy=compact", "-c", "segment.ms=500",
                  "-c", "min.cleanable.dirty.ratio=0")
        load = self.background([install.PYTHON, CLIENTS, "load", old.bootstrap], stdin=subprocess.PIPE)
        self.until_more(old, "words", READ_BEFORE)
        first = self.consume_with_both(old, READ_BEFORE)
        counts = self.start_counts(old)
        mirror = Mirror(self.folder, "mirror", old.bootstrap, new.bootstrap, "--keep-offsets", "--commit-interval", 1000)
        self.addCleanup(mirror.kill)
        mirror.start()
        self.until_more(new, "counts")
        for victim in (mirror, new, mirror):
            victim.kill()
            victim.start()
            self.until_more(new, "words")
        counts.kill()
        if loses_markers:
            load.send_signal(signal.SIGSTOP)
            self.await_markers(old)
        old.kill()
        load.send_signal(signal.SIGCONT)
        old.start()
        self.until_more(new, "words", 20)
        load.stdin.close()
        self.assertEqual(load.wait(SECONDS), 0)
        # The killed application's transaction ends at its timeout.
        promote = self.background([*mirror.process.args[:2], "promote", old.bootstrap, new.bootstrap, "--all"])
        self.assertEqual(promote.wait(2 * SECONDS), 0, mirror.log_tail())
        self.assertEqual(mirror.wait_for_exit(), 0, mirror.log_tail())

        for topic in ("words", "counts"):
            self.assertEqual(self.committed(new, topic), self.committed(old, topic), topic)
        self.assertEqual(*(dict(line.split("=") for line in self.committed(broker, "table", "%k=%s"))
                           for broker in (old, new)))
        old.kill()
        keys = self.committed(new, "words", "%k")
        self.assertLess(len(self.committed(new, "counts")), len(keys))
        for before, after in zip(first, self.consume_with_both(new, len(keys) - READ_BEFORE), strict=True):
            self.assertEqual(before + after, keys)
        self.start_counts(new)
        totals = collections.Counter(self.committed(new, "words", "%s"))
        self.until("all words are counted", lambda: len(self.committed(new, "counts")) >= len(keys), SECONDS, interval=1)
        self.assertEqual(sorted(self.committed(new, "counts", "%s")),
                         sorted(f"{word}={step + 1}" for word, total in totals.items() for step in range(total)))

    def test_from_kafka_2_8_with_zookeeper(self):
        zookeeper = self.enterContext(ZooKeeper(self.folder))
        self.move_from(OldKafka(self.folder, zookeeper, CLEANER))

    def test_the_message_format_of_kafka_0_10(self):
        old = self.enterContext(OldKafka(self.folder, self.enterContext(ZooKeeper(self.folder)), CLEANER))
        new = self.broker_on(self.folder / "new", {"moldau.cores": 1}).start()
        self.tool(old, "topic", "create", "legacy", "-c", "message.format.version=0.10.2")
        # Each run compares the last batch of the one before.
        for codec in ("gzip", "none", "snappy"):
            self.tool(old, "produce", "legacy", "-z", codec, "-X", "enable.idempotence=false", stdin="a\nb\nc\n")
            done = self.tool(new, "mirror", old.bootstrap, new.bootstrap, "--keep-offsets", "--once")
            self.assertIn("doesn't get message.format.version", done.err)
        self.tool(new, "mirror", "promote", old.bootstrap, new.bootstrap, "--all")
        self.assertEqual(self.committed(new, "legacy"), self.committed(old, "legacy"))
        # The plain mirror reads that format too, and writes to this Kafka.
        self.tool(new, "mirror", old.bootstrap, old.bootstrap, "-t", "legacy", "--prefix", "copy.", "--once")
        self.assertEqual(self.committed(old, "copy.legacy"), self.committed(old, "legacy"))
        self.tool(new, "produce", "legacy", stdin="d\n")
        self.assertEqual(self.committed(new, "legacy", "%o%s"), [f"{at}{value}" for at, value in enumerate("abcabcabcd")])

    def test_leaves_out_acls_that_could_never_match_if_that_lets_nobody_in(self):
        old = self.enterContext(Node("kafka", self.folder / "old", AUTHORIZER, ready_seconds=SECONDS))
        new = self.broker_on(self.folder / "new", {**AUTHORIZER, "moldau.cores": 1}).start()

        def mirror_after(*acls):
            for acl in acls:
                add_read_acl(old, *acl)
                self.until("Kafka lists the ACL", lambda acl=acl: acl[1] in self.tool(old, "acl", "list").out)
            return run("mirror", old.bootstrap, new.bootstrap, "--keep-offsets", "--once")

        done = mirror_after((ALLOW, "User:shop", "orders"), (ALLOW, "User:reader", "logs-*"),
                            (ALLOW, "Group:staff", "orders"), (DENY, "User:guest", "orders", "gateway.example"))
        self.assertEqual((done.code, done.err.count("It is left out")), (0, 3), done.err)
        # Without any ACL, allow.everyone.if.no.acl.found would open the topic.
        done = mirror_after((ALLOW, "Group:auditors", "payments"))
        self.assertEqual(done.code, 1)
        self.assertIn("allows Group:auditors", done.err)
        done = mirror_after((DENY, "Group:interns", "orders"), (ALLOW, "User:intern", "orders"))
        self.assertIn("denies Group:interns", done.err)
        self.assertEqual([row[0] for row in self.tool(new, "acl", "list").rows], ["User:shop"])

    def test_from_kafka_4_3(self):
        # After a kill in the state PrepareCommit, Kafka 4.3.1 sometimes completes the transaction without a marker in one
        # of its partitions. That partition then hangs at Kafka for every read_committed consumer, also for the mirror.
        self.move_from(Node("kafka", self.folder / "old", CLEANER, ready_seconds=SECONDS), loses_markers=True)

    def test_from_moldau(self):
        self.move_from(Node("moldau", self.folder / "old", {**CLEANER, "moldau.cores": 1}))


if __name__ == "__main__":
    unittest.main()
