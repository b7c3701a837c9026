#!/usr/bin/env python3
"""`moldau serve` beside PostgreSQL with the same table and a primary key: `./dev bench serve`.

The table has a million rows, and takes 10,000 changes a second. docs/internals/benchmarks.md describes the workloads.

    row                                       figure                                           aim
    serve.lookups.{prepared,simple}           pgbench's lookups per processor second           ≥ 2 × PostgreSQL's
    serve.lookups.http                        wrk's, beside PostgreSQL's prepared ones         ≥ 2 × PostgreSQL's
    serve.lookup_p99                          ms, at half of the rate that pgbench reaches     ≤ 2
    serve.top, serve.sum                      ms for the top 20 by another column; for a sum   ≤ 0.5 × PostgreSQL's
    serve.subscribers_p99                     ms from a commit to 1,000 subscribers            ≤ 100
    serve.load                                seconds until the first answer                   ≤ 3
"""

import contextlib
import functools
import os
import re
import resource
import selectors
import socket
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from bench import machine
from bench.connect import Worker
from bench.figures import OURS, Figures, Pass, make_parser
from bench.method import check_output, format_number
from bench.pinned import pinned_to
from testbed.servers.databases import PASSWORD, Postgres
from testbed.serving import Service

POSTGRES = "postgresql"
CLIENTS = 8
SUBSCRIBERS = 1000
# Ten times a second.
CHANGES = 1000
VIEW = "SELECT id, 'customer ' || id AS name, count(*) AS orders, sum(amount)::BIGINT AS total FROM orders GROUP BY id"
QUERIES = {"serve.top": "SELECT * FROM totals ORDER BY total DESC LIMIT 20", "serve.sum": "SELECT sum(total) FROM totals"}
# Each row's comparison and bound, and whether it is about the ratio to PostgreSQL.
AIMS = {
    **{f"serve.lookups.{mode}": ("≥", 2, True) for mode in ("prepared", "simple", "http")},
    "serve.lookup_p99": ("≤", 2, False),
    "serve.top": ("≤", 0.5, True),
    "serve.sum": ("≤", 0.5, True),
    "serve.subscribers_p99": ("≤", 100, False),
    "serve.load": ("≤", 3, False),
}


class TunedPostgres(Postgres):
    def server_command(self) -> list[str]:
        return [*super().server_command(), "-c", "shared_buffers=512MB", "-c", "wal_level=replica", "-c", "autovacuum=on"]


def find_p99(values: list[float]) -> float:
    return statistics.quantiles(values, n=100, method="inclusive")[98]


