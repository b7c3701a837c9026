"""The sinks of test_whole_copy.py. Each names the types that its target has for each meaning of column_types.py."""

import base64
import datetime
import json
import uuid
from decimal import Decimal

from column_types import Column
from testbed.servers import clickhouse, iceberg, minio
from testbed.worker import call


def parse_clock(text):
    hours, minutes, seconds = [*text.removeprefix("-").split(":"), "0"][:3]
    span = datetime.timedelta(hours=int(hours), minutes=int(minutes), microseconds=int(Decimal(seconds) * 1_000_000))
    return -span if text.startswith("-") else span


def parse_time(raw):
    """In UTC, without a zone."""
    time = datetime.datetime.fromisoformat(raw) if isinstance(raw, str) else raw
    return time.astimezone(datetime.UTC).replace(tzinfo=None) if time.tzinfo else time


def parse_date(raw):
    time = parse_time(raw)
    return time.date() if time.time() == datetime.time() else time


def parse_json(raw):
    return json.loads(raw) if isinstance(raw, str) else raw


def parse_number(raw):
    return Decimal(str(raw))


PARSERS = {"boolean": lambda raw: {"true": True, "false": False, "1": True, "0": False}[str(raw).lower()],
           "integer": int, "decimal": parse_number, "unsigned": parse_number, "number": parse_number, "float": float,
           "text": str, "bits": str, "object_id": str, "uuid": uuid.UUID, "date": parse_date, "time": parse_clock,
           "duration": parse_clock, "timestamp": parse_time, "json": parse_json, "list": parse_json, "document": parse_json,
           "instant": lambda raw: parse_time(raw).replace(tzinfo=datetime.UTC)}


def by_meaning(**meanings_by_type):
    """The inverse of its arguments."""
    return {meaning: {kind for kind, names in meanings_by_type.items() if meaning in names.split()}
            for meaning in (*PARSERS, "bytes")}


class Target:
    """`cells` returns the rows in their order. A cell is the name of its type and its value."""

    takes_documents = True
    # Notes that the status may have.
    notes = ()
    # The columns that each of two migrations adds.
    added_columns = 1
    more_document_types = ()

    def __init__(self, test, name):
        self.test, self.name = test, name

    def add_column(self, name, column):
        """For a sink that leaves the columns to its user."""

    def holds(self, value):
        return True

    def expected(self, value):
        return value

    def parse(self, meaning, kind, raw):
        if kind is not None and kind not in self.types[meaning]:
            return f"{raw!r} has the type {kind}"
        if raw is None:
            return None
        return self.parse_bytes(raw) if meaning == "bytes" else PARSERS[meaning](raw)

    def parse_bytes(self, raw):
        return raw


def with_value_types(row):
    return {name: (None if raw is None else type(raw).__name__, raw) for name, raw in row.items()}


class Postgres(Target):
    types = by_meaning(bool="boolean", int2="integer", int4="integer number", int8="integer number",
                       numeric="decimal unsigned number", float4="float", float8="float number", text="text object_id",
                       date="date", time="time duration", interval="duration", timestamp="timestamp",
                       timestamptz="instant", bytea="bytes", jsonb="json document", uuid="uuid", varbit="bits",
                       _int4="list", _text="document")

    def settings(self, topic):
        return self.test.postgres_sink(topic, self.name)

    def cells(self):
        rows = self.test.postgres_rows(self.name)
        types = self.test.postgres_types(self.name)
        return [{name: (types[name], raw) for name, raw in row.items()} for row in rows]

    def parse_bytes(self, raw):
        return bytes.fromhex(raw.removeprefix("\\x"))


