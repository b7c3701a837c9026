"""State gives back the type that was stored, or refuses the value."""

import enum
import unittest
from datetime import timedelta
from decimal import Decimal
from typing import NamedTuple

import moldau.streams as ms


class Status(enum.StrEnum):
    OPEN = "open"


class Point(NamedTuple):
    x: int


def with_types(value):
    if isinstance(value, dict):
        return {name: with_types(each) for name, each in value.items()}
    if isinstance(value, (list, tuple)):
        return type(value), [with_types(each) for each in value]
    return Decimal if isinstance(value, Decimal) else type(value), value


def store_and_read(value, first=0, serde=None):
    """Returns the state that `map_with_state` and `aggregate` get after a restart, and the aggregate's first result."""
    seen = []

    def keep(state, _):
        seen.append(state)
        return value

    flow = ms.Builder()
    records = flow.stream("in")
    records.map_with_state(first, lambda state, record: (keep(state, record), 0), "a", state=serde)
    totals = records.group_by_key().aggregate(first, keep, "b", value=serde)
    totals.suppress(ms.until_time_limit(timedelta(0))).to_stream().to("out")
    driver = ms.TopologyDriver(flow)
    driver.send("in", "k", 1)
    driver.restart()
    driver.send("in", "k", 2)
    return seen[2:], driver.take("out", value=ms.BYTES)[0].value


class StateTypes(unittest.TestCase):
    def test_tuples_floats_and_decimals_come_back(self):
        nested = [[("a", (1.5, [])), ()], {"at": (1, Decimal(2))}]
        for value in [(1, "a"), 0.1, 2.0, Decimal(5), Decimal("0.10"), "\t\r", *nested]:
            for first in (0, 0.0):
                with self.subTest(value=value, first=first):
                    states, written = store_and_read(value, first)
                    self.assertEqual([with_types(each) for each in states], [with_types(value)] * 2)
                    self.assertEqual(written, ms.JSON.encode(value))

    def test_a_pair_that_was_seen_is_found_again(self):
        flow = ms.Builder()
        flow.stream("in").map_with_state([], lambda seen, n: (seen + [(n, n)], (n, n) in seen), "s").to("out")
        driver = ms.TopologyDriver(flow)
        for _ in range(2):
            driver.send("in", "k", 1)
        self.assertEqual([each.value for each in driver.take("out")], [False, True])

    def test_subclasses_are_refused_unless_their_type_is_known(self):
        for value in (Status.OPEN, {"status": Status.OPEN}, [Point(1)]):
            with self.subTest(value), self.assertRaisesRegex(ms.StreamsError, "wouldn't give a (Status|Point) back"):
                store_and_read(value)
        self.assertIs(store_and_read(Status.OPEN, Status.OPEN)[0][0], Status.OPEN)
        self.assertEqual(store_and_read([Point(1)], serde=ms.Json(allow_loss=True))[0], [[[1]]] * 2)


class Defaults(unittest.TestCase):
    def test_the_driver_warns_of_a_window_that_a_new_application_would_refuse(self):
        def start(windows):
            flow = ms.Builder()
            flow.stream("in").group_by_key().windowed(windows).count("s")
            ms.TopologyDriver(flow)

        minute = timedelta(minutes=1)
        for windows in (ms.tumbling(minute), ms.hopping(minute, minute), ms.sliding(minute), ms.sessions(minute)):
            with self.assertLogs("moldau.streams", "WARNING") as logs:
                start(windows)
            self.assertIn("add grace=timedelta", logs.output[0])
        with self.assertNoLogs("moldau.streams", "WARNING"):
            start(ms.tumbling(minute, grace=timedelta(0)))
            start(ms.unlimited())

    def test_the_edition_changes_nothing(self):
        def describe(**options):
            flow = ms.Builder(**options)
            flow.stream("in").join(flow.table("rows"), max).group_by(str).reduce(max, "s")
            return flow.describe()

        self.assertEqual(describe(edition=2027), describe())

    def test_aggregates_sort_their_records_unless_no_result_depends_on_order(self):
        def sorts(aggregate):
            flow = ms.Builder()
            aggregate(flow.stream("in").group_by(ms.field("user")))
            return "waiting-records" in flow.mermaid()

        minutes = ms.tumbling(timedelta(minutes=1), grace=timedelta(0))
        self.assertTrue(sorts(lambda grouped: grouped.reduce(lambda _, last: last)))
        self.assertFalse(sorts(lambda grouped: grouped.sum("n")))
        self.assertTrue(sorts(lambda grouped: grouped.windowed(minutes).emit_on_close().reduce(lambda _, last: last)))
        self.assertFalse(sorts(lambda grouped: grouped.windowed(minutes).emit_on_close().sum("n")))
        self.assertFalse(sorts(lambda grouped: grouped.count()))

    def test_without_watermarks_a_table_is_loaded_first_only_on_request(self):
        def describe(load_first):
            flow = ms.Builder(watermarks=False)
            flow.stream("in").join(flow.table("rows", "rows", load_first=load_first), lambda a, b: b).to("out")
            return flow.describe()

        self.assertEqual(describe(None), describe(False))
        self.assertNotEqual(describe(None), describe(True))