@dataclass
class Workloads:
    folder: Path
    broker: machine.Broker
    worker: Worker
    service: Service
    postgres: Postgres
    rows: int
    seconds: int
    # The sum that each contender's table should have.
    sums: dict[str, int] = field(default_factory=dict)

    def check_sum(self, who: str) -> None:
        """The wait also ends the view's backlog before the next pass."""
        query = QUERIES["serve.sum"]
        found = self.service.rows(query, wait=True)[0][0] if who == OURS else int(self.postgres.run(query))
        check_output(f"the sum in {who}", self.sums.setdefault(who, found), found)

    @contextlib.contextmanager
    def changing(self, who: str) -> Iterator[None]:
        """The row with the id 0 is in every batch of changes."""
        chance, ended = Random(1), threading.Event()
        command = (
            [machine.release_binary("moldau"), "-b", self.broker.bootstrap, "produce", "orders"]
            if who == OURS
            else self.postgres.client_command("")
        )

        def write(process: subprocess.Popen[str]) -> None:
            assert process.stdin is not None
            due = time.monotonic()
            while not ended.wait(max(0.0, due - time.monotonic())):
                due += 0.1
                ids = [0, *chance.sample(range(1, self.rows), CHANGES - 1)]
                self.sums[who] += 7 * CHANGES
                process.stdin.write(
                    "".join(f'{{"id":{one},"amount":7}}\n' for one in ids)
                    if who == OURS
                    else f"UPDATE totals SET orders = orders + 1, total = total + 7 WHERE id = ANY(ARRAY{ids});\n"
                )
                process.stdin.flush()

        with subprocess.Popen(
            command, stdin=subprocess.PIPE, text=True, env=os.environ | {"PGPASSWORD": PASSWORD}
        ) as process:
            thread = threading.Thread(target=write, args=(process,))
            thread.start()
            try:
                yield
            finally:
                ended.set()
                thread.join()
        check_output("the writer's exit status", 0, process.returncode)
        self.check_sum(who)

    def count_cpu_seconds(self, who: str) -> float:
        """PostgreSQL's are those of the backends that have ended, so they leave out the changes. Ours include them."""
        if who == OURS:
            return float(machine.cpu_seconds(self.service.pid))
        machine.until(
            "pgbench's backends have ended",
            lambda: self.postgres.run("SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench';") == "0",
        )
        fields = Path(f"/proc/{self.postgres.pid}/stat").read_text().rpartition(")")[2].split()
        return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")

    def run_pgbench(self, who: str, statement: str, *options: object) -> tuple[int, str]:
        """Returns the number of statements, and the report."""
        script = self.folder / "script.sql"
        script.write_text(f"\\set id random(0, {self.rows - 1})\n{statement};\n")
        port = self.service.postgres_port if who == OURS else self.postgres.port
        report = subprocess.run(
            [
                Postgres.programs + "pgbench",
                "-n",
                "-h",
                "127.0.0.1",
                "-p",
                str(port),
                "-U",
                "ada",
                "-T",
                str(self.seconds),
                "-f",
                script,
                *map(str, options),
                "postgres",
            ],
            env=os.environ | {"PGPASSWORD": PASSWORD},
            cwd=self.folder,
            check=True,
            capture_output=True,
            text=True,
        ).stdout
        return int(re.findall(r"actually processed: (\d+)", report)[0]), report

    def look_up(self, who: str, mode: str, *options: object) -> int:
        return self.run_pgbench(who, "SELECT * FROM totals WHERE id = :id", "-M", mode, "-c", CLIENTS, *options)[0]

    def run_wrk(self) -> int:
        script = self.folder / "lookups.lua"
        script.write_text(
            "request = function() return 'GET /views/totals/rows/' .. "
            f"math.random(0, {self.rows - 1}) .. ' HTTP/1.1\\r\\nHost: localhost\\r\\n\\r\\n' end\n"
        )
        report = subprocess.run(
            [
                "wrk",
                "-t1",
                f"-c{CLIENTS}",
                f"-d{self.seconds}s",
                "-s",
                script,
                f"http://127.0.0.1:{self.service.http_port}",
            ],
            check=True,
            capture_output=True,
            text=True,
        ).stdout
        check_output("wrk's failures", [], re.findall(r"Non-2xx.*|Socket errors.*", report))
        return int(re.findall(r"(\d+) requests in", report)[0])

    def lookups(self, mode: str, who: str) -> dict[str, float]:
        with self.changing(who):
            before = self.count_cpu_seconds(who)
            count = self.run_wrk() if (mode, who) == ("http", OURS) else self.look_up(who, mode.replace("http", "prepared"))
            return {f"serve.lookups.{mode}": count / (self.count_cpu_seconds(who) - before)}

    def log_lookups(self, who: str, *options: object) -> list[float]:
        """Each lookup's delay in ms. With a rate, it counts from the time at which the lookup was due."""
        self.look_up(who, "prepared", "--log", *options)
        (log,) = self.folder.glob("pgbench_log.*")
        delays = [int(line.split()[2]) / 1000 for line in log.read_text().splitlines()]
        log.unlink()
        return delays

    @contextlib.contextmanager
    def changing_apart(self, who: str) -> Iterator[None]:
        """The lookups and pgbench get one core, and the changes another.

        Otherwise the delay is mostly the time that one of them waits for a core while the view computes a commit.
        """
        for_lookups, for_changes = min(os.sched_getaffinity(0)), max(os.sched_getaffinity(0))
        worker = self.worker.process.pid
        views = [int(pid) for file in Path(f"/proc/{worker}/task").glob("*/children") for pid in file.read_text().split()]
        server = self.service.pid if who == OURS else self.postgres.pid
        read_orders = functools.partial(self.postgres.run, "SELECT orders FROM totals WHERE id = 0")
        orders = read_orders()
        with pinned_to(for_changes, [os.getpid(), self.broker.pid, worker, *views, server]), self.changing(who):
            machine.until("the writer has its backend", lambda: who == OURS or read_orders() != orders)
            # Only these two threads move, and the processes that they start from now on.
            for thread in (server, threading.get_native_id()):
                os.sched_setaffinity(thread, {for_lookups})
            yield

    def lookup_delay(self, who: str) -> dict[str, float]:
        with self.changing_apart(who):
            rate = len(self.log_lookups(who)) // self.seconds // 2
            delays = self.log_lookups(who, "--rate", rate)
        print(f"# {who} at {rate} lookups a second: median {statistics.median(delays)} ms", flush=True)
        return {"serve.lookup_p99": find_p99(delays)}

    def query(self, row: str, who: str) -> dict[str, float]:
        # The first query on this port starts an engine, and each column's first scan fills a cache.
        if who == OURS:
            address = f"postgresql://127.0.0.1:{self.service.postgres_port}"
            subprocess.run([Postgres.programs + "psql", "-X", "-c", QUERIES[row], address], check=True, capture_output=True)
        with self.changing(who):
            return {row: float(re.findall(r"latency average = ([\d.]+)", self.run_pgbench(who, QUERIES[row])[1])[0])}

    def subscribers(self, who: str) -> dict[str, float]:
        """A commit's time is the timestamp of its last record, which is a little earlier."""
        arrivals: list[tuple[float, bytes]] = []
        with contextlib.ExitStack() as stack:
            ready = stack.enter_context(selectors.DefaultSelector())
            for _ in range(SUBSCRIBERS):
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", self.service.http_port), 60))
                connection.sendall(b"GET /views/totals/events?key=0 HTTP/1.1\r\nHost: localhost\r\n\r\n")
                check_output("the first event", True, b"event: snapshot" in connection.recv(65536))
                ready.register(connection, selectors.EVENT_READ, connection)
            with self.changing(who):
                end = time.monotonic() + self.seconds
                while time.monotonic() < end:
                    arrivals += [(time.time(), key.data.recv(65536)) for key, _ in ready.select(0.1)]
        commits = [(at, int(end) - 1) for at, text in arrivals for end in re.findall(rb"\]\}\nid: \S+\.(\d+)\n", text)]
        listed = machine.command_line(
            self.broker, "consume", "totals", "-e", "-o", min(last for _, last in commits), "-f", "%o %T\\n"
        )
        times = {int(line.split()[0]): int(line.split()[1]) for line in listed.splitlines()}
        return {"serve.subscribers_p99": find_p99([at * 1000 - times[last] for at, last in commits])}

    def load(self, _: str) -> dict[str, float]:
        self.service.kill()
        self.service.start()
        begun = time.monotonic()
        check_output("the row's name", "customer 1", self.service.ask("/views/totals/rows/1").json["name"])
        return {"serve.load": time.monotonic() - begun}


