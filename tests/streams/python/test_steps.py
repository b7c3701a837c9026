"""How steps call Python functions: their arguments, exceptions and mistakes, and processors."""

import sys
import unittest
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal

import moldau.streams as ms


@dataclass
class Total:
    cents: int = 0


def values(records):
    return [record.value for record in records]


class RepartitionedJoins(unittest.TestCase):
    def test_a_stream_needs_only_to_read_its_values(self):
        registry = ms.SchemaRegistry("mock://joins")
        schema = '{"type": "record", "name": "Order", "fields": [{"name": "cents", "type": "long"}]}'
        writer = ms.Builder()
        writer.stream("in").to("orders", value=ms.Avro(registry, schema, subject="orders-value"))
        writing = ms.TopologyDriver(writer)
        writing.send("in", "k", {"cents": 5})
        avro = writing.take("orders", value=ms.BYTES)[0].value
        for serde, data in ((ms.Avro(registry), avro), (ms.Custom(lambda data: {"cents": int(data)}, repr), b"5")):
            flow = ms.Builder()
            orders = flow.stream("orders", value=serde)
            orders.join(flow.table("rates"), lambda order, rate: order["cents"] * rate).to("out")
            self.assertIn("orders-input-repartition", flow.describe())
            driver = ms.TopologyDriver(flow)
            driver.send("rates", "k", 3)
            driver.send_bytes("orders", b"k", data)
            self.assertEqual(values(driver.take("out")), [15])


