#!/usr/bin/env python3
"""Counts the work of three nodes for one batch of 16 KiB: `./dev bench path`.

It counts system calls, context switches, messages between cores (posts), worker jobs, allocations and fetch requests, with
8 partitions, acks=all and a consumer. The counts come from `perf`, which needs root.

A count is the nodes' total ÷ the number of full batches. Most counts follow the number of fetch requests, which differs
between two clusters of the same program. So compare a program with itself before you trust a small difference.
"""

import argparse
import contextlib
import json
import os
import re
import signal
import socket
import statistics
import struct
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench import cluster, machine, method
from bench.perf import require_perf, running_perf
from testbed.ports import free_port
from testbed.probes import read_exactly
from testbed.process import die_with_parent

BATCH_BYTES = 16384
RECORD_BYTES = 1024
RECORDS_PER_BATCH = 15
PRODUCER = ["linger.ms=5", "max.in.flight.requests.per.connection=5", "acks=all"]
SYSTEM_CALLS = ["epoll_wait", "recvfrom", "sendmsg", "sendfile64", "futex", "write", "epoll_ctl", "timerfd_settime",
                "pwritev", "pwritev2", "fdatasync"]
SYSTEM_EVENTS = {"system calls": "raw_syscalls:sys_enter",
                 **{f"  {name}": f"syscalls:sys_enter_{name}" for name in SYSTEM_CALLS},
                 "context switches": "sched:sched_switch"}
# Patterns of mangled names. A call's coroutine is destroyed once, and unlike its start that is never inlined.
PROBED_FUNCTIONS = {"posts": r"_ZN6moldau10real_world10core_world4postE[^.]*",
                    "  calls on another core": r"_ZN6moldau2rt14core_call_base8run_awayE.*\.destroy",
                    "worker jobs": r"_ZN6moldau10real_world11worker_pool3runE[^.]*"}


def output_of(*command: object) -> str:
    return subprocess.run([str(part) for part in command], check=True, stdout=subprocess.PIPE, text=True).stdout


@contextlib.contextmanager
def function_probes(program: str) -> Iterator[dict[str, str]]:
    """Events for the calls of some functions, by row."""
    symbols = {line.split()[-1]: int(line.split()[0], 16)
               for line in output_of("nm", "--defined-only", program).splitlines()}
    # perf takes a place as an offset in the file.
    code_offset, code_address = re.findall(r"LOAD +(\S+) (\S+) .* R E ", output_of("readelf", "-lW", program))[0]
    shift = int(code_address, 16) - int(code_offset, 16)
    places = {row: (program, hex(next(at for name, at in symbols.items() if re.fullmatch(pattern, name)) - shift))
              for row, pattern in PROBED_FUNCTIONS.items()}
    libc = re.findall(r"libc\.so\.6 => (\S+)", output_of("ldd", program))[0]
    places["allocations"] = (program if "malloc" in symbols else libc, "malloc")
    group = f"moldau_{os.getpid()}"
    events = {row: f"{group}:function_{number}" for number, row in enumerate(places)}
    try:
        for row, (file, symbol) in places.items():
            output_of("perf", "probe", "--quiet", "--no-demangle", "--exec", file, "--add", f"{events[row]}={symbol}")
        yield events
    finally:
        subprocess.run(["perf", "probe", "--quiet", "--del", f"{group}:*"], check=False)


def create_topic_led_by_first(node: machine.Broker, topic: str, partitions: int) -> None:
    """CreateTopics v2 with node 1 as every partition's leader."""
    assignments = b"".join(struct.pack(">5i", partition, 3, 1, 2, 3) for partition in range(partitions))
    request = (struct.pack(">hhihih", 19, 2, 1, 0, 1, len(topic)) + topic.encode() +
               struct.pack(">ihi", -1, -1, partitions) + assignments + struct.pack(">ii?", 0, 30_000, False))
    with socket.create_connection(("127.0.0.1", node.port), timeout=60) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        response = read_exactly(connection, struct.unpack(">i", read_exactly(connection, 4))[0])
    method.check_output("the error code of CreateTopics", 0, struct.unpack_from(">h", response, 14 + len(topic))[0])


