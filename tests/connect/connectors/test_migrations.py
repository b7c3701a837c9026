"""A copy follows its table through migrations, or a status says that it doesn't."""

import hashlib
import json
import unittest
from decimal import Decimal

from pipelines import PLAIN_JSON, PipelineTest, transform
from testbed.guide import settings as guide_settings
from testbed.ports import free_port


class Copies(PipelineTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.start_mariadb()

    def mariadb_rows(self, table, columns="*"):
        return self.mariadb.try_run(f"SELECT {columns} FROM {table} ORDER BY id", "copies").stdout.splitlines()

    def full_types(self, table, database):
        return self.postgres.run(f"SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = "
                                 f"'{table}'::regclass AND attnum > 0 ORDER BY 1", database).splitlines()

    def test_a_name_that_avro_forbids_arrives_unchanged(self):
        avro = {f"{part}.converter": "AvroConverter" for part in ("key", "value")} | {
            f"{part}.converter.schema.registry.url": self.registry for part in ("key", "value")}
        topic = self.capture("spaced", 'id int PRIMARY KEY, "Order Date" date, "1st" text', "(1, '2024-02-29', 'a')", avro)
        self.create("spaced", self.postgres_sink(topic, "spaced") | avro)
        self.until("the row arrives", lambda: self.ids("spaced") == [1])
        self.assertEqual(self.postgres_rows("spaced"), self.postgres_rows("spaced", "shop"))
        self.assertEqual(self.full_types("spaced", "copies"), self.full_types("spaced", "shop"))

    def test_a_copy_follows_wider_integers(self):
        topic = self.capture("wide", "id int PRIMARY KEY, n int DEFAULT 3, d int", "(1, 1, 1)")
        self.create("wide", self.postgres_sink(topic, "wide"))
        self.create("wide-mariadb", self.mariadb_sink(topic, "wide"))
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
        self.create("flat", self.postgres_sink(topic, "flat") | transform("Flatten$Value"))
        self.create("hidden", self.postgres_sink(topic, "hidden")
                    | transform("MaskField$Value", fields="rate", replacement="1.5"))
        self.create("best-fit", self.polling_source("rates") | {"numeric.mapping": "best_fit"})
        self.create("fitted", self.postgres_sink("rates", "fitted"))
        for table, rate in (("flat", exact), ("hidden", Decimal("1.5")), ("fitted", exact)):
            self.until(f"{table} has the row", lambda table=table: self.postgres_rows(table))
            self.assertEqual(self.postgres_rows(table), [{"id": 1, "rate": rate, "long": Decimal("1234567890123456.78")}])

    def test_the_placeholder_of_an_unchanged_large_value_is_refused_or_reported(self):
        large = "(SELECT string_agg(md5(g::text), '') FROM generate_series(1, 500) g)"
        topic = self.capture("docs", "id int PRIMARY KEY, n int, body text", f"(1, 1, {large})")
        unwrap = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.ExtractNewRecordState"}
        refusing = {"docs-file": self.file_sink(topic, "docs"),
                    "docs-unwrapped": self.file_sink(topic, "unwrapped") | unwrap | {"value.converter.rows": "false"},
                    "docs-log": self.postgres_sink(topic, "docs_log") | {"auto.create": "true", "insert.mode": "insert"}}
        for name, settings in refusing.items():
            self.create(name, settings)
        self.create("docs-short", self.file_sink(topic, "short") | transform("ReplaceField$Value", exclude="body"))
        self.create("docs-events", self.file_sink(topic, "events") | {"value.converter.rows": "false"})
        self.create("docs", self.postgres_sink(topic, "docs"))
        self.until("the row arrives", lambda: self.file_rows("docs"))
        self.postgres.run("UPDATE docs SET n = 2", "shop")
        for name in refusing:
            self.wait_for_status(name, "FAILED", "the field body holds only the placeholder", "REPLICA IDENTITY FULL")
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

        self.create("docs-late", self.postgres_sink(topic, "docs_late")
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
        self.create("orders", self.postgres_sink(topic, "orders") | registry)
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
            self.create(table, self.postgres_sink(source, table) | registry)
        self.create("to-mariadb", self.mariadb_sink(topic, "kinds"))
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
        self.create("masked", self.postgres_sink(topic, "masked") | masks)
        self.until("masked values are text", lambda: [row["ip"] for row in self.postgres_rows("masked")][:1] == ["hidden"])

    def test_debeziums_numeric_interval_becomes_an_interval(self):
        topic = self.capture("spans", "id int PRIMARY KEY, iv interval", "(1, '16:30')",
                             {"interval.handling.mode": "numeric"})
        self.create("spans", self.postgres_sink(topic, "spans"))
        self.create("spans-mariadb", self.mariadb_sink(topic, "spans"))
        self.until("the rows arrive", lambda: self.postgres_rows("spans") and self.mariadb_rows("spans"))
        self.assertEqual(self.postgres_rows("spans"), [{"id": 1, "iv": "16:30:00"}])
        self.assertEqual(self.mariadb_rows("spans"), ["1\t16:30:00"])

    def test_truncate_empties_a_copy(self):
        topic = self.capture("emptied", "id int PRIMARY KEY, v text", "(1, 'a'), (2, 'b')")
        route = transform("RegexRouter", regex=".*", replacement="routed") | {"table.name.format": "${topic}"}
        changes = {"emptied": {}, "routed": route, "computed": transform("Sql", query="SELECT id FROM record WHERE id > 0"),
                   "unwrapped": {"transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState"}}
        for table, change in changes.items():
            self.create(table, self.postgres_sink(topic, table) | change)
        self.create("emptied-sqlite", self.sqlite_sink(topic, "emptied"))
        self.create("emptied-mariadb", self.mariadb_sink(topic, "emptied"))
        self.create("emptied-file", self.file_sink(topic, "emptied"))
        self.create("history", self.postgres_sink(topic, "history") | {"auto.create": "true", "insert.mode": "insert"})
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
                 "rows": (unwrap, (), "rows-source", "a TRUNCATE has removed"),
                 "shared": ({}, (), "shared", "also has the rows of neighbour")}
        for table, (more, topic_options, _, _) in cases.items():
            topic = self.capture(table, "id int PRIMARY KEY", "(1)", more, topic_options)
            self.create(table, self.postgres_sink(topic, table))
            self.until("the row arrives", lambda table=table: self.ids(table) == [1])
        self.tool("produce", "neighbour", "-K", "\t", stdin='{"id":9}\t{"id":9}\n')
        self.create("neighbour", self.postgres_sink("neighbour", "shared") | {"insert.mode": "upsert"})
        self.until("the other topic's row arrives", lambda: self.ids("shared") == [1, 9])
        for table, (_, _, connector, text) in cases.items():
            self.postgres.run(f"TRUNCATE {table}; INSERT INTO {table} VALUES (2)", "shop")
            self.wait_for_status(connector, text)
            self.until("the next row arrives", lambda table=table: self.ids(table)[:2] == [1, 2])
        self.assertNotIn("without a key", self.status("spread"))

    def test_a_renamed_column_is_whole_and_no_row_is_inserted_twice(self):
        topic = self.capture("renamed", "id int PRIMARY KEY, v text NOT NULL", "(1, 'a'), (2, 'b')")
        evolving = {"auto.create": "true", "auto.evolve": "true", "insert.mode": "insert"}
        self.create("renamed", self.postgres_sink(topic, "renamed"))
        self.create("renamed-sqlite", self.sqlite_sink(topic, "renamed"))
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
        self.capture("unkeyed", "id int", "(1)", {"missing.identity.handling.mode": "publish"})
        self.capture("unsent", "id int PRIMARY KEY", "(1)", {"migration.handling.mode": "warn"})
        for table, text in (("unkeyed", "It has no key"), ("unsent", "migrated without records")):
            self.tool("consume", f"{table}.public.{table}", "-c", 1)
            self.postgres.run(f"ALTER TABLE {table} ADD k int DEFAULT 5", "shop")
            self.wait_for_status(f"{table}-source", f"Copies of public.{table} may differ", text)

    def test_mariadbs_copy_follows_a_rename_a_truncate_and_a_long_time(self):
        self.mariadb.run("CREATE TABLE shifts (id int PRIMARY KEY, v varchar(20) NOT NULL, span time);"
                         "INSERT INTO shifts VALUES (1, 'a', '01:00')", "shop")
        self.create("shifts-source", self.mariadb.connector("shop", "my") | {"table.include.list": "shop.shifts"})
        sink = self.postgres_sink("my.shop.shifts", "shifts")
        self.create("shifts", sink)
        self.create("shifts-log", self.postgres_sink("my.shop.shifts", "shifts_log")
                    | {"auto.create": "true", "auto.evolve": "true", "insert.mode": "insert", "fields.whitelist": "id"})
        self.until("the row arrives", lambda: self.ids("shifts") == [1])
        self.mariadb.run("ALTER TABLE shifts RENAME COLUMN v TO w", "shop")
        self.until("the column is whole", lambda: self.postgres_rows("shifts")[0].get("w") == "a")
        self.mariadb.run("TRUNCATE shifts; INSERT INTO shifts VALUES (2, 'b', '36:30')", "shop")
        self.until("only the new row is left", lambda: self.postgres_rows("shifts")
                   == [{"id": 2, "v": None, "span": "36:30:00", "w": "b"}])
        self.postgres.run("CREATE TABLE own_shifts (id int PRIMARY KEY, v text, span time, w text)", "copies")
        self.create("own", sink | {"table.name.format": "own_shifts", "auto.evolve": "false"})
        self.wait_for_status("own", "FAILED", "The column span (time)", "type to interval")
        self.until("the log has each row once", lambda: self.ids("shifts_log") == [1, 2])
        self.create("unrouted", self.mariadb_sink("my.shop.shifts", "absent.shifts"))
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
                "column.mask.hash.v2.MD5.with.salt.s.1": f"{space}.hashed.c"})
            self.create(name, self.file_sink(f"{name}.{space}.hashed", name))
            self.until("the snapshot arrives", lambda name=name: self.file_rows(name))
            database.run("INSERT INTO hashed SELECT 2, a, b, c, d, e FROM hashed", "shop")
            self.until("the change arrives", lambda name=name: len(self.file_rows(name)) == 2)
            self.assertEqual(self.file_rows(name), [{"id": 1} | row, {"id": 2} | row])

    def test_plain_json_fills_a_column_of_bytes_and_a_column_of_any_number(self):
        self.postgres.run("CREATE TABLE blobs (id int, b bytea)", "copies")
        self.produce("blobs", '{"id":1,"b":"AP8Q","f":1.5}', '{"id":2,"f":12345678901234567}', '{"id":3,"b":"a text"}')
        sink = self.postgres_sink("blobs", "blobs") | {"auto.evolve": "true"}
        self.create("blobs", sink | {"errors.tolerance": "all"})
        self.wait_for_status("blobs", "has skipped 1 bad record")
        self.until("the rows arrive", lambda: self.postgres_rows("blobs")
                   == [{"id": 1, "b": "\\x00ff10", "f": Decimal("1.5")}, {"id": 2, "b": None, "f": 12345678901234567}])

    def test_times_in_plain_json_get_their_columns_until_another_value_comes(self):
        first = {"id": 1, "day": "2024-02-29", "local": "2024-02-29 23:30:15", "seen": "2024-02-29T23:30:15.25Z",
                 "code": "2024-02-29", "fine": "2024-02-29T23:30:15.123456789Z"}
        second = {"id": 2, "day": "", "local": None, "seen": "2024-03-01T00:00:00+01:00", "code": "A-7", "fine": None}
        self.produce("texts", json.dumps(first), json.dumps(second))
        sink = self.postgres_sink("texts", "texts") | {"auto.create": "true"}
        self.create("texts", sink)
        self.until("the rows arrive", lambda: self.ids("texts") == [1, 2])
        self.assertEqual(self.postgres_types("texts"), {"id": "numeric", "day": "date", "local": "timestamp",
                                                        "seen": "timestamptz", "code": "text", "fine": "text"})
        self.assertEqual(self.postgres_rows("texts"), [
            first | {"local": "2024-02-29T23:30:15", "seen": "2024-02-29T23:30:15.25+00:00"},
            second | {"day": None, "seen": "2024-02-29T23:00:00+00:00"}])
        # A new task knows the columns by their comments, and leaves those of the user as they are.
        self.postgres.run("ALTER TABLE texts ADD own date", "copies")
        self.worker.create("texts", sink | {"errors.tolerance": "all"})
        self.produce("texts", '{"id":3,"own":"soon"}', '{"id":4,"seen":"never"}')
        self.until("the row arrives", lambda: self.ids("texts") == [1, 2, 4])
        self.assertEqual([row["seen"] for row in self.postgres_rows("texts")],
                         ["2024-02-29T23:30:15.25Z", "2024-02-29T23:00:00Z", "never"])
        self.assertEqual(self.postgres_types("texts")["own"], "date")

    def test_plain_json_has_its_types_in_a_header_unless_that_is_turned_off(self):
        topic = self.capture("typed", "id int PRIMARY KEY, sum numeric(9,2), day date", "(1, NULL, NULL)", PLAIN_JSON)
        unwrap = {"transforms": "t", "transforms.t.type": "io.debezium.transforms.ExtractNewRecordState"}
        self.create("typed", self.postgres_sink(topic, "typed") | PLAIN_JSON | unwrap)
        self.until("the row arrives", lambda: self.ids("typed") == [1])
        self.assertEqual(self.full_types("typed", "copies"), self.full_types("typed", "shop"))
        for prefix, more, expected in (("with_", {}, ["moldau.types"]), ("bare_", {"moldau.type.headers": "false"}, [])):
            self.tool("topic", "create", f"{prefix}typed")
            self.create(prefix, self.polling_source("typed") | PLAIN_JSON | {"topic.prefix": prefix} | more)
            record = json.loads(self.tool("consume", f"{prefix}typed", "-c", 1, "--json"))
            self.assertEqual([name for name, _ in record.get("headers", [])], expected)

    def test_an_unsigned_counter_stays_an_integer(self):
        self.mariadb.run("CREATE TABLE serials (id SERIAL PRIMARY KEY, n bigint unsigned);"
                         "INSERT INTO serials (n) VALUES (1)", "shop")
        self.tool("topic", "create", "serials", "ser.shop.serials")
        self.create("ser", self.mariadb.connector("shop", "ser") | {"table.include.list": "shop.serials",
                                                                    "bigint.unsigned.handling.mode": "adaptive"})
        self.create("serials", self.polling_source("serials")
                    | {"connection.url": f"jdbc:mysql://127.0.0.1:{self.mariadb.port}/shop"})
        for table, topic in (("captured_serials", "ser.shop.serials"), ("polled_serials", "serials")):
            self.create(table, self.postgres_sink(topic, table))
            self.until("the row arrives", lambda table=table: self.ids(table) == [1])
            self.assertEqual(self.postgres_types(table), {"id": "int8", "n": "numeric"})

    def test_flatten_keeps_a_map_as_one_field(self):
        text = {"type": "string"}
        inner = {"field": "a", "type": "struct", "fields": [{"field": "m", "type": "map", "keys": text, "values": text}]}
        self.produce("maps", json.dumps({"schema": {"type": "struct", "fields": [inner]},
                                         "payload": {"a": {"m": {"k": "v"}}}}))
        done = self.check(self.file_sink("maps", "maps") | transform("Flatten$Value"))
        self.assertEqual(done.json["value"], {"a.m": {"k": "v"}})

    def test_polling_reports_the_rows_that_it_does_not_read(self):
        for table, time, text in (("undated", "NULL", '"at" IS NULL'),
                                  ("ahead", "now() AT TIME ZONE 'Europe/Prague'", "set db.timezone")):
            self.postgres.run(f"CREATE TABLE {table} (id int PRIMARY KEY, at timestamp);"
                              f"INSERT INTO {table} VALUES (1, '2024-01-01'), (2, {time})", "shop")
            self.tool("topic", "create", table)
            self.create(table, self.polling_source(table)
                        | {"mode": "timestamp+incrementing", "timestamp.column.name": "at", "validate.non.null": "false"})
            self.wait_for_status(table, "RUNNING Note:", text)
            self.assertIn('"id":1', self.tool("consume", table, "-c", 1))


if __name__ == "__main__":
    unittest.main()
