"""Apache Kafka 2.8 with ZooKeeper, as the source of a mirror."""

import socket
from collections.abc import Mapping
from pathlib import Path
from typing import Self

from testbed import install, probes
from testbed.java import BASE_JVM
from testbed.ports import free_port
from testbed.process import Server, write_properties

HOME = install.PEERS / "kafka-2.8"


def java(main_class: str, *arguments: object) -> list[object]:
    pom = install.PINS / "pom-2.8.xml"
    install.step("kafka-2.8", [pom], lambda: install.copy_dependencies(pom, HOME))
    return ["java", *BASE_JVM, "-cp", f"{HOME}/lib/*", main_class, *arguments]


class ZooKeeper(Server):
    def __init__(self, folder: Path) -> None:
        super().__init__("ZooKeeper", folder / "zookeeper.log")
        self.port = free_port()
        self.config = folder / "zookeeper.properties"
        write_properties(self.config, {"dataDir": folder / "zookeeper", "clientPort": self.port, "tickTime": 1000,
                                       "clientPortAddress": "127.0.0.1", "admin.enableServer": "false"})

    def launch(self) -> Self:
        return self.spawn(java("org.apache.zookeeper.server.ZooKeeperServerMain", self.config))

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0


class OldKafka(Server):
    """One broker. After a kill it can't register until ZooKeeper has ended its session, so `start` tries again."""

    def __init__(self, folder: Path, zookeeper: ZooKeeper, properties: Mapping[str, object]) -> None:
        super().__init__("Kafka 2.8", folder / "kafka.log")
        self.port = free_port()
        self.bootstrap = f"127.0.0.1:{self.port}"
        self.config = folder / "kafka.properties"
        write_properties(self.config, {
            "broker.id": 1, "listeners": f"PLAINTEXT://{self.bootstrap}", "log.dirs": folder / "data",
            "zookeeper.connect": f"127.0.0.1:{zookeeper.port}", "zookeeper.session.timeout.ms": 10000,
            "zookeeper.connection.timeout.ms": 60000, "offsets.topic.replication.factor": 1,
            "offsets.topic.num.partitions": 2, "transaction.state.log.replication.factor": 1,
            "transaction.state.log.min.isr": 1, "transaction.state.log.num.partitions": 2,
            "group.initial.rebalance.delay.ms": 0, **properties})

    def launch(self) -> Self:
        return self.spawn(java("kafka.Kafka", self.config))

    def start(self) -> Self:
        for _ in range(5):
            try:
                return super().start()
            except AssertionError as failure:
                if "before it was ready" not in str(failure):
                    raise
        return super().start()

    def is_ready(self) -> bool:
        return probes.serves_clients(self.port)
