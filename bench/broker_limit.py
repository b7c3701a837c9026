"""The rows cluster.limit* of cluster.py: the highest rate that a cluster sustains under the cheap load of our client."""

import argparse
import dataclasses
from collections.abc import Sequence

from bench import method, shapes
from bench.figures import OURS, Figures

RATE_ROW, CPU_ROW = "cluster.limit", "cluster.limit.cpu_per_gb"
TITLE = "The highest rate with a p99 below 100 ms: records of 1 KiB a second"
P99_MS_MAX = 100
PROBE_SECONDS = 4
FIRST_RATE = 100_000
LOWEST_RATE = 1000
# A later round starts at the contender's highest result, with this step.
NEAR_STEP = 1.09
# A probe that is this far behind has failed, and needn't go on.
SHAPE = dataclasses.replace(shapes.BULK, abandon_ms=10 * P99_MS_MAX)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--probe-seconds", type=int, metavar="S",
                        help=f"for which cluster.limit must sustain a rate; default: {PROBE_SECONDS}")


def is_sustained(due_records: int, done: shapes.Outcome) -> bool:
    return (done.sent == due_records and done.lag_ms <= shapes.LAG_MS_MAX and
            method.percentile(done.delivered_ms, shapes.PERCENTILES["p99"]) < P99_MS_MAX)


class LimitSearch:
    def __init__(self, runner: shapes.Runner, seconds: int, highest_rate: int) -> None:
        self.runner = runner
        self.seconds = seconds
        self.highest_rate = highest_rate
        # Each contender's highest result so far.
        self.found: dict[str, int] = {}

    def run_round(self, who: str) -> dict[str, float]:
        outcomes = {}

        def probe(rate: int) -> bool:
            shape = SHAPE.paced(rate, self.seconds)
            outcomes[rate] = done = self.runner.run(who, shape)
            verdict = is_sustained(shape.records, done)
            print(f"# probe {who} {rate}: {'sustained' if verdict else 'not sustained'}; sent {done.sent} of "
                  f"{shape.records}; p99 {method.percentile(done.delivered_ms, shapes.PERCENTILES['p99']):.0f} ms; "
                  f"lag {done.lag_ms:.0f} ms; processor seconds a GB: nodes {done.nodes_cpu_per_gb:.3g}, "
                  f"client {done.client_cpu_per_gb:.3g}", flush=True)
            return verdict

        start, step = (self.found[who], NEAR_STEP) if who in self.found else (FIRST_RATE, method.LARGEST_STEP)
        rate = method.find_limit(probe, start, step, LOWEST_RATE, self.highest_rate)
        self.found[who] = max(rate, self.found.get(who, 0))
        return {RATE_ROW: rate, CPU_ROW: outcomes[rate].nodes_cpu_per_gb}

    def warm_pass(self, who: str) -> dict[str, float]:
        shape = SHAPE.paced(min(FIRST_RATE, self.highest_rate), self.seconds)
        return {CPU_ROW: self.runner.run(who, shape).nodes_cpu_per_gb}


def measure(bench: Figures, contenders: Sequence[str], runner: shapes.Runner) -> None:
    if not bench.wanted(RATE_ROW, CPU_ROW):
        return
    seconds = bench.options.probe_seconds or (1 if bench.options.quick else PROBE_SECONDS)
    highest_rate = runner.records_max(SHAPE) // (shapes.LEAD_IN_SECONDS + seconds)
    search = LimitSearch(runner, seconds, min(highest_rate, FIRST_RATE // 5) if bench.options.quick else highest_rate)
    with bench.attempt(RATE_ROW):
        bench.measure(contenders, search.run_round, warm=[who for who in contenders if who != OURS], settle=[CPU_ROW],
                      warm_pass=search.warm_pass)
        for who, rate in search.found.items():
            if rate == search.highest_rate:
                bench.say(f"NOT REACHED {RATE_ROW}: {who} sustained the highest probe, {rate} records a second. A full run "
                          "goes higher with more --disk-gigabytes or fewer --probe-seconds")
