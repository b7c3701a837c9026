"""`moldau sql --into`."""

import json
import os
import re
import subprocess
from decimal import Decimal

from sql_cases import SqlTest, parse_lines


class Into(SqlTest):
    def parts(self, topic):
        return [(one.key(), one.value(), one.headers(), one.timestamp()[1]) for one in self.receive(topic)]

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
        query = "SELECT sum(t.n), max(day), max(price) FROM READ_CSV('titled.csv', skip = 1, delim = ';') t"
        self.assertEqual(self.rows(query), [(Decimal("30011.5"), "01/02/2024", "1,50")])
        self.assertIn("skip =", self.refusal("FROM read_csv_auto('titled.csv')"))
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
            (b"id,name\n1,a\n2,b\n3,c, d\n", "Line: 4"),
            (b"id;name\n1;a\n2\n3;c\n", "Line: 3"),
            (b"id;name\n1;M\xfcller\n", "iconv"),
            (b"Report,,\n,,\nid,name,n\n1,a,2\n", "skip = 2"),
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
        self.assertIn("several columns _key", self.refusal("--into", "joined", f"SELECT s.*, age AS _key, b.* {join}"))
        self.sql("--into", "joined", "FROM sales RIGHT JOIN buyers ON false")
        *inner, outer = self.parts("joined")
        value = b'{"who":"ada","age":3}'
        self.assertEqual(inner, [(b"s", value, None, 7), (b"3", value, None, 7), (b"3", value, None, 1000)])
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
