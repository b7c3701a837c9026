"""Runs one pass of a topology on either Streams library, and checks its output: a part of `./dev bench streams`."""

import contextlib
import functools
import itertools
import shutil
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import OURS
from testbed import install
from testbed.java import LOG4J_OFF

MB = 1 << 20
# Kafka Streams without its record cache, which then forwards every update of a table, as moldau does.
UNCACHED = "kafka_uncached"
PEERS = ("kafka", UNCACHED)
PASS_SECONDS = 240
SOURCES = machine.HERE / "streams"
JAVA_SOURCES = sorted(SOURCES.rglob("*.java"))
JAVA = install.PEERS / "streams-bench"
CLASS_PATH = f"{JAVA}/classes:{JAVA}/lib/*"
# For both sides, with their usual commit interval. The short waits keep idle time out of `close`, which is part of a pass.
PROPERTIES = {"processing.guarantee": "exactly_once_v2", "replication.factor": 1, "commit.interval.ms": 100,
              "num.stream.threads": 1, "poll.ms": 10,
              "consumer.fetch.max.wait.ms": 10, "producer.batch.size": 131_072, "producer.linger.ms": 100}

Jvms = Mapping[str, machine.Resident]


def build_java() -> None:
    install.apt("maven", "mvn")
    install.apt("openjdk-17-jdk-headless", "javac")
    shutil.rmtree(JAVA, ignore_errors=True)
    JAVA.mkdir(parents=True)
    # The pom is copied, so that nothing is written beside the source.
    shutil.copy(SOURCES / "pom.xml", JAVA)
    install.run("mvn", "-q", "-B", "-f", JAVA / "pom.xml", "dependency:copy-dependencies",
                        "-DincludeScope=runtime", f"-DoutputDirectory={JAVA}/lib")
    install.run("javac", "-nowarn", "-d", JAVA / "classes", "-cp", CLASS_PATH, *JAVA_SOURCES, attempts=1)


def install_java() -> None:
    install.step("streams-bench", [SOURCES / "pom.xml", *JAVA_SOURCES], build_java)


def bench_streams(command: str, **options: object) -> dict[str, Any]:
    return machine.run_json(machine.release_binary("bench_streams"), command, *machine.flags(options), timeout=PASS_SECONDS)


def write_properties(file: Path, properties: Mapping[str, object]) -> None:
    file.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))


@contextlib.contextmanager
def workload_jvms(broker: machine.Broker, folder: Path) -> Iterator[Jvms]:
    """Starts each peer's JVM at its first pass. Afterwards stops them and deletes all input topics."""
    # New JVMs for each workload, as for each application: others would spoil its compiler's profiles.
    command = ["java", "-Xmx512m", LOG4J_OFF, "-cp", CLASS_PATH, "StreamsLoop"]
    try:
        with contextlib.ExitStack() as running:
            yield {who: running.enter_context(machine.Resident(command, folder / f"{who}.log")) for who in PEERS}
    finally:
        machine.remove_topics(broker, "input-")


class Input:
    """A workload's input topics on the broker, and the passes over them."""

    numbers = itertools.count(1)
    # The field of `bench_streams digest` that must equal the model's.
    digest = "digest"
    # "key" or "window", if a record cache leaves out all but the last of several updates.
    last_of = ""
    # Whether moldau runs with a record cache of Kafka's default size.
    caches_ours = False
    measures_pauses = False
    has_watermarks = True
    # Subclasses set these: the records that a pass waits for, the memory that it fills, and its own properties.
    records: int
    partial_results = 0
    pass_mb: int
    properties: Mapping[str, object]

    def __init__(self, shape: Mapping[str, object], has_second: bool, broker: machine.Broker, folder: Path) -> None:
        """`shape` is the WORKLOAD of streams/main.cpp, without its start."""
        self.broker = broker
        self.folder = folder
        self.topic = f"input-{next(self.numbers)}"
        self.second = f"{self.topic}-second"
        # Recent enough for every retention time, and a multiple of the windows' size.
        self.shape = {**shape, "start_ms": (int(time.time()) // 3600 - 1) * 3_600_000}
        self.fill(self.topic, second=False)
        if has_second:
            self.fill(self.second, second=True)
        self.expected = bench_streams("expect", **self.shape)

    @functools.cached_property
    def expected_last_updates(self) -> dict[str, Any]:
        return bench_streams("expect", **self.shape, last_of=self.last_of)

    def topology_of(self, who: str) -> object:
        """moldau loads a joined table first, so the record that precedes its rows finds one too."""
        is_loaded = who == OURS and self.shape["topology"] == "stream_table"
        return "loaded_join" if is_loaded else self.shape["topology"]

    def check_output(self, who: str, topic: str) -> None:
        is_cached = who == "kafka" or (who == OURS and self.caches_ours)
        only_last = {"last_of": self.last_of} if self.last_of and is_cached else {}
        expected = self.expected_last_updates if only_last else self.expected
        if self.topology_of(who) != self.shape["topology"]:
            expected = bench_streams("expect", **{**self.shape, "topology": self.topology_of(who)})
        found = bench_streams("digest", bootstrap=self.broker.bootstrap, topic=topic, **only_last)
        method.check_output(f"{who}'s output", *({key: one[key] for key in ("records", self.digest)}
                                                 for one in (expected, found)))

    def fill(self, topic: str, second: bool, **configs: str) -> None:
        machine.make_topic(self.broker, topic, 1, **configs)
        bench_streams("fill", bootstrap=self.broker.bootstrap, topic=topic, second=int(second), **self.shape)

    def prepare_pass(self, application_id: str) -> None:
        """Makes the topics that the application is to find at its start."""

    def run_pass(self, who: str, jvms: Jvms, more: dict[str, Any] | None = None) -> dict[str, Any]:
        """Runs a new application from empty state, checks its output, and deletes all that it made."""
        name = f"pass-{next(self.numbers)}"
        output, state, file = f"{name}-output", self.folder / name, self.folder / "pass.properties"
        cache = {"statestore.cache.max.bytes": 0} if who == UNCACHED else {}
        if who == OURS and self.caches_ours:
            cache = {"statestore.cache.max.bytes": 10 * MB}
        write_properties(file, {**PROPERTIES, **cache, "bootstrap.servers": self.broker.bootstrap, "application.id": name,
                                "state.dir": state, **self.properties, **(more or {})})
        try:
            machine.make_topic(self.broker, output, 1)
            self.prepare_pass(name)
            machine.touch_memory(self.pass_mb)
            options = {"topology": self.topology_of(who), "input": self.topic, "second": self.second, "output": output,
                       "records": self.records, "properties": file, "partial_results": self.partial_results}
            if who == OURS:
                done = bench_streams("pass", **options, pauses=int(self.measures_pauses),
                                     watermarks=int(self.has_watermarks))
            else:
                done = jvms[who].ask(*options.values(), timeout=PASS_SECONDS)
            self.check_output(who, output)
            return done
        finally:
            shutil.rmtree(state, ignore_errors=True)
            machine.remove_topics(self.broker, f"{name}-")
