"""psql, pgbench and Python's drivers, with PostgreSQL as the reference."""

import asyncio
import datetime
import threading
import uuid
from decimal import Decimal

import asyncpg
import psycopg
import sqlalchemy
from reference_cases import COLUMNS, ReferenceTest, run_client
from testbed.servers.databases import Postgres

EXPRESSIONS = """SELECT 1::SMALLINT AS a, 2 AS b, count(*), sum(id), max(day),
    'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::UUID AS c,
    INTERVAL '-14 months 3 days 04:05:06.5' AS d, INTERVAL '0 days' AS e, '{"a": [1]}'::JSON AS f, 1e-5::FLOAT8 AS g,
    ARRAY[1.5, 0.25]::DECIMAL(5,2)[] AS h, ARRAY[DATE '2026-01-01'] AS i, 0.000001::DECIMAL(9,7) AS j FROM kinds"""
PARAMETERS = [
    True,
    2**40,
    0.1,
    Decimal("-12345.678900"),
    "'; --",
    b"\0\xff\\",
    datetime.date(1999, 12, 31),
    datetime.time(1, 2, 3, 4),
    datetime.datetime(1969, 1, 1, 1, 1, 1, 1),
    datetime.datetime(2026, 1, 1, tzinfo=datetime.UTC),
    datetime.timedelta(days=-3, seconds=5),
    uuid.UUID(int=2**127 + 5),
    ["a,b", None, '"'],
]
# DuckDB by itself gives other results for these.
DIALECT = r"""SELECT id / 2 AS a, -7 / id AS b, (id / 2.0)::FLOAT8 AS c, (sum(id) OVER () / count(*) OVER ())::FLOAT8 AS d,
    INTERVAL '1 hour' / (id / 2 + 1) AS e, 210.13::float * id AS f, round(0.12345::numeric * id, 4) AS g,
    'a_b' LIKE 'a\_b' AS h, 'axb' NOT ILIKE 'A\_b' AS i, words ~ 't' AS j FROM public.kinds ORDER BY day DESC"""
FUNCTIONS = """SELECT extract(hour FROM moment) / 8 = 1.5 AS a, date_part('second', clock), day::text, coalesce(words, '-'),
    left(words, 2), exists(SELECT 1), CASE WHEN flag THEN 1 END, (SELECT count(*)::int FROM kinds), extract(day FROM day),
    format('%s #%s', words, id), make_interval(days => 2, mins => id::int), width_bucket(id, 2, 4, 2), id / 2
    FROM kinds ORDER BY id"""
NESTED_JSON = """SELECT json_build_object('a', 1, 'b', 'x', 'c', json_agg(id ORDER BY id DESC) FILTER (WHERE flag)),
    json_build_array(1, 'x'), json_object_agg(id, flag), json_agg(k.* ORDER BY id) FROM (SELECT id, flag FROM kinds) k"""
# The forms of Superset's charts: a time grain, a time range, and the largest series.
CHART = """SELECT DATE_TRUNC('hour', instant) + INTERVAL '5 minutes' * FLOOR(EXTRACT(MINUTE FROM instant) / 5) AS instant,
    flag AS flag, sum(amount) AS "SUM(amount)", COUNT(*) AS count FROM public.kinds
    JOIN (SELECT flag AS flag__, sum(amount) AS mme_inner__ FROM public.kinds WHERE flag IS NOT NULL GROUP BY flag
          ORDER BY sum(amount) DESC LIMIT 2) AS series_limit ON flag = flag__
    WHERE day >= TO_DATE('1999-12-31', 'YYYY-MM-DD')
    AND instant < TO_TIMESTAMP('2026-07-01 10:00:00.000001', 'YYYY-MM-DD HH24:MI:SS.US') AND instant > to_timestamp(0)
    GROUP BY DATE_TRUNC('hour', instant) + INTERVAL '5 minutes' * FLOOR(EXTRACT(MINUTE FROM instant) / 5), flag
    ORDER BY "SUM(amount)" DESC LIMIT 100"""


