"""Stream time, late records, and the driver's likeness to an application."""

import contextlib
import decimal
import os
import tempfile
import unittest
from datetime import timedelta

import moldau.streams as ms

SECOND = timedelta(seconds=1)


@contextlib.contextmanager
def driver_warnings():
    """The driver writes its warnings to the process's standard error. The list has them after the block."""
    lines = []
    with tempfile.TemporaryFile("w+") as log:
        before = os.dup(2)
        os.dup2(log.fileno(), 2)
        try:
            yield lines
        finally:
            os.dup2(before, 2)
            os.close(before)
        log.seek(0)
        lines.extend(log)


class Time(unittest.TestCase):
    def setUp(self):
        self.flow = ms.Builder()

    def test_a_deletion_does_not_move_the_time_that_the_program_chose(self):
        self.flow.stream("in", timestamp_of=ms.field("at")).group_by_key().windowed(ms.tumbling(SECOND)).sum("at", "sums")
        driver = ms.TopologyDriver(self.flow, start_ms=10**12)
        for value in (None, {"at": 1}, None, {"at": 2}):
            driver.send("in", "k", value)
        self.assertEqual(driver.table("sums"), {ms.Windowed("k", 0, 1000): 3})

    def test_a_map_warns_when_it_drops_a_replaced_session_and_its_advice_works(self):
        def results(nulls):
            flow = ms.Builder()
            windows = ms.sessions(5 * SECOND, grace=timedelta(0))
            counts = flow.stream("in").group_by_key().windowed(windows).count("s").to_stream(nulls=nulls)
            counts.map(lambda session, count: (f"{session.start_ms}-{session.end_ms}", count)).to("out")
            driver = ms.TopologyDriver(flow)
            with driver_warnings() as warnings:
                for time_ms in range(3):
                    driver.send("in", "k", 1, time_ms)
            return {record.key: record.value for record in driver.take("out")}, "".join(warnings)

        self.assertIn("pass nulls=True", results(nulls=False)[1])
        self.assertEqual(results(nulls=True), ({"0-0": None, "0-1": None, "0-2": 3}, ""))

    def test_the_programs_own_nulls_are_left_out_without_a_warning(self):
        self.flow.stream("in").map_values(lambda n: n or ms.DELETE).filter(lambda n: n is not None).to("kept")
        driver = ms.TopologyDriver(self.flow)
        with driver_warnings() as warnings:
            for value in (0, 1, 2):
                driver.send("in", "k", value, 1000 * value)
        self.assertEqual(warnings, [])
        self.assertEqual([record.value for record in driver.take("kept")], [1, 2])

    def test_a_record_is_late_once_one_of_its_windows_has_closed(self):
        self.flow.send_late_records_to("late")
        grouped = self.flow.stream("in").group_by_key()
        for _ in range(2):
            grouped.windowed(ms.hopping(2 * SECOND, SECOND)).count()
        driver = ms.TopologyDriver(self.flow)
        for time_ms in (5000, 4500, 3500):
            driver.send("in", "k", time_ms, time_ms, headers=[("trace", b"1")])
        self.assertEqual(driver.take("late"), [ms.Record("k", each, each, [("trace", b"1")]) for each in (4500, 3500)])

    def test_an_unmatched_record_waits_for_the_grace_period_even_if_it_is_out_of_order(self):
        self.flow.stream("left").outer_join(self.flow.stream("right"), lambda *pair: pair,
                                            ms.within(2 * SECOND, grace=60 * SECOND)).to("out")
        driver = ms.TopologyDriver(self.flow)
        for topic, key, seconds in (("left", "x", 105), ("left", "k", 100), ("right", "k", 101), ("right", "late", 42)):
            driver.send(topic, key, seconds, seconds * 1000)
        self.assertEqual([record.value for record in driver.take("out")], [[100, 101], [None, 42]])

    def test_a_restart_keeps_the_windows_that_wait_for_a_batch(self):
        self.flow.use_watermarks()
        batched, direct = self.flow.stream("in").branch(lambda value: value == "batched", ms.OTHERWISE)
        merged = batched.map_batches(list, size=9, wait=SECOND).merge(direct)
        merged.group_by_key().windowed(ms.tumbling(SECOND)).emit_on_close().count().to_stream().to("out")
        driver = ms.TopologyDriver(self.flow)
        for value, time_ms in (("direct", 0), ("batched", 1), ("direct", 9000)):
            driver.send("in", "k", value, time_ms)
        driver.restart()
        driver.advance_wall_clock(2 * SECOND)
        self.assertEqual([record.value for record in driver.take("out")], [2])

    def test_the_topic_of_late_records_is_no_input(self):
        self.flow.send_late_records_to("in")
        self.flow.stream("in").to("out")
        self.assertRaisesRegex(ms.StreamsError, "read again without end", ms.TopologyDriver, self.flow)

    def test_the_wall_clock_closes_windows_after_its_delay(self):
        self.flow.use_watermarks(idle=SECOND)
        self.flow.close_windows_by_wall_clock(5 * SECOND)
        self.flow.stream("in").group_by_key().windowed(ms.tumbling(SECOND)).emit_on_close().count().to_stream().to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", 1)
        driver.advance_wall_clock(timedelta(milliseconds=5999))
        self.assertEqual(driver.take("out"), [])
        driver.advance_wall_clock(timedelta(milliseconds=1))
        self.assertEqual(driver.take("out"), [ms.Record(ms.Windowed("k", 0, 1000), 1, 0)])

    def test_the_driver_refuses_a_time_in_microseconds(self):
        self.flow.stream("in", timestamp_of=ms.field()).to("out")
        self.assertRaisesRegex(ms.StreamsError, "year 9999", ms.TopologyDriver(self.flow).send, "in", "k", 17 * 10**14)

    def test_functions_do_not_see_the_callers_decimal_context(self):
        self.flow.stream("in").map_values(lambda number: number / 3).to("out")
        driver = ms.TopologyDriver(self.flow)
        with decimal.localcontext(prec=2):
            driver.send("in", "k", 1.0)
        self.assertEqual(str(driver.take("out")[0].value), "0." + "3" * 28)

    def test_a_punctuation_of_the_wall_clock_does_not_close_windows_of_event_time(self):
        class Beating(ms.Processor):
            def init(self):
                self.context.every(SECOND, lambda _: self.context.forward("beat", 1), clock="wall_clock")

            def process(self, record):
                self.context.forward(record.key, record.value)

        stream = self.flow.stream("in", timestamp_of=ms.field())
        stream.process(Beating).group_by_key().windowed(ms.tumbling(SECOND)).count("counts")
        stream.process(Beating).to("out")
        driver = ms.TopologyDriver(self.flow, start_ms=10**12)
        driver.send("in", "k", 1)
        driver.advance_wall_clock(SECOND)
        driver.send("in", "k", 2)
        self.assertEqual(driver.table("counts")[ms.Windowed("k", 0, 1000)], 2)
        self.assertEqual([record.timestamp_ms for record in driver.take("out")], [1, 10**12 + 1000, 2])

    def test_the_wall_clock_waits_for_batches_and_for_the_final_results_of_earlier_windows(self):
        self.flow.use_watermarks(idle=SECOND)
        self.flow.close_windows_by_wall_clock(SECOND)
        batched = self.flow.stream("in").map_batches(list, size=9, wait=30 * SECOND)
        visits = batched.group_by_key().windowed(ms.sessions(60 * SECOND)).emit_on_close().count().to_stream()
        visits.group_by(lambda _: "all").windowed(ms.tumbling(SECOND)).emit_on_close().count().to_stream().to("out")
        driver = ms.TopologyDriver(self.flow)
        driver.send("in", "k", 1)
        for _ in range(70):
            driver.advance_wall_clock(SECOND)
        self.assertEqual(driver.take("out"), [ms.Record(ms.Windowed("all", 0, 1000), 1, 0)])

    def test_the_program_chooses_the_time_of_a_deletion_in_a_versioned_table(self):
        def joined(**options):
            flow = ms.Builder()
            rows = flow.table("rows", ms.Store("rows", history=100 * SECOND), timestamp_of=ms.field(), **options)
            flow.stream("in").left_join(rows, lambda _, row: [row]).to("out")
            driver = ms.TopologyDriver(flow)
            driver.send("rows", "k", 1000)
            driver.send("rows", "k", None, 5000)
            for time_ms in (2000, 6000):
                driver.send("in", "k", 1, time_ms)
            return [record.value for record in driver.take("out")]

        with self.assertNoLogs("moldau.streams"):
            self.assertEqual(joined(deletion_time="record"), [[1000], [None]])
            self.assertEqual(joined(deletion_time="partition"), [[None], [None]])
        with self.assertLogs("moldau.streams", "WARNING"):
            joined()

    def test_with_watermarks_a_timer_fires_at_each_multiple_of_its_interval_before_the_later_records(self):
        class Ticking(ms.Processor):
            def init(self):
                self.context.every(10 * SECOND, lambda _: self.context.forward("k", "tick"), clock="stream")

            def process(self, record):
                self.context.forward(record.key, record.value)

        self.flow.use_watermarks()
        self.flow.stream("in").process(Ticking).to("out")
        driver = self.sent([("in", "k", 5), ("in", "k", 30)])
        self.assertEqual([(record.value, record.timestamp_ms // 1000) for record in driver.take("out")],
                         [(5, 5), ("tick", 10), ("tick", 20), ("tick", 30), (30, 30)])
        driver.restart()
        driver.send("in", "k", "far ahead", 10**12)
        times_ms = [record.timestamp_ms for record in driver.take("out")]
        self.assertEqual(times_ms, [*range(40_000, 10_040_000, 10_000), 10**12, 10**12])

    def sent(self, records):
        driver = ms.TopologyDriver(self.flow)
        for topic, key, second in records:
            driver.send(topic, key, second, second * 1000)
        return driver

    def test_with_watermarks_a_left_join_waits_its_grace_period_for_the_partner_of_a_late_record(self):
        self.flow.use_watermarks()
        windows = ms.within(2 * SECOND, grace=60 * SECOND)
        self.flow.stream("left").left_join(self.flow.stream("right"), lambda *both: both, windows).to("out")
        driver = self.sent([("right", "other", 105), ("left", "k", 100), ("right", "k", 101), ("right", "other", 999)])
        self.assertEqual([record.value for record in driver.take("out")], [[100, 101]])

    def test_a_join_window_may_begin_after_its_record(self):
        windows = ms.within(60 * SECOND, before=-30 * SECOND)
        self.flow.stream("left").join(self.flow.stream("right"), lambda *both: both, windows).to("out")
        driver = self.sent([("left", "k", 0), ("left", "other", 45), ("right", "k", 50)])
        self.assertEqual([record.value for record in driver.take("out")], [[0, 50]])

    def test_with_watermarks_a_window_waits_for_the_unmatched_records_of_a_join_and_for_batches(self):
        self.flow.use_watermarks()
        orders = self.flow.stream("orders")
        joined = orders.left_join(self.flow.stream("payments"), lambda order, _: order, ms.within(30 * SECOND))
        merged = orders.merge(orders.map_batches(list, size=20, wait=SECOND))
        for stream, topic in ((joined, "joined"), (merged, "merged")):
            stream.group_by_key().windowed(ms.tumbling(10 * SECOND)).emit_on_close().count().to_stream().to(topic)
        driver = self.sent([record for second in range(0, 400, 5) for record in
                            [("orders", "k", second), *[("payments", "k", second)] * (second % 100 == 0)]])
        # An order that precedes its payment gets the payment's time.
        self.assertEqual([record.value for record in driver.take("joined")][:21], [2] + ([2] * 6 + [8]) * 2 + [2] * 6)
        self.assertEqual([record.value for record in driver.take("merged")][:30], [4] * 30)

    def test_a_record_that_no_sliding_window_or_version_takes_is_late(self):
        self.flow.send_late_records_to("late")
        self.flow.stream("in").group_by_key().windowed(ms.sliding(10 * SECOND)).count()
        self.flow.table("rows", ms.Store("rows", history=SECOND))
        driver = self.sent([("in", "a", 100), ("in", "b", 99), ("rows", "a", 100), ("rows", "a", 50)])
        self.assertEqual([record.value for record in driver.take("late")], [99, 50])
