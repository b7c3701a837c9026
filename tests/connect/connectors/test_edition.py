"""The defaults of edition 2027, and the warnings that connectors get without it."""

import hashlib
import json
import threading
import unittest
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pipelines import EDITION, PLAIN_JSON, UPSERTS, PipelineTest, transform
from testbed.guide import example
from testbed.guide import settings as guide_settings
from testbed.ports import free_port
from testbed.servers import databases
from testbed.tool import run
from testbed.worker import call


def document_event(operation, document):
    key = {"_id": document["_id"]}
    event = {"_id": {}, "ns": {}, "operationType": operation, "documentKey": key, "fullDocument": document}
    return f"{json.dumps(key)}\t{json.dumps(event)}\n"


class SearchCluster(ThreadingHTTPServer):
    """Collects documents and mappings. Its indexes always seem to be new."""

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            body = self.rfile.read(int(self.headers["Content-Length"] or 0))
            lines = [json.loads(line, parse_float=Decimal) for line in body.splitlines()]
            answer = {}
            if "_bulk" in self.path:
                sent = [(action["index"]["_id"], row) for action, row in zip(lines[::2], lines[1::2], strict=True)]
                self.server.documents.extend(sent)
                answer = {"errors": False, "items": [{"index": {"status": 201}}] * len(sent)}
            elif self.command == "PUT" and self.path.endswith("/_mapping"):
                self.server.mappings.append(lines[0]["properties"])
            self.send_response(200)
            self.end_headers()
            if self.command != "HEAD":
                self.wfile.write(json.dumps(answer).encode())

        do_HEAD = do_PUT = do_POST = do_GET

        def log_message(self, *_):
            pass

    def __init__(self):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.url, self.documents, self.mappings = f"http://127.0.0.1:{self.server_port}", [], []
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()


class EditionTest(PipelineTest):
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


