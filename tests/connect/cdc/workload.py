"""One SQL workload for each database, captured by several connectors at once: by Debezium's, or by ours."""

import hashlib
import json
import unittest
from typing import Any

from capture import HERE, Pipeline, Record
from testbed.servers.databases import Database, Postgres

UNWRAP = {"transforms": "unwrap", "transforms.unwrap.type": "io.debezium.transforms.ExtractNewRecordState"}
OUTBOX = {"transforms": "outbox", "transforms.outbox.type": "io.debezium.transforms.outbox.EventRouter",
          "predicates": "table", "predicates.table.pattern": ".*outbox", "transforms.outbox.predicate": "table",
          "predicates.table.type": "org.apache.kafka.connect.transforms.predicates.TopicNameMatches"}


# The defaults that differ from Debezium's.
AS_DEBEZIUM = {"moldau.typed.values": "false", "skipped.operations": "t", "migration.handling.mode": "warn",
               "value.converter": "org.apache.kafka.connect.json.JsonConverter",
               "value.converter.replace.null.with.default": "true", "transforms.unwrap.replace.null.with.default": "true"}
AS_DEBEZIUM_IN_POSTGRES = {"interval.handling.mode": "numeric", "varbit.handling.mode": "bits",
                           "publication.autocreate.mode": "all_tables", "missing.identity.handling.mode": "publish"}


def tables(*names: str) -> dict[str, str]:
    return {"table.include.list": ",".join(rf"\w+\.{one}" for one in (*names, "marker"))}


def variants(database: Database) -> dict[str, dict[str, Any]]:
    """Connectors' own settings, by their names."""
    is_postgres = isinstance(database, Postgres)
    prefix = "pg" if is_postgres else "my"
    schema = database.schema("shop")
    common = {
        "default": {},
        "strings": tables("kinds", "people", "pairs") | {
            "decimal.handling.mode": "string", "binary.handling.mode": "hex", "time.precision.mode": "connect",
            "provide.transaction.metadata": "true", "skipped.operations": "none", "tombstones.on.delete": "false",
            "message.key.columns": f"{schema}.kinds:id", "column.exclude.list": r".*\.kinds\.(long_time|c_double)",
            "column.mask.with.3.chars": r".*\.people\.name", "column.truncate.to.2.chars": r".*\.people\.city"},
        "doubles": tables("kinds", "odd name") | {
            "decimal.handling.mode": "double", "binary.handling.mode": "base64", "extended.headers.enabled": "false",
            "schema.name.adjustment.mode": "avro", "field.name.adjustment.mode": "avro"},
        "flat": tables("people") | UNWRAP,
        "rewrite": tables("people") | UNWRAP | {
            "transforms.unwrap.delete.tombstone.handling.mode": "rewrite", "transforms.unwrap.add.headers": "op,db",
            "transforms.unwrap.add.fields": "op,table:source_table,source.name"},
        "outbox": tables("outbox") | OUTBOX | {
            "transforms.outbox.route.topic.replacement": prefix + "outbox.event.${routedByValue}",
            "transforms.outbox.table.expand.json.payload": "true",
            "transforms.outbox.table.fields.additional.placement": "type:header:eventType"},
    }
    if is_postgres:
        common["strings"] |= {"interval.handling.mode": "string", "hstore.handling.mode": "map"}
        common["doubles"] |= {"time.precision.mode": "isostring"}
    else:
        common["strings"] |= {"bigint.unsigned.handling.mode": "precise", "include.query": "true"}
    defaults = AS_DEBEZIUM | (AS_DEBEZIUM_IN_POSTGRES if is_postgres else {})
    return {prefix + name: defaults | config for name, config in common.items()}


def file_name(database: Database) -> str:
    return "postgres" if isinstance(database, Postgres) else "mariadb"


class Workload:
    """The script's first part runs before the connectors start. They catch up after each further part."""

    def __init__(self, pipeline: Pipeline, database: Database) -> None:
        self.pipeline, self.database = pipeline, database
        self.variants = variants(database)
        self.markers = pipeline.follow(*(f"{name}.{database.schema('shop')}.marker" for name in self.variants))
        self.marker_count = 0

    def catch_up(self) -> None:
        self.marker_count += 1
        self.database.run(f"INSERT INTO marker VALUES ({self.marker_count});", "shop")
        self.await_markers()

    def await_markers(self) -> None:
        wanted = (self.marker_count + 1) * len(self.variants)
        self.pipeline.until("every connector has sent the marker", lambda: len(self.markers.records()) >= wanted)

    def run(self, more: dict[str, str] | None = None) -> None:
        first, *parts = (HERE / "debezium" / f"{file_name(self.database)}.sql").read_text().split("-- catch up\n")
        self.database.run("CREATE DATABASE shop;")
        self.database.run(first + "CREATE TABLE marker (id INT PRIMARY KEY); INSERT INTO marker VALUES (0);", "shop")
        for name, config in self.variants.items():
            extra = {key: text.format(name=name) for key, text in (more or {}).items()}
            self.pipeline.create(name, self.database.connector("shop", name) | config | extra)
        self.await_markers()
        self.catch_up()
        for part in parts:
            self.database.run(part, "shop")
            self.catch_up()

    def records(self) -> list[Record]:
        topics = [one for one in self.pipeline.tool("topic", "list").split() if one.split(".")[0] in self.variants]
        return self.pipeline.read(*(one for one in topics if not one.endswith(".marker")))


