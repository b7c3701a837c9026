from decimal import Decimal

import moldau.streams as ms
from revenue import flow


def test_paid_orders_add_up() -> None:
    driver = ms.TopologyDriver(flow)
    for status, amount in [("paid", "0.10"), ("open", "9.00"), ("paid", "0.20")]:
        driver.send("orders", None, {"shop": "prague", "status": status, "amount": Decimal(amount)}, timestamp_ms=61_000)
    assert driver.table("revenue") == {ms.Windowed("prague", 60_000, 120_000): Decimal("0.30")}
