"""Avro's dates, times and timestamps in dicts, dataclasses and pydantic's models. with_libraries.py runs it."""

import dataclasses
import unittest
import uuid
from datetime import UTC, date, datetime, time
from typing import Annotated

import moldau.streams as ms
import pydantic

MILLIS = {"type": "long", "logicalType": "timestamp-millis"}
SECOND = datetime(1970, 1, 1, 0, 0, 1, tzinfo=UTC)
SAMPLES = [("int", "date", date(1969, 12, 30), -2),
           ("int", "time-millis", time(0, 1, 0, 5000), 60_005),
           ("long", "time-micros", time(0, 0, 1, 5), 1_000_005),
           ("long", "timestamp-millis", datetime.fromisoformat("1970-01-01T01:00:01.5+01:00"), 1500),
           ("long", "timestamp-micros", datetime(2024, 1, 1, 10, 0, 0, 7, tzinfo=UTC), 1_704_103_200_000_007),
           ("long", "timestamp-nanos", SECOND, 10**9),
           ("long", "local-timestamp-millis", datetime(1969, 12, 31, 23, 59, 59), -1000),
           ("string", "uuid", uuid.UUID(int=1), "00000000-0000-0000-0000-000000000001")]
REGISTRY = ms.SchemaRegistry("mock://times")


@dataclasses.dataclass
class Visit:
    at: datetime | None
    end_ms: int
    marks: dict[str, list[datetime]]
    before: "Visit | None"


def avro(of=None, **fields):
    schema = {"type": "record", "name": "R", "fields": [{"name": name, "type": kind} for name, kind in fields.items()]}
    return ms.Avro(REGISTRY, schema, subject="in-value", of=of)


class AvroTimes(unittest.TestCase):
    def test_each_logical_type_has_its_own_unit(self):
        for kind, logical, value, plain in SAMPLES:
            field = {"type": kind, "logicalType": logical}
            data = avro(at=field).encode({"at": plain})
            for of in (dataclasses.make_dataclass("R", [("at", type(value))]), pydantic.create_model("R", at=type(value))):
                with self.subTest(logical, of=of):
                    self.assertEqual(avro(of, at=field).decode(data), of(at=value))
                    self.assertEqual(avro(of, at=field).encode(of(at=value)), data)
                    self.assertEqual(avro(at=field).encode({"at": value}), data)
                    self.assertEqual(avro(at=field).decode(data), {"at": plain})

    def test_nested_times_survive_a_store_and_int_members_stay_numbers(self):
        marks = {"type": "map", "values": {"type": "array", "items": MILLIS}}
        serde = avro(Visit, at=["null", MILLIS], end_ms=MILLIS, marks=marks, before=["null", "R"])
        visit = Visit(None, 2**63 - 1, {"a": [SECOND]}, Visit(SECOND, 5, {}, None))
        flow = ms.Builder()
        flow.stream("in").map_values(lambda _: visit, value=serde).to_table("visits")
        driver = ms.TopologyDriver(flow)
        driver.send("in", "k", 1)
        driver.restart()
        self.assertEqual(driver.table("visits"), {"k": visit})

    def test_a_validator_of_raw_input_gets_the_number(self):
        def from_ms(number):
            return datetime.fromtimestamp(number / 1000, UTC)

        class Event(pydantic.BaseModel):
            a: datetime
            b: Annotated[datetime, pydantic.BeforeValidator(from_ms)]
            c: pydantic.AwareDatetime
            convert = pydantic.field_validator("a", mode="before")(from_ms)

        fields = dict.fromkeys("abc", MILLIS)
        event = avro(Event, **fields).decode(avro(**fields).encode(dict.fromkeys("abc", 1000)))
        self.assertEqual(dict(event), dict.fromkeys("abc", SECOND))

    def test_without_a_schema_the_unit_is_not_guessed(self):
        serde = ms.Avro(REGISTRY, of=pydantic.create_model("R", at=datetime))
        self.assertRaisesRegex(TypeError, "pass the schema", serde.decode, avro(at=MILLIS).encode({"at": 1000}))
        self.assertEqual(serde.decode(avro(at="string").encode({"at": SECOND.isoformat()})).at, SECOND)

    def test_a_time_that_would_change_is_refused(self):
        for value, reason in ((SECOND.replace(microsecond=1), "would round"), (datetime(2024, 1, 1), "with a time zone")):
            self.assertRaisesRegex(ValueError, reason, avro(at=MILLIS).encode, {"at": value})
