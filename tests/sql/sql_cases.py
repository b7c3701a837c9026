"""The base class of the tests of `moldau sql`: a broker, a registry, and librdkafka to write and read records."""

import json
import os
import subprocess
import tempfile
import time
import unittest
from decimal import Decimal
from pathlib import Path

import duckdb
from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Producer, TopicPartition

from testbed.cases import KIND
from testbed.node import Node
from testbed.ports import free_ports
from testbed.tool import against, run
from testbed.waiting import wait_until


def plain_duckdb():
    connection = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
    return connection.execute("SET TimeZone = 'UTC'")


def parse_lines(text):
    return [json.loads(line, parse_float=Decimal) for line in text.splitlines()]


class SqlTest(unittest.TestCase):
    maxDiff = 3000
    has_tiering = False

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="moldau-test-")))
        *ports, registry_port = free_ports(3)
        cls.registry = f"http://127.0.0.1:{registry_port}"
        properties = {"num.partitions": "1", "log.cleaner.backoff.ms": "100"}
        (cls.folder / "tier").mkdir()
        tiering = {"remote.log.storage.system.enable": "true", "moldau.tiering.url": cls.folder / "tier",
                   "remote.log.manager.task.interval.ms": "100", "log.retention.check.interval.ms": "100",
                   "log.initial.task.delay.ms": "0", "log.retention.ms": "-1"} if cls.has_tiering else {}
        cls.broker = cls.enterClassContext(Node("moldau", cls.folder / "moldau", {
            **properties, **tiering, "moldau.schema.registry.listener": cls.registry, "moldau.cores": "1"}, ports))
        wait_until("the registry answers", lambda: run("schema", "list", "--schema-registry", cls.registry).code == 0, 60)
        if KIND == "kafka":
            cls.broker = cls.enterClassContext(Node("kafka", cls.folder / "kafka", properties))
        cls.environment = {**os.environ, "MOLDAU_BOOTSTRAP_SERVER": cls.broker.bootstrap, "HOME": str(cls.folder),
                           "MOLDAU_SCHEMA_REGISTRY": cls.registry, "TZ": "Asia/Tokyo"}

    def tool(self, *words):
        done = against(self.broker, *words)
        self.assertEqual(done.code, 0, done.err)

    def producer(self, **properties):
        return Producer({"bootstrap.servers": self.broker.bootstrap, "enable.idempotence": False, "max.in.flight": 1,
                         "linger.ms": 1, **properties})

    def send(self, topic, records, partitions=1):
        """Each record is a value, or a dict of `produce`'s arguments."""
        self.tool("topic", "create", topic, "-p", partitions, "--if-not-exists")
        producer, failures = self.producer(), []
        for record in records:
            producer.produce(topic, **(record if isinstance(record, dict) else {"value": record}),
                             on_delivery=lambda error, _: error and failures.append(error))
        self.assertEqual((producer.flush(60), failures), (0, []))

    def receive(self, topic, partitions=1):
        consumer = Consumer({"bootstrap.servers": self.broker.bootstrap, "group.id": "unused", "enable.auto.commit": False,
                             "enable.partition.eof": True, "isolation.level": "read_committed", "fetch.wait.max.ms": 10})
        consumer.list_topics(topic, 60)
        consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in range(partitions)])
        messages, ended, deadline = [], set(), time.monotonic() + 60
        while len(ended) < partitions:
            self.assertLess(time.monotonic(), deadline)
            if (message := consumer.poll(1)) is None:
                continue
            if message.error():
                self.assertEqual(message.error().code(), KafkaError._PARTITION_EOF)
                ended.add(message.partition())
            else:
                messages.append(message)
        consumer.close()
        return messages

    def consume(self, topic, condition, *words):
        return run("consume", topic, "-e", "-f", "%o\\n", "--where", condition, "--schema-registry", self.registry, *words,
                   bootstrap=self.broker.bootstrap)

    def offsets(self, *words):
        done = self.consume(*words)
        self.assertEqual((done.code, done.err), (0, ""))
        return [int(line) for line in done.lines]

    def start(self, *words, **options):
        process = self.enterContext(subprocess.Popen([os.environ["MOLDAU_BIN"], "sql", *words], **{
            "cwd": self.folder, "env": self.environment, "text": True, "stdin": subprocess.PIPE, "stdout": subprocess.PIPE,
            "stderr": subprocess.PIPE, **options}))
        self.addCleanup(process.kill)
        return process

    def sql(self, *words, stdin=None, code=0, **options):
        """Returns standard output and standard error."""
        process = self.start(*words, **options)
        out, err = process.communicate(stdin, timeout=600)
        self.assertEqual(process.returncode, code, err)
        return out, err

    def rows(self, *words):
        out, err = self.sql("--output", "json", *words)
        self.assertEqual(err, "")
        return [tuple(row.values()) for row in parse_lines(out)]

    def refusal(self, *words, code=1):
        return self.sql(*words, code=code)[1]
