"""With the edition, and nothing else about formats, a sink's target equals the source's table in values and types.

Each seed generates a table and its changes, and picks a source, a format, a transform, the partitions and a sink.
PostgreSQL's own table is the reference. MOLDAU_SEEDS=100-199 runs other seeds.
"""

import base64
import datetime
import os
import random
import unittest
from decimal import Decimal

from pipelines import EDITION, PLAIN_JSON, UPSERTS, PipelineTest, transform
from testbed.waiting import poll

FIRST_SEED, LAST_SEED = map(int, (os.environ.get("MOLDAU_SEEDS") or "0-14").split("-"))
# PostgreSQL has a slot for each.
SEEDS_AT_ONCE = 15

VALUES = {
    "smallint": ["0", "-32768", "7"],
    "integer": ["0", "2147483647", "-5"],
    "bigint": ["0", "9223372036854775807", "-9007199254740993"],
    "boolean": ["true", "false"],
    "text": ["''", "'007'", "'Müller, \"Ada\"'", "'2024-02-29'", "'null'"],
    "numeric(12,2)": ["12", "2.50", "-1234567890.12"],
    "numeric": ["3", "0.000001", "-12345.678"],
    "double precision": ["1.5", "4", "-1.8125729002121273", "1e-300"],
    "date": ["'2024-02-29'", "'1969-12-31'", "'9999-12-31'"],
    "time": ["'00:00'", "'23:59:59.999999'"],
    "timestamp": ["'2001-09-09 01:46:40'", "'2024-02-29 23:30:15.123456'", "'1969-12-31 23:59:59.5'"],
    "timestamptz": ["'2001-09-09 01:46:40+00'", "'2024-03-31 02:30:15.000001+05:30'"],
    "bytea": ["''", "'\\x00ff10'"],
}
REGISTRY_CONVERTERS = {"avro": "AvroConverter", "protobuf": "ProtobufConverter", "json_schema": "JsonSchemaConverter"}
FORMATS = ["default", "plain_json", *REGISTRY_CONVERTERS]
SINKS = ["postgres", "sqlite", "file"]


def meaning(kind, value):
    """A value of any target as Python's. It must have the type that its target has for that kind."""
    if value is None:
        return None
    if kind in ("date", "timestamp", "timestamptz"):
        time = datetime.datetime.fromisoformat(value)
        return time if time.tzinfo else time.replace(tzinfo=datetime.UTC)
    if kind == "time":
        return datetime.time.fromisoformat(value)
    if kind == "bytea":
        if isinstance(value, bytes):
            return value
        return bytes.fromhex(value[2:]) if value.startswith("\\x") else base64.b64decode(value)
    if kind == "text" or isinstance(value, str):
        return value
    return float(value) if kind == "double precision" else Decimal(str(int(value) if kind == "boolean" else value))


class Scenario:
    def __init__(self, seed):
        self.random = random.Random(seed)
        self.table = f"t{seed}"
        # Any 15 seeds in a row have each pair of a format and a sink.
        self.format, self.sink = FORMATS[seed % len(FORMATS)], SINKS[seed % len(SINKS)]
        self.captures = self.random.random() < 0.6
        self.partitions = self.random.choice([1, 3])
        # Plain JSON can't tell bytes from text.
        kinds = [kind for kind in VALUES if kind != "bytea" or self.format != "plain_json"]
        self.all_columns = {f"c{i}": kind for i, kind in enumerate(self.random.sample(kinds, 10))}
        self.columns = dict(list(self.all_columns.items())[:8])
        self.transform = self.random.choice([
            {}, transform("Cast$Value", spec="version:int64"), transform("ReplaceField$Value", renames="absent:other"),
            transform("Sql", query="SELECT * REPLACE (coalesce(c0, c0) AS c0, version + 0 AS version) FROM record")])
        self.ids, self.last_id, self.version = [], 0, 0

    def __str__(self):
        return (f"{self.table}: {'capture' if self.captures else 'polling'}, {self.format}, {self.transform}, "
                f"{self.partitions} partitions, {self.sink}, {self.all_columns}")

    def definition(self, columns):
        """A default must never replace a null."""
        parts = [f"{name} {kind}" + (f" DEFAULT {VALUES[kind][0]}" if name in ("c1", "c2") else "")
                 for name, kind in columns.items()]
        return f"CREATE TABLE {self.table} (id integer PRIMARY KEY, version bigint NOT NULL, {', '.join(parts)});"

    def change(self):
        self.version += 1
        cells = {name: self.random.choice([*VALUES[kind], "NULL"]) for name, kind in self.columns.items()}
        action = self.random.choice(["insert", "insert", "update", "update", "delete"]) if self.ids else "insert"
        # Polling can't see a deletion.
        if action == "delete" and self.captures and len(self.ids) > 1:
            return f"DELETE FROM {self.table} WHERE id = {self.ids.pop(self.random.randrange(len(self.ids)))};"
        if action == "update":
            assignments = ", ".join(f"{name} = {cell}" for name, cell in cells.items())
            row = self.random.choice(self.ids)
            return f"UPDATE {self.table} SET version = {self.version}, {assignments} WHERE id = {row};"
        self.last_id += 1
        self.ids.append(self.last_id)
        return f"INSERT INTO {self.table} VALUES ({self.last_id}, {self.version}, {', '.join(cells.values())});"

    def changes(self, count):
        return "".join(self.change() for _ in range(count))

    def add_column(self):
        name, kind = list(self.all_columns.items())[len(self.columns)]
        self.columns[name] = kind
        return f"ALTER TABLE {self.table} ADD {name} {kind};"

    def meanings(self, rows):
        """By id. In a file, a row's last line counts."""
        out = {}
        for row in rows:
            out[row["id"]] = {name: meaning(kind, row.get(name)) for name, kind in self.columns.items()}
            out[row["id"]]["version"] = row.get("version")
            if row.get("__deleted"):
                del out[row["id"]]
        return out


