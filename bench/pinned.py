"""The rows pinned.* of cluster.py: three nodes on one processor, and our client's load on another."""

import argparse
import contextlib
import dataclasses
import functools
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from bench import machine, shapes
from bench.figures import Figures

KAFKA = "kafka"
SECONDS = 30
WARM_UP_SECONDS = 10
# The page cache of a pass is touched before it, up to this much.
TOUCHED_MB_PER_SECOND = 300
TOUCHED_MB_MAX = 4096

# Makes the cluster of a contender that runs moldau, with these properties.
MakeCluster = Callable[[str, Mapping[str, str]], contextlib.AbstractContextManager[Any]]

SMALL_BATCHES = shapes.Shape(partitions=8, producers=1, consumers=1, batch_bytes=16 * 1024, linger_ms=5)


@dataclasses.dataclass(frozen=True)
class Workload:
    title: str
    shape: shapes.Shape = SMALL_BATCHES
    # Whether moldau syncs before it acknowledges, and whether the topic makes Kafka do so.
    moldau_syncs: bool = True
    kafka_syncs: bool = False


WORKLOADS = {
    "16k": Workload("batches of 16 KiB"),
    "synced": Workload("both sync", kafka_syncs=True),
    "unsynced": Workload("neither syncs", moldau_syncs=False),
    "spread": Workload("4 producers, 200 partitions", dataclasses.replace(SMALL_BATCHES, producers=4, partitions=200)),
    "256k": Workload("batches of 256 KiB", dataclasses.replace(SMALL_BATCHES, batch_bytes=256 * 1024)),
}
TITLES = {f"pinned.{name}.rate": f"MB a second of three nodes on one processor: {load.title}"
          for name, load in WORKLOADS.items()}


def row_names(name: str) -> tuple[str, str]:
    return f"pinned.{name}.rate", f"pinned.{name}.cpu_per_gb"


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--pinned-seconds", type=int, metavar="S",
                        help=f"of a pass of the rows pinned.*; default: {SECONDS}")


def set_affinity(pid: int, processors: set[int]) -> None:
    """Of every thread. One that starts meanwhile may inherit the old processors, so this repeats until none has."""
    has_changed = True
    while has_changed:
        has_changed = False
        for thread in map(int, os.listdir(f"/proc/{pid}/task")):
            with contextlib.suppress(ProcessLookupError):
                if os.sched_getaffinity(thread) != processors:
                    os.sched_setaffinity(thread, processors)
                    has_changed = True


@contextlib.contextmanager
def pinned_to(processor: int, pids: Sequence[int]) -> Iterator[None]:
    """Processes that these start meanwhile stay on that processor afterwards."""
    before = {pid: os.sched_getaffinity(pid) for pid in pids}
    try:
        for pid in pids:
            set_affinity(pid, {processor})
        yield
    finally:
        for pid, processors in before.items():
            with contextlib.suppress(FileNotFoundError):
                set_affinity(pid, processors)


def bytes_written_to_disk(cluster: Any) -> int:
    return sum(int(re.findall(r"^write_bytes: (\d+)", Path(f"/proc/{node.pid}/io").read_text(), re.MULTILINE)[0])
               for node in cluster.nodes)


class PinnedRun:
    """One workload on running clusters."""

    def __init__(self, name: str, clusters: Mapping[str, Any], topic_bytes_max: int) -> None:
        self.name = name
        self.load = WORKLOADS[name]
        self.clusters = clusters
        self.runner = shapes.Runner(clusters, self.ready_topic, topic_bytes_max)
        # The contenders that filled the disk space before a pass was over.
        self.cut_short: set[str] = set()

    @contextlib.contextmanager
    def ready_topic(self, who: str, partitions: int) -> Iterator[str]:
        cluster = self.clusters[who]
        configs = {"flush_messages": 1} if self.load.kafka_syncs else {}
        with machine.passing_topic(cluster, partitions, len(cluster.nodes), **configs) as topic:
            machine.prime(cluster, topic, partitions)
            yield topic

    def run_pass(self, seconds: int, processors: tuple[int, int] | None, who: str) -> dict[str, float]:
        """`processors` are the nodes' and the load's. Without them, all share the machine."""
        cluster = self.clusters[who]
        shape = dataclasses.replace(self.load.shape, records=self.runner.records_max(self.load.shape), seconds=seconds)
        with self.runner.topic_for(who, shape) as topic, contextlib.ExitStack() as pins:
            machine.touch_memory(min(seconds * TOUCHED_MB_PER_SECOND, TOUCHED_MB_MAX))
            if processors:
                pins.enter_context(pinned_to(processors[0], [node.pid for node in cluster.nodes]))
                pins.enter_context(pinned_to(processors[1], [os.getpid()]))
            written_before = bytes_written_to_disk(cluster)
            done = self.runner.drive(who, topic, shape)
            written = bytes_written_to_disk(cluster) - written_before
        if processors and done.sent == shape.records:
            self.cut_short.add(who)
        sent_bytes = done.sent * shape.record_bytes
        # Without a rate all records are due at the start, so the lag is the time until the consumer had the last one.
        gigabytes_a_second = sent_bytes / shapes.GB / (done.lag_ms / 1000)
        print(f"# pinned.{self.name} {who}: nodes {done.nodes_cpu_per_gb * gigabytes_a_second:.0%} busy, client "
              f"{done.client_cpu_per_gb * gigabytes_a_second:.0%}; {written / sent_bytes:.2g} bytes to the disk for each "
              "byte", flush=True)
        return dict(zip(row_names(self.name), (gigabytes_a_second * shapes.GB / 1e6, done.nodes_cpu_per_gb), strict=True))


def measure_workload(bench: Figures, run: PinnedRun, processors: tuple[int, int]) -> None:
    seconds = bench.options.pinned_seconds or (2 if bench.options.quick else SECONDS)
    rate_row = row_names(run.name)[0]
    bench.measure(list(run.clusters), functools.partial(run.run_pass, seconds, processors),
                  warm=[who for who in run.clusters if who == KAFKA], settle=[rate_row],
                  warm_pass=functools.partial(run.run_pass, min(seconds, WARM_UP_SECONDS), None))
    if seconds < SECONDS:
        bench.say(f"NOT SUSTAINED {rate_row}: the passes took only {seconds} s, which the page cache may absorb")
    for who in sorted(run.cut_short):
        bench.say(f"NOT SUSTAINED {rate_row}: {who} filled the disk space in less than {seconds} s. Raise --disk-gigabytes")


def measure(bench: Figures, kafka: Any | None, programs: Sequence[str], make_cluster: MakeCluster,
            topic_bytes_max: int) -> None:
    """`kafka` is its running cluster, and `programs` are the contenders that run moldau."""
    for name, load in WORKLOADS.items():
        if not bench.wanted(*row_names(name)):
            continue
        with bench.attempt(f"pinned.{name}"), contextlib.ExitStack() as running:
            available = sorted(os.sched_getaffinity(0))
            if len(available) < 2:
                raise OSError("the nodes and the load need a processor each")
            processors = available[-1], available[0]
            clusters = {KAFKA: kafka} if kafka else {}
            properties = {} if load.moldau_syncs else {"log.flush.ack": "false"}
            # A node chooses its number of cores when it starts.
            with pinned_to(processors[0], [os.getpid()]):
                clusters |= {who: running.enter_context(make_cluster(who, properties)) for who in programs}
            measure_workload(bench, PinnedRun(name, clusters, topic_bytes_max), processors)
