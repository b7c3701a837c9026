"""Queries, other views and the SQL sink get a view's rows with their types."""

import os
import signal
import sqlite3
from contextlib import closing
from decimal import Decimal

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from view_cases import ViewTest, row, state_topic, tombstone

from testbed.process import child_processes
from testbed.waiting import poll, wait_until

TYPED = """
    SELECT day::DATE AS day, sum(price::DECIMAL(10,2)) AS total, max(seen::TIMESTAMPTZ) AS seen,
           max(seen::TIMESTAMP) AS local,
           max(seen::TIMESTAMP::TIME) AS time, avg(price::DOUBLE) AS mean, max(encode(day)) AS bytes, count(*) > 1 AS many,
           max({'on': day::DATE, 'prices': [price::DECIMAL(38,2)]}) AS nested, max(MAP {1::BIGINT: day::DATE}) AS mapped
    FROM latest('payments') GROUP BY 1"""


class Readers(ViewTest):
    def test_a_view_has_its_current_rows_with_their_types(self):
        self.send("payments", [row(1, day="2027-01-04", price="1.50", seen="2027-01-04 10:00:00.123456+00"),
                               row(2, day="2027-01-05", price="2", seen="2027-01-05 10:00:00+00")])
        self.create("daily", TYPED)
        self.create("overall", "SELECT sum(total) AS total, max(day) + 1 AS next FROM daily")
        self.send("payments", [row(3, day="2027-01-04", price="0.25", seen="2027-01-04 09:00:00+00"), tombstone(2)])
        self.expect("overall", [(Decimal("1.75"), "2027-01-05")])
        self.assertEqual(self.rows("FROM daily"), self.rows(TYPED))
        self.assertIn("key: day\n", self.rows("EXPLAIN CREATE MATERIALIZED VIEW big AS FROM daily WHERE total > 1")[0][0])
        self.assertEqual([one[:2] for one in self.rows("DESCRIBE daily")],
                         [one[:2] for one in self.rows("DESCRIBE " + TYPED)])
        self.assertEqual(self.rows("SELECT count(*), count(_value) FROM topic('daily')"), [(4, 3)])

    def test_a_view_without_rows_has_its_columns(self):
        self.send("loads", [row(host="a", load=1)])
        self.create("busy", "SELECT host, max(load) AS load FROM loads GROUP BY ALL HAVING max(load) > 5")
        self.assertEqual(self.sql("--output", "csv", "FROM busy"), ("host,load\n", ""))
        self.create("worst", "SELECT max(load) AS load FROM busy")
        self.send("loads", [row(host="a", load=7)])
        self.expect("worst", [(7,)])

    def test_a_header_that_was_passed_on_changes_nothing(self):
        header = {"moldau.view": '{"name":"other","key":{"n":"int64"},"value":{"n":"date"}}'}
        self.send("derived", [row(1, n=1) | {"headers": header}, row(1, n=2) | {"headers": header}])
        self.assertEqual(self.rows("SELECT n FROM derived"), [(1,), (2,)])

    def test_an_input_keeps_its_schemas_defaults(self):
        registry = SchemaRegistryClient({"url": self.registry})
        added = """,{"name":"unit","type":"string","default":"kg"},{"name":"factor","type":"double","default":0.1},
                    {"name":"since","type":{"type":"int","logicalType":"date"},"default":1}"""
        values = [AvroSerializer(registry, '{"type":"record","name":"w","fields":[{"name":"n","type":"long"}%s]}' % more)(
            fields, SerializationContext("weights", MessageField.VALUE))
            for more, fields in [("", {"n": 1}), (added, {"n": 2, "unit": "g", "factor": 2.0, "since": 2})]]
        self.send("weights", values)
        query = "SELECT n, unit, factor, since FROM weights"
        self.create("weighed", query)
        self.assertEqual(self.rows("FROM weighed"), self.rows(query))
        self.assertEqual(self.current("weighed")[0], (1, "kg", Decimal("0.1"), "1970-01-02"))

    def test_the_sql_sink_upserts_and_deletes(self):
        self.send("bills", [row(1, day="2027-01-04", price="1.50"), row(2, day="2027-01-05", price="2"),
                            row(4, day=None, price="1")])
        self.create("billed", "SELECT day::DATE AS day, sum(price::DECIMAL(10,2)) AS total, max(encode(day)) AS bytes "
                              "FROM latest('bills') GROUP BY 1")
        file = self.folder / "target.db"
        self.worker.create("sink", {"connector.class": "JdbcSinkConnector", "topics": "billed", "auto.create": "true",
                                    "connection.url": f"jdbc:sqlite:{file}", "insert.mode": "upsert",
                                    "pk.mode": "record_key", "delete.enabled": "true"})

        def stored():
            with closing(sqlite3.connect(file, timeout=60)) as database:
                if not database.execute("SELECT 1 FROM sqlite_master WHERE name = 'billed'").fetchall():
                    return None
                return [(day, Decimal(str(total)), raw) for day, total, raw in database.execute(
                    "SELECT * FROM billed ORDER BY day")]

        dated = ("2027-01-04", Decimal("1.75"), b"2027-01-04")
        for records, wanted in [([row(3, day="2027-01-04", price="0.25"), tombstone(2)], [(None, 1, None), dated]),
                                ([row(5, day=None, price="2")], [(None, 3, None), dated]),
                                ([tombstone(4), tombstone(5)], [dated])]:
            self.send("bills", records)
            self.assertEqual(poll(stored, lambda rows, wanted=wanted: rows == wanted, 60), wanted, self.task("sink"))

    def test_a_stopped_view_and_those_that_depend_on_it_say_so(self):
        self.send("raw", [row(n="1")])
        query = "SELECT sum(n::INTEGER) AS n FROM raw"
        self.create("lower", query)
        self.create("middle", "SELECT sum(n) AS n FROM lower")
        self.create("upper", "SELECT sum(n) AS n FROM middle")
        self.send("raw", [row(n="x"), row(n="2")])
        self.wait_for_state("lower", "FAILED")
        for table in ("lower", "topic('lower')"):
            self.assertRegex(self.sql(f"FROM {table}")[1], "'lower' isn't up to date, because it has stopped.*offset 1")
        cause = "depends on the view 'lower', which has stopped"
        self.assertIn(cause, self.sql("FROM upper")[1])
        wait_until("the status says so", lambda: cause in self.shown("upper")["message"])
        self.create("lower", query, "CREATE OR REPLACE", "WITH ('errors.tolerance' = 'all')")
        self.expect("upper", [(3,)])
        self.assertEqual(self.rows("SELECT upper.n, lower.n AS m FROM upper, lower"), [(3, 3)])
        wait_until("the status is clear", lambda: not self.shown("upper")["message"])

    def test_a_paused_view_and_those_that_depend_on_it_say_so(self):
        self.send("sales", [row(n=1)])
        self.create("sold", "SELECT sum(n) AS n FROM sales")
        self.create("doubled", "SELECT 2 * sum(n) AS n FROM sold")
        self.pause("sold")
        self.assertIn("'sold' isn't up to date, because it is paused", self.sql("FROM sold")[1])
        cause = "depends on the view 'sold', which is paused"
        self.assertIn(cause, self.sql("FROM doubled")[1])
        wait_until("the status says so", lambda: cause in self.shown("doubled")["message"])
        self.resume("sold")
        self.send("sales", [row(n=2)])
        self.expect("doubled", [(6,)])
        wait_until("the warning ends", lambda: self.sql("--output", "csv", "FROM doubled") == ("n\n6\n", ""))

    def test_a_view_without_heartbeats_says_so_until_it_runs_again(self):
        self.send("pings", [row(n=1)])
        others = set(child_processes(self.worker.pid))
        self.create("pinged", "SELECT count(*) AS n FROM pings")
        process, = set(child_processes(self.worker.pid)) - others
        os.kill(process, signal.SIGSTOP)
        try:
            self.assertEqual(self.sql("--output", "csv", "FROM pinged"), ("n\n1\n", ""))
            # The last heartbeat, as it looks after a long stall.
            self.send(state_topic("pinged"), [{"key": "status", "value": "", "partition": 2,
                                               "headers": {"moldau.current": "1700000000000"}}])
            self.assertRegex(self.sql("FROM pinged")[1],
                             "'pinged' isn't up to date, because it is stalled.*caught up at 2023-11-14 22:13:20 UTC")
        finally:
            os.kill(process, signal.SIGCONT)
        wait_until("a heartbeat ends the warning", lambda: self.sql("FROM pinged")[1] == "")
