#!/usr/bin/env python3
"""moldau's Streams beside Kafka Streams 4.3.1 on one moldau broker: `./dev bench streams`.

Rows: streams.{filter,flat_map,count,count_hot,window,stream_table,stream_stream,count_large}.{per_cpu,wall},
streams.restore, streams.memory, streams.first_output, streams.count_large.{memory,state_mb},
streams.exactly_once.{share,wall}, streams.longest_pause, streams.ordered.{per_cpu,share,delay},
streams.unordered.delay, streams.prompt.{sum,join,silence},
streams.nexmark.{q1,q3,q5,q7,q8}.{per_cpu,wall}, streams.failover and streams.failover.since_kill.
docs/internals/benchmarks.md defines them.

The peer `kafka` has its default record cache. `kafka_uncached` has none, and runs only the workloads that use one.

Aims, as ours ÷ Kafka's: rates ≥ 5; count_large ≥ 3, within a fifth of the memory budget; restore ≤ 0.25; memory ≤ 0.3;
first_output ≤ 0.1. Others: prompt.sum and prompt.join ≤ 1,000 ms; prompt.silence ≤ 2,000 ms; ordered.share ≥ 0.7;
failover under 1 s; exactly_once.share ≥ 0.85; longest_pause ≤ 200 ms.
"""

import argparse
import dataclasses
import itertools
import sys
from pathlib import Path
from typing import Any

from bench import machine, method, streams_failover, streams_nexmark
from bench.figures import OURS, Figures, add_peers_option, make_parser
from bench.streams_passes import (MB, PEERS, PROPERTIES, UNCACHED, Input, bench_streams, install_java, workload_jvms,
                                  write_properties)

# With the commit interval that Kafka Streams takes for this guarantee.
AT_LEAST_ONCE = {"processing.guarantee": "at_least_once", "commit.interval.ms": 30_000}
# The clients' buffers fill as the machine's load has it, so larger ones differ between two passes by several MiB.
# A fetch brings one batch of the input. The producer still has room for the changelog's share of a budget of 16 MiB.
SMALL_BUFFERS = {"producer.buffer.memory": MB, "consumer.fetch.max.bytes": MB // 8,
                 "consumer.queued.max.messages.kbytes": 128, "buffered.records.per.partition": 100}


