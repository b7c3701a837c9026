"""Every writer against every reader: one small table arrives unchanged.

Writers and readers have their defaults.
"""

import contextlib
import json
import sqlite3
import unittest
import urllib.request
from decimal import Decimal

import table
import writers
from servers import Servers
from testbed.servers import clickhouse, iceberg, minio
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import call

COLUMNS = list(table.ROWS[0])


class Light(unittest.TestCase):
    """The servers that start quickly. Each test is one reader."""

    writers = writers.LIGHT

    @classmethod
    def setUpClass(cls):
        cls.at = cls.enterClassContext(Servers()).start()
        cls.at.tool("topic", "create", *(each.__name__ for each in cls.writers))
        cls.topics = {each.__name__: each(cls.at, each.__name__) or each.__name__ for each in cls.writers}
        for name in cls.topics:
            wait_until(f"{name} has written", lambda name=name: cls.has_written(name), details=cls.at.worker.log_tail)
            cls.at.worker.ask("DELETE", f"/connectors/{name}")

    @classmethod
    def has_written(cls, name):
        cls.at.check_connector(name)
        offsets = run("consume", cls.topics[name], "-e", "-f", "%o\\n", bootstrap=cls.at.broker.bootstrap).lines
        return len(offsets) >= len(table.ROWS)

    def check(self, rows_of):
        for name in self.topics:
            with self.subTest(name):
                rows = rows_of(name)
                try:
                    self.assertEqual(table.meaning(rows), table.EXPECTED)
                except (ArithmeticError, KeyError, TypeError, ValueError) as error:
                    self.fail(f"{error!r} in {rows}")

    def check_sink(self, settings_of, rows_of):
        """Runs a connector for each topic. Both functions take the writer's name, which is also the target's."""
        connectors = {name: f"{self._testMethodName}-{name}" for name in self.topics}
        for name, connector in connectors.items():
            settings = settings_of(name) | {
                "topics": self.topics[name], "consumer.override.fetch.max.wait.ms": 100, "transforms": "route",
                "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
                "transforms.route.regex": ".*", "transforms.route.replacement": name}
            self.addCleanup(self.at.worker.ask, "DELETE", f"/connectors/{connector}")
            self.at.worker.create(connector, settings)

        def has_committed(name):
            self.at.check_connector(connectors[name])
            offsets = self.at.worker.ask("GET", f"/connectors/{connectors[name]}/offsets").json.get("offsets", [])
            return sum(each["offset"]["kafka_offset"] for each in offsets) >= len(table.ROWS)

        def committed_rows(name):
            wait_until("the sink has committed", lambda: has_committed(name), details=self.at.worker.log_tail)
            return rows_of(name)

        self.check(committed_rows)

    def check_streams(self, copy):
        targets = {topic: f"{copy.__name__}-{name}" for name, topic in self.topics.items()}
        self.at.tool("topic", "create", *targets.values())
        copy(self.at, copy.__name__, targets)
        self.check(lambda name: table.parse_lines(self.at.tool("consume", targets[self.topics[name]], "-c", 2)))

    def check_sql_sink(self, connection_of, rows_of):
        settings = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "auto.create": "true"}
        self.check_sink(lambda name: settings | connection_of(name), rows_of)

    def test_consume(self):
        options = ("-e", "--rows", "--schema-registry", self.at.registry)
        self.check(lambda name: table.parse_lines(self.at.tool("consume", self.topics[name], *options)))

    def test_console(self):
        def shown(name):
            headers = {"Content-Type": "application/json", "Origin": self.at.console}
            body = json.dumps({"topic": self.topics[name]}).encode()
            request = urllib.request.Request(f"{self.at.console}/api/records", body, headers)
            with urllib.request.urlopen(request, timeout=120) as response:
                values = [each["value"] for each in json.load(response)["records"]]
            return [json.loads(each.get("row", each)["text"], parse_float=Decimal) for each in values]

        self.check(shown)

    def test_python_streams(self):
        self.check_streams(writers.copy_in_python)

    def test_cpp_streams(self):
        self.check_streams(writers.copy_in_cpp)

    def test_file_sink(self):
        folder = self.at.folder
        settings = {"connector.class": "FileStreamSink", "format": "json"}
        self.check_sink(lambda name: settings | {"file": folder / f"{name}.out"},
                        lambda name: table.parse_lines((folder / f"{name}.out").read_text("utf-8")))

    def test_http_sink(self):
        api = self.at.api
        settings = {"connector.class": "moldau.connect.http.HttpSinkConnector", "http.api.url": api.url + "/${topic}"}
        self.check_sink(lambda _: settings, lambda name: table.parse_lines("\n".join([*api.bodies[f"/{name}"], ""])))

    def test_mqtt_sink(self):
        def subscribe(name, *options):
            return self.at.mosquitto.run_client("mosquitto_sub", "-c", "-i", name, "-q", 1, "-t", name, *options).decode()

        def settings(name):
            subscribe(name, "-E")
            return {"connector.class": "io.confluent.connect.mqtt.MqttSinkConnector", "mqtt.qos": 1,
                    "mqtt.retained.enabled": "false", "mqtt.server.uri": f"tcp://127.0.0.1:{self.at.mosquitto.port}"}

        self.check_sink(settings, lambda name: table.parse_lines(subscribe(name, "-C", 2)))

    def test_sqlite_sink(self):
        def rows(name):
            with contextlib.closing(sqlite3.connect(self.at.folder / f"{name}.db")) as database:
                database.row_factory = sqlite3.Row
                return list(map(dict, database.execute(f"SELECT * FROM {name}")))

        self.check_sql_sink(lambda name: {"connection.url": f"jdbc:sqlite:{self.at.folder}/{name}.db"}, rows)

    def test_postgres_sink(self):
        def rows(name):
            return table.parse_lines(self.at.postgres.run(f"SELECT row_to_json(t) FROM {name} t", "copies") + "\n")

        self.check_sql_sink(lambda _: self.at.jdbc("postgresql", "copies"), rows)


