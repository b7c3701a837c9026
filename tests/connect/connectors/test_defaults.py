"""With default settings, a copy equals its table, and the application doesn't notice the connectors."""

import hashlib
import json
import os
import sqlite3
import subprocess
import unittest
from contextlib import closing, contextmanager

from pipelines import PLAIN_JSON, PipelineTest
from testbed.servers import databases


@contextmanager
def open_transaction(server, statement):
    """Runs the statement, and commits it at the end of the block."""
    options = ["--unbuffered"] if isinstance(server, databases.MariaDb) else []
    passwords = dict.fromkeys(("PGPASSWORD", "MYSQL_PWD"), databases.PASSWORD)
    with subprocess.Popen([*server.client_command("shop"), *options], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True, env=os.environ | passwords) as client:
        print(f"BEGIN; {statement}; SELECT 'open';", file=client.stdin, flush=True)
        assert client.stdout.readline() == "open\n"
        yield
        client.communicate("COMMIT;\n")


class Defaults(PipelineTest):
    broker_settings = {"log.retention.ms": 604_800_000}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_mariadb()

    def wait_for_ids(self, topic, ids):
        def read():
            return [json.loads(line)["id"] for line in self.tool("consume", topic, "-e", "-f", "%s\\n").splitlines()]

        self.until(f"{topic} has the rows {ids}", lambda: read() == ids)

    def test_polling_waits_for_a_slow_transaction(self):
        modes = {"incrementing": {"incrementing.column.name": "id"}, "timestamp": {"timestamp.column.name": "changed"}}
        modes["timestamp+incrementing"] = modes["incrementing"] | modes["timestamp"]
        servers = {"postgresql": (self.postgres, "serial", "timestamptz"),
                   "mariadb": (self.mariadb, "int AUTO_INCREMENT", "timestamp(6)")}
        insert = "INSERT INTO slow (changed) VALUES (DEFAULT)"
        for driver, (server, counter, time) in servers.items():
            server.run(f"CREATE TABLE slow (id {counter} PRIMARY KEY, changed {time} NOT NULL DEFAULT "
                       f"CURRENT_TIMESTAMP(6)); {insert}", "shop")
            source = self.jdbc("shop") | PLAIN_JSON | {
                "connector.class": "JdbcSource", "connection.url": f"jdbc:{driver}://127.0.0.1:{server.port}/shop",
                "table.whitelist": "slow", "poll.interval.ms": 200}
            sources = {f"{driver}{number}": {"mode": mode} | modes[mode] for number, mode in enumerate(modes)}
            patient, hasty = list(sources), f"{driver}_hasty"
            sources[hasty] = sources[patient[-1]] | {"wait.for.transactions": "false"}
            for name, more in sources.items():
                self.tool("topic", "create", f"{name}slow")
                self.create(name, source | more | {"topic.prefix": name})
            for name in sources:
                self.wait_for_ids(f"{name}slow", [1])
            with open_transaction(server, insert):
                server.run(insert, "shop")
                self.wait_for_ids(f"{hasty}slow", [1, 3])
            for name in patient:
                self.wait_for_ids(f"{name}slow", [1, 2, 3])

    def test_polling_sqlite_finds_a_row_with_the_id_of_a_deleted_one(self):
        def change(script):
            with closing(sqlite3.connect(self.folder / "reused-source.db", timeout=60)) as database:
                database.executescript(script)

        change("CREATE TABLE reused (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO reused (name) VALUES ('a'), ('b')")
        self.create("reused-source", self.polling_source("reused")
                    | {"connection.url": f"jdbc:sqlite:{self.folder}/reused-source.db"})
        self.create("reused", self.postgres_sink("reused", "reused"))
        self.until("the rows arrive", lambda: self.ids("reused") == [1, 2])
        change("DELETE FROM reused WHERE id = 2; INSERT INTO reused (name) VALUES ('c')")
        self.until("the new row arrives", lambda: {"id": 2, "name": "c"} in self.postgres_rows("reused"))

    def test_polling_fails_at_a_row_without_its_timestamp(self):
        self.postgres.run("CREATE TABLE undated (id int PRIMARY KEY, at timestamp); INSERT INTO undated VALUES (1)", "shop")
        self.create("undated", self.polling_source("undated")
                    | {"mode": "timestamp+incrementing", "timestamp.column.name": "at"})
        self.wait_for_status("undated", "FAILED", "can't be read")

    def test_a_captured_topic_keeps_its_rows_and_still_carries_a_truncate(self):
        self.postgres.run("CREATE TABLE kept (id int PRIMARY KEY); INSERT INTO kept VALUES (1), (2);"
                          "CREATE TABLE keyless (id int); ALTER TABLE keyless REPLICA IDENTITY FULL;"
                          "INSERT INTO keyless VALUES (1)", "shop")
        self.create("kept-source", self.capturing_source("kept") | {"table.include.list": "public.kept,public.keyless"})
        self.create("kept", self.postgres_sink("kept.public.kept", "kept"))
        self.until("the rows arrive", lambda: self.ids("kept") == [1, 2])
        self.postgres.run("TRUNCATE kept; INSERT INTO kept VALUES (3)", "shop")
        self.until("only the new row is left", lambda: self.ids("kept") == [3])
        self.assertIn("cleanup.policy=compact", self.tool("topic", "describe", "kept.public.kept"))
        self.assertIn("retention.ms=-1", self.tool("topic", "describe", "kept.public.keyless"))

    def test_a_topic_with_earlier_records_keeps_its_settings_and_gets_a_note(self):
        self.produce("aged.public.aged", "{}")
        self.postgres.run("CREATE TABLE aged (id int PRIMARY KEY); INSERT INTO aged VALUES (1)", "shop")
        self.create("aged", self.capturing_source("aged"))
        self.wait_for_status("aged", "may expire", "moldau topic alter aged.public.aged")

    def test_a_hashed_column_is_hashed_in_the_key_too(self):
        topic = self.capture("logins", "email text PRIMARY KEY, n int", "('a@b', 1), ('c@d', 2)",
                             {"column.mask.hash.v2.SHA-256.with.salt.s": "public.logins.email"})
        self.create("logins", self.postgres_sink(topic, "logins"))
        self.until("the rows arrive", lambda: len(self.postgres_rows("logins")) == 2)
        self.postgres.run("DELETE FROM logins WHERE n = 2", "shop")
        self.until("one is deleted", lambda: self.postgres_rows("logins")
                   == [{"email": hashlib.sha256(b"sa@b").hexdigest(), "n": 1}])
        self.assertNotIn("@", self.tool("consume", topic, "-e", "-f", "%k %s"))
        for hiding in ("column.mask.with.3.chars", "column.exclude.list"):
            done = self.check(self.capturing_source("logins") | {hiding: "public.logins.email"})
            self.assertEqual((done.code, done.out), (1, ""))
            self.assertIn("readable in the records' key", done.err)

    def test_capture_never_makes_an_update_fail(self):
        self.postgres.run("CREATE DATABASE notes")
        self.postgres.run("CREATE TABLE keyed (id int PRIMARY KEY); CREATE TABLE loose (id int);"
                          "INSERT INTO keyed VALUES (1); INSERT INTO loose VALUES (1)", "notes")
        source = self.postgres.connector("notes", "notes")
        self.create("notes", source)
        self.wait_for_status("notes", "FAILED", "public.loose", "REPLICA IDENTITY FULL")
        self.postgres.run("UPDATE loose SET id = 2", "notes")
        self.worker.create("notes", source | {"table.exclude.list": "public.loose", "status.update.interval.ms": 200})
        self.create("keyed", self.postgres_sink("notes.public.keyed", "keyed"))
        self.until("the row arrives", lambda: self.ids("keyed") == [1])
        self.postgres.run("UPDATE loose SET id = 3; CREATE TABLE later (id int); INSERT INTO later VALUES (1)", "notes")
        self.wait_for_status("notes", "RUNNING", "public.later")
        self.postgres.run("UPDATE later SET id = 2", "notes")

    def test_a_copy_follows_a_table_that_is_created_again(self):
        for name, server in (("again_p", self.postgres), ("again_m", self.mariadb)):
            create = f"CREATE TABLE {name} (id int PRIMARY KEY);"
            server.run(f"{create} INSERT INTO {name} VALUES (1), (2)", "shop")
            table = f"{server.schema('shop')}.{name}"
            self.create(f"{name}-source", server.connector("shop", name)
                        | {"table.include.list": table, "status.update.interval.ms": 200})
            self.create(name, self.postgres_sink(f"{name}.{table}", name))
            self.until("the rows arrive", lambda name=name: self.ids(name) == [1, 2])
            server.run(f"DROP TABLE {name}; {create} INSERT INTO {name} VALUES (2), (3)", "shop")
            self.until("the copy has the new rows", lambda name=name: self.ids(name) == [2, 3])

    def test_mysqls_cascades_are_refused_unless_they_are_accepted(self):
        self.mariadb.run("CREATE TABLE parent (id int PRIMARY KEY); CREATE TABLE child (id int PRIMARY KEY, parent int,"
                         "FOREIGN KEY (parent) REFERENCES parent (id) ON DELETE CASCADE)", "shop")
        source = self.mariadb.connector("shop", "child") | {"table.include.list": "shop.child"}
        self.create("child", source)
        self.wait_for_status("child", "FAILED", "shop.child", "cascade.handling.mode=warn")
        self.worker.create("child", source | {"cascade.handling.mode": "warn"})
        self.wait_for_status("child", "RUNNING Note:", "CASCADE")

    def test_a_zero_date_becomes_null(self):
        self.mariadb.run("SET sql_mode = ''; CREATE TABLE zeros (id int PRIMARY KEY, day date NOT NULL);"
                         "INSERT INTO zeros VALUES (1, '0000-00-00')", "shop")
        self.create("zeros-source", self.mariadb.connector("shop", "zeros") | {"table.include.list": "shop.zeros"})
        self.create("zeros", self.postgres_sink("zeros.shop.zeros", "zeros"))
        self.until("the row arrives", lambda: self.postgres_rows("zeros") == [{"id": 1, "day": None}])
        self.wait_for_status("zeros-source", "RUNNING", "shop.zeros.day")


if __name__ == "__main__":
    unittest.main()
