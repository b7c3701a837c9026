"""The rows routine.* of cluster.py: a rolling restart, a node that catches up, and a disk that crawls."""

import contextlib
import dataclasses
import functools
import json
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from bench import machine, method, rented, shapes
from bench.figures import OURS, Figures
from testbed import install

NODES = 3
PARTITIONS = 6
BANDWIDTH = rented.BYTES_PER_SECOND / rented.DIVISORS[NODES]
OPERATIONS = rented.OPERATIONS_PER_SECOND / rented.DIVISORS[NODES]
# The disk needs this long for the backlog.
BACKLOG_SECONDS = 10
CRAWL_BYTES_PER_SECOND = 100_000
CRAWL_SECONDS = 55
# A producer has its rate while no record waits longer.
PROMPT_SECONDS = 1


@dataclasses.dataclass
class Outcome:
    """The result of librdkafka/steady.py."""

    lost: int = 0
    waits: list[tuple[float, float]] = dataclasses.field(default_factory=list)


@contextlib.contextmanager
def steady_load(cluster: Any, partitions: int, acks: str, rate: int, record_bytes: int) -> Iterator[Outcome]:
    """Writes to a new topic meanwhile. The outcome is filled at the end."""
    outcome = Outcome()
    with machine.passing_topic(cluster, partitions, NODES) as topic:
        machine.prime(cluster, topic, partitions)
        command = [str(install.PYTHON), "-B", f"{machine.HERE}/librdkafka/steady.py", cluster.bootstrap, topic,
                   str(partitions), acks, str(rate), str(record_bytes)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as producer:
            assert producer.stdout
            try:
                method.check_output("the producer's first line", "ready\n", producer.stdout.readline())
                yield outcome
                vars(outcome).update(json.loads(producer.communicate("", timeout=machine.PROGRAM_SECONDS)[0]))
            finally:
                producer.kill()


def count_lost(cluster: Any, _: Sequence[rented.Disk]) -> float:
    with steady_load(cluster, PARTITIONS, "1", 2000, 1000) as outcome:
        for node in cluster.nodes:
            node.restart(hard=False)
            cluster.wait_until_healthy()
        machine.command_line(cluster, "cluster", "elect")
    return outcome.lost


def time_quiet_topic(cluster: Any, _: Sequence[rented.Disk]) -> float:
    with (machine.passing_topic(cluster, 2 * PARTITIONS, NODES) as busy,
          steady_load(cluster, 1, "all", rented.QUIET_RATE, 100) as outcome):
        machine.prime(cluster, busy, 2 * PARTITIONS)
        cluster.nodes[1].stop()
        machine.client("produce", cluster, busy, partitions=2 * PARTITIONS, warm_records=0, record_bytes=1024,
                       records=int(BACKLOG_SECONDS * BANDWIDTH / 1024))
        cluster.nodes[1].start()
        since = time.monotonic()
        cluster.wait_until_healthy()
        until = time.monotonic()
    method.check_output("lost records", 0, outcome.lost)
    print(f"# the node caught up in {until - since:.1f} s", flush=True)
    waits_ms = [(1000 * seconds, 1) for due, seconds in outcome.waits if since <= due <= until]
    return method.percentile(waits_ms, shapes.PERCENTILES["p99"])


def time_crawl(cluster: Any, disks: Sequence[rented.Disk]) -> float:
    with steady_load(cluster, PARTITIONS, "all", 300, 2000) as outcome:
        since = time.monotonic()
        disks[0].limit(CRAWL_BYTES_PER_SECOND, OPERATIONS)
        time.sleep(CRAWL_SECONDS)
        disks[0].limit(BANDWIDTH, OPERATIONS)
    method.check_output("lost records", 0, outcome.lost)
    return max((due + seconds - since for due, seconds in outcome.waits if seconds > PROMPT_SECONDS), default=0)


ROWS: Mapping[str, Callable[[Any, Sequence[rented.Disk]], float]] = {
    "routine.restart.lost": count_lost, "routine.catch_up.quiet_p99": time_quiet_topic, "routine.crawl.seconds": time_crawl}


def run_pass(row: str, cluster: Any, disks: Sequence[rented.Disk], who: str) -> dict[str, float]:
    """A figure may be 0, so each peer has a row of its own, and no ratio."""
    cluster.wait_until_healthy()
    return {row if who == OURS else f"{who}.{row}": ROWS[row](cluster, disks)}


def measure(bench: Figures, contenders: Sequence[str], make_cluster: rented.MakeCluster) -> None:
    if not bench.wanted(*ROWS):
        return
    install.ensure("python")
    for who in contenders:
        with (bench.attempt(f"routine of {who}"),
              rented.limited_disks(rented.RENTED, NODES, rented.DIVISORS[NODES]) as disks,
              make_cluster(who, {}, [disk.path / "node" for disk in disks]) as cluster):
            for row in filter(bench.wanted, ROWS):
                bench.measure([who], functools.partial(run_pass, row, cluster, disks))
                if who != OURS:
                    bench.say(f"value {who}.{row} {method.summarize(bench.figures[f'{who}.{row}'][who])}")
