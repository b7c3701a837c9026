#!/usr/bin/env python3
"""moldau's Connect beside Kafka Connect 4.3.1, and beside C programs that move the same rows: `./dev bench connect`.

The workers are standalone, on one moldau broker, with all data on tmpfs. `connect.file_source.per_cpu` and
`connect.file_sink.per_cpu` are lines of 100 bytes per processor second of the worker, `connect.memory` is the most that it
held for either, and `connect.start` the time until a new worker's REST answers. Kafka's worker has a heap of 512 MB and
finds its plug-ins by `service_load`.

`sql_sink.vs_copy` is rows a second from a topic into a table of PostgreSQL ÷ those of a C program that sends them by
COPY, and `sql_sink.vs_bulk` ÷ those of one that sends INSERT statements in a pipeline. `sql_source.vs_cursor` is rows a
second from a table into a topic ÷ those of one that only reads them.
connect_s3.py describes `s3_sink.vs_upload`, clickhouse_sink.py `clickhouse_sink.vs_insert`, and connect_cdc.py `cdc.*`.
connect_mongodb.py describes `mongodb.*`, and connect_iceberg.py `iceberg.*`.

Aims, as ours ÷ the peer's: the file connectors and cdc ≥ 5; mongodb and iceberg ≥ 4; memory ≤ 0.1; start ≤ 0.05;
vs_copy ≥ 0.6; vs_cursor and vs_bulk ≥ 0.8; vs_upload and vs_insert ≥ 0.7.
"""

import argparse
import contextlib
import filecmp
import functools
import http.client
import itertools
import json
import os
import pwd
import shutil
import signal
import struct
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from bench import clickhouse_sink, connect_cdc, connect_iceberg, connect_mongodb, connect_s3, machine
from bench.figures import OURS, Figures, make_parser
from bench.method import check_output
from testbed import install
from testbed.java import LOG4J_OFF
from testbed.node import BrokerFailed
from testbed.ports import free_port
from testbed.probes import read_exactly
from testbed.process import die_with_parent
from testbed.servers import mongodb

KINDS = ("kafka", OURS)
FILE_ROWS = ("connect.file_source.per_cpu", "connect.file_sink.per_cpu")
SQL_ROWS = ("sql_source.vs_cursor", "sql_sink.vs_copy", "sql_sink.vs_bulk")
LINE_BYTES = 100
LONGEST_SECONDS = 300
ROWS_PROGRAM = install.PEERS / "connect-bench"
STRING = "org.apache.kafka.connect.storage.StringConverter"
FILE_SOURCE = "org.apache.kafka.connect.file.FileStreamSourceConnector"
FILE_SINK = "org.apache.kafka.connect.file.FileStreamSinkConnector"
TABLE = """CREATE TABLE {} (id BIGINT PRIMARY KEY, customer INTEGER NOT NULL, name TEXT NOT NULL,
           price DOUBLE PRECISION NOT NULL, paid BOOLEAN NOT NULL)"""
FILL = """INSERT INTO orders SELECT i, i % 5000, 'customer number ' || i % 5000, i % 1000 / 4.0, i % 3 = 0
          FROM generate_series(1, {}) i"""
# As the sink writes them.
COPY = 'COPY "public"."copy" ("id","customer","name","price","paid") FROM STDIN'
INSERT = 'INSERT INTO "public"."copy" ("id","customer","name","price","paid") VALUES ($1,$2,$3,$4,$5)'


def build_rows_program() -> None:
    ROWS_PROGRAM.mkdir(parents=True, exist_ok=True)
    flags = install.run("pkg-config", "--cflags", "--libs", "libpq").split()
    install.run("gcc", "-O2", machine.HERE / "connect" / "rows.c", "-o", ROWS_PROGRAM / "rows", *flags,
                        attempts=1)


