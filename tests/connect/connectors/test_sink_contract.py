"""The contract of the sinks that store positions or make names from offsets, each against its real target.

A sink skips a record only if this target holds it, never overwrites another topic's records, and keeps nulls and times.
"""

import datetime
import json
import os
import re
import unittest

from testbed.cases import WithBroker
from testbed.ports import free_port
from testbed.servers import clickhouse, databases, iceberg
from testbed.servers.minio import Minio
from testbed.servers.opensearch import OpenSearch
from testbed.waiting import wait_until
from testbed.worker import Worker, call

SCHEMA = {"type": "struct", "fields": [
    {"field": "id", "type": "int32"},
    {"field": "status", "type": "string", "optional": True, "default": "active"},
    {"field": "born", "type": "int32", "name": "io.debezium.time.Date"},
    {"field": "seen", "type": "int64", "name": "io.debezium.time.MicroTimestamp"}]}
ROW = {"status": None, "born": 1827, "seen": 157_939_200_250_000}
BORN, SEEN = datetime.datetime(1975, 1, 2), datetime.datetime(1975, 1, 3, microsecond=250_000)
FIRST, SECOND = [1, 2, 3, 4], [11, 12, 13, 14, 15, 16]


class Contract:
    """A subclass has `start_server`, `config`, `rows` and `drop`. A transform routes all records to the named target."""

    properties = {"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"}
    # Whether a record that is written again replaces its first copy.
    overwrites = False

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_server()
        cls.worker = cls.keep(Worker("moldau", cls.folder / "worker", cls.broker.bootstrap, free_port(), properties={
            "plugin.path": os.environ["MOLDAU_CONNECTORS"], "consumer.heartbeat.interval.ms": 200})).start()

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
            "topics": self.name, "tasks.max": 2, "value.converter": "org.apache.kafka.connect.json.JsonConverter",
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
        self.assertEqual([BORN, SEEN], [datetime.datetime.fromisoformat(row[name]) for name in ("born", "seen")])

    def test_a_replay_repeats_nothing_and_a_reset_writes_everything(self):
        self.run_sink(4)
        self.delete_group()
        self.run_sink(4)
        self.assertEqual(FIRST, self.ids())
        self.reset()
        self.run_sink(4, **{"value.converter.replace.null.with.default": "true"})
        self.assertEqual(FIRST, sorted(one["id"] for one in self.rows(self.name) if one["status"] == "active"))
        self.assertEqual(FIRST if self.overwrites else sorted(FIRST * 2), self.ids())

    def test_positions_in_the_target_are_shown_and_explain_a_skip(self):
        def kept():
            shown = self.worker.ask("GET", f"{self.path}/offsets?target=true").json
            return [one["offset"]["kafka_offset"] for one in shown["target_offsets"]]

        self.run_sink(4)
        self.delete_group()
        self.assertEqual([] if isinstance(self, Search) else [2, 2], kept())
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
    @classmethod
    def start_server(cls):
        cls.server = databases.Postgres()
        cls.addClassCleanup(cls.server.remove)

    def config(self, target):
        return {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "auto.create": "true",
                "connection.url": f"jdbc:postgresql://127.0.0.1:{self.server.port}/postgres",
                "connection.user": "ada", "connection.password": databases.PASSWORD}

    def rows(self, target):
        return [json.loads(line) for line in self.server.run(f"SELECT row_to_json(t) FROM {target} t").splitlines()]

    def drop(self, target):
        self.server.run(f"DROP TABLE {target}")

    def empty(self, target):
        self.server.run(f"TRUNCATE {target}")


class ClickHouse(Contract, WithBroker):
    @classmethod
    def start_server(cls):
        cls.server = cls.keep(clickhouse.ClickHouse(cls.folder))

    def config(self, target):
        self.server.query(f"CREATE TABLE IF NOT EXISTS {target} (id Int32, status Nullable(String), born Date32, "
                          "seen DateTime64(3, 'UTC')) ENGINE = MergeTree ORDER BY id "
                          "SETTINGS non_replicated_deduplication_window = 100")
        return {"connector.class": "com.clickhouse.kafka.connect.ClickHouseSinkConnector", "exactlyOnce": "true",
                "hostname": "127.0.0.1", "port": self.server.port, "password": clickhouse.PASSWORD}

    def rows(self, target):
        lines = self.server.query(f"SELECT formatRowNoNewline('JSONEachRow', *) FROM {target}").splitlines()
        return [json.loads(line) for line in lines]

    def drop(self, target):
        self.server.query(f"DROP TABLE {target} SYNC")


class Iceberg(Contract, WithBroker):
    @classmethod
    def start_server(cls):
        cls.server = cls.keep(iceberg.Catalog(cls.folder / "catalog")).start()

    def config(self, target):
        return self.server.access | {"connector.class": iceberg.SINK, "iceberg.tables": f"db.{target}",
                                     "iceberg.tables.auto-create-enabled": "true", "retry.backoff.ms": 100,
                                     "iceberg.control.commit.interval-ms": 200}

    def rows(self, target):
        return self.server.rows(f"db.{target}")

    def drop(self, target):
        self.server.rest("DELETE", f"namespaces/db/tables/{target}")


class S3(Contract, WithBroker):
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.server = cls.keep(Minio(cls.folder / "minio")).start()
        cls.server.call("PUT", "/lake")

    def config(self, target):
        return self.server.access | {"connector.class": "io.confluent.connect.s3.S3SinkConnector",
                                     "s3.bucket.name": "lake", "format.class": "JsonFormat", "flush.size": 1}

    def rows(self, target):
        return [json.loads(body) for body in self.server.objects("lake", f"topics/{target}/").values()]

    def drop(self, target):
        for key in self.server.sizes("lake", f"topics/{target}/"):
            self.server.call("DELETE", f"/lake/{key}")

    def check_times(self):
        """Objects keep the record's numbers, so times show only in the folders."""
        for field, time in (("born", BORN), ("seen", SEEN)):
            self.reset()
            self.run_sink(4, field, **{"partitioner.class": "DailyPartitioner", "timezone": "UTC",
                                       "timestamp.extractor": "RecordField", "timestamp.field": field})
            self.assertEqual(FIRST, self.ids(f"{field}/{time:year=%Y/month=%m/day=%d}"))


class Search(Contract, WithBroker):
    overwrites = True

    @classmethod
    def start_server(cls):
        cls.url = cls.keep(OpenSearch(cls.folder)).start().url

    def config(self, target):
        return {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
                "connection.url": self.url, "key.ignore": "true"}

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


if __name__ == "__main__":
    unittest.main()
