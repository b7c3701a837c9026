"""A new version of a program continues the state of the last one, or refuses it by name."""

import dataclasses
import json
import time
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal

import moldau.streams as ms
from cluster_case import ClusterCase
from test_application import until_answer
from testbed.waiting import wait_until

HOUR = timedelta(hours=1)


@dataclass
class Account:
    payments: int = 0
    total: Decimal = Decimal("12345678901234567.89")


@dataclass
class Longer(Account):
    note: str = ""


@dataclass
class Renamed:
    payments: int = 0
    amount: Decimal = Decimal(0)


@dataclass
class Rounded:
    payments: int = 0
    total: float = 0.0


def pay(account, _):
    return dataclasses.replace(account, payments=account.payments + 1)


class ChangedPrograms(ClusterCase):
    def application(self, build, value=None, **options):
        flow = ms.Builder()
        build(flow.stream(self.input, value=value))
        return ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder,
                              guarantee="exactly_once", **options)

    def run_with_a_record(self, build, record="k", **options):
        """Returns the rows of the store "s"."""
        self.write([record])
        with self.application(build, **options) as app:
            wait_until("the record is processed", lambda: app.wait(timedelta(0)) or app.metrics().processed >= 2)
            rows = []
            until_answer(lambda: rows.extend(row.value for row in app.store("s").range()) or bool(rows), True)
        return rows

    def test_integer_keys_of_a_store_are_integers_after_a_restart(self):
        def build(stream):
            stream.group_by(lambda value: value).count("s")

        self.run_with_a_record(build, 7)
        with self.application(build) as app:
            until_answer(lambda: [row[:2] for row in app.store("s").range()], [(7, 1)])

    def test_a_type_that_would_drop_a_member_or_digits_is_refused_unless_that_is_allowed(self):
        def accounts(first, **options):
            return lambda stream: stream.group_by(str).aggregate(first, pay, "s", **options)

        self.run_with_a_record(accounts(Account()))
        for kind, loss in ((Renamed, "its member total"), (Rounded, "digits of 12345678901234567.89")):
            with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, f"would lose {loss}"):
                self.run_with_a_record(accounts(kind()))
        with self.application(accounts(Longer())) as app:
            until_answer(lambda: app.store("s").find("k"), Longer(payments=3))
        self.write(["k"])
        with self.application(accounts(Renamed(), value=ms.Json(Renamed, allow_loss=True))) as app:
            until_answer(lambda: app.store("s").find("k"), Renamed(payments=4))

    def test_a_reduce_with_the_type_of_its_input_refuses_the_same_but_not_further_members_of_the_input(self):
        def reducing(stream):
            stream.group_by(lambda _: "k").reduce(pay, "s")

        self.run_with_a_record(reducing, {"total": 5, "unknown": 1}, value=Account)
        for kind in (Renamed, Rounded):
            self.assertRaisesRegex(ms.StreamsError, "would lose a member", self.application(reducing, value=kind).start)
        self.assertEqual(self.run_with_a_record(reducing, {}, value=Longer), [Longer(1, Decimal(5))])
        self.assertEqual(self.run_with_a_record(reducing, {}, value=ms.Json(Renamed, allow_loss=True)), [Renamed(2)])

    def test_a_table_of_results_with_the_type_of_its_input_refuses_a_row_that_would_lose_a_member(self):
        def copying(stream):
            stream.map(lambda account: ("k", account), value=kind).to_table("s").group_by(lambda _: ("all", 1)).count()

        kind = Account
        self.run_with_a_record(copying, {}, value=kind)
        kind = Renamed
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "its member total"):
            self.write([{}])
            with self.application(copying, value=kind) as app:
                app.wait(timedelta(minutes=1))

    def avro(self, name, allow_loss=False, **more):
        schema = {"type": "record", "name": "Sum", "fields": [{"name": name, "type": "long", "default": 0, **more}]}
        registry = ms.SchemaRegistry(self.cluster.schema_registry_url)
        return ms.Avro(registry, schema, subject=self.name, allow_loss=allow_loss)

    def test_avro_state_refuses_a_renamed_field_unless_it_has_an_alias(self):
        def summing(name, **more):
            return lambda stream: stream.group_by(str).aggregate({name: 0}, lambda row, _: {name: row[name] + 1}, "s",
                                                                 value=self.avro(name, **more))

        self.run_with_a_record(summing("a"))
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "its member a"):
            self.run_with_a_record(summing("b"))
        with self.application(summing("b", aliases=["a"])) as app:
            until_answer(lambda: app.store("s").find("k"), {"b": 2})
        self.assertEqual(self.run_with_a_record(summing("c", allow_loss=True)), [{"c": 1}])

    def test_a_reduce_of_avro_input_refuses_a_renamed_field_unless_it_has_an_alias(self):
        def reducing(stream):
            stream.group_by(lambda _: "k").reduce(lambda _, row: row, "s")

        source, self.input = self.input, self.topic("avro")
        flow = ms.Builder()
        flow.stream(source).to(self.input, value=self.avro("a"))
        self.write([{"a": 1}], source)
        with (ms.Application(flow, f"{self.name}.writer", self.cluster.bootstrap_servers, state_dir=self.folder),
              self.application(reducing, value=self.avro("a")) as app):
            until_answer(lambda: app.store("s").find("k"), {"a": 1})
        self.assertRaisesRegex(ms.StreamsError, "would lose a member", self.application(reducing, self.avro("b")).start)
        with self.application(reducing, value=self.avro("b", aliases=["a"])) as app:
            until_answer(lambda: app.store("s").find("k"), {"b": 1})

    def test_a_sum_of_another_field_is_refused_unless_that_was_renamed(self):
        def summing(name, **options):
            return lambda stream: stream.group_by(lambda _: "k").sum(name, "s", **options)

        self.run_with_a_record(summing("a"), {"a": 1})
        self.assertRaisesRegex(ms.StreamsError, "now aggregates the field b", self.application(summing("b")).start)
        self.assertEqual(self.run_with_a_record(summing("b", formerly="a"), {"b": 2}), [3])
        self.assertEqual(self.run_with_a_record(summing(ms.field("b")), {"b": 2}), [5])

    def test_the_slow_results_of_one_window_are_committed_in_parts_and_continue_on_an_empty_disk(self):
        def closing(look):
            return lambda stream: (stream.flat_map(lambda keys: [(str(key), 1) for key in range(keys)]).group_by_key()
                                   .windowed(ms.tumbling(timedelta(milliseconds=1), grace=timedelta(0)))
                                   .emit_on_close().count("s")
                                   .to_stream().map_values(lambda key, _: look(int(key.key))).to(self.output))

        calls = []

        def fail_in_the_middle(key):
            time.sleep(0.03)
            calls.append(key)
            return key if len(calls) < 20 else 1 / 0

        now_ms = int(time.time() * 1000)
        records = [{"value": "40", "timestamp": now_ms - 600_000}, {"value": "1", "timestamp": now_ms}]
        self.tool("produce", self.input, "--json", stdin="".join(f"{json.dumps(each)}\n" for each in records))
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "ZeroDivisionError"):
            self.application(closing(fail_in_the_middle)).run()
        self.assertTrue(self.read())
        self.folder /= "empty"
        with self.application(closing(int)):
            wait_until("the other results come", lambda: len(self.read()) >= 40)
        self.assertCountEqual(self.read(), range(40))

    def test_another_serde_of_values_or_keys_is_refused(self):
        def summing(first=0, key=ms.JSON, **options):
            return lambda stream: stream.group_by(str, key=key).aggregate(first, lambda total, _: total, "s", **options)

        self.run_with_a_record(summing())
        for build, reason in ((summing("", value=ms.TEXT), "now holds text, but its rows hold JSON"),
                              (summing(0.0), "would round the exact numbers"),
                              (summing(key=ms.TEXT), "now has text as keys, but its rows have JSON")):
            self.assertRaisesRegex(ms.StreamsError, reason, self.application(build).start)
        own = ms.Custom(json.loads, lambda value: json.dumps(value).encode())
        self.assertEqual(self.run_with_a_record(summing(value=own)), [0])
        self.assertRaisesRegex(ms.StreamsError, "now holds 64-bit integers, but its rows hold another format",
                               self.application(lambda stream: stream.group_by(str, key=ms.JSON).count("s")).start)

    def test_a_key_with_another_member_is_refused(self):
        def counting(kind):
            return lambda stream: stream.group_by(lambda _: kind(), key=kind).count("s")

        self.run_with_a_record(counting(Account))
        for build in (counting(Longer), counting(dataclasses.make_dataclass("Key", [("payments", str), ("total", str)])),
                      lambda stream: stream.group_by(str, key=ms.JSON).count("s")):
            self.assertRaisesRegex(ms.StreamsError, "keys of another type or schema", self.application(build).start)

    def test_a_changelog_that_would_lack_the_rows_is_refused(self):
        self.run_with_a_record(lambda stream: stream.group_by(str).count(ms.Store("s", logged=False)))
        self.assertRaisesRegex(ms.StreamsError, "now has a changelog",
                               self.application(lambda stream: stream.group_by(str).count("s")).start)

    def test_another_partitioner_or_a_removed_repartition_topic_is_refused(self):
        def counting(store):
            return lambda stream: stream.group_by(str).count(store)

        self.input = self.topic("wide", 2)
        self.run_with_a_record(counting("s"))
        for app in (self.application(counting("s"), properties={"partitioner": "consistent_random"}),
                    self.application(lambda stream: stream.group_by_key().count("s"))):
            with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "other partitions"):
                app.run()

    def test_a_key_with_another_avro_schema_is_refused(self):
        def counting(**more):
            schema = {"type": "record", "name": "Id", "fields": [{"name": "id", "type": "string", **more}]}
            keys = ms.Avro(ms.SchemaRegistry(self.cluster.schema_registry_url), schema, subject=self.name)
            return lambda stream: stream.group_by(lambda name: {"id": name}, key=keys).count("s")

        self.run_with_a_record(counting())
        self.assertRaisesRegex(ms.StreamsError, "keys of another type or schema",
                               self.application(counting(default="")).start)

    def test_a_close_finishes_the_batches_and_after_a_failure_their_steps_must_stay(self):
        def batching(change):
            return lambda stream: stream.map_batches(change, size=9, wait=HOUR).to(self.output)

        def run_until_committed(build):
            with self.application(build) as app:
                wait_until("the records wait", lambda: app.metrics().processed == 2 and app.metrics().commits > 0)

        plain = self.application(lambda stream: stream.to(self.output))
        self.write([1, 2])
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "ZeroDivisionError"):
            run_until_committed(batching(lambda _: 1 / 0))
        self.assertRaisesRegex(ms.StreamsError, "records wait in a batch", plain.start)
        self.write([3, 4])
        run_until_committed(batching(list))
        self.assertEqual(self.read(), [1, 2, 3, 4])
        self.application(lambda stream: stream.to(self.output)).start().close()
