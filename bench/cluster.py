#!/usr/bin/env python3
"""Three moldau nodes beside three of Apache Kafka 4.3.1 on a safe file system: `./dev bench cluster`.

The headline is pinned.{16k,synced,unsynced,spread,256k}.{rate,cpu_per_gb}, with the nodes on one processor and the load
on another. `--rows 'pinned.*'` runs only those.

Further rows: cluster.{produce,cpu_per_gb,memory}.{java,librdkafka}.{100b,1k}, cluster.spread.{produce,cpu_per_gb},
cluster.memory.spread, cluster.memory, cluster.{p99,p50}, cluster.paced.{rate,cpu_per_gb}, cluster.transactions,
cluster.floor.{java,librdkafka}.{100b,1k}, cluster.floor.spread, cluster.limit, cluster.limit.cpu_per_gb,
shape.{steady,fan_out}.{p50,p99,p999,cpu_per_gb}, shape.backlog.{drain,produce_p99},
{rented,container}.{node,cluster}.{8p.share,200p.share,overload.share,overload.quiet_p99},
rented.start.{first_p99,later_p99}, routine.{restart.lost,catch_up.quiet_p99,crawl.seconds}, shape.trickle.share,
share.{per_cpu,rate}, tiered.{read,produce}, cluster.failover, and
beside 10,000 idle partitions cluster.many.{write_cost,failover}.
docs/internals/benchmarks.md defines the published ones. The others:

cluster.p99: the time from when a record is due until the consumer has it; Java, 1 KiB, at 70 % of Kafka's median rate.
cluster.failover: a producer's longest pause after kill -9 of its leader.
cluster.transactions: four Java producers commit 400 transactions, each with 4 records of 100 B to 4 of 8 partitions.
cluster.many.write_cost: the nodes' processor time for 200 records a second beside the idle partitions, ÷ the same without
them. Both rows cluster.many.* need `ulimit -Hn` of 20,000.
cluster.limit: the highest rate, to within 10 %, at which the p99 of four seconds and the last record's delay stay below
100 ms. Two producers of our client send records of 1 KiB to 12 partitions, with linger.ms=5 and batches of 256 KiB, and one
consumer reads along. Kafka doesn't sync, so a probe this short may never wait for its disk.

By default, Kafka warms up with four minutes of mixed load, and then with a minute of each workload.

The peer `kafka` has its defaults, and `kafka_flush` flush.messages=1. `client_limit` is the same producer beside a broker
that does nothing, `floor` a bare relay, and `released` the program of --released.
A ratio is to Kafka's best round, and `median.ROW` to its median round.

Aims, as ours ÷ Kafka's: pinned rate ≥ 3.5 and cpu_per_gb ≤ 0.18;
produce ≥ 2, or 0.9 of the client's or the disk's limit; spread.produce ≥ 2;
transactions ≥ 1.5; cpu_per_gb ≤ 0.25; p99 ≤ 0.5; memory ≤ 0.1; limit ≥ 3; failover ≤ 0.15; many.failover ≤ 0.2. Of the
rows with other baselines: floor ≤ 1.3; many.write_cost ≤ 1.2; tiered.read ≥ 0.7; tiered.produce ≥ 0.85.
Without a baseline: routine.restart.lost 0; routine.catch_up.quiet_p99 ≤ 300 ms; routine.crawl.seconds ≤ 45.
"""

import argparse
import contextlib
import dataclasses
import functools
import itertools
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from bench import (broker_limit, chart, floor, in_sync, machine, method, pinned, rented, routine, safe_disk, shapes,
                   shares, tiering, transactions, warm_peer)
from bench.figures import LIMIT, OURS, add_peers_option, make_parser
from testbed import ROOT, install
from testbed.node import BrokerFailed, new_cluster_id
from testbed.ports import free_ports

MB = 1 << 20
GB = 1 << 30
NODES = 3
REPLICATED = {"offsets.topic.replication.factor": "3", "default.replication.factor": "3", "min.insync.replicas": "2",
              # Kafka's default; the tests' brokers have a shorter one.
              "broker.session.timeout.ms": "9000", "broker.heartbeat.interval.ms": "2000",
              **transactions.PROPERTIES, **shares.PROPERTIES}
