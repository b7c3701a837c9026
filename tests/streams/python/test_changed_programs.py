"""A new version of a program continues the state of the last one, or refuses it by name."""

import dataclasses
import json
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
    def application(self, build, **options):
        flow = ms.Builder()
        build(flow.stream(self.input))
        return ms.Application(flow, self.name, self.cluster.bootstrap_servers, state_dir=self.folder, **options)

    def run_with_a_record(self, build):
        """Returns the rows of the store "s"."""
        self.write(["k"])
        with self.application(build, guarantee="exactly_once") as app:
            wait_until("the record is processed", lambda: app.wait(timedelta(0)) or app.metrics().processed >= 2)
            rows = []
            until_answer(lambda: rows.extend(row.value for row in app.store("s").range()) or bool(rows), True)
        return rows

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

    def test_another_partitioner_is_refused_and_an_abandoned_repartition_topic_is_named(self):
        def counting(store):
            return lambda stream: stream.group_by(str).count(store)

        self.input = self.topic("wide", 2)
        self.run_with_a_record(counting("s"))
        app = self.application(counting("s"), properties={"partitioner": "consistent_random"})
        with self.assertLogs("moldau.streams", "ERROR"), self.assertRaisesRegex(ms.StreamsError, "other partitions"):
            app.run()
        with self.assertLogs("moldau.streams", "WARNING") as logs:
            self.application(counting("renamed")).start().close()
        self.assertIn(f"read {self.name}-s-repartition, and this one doesn't", "".join(logs.output))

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
            with self.application(build, guarantee="exactly_once") as app:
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