class Functions(unittest.TestCase):
    def setUp(self):
        self.flow = ms.Builder()
        self.stream = self.flow.stream("in")

    def test_an_exception_stops_with_its_traceback_and_its_record(self):
        self.stream.map_values(lambda value: 1 // value, name="divide").to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", 1)
        with self.assertRaisesRegex(ms.StreamsError, r"(?s)divide, with .* in-0 at offset 1.*1 // value") as raised:
            driver.send("in", "k", 0)
        self.assertIsInstance(raised.exception.__cause__, ZeroDivisionError)

    def test_a_handler_gets_the_exception_and_the_record(self):
        self.stream.map_values(lambda value: 1 // value).to("out")
        seen = []
        driver = ms.TopologyDriver(self.flow, dead_letter_topic="dead",
                                   on_error=lambda failed: seen.append(failed) or ms.OnError.DEAD_LETTER)
        for data in (b"0", b"{", b"1"):
            driver.send_bytes("in", b"k", data)
        self.assertEqual([(each.step, each.offset, each.key, each.value, type(each.exception)) for each in seen],
                         [("process", 0, b"k", b"0", ZeroDivisionError), ("read", 1, b"k", b"{", type(None))])
        self.assertEqual(values(driver.take("dead", value=ms.BYTES)), [b"0", b"{"])
        self.assertEqual(values(driver.take("out")), [1])

    def test_no_policy_skips_an_exit_or_an_unavailable_service(self):
        for kind in (SystemExit, KeyboardInterrupt, ms.Unavailable):
            def fail(_):
                raise kind("now")

            for build in (lambda flow: flow.stream("in").for_each(fail),
                          lambda flow: flow.stream("in", value=ms.Custom(fail, ms.JSON.encode)).to("out"),
                          lambda flow: flow.stream("in", timestamp_of=fail).to("out")):
                flow = ms.Builder()
                build(flow)
                with self.subTest(kind), self.assertRaises(Exception if kind is ms.Unavailable else kind):
                    ms.TopologyDriver(flow, on_error=ms.OnError.SKIP).send("in", "k", 1)

    def test_a_handler_without_a_decision_stops(self):
        self.stream.to("out")
        with self.assertRaisesRegex(ms.StreamsError, "must return an OnError"):
            ms.TopologyDriver(self.flow, on_error=lambda failed: None).send_bytes("in", None, b"{")

    def test_functions_are_not_called_for_null_values(self):
        self.stream.map_values(abs).to("mapped")
        self.stream.filter(abs).to("filtered")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", None, headers=[("trace", b"1")])
        self.assertEqual(driver.take("mapped"), [ms.Record("k", None, 0, [("trace", b"1")])])
        self.assertEqual(driver.take("filtered"), [])

    def test_a_change_of_an_argument_does_not_reach_another_branch(self):
        made = self.stream.map_values(lambda value: {"list": [value], "total": Total()})
        made.for_each(lambda value: (value["list"].clear(), setattr(value["total"], "cents", 9)))
        made.to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", 1)
        self.assertEqual(values(driver.take("out")), [{"list": [1], "total": {"cents": 0}}])

    def test_a_generator_may_change_an_object_after_yielding_it(self):
        def lines(order):
            for order["line"]["item"] in order.pop("items"):
                yield order

        self.stream.flat_map_values(lines).to("values")
        self.stream.flat_map(lambda order: (("k", each) for each in lines(order))).to("pairs")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", {"items": [1, 2], "line": {}})
        for topic in ("values", "pairs"):
            self.assertEqual(values(driver.take(topic)), [{"line": {"item": 1}}, {"line": {"item": 2}}])

    def test_a_coroutine_or_generator_that_nobody_would_run_is_refused(self):
        async def save(value):
            pass

        def generate(value):
            yield value

        def begin(value):
            coroutine = save(value)
            self.addCleanup(coroutine.close)
            return coroutine

        class Timer(ms.Processor):
            def init(self):
                self.context.every(timedelta(seconds=1), begin, clock="stream")

            def process(self, record):
                pass

        for number, build in enumerate((lambda s: s.for_each(begin), lambda s: s.peek(generate), lambda s: s.filter(begin),
                                        lambda s: s.process(Timer))):
            flow = ms.Builder()
            build(flow.stream("in"))
            with self.subTest(number), self.assertRaisesRegex(ms.StreamsError, "this step doesn't run"):
                driver = ms.TopologyDriver(flow)
                for time_ms in (0, 2000):
                    driver.send("in", "k", 1, time_ms)

    def test_the_driver_shows_a_table_with_composite_keys(self):
        grouped = self.stream.group_by(lambda value: ("a", value), key=ms.JSON)
        grouped.count("all")
        grouped.windowed(ms.tumbling(timedelta(seconds=1))).count("windows")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", 7)
        self.assertEqual(driver.table("all"), {("a", 7): 1})
        self.assertEqual(driver.table("windows"), {ms.Windowed(("a", 7), 0, 1000): 1})

    def test_each_key_begins_with_its_own_aggregate_and_old_rows_stay_unchanged(self):
        def add(total, cents):
            total.cents += cents
            return total

        totals = self.stream.group_by_key().aggregate(Total(), add, "totals")
        totals.group_by(lambda total: ("all", total.cents)).sum(store="all")
        self.stream.group_by_key().aggregate(0.0, lambda total, cents: total + cents / 4, "floats")
        self.stream.group_by_key().aggregate(Decimal(0), lambda total, cents: (total + cents) / 1, "decimals")
        driver = ms.TopologyDriver(self.flow)
        for key, cents in (("a", 1), ("b", 10), ("a", 100)):
            driver.send("in", key, cents)
        self.assertEqual(driver.table("totals"), {"a": Total(101), "b": Total(10)})
        self.assertEqual(driver.table("all"), {"all": 111})
        self.assertEqual(driver.table("floats"), {"a": 25.25, "b": 2.5})
        self.assertEqual(repr(driver.table("decimals")["a"]), "Decimal('101')")

    def test_results_of_the_wrong_shape_are_refused(self):
        for build, reason in ((lambda s: s.group_by_key().aggregate([], list.append), "returned None"),
                              (lambda s: s.map(lambda value: "ab"), "pair of key and value"),
                              (lambda s: s.flat_map_values(str), "returned a str"),
                              (lambda s: s.group_by(float).count(), "a TEXT key is a str or an int, not float"),
                              (lambda s: s.group_by_key().sum("a.b"), r"use field\('a', 'b'\)"),
                              (lambda s: s.to("out", value=ms.Avro(ms.SchemaRegistry("mock://a"), '"int"')), "subject="),
                              (lambda s: s.filter(ms.field("amuont") > 0), "no field amuont")):
            flow = ms.Builder()
            build(flow.stream("in"))
            with self.subTest(reason), self.assertRaisesRegex(ms.StreamsError, reason):
                ms.TopologyDriver(flow).send("in", "k", 1)

    def test_mistakes_are_refused_when_the_step_is_added(self):
        async def later(value):
            return value

        grouped = self.stream.group_by_key()
        for mistake, reason in ((lambda: self.stream.filter(later), "async"),
                                (lambda: self.stream.filter(lambda: True), "1 or 2 arguments"),
                                (lambda: ms.tumbling(60), "timedelta"),
                                (lambda: ms.field("a") > 1 and ms.field("b") > 1, "chain filters"),
                                (lambda: self.stream.join(self.stream, max), "needs windows"),
                                (lambda: self.stream.join(self.flow.table("rows"), max, on=abs), "call select_key"),
                                (lambda: grouped.aggregate(Total, max), "first aggregate is a value"),
                                (lambda: self.stream.merge(ms.Builder().stream("in")), "different builders"),
                                (lambda: self.flow.stream("in", value=ms.TEXT), "read twice"),
                                (lambda: grouped.reduce(ms.field("a")), "two values"),
                                (lambda: grouped.windowed(ms.sessions(timedelta(1))).aggregate(0, max), "merge=")):
            with self.subTest(reason), self.assertRaisesRegex((TypeError, ValueError), reason):
                mistake()

    def test_the_events_time_comes_from_a_datetime(self):
        self.flow.stream("timed", timestamp_of=datetime.fromisoformat).to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send("timed", "k", "1970-01-01T01:00:01.5+01:00")
        self.assertEqual(driver.take("out")[0].timestamp_ms, 1500)
        self.assertRaisesRegex(ms.StreamsError, "time zone", driver.send, "timed", "k", "1970-01-01T01:00:01")

    def test_the_events_time_comes_from_text_or_a_fraction_of_ms(self):
        self.flow.stream("timed", timestamp_of=ms.field("at")).to("out")
        driver = ms.TopologyDriver(self.flow)
        for at in ("2024-01-01T10:00:00Z", "2024-01-01 11:00:00.0004+01:00", 1_704_103_200_000.5):
            driver.send("timed", "k", {"at": at})
            self.assertEqual(driver.take("out")[0].timestamp_ms, 1_704_103_200_000)
        for at, reason in (("2024-01-01T10:00:00", "time zone"), ("soon", "'soon'"), (1_704_103_200.5, "like seconds")):
            self.assertRaisesRegex(ms.StreamsError, reason, ms.TopologyDriver(self.flow).send, "timed", "k", {"at": at})

    def test_aggregates_take_decimals_that_are_written_as_text(self):
        self.stream.group_by_key().sum("amount", "sums")
        self.stream.group_by_key().max("amount", "highest")
        driver = ms.TopologyDriver(self.flow)
        for amount in ("9.50", 1, "-0.25", "1E+1"):
            driver.send("in", "k", {"amount": amount})
        self.assertEqual((driver.table("sums"), driver.table("highest")), ({"k": Decimal("20.25")}, {"k": 10}))
        self.assertRaisesRegex(ms.StreamsError, "expected a number", driver.send, "in", "k", {"amount": "NaN"})

    def test_a_missing_serde_gets_advice_without_the_packages_traceback(self):
        def run(**serde):
            flow = ms.Builder()
            flow.stream("in").map(lambda cents: ("all", Total(cents)), **serde).to_table("totals")
            driver = ms.TopologyDriver(flow)
            driver.send("in", "k", 5)
            return driver.table("totals")

        with self.assertRaisesRegex(ms.StreamsError, "pass value=Total to the step whose function returns it") as raised:
            run()
        self.assertNotIn("\n", str(raised.exception))
        self.assertIsInstance(raised.exception.__cause__, TypeError)
        self.assertEqual(run(value=Total), {"all": Total(5)})

    def test_a_join_on_a_number_finds_a_text_key_and_a_json_key(self):
        def take_name(_, name):
            return name

        def run(is_global, **serde):
            flow = ms.Builder()
            if is_global:
                flow.stream("in").join(flow.global_table("names", **serde), take_name, on=ms.field("id")).to("out")
            else:
                flow.stream("in").select_key(ms.field("id"), key=ms.JSON).join(
                    flow.table("names", **serde), take_name).to("out")
            driver = ms.TopologyDriver(flow)
            driver.send_bytes("names", b"7", b'"tea"')
            driver.send("in", "k", {"id": 7})
            return values(driver.take("out"))

        for is_global in (False, True):
            self.assertEqual(run(is_global), ["tea"])
            self.assertEqual(run(is_global, key=ms.JSON), ["tea"])

    def test_binary_input_gets_advice_on_its_serde(self):
        self.assertRaisesRegex(ms.StreamsError, "Avro, or INT64", ms.JSON.decode, ms.INT64.encode(1))

    def test_a_function_cannot_call_its_driver(self):
        self.stream.for_each(lambda value: driver.restart())
        driver = ms.TopologyDriver(self.flow)
        self.assertRaisesRegex(ms.StreamsError, "the driver is busy", driver.send, "in", "k", 1)

    def test_records_leave_no_references_behind(self):
        shared = [Decimal(1)]
        self.stream.map_values(lambda _: shared).group_by_key().aggregate([], lambda _, value: value).to_stream().to("out")
        driver = ms.TopologyDriver(self.flow)
        counts = []
        for _ in range(3):
            for _ in range(100):
                driver.send("in", "k", {"a": ["b", Decimal("1.5")]})
            driver.take("out")
            counts.append((sys.getrefcount(shared), sys.getallocatedblocks()))
        self.assertEqual(counts[1][0], counts[2][0])
        self.assertLess(counts[2][1] - counts[1][1], 50)


class Processors(unittest.TestCase):
    def test_a_punctuation_scans_and_empties_a_store(self):
        contexts = []

        class Batcher(ms.Processor):
            def init(self):
                contexts.append(self.context)
                self.rows = self.context.store("rows")
                self.timer = self.context.every(timedelta(seconds=1), self.flush, clock="wall_clock")

            def process(self, record):
                self.rows.put(record.key, record.value)

            def flush(self, now_ms):
                for key, value in self.rows.scan():
                    self.context.forward(key, value, headers=[("at", b"%d" % now_ms)])
                    self.rows.erase(key)
                self.timer.cancel()

        flow = ms.Builder()
        flow.add_store("rows")
        flow.stream("in").process(Batcher, stores=["rows"]).to("out")
        driver = ms.TopologyDriver(flow)
        for number in range(600):
            driver.send("in", f"{number:03}", number)
        driver.advance_wall_clock(timedelta(seconds=1))
        self.assertEqual(driver.take("out"), [ms.Record(f"{n:03}", n, 1000, [("at", b"1000")]) for n in range(600)])
        driver.send("in", "last", 1)
        driver.advance_wall_clock(timedelta(seconds=5))
        self.assertEqual(driver.table("rows"), {"last": 1})
        del driver
        self.assertRaisesRegex(ms.StreamsError, "only in their processor", contexts[0].forward, "k", 1)

    def test_process_values_keeps_the_key_and_needs_no_repartition(self):
        class Origin(ms.Processor):
            def process(self, record):
                self.context.forward_value(self.context.origin)

        flow = ms.Builder()
        flow.stream("in").process_values(Origin).to_table("last")
        driver = ms.TopologyDriver(flow)
        driver.send("in", "k", 1)
        self.assertEqual(driver.table("last"), {"k": ("in", 0, 0)})
        self.assertNotIn("repartition", flow.describe())
