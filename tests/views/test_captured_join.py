"""A join of captured PostgreSQL tables reaches a table through the SQL sink, and equals PostgreSQL's own answer.
A captured transaction enters a view whole.
"""

import functools
import json
from decimal import Decimal
from random import Random

from view_cases import ViewTest

from testbed.servers.databases import MariaDb, Postgres
from testbed.waiting import poll, wait_until

QUERY = ("SELECT c.country, o.day, sum(o.total) AS total, count(*) AS orders, max(o.paid) AS paid "
         "FROM {} o JOIN {} c ON o.customer_id = c.id GROUP BY c.country, o.day")


def random_change(random):
    order, customer, country = random.randrange(60), random.randrange(8), random.choice(["'AT'", "'CZ'", "NULL"])
    return random.choice([
        f"INSERT INTO orders VALUES ({order}, {customer}, {order} * 1.07, current_date - {order % 3}, clock_timestamp()) "
        "ON CONFLICT (id) DO UPDATE SET total = orders.total + 0.01;",
        f"INSERT INTO customers VALUES ({customer}, {country}) ON CONFLICT (id) DO UPDATE SET country = {country};",
        f"DELETE FROM orders WHERE id = {order};" if order % 5 else f"DELETE FROM customers WHERE id = {customer};"])


class CapturedJoin(ViewTest):
    def test_the_table_equals_the_query(self):
        random, database = Random(1), Postgres()
        self.addCleanup(database.remove)
        database.run("CREATE TABLE customers (id int PRIMARY KEY, country text); INSERT INTO customers VALUES (0, 'CZ');"
                     "CREATE TABLE orders (id int PRIMARY KEY, customer_id int, total numeric(12,2), day date, "
                     "paid timestamptz); INSERT INTO orders VALUES (0, 0, 1, current_date, now());")
        source = database.connector("postgres", "shop") | {"table.include.list": "public.customers,public.orders"}
        self.configure("revenue", QUERY.format("shop.public.orders", "latest('shop.public.customers')"))
        self.worker.create("shop", source)
        wait_until("the view has a row", lambda: self.current("revenue"), details=lambda: self.task("revenue"))
        self.worker.create("sink", {
            "connector.class": "JdbcSinkConnector", "topics": "revenue", "auto.create": "true", "insert.mode": "upsert",
            "connection.url": f"jdbc:postgresql://127.0.0.1:{source['database.port']}/postgres",
            "connection.user": source["database.user"], "connection.password": source.get("database.password", ""),
            "pk.mode": "record_key", "delete.enabled": "true"})
        wait_until("the sink creates its table", lambda: database.run("SELECT to_regclass('revenue');").strip(),
                   details=lambda: self.task("sink"))
        for _ in range(3):
            database.run("".join(random_change(random) for _ in range(100)))
            wanted = database.run(QUERY.format("orders", "customers") + " ORDER BY 1, 2;")
            stored = poll(lambda: database.run("SELECT country, day, total, orders, paid FROM revenue ORDER BY 1, 2;"),
                          wanted.__eq__, 60)
            self.assertEqual(stored, wanted, (self.task("revenue"), self.task("sink")))
        types = database.run("SELECT concat_ws(', ', pg_typeof(day), pg_typeof(total), pg_typeof(paid)) "
                             "FROM revenue LIMIT 1;")
        self.assertEqual(types.strip(), "date, numeric, timestamp with time zone")
        database.run("ALTER TABLE orders RENAME total TO amount; UPDATE orders SET amount = amount + 1;")
        self.assertIn("no longer has the column", self.wait_for_state("revenue", "FAILED"))

    def test_a_chain_ranks_an_enum_and_rounds_money_as_postgresql_does(self):
        database = Postgres()
        self.addCleanup(database.remove)
        database.run("CREATE TYPE stage AS ENUM ('new', 'paid', 'done');"
                     "CREATE TABLE tickets (id int PRIMARY KEY, team int, stage stage NOT NULL, cost numeric(8,2));"
                     "INSERT INTO tickets VALUES (1, 1, 'new', 141.76), (2, 1, 'done', 141.77), (3, 2, 'paid', 7);")
        self.worker.create("desk", database.connector("postgres", "desk"))
        self.addCleanup(lambda: self.worker.ask("DELETE", "/connectors/desk"))
        wait_until("the snapshot is there", lambda: "desk.public.tickets" in self.topics() and len(
            self.receive("desk.public.tickets")) == 3, details=lambda: self.task("desk"))
        self.create("staged", "SELECT * EXCLUDE (stage), stage FROM desk.public.tickets")
        self.create("teams", "SELECT team, max(stage) AS last, round(avg(cost), 2) AS cost FROM staged GROUP BY team")
        self.create("stages", "SELECT last, count(*) AS n FROM teams WHERE last > 'new' GROUP BY last")
        # Its state has ranks, and its input soon lacks the records to compute them again.
        self.create("furthest", "SELECT max(stage) AS stage FROM topic('desk.public.tickets')")
        # The connector has then described the table with the earlier labels.
        database.run("UPDATE tickets SET cost = 1 WHERE id = 3;")
        self.expect("teams", [(1, "done", Decimal("141.77")), (2, "paid", Decimal("1.0"))])
        self.expect("stages", [("done", 1), ("paid", 1)])
        self.expect("furthest", [("done",)])
        self.pause("furthest")
        database.run("ALTER TYPE stage ADD VALUE 'approved' AFTER 'paid';")
        database.run("DELETE FROM tickets WHERE id = 2; INSERT INTO tickets VALUES (4, 2, 'approved', 2);")
        self.expect("teams", [(1, "new", Decimal("141.76")), (2, "approved", Decimal("1.5"))])
        self.expect("stages", [("approved", 1)])
        self.tool("topic", "alter", "desk.public.tickets", "-c", "cleanup.policy=delete")
        self.tool("topic", "delete-records", "desk.public.tickets", "0:1")
        self.resume("furthest")
        self.assertRegex(self.wait_for_state("furthest", "FAILED"), "(?s)new label.*view.discard.history")

    def test_a_chain_ranks_the_enums_of_an_array_in_plain_json(self):
        database = Postgres()
        self.addCleanup(database.remove)
        database.run("CREATE TYPE stage AS ENUM ('new', 'paid', 'done');"
                     "CREATE TABLE parcels (id int PRIMARY KEY, stage stage DEFAULT 'new', steps stage[]);"
                     "INSERT INTO parcels VALUES (1, 'done', '{new,done}'), (2, 'paid', '{new,paid}');")
        self.worker.create("post", database.connector("postgres", "post") | {
            "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"})
        self.addCleanup(lambda: self.worker.ask("DELETE", "/connectors/post"))
        wait_until("the snapshot is there", lambda: "post.public.parcels" in self.topics() and len(
            self.receive("post.public.parcels")) == 2, details=lambda: self.task("post"))
        self.create("tracked", "SELECT id, stage, steps FROM post.public.parcels")
        self.create("reached", "SELECT max(stage) AS stage, max(step) AS step, max(steps) AS steps "
                               "FROM (SELECT *, unnest(steps) AS step FROM tracked)")
        # The connector has then described the table with the earlier labels.
        database.run("UPDATE parcels SET stage = 'new' WHERE id = 1;")
        self.expect("reached", [("paid", "done", ["new", "done"])])
        database.run("ALTER TYPE stage ADD VALUE 'archived';")
        database.run("UPDATE parcels SET steps = '{new,archived}' WHERE id = 2;")
        self.expect("reached", [("paid", "archived", ["new", "archived"])])

    def test_only_the_views_of_a_table_wait_for_its_incremental_snapshot(self):
        database = Postgres()
        self.addCleanup(database.remove)
        database.run("CREATE TABLE signals (id text PRIMARY KEY, type text, data text);"
                     "CREATE TABLE stock (id int PRIMARY KEY, n int); CREATE TABLE sales (id int PRIMARY KEY);"
                     "INSERT INTO stock SELECT generate_series(1, 2000), 1; INSERT INTO sales VALUES (1);")
        self.worker.create("store", database.connector("postgres", "store") | {
            "signal.data.collection": "public.signals", "incremental.snapshot.chunk.size": "5", "transforms": "route",
            "transforms.route.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.route.regex": r"store\.public\.(.*)", "transforms.route.replacement": "store_$1"})
        self.addCleanup(lambda: self.worker.ask("DELETE", "/connectors/store"))
        wait_until("the snapshot is there", lambda: {"store_stock", "store_sales"} <= self.topics(),
                   details=lambda: self.task("store"))
        self.create("stocked", "SELECT sum(n) AS n FROM store_stock")
        self.create("sold", "SELECT count(*) AS n FROM store_sales")
        self.create("unsold", "SELECT max(a.n - b.n) AS n FROM stocked a, sold b")
        self.expect("unsold", [(1999,)])
        database.run("""INSERT INTO signals VALUES ('0', 'execute-snapshot', '{"data-collections": ["public.stock"]}'),
                        ('1', 'pause-snapshot', NULL);""")
        # The first statement changes every row without an event.
        database.run("ALTER TABLE stock ALTER n TYPE int USING n * 2; INSERT INTO sales VALUES (2);")
        self.expect("sold", [(2,)])
        database.run("INSERT INTO signals VALUES ('2', 'resume-snapshot', NULL);")
        self.expect("unsold", [(3998,)])
        self.assertEqual([value["n"] for _, value in self.changes("stocked")], [2000, 4000])
        self.assertEqual([value["n"] for _, value in self.changes("unsold")], [1999, 3998])


