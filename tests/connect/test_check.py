"""`moldau connect check`, which needs no worker, and a broker only to preview a sink."""

import json
import socket
import sqlite3
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from testbed import ROOT
from testbed.cases import WithBroker
from testbed.guide import fenced_blocks, run_shell
from testbed.tool import run


class Check(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def check(self, config, *options, code=0):
        file = self.folder / "connector.json"
        file.write_text(json.dumps({"name": "checked", "config": config}))
        done = run("connect", "check", file, *options)
        self.assertEqual(code, done.code, done.out + done.err)
        return done

    def csv_source(self, content):
        (self.folder / "orders.csv").write_bytes(content)
        return {"connector.class": "FileStreamSource", "file": str(self.folder / "orders.csv"), "format": "csv",
                "topic": "orders"}

    def test_a_sources_first_records_are_shown_after_their_transforms(self):
        config = self.csv_source(b"id;name\r\n1;Ada\r\n2;Bob\r\n3;Eve\r\n") | {
            "transforms": "cast,key", "colour": "blue",
            "transforms.cast.type": "org.apache.kafka.connect.transforms.Cast$Value", "transforms.cast.spec": "id:int32",
            "transforms.key.type": "org.apache.kafka.connect.transforms.ValueToKey", "transforms.key.fields": "id"}
        done = self.check(config, "-n", "2")
        self.assertEqual([{"topic": "orders", "key": {"id": 1}, "value": {"id": 1, "name": "Ada"}},
                          {"topic": "orders", "key": {"id": 2}, "value": {"id": 2, "name": "Bob"}}],
                         [json.loads(line) for line in done.lines])
        self.assertRegex(done.err, "warning: .*colour")
        stored = json.loads(done.err.split("  value: ")[1].splitlines()[0])
        self.assertEqual((stored["schema"]["type"], stored["payload"]), ("struct", {"id": 1, "name": "Ada"}))

    def test_a_sink_without_a_broker_is_only_validated(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            done = self.check({"connector.class": "FileStreamSink", "topics": "orders"},
                              "-b", f"127.0.0.1:{closed.getsockname()[1]}")
        self.assertIn("No records are shown", done.err)

    def test_the_guides_transform_filters_decimals(self):
        (code,), (build,), (lines,) = (fenced_blocks("connect/transforms.md", one) for one in ("cpp", "sh", "properties"))
        (self.folder / "minimum.cpp").write_text(code)
        run_shell(build, self.folder, {"CPATH": str(ROOT / "include")})
        with closing(sqlite3.connect(self.folder / "shop.db")) as database:
            database.executescript("create table t (id integer, amount decimal(9,2));"
                                   "insert into t values (1, 9.99), (2, 10.5)")
        config = {"connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "bulk", "topic.prefix": "a",
                  "connection.url": f"jdbc:sqlite:{self.folder}/shop.db"} | dict(one.split("=") for one in lines.split())
        done = self.check(config, "-n", 1, "--override", f"plugin.path={self.folder}/plugins")
        self.assertEqual(done.json["value"]["id"], 2)

    def test_all_mistakes_are_named(self):
        done = self.check({"connector.class": "FileStreamSource", "format": "xml"}, code=1)
        self.assertRegex(done.err, "topic: Missing required")
        self.assertRegex(done.err, "format: Invalid value xml")

    def test_a_failure_of_the_task_or_a_converter_fails_the_check(self):
        self.assertIn("set csv.skip.lines=1", self.check(self.csv_source(b"Title\nid,name\nA,Ada\n"), code=1).err)
        as_bytes = {"value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"}
        self.assertIn("The value converter refused the record from",
                      self.check(self.csv_source(b"id,name\n1,Ada\n") | as_bytes, code=1).err)

    def test_a_connector_may_use_only_the_workers_token_urls(self):
        key = "sasl.oauthbearer.token.endpoint.url"
        url = f"file://{self.folder}/token"
        config = self.csv_source(b"id,name\n") | {f"producer.override.{key}": url}
        self.assertIn("only a token URL that the worker names", self.check(config, "-n", "0", code=1).err)
        self.check(config, "-n", "0", "--override", f"producer.{key}={url}")

    def test_a_source_without_records_says_so(self):
        self.assertIn("no record within 1 s", self.check(self.csv_source(b"id,name\n"), "--wait", "1").err)

    def test_a_table_is_read_with_a_secret_from_the_workers_providers(self):
        with closing(sqlite3.connect(self.folder / "shop.db")) as database:
            database.executescript("create table items (id integer primary key, name text);"
                                   "insert into items values (7, 'tea')")
        (self.folder / "secrets").write_text(f"url=jdbc:sqlite:{self.folder}/shop.db\n")
        worker = self.folder / "worker.properties"
        worker.write_text("bootstrap.servers=127.0.0.1:9\nconfig.providers=file\n"
                          "config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n")
        done = self.check({"connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
                           "connection.url": f"${{file:{self.folder}/secrets:url}}", "incrementing.column.name": "id",
                           "topic.prefix": "shop-"}, "--worker-config", worker)
        self.assertEqual([{"topic": "shop-items", "key": {"id": 7}, "value": {"id": 7, "name": "tea"}}],
                         [json.loads(line) for line in done.lines])

    def test_a_sink_that_cannot_connect_fails_without_showing_its_password(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            port = closed.getsockname()[1]
            for name, url in (("io.confluent.connect.jdbc.JdbcSinkConnector", f"jdbc:postgresql://127.0.0.1:{port}/shop"),
                              ("io.confluent.connect.elasticsearch.ElasticsearchSinkConnector", f"http://127.0.0.1:{port}")):
                done = self.check({"connector.class": name, "topics": "orders", "connection.url": url,
                                   "connection.username": "ada", "connection.password": "hush-hush"}, code=1)
                self.assertIn(f"{port}", done.err)
                self.assertNotIn("hush-hush", done.err)


class SinkPreview(WithBroker):
    def check(self, config, code=0):
        file = self.folder / "sink.json"
        file.write_text(json.dumps({"name": "checked", "config": config}))
        if code != 0:
            self.ok("connect", "check", file)
        done = self.tool("connect", "check", file, "--strict")
        self.assertEqual(code, done.code, done.out + done.err)
        return done

    def test_the_sql_sink_shows_its_table_and_rows_and_writes_nothing(self):
        self.ok("produce", "orders", "-p", 0, stdin='{"id":1,"price":12,"note":null}\n{"id":2,"price":11.5,"note":"ä"}\n')
        sink = {"connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "orders,ordrs",
                "connection.url": f"jdbc:sqlite:{self.folder}/report.db"}
        self.assertIn("set auto.create=true", self.check(sink, code=1).err)
        done = self.check(sink | {"auto.create": "true"})
        self.assertEqual(done.lines, ['CREATE TABLE "orders" ("id" INTEGER NULL, "price" INTEGER NULL);',
                                      'insert into orders: {"id":1,"price":12}',
                                      'ALTER TABLE "orders" ADD "note" TEXT NULL;',
                                      'insert into orders: {"id":2,"price":11.5,"note":"ä"}'])
        self.assertIn("no topic 'ordrs'", done.err)
        self.assertIn("at offset 1", self.check(sink | {"auto.create": "true", "auto.evolve": "false"}, code=1).err)
        with closing(sqlite3.connect(self.folder / "report.db")) as database:
            self.assertEqual([], database.execute("SELECT name FROM sqlite_master").fetchall())
        self.assertNotIn("ordrs", self.ok("topic", "list").out)
        self.assertNotIn("checked", self.ok("group", "list").out)

    def test_another_sink_shows_its_records_and_sends_no_dead_letters(self):
        self.ok("produce", "mixed", "-p", 0, "-k", "tea", stdin='{damaged\n{"id":1}\n')
        sink = {"connector.class": "FileStreamSink", "topics.regex": "mix.*", "format": "json",
                "file": str(self.folder / "out.txt")}
        self.assertIn("isn't JSON", self.check(sink, code=1).err)
        done = self.check(sink | {"errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead"})
        self.assertEqual(done.json, {"topic": "mixed", "key": "tea", "value": {"id": 1}})
        self.assertIn("would skip 1", done.err)
        self.assertNotIn("dead", self.ok("topic", "list").out)
        self.assertFalse((self.folder / "out.txt").exists())
