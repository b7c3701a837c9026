"""Connectors whose offsets refer to another server, or lie in it. A recording has that server's part too."""

import json
import os
import shutil
from collections.abc import Iterable, Mapping
from typing import Any
from unittest import mock

from testbed.servers import clickhouse, mongodb, mosquitto
from testbed.servers.databases import Database, Postgres
from testbed.servers.iceberg import BUCKET, SINK
from testbed.worker import call

from tests.upgrade import ports
from tests.upgrade.connect_states import PLAIN_JSON, TEXT, Pipeline
from tests.upgrade.shared_servers import (servers_folder, shared_catalog, shared_mariadb, shared_minio, shared_mongodb,
                                          shared_opensearch)

Configs = Mapping[str, Mapping[str, Any]]


class ServerPipeline(Pipeline):
    @property
    def space(self) -> str:
        """The name of this release's database, index or folder on a shared server."""
        return "release_{}_{}".format(*self.test.release.version)

    def start_server(self) -> None:
        """Runs before `create`."""

    def save_server(self) -> None:
        """Copies the server's part of the state into `folder`."""

    def restore_server(self) -> None:
        """Runs before `start`."""
        self.start_server()

    def produce_numbers(self, topic: str, numbers: range) -> None:
        self.produce(topic, (json.dumps({"number": number}) for number in numbers))


class Changes(ServerPipeline):
    since = (0, 3)
    database: Database
    database_name: str
    prefix = ""

    @property
    def topic(self) -> str:
        return f"{self.prefix}.{self.database.schema(self.database_name)}.numbers"

    def create(self) -> None:
        self.database.run("CREATE TABLE numbers (number int PRIMARY KEY);", self.database_name)
        self.create_topic(self.topic)

    def connectors(self) -> Configs:
        return {self.prefix: self.database.connector(self.database_name, self.prefix) | PLAIN_JSON}

    def send(self, numbers: range) -> None:
        self.database.run("".join(f"INSERT INTO numbers VALUES ({number});" for number in numbers), self.database_name)

    def arrived(self) -> Iterable[int]:
        return [json.loads(line)["after"]["number"] for line in self.read(self.topic)]


class SmallPostgres(Postgres):
    def install_command(self) -> list[str]:
        return [*super().install_command(), "--wal-segsize=1"]

    def server_command(self) -> list[str]:
        return [*super().server_command(), "-c", "wal_recycle=off"]


class PostgresChanges(Changes):
    """The offset depends on the server's identifier, log and slot, so the recording has its whole folder."""

    prefix = database_name = "postgres"

    def start_server(self) -> None:
        self.database = SmallPostgres()
        self.test.addCleanup(self.database.remove)
        # This keeps the recording small.
        self.database.run("""
            UPDATE pg_database SET datistemplate = false; DROP DATABASE template0; DROP DATABASE template1;
            DROP SCHEMA information_schema CASCADE; DELETE FROM pg_description; DELETE FROM pg_statistic;
            DELETE FROM pg_collation WHERE oid > 10000; VACUUM FULL;
            SELECT pg_switch_wal(); CHECKPOINT;""")

    def save_server(self) -> None:
        self.test.assertEqual(self.database.stop(), 0)
        shutil.copytree(self.database.folder / "data", self.folder / "data",
                        ignore=shutil.ignore_patterns("pg_internal.init", "*.conf", "pgstat.stat", "postmaster.opts"))

    def restore_server(self) -> None:
        recorded = self.folder / "data"
        (recorded / "postgresql.conf").touch()
        (recorded / "pg_ident.conf").touch()
        (recorded / "pg_hba.conf").write_text("host all all 127.0.0.1/32 password\n")

        class RecordedPostgres(SmallPostgres):
            def install_command(self) -> list[str]:
                data = shutil.move(recorded, self.folder / "data")
                for path in (data, *data.rglob("*")):
                    os.chown(path, self.as_owner.get("user", -1), self.as_owner.get("group", -1))
                return ["chmod", "700", "data"]

        self.database = RecordedPostgres()
        self.test.addCleanup(self.database.remove)


