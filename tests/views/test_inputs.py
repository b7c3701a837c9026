"""A view reads each record of its inputs once, or stops and says why."""

import json
import os
import subprocess
import time
from decimal import Decimal

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, NewPartitions
from view_cases import ViewTest, event, parse, row, state_topic, tombstone

from testbed.waiting import wait_until


class Inputs(ViewTest):
    def admin(self):
        return AdminClient({"bootstrap.servers": self.broker.bootstrap})

    def rewrite_progress(self, view, **changed):
        last = [one for one in self.receive(state_topic(view), 2) if one.key() == b"progress"][-1]
        value = json.dumps(parse(last.value()) | changed)
        self.send(state_topic(view), [{"key": "progress", "value": value, "partition": 1}])

    def test_added_partitions_are_read_and_aborted_records_are_not(self):
        self.send("grows", [row(n=1)])
        self.create("grown", "SELECT sum(n) AS n FROM grows")
        admin = self.admin()
        admin.create_partitions([NewPartitions("grows", 2)])["grows"].result()
        producer = self.producer(**{"transactional.id": "writer", "enable.idempotence": True})
        producer.init_transactions(60)
        for number, end in [(10, producer.abort_transaction), (100, producer.commit_transaction)]:
            producer.begin_transaction()
            producer.produce("grows", json.dumps({"n": number}), partition=1)
            producer.flush(60)
            end(60)
        self.expect("grown", [(101,)])
        wait_until("the markers count as read", lambda: self.shown("grown")["lag"] == 0)

    def test_declared_columns_let_a_view_start_on_an_empty_topic(self):
        self.send("awaited", [])
        columns = "columns = {'id': 'INT', 'price': 'DECIMAL(10,2)', 'at': 'TIMESTAMPTZ', 'shop': 'STRUCT(city VARCHAR)'}"
        self.create("takings", f"""SELECT hour("at") AS h, shop.city, sum(price) AS total
                                   FROM latest('awaited', {columns}) GROUP BY ALL""")
        fields = {"at": "2026-01-31T07:00:00+02:00", "shop": {"city": "Brno", "zip": 1}}
        self.send("awaited", [event(1, "c", id=1, price=5, **fields), event(2, "c", id=2, price="2.5", **fields)])
        self.expect("takings", [(5, "Brno", 7.5)])

    def test_a_column_that_was_renamed_before_the_view_has_all_values(self):
        self.send("moved", [event(1, "c", id=1, amount=5, note="a"), event(2, "c", id=2, total=7, note="b")])
        self.create("moved_total", "SELECT sum(total) AS total FROM latest('moved')")
        self.expect("moved_total", [(12,)])
        self.send("moved", [event(3, "c", id=3, price=8, note="c")])
        self.assertIn("the same CREATE OR REPLACE", self.wait_for_state("moved_total", "FAILED"))
        self.create("moved_total", "SELECT sum(total) AS total FROM latest('moved')", "CREATE OR REPLACE")
        self.assertEqual(self.current("moved_total"), [(20,)])

    def test_latest_follows_updates_deletes_and_truncations(self):
        self.send("items", [event(1, "c", id=1, price=5), event(2, "c", id=2, price=7), event(3, "c", id=3, price=9)])
        query = "SELECT id, price FROM latest('items')"
        self.create("prices", query)
        for records, rows in [([event(1, "u", id=1, price=6), event(2, "d")], [(1, 6), (3, 9)]),
                              ([tombstone('{"id": 3}')], [(1, 6)]),
                              ([event(None, "t"), event(4, "c", id=4, price=1)], [(4, 1)])]:
            self.send("items", records)
            self.expect("prices", rows)
            self.assertCountEqual(self.rows(query), rows)
        self.assertEqual(self.changes("prices")[-1][0].keys(), {"id"})

    def test_a_lookup_has_every_earlier_row_and_revises_nothing(self):
        self.send("orders", [row(id=1, customer=1)])
        self.send("customers", [row(1, id=1, city="Brno")])
        self.create("shipped", "SELECT o.id, c.city FROM orders o LEFT JOIN lookup('customers') c ON o.customer = c.id")
        self.send("customers", [row(1, id=1, city="Linz")])
        self.send("orders", [row(id=2, customer=1)])
        self.expect("shipped", [(1, "Brno"), (2, "Linz")])

    def test_the_clock_moves_without_records_and_an_idle_view_writes_nothing(self):
        self.send("beats", [row(host="a") | {"timestamp": 1000}])
        self.create("alive",
                    "SELECT host, count(*) AS n FROM beats WHERE _timestamp > now() - INTERVAL 1 HOUR GROUP BY ALL")
        self.send("beats", [row(host="b"), row(host="c") | {"timestamp": int((time.time() - 3600 + 3) * 1000)}])
        wait_until("b arrives", lambda: ("b", 1) in self.current("alive"))
        self.expect("alive", [("b", 1)])
        written = len(self.receive(state_topic("alive"), 2))
        # Another view's expiry shows that the clock has moved several times meanwhile.
        self.send("ticks", [row(n=1) | {"timestamp": int((time.time() + 2) * 1000)}])
        self.create("due", "SELECT count(*) AS n FROM ticks WHERE _timestamp < now()")
        self.expect("due", [(1,)])
        self.assertEqual(len(self.receive(state_topic("alive"), 2)), written)

    def test_a_bad_record_stops_the_view_until_it_may_be_skipped(self):
        self.send("texts", [row(n="1")])
        query = "SELECT sum(n::INTEGER) AS n FROM texts"
        self.create("summed", query)
        self.pause("summed")
        self.send("texts", [row(n="2"), row(n="x"), row(n="4"), "{broken", row(n="8")])
        self.resume("summed")
        self.assertIn("offset 2 in partition 0 of 'texts'", self.wait_for_state("summed", "FAILED"))
        self.assertEqual(self.current("summed"), [(3,)])
        self.create("summed", query, "CREATE OR REPLACE", "WITH ('errors.deadletterqueue.topic.name' = 'letters')")
        self.expect("summed", [(15,)])
        self.assertEqual([(one.value(), dict(one.headers())["__connect.errors.offset"]) for one in self.receive("letters")],
                         [(b'{"n": "x"}', b"2"), (b"{broken", b"4")])
        self.assertEqual(self.shown("summed")["skipped"], 2)

    def test_a_skipped_update_ends_its_row_as_in_a_query(self):
        self.send("stock", [row(1, id=1, n=1), row(2, id=2, n=2)])
        query = "SELECT id, n FROM latest('stock')"
        self.create("in_stock", query, options="WITH ('errors.tolerance' = 'all')")
        self.send("stock", [{"key": "1", "value": "{broken"}])
        self.expect("in_stock", [(2, 2)])
        self.assertEqual(self.sql("--output", "csv", "--skip-bad-records", query)[0], "id,n\n2,2\n")

    def test_large_steps_are_split_and_limits_stop_the_view(self):
        self.send("lists", [row(items=[1, 2, 3])] * 20)
        query = "SELECT item, count(*) AS n FROM (SELECT unnest(items) AS item FROM lists) GROUP BY ALL"
        self.create("counted", query, options="WITH ('view.step.max.rows' = 10)")
        self.assertEqual(self.changes("counted"), [({"item": item}, {"item": item, "n": 20}) for item in (1, 2, 3)])
        self.send("lists", [row(items=[1] * 11)])
        self.assertIn("offset 20 in partition 0 of 'lists'", self.wait_for_state("counted", "FAILED"))
        self.assertIn("view.state.max.bytes allows 1.", self.refusal(
            f"CREATE OR REPLACE MATERIALIZED VIEW counted WITH ('view.state.max.bytes' = 1) AS {query}"))
        self.create("counted", query, "CREATE OR REPLACE")
        self.expect("counted", [(1, 31), (2, 20), (3, 20)])

    def test_lost_input_stops_the_view_and_a_replacement_recovers(self):
        self.send("short", [row(n=1)])
        query = "SELECT sum(n) AS n FROM short"
        self.create("kept", query)
        self.pause("kept")
        self.send("short", [row(n=2), row(n=4)])
        admin = self.admin()
        for done in admin.delete_records([TopicPartition("short", 0, 2)]).values():
            done.result()
        self.resume("kept")
        self.assertIn("retention removed offsets 1 to 1 of partition 0 of 'short'", self.wait_for_state("kept", "FAILED"))
        self.assertIn("would lose its history", self.refusal(f"CREATE OR REPLACE MATERIALIZED VIEW kept AS {query}"))
        self.create("kept", query, "CREATE OR REPLACE", "WITH ('view.discard.history' = 'true')")
        self.assertEqual(self.current("kept"), [(4,)])
        self.pause("kept")
        admin.delete_topics(["short"])["short"].result()
        self.send("short", [row(n=8)] * 5)
        self.resume("kept")
        self.assertIn("'short' was deleted and created again", self.wait_for_state("kept", "FAILED"))
        self.assertEqual(self.current("kept"), [(4,)])

    def test_a_pause_beyond_the_tombstones_retention_stops_the_view_at_a_gap(self):
        self.tool("topic", "create", "users", "--config", "cleanup.policy=compact")
        self.send("users", [row(1, id=1)])
        self.create("known", "SELECT id FROM latest('users')")
        self.pause("known")
        self.rewrite_progress("known", caught_up_ms=0)
        self.send("users", [row(2, id=2)])
        self.resume("known")
        self.expect("known", [(1,), (2,)])
        self.pause("known")
        self.rewrite_progress("known", caught_up_ms=0)
        # An aborted tombstone leaves the same gap as a compacted one.
        producer = self.producer(**{"transactional.id": "gap", "enable.idempotence": True})
        producer.init_transactions(60)
        producer.begin_transaction()
        producer.produce("users", **tombstone(1))
        producer.flush(60)
        producer.abort_transaction(60)
        self.resume("known")
        self.assertIn("may have removed an unread tombstone at offset 2", self.wait_for_state("known", "FAILED"))

    def test_the_state_of_a_later_release_is_refused(self):
        self.send("old", [row(n=1)])
        self.create("future", "SELECT sum(n) AS n FROM old")
        self.pause("future")
        self.rewrite_progress("future", version=2)
        self.resume("future")
        self.assertIn("a later release", self.wait_for_state("future", "FAILED"))

    def test_a_value_beyond_the_sampled_types_rebuilds_the_view(self):
        self.send("loose", [row(k="a", n=10, late=None, place={"city": "x"})])
        self.create("tight", "SELECT k, sum(n) AS n, count(late) AS late, max(place) AS place FROM loose GROUP BY ALL")
        self.create("on_top", "SELECT sum(n) AS n FROM tight")
        self.send("loose", [row(k="a", n=0.5)])
        self.expect("tight", [("a", 10.5, 0, {"city": "x"})])
        self.send("loose", [row(k="a", n=0.25, late=9, place={"city": "y", "zip": 1})])
        self.expect("tight", [("a", 10.75, 1, {"city": "y", "zip": 1})])
        self.expect("on_top", [(10.75,)])
        self.send("loose", [row(k="a", late="text")])
        self.assertIn("another kind of value", self.wait_for_state("tight", "FAILED"))

    def test_a_value_that_a_sample_would_miss_widens_the_types_after_retention(self):
        self.send("aging", [row(n=1), row(n=2)])
        query = "SELECT sum(n) AS n FROM aging"
        self.create("aged", query)
        admin = self.admin()
        for done in admin.delete_records([TopicPartition("aging", 0, 1)]).values():
            done.result()
        # A deployment that repeats the statement leaves a running view its history.
        self.create("aged", query, "CREATE OR REPLACE")
        self.assertEqual(self.current("aged"), [(3,)])
        self.pause("aged")
        # A sample has only the records at both ends.
        self.send("aging", [row(n=0)] * 4100 + [row(n=0.5)] + [row(n=0)] * 4100)
        self.resume("aged")
        self.expect("aged", [(3.5,)])

    def test_a_view_without_a_key_goes_on_with_wider_types(self):
        self.send("units", [row(1, id=1, unit="kg")])
        self.send("readings", [row(id=1, n=1), row(id=1, n=2)])
        query = "SELECT n, unit FROM readings JOIN lookup('units') USING (id)"
        self.create("labelled", query)
        admin = self.admin()

        def delete_before(offset):
            for done in admin.delete_records([TopicPartition("readings", 0, offset)]).values():
                done.result()

        delete_before(1)
        self.send("readings", [row(id=1, n=1.5)])
        self.expect("labelled", [(1, "kg"), (2, "kg"), (Decimal("1.5"), "kg")])
        self.pause("labelled")
        self.send("readings", [row(id=1, n=4.5), row(id=1, n=8.5)])
        delete_before(4)
        self.resume("labelled")
        self.assertIn("retention removed offsets 3 to 3", self.wait_for_state("labelled", "FAILED"))
        self.create("labelled", query, "CREATE OR REPLACE")
        self.assertEqual(self.rows("SELECT n FROM labelled"), [(1,), (2,), (1.5,), (8.5,)])

    def test_a_join_without_a_key_names_the_way_to_wider_types(self):
        self.send("flow", [row(n=1)])
        query = "SELECT n FROM flow JOIN flow AS other USING (n)"
        self.create("copied", query)
        self.send("flow", [row(n=1.5)])
        self.assertRegex(self.wait_for_state("copied", "FAILED"), "DELETE TOPIC, and create the view again WITH")
        self.sql("DROP MATERIALIZED VIEW copied DELETE TOPIC")
        self.create("copied", query, options="WITH ('view.sample.all' = 'true')")
        self.assertEqual([value["n"] for _, value in self.changes("copied")], [1, 1.5])

    def test_only_bad_records_are_skipped(self):
        self.send("fees", [row(n=1, late=None, place={"city": "x"})])
        query = "SELECT sum(n) AS n, count(late) AS late, count(place) AS places FROM fees"
        self.create("fee_sum", query, options="WITH ('errors.tolerance' = 'all')")
        self.send("fees", [row(n="many"), row(n=2, place={"city": 1}), row(n=4)])
        self.expect("fee_sum", [(5, 0, 1)])
        self.send("fees", [row(n=0.5), row(n=8, late=9), row(n=16, place={"city": "y", "zip": 1}), row(n=True)])
        self.expect("fee_sum", [(29.5, 1, 2)])
        wait_until("the bad records are counted", lambda: self.shown("fee_sum")["skipped"] == 3)

    def test_a_renamed_column_of_a_captured_table_stops_the_view(self):
        self.send("ord", [event(1, "r", id=1, total=5), event(2, "r", id=2, total=7)])
        query = "SELECT sum(total) AS total FROM latest('ord')"
        self.create("turnover", query, options="WITH ('errors.tolerance' = 'all')")
        self.create("orders_left", "SELECT count(id) AS n FROM latest('ord')")
        self.send("ord", [event(3, "c", id=3, total=1), event(3, "d"), event(4, "c", id=4, total=2),
                          event(1, "u", id=1, amount=6)])
        self.assertRegex(self.wait_for_state("turnover", "FAILED"), 'no longer has the column "?total')
        self.assertEqual(self.current("turnover"), [(14,)])
        self.expect("orders_left", [(3,)])
        self.assertIn("may have been renamed", self.sql(query)[1])
        replace = "CREATE OR REPLACE MATERIALIZED VIEW turnover AS SELECT sum({}) AS total FROM latest('ord')"
        self.assertIn("coalesce(new_name", self.refusal(replace.format("total")))
        self.assertIn("may have been renamed", self.sql("EXPLAIN " + replace.format("amount"))[1])
        self.sql(replace.format("coalesce(amount, total)"))
        self.send("ord", [event(key, "r", id=key, amount=10) for key in (2, 4)])
        self.expect("turnover", [(26,)])
        # After a new snapshot, no current row lacks the new name.
        self.assertNotIn("lacks", self.sql(replace.format("amount"))[1])
        self.assertEqual(self.rows("FROM turnover"), [(26,)])

    def test_an_overwritten_record_of_a_table_is_no_fault(self):
        self.send("fixed", [row(1, n="1"), row(2, n="x"), {"key": "1", "value": "{broken"}, row(1, n="5"), row(2, n="2")])
        query = "SELECT sum(n::INTEGER) AS n FROM latest('fixed')"
        self.create("fixed_sum", query)
        self.assertEqual((self.current("fixed_sum"), self.shown("fixed_sum")["skipped"]), ([(7,)], 0))
        self.send("fixed", [{"key": "2", "value": "{broken"}])
        self.assertIn("offset 5", self.refusal(f"CREATE MATERIALIZED VIEW unfixed AS {query}"))

    def test_a_view_reads_a_view_whose_column_had_another_type(self):
        self.send("base", [row(k="a", n=1), row(k="b", n=2)])
        self.create("retyped_view", "SELECT k, sum(n) / 4 AS n FROM base GROUP BY ALL")
        self.create("retyped_view", "SELECT k, sum(n) AS n FROM base GROUP BY ALL", "CREATE OR REPLACE")
        self.create("its_reader", "SELECT k, sum(n) AS n FROM retyped_view GROUP BY ALL")
        self.assertEqual(self.current("its_reader"), [("a", 1), ("b", 2)])
        self.create("printed", "SELECT max(n)::VARCHAR AS n FROM retyped_view")
        for cast, text in [("::DOUBLE", "2.0"), ("", "2")]:
            self.create("retyped_view", f"SELECT k, sum(n){cast} AS n FROM base GROUP BY ALL", "CREATE OR REPLACE")
            self.expect("printed", [(text,)])

    def test_equal_timestamps_are_ordered_as_in_the_log(self):
        steps, now_ms = ["created", "paid", "shipped", "done"], int(time.time() * 1000)
        self.send("steps", [row(id=1, status=status) | {"timestamp": now_ms} for status in steps])
        self.create("in_order", """
            SELECT list(status ORDER BY _timestamp) AS steps, arg_max(status, _timestamp) AS newest,
                   (SELECT status FROM steps s QUALIFY row_number() OVER (ORDER BY s._timestamp) = 1) AS oldest,
                   (SELECT status FROM steps ORDER BY _timestamp DESC LIMIT 1 OFFSET 1) AS previous,
                   (SELECT count(*) FROM (FROM steps QUALIFY rank() OVER (ORDER BY _timestamp) = 1)) AS tied,
                   (SELECT arg_max(id, _timestamp) FROM (SELECT id, _timestamp FROM steps)) AS id
            FROM steps""")
        self.assertEqual(self.current("in_order"), [(steps, "done", "created", "shipped", 4, 1)])

    def test_a_captured_table_is_a_table(self):
        self.send("captured", [event(1, "r", id=1, n=1), event(2, "c", id=2, n=2), event(1, "u", id=1, n=4), event(2, "d")])
        self.create("current", "SELECT id, n FROM captured")
        self.assertEqual(self.changes("current"), [({"id": 1}, {"id": 1, "n": 4})])
        self.assertEqual(self.rows("SELECT sum(n), (SELECT count(*) FROM topic('captured')) FROM captured"), [(4, 4)])
        for words in [["SELECT _operation FROM captured"], ["--into", "copy", "FROM captured"],
                      ["CREATE MATERIALIZED VIEW refused AS SELECT id FROM captured WHERE _operation = 'delete'"]]:
            self.assertIn("topic('", self.refusal(*words))
        # A compacted topic has a TRUNCATE with an empty key.
        self.send("captured", [event(None, "t") | {"key": ""}, event(3, "c", id=3, n=8)])
        self.expect("current", [(3, 8)])
        self.assertEqual(self.rows("SELECT id FROM captured"), [(3,)])

    def test_a_query_that_a_captured_table_cannot_answer_names_the_remedy(self):
        self.send("audit", [event(None, "c", who="ann", n=1)])
        self.send("people", [event(1, "c", id=1, name="ann")])
        for query, remedy in [("SELECT who, sum(n) AS n FROM audit GROUP BY who", "give it a primary key"),
                              ("SELECT id, name FROM people GROUP BY id", "any_value(name) AS name"),
                              ("SELECT id, tier FROM people", "change one row"),
                              ("FROM shop.public.refunds", "insert a row and delete it again")]:
            self.assertIn(remedy, self.refusal(f"CREATE MATERIALIZED VIEW unanswered AS {query}"))
        self.assertNotIn("unanswered", self.topics())
        self.create("people_by_id", "SELECT id, any_value(name) AS name FROM people GROUP BY id")
        self.assertEqual(self.changes("people_by_id"), [({"id": 1}, {"id": 1, "name": "ann"})])
        self.send("refunds", [event(1, "c", id=1, amount=5), event(1, "d"), tombstone('{"id": 1}')])
        self.create("refunded", "SELECT sum(amount) AS amount FROM refunds")
        self.assertEqual(self.current("refunded"), [(None,)])

    def test_a_view_that_reads_events_by_name_keeps_that_meaning(self):
        self.send("named", [event(1, "c", id=1, n=1), event(1, "u", id=1, n=2)])
        query = "SELECT sum(n) AS n, count(_operation) AS events FROM named"
        self.create("earlier", query.replace("named", "topic('named')"))
        self.pause("earlier")
        # The definition as release 0.8 has stored it for the plain name.
        record = [one for one in self.receive(state_topic("earlier")) if one.key() == b"definition"][-1]
        stored = json.loads(record.value())
        stored |= {"query": query, "plan": stored["plan"].replace('"is_plain_name":false', '"is_plain_name":true')}
        self.send(state_topic("earlier"), [{"key": "definition", "value": json.dumps(stored), "partition": 0,
                                            "headers": record.headers()}])
        self.create("earlier", query, "CREATE OR REPLACE")
        self.resume("earlier")
        self.send("named", [event(1, "u", id=1, n=0.5)])
        self.expect("earlier", [(Decimal("3.5"), 3)])
        self.create("earlier", query, "CREATE OR REPLACE", "WITH ('view.revision' = '1')")
        self.assertEqual(self.current("earlier"), [(Decimal("3.5"), 3)])

    def test_a_star_goes_on_without_a_dropped_column(self):
        self.send("slim", [event(1, "c", id=1, old=1, n=1)])
        self.create("starred", "SELECT * FROM slim")
        self.send("slim", [event(2, "c", id=2, n=2)])
        wait_until("the view has the row", lambda: len(self.current("starred")) == 2, details=lambda: self.task("starred"))

    def test_a_view_never_shows_half_of_another_views_commit(self):
        self.send("many", [row(id=number) for number in range(20_000)])
        self.create("ones", "SELECT id, count(*) AS n FROM many GROUP BY id")
        self.create("all_ones", "SELECT sum(n) AS n FROM ones")
        self.create("ones", "SELECT id, 2 * count(*) AS n FROM many GROUP BY id", "CREATE OR REPLACE")
        self.expect("all_ones", [(40_000,)])
        self.assertEqual([value["n"] for _, value in self.changes("all_ones")], [20_000, 40_000])

    def test_a_clock_that_was_ahead_stops_the_view(self):
        self.send("recent", [row(n=1)])
        self.create("lately", "SELECT count(*) AS n FROM recent WHERE _timestamp > now() - INTERVAL 10 MINUTE")
        self.pause("lately")
        self.rewrite_progress("lately", clock_us=int((time.time() + 3600) * 1e6))
        self.resume("lately")
        self.assertIn("ahead of this machine's clock", self.wait_for_state("lately", "FAILED"))

    def test_documents_may_lack_fields(self):
        self.send("docs", [event(1, "c", _id=1, n=1)])
        self.create("doc_sum", "SELECT sum(n) AS n FROM latest('docs')")
        self.send("docs", [event(2, "c", _id=2), event(3, "c", _id=3, n=2)])
        self.expect("doc_sum", [(3,)])

    def test_a_column_that_returns_can_be_read(self):
        self.send("retyped", [event(1, "c", id=1, n=1, k=0), event(1, "u", id=1, k=0), event(1, "u", id=1, k=0, n=2)])
        self.create("retyped_sum", "SELECT sum(n) AS n FROM latest('retyped')")
        self.send("retyped", [event(2, "c", id=2, k=0)])
        self.assertIn("no longer has the column", self.wait_for_state("retyped_sum", "FAILED"))
        # Two tables share this topic.
        self.send("merged", [event(1, "c", id=1, n=1), event(2, "c", id=2), event(3, "c", id=3, n=2), event(4, "c", id=4)])
        self.create("merged_sum", "SELECT sum(n) AS n FROM latest('merged')")
        self.send("merged", [event(5, "c", id=5), event(6, "c", id=6, n=4)])
        self.expect("merged_sum", [(7,)])

    def test_a_view_has_postgresqls_functions(self):
        self.send("dated", [row(t="2027-03-04T15:07:09Z", tags='["a", "b"]')])
        self.create("binned", "SELECT to_char(date_bin('1 hour', t, '2000-01-01'), 'DD Mon HH24:MI') AS hour, "
                              "sum(jsonb_array_length(tags)) AS n, max(jsonb_extract_path_text(tags, '1')) AS tag "
                              "FROM dated GROUP BY ALL")
        self.assertEqual(self.current("binned"), [("04 Mar 15:00", 2, "b")])

    def test_a_lookup_waits_for_a_row_behind_an_open_transaction(self):
        self.send("towns", [row(1, id=1, town="Brno")])
        self.send("parcel_scans", [row(id=1)])
        self.create("routed", "SELECT id, town FROM parcel_scans LEFT JOIN lookup('towns') USING (id)")
        slow = self.producer(**{"transactional.id": "slow", "enable.idempotence": True})
        slow.init_transactions(60)
        slow.begin_transaction()
        slow.produce("towns", **row(3, id=3, town="Linz"))
        slow.flush(60)
        self.send("towns", [row(2, id=2, town="Graz")])
        self.send("parcel_scans", [row(id=2)])
        wait_until("the view says why it waits", lambda: "open transaction" in self.shown("routed")["message"])
        slow.abort_transaction(60)
        self.expect("routed", [(1, "Brno"), (2, "Graz")])

    def test_an_unfinished_snapshot_holds_the_view_until_its_connector_is_given_up(self):
        def write_cut(end):
            cut = {"read": {"accounts": [end]}, "captured": ["accounts"], "caught_up_ms": int(time.time() * 1000)}
            self.send("_moldau-capture-commits", [{"key": "bank", "value": "{}",
                                                   "headers": {"moldau.commit": json.dumps(cut)}}])

        write_cut(0)
        self.send("accounts", [event(1, "r", id=1, balance=5)])
        self.addCleanup(self.worker.ask, "DELETE", "/connectors/balanced")
        self.configure("balanced", "SELECT sum(balance) AS total FROM accounts")
        wait_until("the view is defined", lambda: "balanced" in self.topics())
        self.send("accounts", [event(2, "r", id=2, balance=-5)])
        write_cut(2)
        self.expect("balanced", [(0,)])
        self.send("accounts", [event(1, "u", id=1, balance=7)])
        command = wait_until("the view names a remedy", lambda: self.shown("balanced")["message"].partition("run: ")[2])
        self.assertEqual([value["total"] for _, value in self.changes("balanced")], [0])
        subprocess.run(command.replace("moldau produce", f"{os.environ['MOLDAU_BIN']} produce"), shell=True, check=True,
                       env=self.environment, timeout=60)
        self.expect("balanced", [(2,)])

    def test_an_update_without_its_large_value_keeps_that_value(self):
        self.send("large", [event(1, "c", id=1, doc="long", n=1)])
        self.create("documents", "SELECT id, doc, n FROM large")
        self.send("large", [event(1, "u", id=1, doc="__debezium_unavailable_value", n=2)])
        self.expect("documents", [(1, "long", 2)])
        self.send("large", [event(2, "u", id=2, doc="__debezium_unavailable_value", n=2)])
        self.assertIn("REPLICA IDENTITY FULL", self.wait_for_state("documents", "FAILED"))

    def test_the_clock_stands_in_for_a_missing_time(self):
        past, future = "2020-01-01T00:00:00Z", "2120-01-01T00:00:00Z"
        self.send("parcels", [row(id=id, promised=promised, delivered=delivered) for id, (promised, delivered) in enumerate(
            [(past, None), (future, None), (past, future), (future, past), (None, None)])])
        self.create("overdue", "SELECT id FROM parcels WHERE coalesce(delivered, now()) > promised")
        self.assertEqual(self.current("overdue"), [(0,), (2,)])
