"""With default settings, a sink's target equals the source's table in values and types.

Each seed generates a table and its changes, and picks a source, a format, a transform, the partitions and a sink. The
reference is the generated values, and the meanings of their columns. MOLDAU_SEEDS=100-199 runs other seeds.
"""

import os
import random
import re
import unittest
from decimal import Decimal

from column_types import Column
from copy_sources import SOURCES, MongoSource
from copy_targets import LIGHT_TARGETS, ClickHouse, ClickHouseText, Iceberg, Parquet, Postgres, Search
from pipelines import PLAIN_JSON, PipelineTest, transform
from testbed.servers import clickhouse, iceberg, minio, mongodb, opensearch
from testbed.waiting import poll

# PostgreSQL has a slot for each.
SEEDS_AT_ONCE = 18
REGISTRY_CONVERTERS = {"avro": "AvroConverter", "protobuf": "ProtobufConverter", "json_schema": "JsonSchemaConverter"}
JSON_FORMATS = ["default", "plain_json"]
FORMATS = [*JSON_FORMATS, *REGISTRY_CONVERTERS]
# The target's type for these holds the same values under another name.
RENAMED_IN_POSTGRES = {"money": "numeric", "bit": "varbit"}


class Scenario:
    def __init__(self, test, seed, targets):
        self.random = random.Random(seed)
        self.name = f"t{seed}"
        # Any 45 seeds in a row have each pair of a source and a light target.
        self.target = targets[seed % len(targets)](test, self.name)
        sources = [one for one in SOURCES if self.target.takes_documents or not issubclass(one, MongoSource)]
        self.source = sources[seed % len(sources)](test, self.name)
        self.format = self.random.choice(JSON_FORMATS if self.source.infers_schemas else FORMATS)
        self.partitions = self.random.choice([1, 3])
        types = [*self.source.types, *(self.target.more_document_types if isinstance(self.source, MongoSource) else ())]
        types = self.random.sample(types, len(types))
        self.all_columns = {f"c{i}": column for i, column in enumerate(types)}
        self.transform = self.random.choice([
            {}, transform("Cast$Value", spec="version:int64"), transform("ReplaceField$Value", renames="version:renamed"),
            transform("Sql", query="SELECT * REPLACE (coalesce(c0, c0) AS c0, version + 0 AS version) FROM record")])
        # This sink applies change events itself, and a transform that gets the event instead of the row must show.
        if isinstance(self.target, Iceberg) and not self.transform:
            self.transform = transform("ReplaceField$Value", renames="version:renamed")
        self.is_renamed = "transforms.t.renames" in self.transform
        if self.is_renamed and isinstance(self.target, ClickHouse):
            # Its table has fixed columns.
            self.transform, self.is_renamed = transform("ReplaceField$Value", renames="version:version"), False
        self.rows, self.row_count, self.version = {}, 0, 0
        self.source.create(dict(list(self.all_columns.items())[:-2 * self.target.added_columns]))
        for name, column in self.source.columns.items():
            self.target.add_column(name, column)

    def __str__(self):
        return (f"{self.name}: {type(self.source).__name__}, {self.format}, {self.transform.get('transforms.t.type')}, "
                f"{self.partitions} partitions, {type(self.target).__name__}")

    def change(self):
        self.version += 1
        cells = {name: self.random.choice([*filter(self.target.holds, column.values), None])
                 for name, column in self.source.columns.items()}
        action = self.random.choice(["insert", "insert", "update", "update", "delete"]) if self.rows else "insert"
        key = self.random.choice(list(self.rows)) if self.rows else None
        if action == "delete" and self.source.sees_deletions and len(self.rows) > 1:
            del self.rows[key]
            self.source.delete(key)
            return
        if action != "update":
            self.row_count += 1
            key = self.source.row_key(self.row_count)
        self.rows[key] = cells | {"version": self.version}
        self.source.write(key, self.version, cells, action != "update")

    def changes(self, count):
        for _ in range(count):
            self.change()
        self.source.commit()

    def add_column(self):
        for name, column in list(self.all_columns.items())[len(self.source.columns):][:self.target.added_columns]:
            self.target.add_column(name, column)
            self.source.add_column(name, column)

    def copied_name(self, name):
        return "renamed" if self.is_renamed and name == "version" else name

    def differences(self):
        """In a file, a row's last version counts."""
        copied = {}
        for row in self.target.cells():
            key = str(row.get("id", row.get("_id"))[1])
            copied[key] = row
            if row.get("__deleted", (None, False))[1]:
                del copied[key]
        if sorted(copied) != sorted(map(str, self.rows)):
            return [f"the keys are {sorted(copied)}, not {list(self.rows)}"]
        out = set()
        for key, row in self.rows.items():
            for name, column in (self.source.columns | {"version": Column("bigint", "number", [])}).items():
                kind, raw = copied[str(key)].get(self.copied_name(name), (None, None))
                got = self.target.parse(column.meaning, kind if name != "version" else None, raw)
                wanted = self.target.expected(row.get(name))
                if got != (Decimal(str(wanted)) if column.meaning == "number" and wanted is not None else wanted):
                    out.add(f"{name} {column.declared}: {got!r} instead of {wanted!r}")
        return sorted(out)


