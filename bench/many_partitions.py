#!/usr/bin/env python3
"""Measures nodes with thousands of written partitions: `./dev bench partitions`.

docs/internals/benchmarks.md defines the rows. Less is better in all of them. The default sizes need `ulimit -Hn` of 20,000.

    partitions.stop.*               a clean stop of one node, in seconds and processor seconds
    partitions.start_after_kill.*   the same for a start after kill -9
    partitions.write.*              three nodes' processor µs for one record
    partitions.metrics.*            the megabytes of /metrics, for each value of moldau.metrics.detail
"""

import argparse
import contextlib
import functools
import os
import resource
import shutil
import struct
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from bench import figures, machine, method
from testbed.ports import free_port, free_ports
from testbed.probes import read_exactly
from testbed.raw_client import RawClient, crc32c, parse_response, request_frame, varint

BASELINE = "baseline"
TOPIC_PARTITIONS = 100
RECORD_BYTES = 100
PRODUCE_VERSION = 7
REQUESTS_IN_FLIGHT = 50
GROUP_PARTITIONS = 10
TIMEOUT_SECONDS = 600
DETAILS = ("partition", "topic")
# The session timeout that Kafka has by default.
PROPERTIES = {"broker.session.timeout.ms": "9000", "broker.heartbeat.interval.ms": "2000"}

Partition = tuple[str, int]


@functools.cache
def record_batch() -> bytes:
    """A batch of one record, without a producer id."""
    record = b"\0\0\0\x01" + varint(2 * RECORD_BYTES) + bytes(RECORD_BYTES) + b"\0"
    now_ms = int(time.time() * 1000)
    checked = struct.pack(">hiqqqhii", 0, 0, now_ms, now_ms, -1, -1, -1, 1) + varint(2 * len(record)) + record
    return struct.pack(">qiibI", 0, len(checked) + 9, -1, 2, crc32c(checked)) + checked


def by_topic(partitions: Sequence[Partition]) -> dict[str, list[int]]:
    out: dict[str, list[int]] = {}
    for topic, number in partitions:
        out.setdefault(topic, []).append(number)
    return out


@functools.cache
def produce_frame(partitions: tuple[Partition, ...]) -> bytes:
    topics = [{"name": topic, "partition_data": [{"index": number, "records": record_batch()} for number in numbers]}
              for topic, numbers in by_topic(partitions).items()]
    frame = request_frame("Produce", PRODUCE_VERSION, {"transactional_id": None, "acks": -1, "timeout_ms": 60_000,
                                                       "topic_data": topics})
    return struct.pack(">i", len(frame)) + frame


class Writer:
    """Creates topics, and writes one record at a time to each partition. Every record must get the next offset."""

    def __init__(self, nodes: Sequence[machine.Broker], partitions: int) -> None:
        self.nodes = {node.number: node for node in nodes}
        self.topics = {f"topic-{first}": min(TOPIC_PARTITIONS, partitions - first)
                       for first in range(0, partitions, TOPIC_PARTITIONS)}
        self.led: dict[int, list[Partition]] = {}
        self.records_each = 0
        with RawClient(nodes[0].port) as client:
            for name, count in self.topics.items():
                topic = {"name": name, "num_partitions": count, "replication_factor": len(nodes)}
                created = client.call("CreateTopics", 5, {"topics": [topic], "timeout_ms": 60_000})
                method.check_output(f"the error code of creating {name}", 0, created["topics"][0]["error_code"])
        machine.until("all partitions are served", self.is_served, interval=0.2)

    def is_served(self) -> bool:
        """Whether every node knows the same leaders for all partitions, and has opened their logs."""
        known = []
        for node in self.nodes.values():
            with RawClient(node.port) as client:
                known.append({(topic["name"], one["partition_index"]): one["leader_id"]
                              for topic in client.call("Metadata", 4, {"topics": None})["topics"]
                              for one in topic["partitions"] if topic["name"] in self.topics and one["leader_id"] >= 0})
        self.led = {number: [one for one, leader in known[0].items() if leader == number] for number in self.nodes}
        return all(leaders == known[0] for leaders in known) and len(known[0]) == sum(self.topics.values())

    def write(self, partitions_per_request: int = 1000) -> None:
        with contextlib.ExitStack() as connections:
            waiting = {connections.enter_context(RawClient(self.nodes[number].port)).socket:
                       [produce_frame(tuple(led[first:first + partitions_per_request]))
                        for first in range(0, len(led), partitions_per_request)] for number, led in self.led.items()}
            while any(waiting.values()):
                for connection, frames in waiting.items():
                    connection.sendall(b"".join(frames[:REQUESTS_IN_FLIGHT]))
                for connection, frames in waiting.items():
                    for _ in frames[:REQUESTS_IN_FLIGHT]:
                        self.check_response(read_exactly(connection, struct.unpack(">i", read_exactly(connection, 4))[0]))
                    del frames[:REQUESTS_IN_FLIGHT]
        self.records_each += 1

    def check_response(self, frame: bytes) -> None:
        for topic in parse_response("Produce", PRODUCE_VERSION, frame)["responses"]:
            for one in topic["partition_responses"]:
                method.check_output(f"the error code and offset of {topic['name']}-{one['index']}", (0, self.records_each),
                                    (one["error_code"], one["base_offset"]))


