#!/usr/bin/env python3
"""Materialized views beside Flink SQL, on one moldau broker: `./dev bench views`.

Both read and write JSON, exactly once. docs/internals/benchmarks.md describes the workloads.

    row                               figure                                                      aim
    views.{filter,count}              records per processor second                                ≥ 1 million
    views.count_million, views.join   the same                                                    ≥ 400,000; ≥ 120,000
    views.nexmark.qN                  the same ÷ Flink's                                          ≥ 1; ≥ 3 in the median
    views.delay_p99                   ms from a record's acknowledgement to its committed result  ≤ 300
    views.step                        processor ms for 1,000 records ÷ with a tenth of the state  ≤ 2
    views.idle.{memory_mb,cpu_share}  an idle view's process                                      ≤ 100; ≤ 0.01
    views.chain.delay_p99             as views.delay_p99, to the result of a chain of three       ≤ 300
    views.chain.idle.{memory_mb,      30 views in three chains, idle for 35 s: the sums of their
                      cpu_share}      proportional memory and of their shares of a core           ≤ 300; ≤ 0.05
"""

import contextlib
import functools
import itertools
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random

from bench import machine, sql
from bench.connect import Worker
from bench.figures import OURS, Figures, add_peers_option, make_parser
from bench.method import WrongOutput, check_output
from bench.view_workloads import BASIC, COLUMNS, NEXMARK, Workload, write_input
from testbed import install
from testbed.process import child_processes

FLINK = "flink"
SMALL_STATE = "small_state"
PEER_SOURCES = machine.HERE / "views_peer"
FLINK_HOME = install.PEERS / "flink"
FLINK_CLASSES = install.PEERS / "flink-loop"
PASS_SECONDS = 600
# A view is created on this many records of each input, which give it the columns.
FIRST_RECORDS = 100
# The aims name this number, so --records doesn't scale it.
GROUPS = 1_000_000
QUICK_RECORDS = 20_000
STEPS = 30
STEP_RECORDS = 1000
# Longer than a view's commit interval, so that each group of records is a step and a commit of its own.
STEP_PAUSE_SECONDS = 0.15
# A view without records or a clock closes its SQL engine after 30 s.
IDLE_SECONDS = 35


def start_flink(folder: Path) -> machine.Resident:
    pom, source = PEER_SOURCES / "pom.xml", PEER_SOURCES / "FlinkLoop.java"
    install.step("flink", [pom], lambda: install.copy_dependencies(pom, FLINK_HOME))
    install.step("flink-loop", [pom, source], lambda: install.javac(FLINK_CLASSES, f"{FLINK_HOME}/lib/*", source))
    options = ["-Xms4g", "-Xmx4g", "-XX:+UseParallelGC", "--add-opens=java.base/java.util=ALL-UNNAMED"]
    return machine.Resident(["java", *options, "-cp", f"{FLINK_CLASSES}:{FLINK_HOME}/lib/*", "FlinkLoop",
                             (folder / "checkpoints").as_uri()], folder / "flink.log")


