"""One pass on moldau.streams: run_moldau.py WORKLOAD STYLE SERVERS NAME INPUT SECOND FOLDER RECORDS"""

import json
import sys
import time
from datetime import timedelta

import moldau.streams as ms
from invoices import Order, invoice_of


class Counting(ms.Processor):
    def init(self) -> None:
        self.counts = self.context.store("counts")

    def process(self, record: ms.Record) -> None:
        count = self.counts.get(record.key, 0) + 1
        self.counts.put(record.key, count)
        self.context.forward_value(count)


workload, style, servers, name, topic, second, folder, records = sys.argv[1:]
is_native = style == "native"
flow = ms.Builder(watermarks=False)
orders = flow.stream(topic, value=Order if workload == "map" else None)
if workload == "filter":
    results = orders.filter(ms.field("amount") >= 50 if is_native else lambda order: order["amount"] >= 50)
elif workload == "map":
    results = orders.map_values(invoice_of)
elif style == "processor":
    flow.add_store("counts")
    results = orders.process_values(Counting, stores=["counts"])
elif workload == "count":
    grouped = orders.group_by_key()
    results = (grouped.count() if is_native else grouped.aggregate(0, lambda count, _: count + 1)).to_stream()
elif workload == "window":
    windows = orders.group_by_key().windowed(ms.tumbling(timedelta(minutes=1), grace=timedelta(0)))
    sums = windows.sum("amount") if is_native else windows.aggregate(0, lambda total, order: total + order["amount"])
    results = sums.to_stream()
else:
    users = flow.table(second, ms.Store("users", history=timedelta(days=7)) if style == "versioned" else "")
    results = orders.join(users, lambda order, user: {**order, **user})
results.to(f"{name}-output", value=None if workload == "map" else ms.JSON)

started = time.process_time()
with ms.Application(flow, name, servers, state_dir=folder, commit_interval=timedelta(seconds=5),
                    guarantee="at_least_once", properties={"linger.ms": 100}) as app:
    while app.metrics().processed < int(records) and not app.wait(timedelta(seconds=0.2)):
        pass
print(json.dumps({"cpu_seconds": time.process_time() - started}))
