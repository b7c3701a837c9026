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

    def read_rows(self, table):
        return self.database.try_run(f"SELECT t FROM {table} t ORDER BY id", "shop").stdout.split()

    def check_rows(self, table, expected):
        self.until("the rows arrive", lambda: len(self.read_rows(table)) >= len(expected))
        self.assertEqual(self.read_rows(table), expected)

    def test_change_capture_keeps_nulls_and_explains_a_missing_table_and_slot_name(self):
        source = {"connector.class": "io.debezium.connector.postgresql.PostgresConnector", "topic.prefix": "shop",
                  "database.hostname": "127.0.0.1", "database.port": str(self.database.port), "database.user": "owner",
                  "database.password": "secret", "database.dbname": "shop", "table.include.list": "public.people",
                  "status.update.interval.ms": "200"}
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
        self.check_rows("copied", ["(1,)", "(2,basic)", "(3,)"])
        event = json.loads(self.tool(self.broker, "consume", "shop.public.people", "-c", "1").out)
        self.assertEqual(event["payload"]["after"], {"id": 1, "tier": None})

        self.create_sink("shop.public.people", "events", {"auto.create": "true", "value.converter.rows": "false"})
        self.until("the events arrive whole", lambda: self.database.try_run("SELECT op FROM events", "shop").stdout.strip())

        self.database.run("CREATE TABLE existing (LIKE people INCLUDING ALL); DELETE FROM people WHERE id = 1;"
                          "UPDATE people SET tier = 'gold' WHERE id = 3;", "shop")
        self.create_sink("shop.public.people", "existing")
        self.create_sink("shop.public.people", "created")
        for table in ("existing", "created"):
            self.until("the last change arrives", lambda table=table: "(3,gold)" in self.read_rows(table))
            self.check_rows(table, ["(2,basic)", "(3,gold)"])

        self.create("second", source | {"topic.prefix": "other"})
        self.wait_for_status("is in use. Give each connector its own slot.name")

    def test_avro_needs_only_the_registry_and_keeps_nulls(self):
        fields = [{"name": "id", "type": "int"}, {"name": "note", "type": ["string", "null"], "default": "none"}]
        (self.folder / "note.avsc").write_text(json.dumps({"type": "record", "name": "Note", "fields": fields}))
        self.tool(self.broker, "produce", "notes", "--value-schema", self.folder / "note.avsc",
                  "--schema-registry", self.registry, stdin='{"id":1,"note":null}\n')
        self.create_sink("notes", "notes", {"auto.create": "true", "value.converter.schema.registry.url": self.registry})
        self.check_rows("notes", ["(1,)"])

    def test_an_empty_cell_is_null_unless_its_column_holds_text_or_no_null(self):
        self.database.run("CREATE TABLE orders (id int, day date, count int, paid bool, code uuid, note text);"
                          "CREATE TABLE strict (LIKE orders); ALTER TABLE strict ALTER count SET NOT NULL;", "shop")
        file = self.folder / "orders.csv"
        file.write_text("id,day,count,paid,code,note\n1,,,,,\n")
        self.tool(self.broker, "topic", "create", "cells")
        self.create("cells", {"connector.class": "FileStreamSource", "format": "csv", "files": str(file), "topic": "cells"})
        self.create_sink("cells", "orders")
        self.check_rows("orders", ['(1,,,,,"")'])
        self.create_sink("cells", "strict")
        self.wait_for_status("an empty text, and it can't be null")

    def create_polling_source(self, name, more):
        url = f"jdbc:postgresql://127.0.0.1:{self.database.port}/shop?user=owner&password=secret"
        self.create(name, {"connector.class": "JdbcSource", "connection.url": url, "mode": "incrementing",
                           "incrementing.column.name": "id", "poll.interval.ms": "100", **more})

    def test_a_polled_numeric_without_a_scale_is_read_without_padding(self):
        self.database.run("CREATE TABLE parcels (id int PRIMARY KEY, kg numeric);"
                          "INSERT INTO parcels VALUES (1, 1.5), (2, -0.125), (3, 100), (4, 0);", "shop")
        self.tool(self.broker, "topic", "create", "parcels")
        self.create_polling_source("parcels", {"table.whitelist": "parcels"})
        self.create_sink("parcels", "weights", {"auto.create": "true"})
        self.check_rows("weights", ["(1,1.5)", "(2,-0.125)", "(3,100)", "(4,0)"])
        self.assertEqual(self.tool(self.broker, "consume", "parcels", "--rows", "-c", "1").lines, ['{"id":1,"kg":1.5}'])
        self.assertIn("101.375", self.tool(self.broker, "sql", "SELECT sum(kg) FROM parcels").out)
        self.create_sink("parcels", "doubled", {
            "auto.create": "true", "transforms": "q", "transforms.q.type": "moldau.connect.transforms.Sql",
            "transforms.q.query": "SELECT id, kg * 2 AS kg FROM record"})
        self.check_rows("(SELECT id, trim_scale(kg) FROM doubled)", ["(1,3)", "(2,-0.25)", "(3,200)", "(4,0)"])
        self.assertNotIn("has changed from", self.worker.log_tail())

    def test_polling_explains_a_missing_table_until_it_exists(self):
        self.create_polling_source("listed", {"table.include.list": "public.late", "table.poll.interval.ms": "200"})
        self.create_polling_source("queried", {"query": "SELECT * FROM late WHERE id > 0", "topic.prefix": "queried"})
        self.wait_for_status("Note: No table matches")
        self.wait_for_status('relation "late" does not exist')
        self.database.run("CREATE TABLE late (id int PRIMARY KEY)", "shop")
        self.wait_for_status("Note:", False)
        self.assertNotIn("FAILED", self.connect("status"))

    def test_the_advice_for_a_damaged_record_and_a_missing_schema_works(self):
        self.tool(self.broker, "produce", "damaged", stdin='{"id":\n{"id":2}\n')
        self.create_sink("damaged", "staging.kept", {"auto.create": "true"})
        self.wait_for_status("To skip such records")
        advice = re.search(r"To skip such records, set (\S+)\. ", self.connect("status")).groups()
        self.create_sink("damaged", "staging.kept", {"auto.create": "true", "retry.backoff.ms": "200",
                                                     **dict(line.split("=") for line in advice)})
        self.wait_for_status("Create the schema of the table staging.kept")
        self.database.run("CREATE SCHEMA staging", "shop")
        self.check_rows("staging.kept", ["(2)"])
