"""The SQL transform in a worker, with the file connectors."""

import json
import re
from decimal import Decimal

from sql_cases import SqlTest, parse_lines
from testbed import ROOT
from testbed.ports import free_port
from testbed.waiting import wait_until
from testbed.worker import FILE_SINK, FILE_SOURCE, Worker

SQL = "moldau.connect.transforms.Sql"
JSON = "org.apache.kafka.connect.json.JsonConverter"
TOLERANT = {"errors.tolerance": "all", "errors.deadletterqueue.topic.replication.factor": 1,
            "errors.deadletterqueue.context.headers.enable": "true"}
GUIDE = (ROOT / "docs/guide/connect/sql-transform.md").read_text()


def transforms(*queries):
    out = {"transforms": ",".join(f"t{i}" for i in range(len(queries)))}
    for i, query in enumerate(queries):
        out |= {f"transforms.t{i}.type": SQL, f"transforms.t{i}.query": query}
    return out


class Transform(SqlTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.worker = Worker("moldau", cls.folder / "worker", cls.broker.bootstrap, free_port(), properties={
            "key.converter": "org.apache.kafka.connect.storage.StringConverter", "value.converter.schemas.enable": "false"})
        cls.addClassCleanup(cls.worker.kill)
        cls.worker.launch().wait_until_ready()

    def trace(self, name):
        tasks = self.worker.ask("GET", f"/connectors/{name}/status").json.get("tasks", [])
        return re.sub(r"Note: The task has skipped .*\n", "", "".join(task.get("trace", "") for task in tasks))

    def start_sink(self, name, values, config):
        self.send(name, values)
        (self.folder / name).touch()
        self.worker.create(name, {"connector.class": FILE_SINK, "topics": name, "file": self.folder / name,
                                  "format": "json", **config})

    def written(self, name, count):
        wait_until("the sink has written",
                   lambda: (self.folder / name).read_text().count("\n") >= count or self.trace(name), 60)
        self.assertEqual(self.trace(name), "")
        return (self.folder / name).read_text()

    def run_source(self, name, lines, config, count):
        self.send(name, [])
        (self.folder / name).write_text("".join(f"{line}\n" for line in lines))
        self.worker.create(name, {"connector.class": FILE_SOURCE, "topic": name, "file": self.folder / name, **config})
        wait_until("the source has written", lambda: len(self.receive(name)) >= count or self.trace(name), 60)
        self.assertEqual(self.trace(name), "")
        return self.receive(name)

    def test_untouched_fields_stay_as_they_are_and_in_order(self):
        self.start_sink("orders", [
            '{"id":1,"card":"x","price":0.10,"name":"ada","extra":[1e3,{"a":null}]}', '{"id":2,"price":0}',
            '{"id":3,"price":2,"name":"bo"}', None, '{"price":0.20,"id":123456789012345678901234567890,"name":"cy"}',
        ], transforms("SELECT * EXCLUDE (card) REPLACE (upper(name) AS name) RENAME (id AS n), price * 3 AS total "
                      "FROM record WHERE total > 0;"))
        self.assertEqual(self.written("orders", 4).splitlines(), [
            '{"n":1,"price":0.10,"name":"ADA","extra":[1e3,{"a":null}],"total":0.30}',
            '{"n":3,"price":2,"name":"BO","total":6}', "null",
            '{"price":0.20,"n":123456789012345678901234567890,"name":"CY","total":0.60}'])

    def test_numbers_in_text_compare_and_compute_by_their_value(self):
        self.start_sink("quoted", ['{"n":"9"}', '{"n":25}', '{"n":"200"}', '{"n":"30.50"}'],
                        transforms("SELECT n, n * 2 AS twice FROM record WHERE n BETWEEN 20 AND 100"))
        self.assertEqual(self.written("quoted", 2).splitlines(), ['{"n":25,"twice":50}', '{"n":"30.50","twice":61.00}'])

    def test_expressions_give_the_values_of_a_query(self):
        expressions = [
            "n - (1 - n) * -2 // 3", "price * 1.10", "typeof(price)", "1e3 + n", "_value->>'$.customer.city'",
            "CASE n WHEN 7 THEN 'it''s' END", "n NOT BETWEEN 1 AND 3", "email NOT ILIKE 'A%'", "email[2:3]", "E'a\\nb'",
            "TRY(email::INTEGER)", "day::DATE + INTERVAL (n) DAY", "extract(year FROM day::DATE)", "n IN (1, NULL)",
            "day::TIMESTAMPTZ AT TIME ZONE 'Asia/Tokyo'", "[x * 2 FOR x IN sizes IF x > 1]", "{'b c': customer.city}",
            "regexp_replace(email, '(\\w)@', '\\1')", "substring(email FROM 2 FOR 1)", "customer['city']", "_key || c0"]
        columns = ", ".join(f"{text} AS c{i}" for i, text in enumerate(expressions)) + ", customer.*"
        value = '{"n":7,"price":12.50,"email":"ada@x","day":"2026-01-31","sizes":[1,2.5],"customer":{"city":"Brno"}}'
        self.start_sink("computed", [{"key": "k", "value": value}], transforms(f"SELECT {columns} FROM record"))
        self.assertEqual(self.written("computed", 1), self.sql("--output", "json", f"SELECT {columns} FROM computed")[0])

    def test_bad_records_become_dead_letters_and_the_others_arrive(self):
        values = [json.dumps({"in": {"n": "x" if i in (0, 1234) else str(i)}}) for i in range(2500)]
        self.start_sink("mixed", values, {
            **transforms('SELECT r."in".n FROM record r', "SELECT n::INTEGER AS n, _offset AS at FROM record"), **TOLERANT,
            "errors.deadletterqueue.topic.name": "dead"})
        self.assertEqual(parse_lines(self.written("mixed", 2498)), [{"n": i, "at": i} for i in range(1, 2500) if i != 1234])
        self.assertEqual([(dict(one.headers())["__connect.errors.offset"], one.value()) for one in self.receive("dead")],
                         [(b"0", values[0].encode()), (b"1234", values[0].encode())])

    def test_a_bad_record_fails_the_task_with_its_place(self):
        row = json.dumps({"schema": {"type": "struct", "fields": [{"field": "n", "type": "int32"}]}, "payload": {"n": 1}})
        for name, value, query, cause in (
            ("misspelt", row, "SELECT * EXCLUDE (m) FROM record", "allow.missing.fields"),
            ("twice", row, "SELECT *, n + 1 AS n FROM record", "REPLACE"),
            ("several", row, "SELECT unnest([n, n]) AS m FROM record", "several rows"),
            ("rekeyed", None, "SELECT n AS _key, * FROM record", "RecordIsTombstone"),
        ):
            self.start_sink(name, [value], {**transforms(query), "value.converter": JSON})
            wait_until("the task fails", lambda name=name: self.trace(name), 60)
            self.assertRegex(self.trace(name), f"{cause}.*offset 0 of partition 0")
        self.start_sink("allowed", [row, None], {
            **transforms("SELECT n AS _key, n, m FROM record"), "value.converter": JSON,
            "transforms.t0.allow.missing.fields": "true", "transforms.t0.predicate": "p", "transforms.t0.negate": "true",
            "predicates": "p", "predicates.p.type": "org.apache.kafka.connect.transforms.predicates.RecordIsTombstone"})
        self.assertEqual(parse_lines(self.written("allowed", 2)), [{"n": 1, "m": None}, None])

    def test_the_guide_parses_log_lines(self):
        queries = re.findall(r"transforms\.(?:parse|errors)\.query=(.*)", GUIDE)
        lines = ["2026-01-31T12:00:00Z 503 /cart", "2026-01-31T12:00:01Z 200 /"]
        record, = self.run_source("log", lines, transforms(*queries), 1)
        self.assertEqual((record.key(), json.loads(record.value())),
                         (b"/cart", {"time": "2026-01-31T12:00:00Z", "status": 503, "path": "/cart"}))
        wait_until("the offset is behind the dropped line", lambda: [
            one["offset"]["position"] for one in self.worker.ask("GET", "/connectors/log/offsets").json["offsets"]
        ] == [sum(map(len, lines)) + 2], 60)

    def test_computed_types_reach_avro_and_envelopes(self):
        columns = """_value::DECIMAL(9,2) AS price, 7::SMALLINT AS small, 2.5::DOUBLE AS ratio, DATE '1969-12-31' AS day,
                     TIME '01:02:03.000004' AS clock, TIMESTAMP '2026-01-31 12:00:00.000001' AS seen,
                     TIMESTAMPTZ '2026-01-31 12:00:00+01' AS instant, [1, NULL] AS list, {'a': {'b': true}} AS nested,
                     MAP {'k': 1} AS entries, '{"j":1}'::JSON AS document, 'x'::BLOB AS bytes, NULL::BIGINT AS nothing"""
        expected = self.rows(f"SELECT {columns} FROM (SELECT '12.50' AS _value)")
        self.assertEqual(expected[0][0], Decimal("12.50"))
        for name, converter in (("enveloped", JSON), ("registered", "io.confluent.connect.avro.AvroConverter")):
            self.run_source(name, ["12.50"], {
                **transforms(f"SELECT {columns} FROM record",
                             "SELECT * REPLACE (price + 0 AS price) FROM record WHERE year(seen) = 2026 AND nested.a.b"),
                "value.converter": converter, "value.converter.schema.registry.url": self.registry}, 1)
            self.assertEqual(self.rows(f"SELECT COLUMNS('^[a-z]') FROM {name}"), expected)

    def test_a_bad_query_is_refused_when_the_connector_is_created(self):
        for query, cause in (("SELECT * FROM 'own.csv'", "FROM record"), ("SELECT n + 1 FROM record", "needs a name"),
                             ("SELECT sum(n) AS n FROM record", "aggregates"), ("FROM record LIMIT 1", "one record"),
                             ("SELECT lag(n) OVER () AS m FROM record", "windows"), ("SET threads = 2", "one SELECT"),
                             ("SELECT n, _offset FROM record", "another name")):
            answer = self.worker.ask("PUT", "/connectors/refused/config",
                                     {"connector.class": FILE_SINK, "topics": "a", **transforms(query)})
            self.assertEqual(answer.status, 400, query)
            self.assertIn(cause, answer.text)
