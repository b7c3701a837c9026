"""Serdes keep values exact or refuse them, and native steps agree with their Python definitions."""

import enum
import json
import operator
import pickle
import random
import sys
import unittest
import uuid
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Literal, NewType
from unittest import mock

import moldau.streams as ms

# The same JSON, but the engine can't look into it, so every step calls Python.
OPAQUE_JSON = ms.Custom(ms.JSON.decode, ms.JSON.encode)


class Size(enum.Enum):
    SMALL = "s"


@dataclass
class Item:
    price: Decimal
    weight: float = 0.0
    parts: "list[Item]" = field(default_factory=list)


@dataclass(frozen=True)
class Order:
    id: uuid.UUID
    at: datetime
    size: Size
    items: tuple[Item, ...]
    tags: set[str]
    note: str | None = None


class Serdes(unittest.TestCase):
    def test_json_keeps_integers_and_decimals_exact(self):
        text = b'{"big":123456789012345678901234567890,"price":0.10000000000000000001,"list":[1.50,-0,1E+400,true,null]}'
        value = ms.JSON.decode(text)
        self.assertEqual(value, json.loads(text, parse_float=Decimal))
        self.assertEqual(ms.JSON.encode(value), text.replace(b"-0", b"0"))
        self.assertEqual(repr(ms.Json(floats=True).decode(ms.JSON.encode([0.1, 2.0, 1e300, 3]))), "[0.1, 2.0, 1e+300, 3]")

    def test_json_accepts_what_python_accepts(self):
        chance = random.Random(1)
        valid = '{"t": [1, -2.5e3, "x\\n\\u00e9\\ud83d\\ude00é", {}], "b": {"c": null, "c": false}, "a": [[]]}'.encode()
        for _ in range(3000):
            text = bytearray(valid)
            for _ in range(chance.randrange(3)):
                at = chance.randrange(len(text))
                text[at:at + chance.randrange(2)] = bytes(chance.choices(b'{}[]",:\\0-.e \x00\xff', k=chance.randrange(2)))
            try:
                expected = json.loads(text.decode(), parse_float=Decimal)
                json.dumps(expected, default=str, ensure_ascii=False).encode()
            except ValueError:
                self.assertRaises(ms.StreamsError, ms.JSON.decode, bytes(text))
            else:
                self.assertEqual(ms.JSON.decode(bytes(text)), expected)
                self.assertEqual(ms.JSON.decode(ms.JSON.encode(expected)), expected)

    def test_values_that_would_come_back_changed_are_refused(self):
        circle = []
        circle.append(circle)
        for serde, value, reason in (
                (ms.JSON, {1: "a"}, "key of type int"), (ms.JSON, float("nan"), "nan"), (ms.JSON, Decimal("NaN"), "NaN"),
                (ms.JSON, {"a"}, "give a set back"), (ms.JSON, Item(Decimal(1)), "Item back"), (ms.JSON, circle, "nesting"),
                (ms.JSON, "\ud800", "surrogates"), (ms.TEXT, 1, "TEXT writes str, not int"), (ms.BYTES, "a", "not str"),
                (ms.INT64, 2**63, "too (big|large)"), (ms.INT64, True, "not bool"), (ms.FLOAT64, Decimal(1), "not Decimal"),
                (ms.Json(Item), Item(0.1), "Item.price: expected Decimal")):
            with self.subTest(reason), self.assertRaisesRegex(Exception, reason):
                serde.encode(value)
        for serde, data, reason in ((ms.TEXT, b"\xff", "UTF-8"), (ms.INT64, b"1", "8 bytes"), (ms.JSON, b"", "isn't JSON"),
                                    (ms.JSON, b"[" * 100_000, "isn't JSON"), (ms.Json(floats=True), b"1e999", "float"),
                                    (ms.Json(Item), b"{}", "price"), (ms.Json(list[int]), b"[1.5]", "expected int")):
            with self.subTest(reason), self.assertRaisesRegex(Exception, reason):
                serde.decode(data)
        with mock.patch.dict("sys.modules", pydantic=None):
            self.assertRaisesRegex(TypeError, "no plain form", ms.Json, dict[float, str])

    def test_numbers_have_javas_bytes(self):
        self.assertEqual(ms.INT64.encode(-2), bytes.fromhex("fffffffffffffffe"))
        self.assertEqual(ms.FLOAT64.decode(bytes.fromhex("3ff8000000000000")), 1.5)

    def test_a_dataclass_comes_back_with_its_types(self):
        order = Order(uuid.uuid4(), datetime(2024, 5, 1, 12, tzinfo=timezone.utc), Size.SMALL,
                      (Item(Decimal("19.90"), 0.1, [Item(Decimal(2))]),), {"gift"})
        serde = ms.Json(Order)
        self.assertEqual(repr(serde.decode(serde.encode(order))), repr(order))

    def test_literals_new_types_tuples_and_unions_of_scalars_come_back(self):
        for kind, good, bad in ((Literal["paid", 1], ["paid", 1], ["open", True]), (NewType("Id", int), [1], ["1"]),
                                (tuple[str, float], [("a", 0.1)], [("a",), ("a", 0.1, 1), (0.1, "a")]),
                                (int | float, [1, 1.0, 2**70 + 1], ["1", True, [1]]),
                                (str | int | None, ["1", 1, None], [1.5, True])):
            with self.subTest(kind):
                serde = ms.Json(list[kind])
                self.assertEqual(repr(serde.decode(serde.encode(good))), repr(good))
                for value in bad:
                    self.assertRaises((TypeError, ValueError), serde.encode, [value])
                    self.assertRaises((TypeError, ValueError), serde.decode, ms.JSON.encode([value]))
        with mock.patch.dict("sys.modules", pydantic=None):
            self.assertRaisesRegex(TypeError, "no plain form", ms.Json, str | datetime)

    def test_a_float_member_refuses_numbers_that_it_cannot_hold(self):
        serde = ms.Json(float)
        self.assertEqual([serde.encode(each) for each in (3, Decimal("0.1"))], [b"3.0", b"0.1"])
        for number in (2**53 + 1, Decimal("0.12345678901234567890")):
            self.assertRaisesRegex(ValueError, "would round", serde.encode, number)
        self.assertRaisesRegex(ValueError, "doesn't fit in a float", serde.decode, b"1e999")

    def test_a_post_init_that_would_change_a_stored_value_again_is_refused(self):
        @dataclass
        class User:
            email: str
            cents: int

            def __post_init__(self):
                self.email = self.email.lower()
                self.cents *= 100

        serde = ms.Json(User)
        self.assertEqual(serde.encode(serde.decode(b'{"email":"A@b","cents":0}')), b'{"email":"a@b","cents":0}')
        self.assertRaisesRegex(TypeError, "would change cents from 100 to 10000", serde.encode, User("a@b", 1))

    def test_state_is_pickled_only_on_request(self):
        for serde in (None, ms.Json(set[int]), ms.Custom(pickle.loads, pickle.dumps)):
            flow = ms.Builder()
            grouped = flow.stream("in").group_by_key()
            if serde is None:
                self.assertRaisesRegex(TypeError, "value=", grouped.aggregate, set(), lambda seen, value: seen | {value})
                continue
            grouped.aggregate(set(), lambda seen, value: seen | {value}, "seen", value=serde)
            driver = ms.TopologyDriver(flow)
            for value in (1, 2, 1):
                driver.send("in", "k", value)
                driver.restart()
            self.assertEqual(driver.table("seen"), {"k": {1, 2}})

    def test_a_sink_writes_dataclasses_and_windowed_keys_as_json(self):
        flow = ms.Builder()
        counts = flow.stream("in").group_by_key().windowed(ms.tumbling(timedelta(seconds=1))).count().to_stream()
        counts.map_values(lambda count: Item(Decimal(count))).to("out", key=ms.JSON)
        driver = ms.TopologyDriver(flow)
        driver.send("in", "k", 0, 1500)
        self.assertEqual(driver.take("out"), [ms.Record({"key": "k", "start_ms": 1000, "end_ms": 2000},
                                                        {"price": 1, "weight": 0, "parts": []}, 1500)])


