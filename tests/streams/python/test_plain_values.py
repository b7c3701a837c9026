"""Plain Python values need no serde, and the usual mistakes with None, floats and seconds are harmless or loud."""

import contextlib
import copy
import itertools
import json
import math
import numbers
import pickle
import sqlite3
import statistics
import unittest
from collections import deque
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import moldau.streams as ms

SECOND = timedelta(seconds=1)


def steps_returning(result):
    """Each takes a builder and a stream, and gives a stream."""
    async def later(value):
        return result

    def join(left, right):
        return result

    return {
        "map_values": lambda flow, s: s.map_values(lambda v: result),
        "field": lambda flow, s: s.map_values(ms.field("none") if result is None else ms.field("x", default=result)),
        "map": lambda flow, s: s.map(lambda k, v: (k, result)),
        "flat_map": lambda flow, s: s.flat_map(lambda k, v: [(k, result)]),
        "flat_map_values": lambda flow, s: s.flat_map_values(lambda v: (each for each in [result])),
        "map_with_state": lambda flow, s: s.map_with_state(0, lambda n, v: (n, result), "n"),
        "map_batches": lambda flow, s: s.map_batches(lambda values: [result], size=1, wait=SECOND),
        "map_async": lambda flow, s: s.map_async(later, concurrency=1),
        "table": lambda flow, s: s.to_table().map_values(lambda v: result).to_stream(),
        "join with a table": lambda flow, s: s.left_join(flow.table("other"), join),
        "join with a global table": lambda flow, s: s.left_join(flow.global_table("other"), join),
        "join of streams": lambda flow, s: s.join(s, join, ms.within(SECOND, grace=SECOND)),
        "join of tables": lambda flow, s: s.to_table().left_join(flow.table("other"), join).to_stream(),
    }


def run(step, values, **source):
    flow = ms.Builder()
    step(flow, flow.stream("in", **source)).to("out")
    driver = ms.TopologyDriver(flow, start_ms=1_800_000_000_000)
    for value in values:
        driver.send("in", "key", value)
    return [each.value for each in driver.take("out")]


class Tombstones(unittest.TestCase):
    def test_none_is_refused(self):
        for name, step in steps_returning(None).items():
            with self.subTest(name), self.assertRaisesRegex(ms.StreamsError, "Return the new value.*filter.*ms.DELETE"):
                run(step, [{"none": None}])

    def test_delete_writes_one(self):
        for name, step in steps_returning(ms.DELETE).items():
            with self.subTest(name):
                self.assertEqual(run(step, [{}]), [None])

    def test_those_of_a_table_are_forwarded(self):
        def step(flow, stream):
            changes = stream.to_table().to_stream(nulls=True).map(lambda k, v: (k, v)).map_values(lambda v: v)
            return changes.map_batches(list, size=1, wait=SECOND).map_with_state(0, lambda n, v: (n, v), "n")

        self.assertEqual(run(step, [1, None]), [1, None])

    def test_a_list_drops_repeats(self):
        def step(flow, stream):
            return stream.map_with_state(False, lambda seen, v: (True, [] if seen else [v]), "seen").flat_map_values(list)

        self.assertEqual(run(step, [1, 2]), [1])


@dataclass
class Reading:
    rough: float
    exact: Decimal
    either: int | float


class Fractions(unittest.TestCase):
    def test_the_usual_filter_keeps_them_and_their_sum_is_exact(self):
        def step(flow, stream):
            return stream.filter(lambda v: isinstance(v, (int, float))).group_by_key().sum(lambda v: v).to_stream()

        self.assertEqual(str(run(step, [Decimal("0.10"), "bad", Decimal("0.20"), 1])[-1]), "1.30")

    def test_they_work_with_the_standard_library(self):
        number = ms.JSON.decode(b"20.50")
        for kind in (float, Decimal, numbers.Real):
            self.assertIsInstance(number, kind)
        for same in (copy.copy(number), copy.deepcopy(number), pickle.loads(pickle.dumps(number))):
            self.assertEqual(str(same), "20.50")
        self.assertFalse(math.isnan(number))
        self.assertEqual((round(number), str(round(number, 1))), (20, "20.5"))
        self.assertEqual(statistics.mean([number, 20]), Decimal("20.25"))
        self.assertEqual(json.dumps([number], indent=0, default=str), '[\n"20.50"\n]')
        for options in ({}, {"indent": 1}):
            self.assertEqual(json.loads(json.dumps({"n": number}, **options)), {"n": 20.5})
        self.assertRaises(TypeError, json.dumps, Decimal(1))
        with contextlib.closing(sqlite3.connect(":memory:")) as database:
            self.assertEqual(database.execute("SELECT ?", [number]).fetchone(), (20.5,))

    def test_a_dataclass_gets_its_declared_types(self):
        reading = ms.Json(Reading).decode(b'{"rough": 0.1, "exact": 0.10, "either": 0.5}')
        self.assertEqual([type(each) for each in vars(reading).values()], [float, Decimal, float])


