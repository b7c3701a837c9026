"""The logic of the limit, the shapes, the floor and the peer's treatment, on made-up figures."""

import contextlib
import dataclasses
import io
import itertools
import types
import unittest
from unittest import mock

from bench import broker_limit, cluster, floor, machine, method, safe_disk, shapes, shares, transactions, warm_peer
from bench.figures import make_parser


class LimitSearchTest(unittest.TestCase):
    def search(self, capacity, start=100_000, step=2.0, highest=500_000):
        """The result, and the rates that were tried."""
        tried = []

        def probe(rate):
            tried.append(rate)
            return rate <= capacity

        return method.find_limit(probe, start, step, 1000, highest), tried

    def test_ends_below_the_capacity_and_within_the_tolerance(self):
        for capacity, step in itertools.product(range(1000, 500_000, 997), (1.09, 2.0)):
            found, tried = self.search(capacity, step=step)
            self.assertTrue(found <= capacity < found * 1.1, (capacity, found))
            self.assertIn(found, tried)
            self.assertEqual(len(tried), len(set(tried)))

    def test_doubles_and_then_bisects(self):
        self.assertEqual(self.search(250_000), (237_842, [100_000, 200_000, 400_000, 282_843, 237_842, 259_368]))

    def test_needs_two_probes_near_an_earlier_result(self):
        self.assertEqual(len(self.search(105_000, step=broker_limit.NEAR_STEP)[1]), 2)
        self.assertEqual(len(self.search(95_000, step=broker_limit.NEAR_STEP)[1]), 2)

    def test_never_goes_above_the_highest_rate(self):
        self.assertEqual(self.search(10**9, highest=300_000), (300_000, [100_000, 200_000, 300_000]))
        self.assertEqual(self.search(10**9, highest=5000), (5000, [5000]))

    def test_fails_if_the_lowest_rate_does(self):
        with self.assertRaises(method.NothingSustained):
            self.search(999)

    def test_ends_with_a_sustained_rate_whatever_the_outcomes(self):
        for outcomes in itertools.product((True, False), repeat=5):
            left, passed = itertools.chain(outcomes, itertools.repeat(True)), []

            def probe(rate):
                passed.append(rate if next(left) else 0)
                return passed[-1] > 0

            self.assertEqual(method.find_limit(probe, 100_000, 2.0, 1000, 500_000), max(passed))


class SustainedTest(unittest.TestCase):
    GOOD = shapes.Outcome(sent=1000, lag_ms=5, drain_ms=0, acknowledged_ms=[(1, 1000)], delivered_ms=[(99, 990), (500, 10)],
                          nodes_cpu_per_gb=4, client_cpu_per_gb=1)

    def is_sustained(self, **changes):
        return broker_limit.is_sustained(1000, dataclasses.replace(self.GOOD, **changes))

    def test_allows_one_late_record_in_a_hundred(self):
        self.assertTrue(self.is_sustained())
        self.assertFalse(self.is_sustained(delivered_ms=[(99, 989), (100, 11)]))

    def test_needs_all_due_records_to_be_sent(self):
        self.assertFalse(self.is_sustained(sent=999))

    def test_needs_the_consumer_to_keep_up(self):
        self.assertFalse(self.is_sustained(lag_ms=101))

    def test_a_later_round_starts_at_the_contenders_own_result(self):
        tried = []

        def run(who, shape):
            tried.append(shape.rate)
            is_late = shape.rate > {"kafka": 60_000, "moldau": 250_000}[who]
            return dataclasses.replace(self.GOOD, sent=shape.records, lag_ms=900 * is_late, nodes_cpu_per_gb=shape.rate)

        search = broker_limit.LimitSearch(types.SimpleNamespace(run=run), 4, 500_000)
        with contextlib.redirect_stdout(io.StringIO()):
            first = search.run_round("moldau")
            search.run_round("kafka")
            tried.clear()
            self.assertEqual(search.run_round("moldau"), first)
        self.assertEqual(first, {"cluster.limit": 237_842, "cluster.limit.cpu_per_gb": 237_842})
        self.assertEqual(tried, [237_842, 259_248])


class PercentileTest(unittest.TestCase):
    def test_is_the_nearest_rank(self):
        histogram = [(ms, 1) for ms in range(1000, 0, -1)]
        self.assertEqual([method.percentile(histogram, share) for share in (500, 990, 999, 1000)], [500, 990, 999, 1000])

    def test_weighs_buckets_by_their_counts(self):
        histogram = [(1, 9989), (50, 1), (700, 10)]
        self.assertEqual([method.percentile(histogram, share) for share in (500, 990, 999)], [1, 1, 50])

    def test_with_few_samples_the_tail_is_the_maximum(self):
        self.assertEqual(method.percentile([(1, 9), (8, 1)], 999), 8)

    def test_refuses_an_empty_histogram(self):
        for histogram in ([], [(1, 0)]):
            with self.assertRaises(method.WrongOutput):
                method.percentile(histogram, 500)


