"""Each format is read by its own rules. The seeded cases compare every column with the format's own reader.

MOLDAU_SQL_HISTORIES sets the number of topics for each format, and MOLDAU_SQL_SEED the seed.
"""

import json
import os
import struct
import urllib.request
from decimal import Decimal
from random import Random

from avro_histories import AvroHistory
from protobuf_histories import ProtobufHistory
from sql_cases import SqlTest, parse_lines

HISTORIES = int(os.environ.get("MOLDAU_SQL_HISTORIES", "8"))
PROTO = 'syntax = "proto3"; import "google/protobuf/struct.proto"; import "google/protobuf/timestamp.proto"; '


def only_expected(got, expected):
    """Leaves out the members that only other types, or other records, have."""
    if isinstance(got, dict) and isinstance(expected, dict) and expected:
        return {name: only_expected(got.get(name, "no such column"), value) for name, value in expected.items()}
    if isinstance(got, list) and isinstance(expected, list) and len(got) == len(expected):
        return [only_expected(*pair) for pair in zip(got, expected, strict=True)]
    return float(got) if isinstance(got, Decimal) and isinstance(expected, float) else got


def avro_record(name, *fields):
    return json.dumps({"type": "record", "name": name, "fields": fields})


class Histories(SqlTest):
    def ask_registry(self, method, path, body):
        request = urllib.request.Request(self.registry + path, json.dumps(body).encode(),
                                         {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as response:
            return json.load(response)

    def register(self, subject, text, kind="AVRO"):
        """Returns the prefix of its records."""
        self.ask_registry("PUT", f"/config/{subject}", {"compatibility": "NONE"})
        answer = self.ask_registry("POST", f"/subjects/{subject}/versions", {"schema": text, "schemaType": kind})
        return struct.pack(">bi", 0, answer["id"])

    def fill(self, topic, histories, random):
        """Returns the expected rows. Every third topic's subjects are named after the record types."""
        written = []
        has_own_subjects = random.random() < 1 / 3
        for version in range(5):
            for number, history in enumerate(histories):
                for step in range(random.randrange(2, 7) if version else 0):
                    # The reference reads a removed field as it was last declared, so a version must have had it so.
                    history.change(may_remove=step == 0)
                text, payloads = history.publish()
                prefix = self.register(f"{topic}-{number if has_own_subjects else 'value'}", text, history.format)
                # A version without records is known only through the topic's subject.
                if has_own_subjects or random.random() < 0.8:
                    written += [(history, version, prefix, payload) for payload in payloads]
        random.shuffle(written)
        self.send(topic, [prefix + payload for _, _, prefix, payload in written])
        return [history.read(version, payload) for history, version, _, payload in written]

    def compare(self, name, history_class):
        queries, answers = [], []
        for number in range(HISTORIES):
            topic = f"{name}{number}"
            random = Random(topic + os.environ.get("MOLDAU_SQL_SEED", ""))
            rows = self.fill(topic, [history_class(random, topic.title() + kind) for kind in ("Order", "Refund")], random)
            # Avro is read in place if a query needs only some plain fields.
            chosen = random.sample(sorted({column for row in rows for column in row}), 2)
            queries += [f"FROM {topic}", f"SELECT {', '.join(chosen)} FROM {topic}"]
            answers += [rows, [{column: row.get(column) for column in chosen} for row in rows]]
        out, err = self.sql("--output", "json", stdin="".join(f"{query}; SELECT 0 AS done;\n" for query in queries))
        self.assertEqual(err, "")
        for query, text, rows in zip(queries, out.split('{"done":0}\n')[:-1], answers, strict=True):
            with self.subTest(query):
                for got, expected in zip(parse_lines(text), rows, strict=True):
                    self.assertEqual(only_expected(got, expected), expected)

    def test_avro_equals_fastavro(self):
        self.compare("avro", AvroHistory)

    def test_protobuf_equals_pythons_protobuf(self):
        self.compare("protobuf", ProtobufHistory)

    def test_a_condition_and_a_key_follow_the_versions_too(self):
        old = self.register("paid-value", PROTO + "message Payment { int64 amount = 1; }", "PROTOBUF")
        new = self.register("paid-value", PROTO + "message Payment { int64 total = 1; bool is_test = 2; }", "PROTOBUF")
        keys = [self.register("paid-key", avro_record("Key", {"type": "long", **field}))
                for field in ({"name": "id"}, {"name": "number", "aliases": ["id"]})]
        self.send("paid", [{"key": keys[0] + b"\2", "value": old + b"\0\x08\x0a"},
                           {"key": keys[1] + b"\4", "value": new + b"\0\x08\x05\x10\1"}])
        self.assertEqual(self.rows("SELECT _key.number, _value FROM paid"),
                         [(1, {"amount": 10}), (2, {"total": 5, "is_test": True})])
        self.assertEqual(self.offsets("paid", "NOT is_test AND total = 10"), [0])

    def test_generated_protobuf_goes_by_names(self):
        """A converter numbers the columns by their position, so dropping one shifts the others."""
        old = self.register("users-value", PROTO + "message users { string name = 1; string city = 2; }", "PROTOBUF")
        new = self.register("users-value", PROTO + "message users { string city = 1; }", "PROTOBUF")
        self.send("users", [old + b"\0\x0a\3Ada\x12\4Brno", new + b"\0\x0a\4Rome"])
        self.assertEqual(self.rows("SELECT name, city FROM users"), [("Ada", "Brno"), (None, "Rome")])

    def test_a_later_version_can_say_that_a_number_is_a_time(self):
        prefixes = [self.register("seen-value", avro_record("Seen", {"name": "seen", "type": kind}))
                    for kind in ("long", {"type": "long", "logicalType": "timestamp-millis"})]
        self.send("seen", [prefix + b"\xd0\x0f" for prefix in prefixes])
        self.assertEqual(self.rows("SELECT seen FROM seen"), [("1970-01-01T00:00:01Z",)] * 2)

    def test_json_schema_allows_undeclared_properties(self):
        prefix = self.register("open-value", json.dumps({"type": "object", "properties": {
            "id": {"type": "integer"}, "place": {"type": "object", "properties": {"city": {"type": "string"}}}}}), "JSON")
        rows = [{"id": 1}, {"tip": 0.1, "id": 2, "place": {"zip": 602, "city": "Brno"}}, {"id": 3, "tip": 0.2}]
        self.send("open", [prefix + json.dumps(row).encode() for row in rows])
        self.assertEqual(self.rows("SELECT sum(id), sum(tip), max(place.zip), max(_value->>'tip') FROM open"),
                         [(6, Decimal("0.3"), 602, "0.2")])
        self.assertEqual(self.offsets("open", "place.zip = 602"), [1])

    def test_a_change_event_gets_no_default(self):
        def event(*columns):
            row = {"type": "record", "name": "Value", "fields": [{"name": "id", "type": "long"}, *columns]}
            source = {"type": "record", "name": "Source", "fields": [{"name": "connector", "type": "string"}]}
            return self.register("table-value", avro_record("Envelope", {"name": "after", "type": row},
                                 {"name": "source", "type": source}, {"name": "op", "type": "string"}))

        old, new = event(), event({"name": "size", "type": "long", "default": 5})
        self.send("table", [{"key": "1", "value": old + b"\2\x0amysql\2c"},
                            {"key": "2", "value": new + b"\4\6\x0amysql\2c"}])
        self.assertEqual(self.rows("SELECT id, size FROM topic('table')"), [(1, None), (2, 3)])
        self.assertEqual(self.rows("SELECT id FROM latest('table')"), [(1,), (2,)])
        self.assertIn('"size" is null for the rows', self.sql("SELECT size FROM latest('table')")[1])

    def test_an_instant_with_nanoseconds_stays_an_instant(self):
        def send_instants(topic, *texts):
            field = {"field": "t", "type": "string", "name": "io.debezium.time.ZonedTimestamp"}
            self.send(topic, [json.dumps({"schema": {"type": "struct", "fields": [field]}, "payload": {"t": text}})
                              for text in texts])

        send_instants("fine", "2026-01-31T23:59:59.999999999Z")
        answers = {
            "t": "2026-02-01T00:59:59.999999999+01:00", "date_trunc('hour', t)": "2026-02-01T00:00:00+01:00",
            "t::DATE": "2026-02-01", "t::TIMESTAMP": "2026-02-01T00:59:59.999999", "hour(t)": 0,
            "t > '2026-02-01 00:30'": True, "t > TIMESTAMP '2026-02-01 00:30'": True, "t >= DATE '2026-02-01'": True,
            "t < TIMESTAMPTZ '2026-02-01 00:00Z'": True, "t - INTERVAL 1 HOUR < now()": True,
            "t::TIME": "00:59:59.999999", "epoch_ns(t) % 1000": 999, "t > '2026-01-31 23:59:59.999999998Z'": True}
        self.assertEqual(self.rows(f"SET TimeZone = 'Europe/Prague'; SELECT {', '.join(answers)} FROM fine"),
                         [tuple(answers.values())])
        send_instants("zero", "0001-01-01T00:00:00Z", "2026-01-31T23:59:59.999999999Z")
        self.assertEqual(self.rows("SELECT t FROM zero"), [("0001-01-01T00:00:00Z",), ("2026-01-31T23:59:59.999999999Z",)])
