"""Gives Kafka the benefit of the doubt in cluster.py: a fixed time to warm up, and a comparison with its best round."""

import argparse
import fnmatch
import time
from collections.abc import Sequence

from bench import method
from bench.figures import OURS, Figures, Pass

PEER = "kafka"
CLUSTER_SECONDS = 240
WORKLOAD_SECONDS = 60
MORE_IS_BETTER = ("cluster.produce.*", "cluster.spread.produce", "cluster.paced.rate", "cluster.limit",
                  "cluster.transactions", "shape.backlog.drain", "share.*", "pinned.*.rate", "*.share")
LESS_IS_BETTER = ("*cpu_per_gb*", "*.write_cpu.*", "cluster.memory*", "*p50", "*p99", "*p999", "*.failover")
# After its fixed time, the warm-up for these rows goes on while Kafka keeps getting faster.
WARMED_UNTIL_SETTLED = "pinned.*"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--warm-up-seconds", type=int, metavar="S",
                        help=f"of mixed load on Kafka, once; default: {CLUSTER_SECONDS}")
    parser.add_argument("--workload-warm-up-seconds", type=int, metavar="S",
                        help=f"of each workload on Kafka, and at least one pass; default: {WORKLOAD_SECONDS}")


def best_round(row: str, rounds: Sequence[float]) -> float:
    for patterns, choose in ((MORE_IS_BETTER, max), (LESS_IS_BETTER, min)):
        if any(fnmatch.fnmatch(row, pattern) for pattern in patterns):
            return choose(rounds)
    raise ValueError(f"warm_peer.py doesn't say whether more or less is better in {row}")


class WarmPeerFigures(Figures):
    """A row's ratio is our median ÷ Kafka's best round. The line `ratio median.ROW` compares the medians."""

    is_peer_warm = False

    def exercise_peer(self) -> None:
        """Runs some seconds of mixed load on Kafka."""
        raise NotImplementedError

    def choose_seconds(self, given: int | None, default: int) -> int:
        if given is not None:
            return given
        return 0 if self.options.quick else default

    def warm_up(self, who: str, run_pass: Pass, rows: Sequence[str]) -> bool:
        if not who.startswith(PEER):
            return super().warm_up(who, run_pass, rows)
        seconds = self.choose_seconds(self.options.warm_up_seconds, CLUSTER_SECONDS)
        if seconds and not self.is_peer_warm:
            print(f"# warm-up of Kafka's nodes for {seconds} s", flush=True)
            method.warm_up_for(seconds, self.exercise_peer, time.monotonic)
            self.is_peer_warm = True

        def printed_pass() -> None:
            figures = run_pass(who)
            print(f"# warm-up {who}", *(f"{row} {figures[row]:.6g}" for row in rows), flush=True)

        is_warm = method.warm_up_for(self.choose_seconds(self.options.workload_warm_up_seconds, WORKLOAD_SECONDS),
                                     printed_pass, time.monotonic, self.options.warm_up_passes)
        return super().warm_up(who, run_pass, rows) if fnmatch.fnmatch(rows[0], WARMED_UNTIL_SETTLED) else is_warm

    def describe(self, row: str) -> list[str]:
        rounds = self.figures[row]
        if OURS not in rounds or PEER not in rounds:
            return super().describe(row)
        medians = super().describe(row)[0].replace(row, f"median.{row}", 1)
        self.figures[row] = {**rounds, PEER: [best_round(row, rounds[PEER])] * len(rounds[PEER])}
        try:
            return [*super().describe(row), medians]
        finally:
            self.figures[row] = rounds
