"""The S3 sink and source against MinIO: the guide's examples, kills of both ends, validation, Avro and Parquet."""

import base64
import gzip
import json
import os
import subprocess
import threading
import unittest
from collections import Counter
from typing import Any

from examples import ExampleTest
from testbed import install
from testbed.guide import example, fenced_blocks
from testbed.servers.minio import KMS_KEY, Minio, duckdb
from testbed.worker import call

BUCKET = "shop"
BYTES = "org.apache.kafka.connect.converters.ByteArrayConverter"
PARQUET = "io.confluent.connect.s3.format.parquet.ParquetFormat"
QUICK_RETRIES = {"s3.retry.backoff.ms": 20, "retry.backoff.ms": 100}
AVRO = "io.confluent.connect.s3.format.avro.AvroFormat"
# Prints a file's codec and records, and writes the records to a second file in small blocks.
COPY_AVRO = """
import fastavro, json, sys
reader = fastavro.reader(open(sys.argv[1], "rb"))
records = list(reader)
with open(sys.argv[2], "wb") as out:
    fastavro.writer(out, reader.writer_schema, records, codec=reader.codec, sync_interval=1000)
print(json.dumps([reader.codec, records], default=str))
"""


class S3(ExampleTest):
    def setUp(self) -> None:
        super().setUp()
        self.minio = Minio(self.folder / "minio")
        self.addCleanup(self.minio.kill)
        self.minio.start()
        self.minio.call("PUT", f"/{BUCKET}")
        self.sink = example("s3-sink.md", "orders-to-s3.properties") | self.minio.access | QUICK_RETRIES
        self.source = example("s3-source.md", "exports-from-s3.properties") | self.minio.access | QUICK_RETRIES
        self.restore = example("s3-source.md", "orders-from-s3.properties") | self.minio.access
        self.rest = f"http://127.0.0.1:{self.port}"

    def start(self, *connectors: dict[str, Any]) -> None:
        self.start_worker(*(self.write(f"{one['name']}.properties", one) for one in connectors))

    def produce(self, topic: str, values: list[Any], *words: object) -> None:
        self.tool(self.broker, "produce", topic, *words, stdin="".join(json.dumps(one) + "\n" for one in values))

    def consumed(self, topic: str) -> list[str]:
        return list(self.tool(self.broker, "consume", topic, "-e", "-f", "%s\\n").lines)

    def object_count(self, prefix: str = "topics/orders/") -> int:
        return len(self.minio.sizes(BUCKET, prefix))

    def stored(self, prefix: str = "topics/orders/") -> list[Any]:
        return [json.loads(line) for body in self.minio.objects(BUCKET, prefix).values() for line in body.splitlines()]

    def restart_minio(self) -> None:
        """Keeps it away until the worker has missed it."""
        log = self.worker.log
        before = log.stat().st_size
        self.minio.kill()
        self.until_there("the task reports the outage", lambda: any(
            words in log.read_bytes()[before:] for words in (b"will retry", b"will poll again")))
        self.minio.start()

    def test_the_guides_csv_source_feeds_its_sink_and_seconds_get_a_warning(self) -> None:
        (self.folder / "orders.csv").write_text(fenced_blocks("connect/files.md", "csv")[0])
        source = example("files.md", "orders-csv.properties") | {"files": self.folder / "orders.csv"}
        self.produce("visits", [{"timestamp": 1_767_225_600}])
        daily = {"name": "daily", "topics": "visits", "partitioner.class": "DailyPartitioner", "timezone": "UTC",
                 "timestamp.extractor": "RecordField"}
        self.tool(self.broker, "topic", "create", "orders")
        self.start(source, self.sink | {"flush.size": 2}, self.sink | daily)
        shown = [json.loads(line) for line in fenced_blocks("connect/files.md", "json")[0].splitlines()]
        self.until_there("the rows are stored", lambda: self.stored() == shown)
        self.until_there("the year is reported", lambda: "becomes a time in 1970" in self.worker_said())

    def test_the_guides_examples_write_a_topic_read_it_back_and_read_an_export(self) -> None:
        orders = [{"id": 1, "item": "tea"}, {"id": 2, "item": "käse\n"}]
        self.produce("orders", orders)
        for topic in ("orders-restored", "exports"):
            self.tool(self.broker, "topic", "create", topic)
        self.minio.call("PUT", f"/{BUCKET}/exports/May & June+1 ä%.csv.gz", body=gzip.compress(b"id;name\r\n1;Ada\r\n"))
        quick = {"s3.poll.interval.ms": 100}
        self.start(self.sink | {"rotate.interval.ms": 200}, self.restore | quick, self.source | quick)
        self.until_there("the orders are back", lambda: list(map(json.loads, self.consumed("orders-restored"))) == orders)
        self.assertIn("topics/orders/partition=0/orders+0+0000000000.json", self.minio.sizes(BUCKET, ""))
        self.until_there("the export is read", lambda: self.consumed("exports") == ['{"id":"1","name":"Ada"}'])

    def test_the_sink_writes_each_record_once_although_the_worker_and_minio_are_killed(self) -> None:
        self.tool(self.broker, "topic", "create", "orders", "-p", 3)
        sent: list[int] = []
        is_over = threading.Event()

        def keep_producing() -> None:
            while not is_over.wait(0.2):
                numbers = range(len(sent), len(sent) + 100)
                self.produce("orders", [{"id": one, "shop": f"a b/ü+{one % 2}"} for one in numbers], "-p", len(sent) % 3)
                sent.extend(numbers)

        load = threading.Thread(target=keep_producing)
        load.start()
        self.addCleanup(load.join)
        self.addCleanup(is_over.set)
        # The clock cuts these objects, so no two runs would cut them alike.
        sink = self.sink | {"tasks.max": 2, "flush.size": 150, "rotate.schedule.interval.ms": 700, "timezone": "UTC",
                            "partitioner.class": "FieldPartitioner", "partition.field.name": "shop"}
        for round_ in range(3):
            before = self.object_count()
            self.start(sink)
            self.until_there("more objects are written", lambda before=before: self.object_count() > before + 2)
            if round_ == 0:
                changed = call(self.rest, "PUT", f"/connectors/{sink['name']}/config",
                               {name: str(value) for name, value in (sink | {"tasks.max": 3}).items()})
                self.assertEqual(200, changed.status, changed.text)
                before = self.object_count()
                self.until_there("three tasks go on", lambda before=before: self.object_count() > before + 6)
            if round_ == 1:
                self.restart_minio()
                before = self.object_count()
                self.until_there("the same worker goes on", lambda before=before: self.object_count() > before)
            self.kill_worker()
        is_over.set()
        load.join()
        self.start(sink)
        self.until_there("all records are there", lambda: {one["id"] for one in self.stored()} >= set(sent))
        self.assertEqual(sent, sorted(one["id"] for one in self.stored()))
        self.assertEqual(len(sent), len(self.consumed("orders")))

    def test_the_source_reads_each_line_although_the_worker_and_minio_are_killed(self) -> None:
        self.tool(self.broker, "topic", "create", "exports")
        source = self.source | {"tasks.max": 2, "s3.poll.interval.ms": 100, "s3.list.max.keys": 3}
        expected: list[str] = []

        def add_objects() -> None:
            for _ in range(4):
                numbers = [str(one) for one in range(len(expected), len(expected) + 1000)]
                text = "".join(f"{one},x\n" for one in ["id", *numbers]).encode()
                # Later objects sort earlier.
                key = f"/{BUCKET}/exports/{999999 - len(expected)}.csv"
                self.minio.call("PUT", key, body=gzip.compress(text) if len(expected) % 2000 else text)
                expected.extend(numbers)

        def arrived() -> list[str]:
            return [json.loads(line)["id"] for line in self.consumed("exports")]

        add_objects()
        self.start(source)
        self.until_there("some lines are read", arrived)
        add_objects()
        self.restart_minio()
        self.until_there("all lines are read", lambda: len(arrived()) >= len(expected))
        self.assertEqual(Counter(expected), Counter(arrived()), "an outage alone repeats nothing")
        for _ in range(2):
            before = len(arrived())
            add_objects()
            self.until_there("more lines are read", lambda before=before: len(arrived()) > before)
            self.kill_worker()
            self.start(source)
        self.until_there("all lines are read", lambda: set(arrived()) == set(expected))

    def test_an_upload_of_a_killed_worker_is_aborted_and_the_object_is_whole_encrypted_and_tagged(self) -> None:
        lines = [f"{number:0100000}" for number in range(120)]
        key = "topics/orders/partition=0/orders+0+0000000000.bin"
        sink = self.sink | {"format.class": "ByteArrayFormat", "value.converter": BYTES, "flush.size": len(lines),
                            "rotate.interval.ms": -1, "s3.part.size": 5 << 20, "s3.send.digest": "true",
                            "s3.object.tagging": "true", "s3.ssea.name": "aws:kms", "s3.sse.kms.key.id": KMS_KEY}
        self.produce("orders", lines[:-1])
        self.start(sink)
        self.until_there("an upload is open", lambda: self.minio.open_uploads(BUCKET, key) == 1)
        self.kill_worker()
        self.produce("orders", lines[-1:])
        self.start(sink)
        self.until_there("the object is tagged",
                         lambda: b"<Value>120</Value>" in self.minio.send("GET", f"/{BUCKET}/{key}", {"tagging": ""})[1])
        self.assertTrue(self.stored() == lines)
        self.assertEqual("aws:kms", self.minio.send("HEAD", f"/{BUCKET}/{key}")[2]["x-amz-server-side-encryption"])
        self.assertEqual(0, self.minio.open_uploads(BUCKET, key))

    def test_validation_names_the_cause_and_a_task_notices_another_writer(self) -> None:
        self.produce("orders", [1])
        self.start(self.sink | {"flush.size": 1})
        self.until_there("the first record is there", lambda: self.stored() == [1])
        for key, text, cause in [("aws.access.key.id", "other", "doesn't know the access key"),
                                 ("aws.secret.access.key", "other", "secret key is wrong"),
                                 ("s3.bucket.name", "other", "other doesn't exist"),
                                 ("s3.region", "eu-west-1", "in the region us-east-1")]:
            for config in (self.sink, self.source):
                checked = call(self.rest, "PUT", f"/connector-plugins/{config['connector.class']}/config/validate",
                               {name: str(value) for name, value in (config | {key: text}).items()}).json
                values = [one["value"] for one in checked["configs"]]
                errors = {one["name"]: one["errors"] for one in values if one["errors"]}
                self.assertEqual([key], list(errors), errors)
                self.assertIn(cause, errors[key][0])

        commit = f"/{BUCKET}/topics/_moldau/{self.sink['name']}/orders/0"
        self.minio.call("PUT", commit, body=self.minio.call("GET", commit) + b" ")
        self.produce("orders", [2])
        self.until_there("the second record is there", lambda: self.stored() == [1, 2])
        self.assertIn("status 412", self.worker_said())

    def test_fastavro_reads_the_sinks_avro_and_the_source_reads_fastavros(self) -> None:
        install.ensure("serializers")
        schema = {"type": "struct", "name": "shop.Order", "fields": [
            {"field": "id", "type": "int64"}, {"field": "item", "type": "string", "optional": True},
            {"field": "day", "type": "int32", "name": "org.apache.kafka.connect.data.Date"},
            {"field": "price", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
             "parameters": {"scale": "2"}},
            {"field": "tags", "type": "array", "items": {"type": "double"}}]}
        rows = [{"id": number, "item": "käse" * 100 if number % 2 else None, "day": -1, "price": "BOI=", "tags": [0.1]}
                for number in range(400)]
        self.produce("orders", [{"schema": schema, "payload": one} for one in rows])
        self.tool(self.broker, "topic", "create", "exports")
        codecs = ["null", "deflate", "snappy"]
        sink = self.sink | {"format.class": AVRO, "flush.size": len(rows),
                            "rotate.interval.ms": -1}
        self.start(*(sink | {"name": codec, "topics.dir": codec, "avro.codec": codec} for codec in codecs),
                   self.source | {"format.class": AVRO, "topic.regex.list": "exports:.*", "s3.poll.interval.ms": 100})
        ours, theirs = self.folder / "ours.avro", self.folder / "theirs.avro"
        for codec in codecs:
            self.until_there("the object is there", lambda codec=codec: self.object_count(f"{codec}/orders/") == 1)
            ours.write_bytes(self.minio.call("GET", f"/{BUCKET}/{codec}/orders/partition=0/orders+0+0000000000.avro"))
            read = subprocess.run([install.PYTHON, "-c", COPY_AVRO, ours, theirs], check=True, stdout=subprocess.PIPE,
                                  env={**os.environ, "PYTHONPATH": str(install.SERIALIZERS)}).stdout
            self.assertEqual([codec, [one | {"day": "1969-12-31", "price": "12.50"} for one in rows]], json.loads(read))
            self.minio.call("PUT", f"/{BUCKET}/exports/{codec}.avro", body=theirs.read_bytes())
        self.until_there("fastavro's rows are read", lambda: len(self.consumed("exports")) >= len(codecs) * len(rows))
        self.assertEqual([one | {"price": 12.5} for one in rows] * len(codecs),
                         list(map(json.loads, self.consumed("exports"))))

    def test_the_sink_assumes_a_role_and_numbers_come_back_as_they_were_written(self) -> None:
        line = '{"price":1.50,"more":[1e3,-0,0.10000000000000001,0.00000012345678901234567890]}'
        self.tool(self.broker, "produce", "orders", stdin=line + "\n")
        self.tool(self.broker, "topic", "create", "orders-restored")
        # MinIO has an STS, which checks the signature.
        role = {"s3.credentials.provider.sts.role.arn": "arn:aws:iam::000000000000:role/sink",
                "s3.credentials.provider.sts.endpoint": self.minio.access["store.url"]}
        self.start(self.sink | role | {"flush.size": 1}, self.restore | {"s3.poll.interval.ms": 100})
        self.until_there("the order is back", lambda: self.consumed("orders-restored"))
        self.assertEqual([line], self.consumed("orders-restored"))

    def test_plain_json_becomes_parquet_with_columns_from_all_records(self) -> None:
        rows = [{"n": 12, "id": 1, "mixed": "7", "tags": [], "at": {}, "none": None},
                {"n": 11.5, "id": 2**53 + 1, "mixed": 7, "tags": ["ä"], "at": {"x": True}, "late": "a"},
                {"n": 1}, {"n": 2, "none": 2.5}]
        self.produce("orders", rows)
        self.start(self.sink | {"format.class": PARQUET, "flush.size": 2})
        self.until_there("both objects are written", lambda: self.object_count() == 2)
        for number, body in enumerate(self.minio.objects(BUCKET, "topics/orders/").values()):
            (self.folder / f"{number}.parquet").write_bytes(body)
        self.assertEqual([[12, 1, '"7"', [], {"x": None}, None],
                          [11.5, 2**53 + 1, "7", ["ä"], {"x": True}, "a"]],
                         duckdb(f"FROM '{self.folder}/0.parquet'"))
        # DuckDB takes a column's type from the first file.
        files = [f"{self.folder}/{number}.parquet" for number in (1, 0)]
        self.assertEqual([[26.5]], duckdb(f"SELECT sum(n) FROM read_parquet({files})"))
        self.assertEqual([[2.5]], duckdb(f'SELECT sum("none") FROM read_parquet({files}, union_by_name = true)'))

    def test_a_polled_numeric_without_a_scale_reaches_parquet_in_the_folder_of_its_date(self) -> None:
        fields = [{"field": "day", "type": "int32", "name": "org.apache.kafka.connect.data.Date"},
                  {"field": "kg", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
                   "parameters": {"scale": "127"}}]
        row = {"day": 1, "kg": base64.b64encode((15 * 10**126).to_bytes(54, "big")).decode()}
        self.produce("orders", [{"schema": {"type": "struct", "fields": fields}, "payload": row}])
        self.start(self.sink | {"format.class": PARQUET, "flush.size": 1, "value.converter": "AutoConverter",
                                "partitioner.class": "FieldPartitioner", "partition.field.name": "day"})
        self.until_there("the object is written", lambda: self.object_count() == 1)
        (body,) = self.minio.objects(BUCKET, "topics/orders/day=1970-01-02/").values()
        (self.folder / "day.parquet").write_bytes(body)
        self.assertEqual([["1.500000000000000000"]], duckdb(f"SELECT kg::TEXT FROM '{self.folder}/day.parquet'"))

    def test_captured_times_and_decimals_get_the_types_of_parquet_and_avro(self) -> None:
        install.ensure("serializers")
        fields = [{"field": "day", "type": "int32", "name": "io.debezium.time.Date"},
                  {"field": "local", "type": "int64", "name": "io.debezium.time.MicroTimestamp"},
                  {"field": "zoned", "type": "string", "name": "io.debezium.time.ZonedTimestamp", "optional": True},
                  {"field": "rate", "type": "struct", "name": "io.debezium.data.VariableScaleDecimal",
                   "fields": [{"field": "scale", "type": "int32"}, {"field": "value", "type": "bytes"}]}]
        row = {"day": 1, "local": 1, "zoned": "2024-03-01T00:30:00.000002+01:00", "rate": {"scale": 4, "value": "KlA="}}
        self.produce("orders", [{"schema": {"type": "struct", "fields": fields}, "payload": row}])
        sink = self.sink | {"flush.size": 1, "value.converter": "AutoConverter",
                            "partitioner.class": "DailyPartitioner", "timezone": "UTC",
                            "timestamp.extractor": "RecordField", "timestamp.field": "zoned"}
        kinds = {"parquet": PARQUET, "avro": AVRO}
        self.start(*(sink | {"name": name, "topics.dir": name, "format.class": kind} for name, kind in kinds.items()))
        for name in kinds:
            folder = f"{name}/orders/year=2024/month=02/day=29/"
            self.until_there(f"{folder} has an object", lambda folder=folder: self.object_count(folder) == 1)
            (body,) = self.minio.objects(BUCKET, folder).values()
            (self.folder / f"row.{name}").write_bytes(body)
        self.assertEqual([["TIMESTAMP WITH TIME ZONE", 1_709_249_400_000_002]],
                         duckdb(f"SELECT typeof(zoned), epoch_us(zoned) FROM '{self.folder}/row.parquet'"))
        read = subprocess.run([install.PYTHON, "-c", COPY_AVRO, self.folder / "row.avro", self.folder / "copy.avro"],
                              check=True, stdout=subprocess.PIPE,
                              env={**os.environ, "PYTHONPATH": str(install.SERIALIZERS)})
        self.assertEqual([{"day": "1970-01-02", "local": "1970-01-01 00:00:00.000001",
                           "zoned": "2024-02-29 23:30:00.000002+00:00", "rate": "1.083200000000000000"}],
                         json.loads(read.stdout)[1])

    def test_duckdb_and_the_source_read_the_sinks_parquet_and_the_source_reads_duckdbs(self) -> None:
        def field(name: str, kind: str, logical: str = "", **more: Any) -> dict[str, Any]:
            named = {"name": f"org.apache.kafka.connect.data.{logical}", "version": 1} if logical else {}
            return {"field": name, "type": kind, "optional": name != "id", **named, **more}

        fields = [field("id", "int64"), field("tiny", "int8"), field("paid", "boolean"), field("ratio", "double"),
                  field("item", "string"), field("raw", "bytes"), field("day", "int32", "Date"),
                  field("clock", "int32", "Time"), field("made", "int64", "Timestamp"),
                  field("price", "bytes", "Decimal", parameters={"scale": "2"}),
                  field("tags", "array", items={"type": "string", "optional": True}),
                  field("counts", "map", keys={"type": "string"}, values={"type": "int32", "optional": True}),
                  field("place", "struct", fields=[field("id", "int16"), field("city", "string")])]

        def decimal(unscaled: int) -> str:
            return base64.b64encode(unscaled.to_bytes(unscaled.bit_length() // 8 + 1, "big", signed=True)).decode()

        full = {"id": 2**63 - 1, "tiny": -128, "paid": True, "ratio": 0.1, "item": "käse", "raw": "AP8=", "day": -1,
                "clock": 86_399_999, "made": 1_700_000_000_123, "price": decimal(1 - 10**38), "tags": ["a", None],
                "counts": {"a": 1, "b": None}, "place": {"id": 7, "city": None}}
        empty = dict.fromkeys(full)
        rows = [full, *(empty | {"id": number} for number in range(1499))]
        too_large = empty | {"id": -1, "price": decimal(10**38)}
        schema = {"type": "struct", "fields": fields}
        self.produce("orders", [{"schema": schema, "payload": one} for one in [too_large, *rows]])
        for topic in ("orders-restored", "exports"):
            self.tool(self.broker, "topic", "create", topic)
        foreign = self.folder / "foreign.parquet"
        duckdb(f"COPY (SELECT 18446744073709551615::UBIGINT AS big, TIMESTAMP '2024-01-01 00:00:00.000001' AS fine, "
               f"[{{'a': 1}}] AS list) TO '{foreign}'")
        self.minio.call("PUT", f"/{BUCKET}/exports/foreign.csv", body=foreign.read_bytes())
        reading = {"format.class": PARQUET, "s3.poll.interval.ms": 100}
        self.start(self.sink | {"format.class": PARQUET, "flush.size": len(rows),
                                "rotate.interval.ms": -1, "errors.tolerance": "all", "errors.log.enable": "true"},
                   self.restore | reading | {"value.converter.decimal.format": "BASE64"}, self.source | reading)

        self.until_there("the rows are back", lambda: len(self.consumed("orders-restored")) >= len(rows))
        self.assertEqual(rows, list(map(json.loads, self.consumed("orders-restored"))))
        self.assertIn("too many digits", self.worker.log.read_text())
        self.until_there("DuckDB's row is read", lambda: self.consumed("exports"))
        self.assertEqual([{"big": 2**64 - 1, "fine": 1_704_067_200_000_001, "list": [{"a": 1}]}],
                         list(map(json.loads, self.consumed("exports"))))

        written = self.folder / "written.parquet"
        key = "topics/orders/partition=0/orders+0+0000000001.snappy.parquet"
        written.write_bytes(self.minio.call("GET", f"/{BUCKET}/{key}"))
        self.assertEqual([[len(rows), len(rows), 1]],
                         duckdb(f"SELECT count(*), count(DISTINCT id), count(place) FROM '{written}'"))
        self.assertEqual(
            [[2**63 - 1, -128, True, 0.1, "käse", "00FF", "1969-12-31", "23:59:59.999", 1_700_000_000_123,
              f"-{'9' * 36}.99", ["a", None], {"a": 1, "b": None}, {"id": 7, "city": None}]],
            duckdb("SELECT id, tiny, paid, ratio, item, hex(raw), day::TEXT, clock::TIME::TEXT, epoch_ms(made), "
                   f"price::TEXT, tags, counts, place FROM '{written}' WHERE paid"))


if __name__ == "__main__":
    unittest.main()
