"""The steps that only Python has: batches, async functions, a stateful map, and conditions."""

import asyncio
import enum
import operator
import pickle
import types
import unittest
import uuid
from dataclasses import dataclass
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from typing import Literal, NamedTuple, NotRequired, TypedDict

import moldau.streams as ms

SECOND = timedelta(seconds=1)


class Point(NamedTuple):
    x: float
    y: float = 0.0


class Row(TypedDict):
    at: Point
    note: NotRequired[str]


@dataclass
class Opened:
    id: int


@dataclass
class Closed:
    id: int
    reason: str


@dataclass
class Paid:
    id: int
    kind: Literal["paid"] = "paid"


@dataclass
class Reopened:
    id: int


class Case(unittest.TestCase):
    def setUp(self):
        self.flow = ms.Builder()
        self.stream = self.flow.stream("in")

    def results(self, values, key="k", **options):
        self.driver = ms.TopologyDriver(self.flow, **options)
        for value in values:
            self.driver.send("in", key, value)
        return self.take()

    def take(self, topic="out"):
        return [record.value for record in self.driver.take(topic)]


class Annotations(Case):
    def test_a_step_may_be_annotated_with_a_name_that_only_type_checkers_know(self):
        def double(value: OnlyForCheckers) -> OnlyForCheckers:  # noqa: F821
            return value * 2

        self.stream.map_values(double).to("out")
        self.assertEqual(self.results([21]), [42])


