"""The guide's examples in the pairs that its pages suggest."""

import json
import re
import struct
import unittest
from decimal import Decimal

from pipelines import PipelineTest
from testbed import ROOT
from testbed.guide import example, fenced_blocks, setting_blocks, settings
from testbed.servers import databases

# Each is a page and a text that only one of its blocks of settings has.
BLOCKS = {
    "worker": ("index.md", "bootstrap.servers"), "results": ("sql.md", "auto.create=true\n    insert.mode"),
    "mariadb": ("cdc-mysql.md", "connector.class"), "signals": ("cdc-signals.md", "signal.data.collection"),
    "captured_json": ("cdc.md", "value.converter"), "plain_json": ("formats.md", "schemas.enable"),
    "windows": ("formats.md", "windowed"), "avro": ("registry-converters.md", "AvroConverter"),
    "entries": ("files.md", "multiline.start"), "parser": ("sql-transform.md", "parse,errors"),
    "rekey": ("transforms.md", "ValueToKey"), "dead_letters": ("runtime.md", "deadletterqueue"),
}
# tests/connect/test_commands.py, tests/sql/test_transform.py, tests/connect/test_exactly_once.py,
# test_migrations.py and tests/connect/test_kafka.py run these.
RUN_ELSEWHERE = [("index.md", "name=numbers"), ("sql-transform.md", "transforms=large"),
                 ("exactly-once.md", "exactly.once"), ("cdc.md", "ByLogicalTableRouter"),
                 ("kafka-worker.md", "consumer.isolation.level")]


def lines(name):
    return settings(*BLOCKS[name])


class Coverage(unittest.TestCase):
    def test_every_example_has_a_test(self):
        sources = [path.read_text() for path in (ROOT / "tests").rglob("test_*.py")]
        for page in sorted(path.name for path in (ROOT / "docs/guide/connect").glob("*.md")):
            markers = [marker for name, marker in (*BLOCKS.values(), *RUN_ELSEWHERE) if name == page]
            for block in setting_blocks(page):
                self.assertTrue(any(marker in block for marker in markers), f"no test runs this in {page}:\n{block}")
            for name in re.findall(r"^# ([\w-]+)\.properties$", (ROOT / "docs/guide/connect" / page).read_text(), re.M):
                # A test may put the names of a source and its sink together.
                stem = re.sub(r"-(source|sink)$", "", name)
                self.assertTrue(any("example(" in text and stem in text for text in sources), f"no test runs {name}")


