"""`moldau sql --into`."""

import json
import os
import re
import socket
import subprocess
from datetime import UTC, date, datetime
from decimal import Decimal

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer
from confluent_kafka.serialization import SerializationContext

from sql_cases import SqlTest, parse_lines


class Into(SqlTest):
    def parts(self, topic):
        return [(one.key(), one.value(), one.headers(), one.timestamp()[1]) for one in self.receive(topic)]

    def test_says_when_it_creates_its_topic(self):
        self.send("invoices", [])
        self.assertNotIn("created", self.sql("--into", "invoices", "SELECT 1 AS n")[1])
        self.assertRegex(self.sql("--into", "invoces", "SELECT 1 AS n")[1], "created the topic 'invoces'.*'invoices'")
        self.assertNotIn("created", self.sql("--into", "invoces", "SELECT 1 AS n")[1])

    def test_a_record_beyond_the_retention_is_refused_with_a_remedy_that_works(self):
        self.tool("topic", "create", "history", "-c", "retention.ms=86400000")
        self.sql("--into", "history", "SELECT now() AS _timestamp, 1 AS n")
        query = "SELECT now() - INTERVAL 30 DAY AS _timestamp, 2 AS n"
        refusal = self.sql("--into", "history", query, code=1)[1]
        (advice,) = re.findall("(?s)older than the retention.*run 'moldau (.*)'", refusal)
        self.assertEqual(self.rows("SELECT n FROM history"), [(1,)])
        self.tool(*advice.split())
        self.sql("--into", "history", query)
        self.assertEqual(self.rows("SELECT n FROM history ORDER BY n"), [(1,), (2,)])

    def test_loads_files(self):
        (self.folder / "items.csv").write_bytes(
            '\ufeffid;name;day\r\n1;"Tee; grün";2026-01-31\r\n2;;2026-02-01\r\n'.encode()
        )
        self.sql("COPY (FROM 'items.csv') TO 'items.parquet'; COPY (FROM 'items.csv') TO 'items.json'")
        for kind in ("csv", "json", "parquet"):
            self.assertIn("wrote 2 records", self.sql("--into", "items", f"SELECT id AS _key, * FROM 'items.{kind}'")[1])
        self.sql("--into", "items", "CREATE TABLE mine AS SELECT id AS _key, * FROM 'items.csv'; FROM mine")
        self.assertEqual(
            [one[:2] for one in self.parts("items")],
            [
                (b"1", '{"id":1,"name":"Tee; grün","day":"2026-01-31"}'.encode()),
                (b"2", b'{"id":2,"name":null,"day":"2026-02-01"}'),
            ]
            * 4,
        )

    def test_files_keep_their_values(self):
        (self.folder / "cells.csv").write_text(
            "tag,day,country,code,zip,price,ratio,paid,at\n"
            "#1,01/02/2024,NO,1e5,01067,12345678901234567.80,1e-05,TRUE,2024-01-01T10:00:00.123456789+02:00\n"
        )
        times = '{"day":"01-02-03","at":"2024-01-01T10:00:00+02:00"}'
        (self.folder / "times.json").write_text(times)
        self.sql("--into", "cells", "SELECT cells.* FROM 'cells.csv'")
        self.sql("--into", "cells", "SELECT t.* FROM 'times.json' t")
        cells, loaded_times = (one[1].decode() for one in self.parts("cells"))
        self.assertEqual(
            list(parse_lines(cells)[0].values()),
            ["#1", "01/02/2024", "NO", "1e5", "01067", Decimal("12345678901234567.8"), Decimal("1e-5"), True,
             "2024-01-01T10:00:00.123456789+02:00"],
        )
        self.assertEqual(loaded_times, times)
        self.assertIn("::TIMESTAMPTZ", self.refusal("FROM cells WHERE day > now()"))

    def test_a_fraction_late_in_a_file_is_not_rounded(self):
        (self.folder / "late.csv").write_text("n\n" + "1\n" * 30000 + '"11.5"\n')
        (self.folder / "late.jsonl").write_text('{"n":1}\n' * 30000 + '{"n":11.5}\n')
        for name in ("late.csv", "late.jsonl", "lat*.csv"):
            self.assertEqual(self.rows(f"SELECT sum(n) FROM '{name}'"), [(Decimal("30011.5"),)])

    def test_read_csv_keeps_values_and_honours_its_options(self):
        (self.folder / "titled.csv").write_text("Report\nn;day;price\n" + "1;01/02/2024;1,50\n" * 30000 + "11.5;;\n")
        query = "SELECT sum(t.n), any_value(day), any_value(price) FROM READ_CSV('titled.csv', skip = 1, delim = ';') t"
        self.assertEqual(self.rows(query), [(Decimal("30011.5"), "01/02/2024", "1,50")])
        self.assertIn("skip =", self.refusal("FROM read_csv_auto('titled.csv', delim = ';')"))
        query = "FROM read_csv('titled.csv', skip = 1, dateformat = '%m/%d/%Y', decimal_separator = ','{}) LIMIT 1"
        self.assertIn("types =", self.refusal(query.format("")))
        self.assertEqual(self.rows(query.format(", types = {'day': 'DATE', 'price': 'DECIMAL(18,2)'}")),
                         [("1", "2024-01-02", Decimal("1.50"))])
        self.assertEqual(self.sql("--output", "csv", "FROM read_csv('/dev/stdin')", stdin="n\n1e3\n")[0], "n\n1e3\n")

    def test_a_file_without_a_header_keeps_its_first_row(self):
        (self.folder / "bare.csv").write_text("1,ada\n2,bo\n")
        self.assertEqual(self.rows("FROM 'bare.csv'"), [(1, "ada"), (2, "bo")])
        (self.folder / "bare.csv").write_text("1.5,ada\n2,bo\n")
        for source in ("'bare.csv'", "read_csv('bare.csv')"):
            self.assertIn("header = false", self.refusal(f"FROM {source}"))
        self.assertEqual(self.rows("""FROM read_csv('bare.csv', header = false, names = ['id', 'name']);
                                      FROM read_csv('bare.csv', header = true)"""), [(1.5, "ada"), (2, "bo"), (2, "bo")])

    def test_json_files_keep_every_digit_and_letter(self):
        line = ('{"price":12345678901234567.89,"id":123456789012345678901234567890,"in":{"tax":[0.10]},'
                '"uuid":"A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11","clock":"1:02:03"}\n')
        (self.folder / "exact.json").write_text(f"[{line}]")
        script = """FROM 'exact.json'; FROM read_json(['exact.json'], format = 'array'); FROM read_ndjson('/dev/stdin');
                    CREATE MACRO m(path) AS TABLE FROM read_json(path); FROM m('exact.json');
                    SELECT filename FROM read_json('exact.json', filename = true)"""
        self.assertEqual(self.sql("--output", "json", script, stdin=line)[0], line * 4 + '{"filename":"exact.json"}\n')

    def test_the_remedy_for_windows_1252_works(self):
        (self.folder / "my excel.csv").write_bytes("Straße;Preis\r\nMüller;5 €\r\n".encode("cp1252"))
        for source in ("'my excel.csv'", "read_csv('my excel.csv', encoding = 'latin-1')",
                       "read_csv('my excel.csv', encoding = 'windows-1252', skip = 0, all_varchar = true)"):
            remedy = re.search("iconv .*", self.refusal(f"FROM {source}"))[0]
            subprocess.run(remedy, shell=True, cwd=self.folder, check=True)
        self.assertEqual(self.rows("SELECT Straße, Preis FROM 'converted.csv'"), [("Müller", "5 €")])

    def test_a_pattern_keeps_the_columns_of_all_files(self):
        (self.folder / "part1.csv").write_text("a,b\n1,x\n,w\n")
        (self.folder / "part2.csv").write_text("\n\nb,a,c\ny,2,z\n")
        self.assertEqual(self.rows("FROM 'part*.csv'"), [(1, "x", None), (None, "w", None), (2, "y", "z")])
        (self.folder / "part3.csv").write_text("a,b\n1,x\n2,y,z\n")
        self.assertIn("part3.csv' can't be read", self.refusal("FROM 'part*.csv'"))

    def test_a_malformed_file_is_refused_with_the_cause(self):
        for content, cause in (
            (b"id,name\n1,a\n2,b\n3,c, d\n", "line 4"),
            (b"id;name\n1;a\n2\n3;c\n", "line 3"),
            (b"id;name\n1;M\xfcller\n", "iconv"),
            (b"Report 1,2\n,,\nid,name,n\n1,a,2\n", "skip = 2"),
        ):
            (self.folder / "bad.csv").write_bytes(content)
            self.assertIn(cause, self.refusal("--into", "refused", "FROM 'bad.csv'"))
        self.assertNotIn(("refused",), self.rows("SHOW TABLES"))
        self.assertEqual(self.rows("FROM read_csv('bad.csv', skip = 2, all_varchar = true)"), [("1", "a", "2")])

    def test_whole_records_keep_their_bytes(self):
        schema = {"type": "struct", "fields": [{"field": "n", "type": "int32"}]}
        envelope = json.dumps({"schema": schema, "payload": {"n": 1}})
        self.send(
            "my.source",
            [
                {"key": envelope, "value": envelope, "headers": [("a", b"\xff"), ("a", None), ("b", b"")]},
                {"key": b"", "value": None, "timestamp": 5},
                '{ "n" : 2.0 }',
                b"\xffbroken",
            ],
        )
        self.sql("--into", "copied", "SELECT * FROM my.source ORDER BY _offset DESC")
        self.sql("--into", "copied", "FROM topic('my.source') WHERE _offset < 3 AND n = 2")
        source = self.parts("my.source")
        self.assertEqual(self.parts("copied"), [*reversed(source), source[2]])

    def register(self, subject, schema, suffix="avsc"):
        """Returns the bytes with which that schema's records begin."""
        (self.folder / f"schema.{suffix}").write_text(schema if isinstance(schema, str) else json.dumps(schema))
        self.tool("schema", "register", subject, self.folder / f"schema.{suffix}", "--schema-registry", self.registry)
        return b"\0" + SchemaRegistryClient({"url": self.registry}).get_latest_version(subject).schema_id.to_bytes(4)

    def test_whole_records_keep_their_bytes_in_every_spelling(self):
        prefix = self.register(
            "orders-value", {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}
        )
        self.send("orders", [{"key": prefix + b"\2", "value": prefix + b"\2", "headers": [("hop", b"a"), ("hop", b"b")]}])
        queries = [
            "SELECT o.* FROM orders o",
            "WITH wanted AS (FROM range(3)) FROM orders WHERE id IN (FROM wanted)",
            "WITH o AS (FROM orders) SELECT b.* FROM o a JOIN o b USING (id)",
            "CREATE VIEW v AS FROM orders; FROM v",
            "SELECT DISTINCT * FROM orders",
            "SELECT * EXCLUDE (_partition, _offset) FROM latest('orders')",
            "SELECT _value, id, _timestamp, _headers, _key FROM orders GROUP BY ALL",
            "FROM orders WHERE id > 1 UNION ALL FROM orders QUALIFY rank() OVER (ORDER BY id) = 1",
            "SELECT * EXCLUDE (_headers) FROM orders",
        ]
        for query in queries:
            self.sql("--into", "retries", query)
        ((key, value, headers, time),) = self.parts("orders")
        self.assertEqual(
            self.parts("retries"), [(key, value, headers, time)] * (len(queries) - 1) + [(key, value, None, time)]
        )

    def test_other_rows_are_written_in_the_targets_schema_or_refused(self):
        self.register("paid-key", '"long"')
        self.register(
            "paid-value",
            {
                "type": "record",
                "name": "Payment",
                "fields": [
                    {"name": "sum", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
                    {
                        "name": "times",
                        "type": ["null", {"type": "array", "items": {"type": "long", "logicalType": "timestamp-millis"}}],
                    },
                    {"name": "day", "type": {"type": "int", "logicalType": "date"}},
                ],
            },
        )
        self.sql("--into", "paid", "SELECT 7 AS _key, 1.50 AS sum, [epoch_ms(1500)] AS times, DATE '2026-01-31' AS day")
        self.sql("--into", "paid", "SELECT * REPLACE (sum * 2 AS sum) FROM paid")
        self.sql("--into", "paid", "SELECT _key, _value FROM paid WHERE _offset = 0")
        for query in ("SELECT *, 1 AS extra FROM paid", "SELECT * REPLACE (sum / 7 AS sum) FROM paid"):
            self.assertIn("'paid-value'", self.refusal("--into", "paid", query))
        read = AvroDeserializer(SchemaRegistryClient({"url": self.registry}))
        rows = [
            (read(key, SerializationContext("paid", "key")), read(value, SerializationContext("paid", "value")))
            for key, value, *_ in self.parts("paid")
        ]
        self.assertEqual(
            rows,
            [
                (7, {"sum": Decimal(one), "times": [datetime.fromtimestamp(1.5, UTC)], "day": date(2026, 1, 31)})
                for one in ("1.50", "3.00", "1.50")
            ],
        )
        prefix = self.register("proto-value", 'syntax = "proto3"; message Row { int64 id = 1; }', "proto")
        self.sql("--into", "proto", "SELECT 3 AS id")
        self.assertEqual(self.parts("proto")[0][1], prefix + b"\0\x08\3")

    def test_a_registry_that_does_not_answer_does_not_stop_the_write(self):
        with socket.socket() as closed:
            closed.bind(("127.0.0.1", 0))
            self.environment = {**self.environment, "MOLDAU_SCHEMA_REGISTRY": f"http://127.0.0.1:{closed.getsockname()[1]}"}
            self.assertIn("without a schema", self.sql("--into", "unasked", "SELECT 1 AS n")[1])
        self.assertEqual(self.parts("unasked")[0][1], b'{"n":1}')

    def test_rows_of_the_target_keep_their_partition_and_key(self):
        envelope = {"schema": {"type": "struct", "fields": [{"field": "id", "type": "int32"}]}}
        self.send(
            "users",
            [
                {"key": json.dumps({**envelope, "payload": {"id": n}}), "value": json.dumps({"n": n}), "partition": n % 3}
                for n in range(12)
            ],
            partitions=3,
        )
        places = {(one.key(), one.partition()) for one in self.receive("users", 3)}
        for query in (
            "FROM users",
            "SELECT _key, sum(n) AS n FROM USERS GROUP BY ALL",
            "SELECT _key, NULL AS _value FROM latest('users')",
        ):
            self.assertNotIn("partition", self.sql("--into", "users", query)[1])
        records = self.receive("users", 3)
        self.assertEqual((len(records), {(one.key(), one.partition()) for one in records}), (48, places))
        self.assertIn(
            "--partitioner", self.sql("--into", "users", "SELECT n AS _key, NULL AS _value FROM users WHERE n = 1")[1]
        )

    def test_an_option_names_the_partitioner_for_new_keys(self):
        self.send("hashed", [{"key": str(n), "value": "x"} for n in range(12)], partitions=3)
        self.sql(
            "--into", "hashed", "--partitioner", "consistent_random", "SELECT range AS _key, NULL AS _value FROM range(12)"
        )
        self.assertEqual(len({(one.key(), one.partition()) for one in self.receive("hashed", 3)}), 12)

    def test_reshapes_a_topic_into_itself(self):
        self.send(
            "people", [{"key": "k", "value": '{"name": "ada", "paid": 1.50}', "headers": {"h": "v"}, "timestamp": 1234}]
        )
        query = "SELECT * REPLACE (upper(name) AS name) FROM people"
        self.sql("--into", "people", query)
        self.sql("--into", "people", "SELECT 'k' AS _key, NULL AS _value, DATE '1970-01-02' AS _timestamp")
        self.assertEqual(
            self.parts("people")[1:],
            [(b"k", b'{"name":"ADA","paid":1.50}', [("h", b"v")], 1234), (b"k", None, None, 86_400_000)],
        )

    def test_a_new_key_keeps_the_rest_of_the_record(self):
        self.send("visits", [{"key": "old", "value": '{ "who": "ada", "_key": 1 }', "headers": {"h": "v"}, "timestamp": 7}])
        for columns in ("who AS _key, *", "*, who AS _KEY", "* REPLACE (who AS _key)"):
            self.sql("--into", "rekeyed", f"SELECT {columns} FROM visits")
        self.assertEqual(self.parts("rekeyed"), [(b"ada", *self.parts("visits")[0][1:])] * 3)

    def test_named_columns_win_over_stars(self):
        self.send("sales", [{"key": "s", "value": '{"who":"ada"}', "timestamp": 7}])
        self.send("buyers", [{"key": "ada", "value": '{"age":3}'}])
        join = "FROM sales s JOIN buyers b ON who = b._key"
        for columns in ("*", "age AS _key, *", "* EXCLUDE (_value), age AS _key, '1970-01-01 00:00:01' AS _timestamp"):
            self.sql("--into", "joined", f"SELECT {columns} {join}")
        self.assertIn("several columns", self.refusal("--into", "joined", f"SELECT who AS _key, *, age AS _key {join}"))
        for columns in ("s.*, age AS _key, b.*", "s.*, age, b._key"):
            self.sql("--into", "joined", f"SELECT {columns} {join}")
        self.sql("--into", "joined", "FROM sales RIGHT JOIN buyers ON false")
        *inner, outer = self.parts("joined")
        value = b'{"who":"ada","age":3}'
        self.assertEqual(inner, [(b"s", value, None, 7), (b"3", value, None, 7), (b"3", value, None, 1000),
                                 (b"3", value, None, 7), (b"ada", value, None, 7)])
        self.assertEqual(outer[1], b'{"who":null,"age":3}')

    def test_tombstones_are_kept_or_reported(self):
        self.send("cards", [{"key": "a", "value": '{"n":null,"card":1}'}, {"key": "b", "value": None}])
        self.sql("--into", "masked", "SELECT * EXCLUDE (card), 2 AS v FROM cards")
        self.assertEqual([one[:2] for one in self.parts("masked")], [(b"a", b'{"n":null,"v":2}'), (b"b", None)])
        self.sql("--into", "merged", "FROM cards UNION ALL FROM cards")
        self.assertCountEqual(self.parts("merged"), self.parts("cards") * 2)
        query = "SELECT _key, card FROM cards"
        self.assertIn("tombstones", self.sql("--into", "masked", query)[1])
        self.assertNotIn("tombstones", self.sql("--into", "masked", query + " WHERE _value IS NOT NULL")[1])

    def test_a_value_is_not_dropped_for_other_columns(self):
        self.send("lines", ["text"])
        self.send("objects", ['{"n":1}'])
        changed = "SELECT * REPLACE ('x' AS _value) FROM objects"
        for query in ("SELECT *, 1 AS n FROM lines", "SELECT *, 'x' AS _value FROM objects", f"FROM ({changed})",
                      f"CREATE VIEW v AS {changed}; FROM v"):
            self.assertIn("EXCLUDE (_value)", self.refusal("--into", "refused", query))

    def test_a_pipe_gets_its_types_from_all_rows(self):
        texts = {"csv": "n\n" + "9\n" * 30000 + "11.5\n", "json": '{"n":9}\n' * 30000 + '{"n":11.5}\n'}
        for kind, text in texts.items():
            query = "SELECT max(n), count(*) FROM "
            for path in ("'/dev/stdin'", "['/dev/' || 'stdin']"):
                self.assertIn("11.5,30001", self.sql("--output", "csv", f"{query} read_{kind}({path})", stdin=text)[0])
            os.mkfifo(self.folder / f"pipe.{kind}")
            (self.folder / "piped").write_text(text)
            writer = self.enterContext(subprocess.Popen(["cp", "piped", f"pipe.{kind}"], cwd=self.folder))
            self.addCleanup(writer.kill)
            self.assertEqual(self.rows(f"{query} 'pipe.{kind}'"), [(11.5, 30001)])
        message = self.sql("FROM read_csv('/dev/stdin')", stdin="a,b\n1,x\n2,y,z\n", code=1)[1]
        self.assertIn("'/dev/stdin' can't be read as CSV", message)

    def test_common_mistakes_get_a_remedy(self):
        self.assertIn("--into", self.sql("CREATE TABLE t AS SELECT 1")[1])
        self.assertIn("sql --follow", self.refusal("SELECT * FROM t EMIT CHANGES"))
        self.assertIn("read_csv(", self.refusal("FROM '/dev/stdin'"))

    def test_a_failure_says_how_many_records_were_written(self):
        self.tool("topic", "create", "small", "-c", "max.message.bytes=100000")
        message = self.refusal("--into", "small", "SELECT repeat('x', unnest([1, 1, 500000])) AS _value")
        self.assertIn("'small' has got 2 of", message)
        self.assertIn("exactly one query", self.refusal("--into", "small", "SELECT 1; SELECT 2", code=2))
        self.assertEqual(len(self.parts("small")), 2)
