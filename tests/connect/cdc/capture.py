"""What the tests of change data capture share: a broker, a worker, and a reader that follows topics."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from testbed.node import Node
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import Worker

HERE = Path(__file__).resolve().parent
WAIT_SECONDS = 120
Record = dict[str, Any]


def parse_record(line: str) -> Record:
    """A line of `moldau consume --json`, with its key and value parsed if they are JSON."""
    record: Record = json.loads(line)
    for part in ("key", "value"):
        if isinstance(record.get(part), str):
            record[part] = json.loads(record[part])
    return record


class Follower:
    """Reads topics of one partition from their beginning, for as long as it lives."""

    def __init__(self, path: Path, bootstrap: str, topics: tuple[str, ...]) -> None:
        self.path = path
        self.position = 0
        self.seen: list[Record] = []
        with open(path, "wb") as out:
            self.process = subprocess.Popen(
                [os.environ["MOLDAU_BIN"], "consume", *topics, "--json", "-o", "beginning", "-b", bootstrap],
                stdin=subprocess.DEVNULL, stdout=out, preexec_fn=die_with_parent)

    def records(self) -> list[Record]:
        with open(self.path, "rb") as file:
            file.seek(self.position)
            whole, newline, _ = file.read().rpartition(b"\n")
        if newline:
            self.position += len(whole) + 1
            self.seen += (parse_record(line.decode()) for line in whole.split(b"\n"))
        return self.seen

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Pipeline:
    """A broker and a standalone worker. Connectors that were created start again with the worker.

    Start the worker before the next database, which would otherwise take its port.
    """

    def __init__(self, folder: Path, worker: dict[str, Any] | None = None, has_registry: bool = False) -> None:
        self.folder = folder
        # In one call, because a port is dealt out again until something listens on it.
        *broker_ports, worker_port, registry_port = free_ports(4)
        self.registry = f"http://127.0.0.1:{registry_port}"
        registry = {"moldau.schema.registry.listener": self.registry} if has_registry else {}
        self.broker = Node("moldau", folder / "broker", {"offsets.topic.num.partitions": "1", **registry}, broker_ports)
        self.broker.start()
        plugins = {"plugin.path": os.environ["MOLDAU_CONNECTORS"]} if "MOLDAU_CONNECTORS" in os.environ else {}
        self.worker = Worker("moldau", folder / "worker", self.broker.bootstrap, worker_port,
                             properties=plugins | (worker or {}))
        self.followers: list[Follower] = []
        self.connectors: dict[str, dict[str, Any]] = {}

    def close(self) -> None:
        for one in self.followers:
            one.kill()
        self.worker.kill()
        self.broker.kill()

    def tool(self, *words: object) -> str:
        done = run(*words, bootstrap=self.broker.bootstrap)
        if done.code != 0:
            raise AssertionError(f"{words}: {done.err}")
        return str(done.out)

    def follow(self, *topics: str) -> Follower:
        self.tool("topic", "create", *topics, "-p", 1)
        self.followers.append(Follower(self.folder / f"{topics[0]}.jsonl", self.broker.bootstrap, topics))
        return self.followers[-1]

    def read(self, *topics: str) -> list[Record]:
        return [parse_record(line) for line in self.tool("consume", *topics, "-e", "--json").split("\n") if line]

    def start_worker(self) -> None:
        self.worker.launch().wait_until_ready()
        for name, config in self.connectors.items():
            self.worker.create(name, config)

    def create(self, name: str, config: dict[str, Any]) -> None:
        self.connectors[name] = config
        self.worker.create(name, config)

    def stop(self, name: str) -> None:
        self.worker.ask("PUT", f"/connectors/{name}/stop")
        self.until("the task has stopped",
                   lambda: not self.worker.ask("GET", f"/connectors/{name}/status").json["tasks"], may_fail=True)

    def delete(self, name: str) -> None:
        del self.connectors[name]
        self.worker.ask("DELETE", f"/connectors/{name}")

    def failure(self, name: str) -> str:
        """Why the connector's task has failed; empty if it hasn't."""
        tasks = self.worker.ask("GET", f"/connectors/{name}/status").json.get("tasks", [])
        return str(tasks[0].get("trace", "")) if tasks and tasks[0]["state"] == "FAILED" else ""

    def offset(self, name: str) -> dict[str, Any]:
        offsets = self.worker.ask("GET", f"/connectors/{name}/offsets").json["offsets"]
        return dict(offsets[0]["offset"]) if offsets else {}

    def until(self, what: str, holds: Callable[[], Any], may_fail: bool = False) -> Any:
        """Waits until `holds()` is true. A failed task ends the wait, unless that is expected."""
        next_check = time.monotonic() + 2

        def holds_or_fails() -> Any:
            nonlocal next_check
            if found := holds():
                return found
            self.worker.check_alive()
            if not may_fail and time.monotonic() > next_check:
                next_check = time.monotonic() + 2
                if failures := [f"{name}: {why[:3000]}" for name in self.connectors if (why := self.failure(name))]:
                    raise AssertionError(f"waited in vain: {what}\n{failures}\n{self.worker.log_tail()}")
            return found

        return wait_until(what, holds_or_fails, WAIT_SECONDS, interval=0.1, details=self.worker.log_tail)