def read_counters(node: machine.Broker) -> Counter[str]:
    found: Counter[str] = Counter({"processor µs": round(machine.cpu_seconds(node.pid) * 1e6)})
    series = r'^kafka_network_requestmetrics_requests_total\{.*request="(Produce|Fetch)".*\} (\S+)$'
    for api, count in re.findall(series, node.http_get("/metrics")[1], re.MULTILINE):
        found[f"{api.lower()} requests"] += round(float(count))
    return found


class PathBench:
    """One cluster of one program."""

    def __init__(self, program: str, options: argparse.Namespace, folder: Path, jvm: machine.Resident | None) -> None:
        self.program = program
        self.options = options
        self.cluster = cluster.Cluster("moldau", folder)
        for node in self.cluster.nodes:
            node.properties["moldau.cores"] = str(options.cores)
            node.serve_admin_port(free_port())
        self.jvm = jvm
        self.records = options.batches * RECORDS_PER_BATCH // options.producers * options.producers

    def command(self, *words: object) -> list[str]:
        return [machine.release_binary("moldau"), "-b", self.cluster.bootstrap, "--output", "json", *map(str, words)]

    @contextlib.contextmanager
    def ready_topic(self) -> Iterator[str]:
        topic = f"topic-{next(machine.TOPIC_NUMBERS):05}"
        if self.options.one_leader:
            create_topic_led_by_first(self.cluster.nodes[0], topic, self.options.partitions)
        else:
            machine.make_topic(self.cluster, topic, self.options.partitions, cluster.NODES)
        machine.prime(self.cluster, topic, self.options.partitions)
        machine.touch_memory(cluster.NODES * self.records * RECORD_BYTES // cluster.MB)
        yield topic
        machine.remove_topics(self.cluster, topic)

    def run_load(self, topic: str) -> None:
        partitions, producers, rate = self.options.partitions, self.options.producers, self.options.rate
        if self.jvm:
            self.jvm.ask(self.cluster.bootstrap, topic, partitions, producers, self.records, RECORD_BYTES, rate,
                         "along", timeout=cluster.PASS_SECONDS)
            return
        expected = self.records + partitions
        produce = self.command("perf", "produce", "-t", topic, "-n", self.records // producers,
                               "--record-size", RECORD_BYTES, "--throughput", rate / producers or -1,
                               *(f"--property={one}" for one in [f"batch.size={self.options.batch_size}", *PRODUCER]))
        with (subprocess.Popen(self.command("perf", "consume", "-t", topic, "-n", expected), stdout=subprocess.PIPE,
                               preexec_fn=die_with_parent) as consumer,
              ThreadPoolExecutor(producers) as pool):
            list(pool.map(lambda _: output_of(*produce), range(producers)))
            method.check_output("records read", expected, json.loads(consumer.communicate()[0])["records"])

    def count_events(self, events: dict[str, str]) -> list[Counter[str]]:
        """Runs one pass, and returns each node's counts."""
        files = [node.folder / "counts.csv" for node in self.cluster.nodes]
        with self.ready_topic() as topic, contextlib.ExitStack() as counting:
            for node, file in zip(self.cluster.nodes, files, strict=True):
                counting.enter_context(running_perf(["stat", "-x,", "-o", file, "-p", node.pid,
                                                     "-e", ",".join(events.values())]))
            self.run_load(topic)
            counting.close()
        lines = [[line.split(",") for line in file.read_text().splitlines()] for file in files]
        return [Counter({row: int(line[0]) for row, event in events.items() for line in of_node if event in line})
                for of_node in lines]

    def count_requests(self) -> list[Counter[str]]:
        """Runs one pass without probes, which would add to the processor time."""
        with self.ready_topic() as topic:
            before = [read_counters(node) for node in self.cluster.nodes]
            self.run_load(topic)
            return [read_counters(node) - earlier for node, earlier in zip(self.cluster.nodes, before, strict=True)]

    def record_profile(self, file: Path) -> None:
        pids = ",".join(str(node.pid) for node in self.cluster.nodes)
        with self.ready_topic() as topic, running_perf(["record", "-g", "-o", file, "-p", pids]):
            self.run_load(topic)

    def run_round(self) -> list[Counter[str]]:
        """Each node's counts for all batches."""
        passes = [self.count_requests(), self.count_events(SYSTEM_EVENTS)]
        if not self.options.quick:
            with function_probes(self.program) as events:
                passes.append(self.count_events(events))
        return [Counter({row: count for one in of_node for row, count in one.items()})
                for of_node in zip(*passes, strict=True)]


def print_counts(title: str, rounds: list[list[Counter[str]]], options: argparse.Namespace) -> None:
    """Prints the median of the rounds, for one batch."""
    columns = {"three nodes": (slice(None), 1)}
    if options.one_leader:
        columns |= {"leader": (slice(0, 1), 1), "a follower": (slice(1, None), 2)}
    print(f"\n{title:24}" + "".join(f"{name:>12}" for name in columns))
    for row in rounds[0][0]:
        figures = [statistics.median(sum(node[row] for node in counts[nodes]) for counts in rounds) / share
                   for nodes, share in columns.values()]
        print(f"{row:24}" + "".join(f"{figure / options.batches:12.2f}" for figure in figures), flush=True)


def measure(programs: dict[str, str], options: argparse.Namespace, folder: Path, jvm: machine.Resident | None) -> None:
    benches = {title: PathBench(program, options, folder / title, jvm) for title, program in programs.items()}
    rounds: dict[str, list[list[Counter[str]]]] = {title: [] for title in benches}
    with contextlib.ExitStack() as running:
        for bench in benches.values():
            os.environ["MOLDAU_BIN"] = bench.program
            running.enter_context(bench.cluster)
            # A warm-up, which also starts the workers.
            bench.count_requests()
        for number in range(options.rounds):
            for title in method.turns(list(benches), number):
                rounds[title].append(benches[title].run_round())
        if options.profile:
            benches["moldau"].record_profile(options.profile)
    for title, counts in rounds.items():
        print_counts(title, counts, options)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--baseline", metavar="PROGRAM", help="another build of moldau, to compare with")
    parser.add_argument("--batches", type=int, default=4000, help="of each pass; default: 4000")
    parser.add_argument("--rounds", type=int, default=3, help="default: 3")
    parser.add_argument("--rate", type=int, default=0, help="records a second; default: as fast as they go")
    parser.add_argument("--partitions", type=int, default=8, help="default: 8")
    parser.add_argument("--producers", type=int, default=1, help="default: 1")
    parser.add_argument("--batch-size", type=int, default=BATCH_BYTES, metavar="BYTES",
                        help="of `moldau perf`; the counts stay those for 16 KiB")
    parser.add_argument("--cores", type=int, default=2, help="of each node; default: 2")
    parser.add_argument("--one-leader", action="store_true", help="node 1 leads all partitions, so roles count apart")
    parser.add_argument("--java", action="store_true", help="Kafka's Java clients instead of `moldau perf`")
    parser.add_argument("--tmpfs", action="store_true", help="data in memory, without the disk's cost")
    parser.add_argument("--quick", action="store_true", help="without the counts of function calls")
    parser.add_argument("--profile", type=Path, metavar="FILE", help="also record a profile, for `perf report -i FILE`")
    options = parser.parse_args()
    if options.java and options.batch_size != BATCH_BYTES:
        parser.error("--batch-size doesn't apply to --java")
    require_perf("the counts")
    # Unwind at SIGTERM too, which stops the nodes and removes the probes.
    signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
    programs = {title: str(Path(program).resolve())
                for title, program in (("baseline", options.baseline), ("moldau", machine.release_binary("moldau")))
                if program}
    with (machine.memory_folder() if options.tmpfs else machine.disk_folder() as folder,
          machine.java_client(folder) if options.java else contextlib.nullcontext() as jvm):
        measure(programs, options, folder, jvm)
    return 0


if __name__ == "__main__":
    sys.exit(main())
