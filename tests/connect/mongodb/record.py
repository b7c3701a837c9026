#!/usr/bin/env python3
"""Runs the workloads through the Java connectors and writes recorded/*.json, which test_differential.py compares with.

Then moldau's worker takes over the Java sources' offsets, and must send exactly the changes that follow.
Needs Java, Maven and MOLDAU_BIN:
`PYTHONPATH=testing/python:. MOLDAU_BIN=build/release/bin/moldau python3 tests/connect/mongodb/record.py`.
"""

import contextlib
import json
import tempfile
from pathlib import Path
from typing import Any

from rig import Rig
from sink_workload import run_sinks
from source_workload import SourceWorkload
from testbed.servers.mongodb import MongoDb, java_classpath
from testbed.worker import Worker

RECORDED = Path(__file__).resolve().with_name("recorded")


class JavaWorker(Worker):
    classpath = ""

    def command(self, file: Path, connectors: tuple[Path, ...]) -> list[str]:
        words: list[str] = super().command(file, connectors)
        words[words.index("-cp") + 1] = self.classpath
        return words


def write(name: str, recorded: dict[str, list[Any]]) -> None:
    """One line for each schema, record and document."""
    lists = (f"{json.dumps(key)}:[\n" + ",\n".join(json.dumps(one, separators=(",", ":")) for one in items) + "]"
             for key, items in recorded.items())
    (RECORDED / f"{name}.json").write_text("{" + ",\n".join(lists) + "}\n")


def take_over(rig: Rig, ours: Worker, workload: SourceWorkload) -> None:
    before = sum(map(len, workload.records().values()))
    rig.worker.stop()
    workload.shop.items.insert_one({"_id": "between the workers"})
    rig.worker = ours
    rig.start_worker()
    workload.start_connectors()
    workload.mark("taken over")
    if sum(map(len, workload.records().values())) != before + 2 * len(workload.configs):
        raise SystemExit("records were lost or repeated after the takeover")


def main() -> None:
    for connector in ("mongodb", "debezium"):
        with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as cleanup:
            server = MongoDb(Path(folder) / "mongodb")
            cleanup.callback(server.remove)
            server.start().initiate()
            rig = Rig(Path(folder))
            cleanup.callback(rig.close)
            ours, java = rig.worker, JavaWorker("kafka", rig.folder, rig.broker.bootstrap, rig.worker.port)
            java.classpath = java_classpath(connector)
            rig.worker = java
            rig.start_worker()
            if connector == "mongodb":
                write("sink", run_sinks(rig, server))
            workload = SourceWorkload(rig, server, connector)
            write(connector, workload.run())
            take_over(rig, ours, workload)
            print(f"recorded {connector}, and took over from it")


if __name__ == "__main__":
    main()
