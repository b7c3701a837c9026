"""Annotations as serdes, and the values that batch steps and stores keep. with_libraries.py runs it."""

import collections
import dataclasses
import ipaddress
import math
import typing
import unittest
import uuid
from datetime import date, timedelta
from decimal import Decimal
from typing import Annotated, Generic, Literal

import moldau.streams as ms
import pydantic

T = typing.TypeVar("T")


@dataclasses.dataclass
class Page(Generic[T]):
    items: list[T]


@dataclasses.dataclass
class Days(Page[date]):
    title: str


class Cat(pydantic.BaseModel):
    kind: Literal["cat"]


class Dog(pydantic.BaseModel):
    kind: Literal["dog"]
    price: Decimal


@dataclasses.dataclass
class Small:
    id: int


@dataclasses.dataclass
class Large:
    id: int
    amount: int


def passed_on(annotation, data):
    """The value after it was read, written to a repartition topic, and written to the output."""
    flow = ms.Builder()
    flow.stream("in", value=annotation).map_values(lambda value: value, value=annotation).repartition().to("out")
    driver = ms.TopologyDriver(flow)
    driver.send_bytes("in", b"k", data)
    return driver.take("out")[0].value


def stored(annotation, data):
    return ms.Json(annotation)._lossless().decode(data)


class Annotations(unittest.TestCase):
    def test_any_annotation_of_pydantic_is_a_serde(self):
        pet = Annotated[Cat | Dog, pydantic.Field(discriminator="kind")]
        price, day = Decimal("0.10000000000000000001"), date(2024, 2, 29)
        for annotation, data, value in (
                (pet, b'{"kind":"dog","price":0.10000000000000000001}', Dog(kind="dog", price=price)),
                (list[pet], b'[{"kind":"cat"}]', [Cat(kind="cat")]),
                (typing.List[Small], b'[{"id":1}]', [Small(1)]),
                (Page[Small], b'{"items":[{"id":1}]}', Page([Small(1)])),
                (Page[date] | Small, b'{"items":["2024-02-29"]}', Page([day])),
                (Days, b'{"items":["2024-02-29"],"title":"a"}', Days([day], "a")),
                (typing.Sequence[Decimal], b"[0.10000000000000000001]", [price]),
                (dict[date, Decimal], b'{"2024-02-29":0.10000000000000000001}', {day: price}),
                (timedelta, b'"PT1M"', timedelta(minutes=1)),
                (ipaddress.IPv4Address, b'"127.0.0.1"', ipaddress.IPv4Address("127.0.0.1")),
                (pydantic.PositiveInt, b"3", 3),
                (int | date, b'"2024-02-29"', day)):
            with self.subTest(annotation):
                self.assertEqual(passed_on(annotation, data), value)

    def test_constraints_are_checked_and_unknown_types_refused(self):
        self.assertRaisesRegex(ms.StreamsError, "greater than 0", passed_on, pydantic.PositiveInt, b"-3")
        self.assertRaisesRegex(TypeError, "Custom", passed_on, unittest.TestCase, b"{}")
        self.assertRaisesRegex(TypeError, "TEXT", passed_on, str, b"a")

    def test_a_value_that_would_come_back_changed_is_not_stored(self):
        serde, refused = ms.Json(str | date), []
        for value in ("2024-02-29", date(2024, 2, 29)):
            try:
                self.assertEqual(serde.decode(serde.encode(value)), value)
            except TypeError as error:
                refused.append(str(error))
        self.assertRegex("".join(refused), "wouldn't come back")

    def test_a_union_does_not_read_a_bad_record_as_its_smaller_type(self):
        self.assertRaisesRegex(ms.StreamsError, "Large.amount", passed_on, Small | Large, b'{"id":1,"amount":"x"}')
        self.assertEqual(passed_on(Small | Large, b'{"id":1,"amount":null}'), Small(1))
        self.assertEqual(passed_on(Cat | Dog, b'{"kind":"cat","price":1}'), Cat(kind="cat"))


class StoredValues(unittest.TestCase):
    def test_a_member_can_be_renamed_with_alias_choices(self):
        class Renamed(pydantic.BaseModel):
            total: int = pydantic.Field(validation_alias=pydantic.AliasChoices("total", "sum"))

        self.assertEqual(stored(Renamed, b'{"sum":3}').total, 3)

    def test_a_rollback_drops_only_null_members(self):
        for kind, data in ((Small, b'{"id":1,"new":%s}'), (Cat, b'{"kind":"cat","new":%s}')):
            self.assertIsInstance(stored(kind, data % b"null"), kind)
            self.assertRaisesRegex(TypeError, "member new", stored, kind, data % b"0")

    def test_a_table_keeps_unknown_members_beside_a_generated_default(self):
        class Row(pydantic.BaseModel):
            id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)

        flow = ms.Builder()
        flow.table("in", "rows", value=Row)
        driver = ms.TopologyDriver(flow)
        driver.send_bytes("in", b"k", b'{"other":1.50}')
        self.assertEqual(driver.rows("rows", value=ms.JSON)[0].value,
                         {"other": Decimal("1.50"), "id": str(driver.table("rows")["k"].id)})

    def test_a_batch_takes_values_that_their_serde_cannot_write(self):
        class Price(pydantic.BaseModel):
            cents: Annotated[int, pydantic.AfterValidator(lambda euros: euros * 100)]

        flow = ms.Builder()
        flow.stream("in", value=Price).map_batches(lambda prices: [each.cents for each in prices], size=2,
                                                   wait=timedelta(hours=1)).to("out")
        driver = ms.TopologyDriver(flow)
        for data in (b'{"cents":1}', b'{"cents":2}'):
            driver.restart()
            driver.send_bytes("in", b"k", data)
        self.assertEqual([each[:2] for each in driver.take("out")], [("k", 100), ("k", 200)])


class Aggregates(unittest.TestCase):
    def aggregate(self, first, add, **options):
        flow = ms.Builder()
        dogs = flow.stream("in").map_values(Dog.model_validate)
        dogs.group_by(lambda dog: dog.kind).aggregate(first, add, "dogs", **options)
        driver = ms.TopologyDriver(flow)
        for price in (3, 5):
            driver.send("in", None, {"kind": "dog", "price": price})
        return driver.table("dogs")["dog"]

    def test_model_validate_names_its_result_type(self):
        self.assertEqual(self.aggregate(0, lambda total, dog: total + dog.price), 8)

    def test_a_model_may_begin_at_infinity(self):
        class Least(pydantic.BaseModel):
            price: float = math.inf

        self.assertEqual(self.aggregate(Least(), lambda least, dog: Least(price=min(least.price, dog.price))).price, 3)

    def test_the_advice_for_a_defaultdict_works(self):
        def count(counts, dog):
            counts[str(dog.price)] += 1
            return counts

        first = collections.defaultdict(int)
        self.assertRaisesRegex(TypeError, r"value=defaultdict\[str, int\]", self.aggregate, first, count)
        self.assertEqual(self.aggregate(first, count, value=collections.defaultdict[str, int]), {"3": 1, "5": 1})
