"""Without the edition, a configuration writes the same bytes as on the release that MOLDAU_RELEASE names.

Both versions read the same tables, with every column type, and each writes to a broker and to targets of its own.
A configuration that the release refuses may work today.
"""

import itertools
import os
import re

from copy_sources import SOURCES, MariaDbCapture, MongoCapture, MongoSource, PostgresCapture
from pipelines import PipelineTest
from testbed.node import Node
from testbed.ports import free_port
from testbed.servers import mongodb
from testbed.tool import run
from testbed.worker import Worker

from tests.upgrade import releases

CONVERTERS = "org.apache.kafka.connect.json.JsonConverter", "io.confluent.connect.avro.AvroConverter", \
    "io.confluent.connect.protobuf.ProtobufConverter"
FORMATS = [{"converter": CONVERTERS[0], "converter.schemas.enable": "false"}, *({"converter": one} for one in CONVERTERS)]
COLUMNS_PER_TABLE, ROWS = 6, 4


class ReleasedWorker(Worker):
    def command(self, file, connectors):
        return [str(self.program), *super().command(file, connectors)[1:]]


class Version:
    def __init__(self, test, name, program, plugins):
        self.test, self.name, self.folder = test, name, test.folder / name
        self.registry = f"http://127.0.0.1:{free_port()}"
        self.broker = test.enterContext(Node("moldau", self.folder / "broker", {
            "num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "moldau.schema.registry.listener": self.registry}))
        self.worker = ReleasedWorker("moldau", self.folder, self.broker.bootstrap, free_port(), "",
                                     {"plugin.path": plugins})
        self.worker.program = program
        test.enterContext(self.worker)

    def create(self, name, settings, form):
        form = form | {"converter.schema.registry.url": self.registry}
        converters = {f"{part}.{key}": text for part in ("key", "value") for key, text in form.items()}
        self.worker.create(name, settings | converters)

    def await_count(self, name, read, count):
        """The result of `read` once it has `count` items; None if the connector fails."""
        found = []

        def is_done():
            found[:] = read()
            return len(found) >= count or "FAILED" in self.worker.ask("GET", f"/connectors/{name}/status").text

        self.test.until(f"{self.name}: {name} has {count} records", is_done)
        return found if len(found) >= count else None

    def records(self, topic):
        """Without the random id of the run, and the schemas' ids, which differ after a refused configuration."""
        done = run("consume", topic, "-e", "--key-type", "hex", "--value-type", "hex", "-f", " %k %s %h\\n",
                   bootstrap=self.broker.bootstrap)
        return re.sub(r" 0x000000\w{4}|runId=[-\w]+", " ", done.out).splitlines()

    def start_source(self, source, form):
        settings = source.settings()
        if isinstance(source, PostgresCapture | MariaDbCapture):
            # Envelopes have the time of their capture.
            settings |= {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState",
                         "slot.name": f"{self.name}_{source.name}", "slot.drop.on.stop": "true"}
        elif type(source) is MongoSource:
            settings |= {"publish.full.document.only": "true", "change.stream.document.key.as.key": "true"}
        self.create(source.name, settings, form)

    def run_sinks(self, source, form):
        test, name = self.test, f"{self.name}_{source.name}"
        file = test.folder / name
        sinks = {
            "file": (test.file_sink(source.topic, name),
                     lambda: file.read_bytes().split(b"\n")[:-1] if file.exists() else []),
            "postgres": (test.postgres_sink(source.topic, name) | {"auto.create": "true"},
                         lambda: [(row, test.postgres_types(name)) for row in test.postgres_rows(name)]),
            "mongodb": ({"connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "topics": source.topic,
                         "connection.uri": test.mongodb.uri, "database": "copies", "collection": name},
                        lambda: list(map(repr, test.mongodb.client.copies[name].find({}, {"_id": False}))))}
        for kind, (settings, _) in sinks.items():
            self.create(f"{kind}-{name}", settings, form)
        written = {kind: self.await_count(f"{kind}-{name}", read, ROWS) for kind, (_, read) in sinks.items()}
        for kind in sinks:
            self.worker.ask("DELETE", f"/connectors/{kind}-{name}")
        return written


class ReleasedBytes(PipelineTest):
    def setUp(self):
        self.start_mariadb()
        self.mongodb = mongodb.MongoDb(self.folder / "mongodb")
        self.addCleanup(self.mongodb.remove)
        self.mongodb.start().initiate()
        release = releases.find(os.environ["MOLDAU_RELEASE"]).ensure().product
        self.versions = [Version(self, "old", release.program, release.connectors),
                         Version(self, "new", os.environ["MOLDAU_BIN"], os.environ["MOLDAU_CONNECTORS"])]
        self.compared = 0

    def insert(self, source, numbers):
        for number in numbers:
            cells = {name: [*column.values[:ROWS - 1], *[None] * ROWS][number] for name, column in source.columns.items()}
            source.write(source.row_key(number + 1), number + 1, cells, is_new=True)
        source.commit()

    def await_records(self, source, count):
        return [one.await_count(source.name, lambda: one.records(source.topic), count) for one in self.versions]

    def assert_same(self, old, new, what):
        if old is not None:
            self.compared += 1
            with self.subTest(what):
                self.assertEqual(old, new)

    def compare(self, source, form):
        """Change capture reads the first row from its snapshot, and the others from the log."""
        what = f"{type(source).__name__}, {form}, {[one.declared for one in source.columns.values()]}"
        self.insert(source, [0])
        for one in self.versions:
            one.start_source(source, form)
        self.await_records(source, 1)
        self.insert(source, range(1, ROWS))
        old, new = self.await_records(source, ROWS)
        self.assert_same(old, new, what)
        if old and new:
            old, new = (one.run_sinks(source, form) for one in self.versions)
            for kind in old:
                self.assert_same(old[kind], new[kind], f"{kind} from {what}")
        for one in self.versions:
            one.worker.ask("DELETE", f"/connectors/{source.name}")

    def test_sources_and_sinks_write_the_bytes_of_the_release(self):
        self.maxDiff = None
        numbers = itertools.count()
        # The events of MongoCapture have the time of their capture.
        for kind in (one for one in SOURCES if one is not MongoCapture):
            for first in range(0, len(kind.types), COLUMNS_PER_TABLE):
                number = next(numbers)
                source = kind(self, f"t{number}")
                source.create({f"c{i}": one for i, one in enumerate(kind.types[first:][:COLUMNS_PER_TABLE])})
                self.compare(source, FORMATS[number % (2 if issubclass(kind, MongoSource) else len(FORMATS))])
        print(f"compared {self.compared} outputs")
        self.assertGreater(self.compared, 2 * next(numbers), "the release refuses too many configurations")
