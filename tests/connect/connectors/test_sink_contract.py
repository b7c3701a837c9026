"""The contract of all stock sinks, each against its real target.

A sink skips a record only if this target holds it, never overwrites another topic's records, and keeps nulls and times.
"""

import datetime
import json
import os
import re
import subprocess
import threading
import unittest
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from testbed import ROOT
from testbed.cases import WithBroker
from testbed.ports import free_port
from testbed.process import die_with_parent
from testbed.servers import clickhouse, databases, iceberg
from testbed.servers.minio import Minio, duckdb
from testbed.servers.mongodb import MongoDb
from testbed.servers.mosquitto import Mosquitto
from testbed.servers.opensearch import OpenSearch
from testbed.waiting import wait_until
from testbed.worker import FILE_SINK, Worker, call

SCHEMA = {"type": "struct", "fields": [
    {"field": "id", "type": "int32"},
    {"field": "status", "type": "string", "optional": True, "default": "active"},
    {"field": "born", "type": "int32", "name": "io.debezium.time.Date"},
    {"field": "seen", "type": "int64", "name": "io.debezium.time.MicroTimestamp"}]}
ROW = {"status": None, "born": 1827, "seen": 157_939_200_250_000}
BORN, SEEN = datetime.datetime(1975, 1, 2), datetime.datetime(1975, 1, 3, microsecond=250_000)
FIRST, SECOND = [1, 2, 3, 4], [11, 12, 13, 14, 15, 16]


