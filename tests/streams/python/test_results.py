"""A step's results have the same types and values, whichever way they take."""

import math
import random
import unittest
import uuid
from collections import Counter
from dataclasses import dataclass, field
from datetime import timedelta
from decimal import Decimal
from operator import add, sub
from typing import NamedTuple

import moldau.streams as ms


@dataclass
class Payment:
    amount: float


@dataclass
class Event:
    id: uuid.UUID = field(default_factory=uuid.uuid4)


@dataclass
class Tally:
    counts: dict[str, int]


class Stats(NamedTuple):
    shop: str
    total: int


def results(build, values, **options):
    flow = ms.Builder()
    build(flow.stream("in", **options)).to("out")
    driver = ms.TopologyDriver(flow)
    for value in values:
        driver.send_bytes("in", b"k", value)
    return [record.value for record in driver.take("out")]


class Results(unittest.TestCase):
    def test_each_key_gets_its_own_copy_of_an_infinite_first_aggregate(self):
        def lower(least, number):
            least.amount = min(least.amount, number)
            return least

        def minima(stream):
            return stream.group_by(lambda number: str(number % 2)).aggregate(Payment(math.inf), lower).to_stream()

        self.assertEqual(results(minima, [b"3", b"8", b"5", b"2"]), [Payment(3), Payment(8), Payment(3), Payment(2)])

    def test_a_state_may_begin_at_infinity(self):
        def is_record(stream):
            return stream.map_with_state(-math.inf, lambda most, number: (max(most, number), number > most), "most")

        self.assertEqual(results(is_record, [b"-3", b"-4", b"1.5"]), [True, False, True])

    def test_an_aggregate_that_stays_infinite_is_refused(self):
        with self.assertRaisesRegex(ms.StreamsError, "JSON can't hold the float inf"):
            results(lambda stream: stream.group_by_key().aggregate([math.inf], lambda same, _: same).to_stream(), [b"1"])

    def test_a_library_that_refuses_decimals_leads_to_advice_that_works(self):
        def as_duration(stream):
            return stream.map_values(lambda value: str(timedelta(minutes=value)))

        self.assertRaisesRegex(ms.StreamsError, r"value=Json\(floats=True\)", results, as_duration, [b"2.5"])
        self.assertEqual(results(as_duration, [b"2.5"], value=ms.Json(floats=True)), ["0:02:30"])

    def test_a_batch_without_results_is_told_to_return_its_argument(self):
        with self.assertRaisesRegex(ms.StreamsError, "return its argument"):
            results(lambda stream: stream.map_batches(lambda _: None, size=1, wait=timedelta(hours=1)), [b"1"])

    def test_numbers_that_python_has_folded_compare_with_floats(self):
        payments = [b'{"amount":0.5}', b'{"amount":0.3}']
        for of, options in (("amount", {}), (lambda payment: payment["amount"], {}), ("amount", {"value": Payment})):
            def sums(stream):
                return stream.group_by_key().sum(of).to_stream().filter(lambda total: total >= 0.8)

            def least(stream):
                return stream.group_by_key().min(of).to_stream().map_values(lambda number: number * 0.1)

            self.assertEqual(results(sums, payments, **options), [Decimal("0.8")])
            self.assertEqual(results(least, payments, **options), [Decimal("0.05"), Decimal("0.03")])

    def test_a_named_tuple_keeps_its_type_and_is_written_as_a_list(self):
        def to_stats(number) -> Stats:
            return Stats("a", number)

        def summed(stream):
            return stream.map_values(to_stats).group_by(ms.field("shop")).sum(ms.field("total", default=0)).to_stream()

        def aggregated(stream):
            return stream.group_by_key().aggregate(Stats("", 0), lambda stats, n: Stats("a", stats.total + n)).to_stream()

        self.assertEqual(results(summed, [b"1", b"2"]), [1, 3])
        self.assertEqual(results(aggregated, [b"1", b"2"]), [["a", 1], ["a", 3]])

    def test_state_may_be_a_list_of_records_or_a_dict_with_integer_keys(self):
        def collected(stream):
            return stream.group_by_key().aggregate([], lambda seen, n: [*seen, Payment(n)], value=list[Payment]).to_stream()

        def counted(stream):
            return stream.map_with_state({}, lambda seen, n: (seen | {n: 1}, n in seen), "s", state=dict[int, int])

        self.assertEqual(results(collected, [b"1", b"2"])[-1], [Payment(1), Payment(2)])
        self.assertEqual(results(counted, [b"1", b"2", b"1"]), [False, False, True])

    def test_division_rounds_down_as_for_floats(self):
        for number in (-3.5, 3.5, -4.0):
            for divisor in (2, -2, 0.5):
                read = ms.JSON.decode(str(number).encode())
                self.assertEqual((read // divisor, read % divisor, divmod(divisor, read)),
                                 (number // divisor, number % divisor, divmod(divisor, number)))

    def test_a_float_member_takes_a_result_of_arithmetic_with_numbers_of_json(self):
        self.assertEqual(results(lambda stream: stream.map_values(lambda n: Payment(n / 3), value=Payment), [b"1.0"]),
                         [Payment(1 / 3)])

    def test_a_default_is_made_once_for_each_record(self):
        first, second = results(lambda stream: stream.merge(stream.repartition()), [b"{}"], value=Event)
        self.assertEqual(first, second)

    def test_state_is_not_changed_by_its_store(self):
        exact = Decimal("12345678901234567.91")
        self.assertEqual(results(lambda stream: stream.group_by_key().aggregate([exact, 0.5], lambda same, _: same)
                                 .to_stream(), [b"1"]), [[exact, 0.5]])
        self.assertRaisesRegex(TypeError, "Counter would come back", results,
                               lambda stream: stream.group_by_key().aggregate(Tally(Counter()), max), [])

    def test_a_default_does_not_hide_a_member(self):
        class Faulty:
            @property
            def amount(self):
                return self.misspelt

        self.assertRaises(AttributeError, ms.field("amount", default=0), Faulty())

    def test_both_zeros_are_one_key(self):
        self.assertEqual(results(lambda stream: stream.group_by(float, key=ms.FLOAT64).count().to_stream(),
                                 [b"0.0", b"-0.0"]), [1, 2])

    def test_a_default_does_not_hide_the_member_of_a_named_tuple_that_became_a_list(self):
        def summed(change):
            return lambda stream: (stream.map_values(change).repartition().group_by_key()
                                   .sum(ms.field("total", default=0)).to_stream())

        self.assertRaisesRegex(ms.StreamsError, "value=Stats", results, summed(lambda n: Stats("a", n)), [b"5"])
        self.assertEqual(results(summed(lambda n: [n]), [b"5"]), [0])

    def test_a_further_group_by_leaves_out_the_groups_without_rows(self):
        aggregates = (lambda rows: rows.count(), lambda rows: rows.sum(), lambda rows: rows.reduce(add, sub),
                      lambda rows: rows.count().filter(lambda count: count < 99, "few").map_values(str))
        for seed, aggregate in enumerate(aggregates):
            flow = ms.Builder()
            groups = aggregate(flow.table("in").group_by(lambda number: (str(abs(number)), number)))
            groups.group_by(lambda _: ("all", 1)).count("in-use")
            driver, chance, rows = ms.TopologyDriver(flow), random.Random(seed), {"first": 1}
            driver.send("in", "first", 1)
            for time_ms in range(200):
                key = chance.choice("abcde")
                rows[key] = chance.choice([None, *range(-3, 4)])
                driver.send("in", key, rows[key], chance.randint(0, time_ms))
                if time_ms % 50 == 0:
                    driver.restart()
                self.assertEqual(driver.table("in-use"), {"all": len({abs(n) for n in rows.values() if n is not None})})

    def test_a_group_without_rows_keeps_its_own_aggregate(self):
        def build(stream):
            counts = stream.to_table().group_by(lambda colour: (colour, 1)).count()
            counts.group_by(lambda count: ("all", count)).count()
            return counts.to_stream()

        self.assertEqual(results(build, [b'"red"', None]), [1, 0])

    def test_a_group_by_behind_a_join_warns_of_groups_without_rows(self):
        def regrouped(keep):
            def build(stream):
                rows = stream.to_table()
                counts = keep(rows.group_by(lambda colour: (colour, 1)).count())
                return counts.left_join(rows, lambda count, _: count).group_by(lambda n: ("all", n)).count().to_stream()

            return results(build, [b'"red"', b'"blue"'])[-1]

        with self.assertLogs("moldau.streams", "WARNING"):
            regrouped(lambda counts: counts)
        with self.assertNoLogs("moldau.streams"):
            self.assertEqual(regrouped(lambda counts: counts.filter(lambda count: count > 0)), 1)
