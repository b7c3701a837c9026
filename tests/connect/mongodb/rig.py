"""A broker and a standalone worker, as the MongoDB tests use them."""

import json
import os
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from testbed.node import Node
from testbed.ports import free_port
from testbed.process import write_properties
from testbed.tool import against
from testbed.waiting import wait_until
from testbed.worker import Worker

SOURCE = "com.mongodb.kafka.connect.MongoSourceConnector"
SINK = "com.mongodb.kafka.connect.MongoSinkConnector"
DEBEZIUM = "io.debezium.connector.mongodb.MongoDbConnector"
STRING = "org.apache.kafka.connect.storage.StringConverter"
JSON = "org.apache.kafka.connect.json.JsonConverter"
AS_TEXT = {"key.converter": STRING, "value.converter": STRING}
AS_PLAIN_JSON = {"key.converter": JSON, "key.converter.schemas.enable": "false",
                 "value.converter": JSON, "value.converter.schemas.enable": "false"}
Config = dict[str, Any]


class Rig:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.broker = Node("moldau", folder / "broker", {"num.partitions": "1", "offsets.topic.num.partitions": "1",
                                                         "group.initial.rebalance.delay.ms": "0",
                                                         "group.min.session.timeout.ms": "1000"}).start()
        self.properties: Config = {"offset.flush.interval.ms": 100}
        if "MOLDAU_CONNECTORS" in os.environ:
            self.properties["plugin.path"] = os.environ["MOLDAU_CONNECTORS"]
        self.worker = Worker("moldau", folder, self.broker.bootstrap, free_port(), properties=self.properties)

    def close(self) -> None:
        self.worker.kill()
        self.broker.kill()

    def start_worker(self, **connectors: Config) -> None:
        for name, config in connectors.items():
            write_properties(self.folder / f"{name}.properties", config | {"name": name})
        self.worker.launch(*(self.folder / f"{name}.properties" for name in connectors)).wait_until_ready()

    def task(self, name: str) -> Config:
        return ((self.worker.ask("GET", f"/connectors/{name}/status").json or {}).get("tasks") or [{}])[0]

    def offsets(self, name: str) -> list[Config]:
        return [one["offset"] for one in self.worker.ask("GET", f"/connectors/{name}/offsets").json.get("offsets", [])]

    def until(self, what: str, holds: Callable[[], object], *running: str) -> None:
        """Fails at once if one of the connectors `running` fails."""
        def check() -> object:
            self.worker.check_alive()
            for name in running:
                assert self.task(name).get("state") != "FAILED", f"{name}: {self.task(name)['trace'][:3000]}"
            return holds()

        wait_until(what, check, 90, details=self.worker.log_tail)

    def await_failure(self, name: str) -> str:
        self.until(f"{name} has failed", lambda: self.task(name).get("state") == "FAILED")
        return str(self.task(name)["trace"])

    def await_commit(self, name: str, count: int) -> None:
        self.until(f"{name} has written all", lambda: {"kafka_offset": count} in self.offsets(name), name)

    def topics(self) -> list[str]:
        return [row[0] for row in against(self.broker, "topic", "list").rows]

    def records(self, *topics: str) -> list[Config]:
        """Empty while a topic is missing."""
        done = against(self.broker, "consume", *topics, "-e", "--json", "--committed")
        return [json.loads(line) for line in done.out.split("\n") if line]

    def produce(self, topic: str, records: Iterable[tuple[Any, Any]]) -> None:
        lines = (json.dumps({"key": key, "value": value, "timestamp": 1_700_000_000_000}) for key, value in records)
        done = against(self.broker, "produce", topic, "--json", stdin="\n".join(lines))
        assert done.code == 0, done.err