class MariaDb(Target):
    types = by_meaning(boolean="boolean", tinyint="integer", smallint="integer", int="integer number",
                       bigint="integer number", decimal="decimal unsigned number", float="float", double="float number",
                       longtext="text object_id uuid bits list document", date="date", time="time duration",
                       datetime="timestamp instant", longblob="bytes", json="json")

    def settings(self, topic):
        return self.test.mariadb_sink(topic, self.name)

    def cells(self):
        columns = self.test.mariadb.run(
            "SELECT column_name, CASE WHEN column_type = 'tinyint(1)' THEN 'boolean' WHEN collation_name = 'utf8mb4_bin' "
            "THEN 'json' ELSE data_type END FROM information_schema.columns WHERE table_schema = 'copies' AND "
            f"table_name = '{self.name}'")
        types = dict(line.split("\t") for line in columns.splitlines())
        members = ", ".join(f"'{name}', HEX({name})" if kind == "longblob" else f"'{name}', {name}"
                            for name, kind in types.items())
        done = self.test.mariadb.try_run(f"SELECT HEX(JSON_OBJECT({members})) FROM {self.name}", "copies")
        rows = [json.loads(bytes.fromhex(line), parse_float=Decimal) for line in done.stdout.split()]
        return [{name: (types[name], raw) for name, raw in row.items()} for row in rows]

    def parse_bytes(self, raw):
        return bytes.fromhex(raw)


TEXT_MEANINGS = "text object_id uuid bits json time duration"


class Sqlite(Target):
    types = by_meaning(int="boolean integer decimal unsigned number", float="decimal number float", bytes="bytes",
                       str=f"{TEXT_MEANINGS} date timestamp instant list document")

    def settings(self, topic):
        return self.test.sqlite_sink(topic, self.name)

    def holds(self, value):
        """SQLite has no larger integers, so the sink refuses them."""
        return not isinstance(value, Decimal) or value < 2**63

    def cells(self):
        return list(map(with_value_types, self.test.sqlite_rows(self.name)))


class File(Target):
    types = by_meaning(bool="boolean", int="integer decimal unsigned number", Decimal="decimal number float",
                       str=f"{TEXT_MEANINGS} date timestamp instant bytes", list="list document", dict="document")

    def settings(self, topic):
        return self.test.file_sink(topic, self.name)

    def cells(self):
        return list(map(with_value_types, self.test.file_rows(self.name)))

    def parse_bytes(self, raw):
        return base64.b64decode(raw)


