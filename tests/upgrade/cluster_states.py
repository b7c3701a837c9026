"""State that the brokers keep."""

import contextlib
import json
import os
from typing import Any

from confluent_kafka import AcknowledgeType, Consumer, Producer, ShareConsumer
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS
from testbed.worker import call

from tests.upgrade.ports import RESTORED_PORT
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


class ChangedTopics(State):
    """A topic that has got more partitions, and one that has replaced a deleted topic of its name."""

    def create(self) -> None:
        self.create_topic("grown")
        self.tool("topic", "alter", "grown", "-p", 2)
        self.create_topic("renewed")
        self.produce("renewed", ["deleted"])
        self.tool("topic", "delete", "renewed")
        self.test.until("the topic is gone", lambda: not list(self.test.folder.glob("node-*/data/renewed-0")))
        self.create_topic("renewed")

    def advance(self) -> None:
        numbers = self.next_numbers()
        self.produce("grown", numbers, "-p", 1)
        self.produce("renewed", numbers)

    def check(self) -> None:
        for topic in ("grown", "renewed"):
            self.test.assertEqual(list(map(int, self.read(topic))), list(range(self.count)))


class CompactedTable(State):
    remembered = ("count", "rows")

    def create(self):
        self.create_topic("table", "-c", "cleanup.policy=compact", "-c", "segment.ms=1", "-c",
                          "min.cleanable.dirty.ratio=0")
        self.rows = {}
        self.advance()
        self.test.until("the table is compacted", lambda: len(self.read("table", "--json")) < self.count)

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

    remembered = ("count", "committed")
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
    """The producer has a transaction open at every restart. The next producer aborts the one in a recording."""

    since = (0, 3)
    remembered = ("count", "committed")

    def create(self):
        self.create_topic("payments", partitions=3)
        self.committed = []
        self.start()

    def start(self) -> None:
        self.producer = Producer({"bootstrap.servers": self.test.bootstrap, "transactional.id": "payer",
                                  "transaction.timeout.ms": 900000, "log_level": 2})
        self.producer.init_transactions(TIMEOUT_SECONDS)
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

    def stop(self) -> None:
        del self.producer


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
    """Ids, texts and GUIDs stay as the release has served them, and new ids go on from the old ones."""

    since = (0, 3)
    remembered = ("count", "served")

    def create(self) -> None:
        self.served: list[dict[str, Any]] = []

    def register(self, subject: str, kind: str, text: str) -> None:
        file = self.folder / f"schema.{kind}"
        file.write_text(text)
        self.tool("schema", "register", subject, file, "--schema-registry", self.test.registries[0])
        answer = call(self.test.registries[0], "GET", f"/subjects/{subject}/versions/{self.count}").json
        self.test.assertEqual(answer["id"], len(self.served) + 1)
        self.served.append({name: answer[name] for name in ("subject", "version", "id", "schema", "guid")
                            if name in answer})

    def advance(self):
        self.count += 1
        numbers = range(self.count)
        self.register("orders-value", "avsc", json.dumps({"type": "record", "name": "order", "fields": [
            {"name": f"field{number}", "type": "int", "default": 0} for number in numbers]}))
        # Releases up to 0.5 stored another text for a map that precedes a nested message.
        self.register("carts-value", "proto", 'syntax = "proto3"; message Cart { map<string, int32> counts = 1; '
                      "message Owner { string name = 1; } "
                      + "".join(f"Owner owner{number} = {number + 2}; " for number in numbers) + "}")

    def check(self):
        for registry in self.test.registries:
            for served in self.served:
                def fetch(registry=registry, served=served):
                    answer = call(registry, "GET", f"/subjects/{served['subject']}/versions/{served['version']}").json
                    return {name: answer.get(name) for name in served}

                self.expect(fetch, served)
                by_id = call(registry, "GET", f"/schemas/ids/{served['id']}").json
                self.test.assertEqual(by_id["schema"], served["schema"])


