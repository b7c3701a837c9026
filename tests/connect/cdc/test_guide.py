"""The examples of docs/guide/connect/cdc.md, with the guide's own files."""

import shutil
import tempfile
import unittest
from pathlib import Path
from typing import Any

from capture import Pipeline
from testbed.guide import example, settings
from testbed.servers.databases import PASSWORD, MariaDb, Postgres

TABLES = """
CREATE TABLE customers (id serial PRIMARY KEY, name text NOT NULL, born date, note text DEFAULT 'none',
  story text NOT NULL);
ALTER TABLE customers ALTER story SET STORAGE EXTERNAL;
CREATE TABLE orders (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), customer int NOT NULL, total numeric(10,2),
  rate numeric, paid boolean NOT NULL, placed timestamptz NOT NULL DEFAULT now(), due timestamp,
  opens time, items jsonb, photo bytea);
"""
ROUND = """
INSERT INTO customers (name, born, note, story) SELECT 'Žofie ' || i, date '1950-01-01' + i * 99,
  nullif('a', chr(97 + i % 2)), repeat('long ', 10 + i % 10 / 9 * 600) FROM generate_series(1, 100) i;
INSERT INTO orders (customer, total, rate, paid, due, opens, items, photo)
  SELECT i, i / -8.0, i / 1000.0, i % 2 = 0, localtimestamp, localtime, jsonb_build_array(i), int4send(i)
  FROM generate_series(1, 100) i;
UPDATE customers SET name = name || '!' WHERE id % 3 = 0;
UPDATE customers SET id = -id WHERE id > 0 AND id % 20 = 19;
UPDATE orders SET paid = NOT paid, total = NULL WHERE customer % 7 = 0;
DELETE FROM customers WHERE id % 11 = {number};
DELETE FROM orders WHERE customer % 9 = {number};
"""
# The same text from both databases.
POSTGRES_ROWS = """
SELECT concat_ws('|', id, name, born, note, md5(story), {extra}) FROM customers UNION ALL
SELECT concat_ws('|', id, customer, total, rate::numeric(9,3), paid::int,
  to_char(placed AT TIME ZONE 'UTC', 'YYYY-MM-DD HH24:MI:SS.US'), to_char(due, 'YYYY-MM-DD HH24:MI:SS.US'),
  to_char(opens, 'HH24:MI:SS.US'), items, encode(photo, 'hex')) FROM orders"""
MARIADB_ROWS = """
SELECT concat_ws('|', id, name, born, note, md5(story), {extra}) FROM customers;
SELECT concat_ws('|', id, customer, total, cast(rate AS decimal(9,3)), paid, placed, due, opens,
  CONVERT(items USING utf8mb4), lower(hex(photo))) FROM orders"""


class Guide(unittest.TestCase):
    def setUp(self) -> None:
        folder = Path(tempfile.mkdtemp(prefix="moldau-cdc-"))
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        self.source = Postgres()
        self.addCleanup(self.source.remove)
        self.target = MariaDb()
        self.addCleanup(self.target.remove)
        self.pipeline = Pipeline(folder, {"consumer.heartbeat.interval.ms": 500, "key.converter": None,
                                          "value.converter": None}, has_registry=True)
        self.addCleanup(self.pipeline.close)

    def from_guide(self, name: str) -> dict[str, Any]:
        """With this test's addresses and password."""
        config = {key: text.replace("http://127.0.0.1:8081", self.pipeline.registry)
                           .replace("localhost:3306", f"127.0.0.1:{self.target.port}")
                  for key, text in example("cdc.md", f"{name}.properties").items()}
        if "connection.url" in config:
            return config | {"connection.password": PASSWORD}
        return config | {"database.hostname": "127.0.0.1", "database.port": self.source.port, "database.password": PASSWORD}

    def copied(self, extra: str = "NULL") -> list[str]:
        return sorted(self.target.try_run(MARIADB_ROWS.format(extra=extra), "copy").stdout.splitlines())

    def test_postgres_is_copied_through_avro_to_mariadb_although_the_worker_is_killed(self) -> None:
        self.source.run("CREATE DATABASE shop;")
        self.source.run(TABLES + ROUND.format(number=0), "shop")
        self.target.run("CREATE DATABASE copy;")
        self.pipeline.connectors = {name: self.from_guide(name) for name in ("copy-source", "copy-sink")}
        for number in (1, 2):
            before = self.copied()
            self.pipeline.start_worker()
            self.pipeline.until("some rows are copied", lambda: self.copied() != before)  # noqa: B023
            self.source.run(ROUND.format(number=number), "shop")
            self.pipeline.worker.kill()
            # The next worker has something to copy, even if this one had finished.
            self.source.run("INSERT INTO orders (customer, paid) VALUES (0, true);", "shop")
        self.source.run("ALTER TABLE customers ADD email text;"
                        "UPDATE customers SET email = 'a@b' WHERE id % 10 = 0;", "shop")
        self.pipeline.start_worker()
        expected = sorted(self.source.run(POSTGRES_ROWS.format(extra="email"), "shop").splitlines())
        self.assertGreater(len(expected), 400)
        self.pipeline.until("the tables are equal", lambda: self.copied("email") == expected)

        changes = self.pipeline.follow("shop.public.customers")
        plain_json = settings("cdc.md", "value.converter")
        self.pipeline.create("shop-changes", self.from_guide("shop-changes") | plain_json)
        count = int(self.source.run("SELECT count(*) FROM customers", "shop"))
        self.pipeline.until("the first example has read the table", lambda: len(changes.records()) == count)
        self.assertEqual({one["value"]["after"]["note"] for one in changes.records()}, {"a", None})

        self.source.run("ALTER TABLE customers ALTER email TYPE int USING length(email);", "shop")
        why = self.pipeline.until("the source has failed", lambda: self.pipeline.failure("copy-source"), may_fail=True)
        advice = "schema compatibility copy.public.customers-value --set NONE"
        self.assertIn(f"moldau {advice}", why)
        self.pipeline.tool(*advice.split(), "--schema-registry", self.pipeline.registry)
        self.pipeline.worker.ask("POST", "/connectors/copy-source/restart?includeTasks=true")
        expected = sorted(self.source.run(POSTGRES_ROWS.format(extra="email"), "shop").splitlines())
        self.pipeline.until("the converted column is copied", lambda: self.copied("email") == expected, may_fail=True)


if __name__ == "__main__":
    unittest.main()