class Workloads:
    def __init__(self, folder: Path, broker: machine.Broker, worker: Worker, records: int, groups: int) -> None:
        self.folder, self.broker, self.worker, self.records = folder, broker, worker, records
        self.groups = groups
        self.numbers = itertools.count()
        self.flink: machine.Resident | None = None

    @functools.cache  # noqa: B019 (there is one instance)
    def read_input(self, name: str) -> list[bytes]:
        write_input(name, self.folder / name, self.records, self.groups)
        return (self.folder / name).read_bytes().splitlines(keepends=True)

    def produce(self, topic: str, lines: list[bytes]) -> None:
        subprocess.run([machine.release_binary("moldau"), "-b", self.broker.bootstrap, "produce", topic, "-K", "\t", "-Z"],
                       input=b"".join(lines), check=True)

    def sql(self, statement: str) -> str:
        return str(machine.command_line(self.broker, "sql", "--output", "json", "--worker",
                                        f"http://127.0.0.1:{self.worker.port}", statement))

    @contextlib.contextmanager
    def topics(self, *names: str) -> Iterator[str]:
        """New topics, whose names begin with the returned prefix. All topics with that prefix are deleted afterwards."""
        prefix = f"pass{next(self.numbers)}_"
        for name in names:
            machine.make_topic(self.broker, prefix + name, 1)
        try:
            yield prefix
        finally:
            machine.remove_topics(self.broker, prefix)

    @contextlib.contextmanager
    def view(self, name: str, query: str) -> Iterator[int]:
        """Gives the id of the view's process."""
        self.sql(f"CREATE MATERIALIZED VIEW {name} AS {query}")
        try:
            pid, = child_processes(self.worker.process.pid)
            yield pid
        finally:
            self.sql(f"DROP MATERIALIZED VIEW {name}")

    @contextlib.contextmanager
    def chain(self, topic: str, prefix: str, length: int) -> Iterator[str]:
        """Counts the topic's ids, and passes the counts on from view to view. Gives the last view's name."""
        names = [f"{prefix}{number}" for number in range(length)]
        self.sql(f"CREATE MATERIALIZED VIEW {names[0]} AS SELECT id, count(*) AS n FROM {topic} GROUP BY id")
        try:
            for below, name in itertools.pairwise(names):
                self.sql(f"CREATE MATERIALIZED VIEW {name} AS SELECT id, sum(n) AS n FROM {below} GROUP BY id")
            yield names[-1]
        finally:
            self.sql(f"DROP MATERIALIZED VIEW {names[0]} CASCADE")

    def wait_for_view(self) -> None:
        def has_caught_up() -> bool:
            view = json.loads(self.sql("SHOW MATERIALIZED VIEWS"))
            check_output(f"the view's state ({view['message']})", "RUNNING", view["state"])
            return bool(view["lag"] == 0)

        machine.until("the view has read its inputs", has_caught_up, interval=0.2)

    def check_result(self, who: str, load: Workload, topic: str) -> None:
        result = self.folder / "result"
        with result.open("wb") as out:
            subprocess.run([machine.release_binary("moldau"), "-b", self.broker.bootstrap, "consume", topic, "-e",
                            "--committed", "-f", "%k\\t%s\\n"], stdout=out, check=True)
        done = sql.run_measured([install.PYTHON, PEER_SOURCES / "compare.py", load.query, result,
                                 *(f"{name}={self.folder / name}" for name in load.inputs)],
                                {**os.environ, "PYTHONPATH": str(sql.PEER_PACKAGES)})
        found = json.loads(done.lines[0])
        if found["rows"] == 0 or found["missing"] or found["extra"]:
            raise WrongOutput(f"the result of {who} differs from DuckDB's: {found}")

    def run_view(self, load: Workload, prefix: str) -> float:
        """The view exists before its records, so it writes its changes at each commit, and not just a first result."""
        for name in load.inputs:
            self.produce(prefix + name, self.read_input(name)[:FIRST_RECORDS])
        names = "|".join(load.inputs)
        query = re.sub(rf"(FROM |JOIN |latest\(')({names})\b", rf"\1{prefix}\2", load.query)
        with self.view(f"{prefix}result", query) as pid:
            processes = (pid, self.worker.process.pid)
            before = sum(map(machine.cpu_seconds, processes))
            for name in load.inputs:
                self.produce(prefix + name, self.read_input(name)[FIRST_RECORDS:])
            self.wait_for_view()
            return float(sum(map(machine.cpu_seconds, processes)) - before)

    def run_flink(self, load: Workload, prefix: str) -> float:
        assert self.flink is not None
        machine.make_topic(self.broker, f"{prefix}result", 1)
        tables = []
        for name in load.inputs:
            self.produce(prefix + name, self.read_input(name))
            kind = ("'connector' = 'upsert-kafka', 'key.format' = 'json'" if "PRIMARY KEY" in COLUMNS[name]
                    else "'connector' = 'kafka', 'scan.startup.mode' = 'earliest-offset'")
            tables.append(f"CREATE TABLE {name} ({COLUMNS[name]}) WITH ({kind}, 'value.format' = 'json', "
                          f"'topic' = '{prefix}{name}', 'properties.bootstrap.servers' = '{self.broker.bootstrap}', "
                          "'scan.bounded.mode' = 'latest-offset')")
        return float(self.flink.ask(self.broker.bootstrap, f"{prefix}result", load.key, load.flink_query or load.query,
                                    *tables, timeout=PASS_SECONDS)["cpu_seconds"])

    def rate(self, row: str, load: Workload, who: str) -> dict[str, float]:
        with self.topics(*load.inputs) as prefix:
            cpu_seconds = self.run_view(load, prefix) if who == OURS else self.run_flink(load, prefix)
            self.check_result(who, load, f"{prefix}result")
        return {row: sum(len(self.read_input(name)) for name in load.inputs) / cpu_seconds}

    def delay(self, row: str, length: int, seconds: int, _: str) -> dict[str, float]:
        with self.topics("input") as prefix:
            self.produce(f"{prefix}input", [b'\t{"id":0}\n'])
            with self.chain(f"{prefix}input", f"{prefix}result", length) as last:
                done = machine.run_json(install.PYTHON, PEER_SOURCES / "delay.py", self.broker.bootstrap, f"{prefix}input",
                                        last, 200 * seconds)
        return {row: done["p99_ms"]}

    def step(self, who: str) -> dict[str, float]:
        keys = self.groups // 10 if who == SMALL_STATE else self.groups
        random = Random(1)
        with self.topics("input") as prefix:
            topic = f"{prefix}input"
            self.produce(topic, [b'\t{"id":%d}\n' % key for key in range(keys)])
            with self.view(f"{prefix}result", f"SELECT id, count(*) AS n FROM {topic} GROUP BY id") as pid:
                wait_until_idle(pid)
                before = machine.cpu_seconds(pid)
                for _ in range(STEPS):
                    self.produce(topic, [b'\t{"id":%d}\n' % random.randrange(keys) for _ in range(STEP_RECORDS)])
                    time.sleep(STEP_PAUSE_SECONDS)
                self.wait_for_view()
                cpu_seconds = machine.cpu_seconds(pid) - before
                check_output("the sum of the counts", {"n": keys + STEPS * STEP_RECORDS},
                             json.loads(self.sql(f"SELECT sum(n) AS n FROM {prefix}result")))
        return {"views.step": 1000 * cpu_seconds / STEPS}

    def idle(self, seconds: int, _: str) -> dict[str, float]:
        """Its clock moves, which is the more expensive kind of view."""
        with self.topics("events") as prefix:
            self.produce(f"{prefix}events", self.read_input("events")[:10_000])
            with self.view(f"{prefix}result", f"SELECT page, count(*) AS visits FROM {prefix}events "
                                              "WHERE _timestamp > now() - INTERVAL 1 HOUR GROUP BY page") as pid:
                before = machine.cpu_seconds(pid)
                time.sleep(seconds)
                resident_kb, = re.findall(r"^VmRSS:\s*(\d+)", Path(f"/proc/{pid}/status").read_text(), re.MULTILINE)
                return {"views.idle.memory_mb": int(resident_kb) / 1024,
                        "views.idle.cpu_share": (machine.cpu_seconds(pid) - before) / seconds}

    def idle_chains(self, seconds: int, _: str) -> dict[str, float]:
        with self.topics("input") as prefix, contextlib.ExitStack() as chains:
            self.produce(f"{prefix}input", [b'\t{"id":%d}\n' % key for key in range(100)])
            for letter in "abc":
                chains.enter_context(self.chain(f"{prefix}input", f"{prefix}{letter}", 10))
            time.sleep(IDLE_SECONDS)
            pids = child_processes(self.worker.process.pid)
            check_output("the number of views", 30, len(pids))
            before = sum(map(machine.cpu_seconds, pids))
            time.sleep(seconds)
            # The processes share the pages of their libraries.
            shares_kb = [int(size) for pid in pids for size in re.findall(
                r"^Pss:\s*(\d+)", Path(f"/proc/{pid}/smaps_rollup").read_text(), re.MULTILINE)]
            return {"views.chain.idle.memory_mb": sum(shares_kb) / 1024,
                    "views.chain.idle.cpu_share": (sum(map(machine.cpu_seconds, pids)) - before) / seconds}