class Whole(Light):
    writers = writers.LIGHT + writers.HEAVY

    def s3_settings(self, format_class):
        return self.at.minio.access | {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "flush.size": 2,
                                       "s3.bucket.name": "lake", "format.class": format_class, "topics.dir": format_class}

    def test_mariadb_sink(self):
        def rows(name):
            members = ", ".join(f"'{column}', {column}" for column in COLUMNS)
            return table.parse_lines(self.at.mariadb.run(f"SELECT JSON_OBJECT({members}) FROM {name}", "copies") + "\n")

        self.check_sql_sink(lambda _: self.at.jdbc("mariadb", "copies"), rows)

    def test_s3_sink_with_json(self):
        def rows(name):
            return table.parse_lines(b"".join(self.at.minio.objects("lake", f"JsonFormat/{name}/").values()).decode())

        self.check_sink(lambda _: self.s3_settings("JsonFormat"), rows)

    def test_s3_sink_with_parquet(self):
        def rows(name):
            for number, content in enumerate(self.at.minio.objects("lake", f"ParquetFormat/{name}/").values()):
                (self.at.folder / f"{name}-{number}.parquet").write_bytes(content)
            files = f"read_parquet('{self.at.folder}/{name}-*.parquet', union_by_name=true)"
            return [json.loads(text, parse_float=Decimal) for text, in minio.duckdb(f"SELECT to_json(t) FROM {files} t")]

        self.check_sink(lambda _: self.s3_settings("ParquetFormat"), rows)

    def test_iceberg_sink(self):
        settings = self.at.iceberg.access | {"connector.class": iceberg.SINK, "iceberg.control.commit.interval-ms": 500,
                                             "iceberg.tables.auto-create-enabled": "true"}
        self.check_sink(lambda name: settings | {"iceberg.tables": f"db.{name}"},
                        lambda name: self.at.iceberg.rows(f"db.{name}"))

    def test_clickhouse_sink(self):
        server = self.at.clickhouse

        def settings(name):
            server.query(f"CREATE TABLE {name} (id Int32, name String, price Decimal(12, 2), day Date32, "
                         "seen DateTime64(3, 'UTC'), note Nullable(String)) ENGINE = MergeTree ORDER BY id")
            return {"connector.class": "com.clickhouse.kafka.connect.ClickHouseSinkConnector", "hostname": "127.0.0.1",
                    "port": server.port, "password": clickhouse.PASSWORD}

        self.check_sink(settings, lambda name: table.parse_lines(
            server.query(f"SELECT formatRowNoNewline('JSONEachRow', *) FROM {name}") + "\n"))

    def test_search_sink(self):
        url = self.at.search.url

        def rows(name):
            """With the times that the index has understood. Those of a CSV file are text."""
            call(url, "POST", f"/{name}/_refresh")
            query = "" if name == "csv_file" else "?docvalue_fields=day,seen"
            hits = call(url, "GET", f"/{name}/_search{query}").json["hits"]["hits"]
            return [hit["_source"] | {field: times[0] for field, times in hit.get("fields", {}).items()} for hit in hits]

        self.check_sink(lambda _: {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
                                   "connection.url": url, "key.ignore": "true"}, rows)

    def test_mongodb_sink(self):
        server = self.at.mongodb
        self.check_sink(lambda name: {"connector.class": "com.mongodb.kafka.connect.MongoSinkConnector",
                                      "connection.uri": server.uri, "database": "copies", "collection": name},
                        lambda name: list(server.client.copies[name].find()))
