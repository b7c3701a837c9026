"""The Iceberg sink against Iceberg's own REST catalog. Iceberg's Java reader and DuckDB judge the tables."""

import base64
import json
import os
import re
import shutil
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

from examples import ExampleTest
from testbed.guide import example
from testbed.servers.databases import PASSWORD, Postgres
from testbed.servers.iceberg import BUCKET, Catalog, duckdb
from testbed.servers.minio import Minio
from testbed.tool import run

CREDENTIAL = "moldau:s&e=cret 100%"
QUICK = {"iceberg.control.commit.interval-ms": 200, "retry.backoff.ms": 100, "consumer.override.session.timeout.ms": 6000}

TABLES = """
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL, born date, story text NOT NULL,
  note text DEFAULT 'none');
ALTER TABLE customers ALTER story SET STORAGE EXTERNAL;
ALTER TABLE customers REPLICA IDENTITY FULL;
CREATE TABLE orders (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), customer int NOT NULL, total numeric(10,2),
  rate numeric, placed timestamptz NOT NULL, due timestamp, tags text[], photo bytea);
"""
ROUND = """
INSERT INTO customers (name, born, story) SELECT 'Žofie ' || i, date '1950-01-01' + i * 99,
  repeat('long ', 10 + i % 10 / 9 * 600) FROM generate_series(1, 60) i;
INSERT INTO orders (customer, total, rate, placed, due, tags, photo)
  SELECT i, i / -8.0, i * 0.001, now() - i * interval '1 day', localtimestamp, array['a', i::text], int4send(i)
  FROM generate_series(1, 60) i;
UPDATE customers SET name = name || '!', note = NULL WHERE id % 3 = 0;
UPDATE customers SET id = -id WHERE id > 0 AND id % 20 = 19;
UPDATE orders SET placed = placed - interval '40 days', total = NULL WHERE customer % 7 = {number};
DELETE FROM customers WHERE id % 11 = {number};
DELETE FROM orders WHERE customer % 9 = {number};
"""
# Both engines make the same text of a row.
CUSTOMERS = "SELECT concat_ws('|', id, name, born, md5(story), note, email) FROM {table}"
ORDERS = ("SELECT concat_ws('|', id, customer, total, rate::numeric(9,3), {placed}, {due}, array_to_string(tags, ','), "
          "md5(photo)) FROM {table}")


class IcebergTest(ExampleTest):
    catalog: Catalog

    def start(self, *connectors: dict[str, Any]) -> None:
        self.start_worker(*(self.write(f"{one['name']}.properties", one) for one in connectors))

    def until_there(self, what: str, holds: Callable[[], object]) -> None:
        def holds_without_failure() -> object:
            self.assertIsNone(re.search(r"error connect: .* failed: .*", self.worker.log_text()), self.worker_said())
            return holds()

        super().until_there(what, holds_without_failure)

    def sink(self, topic: str, table: str, **more: Any) -> dict[str, Any]:
        config = example("iceberg.md", "events-to-iceberg.properties")
        config = {key: text for key, text in config.items() if not key.startswith("iceberg.catalog.")}
        return config | self.catalog.access | QUICK | {"name": topic, "topics": topic, "iceberg.tables": table} | more

    def produce(self, topic: str, values: list[Any], *words: object) -> None:
        self.tool(self.broker, "produce", topic, *words, stdin="".join(json.dumps(one) + "\n" for one in values))

    def ids(self, table: str, **how: str) -> list[int]:
        return sorted(one["id"] for one in self.catalog.rows(table, **how))