def end_offset(broker: machine.Broker, topic: str) -> int:
    """Of a topic with one partition, by ListOffsets v1."""
    name = topic.encode()
    body = struct.pack(">iih", -1, 1, len(name)) + name + struct.pack(">iiq", 1, 0, -1)
    request = struct.pack(">hhih", 2, 1, 0, 5) + b"bench" + body
    with machine.socket.create_connection(("127.0.0.1", broker.port), timeout=10) as connection:
        connection.sendall(struct.pack(">i", len(request)) + request)
        size = struct.unpack(">i", read_exactly(connection, 4))[0]
        return int(struct.unpack(">q", read_exactly(connection, size)[-8:])[0])


class Worker:
    """A standalone worker, whose connectors come over REST. It ends, and its folder goes, at the end."""

    def __init__(self, kind: str, folder: Path, broker: machine.Broker, converter: str = STRING,
                 classpath: str = install.CONNECT_CLASSPATH, more: dict[str, str] | None = None) -> None:
        self.kind = kind
        self.folder = folder
        self.port = free_port()
        folder.mkdir()
        config = folder / "worker.properties"
        properties = {"bootstrap.servers": broker.bootstrap, "listeners": f"http://127.0.0.1:{self.port}",
                      "key.converter": converter, "value.converter": converter,
                      "offset.storage.file.filename": folder / "offsets", "plugin.discovery": "service_load"}
        properties |= more or {}
        config.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
        if kind == "moldau":
            self.command = [machine.release_binary("moldau"), "connect", "standalone", str(config)]
        else:
            self.command = ["java", "-Xmx512m", *machine.KAFKA_JVM[2:], LOG4J_OFF, "-cp",
                            classpath, "org.apache.kafka.connect.cli.ConnectStandalone", str(config)]
        self.start_ms = 0.0
        self.runs = 0

    def __enter__(self) -> "Worker":
        with open(self.folder / "log", "wb") as log:
            begun = time.monotonic()
            self.process = subprocess.Popen(self.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            cwd=self.folder, preexec_fn=die_with_parent)
        while not self.answers():
            if self.process.poll() is not None or time.monotonic() > begun + LONGEST_SECONDS:
                self.fail("REST doesn't answer")
            time.sleep(0.002)
        self.start_ms = (time.monotonic() - begun) * 1000
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.folder, ignore_errors=True)

    def fail(self, why: str) -> None:
        log = (self.folder / "log").read_text(errors="replace")[-3000:]
        self.__exit__()
        raise BrokerFailed(f"{self.kind}'s worker: {why}\n{log}")

    def answers(self) -> bool:
        try:
            return self.ask("GET", "/")[0] == 200
        except OSError:
            return False

    def ask(self, verb: str, path: str, body: object = None) -> tuple[int, bytes]:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        with contextlib.closing(connection):
            text = None if body is None else json.dumps(body)
            connection.request(verb, path, text, {"Content-Type": "application/json"})
            answer = connection.getresponse()
            return answer.status, answer.read()

    def run(self, config: dict[str, str], done: Callable[[], bool]) -> dict[str, float]:
        """Makes a connector, and deletes it once its work is done: what that took."""
        # A name that no other run has: positions are kept under it, those of sinks by the broker.
        self.runs += 1
        name = f"{config['connector.class'].rpartition('.')[2]}-{self.folder.name}-{self.runs}"
        Path(f"/proc/{self.process.pid}/clear_refs").write_text("5")
        cpu, begun = machine.cpu_seconds(self.process.pid), time.monotonic()
        status, said = self.ask("POST", "/connectors", {"name": name, "config": {"name": name, **config}})
        if status != 201:
            self.fail(f"POST /connectors gave {status}: {said.decode(errors='replace')}")
        try:
            machine.until(name, done)
        except BrokerFailed as late:
            self.fail(f"{late}\n{self.ask('GET', f'/connectors/{name}/status')[1].decode(errors='replace')}")
        took = {"seconds": time.monotonic() - begun, "cpu_seconds": machine.cpu_seconds(self.process.pid) - cpu,
                "peak_mb": self.peak_mb()}
        self.ask("DELETE", f"/connectors/{name}")
        return took

    def peak_mb(self) -> float:
        text = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(text.partition("VmHWM:")[2].split()[0]) / 1024


