"""priced_orders.py BOOTSTRAP STATE_DIR APPLICATION_ID MINOR_VERSION: a user's program with watermarks.

It has the steps whose state release 0.MINOR_VERSION could store. The application `edition` uses edition 2027.
"""

import sys
from datetime import timedelta

import moldau.streams as ms


def build_topology(application_id: str, minor_version: int) -> ms.Builder:
    flow = ms.Builder(value=ms.TEXT, edition=2027) if application_id == "edition" else ms.Builder(value=ms.TEXT)
    # No input becomes idle, so the results don't depend on the clock.
    flow.use_watermarks(timedelta(days=1))
    output = f"{application_id}.results"
    orders = flow.stream(f"{application_id}.orders").select_key(lambda _order: "tea")

    minutes = orders.group_by_key().windowed(ms.tumbling(timedelta(minutes=1), grace=timedelta(0))).count("minutes")
    minutes.suppress(ms.until_window_closes()).to_stream().map(
        lambda window, count: (f"minute/{window.start_ms}", str(count)), key=ms.TEXT, value=ms.TEXT).to(output)
    if minor_version >= 7:
        # The table keeps its replaced rows.
        priced = orders.join(flow.table(f"{application_id}.prices", "prices"), lambda order, price: f"{order} {price}")
        priced.map(lambda text: (f"price/{text.split()[0]}", text.split()[1]), key=ms.TEXT, value=ms.TEXT).to(output)
    if minor_version >= 8:
        # A tip waits in a store until the orders have passed its time.
        events = orders.merge(flow.stream(f"{application_id}.tips"))
        history = events.group_by_key().reduce(lambda earlier, event: f"{earlier},{event}", "history")
        history.to_stream().map(lambda text: ("history", text), key=ms.TEXT, value=ms.TEXT).to(output)
    return flow


def print_restore(progress: ms.RestoreProgress) -> None:
    print("restored", progress.store, progress.partition, progress.start, progress.end, flush=True)


def print_state(state: str, _before: str) -> None:
    if state == "running":
        print("started", flush=True)


if __name__ == "__main__":
    bootstrap, state_dir, application_id, minor_version = sys.argv[1:]
    ms.Application(build_topology(application_id, int(minor_version)), application_id, bootstrap, guarantee="exactly_once",
                   state_dir=state_dir, on_restore=print_restore, on_state_change=print_state).run()
