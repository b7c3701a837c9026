"""`moldau connect check`, which needs neither a worker nor a broker."""

import json
import socket
import sqlite3
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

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

    def test_all_mistakes_are_named(self):
        done = self.check({"connector.class": "FileStreamSource", "format": "xml"}, code=1)
        self.assertRegex(done.err, "topic: Missing required")
        self.assertRegex(done.err, "format: Invalid value xml")

    def test_a_failure_of_the_task_or_a_converter_fails_the_check(self):
        self.assertIn("set csv.skip.lines=1", self.check(self.csv_source(b"Title\nid,name\n1,Ada\n"), code=1).err)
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
        self.assertEqual([{"topic": "shop-items", "key": None, "value": {"id": 7, "name": "tea"}}],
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