class KeysAndCounts(unittest.TestCase):
    def test_integer_keys_are_counted_and_the_counts_are_json(self):
        flow = ms.Builder()
        flow.stream("in").group_by(ms.field("shop")).count("s").to_stream().to("out")
        driver = ms.TopologyDriver(flow)
        for shop in (7, 7, 8):
            driver.send("in", None, {"shop": shop})
        self.assertEqual([each[:2] for each in driver.take("out", key=ms.BYTES, value=ms.BYTES)],
                         [(b"7", b"1"), (b"7", b"2"), (b"8", b"1")])
        self.assertEqual(driver.table("s"), {7: 2, 8: 1})

    def test_a_count_is_binary_on_request(self):
        flow = ms.Builder()
        flow.stream("in").group_by_key().count("s").to_stream().to("out", value=ms.INT64)
        driver = ms.TopologyDriver(flow)
        driver.send("in", "k", 0)
        self.assertEqual(driver.take("out", value=ms.BYTES)[0].value, (1).to_bytes(8))

    def test_an_integer_key_finds_its_row(self):
        flow = ms.Builder()
        flow.stream("in").select_key(ms.field("shop")).join(flow.table("shops"), lambda _, name: name).to("out")
        driver = ms.TopologyDriver(flow)
        driver.send("shops", "7", "Brno")
        driver.send("in", None, {"shop": 7})
        self.assertEqual([each[:2] for each in driver.take("out")], [(7, "Brno")])

    def test_later_steps_get_a_key_with_the_type_that_it_was_chosen_with(self):
        def named(results):
            return results.map_values(lambda key, _: repr(getattr(key, "key", key)))

        minutes = ms.tumbling(timedelta(minutes=1), grace=timedelta(0))
        steps = {
            "count": lambda flow, s: s.group_by_key().count().to_stream(),
            "final results": lambda flow, s: s.group_by_key().windowed(minutes).emit_on_close().count().to_stream(),
            "batch": lambda flow, s: s.map_batches(list, size=1, wait=SECOND).repartition(),
            "regrouped table": lambda flow, s: s.to_table().group_by(lambda key, v: (key, v)).count().to_stream(),
            "joined tables": lambda flow, s: s.to_table().join(s.group_by_key().count(), lambda v, _: v).to_stream(),
            "table with JSON keys": lambda flow, s: s.left_join(flow.table("other", key=ms.JSON), lambda v, _: v),
        }
        for (name, step), key in itertools.product(steps.items(), (7, "7", -(2**70), "007")):
            with self.subTest(name, key=key):
                flow = ms.Builder()
                named(step(flow, flow.stream("in").select_key(ms.field("shop")))).to("out")
                driver = ms.TopologyDriver(flow)
                for time_ms in (0, 120_000):
                    driver.send("in", None, {"shop": key}, time_ms)
                results = driver.take("out")
                self.assertEqual({(each.value, tuple(each.headers)) for each in results}, {(repr(key), ())})

    def test_integers_that_are_joined_with_a_topics_table_have_its_text_keys(self):
        flow = ms.Builder()
        counts = flow.stream("in").group_by(ms.field("shop")).count()
        counts.join(flow.table("shops"), lambda key, count, name: repr(key)).to_stream().to("out")
        driver = ms.TopologyDriver(flow)
        for topic, key, value in (("shops", "7", "Brno"), ("in", None, {"shop": 7}), ("shops", "7", "Zlin")):
            driver.send(topic, key, value)
        self.assertEqual([each.value for each in driver.take("out")], ["'7'", "'7'"])

    def test_a_key_of_another_type_gets_a_remedy(self):
        for key in (True, 1.5, (1, 2)):
            with self.subTest(key), self.assertRaisesRegex(ms.StreamsError, "a TEXT key is a str or an int.*key="):
                run(lambda flow, s, key=key: s.select_key(lambda _: key), [1])


def with_schema(payload):
    """As Connect's JSON converter writes a struct."""
    def schema_of(value):
        if not isinstance(value, dict):
            return {"type": "int32" if isinstance(value, int) else "string", "optional": True}
        return {"type": "struct", "fields": [schema_of(each) | {"field": name} for name, each in value.items()],
                "optional": True}

    return {"schema": schema_of(payload), "payload": payload}


