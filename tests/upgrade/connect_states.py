"""Connectors and views, with their configurations and offsets. Each `advance` runs while the worker is stopped.

The worker runs in the deployment's folder, and the configurations have relative paths, so that a recording can move.
"""

import contextlib
import json
import shutil
import sqlite3
from collections.abc import Iterable, Mapping
from typing import Any

from tests.upgrade.state import State

TEXT = "org.apache.kafka.connect.storage.StringConverter"
PLAIN_JSON = {"value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"}


class Pipeline(State):
    """Numbers go in at one end, and each must arrive once at the other. A lost offset repeats or skips some."""

    since = (0, 2)

    def connectors(self) -> Mapping[str, Mapping[str, Any]]:
        """The configurations by their names."""
        raise NotImplementedError

    def send(self, numbers: range) -> None:
        raise NotImplementedError

    def arrived(self) -> Iterable[int]:
        raise NotImplementedError

    def connect(self) -> None:
        for name, config in self.connectors().items():
            self.test.worker.create(name, dict(config))

    def advance(self) -> None:
        self.send(self.next_numbers())

    def expect_flow(self, fetch: Any, wanted: Any) -> None:
        def fetch_unless_failed() -> Any:
            statuses = self.test.worker.ask("GET", "/connectors?expand=status").text
            self.test.assertNotIn('"FAILED"', statuses)
            return fetch()

        self.expect(fetch_unless_failed, wanted, self.test.worker.log_tail)

    def check(self) -> None:
        self.expect_flow(lambda: sorted(self.arrived()), list(range(self.count)))

    def rewind(self, connector: str, topic: str) -> None:
        """Afterwards, only the position that the sink has stored in its target prevents duplicates."""
        self.tool("group", "reset", f"connect-{connector}", "-t", topic, "--to", "earliest", "--execute")


class Files(Pipeline):
    def create(self) -> None:
        self.create_topic("files")
        (self.folder / "input").touch()
        (self.folder / "output").touch()

    def connectors(self) -> Mapping[str, Mapping[str, Any]]:
        return {"file-source": {"connector.class": "FileStreamSource", "file": f"{self.name}/input", "topic": "files"},
                "file-sink": {"connector.class": "FileStreamSink", "file": f"{self.name}/output", "topics": "files"}}

    def send(self, numbers: range) -> None:
        with (self.folder / "input").open("a") as file:
            file.writelines(f"{number}\n" for number in numbers)

    def arrived(self) -> Iterable[int]:
        return map(int, (self.folder / "output").read_text().split("\n")[:-1])


class SqlTables(Pipeline):
    """The sink inserts without a key, and keeps its position in the offset table."""

    prefix = "sql"
    settings: Mapping[str, Any] = {}

    @property
    def topic(self) -> str:
        return f"{self.prefix}-rows"

    def execute(self, database: str, statement: str) -> list[Any]:
        with contextlib.closing(sqlite3.connect(self.folder / database, timeout=60)) as connection, connection:
            return connection.execute(statement).fetchall()

    def create(self) -> None:
        self.create_topic(self.topic)
        self.execute("source", "CREATE TABLE rows (id INTEGER NOT NULL PRIMARY KEY, number INTEGER)")
        self.execute("copy", f'CREATE TABLE "{self.topic}" (id INTEGER, number INTEGER)')

    def connectors(self) -> Mapping[str, Mapping[str, Any]]:
        return {
            f"{self.prefix}-source": {
                "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
                "connection.url": f"jdbc:sqlite:{self.name}/source", "incrementing.column.name": "id",
                "table.whitelist": "rows", "topic.prefix": f"{self.prefix}-", "poll.interval.ms": 200, **self.settings},
            f"{self.prefix}-sink": {
                "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": self.topic,
                "connection.url": f"jdbc:sqlite:{self.name}/copy", **self.settings}}

    def start(self) -> None:
        self.rewind(f"{self.prefix}-sink", self.topic)

    def send(self, numbers: range) -> None:
        self.execute("source", f"INSERT INTO rows (number) VALUES {', '.join(f'({number})' for number in numbers)}")

    def arrived(self) -> Iterable[int]:
        return [number for number, in self.execute("copy", f'SELECT number FROM "{self.topic}"')]

    def check(self) -> None:
        """The records keep their form: they have keys only if the source has begun with the edition."""
        super().check()
        records = [json.loads(line) for line in self.read(self.topic, "--json")]
        self.test.assertEqual({record["key"] is not None for record in records}, {bool(self.settings)})


class SqlTablesWithEdition(SqlTables):
    since = (0, 8)
    prefix = "edition"
    settings: Mapping[str, Any] = {"moldau.edition": 2027}


class Views(Pipeline):
    """The first records are deleted once the views have read them, so a view that lost its state would lack them."""

    since = (0, 8)
    QUERIES = (
        ("totals", "SELECT number % 3 AS shop, count(*) AS sales, sum(number) AS total, min(number) AS lowest, "
                   "count(DISTINCT number % 7) AS kinds FROM sales GROUP BY ALL"),
        ("smallest", "SELECT number FROM sales ORDER BY number LIMIT 3"),
        ("named", "SELECT s.number, n.name FROM sales s JOIN latest('shops') n ON s.number % 3 = n.id"),
        ("even", "SELECT number FROM sales WHERE number % 2 = 0"),
        ("overall", "SELECT sum(sales) AS sales FROM totals"))

    def create(self) -> None:
        self.create_topic("sales")
        self.create_topic("shops", "-c", "cleanup.policy=compact")
        self.send(self.next_numbers())

    def connect(self) -> None:
        for name, query in self.QUERIES:
            self.tool("sql", f"CREATE MATERIALIZED VIEW {name} AS {query}", "--worker", f"http://{self.test.worker.name}")
        self.tool("topic", "delete-records", "sales", f"0:{self.count}")

    def send(self, numbers: range) -> None:
        self.produce("sales", (json.dumps({"number": number}) for number in numbers))
        self.produce("shops", (f"{shop}|" + json.dumps({"id": shop, "name": f"shop {shop} at {numbers.stop}"})
                               for shop in range(3)), "-K", "|")

    def rows(self, view: str) -> list[list[Any]]:
        records = map(json.loads, self.read(view, "--committed", "--json"))
        values = {record["key"] or record["offset"]: record["value"] for record in records}.values()
        return sorted(list(json.loads(value).values()) for value in values if value is not None)

    def expected_rows(self) -> dict[str, list[list[Any]]]:
        numbers = range(self.count)
        return {"totals": [[shop, len(sales), sum(sales), shop, 7] for shop in range(3) for sales in [numbers[shop::3]]],
                "smallest": [[0], [1], [2]],
                "named": [[number, f"shop {number % 3} at {self.count}"] for number in numbers],
                "even": [[number] for number in numbers[::2]],
                "overall": [[self.count]]}

    def check(self) -> None:
        for view, rows in self.expected_rows().items():
            self.expect_flow(lambda view=view: self.rows(view), rows)

    def finish(self) -> None:
        """Without their folder, the views go on from their state topics."""
        shutil.rmtree(self.test.worker.properties["moldau.views.dir"])
        self.test.exercise_pipelines()
        self.test.end(self.test.worker)


KINDS = (Files, SqlTables, SqlTablesWithEdition, Views)
