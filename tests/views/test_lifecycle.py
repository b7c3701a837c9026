"""A view keeps its history and its rows through deployments, restores and other producers."""

import json
import os
import re
import sqlite3
import subprocess
import tempfile
import time
from contextlib import closing
from decimal import Decimal
from pathlib import Path

from view_cases import ViewTest, row, state_topic

from testbed.cluster import ClusterTest
from testbed.ports import free_port
from testbed.waiting import poll, wait_until
from testbed.worker import Worker

DISCARD = "WITH ('view.discard.history' = 'true')"


def manifest(name, kind, config):
    return json.dumps({"apiVersion": "kafka.strimzi.io/v1beta2", "kind": "KafkaConnector", "metadata": {"name": name},
                       "spec": {"class": kind, "config": config}})


class Lifecycle(ViewTest):
    group = "workers"

    def expire(self, topic, before="end"):
        self.tool("topic", "delete-records", topic, f"0:{before}")

    def replace(self, name, query, options=""):
        self.create(name, query, "CREATE OR REPLACE", options)

    def refuse(self, name, query):
        return self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW {name} AS {query}")

    def apply(self, name, query, others=(), **properties):
        self.addCleanup(self.worker.ask, "DELETE", f"/connectors/{name}")
        file = self.folder / f"{name}.yaml"
        config = {"view.name": name, "view.query": query, **properties}
        file.write_text("\n---\n".join([manifest(name, "MaterializedView", config), *others]))
        return subprocess.run([os.environ["MOLDAU_BIN"], "apply", file], env=self.environment, capture_output=True,
                              text=True, timeout=120, check=False)

    def reconfigure(self, name, properties):
        config = self.worker.ask("GET", f"/connectors/{name}/config").json
        return self.worker.ask("PUT", f"/connectors/{name}/config", config | properties)

    def delete_topics(self, topics):
        for topic in topics:
            self.tool("topic", "delete", topic)
        wait_until("the topics are gone", lambda: not self.topics() & set(topics))

    def test_the_same_query_keeps_the_state_whatever_the_input_holds(self):
        self.send("spent", [row(k="a", n=1), row(k="b", n=2.5)])
        query = "SELECT k, sum(n) n FROM spent GROUP BY ALL"
        self.create("spending", query)
        self.create("renamed", query, options="(letter, total)")
        self.expire("spent")
        self.replace("spending", query)
        self.replace("renamed", query, "(letter, total)")
        self.send("spent", [row(k="a", n=1)])
        self.replace("spending", "select K, SUM( n ) as n -- all\n from SPENT group by all")
        self.assertEqual(self.apply("spending", query.replace("FROM", "from ")).returncode, 0)
        self.send("spent", [row(k="a", n=1), "{broken"])
        self.wait_for_state("spending", "FAILED")
        self.assertIn("offset 4", self.refuse("spending", query))
        self.replace("spending", query, "WITH ('errors.tolerance' = 'all')")
        self.assertEqual(self.current("spending"), [("a", 3), ("b", 2.5)])

    def test_a_change_of_case_that_matters_is_another_query(self):
        self.send("cased", [row(k="a", n=1), row(k="A", n=2)])
        self.send("Cased", [row(k="A", n=4)])
        self.create("casing", "SELECT sum(n) AS n FROM cased WHERE k = 'a'")
        for name, topic, total in [("n", "cased", 2), ("N", "cased", 2), ("N", "Cased", 4)]:
            self.replace("casing", f"SELECT sum(n) AS {name} FROM {topic} WHERE k = 'A'")
            self.assertEqual(self.changes("casing")[-1][1], {name: total})

    def test_every_route_needs_consent_to_lose_history_and_it_holds_once(self):
        self.send("paid", [row(n=1), row(n=2), row(n=4), row(n=8)])
        query = "SELECT sum(n) AS n FROM paid"
        doubled, tripled = (query.replace("sum(n)", f"sum(n * {factor})") for factor in (2, 3))
        self.create("payments", query)
        self.expire("paid", 1)
        self.assertIn(DISCARD, self.refuse("payments", doubled))
        refused = self.apply("payments", doubled)
        self.assertRegex(refused.stderr, "(?s)would lose its history.*nothing was changed")
        self.assertEqual(self.task("payments")["state"], "RUNNING")
        self.reconfigure("payments", {"view.query": doubled})
        self.assertIn("would lose its history", self.wait_for_state("payments", "FAILED"))
        self.replace("payments", query)
        self.assertEqual(self.current("payments"), [(15,)])

        consent = {"view.discard.history": re.search(r"history=(\d+)", refused.stderr)[1]}
        self.assertEqual(self.apply("payments", doubled, **consent).returncode, 0)
        self.expect("payments", [(28,)])
        self.expire("paid", 2)
        self.assertIn("would lose its history", self.apply("payments", tripled, **consent).stderr)
        self.assertIn("takes the number", self.reconfigure("payments", {"view.discard.history": "true"}).json["message"])
        self.replace("payments", tripled, DISCARD)
        self.assertEqual(self.current("payments"), [(36,)])

    def test_a_rebuild_that_fails_leaves_the_way_back(self):
        self.send("noted", [row(k="a", n=1, note="7"), row(k="b", n=2, note="x")])
        query = "SELECT k, sum(n) AS n FROM noted GROUP BY ALL"
        self.create("notes", query)
        self.assertIn("offset 1", self.refuse("notes", "SELECT k, sum(note::INT) AS n FROM noted GROUP BY ALL"))
        self.send("noted", [row(k="a", n=1, note="1")])
        self.expire("noted", 2)
        self.assertIn("would lose its history", self.refuse("notes", "SELECT k, max(n) AS n FROM noted GROUP BY ALL"))
        self.replace("notes", query)
        self.assertEqual(self.current("notes"), [("a", 2), ("b", 2)])
        self.replace("notes", "SELECT k, sum(note::INT) AS n FROM noted GROUP BY ALL", DISCARD)
        self.assertEqual(self.current("notes"), [("a", 1)])

    def test_the_earlier_query_goes_back_although_the_consent_stays(self):
        self.send("tried", [row(n=1, note="x"), row(n=2, note="x")])
        query, failing = "SELECT sum(n) AS n FROM tried", "SELECT sum(note::INT) AS n FROM tried"
        self.create("trial", query)
        self.expire("tried", 1)
        consent = {"view.discard.history": re.search(r"history=(\d+)", self.apply("trial", failing).stderr)[1]}
        self.assertEqual(self.apply("trial", failing, **consent).returncode, 0)
        self.wait_for_state("trial", "FAILED")
        self.assertEqual(self.apply("trial", query, **consent).returncode, 0)
        self.wait_for_state("trial", "RUNNING")
        self.send("tried", [row(n=4)])
        self.expect("trial", [(7,)])
        self.pause("trial")
        self.send("tried", [row(n=8)])
        self.resume("trial")
        self.expect("trial", [(15,)])

    def test_another_query_needs_consent_once_a_lookup_table_has_changed(self):
        self.send("prices", [row(1, id=1, p=10)])
        self.send("sales", [row(id=1)])
        query = "SELECT id, sum(p) AS n{} FROM sales JOIN lookup('prices') USING (id) GROUP BY ALL"
        self.create("sold", query.format(""))
        self.replace("sold", query.format(", max(p) AS m"))
        self.send("prices", [row(1, id=1, p=20)])
        self.assertIn("today's rows of lookup()", self.refuse("sold", query.format(", count(*) AS c")))
        self.assertEqual(self.current("sold"), [(1, 10, 10)])
        self.replace("sold", query.format(", count(*) AS c"), DISCARD)
        self.assertEqual(self.current("sold"), [(1, 20, 1)])

    def test_old_timestamps_do_not_excuse_the_loss_of_rows_in_a_window(self):
        now = int(time.time() * 1000)
        old = {"timestamp": now - 7_200_000}
        due = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 86400))
        for name, column, records in [("field", "due", [row(due=due) | old] * 2),
                                      ("shifted", "_timestamp + INTERVAL 1 DAY", [row(n=1) | old] * 2),
                                      ("unordered", "_timestamp", [row(n=1), row(n=1) | old, row(n=1)])]:
            with self.subTest(name):
                self.send(f"{name}_in", records)
                query = f"SELECT sum({{}}) AS n FROM {name}_in WHERE {column} > now() - INTERVAL 1 HOUR"
                self.create(name, query.format(1))
                self.expire(f"{name}_in", 1)
                self.assertIn("would lose its history", self.refuse(name, query.format(2)))
                self.assertEqual(self.current(name), [(2,)])

    def test_views_wait_for_a_new_column_of_their_input_view(self):
        self.send("base", [row(k="a", n=1), row(k="a", n=3), row(k="b", n=4)])
        query = "SELECT k, sum(n) AS n{} FROM base GROUP BY ALL"
        self.create("lower1", query.format(""))
        self.create("upper1", "SELECT sum(n) AS n FROM lower1")
        self.addCleanup(self.worker.ask, "DELETE", "/connectors/upper2")
        readers = [manifest(name, "MaterializedView", {"view.name": name, "view.query": text}) for name, text in
                   [("upper1", "SELECT sum(m) AS n FROM lower1"), ("upper2", "SELECT min(m) AS n FROM lower1")]]
        # The pause makes the readers start first.
        self.pause("lower1")
        done = self.apply("lower1", query.format(", max(n) AS m"), readers)
        self.assertEqual(done.returncode, 0, done.stderr)
        wait_until("the view says why it waits", lambda: '"m"' in self.task("upper2").get("trace", ""))
        self.resume("lower1")
        self.expect("upper1", [(7,)])
        self.expect("upper2", [(3,)])
        readers = [one.replace("(m)", "(top) + 1") for one in readers]
        self.assertEqual(self.apply("lower1", query.format(", max(n) AS top"), readers).returncode, 0)
        wait_until("both read the renamed column",
                   lambda: (self.current("upper1"), self.current("upper2")) == ([(8,)], [(4,)]),
                   details=lambda: (self.task("upper1"), self.task("upper2")))
        refused = self.apply("lower1", query.format(""), readers)
        self.assertNotEqual(refused.returncode, 0)
        self.assertRegex(refused.stderr, "'upper1' reads the column \"?top")

    def test_pruning_keeps_the_topics_of_a_view_that_no_file_has(self):
        self.send("feed", [row(n=1)])
        self.send("pruned_other", [])
        self.create("pruned_view", "SELECT sum(n) AS n FROM feed")
        file = self.folder / "feed.yaml"
        file.write_text(json.dumps({"apiVersion": "kafka.strimzi.io/v1beta2", "kind": "KafkaTopic",
                                    "metadata": {"name": "feed"}, "spec": {"partitions": 1}}))
        self.tool("apply", file, "--prune", "topic:pruned*", "--prune", "topic:_moldau-view-pruned*")
        wait_until("the other topic is gone", lambda: "pruned_other" not in self.topics())
        self.assertLessEqual({"pruned_view", state_topic("pruned_view")}, self.topics())
        self.send("feed", [row(n=2)])
        self.expect("pruned_view", [(3,)])

    def test_a_rebuild_that_loses_nothing_needs_no_consent(self):
        old = {"timestamp": int((time.time() - 7200) * 1000)}
        self.send("seen", [row(n=1) | old, row(n=2) | old, row(n=2) | old, row(n=4), row(n=8)])
        query = "SELECT sum(n) * {} AS n FROM seen WHERE n > 0 AND _timestamp > now() - INTERVAL 1 HOUR"
        self.create("lately", query.format(1))
        self.expire("seen", 2)
        self.replace("lately", query.format(2))
        self.expire("seen", 3)
        self.replace("lately", query.format(3))
        self.assertEqual(self.current("lately"), [(36,)])
        self.expire("seen", 4)
        self.assertIn("would lose its history", self.refuse("lately", query.format(4)))

        self.tool("topic", "create", "stock", "-c", "cleanup.policy=compact", "-c", "segment.ms=1",
                  "-c", "min.cleanable.dirty.ratio=0")
        self.send("stock", [row(1, n=1)])
        self.create("stocked", "SELECT sum(n) AS n FROM latest('stock')")
        self.create("moves", "SELECT count(*) AS n FROM stock")
        self.replace("moves", "SELECT count(n) AS n FROM stock")

        def is_compacted():
            self.send("stock", [row(1, n=2)])
            return self.receive("stock")[0].offset() > 0

        wait_until("the first record is gone", is_compacted)
        self.replace("stocked", "SELECT sum(n) * 2 AS n FROM latest('stock')")
        self.assertEqual(self.current("stocked"), [(4,)])
        self.assertIn("compaction may have removed", self.refuse("moves", "SELECT sum(n) AS n FROM stock"))

    def test_a_view_and_its_sink_are_applied_dropped_and_created_in_any_order(self):
        self.send("orders", [row(k="a"), row(k="b")])
        file = self.folder / "target.db"
        sink = {"topics": "ordered", "auto.create": "true", "connection.url": f"jdbc:sqlite:{file}",
                "insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true"}
        self.addCleanup(self.worker.ask, "DELETE", "/connectors/a-sink")

        def expect_table(wanted):
            def stored():
                with closing(sqlite3.connect(file, timeout=60)) as database:
                    exists = database.execute("SELECT 1 FROM sqlite_master WHERE name = 'ordered'").fetchall()
                    return exists and database.execute("SELECT k, n FROM ordered ORDER BY k").fetchall()

            self.assertEqual(poll(stored, lambda rows: rows == wanted, 60), wanted, self.task("a-sink"))

        # The sink's consumer may create it first.
        self.send("ordered", [])
        query = "SELECT k, count(*) AS n FROM orders GROUP BY ALL"
        done = self.apply("ordered", query, [manifest("a-sink", "JdbcSinkConnector", sink)])
        self.assertEqual(done.returncode, 0, done.stderr)
        expect_table([("a", 1), ("b", 1)])
        self.assertIn("the sink 'a-sink' keeps its rows", self.sql("DROP MATERIALIZED VIEW ordered DELETE TOPIC")[1])
        self.send("ordered", [])
        self.create("ordered", query.replace("count(*)", "count(*) * 10"))
        expect_table([("a", 10), ("b", 10)])

    def test_apply_refuses_a_misspelt_view(self):
        self.send("spelt", [row(n=1)])
        self.create("spelling", "SELECT sum(n) AS n FROM spelt")
        for query, word in [("SELECT sum(nn) AS n FROM spelt", '"nn"'), ("SELECT sum(n) AS n FROM spellt", "spellt"),
                            ("SELECT n, count(*) FROM spelt GROUP BY n", "the key of the view")]:
            refused = self.apply("spelling", query)
            self.assertRegex(refused.stderr, f"(?s){word}.*nothing was changed")
            self.assertNotEqual(refused.returncode, 0)
        self.assertEqual(self.task("spelling")["state"], "RUNNING")
        self.assertEqual(self.apply("waiting", "SELECT sum(n) AS n FROM not_yet").returncode, 0)

    def test_a_star_without_a_key_gets_new_fields(self):
        self.send("wide", [row(id=1, n=5)])
        query = "SELECT * FROM wide WHERE n > 1"
        self.create("filtered", query)
        self.send("wide", [row(id=2, n=6, coupon="x")])
        self.expect("filtered", [(1, 5), (2, 6)])
        self.send("wide", [row(id=3, n=6.5)])
        self.expect("filtered", [(1, 5), (2, 6), (3, Decimal("6.5"))])
        self.send("wide", [row(id=4, n=7, more=1)])
        note = self.sql(f"CREATE OR REPLACE MATERIALIZED VIEW filtered AS {query}")[1]
        self.replace("filtered", query, re.search(r"gives .*more\"? BIGINT; (WITH \(.*\))", note)[1])
        self.send("wide", [row(id=5, n=7, more=2)])
        wait_until("the view has read it", lambda: len(self.current("filtered")) == 5)
        self.assertEqual(self.rows("SELECT id, coupon, more FROM filtered"),
                         [(1, None, None), (2, "x", None), (3, None, None), (4, None, 1), (5, None, 2)])

    def test_another_producers_records_are_corrected_or_reported(self):
        self.send("own", [row(k="a", n=1), row(k="b", n=2)])
        self.create("keyed", "SELECT k, sum(n) AS n FROM own GROUP BY ALL")
        self.create("unkeyed", "SELECT n FROM own")
        self.send("keyed", [row('{"k":"z"}', k="z", n=99), {"key": '{"k":"b"}', "value": None}])
        self.expect("keyed", [("a", 1), ("b", 2)])
        self.pause("keyed")
        self.send("keyed", [row('{"k":"a"}', k="a", n=99)])
        self.resume("keyed")
        self.expect("keyed", [("a", 1), ("b", 2)])
        self.create("reader", "SELECT sum(n) AS n FROM unkeyed")
        self.send("unkeyed", [row(n=99)])
        self.create("reader", "SELECT sum(n) AS n FROM unkeyed", "CREATE OR REPLACE")
        self.assertEqual(self.current("reader"), [(3,)])
        wait_until("readers are warned", lambda: "another producer's records" in self.sql("FROM unkeyed")[1])
        message = poll(lambda: self.shown("unkeyed")["message"], bool, 60)
        self.tool(*re.search("'moldau (.*?)'", message)[1].split())
        self.send("own", [row(k="a", n=4)])
        wait_until("the warning ends", lambda: self.sql("--output", "csv", "FROM unkeyed") == ("n\n4\n", ""))
        self.assertIn("can't take dead letters", self.refusal(
            "CREATE MATERIALIZED VIEW third WITH ('errors.deadletterqueue.topic.name' = 'keyed') AS SELECT n FROM own"))

    def test_views_go_on_after_a_restore(self):
        self.send("saved", [row(n=1), row(n=2)])
        views = {"total": "SELECT sum(n) AS n FROM saved", "each": "SELECT n FROM saved",
                 "twice": "SELECT 2 * sum(n) AS n FROM total"}
        for name, query in views.items():
            self.create(name, query)
        self.expire("saved", 1)
        backup, topics = self.folder / "backup", ["saved", *views, *map(state_topic, views)]
        self.tool("backup", "create", backup, *[word for topic in topics for word in ("-t", topic)])
        for name in views:
            self.pause(name)
        self.delete_topics(topics)
        self.tool("restore", backup)
        self.send("saved", [row(n=4)])
        for name in views:
            self.resume(name)
        for name, rows in [("total", [(7,)]), ("each", [(1,), (2,), (4,)]), ("twice", [(14,)])]:
            self.expect(name, rows)

        # This copy lacks a record that the views have read, and another record takes its offset.
        self.pause("total")
        self.pause("each")
        self.delete_topics(["saved"])
        self.tool("restore", backup, "-t", "saved")
        self.send("saved", [row(n=8)])
        for name in ("total", "each"):
            self.resume(name)
            self.assertIn("created again", self.wait_for_state(name, "FAILED"))
        self.replace("each", views["each"])
        self.assertEqual(self.current("each"), [(1,), (2,), (4,), (8,)])
        self.assertIn("would lose its history", self.refuse("total", views["total"]))

    def test_retention_on_the_topic_of_a_view_with_a_key_stops_it(self):
        self.send("kept", [row(k="a"), row(k="b")])
        query = "SELECT k, count(*) AS n FROM kept GROUP BY ALL"
        self.create("keeping", query)
        self.tool("topic", "alter", "keeping", "-c", "cleanup.policy=compact,delete")
        message = self.wait_for_state("keeping", "FAILED")
        self.expire("keeping", 1)
        self.tool(*re.search("'moldau (.*?)'", message)[1].split())
        self.worker.ask("POST", "/connectors/keeping/tasks/0/restart")
        wait_until("the loss is noticed", lambda: "has lost rows" in self.task("keeping").get("trace", ""))
        self.replace("keeping", query)
        self.assertEqual(self.current("keeping"), [("a", 1), ("b", 1)])

    def test_a_cycle_is_refused_and_a_deleted_connector_is_reported(self):
        self.send("root", [row(n=1)])
        self.create("inner1", "SELECT sum(n) AS n FROM root")
        self.create("outer1", "SELECT sum(n) AS n FROM inner1")
        self.assertIn("'outer1' reads 'inner1'", self.refuse("inner1", "SELECT sum(n) + 1 AS n FROM outer1"))
        self.worker.ask("DELETE", "/connectors/inner1")
        wait_until("readers are warned", lambda: "its connector was deleted" in self.sql("FROM outer1")[1])

    def test_a_revision_a_login_and_a_new_key_are_honoured(self):
        self.send("few", [row(k="a", n=1)])
        self.create("fewer", "SELECT k, n FROM few WHERE n > 100",
                    options="WITH ('view.revision' = '5', 'consumer.override.client.id' = 'own')")
        self.replace("fewer", "SELECT k, count(*) AS n FROM few GROUP BY ALL")
        self.assertEqual(self.current("fewer"), [("a", 1)])
        self.assertEqual(self.worker.ask("GET", "/connectors/fewer/config").json["consumer.override.client.id"], "own")
        self.worker.ask("PUT", "/connectors/fewer/stop")
        wait_until("the offsets can't be reset", lambda: "with its state" in self.worker.ask(
            "DELETE", "/connectors/fewer/offsets").json["message"])

    def test_a_drop_deletes_the_topic_of_a_view_that_has_lost_its_state(self):
        self.send("lost", [row(n=1)])
        self.create("losing", "SELECT sum(n) AS n FROM lost")
        self.pause("losing")
        self.delete_topics([state_topic("losing")])
        self.sql("DROP MATERIALIZED VIEW losing DELETE TOPIC")
        wait_until("the topic is gone", lambda: "losing" not in self.topics())


class Replicas(ClusterTest):
    def test_a_view_has_the_replicas_of_its_input_unless_the_default_is_higher(self):
        nodes = self.nodes(properties={"default.replication.factor": "2"})
        self.start_all(nodes)
        node = nodes[0]
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-test-")))
        worker = Worker("moldau", folder / "worker", node.bootstrap, free_port(), "", {"moldau.views.dir": folder})
        self.addCleanup(worker.kill)
        worker.start()
        for of_input, wanted in [(3, 3), (1, 2)]:
            topic, view = f"input{of_input}", f"view{of_input}"
            self.tool(node, "topic", "create", topic, "-r", of_input)
            self.tool(node, "produce", topic, stdin='{"n": 1}\n')
            self.tool(node, "sql", "--worker", f"http://{worker.name}",
                      f"CREATE MATERIALIZED VIEW {view} AS SELECT sum(n) AS n FROM {topic}")
            for name in (view, state_topic(view)):
                described, = self.tool(node, "--output", "json", "topic", "describe", name).json
                self.assertEqual(len(described["partitions"][0]["replicas"]), wanted, name)