class Contract:
    """A subclass has `connector`, `start_server`, `config`, `rows` and `drop`. A transform routes records to the target."""

    properties = {"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0",
                  "auto.create.topics.enable": "false"}
    # Whether a record that is written again replaces its first copy.
    overwrites = False
    # Whether the sink has neither positions nor ids, and so writes a replay again. A rebalance may do that too.
    repeats = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_server()
        cls.worker = cls.keep(Worker("moldau", cls.folder / "worker", cls.broker.bootstrap, free_port(), properties={
            "plugin.path": os.environ["MOLDAU_CONNECTORS"], "consumer.heartbeat.interval.ms": 200,
            "offset.flush.interval.ms": 100})).start()

    @classmethod
    def keep(cls, server):
        cls.addClassCleanup(server.kill)
        return server

    def setUp(self):
        self.name = self._testMethodName.removeprefix("test_")[:30]
        self.path = f"/connectors/{self.name}"
        self.addCleanup(self.worker.ask, "DELETE", self.path)
        self.fill(self.name, FIRST)

    def until(self, what, holds):
        wait_until(what, holds, 60, details=self.worker.log_tail)

    def fill(self, topic, ids, row=ROW):
        self.ok("topic", "create", topic, "-p", 2)
        for partition in (0, 1):
            lines = [json.dumps({"schema": SCHEMA, "payload": {"id": one, **row}}) + "\n" for one in ids[partition::2]]
            self.ok("produce", topic, "-p", partition, stdin="".join(lines))

    def tasks(self):
        return self.worker.ask("GET", f"{self.path}/status").json["tasks"]

    def run_sink(self, count, target=None, failure="", **more):
        """Runs the connector until its group has committed `count` records, or until that failure, and stops it."""
        target = target or self.name
        self.worker.create(self.name, self.config(target) | {
            "connector.class": self.connector, "topics": self.name, "tasks.max": 1 if self.repeats else 2,
            "value.converter": "org.apache.kafka.connect.json.JsonConverter",
            "value.converter.replace.null.with.default": "false", "transforms": "route",
            "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.route.regex": ".*",
            "transforms.route.replacement": target} | more)
        self.worker.ask("PUT", f"{self.path}/resume")

        def traces():
            return "".join(one["trace"] for one in self.tasks() if one["state"] == "FAILED")

        def committed():
            offsets = self.worker.ask("GET", f"{self.path}/offsets").json.get("offsets", [])
            return sum(one["offset"]["kafka_offset"] for one in offsets)

        self.until("the sink has finished", lambda: committed() == count or traces())
        self.assertRegex(traces(), failure or "^$")
        self.worker.ask("PUT", f"{self.path}/stop")
        self.until("the connector has stopped", lambda: not self.tasks())

    def delete_group(self):
        self.until("the group is deleted", lambda: self.tool("group", "delete", f"connect-{self.name}").code == 0)

    def reset(self):
        self.until("the offsets are reset", lambda: self.worker.ask("DELETE", f"{self.path}/offsets").status == 200)

    def ids(self, target=None):
        return sorted(one["id"] for one in self.rows(target or self.name))

    def empty(self, target):
        self.drop(target)

    def replace_topic(self):
        self.run_sink(4)
        self.ok("topic", "delete", self.name)
        self.fill(self.name, SECOND)

    def write_new_topic(self):
        self.run_sink(6)

    def check_times(self):
        row = self.rows(self.name)[0]
        self.assertEqual([BORN, SEEN], [datetime.datetime.fromisoformat(str(row[name])) for name in ("born", "seen")])

    def test_a_replay_keeps_the_guarantee_and_a_reset_writes_everything(self):
        self.run_sink(4)
        self.delete_group()
        self.run_sink(4)
        replayed = sorted(FIRST * 2) if self.repeats else FIRST
        self.assertEqual(replayed, self.ids())
        self.reset()
        self.run_sink(4, **{"value.converter.replace.null.with.default": "true"})
        self.assertEqual(FIRST, sorted(one["id"] for one in self.rows(self.name) if one["status"] == "active"))
        self.assertEqual(FIRST if self.overwrites else sorted(replayed + FIRST), self.ids())

    def test_positions_in_the_target_are_shown_and_explain_a_skip(self):
        def kept():
            shown = self.worker.ask("GET", f"{self.path}/offsets?target=true").json
            return [one["offset"]["kafka_offset"] for one in shown["target_offsets"]]

        self.run_sink(4)
        self.delete_group()
        self.assertEqual([2, 2] if isinstance(self, (Sql, ClickHouse, Iceberg, S3)) else [], kept())
        if kept():
            self.worker.ask("PUT", f"{self.path}/resume")
            self.until("the status says why", lambda: "Note: The sink skips records" in str(self.tasks()))
            self.worker.ask("PUT", f"{self.path}/stop")
        self.reset()
        self.assertEqual([], kept())

    def test_a_new_topic_is_added_to_the_old_one(self):
        self.replace_topic()
        self.write_new_topic()
        self.assertEqual(FIRST + SECOND, self.ids())

    def test_a_reset_before_a_new_topic_loses_nothing(self):
        self.replace_topic()
        self.reset()
        self.write_new_topic()
        self.assertEqual(FIRST + SECOND, self.ids())

    def test_another_target_gets_every_record(self):
        self.run_sink(4)
        self.delete_group()
        self.run_sink(4, "another")
        self.assertEqual([FIRST, FIRST], [self.ids(), self.ids("another")])

    def test_two_topics_share_a_target_and_fill_it_again_after_it_was_dropped(self):
        self.fill("second", SECOND)
        for _ in range(2):
            self.run_sink(10, "shared", topics=f"{self.name},second")
            self.assertEqual(FIRST + SECOND, self.ids("shared"))
            self.drop("shared")
            self.delete_group()

    def test_an_emptied_target_is_filled_from_the_earliest_offset_after_retention(self):
        self.run_sink(4)
        self.ok("topic", "delete-records", self.name, "0:1", "1:1")
        self.empty(self.name)
        reset = ("group", "reset", f"connect-{self.name}", "--to", "earliest", "--execute")
        self.until("the group is reset", lambda: self.tool(*reset).code == 0)
        self.run_sink(4)
        self.assertEqual(FIRST[2:], self.ids())

    def test_nulls_and_debeziums_times_keep_their_meaning(self):
        self.run_sink(4)
        self.assertEqual([None] * 4, [one["status"] for one in self.rows(self.name)])
        self.check_times()


