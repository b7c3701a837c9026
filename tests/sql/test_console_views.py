"""The console's live queries and materialized views, with logins and ACLs. tests/console has the page."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from test_console import Browser
from testbed.ports import free_port
from testbed.process import child_processes
from testbed.secured import SecuredNode
from testbed.waiting import wait_until
from testbed.worker import Worker

SECONDS = 90
TOTALS = "SELECT shop, sum(n) AS n FROM {} GROUP BY ALL"


class ConsoleViews(unittest.TestCase):
    """Both users may read "in-*" and write "out-*". Only "ada" may change connectors, and use the state of "out-own"."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="moldau-test-")))
        cls.cluster = SecuredNode(cls.folder, cls.addClassCleanup)
        for topic in ("in-sales", "listed", "hidden"):
            cls.produce(topic, shop="a", n=1)
        prefixed = ("--prefix",)
        for user in ("ada", "bo"):
            cls.cluster.add_user(user)
            cls.cluster.allow(user, "Describe DescribeConfigs", "--cluster")
            cls.cluster.allow(user, "Read", "--topic", "in-", *prefixed)
            cls.cluster.allow(user, "Read Write", "--topic", "out-", *prefixed)
            cls.cluster.allow(user, "Describe", "--topic", "listed", "--topic", "unwritable")
        cls.cluster.allow("ada", "Alter", "--cluster")
        cls.cluster.allow("ada", "All", "--topic", "out-own", "--topic", "_moldau-view-out-own", *prefixed)
        port = free_port()
        cls.worker = Worker("moldau", cls.folder / "worker", cls.cluster.node.bootstrap, port)
        cls.addClassCleanup(cls.worker.kill)
        cls.worker.launch().wait_until_ready()
        cls.connect_url = f"http://127.0.0.1:{port}"
        cls.console, url = cls.start_console()
        cls.ada, cls.bo = Browser(url, "ada"), Browser(url, "bo")
        for user in (cls.ada, cls.bo):
            wait_until("the console knows the rights", lambda user=user: user.get("connectors")[0] == 200, SECONDS)

    @classmethod
    def start_console(cls, *options):
        address = f"127.0.0.1:{free_port()}"
        log = cls.enterClassContext((cls.folder / "console.log").open("a"))
        process = cls.enterClassContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "console", "-b", cls.cluster.bootstrap, "--command-config", cls.cluster.client_file,
             "--login", "--connect", cls.connect_url, "--listen", address, "--interval-ms", "500", "--timeout", "60000",
             *options], text=True, stdout=subprocess.PIPE, stderr=log))
        cls.addClassCleanup(process.kill)
        assert address in process.stdout.readline()
        return process, f"http://{address}"

    @classmethod
    def produce(cls, topic, **row):
        cls.cluster.tool("produce", topic, stdin=json.dumps(row) + "\n")

    def answer(self, route, status=200, user=None, **body):
        found, answer = (user or self.ada).post(route, **body)
        self.assertEqual(found, status, answer)
        return answer

    def create(self, name, query, status=200, user=None, properties=""):
        return self.answer("view/change", status, user, name=name,
                           statement=f'CREATE MATERIALIZED VIEW "{name}" {properties} AS {query}')

    def follow(self, name, query, **options):
        self.answer("sql/follow", id=name, query=query, **options)
        self.addCleanup(wait_until, "the process ends", lambda: not child_processes(self.console.pid), SECONDS)
        self.addCleanup(self.ada.post, "sql/cancel", id=name)

    def wait_for_rows(self, name, rows):
        def has_rows():
            status, answer = self.ada.get("sql/rows", id=name)
            self.assertEqual(status, 200, answer)
            return answer if answer["result"] and answer["result"]["rows"] == rows else None
        return wait_until(f"the rows are {rows}", has_rows, SECONDS)

    def wait_for_error(self, name):
        wait_until("the query fails", lambda: self.ada.get("sql/rows", id=name)[0] != 200, SECONDS)
        return self.ada.get("sql/rows", id=name)

    def test_a_live_query_follows_its_input_and_ends_without_its_page(self):
        self.produce("in-live", shop="a", n=9007199254740993)
        topics = self.cluster.tool("topic", "list").out
        self.follow("zone", """SELECT TIMESTAMPTZ '2026-01-31 12:00' FROM "in-sales\"""", time_zone="Asia/Tokyo")
        self.wait_for_rows("zone", [['"2026-01-31T12:00:00+09:00"']])
        self.follow("totals", TOTALS.format('"in-live"') + " ORDER BY n;")
        self.wait_for_rows("totals", [['"a"', "9007199254740993"]])
        self.produce("in-live", shop="b", n=2)
        version = self.wait_for_rows("totals", [['"b"', "2"], ['"a"', "9007199254740993"]])["version"]
        self.assertEqual(self.ada.get("sql/rows", id="totals", seen=version), (200, {"version": version, "result": None}))
        self.assertEqual(self.bo.get("sql/rows", id="totals")[0], 404)
        wait_until("the process ends", lambda: not child_processes(self.console.pid), SECONDS)
        self.assertEqual(self.ada.get("sql/rows", id="totals"), (404, "The live query has ended."))
        self.assertEqual(self.cluster.tool("topic", "list").out, topics)

    def test_a_live_query_says_why_it_has_stopped(self):
        self.produce("in-bad", n=1)
        self.follow("bad", 'SELECT n FROM "in-bad"')
        self.wait_for_rows("bad", [["1"]])
        self.produce("in-bad", n="many")
        self.assertRegex(self.wait_for_error("bad")[1], '(?s)offset 1 .*"Sample all records"')
        self.produce("in-configs", n=1)
        self.follow("secret", 'SELECT _offset FROM "in-configs"', skip_bad_records=True)
        self.wait_for_rows("secret", [["0"]])
        self.cluster.tool("produce", "in-configs", "--json", stdin=json.dumps(
            {"key": "connector-a", "value": '{"properties": {"connector.class": "A", "password": "hunter2"}}'}))
        self.assertIn("secrets", self.wait_for_error("secret")[1])
        self.follow("random", 'SELECT random() FROM "in-sales"')
        self.assertRegex(self.wait_for_error("random")[1], "^a live query can't call random")
        self.follow("denied", "SELECT count(*) FROM listed")
        self.assertEqual(self.wait_for_error("denied")[0], 403)

    def test_a_condition_that_always_fails_ends_its_search_early(self):
        self.cluster.tool("produce", "in-words", stdin='{"word": "x"}\n' * 20_000)
        for start in ("latest", "earliest"):
            page = self.answer("records", topic="in-words", where="word::INT > 1", **{"from": start})
            self.assertIn("couldn't be tested", page["warnings"][0])
            self.assertLess(page["scanned"], 10_000)

    def test_one_user_leaves_places_for_the_others(self):
        self.addCleanup(wait_until, "the processes end", lambda: not child_processes(self.console.pid), SECONDS)
        for number in range(4):
            self.answer("sql/follow", query='SELECT count(*) FROM "in-sales"', id=f"place {number}")
            self.addCleanup(self.ada.post, "sql/cancel", id=f"place {number}")
        self.assertIn("4 queries", self.answer("sql", 429, query="SELECT 1"))
        self.answer("records", 429, topic="in-sales", where="true")
        self.assertEqual(self.answer("sql", user=self.bo, query="SELECT 1")["rows"], [["1"]])

    def test_the_statements_create_show_explain_and_drop_a_view(self):
        statement = 'CREATE MATERIALIZED VIEW "out-own" AS ' + TOTALS.format('"in-sales"')
        self.assertEqual(self.answer("sql", query=statement + ";"),
                         {"change": {"verb": "create", "name": "out-own", "deletes_topic": False, "statement": statement}})
        self.assertEqual(self.worker.ask("GET", "/connectors/out-own").status, 404)
        self.answer("view/change", 400, name="another", statement=statement)
        self.answer("view/change", name="out-own", statement=statement, time_zone="Europe/Prague")

        def inputs():
            graph = self.ada.get("pipeline", q="out-own")[1]
            edges = {(edge["from"], edge["to"], edge["lag"]) for edge in graph["edges"]}
            nodes = {node["id"]: (node["kind"], node["state"]) for node in graph["nodes"]}
            return (edges == {("topic:in-sales", "connector:0:out-own", 0), ("connector:0:out-own", "topic:out-own", None)}
                    and nodes["connector:0:out-own"] == ("view", "RUNNING"))
        wait_until("the pipeline has the view", inputs, SECONDS)
        shown = self.answer("sql", query="SHOW MATERIALIZED VIEWS")["rows"]
        self.assertIn(['"out-own"', '"RUNNING"', "0"], [row[:3] for row in shown])
        explained = self.answer("sql", query='EXPLAIN MATERIALIZED VIEW "out-own"')["rows"]
        self.assertIn("time zone: Europe/Prague", explained[0][0])
        self.assertEqual(self.answer("sql", query='FROM "out-own"')["rows"], [['"a"', "1"]])

        drop = {"name": "out-own", "statement": 'DROP MATERIALIZED VIEW "out-own" DELETE TOPIC'}
        self.assertIn("confirm", self.answer("view/change", 400, **drop))
        self.answer("view/change", 403, self.bo, confirm="out-own", **drop)
        self.answer("view/change", confirm="out-own", **drop)
        self.assertNotIn("out-own", self.cluster.tool("topic", "list").out)
        log = (self.folder / "console.log").read_text()
        self.assertIn("dropped the view 'out-own'", log)
        self.assertNotIn("SELECT", log)

    def test_every_route_checks_the_users_own_rights(self):
        allowed = TOTALS.format('"in-sales"')
        self.assertIn("Alter", self.create("out-refused", allowed, 403, self.bo))
        # The view's state topic needs no right.
        self.create("out-kept", allowed)
        stored = self.worker.ask("GET", "/connectors/out-kept/config").json
        letters = "errors.deadletterqueue.topic.name"
        for name, query, more, cause in (
                ("out-refused", TOTALS.format("listed"), {}, "listed"),
                ("out-refused", f"{allowed} UNION ALL SELECT shop, n FROM lookup('hidden')", {}, "hidden"),
                ("unwritable", allowed, {}, "Write on the topic 'unwritable'"),
                ("out-refused", allowed, {letters: "in-sales"}, "Write on the topic 'in-sales'")):
            with self.subTest(cause):
                properties = f"WITH ('{letters}' = 'in-sales')" if more else ""
                self.assertIn(cause, self.create(name, query, 403, properties=properties))
                config = {"connector.class": "moldau.connect.MaterializedView", "view.name": name, "view.query": query,
                          **more}
                self.assertIn(cause, self.answer("connector/create", 403, name="refused", config=config))
                self.assertIn(cause, self.answer("connector/update", 403, name="out-kept", config=config))
        config = {"connector.class": " MaterializedView", "view.name": "out-plain", "view.query": allowed}
        for change, cause in (({"view.query": "SELECT '${env:HOME}' FROM \"in-sales\""}, "can't check"),
                              ({"connector.class": "${env:CLASS}"}, "can't check"),
                              ({"view.query": 'FROM "in-later"'}, "must exist first")):
            self.assertIn(cause, self.answer("connector/create", 400, name="refused", config=config | change))
        self.assertEqual(self.worker.ask("GET", "/connectors").json, ["out-kept"])
        self.assertEqual(self.worker.ask("GET", "/connectors/out-kept/config").json, stored)
        self.answer("connector/create", name="plain", config=config | {"connector.class": "MaterializedView"})
        for name in ("plain", "out-kept"):
            self.worker.ask("DELETE", f"/connectors/{name}")

    def test_a_views_form_and_its_replacement_tell_what_they_do_and_its_deletion_is_a_drop(self):
        config = {"connector.class": "MaterializedView", "view.name": "out-own-top", "view.query": "SELEC oops"}
        checked = self.answer("connector/validate", name="top", config=config)
        self.assertEqual([one["name"] for one in checked["fields"] if one["errors"]], ["view.query"])
        letters = "errors.deadletterqueue.topic.name"
        query = TOTALS.format('"in-sales"')
        self.create("out-own-base", query, properties=f"WITH ('errors.tolerance' = 'all', '{letters}' = 'out-letters')")
        replacement = f"""CREATE OR REPLACE MATERIALIZED VIEW "out-own-base" WITH ('errors.tolerance' = 'all') AS {query}"""
        self.assertEqual(self.answer("sql", query=replacement)["change"]["removed_properties"], [letters])
        self.create("out-own-top", 'FROM "out-own-base"')
        self.assertIn("out-own-top", self.answer("connector/delete", 400, name="out-own-base"))
        for name in ("out-own-top", "out-own-base"):
            self.answer("connector/delete", name=name)
            self.assertNotIn(f"_moldau-view-{name}", self.cluster.tool("topic", "list").out)
            self.cluster.tool("topic", "delete", name)

    def test_a_views_error_is_hidden_from_a_user_who_may_not_read_its_state(self):
        self.produce("hidden", shop="SECRET", n=1)
        query = "SELECT max(shop::INT) AS n FROM hidden WHERE shop < 'a'"
        self.worker.create("private", {"connector.class": "MaterializedView", "view.name": "private", "view.query": query})
        self.addCleanup(self.worker.ask, "DELETE", "/connectors/private")
        status = "/connectors/private/status"
        wait_until("the view has failed", lambda: "SECRET" in str(self.worker.ask("GET", status).json), SECONDS)
        shown = str(self.answer("sql", user=self.bo, query="SHOW MATERIALIZED VIEWS")["rows"])
        self.assertIn("FAILED", shown)
        self.assertNotIn("SECRET", shown)

    def test_a_read_only_console_changes_no_view(self):
        reader = Browser(self.start_console("--read-only")[1], "ada")
        statement = "DROP MATERIALIZED VIEW any"
        self.assertIn("--read-only", self.answer("sql", 403, reader, query=statement))
        refusal = self.answer("view/change", 403, reader, name="any", confirm="any", statement=statement)
        self.assertIn("--read-only", refusal)