FLUSHING = "kafka_flush"
PEERS = ("kafka", FLUSHING)
RELEASED = "released"
CLIENT_LIMIT = "client_limit"
PASS_SECONDS = 300
# A record's length, attributes, deltas and empty key in a batch.
RECORD_OVERHEAD_BYTES = 8
# The latency rows run at this share of Kafka's rate with the same client and records.
PACED_SHARE = 0.7
WARM_UP_DIVISOR = 3
# The bare disk loop writes this much in each round.
DISK_LOOP_MB = 1536
# The rows cluster.many.*: idle partitions of three replicas each, in topics of this size.
MANY_PARTITIONS = 10_000
IDLE_TOPIC_PARTITIONS = 100
# Records a second: so few that each has a request of its own, as the cost of a request is what idle partitions raise.
MANY_WRITE_RATE = 200


@dataclasses.dataclass(frozen=True)
class Workload:
    client: str
    records: int
    record_bytes: int
    partitions: int = 8
    producers: int = 1
    # Records a second; 0: as fast as they go.
    rate: int = 0

    def divided(self, by: int) -> "Workload":
        return dataclasses.replace(self, records=self.records // by)

    @property
    def bytes(self) -> int:
        return self.records * self.record_bytes


WORKLOADS = {
    "java.100b": Workload("java", 2_000_000, 100),
    "java.1k": Workload("java", 300_000, 1024),
    "librdkafka.100b": Workload("librdkafka", 6_000_000, 100),
    "librdkafka.1k": Workload("librdkafka", 1_000_000, 1024),
    "spread": Workload("java", 300_000, 1024, partitions=200, producers=100),
}
PACED_ROWS = ("cluster.paced.cpu_per_gb", "cluster.p99", "cluster.p50", "cluster.paced.rate")

SERIES = {OURS: chart.Series("moldau", "#1f77b4"), "kafka": chart.Series("Kafka", "#ff9f40"),
          FLUSHING: chart.Series("Kafka, flush.messages=1", "#c9662b"),
          RELEASED: chart.Series("moldau, released", "#9ec9e8"), LIMIT: chart.Series("bare disk loop", "#bbbbbb")}
CLIENT_TITLES = {"java.100b": "Java, 100 B", "java.1k": "Java, 1 KiB", "librdkafka.100b": "librdkafka, 100 B",
                 "librdkafka.1k": "librdkafka, 1 KiB"}
TITLES = {**pinned.TITLES,
          **{f"cluster.produce.{name}": f"Records a second: {title}" for name, title in CLIENT_TITLES.items()},
          "cluster.spread.produce": "Records a second: 100 Java producers, 200 partitions, 1 KiB",
          **{f"cluster.cpu_per_gb.{name}": f"The nodes' processor seconds a GB: {title} (less is better)"
             for name, title in CLIENT_TITLES.items()},
          broker_limit.RATE_ROW: broker_limit.TITLE,
          transactions.ROW: transactions.TITLE,
          "cluster.p99": "p99 latency from producer to consumer, ms (less is better)",
          "cluster.memory": "The nodes' peak memory, MB (less is better)",
          "cluster.failover": "A producer's pause after its leader is killed, ms (less is better)"}


def row_names(name: str) -> tuple[str, str, str]:
    """A workload's rows: its rate, the nodes' processor time, and their memory."""
    if name == "spread":
        return "cluster.spread.produce", "cluster.spread.cpu_per_gb", "cluster.memory.spread"
    return f"cluster.produce.{name}", f"cluster.cpu_per_gb.{name}", f"cluster.memory.{name}"


def make_nodes(kind: str, folders: Sequence[Path], more: Mapping[str, str], program: Path | None) -> list[machine.Broker]:
    """Nodes that all vote and store."""
    ports = {number: free_ports(2) for number in range(1, len(folders) + 1)}
    voters = ",".join(f"{number}@127.0.0.1:{controller_port}" for number, (_, controller_port) in ports.items())
    properties = {**(REPLICATED if len(folders) > 1 else {}), **machine.PROMPT_DELETION, "controller.quorum.voters": voters,
                  "controller.quorum.bootstrap.servers": None, **more}
    options = ["-t", new_cluster_id()]
    return [machine.Broker(kind, folders[number - 1], {**properties, "node.id": str(number)}, ports=own_ports,
                           format_options=options, ready_seconds=150, program=program)
            for number, own_ports in ports.items()]


class Cluster:
    """Three nodes, or one in each of `node_folders`, which are killed and deleted at the end."""

    def __init__(self, kind: str, folder: Path, properties: Mapping[str, str] | None = None,
                 program: Path | None = None, node_folders: Sequence[Path] = ()) -> None:
        self.folder = folder / kind
        folders = node_folders or [self.folder / str(number) for number in range(1, NODES + 1)]
        self.nodes = make_nodes(kind, folders, properties or {}, program)

    def __enter__(self) -> "Cluster":
        try:
            for node in self.nodes:
                node.launch()
            for node in self.nodes:
                node.wait_until_ready()
            self.wait_for_brokers()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in self.nodes:
            node.kill()
        shutil.rmtree(self.folder, ignore_errors=True)

    @property
    def bootstrap(self) -> str:
        return ",".join(node.bootstrap for node in self.nodes)

    def cpu_seconds(self) -> float:
        return sum(machine.cpu_seconds(node.pid) for node in self.nodes)

    def wait_until_healthy(self) -> None:
        """Until all nodes serve, and every replica is in sync."""
        def is_healthy() -> bool:
            with contextlib.suppress(BrokerFailed):
                machine.command_line(self, "cluster", "health")
                return True
            return False

        machine.until("the cluster is healthy", is_healthy, seconds=900, interval=1)

    def add_idle_partitions(self, count: int) -> None:
        """Each gets one record, so that its leader and followers are known to be ready."""
        for first in range(0, count, IDLE_TOPIC_PARTITIONS):
            partitions = min(IDLE_TOPIC_PARTITIONS, count - first)
            machine.make_topic(self, f"idle-{first}", partitions, NODES)
            machine.prime(self, f"idle-{first}", partitions)

    def wait_for_brokers(self) -> None:
        """A topic with three replicas can be made once all three brokers have registered."""
        def is_made() -> bool:
            with contextlib.suppress(BrokerFailed):
                machine.make_topic(self, "probe", 1, len(self.nodes))
                return True
            return False

        machine.until("the brokers are registered", is_made, seconds=60)
        machine.prime(self, "probe", 1)
        machine.remove_topics(self, "probe")


def make_cluster(options: argparse.Namespace, folder: Path, who: str, properties: Mapping[str, str],
                 node_folders: Sequence[Path] = ()) -> Cluster:
    if who == RELEASED:
        return Cluster(OURS, folder / RELEASED, properties, options.released, node_folders)
    return Cluster(who, folder, properties, None, node_folders)


class ClusterBench(warm_peer.WarmPeerFigures):
    peers = ("kafka", floor.FLOOR, tiering.CURL, tiering.UNTIERED)

    def __init__(self, options: argparse.Namespace, folder: Path, clusters: dict[str, Cluster],
                 running: contextlib.ExitStack) -> None:
        super().__init__(options)
        self.folder = folder
        # By contender. `kafka` and `kafka_flush` are the same nodes, since flush.messages is a setting of the topic.
        self.clusters = clusters
        self.running = running
        # moldau has nothing to compile at run time. It is warmed only if no peer warms the Java client.
        self.warmed: list[str] = options.peers or [OURS]
        self.size_divisor = 20 if options.quick else 1
        self.shape_runner = shapes.Runner(clusters, self.ready_topic, safe_disk.topic_bytes_max(options))

    @functools.cached_property
    def jvm(self) -> machine.Resident:
        client: machine.Resident = self.running.enter_context(machine.java_client(self.folder))
        return client

    def exercise_peer(self) -> None:
        self.shape_runner.exercise("kafka" if "kafka" in self.clusters else FLUSHING, 2 if self.options.quick else 10)

    @functools.cached_property
    def disk_rates(self) -> Iterator[float]:
        """Bytes a second of the bare loop, one figure for each round. All workloads share them."""
        megabytes = DISK_LOOP_MB // self.size_divisor
        rates = []
        for _ in range(self.rounds):
            machine.touch_memory(megabytes)
            done = machine.limit("write", directory=self.folder, files=NODES, megabytes=megabytes)
            rates.append(done["bytes"] / done["seconds"])
        return itertools.cycle(rates)

    @contextlib.contextmanager
    def ready_topic(self, who: str, partitions: int) -> Iterator[str]:
        """A new topic with one record in each partition."""
        configs = {"flush_messages": 1} if who == FLUSHING else {}
        with machine.passing_topic(self.clusters[who], partitions, NODES, **configs) as topic:
            machine.prime(self.clusters[who], topic, partitions)
            yield topic

    def run_client(self, load: Workload, target: Any, topic: str, consumer: str) -> dict[str, Any]:
        """`consumer` is "along" or "none"."""
        if load.client == "java":
            return dict(self.jvm.ask(target.bootstrap, topic, load.partitions, load.producers, load.records,
                                     load.record_bytes, load.rate, consumer, timeout=PASS_SECONDS))
        what = "along" if consumer == "along" else "alone"
        return dict(machine.loop(what, target, topic, load.partitions, load.record_bytes, load.records))

    def run_load(self, load: Workload, who: str) -> dict[str, Any]:
        """The client's result, with the nodes' `cpu_per_gb` and `memory_mb`. The client checks what it reads."""
        cluster = self.clusters[who]
        with self.ready_topic(who, load.partitions) as topic:
            machine.touch_memory(NODES * load.bytes // MB)
            for node in cluster.nodes:
                node.forget_peak()
            cpu_before = cluster.cpu_seconds()
            done = self.run_client(load, cluster, topic, "along")
            done["cpu_per_gb"] = (cluster.cpu_seconds() - cpu_before) / (load.bytes / GB)
            done["memory_mb"] = sum(node.memory_mb("VmHWM") for node in cluster.nodes)
            method.check_output(f"records in {who}'s topic", load.records + load.partitions,
                                machine.count_records(cluster, topic))
            in_sync.check_topic(cluster, cluster.nodes[0].data, topic)
        return done

    def throughput(self, name: str, load: Workload, who: str) -> dict[str, float]:
        rate_row, cpu_row, memory_row = row_names(name)
        if who == LIMIT:
            return {rate_row: next(self.disk_rates) / NODES / (load.record_bytes + RECORD_OVERHEAD_BYTES)}
        if who == CLIENT_LIMIT:
            with machine.bare_server("discarded", partitions=load.partitions, brokers=NODES) as server:
                return {rate_row: load.records / self.run_client(load, server, "discarded", "none")["seconds"]}
        if who == floor.FLOOR:
            cpu_seconds = floor.run_pass(self.folder, NODES, load.partitions, load.bytes,
                                         lambda relay, topic: self.run_client(load, relay, topic, "along"))
            return {floor.row_name(name): cpu_seconds / (load.bytes / GB)}
        done = self.run_load(load, who)
        figures = {rate_row: load.records / done["seconds"], cpu_row: done["cpu_per_gb"], memory_row: done["memory_mb"]}
        return figures | ({floor.row_name(name): done["cpu_per_gb"]} if who == OURS else {})

    def latency(self, load: Workload, who: str) -> dict[str, float]:
        if who == LIMIT:
            seconds = min(load.records // load.rate, 3)
            done = machine.limit("append", directory=self.folder, bytes=load.record_bytes, rate=load.rate, seconds=seconds)
            return {"cluster.p99": done["p99_ms"], "cluster.p50": done["p50_ms"]}
        done = self.run_load(load, who)
        return {"cluster.paced.cpu_per_gb": done["cpu_per_gb"], "cluster.p99": done["p99_ms"],
                "cluster.p50": done["p50_ms"], "cluster.paced.rate": load.records / done["seconds"]}

    def measure_latency(self) -> None:
        rates = self.figures.get("cluster.produce.java.1k", {})
        # The first of PEERS that runs, or else moldau.
        pace_setter = next(iter(self.clusters))
        rate = self.options.rate or method.share_of_rate(rates[pace_setter], PACED_SHARE)
        self.say(f"value cluster.paced.offered_rate {rate}")
        contenders = list(self.clusters)
        if FLUSHING in rates and max(rates[FLUSHING]) < rate:
            contenders.remove(FLUSHING)
            self.say(f"# {FLUSHING} doesn't reach that rate, and is left out of the latency rows")
        # No larger than the largest pass, for the disk's sake.
        seconds = max(min(3 if self.options.quick else 10, WORKLOADS["librdkafka.1k"].records // rate), 1)
        load = dataclasses.replace(WORKLOADS["java.1k"], rate=rate, records=rate * seconds)
        self.measure([*contenders, LIMIT], functools.partial(self.latency, load),
                     warm=[who for who in self.warmed if who in contenders], settle=PACED_ROWS[:1],
                     warm_pass=functools.partial(self.latency, load.divided(WARM_UP_DIVISOR)))
        self.say_rounds("cluster.p99")
        for who, rounds in self.figures["cluster.paced.rate"].items():
            if not method.agree(min(rounds), rate):
                self.say(f"NOT SUSTAINED cluster.p99: {who} reached only {min(rounds):.0f} of {rate} records a second in "
                         "one round, whose latency is mostly its backlog")

    def failover(self, who: str, row: str = "cluster.failover") -> dict[str, float]:
        cluster = self.clusters[who]
        with self.ready_topic(who, 1) as topic:
            command = [str(install.PYTHON), "-B", f"{machine.HERE}/librdkafka/pause.py", cluster.bootstrap, topic]
            with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as producer:
                assert producer.stdout
                try:
                    leader = cluster.nodes[int(producer.stdout.readline()) - 1]
                    leader.kill()
                    done = json.loads(producer.communicate("killed\n", timeout=PASS_SECONDS)[0])
                finally:
                    producer.kill()
            leader.start()
            method.check_output(f"records in {who}'s topic", done["records"] + 1, machine.count_records(cluster, topic))
        return {row: done["pause_ms"]}

    def write_cost(self, row: str, who: str) -> dict[str, float]:
        """The nodes' processor microseconds a record, with all that they do meanwhile."""
        cluster = self.clusters[who]
        seconds = 3 if self.options.quick else 8
        load = Workload("java", MANY_WRITE_RATE * seconds, 100, partitions=1, rate=MANY_WRITE_RATE)
        cluster.wait_until_healthy()
        return {row: self.run_load(load, who)["cpu_per_gb"] * load.record_bytes / GB * 1e6}

    def many_failover(self, who: str) -> dict[str, float]:
        self.clusters[who].wait_until_healthy()
        # The node of the last round's kill leads nothing, so the others would have more than their third.
        machine.command_line(self.clusters[who], "cluster", "elect")
        return self.failover(who, "cluster.many.failover")

    def measure_many(self) -> None:
        contenders = [who for who in self.clusters if who != FLUSHING]
        alone, beside = "cluster.many.write_cpu.alone", "cluster.many.write_cpu.beside"

        def measure_write_cost(row: str) -> None:
            if self.wanted("cluster.many.write_cost"):
                self.measure(contenders, functools.partial(self.write_cost, row), warm=contenders, settle=[row])

        measure_write_cost(alone)
        partitions = self.options.partitions or MANY_PARTITIONS // self.size_divisor
        for who in contenders:
            self.clusters[who].add_idle_partitions(partitions)
        measure_write_cost(beside)
        for who, rounds in self.figures.get(beside, {}).items():
            row = "cluster.many.write_cost" if who == OURS else f"{who}.cluster.many.write_cost"
            self.say(f"value {row} {method.ratio(rounds, self.figures[alone][who])}: {method.summarize(rounds)} µs a "
                     f"record beside the idle partitions; {method.summarize(self.figures[alone][who])} without them")
        if self.wanted("cluster.many.failover"):
            install.ensure("python")
            self.measure(contenders, self.many_failover)

    def measure_all(self) -> None:
        pinned.measure(self, self.clusters.get("kafka") or self.clusters.get(FLUSHING),
                       [who for who in self.clusters if who not in PEERS],
                       functools.partial(make_cluster, self.options, self.folder / "pinned"),
                       safe_disk.topic_bytes_max(self.options))
        rented.measure(self, [who for who in self.clusters if who != FLUSHING],
                       functools.partial(make_cluster, self.options, self.folder / "rented"))
        routine.measure(self, [who for who in self.clusters if who != FLUSHING],
                        functools.partial(make_cluster, self.options, self.folder / "routine"))
        is_paced = self.wanted(*PACED_ROWS)
        for name, load in WORKLOADS.items():
            sets_rate = name == "java.1k" and is_paced and not self.options.rate
            if self.wanted(*row_names(name), floor.row_name(name), "cluster.memory") or sets_rate:
                load = load.divided(self.size_divisor)
                contenders = [*self.clusters, *([LIMIT, CLIENT_LIMIT] if self.wanted(row_names(name)[0]) else []),
                              *([floor.FLOOR] if self.wanted(floor.row_name(name)) else [])]
                with self.attempt(name):
                    # Built now, so that no pass waits for it.
                    machine.peers.loop()
                    self.measure(contenders, functools.partial(self.throughput, name, load),
                                 warm=self.warmed, settle=row_names(name)[:2],
                                 warm_pass=functools.partial(self.throughput, name, load.divided(WARM_UP_DIVISOR)))
        self.add_highest("cluster.memory")
        if is_paced:
            with self.attempt("cluster.p99"):
                self.measure_latency()
        # Without the flushing peer: its setting wouldn't cover the internal topics.
        plain = {who: cluster for who, cluster in self.clusters.items() if who != FLUSHING}
        broker_limit.measure(self, list(plain), self.shape_runner)
        shapes.measure(self, list(plain), self.shape_runner)
        transactions.measure(self, self.folder, plain, self.ready_topic)
        shares.measure(self, self.folder, plain, self.ready_topic)
        tiering.measure(self, self.folder, functools.partial(Cluster, OURS))
        # Late, because a restarted JVM is cold. Timeouts decide this row, not compiled code.
        if self.wanted("cluster.failover"):
            with self.attempt("cluster.failover"):
                install.ensure("python")
                self.measure([who for who in self.clusters if who != FLUSHING], self.failover)
        if self.wanted("cluster.many.write_cost", "cluster.many.failover"):
            with self.attempt("cluster.many"):
                self.measure_many()
        self.draw_chart()

    def draw_chart(self) -> None:
        rounds = "one round" if self.rounds == 1 else f"median and range of {self.rounds} rounds"
        caption = f"Three nodes on disk, replication factor 3, acks=all; {rounds}."
        if self.options.quick:
            caption += " A quick run: not for reports."
        elif any(self.unsettled.values()):
            caption += " Not every warm-up settled."
        self.options.chart.write_text(chart.draw(self.figures, TITLES, SERIES, caption))
        print(f"# chart {self.options.chart}")


def main() -> int:
    parser = make_parser(__doc__)
    add_peers_option(parser, ("kafka", machine.TUNED, FLUSHING), default=PEERS)
    for part in (warm_peer, safe_disk, pinned, rented, broker_limit, shapes):
        part.add_options(parser)
    parser.add_argument("--released", type=lambda text: Path(text).resolve(), metavar="PROGRAM",
                        help="the program moldau of a release, which then takes turns with this build's")
    parser.add_argument("--rate", type=int, help="records a second of the latency rows; default: 0.7 of Kafka's rate")
    parser.add_argument("--partitions", type=int, help=f"idle ones of the rows cluster.many.*; default: {MANY_PARTITIONS}")
    parser.add_argument("--chart", type=Path, default=ROOT / "build" / "bench" / "cluster.svg", metavar="FILE")
    options = parser.parse_args()
    options.peers = machine.without_tuned_peer(options.peers)
    if options.released and not (options.released.is_file() and os.access(options.released, os.X_OK)):
        parser.error(f"--released: {options.released} isn't a program")
    with safe_disk.folder(options) as folder, contextlib.ExitStack() as running:
        contenders = [*options.peers, OURS, *([RELEASED] if options.released else [])]
        kinds = {who: "kafka" if who == FLUSHING else who for who in contenders}
        started = {kind: running.enter_context(make_cluster(options, folder, kind, {}))
                   for kind in dict.fromkeys(kinds.values())}
        clusters = {who: started[kind] for who, kind in kinds.items()}
        bench = ClusterBench(options, folder, clusters, running)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