class Batches(Case):
    def test_a_batch_leaves_by_size_or_by_time_and_survives_a_restart(self):
        calls = []
        self.stream.map_batches(lambda values: calls.append(values) or [-n for n in values], size=3, wait=SECOND).to("out")
        self.assertEqual(self.results([1, None, 2, 3]), [-1, None, -2])
        self.driver.send("in", None, 4, 77, headers=[("trace", b"\xff")])
        self.driver.restart()
        self.driver.advance_wall_clock(0.9 * SECOND)
        self.assertEqual(self.take(), [])
        self.driver.advance_wall_clock(0.1 * SECOND)
        self.assertEqual(self.driver.take("out"), [ms.Record("k", -3, 0), ms.Record(None, -4, 77, [("trace", b"\xff")])])
        self.driver.restart()
        self.driver.advance_wall_clock(2 * SECOND)
        self.assertEqual(calls, [[1, 2], [3, 4]])

    def test_every_record_of_a_failed_batch_becomes_a_dead_letter(self):
        self.stream.map_batches(lambda values: [6 // n for n in values], size=2, wait=SECOND).to("out")
        self.assertEqual(self.results([1, 0, 2, 3], on_error=ms.OnError.DEAD_LETTER, dead_letter_topic="dead"), [3, 2])
        self.assertEqual(self.take("dead"), [1, 0])

    def test_a_wrong_number_of_results_is_refused(self):
        self.stream.map_batches(lambda values: values[1:], size=2, wait=SECOND)
        self.assertRaisesRegex(ms.StreamsError, "1 results for 2 values", self.results, [1, 2])

    def test_async_calls_overlap_up_to_the_limit_but_never_for_one_key(self):
        running, overlaps = [], []

        async def call(key, number):
            running.append(key)
            overlaps.append(list(running))
            # Later records finish first.
            for _ in range(20 - number):
                await asyncio.sleep(0)
            running.remove(key)
            return 60 // number

        self.stream.map_async(call, concurrency=3).to("out")
        self.results([], on_error=ms.OnError.DEAD_LETTER, dead_letter_topic="dead")
        for number, key in enumerate("abcdded"):
            self.driver.send("in", key, number)
        self.driver.advance_wall_clock(SECOND)
        self.assertEqual((self.take(), self.take("dead")), ([60, 30, 20, 15, 12, 10], [0]))
        self.assertEqual(["".join(keys) for keys in overlaps], ["a", "ab", "abc", "d", "d", "de", "d"])


class State(Case):
    def test_a_stateful_map_repartitions_and_keeps_a_state_for_each_key(self):
        def collect(seen, word):
            seen.append(word)
            return ms.DELETE if len(seen) == 3 else seen, " ".join(seen)

        with self.assertNoLogs("moldau.streams"):
            self.stream.select_key(lambda word: word[0]).map_with_state([], collect, "seen").to("out")
            self.assertEqual(self.results(["a1", "b1", "a2", "a3", "a4"]), ["a1", "b1", "a1 a2", "a1 a2 a3", "a4"])
        self.assertIn("seen-repartition", self.flow.describe())

    def test_processors_are_closed_and_a_changed_key_before_a_store_is_reported(self):
        closed = []

        class Closing(ms.Processor):
            def process(self, record):
                pass

            def close(self):
                closed.append(self)
                self.context.request_commit()

        self.flow.add_store("rows")
        self.stream.select_key(str).process(Closing, stores=["rows"])
        with self.assertLogs("moldau.streams") as logs:
            self.results([1])
            self.driver.restart()
            self.assertEqual(len(closed), 1)
            self.driver.close()
        self.assertRaisesRegex(ms.StreamsError, "is closed", self.take)
        self.assertEqual(len(set(closed)), 2)
        self.assertIn("call repartition()", logs.output[0])
        self.assertIn("Closing.close failed", logs.output[1])


class Values(Case):
    def test_json_numbers_compare_and_compute_with_floats_as_they_print(self):
        for tenths in range(1, 10):
            number = ms.JSON.decode(b"0.%d" % tenths)
            for compare in (operator.eq, operator.ne, operator.lt, operator.le, operator.gt, operator.ge):
                for limit in (0.1, 0.3, 0.8):
                    self.assertEqual(compare(number, limit), compare(tenths / 10, limit))
                    self.assertEqual(compare(limit, number), compare(limit, tenths / 10))
        price = ms.JSON.decode(b"19.90")
        self.assertIsInstance(price, Decimal)
        self.assertEqual(ms.JSON.encode([price * 1.1, 0.5 * round(-price + 1, 1), sum([price, price]) / 0.5]),
                         b"[21.890,-9.45,79.6]")
        self.assertEqual(pickle.dumps(price), pickle.dumps(Decimal("19.90")))
        self.assertIn(price, {Decimal("19.9")})

    def test_a_typed_field_compares_with_the_constant_that_json_has_for_it(self):
        status, one = enum.Enum("Status", {"PAID": "paid", "OPEN": "open"}), uuid.UUID(int=1)
        noon = datetime(2024, 1, 2, 12, tzinfo=timezone.utc)
        for typed, same, other in ((status.PAID, "paid", "open"), (status.PAID, status.PAID, status.OPEN),
                                   (one, str(one), ""), (noon.date(), "2024-01-02", "2024-01-03"),
                                   (noon, "2024-01-02T12:00:00Z", None)):
            with self.subTest(typed):
                x = ms.field("x")
                conditions = x == same, x != other, x.isin([same, other]), x == other, x.isin([other])
                self.assertEqual([each({"x": typed}) for each in conditions], [True, True, True, False, False])
        self.assertTrue((ms.field("x") > "2024-01-02T12:30:00+01:00")({"x": noon}))

    def test_conditions_combine(self):
        condition = ((ms.field("n") > 1) & ~ms.field("tag").isin(["x", 0.1])) | ms.field("vip", default=False)
        self.stream.filter(condition).to("out")
        values = [{"n": 2, "tag": "y"}, {"n": 0, "vip": True}, {"n": 2, "tag": []}, {"n": 1}, {"n": 2, "tag": "x"},
                  {"n": 2, "tag": 0.1}]
        self.assertEqual(self.results(values), values[:3])
        self.assertRaisesRegex(TypeError, "parentheses", lambda: ms.field("a") > 1 & ms.field("b"))

    def test_a_field_is_an_attribute_of_any_object_but_no_method(self):
        self.assertEqual(ms.field("at", "x", default=None)(types.SimpleNamespace(at=Point(1.5))), 1.5)
        for value in (Point(1.5), [], "text", {}):
            self.assertIsNone(ms.field("count", default=None)(value))

    def test_named_tuples_typed_dicts_and_unions_come_back(self):
        for kind, value in ((Point, Point(0.1)), (Row, {"at": Point(1.0, 2.0), "more": [1]}),
                            (list[Opened | Closed | Paid | int], [Opened(1), Closed(1, "why"), Paid(1), 1])):
            serde = ms.Json(kind)
            self.assertEqual(repr(serde.decode(serde.encode(value))), repr(value))
        self.assertRaisesRegex(TypeError, "needs the member at", ms.Json(Row).decode, b"{}")
        self.assertRaisesRegex(TypeError, "come back as a Opened", ms.Json(Opened | Reopened).encode, Reopened(1))
        self.flow.stream("events", value=Opened | Closed).map_values(lambda event: type(event).__name__).to("out")
        self.results([])
        self.driver.send("events", "k", Closed(1, "why"))
        self.assertEqual(self.take(), ["Closed"])