class Pairs(PipelineTest):
    def test_the_first_postgres_source_feeds_a_copy_and_plain_json_and_obeys_a_signal(self):
        page = (ROOT / "docs/guide/connect/cdc-signals.md").read_text()
        self.postgres.run(re.findall(r"^    (CREATE TABLE .*)$", page, re.M)[0]
                          + "CREATE TABLE customers (id int PRIMARY KEY, credit numeric(9,2), born date, note text "
                          "DEFAULT 'none'); INSERT INTO customers VALUES (1, 2.5, '1980-01-02', NULL), (2, 0, NULL, 'b')",
                          "shop")
        source = example("cdc.md", "shop-changes.properties") | {
            "database.hostname": "127.0.0.1", "database.port": self.postgres.port, "database.password": databases.PASSWORD}
        topic = "shop.public.customers"
        self.create("shop-changes", source | lines("signals"))
        self.create("copy", self.jdbc("copies") | {"connector.class": "JdbcSink", "topics": topic})
        self.create("log", self.file_sink(topic, "customers"))
        self.until("the rows arrive", lambda: len(self.postgres_rows("customers")) == 2)
        self.postgres.run("DELETE FROM customers WHERE id = 2", "shop")
        self.until("the copy is equal", lambda: self.postgres_rows("customers") == self.postgres_rows("customers", "shop"))
        self.postgres.run("INSERT INTO debezium_signal VALUES ('1', 'execute-snapshot', "
                          """'{"data-collections": ["public.customers"]}')""", "shop")
        self.until("the row comes again", lambda: [row["id"] for row in self.file_rows("customers")] == [1, 2, 2, 1])

        own = {"name": "plain", "topic.prefix": "plain", "slot.name": "plain", "publication.name": "plain"}
        self.tool("topic", "create", "plain.public.customers")
        self.create("plain", source | own | lines("captured_json"))
        event = json.loads(self.tool("consume", "plain.public.customers", "-c", 1, "-f", "%s"), parse_float=Decimal)
        self.assertEqual(event["after"], {"id": 1, "credit": Decimal("2.50"), "born": 3653, "note": None})

    def test_the_first_mariadb_source_feeds_a_copy_with_its_prices(self):
        server = databases.MariaDb()
        self.addCleanup(server.remove)
        server.run("CREATE DATABASE shop; CREATE TABLE shop.orders (id int PRIMARY KEY, price decimal(9,2));"
                   "INSERT INTO shop.orders VALUES (1, 2.5)")
        self.create("shop", lines("mariadb") | {"database.port": server.port, "database.user": "ada",
                                                            "database.password": databases.PASSWORD})
        self.create("prices", self.postgres_sink("live.shop.orders", "prices"))
        self.until("the row arrives", lambda: self.postgres_rows("prices") == [{"id": 1, "price": Decimal("2.50")}])
        self.assertEqual(self.postgres_types("prices"), {"id": "int4", "price": "numeric"})

    def test_the_csv_source_feeds_the_sql_sink_in_each_format(self):
        (self.folder / "orders.csv").write_text(fenced_blocks("connect/files.md", "csv")[0])
        source = example("files.md", "orders-csv.properties") | {"files": self.folder / "orders*.csv"}
        registry = {"value.converter.schema.registry.url": self.registry}
        rekey = lines("rekey") | {"transforms": f"numbers,{lines('rekey')['transforms']}"}
        self.create("as_shown", source | {"name": "as_shown", "topic": "as_shown"})
        self.create("as_avro", source | lines("avro") | registry | {"name": "as_avro", "topic": "as_avro"})
        self.create("keyed", source | lines("plain_json") | rekey | {"name": "keyed", "topic": "keyed"})
        self.create("shown", self.postgres_sink("as_shown", "shown") | {"auto.create": "true"})
        self.create("avro", self.postgres_sink("as_avro", "avro") | {"auto.create": "true"} | registry)
        self.create("rekeyed", self.postgres_sink("shop-keyed", "rekeyed") | lines("results"))
        expected = [json.loads(line) for line in fenced_blocks("connect/files.md", "json")[0].splitlines()]
        for table in ("shown", "avro", "rekeyed"):
            self.until(f"{table} has the rows", lambda table=table: self.postgres_rows(table) == expected)

    def test_datagens_orders_become_a_table(self):
        self.create("orders-datagen", example("datagen.md", "orders-datagen.properties")
                    | {"iterations": 3, "max.interval": 1})
        self.create("generated", self.postgres_sink("orders", "generated") | {"auto.create": "true"})
        self.until("the orders arrive", lambda: len(self.postgres_rows("generated")) == 3)
        sent = self.tool("consume", "orders", "-c", 3, "-f", "%s\\n").splitlines()
        self.assertEqual(self.postgres_rows("generated"), [json.loads(line, parse_float=Decimal) for line in sent])

    def test_the_log_parser_keeps_a_stack_trace(self):
        (self.folder / "app.log").write_text("2026-01-31T12:00:00Z 200 /\n2026-01-31T12:00:01Z 503 /cart\n  at pay()\n"
                                             "2026-01-31T12:00:02Z 200 /\n")
        self.create("logs", example("files.md", "logs-source.properties") | lines("entries")
                    | {"files": self.folder / "app*.log"})
        self.create("errors", self.postgres_sink("shop-logs", "errors") | {"auto.create": "true"} | lines("parser"))
        self.until("the error arrives", lambda: self.postgres_rows("errors"))
        self.assertEqual(self.postgres_rows("errors"),
                         [{"time": "2026-01-31T12:00:01+00:00", "status": 503, "path": "/cart\n  at pay()"}])

    def test_counts_per_window_become_rows_and_a_bad_one_a_dead_letter(self):
        # Every byte is ASCII, so that it passes through a text.
        key = (b"tea" + struct.pack(">q", 0x0100)).decode()
        values = [struct.pack(">q", 1).decode(), "short", struct.pack(">q", 2).decode()]
        self.tool("produce", "counts", "--json",
                  stdin="".join(json.dumps({"key": key, "value": one}) + "\n" for one in values))
        self.create("counts", self.sqlite_sink("counts", "counts") | lines("results") | lines("windows")
                    | lines("dead_letters"))
        self.until("the last count arrives",
                   lambda: [(row["key"], row["record_value"]) for row in self.sqlite_rows("counts")] == [("tea", 2)])
        self.assertEqual(self.tool("consume", "orders-dlq", "-c", 1, "-f", "%s"), "short")


if __name__ == "__main__":
    unittest.main()
