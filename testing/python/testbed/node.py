"""One node of Apache Kafka or of moldau, alone or in a cluster. moldau's program is MOLDAU_BIN.

Both kinds take the same `server.properties` and the same directory, so `Node.reopened_as` hands a directory from one to
the other. A node keeps its ports across restarts, so that clients find it again.
"""

import base64
import contextlib
import http.client
import os
import shutil
import socket
import subprocess
import uuid
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any, Self

from testbed import install, probes
from testbed.java import JVM, kafka_command
from testbed.ports import free_ports
from testbed.process import Server, write_properties

READY_SECONDS = 60
# Whether a node logs these depends on the machine that runs the tests.
UNSAFE_FILE_SYSTEM = "a power cut may lose acknowledged records"
TEMPORARY_FOLDER = "is in a temporary folder"

PROPERTIES = {
    "process.roles": "broker,controller",
    "node.id": "1",
    "controller.listener.names": "CONTROLLER",
    "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "8",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.num.partitions": "4",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "share.coordinator.state.topic.num.partitions": "2",
    # A restarted Kafka waits until the session of its former life has ended.
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "3000",
    "group.initial.rebalance.delay.ms": "0",
    # The records of the tests carry timestamps of the past.
    "log.retention.ms": "-1",
}


class BrokerFailed(Exception):
    """A node didn't start, died or didn't do as asked."""


def new_cluster_id() -> str:
    text = base64.urlsafe_b64encode(uuid.uuid4().bytes).rstrip(b"=").decode()
    # The tool that formats would take it for an option.
    return new_cluster_id() if text.startswith("-") else text


class Node(Server):
    """One process on one folder. `kind` is "kafka" or "moldau".

    By default it is a broker and the only controller. `properties` override that; a value of None removes a property.
    `ports` are the client port and the controller port. `format_options` replace the default ones of `kafka-storage
    format`, which runs before Apache Kafka's first start.
    """

    stop_seconds = 60
    error = BrokerFailed
    jvm: Sequence[str] = JVM
    # The release that runs as "kafka", and that formats for either kind.
    classpath = install.KAFKA_CLASSPATH

    def __init__(self, kind: str, folder: Path | str, properties: Mapping[str, Any] | None = None,
                 ports: Sequence[int] | None = None, *, format_options: Sequence[str] = (),
                 ready_seconds: float = READY_SECONDS) -> None:
        assert kind in ("kafka", "moldau"), kind
        self.kind = kind
        self.folder = Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        super().__init__(kind, self.folder / f"{kind}.log")
        self.port, self.controller_port = ports or free_ports(2)
        self.data = self.folder / "data"
        self.config = self.folder / f"{kind}.properties"
        self.properties = dict(properties or {})
        self.format_options = format_options
        self.ready_seconds = ready_seconds
        self.write_config()

    @property
    def bootstrap(self) -> str:
        return f"127.0.0.1:{self.port}"

    @property
    def number(self) -> int:
        return int(self.properties.get("node.id", PROPERTIES["node.id"]))

    def write_config(self) -> None:
        write_properties(self.config, {
            **PROPERTIES,
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self.controller_port}",
            "advertised.listeners": f"PLAINTEXT://127.0.0.1:{self.port}",
            "controller.quorum.bootstrap.servers": f"127.0.0.1:{self.controller_port}",
            "log.dirs": self.data,
            # Only moldau has this port, and several nodes may run at once.
            "moldau.admin.port": "-1" if self.kind == "moldau" else None,
            **self.properties,
        })

    def drop_broker_role(self) -> None:
        listener = f"CONTROLLER://127.0.0.1:{self.controller_port}"
        self.properties |= {"process.roles": "controller", "listeners": listener, "advertised.listeners": listener}
        self.write_config()

    def serve_admin_port(self, port: int) -> None:
        self.properties["moldau.admin.port"] = str(port)
        self.write_config()

    def reopened_as(self, kind: str, properties: Mapping[str, Any] | None = None) -> "Node":
        """A new node with the folder and the ports of this stopped one."""
        assert self.process is None
        return Node(kind, self.folder, properties, (self.port, self.controller_port))

    def format(self) -> None:
        """Apache Kafka needs a formatted directory. moldau formats it at the first start."""
        if self.kind == "kafka":
            quorum = [] if self.properties.get("controller.quorum.voters") else ["--standalone"]
            self.format_with_kafka(*(self.format_options or [*quorum, "-t", new_cluster_id()]))

    def format_with_kafka(self, *options: str) -> None:
        """Runs `kafka-storage format`, unless the directory is formatted already."""
        if (self.data / "meta.properties").exists():
            return
        kafka = self if self.kind == "kafka" else self.reopened_as("kafka", self.properties)
        command = kafka_command("kafka.tools.StorageTool", "format", *options, "-c", kafka.config, classpath=self.classpath)
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode != 0:
            raise BrokerFailed(f"kafka-storage format failed:\n{done.stdout}")

    def wipe(self) -> None:
        """Replaces the disk by an empty one."""
        shutil.rmtree(self.data)

    def command(self) -> list[str]:
        if self.kind == "kafka":
            return kafka_command("kafka.Kafka", self.config, classpath=self.classpath, logs=True, jvm=self.jvm)
        if not (program := os.environ.get("MOLDAU_BIN")):
            raise BrokerFailed("MOLDAU_BIN names no moldau binary")
        return [program, "start", str(self.config)]

    def launch(self) -> Self:
        self.format()
        with open(self.log, "a") as log:
            log.write(f"--- start of {self.kind} ---\n")
        return self.spawn(self.command(), cwd=self.folder, start_new_session=True)

    def is_ready(self) -> bool:
        return probes.serves_clients(self.port)

    def restart(self, hard: bool) -> None:
        self.check_alive()
        if hard:
            self.kill()
        else:
            self.stop()
        self.start()

    def cluster_id(self) -> str:
        lines = (self.data / "meta.properties").read_text().splitlines()
        return next(line.removeprefix("cluster.id=") for line in lines if line.startswith("cluster.id="))

    def metadata(self) -> dict[int, int]:
        """The live brokers' ports by their ids, as this node reports them."""
        with socket.create_connection(("127.0.0.1", self.port), timeout=10) as connection:
            return probes.read_brokers(connection)

    def http_get(self, path: str) -> tuple[int, str]:
        """The admin port's status and body. The status is 0 while nothing listens there."""
        port = int(self.properties["moldau.admin.port"])
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
            try:
                connection.request("GET", path)
            except ConnectionRefusedError:
                return 0, ""
            response = connection.getresponse()
            return response.status, response.read().decode()

    def said(self) -> str:
        """The log since the last start, without the notes on properties that have no effect, or on the file system."""
        lines = self.log_text().rpartition(f"--- start of {self.kind} ---\n")[2].splitlines()
        notes = ("has no effect yet", UNSAFE_FILE_SYSTEM, TEMPORARY_FOLDER)
        return "\n".join(line for line in lines if not any(note in line for note in notes))

    def log_tail(self, lines: int = 60) -> str:
        return "\n".join(f"  {self.kind}| {line[:400]}" for line in self.log_text().splitlines()[-lines:])
