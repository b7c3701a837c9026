"""The row cluster.transactions of cluster.py: small commits a second, by Kafka's Java producer on each cluster."""

import contextlib
import dataclasses
import functools
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import Figures
from testbed import install
from testbed.java import LOG4J_OFF

ROW = "cluster.transactions"
TITLE = "Commits a second: 4 Java producers, 4 records of 100 B in a transaction"
# Kafka's defaults; the tests' brokers have one replica.
PROPERTIES = {"transaction.state.log.replication.factor": "3", "transaction.state.log.min.isr": "2"}
PASS_SECONDS = 300

# Gives a contender's new topic with so many partitions, and one record in each.
ReadyTopic = Callable[[str, int], contextlib.AbstractContextManager[str]]


@dataclasses.dataclass(frozen=True)
class Commits:
    transactions: int = 400
    producers: int = 4
    partitions: int = 8
    # Each record of a transaction goes to another partition.
    records_each: int = 4
    record_bytes: int = 100


def java_program(name: str, folder: Path) -> machine.Resident:
    """A class of the folder java, in a JVM that stays warm."""
    source, classes = machine.HERE / "java" / f"{name}.java", install.PEERS / name
    install.ensure("kafka")
    install.apt("openjdk-17-jdk-headless", "javac")
    install.step(name, [source], lambda: install.run(
        "javac", "-nowarn", "-proc:none", "-d", classes, "-cp", install.KAFKA_CLASSPATH, source, attempts=1))
    command = ["java", "-Xmx1g", LOG4J_OFF, "-cp", f"{classes}:{install.KAFKA_CLASSPATH}", name]
    return machine.Resident(command, folder / f"{name}.log")


def run_pass(jvm: machine.Resident, clusters: Mapping[str, Any], ready_topic: ReadyTopic, load: Commits,
             who: str) -> dict[str, float]:
    with ready_topic(who, load.partitions) as topic:
        done = jvm.ask(clusters[who].bootstrap, topic, load.partitions, load.producers, load.transactions,
                       load.records_each, load.record_bytes, timeout=PASS_SECONDS)
    method.check_output(f"committed records in {who}'s topic", load.transactions * load.records_each, done["records"])
    return {ROW: load.transactions / done["seconds"]}


def measure(bench: Figures, folder: Path, clusters: Mapping[str, Any], ready_topic: ReadyTopic) -> None:
    """`clusters` has an object with `bootstrap` for each contender."""
    if not bench.wanted(ROW):
        return
    load = Commits(transactions=100) if bench.options.quick else Commits()
    with bench.attempt(ROW), java_program("TransactionLoop", folder) as jvm:
        bench.measure(list(clusters), functools.partial(run_pass, jvm, clusters, ready_topic, load),
                      warm=list(clusters), settle=[ROW])