class WarmPeerTest(unittest.TestCase):
    def setUp(self):
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        self.now = 0
        self.enterContext(mock.patch.object(warm_peer, "time", types.SimpleNamespace(monotonic=lambda: self.now)))
        self.calls = []

    def spend_ten_seconds(self, name):
        self.now += 10
        self.calls.append(name)
        return {"cluster.p99": 1}

    def bench(self, *arguments):
        parser = make_parser("")
        warm_peer.add_options(parser)
        bench = warm_peer.WarmPeerFigures(parser.parse_args(arguments))
        bench.exercise_peer = lambda: self.spend_ten_seconds("mixed")
        return bench

    def warm_up(self, bench, who="kafka"):
        return bench.warm_up(who, self.spend_ten_seconds, ["cluster.p99"])

    def test_warms_the_nodes_once_and_each_workload_although_it_looks_settled(self):
        bench = self.bench("--warm-up-seconds", "25", "--workload-warm-up-seconds", "40")
        self.assertTrue(self.warm_up(bench) and self.warm_up(bench))
        self.assertEqual(self.calls, ["mixed"] * 3 + ["kafka"] * 8)

    def test_a_workload_gets_at_least_one_pass(self):
        self.assertTrue(self.warm_up(self.bench("--warm-up-seconds", "0", "--workload-warm-up-seconds", "0")))
        self.assertEqual(self.calls, ["kafka"])

    def test_a_warm_up_that_is_cut_short_has_not_settled(self):
        self.assertFalse(self.warm_up(self.bench("--warm-up-seconds", "0", "--warm-up-passes", "2")))
        self.assertEqual(self.calls, ["kafka"] * 2)

    def test_others_are_warmed_until_they_settle(self):
        self.assertTrue(self.warm_up(self.bench(), "moldau"))
        self.assertEqual(self.calls, ["moldau"] * 2)

    def test_compares_our_median_with_the_best_round(self):
        bench = self.bench()
        for row in ("cluster.limit", "cluster.p99"):
            bench.add_row(row, {"moldau": [20, 80, 40], "kafka": [10, 20, 5]}, {})
            self.assertEqual(bench.figures[row]["kafka"], [10, 20, 5])
        self.assertEqual(bench.lines, ["ratio cluster.limit 2 (1 to 4): moldau 40 (20 to 80); kafka 20",
                                       "ratio median.cluster.limit 4 (2 to 8): moldau 40 (20 to 80); kafka 10 (5 to 20)",
                                       "ratio cluster.p99 8 (4 to 16): moldau 40 (20 to 80); kafka 5",
                                       "ratio median.cluster.p99 4 (2 to 8): moldau 40 (20 to 80); kafka 10 (5 to 20)"])

    def test_knows_the_better_direction_of_each_row(self):
        rates, *costs = zip(*map(cluster.row_names, cluster.WORKLOADS), strict=True)
        more = [*rates, *shares.ROWS, transactions.ROW, broker_limit.RATE_ROW, shapes.DRAIN_ROW, "cluster.paced.rate"]
        less = [*itertools.chain(*costs), *cluster.PACED_ROWS[:3], *shapes.latency_rows("steady"), shapes.PRODUCE_ROW,
                broker_limit.CPU_ROW, "cluster.memory", "cluster.failover", "cluster.many.failover",
                "cluster.many.write_cpu.alone"]
        self.assertEqual({row: warm_peer.best_round(row, [2, 3, 1]) for row in more + less},
                         dict.fromkeys(more, 3) | dict.fromkeys(less, 1))
        with self.assertRaises(ValueError):
            warm_peer.best_round("cluster.new", [1])

    def test_the_default_kafka_stands_in_for_the_tuned_one(self):
        with contextlib.redirect_stderr(io.StringIO()) as warning:
            self.assertEqual(machine.without_tuned_peer(["kafka", "kafka_tuned", "kafka_flush"]), ["kafka", "kafka_flush"])
            self.assertEqual(machine.without_tuned_peer(["kafka_tuned"]), ["kafka"])
        self.assertIn("kafka_tuned is gone", warning.getvalue())


class FloorTest(unittest.TestCase):
    def test_each_node_must_have_synced_everything(self):
        floor.check_replicas([110, 110, 110], 100)
        for synced in ([110, 110, 109], [99, 99, 99]):
            with self.assertRaises(method.WrongOutput):
                floor.check_replicas(synced, 100)


class SafeDiskTest(unittest.TestCase):
    def test_only_xfs_and_ext4_with_a_journal_and_barriers_are_safe(self):
        cases = {("xfs", "rw", False): True, ("ext4", "rw,relatime", True): True, ("ext4", "rw", False): False,
                 ("ext4", "rw,nobarrier", True): False, ("tmpfs", "rw", False): False, ("overlay", "rw", False): False}
        self.assertEqual({case: safe_disk.judge(*case)[1] for case in cases}, cases)