class Sql(Contract, WithBroker):
    connector = "io.confluent.connect.jdbc.JdbcSinkConnector"

    @classmethod
    def start_server(cls):
        cls.server = databases.Postgres()
        cls.addClassCleanup(cls.server.remove)

    def config(self, target):
        return {"auto.create": "true",
                "connection.url": f"jdbc:postgresql://127.0.0.1:{self.server.port}/postgres",
                "connection.user": "ada", "connection.password": databases.PASSWORD}

    def rows(self, target):
        return [json.loads(line) for line in self.server.run(f"SELECT row_to_json(t) FROM {target} t").splitlines()]

    def drop(self, target):
        self.server.run(f"DROP TABLE {target}")

    def empty(self, target):
        self.server.run(f"TRUNCATE {target}")


class ClickHouse(Contract, WithBroker):
    connector = "com.clickhouse.kafka.connect.ClickHouseSinkConnector"

    @classmethod
    def start_server(cls):
        cls.server = cls.keep(clickhouse.ClickHouse(cls.folder))

    def config(self, target):
        self.server.query(f"CREATE TABLE IF NOT EXISTS {target} (id Int32, status Nullable(String), born Date32, "
                          "seen DateTime64(3, 'UTC')) ENGINE = MergeTree ORDER BY id "
                          "SETTINGS non_replicated_deduplication_window = 100")
        return {"exactlyOnce": "true",
                "hostname": "127.0.0.1", "port": self.server.port, "password": clickhouse.PASSWORD}

    def rows(self, target):
        lines = self.server.query(f"SELECT formatRowNoNewline('JSONEachRow', *) FROM {target}").splitlines()
        return [json.loads(line) for line in lines]

    def drop(self, target):
        self.server.query(f"DROP TABLE {target} SYNC")


class Iceberg(Contract, WithBroker):
    connector = iceberg.SINK

    @classmethod
    def start_server(cls):
        cls.server = cls.keep(iceberg.Catalog(cls.folder / "catalog")).start()

    def config(self, target):
        return self.server.access | {"iceberg.tables": f"db.{target}",
                                     "iceberg.tables.auto-create-enabled": "true", "retry.backoff.ms": 100,
                                     "iceberg.control.commit.interval-ms": 200}

    def rows(self, target):
        return self.server.rows(f"db.{target}")

    def drop(self, target):
        self.server.rest("DELETE", f"namespaces/db/tables/{target}")


class S3(Contract, WithBroker):
    connector = "io.confluent.connect.s3.S3SinkConnector"
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.server = cls.keep(Minio(cls.folder / "minio")).start()
        cls.server.call("PUT", "/lake")

    def config(self, target):
        return self.server.access | {"s3.bucket.name": "lake", "format.class": "JsonFormat", "flush.size": 1}

    def rows(self, target):
        return [json.loads(body) for body in self.server.objects("lake", f"topics/{target}/").values()]

    def drop(self, target):
        for key in self.server.sizes("lake", f"topics/{target}/"):
            self.server.call("DELETE", f"/lake/{key}")

    def check_times(self):
        super().check_times()
        for field, time in (("born", BORN), ("seen", SEEN)):
            self.reset()
            self.run_sink(4, field, **{"partitioner.class": "DailyPartitioner", "timezone": "UTC",
                                       "timestamp.extractor": "RecordField", "timestamp.field": field})
            self.assertEqual(FIRST, self.ids(f"{field}/{time:year=%Y/month=%m/day=%d}"))


class Parquet(S3):
    def config(self, target):
        return super().config(target) | {"format.class": "ParquetFormat"}

    def rows(self, target):
        files = []
        for body in self.server.objects("lake", f"topics/{target}/").values():
            file = self.folder / f"{len(files)}.parquet"
            file.write_bytes(body)
            files.append(str(file))
        return [row for (row,) in duckdb(f"SELECT t FROM read_parquet({files}) t")]

    check_times = Contract.check_times