class PostgresTransfers(ViewTest):
    def start_database(self):
        """Returns the server, its database's name, and its function that sleeps."""
        return Postgres(), "postgres", "pg_sleep"

    def test_a_transaction_enters_whole_across_tables_views_and_restarts(self):
        random, (server, database, sleep) = Random(1), self.start_database()
        self.addCleanup(server.remove)
        run, prefix = functools.partial(server.run, database=database), f"bank.{server.schema(database)}"
        run("".join(f"CREATE TABLE {name} (id int PRIMARY KEY, balance int); "
                    f"INSERT INTO {name} VALUES (0, 0), (1, 0), (2, 0), (3, 0), (4, 0);" for name in ("giro", "savings")))
        source = server.connector(database, "bank") | {"max.batch.size": "7"}
        self.worker.create("bank", source)
        self.addCleanup(lambda: self.worker.ask("DELETE", "/connectors/bank"))
        wait_until("the snapshot is there", lambda: f"{prefix}.savings" in self.topics() and len(
            self.receive(f"{prefix}.savings")) == 5, details=lambda: self.task("bank"))

        def list_cut_sizes():
            cuts = (json.loads(one.headers()[0][1]) for one in self.receive("_moldau-capture-commits"))
            return {sum(sum(ends) for topic, ends in cut["read"].items() if topic.startswith(prefix)) for cut in cuts}

        # The snapshot's ten rows take two polls.
        wait_until("the snapshot has its cut", lambda: 10 in list_cut_sizes(), details=list_cut_sizes)
        self.assertEqual(list_cut_sizes(), {0, 10})
        total = "SELECT sum(balance) AS total, sum(abs(balance)) AS moved FROM {}"
        for name in ("giro", "savings"):
            self.create(f"in_{name}", total.format(f"{prefix}.{name}"))
        self.create("direct", total.format(f"(FROM {prefix}.giro UNION ALL FROM {prefix}.savings)"))
        self.create("chained", "SELECT max(c.total + s.total) AS total, max(c.moved + s.moved) AS moved "
                               "FROM in_giro c, in_savings s")

        def transfer():
            amount = random.randrange(1, 100)
            return (f"BEGIN; UPDATE giro SET balance = balance - {amount} WHERE id = {random.randrange(5)};"
                    f"UPDATE savings SET balance = balance + {amount} WHERE id = {random.randrange(5)}; COMMIT;"
                    f"SELECT {sleep}({random.choice([0, 0, 0.02])});")

        for is_killed in (False, True, False):
            run("".join(transfer() for _ in range(200)))
            if is_killed:
                configs = {name: self.worker.ask("GET", f"/connectors/{name}/config").json
                           for name in self.worker.ask("GET", "/connectors").json}
                self.worker.kill()
                self.use(self.start_worker())
                for name, config in (configs | {"bank": source}).items():
                    self.worker.create(name, config)
            moved = int(run("SELECT 2 * sum(balance) FROM savings;"))
            for view in ("direct", "chained"):
                self.expect(view, [(0, moved)])
        for view in ("direct", "chained"):
            self.assertEqual({value["total"] for _, value in self.changes(view)}, {0}, view)
            self.assertGreater(len(self.changes(view)), 3)


class MariaDbTransfers(PostgresTransfers):
    """MySQL's connector has the same reader of the log."""

    def start_database(self):
        server = MariaDb()
        server.run("CREATE DATABASE money;")
        return server, "money", "sleep"
