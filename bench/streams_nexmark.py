"""Nexmark's queries 1, 3, 5, 7 and 8 beside Kafka Streams: a part of `./dev bench streams`.

The rates count the records that a query reads: the bids, or the auctions and the persons.
"""

import dataclasses
from collections.abc import Sequence
from pathlib import Path

from bench import machine
from bench.figures import Figures
from bench.streams_passes import MB, UNCACHED, Input, Jvms, workload_jvms

SEED = 1
WARM_UP_DIVISOR = 4


@dataclasses.dataclass(frozen=True)
class Query:
    """Sizes are events of all three kinds; 100,000 fill a window."""

    events: int
    # Enough for some results.
    quick_events: int
    reads_bids: bool = True


QUERIES = {
    "q1": Query(1_500_000, 50_000),
    "q3": Query(7_500_000, 250_000, reads_bids=False),
    "q5": Query(500_000, 45_000),
    "q7": Query(1_200_000, 210_000),
    "q8": Query(6_000_000, 250_000, reads_bids=False),
}


class NexmarkInput(Input):
    # Records of two topics with the same timestamp may be taken in either order.
    digest = "unordered_digest"
    properties = {"state.memory.max.bytes": 128 * MB}

    def __init__(self, name: str, events: int, broker: machine.Broker, folder: Path) -> None:
        super().__init__({"topology": name, "events": events, "seed": SEED}, not QUERIES[name].reads_bids, broker, folder)
        assert self.expected["records"] > 0, f"{events} events give no result of {name}"
        self.name = name
        self.records = self.expected["input_records"]
        self.partial_results = self.expected["partial_results"]
        # A pass must end with its input, but watermarks would hold the last partial results until later windows close.
        self.has_watermarks = self.partial_results == 0
        self.pass_mb = 256 * self.records // MB

    def measure_pass(self, who: str, jvms: Jvms) -> dict[str, float]:
        done = self.run_pass(who, jvms)
        per_cpu, wall = row_names(self.name)
        return {per_cpu: self.records / done["cpu_seconds"], wall: self.records / done["seconds"]}


def row_names(name: str) -> list[str]:
    return [f"streams.nexmark.{name}.per_cpu", f"streams.nexmark.{name}.wall"]


def measure_query(bench: Figures, name: str, contenders: Sequence[str], broker: machine.Broker, folder: Path) -> None:
    query = QUERIES[name]
    with workload_jvms(broker, folder) as jvms:
        if bench.options.quick:
            full = small = NexmarkInput(name, query.quick_events, broker, folder)
        else:
            full = NexmarkInput(name, query.events, broker, folder)
            small = NexmarkInput(name, query.events // WARM_UP_DIVISOR, broker, folder)
        bench.measure(contenders, lambda who: full.measure_pass(who, jvms), warm=contenders[:-1],
                      settle=row_names(name)[:1], warm_pass=lambda who: small.measure_pass(who, jvms))


def measure_queries(bench: Figures, contenders: Sequence[str], broker: machine.Broker, folder: Path) -> None:
    # Only final results leave the windows, so Kafka Streams has the same output with its record cache.
    contenders = [who for who in contenders if who != UNCACHED]
    for name in QUERIES:
        if bench.wanted(*row_names(name)):
            with bench.attempt(f"streams.nexmark.{name}"):
                measure_query(bench, name, contenders, broker, folder)