@contextlib.contextmanager
def postgres(folder: Path, *options: str) -> Iterator[str]:
    """Its connection, as libpq takes it. PostgreSQL refuses to run as root."""
    owner = pwd.getpwnam("postgres") if os.geteuid() == 0 else pwd.getpwuid(os.geteuid())
    as_owner: dict[str, Any] = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL, "cwd": folder}
    if os.geteuid() == 0:
        as_owner |= {"user": owner.pw_uid, "group": owner.pw_gid, "extra_groups": []}
        os.chown(folder, owner.pw_uid, owner.pw_gid)
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda one: int(one.parent.name))
    subprocess.run([programs / "initdb", "-D", "data", "-U", "bench", "-A", "trust", "--no-sync", "--no-locale", "-E",
                    "UTF8"], check=True, **as_owner)
    port = free_port()
    server = subprocess.Popen([programs / "postgres", "-D", "data", "-h", "127.0.0.1", "-p", str(port), "-k", folder,
                               "-F", "-c", "max_wal_size=8GB", *options],
                              preexec_fn=die_with_parent, **as_owner)
    try:
        probe = [str(programs / "pg_isready"), "-q", "-h", "127.0.0.1", "-p", str(port)]
        machine.until("PostgreSQL is ready", lambda: subprocess.run(probe).returncode == 0)
        yield f"host=127.0.0.1 port={port} user=bench dbname=postgres"
    finally:
        # SIGTERM waits for the clients.
        server.send_signal(signal.SIGINT)
        server.wait()