class Queue(State):
    """A share group, which always leaves half of the newest jobs for later."""

    since = (0, 4)
    remembered = ("count", "finished")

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


class DeadLetters(State):
    """Each round sends two more of a share group's dead letters back to its topic."""

    since = (0, 5)
    LETTERS = 30

    def create(self) -> None:
        self.create_topic("failing")
        self.create_topic("dlq.failing", "-c", "errors.deadletterqueue.group.enable=true")
        self.tool("config", "set", "group", "rejecting", "share.auto.offset.reset=earliest",
                  "errors.deadletterqueue.topic.name=dlq.failing", "errors.deadletterqueue.copy.record.enable=true")
        self.produce("failing", range(self.LETTERS))
        settings = {"bootstrap.servers": self.test.bootstrap, "group.id": "rejecting",
                    "share.acknowledgement.mode": "explicit"}
        with contextlib.closing(ShareConsumer(settings)) as worker:
            worker.subscribe(["failing"])

            def reject_jobs() -> bool:
                for job in worker.poll(0.5):
                    worker.acknowledge(job, AcknowledgeType.REJECT)
                return len(self.read("dlq.failing")) == self.LETTERS

            self.test.until("each job has a dead letter", reject_jobs)

    def advance(self) -> None:
        self.tool("group", "redrive", "rejecting", "--execute", "-c", len(self.next_numbers(2)))

    def check(self) -> None:
        self.test.assertEqual(self.read("failing")[self.LETTERS:], self.read("dlq.failing")[:self.count])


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
    """Each round verifies the earlier backups, and restores the newest of them over the previous round's restore."""

    since = (0, 4)
    remembered = ("count", "saved")

    def create(self):
        self.create_topic("saved")
        self.advance()
        self.back_up()

    def back_up(self) -> None:
        self.tool("backup", "create", self.folder / "store", "-t", "saved")
        self.saved = self.count

    def advance(self):
        self.produce("saved", self.next_numbers())

    def check(self):
        self.tool("backup", "verify", self.folder / "store")
        node = self.test.single_node(self.folder / "restored", RESTORED_PORT).start()
        self.test.tool(node, "restore", self.folder / "store", "-t", "saved", "--replication-factor", 1)
        self.test.assertEqual(self.test.tool(node, "consume", "saved", "-e").lines, list(map(str, range(self.saved))))
        self.test.end(node)
        self.back_up()


class Journal(State):
    """Small writes, which go through the journal. A killed recording has the last of them only there."""

    since = (0, 4)
    # A broker creates its journal after 256 small writes.
    FIRST_WRITES = 300

    def create(self) -> None:
        self.create_topic("journaled")
        self.write(self.FIRST_WRITES)

    def write(self, count: int) -> None:
        producer = Producer({"bootstrap.servers": self.test.bootstrap, "enable.idempotence": True, "linger.ms": 0})
        for number in self.next_numbers(count):
            producer.produce("journaled", f"journaled {number}")
            self.test.assertEqual(producer.flush(TIMEOUT_SECONDS), 0)

    def advance(self) -> None:
        self.write(5)

    def check(self) -> None:
        self.test.assertEqual(self.read("journaled"), [f"journaled {number}" for number in range(self.count)])

    def lose_last_write(self) -> None:
        """Does to the killed nodes' segments what a power cut may do."""
        value = f"journaled {self.count - 1}".encode()
        for node in self.test.cluster:
            self.test.assertTrue(any(value in lane.read_bytes() for lane in node.data.glob(".moldau-journal-*")))
            self.test.assertTrue(list(node.data.glob("journaled-0/.moldau-journal-*")), "the segment has no marker")
            segment, = node.data.glob("journaled-0/*.log")
            os.truncate(segment, segment.read_bytes().rindex(value))


KINDS = (Records, ChangedTopics, CompactedTable, ClassicGroup, ConsumerGroup, Transactions, Access, Schemas, Queue,
         DeadLetters, TieredTopic, Backups, Journal)