class AivenS3(S3):
    connector = "io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector"

    def config(self, target):
        keys = {name: text for name, text in self.server.access.items() if name.startswith("aws.")}
        return keys | {"aws.s3.endpoint": self.server.url, "aws.s3.bucket.name": "lake", "file.max.records": 1,
                       "format.output.type": "jsonl", "format.output.envelope": "false", "file.compression.type": "none",
                       "s3.commits.dir": "commits",
                       "file.name.template": f"topics/{target}/" + "{{topic}}-{{partition}}-{{start_offset}}"}

    check_times = Contract.check_times


class Search(Contract, WithBroker):
    connector = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.url = cls.keep(OpenSearch(cls.folder)).start().url

    def config(self, target):
        return {"connection.url": self.url, "key.ignore": "true"}

    def rows(self, target):
        """With the times that the index has understood."""
        call(self.url, "POST", f"/{target}/_refresh")
        hits = call(self.url, "GET", f"/{target}/_search?size=100&docvalue_fields=born,seen").json["hits"]["hits"]
        return [hit["_source"] | {name: str(times[0]).removesuffix("Z") for name, times in hit["fields"].items()}
                for hit in hits]

    def drop(self, target):
        call(self.url, "DELETE", f"/{target}")

    def write_new_topic(self):
        """This sink refuses a new topic, and its advice works."""
        self.run_sink(6, failure=re.escape("Set use.autogenerated.ids=true"))
        self.run_sink(6, **{"use.autogenerated.ids": "true"})

    def test_an_infinite_time_is_stored(self):
        self.fill("endless", FIRST, ROW | {"seen": 9_223_372_036_825_200_000})
        self.run_sink(4, topics="endless")
        self.assertEqual(["infinity"] * 4, [one["seen"] for one in self.rows(self.name)])

    def test_times_follow_the_format_of_a_mapping(self):
        field = {"type": "date", "format": "yyyy-MM-dd HH:mm:ss.SSS||epoch_millis"}
        call(self.url, "PUT", f"/{self.name}", {"mappings": {"properties": {"born": field, "seen": field}}})
        self.fill("fine", FIRST, ROW | {"seen": ROW["seen"] + 1})
        self.run_sink(4, topics="fine")
        self.check_times()


class AivenSearch(Search):
    connector = "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector"


class Mongo(Contract, WithBroker):
    connector = "com.mongodb.kafka.connect.MongoSinkConnector"
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.server = MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.server.remove)
        cls.server.start().initiate()

    def config(self, target):
        return {"connection.uri": self.server.uri, "database": "shop",
                "document.id.strategy": "com.mongodb.kafka.connect.sink.processor.id.strategy.KafkaMetaDataStrategy"}

    def rows(self, target):
        return list(self.server.client.shop[target].find())

    def drop(self, target):
        self.server.client.shop[target].drop()

    def write_new_topic(self):
        """The new topic's ids must survive a replay too."""
        self.run_sink(6)
        self.delete_group()
        self.run_sink(6)

    def check_times(self):
        super().check_times()
        for field, time in (("born", BORN), ("seen", SEEN)):
            self.reset()
            self.run_sink(4, field, **{"timeseries.timefield": field, "timeseries.timefield.auto.convert": "true"})
            self.assertEqual({time}, {one[field] for one in self.rows(field)})

    def test_a_running_task_keeps_the_documents_of_a_replaced_topic(self):
        self.worker.create(self.name, self.config(self.name) | {"connector.class": self.connector, "topics": self.name})
        self.until("the first topic is written", lambda: self.ids() == FIRST)
        self.ok("topic", "delete", self.name)
        self.fill(self.name, SECOND)
        self.until("the second topic is written", lambda: set(SECOND) <= set(self.ids()))
        self.assertEqual(FIRST + SECOND, self.ids())

    def test_a_refused_note_of_the_topic_only_warns(self):
        database = self.server.client.guarded
        database.create_collection("moldau_connect_topics", validator={"topic_id": "none"})
        self.run_sink(4, database="guarded")
        self.assertEqual(FIRST[0], database[self.name].find_one(f"{self.name}#0#0")["id"])
        self.until("the sink warns", lambda: "Can't note the topic's id" in self.worker.log_text())


