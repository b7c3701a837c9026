"""Kafka Connect's workers on moldau's broker, moldau's on Apache Kafka, and both in one group."""

import os
import shutil
import sqlite3
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from testbed.guide import settings
from testbed.node import Node
from testbed.ports import free_port, free_ports
from testbed.waiting import wait_until
from testbed.worker import FILE_SINK, FILE_SOURCE, Worker

PATIENCE_SECONDS = 60
# Work moves at once; the times are otherwise Kafka's.
TIMES = {"scheduled.rebalance.max.delay.ms": 0, "heartbeat.interval.ms": 300, "consumer.heartbeat.interval.ms": 300}


class Copying(unittest.TestCase):
    """A file that goes line by line through a topic into another one."""

    def setUp(self) -> None:
        self.folder = Path(tempfile.mkdtemp(prefix="moldau-connect-"))
        self.addCleanup(shutil.rmtree, self.folder, ignore_errors=True)
        self.lines = 0
        self.workers: list[Worker] = []

    def start_broker(self, kind: str) -> Node:
        broker = Node(kind, self.folder / "broker", {"num.partitions": 1})
        self.addCleanup(broker.kill)
        return broker.start()

    def launch_worker(self, kind: str, broker: Node, port: int, group: str = "workers",
                      more: dict | None = None) -> Worker:
        worker = Worker(kind, self.folder, broker.bootstrap, port, group, TIMES | (more or {}))
        self.addCleanup(worker.kill)
        self.workers.append(worker)
        return worker.launch()

    def create_connectors(self, worker: Worker) -> None:
        worker.create("log", {"connector.class": FILE_SOURCE, "file": self.folder / "log.txt", "topic": "lines"})
        worker.create("copy", {"connector.class": FILE_SINK, "file": self.folder / "copy.txt", "topics": "lines"})

    def copy_more(self) -> None:
        with open(self.folder / "log.txt", "a") as log:
            log.writelines(f"line {number}\n" for number in range(self.lines, self.lines + 100))
        self.lines += 100
        expected = {f"line {number}" for number in range(self.lines)}
        copy = self.folder / "copy.txt"
        self.until("all lines are copied", lambda: copy.exists() and set(copy.read_text().splitlines()) == expected)

    def until(self, what: str, holds) -> None:
        def holds_or_fails() -> bool:
            if holds():
                return True
            for worker in self.workers:
                worker.check_alive()
            return False

        wait_until(what, holds_or_fails, PATIENCE_SECONDS, details=lambda: "\n".join(
            f"--- {one.kind} {one.name}: {one.ask('GET', '/connectors?expand=status').text}\n{one.log_tail()}"
            for one in self.workers))

    def until_tasks_run_on(self, *workers: Worker) -> None:
        """Each of the workers has a task, and all say so."""
        def is_so() -> bool:
            for one in workers:
                found = one.ask("GET", "/connectors?expand=status")
                tasks = [task for each in found.json.values() if "status" in each for task in each["status"]["tasks"]]
                if {task["worker_id"] for task in tasks if task["state"] == "RUNNING"} != {one.name for one in workers}:
                    return False
            return True

        self.until(f"tasks run on {', '.join(one.kind for one in workers)}", is_so)

    def test_moldaus_worker_runs_on_apache_kafka(self) -> None:
        broker = self.start_broker("kafka")
        worker = self.launch_worker("moldau", broker, free_port()).wait_until_ready()
        self.create_connectors(worker)
        self.copy_more()
        self.assertEqual(worker.stop(), 0)

    def test_workers_in_two_groups_feed_each_other(self) -> None:
        broker = self.start_broker("moldau")
        ports = free_ports(2)
        lines = settings("kafka-worker.md", "consumer.isolation.level")
        own = {"key.converter": None, "value.converter": None, "plugin.path": os.environ["MOLDAU_CONNECTORS"]}
        kafkas = self.launch_worker("kafka", broker, ports[0], "java", lines)
        ours = self.launch_worker("moldau", broker, ports[1], "native", own).wait_until_ready()
        database = {"connection.url": f"jdbc:sqlite:{self.folder}/lines.db"}
        (self.folder / "log.txt").write_text("tea\n")
        with closing(sqlite3.connect(self.folder / "lines.db")) as file:
            file.execute("CREATE TABLE lines (id INTEGER PRIMARY KEY, record_value TEXT)")
        ours.create("store", database | {"connector.class": "JdbcSink", "topics": "lines"})
        ours.create("read", database | {"connector.class": "JdbcSource", "mode": "incrementing", "topic.prefix": "read-",
                                        "incrementing.column.name": "id", "table.whitelist": "lines",
                                        "poll.interval.ms": 200})
        kafkas.wait_until_ready()
        kafkas.create("log", {"connector.class": FILE_SOURCE, "file": self.folder / "log.txt", "topic": "lines"})
        copy = self.folder / "copy.txt"
        kafkas.create("copy", {"connector.class": FILE_SINK, "file": copy, "topics": "read-lines"})
        self.until("the line has passed both workers twice",
                   lambda: copy.exists() and copy.read_text() == "Struct{id=1,record_value=tea}\n")

    def test_kafkas_worker_runs_on_moldaus_broker_and_shares_its_work_with_moldaus(self) -> None:
        broker = self.start_broker("moldau")
        ports = free_ports(2)
        # It starts while moldau's works.
        kafkas = self.launch_worker("kafka", broker, ports[0])
        ours = self.launch_worker("moldau", broker, ports[1]).wait_until_ready()
        self.create_connectors(ours)
        self.copy_more()
        kafkas.wait_until_ready()
        self.until_tasks_run_on(kafkas, ours)
        self.copy_more()
        # Whoever leads: each sends on what is the other's to do.
        for worker in (kafkas, ours):
            for name in ("log", "copy"):
                answer = worker.ask("POST", f"/connectors/{name}/restart?includeTasks=true")
                self.assertEqual(answer.status, 202, answer.text)
        self.copy_more()
        self.assertEqual(ours.stop(), 0)
        self.workers.remove(ours)
        self.until_tasks_run_on(kafkas)
        self.copy_more()
        self.workers.append(ours.launch().wait_until_ready())
        self.until_tasks_run_on(kafkas, ours)
        self.copy_more()


if __name__ == "__main__":
    unittest.main()