class Rows(EditionTest):
    def test_the_guides_pair_copies_a_table(self):
        self.postgres.run("CREATE TABLE prices (id int PRIMARY KEY, price numeric(9,2), day date);"
                          "INSERT INTO prices VALUES (1, 2.50, '2024-02-29')", "shop")
        self.tool("topic", "create", "shop-prices")
        self.create("prices-source", example("editions.md", "prices-source.properties") | self.jdbc("shop"))
        self.create("prices-sink", example("editions.md", "prices-sink.properties") | self.jdbc("copies"))
        self.until("the row arrives", lambda: self.postgres_rows("prices"))
        self.assertEqual(self.postgres_rows("prices"), self.postgres_rows("prices", "shop"))
        self.assertEqual(self.postgres_types("prices"), self.postgres_types("prices", "shop"))

    def test_a_document_keeps_its_types_and_loses_a_removed_field(self):
        first = {"_id": 1, "email": "a@example.org", "seen": {"$date": 1709249415250}, "sum": {"$numberDecimal": "2.5"}}
        self.tool("produce", "people", "-K", "\t", stdin=document_event("insert", first))
        self.create("cleared", self.postgres_sink("people", "cleared") | UPSERTS | EDITION)
        self.create("kept", self.postgres_sink("people", "kept") | UPSERTS | {"value.converter.rows": "true"})
        self.until("the document arrives", lambda: self.postgres_rows("cleared"))
        self.assertEqual(self.postgres_types("cleared"),
                         {"_id": "int8", "email": "text", "seen": "timestamptz", "sum": "numeric"})
        self.postgres.run("ALTER TABLE cleared ADD origin text DEFAULT 'own'", "copies")
        self.tool("produce", "people", "-K", "\t",
                  stdin=document_event("update", {"_id": 1, "sum": {"$numberDecimal": "0.125"}}))
        expected = [{"_id": 1, "email": None, "seen": None, "sum": Decimal("0.125"), "origin": "own"}]
        self.until("the fields are null", lambda: self.postgres_rows("cleared") == expected)
        self.wait_for_status("kept", "lacks the field email", "clear.missing.fields=true")
        self.assertEqual(self.postgres_rows("kept")[0]["email"], "a@example.org")

    def test_a_time_that_is_computed_from_plain_json_is_a_time(self):
        self.produce("visits", '{"at":1709249415}')
        query = transform("Sql", query='SELECT to_timestamp("at") AS seen, to_timestamp("at")::DATE AS day FROM record')
        self.create("visits", self.postgres_sink("visits", "visits") | {"auto.create": "true"} | query | EDITION)
        self.until("the row arrives", lambda: self.postgres_rows("visits"))
        self.assertEqual(self.postgres_rows("visits"), [{"seen": "2024-02-29T23:30:15+00:00", "day": "2024-02-29"}])
        self.assertEqual(self.postgres_types("visits"), {"seen": "timestamptz", "day": "date"})

    def test_an_inserted_timestamp_in_plain_json_is_a_time(self):
        self.produce("clicks", '{"id":1}')
        sink = self.postgres_sink("clicks", "clicks") | {"auto.create": "true"}
        sink |= transform("InsertField$Value", timestamp_field="seen")
        self.create("clicks", sink | EDITION)
        self.create("counts", sink | {"table.name.format": "counts"})
        self.until("the rows arrive", lambda: self.postgres_rows("clicks") and self.postgres_rows("counts"))
        self.assertEqual(self.postgres_types("clicks")["seen"], "timestamptz")
        seen_ms = self.postgres.run("SELECT (extract(epoch FROM seen) * 1000)::bigint FROM clicks", "copies")
        self.assertEqual(int(seen_ms), self.postgres_rows("counts")[0]["seen"])

    def test_an_envelope_that_is_read_as_plain_json_is_reported(self):
        self.produce("wrapped", json.dumps({"schema": {"type": "struct", "optional": False, "fields": []}, "payload": {}}))
        sink = self.sqlite_sink("wrapped", "wrapped") | {"auto.create": "true"} | PLAIN_JSON | EDITION
        self.assertIn("value.converter.schemas.enable=true", self.check(sink).err)
        self.create("wrapped", sink)
        self.wait_for_status("wrapped", "schema and payload", "value.converter.schemas.enable=true")

    def test_a_deletion_is_no_sign_of_a_wrong_mask(self):
        event = {"op": "d", "before": {"id": 1}, "after": None, "source": {"connector": "postgresql"}}
        self.tool("produce", "leavers", "-K", "\t", stdin=f'{{"id":1}}\t{json.dumps(event)}\n')
        done = self.check(self.file_sink("leavers", "leavers") | transform("MaskField$Value", fields="phone") | EDITION)
        self.assertIn('"__deleted":true', done.out)
        self.assertNotIn("phone", done.err)

    def test_transforms_know_the_unit_of_a_polled_timestamp(self):
        self.postgres.run("CREATE TABLE stamps (id int PRIMARY KEY, at timestamp);"
                          "INSERT INTO stamps VALUES (1, '2024-02-29 23:30:15.25')", "shop")
        for change, expected in (
                (transform("TimestampConverter$Value", field="at", target_type="string", format="yyyy-MM-dd"),
                 "2024-02-29"),
                (transform("Cast$Value", spec="at:string"), "2024-02-29T23:30:15.250")):
            done = self.check(self.polling_source("stamps") | change | EDITION, "-n", 1)
            self.assertEqual(done.json, {"topic": "stamps", "key": {"id": 1}, "value": {"id": 1, "at": expected}})

    def test_plain_json_has_decimals_as_numbers_or_the_source_warns(self):
        self.postgres.run("CREATE TABLE sums (id int PRIMARY KEY, sum numeric(9,2)); INSERT INTO sums VALUES (1, 2.5)",
                          "shop")
        source = self.polling_source("sums") | PLAIN_JSON
        self.assertIn('value: {"id":1,"sum":2.50}', self.check(source | EDITION, "-n", 1).err)
        chosen = self.check(source | EDITION | {"value.converter.decimal.format": "BASE64"}, "-n", 1).err
        self.assertIn('"sum":"APo="', chosen)
        self.assertNotIn("moldau.typed.values", chosen)
        self.create("sums", source)
        self.wait_for_status("sums", "in base64", "moldau.typed.values=true")

    def test_a_running_sink_keeps_its_form_until_it_is_told_otherwise(self):
        fields = [{"field": "day", "type": "int32", "name": "org.apache.kafka.connect.data.Date", "version": 1}]
        line = json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": {"day": 1}})
        self.produce("days", line)
        old, new = self.file_sink("days", "old"), self.file_sink("days", "new") | EDITION
        self.create("old", old)
        self.create("new", new)
        self.until("both have written", lambda: self.file_rows("old") and self.file_rows("new"))
        self.worker.create("old", old | EDITION)
        self.worker.create("new", new | {"tasks.max": 2})
        self.wait_for_status("old", "began without the edition", "add moldau.rows=true and moldau.typed.values=true")
        self.produce("days", line)
        self.until("both have written again", lambda: min(len(self.file_rows("old")), len(self.file_rows("new"))) == 2)
        self.assertEqual(self.file_rows("old"), [{"day": 1}] * 2)
        self.assertEqual(self.file_rows("new"), [{"day": "1970-01-02"}] * 2)
        self.worker.create("old", old | EDITION | {"moldau.rows": "true", "moldau.typed.values": "true"})
        self.until("the note is gone", lambda: self.status("old").split() == ["RUNNING"] * 2)
        self.produce("days", line)
        self.until("the new form is written", lambda: self.file_rows("old")[-1] == {"day": "1970-01-02"})

    def test_an_unknown_edition_is_refused(self):
        self.assertIn("must be one of: 2027", self.check(self.file_sink("any", "any") | {"moldau.edition": "2026"}).err)

    def test_a_deletion_passes_the_transforms_that_need_a_value(self):
        self.postgres.run("CREATE TABLE gone (id int PRIMARY KEY, email text);"
                          "INSERT INTO gone VALUES (1, 'a@b'), (2, 'c@d')", "shop")
        topic = "gone.public.gone"
        self.tool("topic", "create", topic)
        self.create("gone", self.capturing_source("gone") | EDITION)
        changes = {"masked": transform("MaskField$Value", fields="email"), "rekeyed": transform("ValueToKey", fields="id"),
                   "hoisted": transform("HoistField$Value", field="whole"),
                   "moved": transform("HeaderFrom$Value", fields="email", headers="email", operation="move")}
        changes["unwrapped"] = changes["masked"] | {"transforms": "u,t",
                                                    "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}
        for name, change in changes.items():
            self.create(name, self.sqlite_sink(topic, name) | UPSERTS | change | EDITION)
        self.tool("topic", "create", "early.public.gone")
        self.create("early-source", self.capturing_source("early") | changes["unwrapped"] | EDITION
                    | {"table.include.list": "public.gone"})
        self.create("early", self.sqlite_sink("early.public.gone", "early") | UPSERTS | EDITION)
        names = [*changes, "early"]
        self.create("gone-file", self.file_sink(topic, "gone") | changes["unwrapped"] | EDITION)
        self.until("the rows arrive", lambda: all(len(self.sqlite_rows(name)) == 2 for name in names))
        self.postgres.run("DELETE FROM gone WHERE id = 2", "shop")
        for name in names:
            self.until(f"{name} loses the row", lambda name=name: [row["id"] for row in self.sqlite_rows(name)] == [1])
        self.until("the file has the deletion", lambda: self.file_rows("gone")[-1:] == [{"id": 2, "__deleted": True}])
        self.assertNotIn(None, self.file_rows("gone"))
        sink = self.sqlite_sink(topic, "unknown") | UPSERTS | EDITION
        self.assertIn("its key has no field email", self.check(sink | transform("ValueToKey", fields="email")).err)
        cast = {"transforms": "c,t", "transforms.c.type": "org.apache.kafka.connect.transforms.Cast$Value",
                "transforms.c.spec": "id:string"}
        self.assertIn("may change the field id", self.check(sink | changes["rekeyed"] | cast).err)

    def test_a_transform_in_a_file_sink_keeps_a_deletion(self):
        row = {"id": 2, "name": "b", "amt": 5}
        events = [{"op": op, "source": {"connector": "postgresql"}, "before": before, "after": after}
                  for op, before, after in (("c", None, row), ("d", row, None), ("c", None, row | {"amt": 0}))]
        self.tool("produce", "marked", "-K", "\t", stdin="".join(f'{{"id":2}}\t{json.dumps(one)}\n' for one in events))
        short, deletion = {"id": 2, "name": "b"}, {"id": 2, "__deleted": True}
        for change, expected in (
                (transform("Sql", query="SELECT * FROM record WHERE amt > 1"), [row, deletion]),
                (transform("Sql", query="SELECT id, name FROM record"), [short, deletion, short]),
                (transform("Sql", query="SELECT id + 1 AS n, nullif(name, ' where ') AS name FROM record where amt > 1"),
                 [{"n": 3, "name": "b"}, {"n": 3, "__deleted": True}]),
                (transform("Sql", query="SELECT id, name FROM record WHERE __deleted IS NULL"), [short, short]),
                (transform("ReplaceField$Value", include="id,name"), [short, deletion, short]),
                (transform("ExtractField$Value", field="name"), ["b", deletion, "b"])):
            with self.subTest(change):
                done = self.check(self.file_sink("marked", "marked") | change | EDITION)
                self.assertEqual([json.loads(line)["value"] for line in done.out.splitlines()], expected, done.err)

    def test_earlier_rows_get_a_computed_default_or_null(self):
        tables = {"resent": {}, "unsent": {"migration.handling.mode": "warn"}}
        for name, more in tables.items():
            self.postgres.run(f"CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)", "shop")
            self.tool("topic", "create", f"{name}.public.{name}")
            self.create(f"{name}-source", self.capturing_source(name) | EDITION | more)
            self.create(f"{name}-sink", self.postgres_sink(f"{name}.public.{name}", name) | UPSERTS | EDITION)
        for name in tables:
            self.until("the row arrives", lambda name=name: self.postgres_rows(name))
            self.postgres.run(f"ALTER TABLE {name} ADD made timestamptz NOT NULL DEFAULT now(), ADD k int DEFAULT 5;"
                              f"INSERT INTO {name} VALUES (2)", "shop")
        self.until("the second row arrives", lambda: len(self.postgres_rows("unsent")) == 2)
        self.assertIn({"id": 1, "made": None, "k": 5}, self.postgres_rows("unsent"))
        self.until("the copy is equal", lambda: sorted(self.postgres_rows("resent"), key=str)
                   == sorted(self.postgres_rows("resent", "shop"), key=str))

    def test_dates_in_arrays_and_nested_records_stay_dates(self):
        self.postgres.run("CREATE TABLE lists (id int PRIMARY KEY, d date[], s timestamp[], z timestamptz[], c time[],"
                          "n numeric[], i int[]); INSERT INTO lists VALUES (1, '{2024-02-29,NULL}', "
                          "'{2024-01-02 03:04:05.123456}', '{2024-01-02 03:04:05+02}', '{23:59:59.5}', '{1.5}', '{7}')",
                          "shop")
        topic = "lists.public.lists"
        self.tool("topic", "create", topic)
        self.create("lists-source", self.capturing_source("lists") | EDITION)
        sink = UPSERTS | EDITION
        self.create("lists", self.postgres_sink(topic, "lists") | sink)
        self.create("nested", self.postgres_sink(topic, "nested") | sink | transform("HoistField$Value", field="whole"))
        self.create("numbers", self.postgres_sink(topic, "numbers") | UPSERTS | {"value.converter.rows": "true"})
        self.until("the rows arrive", lambda: all(map(self.postgres_rows, ("lists", "nested", "numbers"))))
        self.assertEqual(self.postgres_rows("lists"), self.postgres_rows("lists", "shop"))
        self.assertEqual(self.postgres_types("lists"), self.postgres_types("lists", "shop"))
        whole = self.postgres_rows("nested")[0]["whole"]
        self.assertEqual((whole["d"], whole["s"]), (["2024-02-29", None], ["2024-01-02T03:04:05.123456"]))
        self.assertEqual(self.postgres_rows("numbers")[0]["d"], [19782, None])

    def test_only_a_source_without_the_edition_warns_of_a_null_with_a_default(self):
        self.postgres.run("CREATE TABLE states (id int PRIMARY KEY, state text DEFAULT 'new');"
                          "INSERT INTO states VALUES (1, NULL)", "shop")
        for more in ({}, EDITION):
            done = self.check(self.capturing_source("states") | more, "-n", 1)
            self.assertEqual((done.code, "holds NULL" in done.err), (0, not more), done.err)

    def test_the_key_never_overwrites_a_masked_field(self):
        self.tool("produce", "logins", "-K", "\t", stdin='{"email":"a@b"}\t{"email":"a@b","name":"Ada"}\n')
        sink = self.sqlite_sink("logins", "logins") | UPSERTS | EDITION
        hashed = transform("Sql", query="SELECT * REPLACE (sha256(email) AS email) FROM record")
        for change in (transform("MaskField$Value", fields="email", replacement="x"), hashed):
            self.assertIn("undoes a mask", self.check(sink | change).err)
        self.assertEqual(self.check(sink | transform("MaskField$Value", fields="name")).code, 0)
        self.create("logins", sink | hashed)
        self.wait_for_status("logins", "FAILED", "undoes a mask")
        self.assertEqual(self.sqlite_rows("logins"), [])
        self.create("hashed", self.sqlite_sink("logins", "hashed") | UPSERTS | EDITION | hashed
                    | {"pk.mode": "record_value", "pk.fields": "email", "delete.enabled": "false"})
        self.until("the hash arrives", lambda: [len(row["email"]) for row in self.sqlite_rows("hashed")] == [64])

    def test_debeziums_sink_is_refused_with_a_pointer_to_the_sql_sink(self):
        done = self.check({"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": "any"})
        self.assertIn("Use the SQL sink", done.err)

    def test_the_error_for_a_dropped_required_column_has_advice_that_works(self):
        self.postgres.run("CREATE TABLE narrow (id int, dropped int NOT NULL)", "copies")
        self.produce("narrow", '{"id":1}')
        sink = self.postgres_sink("narrow", "narrow") | EDITION
        self.create("narrow", sink)
        self.wait_for_status("narrow", "FAILED", "auto.drop.not.null=true")
        self.worker.create("narrow", sink | {"auto.drop.not.null": "true"})
        self.until("the row arrives", lambda: self.postgres_rows("narrow") == [{"id": 1, "dropped": None}])

    def test_a_sink_may_extract_the_row_itself(self):
        event = {"op": "c", "source": {"connector": "postgresql"}, "before": None, "after": {"id": 1}}
        deletion = event | {"op": "d", "before": {"id": 1}, "after": None}
        self.tool("produce", "events", "-K", "\t",
                  stdin="".join(f'{{"id":1}}\t{json.dumps(one)}\n' for one in (event, deletion)))
        done = self.check(self.file_sink("events", "events") | transform("ExtractField$Value", field="after") | EDITION)
        self.assertEqual([json.loads(line)["value"] for line in done.out.splitlines()],
                         [{"id": 1}, {"id": 1, "__deleted": True}], done.err)


class Copies(EditionTest):
    """A copy follows its table through migrations, or a status says that it doesn't."""

    worker_settings = EDITION

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.mariadb = databases.MariaDb()
        cls.addClassCleanup(cls.mariadb.remove)
        cls.mariadb.run("CREATE DATABASE shop; CREATE DATABASE copies;")

    def mariadb_sink(self, topic, table):
        return self.postgres_sink(topic, table) | {"connection.url": f"jdbc:mariadb://127.0.0.1:{self.mariadb.port}/copies"}

    def mariadb_rows(self, table, columns="*"):
        return self.mariadb.try_run(f"SELECT {columns} FROM {table} ORDER BY id", "copies").stdout.splitlines()

    def full_types(self, table, database):
        return self.postgres.run(f"SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = "
                                 f"'{table}'::regclass AND attnum > 0 ORDER BY 1", database).splitlines()

    def test_a_copy_follows_wider_integers(self):
        topic = self.capture("wide", "id int PRIMARY KEY, n int DEFAULT 3, d int", "(1, 1, 1)")
        self.create("wide", self.postgres_sink(topic, "wide") | UPSERTS)
        self.create("wide-mariadb", self.mariadb_sink(topic, "wide") | UPSERTS)
        self.until("the row arrives", lambda: self.ids("wide") and self.mariadb_rows("wide"))
        self.postgres.run("ALTER TABLE wide ALTER id TYPE bigint, ALTER n TYPE bigint, ALTER d TYPE numeric(12,2);"
                          "INSERT INTO wide VALUES (5000000000, -5000000000, 2.5)", "shop")
        self.until("MariaDB has the row",
                   lambda: self.mariadb_rows("wide") == ["1\t1\t1.00", "5000000000\t-5000000000\t2.50"])
        self.until("so has PostgreSQL", lambda: self.ids("wide") == [1, 5000000000])
        self.assertCountEqual(self.postgres_rows("wide"), self.postgres_rows("wide", "shop"))
        self.assertEqual(self.full_types("wide", "copies"), self.full_types("wide", "shop"))

    def test_a_numeric_without_a_scale_stays_one_exact_value(self):
        exact = Decimal("0.12345678901234567891")
        topic = self.capture("rates", "id int PRIMARY KEY, rate numeric, long numeric(18,2)",
                             f"(1, {exact}, 1234567890123456.78)")
        self.create("flat", self.postgres_sink(topic, "flat") | UPSERTS | transform("Flatten$Value"))
        self.create("hidden", self.postgres_sink(topic, "hidden") | UPSERTS
                    | transform("MaskField$Value", fields="rate", replacement="1.5"))
        self.create("best-fit", self.polling_source("rates") | {"numeric.mapping": "best_fit"})
        self.create("fitted", self.postgres_sink("rates", "fitted") | UPSERTS)
        for table, rate in (("flat", exact), ("hidden", Decimal("1.5")), ("fitted", exact)):
            self.until(f"{table} has the row", lambda table=table: self.postgres_rows(table))
            self.assertEqual(self.postgres_rows(table), [{"id": 1, "rate": rate, "long": Decimal("1234567890123456.78")}])

    def test_the_placeholder_of_an_unchanged_large_value_is_refused_or_reported(self):
        large = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 500) g)"
        topic = self.capture("docs", "id int PRIMARY KEY, n int, body text", f"(1, 1, {large})")
        unwrap = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.ExtractNewRecordState"}
        refusing = {"docs-file": self.file_sink(topic, "docs"),
                    "docs-unwrapped": self.file_sink(topic, "unwrapped") | unwrap | {"value.converter.rows": "false"},
                    "docs-log": self.postgres_sink(topic, "docs_log") | {"auto.create": "true"}}
        for name, settings in refusing.items():
            self.create(name, settings)
        self.create("docs-short", self.file_sink(topic, "short") | transform("ReplaceField$Value", exclude="body"))
        self.create("docs-events", self.file_sink(topic, "events") | {"value.converter.rows": "false"})
        self.create("docs-old", self.postgres_sink(topic, "docs_old")
                    | {"auto.create": "true", "moldau.edition": "none", "value.converter.rows": "true"})
        self.create("docs", self.postgres_sink(topic, "docs") | UPSERTS)
        self.until("the row arrives", lambda: self.file_rows("docs"))
        self.postgres.run("UPDATE docs SET n = 2", "shop")
        for name in refusing:
            self.wait_for_status(name, "FAILED", "the field body holds only the placeholder", "REPLICA IDENTITY FULL")
        self.wait_for_status("docs-old", "in place of the field body", "REPLICA IDENTITY FULL")
        self.until("the others have the update",
                   lambda: len(self.file_rows("short")) == len(self.file_rows("events")) == 2
                   and self.postgres_rows("docs") == self.postgres_rows("docs", "shop"))
        for name in ("docs", "docs-short", "docs-events"):
            self.assertNotIn("REPLICA", self.status(name))

        self.postgres.run("ALTER TABLE docs REPLICA IDENTITY FULL; UPDATE docs SET n = 3", "shop")
        self.create("docs-skipping", self.file_sink(topic, "skipping") | {"errors.tolerance": "all"})
        writing = self.file_sink(topic, "writing") | {"unavailable.value.placeholder": ""}
        self.create("docs-writing", writing)
        self.until("both remedies work",
                   lambda: len(self.file_rows("skipping")) == 2 and len(self.file_rows("writing")) == 3)
        self.assertEqual(self.file_rows("skipping")[-1:], self.postgres_rows("docs", "shop"))
        self.assertEqual(self.file_rows("writing")[1]["body"], "__debezium_unavailable_value")
        checked = self.check(writing)
        self.assertNotIn("ignored", checked.out + checked.err)

        self.create("docs-late", self.postgres_sink(topic, "docs_late") | UPSERTS
                    | transform("Sql", query="SELECT * FROM record WHERE n = 2"))
        self.wait_for_status("docs-late", "docs_late has no such row")
        search = {"connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
                  "topics": topic, "connection.url": f"http://127.0.0.1:{free_port()}"}
        # The refusal needs no server. The sink begins with the update, so that it doesn't wait to write the row before.
        self.create("docs-search", search | transform("Sql", query="SELECT * FROM record WHERE n = 2"))
        self.wait_for_status("docs-search", "FAILED", "the field body holds only the placeholder")

    def test_the_guides_router_copies_two_shards_into_one_table(self):
        for table, rows in (("1", "(1, 1.5), (2, 2)"), ("2", "(1, 2.5), (2, 3)"), ("old", "(9, 9)")):
            self.postgres.run(f"CREATE TABLE orders_{table} (id int PRIMARY KEY, sum numeric(9,2));"
                              f"INSERT INTO orders_{table} VALUES {rows}", "shop")
        topic = "shards.public.orders"
        self.tool("topic", "create", topic)
        registry = {f"{part}.converter.schema.registry.url": self.registry for part in ("key", "value")}
        router = guide_settings("cdc.md", "ByLogicalTableRouter")
        # The registry refuses a second table's Avro schema unless it has the first one's name.
        source = self.capturing_source("shards") | router | registry | {
            "table.include.list": "public.orders_.*", "key.converter": "AvroConverter", "value.converter": "AvroConverter",
            "column.propagate.source.type": ".*"}
        self.create("shards", source)
        self.create("orders", self.postgres_sink(topic, "orders") | UPSERTS | registry)
        self.until("the rows arrive", lambda: self.ids("orders") == [1, 1, 2, 2])
        self.postgres.run("UPDATE orders_2 SET sum = 4 WHERE id = 1; DELETE FROM orders_1 WHERE id = 2", "shop")
        self.until("one shard's row is gone", lambda: self.ids("orders") == [1, 1, 2])
        rows = [(row["__dbz__physicalTableIdentifier"], row["id"], row["sum"]) for row in self.postgres_rows("orders")]
        self.assertCountEqual(rows, [(f"{topic}_1", 1, Decimal("1.5")), (f"{topic}_2", 1, 4), (f"{topic}_2", 2, 3)])
        self.assertIn(f"{topic}_old", self.tool("topic", "list").split())
        self.assertIn("column.propagate.source.type is ignored", self.worker.log_text())

    def test_the_router_may_shorten_or_omit_the_keys_new_field(self):
        router = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.ByLogicalTableRouter",
                  "key.converter": "JsonConverter", "key.converter.schemas.enable": "false",
                  "transforms.t.topic.regex": ".*", "transforms.t.topic.replacement": "routed"}
        self.tool("topic", "create", "routed")
        self.capture("east", "id int PRIMARY KEY", "(1)", router | {
            "transforms.t.key.field.name": "shard", "transforms.t.key.field.regex": r".*\.(\w+)",
            "transforms.t.key.field.replacement": "$1"})
        self.capture("west", "id int PRIMARY KEY", "(2)", router | {"transforms.t.key.enforce.uniqueness": "false"})
        read = ("consume", "routed", "-e", "-f", "%k\\n")
        self.until("both rows are sent", lambda: len(self.tool(*read).split()) == 2)
        self.assertCountEqual(self.tool(*read).split(), ['{"id":1,"shard":"east"}', '{"id":2}'])

    def test_an_outbox_payload_in_plain_json_is_unchanged(self):
        payload = '{"note":null,"tags":[],"items":[{"n":1},{"n":2.5,"gift":true}]}'
        self.tool("topic", "create", "outbox.event.order")
        self.capture("outbox", "id int PRIMARY KEY, aggregatetype text, aggregateid text, payload json",
                     f"(1, 'order', '7', '{payload}')",
                     PLAIN_JSON | {"transforms": "t", "transforms.t.type": "io.debezium.transforms.outbox.EventRouter",
                                   "transforms.t.table.expand.json.payload": "true"})
        read = ("consume", "outbox.event.order", "-e", "-f", "%s")
        self.until("the message is sent", lambda: self.tool(*read))
        self.assertEqual(self.tool(*read), payload)

    def test_a_created_table_has_the_sources_types_and_values(self):
        topic = self.capture(
            "kinds", "id int PRIMARY KEY, u uuid, b jsonb, j json, n numeric(12,2), iv interval DEFAULT '1 day', "
            "ip inet, net cidr, r int4range, ivs interval[], us uuid[], ips inet[], x xml",
            """(1, gen_random_uuid(), '{"a": 1}', '{"b":  1, "a": 2}', 2.5, '1 year -2 mons 3 days -04:05:06.5',
            '10.0.0.1', '10.0.0.0/8', '[1,5)', '{"1 mon",NULL}', ARRAY[gen_random_uuid()], '{::1}', '<a/>'),
            (2, NULL, NULL, NULL, NULL, '0', NULL, NULL, NULL, NULL, NULL, NULL, NULL)""")
        registry = {"value.converter.schema.registry.url": self.registry}
        polling = self.polling_source("kinds")
        self.create("polling", polling)
        self.create("avro-source", polling | registry | {"topic.prefix": "avro_", "value.converter": "AvroConverter"})
        copies = {"captured": topic, "polled": "kinds", "through_avro": "avro_kinds"}
        for table, source in copies.items():
            self.create(table, self.postgres_sink(source, table) | UPSERTS | registry)
        self.create("to-mariadb", self.mariadb_sink(topic, "kinds") | UPSERTS)
        for table in copies:
            with self.subTest(table):
                self.until("the rows arrive", lambda table=table: self.ids(table) == [1, 2])
                self.assertEqual(self.postgres_rows(table), self.postgres_rows("kinds", "shop"))
                self.assertEqual(self.full_types(table, "copies"), self.full_types("kinds", "shop"))
        self.until("MariaDB has the rows", lambda: len(self.mariadb_rows("kinds")) == 2)
        self.assertEqual(self.mariadb_rows("kinds", "n, iv")[0], "2.50\tP0Y10M3DT-4H-5M-6.5S")

        self.postgres.run("ALTER TABLE kinds ALTER n TYPE numeric(16,4); UPDATE kinds SET n = 123456789012.3456", "shop")
        self.until("the column is wider", lambda: self.postgres_rows("captured") == self.postgres_rows("kinds", "shop"))
        self.assertEqual(self.full_types("captured", "copies"), self.full_types("kinds", "shop"))
        self.until("so is MariaDB's", lambda: self.mariadb_rows("kinds", "n") == ["123456789012.3456"] * 2)

        masks = transform("MaskField$Value", fields="u,ip", replacement="hidden")
        self.create("masked", self.postgres_sink(topic, "masked") | UPSERTS | masks)
        self.until("masked values are text", lambda: [row["ip"] for row in self.postgres_rows("masked")][:1] == ["hidden"])
        self.create("old-polling", polling | {"moldau.edition": "none", "topic.prefix": "old_"})
        self.wait_for_status("old-polling", "ip (inet)", "left out")

    def test_debeziums_numeric_interval_becomes_an_interval_or_gets_a_warning(self):
        topic = self.capture("spans", "id int PRIMARY KEY, iv interval", "(1, '16:30')",
                             {"interval.handling.mode": "numeric"})
        self.create("spans", self.postgres_sink(topic, "spans") | UPSERTS)
        self.create("spans-mariadb", self.mariadb_sink(topic, "spans") | UPSERTS)
        self.create("counted", self.postgres_sink(topic, "counted") | UPSERTS | {"moldau.typed.values": "false"})
        self.until("the rows arrive", lambda: self.postgres_rows("spans") and self.mariadb_rows("spans"))
        self.assertEqual(self.postgres_rows("spans"), [{"id": 1, "iv": "16:30:00"}])
        self.assertEqual(self.mariadb_rows("spans"), ["1\t16:30:00"])
        self.wait_for_status("counted", "an interval as a number of microseconds")

    def test_truncate_empties_a_copy(self):
        topic = self.capture("emptied", "id int PRIMARY KEY, v text", "(1, 'a'), (2, 'b')")
        route = transform("RegexRouter", regex=".*", replacement="routed") | {"table.name.format": "${topic}"}
        changes = {"emptied": {}, "routed": route, "computed": transform("Sql", query="SELECT id FROM record WHERE id > 0"),
                   "unwrapped": {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}}
        for table, change in changes.items():
            self.create(table, self.postgres_sink(topic, table) | UPSERTS | change)
        self.create("emptied-sqlite", self.sqlite_sink(topic, "emptied") | UPSERTS)
        self.create("emptied-mariadb", self.mariadb_sink(topic, "emptied") | UPSERTS)
        self.create("emptied-file", self.file_sink(topic, "emptied"))
        self.create("history", self.postgres_sink(topic, "history") | {"auto.create": "true"})
        self.until("the rows arrive", lambda: self.ids("emptied") == [1, 2])
        self.postgres.run("INSERT INTO emptied VALUES (3); TRUNCATE emptied; INSERT INTO emptied VALUES (4)", "shop")
        for table in changes:
            self.until(f"{table} has only the new row", lambda table=table: self.ids(table) == [4])
        self.until("so has SQLite", lambda: self.sqlite_rows("emptied") == [{"id": 4, "v": None}])
        self.until("so has MariaDB", lambda: self.mariadb_rows("emptied", "id") == ["4"])
        self.until("the file has the marker", lambda: self.file_rows("emptied")[3:4] == [{"__truncated": True}])
        self.wait_for_status("history", "was truncated", "truncate.enabled=true")
        self.until("the history has all rows", lambda: self.ids("history") == [1, 2, 3, 4])
        self.assertEqual(self.status("emptied").split() + self.status("emptied-source").split(), ["RUNNING"] * 4)

    def test_a_truncate_that_cannot_be_followed_deletes_nothing_and_is_reported(self):
        unwrap = {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}
        cases = {"spread": ({}, ("--partitions", 3), "spread", "several partitions"),
                 "compacted": ({}, ("--config", "cleanup.policy=compact"), "compacted-source", "is compacted"),
                 "rows": (unwrap, (), "rows-source", "a TRUNCATE has removed"),
                 "shared": ({}, (), "shared", "also has the rows of neighbour")}
        for table, (more, topic_options, _, _) in cases.items():
            topic = self.capture(table, "id int PRIMARY KEY", "(1)", more, topic_options)
            self.create(table, self.postgres_sink(topic, table) | UPSERTS)
            self.until("the row arrives", lambda table=table: self.ids(table) == [1])
        self.tool("produce", "neighbour", "-K", "\t", stdin='{"id":9}\t{"id":9}\n')
        self.create("neighbour", self.postgres_sink("neighbour", "shared") | UPSERTS)
        self.until("the other topic's row arrives", lambda: self.ids("shared") == [1, 9])
        for table, (_, _, connector, text) in cases.items():
            self.postgres.run(f"TRUNCATE {table}; INSERT INTO {table} VALUES (2)", "shop")
            self.wait_for_status(connector, text)
            self.until("the next row arrives", lambda table=table: self.ids(table)[:2] == [1, 2])
        self.assertNotIn("without a key", self.status("spread"))

    def test_a_renamed_column_is_whole_and_no_row_is_inserted_twice(self):
        topic = self.capture("renamed", "id int PRIMARY KEY, v text NOT NULL", "(1, 'a'), (2, 'b')")
        evolving = {"auto.create": "true", "auto.evolve": "true"}
        self.create("renamed", self.postgres_sink(topic, "renamed") | UPSERTS)
        self.create("renamed-sqlite", self.sqlite_sink(topic, "renamed") | UPSERTS)
        self.create("keyed", self.postgres_sink(topic, "keyed") | evolving | {"pk.mode": "record_key"})
        self.create("keyless", self.postgres_sink(topic, "keyless") | evolving)
        self.until("the rows arrive", lambda: self.ids("renamed") == [1, 2])
        self.postgres.run("ALTER TABLE renamed RENAME v TO w", "shop")
        expected = [{"id": 1, "v": None, "w": "a"}, {"id": 2, "v": None, "w": "b"}]
        for table in ("renamed", "keyed"):
            self.until(f"{table} has the column",
                       lambda table=table: sorted(self.postgres_rows(table), key=str) == expected)
        self.until("so has SQLite", lambda: self.sqlite_rows("renamed") == expected)
        self.wait_for_status("keyless", "would insert them twice")
        self.postgres.run("INSERT INTO renamed VALUES (3, 'c')", "shop")
        self.until("only the new row is added", lambda: self.ids("keyless") == [1, 2, 3])

    def test_a_migration_that_sends_no_rows_is_reported(self):
        self.capture("unkeyed", "id int", "(1)")
        self.capture("unsent", "id int PRIMARY KEY", "(1)", {"migration.handling.mode": "warn"})
        for table, text in (("unkeyed", "It has no key"), ("unsent", "migrated without records")):
            self.tool("consume", f"{table}.public.{table}", "-c", 1)
            self.postgres.run(f"ALTER TABLE {table} ADD k int DEFAULT 5", "shop")
            self.wait_for_status(f"{table}-source", f"Copies of public.{table} may differ", text)

    def test_mariadbs_copy_follows_a_rename_a_truncate_and_a_long_time(self):
        self.mariadb.run("CREATE TABLE shifts (id int PRIMARY KEY, v varchar(20) NOT NULL, span time);"
                         "INSERT INTO shifts VALUES (1, 'a', '01:00')", "shop")
        self.create("shifts-source", self.mariadb.connector("shop", "my") | {"table.include.list": "shop.shifts"})
        sink = self.postgres_sink("my.shop.shifts", "shifts") | UPSERTS
        self.create("shifts", sink)
        self.create("shifts-log", self.postgres_sink("my.shop.shifts", "shifts_log")
                    | {"auto.create": "true", "auto.evolve": "true", "fields.whitelist": "id"})
        self.until("the row arrives", lambda: self.ids("shifts") == [1])
        self.mariadb.run("ALTER TABLE shifts RENAME COLUMN v TO w", "shop")
        self.until("the column is whole", lambda: self.postgres_rows("shifts")[0].get("w") == "a")
        self.mariadb.run("TRUNCATE shifts; INSERT INTO shifts VALUES (2, 'b', '36:30')", "shop")
        self.wait_for_status("shifts", "FAILED", "The column span (time)", "type to interval")
        self.postgres.run("ALTER TABLE shifts ALTER span TYPE interval", "copies")
        self.tool("connect", "restart", "shifts", "--worker", f"http://127.0.0.1:{self.worker.port}")
        self.until("only the new row is left", lambda: self.postgres_rows("shifts")
                   == [{"id": 2, "v": None, "span": "36:30:00", "w": "b"}])
        self.until("the log has each row once", lambda: self.ids("shifts_log") == [1, 2])
        self.create("unrouted", self.mariadb_sink("my.shop.shifts", "absent.shifts") | UPSERTS)
        self.wait_for_status("unrouted", "table.name.format")

    def test_a_hashed_column_has_debeziums_hash(self):
        """The first version's hash is that of Debezium's own tests."""
        first = "8e68c68edbbac316dfe2f6ada6b0d2d3e2002b487a985d4b7c7c82dd83b0f4d7"
        table = ("CREATE TABLE hashed (id int PRIMARY KEY, a text, b varchar(20), c text, d text, e text);"
                 "INSERT INTO hashed VALUES (1, 'test', 'test', 'Žofie', NULL, '😀')")
        # Java serialises a character beyond 16 bits as two surrogates.
        serialised = b"CzQMA0cB5K\xac\xed\x00\x05\x74\x00\x06" + "\ud83d\ude00".encode("utf-8", "surrogatepass")
        row = {"a": first, "b": first[:20], "c": hashlib.md5("s.1Žofie".encode()).hexdigest(), "d": None,
               "e": hashlib.sha256(serialised).hexdigest()}
        for name, database in (("hp", self.postgres), ("hm", self.mariadb)):
            database.run(table, "shop")
            space = database.schema("shop")
            self.create(f"{name}-source", database.connector("shop", name) | {
                "table.include.list": f"{space}.hashed",
                "column.mask.hash.SHA-256.with.salt.CzQMA0cB5K": f"{space}.hashed.[abde]",
                "column.mask.hash.v2.MD5.with.salt.s.1": f"{space}.hashed.c"}
                | ({"publication.autocreate.mode": "filtered"} if name == "hp" else {}))
            self.create(name, self.file_sink(f"{name}.{space}.hashed", name))
            self.until("the snapshot arrives", lambda name=name: self.file_rows(name))
            database.run("INSERT INTO hashed SELECT 2, a, b, c, d, e FROM hashed", "shop")
            self.until("the change arrives", lambda name=name: len(self.file_rows(name)) == 2)
            self.assertEqual(self.file_rows(name), [{"id": 1} | row, {"id": 2} | row])

    def test_plain_json_fills_a_column_of_bytes_and_a_column_of_any_number(self):
        self.postgres.run("CREATE TABLE blobs (id int, b bytea)", "copies")
        self.produce("blobs", '{"id":1,"b":"AP8Q","f":1.5}', '{"id":2,"f":12345678901234567}', '{"id":3,"b":"a text"}')
        sink = self.postgres_sink("blobs", "blobs") | {"auto.evolve": "true"}
        self.assertIn("If that text is bytes in base64", self.check(sink).err)
        self.create("blobs", sink | {"errors.tolerance": "all"})
        self.wait_for_status("blobs", "has skipped 1 bad record")
        self.until("the rows arrive", lambda: self.postgres_rows("blobs")
                   == [{"id": 1, "b": "\\x00ff10", "f": Decimal("1.5")}, {"id": 2, "b": None, "f": 12345678901234567}])

    def test_flatten_keeps_a_map_as_one_field(self):
        text = {"type": "string"}
        inner = {"field": "a", "type": "struct", "fields": [{"field": "m", "type": "map", "keys": text, "values": text}]}
        self.produce("maps", json.dumps({"schema": {"type": "struct", "fields": [inner]},
                                         "payload": {"a": {"m": {"k": "v"}}}}))
        done = self.check(self.file_sink("maps", "maps") | transform("Flatten$Value") | EDITION)
        self.assertEqual(done.json["value"], {"a.m": {"k": "v"}})

    def test_polling_reports_the_rows_that_it_does_not_read(self):
        for table, time, text in (("undated", "NULL", '"at" IS NULL'),
                                  ("ahead", "now() AT TIME ZONE 'Europe/Prague'", "set db.timezone")):
            self.postgres.run(f"CREATE TABLE {table} (id int PRIMARY KEY, at timestamp);"
                              f"INSERT INTO {table} VALUES (1, '2024-01-01'), (2, {time})", "shop")
            self.tool("topic", "create", table)
            self.create(table, self.polling_source(table)
                        | {"mode": "timestamp+incrementing", "timestamp.column.name": "at"})
            self.wait_for_status(table, "RUNNING Note:", text)
            self.assertIn('"id":1', self.tool("consume", table, "-c", 1))


