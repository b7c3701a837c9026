"""pydantic's models and numpy's scalars as values. with_libraries.py runs it."""

import unittest
from datetime import datetime, timezone
from decimal import Decimal

import moldau.streams as ms
import numpy
import pydantic


class Libraries(unittest.TestCase):
    def test_models_are_read_stored_and_written(self):
        class Line(pydantic.BaseModel):
            weight: float = 0.0

        class Order(pydantic.BaseModel):
            shop: str = pydantic.Field(alias="shopName")
            amount: Decimal
            line: Line = Line()

        class Total(pydantic.BaseModel):
            amount: Decimal = Decimal(0)

        flow = ms.Builder()
        orders = flow.stream("in", value=Order).filter(ms.field("line", "weight", default=9) < 1)
        totals = orders.group_by(ms.field("shop")).aggregate(
            Total(), lambda total, order: Total(amount=total.amount + order.amount), "totals")
        totals.to_stream().map_values(lambda total: {"total": total}).to("out")
        driver = ms.TopologyDriver(flow)
        for data in (b'{"shopName":"s","amount":0.10000000000000000001}',
                     b'{"shopName":"s","amount":1,"line":{"weight":0.5}}'):
            driver.send_bytes("in", None, data)
        self.assertEqual(driver.table("totals"), {"s": Total(amount=Decimal("1.10000000000000000001"))})
        self.assertEqual(driver.take("out")[-1].value, {"total": {"amount": "1.10000000000000000001"}})
        self.assertRaisesRegex(ms.StreamsError, "shopName", driver.send_bytes, "in", None, b"{}")

    def test_a_strict_model_comes_back_and_a_secret_is_refused(self):
        class Strict(pydantic.BaseModel, strict=True):
            at: datetime
            share: float

        class Login(pydantic.BaseModel):
            password: pydantic.SecretStr

        value, serde = Strict(at=datetime(2024, 5, 1, tzinfo=timezone.utc), share=0.1), ms.Json(Strict)
        self.assertEqual(serde.decode(serde.encode(value)), value)
        self.assertRaisesRegex(TypeError, "Login.password wouldn't come back", ms.Json(Login).encode, Login(password="x"))

    def test_scalars_of_numpy_are_numbers(self):
        flow = ms.Builder()
        stream = flow.stream("in").map_values(lambda n: [numpy.int64(n), numpy.float32(n / 2), numpy.bool_(n)])
        stream.to("out")
        stream.to_table("last")
        stream.group_by_key().sum(lambda value: numpy.float64(0.1) * value[0], "sums")
        driver = ms.TopologyDriver(flow)
        driver.send("in", "k", 1)
        self.assertEqual(driver.take("out", value=ms.BYTES)[0].value, b"[1,0.5,true]")
        self.assertEqual((driver.table("last"), driver.table("sums")), ({"k": [1, 0.5, True]}, {"k": Decimal("0.1")}))
        self.assertEqual(ms.Json(tuple[int, float]).encode((numpy.int32(1), numpy.float32(0.5))), b"[1,0.5]")