class WholeCopy(PipelineTest):
    targets = LIGHT_TARGETS
    seeds = "0-17"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_mariadb()
        cls.mongodb = mongodb.MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.mongodb.remove)
        cls.mongodb.start().initiate()

    def start(self, one):
        one.changes(6)
        source = one.source.settings()
        sink = one.target.settings(one.source.topic) | one.transform
        self.tool("topic", "create", one.source.topic, "--partitions", one.partitions)
        for part in ("key", "value"):
            if one.format in REGISTRY_CONVERTERS:
                registry = {f"{part}.converter.schema.registry.url": self.registry}
                source |= registry | {f"{part}.converter": REGISTRY_CONVERTERS[one.format]}
                sink |= registry
            elif one.format == "plain_json":
                plain = {key.replace("value", part): text for key, text in PLAIN_JSON.items()}
                source |= plain
                # Tutorials name the converter on both sides.
                sink |= plain if one.partitions == 1 else {}
        self.create(f"{one.name}-source", source)
        self.create(f"{one.name}-sink", sink)

    def compare(self, one):
        def observe():
            return f"{self.status(f'{one.name}-source')}\n{self.status(f'{one.name}-sink')}", one.differences()

        status, differences = poll(observe, lambda seen: "FAILED" in seen[0] or not seen[1], 60)
        self.assertNotIn("FAILED", status)
        self.assertEqual(differences, [])
        self.assertEqual([note for note in re.findall("Note: (.*)", status) if not note.startswith(one.target.notes)], [])
        if one.source.is_postgres and isinstance(one.target, Postgres):
            types = {one.copied_name(name): RENAMED_IN_POSTGRES.get(kind, kind)
                     for name, kind in self.postgres_types(one.name, "shop").items()}
            self.assertEqual(self.postgres_types(one.name), types)

    def test_the_target_equals_the_source(self):
        self.maxDiff = None
        first_seed, last_seed = map(int, (os.environ.get("MOLDAU_SEEDS") or self.seeds).split("-"))
        for first in range(first_seed, last_seed + 1, SEEDS_AT_ONCE):
            scenarios = [Scenario(self, seed, self.targets) for seed in range(first, last_seed + 1)[:SEEDS_AT_ONCE]]
            for one in scenarios:
                self.start(one)
            running = []
            for one in scenarios:
                with self.subTest(f"the first rows of {one}"):
                    self.compare(one)
                    one.changes(10)
                    for _ in range(2):
                        one.add_column()
                        one.changes(10)
                    running.append(one)
            for one in running:
                with self.subTest(f"the changes of {one}"):
                    self.compare(one)
            self.doCleanups()
            self.until("the slots are free", lambda: self.postgres.try_run(
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots", "shop").returncode == 0)


class EveryPair(WholeCopy):
    seeds = "18-107"


class ToLakes(WholeCopy):
    # Each has a seed for each of its sources.
    targets = [Parquet] * 6 + [Iceberg] * 9
    seeds = "0-29"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.minio = cls.enterClassContext(minio.Minio(cls.folder / "minio"))
        cls.minio.call("PUT", "/lake")
        cls.iceberg = cls.enterClassContext(iceberg.Catalog(cls.folder / "catalog"))


class ToClickHouse(WholeCopy):
    # Each has a seed for each source.
    targets = [ClickHouse, ClickHouseText]
    seeds = "0-17"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.clickhouse = clickhouse.ClickHouse(cls.folder)
        cls.addClassCleanup(cls.clickhouse.kill)


class ToSearch(WholeCopy):
    targets = [Search]
    seeds = "0-8"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.search = opensearch.OpenSearch(cls.folder)
        cls.addClassCleanup(cls.search.kill)
        cls.search.start()


if __name__ == "__main__":
    unittest.main()