class NativeSteps(unittest.TestCase):
    FIELDS = ['1', '-7', '0', '-0', '0.1', '0.10', '2.50', '-0.000001', '999999999999999999', '1e2', '1' + '0' * 30,
              '0.' + '3' * 25, '"a"', '"b"', '"\\u0061"', '"é"', '""', 'true', 'false', 'null', '[1, 2]', '{"x" : 1}']

    def outcomes(self, build, serde, documents):
        flow = ms.Builder()
        build(flow.stream("in", value=serde)).to("out", key=ms.JSON, value=ms.JSON)
        failures = []
        driver = ms.TopologyDriver(flow, on_error=lambda failed: failures.append(failed.offset) or ms.OnError.SKIP)
        for number, document in enumerate(documents):
            driver.send_bytes("in", b"k%d" % (number % 7), document.encode(), number * 37 % 200)
        return driver.take("out"), failures

    def compare(self, build, documents):
        native = self.outcomes(build, ms.JSON, documents)
        self.assertEqual(native, self.outcomes(build, OPAQUE_JSON, documents))
        return native[0]

    def test_conditions_and_keys_agree_with_python(self):
        documents = [form % text for text in self.FIELDS for form in
                     ('{"a":{"b":%s}}', ' { "a" : { "b" : 5, "b" : %s } }', '{"a":{"\\u0062":%s}}', '{"a":%s}')]
        passed = 0
        for compare in (operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge):
            for constant in (1, 0.1, Decimal("2.5"), 10**30, "a", "é", True, None):
                with self.subTest(compare=compare, constant=constant):
                    passed += len(self.compare(lambda s: s.filter(compare(ms.field("a", "b"), constant)), documents))
        self.assertGreater(passed, 500)
        self.compare(lambda stream: stream.filter(ms.field("a", "b", default=True)), documents)
        self.compare(lambda stream: stream.map_values(ms.field("a", "b")), documents)
        # An aggregate refuses a bool beside the number that equals it.
        for has_bools in (False, True):
            self.compare(lambda s: s.group_by(ms.field("a", "b"), key=ms.JSON).count().to_stream(),
                         [each for each in documents if ("true" in each or "false" in each) == has_bools])

    def test_aggregates_agree_with_python(self):
        chance = random.Random(1)
        for fields in (self.FIELDS[:8], self.FIELDS):
            documents = ['{"n":%s}' % chance.choice(fields) for _ in range(150)]
            for name in ("sum", "min", "max", "mean"):
                for windowed in (lambda grouped: grouped,
                                 lambda grouped: grouped.windowed(ms.sessions(timedelta(milliseconds=9),
                                                                              grace=timedelta(seconds=1)))):
                    with self.subTest(name):
                        self.assertTrue(self.compare(
                            lambda stream: getattr(windowed(stream.group_by_key()), name)("n").to_stream(), documents))

    def test_the_usual_cases_are_exact_and_call_no_python(self):
        flow = ms.Builder()
        orders = flow.stream("in", timestamp_of=ms.field("at")).filter(ms.field("price") > 0).group_by(ms.field("shop"))
        for name in ("sum", "min", "max", "mean"):
            getattr(orders, name)("price", name).to_stream().to(name)
        orders.windowed(ms.tumbling(timedelta(seconds=1))).count("count").to_stream().to("count", value=ms.JSON)
        driver = ms.TopologyDriver(flow)
        files = set()
        sys.setprofile(lambda frame, *_: files.add(frame.f_code.co_filename.rpartition("/")[2]))
        try:
            for price in (b"0.1", b"0.2", b"-1"):
                driver.send_bytes("in", None, b'{"shop": "s", "at": 1500, "price": %s}' % price)
        finally:
            sys.setprofile(None)
        self.assertEqual(files, {"test_values.py", "_driver.py", "contextlib.py"})
        self.assertEqual([driver.take(name)[-1].value for name in ("sum", "min", "max", "mean")],
                         [Decimal("0.3"), Decimal("0.1"), Decimal("0.2"), 0.15])
        self.assertEqual(driver.table("count"), {ms.Windowed("s", 1000, 2000): 2})

    def test_aggregates_of_floats_reach_later_steps_as_floats(self):
        flow = ms.Builder(value=ms.Json(floats=True))
        stream = flow.stream("in")
        tables = [getattr(stream.group_by_key(), name)(store=name) for name in ("sum", "min", "max")]
        tables += [stream.group_by_key().sum(abs), stream.to_table().group_by(lambda value: ("all", value)).sum()]
        for number, table in enumerate(tables):
            table.to_stream().map_values(lambda result: result * 0.5).to(f"out{number}")
        driver = ms.TopologyDriver(flow)
        for value in (0.1, 0.2):
            driver.send("in", "k", value)
        self.assertEqual([driver.take(f"out{number}")[-1].value for number in range(5)], [0.15, 0.05, 0.1, 0.15, 0.1])
        self.assertEqual(driver.table("sum"), {"k": Decimal("0.3")})

    def test_a_regrouped_sum_takes_old_rows_back(self):
        flow = ms.Builder()
        flow.table("in").group_by(lambda row: (row["shop"], row)).sum("price", "sums")
        driver = ms.TopologyDriver(flow)
        for key, shop, price in (("a", "x", "0.1"), ("b", "x", "0.2"), ("a", "x", "1.25"), ("b", "y", "7")):
            driver.send("in", key, {"shop": shop, "price": Decimal(price)})
        self.assertEqual(driver.table("sums"), {"x": Decimal("1.25"), "y": 7})
