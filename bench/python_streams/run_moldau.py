"""One pass on moldau.streams: run_moldau.py WORKLOAD functions|native SERVERS NAME INPUT SECOND FOLDER RECORDS"""

import json
import sys
import time
from datetime import timedelta

import moldau.streams as ms

workload, style, servers, name, topic, second, folder, records = sys.argv[1:]
is_native = style == "native"
flow = ms.Builder()
orders = flow.stream(topic)
if workload == "filter":
    results = orders.filter(ms.field("amount") >= 50 if is_native else lambda order: order["amount"] >= 50)
elif workload == "count":
    grouped = orders.group_by_key()
    results = (grouped.count() if is_native else grouped.aggregate(0, lambda count, _: count + 1)).to_stream()
elif workload == "window":
    windows = orders.group_by_key().windowed(ms.tumbling(timedelta(minutes=1)))
    sums = windows.sum("amount") if is_native else windows.aggregate(0, lambda total, order: total + order["amount"])
    results = sums.to_stream()
else:
    results = orders.join(flow.table(second), lambda order, user: {**order, **user})
results.to(f"{name}-output", value=ms.JSON)

started = time.process_time()
with ms.Application(flow, name, servers, state_dir=folder, commit_interval=timedelta(seconds=5),
                    properties={"linger.ms": 100}) as app:
    while app.metrics().processed < int(records) and not app.wait(timedelta(seconds=0.2)):
        pass
print(json.dumps({"cpu_seconds": time.process_time() - started}))