class WholeCopy(PipelineTest):
    worker_settings = EDITION

    def start(self, one):
        self.postgres.run(one.definition(one.columns) + one.changes(6), "shop")
        topic = f"{one.table}.public.{one.table}" if one.captures else one.table
        self.tool("topic", "create", topic, "--partitions", one.partitions)
        source = self.capturing_source(one.table) if one.captures else self.polling_source(one.table, "version")
        sink = getattr(self, f"{one.sink}_sink")(topic, one.table) | one.transform
        if one.sink != "file":
            sink |= UPSERTS
        for part in ("key", "value"):
            if one.format in REGISTRY_CONVERTERS:
                registry = {f"{part}.converter.schema.registry.url": self.registry}
                source |= registry | {f"{part}.converter": REGISTRY_CONVERTERS[one.format]}
                sink |= registry
            elif one.format == "plain_json":
                source |= {key.replace("value", part): text for key, text in PLAIN_JSON.items()}
        # Plain JSON has no types from which a table could be made.
        if one.format == "plain_json" and one.sink == "postgres":
            self.postgres.run(one.definition(one.all_columns), "copies")
        self.create(f"{one.table}-source", source)
        self.create(f"{one.table}-sink", sink)

    def compare(self, one):
        expected = one.meanings(self.postgres_rows(one.table, "shop"))

        def observe():
            status = self.status(f"{one.table}-source") + self.status(f"{one.table}-sink")
            return status, one.meanings(getattr(self, f"{one.sink}_rows")(one.table))

        status, copied = poll(observe, lambda seen: "FAILED" in seen[0] or seen[1] == expected, 60)
        self.assertNotRegex(status, "FAILED|Note:")
        self.assertEqual(copied, expected)
        if one.sink == "postgres":
            types = self.postgres_types(one.table, "shop")
            self.assertEqual({name: kind for name, kind in self.postgres_types(one.table).items() if name in types}, types)

    def test_the_target_equals_the_source(self):
        self.maxDiff = None
        for first in range(FIRST_SEED, LAST_SEED + 1, SEEDS_AT_ONCE):
            scenarios = [Scenario(seed) for seed in range(first, min(first + SEEDS_AT_ONCE, LAST_SEED + 1))]
            for one in scenarios:
                self.start(one)
            running = []
            for one in scenarios:
                with self.subTest(f"the first rows of {one}"):
                    self.compare(one)
                    self.postgres.run(one.changes(10) + one.add_column() + one.changes(10) + one.add_column()
                                      + one.changes(10), "shop")
                    running.append(one)
            for one in running:
                with self.subTest(f"the changes of {one}"):
                    self.compare(one)
            self.doCleanups()
            self.until("the slots are free", lambda: self.postgres.try_run(
                "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots", "shop").returncode == 0)


if __name__ == "__main__":
    unittest.main()
