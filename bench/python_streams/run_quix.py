"""One pass on Quix Streams, with the arguments of run_moldau.py."""

import json
import sys
import time
from datetime import timedelta
from typing import Any

from invoices import Order, invoice_of
from quixstreams import Application, State
from quixstreams.dataframe.windows import Sum


def count(_: object, state: State) -> int:
    total = state.get("count", 0) + 1
    state.set("count", total)
    return total


def total_of(window: dict[str, Any]) -> Any:
    return window["total"]


workload, _, servers, name, topic, second, folder, _ = sys.argv[1:]
app = Application(broker_address=servers, consumer_group=name, auto_offset_reset="earliest", state_dir=folder,
                  commit_interval=5, producer_extra_config={"linger.ms": 100}, loglevel="WARNING")
orders = app.dataframe(app.topic(topic))
if workload == "filter":
    results = orders.filter(lambda order: order["amount"] >= 50)
elif workload == "map":
    results = orders.apply(lambda order: vars(invoice_of(Order(**order))))
elif workload == "count":
    results = orders.apply(count, stateful=True)
elif workload == "window":
    results = orders.tumbling_window(timedelta(minutes=1)).agg(total=Sum("amount")).current().apply(total_of)
else:
    results = orders.join_asof(app.dataframe(app.topic(second)))
results.to_topic(app.topic(f"{name}-output"))

started = time.process_time()
# It stops once no record has come for this many seconds.
app.run(timeout=3, collect=False)
print(json.dumps({"cpu_seconds": time.process_time() - started}))