class MariaDbChanges(Changes):
    """The recording has the binary log."""

    prefix = "mariadb"

    def start_server(self) -> None:
        self.database, self.database_name = shared_mariadb(), self.space
        self.database.run(f"RESET MASTER; CREATE DATABASE {self.space};")

    def save_server(self) -> None:
        self.database.run("FLUSH BINARY LOGS;")
        shutil.copy(self.database.folder / "data" / "binlog.000001", self.folder)

    def restore_server(self) -> None:
        self.database, self.database_name = shared_mariadb(), self.space
        rows = ", ".join(f"({number})" for number in range(self.count))
        self.database.run(f"CREATE DATABASE {self.space}; USE {self.space}; CREATE TABLE numbers (number int PRIMARY KEY);"
                          f"INSERT INTO numbers VALUES {rows}; RESET MASTER;")
        self.test.assertEqual(self.database.stop(), 0)
        # Without its state file, the server takes the last GTID from the log.
        (self.database.folder / "data" / "binlog.state").unlink()
        shutil.copyfile(self.folder / "binlog.000001", self.database.folder / "data" / "binlog.000001")
        self.database.start()


class Objects(ServerPipeline):
    """The recording has the objects below `prefix`."""

    since = (0, 3)

    @property
    def prefix(self) -> str:
        return f"{self.space}/{self.name}"

    def save_server(self) -> None:
        for key, content in shared_minio().objects(BUCKET, f"{self.prefix}/").items():
            (self.folder / key).parent.mkdir(parents=True, exist_ok=True)
            (self.folder / key).write_bytes(content)

    def restore_server(self) -> None:
        for file in (path for path in self.folder.rglob("*") if path.is_file()):
            shared_minio().call("PUT", f"/{BUCKET}/{file.relative_to(self.folder)}", body=file.read_bytes())


class S3Source(Objects):
    def create(self) -> None:
        self.create_topic("exports")

    def connectors(self) -> Configs:
        return {"s3-source": shared_minio().access | PLAIN_JSON | {
            "connector.class": "io.confluent.connect.s3.source.S3SourceConnector", "mode": "GENERIC",
            "s3.bucket.name": BUCKET, "topics.dir": self.prefix, "topic.regex.list": "exports:.*",
            "format.class": "CsvFormat", "s3.poll.interval.ms": 1000}}

    def send(self, numbers: range) -> None:
        text = "".join(f"{line}\n" for line in ("number", *numbers))
        shared_minio().call("PUT", f"/{BUCKET}/{self.prefix}/{numbers[0]:05}.csv", body=text.encode())

    def arrived(self) -> Iterable[int]:
        return [int(json.loads(line)["number"]) for line in self.read("exports")]


class S3Sink(Objects):
    def create(self) -> None:
        self.create_topic("archived")

    def connectors(self) -> Configs:
        # Later objects have another size, so they wouldn't replace the recorded ones if the sink began again.
        return {"s3-sink": shared_minio().access | PLAIN_JSON | {
            "connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "archived", "key.converter": TEXT,
            "s3.bucket.name": BUCKET, "topics.dir": self.prefix, "flush.size": 20 if self.count <= 20 else 10,
            "format.class": "io.confluent.connect.s3.format.json.JsonFormat"}}

    def send(self, numbers: range) -> None:
        self.produce_numbers("archived", numbers)

    def arrived(self) -> Iterable[int]:
        objects = shared_minio().objects(BUCKET, f"{self.prefix}/archived/partition=0/")
        return [json.loads(line)["number"] for key, text in objects.items() if "/archived+" in key
                for line in text.splitlines()]


class IcebergTable(Objects):
    since = (0, 4)
    remembered = ("count", "metadata_location")

    @property
    def prefix(self) -> str:
        return f"{self.space}/events"

    def create(self) -> None:
        self.create_topic("events")

    def connectors(self) -> Configs:
        return {"iceberg": shared_catalog().access | PLAIN_JSON | {
            "connector.class": SINK, "topics": "events", "iceberg.tables": f"{self.space}.events", "key.converter": TEXT,
            "iceberg.tables.auto-create-enabled": "true", "iceberg.control.commit.interval-ms": 200}}

    def save_server(self) -> None:
        super().save_server()
        self.metadata_location = shared_catalog().load(f"{self.space}.events")["metadata-location"]

    def restore_server(self) -> None:
        super().restore_server()
        shared_catalog().rest("POST", "namespaces", {"namespace": [self.space]})
        shared_catalog().rest("POST", f"namespaces/{self.space}/register",
                              {"name": "events", "metadata-location": self.metadata_location})

    def start(self) -> None:
        self.rewind("iceberg", "events")

    def send(self, numbers: range) -> None:
        self.produce_numbers("events", numbers)

    def arrived(self) -> Iterable[int]:
        return [row["number"] for row in shared_catalog().rows(f"{self.space}.events")]


