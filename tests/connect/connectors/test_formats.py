"""Types and migrations pass through the registry's formats, and reach a search index."""

import json
import threading
import unittest
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from pipelines import PipelineTest
from testbed.worker import call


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
            elif self.path.endswith("/_mapping"):
                answer = {self.path.split("/")[1]: {"mappings": {}}}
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


class Formats(PipelineTest):
    def test_a_null_array_passes_protobuf_with_its_mark_or_as_empty(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        protobuf = registry | {"value.converter": "ProtobufConverter"}
        topic = self.capture("tagged", "id int PRIMARY KEY, n int, note text, tags text[]",
                             "(1, 5, 'a', '{x}'), (2, NULL, NULL, NULL), (3, 0, '', '{}')", protobuf)
        self.create("tagged", self.postgres_sink(topic, "tagged") | registry)
        self.until("the rows arrive", lambda: self.ids("tagged") == [1, 2, 3])
        self.assertCountEqual(self.postgres_rows("tagged"), self.postgres_rows("tagged", "shop"))

        unmarked = self.polling_source("tagged") | protobuf | {"value.converter.mark.null.lists": "false"}
        self.tool("topic", "create", "tagged")
        self.create("unmarked", unmarked)
        self.create("emptied", self.postgres_sink("tagged", "emptied") | registry)
        self.wait_for_status("unmarked", "FAILED", "value.converter.allow.null.as.empty=true")
        self.worker.create("unmarked", unmarked | {"value.converter.allow.null.as.empty": "true"})
        self.until("the rows arrive", lambda: self.ids("emptied") == [1, 2, 3])
        self.assertIn({"id": 2, "n": None, "note": None, "tags": []}, self.postgres_rows("emptied"))

    def test_protobufs_wrappers_arrive_as_their_values(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        protobuf = registry | {"value.converter": "ProtobufConverter"}
        topic = self.capture("wrapped", "id int PRIMARY KEY, n int, note text, day date, seen timestamp",
                             "(1, 5, 'a', '2024-02-29', '2024-02-29 01:02:03.000004'), (2, NULL, NULL, NULL, NULL)",
                             protobuf | {"value.converter.wrapper.for.nullables": "true"})
        for table, converter in (("detected", registry), ("named", protobuf)):
            self.create(table, self.postgres_sink(topic, table) | converter)
            self.until("the rows arrive", lambda: self.ids(table) == [1, 2])  # noqa: B023
            self.assertCountEqual(self.postgres_rows(table), self.postgres_rows("wrapped", "shop"))
            self.assertEqual(self.postgres_types(table), self.postgres_types("wrapped", "shop"))

    def test_protobufs_fields_keep_their_numbers_when_columns_are_dropped(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        topic = self.capture("paid", "id int PRIMARY KEY, score real, fx numeric, cur text, last text",
                             "(1, 0.5, 1.25, 'EUR', 'z')", registry | {"value.converter": "ProtobufConverter"})
        self.create("paid", self.postgres_sink(topic, "paid") | registry)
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
            self.create(table, self.postgres_sink(f"{table}film", table) | registry)
        self.until("the row arrives", lambda: all(self.ids(table) == [1] for table in copies))
        self.postgres.run("ALTER TABLE film ADD lang text NOT NULL DEFAULT 'en', ALTER n SET NOT NULL;"
                          "INSERT INTO film VALUES (2, 2, 'de')", "shop")
        for table in copies:
            self.until(f"{table} has the new row", lambda: {"id": 2, "n": 2, "lang": "de"} in self.postgres_rows(table))  # noqa: B023

    def test_a_decimal_in_avro_changes_its_scale_under_the_default_compatibility(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        topic = self.capture("scaled", "id int PRIMARY KEY, a numeric(6,2) NOT NULL, b numeric(6,3)", "(1, 2.5, 0.5)",
                             registry | {"value.converter": "AvroConverter"})
        self.create("scaled", self.postgres_sink(topic, "scaled") | registry)
        self.until("the row arrives", lambda: self.ids("scaled") == [1])
        for row, change, cells in ((2, "a TYPE numeric(9,4), ALTER b TYPE numeric(8,1)", "-12345.6789, 1234567.1"),
                                   (3, "b TYPE numeric(30,10), ADD c int", "0.0001, -0.0123456789"),
                                   (4, "a TYPE numeric(12,6)", "999999.999999, NULL")):
            self.postgres.run(f"ALTER TABLE scaled ALTER {change}; INSERT INTO scaled VALUES ({row}, {cells})", "shop")
            self.until("the row arrives", lambda: row in self.ids("scaled"))  # noqa: B023
        versions = call(self.registry, "GET", f"/subjects/{topic}-value/versions").json
        self.assertLess(self.worker.ask("POST", "/connectors/scaled-source/tasks/0/restart").status, 300)
        self.postgres.run("INSERT INTO scaled VALUES (5, 1, 1)", "shop")
        self.until("the row arrives", lambda: 5 in self.ids("scaled"))
        self.assertEqual(call(self.registry, "GET", f"/subjects/{topic}-value/versions").json, versions)
        self.assertCountEqual(self.postgres_rows("scaled"), self.postgres_rows("scaled", "shop"))
        query = f"SELECT sum(a)::DECIMAL(20,6)::VARCHAR AS total FROM latest('{topic}')"
        self.assertIn("987657.821199", self.tool("sql", query, "--schema-registry", self.registry))

    def test_the_advice_for_a_decimal_that_the_registry_refuses_works(self):
        registry = {"value.converter.schema.registry.url": self.registry}
        self.tool("schema", "compatibility", "rates.public.rates-value", "--set", "FULL",
                  "--schema-registry", self.registry)
        topic = self.capture("rates", "id int PRIMARY KEY, rate numeric(4,2)", "(1, 2.5)",
                             registry | {"value.converter": "AvroConverter"})
        self.create("rates", self.postgres_sink(topic, "rates") | registry)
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
        # With schema.ignore=true, a time of day is mapped as the text that it is.
        self.assertCountEqual([[one[name]["type"] for name in ("fx", "at", "day", "seen")] for one in cluster.mappings],
                              [["double", time, "date", "date"] for time in ("keyword", "text")] * 2)


if __name__ == "__main__":
    unittest.main()
