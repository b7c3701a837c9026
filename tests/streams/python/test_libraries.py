"""pydantic's models and numpy's scalars as values. with_libraries.py runs it."""

import unittest
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any

import moldau.streams as ms
import numpy
import pydantic


def written(build, values, **options):
    flow = ms.Builder()
    build(flow.stream("in", **options)).to("out")
    driver = ms.TopologyDriver(flow)
    for value in values:
        driver.send_bytes("in", b"k", value)
    return [record.value for record in driver.take("out", value=ms.BYTES)]


class Libraries(unittest.TestCase):
    def test_numbers_in_fields_of_any_type_stay_numbers(self):
        class Event(pydantic.BaseModel, extra="allow"):
            props: dict[str, Any]

        data = b'{"props":{"score":0.5},"more":0.25}'
        self.assertEqual(written(lambda events: events.repartition(), [data], value=Event), [data])
        self.assertEqual(written(lambda events: events.map_values(lambda event: [event]), [data], value=Event),
                         [b"[%s]" % data])
        self.assertEqual(written(lambda plain: plain.map_values(lambda value: Event(**value), value=Event).repartition(),
                                 [data]), [data])

    def test_a_decimal_keeps_its_digits_in_a_strict_model(self):
        class Strict(pydantic.BaseModel, strict=True):
            amounts: list[Decimal]

        read = ms.Json(Strict).decode(b'{"amounts":[12345678901234567.891,1.10]}')
        self.assertEqual(list(map(str, read.amounts)), ["12345678901234567.891", "1.10"])

    def test_an_output_is_written_as_pydantic_writes_it(self):
        class User(pydantic.BaseModel):
            user_id: int = pydantic.Field(validation_alias="uid", serialization_alias="userId")
            password: str = pydantic.Field(default="", exclude=True)

            @pydantic.computed_field
            @property
            def double(self) -> int:
                return 2 * self.user_id

        expected = [b'{"userId":2,"double":4}']
        self.assertEqual(written(lambda users: users, [b'{"uid":2,"password":"x"}'], value=User), expected)
        self.assertEqual(written(lambda users: users.repartition(), [b'{"uid":2}'], value=User), expected)

    def test_state_refuses_private_attributes_and_the_members_of_an_earlier_model(self):
        class Seen(pydantic.BaseModel):
            count: int = 0
            _numbers: set = pydantic.PrivateAttr(default_factory=set)

        def add(seen, number):
            seen._numbers.add(number)
            return seen

        self.assertRaisesRegex(ms.StreamsError, "Seen._numbers wouldn't come back", written,
                               lambda numbers: numbers.group_by_key().aggregate(Seen(), add).to_stream(), [b"1"])
        flow = ms.Builder()
        flow.add_store("seen", value=Seen)
        state = flow._graph.formats_of_store("seen").value
        self.assertEqual(state.decode(b"{}"), Seen())
        self.assertRaisesRegex(TypeError, "would lose its member total", state.decode, b'{"total":1}')

    def test_aliases_and_unset_fields_survive_a_repartition_topic(self):
        @pydantic.dataclasses.dataclass
        class Line:
            n: int = pydantic.Field(alias="N", default=0)

        class Patch(pydantic.BaseModel):
            amount_cents: int = pydantic.Field(alias="amountCents")
            city: str | None = None

        def after_topic(change):
            return lambda stream: stream.map_values(lambda value: value, value=stream._formats.value).repartition(
                ).map_values(change)

        self.assertEqual(written(after_topic(lambda line: line.n), [b'{"N":5}'], value=Line), [b"5"])
        for change, expected in ((lambda patch: sorted(patch.model_fields_set), b'["amount_cents"]'),
                                 (ms.field("amountCents", default=0), b"5")):
            self.assertEqual(written(after_topic(change), [b'{"amountCents":5}'], value=Patch), [expected])

    def test_equal_models_are_one_key(self):
        class Key(pydantic.BaseModel):
            price: Decimal
            tags: set[int]

        flow = ms.Builder()
        flow.stream("in", key=Key).group_by_key().count("counts")
        driver = ms.TopologyDriver(flow)
        for key in (b'{"price":1.50,"tags":[0,8]}', b'{"tags":[8,0],"price":"1.5"}'):
            driver.send_bytes("in", key, b"1")
        self.assertEqual([row[:2] for row in driver.rows("counts")], [(Key(price="1.5", tags={0, 8}), 2)])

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


class JsonNumbers(unittest.TestCase):
    def test_pydantic_keeps_the_digits_of_a_number_that_counts_as_a_float(self):
        class Reading(pydantic.BaseModel):
            rough: float
            exact: Decimal

        number = ms.JSON.decode(b"0.12345678901234567890")
        reading = Reading(rough=number, exact=number)
        self.assertIs(type(reading.rough), float)
        self.assertEqual(str(reading.exact), "0.12345678901234567890")
        self.assertEqual(ms.Json(Reading).encode(reading).count(b"0.12345678901234567890"), 1)
