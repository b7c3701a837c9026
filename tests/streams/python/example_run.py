"""Runs revenue.py of the guide as a reader would. It needs only the standard library, so the wheel's test uses it too."""

import signal
import subprocess
import time
from decimal import Decimal

ORDERS = [("prague", "paid", "0.10"), ("brno", "open", "9.00"), ("prague", "paid", "0.20"), ("brno", "paid", "5.00")]


def check_revenue(command, program, servers, **options):
    """`command` starts the example, and `program` is moldau's tool."""
    def tool(*words, stdin=""):
        return subprocess.run([program, "-b", servers, "-X", "isolation.level=read_committed", *words], input=stdin,
                              text=True, check=True, stdout=subprocess.PIPE, timeout=60).stdout

    for topic in ("orders", "revenue"):
        tool("topic", "create", topic, "-p", "2")
    tool("produce", "orders", stdin="".join('{"shop": "%s", "status": "%s", "amount": %s}\n' % each for each in ORDERS))
    with subprocess.Popen([*command, servers], **options) as example:
        try:
            deadline = time.monotonic() + 120
            while len(lines := tool("consume", "revenue", "-e", "-f", "%k %s\\n").splitlines()) < 3:
                assert example.poll() is None and time.monotonic() < deadline, lines
                time.sleep(0.1)
            example.send_signal(signal.SIGINT)
            assert example.wait(60) == 0
        finally:
            example.kill()
    # The orders may lie in two minutes.
    windows = {(shop, start): Decimal(total) for shop, _, start, total in map(str.split, lines)}
    totals = {shop: sum(total for (of, _), total in windows.items() if of == shop) for shop, _ in windows}
    assert totals == {"prague": Decimal("0.30"), "brno": Decimal("5.00")}, lines