class File(Contract, WithBroker):
    connector = FILE_SINK
    repeats = True

    @classmethod
    def start_server(cls):
        (cls.folder / "files").mkdir()

    def config(self, target):
        return {"file": self.folder / "files" / target, "format": "json"}

    def rows(self, target):
        return [json.loads(line) for line in (self.folder / "files" / target).read_text().splitlines()]

    def drop(self, target):
        (self.folder / "files" / target).unlink()

    def test_every_stock_sink_has_a_class_here(self):
        stock = {one["class"] for one in self.worker.ask("GET", "/connector-plugins").json if one["type"] == "sink"}
        classes = [one for one in globals().values() if isinstance(one, type) and Contract in one.__mro__[1:]]
        self.assertEqual(stock, {one.connector for one in classes})


class Http(Contract, WithBroker):
    """The API keeps one record for each of the guide's idempotency keys."""

    connector = "moldau.connect.http.HttpSinkConnector"
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.received = {}

        class Handler(BaseHTTPRequestHandler):
            def do_POST(self):
                row = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                cls.received.setdefault(self.path[1:], {})[self.headers["Idempotency-Key"]] = row
                self.do_OPTIONS()

            def do_OPTIONS(self):
                self.send_response_only(204)
                self.end_headers()

        cls.server = ThreadingHTTPServer(("127.0.0.1", free_port()), Handler)
        threading.Thread(target=cls.server.serve_forever, daemon=True).start()
        cls.addClassCleanup(cls.server.server_close)
        cls.addClassCleanup(cls.server.shutdown)

    def config(self, target):
        guide = (ROOT / "docs/guide/connect/http-sink.md").read_text()
        return {"http.api.url": f"http://127.0.0.1:{self.server.server_port}/${{topic}}",
                "headers": re.search("`headers=(Idempotency-Key.*?)`", guide)[1]}

    def rows(self, target):
        return list(self.received[target].values())

    def drop(self, target):
        del self.received[target]


class Mqtt(Contract, WithBroker):
    connector = "io.confluent.connect.mqtt.MqttSinkConnector"
    repeats = True

    @classmethod
    def start_server(cls):
        cls.server = cls.keep(Mosquitto(cls.folder)).start()
        cls.output = cls.folder / "received"
        with cls.output.open("wb") as file:
            command = ["mosquitto_sub", "-h", "127.0.0.1", "-p", str(cls.server.port), "-t", "#", "-q", "1", "-v"]
            subscriber = subprocess.Popen(command, stdout=file, preexec_fn=die_with_parent)
        cls.addClassCleanup(subscriber.wait)
        cls.keep(subscriber)
        wait_until("the subscriber is ready", lambda: cls.server.count_in_log("Sending SUBACK"))

    def config(self, target):
        return {"mqtt.server.uri": f"tcp://127.0.0.1:{self.server.port}", "mqtt.qos": 1}

    def rows(self, target):
        marker = str(uuid.uuid4())
        self.server.publish("marker", marker.encode())
        self.until("the subscriber has caught up", lambda: marker in self.output.read_text())
        lines = self.output.read_text().split(f"dropped {target}\n")[-1].splitlines()
        return [json.loads(line.removeprefix(target)) for line in lines if line.startswith(f"{target} ")]

    def drop(self, target):
        self.server.publish("dropped", target.encode())


if __name__ == "__main__":
    unittest.main()
