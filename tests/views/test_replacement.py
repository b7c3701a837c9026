"""A view keeps its history and its rows through deployments, restores and other writers."""

import json
import os
import subprocess
from decimal import Decimal

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient
from view_cases import ViewTest, row, state_topic

from testbed.waiting import wait_until


class Replacement(ViewTest):
    def expire(self, topic, before):
        admin = AdminClient({"bootstrap.servers": self.broker.bootstrap})
        for done in admin.delete_records([TopicPartition(topic, 0, before)]).values():
            done.result()

    def apply(self, name, query):
        file = self.folder / f"{name}.yaml"
        file.write_text(json.dumps({
            "apiVersion": "kafka.strimzi.io/v1beta2", "kind": "KafkaConnector", "metadata": {"name": name},
            "spec": {"class": "MaterializedView", "config": {"view.name": name, "view.query": query}}}))
        return subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "apply", file], env=self.environment,
                              capture_output=True, text=True, timeout=120, check=False)

    def test_only_a_higher_revision_gives_up_the_history(self):
        self.send("spent", [row(k="a", n=1), row(k="b", n=2.5)])
        query = "SELECT k, sum(n) AS n FROM spent GROUP BY ALL"
        self.create("spending", query)
        self.expire("spent", 2)
        self.create("spending", query, "CREATE OR REPLACE")
        self.send("spent", [row(k="a", n=1)])
        self.create("spending", query, "CREATE OR REPLACE")
        self.send("spent", [row(k="a", n=0.5)])
        self.create("spending", "select k, SUM(n) as n  from spent group by 1", "CREATE OR REPLACE")
        history = [("a", 2.5), ("b", 2.5)]
        self.assertEqual(self.current("spending"), history)

        changed = "SELECT k, max(n) AS n FROM spent GROUP BY ALL"
        consent = "WITH ('view.revision' = '1')"
        self.assertIn(consent, self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW spending AS {changed}"))
        self.assertIn(consent, self.apply("spending", changed).stderr)
        config = self.worker.ask("GET", "/connectors/spending/config").json
        self.worker.ask("PUT", "/connectors/spending/config", config | {"view.query": changed})
        self.assertIn(consent, self.wait_for_state("spending", "FAILED"))
        self.create("spending", query, "CREATE OR REPLACE")

        self.send("spent", ["{broken"])
        self.wait_for_state("spending", "FAILED")
        self.assertIn(consent, self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW spending AS {query}"))
        self.create("spending", query, "CREATE OR REPLACE", "WITH ('errors.tolerance' = 'all')")
        self.assertEqual(self.current("spending"), history)
        self.create("spending", changed, "CREATE OR REPLACE", "WITH ('errors.tolerance' = 'all', 'view.revision' = '5')")
        self.assertEqual(self.current("spending"), [("a", 1)])

    def test_apply_refuses_a_wrong_query_and_takes_over_an_empty_topic(self):
        self.send("applied_to", [row(n=1)])
        # As a sink's consumer creates it.
        self.send("applied", [])
        self.assertEqual(self.apply("applied", "SELECT sum(n) AS n FROM applied_to").returncode, 0)
        self.expect("applied", [(1,)])
        refused = self.apply("applied", "SELECT sum(nn) AS n FROM applied_to")
        self.assertRegex(refused.stderr, '(?s)"nn".*nothing was changed')
        self.assertEqual((refused.returncode, self.task("applied")["state"]), (2, "RUNNING"))
        self.assertEqual(self.apply("waiting", "SELECT sum(n) AS n FROM not_yet").returncode, 0)
        self.worker.ask("DELETE", "/connectors/waiting")
        self.send("created", [])
        self.create("created", "SELECT sum(n) AS n FROM applied_to")
        self.assertEqual(self.current("created"), [(1,)])

    def test_views_follow_new_types_of_a_view_but_form_no_cycle(self):
        self.send("base", [row(k="a", n=1), row(k="b", n=2)])
        self.create("first", "SELECT k, sum(n) / 4 AS n FROM base GROUP BY ALL")
        self.create("first", "SELECT k, sum(n) AS n FROM base GROUP BY ALL", "CREATE OR REPLACE")
        self.create("second", 'SELECT k, sum(n) AS n FROM "first" GROUP BY ALL')
        self.assertEqual(self.current("second"), [("a", 1), ("b", 2)])
        self.create("printed", 'SELECT max(n)::VARCHAR AS n FROM "first"')
        self.create("first", "SELECT k, sum(n)::DOUBLE AS n FROM base GROUP BY ALL", "CREATE OR REPLACE")
        self.expect("printed", [("2.0",)])
        self.create("first", "SELECT k, sum(n) AS n FROM base GROUP BY ALL", "CREATE OR REPLACE")
        self.expect("printed", [("2",)])
        self.assertIn("'second' reads 'first'", self.refusal(
            'CREATE OR REPLACE MATERIALIZED VIEW first AS SELECT k, sum(n) AS n FROM "second" GROUP BY ALL'))

    def test_a_star_without_a_key_gets_new_fields(self):
        self.send("wide", [row(id=1, n=5)])
        self.create("filtered", "FROM wide WHERE n > 1")
        self.send("wide", [row(id=2, n=6, coupon="x")])
        self.expect("filtered", [(1, 5), (2, 6)])
        self.send("wide", [row(id=3, n=6.5)])
        self.expect("filtered", [(1, 5), (2, 6), (3, Decimal("6.5"), None)])
        self.send("wide", [row(id=4, n=7, more=1)])
        wait_until("the view has read it", lambda: len(self.current("filtered")) == 4)
        self.create("filtered", "FROM wide WHERE n > 1", "CREATE OR REPLACE")
        self.send("wide", [row(id=5, n=7, more=2)])
        wait_until("the view has read it", lambda: len(self.current("filtered")) == 5)
        self.assertEqual(self.rows("SELECT id, more FROM filtered WHERE id > 3"), [(4, None), (5, 2)])

    def test_another_writers_records_are_corrected_or_stop_the_view(self):
        self.send("own", [row(k="a", n=1), row(k="b", n=2)])
        self.create("keyed", "SELECT k, sum(n) AS n FROM own GROUP BY ALL")
        self.create("unkeyed", "SELECT n FROM own")
        self.send("keyed", [row('{"k":"z"}', k="z", n=99), {"key": '{"k":"b"}', "value": None}])
        self.expect("keyed", [("a", 1), ("b", 2)])
        self.pause("unkeyed")
        self.send("unkeyed", [row(n=99)])
        self.send("own", [row(k="a", n=4)])
        self.resume("unkeyed")
        self.assertIn("another producer has written", self.wait_for_state("unkeyed", "FAILED"))
        self.worker.ask("POST", "/connectors/unkeyed/tasks/0/restart")
        self.wait_for_state("unkeyed", "RUNNING")
        self.send("own", [row(k="a", n=8)])
        self.expect("unkeyed", [(1,), (2,), (99,), (4,), (8,)])

    def test_retention_on_the_topic_of_a_view_with_a_key_stops_it(self):
        self.send("rare", [row(n=1)])
        self.create("expiring", "SELECT sum(n) AS n FROM rare")
        self.tool("topic", "alter", "expiring", "-c", "cleanup.policy=compact,delete")
        self.assertIn("needs cleanup.policy=compact", self.wait_for_state("expiring", "FAILED"))

    def test_a_view_goes_on_after_a_restore(self):
        self.send("saved", [row(n=1), row(n=2)])
        self.create("saving", "SELECT sum(n) AS n FROM saved")
        self.expire("saved", 1)
        self.pause("saving")
        backup, topics = self.folder / "backup", ["saved", "saving", state_topic("saving")]
        chosen = [word for topic in topics for word in ("-t", topic)]
        self.tool("backup", "create", backup, *chosen)

        def restore():
            for topic in topics:
                self.tool("topic", "delete", topic)
            wait_until("the topics are gone", lambda: not self.topics() & set(topics))
            self.tool("restore", backup, *chosen)

        restore()
        self.resume("saving")
        self.send("saved", [row(n=4)])
        self.expect("saving", [(7,)])
        self.pause("saving")
        restore()
        # As if the backup had a later commit of the result.
        self.send("saving", [row('{"_id":"0"}', n=7)] * 2)
        self.resume("saving")
        self.assertIn("copied at different commits", self.wait_for_state("saving", "FAILED"))
