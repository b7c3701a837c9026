"""Applications in this process, on a real broker."""

import contextlib
import json
import threading
import time
import unittest
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import moldau.streams as ms
from cluster_case import ClusterCase
from testbed.ports import free_ports
from testbed.waiting import wait_until

MINUTE = timedelta(minutes=1)
MINUTES = ms.tumbling(MINUTE, grace=timedelta(0))
PAYMENT = {"type": "record", "name": "Payment", "fields": [
    {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"]},
    {"name": "amount", "type": {"type": "bytes", "logicalType": "decimal", "precision": 30, "scale": 2}}]}


@dataclass
class Payment:
    id: int
    amount: Decimal
    note: str | None = None


def until_answer(query, expected):
    def is_expected():
        with contextlib.suppress(ms.TryAgain):
            return query() == expected
        return False

    wait_until(f"a query returns {expected}", is_expected)


class Applications(ClusterCase):
    def application(self, flow, **options):
        return ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder, **options)

    def test_threads_share_the_work_and_stores_answer_queries(self):
        words, names = self.topic("words", 4), self.topic("names")
        flow = ms.Builder()
        flow.stream(names).select_key(ms.field()).to(self.output)
        known = flow.global_table(self.output, "known")
        threads, states, local = set(), [], threading.local()

        def note_thread(_):
            local.seen = getattr(local, "seen", object())
            threads.add(local.seen)

        grouped = flow.stream(words, timestamp_of=lambda _: 90_000).group_by(ms.field())
        grouped.count("counts").to_stream().peek(note_thread).left_join(known, lambda count, name: count)
        grouped.windowed(MINUTES).count("minutes")
        self.write([f"word{number % 20}" for number in range(2000)], words)
        self.write(["word1"], names)
        with self.assertLogs("moldau.streams", "INFO") as logs:
            with self.application(flow, threads=2, guarantee="exactly_once",
                                  on_state_change=lambda now, _: states.append(now)) as app:
                counts, minutes = app.store("counts"), app.store("minutes")
                until_answer(lambda: {row.key: row.value for row in counts.range()}, {f"word{n}": 100 for n in range(20)})
                until_answer(lambda: (counts.find("word1"), counts.find("no")), (100, None))
                until_answer(lambda: list(minutes.fetch("word1")),
                             [ms.Record(ms.Windowed("word1", 60_000, 120_000), 100, 90_000)])
                until_answer(lambda: app.store("known").find("word1"), "word1")
                self.assertEqual(len(counts.hosts()), 4)
        self.assertIn(len(threads), (1, 2))
        self.assertEqual((app.state, states[-1]), ("stopped", "stopped"))
        self.assertGreaterEqual(app.metrics().processed, 4000)
        self.assertIn("has been assigned", "".join(logs.output))
        self.assertRaisesRegex(ms.StreamsError, "isn't running", counts.find, "word1")

    def test_nothing_after_an_exception_is_committed(self):
        self.write([1, 0, 2])
        for function, expected in ((lambda number: 2 // number, []), (abs, [1, 0, 2])):
            flow = ms.Builder()
            flow.stream(self.input).map_values(function).to(self.output)
            app = self.application(flow, guarantee="exactly_once", commit_interval=timedelta(seconds=0 if expected else 9))
            if expected:
                with app:
                    wait_until("all are written", lambda: len(self.read()) >= 3)
            else:
                with self.assertLogs("moldau.streams", "ERROR"), self.assertRaises(ms.StreamsError) as raised:
                    app.run()
                self.assertIn("at offset 1", str(raised.exception))
                self.assertIsInstance(raised.exception.__cause__, ZeroDivisionError)
                self.assertEqual(app.state, "failed")
            self.assertEqual(self.read(), expected)

    def test_one_option_sends_every_bad_record_to_a_new_topic(self):
        flow = ms.Builder()
        flow.stream(self.input).map_values(lambda number: 2 // number).to(self.output)
        self.tool("produce", self.input, stdin="1\n0\nno JSON\n2\n")
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "on_bad_record"):
            self.application(flow).run()
        with self.assertLogs("moldau.streams", "WARNING"), self.application(flow, on_bad_record=ms.OnError.DEAD_LETTER):
            wait_until("the good records are written", lambda: self.read() == [2, 1])
        self.assertEqual(self.tool("consume", f"dlq.{self.name}", "-e", "-f", "%s\\n"), "0\nno JSON\n")

    def test_a_step_that_outlasts_its_transaction_is_made_once(self):
        calls = []

        def call_service(seconds):
            calls.append(seconds)
            time.sleep(seconds)
            return seconds + 1

        flow = ms.Builder()
        results = flow.stream(self.input).select_key(lambda _: "k").repartition().map_values(call_service)
        results.group_by_key().sum(store="s").to_stream().to(self.output)
        # The first result opens a transaction.
        self.write([0, 3, 0])
        with self.application(flow, properties={"transaction.timeout.ms": 2000}) as app:
            wait_until("all results are committed", lambda: self.read() == [1, 5, 6])
            self.assertEqual(app.store("s").find("k"), 6)
        self.assertEqual(calls, [0, 3, 0])

    def test_a_function_may_call_its_application(self):
        outcomes = []

        def call_back(_):
            for call in (app.wait, lambda: app.store("rows").find("k"), app.close):
                try:
                    outcomes.append(call())
                except ms.StreamsError:
                    outcomes.append("refused")

        flow = ms.Builder()
        flow.table(self.output, "rows")
        flow.stream(self.input).for_each(call_back)
        app = self.application(flow).start()
        self.write([1])
        self.assertTrue(app.wait(MINUTE))
        self.assertEqual(outcomes, ["refused", "refused", None])

    def test_a_listener_may_close_its_application(self):
        flow = ms.Builder()
        flow.stream(self.input).to(self.output)
        app = self.application(flow, on_state_change=lambda now, _: now == "running" and app.close())
        self.assertTrue(app.start().wait(MINUTE))

    def test_a_wrong_property_fails_the_start(self):
        flow = ms.Builder()
        flow.stream(self.input).to(self.output)
        self.assertRaisesRegex(ms.StreamsError, "linger.mss", self.application(flow, properties={"linger.mss": 1}).start)

    def test_the_record_cache_forwards_the_latest_result_at_the_close(self):
        flow = ms.Builder()
        flow.stream(self.input).group_by(ms.field("k")).sum("n", "sums").to_stream().to(self.output)
        self.write([{"k": "hot", "n": 1}] * 1000)
        with self.application(flow, guarantee="at_least_once", record_cache_bytes=1 << 20,
                              commit_interval=10 * MINUTE) as app:
            until_answer(lambda: app.store("sums").find("hot"), 1000)
            self.assertEqual(self.read(), [])
        self.assertEqual(self.read(), [1000])

    def test_watermarks_wait_for_the_records_of_a_batch(self):
        orders = self.topic("orders", 3)
        flow = ms.Builder()
        flow.use_watermarks(idle=MINUTE)
        by_shop = flow.stream(orders, timestamp_of=ms.field()).select_key(lambda _: "shop").repartition()
        batched = by_shop.map_batches(list, size=1000, wait=timedelta(seconds=3))
        batched.group_by_key().windowed(MINUTES).count().to_stream().to(self.output, value=ms.JSON)
        for partition in range(3):
            self.tool("produce", orders, "--partition", str(partition), stdin="".join(f"{n * 60_000}\n" for n in range(10)))
        with self.application(flow) as app:
            wait_until("each order is counted or late", lambda: len(self.read()) + app.metrics().dropped == 30)
        self.assertEqual(sorted(self.read()), [1] * 10 + [2] * 10 + [3] * 10)

    def test_the_unmatched_records_of_a_quiet_task_follow_the_time_of_the_other_partitions(self):
        orders, payments = self.topic("orders", 2), self.topic("payments", 2)
        flow = ms.Builder()
        flow.use_watermarks(idle=timedelta(seconds=1))
        unpaid = flow.stream(orders, timestamp_of=ms.field()).left_join(flow.stream(payments), lambda order, _: order,
                                                                        ms.within(timedelta(seconds=1), grace=timedelta(0)))
        unpaid.group_by(lambda _: "all").windowed(MINUTES).count().to_stream().to(self.output, value=ms.JSON)

        def order(partition, *times_ms):
            # The join's repartition topic puts these keys into the same partitions.
            key = "ad"[partition]
            self.tool("produce", orders, "--json", "--partition", str(partition),
                      stdin="".join(json.dumps({"key": key, "value": str(each)}) + "\n" for each in times_ms))

        order(0, 0)
        order(1, 0, 100_000, 200_000)
        with self.application(flow) as app:
            wait_until("each expired order is counted or late", lambda: len(self.read()) + app.metrics().dropped == 3)
            self.assertRaisesRegex(TypeError, "timedelta, not 32", app.wait, 32)
        self.assertEqual(sorted(self.read()), [1, 1, 2])

    def test_a_join_with_a_grace_period_waits_for_the_watermarks_of_its_table(self):
        prices = self.topic("prices")
        flow = ms.Builder()
        flow.use_watermarks(idle=MINUTE)
        rekeyed = flow.stream(prices, timestamp_of=ms.field()).select_key(lambda _: "k")
        orders = flow.stream(self.input, timestamp_of=ms.field())
        orders.left_join(rekeyed.to_table(ms.Store("prices", history=MINUTE)), lambda _, price: [price],
                         grace=timedelta(seconds=1)).to(self.output)
        self.tool("produce", self.input, "--json",
                  stdin="".join(json.dumps({"key": "k", "value": str(each)}) + "\n" for each in (1000, 5000)))
        with self.application(flow) as app:
            wait_until("the orders have passed their repartition topic", lambda: app.metrics().processed == 4)
            self.write([900, 4000], prices)
            wait_until("the first order is joined", self.read)
        self.assertEqual(self.read(), [[900]])

    def test_keys_that_were_partitioned_by_other_bytes_get_a_warning(self):
        users = self.topic("users", 4)
        flow = ms.Builder()
        flow.stream(users, key=ms.JSON).group_by_key().count()
        self.tool("produce", users, "--json", stdin="".join(
            json.dumps({"key": json.dumps({"id": number}), "value": "1"}) + "\n" for number in range(20)))
        with self.assertLogs("moldau.streams", "WARNING") as logs, self.application(flow) as app:
            wait_until("all are counted", lambda: app.metrics().processed == 20)
        self.assertIn("call repartition() before its stores", "".join(logs.output))

    def test_a_store_is_not_continued_by_another_aggregate(self):
        def application(step):
            flow = ms.Builder()
            getattr(flow.stream(self.input).group_by(ms.field("k")), step)(*[] if step == "count" else ["n"], store="s")
            return self.application(flow)

        self.write([{"k": "a", "n": 12345678}])
        with application("sum") as app:
            until_answer(lambda: app.store("s").find("a"), 12345678)
        for step, held in (("count", "counts"), ("max", "maximums")):
            self.assertRaisesRegex(ms.StreamsError, f"now holds {held}, but its rows hold sums", application(step).start)

    def test_an_application_keeps_the_form_of_keys_that_it_committed(self):
        def application(name, **options):
            flow = ms.Builder(key=ms.JSON, **options)
            flow.stream(self.input).group_by(ms.field(), key=ms.JSON).count("s")
            return ms.Application(flow, name, self.cluster.bootstrap_servers, state_dir=self.folder)

        def expect_counts(app, expected):
            with app:
                until_answer(lambda: sorted(row.value for row in app.store("s").range()), expected)

        self.write([{"b": 1, "a": 1}, {"a": 1, "b": 1}])
        # Its commits are like those of release 0.5.
        expect_counts(application("former", canonical_keys=False), [1, 1])
        expect_counts(application("canonical"), [2])
        self.write([{"b": 1, "a": 1}])
        with self.assertLogs("moldau.streams", "WARNING") as logs:
            expect_counts(application("former"), [1, 2])
        self.assertIn("state is of release 0.5", "".join(logs.output))
        expect_counts(application("canonical"), [3])
        self.assertRaisesRegex(ms.StreamsError, "has canonical keys", application("canonical", canonical_keys=False).start)

    def test_avro_keys_of_two_schema_ids_count_together(self):
        registry = ms.SchemaRegistry(self.cluster.schema_registry_url)
        fields = [{"name": "id", "type": "long"}]
        schemas = [{"type": "record", "name": "Id", "fields": each}
                   for each in (fields, [*fields, {"name": "more", "type": "long", "default": 0}])]
        first, second = (ms.Avro(registry, schema, subject=f"{self.name}-key") for schema in schemas)
        flow = ms.Builder()
        flow.stream("in", key=second).group_by_key().count("counts")
        driver = ms.TopologyDriver(flow)
        for key in (first.encode({"id": 1}), second.encode({"id": 1, "more": 0})):
            driver.send_bytes("in", key, b"1")
        self.assertEqual([row.value for row in driver.rows("counts")], [2])

    def test_equal_avro_keys_that_cannot_be_rewritten_are_refused(self):
        registry = ms.SchemaRegistry(self.cluster.schema_registry_url)
        schemas = [{"type": "record", "name": "Id", "fields": [{"name": "id", "type": "long", **more}]}
                   for more in ({}, {"default": 0})]
        first, second = (ms.Avro(registry, schema, subject=f"{self.name}-key") for schema in schemas)
        flow = ms.Builder()
        flow.stream("in", key=ms.Avro(registry)).group_by_key().count("counts")
        with self.assertLogs("moldau.streams", "WARNING"):
            driver = ms.TopologyDriver(flow)
        for key in (first.encode({"id": 1}), second.encode({"id": 2})):
            driver.send_bytes("in", key, b"1")
        self.assertRaisesRegex(ms.StreamsError, "two rows", driver.send_bytes, "in", second.encode({"id": 1}), b"1")

    def test_avro_goes_through_the_registry(self):
        registry = ms.SchemaRegistry(self.cluster.schema_registry_url)
        payments, seen = self.topic("payments"), []
        typed = ms.Avro(registry, PAYMENT, subject=f"{payments}-value", of=Payment)
        amount = Decimal("1234567890123456789012.30")
        flow = ms.Builder()
        flow.stream(self.input).map_values(lambda number: Payment(number, amount)).to(payments, value=typed)
        flow.stream(payments, value=ms.Avro(registry)).filter(ms.field("id") > 1).for_each(seen.append)
        self.write([1, 2**62])
        with self.application(flow):
            wait_until("the payment is read", lambda: seen)
        self.assertEqual(seen, [{"id": 2**62, "note": None, "amount": amount}])
        self.assertEqual(typed.decode(typed.encode(Payment(1, amount, "é"))), Payment(1, amount, "é"))
        self.assertRaises(ms.StreamsError, typed.encode, Payment(1, Decimal("0.001")))

    def test_avro_takes_ordinary_numbers_for_floats_and_doubles(self):
        def record(name, **fields):
            return {"type": "record", "name": name, "fields": [{"name": key, "type": kind} for key, kind in fields.items()]}

        schema = record("a.Reading", one=record("Point", x=["null", "float"]), other=record("b.Point", x="double"),
                        points={"type": "array", "items": "Point"}, named={"type": "map", "values": "b.Point"})
        serde = ms.Avro(ms.SchemaRegistry(self.cluster.schema_registry_url), schema, subject=self.name)
        given = {"one": {"x": 0.1}, "other": {"x": 0.1}, "points": [{"x": Decimal("0.1")}, {"x": None}],
                 "named": {"n": {"x": Decimal("0.1")}}}
        rounded = {"x": 0.10000000149011612}
        expected = {"one": rounded, "other": {"x": 0.1}, "points": [rounded, {"x": None}], "named": {"n": {"x": 0.1}}}
        self.assertEqual(serde.decode(serde.encode(given)), expected)
        self.assertEqual(given["one"], {"x": 0.1})
        self.assertRaises(OverflowError, serde.encode, {**given, "one": {"x": 1e300}})
        self.assertRaisesRegex(ValueError, "would round", serde.encode, {**given, "other": {"x": Decimal("0." + "3" * 30)}})


class WithoutARegistry(unittest.TestCase):
    def test_no_policy_skips_a_record(self):
        registry = ms.SchemaRegistry(f"http://127.0.0.1:{free_ports(1)[0]}", {"max.retries": "0"})
        flow = ms.Builder()
        flow.stream("in", value=ms.Avro(registry)).to("out")
        with self.assertRaises(ms.StreamsError) as raised:
            ms.TopologyDriver(flow, on_error=ms.OnError.SKIP).send_bytes("in", None, bytes([0, 0, 0, 0, 1, 2]))
        self.assertIsInstance(raised.exception.__cause__, ms.Unavailable)
