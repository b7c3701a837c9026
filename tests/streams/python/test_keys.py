"""Keys that are equal in Python meet, whoever wrote them, and nothing skips a serde that would change it."""

import json
import random
import unittest
from collections import Counter
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from typing import TypedDict

import moldau.streams as ms

SECOND = timedelta(seconds=1)
# Each list has the encodings of one key.
EQUAL = [[b'"K\\u00f6ln"', '"Köln"'.encode(), ' "Köln" '.encode()], [b'"a/b"', b'"a\\/b"'],
         [b"100", b"1e2", b"100.00"], [b"0", b"-0", b"-0.0"], [b"0.5", b"5E-1", b"0.50"], [b"1e999999", b"10e999998"],
         [b'{"a":1,"b":[{"x":1,"y":2.0}]}', b'{"b": [{"y": 2, "x": 1}], "a": 1}'], [b'"100"']]


@dataclass(frozen=True)
class Id:
    id: int


@dataclass(frozen=True)
class Sale:
    price: Decimal
    at: datetime


class Day(TypedDict):
    shop: str
    day: int


class Counting(ms.Processor):
    def process(self, record):
        counts = self.context.store("counts")
        counts.put(record.key, counts.get(record.key, 0) + 1)


class Keys(unittest.TestCase):
    def test_every_store_counts_equal_keys_together(self):
        def own(flow, stream):
            flow.add_store("counts", key=ms.JSON)
            stream.process_values(Counting, stores=["counts"])

        chance = random.Random(1)
        chosen = [chance.randrange(len(EQUAL)) for _ in range(200)]
        for number, build in enumerate((
                own, lambda _, stream: stream.group_by_key().count("counts"),
                lambda _, stream: stream.group_by(ms.field(), key=ms.JSON).count("counts"),
                lambda _, stream: stream.group_by_key().windowed(ms.tumbling(SECOND)).count("counts"),
                lambda _, stream: stream.group_by_key().windowed(ms.sessions(SECOND)).count("counts"))):
            flow = ms.Builder()
            build(flow, flow.stream("in", key=ms.JSON))
            driver = ms.TopologyDriver(flow)
            for index in chosen:
                driver.send_bytes("in", chance.choice(EQUAL[index]), chance.choice(EQUAL[index]))
            with self.subTest(number):
                self.assertCountEqual([row.value for row in driver.rows("counts")], Counter(chosen).values())

    def test_every_join_finds_a_row_under_another_encoding_also_after_a_restart(self):
        def pick(_, row):
            return row

        joins = (lambda flow: flow.stream("in").select_key(ms.field(), key=ms.JSON).join(
                     flow.table("rows", key=ms.JSON), pick),
                 lambda flow: flow.stream("in").join(flow.global_table("rows", key=ms.JSON), pick, on=ms.field()),
                 lambda flow: flow.table("in").join(flow.table("rows", key=ms.JSON), pick, on=ms.field()).to_stream())
        for number, join in enumerate(joins):
            flow = ms.Builder()
            join(flow).to("out")
            flow.optimize()
            driver = ms.TopologyDriver(flow)
            for index, forms in enumerate(EQUAL):
                driver.send_bytes("rows", forms[-1], b"%d" % index)
            driver.restart()
            for index, forms in enumerate(EQUAL):
                driver.send_bytes("in", b"k%d" % index, forms[0])
            with self.subTest(number):
                self.assertEqual([record.value for record in driver.take("out")], list(range(len(EQUAL))))

    def test_keys_of_a_dataclass_or_a_custom_serde_leave_in_one_form(self):
        custom = ms.Custom(json.loads, lambda key: json.dumps(key).encode())
        for serde, expected in ((Id, b'{"id":1}'), (custom, b'{"id": 1}')):
            flow = ms.Builder()
            flow.stream("in", key=serde).group_by_key().count().to_stream().to("out")
            driver = ms.TopologyDriver(flow)
            for key in (b'{"id":1}', b'{"id": 1}', b'{ "id":1 }'):
                driver.send_bytes("in", key, b"1")
            self.assertEqual([record[:2] for record in driver.take("out", key=ms.BYTES)],
                             [(expected, n) for n in (1, 2, 3)])

    def test_equal_keys_of_any_type_have_one_row(self):
        for serde, keys in ((Day, [b'{"shop":"a","day":1}', b'{"day":1,"shop":"a"}']),
                            (ms.Json(dict[str, float]), [b'{"a":1,"b":2}', b'{"b":2.0,"a":1}']),
                            (ms.Json(frozenset[int]), [b"[0,8]", b"[8,0]"]),
                            (Sale, [b'{"price":1.50,"at":"2024-01-01T10:00:00Z"}',
                                    b'{"price":"1.5","at":"2024-01-01T11:00:00+01:00"}'])):
            flow = ms.Builder()
            flow.stream("in", key=serde).group_by_key().count("counts")
            driver = ms.TopologyDriver(flow)
            for key in keys:
                driver.send_bytes("in", key, b"1")
            with self.subTest(keys[0]):
                self.assertEqual([row.value for row in driver.rows("counts")], [2])

    def test_an_aggregate_refuses_a_bool_beside_the_number_that_equals_it(self):
        def count(keys, **options):
            flow = ms.Builder(key=ms.JSON, **options)
            flow.stream("in").group_by(ms.field()).count("counts")
            flow.stream("in").group_by(lambda _: 1).count("another")
            driver = ms.TopologyDriver(flow)
            for key in keys:
                driver.send("in", None, key)
            return len(driver.rows("counts"))

        for keys in ([1, True], [False, Decimal("0.0")], [{"a": ['"', True]}, {"a": ['"', 1]}]):
            self.assertRaisesRegex(ms.StreamsError, "counts would get two rows", count, keys)
        self.assertEqual(count([True, False, 2, "true", "1", '"true', '"1']), 7)
        self.assertEqual(count([1, True], canonical_keys=False), 2)

    def test_windowed_tables_with_json_keys_are_joined(self):
        flow = ms.Builder(key=ms.JSON)
        left, right = (flow.stream(topic).group_by_key().windowed(ms.tumbling(SECOND)).emit_on_close().count()
                       for topic in ("left", "right"))
        left.join(right, lambda *counts: counts).to_stream().to("out")
        driver = ms.TopologyDriver(flow)
        for topic, key, time_ms in (("left", b"[1]", 0), ("right", b"[1.0]", 0), ("left", b"[1]", 5000),
                                    ("right", b"[ 1]", 1), ("right", b"[1]", 5000)):
            driver.send_bytes(topic, key, b"1", time_ms)
        self.assertEqual([record[:2] for record in driver.take("out")], [(ms.Windowed([1], 0, 1000), [1, 2])])

    def test_a_store_warns_of_avro_keys_that_cannot_be_rewritten(self):
        flow = ms.Builder()
        flow.stream("in", key=ms.Avro(ms.SchemaRegistry("http://127.0.0.1:1"))).group_by_key().count()
        with self.assertLogs("moldau.streams", "WARNING") as logs:
            ms.TopologyDriver(flow)
        self.assertIn("two schema ids", logs.output[0])

    def test_the_former_form_keeps_the_bytes(self):
        flow = ms.Builder(key=ms.JSON, canonical_keys=False)
        flow.stream("in").group_by_key().count("counts")
        driver = ms.TopologyDriver(flow)
        driver.send_bytes("in", b'{"b": 1, "a": 1}', b"1")
        self.assertEqual([row.key for row in driver.rows("counts", key=ms.BYTES)], [b'{"b": 1, "a": 1}'])

    def test_a_value_that_is_passed_on_is_written_as_the_program_saw_it(self):
        flow = ms.Builder()
        stream = flow.stream("in", value=Id)
        stream.to("same")
        stream.to("plain", value=ms.JSON)
        driver = ms.TopologyDriver(flow)
        with self.assertNoLogs("moldau.streams"):
            driver.send_bytes("in", b"k", b'{"id": 1}')
        with self.assertLogs("moldau.streams", "WARNING") as logs:
            for _ in range(2):
                driver.send_bytes("in", b"k", b'{"id": 1, "password": "secret"}')
        self.assertEqual([line.count("its members 'password'") for line in logs.output], [1, 1])
        self.assertEqual([driver.take(topic, value=ms.BYTES)[-1].value for topic in ("same", "plain")], [b'{"id":1}'] * 2)
