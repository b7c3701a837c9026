"""A view's history outlives its inputs, a chain can be changed, and a deleted row is erased."""

import functools
import os
import subprocess
from decimal import Decimal

from confluent_kafka.admin import AdminClient, ConfigResource
from view_cases import ViewTest, event, row, state_topic, tombstone

from testbed.waiting import wait_until

DISCARD_COLUMNS = "WITH ('view.discard.column.history' = 'true')"


class History(ViewTest):
    def expire(self, topic, before="end"):
        self.tool("topic", "delete-records", topic, f"0:{before}")

    def replace(self, name, query, options=""):
        """Returns the statement's notes."""
        return self.sql(f"CREATE OR REPLACE MATERIALIZED VIEW {name} {options} AS {query}")[1]

    def refuse(self, name, query):
        return self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW {name} AS {query}")

    def setting(self, topic, name):
        admin = AdminClient({"bootstrap.servers": self.broker.bootstrap})
        configs, = admin.describe_configs([ConfigResource("topic", topic)]).values()
        return configs.result(60)[name].value

    def test_types_widen_in_place(self):
        self.send("trips", [row(k="a", km=10, fare={"cents": 100}, tip=None),
                            row(k="b", km=30, fare={"cents": 1}, tip=None),
                            row(k="a", km=20, fare={"cents": 100}, tip=None)])
        self.create("distance", "SELECT k, sum(km) AS km, max(km) AS most, count(DISTINCT km) AS kinds, avg(km) AS mean, "
                                "arg_min(fare, km).cents AS cents, count(tip) AS tips FROM trips GROUP BY k")
        self.create("longest", "SELECT k, km FROM trips QUALIFY row_number() OVER (PARTITION BY k ORDER BY km DESC) = 1")
        self.create("overall", "SELECT sum(km) AS km FROM distance")
        self.expire("trips")
        self.send("trips", [row(k="a", km=2.5, fare={"cents": 7, "coupon": "spring"}, tip=1), row(k="a", km=10)])
        self.expect("distance", [("a", Decimal("42.5"), Decimal("20.0"), 3, Decimal("10.625"), 7, 1),
                                 ("b", Decimal("30.0"), Decimal("30.0"), 1, Decimal("30.0"), 1, 0)])
        self.expire("trips")
        # The only record has fewer digits in one column than the state.
        self.send("trips", [row(k="b", km=40, fare={"cents": 0.5})])
        self.expect("longest", [("a", Decimal("20.0")), ("b", Decimal("40.0"))])
        self.expect("overall", [(Decimal("112.5"),)])

    def test_a_state_with_values_that_depend_on_the_type_is_not_widened(self):
        self.send("legs", [row(km=10, fare={"cents": 100, "kind": "day"})])
        queries = {"spelled": "SELECT km || ' km' AS k, count(*) AS n FROM legs GROUP BY ALL",
                   "euros": "SELECT max(fare.cents // 100)::BIGINT AS n FROM legs",
                   "labelled": "SELECT if(km > 5, 'long', 'short') || fare.kind AS k, sum(km) AS km FROM legs GROUP BY ALL"}
        for name, query in queries.items():
            self.create(name, query)
        self.expire("legs")
        self.send("legs", [row(km=7.5, fare={"cents": 0.5, "kind": "day"})])
        self.expect("labelled", [("longday", Decimal("17.5"))])
        for name in ("spelled", "euros"):
            self.assertIn("view.discard.history", self.wait_for_state(name, "FAILED"))

    def test_the_markers_of_a_compacted_input_are_no_lost_history(self):
        self.tool("topic", "create", "ledger", "-c", "cleanup.policy=compact")
        producer = self.producer(**{"transactional.id": "ledger", "enable.idempotence": True})
        producer.init_transactions(60)
        for number, end in [(1, producer.commit_transaction), (2, producer.abort_transaction),
                            (4, producer.commit_transaction)]:
            producer.begin_transaction()
            producer.produce("ledger", **row(1, n=number))
            producer.flush(60)
            end(60)
        self.create("booked", "SELECT sum(n) AS n FROM ledger")
        self.expect("booked", [(5,)])
        self.replace("booked", "SELECT sum(n * n) AS n FROM ledger")
        self.assertEqual(self.current("booked"), [(17,)])

    def test_a_large_value_that_compaction_has_removed_outlives_a_replacement(self):
        self.tool("topic", "create", "papers", "-c", "cleanup.policy=compact", "-c", "segment.ms=1",
                  "-c", "min.cleanable.dirty.ratio=0")
        self.send("papers", [event(1, "c", id=1, doc="long", n=1)])
        self.create("filed", "SELECT id, doc, n FROM papers")

        def is_compacted():
            self.send("papers", [event(1, "u", id=1, doc="__debezium_unavailable_value", n=2)])
            return self.receive("papers")[0].offset() > 0

        wait_until("the first record is gone", is_compacted)
        self.replace("filed", "SELECT id, upper(doc) AS doc, n FROM papers")
        self.assertEqual(self.current("filed"), [(1, "LONG", 2)])

    def test_another_query_keeps_the_state_that_it_shares(self):
        self.send("sales", [row(day=1, n=1, m=1), row(day=1, n=2, m=1), row(day=2, n=4, m=1)])
        query = "SELECT day, {} FROM sales WHERE n > 0 GROUP BY day"
        self.create("daily", query.format("sum(n) AS n"))
        self.expire("sales", 2)
        self.assertNotIn("null", self.replace("daily", query.format("count(*) AS c, 2 * sum(n) AS n, avg(n) AS mean")))
        self.assertEqual(self.current("daily"), [(1, 2, 6, Decimal("1.5")), (2, 1, 8, Decimal("4.0"))])
        with_most = query.format("max(m) AS m, count(*) AS c, sum(n) AS n")
        self.assertIn("view.discard.column.history", self.refuse("daily", with_most))
        self.assertIn("null for the groups that exist", self.replace("daily", with_most, DISCARD_COLUMNS))
        self.send("sales", [row(day=2, n=8, m=5), row(day=3, n=16, m=6)])
        self.expect("daily", [(1, None, 2, 3), (2, None, 2, 12), (3, 6, 1, 16)])
        for other in [query.format("count(*) AS c, sum(n + 1) AS n"), query.format("sum(n) AS n").replace("> 0", "> 1")]:
            self.assertIn("would lose its history", self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW daily AS {other}"))

    def test_an_unknown_aggregate_never_becomes_a_value(self):
        self.send("calls", [row(u=1, ms=10), row(u=2, ms=200)])
        query = "SELECT u, count(*) AS n{} FROM calls GROUP BY u {}"
        self.create("users", query.format("", "ORDER BY n DESC, u LIMIT 5"))
        self.expire("calls", 1)
        for added, clause in [(", coalesce(sum(ms), 0) AS ms", ""), (", if(min(ms) < 100, 'fast', 'slow') AS kind", ""),
                              (", sum(ms) AS ms", "HAVING sum(ms) > 5"), (", sum(ms) AS ms", "ORDER BY ms LIMIT 5")]:
            self.assertIn("not as part of a coalesce", self.refuse("users", query.format(added, clause)))
        self.replace("users", query.format(", round(avg(ms), 1) AS mean, sum(ms)::BIGINT > 5 AS is_slow",
                                           "ORDER BY n DESC, u LIMIT 5"), DISCARD_COLUMNS)
        self.assertEqual(self.current("users"), [(1, 1, None, None), (2, 1, None, None)])
        self.assertIn("unknown for older groups", self.refuse("users", query.format(", coalesce(sum(ms), 0) AS ms", "")))
        self.assertEqual(self.current("users"), [(1, 1, None, None), (2, 1, None, None)])

    def test_removing_an_aggregate_needs_consent(self):
        self.send("lags", [row(ms=30), row(ms=20)])
        self.create("lagged", "SELECT count(*) AS n, max(ms) AS ms FROM lags")
        self.expire("lags", 1)
        self.assertIn("view.discard.column.history", self.refuse("lagged", "SELECT count(*) AS n FROM lags"))
        self.replace("lagged", "SELECT count(*) AS n FROM lags", DISCARD_COLUMNS)
        self.assertEqual(self.current("lagged"), [(2,)])

    def test_a_deduplication_gets_a_column(self):
        self.send("hits", [row(id=1, n=1, page="a"), row(id=2, n=2, page="b")])
        query = "SELECT id, {} FROM hits QUALIFY row_number() OVER (PARTITION BY id ORDER BY _timestamp) = 1"
        self.create("unique_hits", query.format("n"))
        self.expire("hits", 1)
        self.replace("unique_hits", query.format("2 * n AS n"))
        self.assertIn("view.discard.column.history", self.refuse("unique_hits", query.format("upper(page) AS page, n")))
        self.replace("unique_hits", query.format("upper(page) AS page, n"), DISCARD_COLUMNS)
        self.send("hits", [row(id=1, n=4, page="c"), row(id=3, n=8, page="d")])
        self.expect("unique_hits", [(1, None, 1), (2, None, 2), (3, "D", 8)])

    def test_a_number_in_quotes_is_a_number(self):
        self.send("bills", [row(id=1, n=1), row(id=2, n=2)])
        self.create("billed", "SELECT sum(n) AS n FROM bills")
        self.create("staged_bills", "SELECT n FROM bills")
        self.create("staged_sum", "SELECT sum(n) AS n FROM staged_bills")
        self.expire("bills")
        for records, total in [([row(id=3, n="7")], 10), ([row(id=4, n=""), row(id=5, n="0.5"), row(id=6, n=1)], 11.5)]:
            self.send("bills", records)
            self.expect("billed", [(total,)])
            self.expect("staged_sum", [(total,)])
        self.replace("billed", "SELECT sum(n) AS n, count(*) AS c FROM bills")
        self.assertEqual(self.current("billed"), [(11.5, 6)])

    def test_an_outer_join_widens_unless_it_has_forgotten_a_row(self):
        self.send("paid", [row(id=1)])
        for name, last in [("placed", row(id=3, n=4)), ("misplaced", row(id=None, n=4))]:
            self.send(name, [row(id=1, n=1), row(id=2, n=2), last])
            self.create(f"unpaid_{name}", f"SELECT o.id, o.n FROM {name} o LEFT JOIN paid p USING (id) WHERE p.id IS NULL "
                                          "AND o._timestamp < now() - INTERVAL 1 MILLISECOND")
            wait_until("both are late", lambda name=name: len(self.current(f"unpaid_{name}")) == 2)
            self.expire(name)
            self.send(name, [row(id=4, n=0.5)])
        self.send("paid", [row(id=3)])
        self.expect("unpaid_placed", [(2, Decimal("2.0")), (4, Decimal("0.5"))])
        self.assertIn("view.discard.history", self.wait_for_state("unpaid_misplaced", "FAILED"))
        self.assertEqual(self.current("unpaid_misplaced"), [(2, 2), (None, 4)])

    def test_a_view_is_replaced_although_its_input_has_no_records(self):
        self.send("drained", [row(n=1)])
        self.create("drain", "SELECT sum(n) AS n FROM drained")
        self.expire("drained")
        self.replace("drain", "SELECT sum(n) + 1 AS n FROM drained")
        self.assertEqual(self.current("drain"), [(2,)])
        self.replace("drain", "SELECT sum(n) + 1 AS n FROM drained", "WITH ('view.discard.history' = 'true')")
        self.assertEqual(self.current("drain"), [(None,)])

    def test_a_deleted_topic_is_written_again_from_the_state(self):
        self.send("spent", [row(n=1), row(n=2)])
        self.create("spending", "SELECT sum(n) AS n FROM spent")
        self.expire("spent", 1)
        self.tool("topic", "delete", "spending")
        self.assertIn("writes it again", self.wait_for_state("spending", "FAILED"))
        self.replace("spending", "SELECT sum(n) AS n FROM spent")
        self.assertEqual(self.current("spending"), [(3,)])

    def test_a_filter_keeps_its_rows_as_long_as_its_inputs_do(self):
        for topic, retention in [("kept", "-1"), ("month", "2592000000"), ("hour", "3600000")]:
            self.tool("topic", "create", topic, "-c", f"retention.ms={retention}")
            self.send(topic, [row(n=1)])
        self.create("all_kept", "SELECT n FROM kept")
        self.create("both", "SELECT n FROM hour UNION ALL SELECT n FROM month")
        self.assertEqual([self.setting(name, "retention.ms") for name in ("all_kept", "both")], ["-1", "2592000000"])
        self.tool("topic", "alter", "hour", "-c", "retention.ms=-1")
        self.tool("topic", "alter", "all_kept", "-c", "retention.ms=5000000")
        for name, topic in [("all_kept", "kept"), ("both", "hour")]:
            self.pause(name)
            self.send(topic, [row(n=2)])
            self.resume(name)
            wait_until("the view runs again", lambda name=name: (2,) in self.current(name))
        self.assertEqual([self.setting(name, "retention.ms") for name in ("all_kept", "both")], ["5000000", "-1"])

    def test_the_next_view_gets_an_interval(self):
        self.send("rides", [row(id=1, hours=21), row(id=2, hours=26), row(id=3, hours=-30)])
        self.create("took", "SELECT id, to_days((sum(hours) // 24)::INT) + to_hours((sum(hours) % 24)::INT) AS took, "
                            "[INTERVAL '1 year 2 months 0.5 seconds'] AS more FROM rides GROUP BY id")
        self.create("slowest", "SELECT arg_max(id, took) AS id, min(took) AS least, max(more[1]) AS more FROM took")
        self.assertEqual(self.current("slowest"), [(2, "-1 day -06:00:00", "1 year 2 months 00:00:00.5")])

    def test_the_first_filter_of_a_chain_is_replaced(self):
        self.send("clicks", [row(page=page, ms=ms) for page, ms in [("a", 1), ("b", 2), ("bot", 4), ("a", 8)]])
        self.create("clean", "SELECT page FROM clicks WHERE page <> 'b'")
        self.create("cleaner", "SELECT upper(page) AS page FROM clean")
        self.create("report", "SELECT page, count(*) AS n FROM cleaner GROUP BY page")
        self.assertIn("writes all anew", self.replace("clean", "SELECT page FROM clicks WHERE page <> 'bot'"))
        self.expect("report", [("A", 2), ("B", 1)])
        self.assertEqual(self.current("cleaner"), [("A",), ("A",), ("B",)])
        self.assertEqual([key["page"] for key, _ in self.changes("report")[2:]], ["B", "BOT"])

        self.expire("clicks", 1)
        self.assertIn("would lose its history", self.refusal(
            "CREATE OR REPLACE MATERIALIZED VIEW clean AS SELECT page FROM clicks"))
        wider = "SELECT page, ms FROM clicks WHERE page <> 'bot'"
        self.assertIn("even where the input has its value", self.refuse("clean", wider))
        self.assertIn("null there", self.replace("clean", wider, DISCARD_COLUMNS))
        self.send("clicks", [row(page="b", ms=16)])
        self.expect("report", [("A", 2), ("B", 2)])
        self.assertEqual(self.rows("FROM clean"), [("a", None), ("b", None), ("a", None), ("b", 16)])

        self.assertIn("add CASCADE", self.refusal("DROP MATERIALIZED VIEW clean"))
        self.sql("DROP MATERIALIZED VIEW clean CASCADE DELETE TOPIC")
        wait_until("all three are gone", lambda: not self.topics() & {"clean", "cleaner", "report", state_topic("report")})

    def test_a_deleted_row_is_erased_from_a_quiet_view(self):
        quick = ("-c", "cleanup.policy=compact", "-c", "max.compaction.lag.ms=500", "-c", "delete.retention.ms=100")
        self.tool("topic", "create", "homes", *quick)
        self.tool("topic", "create", state_topic("homes"), "-p", 3, *quick)
        self.send("people", [row(1, id=1, street="Secret Street"), row(2, id=2, street="Open Road")])
        self.create("homes", "SELECT id, max(street) AS street FROM latest('people') GROUP BY id")

        def places(text):
            def has_text(file):
                try:
                    return text in file.read_bytes()
                except OSError:
                    return False

            topics = [topic for topic, partitions in [("homes", 1), (state_topic("homes"), 3)] if any(
                text in (one.key() or b"") + (one.value() or b"") for one in self.receive(topic, partitions))]
            return topics + ["files"] * any(map(has_text, (self.state / "homes").rglob("*")))

        wait_until("the row is everywhere", lambda: len(places(b"Secret")) == 3, details=lambda: places(b"Secret"))
        self.send("people", [tombstone(1)])
        wait_until("the row is nowhere", lambda: not places(b"Secret"), details=lambda: places(b"Secret"))
        self.assertEqual(self.current("homes"), [(2, "Open Road")])
        self.assertEqual(self.setting(state_topic("homes"), "max.compaction.lag.ms"), "500")

    def test_a_folder_of_sql_files_is_applied(self):
        self.send("visits", [row(page="a;"), row(page="b")])
        folder = self.folder / "models"
        folder.mkdir()
        (folder / "migration.sql").write_text("CREATE TABLE other (id int);")
        script = ("-- Two views.\nCREATE MATERIALIZED VIEW top AS SELECT max(n) AS n FROM visited;\n"
                  "CREATE OR REPLACE MATERIALIZED VIEW visited WITH ('errors.tolerance' = 'all') AS\n"
                  "SELECT count(*) * {} AS n FROM visits WHERE page = 'a;' -- end\n")
        for name in ("top", "visited"):
            self.addCleanup(self.worker.ask, "DELETE", f"/connectors/{name}")

        def run(verb, *options):
            return subprocess.run([os.environ["MOLDAU_BIN"], verb, folder, *options], env=self.environment,
                                  capture_output=True, text=True, timeout=120, check=False)

        for factor in (1, 2):
            (folder / "views.sql").write_text(script.format(factor))
            self.assertIn("visited", run("diff").stdout)
            applied = run("apply")
            self.assertEqual(applied.returncode, 0, applied.stderr)
            self.expect("top", [(factor,)])
        self.assertNotIn("visited", run("diff").stdout)
        (folder / "views.sql").write_text(script[:script.index("CREATE OR")])
        self.assertIn("'top' reads 'visited'", run("apply", "--prune", "connector:visited").stderr)
        (folder / "views.sql").write_text(script.format(2) + "; SET TimeZone = 'Asia/Tokyo'")
        self.assertRegex(run("apply").stderr, "views.sql: .*SET TimeZone")

    def test_a_view_has_metrics_for_its_lag_and_its_state(self):
        self.send("gauged", [row(n=1)])
        self.create("gauge", "SELECT sum(n) AS n FROM gauged")
        read = functools.partial(self.metric, "gauge")
        first = wait_until("the view has a time", lambda: read("caught_up_timestamp_seconds"))
        wait_until("that time moves", lambda: read("caught_up_timestamp_seconds") > first)
        self.assertGreater(read("state_bytes"), 0)