class InS3(IcebergTest):
    def setUp(self) -> None:
        super().setUp()
        self.minio = Minio(self.folder / "minio")
        self.catalog = Catalog(self.folder / "catalog", self.minio, CREDENTIAL)
        for server in (self.catalog, self.minio):
            self.addCleanup(server.kill)
            server.start()
        self.minio.call("PUT", f"/{BUCKET}")

    def test_the_guide_copies_postgres_exactly_although_each_part_is_killed(self) -> None:
        database = Postgres()
        self.addCleanup(database.remove)
        database.run("CREATE DATABASE shop;")
        database.run(TABLES + ROUND.format(number=0), "shop")
        self.tool(self.broker, "topic", "create", "shop.public.customers", "shop.public.orders", "-p", 2)
        source = example("postgres-to-iceberg.md", "lake-source.properties") | {
            "database.hostname": "127.0.0.1", "database.port": database.port, "database.password": PASSWORD,
            "retriable.restart.connector.wait.ms": 200}
        sink = example("postgres-to-iceberg.md", "lake-sink.properties") | self.catalog.access | QUICK | {"tasks.max": 2}

        def is_copied() -> bool:
            names = database.run("SELECT id || name FROM customers", "shop").splitlines()
            orders = database.run("SELECT id::text || (total IS NULL) FROM orders", "shop").splitlines()
            copied = [f"{one['id']}{one['name']}" for one in self.catalog.rows("shop.customers")]
            copied += [one["id"] + json.dumps(one["total"] is None) for one in self.catalog.rows("shop.orders")]
            return sorted(copied) == sorted(names + orders)

        self.start(source, sink)
        self.until_there("the snapshot is copied", is_copied)
        for number, part in enumerate((self.worker, self.catalog, self.minio, self.broker, database), 1):
            if part is self.minio:
                database.run("ALTER TABLE customers ADD email text;"
                             "UPDATE customers SET email = 'a@b' WHERE id % 4 = 0;", "shop")
            said = len(self.worker.log_text())
            database.run(ROUND.format(number=number), "shop")
            part.kill()
            if part is not database:
                database.run(f"UPDATE customers SET name = name || '{number}' WHERE id % 5 = 0;", "shop")
            if part in (self.catalog, self.minio):
                self.until_there("the task reports the outage", lambda said=said: any(
                    words in self.worker.log_text()[said:] for words in ("will retry", " again")))
            if part is self.worker:
                self.start(source, sink)
            else:
                part.start()
            if part is database:
                database.run("DELETE FROM customers WHERE id % 13 = 0;", "shop")
            self.until_there(f"the tables are equal after kill {number}", is_copied)

        for table, query, in_postgres, in_duckdb in (
                ("customers", CUSTOMERS, {}, {}),
                ("orders", ORDERS, {name: f"(extract(epoch FROM {name}) * 1e6)::bigint" for name in ("placed", "due")},
                 {name: f"epoch_us({name})" for name in ("placed", "due")})):
            expected = sorted(database.run(query.format(table=table, **in_postgres), "shop").splitlines())
            self.assertGreater(len(expected), 150)
            found = self.catalog.query(f"shop.{table}", query.format(table="t", **in_duckdb))
            self.assertEqual(expected, sorted(row for row, in found))


def field(number: int, name: str, type_: Any, required: bool = False) -> dict[str, Any]:
    return {"id": number, "name": name, "type": type_, "required": required}


def b64(text: str) -> str:
    return base64.b64encode(bytes.fromhex(text)).decode()


UUIDS = ["f79c3e09-677c-4bbd-a479-3f349cb785e7", "079c3e09-677c-4bbd-a479-3f349cb785e7"]
# A column's type, its partition transforms, and two values as Iceberg's reader prints them.
COLUMNS: dict[str, tuple[str, list[str], list[Any]]] = {
    "flag": ("boolean", ["identity"], [True, False]),
    "small": ("int", ["bucket[7]", "truncate[10]"], [-2147483640, 34]),
    "large": ("long", ["identity", "bucket[1000]", "truncate[1000]"], [9223372036854775807, -1]),
    "single": ("float", [], [0.1, -1.5]),
    "real": ("double", ["identity"], [1e300, -0.25]),
    "cents": ("decimal(9, 2)", ["bucket[16]", "truncate[50]"], ["14.20", "-0.01"]),
    "micros": ("decimal(18, 6)", ["identity"], ["-999999999999.999999", "1.280000"]),
    "huge": ("decimal(38, 10)", ["bucket[9]"], ["-" + "9" * 28 + "." + "9" * 10, "0.0000000128"]),
    "born": ("date", ["year", "bucket[5]"], ["1969-12-31", "2024-02-29"]),
    "paid": ("date", ["month"], ["1968-01-31", "2024-12-01"]),
    "opens": ("time", ["identity", "bucket[5]"], ["23:59:59.999999", "00:00:01"]),
    "local": ("timestamp", ["hour", "identity"], ["1969-12-31T23:59:59.999999", "2017-11-16T22:31:08"]),
    "instant": ("timestamptz", ["day", "bucket[11]"], ["1969-12-31T23:59:59.999999Z", "2017-11-16T22:31:08Z"]),
    "a text-ü": ("string", ["truncate[3]", "bucket[100]"], ["ä😀€" + "ÿ" * 30, "iceberg, a table format" + "\x7f"]),
    "key": ("uuid", ["bucket[8]"], UUIDS),
    "blob": ("binary", ["truncate[2]", "bucket[8]"], ["00" + "ff" * 20, "ff" * 20]),
    "code": ("fixed[3]", ["bucket[4]", "void"], ["ff0001", "000102"])}
NESTED = {"type": "list", "element-id": 101, "element-required": False, "element": {"type": "struct", "fields": [
    field(102, "n", "long", True),
    field(103, "m", {"type": "map", "key-id": 104, "key": "string", "value-id": 105, "value-required": False,
                     "value": {"type": "list", "element-id": 106, "element-required": True, "element": "int"}})]}}
