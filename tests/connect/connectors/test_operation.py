"""Outages, new topics and bad records."""

import json
import unittest

from pipelines import PipelineTest
from testbed.ports import free_port
from testbed.worker import Worker


class Operation(PipelineTest):
    def test_an_outage_is_waited_out_also_at_the_start(self):
        self.postgres.run("CREATE TABLE late (id int PRIMARY KEY); INSERT INTO late VALUES (1)", "shop")
        self.tool("topic", "create", "late")
        sink = self.postgres_sink("late", "late") | {"retry.backoff.ms": 10}
        self.postgres.stop()
        try:
            self.assertIn("Could not connect", self.check(sink, "-n", 0).err)
            with self.assertRaisesRegex(AssertionError, "Could not connect"):
                self.worker.create("impatient", sink | {"max.retries": 1})
            self.create("late-source", self.polling_source("late"))
            self.create("late-sink", sink)
            for name in ("late-source", "late-sink"):
                self.wait_for_status(name, "RUNNING Stalled:")
        finally:
            self.postgres.start()
        self.until("the row arrives", lambda: self.postgres_rows("late") == [{"id": 1}])

        self.postgres.stop()
        try:
            self.tool("produce", "late", "-K", "\t", stdin="%s\t%s\n" % (
                (json.dumps({"schema": {"type": "struct", "fields": [{"field": "id", "type": "int32"}]},
                             "payload": {"id": 2}}),) * 2))
            self.until("max.retries is exceeded", lambda: self.worker.log_text().count("[late-sink-0] will retry") > 11)
            self.wait_for_status("late-sink", "RUNNING Stalled:")
        finally:
            self.postgres.start()
        self.until("the next row arrives", lambda: len(self.postgres_rows("late")) == 2)
        for name in ("late-source", "late-sink"):
            self.until("the stall is over", lambda name=name: self.status(name).split() == ["RUNNING"] * 2)

    def test_other_targets_may_be_down_when_their_sinks_are_created(self):
        port = free_port()
        url = f"http://127.0.0.1:{port}"
        self.produce("waiting", '{"id":1}')
        for name, settings in {
                "http": {"connector.class": "HttpSink", "http.api.url": url},
                "search": {"connector.class": "ElasticsearchSink", "connection.url": url, "key.ignore": "true",
                           "retry.backoff.ms": 1},
                "clickhouse": {"connector.class": "ClickHouseSink", "hostname": "127.0.0.1", "port": port},
                "s3": {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "store.url": url, "flush.size": 1,
                       "s3.bucket.name": "lake", "format.class": "JsonFormat", "aws.access.key.id": "a",
                       "aws.secret.access.key": "b"}}.items():
            with self.subTest(name):
                self.create(name, settings | {"topics": "waiting"})
                self.wait_for_status(name, "RUNNING Stalled:")

    def test_a_new_topic_that_matches_is_found_long_before_the_metadata_expire(self):
        sink = self.file_sink("", "matched") | {"topics.regex": "match-.*"}
        self.create("matched", sink)
        self.wait_for_status("matched", "No topic matches")
        self.produce("match-1", '{"id":1}')
        self.until("the record arrives", lambda: self.file_rows("matched") == [{"id": 1}])

    def test_a_distributed_worker_starts_on_a_single_broker(self):
        defaults = {f"{role}.storage.replication.factor": None for role in ("config", "offset", "status")}
        with Worker("moldau", self.folder / "distributed", self.broker.bootstrap, free_port(), "alone",
                    defaults) as worker:
            self.assertEqual(worker.ask("GET", "/connectors").json, [])

    def test_only_bad_records_are_skipped_and_each_is_reported(self):
        self.produce("mixed", '{"id":1}', '{"id":', '{"id":2,"name":"new"}')
        tolerant = {"auto.create": "true", "errors.tolerance": "all"}
        self.create("mixed", self.sqlite_sink("mixed", "mixed") | tolerant)
        self.until("the good records arrive",
                   lambda: self.sqlite_rows("mixed") == [{"id": 1, "name": None}, {"id": 2, "name": "new"}])
        self.wait_for_status("mixed", "has skipped 1 bad record")
        self.assertRegex(self.worker.log_text(), "skipped a bad record: .* offset 1 of partition 0 of topic mixed")

        (self.folder / "id.avsc").write_text('{"type":"record","name":"Id","fields":[{"name":"id","type":"int"}]}')
        self.tool("produce", "avro", "--value-schema", self.folder / "id.avsc", "--schema-registry", self.registry,
                  stdin='{"id":1}\n')
        self.create("avro", self.sqlite_sink("avro", "avro") | tolerant)
        self.wait_for_status("avro", "FAILED", "schema.registry.url")


if __name__ == "__main__":
    unittest.main()
