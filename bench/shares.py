"""The rows share.per_cpu and share.rate of cluster.py: Kafka's Java share consumers drain a queue on each cluster."""

import dataclasses
import functools
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import Figures
from bench.transactions import PASS_SECONDS, ReadyTopic, java_program

ROWS = ("share.per_cpu", "share.rate")
# Kafka's defaults; the tests' brokers have one replica.
PROPERTIES = {"share.coordinator.state.topic.replication.factor": "3", "share.coordinator.state.topic.min.isr": "2",
              "share.coordinator.state.topic.num.partitions": "50"}


@dataclasses.dataclass(frozen=True)
class Queue:
    partitions: int = 4
    consumers: int = 8
    records: int = 2_000_000
    record_bytes: int = 100


def run_pass(jvm: machine.Resident, clusters: Mapping[str, Any], ready_topic: ReadyTopic, load: Queue,
             who: str) -> dict[str, float]:
    cluster = clusters[who]
    with ready_topic(who, load.partitions) as topic:
        step = (cluster.bootstrap, topic, *dataclasses.astuple(load))
        jvm.ask("fill", *step, timeout=PASS_SECONDS)
        cpu_before = cluster.cpu_seconds()
        done = jvm.ask("drain", *step, timeout=PASS_SECONDS)
        cpu_seconds = cluster.cpu_seconds() - cpu_before
    method.check_output(f"records acknowledged on {who}", load.records, done["records"])
    return dict(zip(ROWS, (load.records / cpu_seconds, load.records / done["seconds"]), strict=True))


def measure(bench: Figures, folder: Path, clusters: Mapping[str, Any], ready_topic: ReadyTopic) -> None:
    """`clusters` has an object with `bootstrap` and `cpu_seconds` for each contender."""
    if not bench.wanted(*ROWS):
        return
    load = Queue(records=100_000) if bench.options.quick else Queue()
    with bench.attempt(ROWS[0]), java_program("ShareLoop", folder) as jvm:
        bench.measure(list(clusters), functools.partial(run_pass, jvm, clusters, ready_topic, load),
                      warm=list(clusters), settle=ROWS[:1])