def commit_offsets(node: machine.Broker, writer: Writer, groups: int) -> None:
    """Each group commits offset 0 for a few partitions of one topic."""
    topics = list(writer.topics.items())
    with RawClient(node.port) as client:
        def commit(group: int) -> bool:
            name, count = topics[group % len(topics)]
            offsets = [{"partition_index": number, "committed_offset": 0} for number in range(min(GROUP_PARTITIONS, count))]
            done = client.call("OffsetCommit", 7, {"group_id": f"group-{group}", "generation_id_or_member_epoch": -1,
                                                   "topics": [{"name": name, "partitions": offsets}]})
            return all(one["error_code"] == 0 for one in done["topics"][0]["partitions"])

        client.call("FindCoordinator", 2, {"key": "group-0"})
        for group in range(groups):
            machine.until(f"group-{group} has committed", functools.partial(commit, group))


@contextlib.contextmanager
def running_nodes(program: str, folder: Path, count: int, more: Mapping[str, str]) -> Iterator[list[machine.Broker]]:
    """Nodes that all vote and store. They are killed and deleted at the end."""
    ports = {number: free_ports(2) for number in range(1, count + 1)}
    voters = ",".join(f"{number}@127.0.0.1:{controller_port}" for number, (_, controller_port) in ports.items())
    properties = {**PROPERTIES, "controller.quorum.voters": voters, "controller.quorum.bootstrap.servers": None, **more}
    nodes = [machine.Broker("moldau", folder / str(number), {**properties, "node.id": str(number)}, ports=own,
                            ready_seconds=TIMEOUT_SECONDS) for number, own in ports.items()]
    os.environ["MOLDAU_BIN"] = program
    try:
        for node in nodes:
            node.stop_seconds = TIMEOUT_SECONDS
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        machine.until("all nodes know each other", lambda: all(len(node.metadata()) == count for node in nodes))
        yield nodes
    finally:
        for node in nodes:
            node.kill()
        shutil.rmtree(folder)


def children_cpu_seconds() -> float:
    used = resource.getrusage(resource.RUSAGE_CHILDREN)
    return used.ru_utime + used.ru_stime


