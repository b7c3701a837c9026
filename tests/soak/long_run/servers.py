"""The servers of the long run, each on a host of its own, and the path of the records through them.

    producer > records > Streams, through a repartition topic and a store > results
                       > SQL sink > a table in SQLite > exactly-once SQL source > copies
"""

import os
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any, Self

from testbed import probes
from testbed.network import Network
from testbed.node import Node
from testbed.process import Server
from testbed.worker import Answer, Worker, call

from tests.soak.long_run.faults import NODES
from tests.soak.long_run.records import BUCKETS, PARTITIONS, SIZE_LIMIT_BYTES

CLIENT_PORT, CONTROLLER_PORT, REST_PORT = 9092, 9093, 8083
STRING_CONVERTER = "org.apache.kafka.connect.storage.StringConverter"
# Retention removes about this share of a log at a time.
SEGMENT_SHARE = 1 / 12


def bootstrap_servers(network: Network) -> str:
    return ",".join(f"{network.addresses[node]}:{CLIENT_PORT}" for node in NODES)


class HostedNode(Node):
    def __init__(self, network: Network, host: str, folder: Path, retention_seconds: int) -> None:
        self.network, self.host, self.address = network, host, network.addresses[host]
        retention_ms, listener = retention_seconds * 1000, f"PLAINTEXT://{self.address}:{CLIENT_PORT}"
        super().__init__("moldau", folder, {
            "node.id": NODES.index(host) + 1,
            "listeners": f"{listener},CONTROLLER://{self.address}:{CONTROLLER_PORT}",
            "advertised.listeners": listener,
            "controller.quorum.bootstrap.servers": None,
            "controller.quorum.voters": ",".join(f"{number}@{network.addresses[node]}:{CONTROLLER_PORT}"
                                                 for number, node in enumerate(NODES, 1)),
            "moldau.cores": 2, "moldau.replica.fetch.ahead.min.bytes": 0,
            "default.replication.factor": 3, "min.insync.replicas": 2,
            "offsets.topic.replication.factor": 3, "offsets.topic.num.partitions": 3,
            "transaction.state.log.replication.factor": 3, "transaction.state.log.min.isr": 2,
            "transaction.state.log.num.partitions": 3,
            "broker.session.timeout.ms": 6000, "replica.lag.time.max.ms": 10_000,
            # Otherwise the spared node would soon lead everything.
            "leader.imbalance.check.interval.seconds": 30,
            # Every log, also an internal one, reaches its lasting size during the warm-up.
            "log.retention.ms": retention_ms, "log.cleaner.delete.retention.ms": retention_ms,
            "log.roll.ms": int(retention_ms * SEGMENT_SHARE), "log.retention.check.interval.ms": 5000,
            "log.segment.delete.delay.ms": 5000, "log.cleaner.backoff.ms": 5000,
        }, (CLIENT_PORT, CONTROLLER_PORT))
        self.title = host

    def command(self) -> list[str]:
        return self.network.command_on(self.host, *super().command())

    def is_ready(self) -> bool:
        return probes.serves_clients(CLIENT_PORT, self.address)


class HostedWorker(Worker):
    def __init__(self, network: Network, host: str, folder: Path) -> None:
        self.network, self.host, self.url = network, host, f"http://{network.addresses[host]}:{REST_PORT}"
        super().__init__("moldau", folder, bootstrap_servers(network), REST_PORT, "workers", {
            "listeners": self.url, "exactly.once.source.support": "enabled", "value.converter.schemas.enable": "false",
            "scheduled.rebalance.max.delay.ms": 5000,
            **{f"{topic}.storage.replication.factor": 3 for topic in ("config", "offset", "status")}})
        self.title = host

    def command(self, file: Path, connectors: tuple[Path, ...]) -> list[str]:
        return self.network.command_on(self.host, *super().command(file, connectors))

    def ask(self, method: str, path: str, body: Any = None, raw: str = "") -> Answer:
        return call(self.url, method, path, body, raw)


class StreamsInstance(Server):
    def __init__(self, network: Network, host: str, folder: Path) -> None:
        folder.mkdir()
        super().__init__(host, folder / "streams.log")
        self.data = folder / "state"
        self.command = network.command_on(host, os.environ["MOLDAU_COUNTED_RECORDS"], bootstrap_servers(network),
                                          self.data, BUCKETS)

    def launch(self) -> Self:
        self.earlier_starts = self.log_text().count("started\n")
        return self.spawn(self.command)

    def is_ready(self) -> bool:
        return self.log_text().count("started\n") > self.earlier_starts


def topic_arguments(rate: int, retention_seconds: int) -> list[list[object]]:
    """For `moldau topic create`. The large topics are limited by size, so that their disk use doesn't follow the faults."""
    def limited(name: str, partitions: int) -> list[object]:
        size_bytes = rate * retention_seconds * SIZE_LIMIT_BYTES // 2 // partitions
        return [name, "-p", partitions, "-c", "retention.ms=-1", "-c", f"retention.bytes={size_bytes}"]

    return [limited("records", PARTITIONS), limited("copies", 1), ["results", "-p", PARTITIONS]]


class Table:
    """The table between the two connectors. It has no unique key, so it would keep a repeated record."""

    def __init__(self, file: Path) -> None:
        self.file = file
        with closing(sqlite3.connect(file)) as database:
            database.execute("PRAGMA journal_mode = WAL")
            database.execute("CREATE TABLE copies (id INTEGER PRIMARY KEY AUTOINCREMENT, part INTEGER, sequence TEXT, "
                             "padding TEXT)")

    def connectors(self) -> dict[str, dict[str, Any]]:
        # A paused worker may hold SQLite's lock.
        database = {"connection.url": f"jdbc:sqlite:{self.file}", "connection.attempts": 100, "connection.backoff.ms": 1000}
        return {
            "sink": database | {
                "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "records", "tasks.max": 2,
                "table.name.format": "copies", "pk.mode": "record_key", "pk.fields": "sequence", "max.retries": 100,
                "retry.backoff.ms": 1000, "key.converter": STRING_CONVERTER, "value.converter": STRING_CONVERTER,
                "consumer.override.session.timeout.ms": 10_000, "transforms": "wrap,place",
                "transforms.wrap.type": "org.apache.kafka.connect.transforms.HoistField$Value",
                "transforms.wrap.field": "padding",
                "transforms.place.type": "org.apache.kafka.connect.transforms.InsertField$Value",
                "transforms.place.partition.field": "part"},
            "source": database | {
                "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "table.whitelist": "copies",
                "mode": "incrementing", "incrementing.column.name": "id", "poll.interval.ms": 200,
                "exactly.once.support": "required"}}

    def delete_rows(self, count: int) -> None:
        """Deletes the first `count` rows that were ever inserted, unless a connector has the lock."""
        with closing(sqlite3.connect(self.file, timeout=0.2)) as database:
            try:
                with database:
                    database.execute("DELETE FROM copies WHERE id <= ?", (count,))
            except sqlite3.OperationalError as error:
                if not error.sqlite_errorname.startswith(("SQLITE_BUSY", "SQLITE_PROTOCOL")):
                    raise
