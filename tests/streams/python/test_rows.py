"""The topics of connectors as rows."""

import json
import unittest
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal

import moldau.streams as ms


def key_of(**columns):
    fields = [{"field": name, "type": "int32"} for name in columns]
    return json.dumps({"schema": {"type": "struct", "fields": fields}, "payload": columns}).encode()


def event(operation, after=None):
    return json.dumps({"source": {"connector": "postgresql"}, "op": operation, "before": None, "after": after}).encode()


@dataclass
class Order:
    count: int
    price: Decimal
    day: date | None
    is_paid: bool
    weight: float
    note: str | None
    code: bytes


class Rows(unittest.TestCase):
    def test_a_table_follows_updates_and_deletions(self):
        flow = ms.Builder()
        flow.table("in", "rows", value=ms.ROWS).group_by(lambda row: (row["shop"], row["n"])).sum(store="sums")
        flow.optimize()
        driver = ms.TopologyDriver(flow)
        for key, value in ((1, event("r", {"shop": 5, "n": 1})), (2, event("c", {"shop": 5, "n": 10})),
                           (1, event("u", {"shop": 5, "n": 2})), (2, event("d")), (2, None)):
            driver.send_bytes("in", key_of(id=key), value)
            driver.restart()
        self.assertEqual(driver.table("rows"), {"1": {"shop": 5, "n": 2}})
        self.assertEqual(driver.table("sums"), {"5": 2})
        with self.assertRaisesRegex(ms.StreamsError, "ValueToKey"):
            driver.send("in", None, {})

    def test_every_join_finds_a_row_by_text_by_a_number_and_by_several_columns(self):
        def name(_, row):
            return row["name"]

        on = ms.field("to")
        joins = (lambda flow: flow.stream("in").select_key(on).join(flow.table("t", value=ms.ROWS), name),
                 lambda flow: flow.stream("in", value=ms.ROWS).join(flow.global_table("t", value=ms.ROWS), name, on=on),
                 lambda flow: flow.table("in", value=ms.ROWS).join(flow.table("t", value=ms.ROWS), name, on=on).to_stream())
        for number, join in enumerate(joins):
            with self.subTest(number):
                flow = ms.Builder()
                join(flow).to("out")
                driver = ms.TopologyDriver(flow)
                driver.send_bytes("t", key_of(id=7), event("r", {"name": "one"}))
                driver.send_bytes("t", key_of(shop=1, id=7), event("r", {"name": "two"}))
                for key, to in enumerate((7, "7", [1, "7"], 8)):
                    driver.send("in", str(key), {"to": to})
                self.assertEqual([each.value for each in driver.take("out") if each.value], ["one", "one", "two"])

    def test_a_dataclass_reads_the_cells_of_a_csv_file(self):
        flow = ms.Builder()
        flow.stream("in", value=ms.Rows(Order)).repartition().to("out")
        driver = ms.TopologyDriver(flow)
        cells = {"count": "3", "price": "2.50", "day": "", "is_paid": "TRUE", "weight": "0.5", "note": "", "code": "AP8="}
        driver.send_bytes("in", b"k", json.dumps(cells).encode())
        self.assertEqual(driver.take("out")[0].value, Order(3, Decimal("2.50"), None, True, 0.5, "", b"\0\xff"))
        with self.assertRaisesRegex(ms.StreamsError, "Order.count"):
            driver.send_bytes("in", b"k", json.dumps(cells | {"count": "3.5"}).encode())

    def test_a_json_key_keeps_its_columns_and_a_deletion_gets_its_partitions_time(self):
        flow = ms.Builder()
        flow.stream("in", key=ms.JSON, value=ms.ROWS, timestamp_of=lambda row: datetime.fromisoformat(row["at"])).to("out")
        driver = ms.TopologyDriver(flow)
        row = {"at": "1970-01-01T00:00:02Z"}
        for value in (event("c", row), event("d")):
            driver.send_bytes("in", key_of(id=7), value, 9000)
        self.assertEqual([each[:3] for each in driver.take("out")], [({"id": 7}, row, 2000), ({"id": 7}, None, 2000)])