class Formats(EditionTest):
    """Types and migrations pass through the registry's formats, and reach a search index."""

    worker_settings = EDITION

    def test_the_advice_for_a_null_array_in_protobuf_keeps_other_nulls(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        protobuf = registry | {"value.converter": "ProtobufConverter"}
        topic = self.capture("tagged", "id int PRIMARY KEY, n int, note text, tags text[]",
                             "(1, 5, 'a', '{x}'), (2, NULL, NULL, NULL)", protobuf)
        self.create("tagged", self.postgres_sink(topic, "tagged") | UPSERTS | registry)
        self.wait_for_status("tagged-source", "FAILED", "value.converter.allow.null.as.empty=true")
        path = "/connectors/tagged-source/config"
        self.worker.ask("PUT", path, self.worker.ask("GET", path).json | {"value.converter.allow.null.as.empty": "true"})
        self.until("the rows arrive", lambda: self.ids("tagged") == [1, 2])
        self.assertCountEqual(self.postgres_rows("tagged"), [{"id": 1, "n": 5, "note": "a", "tags": ["x"]},
                                                             {"id": 2, "n": None, "note": None, "tags": []}])

    def test_protobufs_wrappers_arrive_as_their_values(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        protobuf = registry | {"value.converter": "ProtobufConverter"}
        topic = self.capture("wrapped", "id int PRIMARY KEY, n int, note text, day date, seen timestamp",
                             "(1, 5, 'a', '2024-02-29', '2024-02-29 01:02:03.000004'), (2, NULL, NULL, NULL, NULL)",
                             protobuf | {"value.converter.wrapper.for.nullables": "true"})
        for table, converter in (("detected", registry), ("named", protobuf)):
            self.create(table, self.postgres_sink(topic, table) | UPSERTS | converter)
            self.until("the rows arrive", lambda: self.ids(table) == [1, 2])  # noqa: B023
            self.assertCountEqual(self.postgres_rows(table), self.postgres_rows("wrapped", "shop"))
            self.assertEqual(self.postgres_types(table), self.postgres_types("wrapped", "shop"))

    def test_protobufs_fields_keep_their_numbers_when_columns_are_dropped(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        topic = self.capture("paid", "id int PRIMARY KEY, score real, fx numeric, cur text, last text",
                             "(1, 0.5, 1.25, 'EUR', 'z')", registry | {"value.converter": "ProtobufConverter"})
        self.create("paid", self.postgres_sink(topic, "paid") | UPSERTS | registry)
        self.until("the row arrives", lambda: self.ids("paid") == [1])
        for row, change in ((2, "DROP score, DROP fx, DROP last"), (3, "ADD n int")):
            self.postgres.run(f"ALTER TABLE paid {change}; INSERT INTO paid (id, cur) VALUES ({row}, 'USD')", "shop")
            self.until("the row arrives", lambda: row in self.ids("paid"))  # noqa: B023
        subject = f"/subjects/{topic}-value/versions"
        self.assertRegex(call(self.registry, "GET", f"{subject}/latest").json["schema"], r"cur = 4\b[^}]* n = 6\b")
        versions = call(self.registry, "GET", subject).json
        self.assertLess(self.worker.ask("POST", "/connectors/paid-source/tasks/0/restart").status, 300)
        self.postgres.run("INSERT INTO paid VALUES (4, 'CHF', 7)", "shop")
        self.until("the row arrives", lambda: 4 in self.ids("paid"))
        self.assertEqual(call(self.registry, "GET", subject).json, versions)
        self.assertCountEqual([(row["cur"], row["n"]) for row in self.postgres_rows("paid")],
                              [("EUR", None), ("USD", None), ("USD", None), ("CHF", 7)])

    def test_a_polled_table_may_gain_required_columns(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        self.postgres.run("CREATE TABLE film (id int PRIMARY KEY, n int); INSERT INTO film VALUES (1, 1)", "shop")
        copies = ("AvroConverter", "JsonSchemaConverter", "ProtobufConverter")
        for converter in copies:
            table = converter.lower()
            self.tool("topic", "create", f"{table}film")
            self.create(f"{table}-source", self.polling_source("film") | registry | {"value.converter": converter,
                                                                                     "topic.prefix": table})
            self.create(table, self.postgres_sink(f"{table}film", table) | UPSERTS | registry)
        self.until("the row arrives", lambda: all(self.ids(table) == [1] for table in copies))
        self.postgres.run("ALTER TABLE film ADD lang text NOT NULL DEFAULT 'en', ALTER n SET NOT NULL;"
                          "INSERT INTO film VALUES (2, 2, 'de')", "shop")
        for table in copies:
            self.until(f"{table} has the new row", lambda: {"id": 2, "n": 2, "lang": "de"} in self.postgres_rows(table))  # noqa: B023

    def test_the_advice_for_a_wider_decimal_in_avro_works(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        topic = self.capture("rates", "id int PRIMARY KEY, rate numeric(4,2)", "(1, 2.5)",
                             registry | {"value.converter": "AvroConverter"})
        self.create("rates", self.postgres_sink(topic, "rates") | UPSERTS | registry)
        self.until("the row arrives", lambda: self.ids("rates") == [1])
        self.postgres.run("ALTER TABLE rates ALTER rate TYPE numeric(8,3); INSERT INTO rates VALUES (2, 12345.678)", "shop")
        advice = f"schema compatibility {topic}-value --set NONE"
        self.wait_for_status("rates-source", "FAILED", f"moldau {advice}")
        self.tool(*advice.split(), "--schema-registry", self.registry)
        self.worker.ask("POST", "/connectors/rates-source/tasks/0/restart")
        self.until("the row arrives", lambda: self.ids("rates") == [1, 2])
        self.assertCountEqual(self.postgres_rows("rates"), self.postgres_rows("rates", "shop"))

    def test_the_status_reports_a_nan_that_becomes_null(self):
        self.capture("odd", "id int PRIMARY KEY, n numeric(5,2)", "(1, 'NaN')")
        self.wait_for_status("odd-source", "RUNNING", "public.odd.n holds NaN")

    def test_the_search_sink_gets_dates_times_and_decimals_from_both_sources(self):
        cluster = self.enterContext(SearchCluster())
        topic = self.capture(
            "found",
            "id int, part int, fx numeric, at time, day date, seen timestamptz, local timestamp, PRIMARY KEY (id, part)",
            "(1, 2, 1.14285714, '23:59:59.5', '1960-02-29', '2024-01-02 03:04:05.000006Z', '1969-12-31 23:59:59')")
        self.tool("topic", "create", "found")
        self.create("found-polling", self.polling_source("found"))
        for ignores in ("true", "false"):
            self.create(f"found-{ignores}", {
                "connector.class": "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
                "connection.url": cluster.url, "topics": f"{topic},found", "schema.ignore": ignores})
        self.until("the documents arrive", lambda: len(cluster.documents) == 4)
        for name, document in cluster.documents:
            self.assertEqual(name, '{"id":1,"part":2}')
            self.assertEqual(str(document.pop("fx")), "1.14285714")
            # The SQL source reads a timestamp without a zone in db.timezone.
            self.assertEqual(document.pop("local").removesuffix("Z"), "1969-12-31T23:59:59")
            self.assertEqual(document, {"id": 1, "part": 2, "at": "23:59:59.500", "day": "1960-02-29",
                                        "seen": "2024-01-02T03:04:05.000006Z"})
        self.assertEqual([[one[name]["type"] for name in ("fx", "at", "day", "seen")] for one in cluster.mappings],
                         [["double", "keyword", "date", "date"]] * 2)


class Operation(EditionTest):
    def test_an_outage_is_waited_out_also_at_the_start(self):
        self.postgres.run("CREATE TABLE late (id int PRIMARY KEY); INSERT INTO late VALUES (1)", "shop")
        self.tool("topic", "create", "late")
        sink = self.postgres_sink("late", "late") | UPSERTS | EDITION | {"retry.backoff.ms": 10}
        self.postgres.stop()
        try:
            self.assertIn("Could not connect", self.check(sink, "-n", 0).err)
            with self.assertRaisesRegex(AssertionError, "Could not connect"):
                self.worker.create("impatient", sink | {"max.retries": 1})
            self.create("late-source", self.polling_source("late") | EDITION)
            self.create("late-sink", sink)
            for name in ("late-source", "late-sink"):
                self.wait_for_status(name, "RUNNING Stalled:")
        finally:
            self.postgres.start()
        self.until("the row arrives", lambda: self.postgres_rows("late") == [{"id": 1}])

        self.postgres.stop()
        try:
            self.tool("produce", "late", "-K", "\t", stdin="%s\t%s\n" % (
                (json.dumps({"schema": {"type": "struct", "fields": [{"field": "id", "type": "int32"}]},
                             "payload": {"id": 2}}),) * 2))
            self.until("max.retries is exceeded", lambda: self.worker.log_text().count("[late-sink-0] will retry") > 11)
            self.wait_for_status("late-sink", "RUNNING Stalled:")
        finally:
            self.postgres.start()
        self.until("the next row arrives", lambda: len(self.postgres_rows("late")) == 2)
        for name in ("late-source", "late-sink"):
            self.until("the stall is over", lambda name=name: self.status(name).split() == ["RUNNING"] * 2)

    def test_other_targets_may_be_down_when_their_sinks_are_created(self):
        port = free_port()
        url = f"http://127.0.0.1:{port}"
        self.produce("waiting", '{"id":1}')
        for name, settings in {
                "http": {"connector.class": "HttpSink", "http.api.url": url},
                "search": {"connector.class": "ElasticsearchSink", "connection.url": url, "key.ignore": "true",
                           "retry.backoff.ms": 1},
                "clickhouse": {"connector.class": "ClickHouseSink", "hostname": "127.0.0.1", "port": port},
                "s3": {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "store.url": url, "flush.size": 1,
                       "s3.bucket.name": "lake", "format.class": "JsonFormat", "aws.access.key.id": "a",
                       "aws.secret.access.key": "b"}}.items():
            with self.subTest(name):
                self.create(name, settings | EDITION | {"topics": "waiting"})
                self.wait_for_status(name, "RUNNING Stalled:")

    def test_a_new_topic_that_matches_is_found_long_before_the_metadata_expire(self):
        sink = self.file_sink("", "matched") | {"topics.regex": "match-.*"} | EDITION
        self.create("matched", sink)
        self.wait_for_status("matched", "No topic matches")
        self.produce("match-1", '{"id":1}')
        self.until("the record arrives", lambda: self.file_rows("matched") == [{"id": 1}])

    def test_only_bad_records_are_skipped_and_each_is_reported(self):
        self.produce("mixed", '{"id":1}', '{"id":', '{"id":2,"name":"new"}')
        tolerant = {"auto.create": "true", "errors.tolerance": "all"} | EDITION
        self.create("mixed", self.sqlite_sink("mixed", "mixed") | tolerant)
        self.until("the good records arrive",
                   lambda: self.sqlite_rows("mixed") == [{"id": 1, "name": None}, {"id": 2, "name": "new"}])
        self.wait_for_status("mixed", "has skipped 1 bad record")
        self.assertRegex(self.worker.log_text(), "skipped a bad record: .* offset 1 of partition 0 of topic mixed")

        (self.folder / "id.avsc").write_text('{"type":"record","name":"Id","fields":[{"name":"id","type":"int"}]}')
        self.tool("produce", "avro", "--value-schema", self.folder / "id.avsc", "--schema-registry", self.registry,
                  stdin='{"id":1}\n')
        self.create("avro", self.sqlite_sink("avro", "avro") | tolerant)
        self.wait_for_status("avro", "FAILED", "schema.registry.url")


class Warnings(EditionTest):
    def test_the_s3_sinks_usual_storage_class_gets_no_warning(self):
        sink = {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "t", "s3.bucket.name": "lake",
                "store.url": f"http://127.0.0.1:{free_port()}", "aws.access.key.id": "a", "aws.secret.access.key": "b",
                "format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": 1, "s3.part.retries": 0}
        storage = {"storage.class": "io.confluent.connect.s3.storage.S3Storage"}
        usual = self.check(sink | EDITION | storage | {"typo": 1}, "-n", 0)
        self.assertIn("typo", usual.err)
        self.assertNotIn("storage.class", usual.err)
        self.assertIn("storage.class isn't supported", self.check(sink | {"storage.class": "my.Storage"}, "-n", 0).err)

    def test_a_mask_that_matches_nothing_warns_or_fails(self):
        self.postgres.run("CREATE TABLE users (id int PRIMARY KEY, email text); INSERT INTO users VALUES (1, 'a@b')",
                          "shop")
        capture, polling = self.capturing_source("users"), self.polling_source("users")
        for source, text in ((capture | {"column.exclude.list": "users.email"}, "as in public.users.email"),
                             (capture | {"column.mask.with.3.chars": "public.users.mail"}, "has no such column"),
                             (capture | transform("MaskField$Value", fields="email"), "put ExtractNewRecordState before"),
                             (polling | transform("ReplaceField$Value", exclude="mail"), "doesn't find the field mail")):
            with self.subTest(text):
                warned, failed = self.check(source, "-n", 1), self.check(source | EDITION | {"errors.tolerance": "all"})
                self.assertEqual((warned.code, failed.code, failed.out), (0, 1, ""))
                self.assertIn(text, warned.err)
                self.assertIn(text, failed.err)
        for source in (capture | {"column.exclude.list": r"public\.users\.email"},
                       polling | transform("MaskField$Value", fields="email")):
            done = self.check(source | EDITION, "-n", 1)
            self.assertEqual(done.code, 0, done.err)
            self.assertNotIn("a@b", done.out)
            self.assertNotRegex(done.err, "matches no|find the field|not found")
        later = self.check(capture | {"column.exclude.list": "public.later.email"} | EDITION, "-n", 1)
        self.assertEqual(later.code, 0)
        self.assertIn("matches no column", later.err)

    def test_a_renamed_column_never_reaches_the_topic(self):
        self.postgres.run("CREATE TABLE staff (id int PRIMARY KEY, email text); INSERT INTO staff VALUES (1, 'a@b')",
                          "shop")
        self.tool("topic", "create", "staff.public.staff")
        self.create("staff", self.capturing_source("staff") | {"column.exclude.list": "public.staff.email"} | EDITION)
        self.tool("consume", "staff.public.staff", "-c", 1)
        self.postgres.run("ALTER TABLE staff RENAME email TO mail; INSERT INTO staff VALUES (2, 'c@d')", "shop")
        self.wait_for_status("staff", "FAILED", "If it was renamed")
        self.assertNotIn("@", self.tool("consume", "staff.public.staff", "-e"))

    def test_an_excluded_table_without_its_schema_is_reported(self):
        self.postgres.run("CREATE TABLE secrets (id int PRIMARY KEY)", "shop")
        source = self.jdbc("shop") | {"connector.class": "JdbcSource", "mode": "bulk", "table.exclude.list": "secrets"}
        done = self.check(source | EDITION)
        self.assertEqual(done.code, 1)
        self.assertIn("as in public.secrets", done.err)

    def test_keyless_upserts_from_several_partitions_get_a_warning(self):
        for partitions in (1, 2):
            topic = f"keyless{partitions}"
            self.tool("topic", "create", topic, "--partitions", partitions)
            self.produce(topic, '{"id":1}')
            sink = self.sqlite_sink(topic, topic) | {"auto.create": "true", "insert.mode": "upsert",
                                                     "pk.mode": "record_value", "pk.fields": "id"}
            self.assertEqual("records without a key" in self.check(sink).err, partitions > 1)
        self.create("keyless", sink)
        self.wait_for_status("keyless", "records without a key")

    def test_a_strict_check_fails_if_it_cannot_read_the_topic(self):
        sink = self.file_sink("missing", "missing")
        self.assertEqual((self.check(sink).code, self.check(sink, "--strict").code), (0, 1))

    def test_a_time_in_another_unit_gets_a_warning_whose_advice_works(self):
        self.produce("hours", '{"hour":1767225600000}')
        sink = self.postgres_sink("hours", "hours") | {"auto.create": "true", "timestamp.fields.list": "hour"}
        self.assertIn("becomes a time in 1970", self.check(sink).err)
        done = self.check(sink | {"timestamp.precision.mode": "milliseconds"})
        self.assertIn("2026-01-01", done.out)
        self.assertNotIn("becomes a time", done.err)

    def test_a_converted_time_in_another_unit_gets_a_warning_in_any_sink(self):
        self.produce("stamps", '{"at":1767225600}')
        change = transform("TimestampConverter$Value", field="at", target_type="Timestamp")
        sink = self.file_sink("stamps", "stamps") | change
        self.create("stamps", sink)
        self.wait_for_status("stamps", "becomes a time in 1970", "unix.precision")
        self.assertNotIn("becomes a time", self.check(sink | {"transforms.t.unix.precision": "seconds"}).err)

    def test_messages_name_the_missing_provider_and_not_debeziums_history(self):
        sink = self.postgres_sink("any", "any") | {"connection.url": "${file:/etc/shop.properties:url}"}
        self.assertIn("config.providers", self.check(sink, "-n", 0).err)
        source = self.capturing_source("any") | {"schema.history.internal.kafka.topic": "history"}
        self.assertNotIn("no such property", self.check(source, "-n", 0).err)

    def test_a_created_float_column_takes_a_double_with_17_digits(self):
        self.produce("floats", '{"x":1.5}', '{"x":-1.8125729002121273}', '{"x":0.10000000000000001}')
        self.create("floats", self.postgres_sink("floats", "floats") | {"auto.create": "true"})
        self.until("all arrive", lambda: [float(row["x"]) for row in self.postgres_rows("floats")]
                   == [1.5, -1.8125729002121273, 0.1])

    def test_no_transform_computes_on_an_unavailable_value(self):
        self.produce("large", '{"id":1,"body":"__debezium_unavailable_value"}')
        sink = self.file_sink("large", "large")
        for change in (transform("Sql", query="SELECT id, length(body) AS size FROM record"),
                       transform("ValueToKey", fields="body")):
            self.assertIn("REPLICA IDENTITY FULL", self.check(sink | change).err)
        passed = self.check(sink | transform("Sql", query="SELECT id + 1 AS id, body FROM record"))
        self.assertEqual(passed.json["value"], {"id": 2, "body": "__debezium_unavailable_value"})

    def test_the_sql_transform_routes_by_content(self):
        (self.folder / "log.json").write_text('{"level":"error","seen":"2026-01-01T00:00:00Z"}\n')
        query = "SELECT *, _topic || '-' || level AS _topic, seen::TIMESTAMPTZ AS _timestamp FROM record"
        self.tool("topic", "create", "log-error")
        self.create("routed", {"connector.class": "FileStreamSource", "file": self.folder / "log.json", "format": "json",
                               "topic": "log"} | PLAIN_JSON | transform("Sql", query=query))
        self.assertEqual(self.tool("consume", "log-error", "-c", 1, "-f", "%T %s"),
                         '1767225600000 {"level":"error","seen":"2026-01-01T00:00:00Z"}')


if __name__ == "__main__":
    unittest.main()
