"""Three moldau workers share twenty connectors, while one after another is killed. MOLDAU_KILLS says how often."""

import json
import os
import sqlite3
import unittest
from collections import Counter

from testbed.cases import FaultTest
from testbed.ports import free_ports
from testbed.worker import FILE_SINK, FILE_SOURCE, Worker

KILLS = int(os.environ.get("MOLDAU_KILLS") or 3)
FILES, TABLES = 6, 4
ROWS = 100


class SharedWork(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": 4})
        self.broker.start()
        # All other times are the defaults: a worker that starts again must not wait for what it was before.
        times = {"heartbeat.interval.ms": 300, "consumer.heartbeat.interval.ms": 300}
        self.workers = [Worker("moldau", self.folder, self.broker.bootstrap, port, "workers", times)
                        for port in free_ports(3)]
        for worker in self.workers:
            self.addCleanup(worker.kill)
            worker.launch()
        for worker in self.workers:
            worker.wait_until_ready()
        self.rows = 0

    def path(self, name):
        return self.folder / name

    def write_more(self):
        """Lines for each file, and rows for each table."""
        new = range(self.rows, self.rows + ROWS)
        for number in range(FILES):
            with open(self.path(f"log-{number}.txt"), "a") as log:
                log.writelines(f"line {row}\n" for row in new)
        for number in range(TABLES):
            with sqlite3.connect(self.path(f"shop-{number}.db"), timeout=60) as shop:
                shop.execute("CREATE TABLE IF NOT EXISTS orders (id INTEGER PRIMARY KEY, what TEXT)")
                shop.executemany("INSERT INTO orders VALUES (?, ?)", [(row, f"it's {row}") for row in new])
        self.rows += ROWS

    def connectors(self):
        for number in range(FILES):
            topic = f"lines-{number}"
            yield f"log-{number}", {"connector.class": FILE_SOURCE, "file": self.path(f"log-{number}.txt"), "topic": topic}
            yield f"copy-{number}", {"connector.class": FILE_SINK, "file": self.path(f"copy-{number}.txt"), "topics": topic}
        for number in range(TABLES):
            topic = f"shop-{number}-orders"
            yield f"shop-{number}", {
                "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
                "connection.url": f"jdbc:sqlite:{self.path(f'shop-{number}.db')}", "incrementing.column.name": "id",
                "table.whitelist": "orders", "topic.prefix": f"shop-{number}-", "poll.interval.ms": 200}
            # Without a key, a record that is written twice is there twice.
            yield f"table-{number}", {
                "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": topic, "auto.create": "true",
                "connection.url": f"jdbc:sqlite:{self.path(f'copy-{number}.db')}", "table.name.format": "orders",
                "insert.mode": "insert"}

    def copied_lines(self, number):
        copy = self.path(f"copy-{number}.txt")
        return set(copy.read_text().splitlines()) if copy.exists() else set()

    def copied_rows(self, number):
        try:
            with sqlite3.connect(self.path(f"copy-{number}.db"), timeout=60) as copy:
                return Counter(row for row, in copy.execute("SELECT id FROM orders"))
        except sqlite3.OperationalError:
            return Counter()

    def missing(self):
        """How much of what was written hasn't arrived."""
        return {**{f"copy-{number}.txt": self.rows - len(self.copied_lines(number)) for number in range(FILES)},
                **{f"copy-{number}.db": self.rows - len(self.copied_rows(number)) for number in range(TABLES)}}

    def running(self):
        """The running tasks by worker."""
        for worker in self.workers:
            worker.check_alive()
        answer = self.workers[0].ask("GET", "/connectors?expand=status")
        tasks = [task for one in answer.json.values() for task in one.get("status", {"tasks": []})["tasks"]]
        return Counter(task["worker_id"] for task in tasks if task["state"] == "RUNNING")

    def until_copied(self, what):
        def is_copied():
            for worker in self.workers:
                worker.check_alive()
            return not any(self.missing().values())

        try:
            self.until(what, is_copied, 60)
        except AssertionError as late:
            logs = "\n".join(f"--- {worker.name}\n{worker.log_tail()}" for worker in self.workers)
            raise AssertionError(f"{late}\n{self.missing()}\n{self.running()}\n{logs}") from None

    def records(self, topic):
        """How often each row is in the topic: a source that was killed may have read some of them again."""
        return Counter(json.loads(line)["payload"]["id"]
                       for line in self.tool(self.broker, "consume", topic, "-e", "-f", "%s\\n").lines)

    def test_nothing_is_missing_and_sql_sinks_have_each_record_once(self):
        self.write_more()
        for number, (name, config) in enumerate(self.connectors()):
            self.workers[number % 3].create(name, config)
        self.until_copied("the first rows are copied")
        self.until("each worker has its share", lambda: sorted(self.running().values()) == [6, 7, 7], 60)
        for _ in range(KILLS):
            self.write_more()
            victim = self.random.choice(self.workers)
            victim.kill()
            self.write_more()
            victim.launch().wait_until_ready()
            self.until_copied(f"all is copied after {victim.name} was killed")
        for number in range(TABLES):
            self.assertEqual(self.copied_rows(number), self.records(f"shop-{number}-orders"), f"table-{number}")


if __name__ == "__main__":
    unittest.main()
