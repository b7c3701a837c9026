"""A random Avro record type that changes from version to version. fastavro writes and reads its records."""

import io
import itertools
import json
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from decimal import Decimal

import fastavro

PLAIN = ["int", "long", "float", "double", "string", "boolean"]
LOGICAL = {
    "instant": {"type": "long", "logicalType": "timestamp-micros"},
    "price": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2},
}


@dataclass
class Field:
    names: list
    # A name of PLAIN or LOGICAL, a Record, or a pair of "array", "map", "nullable", "union" or "self" and a type.
    type: object
    default: object
    is_removed: bool = False
    published_names: set = field(default_factory=set)


@dataclass
class Record:
    names: list
    fields: list = field(default_factory=list)


class AvroHistory:
    format = "AVRO"

    def __init__(self, random, name):
        self.random = random
        self.names = (f"{name.lower()}{number}" for number in itertools.count())
        self.root = self.new_record(0)
        self.root.names = [name]
        # All versions have this field, so the nested records have had the same names as the outer one.
        self.recursive_field = Field([next(self.names)], ("nullable", ("self", self.root)), None)
        if random.random() < 0.4:
            self.root.fields.append(self.recursive_field)
        self.versions = []

    def new_record(self, depth):
        return Record([next(self.names).title()], [self.new_field(depth + 1) for _ in range(self.random.randrange(2, 5))])

    def new_field(self, depth):
        kind = self.random.choice([*PLAIN, *PLAIN, *LOGICAL, "array", "map", "nullable", "nullable"])
        if kind in PLAIN:
            return Field([next(self.names)], kind, self.random_value(kind))
        if kind in LOGICAL:
            return Field([next(self.names)], ("nullable", kind), None)
        inner = self.new_record(depth) if depth < 3 and self.random.random() < 0.7 else self.random.choice(PLAIN)
        return Field([next(self.names)], (kind, inner), {"array": [], "map": {}, "nullable": None}[kind])

    def records_in(self, of):
        if isinstance(of, Record):
            yield of
            for one in of.fields:
                if not one.is_removed:
                    yield from self.records_in(one.type)
        elif isinstance(of, tuple) and of[0] != "self":
            yield from self.records_in(of[1])

    def change(self, may_remove):
        record = self.random.choice([self.root, *self.records_in(self.root)])
        kept = [one for one in record.fields if not one.is_removed]
        one = self.random.choice(kept)
        removals = ["remove"] * 6 * may_remove
        match self.random.choice(["add", "add", "rename", "rename", *removals, "promote", "union", "default", "retitle"]):
            case "add":
                record.fields.insert(self.random.randrange(len(record.fields)), self.new_field(2))
            case "rename":
                one.names.append(next(self.names))
            case "remove" if len(kept) > 1 and one is not self.recursive_field:
                one.is_removed = True
            case "promote" if one.type in ("int", "long", "float"):
                one.type = self.random.choice(["long", "double"]) if one.type == "int" else "double"
            case "union" if one.type in ("long", "double", "boolean"):
                one.type = ("union", one.type)
            case "default" if one.type in PLAIN:
                one.default = self.random_value(one.type)
            case "retitle":
                record.names.append(next(self.names).title())

    def declare(self, one, keeps_removed):
        return {"name": one.names[-1], "aliases": one.names[:-1], "type": self.schema(one.type, keeps_removed),
                "default": one.default}

    def schema(self, of, keeps_removed=False):
        if isinstance(of, str):
            return LOGICAL.get(of, of)
        if isinstance(of, Record):
            return {"type": "record", "name": of.names[-1], "aliases": of.names[:-1], "fields": [
                self.declare(one, keeps_removed) for one in of.fields if keeps_removed or not one.is_removed]}
        if of[0] == "self":
            return of[1].names[-1]
        inner = self.schema(of[1], keeps_removed)
        return {"array": {"type": "array", "items": inner}, "map": {"type": "map", "values": inner},
                "nullable": ["null", inner], "union": [inner, "string"]}[of[0]]

    def random_value(self, of, depth=0):
        random = self.random
        if isinstance(of, Record):
            return {one.names[-1]: self.random_value(one.type, depth + 1) for one in of.fields if not one.is_removed}
        match of:
            case ("array", inner):
                return [self.random_value(inner, depth) for _ in range(random.randrange(3))]
            case ("map", inner):
                return {key: self.random_value(inner, depth) for key in random.sample("abc", random.randrange(3))}
            case ("nullable", inner):
                return self.random_value(inner, depth) if depth < 4 and random.random() < 0.7 else None
            case ("union", inner):
                return self.random_value(random.choice([inner, "string"]))
            case ("self", record):
                return self.random_value(record, depth)
        number = random.randrange(-1000, 1000)
        return {"int": number, "long": number << 30, "float": number / 4, "double": number / 8, "string": f"ü{number}",
                "boolean": number > 0, "price": Decimal(number).scaleb(-2),
                "instant": datetime(2026, 1, 31, 0, 0, 0, 123_457, UTC) + timedelta(hours=number)}[of]

    def publish(self):
        """Returns the current version's text, and a few payloads."""
        if len(self.versions) == 2:
            # A topic's other record type has this field too, with another default.
            self.root.fields.append(Field(["region"], "string", self.root.names[0]))
        for record in self.records_in(self.root):
            for one in record.fields:
                one.published_names.add(one.names[-1])
        text = json.dumps(self.schema(self.root))
        self.versions.append(fastavro.parse_schema(json.loads(text)))
        payloads = [io.BytesIO() for _ in range(4)]
        for payload in payloads:
            fastavro.schemaless_writer(payload, self.versions[-1], self.random_value(self.root))
        return text, [payload.getvalue() for payload in payloads]

    def read(self, version, payload):
        """The columns of a record: the newest version reads it, together with the fields that were removed."""
        reader = fastavro.parse_schema(self.schema(self.root, keeps_removed=True))
        return self.columns(self.root, fastavro.schemaless_reader(io.BytesIO(payload), self.versions[version], reader))

    def columns(self, of, value):
        if value is None:
            return None
        if isinstance(of, Record):
            return {name: self.columns(one.type, value[one.names[-1]]) for one in of.fields 
                    for name in one.published_names}
        match of:
            case ("array", inner):
                return [self.columns(inner, item) for item in value]
            case ("map", inner):
                return {key: self.columns(inner, item) for key, item in value.items()}
            case ("union", inner):
                return {inner: None, "string": value} if isinstance(value, str) else {inner: value, "string": None}
            case (_, inner):
                return self.columns(inner, value)
        return value.isoformat().replace("+00:00", "Z") if of == "instant" else value