@dataclass
class Customer:
    id: int
    city: str


class ConnectorRecords(unittest.TestCase):
    def test_a_captured_table_is_joined_without_a_serde(self):
        for read in (ms.Builder.table, ms.Builder.global_table):
            with self.subTest(read.__name__):
                flow = ms.Builder()
                orders = flow.stream("orders").select_key(ms.field("customer"))
                orders.left_join(read(flow, "customers", "customers"), lambda _, row: [row]).to("out")
                driver = ms.TopologyDriver(flow)
                row = {"id": 7, "city": "Brno"}
                for time_ms, change in enumerate(({"before": None, "after": row, "op": "c"},
                                                  {"before": row, "after": None, "op": "d"})):
                    event = with_schema(change | {"source": {"connector": "postgresql"}})
                    driver.send_bytes("customers", ms.JSON.encode(with_schema({"id": 7})), ms.JSON.encode(event), time_ms)
                    driver.send("orders", None, with_schema({"customer": 7}), time_ms)
                self.assertEqual([each[:2] for each in driver.take("out")], [(7, [row]), (7, [None])])

    def test_a_type_gets_the_row_and_a_line_its_text(self):
        for record, value, expected in (({"id": 7, "city": "Brno"}, Customer, "Customer(id=7, city='Brno')"),
                                        ("line", None, "'line'")):
            flow = ms.Builder()
            flow.stream("in", value=value).map_values(repr).to("out")
            driver = ms.TopologyDriver(flow)
            driver.send_bytes("in", None, ms.JSON.encode(with_schema(record)))
            self.assertEqual(driver.take("out")[0].value, expected)

    def test_other_objects_and_a_named_serde_stay_whole(self):
        own = [{"schema": "v1", "payload": {"id": 1}}, {"schema": {"type": "order"}, "payload": {"id": 1}}]
        self.assertEqual(run(lambda flow, s: s, own), own)
        self.assertEqual(run(lambda flow, s: s, [with_schema({"id": 1})], value=ms.JSON), [with_schema({"id": 1})])


class Messages(unittest.TestCase):
    def test_seconds_are_a_read_error(self):
        for time_of in (ms.field("t"), lambda v: v["t"]):
            with self.assertRaisesRegex(ms.StreamsError, "looks like seconds"):
                run(lambda flow, s: s, [{"t": 1_700_000_000}], timestamp_of=time_of)
            self.assertEqual(len(run(lambda flow, s: s, [{"t": 5}, {"t": 1_700_000_000_000}], timestamp_of=time_of)), 2)

    def test_a_sum_names_its_null_field_and_a_remedy(self):
        with self.assertRaisesRegex(ms.StreamsError, "in the field amount.*Filter.*OnError.SKIP"):
            run(lambda flow, s: s.group_by_key().sum("amount").to_stream(), [{"amount": None}])

    def test_a_connectors_record_gets_a_remedy(self):
        with self.assertRaisesRegex(ms.StreamsError, "value=ms.ROWS"):
            run(lambda flow, s: s.map_values(ms.field("id")), [{"schema": None, "payload": {"id": 1}}], value=ms.JSON)

    def test_a_bounded_deque_gets_a_remedy(self):
        def step(flow, stream):
            return stream.map_with_state(deque(maxlen=2), lambda last, v: (last, v), "last")

        with self.assertRaisesRegex(Exception, "keep a list instead"):
            run(step, [1])

    def test_a_member_without_an_annotation_is_named(self):
        @dataclass
        class Totals:
            count: int = 0
            total = 0
            LIMIT = 5

        with self.assertLogs("moldau.streams") as logs:
            ms.Builder().stream("in").group_by_key().aggregate(Totals(), lambda totals, v: totals, "totals")
        self.assertRegex("".join(logs.output), r"^[^.]*\.streams:state doesn't keep Totals.total,[^.]*$")

    def test_an_attribute_that_the_dataclass_lacks_is_named_once(self):
        @dataclass
        class Order:
            cents: int

            def __post_init__(self):
                self.euros = self.cents / 100

        def enrich(cents):
            order = Order(cents)
            order.country = "CZ"
            return order

        with self.assertLogs("moldau.streams") as logs:
            self.assertEqual(run(lambda flow, s: s.map_values(enrich), [1, 2]), [{"cents": 1}, {"cents": 2}])
        self.assertEqual([line.split(":")[2].split(",")[0] for line in logs.output], ["Order.country isn't written"])

    def test_repartition_takes_its_partitions_by_position(self):
        self.assertEqual(run(lambda flow, s: s.repartition("orders", 4), [1]), [1])
