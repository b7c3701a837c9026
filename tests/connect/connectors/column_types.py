"""The column types of each source, with their meanings and some values. No connector has a part in this reference."""

import datetime
import json
import uuid
from dataclasses import dataclass
from decimal import Decimal


@dataclass(frozen=True)
class Column:
    declared: str
    meaning: str
    values: list


def times(*texts):
    return [datetime.datetime.fromisoformat(text) for text in texts]


def decimals(*texts):
    return list(map(Decimal, texts))


TEXTS = ["", "007", 'Müller, "Ada"', "2024-02-29", "null"]
BYTES = [b"", b"\x00\xff\x10"]
DOUBLES = [1.5, 4.0, -1.8125729002121273, 1e-300]
PRICES = decimals("12", "2.50", "-1234567890.12")
DATES = [datetime.date(2024, 2, 29), datetime.date(1969, 12, 31), datetime.date(9999, 12, 31)]
CLOCKS = [datetime.timedelta(0), datetime.timedelta(seconds=86399, microseconds=999999)]
LOCAL_TIMES = times("2001-09-09 01:46:40", "2024-02-29 23:30:15.123456", "1969-12-31 23:59:59.5")
INSTANTS = times("2001-09-09 01:46:40Z", "2024-03-30 21:00:15.000001Z")
DOCUMENTS = [{"a": 1, "b": [True, "x"]}, {"note": "none"}]
UUIDS = [uuid.UUID("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11")]

POSTGRES = [
    Column("smallint", "integer", [0, -32768, 7]),
    Column("integer", "integer", [0, 2147483647, -5]),
    Column("bigint", "integer", [0, 9223372036854775807, -9007199254740993]),
    Column("boolean", "boolean", [True, False]),
    Column("text", "text", TEXTS),
    Column("numeric(12,2)", "decimal", PRICES),
    Column("numeric", "decimal", decimals("3", "0.000001", "-12345.678")),
    Column("money", "decimal", PRICES),
    Column("double precision", "float", DOUBLES),
    Column("real", "float", [1.5, -4.0]),
    Column("date", "date", DATES),
    Column("time", "time", CLOCKS),
    Column("timestamp", "timestamp", LOCAL_TIMES),
    Column("timestamp(0)", "timestamp", LOCAL_TIMES[:1]),
    Column("timestamptz", "instant", INSTANTS),
    Column("bytea", "bytes", BYTES),
    Column("jsonb", "json", DOCUMENTS),
    Column("uuid", "uuid", UUIDS),
    Column("bit(8)", "bits", ["11111111", "00000101"]),
    Column("varbit", "bits", ["001", "1000000001"]),
    Column("integer[]", "list", [[], [1, -2]]),
]
MARIADB = [
    Column("TINYINT", "integer", [0, -128, 2]),
    Column("TINYINT UNSIGNED", "integer", [0, 255]),
    Column("SMALLINT UNSIGNED", "integer", [0, 65535]),
    Column("MEDIUMINT", "integer", [0, -8388608]),
    Column("INT UNSIGNED", "integer", [0, 4294967295]),
    Column("BIGINT", "integer", [0, -9223372036854775807]),
    Column("BIGINT UNSIGNED", "unsigned", decimals("0", "9223372036854775807", "18446744073709551615")),
    Column("TINYINT(1)", "boolean", [True, False]),
    Column("BIT(1)", "boolean", [True, False]),
    Column("BIT(8)", "integer", [5, 255]),
    Column("BIT(12)", "integer", [1, 4094]),
    Column("BIT(64)", "unsigned", decimals("1", "18446744073709551615")),
    Column("YEAR", "integer", [1901, 2024]),
    Column("DECIMAL(12,2)", "decimal", PRICES),
    Column("DOUBLE", "float", DOUBLES),
    Column("FLOAT", "float", [1.5, -4.0]),
    Column("VARCHAR(20)", "text", TEXTS),
    Column("ENUM('new','paid')", "text", ["new", "paid"]),
    Column("SET('a','b')", "text", ["", "a,b"]),
    Column("JSON", "json", DOCUMENTS),
    Column("UUID", "uuid", UUIDS),
    Column("DATE", "date", DATES),
    Column("TIME(6)", "time", CLOCKS),
    Column("TIME", "duration", [datetime.timedelta(hours=hours) for hours in (9, 838, -1.5)]),
    Column("DATETIME", "timestamp", LOCAL_TIMES[:1]),
    Column("DATETIME(6)", "timestamp", LOCAL_TIMES),
    Column("TIMESTAMP(6) NULL", "instant", INSTANTS),
    Column("BLOB", "bytes", BYTES),
    Column("VARBINARY(8)", "bytes", BYTES),
]
SQLITE = [
    Column("INTEGER", "integer", [0, 9223372036854775807, -5]),
    Column("SMALLINT", "integer", [0, -32768]),
    Column("BOOLEAN", "boolean", [True, False]),
    Column("TEXT", "text", TEXTS),
    Column("DECIMAL(12,2)", "decimal", PRICES),
    Column("REAL", "float", DOUBLES),
    Column("DATE", "date", DATES),
    Column("TIME", "time", CLOCKS),
    Column("DATETIME", "timestamp", LOCAL_TIMES),
    Column("BLOB", "bytes", BYTES),
    Column("JSON", "json", DOCUMENTS),
]
MONGODB = [
    Column("int", "number", [0, 2147483647, -5]),
    Column("long", "number", [9223372036854775807, -9007199254740993]),
    Column("double", "number", [1.5, -1.8125]),
    Column("bool", "boolean", [True, False]),
    Column("string", "text", TEXTS),
    Column("decimal", "number", [*PRICES, Decimal("0.000001")]),
    Column("date", "instant", times("2001-09-09 01:46:40Z", "1969-12-31 23:59:59.5Z")),
    Column("objectId", "object_id", ["65e1133700000000000000ff"]),
    Column("binData", "bytes", BYTES),
    Column("object", "document", [{"city": "Praha", "geo": {"zip": 7}}, {"city": "Wien"}]),
    Column("array", "document", [["a"], ["b", "c"]]),
]


def clock_text(span):
    seconds, microseconds = divmod(abs(span) // datetime.timedelta(microseconds=1), 1_000_000)
    sign = "-" if span < datetime.timedelta(0) else ""
    return f"{sign}{seconds // 3600:02}:{seconds // 60 % 60:02}:{seconds % 60:02}.{microseconds:06}"


def literal(column, value, is_postgres):
    """The value in a statement of a session in UTC."""
    if value is None or isinstance(value, bool | int | float | Decimal):
        return "NULL" if value is None else str(value)
    if isinstance(value, bytes):
        return f"'\\x{value.hex()}'" if is_postgres else f"X'{value.hex()}'"
    if isinstance(value, datetime.timedelta):
        return f"'{clock_text(value)}'"
    if column.meaning == "list":
        return f"'{{{','.join(map(str, value))}}}'"
    if column.meaning == "instant":
        value = value.replace(tzinfo=None)
    return f"'{json.dumps(value) if column.meaning == 'json' else value}'"