def wait_until_idle(pid: int) -> None:
    """A view cleans up after its first result."""
    def is_idle() -> bool:
        before = machine.cpu_seconds(pid)
        time.sleep(0.5)
        return bool(machine.cpu_seconds(pid) - before < 0.02)

    machine.until("the view is idle", is_idle)


def measure(bench: Figures, records: int) -> None:
    sql.install_peers()
    peers = bench.options.peers
    seconds = 2 if bench.options.quick else 10
    properties = {**machine.PROMPT_DELETION, "transaction.state.log.replication.factor": "1",
                  "transaction.state.log.min.isr": "1"}
    with (machine.memory_folder() as folder, machine.Fresh(OURS, folder / "broker", properties) as broker,
          Worker(OURS, folder / "worker", broker) as worker, contextlib.ExitStack() as running):
        work = Workloads(folder, broker, worker, records, QUICK_RECORDS if bench.options.quick else GROUPS)
        if peers:
            work.flink = running.enter_context(start_flink(folder))
        bench.peers = (FLINK, SMALL_STATE)
        loads = {f"views.{name}": load for name, load in BASIC.items()}
        loads |= {f"views.nexmark.{name}": load for name, load in NEXMARK.items()}
        for row in filter(bench.wanted, loads):
            with bench.attempt(row):
                bench.measure([OURS, *peers], functools.partial(work.rate, row, loads[row]), warm=peers, settle=[row])
        for rows, contenders, run_pass in (
                (["views.delay_p99"], [OURS], functools.partial(work.delay, "views.delay_p99", 1, seconds)),
                (["views.chain.delay_p99"], [OURS], functools.partial(work.delay, "views.chain.delay_p99", 3, seconds)),
                (["views.chain.idle.memory_mb", "views.chain.idle.cpu_share"], [OURS],
                 functools.partial(work.idle_chains, seconds)),
                (["views.step"], [OURS, SMALL_STATE], work.step),
                (["views.idle.memory_mb", "views.idle.cpu_share"], [OURS], functools.partial(work.idle, seconds))):
            if bench.wanted(*rows):
                with bench.attempt(rows[0]):
                    bench.measure(contenders, run_pass)


def main() -> int:
    parser = make_parser(__doc__)
    add_peers_option(parser, (FLINK,), default=(FLINK,))
    parser.add_argument("--records", type=int, help="Nexmark's events, and the join's changes; default: 1 million")
    options = parser.parse_args()
    bench = Figures(options)
    return bench.run(lambda: measure(bench, options.records or (QUICK_RECORDS if options.quick else 1_000_000)))


if __name__ == "__main__":
    sys.exit(main())