class MongoDbChanges(ServerPipeline):
    """Both sources read one collection. The recording has its entries of the oplog, which the resume tokens name."""

    since = (0, 4)

    def start_server(self) -> None:
        self.mongodb = shared_mongodb()

    def save_server(self) -> None:
        entries = self.mongodb.client.local["oplog.rs"].find({"ns": {"$regex": f"^{self.space}\\."}})
        (self.folder / "oplog.bson").write_bytes(b"".join(map(mongodb.driver("bson").encode, entries)))

    def restore_server(self) -> None:
        """The other releases' recordings lie beside this one."""
        self.mongodb = shared_mongodb(*sorted(self.test.folder.parent.glob(f"*/{self.name}/oplog.bson")))

    def create(self) -> None:
        for prefix in ("mongo", "debezium"):
            self.create_topic(f"{prefix}.{self.space}.numbers")

    def connectors(self) -> Configs:
        return {
            "mongodb": {
                "connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "connection.uri": self.mongodb.uri,
                "database": self.space, "collection": "numbers", "topic.prefix": "mongo", "startup.mode": "copy_existing",
                "poll.await.time.ms": 200, "key.converter": TEXT, "value.converter": TEXT},
            "debezium": PLAIN_JSON | {
                "connector.class": "io.debezium.connector.mongodb.MongoDbConnector", "topic.prefix": "debezium",
                "mongodb.connection.string": self.mongodb.uri, "collection.include.list": f"{self.space}.numbers"}}

    def send(self, numbers: range) -> None:
        for number in numbers:
            self.mongodb.client[self.space].numbers.insert_one({"number": str(number)})

    def arrived(self) -> Iterable[int]:
        return [int(json.loads(line)["fullDocument"]["number"]) for line in self.read(f"mongo.{self.space}.numbers")]

    def check(self) -> None:
        super().check()
        self.expect_flow(lambda: sorted(int(json.loads(json.loads(line)["after"])["number"])
                                        for line in self.read(f"debezium.{self.space}.numbers")), list(range(self.count)))


class MqttMessages(ServerPipeline):
    """The server queues messages only for the session that the released version has opened."""

    since = (0, 4)

    def start_server(self) -> None:
        with mock.patch.object(mosquitto, "free_port", side_effect=ports.MOSQUITTO_PORTS):
            folder = servers_folder() / f"mosquitto-{self.space}"
            folder.mkdir()
            self.mosquitto = mosquitto.Mosquitto(folder)
        shutil.copytree(self.folder, folder, dirs_exist_ok=True)
        self.test.enterContext(self.mosquitto)

    def save_server(self) -> None:
        self.test.assertEqual(self.mosquitto.stop(), 0)
        shutil.copy(self.mosquitto.config.with_name("mosquitto.db"), self.folder)

    def create(self) -> None:
        self.create_topic("sensors")
        with self.test.worker:
            self.connect()
            self.test.until("the source has subscribed", lambda: self.mosquitto.count_in_log("Sending SUBACK to moldau-"))
            self.test.assertEqual(self.test.worker.stop(), 0)

    def connectors(self) -> Configs:
        return {"mqtt": {
            "connector.class": "io.confluent.connect.mqtt.MqttSourceConnector", "mqtt.topics": "sensors/#",
            "mqtt.server.uri": f"tcp://127.0.0.1:{self.mosquitto.port}", "kafka.topic": "sensors", "key.converter": TEXT,
            "value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"}}

    def send(self, numbers: range) -> None:
        self.mosquitto.publish_lines("sensors/roof", numbers)

    def arrived(self) -> Iterable[int]:
        return map(int, self.read("sensors"))