class Tables:
    """Rows between a table and a topic: by our worker, and by the C program that has nothing to do with Kafka."""

    query = "SELECT * FROM orders WHERE id > 0 ORDER BY id"

    def __init__(self, database: str, broker: machine.Broker, worker: Worker, count: int) -> None:
        self.database = database
        self.broker = broker
        self.worker = worker
        self.count = count
        host, port, user, name = (part.partition("=")[2] for part in database.split())
        self.access = {"connection.url": f"jdbc:postgresql://{host}:{port}/{name}?user={user}"}
        self.run(TABLE.format("orders"), FILL.format(count), "VACUUM ANALYZE orders")
        # The sink would make it itself, but it is also how the bench sees that all is written.
        self.run("CREATE TABLE moldau_connect_offsets (connector VARCHAR(255), topic VARCHAR(249), topic_partition "
                 "INTEGER, next_offset BIGINT, PRIMARY KEY (connector, topic, topic_partition))")
        self.numbers = itertools.count(1)
        # The sink's input.
        self.read_into("input-")

    def run(self, *statements: str) -> str:
        asked = (word for one in statements for word in ("-c", one))
        return subprocess.run(["psql", "-qAt", f"{self.database} options='-c client_min_messages=warning'", *asked],
                              check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def by_libpq(self, what: str, *words: object) -> float:
        """Rows a second."""
        done = machine.run_json(ROWS_PROGRAM / "rows", what, self.database, *words)
        if what != "await":
            check_output(f"rows of the C program's {what}", self.count, done["rows"])
        return float(done["rows"] / done["seconds"])

    def read_into(self, prefix: str) -> float:
        """Rows a second."""
        topic = f"{prefix}orders"
        machine.make_topic(self.broker, topic, 1)
        took = self.worker.run({**self.access, "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector",
                                "mode": "incrementing", "incrementing.column.name": "id", "table.whitelist": "orders",
                                "topic.prefix": prefix},
                               lambda: end_offset(self.broker, topic) >= self.count)
        check_output("records of the source", self.count, end_offset(self.broker, topic))
        return self.count / took["seconds"]

    def read(self, kind: str) -> dict[str, float]:
        if kind == "c":
            return {"sql_source.vs_cursor": self.by_libpq("read", self.query)}
        prefix = f"pass-{next(self.numbers)}-"
        rate = self.read_into(prefix)
        machine.remove_topics(self.broker, prefix)
        return {"sql_source.vs_cursor": rate}

    def write(self, row: str, kind: str) -> dict[str, float]:
        def is_done() -> bool:
            self.by_libpq("await", "SELECT coalesce(max(next_offset), 0) FROM moldau_connect_offsets", self.count)
            return True

        self.run("DROP TABLE IF EXISTS copy", TABLE.format("copy"), "DELETE FROM moldau_connect_offsets", "CHECKPOINT")
        if kind == "c":
            what, statement = ("copy", COPY) if row == "sql_sink.vs_copy" else ("write", INSERT)
            rate = self.by_libpq(what, self.query, statement)
        else:
            took = self.worker.run({**self.access, "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
                                    "topics": "input-orders", "table.name.format": "public.copy",
                                    "insert.mode": "insert"}, is_done)
            rate = self.count / took["seconds"]
        check_output(f"{kind}'s rows, and those equal to the original", f"{self.count}|{self.count}",
                     self.run("SELECT count(*), count(orders.id) FROM copy NATURAL LEFT JOIN orders"))
        return {row: rate}


class ConnectBench(Figures):
    peers = ("kafka", "c", "curl")

    def __init__(self, options: argparse.Namespace, broker: machine.Broker, folder: Path) -> None:
        super().__init__(options)
        self.broker = broker
        self.folder = folder
        self.line_count = 200_000 if options.quick else 2_000_000
        self.table_rows = 50_000 if options.quick else 500_000
        self.input = folder / "lines"
        self.numbers = itertools.count(1)

    def new_path(self) -> Path:
        return self.folder / f"run-{next(self.numbers)}"

    def file_rows(self, name: str, kind: str, output: Path, took: dict[str, float]) -> dict[str, float]:
        is_equal = filecmp.cmp(self.input, output, shallow=False)
        output.unlink()
        check_output(f"{kind}'s {name} output equals its input", True, is_equal)
        return {f"connect.{name}.per_cpu": self.line_count / took["cpu_seconds"], f"connect.memory.{name}": took["peak_mb"]}

    def source(self, workers: dict[str, Worker], kind: str) -> dict[str, float]:
        output = self.new_path()
        with machine.passing_topic(self.broker, 1) as topic:
            machine.touch_memory(self.input.stat().st_size >> 20)
            took = workers[kind].run({"connector.class": FILE_SOURCE, "file": str(self.input), "topic": topic},
                                     lambda: end_offset(self.broker, topic) >= self.line_count)
            output.write_text(machine.command_line(self.broker, "consume", topic, "-e", "-f", "%s\\n"))
        return self.file_rows("file_source", kind, output, took)

    def sink(self, workers: dict[str, Worker], kind: str) -> dict[str, float]:
        output, size = self.new_path(), self.input.stat().st_size
        output.touch()
        machine.touch_memory(size >> 20)
        took = workers[kind].run({"connector.class": FILE_SINK, "file": str(output), "topics": "lines"},
                                 lambda: output.stat().st_size >= size)
        return self.file_rows("file_sink", kind, output, took)

    def start(self, kind: str) -> dict[str, float]:
        with Worker(kind, self.new_path(), self.broker) as worker:
            return {"connect.start": worker.start_ms}

    def measure_files(self) -> None:
        with open(self.input, "w") as file:
            file.writelines(f"{number:0{LINE_BYTES - 1}}\n" for number in range(self.line_count))
        machine.make_topic(self.broker, "lines", 1)
        machine.command_line(self.broker, "produce", "lines", self.input)
        with contextlib.ExitStack() as running:
            workers = {kind: running.enter_context(Worker(kind, self.new_path(), self.broker)) for kind in KINDS}
            for row, run_pass in zip(FILE_ROWS, (self.source, self.sink), strict=True):
                if self.wanted(row, "connect.memory"):
                    self.measure(KINDS, functools.partial(run_pass, workers), warm=KINDS, settle=[row])
        self.add_highest("connect.memory")

    def measure_tables(self) -> None:
        json_converter = "org.apache.kafka.connect.json.JsonConverter"
        with (machine.memory_folder() as data, postgres(data) as database,
              Worker(OURS, self.new_path(), self.broker, json_converter) as worker):
            tables = Tables(database, self.broker, worker, self.table_rows)
            for row in SQL_ROWS:
                if self.wanted(row):
                    run_pass = tables.read if row == "sql_source.vs_cursor" else functools.partial(tables.write, row)
                    self.measure(["c", OURS], run_pass, warm=["c", OURS], settle=[row])

    def measure_capture(self) -> None:
        connect_cdc.install()
        with contextlib.ExitStack() as running:
            data = running.enter_context(machine.memory_folder())
            database = running.enter_context(postgres(data, "--wal_level=logical", "--max_replication_slots=50"))
            started = (Worker(kind, self.new_path(), self.broker, STRING, connect_cdc.CLASSPATH) for kind in KINDS)
            workers = {one.kind: running.enter_context(one).run for one in started}
            rows = 20_000 if self.options.quick else 150_000
            connect_cdc.measure(self, connect_cdc.Capture(database, self.broker, workers, end_offset, rows))

    def measure_mongodb(self) -> None:
        classpath = mongodb.java_classpath("mongodb")
        with contextlib.ExitStack() as running:
            server = mongodb.MongoDb(running.enter_context(machine.memory_folder()), "--oplogSize", 2000)
            running.callback(server.remove)
            server.start().initiate()
            started = (Worker(kind, self.new_path(), self.broker, STRING, classpath) for kind in KINDS)
            workers = {one.kind: running.enter_context(one).run for one in started}
            count = 10_000 if self.options.quick else 60_000
            connect_mongodb.measure(self, connect_mongodb.Collections(server, self.broker, workers, end_offset, count))

    def measure_all(self) -> None:
        if self.wanted(*FILE_ROWS, "connect.memory"):
            with self.attempt("connect.file"):
                self.measure_files()
        if self.wanted("connect.start"):
            with self.attempt("connect.start"):
                self.measure(KINDS, self.start)
        if self.wanted(*SQL_ROWS):
            with self.attempt("sql"):
                self.measure_tables()
        if self.wanted(*connect_cdc.ROWS):
            with self.attempt("cdc"):
                self.measure_capture()
        if self.wanted(*connect_mongodb.ROWS):
            with self.attempt("mongodb"):
                self.measure_mongodb()
        if self.wanted(clickhouse_sink.ROW):
            converter = clickhouse_sink.CONVERTER
            with self.attempt("clickhouse"), Worker(OURS, self.new_path(), self.broker, converter) as worker:
                clickhouse_sink.measure(self, self.broker, worker.run)
        for row in filter(self.wanted, connect_iceberg.ROWS):
            with self.attempt("iceberg"):
                connect_iceberg.measure(self, row, self.broker, lambda kind: Worker(
                    kind, self.new_path(), self.broker, STRING, connect_iceberg.CLASSPATH, connect_iceberg.WORKER))
        if self.wanted(connect_s3.ROW):
            with self.attempt("s3"), Worker(OURS, self.new_path(), self.broker) as worker:
                connect_s3.measure(self, self.broker, worker.run)


def main() -> int:
    options = make_parser(__doc__).parse_args()
    install.ensure("connect")
    install.step("connect-bench", [machine.HERE / "connect" / "rows.c"], build_rows_program)
    with machine.memory_folder() as folder, machine.Fresh(OURS, folder / "broker", machine.PROMPT_DELETION) as broker:
        bench = ConnectBench(options, broker, folder)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
