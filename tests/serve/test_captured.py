"""A captured table and its views have the types and the answers of the table itself."""

import asyncio

import asyncpg
import psycopg
from reference_cases import ComparingTest
from testbed.waiting import wait_until

FIRST, SECOND = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "0b5e1c2d-0000-4000-8000-00000000000f"
ITEMS = '"shop.public.items"'
VIEWS = {
    "priced": f"SELECT id, code, qty, level, qty::BIGINT * price AS cost FROM {ITEMS}",
    "totals": f"SELECT code, id, coalesce(sum(qty + 1), 0) AS n, max(level) AS top FROM {ITEMS} GROUP BY code, id",
    "chosen": f"SELECT id, code || '!' AS label FROM priced WHERE code IN ('c1', 'c2 ') AND id <> '{SECOND.upper()}'",
}
QUERIES = [
    f"SELECT id, code, qty, level FROM {ITEMS} ORDER BY id",
    *(f"SELECT * FROM {name} ORDER BY id" for name in VIEWS),
    *(f"SELECT id, qty, level FROM {name} WHERE id = '{FIRST.upper()}'" for name in (ITEMS, "priced")),
    "SELECT * FROM totals WHERE code = 'c1'",
    f"SELECT sum(qty) / 7 AS a, sum(level), max(qty) / 2 AS b, sum(qty) FILTER (WHERE code = 'c1') AS c FROM {ITEMS}",
    "SELECT sum(qty) OVER (ORDER BY id) / 7 AS a, n / 7 AS b FROM priced JOIN totals USING (id) ORDER BY id",
    "SELECT length(code)::int, code::text, code LIKE 'c_' AS a, code > 'c1' AS b, code = 'c1 ' AS c "
    "FROM priced ORDER BY id",
    f"""SELECT doc->'a'->>'b' = '1' AS a, doc @> '{{"a": {{"b": 1.0}}}}' AS b, doc @> '{{"b": 1}}' AS c, '{{}}' <@ doc AS d,
    doc ? 'tags' AS e, doc ?| ARRAY['x', 'a'] AS f, doc ?& '{{a,"tags"}}' AS g, doc #>> '{{tags, -1}}' AS h,
    (doc #> ARRAY['a', 'b'])::text AS i, doc->'tags' @> '"x"' AND doc->'tags' ? 'y z' AS j, doc->'tags'->>0 AS k,
    (doc || '{{"a": 2}}'::jsonb)->>'a' AS l, ARRAY[qty, 1] @> ARRAY[1] AS m,
    NULL::jsonb ? 'a' AS n FROM {ITEMS} ORDER BY id""",
]


class CapturedTest(ComparingTest):
    def test_types_comparisons_and_a_migration(self):
        service = self.service
        self.postgres.run(
            "CREATE TABLE items (id uuid PRIMARY KEY, code char(6), qty int, price int, level smallint, doc jsonb);"
            f"""INSERT INTO items VALUES ('{FIRST}', 'c1', 100000, 100000, -3, '{{"a": {{"b": 1}}, "tags": ["x", "y z"]}}'),
            ('{SECOND}', 'c2', 4, 1, NULL, '{{"b": 1}}'); CREATE VIEW {ITEMS} AS SELECT * FROM items;"""
            + "".join(f"CREATE VIEW {name} AS {query};" for name, query in VIEWS.items())
        )
        self.worker.create("shop", self.postgres.connector("postgres", "shop"))
        wait_until("it is captured", lambda: service.ask(f"/views/shop.public.items/rows/{SECOND.upper()}").status == 200)
        for name, query in VIEWS.items():
            self.create_view(name, query)

        def read(**login):
            with psycopg.connect(**login) as connection:
                cursors = [connection.cursor(binary=True).execute(query) for query in QUERIES]
                # A `char(n)` is `text` here, and a `jsonb` is `json`.
                same = {1042: 25, 3802: 114}
                return [
                    (one.fetchall(), [(each.name, same.get(each.type_code, each.type_code)) for each in one.description])
                    for one in cursors
                ]

        async def read_with_parameters(dbname, **login):
            connection = await asyncpg.connect(database=dbname, **login)
            rows = [
                *await connection.fetch("SELECT * FROM priced WHERE id = $1", FIRST),
                *await connection.fetch(f"SELECT id FROM {ITEMS} WHERE qty = $1 AND doc @> $2", 4, '{"b": 1}'),
                *await connection.fetch("SELECT json_agg(qty)::text FROM priced WHERE qty = $1", 4),
            ]
            await connection.close()
            return [dict(row) for row in rows]

        self.compare(read)
        self.assertEqual(len(self.compare(lambda **login: asyncio.run(read_with_parameters(**login)))), 3)
        self.assertEqual(service.ask(f"/views/totals/rows/c1/{FIRST.upper()}").json["n"], 100001)
        # Only PostgreSQL's port computes with 32 bits.
        self.assertEqual(service.rows(f"SELECT qty * price FROM {ITEMS} WHERE id = $1", FIRST.upper()), [(10**10,)])

        self.postgres.run(
            f"DROP VIEW {ITEMS} CASCADE; ALTER TABLE items ALTER qty TYPE bigint; UPDATE items SET qty = {2**40};"
        )
        wait_until("the view goes on", lambda: service.ask(f"/views/priced/rows/{SECOND}").json.get("qty") == 2**40)
        with psycopg.connect(host="127.0.0.1", port=service.postgres_port) as connection:
            for query in (f"SELECT qty FROM priced WHERE id = '{SECOND}'", "SELECT max(qty) FROM priced"):
                self.assertEqual(connection.execute(query).fetchall(), [(2**40,)])
