"""One broker with a registry, one PostgreSQL server and one worker for all tests of a class."""

import json
import os
import sqlite3
import tempfile
import unittest
from contextlib import closing
from decimal import Decimal
from pathlib import Path

from testbed.node import Node
from testbed.ports import free_port
from testbed.servers import databases
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import Worker

PLAIN_JSON = {"value.converter": "JsonConverter", "value.converter.schemas.enable": "false"}


def transform(kind, **settings):
    package = "moldau.connect.transforms." if kind == "Sql" else "org.apache.kafka.connect.transforms."
    return {"transforms": "t", "transforms.t.type": package + kind,
            **{f"transforms.t.{key.replace('_', '.')}": text for key, text in settings.items()}}


class PipelineTest(unittest.TestCase):
    worker_settings = {}
    broker_settings = {}

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="moldau-pipelines-")))
        cls.registry = f"http://127.0.0.1:{free_port()}"
        cls.broker = cls.enterClassContext(Node("moldau", cls.folder / "broker", {
            "num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "moldau.schema.registry.listener": cls.registry, **cls.broker_settings}))
        cls.postgres = databases.Postgres()
        cls.addClassCleanup(cls.postgres.remove)
        cls.postgres.run("CREATE DATABASE shop; CREATE DATABASE copies;")
        cls.worker = cls.enterClassContext(Worker("moldau", cls.folder / "worker", cls.broker.bootstrap, free_port(), "", {
            "plugin.path": os.environ["MOLDAU_CONNECTORS"], "key.converter": None, "value.converter": None,
            **cls.worker_settings}))

    @classmethod
    def start_mariadb(cls):
        cls.mariadb = databases.MariaDb()
        cls.addClassCleanup(cls.mariadb.remove)
        cls.mariadb.run("CREATE DATABASE shop; CREATE DATABASE copies;")

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        self.assertEqual(done.code, 0, done.err)
        return done.out

    def create(self, name, settings):
        self.addCleanup(self.worker.ask, "DELETE", f"/connectors/{name}")
        self.worker.create(name, settings)

    def status(self, name):
        """The states and traces of a connector and its tasks, as one text."""
        status = self.worker.ask("GET", f"/connectors/{name}/status").json
        parts = (status.get("connector", {}), *status.get("tasks", []))
        return "\n".join(f"{part.get('state')} {part.get('trace', '')}" for part in parts)

    def until(self, what, holds):
        wait_until(what, holds, details=self.worker.log_tail)

    def wait_for_status(self, name, *texts):
        self.until(f"the status of {name} has {texts}", lambda: all(text in self.status(name) for text in texts))

    def jdbc(self, database):
        return {"connection.url": f"jdbc:postgresql://127.0.0.1:{self.postgres.port}/{database}",
                "connection.user": "ada", "connection.password": databases.PASSWORD}

    def polling_source(self, table, column="id"):
        return self.jdbc("shop") | {"connector.class": "JdbcSource", "mode": "incrementing", "table.whitelist": table,
                                    "incrementing.column.name": column, "poll.interval.ms": 200}

    def capturing_source(self, table):
        return self.postgres.connector("shop", table) | {"table.include.list": f"public.{table}"}

    def postgres_sink(self, topic, table):
        return self.jdbc("copies") | {"connector.class": "JdbcSink", "topics": topic, "table.name.format": table}

    def mariadb_sink(self, topic, table):
        return self.postgres_sink(topic, table) | {"connection.url": f"jdbc:mariadb://127.0.0.1:{self.mariadb.port}/copies"}

    def sqlite_sink(self, topic, table):
        return {"connector.class": "JdbcSink", "connection.url": f"jdbc:sqlite:{self.folder}/{table}.db", "topics": topic,
                "table.name.format": table}

    def file_sink(self, topic, name):
        return {"connector.class": "FileStreamSink", "format": "json", "topics": topic, "file": self.folder / name}

    def postgres_rows(self, table, database="copies"):
        """Empty if there is no such table."""
        done = self.postgres.try_run(f"SET timezone = 'UTC'; SELECT row_to_json(t) FROM {table} t", database)
        return [json.loads(line, parse_float=Decimal) for line in done.stdout.splitlines()]

    def postgres_types(self, table, database="copies"):
        lines = self.postgres.run(
            f"SELECT column_name, udt_name FROM information_schema.columns WHERE table_name = '{table}'", database)
        return dict(line.split("\t") for line in lines.splitlines())

    def sqlite_rows(self, table):
        with closing(sqlite3.connect(self.folder / f"{table}.db", timeout=60)) as database:
            database.row_factory = sqlite3.Row
            if not database.execute("SELECT 1 FROM sqlite_master WHERE name = ?", (table,)).fetchone():
                return []
            return list(map(dict, database.execute(f"SELECT * FROM {table}")))

    def file_rows(self, name):
        """A last line without its end is still being written."""
        text = (self.folder / name).read_text("utf-8") if (self.folder / name).exists() else ""
        return [json.loads(line, parse_float=Decimal) for line in text.split("\n")[:-1]]

    def produce(self, topic, *lines):
        self.tool("produce", topic, stdin="".join(f"{line}\n" for line in lines))

    def capture(self, table, columns, rows, more=None, topic_options=()):
        self.postgres.run(f"CREATE TABLE {table} ({columns}); INSERT INTO {table} VALUES {rows}", "shop")
        topic = f"{table}.public.{table}"
        self.tool("topic", "create", topic, *topic_options)
        self.create(f"{table}-source", self.capturing_source(table) | {"status.update.interval.ms": 200} | (more or {}))
        return topic

    def ids(self, table):
        return sorted(row["id"] for row in self.postgres_rows(table))

    def check(self, settings, *options):
        file = self.folder / "checked.json"
        file.write_text(json.dumps({"name": "checked", "config": {key: str(text) for key, text in settings.items()}}))
        return run("connect", "check", file, *options, bootstrap=self.broker.bootstrap)
