"""`latest` on the topic of a captured PostgreSQL table."""

import os
from random import Random

from sql_cases import SqlTest, parse_lines
from testbed.ports import free_port
from testbed.servers.databases import Postgres
from testbed.waiting import wait_until
from testbed.worker import Worker


def random_change(random):
    key, number = random.randrange(40), random.randrange(10**9)
    return random.choice(
        [
            f"INSERT INTO items VALUES ({key}, 'Grüße {key}', {number} / 100.0, {number}.{number}, current_date - {key}, "
            f"clock_timestamp(), clock_timestamp(), '{{\"n\": {number}}}', ARRAY[{key}, NULL]) ON CONFLICT DO NOTHING;",
            f"UPDATE items SET price = price + 0.01, name = NULL WHERE id % 7 = {key};",
            f"UPDATE items SET id = {number} WHERE id = {key};",
            f"DELETE FROM items WHERE id = {key};",
        ]
    )


class CapturedTable(SqlTest):
    def test_latest_equals_the_changing_table(self):
        random = Random(1)
        database = Postgres()
        self.addCleanup(database.remove)
        database.run(
            "CREATE TABLE items (id int PRIMARY KEY, name text, price numeric(12,2), ratio numeric, due date, "
            "seen timestamp, sent timestamptz, details jsonb, sizes int[]); INSERT INTO items VALUES (0, 'first');"
        )
        self.send("shop.public.items", [])
        worker = self.enterContext(
            Worker(
                "moldau",
                self.folder / "worker",
                self.broker.bootstrap,
                free_port(),
                properties={"plugin.path": os.environ["MOLDAU_CONNECTORS"]},
            )
        )
        worker.create("shop", {**database.connector("postgres", "shop"), "skipped.operations": "none"})
        for number, step in enumerate(["", "", "ALTER TABLE items ADD note text;", "TRUNCATE items;"], 1):
            database.run(
                step
                + "".join(random_change(random) for _ in range(100))
                + f"INSERT INTO items VALUES (-{number}, 'round {number}');"
            )
            wait_until(
                "the round is captured",
                lambda last=f"round {number}": any(
                    last.encode() in (one.value() or b"") for one in self.receive("shop.public.items")
                ),
                60,
            )
            expected = database.run("SET TimeZone = 'UTC'; SELECT to_json(items) FROM items ORDER BY id;")
            out, err = self.sql("--output", "json", "SELECT COLUMNS('^[^_]') FROM latest('shop.public.items') ORDER BY id")
            self.assertEqual((parse_lines(out), err), (parse_lines(expected.replace("+00:00", "Z")), ""))
        self.check_migrations(database)

    def check_migrations(self, database):
        """A default says nothing about the rows that are older than their column, and no event does."""
        database.run(
            "ALTER TABLE items ADD size int; ALTER TABLE items ALTER size SET DEFAULT 5; "
            "ALTER TABLE items ADD made timestamptz DEFAULT now(); INSERT INTO items (id, name) VALUES (-9, 'migrated');"
        )
        wait_until("the new row is captured",
                   lambda: any(b"migrated" in (one.value() or b"") for one in self.receive("shop.public.items")), 60)
        expected = database.run("SELECT to_json(q) FROM (SELECT id, size, id = -9 AS has_time FROM items ORDER BY id) q;")
        out, err = self.sql("--output", "json",
                            "SELECT id, size, made IS NOT NULL AS has_time FROM latest('shop.public.items') ORDER BY id")
        self.assertEqual(parse_lines(out), parse_lines(expected))
        self.assertIn('"made" is null for the rows', err)
