"""The examples of docs/guide/connect, as a user runs them: `moldau connect standalone` with the guide's files."""

import os
import sqlite3
import unittest

from examples import ExampleTest
from testbed.guide import example, fenced_blocks

KILLS = int(os.environ.get("MOLDAU_KILLS") or 3)


class Examples(ExampleTest):
    def test_a_table_is_copied_whole_although_the_worker_is_killed(self):
        source, sink = example("sql.md", "people-source.properties"), example("sql.md", "people-sink.properties")
        shop, copy = self.folder / "shop.db", self.folder / "copy.db"
        source |= {"connection.url": f"jdbc:sqlite:{shop}", "poll.interval.ms": 50, "batch.max.rows": 50}
        sink |= {"connection.url": f"jdbc:sqlite:{copy}"}
        files = [self.write("source.properties", source), self.write("sink.properties", sink)]
        with sqlite3.connect(shop) as database:
            database.execute("CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT)")

        def copied():
            try:
                with sqlite3.connect(copy) as database:
                    return database.execute('SELECT id, name FROM "shop-people" ORDER BY id').fetchall()
            except sqlite3.OperationalError:
                return []

        expected = []
        for round_ in range(KILLS + 1):
            new = [(len(expected) + index + 1, f"person '{round_}'") for index in range(500)]
            with sqlite3.connect(shop) as database:
                database.executemany("INSERT INTO people VALUES (?, ?)", new)
            before = len(expected)
            expected += new
            self.start_worker(*files)
            if round_ < KILLS:
                self.until_there("some rows are copied", lambda before=before: len(copied()) > before)
                self.kill_worker()
        self.until_there("all rows are copied", lambda: copied() == expected)

    def test_a_csv_file_becomes_the_json_that_the_page_shows(self):
        (table,), (shown,) = fenced_blocks("connect/files.md", "csv"), fenced_blocks("connect/files.md", "json")
        (self.folder / "orders.csv").write_text(table)
        source = example("files.md", "orders-csv.properties")
        self.tool(self.broker, "topic", "create", "orders")
        self.start_worker(self.write("source.properties", source | {"files": self.folder / source["files"]}))
        self.assertEqual(self.tool(self.broker, "consume", "orders", "-c", 2).out, shown)

    def test_a_log_is_copied_whole_through_a_rotation_and_a_kill(self):
        source, sink = example("files.md", "logs-source.properties"), example("files.md", "logs-sink.properties")
        log, copy = self.folder / "app.log", self.folder / "copy.txt"
        source |= {"files": self.folder / "app*.log"}
        sink |= {"file": copy}
        files = [self.write("source.properties", source), self.write("sink.properties", sink)]
        log.write_bytes(b"".join(b"line %d\r\n" % number for number in range(1000)))

        def copied():
            return set(copy.read_text().splitlines()) if copy.exists() else set()

        self.start_worker(*files)
        self.until_there("the first lines are copied", lambda: "line 999" in copied())
        self.kill_worker()
        with open(log, "ab") as more:
            more.write(b"line 1000\n")
        log.rename(self.folder / "app.log.1")
        log.write_text("line 1001\n")
        self.start_worker(*files)
        self.until_there("all lines are copied", lambda: copied() == {f"line {number}" for number in range(1002)})


if __name__ == "__main__":
    unittest.main()
