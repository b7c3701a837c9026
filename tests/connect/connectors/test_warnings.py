"""The warnings about copies that are being spoilt."""

import unittest

from pipelines import PLAIN_JSON, PipelineTest, transform
from testbed.ports import free_port


class Warnings(PipelineTest):
    def test_the_s3_sinks_usual_storage_class_gets_no_warning(self):
        sink = {"connector.class": "io.confluent.connect.s3.S3SinkConnector", "topics": "t", "s3.bucket.name": "lake",
                "store.url": f"http://127.0.0.1:{free_port()}", "aws.access.key.id": "a", "aws.secret.access.key": "b",
                "format.class": "io.confluent.connect.s3.format.json.JsonFormat", "flush.size": 1, "s3.part.retries": 0}
        storage = {"storage.class": "io.confluent.connect.s3.storage.S3Storage"}
        usual = self.check(sink | storage | {"typo": 1}, "-n", 0)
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
                warned = self.check(source | {"moldau.strict.masks": "false"}, "-n", 1)
                failed = self.check(source | {"errors.tolerance": "all"})
                self.assertEqual((warned.code, failed.code, failed.out), (0, 1, ""))
                self.assertIn(text, warned.err)
                self.assertIn(text, failed.err)
        for source in (capture | {"column.exclude.list": r"public\.users\.email"},
                       polling | transform("MaskField$Value", fields="email")):
            done = self.check(source, "-n", 1)
            self.assertEqual(done.code, 0, done.err)
            self.assertNotIn("a@b", done.out)
            self.assertNotRegex(done.err, "matches no|find the field|not found")
        later = self.check(capture | {"column.exclude.list": "public.later.email"}, "-n", 1)
        self.assertEqual(later.code, 0)
        self.assertIn("matches no column", later.err)

    def test_a_rename_or_conversion_that_matches_nothing_warns(self):
        self.postgres.run("CREATE TABLE guests (id int PRIMARY KEY, email text); INSERT INTO guests VALUES (1, 'a@b')",
                          "shop")
        polling = self.polling_source("guests")
        for source, text in (
                (self.capturing_source("guests") | transform("ReplaceField$Value", renames="email:mail"), "as after.email"),
                (polling | transform("Cast$Value", spec="id:string, di:string"), "not found the field di."),
                (polling | transform("TimestampConverter$Value", field="bron", target_type="unix"), "the field bron.")):
            with self.subTest(text):
                done = self.check(source, "-n", 1)
                self.assertEqual((done.code, done.err.count("not found")), (0, 1), done.err)
                self.assertIn(text, done.err)

        self.tool("topic", "create", "mixed")
        self.produce("mixed", '{"id":1}')
        sink = self.file_sink("mixed", "mixed") | transform("ReplaceField$Value", renames="email:mail")
        self.assertIn("not found the field email", self.check(sink).err)
        self.create("mixed", sink)
        self.wait_for_status("mixed", "RUNNING", "not found the field email")
        self.produce("mixed", '{"id":2,"email":"a@b"}', '{"id":3}')
        self.until("the rows arrive", lambda: len(self.file_rows("mixed")) == 3)
        self.until("the note is withdrawn", lambda: "not found" not in self.status("mixed"))
        self.assertNotIn("not found", self.check(sink | {"consumer.override.group.id": "unused"}).err)

    def test_an_update_that_leaves_a_filter_deletes_its_row_or_gets_a_note(self):
        topic = self.capture("bills", "id int PRIMARY KEY, amount int", "(1, 200), (2, 300), (3, 5)")
        large = transform("Sql", query="SELECT * FROM record WHERE amount > 100")
        self.create("large", self.postgres_sink(topic, "large") | large)
        self.create("stale", self.postgres_sink(topic, "stale") | large | {"delete.enabled": "false"})
        self.until("the rows arrive", lambda: self.ids("large") == [1, 2])
        self.postgres.run("UPDATE bills SET amount = 2 WHERE id < 3; UPDATE bills SET amount = 400 WHERE id > 1", "shop")
        self.until("the copy follows", lambda: self.ids("large") == [2, 3])
        self.assertNotIn("Note", self.status("large"))
        self.wait_for_status("stale", "RUNNING", "has dropped an update")

    def test_a_text_in_a_column_of_numbers_names_the_column(self):
        self.tool("topic", "create", "scores")
        self.produce("scores", '{"score":1}', '{"score":"2"}', '{"score":"NaN"}', '{"score":"n/a"}')
        self.create("scores", self.postgres_sink("scores", "scores") | {"auto.create": "true"})
        self.wait_for_status("scores", "FAILED", "offset 3", "The column score", "change the column's type to text")

    def test_a_renamed_column_never_reaches_the_topic(self):
        self.postgres.run("CREATE TABLE staff (id int PRIMARY KEY, email text); INSERT INTO staff VALUES (1, 'a@b')",
                          "shop")
        self.tool("topic", "create", "staff.public.staff")
        self.create("staff", self.capturing_source("staff") | {"column.exclude.list": "public.staff.email"})
        self.tool("consume", "staff.public.staff", "-c", 1)
        self.postgres.run("ALTER TABLE staff RENAME email TO mail; INSERT INTO staff VALUES (2, 'c@d')", "shop")
        self.wait_for_status("staff", "FAILED", "If it was renamed")
        self.assertNotIn("@", self.tool("consume", "staff.public.staff", "-e"))

    def test_an_excluded_table_without_its_schema_is_reported(self):
        self.postgres.run("CREATE TABLE secrets (id int PRIMARY KEY)", "shop")
        source = self.jdbc("shop") | {"connector.class": "JdbcSource", "mode": "bulk", "table.exclude.list": "secrets"}
        done = self.check(source)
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
        passed = self.check(sink | transform("Sql", query="SELECT id + 1 AS id FROM record"))
        self.assertEqual(passed.json["value"], {"id": 2})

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
