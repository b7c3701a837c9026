"""The row `iceberg.per_cpu` of `./dev bench connect`: records per processor second of the worker ÷ Apache's connector's.

Both append JSON without schemas to a new, unpartitioned table of Iceberg's REST catalog in MinIO, and commit every second.
`iceberg.schemas.per_cpu` is the same for JSON with schemas, as change data capture writes it by default.
DuckDB checks each table. The processor time of the catalog, of MinIO and of the broker isn't counted.
"""

import contextlib
import itertools
import json
import time
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager
from typing import Any

from bench import machine
from bench.figures import OURS, Figures
from bench.method import check_output
from testbed.servers import iceberg
from testbed.servers.minio import Minio

PLAIN_ROW, SCHEMAS_ROW = ROWS = ("iceberg.per_cpu", "iceberg.schemas.per_cpu")
KINDS = ("kafka", OURS)
CLASSPATH = iceberg.CONNECT_CLASSPATH
# Once Apache's task is idle, it hears of a commit only at the next offset flush.
WORKER = {"offset.flush.interval.ms": "500"}
TOPIC = "iceberg-orders"
COLUMNS = {"id": "long", "customer": "int", "name": "string", "price": "double", "paid": "boolean",
           "created": "timestamptz"}
SCHEMA = json.dumps({"type": "struct", "fields": [
    {"field": "id", "type": "int64"}, {"field": "customer", "type": "int32"}, {"field": "name", "type": "string"},
    {"field": "price", "type": "double"}, {"field": "paid", "type": "boolean"},
    {"field": "created", "type": "int64", "name": "org.apache.kafka.connect.data.Timestamp"}]}, separators=(",", ":"))
FIRST_MS = 1_700_000_000_000
CHECK = """SELECT count(*), count(DISTINCT id) FILTER (customer = id % 5000 AND name = 'customer number ' || customer
           AND price = id % 1000 / 4 AND paid = (id % 3 = 0) AND epoch_ms(created) = {first} + id) FROM t"""

# Runs a connector until its work is done, and returns what that took.
RunConnector = Callable[[dict[str, str], Callable[[], bool]], dict[str, float]]


def order(number: int) -> str:
    return (f'{{"id":{number},"customer":{number % 5000},"name":"customer number {number % 5000}",'
            f'"price":{number % 1000 / 4},"paid":{"false" if number % 3 else "true"},"created":{FIRST_MS + number}}}')


class Appends:
    def __init__(self, broker: machine.Broker, catalog: iceberg.Catalog, workers: Mapping[str, RunConnector],
                 row: str, count: int) -> None:
        self.row = row
        self.broker, self.catalog, self.workers, self.count = broker, catalog, workers, count
        self.numbers = itertools.count(1)
        catalog.rest("POST", "namespaces", {"namespace": ["bench"]})

    def is_complete(self, table: str) -> bool:
        # Each request takes the catalog's processor time from the workers.
        time.sleep(0.1)
        snapshots = self.catalog.load(table)["metadata"].get("snapshots", [])
        return any(int(one["summary"]["total-records"]) >= self.count for one in snapshots)

    def run_pass(self, kind: str) -> dict[str, float]:
        name = f"pass{next(self.numbers)}"
        fields = [{"id": number, "name": column, "type": type_, "required": False}
                  for number, (column, type_) in enumerate(COLUMNS.items(), 1)]
        self.catalog.rest("POST", "namespaces/bench/tables", {"name": name, "schema": {"type": "struct", "fields": fields}})
        config = {**self.catalog.access, "connector.class": iceberg.SINK, "topics": TOPIC,
                  "iceberg.tables": f"bench.{name}", "value.converter": "org.apache.kafka.connect.json.JsonConverter",
                  "value.converter.schemas.enable": json.dumps(self.row == SCHEMAS_ROW),
                  "iceberg.control.commit.interval-ms": "1000"}
        if kind != OURS:
            control = f"{TOPIC}-control-{name}"
            machine.make_topic(self.broker, control, 1)
            # Its first commits begin before its task listens. Let those end soon.
            config |= {"iceberg.control.topic": control, "iceberg.control.commit.timeout-ms": "2000",
                       "iceberg.kafka.bootstrap.servers": self.broker.bootstrap,
                       "iceberg.kafka.auto.offset.reset": "earliest"}
        took = self.workers[kind](config, lambda: self.is_complete(f"bench.{name}"))
        check_output(f"{kind}'s rows, and the distinct correct ones", [[self.count, self.count]],
                     self.catalog.query(f"bench.{name}", CHECK.format(first=FIRST_MS)))
        print(f"# {kind}: {took['seconds']:.1f} s, {took['cpu_seconds']:.2f} processor seconds, {took['peak_mb']:.0f} MB")
        return {self.row: self.count / took["cpu_seconds"]}


def measure(bench: Figures, row: str, broker: machine.Broker,
            make_worker: Callable[[str], AbstractContextManager[Any]]) -> None:
    count = 50_000 if bench.options.quick else 2_000_000 if row == PLAIN_ROW else 1_000_000
    before, after = ("", "\n") if row == PLAIN_ROW else (f'{{"schema":{SCHEMA},"payload":', "}\n")
    with contextlib.ExitStack() as running:
        folder = running.enter_context(machine.memory_folder())
        with open(folder / "orders", "w") as file:
            file.writelines(before + order(number) + after for number in range(count))
        machine.make_topic(broker, TOPIC, 1)
        running.callback(machine.remove_topics, broker, TOPIC)
        machine.command_line(broker, "produce", TOPIC, folder / "orders")
        (folder / "orders").unlink()
        minio = running.enter_context(Minio(folder / "minio"))
        minio.call("PUT", f"/{iceberg.BUCKET}")
        catalog = running.enter_context(iceberg.Catalog(folder / "catalog", minio))
        workers = {kind: running.enter_context(make_worker(kind)).run for kind in KINDS}
        bench.measure(KINDS, Appends(broker, catalog, workers, row, count).run_pass, warm=KINDS, settle=[row])