class PartitionsBench(figures.Figures):
    peers = (BASELINE,)

    def __init__(self, options: argparse.Namespace, folder: Path) -> None:
        super().__init__(options)
        self.folder = folder
        programs = {figures.OURS: machine.release_binary("moldau"), BASELINE: options.baseline}
        self.programs = {who: str(Path(program).resolve()) for who, program in programs.items() if program}
        self.size_divisor = 10 if options.quick else 1

    def nodes(self, who: str, count: int,
              properties: Mapping[str, str] | None = None) -> contextlib.AbstractContextManager[list[machine.Broker]]:
        return running_nodes(self.programs[who], self.folder / who, count, properties or {})

    def restart_pass(self, who: str) -> dict[str, float]:
        """The write after each start shows that all earlier records are there."""
        with self.nodes(who, 1) as (node,):
            writer = Writer([node], self.options.partitions // self.size_divisor)
            for _ in range(3):
                writer.write()
            node.kill()
            begun = time.monotonic()
            node.start()
            out = {"partitions.start_after_kill.seconds": time.monotonic() - begun,
                   "partitions.start_after_kill.cpu": machine.cpu_seconds(node.pid)}
            machine.until("all partitions are served", writer.is_served, interval=0.2)
            for _ in range(3):
                writer.write()
            cpu_before = machine.cpu_seconds(node.pid) + children_cpu_seconds()
            begun = time.monotonic()
            method.check_output("the exit status", 0, node.stop())
            out |= {"partitions.stop.seconds": time.monotonic() - begun,
                    "partitions.stop.cpu": children_cpu_seconds() - cpu_before}
            method.check_output("a clean stop's marker", True, (node.data / ".kafka_cleanshutdown").exists())
            node.start()
            machine.until("all partitions are served", writer.is_served, interval=0.2)
            writer.write()
            return out

    def write_pass(self, who: str) -> dict[str, float]:
        """A steady row writes to each partition once a second, for one interval of the checkpoints, which sync all logs."""
        partitions = self.options.replicated_partitions // self.size_divisor
        seconds = self.options.checkpoint_seconds
        with self.nodes(who, 3, {"log.flush.offset.checkpoint.interval.ms": str(seconds * 1000)}) as nodes:
            writer = Writer(nodes, partitions)

            def cpu_seconds() -> float:
                return float(sum(machine.cpu_seconds(node.pid) for node in nodes))

            def measure_writes(count: int, partitions_per_request: int) -> float:
                cpu_before, begun = cpu_seconds(), time.monotonic()
                for done in range(1, count + 1):
                    writer.write(partitions_per_request)
                    time.sleep(max(0.0, begun + done - time.monotonic()))
                return (cpu_seconds() - cpu_before) / (count * partitions) * 1e6

            out = {"partitions.write.first": measure_writes(1, partitions)}
            measure_writes(2, partitions)
            for row, size in (("partitions.write.batched", partitions), ("partitions.write.single", 1)):
                if self.wanted(row):
                    out[row] = measure_writes(seconds, size)
            return out

    def metrics_pass(self, who: str) -> dict[str, float]:
        """A baseline may lack the setting, so it gets only the default."""
        groups = self.options.groups // self.size_divisor
        out = {}
        with self.nodes(who, 1) as (node,):
            commit_offsets(node, Writer([node], self.options.partitions // self.size_divisor), groups)
            for detail in DETAILS if who == figures.OURS else DETAILS[:1]:
                node.stop()
                node.properties["moldau.metrics.detail"] = None if detail == DETAILS[0] else detail
                node.serve_admin_port(free_port())
                node.start()
                machine.until("/metrics has the lag of every group",
                              lambda: node.http_get("/metrics")[1].count("\nmoldau_group_lag_records{") == groups,
                              interval=1)
                out[f"partitions.metrics.{detail}"] = len(node.http_get("/metrics")[1]) / 1e6
        return out

    def run_workloads(self) -> None:
        restart_rows = [f"partitions.{event}.{unit}" for event in ("stop", "start_after_kill")
                        for unit in ("seconds", "cpu")]
        for workload, rows in ((self.restart_pass, restart_rows),
                               (self.write_pass, [f"partitions.write.{one}" for one in ("first", "batched", "single")]),
                               (self.metrics_pass, [f"partitions.metrics.{detail}" for detail in DETAILS])):
            if self.wanted(*rows):
                with self.attempt(rows[0]):
                    self.measure(list(self.programs), workload)


def main() -> int:
    parser = figures.make_parser(__doc__)
    parser.add_argument("--baseline", metavar="PROGRAM", help="another build of moldau, to compare with")
    parser.add_argument("--partitions", type=int, default=10_000, help="of the single node; --quick takes a tenth of all")
    parser.add_argument("--replicated-partitions", type=int, default=3000, help="of the three nodes")
    parser.add_argument("--groups", type=int, default=5000, help="for the rows of /metrics")
    parser.add_argument("--checkpoint-seconds", type=int, default=60,
                        help="the interval of the three nodes' checkpoints, and the length of a steady row")
    options = parser.parse_args()
    with machine.disk_folder() as folder:
        bench = PartitionsBench(options, folder)
        return bench.run(bench.run_workloads)


if __name__ == "__main__":
    sys.exit(main())