# Their values differ from run to run.
VOLATILE = {"ts_ms", "ts_us", "ts_ns", "version", "lsn", "txId", "sequence", "pos", "gtid", "thread"}


def hide(fields: dict[str, Any], names: set[str]) -> None:
    for name in names & fields.keys():
        fields[name] = None if fields[name] is None else type(fields[name]).__name__


def is_compared(record: Record) -> bool:
    """Schema changes and logical decoding messages are much the same for all connectors."""
    name, _, rest = record["topic"].partition(".")
    return rest not in ("", "message") or name.endswith("default") or (rest, name) == ("message", "pgstrings")


def comparable(records: list[Record]) -> dict[str, Any]:
    """Records by topic. Schemas are stored once, and times and positions are reduced to their types."""
    schemas: dict[str, Any] = {}
    topics: dict[str, list[Record]] = {}
    for record in filter(is_compared, records):
        out: Record = {"headers": [[name, "uuid" if name.endswith("runId") else text]
                                   for name, text in record.get("headers", [])]}
        for part in ("key", "value"):
            out[part] = record[part] and record[part]["payload"]
            if record[part] is not None:
                name = hashlib.sha256(json.dumps(record[part]["schema"], sort_keys=True).encode()).hexdigest()[:8]
                schemas[name] = record[part]["schema"]
                out[part + "_schema"] = name
        if record["topic"].endswith(".transaction"):
            hide(out["key"], {"id"})
            hide(out["value"], {"id", "ts_ms"})
        elif isinstance(out["value"], dict) and "source" in out["value"]:
            hide(out["value"], VOLATILE)
            hide(out["value"]["source"], VOLATILE)
            hide(out["value"].get("transaction") or {}, {"id"})
        topics.setdefault(record["topic"], []).append(out)
    return {"schemas": schemas, "topics": topics}


def allow_null_enum_items(schema: dict[str, Any]) -> None:
    for field in schema.get("fields", []):
        allow_null_enum_items(field)
    if schema.get("items", {}).get("name") == "io.debezium.data.Enum":
        schema["items"]["optional"] = True


def recorded(database: Database) -> dict[str, Any]:
    """Debezium's records, with our two differences.

    We send no metadata for transactions without a captured change, and the items of an array of enums are optional.
    """
    out: dict[str, Any] = json.loads((HERE / "debezium" / f"{file_name(database)}.json").read_text())
    for schema in filter(None, out["schemas"].values()):
        allow_null_enum_items(schema)
    for topic, records in out["topics"].items():
        if topic.endswith(".transaction"):
            pairs = zip(records[::2], records[1::2], strict=True)
            records[:] = [one for pair in pairs if pair[1]["value"]["event_count"] > 0 for one in pair]
    return out


def compare(test: unittest.TestCase, theirs: dict[str, Any], ours: dict[str, Any]) -> None:
    """Reports the first differences of each topic."""
    def differences(path: str, left: Any, right: Any) -> list[str]:
        if isinstance(left, dict) and isinstance(right, dict) and left.keys() == right.keys():
            return [one for key in left for one in differences(f"{path}.{key}", left[key], right[key])]
        if isinstance(left, list) and isinstance(right, list) and len(left) == len(right):
            pairs = enumerate(zip(left, right, strict=True))
            return [one for index, pair in pairs for one in differences(f"{path}[{index}]", *pair)]
        is_same = left == right and isinstance(left, bool) == isinstance(right, bool)
        return [] if is_same else [f"{path}: Debezium has {str(left)[:300]}, we have {str(right)[:300]}"]

    def with_schemas(of: dict[str, Any], topic: str) -> list[Record]:
        return [{key: of["schemas"][one] if key.endswith("_schema") else one for key, one in record.items()}
                for record in of["topics"][topic]]

    test.assertEqual(sorted(theirs["topics"]), sorted(ours["topics"]))
    found = [one for topic in theirs["topics"]
             for one in differences(topic, with_schemas(theirs, topic), with_schemas(ours, topic))[:4]]
    test.assertFalse(found, "\n" + "\n".join(found))