def run_program(name, *words, **login):
    return run_client(Postgres.programs + name, *words, **login)


class PostgresTest(ReferenceTest):
    def connect(self):
        return self.enterContext(psycopg.connect(host="127.0.0.1", port=self.service.postgres_port, autocommit=True))

    def test_nested_json(self):
        def read(**login):
            with psycopg.connect(**login) as connection:
                return connection.execute(NESTED_JSON).fetchall()

        self.compare(read)

    def test_psql(self):
        for command in (
            "SELECT * FROM kinds ORDER BY id",
            "SELECT * FROM kinds WHERE id = 2",
            EXPRESSIONS,
            DIALECT,
            FUNCTIONS,
            "SELECT generate_series(DATE '2027-01-01', DATE '2027-01-02', INTERVAL '1 day')::date AS day",
            "SELECT generate_series(1, 3)",
            CHART,
            "SELECT id / 2 * 2 AS bucket, count(*) FROM kinds GROUP BY id / 2 * 2 ORDER BY 1",
            r"\copy (SELECT * FROM kinds ORDER BY id) TO stdout csv header",
            r"\copy (SELECT * FROM kinds ORDER BY id) TO stdout",
            "BEGIN; DECLARE c CURSOR FOR SELECT id FROM kinds ORDER BY id; "
            "FETCH c; FETCH 2 FROM c; FETCH ALL c; CLOSE c; END",
            r"\d kinds",
            "SET TimeZone = 'America/St_Johns'; SELECT instant, instant::DATE AS day FROM kinds ORDER BY id",
            "SELECT column_name, data_type, udt_name FROM information_schema.columns WHERE table_name = 'kinds' "
            "ORDER BY ordinal_position",
        ):
            with self.subTest(command):
                self.compare(lambda command=command, **login: run_program("psql", "-X", "-c", command, **login))
        self.produce("prices", {"price": "10.50"})
        self.addCleanup(self.ok, "topic", "delete", "prices")
        for command, wanted in (
            (r"\dt", "public|kinds|table"),
            (r"\d", "public|seeds|table"),
            (r"\dt+ k*", "public|kinds|table"),
            (r"\d+ seeds", "_offset|bigint"),
            (r"\dn", "public"),
            (r"\l", "moldau"),
            ("SELECT price / 2, sum(price) FROM prices GROUP BY price", "5.25|10.50"),
            ("FROM (SELECT id, flag FROM kinds) PIVOT (sum(id) FOR flag IN (true))", "4"),
            ("EXPLAIN SELECT sum(id) FROM kinds", "physical_plan"),
            ("COPY seeds (id) TO STDOUT (FORMAT csv, HEADER)", "id\n1\n"),
            ("SELECT public.id FROM (SELECT 1 AS id, {'id': 'field'} AS public FROM public.kinds, public.seeds)", "field"),
        ):
            with self.subTest(command):
                self.assertIn(
                    wanted, run_program("psql", "-XAt", "-c", command, host="127.0.0.1", port=self.service.postgres_port)
                )

    def test_pgbench_needs_no_engine(self):
        script = self.folder / "lookup.sql"
        script.write_text("\\set id random(1, 5)\nSELECT whole, words FROM kinds WHERE id = :id;\n")
        before = self.service.metric("lookups_total"), self.service.metric("query_seconds_count")
        for mode in ("simple", "extended", "prepared"):
            run_program(
                "pgbench", "-n", "-t", "50", "-M", mode, "-f", script, host="127.0.0.1", port=self.service.postgres_port
            )
        self.assertEqual(
            (self.service.metric("lookups_total"), self.service.metric("query_seconds_count")), (before[0] + 150, before[1])
        )

    def test_the_leading_part_of_a_key_needs_no_engine(self):
        self.create_view("pairs", "SELECT id % 2 AS odd, id, count(*) AS n FROM seeds GROUP BY ALL")
        self.addCleanup(
            self.ok, "sql", "--worker", f"http://{self.worker.name}", "DROP MATERIALIZED VIEW pairs DELETE TOPIC"
        )
        connection, before = self.connect(), self.service.metric("query_seconds_count")
        self.assertEqual(sorted(connection.execute("SELECT id FROM pairs WHERE odd = %s", [1])), [(1,), (3,)])
        self.assertEqual(connection.execute("SELECT odd FROM pairs WHERE odd = 0 LIMIT 1").fetchall(), [(0,)])
        self.assertEqual(self.service.metric("query_seconds_count"), before)
        self.assertEqual(connection.execute("SELECT odd FROM pairs WHERE id = 3").fetchall(), [(1,)])

    def test_psycopg(self):
        def read(**login):
            out = []
            with psycopg.connect(**login) as connection:
                for binary in (False, True):
                    cursor = connection.cursor(binary=binary)
                    queries = [("SELECT * FROM kinds ORDER BY id", None), (EXPRESSIONS, None)]
                    queries += [("SELECT * FROM kinds WHERE id = %s", [number]) for number in range(7)]
                    queries += [(f"SELECT {'%b' if binary else '%s'} AS x", [value]) for value in PARAMETERS[:-1]]
                    queries += [
                        (
                            "SELECT id FROM kinds WHERE id = ANY(%s) AND amount > %s ORDER BY id LIMIT %s",
                            [[1, 2, 3], Decimal("-0.5"), 5],
                        )
                    ]
                    # A text has no type.
                    queries += [
                        ("SELECT id FROM kinds WHERE amount BETWEEN %s AND %s", ["0.001", "10000.499"]),
                        ("SELECT id, id / %s AS x FROM kinds WHERE amount * %s > 11000 ORDER BY id", ["2", "1.1"]),
                        ("SELECT %s::numeric AS x, CAST(%s AS numeric) AS y", ["1.23456", Decimal("1.23456")]),
                    ]
                    for query, values in queries:
                        out.append(
                            (
                                cursor.execute(query, values).fetchall(),
                                [(one.name, one.type_code) for one in cursor.description],
                            )
                        )
                for query in (
                    "SELECT * FROM missing",
                    "SELECT missing FROM kinds",
                    "SELECT FROM WHERE (",
                    "SELECT 'x'::INTEGER",
                    "SELECT amount / 0 FROM kinds",
                ):
                    with self.assertRaises(psycopg.Error) as raised, connection.transaction():
                        connection.execute(query)
                    out.append(raised.exception.sqlstate)
                with connection.cursor("paged") as cursor:
                    cursor.execute("SELECT id FROM kinds WHERE id > %s ORDER BY id", [1])
                    out += [cursor.fetchmany(2), cursor.fetchall()]
                self.assertRaises(psycopg.DataError, connection.execute, "SELECT id FROM kinds WHERE id = %s", ["1.5"])
            return out

        self.compare(read)
        with self.assertRaises(psycopg.errors.ReadOnlySqlTransaction):
            self.connect().execute("DELETE FROM kinds")

    def test_asyncpg(self):
        casts = [
            "BOOLEAN",
            "BIGINT",
            "FLOAT8",
            "NUMERIC",
            "TEXT",
            "BYTEA",
            "DATE",
            "TIME",
            "TIMESTAMP",
            "TIMESTAMPTZ",
            "INTERVAL",
            "UUID",
            "TEXT[]",
        ]

        async def read(dbname, **login):
            async with asyncpg.create_pool(database=dbname, min_size=1, max_size=1, **login) as pool:
                out = [await pool.fetch("SELECT * FROM kinds ORDER BY id"), await pool.fetch(EXPRESSIONS)]
                row = await pool.fetchrow("SELECT * FROM kinds WHERE id = $1", 3)
                for name in COLUMNS:
                    out.append(
                        await pool.fetch(f"SELECT id FROM kinds WHERE {name} = $1 ORDER BY id LIMIT $2", row[name], 5)
                    )
                for value, cast in zip(PARAMETERS, casts, strict=True):
                    out.append(await pool.fetch(f"SELECT $1::{cast} AS x", value))
                out.append(
                    await pool.fetch(
                        "SELECT id FROM kinds WHERE id = ANY($1) AND ($2::TEXT IS NULL OR words = $2) "
                        "AND amount * $3 > 1 ORDER BY id",
                        [1, 3],
                        None,
                        Decimal("0.5"),
                    )
                )
                async with pool.acquire() as connection, connection.transaction():
                    out.append([row async for row in connection.cursor("SELECT id FROM kinds ORDER BY id", prefetch=3)])
                return [[dict(row) for row in rows] for rows in out]

        self.compare(lambda **login: asyncio.run(read(**login)))

    def test_sqlalchemy(self):
        def read(driver, dbname, user, **login):
            engine = sqlalchemy.create_engine(
                sqlalchemy.URL.create(f"postgresql+{driver}", username=user, database=dbname, **login)
            )
            self.addCleanup(engine.dispose)
            table = sqlalchemy.Table("kinds", sqlalchemy.MetaData(), autoload_with=engine)
            inspector = sqlalchemy.inspect(engine)
            with engine.connect() as connection:
                rows = [
                    connection.execute(query).all()
                    for query in (
                        table.select().order_by(table.c.id),
                        table.select().where(table.c.id == 2),
                        sqlalchemy.select(table.c.id // 3).order_by(table.c.id).execution_options(yield_per=3),
                        sqlalchemy.select(sqlalchemy.func.count()).where(
                            table.c.twice == 0.1, table.c.amount < Decimal("0.0001")
                        ),
                    )
                ]
            return (
                rows,
                [(column.name, repr(column.type), column.nullable) for column in table.columns],
                inspector.get_schema_names(),
                sorted(inspector.get_table_names()),
                inspector.get_view_names(),
                inspector.has_table("missing"),
            )

        for driver in ("psycopg", "psycopg2"):
            with self.subTest(driver):
                self.compare(lambda driver=driver, **login: read(driver, **login))

    def test_a_query_can_be_cancelled(self):
        connection, ended = self.connect(), threading.Event()

        def cancel():
            while not ended.wait(0.1):
                connection.cancel_safe()

        endless = "SELECT sum(range) FROM range(10000000000000)"
        thread = threading.Thread(target=cancel)
        thread.start()
        try:
            self.assertRaisesRegex(psycopg.errors.QueryCanceled, "cancelled", connection.execute, endless)
        finally:
            ended.set()
            thread.join()
        connection.execute("SET statement_timeout = 200")
        self.assertRaisesRegex(psycopg.errors.QueryCanceled, "200 ms", connection.execute, endless)

    def test_waiting_and_a_prepared_statement_after_a_change_of_columns(self):
        self.produce("clicks", {"page": "a"})
        self.create_view("pages", "SELECT page, count(*) AS n FROM clicks GROUP BY ALL")
        self.addCleanup(self.ok, "topic", "delete", "clicks", "pages")

        async def read():
            connection = await asyncpg.connect(
                host="127.0.0.1", port=self.service.postgres_port, server_settings={"moldau.wait": "on"}
            )
            query = "SELECT n FROM pages WHERE page = $1"
            for count in (2, 3):
                self.produce("clicks", {"page": "a"})
                self.assertEqual(await connection.fetchval(query, "a"), count)
            self.create_view("pages", "SELECT page, count(*) / 2 AS n FROM clicks GROUP BY ALL", "CREATE OR REPLACE")
            self.assertEqual(await connection.fetchval(query, "a"), 1.5)
            await connection.close()

        asyncio.run(read())
