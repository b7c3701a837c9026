"""Connectors with their configurations and offsets. Each `advance` runs while the worker is stopped."""

import contextlib
import json
import sqlite3

from testbed.servers.databases import MariaDb, Postgres
from testbed.servers.iceberg import SINK, Catalog
from testbed.servers.minio import Minio
from testbed.servers.mongodb import MongoDb
from testbed.servers.mosquitto import Mosquitto

from tests.upgrade.state import State

TEXT = "org.apache.kafka.connect.storage.StringConverter"
PLAIN_JSON = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}


class Pipeline(State):
    """Numbers go in at one end, and each must arrive once at the other. A lost offset repeats or skips some."""

    since = (0, 2)

    def send(self, numbers):
        raise NotImplementedError

    def arrived(self):
        raise NotImplementedError

    def advance(self):
        self.send(self.next_numbers())

    def check(self):
        self.expect(lambda: sorted(self.arrived()), list(range(self.count)), self.test.worker.log_tail)

    def connect(self, name, config):
        self.test.worker.create(name, config)

    def start_server(self, server):
        self.test.addCleanup(getattr(server, "remove", server.kill))
        return server.start()


class Files(Pipeline):
    def create(self):
        self.create_topic("files")
        self.input, self.output = self.folder / "input", self.folder / "output"
        self.input.touch()
        self.output.touch()
        self.connect("file-source", {"connector.class": "FileStreamSource", "file": self.input, "topic": "files"})
        self.connect("file-sink", {"connector.class": "FileStreamSink", "file": self.output, "topics": "files"})

    def send(self, numbers):
        with self.input.open("a") as file:
            file.writelines(f"{number}\n" for number in numbers)

    def arrived(self):
        return map(int, self.output.read_text().split("\n")[:-1])


class SqlTables(Pipeline):
    """The sink inserts without a key, and keeps its position in the offset table."""

    def execute(self, database, statement):
        with contextlib.closing(sqlite3.connect(self.folder / database, timeout=60)) as connection, connection:
            return connection.execute(statement).fetchall()

    def create(self):
        self.create_topic("sql-rows")
        self.execute("source", "CREATE TABLE rows (id INTEGER NOT NULL PRIMARY KEY, number INTEGER)")
        self.execute("copy", 'CREATE TABLE "sql-rows" (id INTEGER, number INTEGER)')
        self.connect("sql-source", {
            "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
            "connection.url": f"jdbc:sqlite:{self.folder}/source", "incrementing.column.name": "id",
            "table.whitelist": "rows", "topic.prefix": "sql-", "poll.interval.ms": 200})
        self.connect("sql-sink", {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "sql-rows",
                                  "connection.url": f"jdbc:sqlite:{self.folder}/copy"})

    def send(self, numbers):
        self.execute("source", f"INSERT INTO rows (number) VALUES {', '.join(f'({number})' for number in numbers)}")

    def arrived(self):
        return [number for number, in self.execute("copy", 'SELECT number FROM "sql-rows"')]


class PostgresChanges(Pipeline):
    since = (0, 3)
    server, name = Postgres, "postgres"

    def create(self):
        self.database = self.server()
        self.test.addCleanup(self.database.remove)
        self.database.run("CREATE DATABASE shop;")
        self.database.run("CREATE TABLE numbers (number int PRIMARY KEY);", "shop")
        self.topic = f"{self.name}.{self.database.schema('shop')}.numbers"
        self.create_topic(self.topic)
        self.connect(self.name, self.database.connector("shop", self.name) | PLAIN_JSON)

    def send(self, numbers):
        self.database.run("".join(f"INSERT INTO numbers VALUES ({number});" for number in numbers), "shop")

    def arrived(self):
        return [json.loads(line)["after"]["number"] for line in self.read(self.topic)]


class MariaDbChanges(PostgresChanges):
    server, name = MariaDb, "mariadb"


class S3Objects(Pipeline):
    since = (0, 3)

    def create(self):
        self.minio = self.start_server(Minio(self.folder))
        self.minio.call("PUT", "/shop")
        self.create_topic("exports")
        self.connect("s3-source", self.minio.access | PLAIN_JSON | {
            "connector.class": "io.confluent.connect.s3.source.S3SourceConnector", "mode": "GENERIC",
            "s3.bucket.name": "shop", "topics.dir": "exports", "topic.regex.list": "exports:.*",
            "format.class": "CsvFormat", "s3.poll.interval.ms": 1000})

    def send(self, numbers):
        text = "".join(f"{line}\n" for line in ("number", *numbers))
        self.minio.call("PUT", f"/shop/exports/{numbers[0]:05}.csv", body=text.encode())

    def arrived(self):
        return [int(json.loads(line)["number"]) for line in self.read("exports")]


class MongoDbChanges(Pipeline):
    since = (0, 4)

    def create(self):
        self.mongodb = self.start_server(MongoDb(self.folder)).initiate()
        self.create_topic("mongo.shop.numbers")
        self.connect("mongodb", {
            "connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "connection.uri": self.mongodb.uri,
            "database": "shop", "collection": "numbers", "topic.prefix": "mongo", "startup.mode": "copy_existing",
            "key.converter": TEXT, "value.converter": TEXT})

    def send(self, numbers):
        self.mongodb.client.shop.numbers.insert_many({"number": str(number)} for number in numbers)

    def arrived(self):
        return [int(json.loads(line)["fullDocument"]["number"]) for line in self.read("mongo.shop.numbers")]


class MqttMessages(Pipeline):
    """The server queues messages only for the session that the released version has opened."""

    since = (0, 4)

    def create(self):
        self.mosquitto = self.start_server(Mosquitto(self.folder))
        self.create_topic("sensors")
        self.connect("mqtt", {
            "connector.class": "io.confluent.connect.mqtt.MqttSourceConnector", "mqtt.topics": "sensors/#",
            "mqtt.server.uri": f"tcp://127.0.0.1:{self.mosquitto.port}", "kafka.topic": "sensors", "key.converter": TEXT,
            "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"})
        self.test.until("the source has subscribed", lambda: self.mosquitto.count_in_log("Sending SUBACK to moldau-"))

    def send(self, numbers):
        self.mosquitto.publish_lines("sensors/roof", numbers)

    def arrived(self):
        return map(int, self.read("sensors"))


class IcebergTable(Pipeline):
    """The group is rewound each time, so only the offsets in the table prevent duplicates."""

    since = (0, 4)

    def create(self):
        self.catalog = self.start_server(Catalog(self.folder))
        self.create_topic("events")
        self.connect("iceberg", self.catalog.access | PLAIN_JSON | {
            "connector.class": SINK, "topics": "events", "iceberg.tables": "web.events", "key.converter": TEXT,
            "iceberg.tables.auto-create-enabled": "true", "iceberg.control.commit.interval-ms": 200})

    def send(self, numbers):
        if numbers.start:
            self.tool("group", "reset", "connect-iceberg", "-t", "events", "--to", "earliest", "--execute")
        self.produce("events", (json.dumps({"number": number}) for number in numbers))

    def arrived(self):
        return [row["number"] for row in self.catalog.rows("web.events")]


KINDS = (Files, SqlTables, PostgresChanges, MariaDbChanges, S3Objects, MongoDbChanges, MqttMessages, IcebergTable)
