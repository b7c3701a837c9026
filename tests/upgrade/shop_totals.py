"""shop_totals.py BOOTSTRAP STATE_DIR: a user's program for release 0.5, with aggregates, windows and a processor."""

import sys
from dataclasses import dataclass
from datetime import timedelta
from decimal import Decimal
from typing import Any

import moldau.streams as ms


@dataclass
class Account:
    orders: int = 0
    balance: Decimal = Decimal(0)


class HighestAmount(ms.Processor):
    def process(self, record: ms.Record) -> None:
        store = self.context.store("highest")
        highest = max(store.get(record.key) or 0, record.value["amount"])
        store.put(record.key, highest)
        self.context.forward_value(highest)


def add_order(account: Account, order: dict[str, Any]) -> Account:
    return Account(account.orders + 1, account.balance + order["amount"])


def report(results: ms.Stream, describe: Any) -> None:
    results.map(describe, key=ms.TEXT, value=ms.TEXT).to("shop-totals")


def build_topology() -> ms.Builder:
    flow = ms.Builder()
    orders = flow.stream("shop-orders", timestamp_of=ms.field("time"))
    by_shop = orders.group_by_key()
    by_place = orders.group_by(ms.field("place"), key=ms.JSON)
    report(by_place.sum("amount", "sums").to_stream(), lambda place, total: (f"sum/{place['town']}", str(total)))
    report(by_place.aggregate(Account(), add_order, "accounts").to_stream(),
           lambda place, account: (f"account/{place['town']}", f"{account.orders}/{account.balance}"))
    closed = by_place.windowed(ms.tumbling(timedelta(minutes=1))).count("minutes").suppress(ms.until_window_closes())
    report(closed.to_stream(), lambda window, count: (f"minute/{window.key['town']}/{window.start_ms}", str(count)))
    report(by_shop.windowed(ms.sessions(timedelta(hours=1))).count("sessions").to_stream(),
           lambda session, count: (f"session/{session.key}", f"{session.start_ms}/{count}"))
    flow.add_store("highest")
    report(orders.process_values(HighestAmount, stores=["highest"]), lambda shop, amount: (f"highest/{shop}", str(amount)))
    return flow


def print_restore(progress: ms.RestoreProgress) -> None:
    print("restored", progress.store, progress.partition, progress.start, progress.end, flush=True)


def print_state(state: str, _before: str) -> None:
    if state == "running":
        print("started", flush=True)


if __name__ == "__main__":
    ms.Application(build_topology(), "shops", sys.argv[1], guarantee="exactly_once", state_dir=sys.argv[2],
                   on_restore=print_restore, on_state_change=print_state).run()
