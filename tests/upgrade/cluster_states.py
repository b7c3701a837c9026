"""State that the brokers keep."""

import contextlib
import json
import os

from confluent_kafka import Consumer, Producer
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS

from tests.upgrade.state import State

MIB = 1 << 20


class Records(State):
    """Batches of every codec, behind a start offset that DeleteRecords has moved."""

    DELETED = 7

    def create(self):
        self.create_topic("records", "-c", "max.message.bytes=2000000")
        self.advance()
        self.tool("topic", "delete-records", "records", f"0:{self.DELETED}")

    def advance(self):
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.produce("records", (f"k{number}:ž{number}" for number in self.next_numbers()), "-K", ":", "-z", codec,
                         "-H", "origin=test")

    def check(self):
        self.test.assertEqual(self.read("records", "-f", "%o %k %s %h\\n"),
                              [f"{number} k{number} ž{number} origin=test" for number in range(self.DELETED, self.count)])
        self.test.assertRegex(self.tool("config", "describe", "topic", "records").out, r"max.message.bytes +2000000")


class CompactedTable(State):
    def create(self):
        self.create_topic("table", "-c", "cleanup.policy=compact", "-c", "segment.ms=1", "-c",
                          "min.cleanable.dirty.ratio=0")
        self.rows = {}

    def advance(self):
        for _ in range(2):
            changes = [(f"k{number % 13}", "" if number % 5 == 0 else str(number)) for number in self.next_numbers()]
            self.produce("table", map(":".join, changes), "-K", ":", "-Z")
            self.rows |= dict(changes)

    def check(self):
        found = {record["key"]: record["value"] for record in map(json.loads, self.read("table", "--json"))}
        self.test.assertEqual({key: value for key, value in found.items() if value},
                              {key: value for key, value in self.rows.items() if value})


class ClassicGroup(State):
    """Each member goes on exactly where the previous one committed."""

    protocol = "classic"

    def create(self):
        self.create_topic(self.protocol, partitions=3)
        self.committed = 0

    def advance(self):
        self.produce(self.protocol, (f"{number}:{number}" for number in self.next_numbers()), "-K", ":")

    def check(self):
        settings = {"bootstrap.servers": self.test.bootstrap, "group.id": self.protocol, "group.protocol": self.protocol,
                    "auto.offset.reset": "earliest", "enable.auto.commit": False}
        with contextlib.closing(Consumer(settings)) as consumer:
            consumer.subscribe([self.protocol])
            records = consumer.consume(self.count - self.committed, TIMEOUT_SECONDS)
            self.test.assertEqual(sorted(int(record.value()) for record in records),
                                  list(range(self.committed, self.count)))
            consumer.commit(asynchronous=False)
        self.committed = self.count


class ConsumerGroup(ClassicGroup):
    """KIP-848."""

    since = (0, 3)
    protocol = "consumer"


class Transactions(State):
    """One producer lives through the whole upgrade, and has a transaction open at every restart."""

    since = (0, 3)

    def create(self):
        self.create_topic("payments", partitions=3)
        self.producer = Producer({"bootstrap.servers": self.test.bootstrap, "transactional.id": "payer",
                                  "transaction.timeout.ms": 900000, "log_level": 2})
        self.producer.init_transactions(TIMEOUT_SECONDS)
        self.committed = []
        self.begin()

    def begin(self):
        self.producer.begin_transaction()
        self.open = self.next_numbers(6)
        for number in self.open:
            self.producer.produce("payments", str(number), partition=number % 3)
        self.test.assertEqual(self.producer.flush(TIMEOUT_SECONDS), 0)

    def advance(self):
        self.producer.commit_transaction(TIMEOUT_SECONDS)
        self.committed += self.open
        self.begin()
        self.producer.abort_transaction(TIMEOUT_SECONDS)
        self.begin()

    def check(self):
        self.expect(lambda: sorted(map(int, self.read("payments", "--committed"))), self.committed)


