"""The columns, inputs, outputs and errors of `moldau sql`."""

import json
import re
import select
import signal
import socket
import struct
import time
from decimal import Decimal

from sql_cases import SqlTest, parse_lines, plain_duckdb
from testbed import ROOT


def change(operation, key, row=None):
    return {
        "key": key,
        "value": json.dumps({"op": operation, "before": None, "after": row, "source": {"connector": "postgresql"}}),
    }


class Command(SqlTest):
    def test_counts_the_last_hours_errors_per_service(self):
        now = int(time.time() * 1000)
        self.send(
            "logs",
            [
                {"value": json.dumps({"service": service, "level": level}), "timestamp": now - minutes * 60_000}
                for service, level, minutes in (
                    ("cart", "ERROR", 90),
                    ("cart", "ERROR", 5),
                    ("pay", "ERROR", 70),
                    ("cart", "ERROR", 1),
                    ("pay", "INFO", 1),
                )
            ],
        )
        self.assertEqual(
            self.sql(
                "SELECT service, count(*) AS errors FROM logs WHERE level = 'ERROR' "
                "AND _timestamp > now() - INTERVAL 1 HOUR GROUP BY ALL"
            ),
            ("service  errors\ncart     2\n", ""),
        )
        self.assertEqual(
            self.sql("FROM logs LIMIT 0")[0].split(),
            ["_partition", "_offset", "_timestamp", "_key", "service", "level", "_headers"],
        )
        self.assertEqual(
            self.rows("PIVOT logs ON level USING count(*) GROUP BY service ORDER BY service"),
            [("cart", 3, 0), ("pay", 1, 1)],
        )

    def test_the_guides_everyday_questions_have_answers(self):
        self.send("guide", [{"key": "cart", "value": '{"service": "cart", "level": "ERROR", "ms": 12.5}'}])
        statements = re.findall(r"\? \| `(.*)` \|", (ROOT / "docs/guide/sql.md").read_text())
        self.assertGreaterEqual(len(statements), 10)
        script = "".join(f"{one.replace('logs', 'guide')}; SELECT 0 AS done;" for one in statements)
        answers = self.sql("--output", "json", script)[0].split('{"done":0}\n')[:-1]
        self.assertEqual([one for one, answer in zip(statements, answers, strict=True) if not answer], [])

    def test_finds_topics_by_their_names(self):
        for topic in ("shop.public.Items", "page-views", "events.json"):
            self.send(topic, [topic])
        self.assertEqual(
            self.rows(
                'SELECT _value FROM shop.public.items; SELECT "page-views"._value FROM "page-views"; '
                "SELECT e._value FROM events.json e"
            ),
            [("shop.public.Items",), ("page-views",), ("events.json",)],
        )
        self.assertLess({("mine",), ("page-views",)}, set(self.rows("CREATE VIEW mine AS SELECT 1; show /* all */ TABLES")))
        self.assertIn("--into", self.refusal('INSERT INTO "page-views" VALUES (1)'))
        self.assertGreater(self.sql('EXPLAIN FROM "page-views"')[0].count("\n"), 3)
        self.assertIn("needs double quotes", self.refusal("SELECT * FROM page-views"))
        self.assertIn('did you mean "page-views"?', self.refusal("FROM page_views"))

    def test_an_empty_topic_has_the_columns_of_its_schema(self):
        self.send("unused", [])
        self.assertEqual(self.rows("SELECT count(*) FROM unused; FROM latest('unused'); FROM tail('unused')"), [(0,)])
        schema = self.folder / "row.avsc"
        schema.write_text(json.dumps({"type": "record", "name": "Row", "fields": [{"name": "amount", "type": "long"}]}))
        self.tool("schema", "register", "unused-value", schema, "--schema-registry", self.registry)
        self.assertEqual(self.rows("SELECT sum(amount) FROM unused"), [(None,)])

    def test_numbers_are_exact_in_every_output(self):
        self.send(
            "prices", [f'{{"price": {price}, "id": {2**63 - 1}}}' for price in ("12", "0.1", "0.2", "90071992547409.93")]
        )
        query = "SELECT sum(price) total, sum(id) ids, 'a,\"b\"' AS \"x,y\", '' AS empty, NULL::TEXT AS nothing FROM prices"
        expected = [(Decimal("90071992547422.23"), 2**65 - 4, 'a,"b"', "", None)]
        self.assertEqual(self.rows(query), expected)
        self.assertEqual(
            self.sql("--output", "csv", query)[0],
            f'total,ids,"x,y",empty,nothing\n90071992547422.23,{2**65 - 4},"a,""b""","",\n',
        )
        piped, redirected = self.folder / "piped.parquet", self.folder / "redirected.parquet"
        piped.write_bytes(self.sql("--output", "parquet", query + "; -- a comment", text=False)[0])
        with redirected.open("wb") as file:
            self.sql("--output", "parquet", query, stdout=file)
        for path in (piped, redirected):
            self.assertEqual(
                plain_duckdb().execute(f"SELECT total, ids, \"x,y\", empty, #5 FROM '{path}'").fetchall(), expected
            )

    def test_json_output_is_valid_for_every_type(self):
        self.assertEqual(len(self.rows("FROM test_all_types()")), 3)
        self.assertEqual(
            self.sql(
                "--output",
                "json",
                "SELECT 1 a, 2 a, 'nan'::DOUBLE n, '\\xff'::BLOB b, MAP {'k': [1.50]} m, "
                "'2026-01-31 12:00:00+01'::TIMESTAMPTZ t, '[0.12345678901234567890123]'::JSON j",
            )[0],
            '{"a":1,"a_1":2,"n":"NaN","b":"/w==","m":{"k":[1.50]},"t":"2026-01-31T11:00:00Z",'
            '"j":[0.12345678901234567890123]}\n',
        )

    def test_times_get_the_unit_of_their_schema(self):
        cases = [
            ("int64", "MicroTimestamp", 1_000_001, "1970-01-01T00:00:01.000001"),
            ("int32", "Date", -1, "1969-12-31"),
            ("int64", "NanoTimestamp", -1, "1969-12-31T23:59:59.999999999"),
            ("int32", "Time", 1500, "00:00:01.5"),
            ("string", "ZonedTimestamp", "2026-01-31T12:00:00.5+01:00", "2026-01-31T11:00:00.5Z"),
            ("int64", "MicroTime", 25 * 3600 * 10**6, "25:00:00"),
            ("int64", "NanoTime", 1, "00:00:00.000000001"),
        ]
        fields = [{"field": name, "type": kind, "name": f"io.debezium.time.{name}"} for kind, name, _, _ in cases]
        self.send(
            "times",
            [
                json.dumps(
                    {
                        "schema": {"type": "struct", "fields": fields},
                        "payload": {name: value for _, name, value, _ in cases},
                    }
                )
            ],
        )
        self.assertEqual(self.rows("SELECT COLUMNS('^[^_]') FROM times"), [tuple(text for *_, text in cases)])

    def test_records_outside_of_the_sample_fit_or_are_reported(self):
        values = ['{"tags": ["a", "b"], "n": 1}'] * 9000
        values[4500:4502] = ['{"tags": [null], "n": 1.5}', '{"n": 1, "rare": true}']
        self.send("long", values)
        self.assertEqual(self.rows("SELECT sum(n) FROM long"), [(Decimal("9000.5"),)])
        # A query that writes a file can't start again.
        self.assertRegex(
            self.refusal("--output", "parquet", "SELECT sum(n) FROM long"),
            "1.5 doesn't fit the column \"n\" of type BIGINT; --sample-all.*\n.*offset 4500 in partition 0 of 'long'",
        )
        self.assertIn('the field "rare" has no column',
                      self.refusal("--output", "parquet", "FROM long WHERE _offset = 4501"))
        self.assertEqual(self.rows("--sample-all", "SELECT sum(n), count(rare) FROM long"), [(Decimal("9000.5"), 1)])
        out, err = self.sql(
            "--skip-bad-records", "--output", "json", "SELECT count(tags[2]) AS tags, sum(n) AS n FROM long"
        )
        self.assertEqual(parse_lines(out), [{"tags": 8998, "n": 8999}])
        self.assertIn("skipped 1 bad record:", err)

    def test_conditions_limit_the_read(self):
        """Reading any of the broken records would fail the query."""
        self.send(
            "guarded",
            [
                {"value": value, "partition": partition, "timestamp": seconds * 1000}
                for partition, seconds, value in (
                    (0, 1, "{broken"),
                    (0, 5, '{"n": 1}'),
                    (0, 6, '{"n": 2}'),
                    (1, 1, '{"n": 4}'),
                    (1, 2, "{broken"),
                )
            ],
            partitions=2,
        )
        self.assertIn("--skip-bad-records", self.refusal("SELECT sum(n) FROM guarded"))
        self.assertEqual(
            self.rows("""
            SELECT count(*) FROM guarded;
            SELECT sum(n) FROM guarded WHERE _partition = 0 AND _offset > 0;
            SELECT sum(n) FROM guarded WHERE _partition = 0 AND _offset IN (1, 2) OR _partition = 1 AND _offset < 1;
            SELECT sum(n) FROM guarded WHERE _timestamp > '1970-01-01 00:00:03';
            SELECT sum(n) FROM guarded WHERE _timestamp > TIMESTAMP '1970-01-01 00:00:03';
            SELECT sum(n) FROM guarded WHERE _timestamp > now() - INTERVAL 1 HOUR;
            SELECT sum(n) FROM guarded WHERE _timestamp >= current_date;
            SELECT sum(n) FROM tail('guarded', 2) WHERE _partition = 0"""),
            [(5,), (3,), (7,), (3,), (3,), (None,), (None,), (3,)],
        )

    def test_latest_warns_if_retention_has_removed_rows_of_a_captured_table(self):
        self.tool("topic", "create", "aged", "-c", "retention.ms=604800000")
        self.send("aged", [change("r", str(key), {"id": key}) for key in range(3)])
        self.assertEqual(self.rows("SELECT count(*) FROM latest('aged')"), [(3,)])
        for start in (2, 3):
            self.tool("topic", "delete-records", "aged", f"0:{start}")
            (advice,) = re.findall("may lack rows.*'moldau (topic alter .*?)'", self.sql("FROM latest('aged')")[1])
            self.assertEqual(self.rows("SELECT count(*) FROM topic('aged')"), [(3 - start,)])
        self.tool(*advice.split())
        self.send("aged", [change("r", str(key), {"id": key}) for key in range(3)])
        self.assertEqual(self.rows("SELECT count(*) FROM latest('aged')"), [(3,)])

    def test_several_files_keep_the_columns_and_fractions_of_each(self):
        for number, text in enumerate(("id,amount\n1,10\n", "id,coupon,amount\n2,X,5.55\n")):
            (self.folder / f"month{number}.csv").write_text(text)
            self.sql(f"COPY (FROM 'month{number}.csv') TO 'month{number}.parquet'")
        for source in ("'month*.csv'", "read_csv('month*.csv')", "read_csv(['month0.csv', 'month1.csv'], delim = ',')",
                       "read_csv('month*.csv', types = {'id': 'INT', 'amount': 'DECIMAL(9,2)'})", "'month*.parquet'",
                       "read_parquet('month*.parquet')", "parquet_scan(['month0.parquet', 'month1.parquet'])"):
            with self.subTest(source):
                self.assertEqual(self.rows(f"SELECT id, (amount * 100)::INT, coupon FROM {source} ORDER BY id"),
                                 [(1, 1000, None), (2, 555, "X")])
        (self.folder / "month2.csv").write_text("key,price\n3,7\n")
        self.assertEqual(self.rows("FROM read_csv('month[02].csv', names = ['a', 'b'], header = true) ORDER BY a"),
                         [(1, 10), (3, 7)])
        self.assertEqual(self.rows("SELECT max(filename) FROM 'month*.parquet'"), [("month1.parquet",)])

    def test_latest_follows_a_captured_table(self):
        self.send(
            "captured",
            [
                change("r", "1", {"id": 1}),
                change("t", None),
                change("c", "2", {"id": 2, "note": "old"}),
                change("c", "3", {"id": 3}),
                change("u", "2", {"id": 2, "note": "new"}),
                change("d", "3"),
            ],
        )
        self.assertEqual(self.rows("SELECT id, note, _operation FROM latest('captured')"), [(2, "new", "update")])
        left_out = "__debezium_unavailable_value"
        self.send("captured", [change("c", "5", {"id": 5, "note": "five", "tags": ["a"]}),
                               change("u", "2", {"id": 2, "note": left_out, "tags": ["b"]}),
                               change("u", "5", {"id": 5, "note": "later", "tags": [left_out]}),
                               change("u", "5", {"id": 5, "note": left_out, "tags": [left_out]})])
        self.assertEqual(self.rows("SELECT id, note, tags FROM captured ORDER BY id"),
                         [(2, "new", ["b"]), (5, "later", ["a"])])
        # The row's earlier value was deleted with it.
        self.send("captured", [change("u", "3", {"id": 3, "note": left_out})])
        self.assertIn("REPLICA IDENTITY FULL", self.refusal("FROM latest('captured')"))
        self.send("captured", ['{"id": 4}'])
        self.assertIn("needs a key", self.refusal("SELECT id FROM latest('captured')"))

    def test_postgresqls_common_functions_work(self):
        self.send("stamped", ['{"at": "2027-03-04T15:07:09.25Z", "doc": {"a": [1, "x"], "b/c": null}}'])
        for expression, expected in [
            ("""to_char("at", 'YYYY-MM-DD"T"HH24:MI:SS.MS, Dy FMDD FMMonth, HH12 AM%')""",
             "2027-03-04T15:07:09.250, Thu 4 March, 03 PM%"),
            ("""date_bin('15 minutes', "at", '2001-01-01 00:02:30')""", "2027-03-04T15:02:30Z"),
            ("date_bin(INTERVAL 2 DAY, TIMESTAMP '1999-12-30 12:00', TIMESTAMP '2000-01-02')", "1999-12-29T00:00:00"),
            ("jsonb_typeof(jsonb_extract_path(_value, 'doc', 'a', '0'))", "number"),
            ("jsonb_typeof(jsonb_extract_path(_value, 'doc', 'b/c'))", "null"),
            ("jsonb_extract_path_text(_value, 'doc', 'a', '1')", "x"),
            ("jsonb_array_length(jsonb_extract_path(_value, 'doc', 'a'))", 2),
            ("[jsonb_exists(_value, 'doc'), jsonb_exists(_value, 'a')]", [True, False]),
            ("jsonb_build_object('n', 1, 'all', jsonb_build_array(to_jsonb('x'), 2))", {"n": 1, "all": ["x", 2]}),
            ("initcap('žOFIE o''brien-x 1st')", "Žofie O'Brien-X 1st"),
            ("""[json_agg(_offset), jsonb_agg(doc.a[1] ORDER BY "at") FILTER (WHERE true)]""", [[0], [1]]),
            ("""jsonb_array_elements_text('["only"]')""", "only"),
        ]:
            with self.subTest(expression):
                self.assertEqual(self.rows(f"SELECT {expression} FROM stamped"), [(expected,)])
        self.assertIn("strftime", self.refusal("SELECT to_char(now(), 'Q TZ')"))
        self.assertIn("time_bucket", self.refusal("SELECT date_bin('1 month', now(), '2000-01-01')"))
        self.assertEqual(self.rows("CREATE MACRO to_char(x, y) AS x + y; SELECT to_char(1, 2)"), [(3,)])

    def test_events_without_their_null_fields_are_no_migrations(self):
        rows = [{"id": i, "iban" if i % 2 else "card": f"v{i}", "total": 1} for i in range(5)]
        self.send("sparse_rows", [change("c", str(row["id"]), row) for row in rows])
        self.assertEqual(self.rows("SELECT count(card), count(iban) FROM latest('sparse_rows')"), [(3, 2)])

    def test_a_reused_column_warns_only_while_a_row_has_the_old_value(self):
        def send(timestamp, key, **fields):
            self.send("reused", [{**change("u", str(key), {"id": key, **fields}), "timestamp": timestamp}])

        send(1000, 1, note="old")
        send(1001, 2, note=None)
        send(2000, 3)
        send(3000, 4, note="new")
        query = "SELECT count(note) FROM latest('reused')"
        self.assertIn('has had two columns named "note"', self.sql(query)[1])
        send(4000, 1, note=None)
        self.assertEqual(self.rows(query), [(1,)])

    def test_latest_has_one_row_for_a_key_that_changed_its_partition_or_schema(self):
        def record(version, partition):
            schema = {"type": "struct", "version": version, "fields": [{"field": "id", "type": "int32"}]}
            return {
                "key": json.dumps({"schema": schema, "payload": {"id": 7}}),
                "value": f"v{version}",
                "partition": partition,
                "timestamp": version,
            }

        self.send("moved", [record(1, 0), record(2, 2), record(3, 1)], partitions=3)
        self.assertEqual(self.rows("SELECT _key.id, _value FROM latest('moved')"), [(7, "v3")])

    def test_reads_the_counts_and_windows_of_streams(self):
        self.send(
            "counts",
            [
                {"key": b"a" + struct.pack(">q", start), "value": struct.pack(">q", count)}
                for start, count in ((0, 1), (0, 2), (60_000, 1))
            ],
        )
        expected = [("a", 0, 2), ("a", 60_000, 1)]
        query = "SELECT _key.key, epoch_ms(_key.window_start), _value FROM latest('counts'{})"
        self.assertEqual(self.rows("--key-type", "windowed", "--value-type", "int64", query.format("")), expected)
        self.assertEqual(self.rows(query.format(", value_type := 'int64', key_type := 'windowed'")), expected)

    def test_an_unreachable_registry_or_broker_fails_the_query(self):
        self.send("framed", [b"\0\0\0\7\1\2"])
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{closed.getsockname()[1]}"
            words = ["--skip-bad-records", "SELECT hex(_value) FROM framed"]
            self.assertIn("are read as bytes", self.sql(*words)[1])
            self.environment = {**self.environment, "MOLDAU_SCHEMA_REGISTRY": f"http://{address}"}
            self.assertIn("--value-type bytes", self.refusal(*words))
            self.assertEqual(self.rows("--value-type", "bytes", *words), [("000000070102",)])
            self.assertIn("is the broker running", self.refusal("-b", address, "--timeout", "300", "FROM framed"))

    def test_a_profile_without_a_registry_uses_none(self):
        self.send("unregistered", [b"\0\0\0\7\1\2"])
        profiles = self.folder / "config/moldau/profiles"
        profiles.mkdir(parents=True)
        (profiles / "live.properties").write_text(f"bootstrap.servers={self.broker.bootstrap}\n")
        self.environment = {**self.environment, "XDG_CONFIG_HOME": str(self.folder / "config")}
        del self.environment["MOLDAU_SCHEMA_REGISTRY"]
        self.assertIn("no schema registry is set", self.sql("--profile", "live", "FROM unregistered")[1])

    def test_reads_scripts_as_editors_save_them(self):
        script = "\ufeff-- Größe;\r\nSET TimeZone = 'Europe/Prague';\r\nSELECT ';ü', to_timestamp(0);;\r\nSELECT 2\r\n"
        for encoding in ("utf-8", "utf-16"):
            (self.folder / encoding).write_text(script, encoding)
        self.assertEqual(self.rows("-f", "utf-8"), [(";ü", "1970-01-01T01:00:00+01:00"), (2,)])
        self.assertIn("UTF-8", self.refusal("-f", "utf-16"))
        self.assertEqual(self.sql(stdin="SELECT chr(27) AS a; SELECT error('stop'); SELECT 3", code=1)[0], "a\n\\x1b\n")
        self.assertIn("Parser Error", self.refusal("SELECT 1 /* WHERE false"))

    def test_downloads_no_extension(self):
        with socket.create_server(("127.0.0.1", 0)) as server:
            url = f"http://127.0.0.1:{server.getsockname()[1]}"
            for statement in (
                f"INSTALL spatial FROM '{url}'",
                f"EXPLAIN ANALYZE INSTALL spatial FROM '{url}'",
                "SET autoinstall_known_extensions = true",
            ):
                process = self.start(statement)
                self.assertEqual(select.select([server, process.stderr], [], [], 60)[0], [process.stderr], statement)
                self.assertEqual(process.wait(60), 1, statement)
        self.assertFalse((self.folder / ".duckdb").exists())

    def start_blocked_query(self, topic):
        """Returns a query that waits for its output to be read, long before it reaches the second partition."""
        self.send(
            topic, [{"value": "x" * 100_000, "partition": 0}] * 300 + [{"value": "y", "partition": 1}] * 5, partitions=2
        )
        process = self.start("--output", "csv", f"SET threads = 1; SELECT _value FROM {topic}")
        self.assertEqual(process.stdout.readline(), "_value\n")
        return process

    def test_ends_where_the_topic_ended_and_reports_retention(self):
        process = self.start_blocked_query("expiring")
        self.send("expiring", [{"value": "z", "partition": 1}])
        self.tool("topic", "delete-records", "expiring", "1:3")
        self.assertEqual(process.stdout.read()[-6:], "x\ny\ny\n")
        self.assertIn("retention removed offsets 0 to 2 of partition 1 of 'expiring'", process.stderr.read())

    def test_fails_if_the_topic_is_re_created(self):
        process = self.start_blocked_query("replaced")
        self.tool("topic", "delete", "replaced")
        self.send("replaced", [{"value": "z", "partition": number % 2} for number in range(700)], partitions=2)
        self.assertIn("during the query", process.communicate(timeout=60)[1])
        self.assertEqual(process.returncode, 1)

    def test_an_interrupt_or_a_closed_pipe_ends_it_without_leftovers(self):
        temporary = self.folder / "temporary"
        temporary.mkdir()
        for query, status in (
            ("SELECT sum(hash(range)) FROM range(1e11::BIGINT)", 130),
            ("FROM range(1e9::BIGINT)", 130),
            ("FROM range(1e9::BIGINT)", 0),
        ):
            process = self.start(
                "--output", "csv", f"SELECT 1; {query}", env={**self.environment, "TMPDIR": str(temporary)}
            )
            process.stdout.readline()
            if status:
                process.send_signal(signal.SIGINT)
            else:
                process.stdout.close()
            self.assertEqual((process.wait(30), list(temporary.iterdir())), (status, []))
