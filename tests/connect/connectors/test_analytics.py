"""ClickHouse follows deletions and a search index takes later values, or the status says why not."""

import re
import unittest

from pipelines import PipelineTest
from testbed import ROOT
from testbed.guide import example
from testbed.servers import clickhouse, opensearch
from testbed.worker import call


class ClickHouseChanges(PipelineTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = clickhouse.ClickHouse(cls.folder)
        cls.addClassCleanup(cls.server.kill)

    def start_sink(self, topic, table):
        self.create(table, example("clickhouse.md", "customers-clickhouse.properties") | {
            "name": table, "port": self.server.port, "password": clickhouse.PASSWORD, "topics": topic,
            "topic2TableMap": f"{topic}={table}"})

    def wait_for_rows(self, query, rows):
        self.until(f"{query} gives {rows!r}", lambda: self.server.query(query) == rows)

    def test_the_guides_table_follows_changes_and_other_tables_say_why_they_do_not(self):
        page = (ROOT / "docs/guide/connect/clickhouse.md").read_text()
        self.server.query(re.findall(r"```sql\n(.*?)```", page, re.DOTALL)[1])
        topic = self.capture("customers", "id int PRIMARY KEY, name text, balance numeric", "(1, 'a', 1.5), (2, 'b', 2)")
        self.start_sink(topic, "customers")
        others = {"plain": (") ENGINE = MergeTree ORDER BY id", "no column to mark them"),
                  "named": (", is_deleted UInt8) ENGINE = ReplacingMergeTree ORDER BY (id, name)", "ORDER BY"),
                  "versioned": (", is_deleted UInt8) ENGINE = ReplacingMergeTree(id2, is_deleted) ORDER BY id",
                                "column id2")}
        for table, (rest, _) in others.items():
            self.server.query(f"CREATE TABLE {table} (id Int32, name String, id2 UInt32 DEFAULT 0{rest}")
            self.start_sink(topic, table)
        self.wait_for_rows("SELECT id, name, balance FROM customers FINAL ORDER BY id", "1\ta\t1.5\n2\tb\t2")
        self.postgres.run("DELETE FROM customers; INSERT INTO customers VALUES (2, 'c', NULL)", "shop")
        self.wait_for_rows("SELECT id, name, balance FROM customers FINAL", "2\tc\t\\N")
        self.assertNotIn("Note", self.status("customers"))
        self.postgres.run("ALTER TABLE customers ADD id2 int; UPDATE customers SET id2 = 7; TRUNCATE customers", "shop")
        for table, (_, reason) in others.items():
            self.wait_for_status(table, "keeps rows that the source has deleted", reason)
        self.wait_for_status("customers", "The field id2 isn't written", "was truncated")

    def test_a_deletion_reaches_a_row_in_another_partition_or_is_refused(self):
        topic = self.capture("sales", "id int PRIMARY KEY, day date NOT NULL", "(1, '2026-01-05'), (2, '2026-02-05')")
        for table, version in (("monthly", "_version"), ("unversioned", "")):
            self.server.query(f"CREATE TABLE {table} (id Int32, day Date, {version and '_version UInt64,'} "
                              f"__deleted UInt8) ENGINE = ReplacingMergeTree({version and '_version, __deleted'}) "
                              "PARTITION BY toYYYYMM(day) ORDER BY id")
            self.start_sink(topic, table)
        self.wait_for_rows("SELECT count() FROM monthly FINAL", "2")
        self.postgres.run("DELETE FROM sales WHERE id = 2; UPDATE sales SET day = '2025-12-05'", "shop")
        self.wait_for_rows("SELECT id, day FROM monthly FINAL", "1\t2025-12-05")
        self.wait_for_status("unversioned", "FAILED", "_version UInt64")

    def test_a_deletion_finds_a_key_with_a_local_time_in_another_zone(self):
        self.server.query("CREATE TABLE ticks (at DateTime64(6, 'Asia/Tokyo'), n Int32, __deleted UInt8) "
                          "ENGINE = ReplacingMergeTree ORDER BY at")
        self.start_sink(self.capture("ticks", "at timestamp PRIMARY KEY, n int", "('2024-01-01 10:00', 1)"), "ticks")
        self.wait_for_rows("SELECT n, __deleted FROM ticks FINAL", "1\t0")
        self.postgres.run("DELETE FROM ticks", "shop")
        self.wait_for_rows("SELECT n, __deleted FROM ticks FINAL", "0\t1")

    def test_a_rewritten_deletion_keeps_its_version(self):
        self.server.query("CREATE TABLE items (id Int32, name String, __lsn UInt64, is_deleted UInt8) "
                          "ENGINE = ReplacingMergeTree(__lsn, is_deleted) ORDER BY id")
        self.start_sink(self.capture("items", "id int PRIMARY KEY, name text", "(1, 'a'), (2, 'b')", {
            "transforms": "u", "transforms.u.type": "io.debezium.transforms.ExtractNewRecordState",
            "transforms.u.delete.tombstone.handling.mode": "rewrite", "transforms.u.add.fields": "lsn"}), "items")
        self.wait_for_rows("SELECT count() FROM items FINAL", "2")
        self.postgres.run("DELETE FROM items WHERE id = 1", "shop")
        self.wait_for_rows("SELECT id FROM items FINAL", "2")
        self.assertNotIn("Note", self.status("items"))


class SearchMappings(PipelineTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.server = opensearch.OpenSearch(cls.folder)
        cls.addClassCleanup(cls.server.kill)
        cls.server.start()

    def copy(self, index, *documents):
        self.produce(index, *documents)
        self.create(index, example("search.md", "people-search.properties") | {
            "name": index, "connection.url": self.server.url, "topics": index, "key.ignore": "true"})
        self.until("all documents have arrived", lambda: self.count(index, "*") == len(documents))

    def count(self, index, query):
        call(self.server.url, "POST", f"/{index}/_refresh")
        body = {"query": {"query_string": {"query": query}}}
        return call(self.server.url, "POST", f"/{index}/_count", body).json.get("count")

    def test_documents_without_a_schema_are_found_by_their_later_values(self):
        self.copy("events", '{"p":5,"user_id":1,"n":1,"day":"2024-01-01","in":[{"a.b":1}]}',
                  '{"p":4.5,"user_id":9007199254740993,"n":9007199254740993,"day":"n/a","in":[{"a.b":0.5}]}',
                  '{"user_id":9007199254740992,"n":9007199254740992,"m":1234567.89}', '{"m":1234567.88}')
        for query in ("p:[4.2 TO 4.7]", "user_id:9007199254740993", "n.long:9007199254740993", "m:1234567.89",
                      'day.keyword:"n/a"', "day:[2023-12-31 TO 2024-01-02]", "in.a.b:0.5"):
            self.assertEqual(self.count("events", query), 1, query)
        self.wait_for_status("events", "Query n.long", "Query day.keyword")

    def test_numbers_keep_their_fractions_after_a_rollover(self):
        call(self.server.url, "PUT", "/_index_template/shop", {"index_patterns": ["logs-shop-*"], "data_stream": {}})
        stream, amounts = "logs-shop-paid", ('{"amount":10}', '{"amount":0.75}')
        self.produce("paid", *amounts)
        self.create("paid", example("search.md", "people-search.properties") | {
            "name": "paid", "connection.url": self.server.url, "topics": "paid", "key.ignore": "true",
            "data.stream.type": "LOGS", "data.stream.dataset": "shop"})
        self.until("the documents arrive", lambda: self.count(stream, "*") == 2)
        call(self.server.url, "POST", f"/{stream}/_rollover")
        self.produce("paid", *amounts)
        self.until("the next ones arrive", lambda: self.count(stream, "*") == 4)
        self.assertEqual(self.count(stream, "amount:[0.5 TO 0.9]"), 2)

    def test_an_existing_mapping_is_extended_by_its_own_rules_and_its_losses_are_reported(self):
        call(self.server.url, "PUT", "/own", {"mappings": {
            "dynamic_templates": [{"texts": {"match_mapping_type": "string", "mapping": {"type": "keyword"}}}],
            "properties": {"cut": {"type": "long"}, "rounded": {"type": "float"}, "fine": {"type": "float"},
                           "lines": {"type": "nested"}, "closed": {"type": "object", "dynamic": False}}}})
        self.copy("own", '{"cut":4.5,"rounded":1234567.89,"fine":0.1,"lines":[{"q":1}],"closed":{"x":1},"tag":"a"}')
        fields = call(self.server.url, "GET", "/own/_mapping").json["own"]["mappings"]["properties"]
        self.assertEqual((fields["tag"]["type"], fields["lines"]["properties"]["q"]["type"]), ("keyword", "double"))
        self.assertNotIn("properties", fields["closed"])
        self.wait_for_status("own", "field cut of the index own", "field rounded of the index own")
        self.assertNotIn("field fine", self.status("own"))


if __name__ == "__main__":
    unittest.main()
