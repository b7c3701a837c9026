"""Converts a value's parts by their types in an Avro schema. The native serde takes only plain values that fit exactly."""

import json
import struct
import uuid
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from ._avro_times import time_writer
from ._dataclasses import Convert, Converters, converter_of

_FLOAT32 = struct.Struct("<f")
_FLOAT64 = converter_of(float, Converters())

ScalarRule = Callable[[str, str], Convert | None]
"""Takes the names of a type and of its logical type. Returns None if such values stay as they are."""


def _to_float32(value: Any) -> Any:
    if not isinstance(value, (float, Decimal)):
        return value
    return _FLOAT32.unpack(_FLOAT32.pack(_FLOAT64.read(value)))[0]


def _to_float64(value: Any) -> Any:
    return _FLOAT64.write(value) if isinstance(value, Decimal) else value


def scalar_writer(kind: str, logical: str) -> Convert | None:
    if kind == "string" and logical == "uuid":
        return lambda value: str(value) if isinstance(value, uuid.UUID) else value
    return {"float": _to_float32, "double": _to_float64}.get(kind) or time_writer(kind, logical)


def _of_record(schema: dict[str, Any], namespace: str, records: dict[str, Convert], rule: ScalarRule) -> Convert | None:
    name = schema["name"]
    namespace = name.rpartition(".")[0] if "." in name else schema.get("namespace", namespace) or ""
    full_name = f"{namespace}.{name.rpartition('.')[2]}"
    fields: dict[str, Convert] = {}

    def convert(record: Any) -> Any:
        if not isinstance(record, dict):
            return record
        return {**record, **{field: function(record[field]) for field, function in fields.items() if field in record}}

    # Before its fields, which may be of this type again.
    records[full_name] = convert
    for each in schema["fields"]:
        if (function := _of_type(each["type"], namespace, records, rule)) is not None:
            fields[each["name"]] = function
    return convert if fields else None


def _of_type(schema: Any, namespace: str, records: dict[str, Convert], rule: ScalarRule) -> Convert | None:
    if isinstance(schema, str):
        return rule(schema, "") or records.get(schema if "." in schema else f"{namespace}.{schema}")
    if isinstance(schema, list):
        # Every branch is visited for its names, but only the native serde can choose among several.
        branches = [_of_type(each, namespace, records, rule) for each in schema if each != "null"]
        return branches[0] if len(branches) == 1 else None
    kind = schema["type"]
    if kind in ("record", "error"):
        return _of_record(schema, namespace, records, rule)
    if kind not in ("array", "map"):
        scalar = rule(kind, str(schema.get("logicalType", ""))) if isinstance(kind, str) else None
        return scalar or _of_type(kind, namespace, records, rule)
    item = _of_type(schema["items" if kind == "array" else "values"], namespace, records, rule)
    if item is None:
        return None
    if kind == "array":
        return lambda items: list(map(item, items)) if isinstance(items, (list, tuple)) else items
    return lambda items: {name: item(each) for name, each in items.items()} if isinstance(items, dict) else items


def schema_converter(text: str, rule: ScalarRule) -> Convert:
    """For a valid schema. Values of the wrong shape stay as they are, for the native serde to refuse."""
    try:
        schema = json.loads(text)
    except ValueError:
        # A serde that only reads has no schema.
        schema = "null"
    return _of_type(schema, "", {}, rule) or (lambda value: value)
