"""For test_types.py: mypy must find the misspelt member in each line with the comment, and no other error."""

from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import assert_type

import moldau.streams as ms


@dataclass
class Order:
    shop: str
    amount: Decimal


@dataclass
class Shop:
    city: str


@dataclass
class Total:
    orders: int = 0


MINUTE = timedelta(minutes=1)
flow = ms.Builder()
orders = flow.stream("orders", value=Order)
shops = flow.table("shops", value=Shop)
by_shop = orders.group_by(lambda order: order.shop)
totals = by_shop.aggregate(Total(), lambda total, _: Total(total.orders + 1))
windows = by_shop.windowed(ms.tumbling(MINUTE)).emit_on_close().count()

assert_type(totals, ms.Table[str, Total])
assert_type(windows.to_stream(), ms.Stream[ms.Windowed[str], int])
assert_type(totals.join(shops, lambda _, shop: shop.city), ms.Table[str, str])
assert_type(totals.group_by(lambda total: (total.orders, total)), ms.GroupedTable[int, Total])
assert_type(orders.map(lambda order: (order.shop, order.amount)), ms.Stream[str, Decimal])

orders.map_values(lambda order: order.misspelt)  # error
orders.filter(ms.field("amount") > 1).select_key(lambda _, order: order.misspelt)  # error without the name
orders.join(shops, lambda _, shop: shop.misspelt)  # error
orders.join(flow.global_table("all", value=Shop), lambda _, shop: shop.misspelt)  # error
orders.map_with_state(Total(), lambda total, _: (total, total.misspelt), "s")  # error
orders.to_table().filter(lambda order: order.misspelt)  # error
by_shop.sum(lambda order: order.misspelt)  # error
by_shop.reduce(lambda order, _: order.misspelt)  # error
by_shop.aggregate(0, lambda total, order: total + order.misspelt)  # error
by_shop.aggregate(Total(), lambda total, _: Total(total.misspelt))  # error
by_shop.cogroup(lambda total, order: total + order.misspelt)  # error
totals.map_values(lambda total: total.misspelt)  # error
totals.suppress(ms.until_time_limit(MINUTE)).to_stream().peek(lambda total: total.misspelt)  # error
totals.group_by(lambda total: ("all", total)).sum(lambda total: total.misspelt)  # error
windows.to_stream().select_key(lambda window, _: window.key.misspelt)  # error without the name

# Programs without types have no errors.
plain: ms.Stream = flow.stream("plain")
table: ms.Table = plain.group_by(ms.field("shop")).aggregate([], lambda seen, value: [*seen, value["id"]])
table.group_by(lambda key, seen: [key, len(seen)]).aggregate(0, lambda total, n: total + n, lambda total, n: total - n)
plain.left_join(table, lambda key, value, seen: {**value, "seen": seen}).map_with_state(None, lambda _, v: (v, v), "t")
by_shop.aggregate(0, lambda total, order: ms.DELETE if total else total + order.amount).to_stream().to("out")