class ClickHouseTable(ServerPipeline):
    """The recording has the server's folder: the sink's state table, and the target with its log of inserts."""

    since = (0, 3)

    def start_server(self) -> None:
        folder = servers_folder() / f"clickhouse-{self.space}"
        shutil.copytree(self.folder, folder, symlinks=True)
        self.clickhouse = clickhouse.ClickHouse(folder)
        self.test.addCleanup(self.clickhouse.kill)

    def save_server(self) -> None:
        self.clickhouse.kill()
        shutil.copytree(self.clickhouse.folder / "clickhouse", self.folder / "clickhouse", symlinks=True,
                        ignore=shutil.ignore_patterns("status", "tmp"))

    def create(self) -> None:
        self.create_topic("measurements")
        self.clickhouse.query("CREATE TABLE measurements (number Int64) ENGINE = MergeTree ORDER BY number "
                              "SETTINGS non_replicated_deduplication_window = 10000")

    def connectors(self) -> Configs:
        return {"clickhouse": PLAIN_JSON | {
            "connector.class": "com.clickhouse.kafka.connect.ClickHouseSinkConnector", "hostname": "127.0.0.1",
            "port": self.clickhouse.port, "password": clickhouse.PASSWORD, "topics": "measurements", "exactlyOnce": "true",
            "key.converter": TEXT}}

    def start(self) -> None:
        self.rewind("clickhouse", "measurements")

    def send(self, numbers: range) -> None:
        self.produce_numbers("measurements", numbers)

    def arrived(self) -> Iterable[int]:
        return map(int, self.clickhouse.query("SELECT number FROM measurements").split())


class SearchIndexes(ServerPipeline):
    """The recording has the mappings, and the documents with their ids and versions.

    One index has a document for each record of a renamed topic, and the other has the last number of each key.
    """

    since = (0, 6)
    KEYS = 7
    INDEXES = ("records", "keys")

    def ask(self, method: str, index: str, path: str = "", body: Any = None) -> Any:
        answer = call(shared_opensearch().url, method, f"/{self.space}_{index}{path}", body)
        self.test.assertIn(answer.status, (200, 201), answer.text)
        return answer.json

    def documents(self, index: str) -> list[Any]:
        self.ask("POST", index, "/_refresh?ignore_unavailable=true")
        return list(self.ask("GET", index, "/_search?size=1000&version=true&ignore_unavailable=true")["hits"]["hits"])

    def save_server(self) -> None:
        for index in self.INDEXES:
            mapping, = self.ask("GET", index, "/_mapping").values()
            (self.folder / f"{index}.json").write_text(json.dumps([mapping, self.documents(index)]))

    def restore_server(self) -> None:
        for index in self.INDEXES:
            mapping, documents = json.loads((self.folder / f"{index}.json").read_text())
            self.ask("PUT", index, body=mapping)
            lines = [line for one in documents for line in (
                {"index": {"_id": one["_id"], "version": one["_version"], "version_type": "external"}}, one["_source"])]
            answer = call(shared_opensearch().url, "POST", f"/{self.space}_{index}/_bulk",
                          raw="".join(f"{json.dumps(line)}\n" for line in lines))
            self.test.assertFalse(answer.json["errors"], answer.text)

    def create(self) -> None:
        self.create_topic("searched")

    def connectors(self) -> Configs:
        return {f"search-{index}": PLAIN_JSON | {
            "connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", "topics": "searched",
            "connection.url": shared_opensearch().url, "schema.ignore": "true", "key.converter": TEXT,
            "key.ignore": str(index == "records").lower(), "transforms": "rename", "transforms.rename.regex": ".+",
            "transforms.rename.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.rename.replacement": f"{self.space}_{index}"} for index in self.INDEXES}

    def start(self) -> None:
        for index in self.INDEXES:
            self.rewind(f"search-{index}", "searched")

    def send(self, numbers: range) -> None:
        self.produce("searched", (f"k{number % self.KEYS}|" + json.dumps({"number": number}) for number in numbers),
                     "-K", "|")

    def arrived(self) -> Iterable[int]:
        return [one["_source"]["number"] for one in self.documents("records")]

    def check(self) -> None:
        super().check()
        self.expect_flow(lambda: {one["_id"]: (one["_source"]["number"], one["_version"])
                                  for one in self.documents("keys")},
                         {f"k{number % self.KEYS}": (number, number) for number in range(self.count)})


KINDS = (PostgresChanges, MariaDbChanges, S3Source, S3Sink, IcebergTable, MongoDbChanges, MqttMessages, ClickHouseTable,
         SearchIndexes)
