"""`moldau sql --into`."""

import json

from sql_cases import SqlTest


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
        query = "SELECT * {} REPLACE (upper(name) AS name) FROM people"
        self.assertIn("EXCLUDE (_value)", self.refusal("--into", "people", query.format("")))
        self.sql("--into", "people", query.format("EXCLUDE (_value)"))
        self.sql("--into", "people", "SELECT 'k' AS _key, NULL AS _value, DATE '1970-01-02' AS _timestamp")
        self.assertEqual(
            self.parts("people")[1:],
            [(b"k", b'{"name":"ADA","paid":1.50}', [("h", b"v")], 1234), (b"k", None, None, 86_400_000)],
        )

    def test_a_failure_says_how_many_records_were_written(self):
        self.tool("topic", "create", "small", "-c", "max.message.bytes=100000")
        message = self.refusal("--into", "small", "SELECT repeat('x', unnest([1, 1, 500000])) AS _value")
        self.assertIn("'small' has got 2 of", message)
        self.assertIn("exactly one query", self.refusal("--into", "small", "SELECT 1; SELECT 2", code=2))
        self.assertEqual(len(self.parts("small")), 2)
