"""The processes behind the browser tests: a node with its registry, a Connect worker, and consoles. Needs MOLDAU_BIN."""

import atexit
import functools
import os
import shutil
import tempfile
from pathlib import Path
from typing import Self

from testbed.node import Node
from testbed.ports import free_port, free_ports
from testbed.process import Server
from testbed.tool import run
from testbed.worker import Worker

TIMEOUT_SECONDS = 90


def temporary_folder() -> Path:
    path = Path(tempfile.mkdtemp(prefix="moldau-console-"))
    atexit.register(shutil.rmtree, path, ignore_errors=True)
    return path


class Console(Server):
    """`moldau console` on a port that it keeps across restarts."""

    ready_seconds = TIMEOUT_SECONDS

    def __init__(self, bootstrap: str | None, *options: str) -> None:
        super().__init__("the console", temporary_folder() / "console.log")
        address = f"127.0.0.1:{free_port()}"
        self.url = f"http://{address}/"
        self.command = [os.environ["MOLDAU_BIN"], "console", *(["-b", bootstrap] if bootstrap else []), "--listen", address,
                        "--interval-ms", "500", *options]
        atexit.register(self.kill)

    def launch(self) -> Self:
        # `is_ready` must not find the line of an earlier start.
        self.log.unlink(missing_ok=True)
        return self.spawn(self.command)

    def is_ready(self) -> bool:
        return f"The console is at {self.url}" in self.log_text()


class Cluster:
    """One node with a schema registry. The Connect worker and the console start when they are first used."""

    def __init__(self) -> None:
        self.folder = temporary_folder()
        port, controller_port, registry_port, self.worker_port = free_ports(4)
        self.registry_url = f"http://127.0.0.1:{registry_port}"
        self.connect_url = f"http://127.0.0.1:{self.worker_port}"
        properties = {"moldau.schema.registry.listener": self.registry_url, "moldau.cores": "1", "num.partitions": "1",
                      "offsets.topic.num.partitions": "1", "message.max.bytes": "20000000"}
        self.broker = Node("moldau", self.folder / "node", properties, (port, controller_port))
        atexit.register(self.broker.kill)
        self.broker.start()

    @functools.cached_property
    def worker(self) -> Worker:
        properties = {"value.converter.schemas.enable": "false",
                      "key.converter": "org.apache.kafka.connect.storage.StringConverter"}
        # Standalone, because a distributed worker refuses changes while it rebalances.
        worker = Worker("moldau", self.folder / "worker", self.broker.bootstrap, self.worker_port, properties=properties)
        atexit.register(worker.kill)
        return worker.launch().wait_until_ready()

    @functools.cached_property
    def console(self) -> Console:
        self.worker.check_alive()
        return Console(self.broker.bootstrap, "--connect", self.connect_url, "--schema-registry", self.registry_url).start()

    def tool(self, *words: object, stdin: str = "") -> str:
        done = run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        assert done.code == 0, f"{words}: {done.out[-500:]}{done.err}"
        return str(done.out)

    def create_topic(self, name: str, values: list[str], *options: object) -> None:
        """The values go to partition 0."""
        self.tool("topic", "create", name, *options)
        if values:
            self.produce(name, values, "-p", 0)

    def produce(self, topic: str, values: list[str], *options: object) -> None:
        self.tool("produce", topic, *options, stdin="".join(f"{value}\n" for value in values))

    def consume(self, topic: str, group: str, count: int) -> None:
        self.tool("consume", topic, "-g", group, "-o", "beginning", "-c", count)

    def create_connector(self, name: str, config: dict[str, str]) -> None:
        response = self.worker.ask("POST", "/connectors", {"name": name, "config": config})
        assert response.status == 201, response


@functools.cache
def shared_cluster() -> Cluster:
    """For the tests that leave it running. Each uses names of its own."""
    return Cluster()
