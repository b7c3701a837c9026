"""Sinks get typed rows, also after transforms."""

import json
import unittest
from decimal import Decimal

from pipelines import PLAIN_JSON, PipelineTest, transform


def document_event(operation, document):
    key = {"_id": document["_id"]}
    event = {"_id": {}, "ns": {}, "operationType": operation, "documentKey": key, "fullDocument": document}
    return f"{json.dumps(key)}\t{json.dumps(event)}\n"


class Rows(PipelineTest):
    def test_a_document_keeps_its_types_and_loses_a_removed_field(self):
        first = {"_id": 1, "email": "a@example.org", "seen": {"$date": 1709249415250}, "sum": {"$numberDecimal": "2.5"}}
        self.tool("produce", "people", "-K", "\t", stdin=document_event("insert", first))
        self.create("cleared", self.postgres_sink("people", "cleared"))
        self.create("kept", self.postgres_sink("people", "kept") | {"clear.missing.fields": "false"})
        self.until("the document arrives", lambda: self.postgres_rows("cleared"))
        self.assertEqual(self.postgres_types("cleared"),
                         {"_id": "int8", "email": "text", "seen": "timestamptz", "sum": "numeric"})
        self.postgres.run("ALTER TABLE cleared ADD origin text; UPDATE cleared SET origin = 'own'", "copies")
        self.tool("produce", "people", "-K", "\t",
                  stdin=document_event("update", {"_id": 1, "sum": {"$numberDecimal": "0.125"}}))
        expected = [{"_id": 1, "email": None, "seen": None, "sum": Decimal("0.125"), "origin": "own"}]
        self.until("the fields are null", lambda: self.postgres_rows("cleared") == expected)
        self.until("the other has the update", lambda: [row["sum"] for row in self.postgres_rows("kept")] == [0.125])
        self.assertEqual(self.postgres_rows("kept")[0]["email"], "a@example.org")

    def test_a_time_that_is_computed_from_plain_json_is_a_time(self):
        self.produce("visits", '{"at":1709249415}')
        query = transform("Sql", query='SELECT to_timestamp("at") AS seen, to_timestamp("at")::DATE AS day FROM record')
        self.create("visits", self.postgres_sink("visits", "visits") | {"auto.create": "true"} | query)
        self.until("the row arrives", lambda: self.postgres_rows("visits"))
        self.assertEqual(self.postgres_rows("visits"), [{"seen": "2024-02-29T23:30:15+00:00", "day": "2024-02-29"}])
        self.assertEqual(self.postgres_types("visits"), {"seen": "timestamptz", "day": "date"})

    def test_an_inserted_timestamp_in_plain_json_is_a_time(self):
        self.produce("clicks", '{"id":1}')
        sink = self.postgres_sink("clicks", "clicks") | {"auto.create": "true"}
        sink |= transform("InsertField$Value", timestamp_field="seen")
        self.create("clicks", sink)
        self.create("counts", sink | {"table.name.format": "counts", "moldau.rows": "false",
                                      "moldau.typed.values": "false"})
        self.until("the rows arrive", lambda: self.postgres_rows("clicks") and self.postgres_rows("counts"))
        self.assertEqual(self.postgres_types("clicks")["seen"], "timestamptz")
        seen_ms = self.postgres.run("SELECT (extract(epoch FROM seen) * 1000)::bigint FROM clicks", "copies")
        self.assertEqual(int(seen_ms), self.postgres_rows("counts")[0]["seen"])

    def test_an_envelope_that_is_read_as_plain_json_is_reported(self):
        self.produce("wrapped", json.dumps({"schema": {"type": "struct", "optional": False, "fields": []}, "payload": {}}))
        sink = self.sqlite_sink("wrapped", "wrapped") | {"auto.create": "true"} | PLAIN_JSON
        self.assertIn("value.converter.schemas.enable=true", self.check(sink).err)
        self.create("wrapped", sink)
        self.wait_for_status("wrapped", "schema and payload", "value.converter.schemas.enable=true")

    def test_a_deletion_is_no_sign_of_a_wrong_mask(self):
        event = {"op": "d", "before": {"id": 1}, "after": None, "source": {"connector": "postgresql"}}
        self.tool("produce", "leavers", "-K", "\t", stdin=f'{{"id":1}}\t{json.dumps(event)}\n')
        done = self.check(self.file_sink("leavers", "leavers") | transform("MaskField$Value", fields="phone"))
        self.assertIn('"__deleted":true', done.out)
        self.assertNotIn("phone", done.err)

    def test_transforms_know_the_unit_of_a_polled_timestamp(self):
        self.postgres.run("CREATE TABLE stamps (id int PRIMARY KEY, at timestamp);"
                          "INSERT INTO stamps VALUES (1, '2024-02-29 23:30:15.25')", "shop")
        for change, expected in (
                (transform("TimestampConverter$Value", field="at", target_type="string", format="yyyy-MM-dd"),
                 "2024-02-29"),
                (transform("Cast$Value", spec="at:string"), "2024-02-29T23:30:15.250")):
            done = self.check(self.polling_source("stamps") | change, "-n", 1)
            self.assertEqual(done.json, {"topic": "stamps", "key": {"id": 1}, "value": {"id": 1, "at": expected}})

    def test_plain_json_has_decimals_as_numbers(self):
        self.postgres.run("CREATE TABLE sums (id int PRIMARY KEY, sum numeric(9,2)); INSERT INTO sums VALUES (1, 2.5)",
                          "shop")
        source = self.polling_source("sums") | PLAIN_JSON
        self.assertIn('value: {"id":1,"sum":2.50}', self.check(source, "-n", 1).err)
        chosen = self.check(source | {"value.converter.decimal.format": "BASE64"}, "-n", 1).err
        self.assertIn('"sum":"APo="', chosen)
        

    def test_a_sink_with_earlier_offsets_keeps_its_form_until_they_are_reset(self):
        fields = [{"field": "day", "type": "int32", "name": "org.apache.kafka.connect.data.Date", "version": 1}]
        line = json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": {"day": 1}})
        self.produce("days", line)
        self.tool("consume", "days", "-c", 1, "--group", "connect-old", "-o", "beginning")
        self.produce("days", line)
        old, new = self.file_sink("days", "old"), self.file_sink("days", "new")
        self.create("old", old)
        self.create("new", new)
        self.until("both have written", lambda: self.file_rows("old") and len(self.file_rows("new")) == 2)
        self.worker.create("old", old | {"tasks.max": 2})
        self.worker.create("new", new | {"tasks.max": 2})
        self.produce("days", line)
        self.until("both have written again", lambda: (len(self.file_rows("old")), len(self.file_rows("new"))) == (2, 3))
        self.assertEqual(self.file_rows("old"), [{"day": 1}] * 2)
        self.assertEqual(self.file_rows("new"), [{"day": "1970-01-02"}] * 3)
        self.worker.ask("PUT", "/connectors/old/stop")
        self.until("the offsets are reset", lambda: self.worker.ask("DELETE", "/connectors/old/offsets").status == 200)
        self.worker.ask("PUT", "/connectors/old/resume")
        self.until("the new form is written", lambda: self.file_rows("old")[-1] == {"day": "1970-01-02"})

    def test_an_edition_is_ignored_with_a_warning(self):
        done = self.check(self.file_sink("any", "any") | {"moldau.edition": "none"}, "-n", 0)
        self.assertEqual(done.code, 0, done.err)
        self.assertIn("moldau.edition is ignored", done.err)

    def test_a_deletion_passes_the_transforms_that_need_a_value(self):
        self.postgres.run("CREATE TABLE gone (id int PRIMARY KEY, email text);"
                          "INSERT INTO gone VALUES (1, 'a@b'), (2, 'c@d')", "shop")
        topic = "gone.public.gone"
        self.tool("topic", "create", topic)
        self.create("gone", self.capturing_source("gone"))
        # The sink can't know that a key which a transform has made identifies a row.
        modes = {"auto.create": "true", "insert.mode": "upsert", "delete.enabled": "true"}
        changes = {"masked": transform("MaskField$Value", fields="email"),
                   "rekeyed": transform("ValueToKey", fields="id") | modes,
                   "hoisted": transform("HoistField$Value", field="whole"),
                   "moved": transform("HeaderFrom$Value", fields="email", headers="email", operation="move")}
        changes["unwrapped"] = changes["masked"] | {"transforms": "u,t",
                                                    "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}
        for name, change in changes.items():
            self.create(name, self.sqlite_sink(topic, name) | change)
        self.tool("topic", "create", "early.public.gone")
        self.create("early-source", self.capturing_source("early") | changes["unwrapped"]
                    | {"table.include.list": "public.gone"})
        self.create("early", self.sqlite_sink("early.public.gone", "early"))
        names = [*changes, "early"]
        self.create("gone-file", self.file_sink(topic, "gone") | changes["unwrapped"])
        self.until("the rows arrive", lambda: all(len(self.sqlite_rows(name)) == 2 for name in names))
        self.postgres.run("DELETE FROM gone WHERE id = 2", "shop")
        for name in names:
            self.until(f"{name} loses the row", lambda name=name: [row["id"] for row in self.sqlite_rows(name)] == [1])
        self.until("the file has the deletion", lambda: self.file_rows("gone")[-1:] == [{"id": 2, "__deleted": True}])
        self.assertNotIn(None, self.file_rows("gone"))
        sink = self.sqlite_sink(topic, "unknown") | modes
        self.assertIn("its key has no field email", self.check(sink | transform("ValueToKey", fields="email")).err)
        cast = {"transforms": "c,t", "transforms.c.type": "org.apache.kafka.connect.transforms.Cast$Value",
                "transforms.c.spec": "id:string"}
        self.assertIn("may change the field id", self.check(sink | changes["rekeyed"] | cast).err)

    def test_a_file_has_each_deletion_of_an_unwrapping_source_once(self):
        rewritten = {"id": 2, "__deleted": "true"}
        records = (({"id": 1}, {"id": 1}), ({"id": 1}, None), ({"id": 2}, rewritten), ({"id": 2}, None))
        self.tool("produce", "flat", "--json", stdin="\n".join(
            json.dumps({"key": json.dumps(key), "value": row and json.dumps(row)}) for key, row in records))
        done = self.check(self.file_sink("flat", "flat"))
        self.assertEqual([json.loads(line)["value"] for line in done.out.splitlines()],
                         [{"id": 1}, {"id": 1, "__deleted": True}, rewritten], done.err)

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
                done = self.check(self.file_sink("marked", "marked") | change)
                self.assertEqual([json.loads(line)["value"] for line in done.out.splitlines()], expected, done.err)

    def test_earlier_rows_get_a_computed_default_or_null(self):
        tables = {"resent": {}, "unsent": {"migration.handling.mode": "warn"}}
        for name, more in tables.items():
            self.postgres.run(f"CREATE TABLE {name} (id int PRIMARY KEY); INSERT INTO {name} VALUES (1)", "shop")
            self.tool("topic", "create", f"{name}.public.{name}")
            self.create(f"{name}-source", self.capturing_source(name) | more)
            self.create(f"{name}-sink", self.postgres_sink(f"{name}.public.{name}", name))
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
        self.create("lists-source", self.capturing_source("lists"))
        self.create("lists", self.postgres_sink(topic, "lists"))
        self.create("nested", self.postgres_sink(topic, "nested") | transform("HoistField$Value", field="whole"))
        self.until("the rows arrive", lambda: all(map(self.postgres_rows, ("lists", "nested"))))
        self.assertEqual(self.postgres_rows("lists"), self.postgres_rows("lists", "shop"))
        self.assertEqual(self.postgres_types("lists"), self.postgres_types("lists", "shop"))
        whole = self.postgres_rows("nested")[0]["whole"]
        self.assertEqual((whole["d"], whole["s"]), (["2024-02-29", None], ["2024-01-02T03:04:05.123456"]))

    def test_a_null_stays_null_although_its_column_has_a_default(self):
        self.postgres.run("CREATE TABLE states (id int PRIMARY KEY, state text DEFAULT 'new');"
                          "INSERT INTO states VALUES (1, NULL)", "shop")
        done = self.check(self.capturing_source("states") | PLAIN_JSON, "-n", 1)
        self.assertIn('"state":null', done.err)

    def test_the_key_never_overwrites_a_masked_field(self):
        self.tool("produce", "logins", "-K", "\t", stdin='{"email":"a@b"}\t{"email":"a@b","name":"Ada"}\n')
        sink = self.sqlite_sink("logins", "logins") | {"auto.create": "true", "insert.mode": "upsert"}
        hashed = transform("Sql", query="SELECT * REPLACE (sha256(email) AS email) FROM record")
        for change in (transform("MaskField$Value", fields="email", replacement="x"), hashed):
            self.assertIn("undoes a mask", self.check(sink | change).err)
        self.assertEqual(self.check(sink | transform("MaskField$Value", fields="name")).code, 0)
        self.create("logins", sink | hashed)
        self.wait_for_status("logins", "FAILED", "undoes a mask")
        self.assertEqual(self.sqlite_rows("logins"), [])
        self.create("hashed", self.sqlite_sink("logins", "hashed") | hashed
                    | {"auto.create": "true", "pk.mode": "record_value", "pk.fields": "email"})
        self.until("the hash arrives", lambda: [len(row["email"]) for row in self.sqlite_rows("hashed")] == [64])

    def test_debeziums_sink_is_refused_with_a_pointer_to_the_sql_sink(self):
        done = self.check({"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "topics": "any"})
        self.assertIn("Use the SQL sink", done.err)

    def test_the_error_for_a_dropped_required_column_has_advice_that_works(self):
        self.postgres.run("CREATE TABLE narrow (id int, dropped int NOT NULL)", "copies")
        self.produce("narrow", '{"id":1}')
        sink = self.postgres_sink("narrow", "narrow")
        self.create("narrow", sink)
        self.wait_for_status("narrow", "FAILED", "auto.evolve=true")
        self.worker.create("narrow", sink | {"auto.create": "true", "auto.evolve": "true"})
        self.until("the row arrives", lambda: self.postgres_rows("narrow") == [{"id": 1, "dropped": None}])

    def test_a_sink_may_extract_the_row_itself(self):
        event = {"op": "c", "source": {"connector": "postgresql"}, "before": None, "after": {"id": 1}}
        deletion = event | {"op": "d", "before": {"id": 1}, "after": None}
        self.tool("produce", "events", "-K", "\t",
                  stdin="".join(f'{{"id":1}}\t{json.dumps(one)}\n' for one in (event, deletion)))
        done = self.check(self.file_sink("events", "events") | transform("ExtractField$Value", field="after"))
        self.assertEqual([json.loads(line)["value"] for line in done.out.splitlines()],
                         [{"id": 1}, {"id": 1, "__deleted": True}], done.err)


if __name__ == "__main__":
    unittest.main()