NESTED_VALUES = [[{"n": 1, "m": {"a": [1, 2], "b": [], "c": None}}, None, {"n": 2, "m": {}}, {"n": 3, "m": None}], []]


class InFolder(IcebergTest):
    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(tempfile.mkdtemp(prefix="moldau-iceberg-"))
        cls.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
        cls.catalog = Catalog(folder, credential=CREDENTIAL)
        cls.addClassCleanup(cls.catalog.kill)
        cls.catalog.start()

    def test_every_type_and_transform_reads_back_and_no_filter_misses_a_row(self) -> None:
        fields = [field(number, name, one[0]) for number, (name, one) in enumerate(COLUMNS.items(), 1)]
        parts = [(number, transform) for number, one in enumerate(COLUMNS.values(), 1) for transform in one[1]]
        spec = [{"source-id": source, "field-id": 1000 + number, "name": f"{number} p", "transform": transform}
                for number, (source, transform) in enumerate(parts)]
        schema = {"type": "struct", "fields": [*fields, field(99, "id", "int", True), field(100, "nested", NESTED)]}
        self.catalog.rest("POST", "namespaces", {"namespace": ["types"]})
        for name, own in (("flat", []), ("split", spec)):
            self.catalog.rest("POST", "namespaces/types/tables",
                              {"name": name, "schema": schema, "partition-spec": {"spec-id": 0, "fields": own}})
        rows = [{"id": i, "nested": NESTED_VALUES[i]} | {name: one[2][i] for name, one in COLUMNS.items()} for i in (0, 1)]
        sent = [row | {name: b64(row[name]) for name in ("blob", "code")} for row in rows]
        self.produce("types", [*sent, {"id": 2}])
        rows.append(dict.fromkeys(rows[0]) | {"id": 2})
        self.start(self.sink("types", "types.flat,types.split"))
        for table in ("types.flat", "types.split"):
            self.until_there(f"{table} has its rows", lambda table=table: len(self.ids(table)) == 3)
            self.assertEqual(rows, sorted(self.catalog.rows(table), key=lambda one: one["id"]))
            for name in COLUMNS:
                for row in rows:
                    literal = row[name].replace("Z", "+00:00") if name == "instant" and row[name] else row[name]
                    test = {"type": "is-null"} if literal is None else {"type": "eq", "value": literal}
                    # Iceberg's reader can't compare these with a literal, whoever wrote them.
                    if name not in ("code", "key") or literal is None:
                        self.assertEqual([row["id"]], self.ids(table, filter=json.dumps(test | {"term": name})), name)
            # DuckDB 2.0 reads past a 32-bit decimal literal when it applies a truncate transform to it.
            cents = "cents = 14.2" if table == "types.flat" else "cents::text = '14.20'"
            self.assertEqual([[rows[0]["huge"], UUIDS[0], rows[0]["a text-ü"], NESTED_VALUES[0]]], self.catalog.query(
                table, f"""SELECT huge::text, key, "a text-ü", nested FROM t WHERE born < '1970-01-01' AND {cents}"""))

    def test_merged_manifests_keep_their_rows_deletes_and_bounds(self) -> None:
        self.produce("merged", [{"id": one % 25, "n": one} for one in range(40)])
        self.start(self.sink("merged", "web.merged", **{
            "iceberg.control.commit.interval-ms": 0, "consumer.override.max.poll.records": 1,
            "iceberg.tables.upsert-mode-enabled": "true", "iceberg.tables.default-id-columns": "id",
            "iceberg.tables.default-partition-by": "truncate(n, 2)"}))
        self.until_there("the last row arrives", lambda: self.ids("web.merged", filter=json.dumps(
            {"type": "eq", "term": "n", "value": 39})))
        self.assertEqual(list(range(15, 40)), sorted(one["n"] for one in self.catalog.rows("web.merged")))
        for number in (15, 20, 29):
            wanted = json.dumps({"type": "eq", "term": "n", "value": number})
            self.assertEqual([number % 25], self.ids("web.merged", filter=wanted))
        self.assertEqual([[25, sum(range(15, 40))]], self.catalog.query("web.merged", "SELECT count(*), sum(n) FROM t"))
        metadata = self.catalog.load("web.merged")["metadata"]
        self.assertEqual(40, len(metadata["snapshots"]))
        location = self.catalog.load("web.merged")["metadata-location"]
        (count,), = duckdb(f"SELECT count(DISTINCT manifest_path) FROM iceberg_metadata('{location}')")
        self.assertLessEqual(count, 26)
        self.catalog.act("maintain", table="web.merged")
        self.assertEqual(list(range(25)), self.ids("web.merged"))

    def test_each_record_is_appended_once_through_kills_failed_commits_and_expired_snapshots(self) -> None:
        self.tool(self.broker, "topic", "create", "events", "-p", 3)
        sink = self.sink("events", "web.events", **{"tasks.max": 3})
        sent: list[int] = []

        def send(count: int = 200) -> None:
            for partition in range(3):
                numbers = range(len(sent), len(sent) + count)
                self.produce("events", [{"id": one, f"new{len(sent) // 1500}": "x"} for one in numbers], "-p", partition)
                sent.extend(numbers)

        def await_rows(what: str) -> None:
            self.until_there(what, lambda: len(self.ids("web.events")) >= len(sent))
            self.assertEqual(sent, self.ids("web.events"))

        send()
        self.start(sink)
        await_rows("the first records arrive")
        self.catalog.act("revoke")
        self.catalog.act("faults", add="lose-response,503,409,lose-response,500,502,504,lose-response")
        send()
        await_rows("the commits pass their faults")
        for number in range(2):
            self.catalog.act("faults", add="lose-response,lose-response")
            send()
            self.until_there("a commit's response is lost", lambda: self.catalog.act("faults") < 2)
            self.kill_worker()
            self.catalog.act("maintain", table="web.events")
            send()
            # A new group reads from the beginning, so only the table knows the progress.
            self.start(sink | {"consumer.override.group.id": f"group-{number}"})
            await_rows("the next worker catches up")
        self.assertEqual([[len(sent), sum(sent)]], self.catalog.query("web.events", "SELECT count(*), sum(id) FROM t"))

    def test_a_recreated_topic_is_written_from_its_start_to_the_routed_table_and_branch(self) -> None:
        self.produce("routed", [{"id": one, "to": "Deep.Down.A" if one % 2 else "deep.b"} for one in range(6)])
        self.start(self.sink("routed", "", **{"iceberg.tables.dynamic-enabled": "true", "iceberg.tables.route-field": "to",
                                              "iceberg.table.deep.b.commit-branch": "audit"}))

        def stored() -> list[list[int]]:
            return [self.ids("deep.down.a"), self.ids("deep.b", branch="audit"), self.ids("deep.b")]

        self.until_there("both tables are written", lambda: stored() == [[1, 3, 5], [0, 2, 4], []])
        self.tool(self.broker, "topic", "delete", "routed")
        self.produce("routed", [{"id": 7, "to": "deep.down.a"}, {"id": 8, "to": "deep.b"}])
        self.until_there("the new topic is written", lambda: stored() == [[1, 3, 5, 7], [0, 2, 4, 8], []])

    def test_memory_stays_far_below_the_size_of_the_data(self) -> None:
        count, noise = 30_000, base64.b64encode(os.urandom(40_000)).decode()
        self.produce("wide", [{"id": one, "text": noise[one:one + 10_000]} for one in range(count)])
        # The address sanitizer would keep freed memory.
        options = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=1"
        self.enterContext(mock.patch.dict(os.environ, ASAN_OPTIONS=options))
        self.start()
        self.worker.wait_until_ready()
        idle_mb = self.worker.memory_mb("VmHWM")
        sink = self.sink("wide", "memory.wide", **{
            "iceberg.buffer.bytes": 8 << 20, "iceberg.control.commit.interval-ms": 3000,
            "iceberg.tables.default-partition-by": "bucket(id, 4)", "consumer.override.max.poll.records": 200})
        self.worker.create(sink["name"], {key: str(text) for key, text in sink.items()})

        def stored() -> int:
            if not self.catalog.rows("memory.wide", filter=json.dumps({"type": "eq", "term": "id", "value": count - 1})):
                return 0
            snapshots = self.catalog.load("memory.wide")["metadata"]["snapshots"]
            return max(int(one["summary"]["total-records"]) for one in snapshots)

        self.until_there("300 MB are written", lambda: stored() == count)
        self.assertLess(self.worker.memory_mb("VmHWM") - idle_mb, 130)

    def test_check_names_a_wrong_credential_and_accepts_a_token(self) -> None:
        def check(**more: str) -> Any:
            return run("connect", "check", "-n", 0, self.write("check.properties", self.sink("a", "a.b", **more)))

        refused = check(**{"iceberg.catalog.credential": "moldau:hush-hush"})
        self.assertEqual(1, refused.code)
        self.assertIn("Check iceberg.catalog.credential", refused.err)
        self.assertNotIn("hush-hush", refused.err)
        accepted = check(**{"iceberg.catalog.credential": "", "iceberg.catalog.token": self.catalog.act("token"),
                            "iceberg.table.a.b.id-columns": "id", "iceberg.catalog.header.X-Realm": "a"})
        self.assertEqual(0, accepted.code, accepted.err)
        self.assertNotIn("ignored", accepted.err)


if __name__ == "__main__":
    unittest.main()