class MongoDb(Target):
    types = by_meaning(bool="boolean", int="integer number", Int64="integer number", float="float number",
                       Decimal128="decimal unsigned number", str=TEXT_MEANINGS.replace("object_id", ""),
                       datetime="date timestamp instant", bytes="bytes", ObjectId="object_id", list="list document",
                       dict="document")
    notes = ("MongoDB's dates have only milliseconds",)

    def settings(self, topic):
        return {"connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "topics": topic, "database": "copies",
                "connection.uri": self.test.mongodb.uri, "collection": self.name}

    def expected(self, value):
        is_time = isinstance(value, datetime.datetime)
        return value.replace(microsecond=value.microsecond // 1000 * 1000) if is_time else value

    def cells(self):
        rows = self.test.mongodb.client.copies[self.name].find()
        return [with_value_types(row | (row["_id"] if isinstance(row["_id"], dict) else {})) for row in rows]


class Parquet(Target):
    """DuckDB reads the files. Those of documents have inferred columns, which test_s3.py covers."""

    types = by_meaning(BOOLEAN="boolean", TINYINT="integer", SMALLINT="integer", INTEGER="integer", BIGINT="integer",
                       DECIMAL="decimal unsigned", FLOAT="float", DOUBLE="float", VARCHAR=TEXT_MEANINGS, DATE="date",
                       TIMESTAMP="timestamp", TIMESTAMPTZ="instant", BLOB="bytes", LIST="list")
    takes_documents = False

    def __init__(self, test, name):
        super().__init__(test, name)
        self.keys, self.rows = [], []

    def settings(self, topic):
        return self.test.minio.access | {
            "connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": topic, "s3.bucket.name": "lake",
            "format.class": "io.confluent.connect.s3.format.parquet.ParquetFormat", "topics.dir": self.name,
            "flush.size": 1000, "rotate.interval.ms": 1000}

    def cells(self):
        objects = self.test.minio.objects("lake", f"{self.name}/")
        keys = sorted(key for key in objects if key.endswith(".parquet"))
        if keys != self.keys:
            for number, key in enumerate(keys):
                (self.test.folder / f"{self.name}-{number:04}.parquet").write_bytes(objects[key])
            files = f"read_parquet('{self.test.folder}/{self.name}-*.parquet', union_by_name=true)"
            self.keys, self.rows = keys, self.read(files)
        return self.rows

    def read(self, files):
        types = {name: "LIST" if kind.endswith("[]") else kind.replace(" WITH TIME ZONE", "TZ").split("(")[0]
                 for name, kind, *_ in minio.duckdb(f"DESCRIBE SELECT * FROM {files}")}
        texts = ", ".join(f"hex({name})" if kind == "BLOB" else name if kind == "BOOLEAN" else f"{name}::VARCHAR"
                          for name, kind in types.items())
        return [{name: (kind, raw) for (name, kind), raw in zip(types.items(), row, strict=True)}
                for row in minio.duckdb(f"SELECT {texts} FROM {files}")]

    def parse_bytes(self, raw):
        return bytes.fromhex(raw)


class Iceberg(Target):
    """Iceberg's own library reads the table. Its times lie within a day."""

    types = by_meaning(boolean="boolean", int="integer number", long="integer number", decimal="decimal unsigned number",
                       float="float", double="float number", string="text object_id uuid bits json", uuid="uuid",
                       date="date", time="time duration", timestamp="timestamp", timestamptz="instant", binary="bytes",
                       list="list document", struct="document")

    def settings(self, topic):
        return self.test.iceberg.access | {
            "connector.class": iceberg.SINK, "topics": topic, "iceberg.tables": f"db.{self.name}",
            "iceberg.control.commit.interval-ms": 500, "iceberg.tables.auto-create-enabled": "true",
            "iceberg.tables.evolve-schema-enabled": "true", "iceberg.tables.upsert-mode-enabled": "true"}

    def holds(self, value):
        return not isinstance(value, datetime.timedelta) or value.days == 0

    def parse(self, meaning, kind, raw):
        """A struct has the fields of all documents, so a missing one is null."""
        if kind == "struct" and raw is not None:
            raw = {name: one for name, one in raw.items() if one is not None}
        return super().parse(meaning, kind, raw)

    def cells(self):
        rows = self.test.iceberg.rows(f"db.{self.name}")
        fields = self.test.iceberg.load(f"db.{self.name}")["metadata"]["schemas"][-1]["fields"] if rows else []
        types = {one["name"]: one["type"]["type"] if isinstance(one["type"], dict) else one["type"].split("(")[0]
                 for one in fields}
        return [{name: (types[name], raw) for name, raw in row.items()} for row in rows]

    def parse_bytes(self, raw):
        return bytes.fromhex(raw)


CHANGING_NUMBERS = [Column("mixed", "number", [5, 4.5, 7]), Column("mixed", "number", [1, 2, Decimal("1234567.89")])]


class ClickHouse(Target):
    """The guide's table for captured changes. Its columns have the types that a user would choose."""

    column_types = {"boolean": "Bool", "integer": "Int64", "decimal": "Decimal(38, 12)", "number": "Decimal(38, 12)",
                    "unsigned": "UInt64", "float": "Float64", "uuid": "UUID", "date": "Date32",
                    "timestamp": "DateTime64(6, 'UTC')", "instant": "DateTime64(6, 'UTC')"}
    added_columns = 3
    more_document_types = CHANGING_NUMBERS

    def __init__(self, test, name):
        super().__init__(test, name)
        self.columns, self.key = {"version": "number"}, None

    def definition(self, name):
        return f"{name} Nullable({self.column_types.get(self.columns[name], 'String')})"

    def add_column(self, name, column):
        self.columns[name] = column.meaning
        if self.key:
            self.test.clickhouse.query(f"ALTER TABLE {self.name} ADD COLUMN {self.definition(name)}")

    def settings(self, topic):
        self.key = "_id" if self.name in self.test.mongodb.client.shop.list_collection_names() else "id"
        self.test.clickhouse.query(
            f"CREATE TABLE {self.name} ({self.key} String, {', '.join(map(self.definition, self.columns))}, "
            f"_version UInt64, __deleted UInt8) ENGINE = ReplacingMergeTree(_version, __deleted) ORDER BY {self.key}")
        return {"connector.class": "com.clickhouse.kafka.connect.ClickHouseSinkConnector", "hostname": "127.0.0.1",
                "port": self.test.clickhouse.port, "password": clickhouse.PASSWORD, "topics": topic,
                "topic2TableMap": f"{topic}={self.name}"}

    def holds(self, value):
        """ClickHouse's dates end in 2299."""
        return not isinstance(value, datetime.date) or value.year < 2300 or not self.column_types

    def cells(self):
        names = [self.key, *self.columns]
        texts = ", ".join(f"hex(toString({name}))" for name in names)
        lines = self.test.clickhouse.query(f"SELECT {texts}, 0 FROM {self.name} FINAL").splitlines()
        return [{name: (None, self.decode(name, raw)) for name, raw in zip(names, line.split("\t"), strict=False)}
                for line in lines]

    def decode(self, name, raw):
        if raw == "\\N":
            return None
        return bytes.fromhex(raw) if self.columns.get(name) == "bytes" else bytes.fromhex(raw).decode()


class ClickHouseText(ClickHouse):
    """Every column is a String."""

    column_types = {}


class Search(Target):
    """A cell's type is that of its mapping. Queries use doc values, so one of a field's must equal its number."""

    types = by_meaning(boolean="boolean", long="integer number list", double="decimal unsigned number float", float="float",
                       text="text object_id uuid bits json document", keyword="time duration", binary="bytes",
                       date="date timestamp instant", object="document")
    # A double can't hold every BIGINT UNSIGNED.
    notes = ("The field c",)
    added_columns = 4
    more_document_types = CHANGING_NUMBERS

    def settings(self, topic):
        self.index = topic
        return {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", "topics": topic,
                "connection.url": self.test.search.url}

    def ask(self, method, path, body=None):
        answer = call(self.test.search.url, method, f"/{self.index}/{path}", body)
        return json.loads(answer.text, parse_float=Decimal) if answer.status == 200 else {}

    def cells(self):
        self.ask("POST", "_refresh")
        fields = self.ask("GET", "_mapping").get(self.index, {}).get("mappings", {}).get("properties", {})
        indexed = {name: [name, *(f"{name}.{other}" for other in field.get("fields", []))]
                   for name, field in fields.items() if field.get("type") in ("long", "integer", "float", "double")}
        found = self.ask("POST", "_search", {"size": 1000, "docvalue_fields": sum(indexed.values(), [])})

        def cell(hit, name, raw):
            seen = [Decimal(one) for field in indexed.get(name, []) for one in hit.get("fields", {}).get(field, [])]
            if name in indexed and isinstance(raw, int | Decimal) and raw not in seen:
                return f"whose queries see {seen}", raw
            return fields[name].get("type", "object") if name in fields else None, raw

        return [{name: cell(hit, name, raw) for name, raw in hit["_source"].items()} | {"id": (None, hit["_id"])}
                for hit in found.get("hits", {}).get("hits", [])]

    def parse_bytes(self, raw):
        return base64.b64decode(raw)


LIGHT_TARGETS = [Postgres, MariaDb, Sqlite, File, MongoDb]
