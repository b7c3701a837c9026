"""The dataclasses of the workload `map`, for both libraries."""

from dataclasses import dataclass


@dataclass
class Order:
    id: int
    amount: int
    status: str
    item: str
    note: str


@dataclass
class Invoice:
    order: int
    item: str
    cents: int


def invoice_of(order: Order) -> Invoice:
    return Invoice(order.id, order.item, 100 * order.amount)