@dataclasses.dataclass(frozen=True)
class Workload:
    """As in streams/workload.hpp, with the memory budget of the state."""

    topology: str
    records: int
    keys: int = 1_000_000
    key_bytes: int = 16
    value_bytes: int = 100
    budget_mb: int = 128

    def divided(self, by: int) -> "Workload":
        return dataclasses.replace(self, records=max(self.records // by, 1), keys=max(self.keys // by, 1))

    @property
    def stream_records(self) -> int:
        return self.records * (2 if self.topology == "stream_stream" else 1)

    @property
    def input_records(self) -> int:
        return self.stream_records + (self.keys if self.topology == "stream_table" else 0)


# With this few keys, moldau runs with a record cache too.
HOT_KEYS = 10
WORKLOADS = {
    "count": Workload("count", 1_500_000),
    "count_hot": Workload("count", 1_500_000, keys=HOT_KEYS),
    "window": Workload("window", 1_500_000),
    "stream_table": Workload("stream_table", 500_000),
    "stream_stream": Workload("stream_stream", 500_000),
    # 264 bytes of key and count a row: 161 MiB.
    "count_large": Workload("count", 1_000_000, keys=640_000, key_bytes=256, budget_mb=16),
    # The records only probe the restored rows.
    "restore": Workload("restore", 10_000, value_bytes=540),
    "filter": Workload("filter", 2_000_000),
    "flat_map": Workload("flat_map", 1_500_000),
}
# Unsaved rows may fill 9/16 of the budget, and each of these takes 72 bytes. So the thread saves at 5 million of them.
LARGE_SAVE = Workload("count", 7_000_000, keys=6_000_000, value_bytes=16, budget_mb=612)
ORDERED = Workload("last_value", 1_000_000, keys=10_000)
# Of `streams.prompt`, in each round.
TYPED_RECORDS = 3
# Of `streams.ordered.delay`, at 1,000 a second.
LIVE_RECORDS = 10_000
# Rows that come from another row's passes: the workload, the row, and the field of a pass's result.
FURTHER_ROWS = {"count": ("streams.memory", "peak_rss_mb"), "flat_map": ("streams.first_output", "first_ms"),
                "count_large": ("streams.count_large.memory", "peak_rss_mb")}
# Warm-up passes have a sixth of the records and keys.
WARM_UP_DIVISOR = 6
# The topologies whose stores have a record cache in Kafka Streams, each with its `Input.last_of`.
CACHED_TOPOLOGIES = {"count": "key", "window": "window", "restore": "key", "stream_table": ""}


class WorkloadInput(Input):
    def __init__(self, load: Workload, broker: machine.Broker, folder: Path) -> None:
        super().__init__(dataclasses.asdict(load), load.topology in ("stream_table", "stream_stream"), broker, folder)
        self.load = load
        self.last_of = CACHED_TOPOLOGIES.get(load.topology, "")
        self.records = load.stream_records
        self.pass_mb = max(2 * load.input_records, load.keys) * (load.key_bytes + load.value_bytes) // MB
        self.properties = {"state.memory.max.bytes": load.budget_mb * MB}
        self.caches_ours = load.keys <= HOT_KEYS and bool(self.last_of)

    def prepare_pass(self, application_id: str) -> None:
        if self.load.topology == "restore":
            self.fill(f"{application_id}-kept-changelog", second=True, cleanup_policy="compact")


def rows_of(name: str, load: Workload, done: dict[str, Any]) -> dict[str, float]:
    if name == "restore":
        return {"streams.restore": done["first_ms"]}
    rows = {f"streams.{name}.per_cpu": load.input_records / done["cpu_seconds"],
            f"streams.{name}.wall": load.input_records / done["seconds"]}
    if name in FURTHER_ROWS:
        row, field = FURTHER_ROWS[name]
        rows[row] = done[field]
    return rows


def row_names(name: str) -> list[str]:
    return list(rows_of(name, WORKLOADS[name], dict.fromkeys(("seconds", "cpu_seconds", "first_ms", "peak_rss_mb"), 1)))


class StreamsBench(Figures):
    def __init__(self, options: argparse.Namespace, broker: machine.Broker, folder: Path) -> None:
        super().__init__(options)
        self.broker = broker
        self.folder = folder
        self.contenders = [*options.peers, OURS]

    def measure_workload(self, name: str, load: Workload) -> None:
        contenders = [who for who in self.contenders if who != UNCACHED or load.topology in CACHED_TOPOLOGIES]
        with workload_jvms(self.broker, self.folder) as jvms:
            full = WorkloadInput(load, self.broker, self.folder)
            small = WorkloadInput(load.divided(WARM_UP_DIVISOR), self.broker, self.folder)
            self.measure(contenders, lambda who: rows_of(name, load, full.run_pass(who, jvms)),
                         warm=contenders[:-1], settle=row_names(name)[:1],
                         warm_pass=lambda who: rows_of(name, small.load, small.run_pass(who, jvms)))

    def measure_state_memory(self, load: Workload) -> None:
        """The peak, less that of the same program on as many records of only 1,000 keys."""
        with workload_jvms(self.broker, self.folder) as jvms:
            few_keys = dataclasses.replace(load, keys=1000)
            inputs = [WorkloadInput(each, self.broker, self.folder) for each in (load, few_keys)]

            def both_passes(who: str) -> dict[str, float]:
                peak, fixed = (each.run_pass(who, jvms, SMALL_BUFFERS)["peak_rss_mb"] for each in inputs)
                return {"streams.count_large.state_mb": peak - fixed}

            self.measure([OURS], both_passes)

    def measure_exactly_once(self, load: Workload) -> None:
        """Our rate on the wall clock with exactly-once, and its share of the at-least-once rate in the same round."""
        with workload_jvms(self.broker, self.folder) as jvms:
            full = WorkloadInput(load, self.broker, self.folder)
            rounds = itertools.count()
            settings = {"least": AT_LEAST_ONCE, "exact": {}}

            def both_passes(who: str) -> dict[str, float]:
                seconds = {kind: full.run_pass(who, jvms, settings[kind])["seconds"]
                           for kind in method.turns(list(settings), next(rounds))}
                least, exact = seconds["least"], seconds["exact"]
                return {"streams.exactly_once.share": least / exact,
                        "streams.exactly_once.wall": load.input_records / exact}

            self.measure([OURS], both_passes)

    def measure_pause(self, load: Workload) -> None:
        """The longest time between two input records, in ms."""
        with workload_jvms(self.broker, self.folder) as jvms:
            full = WorkloadInput(load, self.broker, self.folder)
            full.measures_pauses = True
            self.measure([OURS], lambda who: {
                "streams.longest_pause": full.run_pass(who, jvms)["longest_pause_ms"]})

    def measure_ordered_rate(self, load: Workload) -> None:
        """Our rate with watermarks, and its share of the rate without them in the same round."""
        with workload_jvms(self.broker, self.folder) as jvms:
            full = WorkloadInput(load, self.broker, self.folder)
            full.partial_results = load.records
            rounds = itertools.count()

            def both_passes(who: str) -> dict[str, float]:
                seconds = {}
                for kind in method.turns(["unordered", "ordered"], next(rounds)):
                    full.has_watermarks = kind == "ordered"
                    seconds[kind] = full.run_pass(who, jvms)["cpu_seconds"]
                return {"streams.ordered.per_cpu": load.records / seconds["ordered"],
                        "streams.ordered.share": seconds["unordered"] / seconds["ordered"]}

            self.measure([OURS], both_passes)

    def measure_promptness(self, topology: str) -> None:
        """With no property but those that a program needs. The inputs have three partitions."""
        def run_pass(_: str) -> dict[str, float]:
            name, file = f"prompt-{next(Input.numbers)}", self.folder / "pass.properties"
            write_properties(file, {"bootstrap.servers": self.broker.bootstrap, "application.id": name,
                                    "state.dir": self.folder / name})
            topics = {role: f"{name}-{role}" for role in ("input", "second", "output")}
            for role, topic in topics.items():
                machine.make_topic(self.broker, topic, 1 if role == "output" else 3)
            try:
                done = bench_streams("prompt", topology=topology, bootstrap=self.broker.bootstrap, properties=file,
                                     records=1 if self.options.quick else TYPED_RECORDS, **topics)
                return {f"streams.prompt.{topology}": done["median_ms"]}
            finally:
                machine.remove_topics(self.broker, f"{name}-")

        self.measure([OURS], run_pass)

    def measure_delay(self, row: str, has_watermarks: bool) -> None:
        def run_pass(_: str) -> dict[str, float]:
            name, file = f"delay-{next(Input.numbers)}", self.folder / "pass.properties"
            write_properties(file, {**PROPERTIES, "bootstrap.servers": self.broker.bootstrap,
                                    "application.id": name, "state.dir": self.folder / name})
            machine.make_topic(self.broker, f"{name}-input", 1)
            try:
                return {row: bench_streams("delay", bootstrap=self.broker.bootstrap, input=f"{name}-input", properties=file,
                                           records=LIVE_RECORDS, watermarks=int(has_watermarks))["median_ms"]}
            finally:
                machine.remove_topics(self.broker, f"{name}-")

        self.measure([OURS], run_pass)

    def measure_all(self) -> None:
        if self.wanted("streams.ordered.per_cpu", "streams.ordered.share"):
            with self.attempt("streams.ordered"):
                self.measure_ordered_rate(ORDERED.divided(20 if self.options.quick else 1))
        for topology in ("sum", "join", "silence"):
            if self.wanted(f"streams.prompt.{topology}"):
                with self.attempt(f"streams.prompt.{topology}"):
                    self.measure_promptness(topology)
        for row, has_watermarks in (("streams.ordered.delay", True), ("streams.unordered.delay", False)):
            if self.wanted(row):
                with self.attempt(row):
                    self.measure_delay(row, has_watermarks)
        if self.wanted("streams.count_large.state_mb"):
            with self.attempt("streams.count_large.state_mb"):
                self.measure_state_memory(WORKLOADS["count_large"].divided(20 if self.options.quick else 1))
        if self.wanted("streams.longest_pause"):
            with self.attempt("streams.longest_pause"):
                self.measure_pause(LARGE_SAVE.divided(20 if self.options.quick else 1))
        if self.wanted("streams.exactly_once.share", "streams.exactly_once.wall"):
            with self.attempt("streams.exactly_once"):
                self.measure_exactly_once(WORKLOADS["count"].divided(20 if self.options.quick else 1))
        for name, load in WORKLOADS.items():
            if self.wanted(*row_names(name)):
                with self.attempt(f"streams.{name}"):
                    self.measure_workload(name, load.divided(20 if self.options.quick else 1))
        streams_nexmark.measure_queries(self, self.contenders, self.broker, self.folder)
        streams_failover.measure_failover(self, self.broker, self.folder)


def main() -> int:
    parser = make_parser(__doc__)
    add_peers_option(parser, PEERS, default=PEERS)
    options = parser.parse_args()
    if options.peers:
        install_java()
    with machine.memory_folder() as folder, machine.Fresh(OURS, folder / "broker", machine.PROMPT_DELETION) as broker:
        bench = StreamsBench(options, broker, folder)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
