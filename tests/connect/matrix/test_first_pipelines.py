"""Pipelines into PostgreSQL with every default, and the mistakes that new users make in them."""

import json
import re

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.servers.databases import Postgres
from testbed.tool import run
from testbed.worker import Worker


class FirstPipelines(FaultTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.database = Postgres()
        cls.addClassCleanup(cls.database.remove)
        cls.database.run("CREATE USER owner SUPERUSER PASSWORD 'secret'; CREATE DATABASE shop;")

    def setUp(self):
        super().setUp()
        self.registry = f"http://127.0.0.1:{free_port()}"
        self.broker = self.broker_on(self.folder / "broker",
                                     {"num.partitions": 1, "moldau.schema.registry.listener": self.registry})
        self.broker.start()
        self.worker = Worker("moldau", self.folder, self.broker.bootstrap, free_port(), "first")
        del self.worker.properties["key.converter"], self.worker.properties["value.converter"]
        self.addCleanup(self.worker.kill)
        self.worker.launch().wait_until_ready()

    def connect(self, *words, **options):
        done = run("connect", *words, "--worker", f"http://{self.worker.name}", **options)
        self.assertEqual(done.code, 0, done.err)
        return done.out

    def create(self, name, config):
        self.connect("create", "-", stdin=json.dumps({"name": name, "config": config}))

    def create_sink(self, topic, table, more=None):
        url = f"jdbc:postgresql://127.0.0.1:{self.database.port}/shop?user=owner&password=secret"
        self.create(table, {"connector.class": "JdbcSink", "connection.url": url, "topics": topic,
                            "table.name.format": table, **(more or {})})

    def wait_for_status(self, text, is_shown=True):
        self.until(f"'{text}' in the status is {is_shown}", lambda: (text in self.connect("status")) == is_shown)

    def check_rows(self, table, expected):
        def read():
            return self.database.try_run(f"SELECT t FROM {table} t ORDER BY id", "shop").stdout.split()

        self.until("the rows arrive", lambda: len(read()) >= len(expected))
        self.assertEqual(read(), expected)

    def test_change_capture_keeps_nulls_and_explains_a_missing_table_transform_and_slot_name(self):
        source = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": "shop",
                  "database.hostname": "127.0.0.1", "database.port": str(self.database.port), "database.user": "owner",
                  "database.password": "secret", "database.dbname": "shop", "table.include.list": "public.people"}
        self.tool(self.broker, "topic", "create", "shop.public.people")
        self.create("first", source)
        self.wait_for_status("Note: No table matches")
        self.until("the slot is read", lambda: self.database.try_run(
            "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming'", "shop").stdout.strip())
        self.database.run("CREATE TABLE people (id int PRIMARY KEY, tier text DEFAULT 'basic');"
                          "CREATE TABLE copied (LIKE people INCLUDING ALL);"
                          "INSERT INTO people VALUES (1, NULL), (2, DEFAULT), (3, NULL);", "shop")
        self.wait_for_status("No table matches", False)

        self.create_sink("shop.public.people", "copied")
        self.wait_for_status("The record is a change event")
        self.create_sink("shop.public.people", "copied", dict(re.findall(r"(transforms\S*)=(\S+)", self.connect("status"))))
        self.check_rows("copied", ["(1,)", "(2,basic)", "(3,)"])
        event = json.loads(self.tool(self.broker, "consume", "shop.public.people", "-c", "1").out)
        self.assertEqual(event["payload"]["source"]["snapshot"], "false")

        self.create("second", source | {"topic.prefix": "other"})
        self.wait_for_status("is in use. Give each connector its own slot.name")

    def test_avro_needs_only_the_registry_and_keeps_nulls(self):
        fields = [{"name": "id", "type": "int"}, {"name": "note", "type": ["string", "null"], "default": "none"}]
        (self.folder / "note.avsc").write_text(json.dumps({"type": "record", "name": "Note", "fields": fields}))
        self.tool(self.broker, "produce", "notes", "--value-schema", self.folder / "note.avsc",
                  "--schema-registry", self.registry, stdin='{"id":1,"note":null}\n')
        self.create_sink("notes", "notes", {"auto.create": "true", "value.converter.schema.registry.url": self.registry})
        self.check_rows("notes", ["(1,)"])

    def test_a_default_still_fills_an_omitted_field_between_captured_rows(self):
        fields = [{"field": "id", "type": "int32"}, {"field": "n", "type": "int32", "optional": True, "default": 7}]
        rows = [("t.Value", {"id": 1, "n": None}), ("Row", {"id": 2}), ("t.Value", {"id": 3, "n": None})]
        self.tool(self.broker, "produce", "mixed", stdin="".join(
            json.dumps({"schema": {"type": "struct", "name": name, "fields": fields}, "payload": row}) + "\n"
            for name, row in rows))
        self.create_sink("mixed", "mixed", {"auto.create": "true"})
        self.check_rows("mixed", ["(1,)", "(2,7)", "(3,)"])

    def test_the_advice_for_empty_cells_works(self):
        self.database.run("CREATE TABLE orders (id int, day date, count int)", "shop")
        (self.folder / "orders.csv").write_text("id,day,count\n1,,\n")
        source = {"connector.class": "FileStreamSource", "format": "csv", "files": str(self.folder / "orders.csv")}
        self.tool(self.broker, "topic", "create", "old", "new")
        self.create("old", source | {"topic": "old"})
        self.create_sink("old", "orders")
        self.wait_for_status("add csv.null=empty to its source")
        self.create("new", source | {"topic": "new", "csv.null": "empty"})
        self.create_sink("new", "orders")
        self.check_rows("orders", ["(1,,)"])