class Access(State):
    """SCRAM users, ACLs and quotas."""

    since = (0, 3)

    def advance(self):
        number, = self.next_numbers(1)
        self.tool("user", "set", f"user{number}", stdin=f"pässword {number}\n")
        self.tool("acl", "add", f"User:user{number}", "--consumer", "-t", "records", "-g", "any")
        self.tool("quota", "set", "--user", f"user{number}", f"producer_byte_rate={MIB + number}")

    def visible_topics(self, number):
        properties = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", f"sasl.username=user{number}",
                      f"sasl.password=pässword {number}")
        done = run(*(f"-X{one}" for one in properties), "topic", "list", bootstrap=self.test.secure_bootstrap)
        return [row[0] for row in done.rows] or done.err

    def check(self):
        for number in range(self.count):
            self.expect(lambda: self.visible_topics(number), ["records"])
        self.expect(lambda: sorted(int(row[-1]) for row in self.tool("quota", "list").rows),
                    [MIB + number for number in range(self.count)])


class Schemas(State):
    since = (0, 3)

    def schema(self, version):
        return {"type": "record", "name": "order",
                "fields": [{"name": f"field{number}", "type": "int", "default": 0} for number in range(version)]}

    def advance(self):
        self.count += 1
        file = self.folder / "order.avsc"
        file.write_text(json.dumps(self.schema(self.count)))
        self.tool("schema", "register", "orders-value", file, "--schema-registry", self.test.registries[0])

    def check(self):
        for registry in self.test.registries:
            for version in range(1, self.count + 1):
                # The ids must go on from those of the released version.
                done = self.tool("schema", "get", "--id", version, "--schema-registry", registry)
                self.test.assertEqual(done.json, self.schema(version))


class Queue(State):
    """A share group, which always leaves half of the newest jobs for later."""

    since = (0, 4)

    def create(self):
        self.create_topic("jobs")
        self.tool("group", "reset", "workers", "--share", "-t", "jobs", "--to", "earliest", "--execute")
        self.finished = 0

    def advance(self):
        self.produce("jobs", self.next_numbers())

    def check(self):
        wanted = range(self.finished, self.count - 10)
        jobs = self.tool("consume", "jobs", "--share", "-g", "workers", "-c", len(wanted)).lines
        self.test.assertEqual(sorted(map(int, jobs)), list(wanted))
        self.finished = wanted.stop


class TieredTopic(State):
    since = (0, 4)

    def lines(self, numbers):
        return [f"{number:07} {'x' * 1000}" for number in numbers]

    def create(self):
        self.create_topic("tiered", "-c", "remote.storage.enable=true", "-c", f"segment.bytes={MIB}", "-c",
                          f"local.retention.bytes={MIB}")

    def advance(self):
        self.produce("tiered", self.lines(self.next_numbers(4000)))

    def first_local_offsets(self):
        return [min(int(name.removesuffix(".log")) for name in os.listdir(node.data / "tiered-0") if name.endswith(".log"))
                for node in self.test.cluster]

    def check(self):
        self.test.until("the older records are only in the store",
                        lambda: min(self.first_local_offsets()) > self.count - 3500, details=self.first_local_offsets)
        self.test.assertTrue(self.read("tiered") == self.lines(range(self.count)), "the tiered records differ")


class Backups(State):
    """Each round verifies the earlier backups, and restores the newest of them into a new node."""

    since = (0, 4)

    def create(self):
        self.create_topic("saved")
        self.store = self.folder / "store"

    def advance(self):
        self.produce("saved", self.next_numbers())

    def check(self):
        if self.store.exists():
            self.tool("backup", "verify", self.store)
            with self.test.broker_on(self.folder / f"restored-{self.count}") as node:
                self.test.tool(node, "restore", self.store, "-t", "saved", "--replication-factor", 1)
                self.test.assertEqual(self.test.tool(node, "consume", "saved", "-e").lines,
                                      list(map(str, range(self.saved))))
        self.tool("backup", "create", self.store, "-t", "saved")
        self.saved = self.count


KINDS = (Records, CompactedTable, ClassicGroup, ConsumerGroup, Transactions, Access, Schemas, Queue, TieredTopic, Backups)
