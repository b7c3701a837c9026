"""Rows, queries and subscriptions over HTTP."""

import contextlib
import http.client
import json
import socket
from decimal import Decimal

from serve_cases import ServeTest
from testbed.ports import free_port
from testbed.serving import Service, Subscriber
from testbed.tool import run
from testbed.waiting import wait_until

from tests.console.services import Console


def next_after_rebuild(subscriber):
    """A subscriber may also hear that the view is loading, and then that it is up to date."""
    while True:
        event = subscriber.next()
        if event.name != "status" or "is still reading" not in (event.data["warning"] or "is still reading"):
            return event


class HttpTest(ServeTest):
    def subscribe(self, path):
        subscriber = Subscriber(self.service, path)
        self.addCleanup(subscriber.close)
        return subscriber

    def test_a_view_through_its_life(self):
        service = self.service
        self.produce("orders", {"city": "Prague", "amount": 10.5}, {"city": "Ústí/x", "amount": 2})
        self.create_view("revenue", "SELECT city, sum(amount) AS total FROM orders GROUP BY ALL")
        self.create_view("large", "SELECT count(*) AS n FROM revenue WHERE total > 100")
        self.assertEqual(service.ask("/views/revenue/rows/Prague").json, {"city": "Prague", "total": Decimal("10.5")})
        self.assertEqual(service.ask("/views/REVENUE/rows/%C3%9Ast%C3%AD%2Fx").json["total"], 2)
        self.assertEqual(service.ask("/views/revenue/rows/Brno").json["error"]["code"], "no_row")
        self.assertIn('did you mean \\"revenue', service.ask("/views/revenu/rows/Brno").text)
        self.assertEqual(service.ask("/views/large/rows?_=1").json["rows"], [{"n": 0}])
        self.assertIn({"name": "revenue"}, service.ask("/views").json["rows"])
        self.assertIn("neither a view with a key", service.ask("/views/orders/rows/1").text)

        everything, brno = self.subscribe("/views/revenue/events"), self.subscribe("/views/revenue/events?key=Brno")
        self.assertEqual((everything.next().name, len(everything.rows)), ("snapshot", 2))
        self.assertEqual(brno.next().data["changes"], [])
        for total in (100, 200, 300):
            self.produce("orders", {"city": "Brno", "amount": 100})
            self.assertEqual(service.ask("/views/revenue/rows/Brno?wait").json["total"], total)
            change = {"key": {"city": "Brno"}, "value": {"city": "Brno", "total": total}}
            self.assertEqual(everything.next().data, {"changes": [change]})
            self.assertEqual(brno.next().data, {"changes": [change]})
        everything.close()
        self.produce("orders", {"city": "Prague", "amount": 100})
        self.assertEqual(service.rows("FROM large", wait=True), [(2,)])
        everything.connect(service)
        self.assertEqual(
            (everything.next().name, everything.rows['{"city": "Prague"}']["total"]), ("commit", Decimal("110.5"))
        )

        self.create_view(
            "revenue", "SELECT city, sum(amount) AS total, count(*) AS n FROM orders GROUP BY ALL", "CREATE OR REPLACE"
        )
        self.assertEqual([column["name"] for column in next_after_rebuild(brno).data["columns"]], ["city", "total", "n"])
        self.assertEqual(service.ask("/views/revenue/rows/Brno").json["n"], 3)

        self.worker.ask("PUT", "/connectors/revenue/pause")
        wait_until(
            "the answer warns",
            lambda: "is paused" in service.ask("/views/revenue/rows/Brno").headers.get("Moldau-Warning", ""),
        )
        self.assertIn("is paused", next_after_rebuild(brno).data["warning"])
        self.assertIn("is paused", service.ask("/query", "FROM revenue").json["warnings"][0])
        self.produce("orders", {"city": "Brno", "amount": 1})
        self.assertIn("hasn't read the earlier writes", service.ask("/views/revenue/rows/Brno?wait").text)

        self.assertEqual(service.ask("/views/large/rows/0").json, {"n": 2})
        self.ok("sql", "--worker", f"http://{self.worker.name}", "DROP MATERIALIZED VIEW large")
        wait_until(
            "it warns", lambda: "was dropped" in service.ask("/views/large/rows/0").headers.get("Moldau-Warning", "")
        )

        self.ok("topic", "delete", "revenue")
        self.assertEqual(next(event for event in brno if event.name == "failure").data["error"]["code"], "not_found")

    def test_a_view_without_a_key_has_subscribers_and_the_console_shows_its_reader(self):
        self.produce("payments", {"n": 1}, {"n": 200})
        self.create_view("alerts", "SELECT n FROM payments WHERE n > 100")
        subscriber = self.subscribe("/views/alerts/events")
        self.assertEqual([one["value"] for one in subscriber.next().data["changes"]], [{"n": 200}])
        self.produce("payments", {"n": 2}, {"n": 200})
        self.assertEqual([one["value"] for one in subscriber.next().data["changes"]], [{"n": 200}])
        self.assertEqual(list(subscriber.rows.values()), [{"n": 200}] * 2)
        self.assertEqual(self.service.rows("FROM alerts"), [(200,)] * 2)
        self.assertEqual(self.service.ask("/views/alerts/rows/0").status, 400)
        self.produce("payments", {"n": 100.5})
        self.assertEqual((next_after_rebuild(subscriber).name, len(subscriber.rows)), ("snapshot", 3))
        if self.broker.kind == "moldau":
            with Console(self.broker.bootstrap) as console:

                def read_flows():
                    with contextlib.closing(http.client.HTTPConnection(console.url.split("/")[2], timeout=60)) as page:
                        page.request("GET", "/api/pipeline")
                        return [(edge["from"], edge["to"]) for edge in json.load(page.getresponse()).get("edges", [])]

                wait_until("it shows the service", lambda: ("topic:alerts", "service:serve") in read_flows())

    def test_a_compacted_topic_follows_its_fields_and_partitions(self):
        service = self.service
        self.ok("topic", "create", "people", "-p", 1, "-c", "cleanup.policy=compact")
        self.assertEqual(service.ask("/views/people/rows/ada").status, 404)
        self.put("people", {"ada": {"age": 36}, "bob": {"age": 1}, "eve": {"age": 2}})
        self.put("people", {"bob": None})
        self.assertEqual(service.rows("FROM people ORDER BY 1", wait=True), [("ada", 36), ("eve", 2)])
        self.ok("topic", "alter", "people", "-p", 2)
        self.put("people", {"ada": {"age": 36.5, "city": "London"}}, "-p", 1)
        self.assertEqual(
            service.ask("/views/people/rows/ada?wait").json, {"_key": "ada", "age": Decimal("36.5"), "city": "London"}
        )
        self.assertEqual(service.rows("SELECT count(*) FROM topic('people')"), [(5,)])
        self.ok("topic", "alter", "people", "-c", "cleanup.policy=compact,delete")
        self.ok("topic", "delete-records", "people", "0:4")
        self.ok("topic", "alter", "people", "-c", "cleanup.policy=compact")
        wait_until("the deleted row is gone", lambda: service.ask("/views/people/rows/eve").status == 404)

    def test_a_key_of_several_parts_and_repeated_requests(self):
        self.produce("visits", {"page": 7, "day": "2026-01-31"})
        self.create_view("daily", "SELECT page, day::DATE AS day, count(*) AS n FROM visits GROUP BY ALL")
        paths = ["7/2026-01-31", "07/2026%2D01-31", "8/2026-01-31", "7/January", "7", "7/2026-01-31"]
        with socket.create_connection(("127.0.0.1", self.service.http_port), 60) as connection:
            connection.sendall(
                "".join(f"GET /views/daily/rows/{path} HTTP/1.1\r\nHost: localhost\r\n\r\n" for path in paths).encode()
                + b"GET /views/daily/rows/7/2026-01-31 HTTP/1.1\r\nHost: rebound.example\r\nConnection: close\r\n\r\n"
            )
            statuses = [line.split()[1] for line in connection.makefile() if line.startswith("HTTP/1.1")]
        self.assertEqual(statuses, ["200", "200", "404", "400", "200", "200", "403"])
        subscriber = self.subscribe("/views/daily/events?key=[7,%222026-01-31%22]")
        self.assertEqual(subscriber.next().data["changes"][0]["value"], {"page": 7, "day": "2026-01-31", "n": 1})

    def test_the_leading_parts_of_a_key_choose_rows(self):
        service = self.service
        many = [{"shop": "big", "day": number % 2, "item": number} for number in range(1100)]
        self.produce("sales", *many, *({"shop": shop, "day": 1, "item": 1} for shop in ("a", 'a",', "ab")))
        self.create_view("sold", "SELECT shop, day, item, count(*) AS n FROM sales GROUP BY ALL")
        queries = service.metric("query_seconds_count")
        self.assertEqual(service.ask("/views/sold/rows/a").json["rows"], [{"shop": "a", "day": 1, "item": 1, "n": 1}])
        for path, count in (("a%22,", 1), ("a/1", 1), ("a/2", 0), ("c", 0)):
            self.assertEqual(len(service.ask(f"/views/sold/rows/{path}").json["rows"]), count, path)
        self.assertEqual(service.metric("query_seconds_count"), queries)
        self.assertEqual(len(service.ask("/views/sold/rows/big/1").json["rows"]), 550)

        subscribers = [
            self.subscribe(f"/views/sold/events?key={key}") for key in ("a", "[%22big%22,0]&key=a&key=[%22a%22]")
        ]
        self.assertEqual([len(one.next().data["changes"]) for one in subscribers], [1, 551])
        self.produce("sales", *({"shop": shop, "day": 1, "item": 2} for shop in ("big", "ab", "a")))
        for one in subscribers:
            self.assertEqual([change["key"] for change in one.next().data["changes"]], [{"shop": "a", "day": 1, "item": 2}])

    def test_queries_take_values_and_are_confined(self):
        service = self.service
        self.produce(
            "notes",
            {"id": 1, "text": "'); --", "at": "2026-01-01T00:30:00+01:00"},
            {"id": 2, "text": "b", "at": "2026-01-01T00:00:00Z"},
        )
        self.assertEqual(service.rows("SELECT id FROM notes WHERE text = $1 AND id = ANY($2)", "'); --", [1, 2]), [(1,)])
        self.assertEqual(service.rows('SELECT id FROM notes WHERE "at" >= $1', "2026-01-01T00:00:00Z"), [(2,)])
        self.assertEqual(
            service.rows("SELECT $1, $2, {'a': [1, NULL]}, 2::HUGEINT ** 0, 'a'::ENUM('a'), [1, 2]::INT[2]", 0.1, None),
            [(Decimal("0.1"), None, {"a": [1, None]}, 1, "a", [1, 2])],
        )
        self.assertEqual(len(service.rows("FROM range(20000)")), 20000)
        self.assertEqual(service.rows("SELECT 1.56::DECIMAL(9,2) > $1", "1.555"), [(True,)])
        self.assertEqual(service.rows(r"SELECT E'\'' AS a, $1 AS b", "a\u3000b"), [("'", "a\u3000b")])
        many = {"query": "SELECT " + "$1, " * 50, "parameters": ["x" * 500_000]}
        self.assertIn("over 16 MiB", service.ask("/query", many).text)
        secret = self.folder / "secret.csv"
        secret.write_text("a\nhidden\n")
        for query in (
            f"FROM '{secret}'",
            f"FROM read_text('{secret}')",
            f"COPY (SELECT 1) TO '{secret}'",
            "SET threads = 1",
            "CREATE TABLE notes AS PIVOT (SELECT 1 AS a) ON a",
            "SELECT 1; SELECT 2",
            "INSTALL httpfs",
            "SELECT $1",
            "SELECT 1,\u00a0$$ a $$",
            f"EXPLAIN ANALYZE COPY (SELECT 1) TO '{secret}'",
        ):
            reply = service.ask("/query", query)
            self.assertIn(reply.status, (400, 404), query)
            self.assertNotIn("hidden", reply.text)
        self.assertEqual(service.ask("/query", "SELECT 1".ljust(900_000), {"Origin": "https://other.example"}).status, 403)
        self.assertEqual(service.ask("/query", "SELECT 1".ljust(2_000_000)).status, 413)

    def test_limits_of_time_and_memory(self):
        self.ok("topic", "create", "wide", "-p", 1, "-c", "cleanup.policy=compact")
        self.put("wide", {number: {"n": number, "text": "x" * 500} for number in range(2000)})
        options = (
            "--memory",
            0,
            "--query-memory",
            "16M",
            "--allow-origin",
            "https://app.example",
        )
        with Service(self.folder, self.broker.bootstrap, *options) as service:
            self.assertEqual(service.rows("SELECT sum(n), sum(len(text)) FROM wide"), [(1999000, 1000000)])
            reply = service.ask("/views/wide/rows/5", headers={"Origin": "https://app.example"})
            self.assertEqual((reply.json["n"], reply.headers["Access-Control-Allow-Origin"]), (5, "https://app.example"))
            self.assertGreater(service.metric("disk_bytes"), 700_000)
            self.assertIn("--query-memory", service.ask("/query", "SELECT a.text FROM wide a, wide b").text)
            self.assertIn(
                "Out of Memory",
                service.ask("/query", "SELECT count(DISTINCT a.text || a.n || b.n) FROM wide a, wide b").text,
            )
            for value in ("repeat('x', 400_000_000)", "range(50_000_000)", "repeat('x', 1_000_000 + range) || 'y'"):
                self.assertIn("Out of Memory", service.ask("/query", f"SELECT max(len({value})) FROM range(2000)").text)
            self.assertEqual(service.rows("SELECT sum(n) FROM wide"), [(1999000,)])
            self.assertEqual(service.stop(), 0)
        with Service(self.folder, self.broker.bootstrap, "--query-timeout", "300ms") as service:
            self.assertEqual(service.ask("/query", "SELECT sum(range) FROM range(10000000000000)").status, 504)

    def test_a_query_ends_when_its_client_has_left(self):
        with Service(self.folder, self.broker.bootstrap, "--query-timeout", "1h") as service:
            connection = service.connect()
            connection.request("POST", "/query", "SELECT sum(range) FROM range(10000000000000)")
            connection.close()
            wait_until("it has ended", lambda: service.metric("failed_queries_total") == 1)

    def test_an_event_source_outlasts_a_temporary_error_and_learns_of_its_end(self):
        browser = {"Accept": "text/event-stream"}
        self.ok("topic", "create", "lamps", "-c", "cleanup.policy=compact")
        self.put("lamps", {"hall": {"is_on": True}})
        with Service(self.folder, f"127.0.0.1:{free_port()}", "--timeout", 200) as cut_off:
            subscriber = Subscriber(cut_off, "/views/lamps/events", browser)
            self.addCleanup(subscriber.close)
            (status,) = [event for event in subscriber if event.name]
            self.assertEqual((status.name, bool(status.data["warning"])), ("status", True))
        subscriber.close()
        subscriber.connect(self.service)
        self.assertEqual(subscriber.next().name, "snapshot")
        self.assertEqual(subscriber.next().data, {"warning": None})
        self.assertEqual(self.service.ask("/views/missing/events", headers=browser).status, 404)

    def test_a_slow_subscriber_is_disconnected_and_delays_nobody(self):
        self.ok("topic", "create", "busy", "-p", 1, "-c", "cleanup.policy=compact")
        self.put("busy", {"large": {"text": ""}, "small": {"text": ""}})
        slow, quick = self.subscribe("/views/busy/events"), self.subscribe("/views/busy/events?key=small")
        quick.next()
        line = f"large\t{json.dumps({'text': 'x' * 500_000})}\n"
        for number in range(8):
            # A commit has only the last value of each key.
            self.ok("produce", "busy", "-K", "\t", "-z", "lz4", stdin="".join(f"{i}{line}" for i in range(10)))
            self.put("busy", {"small": {"text": str(number)}})
            self.assertEqual(quick.next().data["changes"][0]["value"]["text"], str(number))
        self.assertEqual(next(event for event in slow if event.name == "failure").data["error"]["code"], "too_slow")
        wait_until("it is counted", lambda: self.service.metric("slow_subscribers_total") == 1)

    def test_only_loopback_needs_no_login(self):
        done = run("serve", "--http", "0.0.0.0:0", "--postgres", "off", bootstrap=self.broker.bootstrap)
        self.assertIn("needs --login and --tls", done.err)
        self.assertIn("SASL", run("serve", "--login", bootstrap=self.broker.bootstrap).err)
