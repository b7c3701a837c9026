import sys
from datetime import timedelta
import moldau.streams as ms

flow = ms.Builder()
paid = flow.stream("orders").filter(ms.field("status") == "paid")
per_minute = paid.group_by(ms.field("shop")).windowed(ms.tumbling(timedelta(minutes=1), grace=timedelta(seconds=10)))
totals = per_minute.sum("amount", "revenue").to_stream()
totals.map(lambda minute, total: (f"{minute.key} at {minute.start_ms}", total)).to("revenue")
if __name__ == "__main__":
    ms.Application(flow, "revenue", sys.argv[1], state_dir="state").run()