def measure(bench: Figures, rows: int) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    properties = {"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1"}
    with (
        machine.memory_folder() as folder,
        machine.Fresh(OURS, folder / "broker", properties) as broker,
        Worker(OURS, folder / "worker", broker) as worker,
        Service(folder, broker.bootstrap) as service,
        contextlib.ExitStack() as stack,
    ):
        (folder / "orders").write_text("".join(f'{{"id":{one},"amount":{one * 7919 % 100_003}}}\n' for one in range(rows)))
        machine.make_topic(broker, "orders", 1)
        machine.command_line(broker, "produce", "orders", folder / "orders")
        machine.command_line(
            broker, "sql", "--worker", f"http://127.0.0.1:{worker.port}", f"CREATE MATERIALIZED VIEW totals AS {VIEW}"
        )
        postgres = TunedPostgres()
        stack.callback(postgres.remove)
        postgres.run(
            f"CREATE TABLE orders AS SELECT id, id * 7919 % 100003 AS amount "
            f"FROM generate_series(0::BIGINT, {rows - 1}) id;"
            f"CREATE TABLE totals AS {VIEW}; ALTER TABLE totals ADD PRIMARY KEY (id); VACUUM ANALYZE;"
        )
        work = Workloads(folder, broker, worker, service, postgres, rows, 2 if bench.options.quick else 3)
        work.check_sum(POSTGRES)
        work.sums[OURS] = work.sums[POSTGRES]
        work.check_sum(OURS)
        top = f"SELECT sum(total) FROM ({QUERIES['serve.top']}) best"
        check_output("the sum of the top 20", int(postgres.run(top)), service.rows(top)[0][0])
        bench.peers = (POSTGRES,)
        both = [OURS, POSTGRES]
        passes: tuple[tuple[str, list[str], Pass], ...] = (
            ("serve.load", [OURS], work.load),
            *(
                (f"serve.lookups.{mode}", both, functools.partial(work.lookups, mode))
                for mode in ("prepared", "simple", "http")
            ),
            ("serve.lookup_p99", both, work.lookup_delay),
            *((row, both, functools.partial(work.query, row)) for row in QUERIES),
            ("serve.subscribers_p99", [OURS], work.subscribers),
        )
        for row, contenders, run_pass in passes:
            if bench.wanted(row):
                with bench.attempt(row):
                    bench.measure(contenders, run_pass)
    say_aims(bench)


def say_aims(bench: Figures) -> None:
    for row, (comparison, bound, is_ratio) in AIMS.items():
        if rounds := bench.figures.get(row):
            figure = statistics.median(rounds[OURS]) / (statistics.median(rounds[POSTGRES]) if is_ratio else 1)
            is_met = figure >= bound if comparison == "≥" else figure <= bound
            bench.say(f"aim {row} {comparison} {bound}: {'met' if is_met else 'MISSED'} with {format_number(figure)}")


def main() -> int:
    parser = make_parser(__doc__)
    parser.add_argument("--size", type=int, help="the table's rows; default: 1 million")
    options = parser.parse_args()
    bench = Figures(options)
    return bench.run(lambda: measure(bench, options.size or (20_000 if options.quick else 1_000_000)))


if __name__ == "__main__":
    sys.exit(main())
