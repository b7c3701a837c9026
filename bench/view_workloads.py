"""The inputs and queries of views.py. The Nexmark queries follow its version for Apache Flink."""

import dataclasses
import subprocess
from collections.abc import Iterator
from pathlib import Path
from random import Random

from bench import machine

START_MS = 1_800_000_000_000
COUNTRIES = 200


@dataclasses.dataclass(frozen=True)
class Workload:
    inputs: tuple[str, ...]
    # The result's columns that Flink's sink takes as the key.
    key: str
    query: str
    # Only where Flink needs another spelling, or is faster with one.
    flink_query: str = ""


TIME = "event_time AS TO_TIMESTAMP_LTZ(time_ms, 3), WATERMARK FOR event_time AS event_time - INTERVAL '4' SECOND"
EVENT = "id BIGINT, page STRING, user_id BIGINT, ms BIGINT, status BIGINT"
# Flink's declarations. An input with a primary key is a table of upserts.
COLUMNS = {
    "events": EVENT,
    "orders": "id BIGINT, customer_id BIGINT, total BIGINT, PRIMARY KEY (id) NOT ENFORCED",
    "customers": "id BIGINT, country STRING, PRIMARY KEY (id) NOT ENFORCED",
    "person": f"id BIGINT, name STRING, email STRING, credit_card STRING, city STRING, state STRING, time_ms BIGINT, "
              f"extra STRING, {TIME}",
    "auction": f"id BIGINT, item STRING, description STRING, initial_bid BIGINT, reserve BIGINT, time_ms BIGINT, "
               f"expires_ms BIGINT, seller BIGINT, category BIGINT, extra STRING, {TIME}",
    "bid": f"auction BIGINT, bidder BIGINT, price BIGINT, time_ms BIGINT, extra STRING, {TIME}",
}


def tumble(table: str) -> str:
    return f"TABLE(TUMBLE(TABLE {table}, DESCRIPTOR(event_time), INTERVAL '10' SECOND))"


WINDOW_MS = "TIMESTAMPDIFF(SECOND, TIMESTAMP '1970-01-01 00:00:00', {0}) * CAST(1000 AS BIGINT)"
HOPS = ("SELECT auction, count(*) AS bids, window_start, window_end "
        "FROM TABLE(HOP(TABLE bid, DESCRIPTOR(event_time), INTERVAL '2' SECOND, INTERVAL '10' SECOND)) "
        "GROUP BY auction, window_start, window_end")
BIDS_IN_TIME = "auction a JOIN bid b ON a.id = b.auction AND b.time_ms BETWEEN a.time_ms AND a.expires_ms"

BASIC = {
    "filter": Workload(("events",), "", "SELECT id, page, ms FROM events WHERE status = 500"),
    "count": Workload(("events",), "page", "SELECT page, count(*) AS visits FROM events GROUP BY page"),
    "count_million": Workload(("events",), "user_id", "SELECT user_id, count(*) AS visits FROM events GROUP BY user_id"),
    "join": Workload(
        ("customers", "orders"), "country",
        "SELECT c.country, sum(o.total) AS total FROM latest('orders') o JOIN latest('customers') c "
        "ON o.customer_id = c.id GROUP BY c.country",
        "SELECT c.country, sum(o.total) AS total FROM orders o JOIN customers c ON o.customer_id = c.id "
        "GROUP BY c.country"),
}
NEXMARK = {
    "q1": Workload(("bid",), "", "SELECT auction, bidder, price * 0.908 AS price, time_ms, extra FROM bid"),
    "q3": Workload(("person", "auction"), "",
                   "SELECT p.name, p.city, p.state, a.id FROM auction a JOIN person p ON a.seller = p.id "
                   "WHERE a.category = 10 AND p.state IN ('OR', 'ID', 'CA')"),
    "q4": Workload(("auction", "bid"), "category",
                   "SELECT category, sum(final_price) AS total, count(*) AS auctions FROM "
                   f"(SELECT a.category, max(b.price) AS final_price FROM {BIDS_IN_TIME} GROUP BY a.id, a.category) "
                   "GROUP BY category"),
    "q5": Workload(
        ("bid",), "",
        "WITH counts AS (SELECT auction, count(*) AS bids, (time_ms // 2000 - hop) * 2000 AS start_ms "
        "FROM bid, unnest([0, 1, 2, 3, 4]) AS hops(hop) GROUP BY ALL) "
        "SELECT auction, bids, start_ms FROM counts QUALIFY rank() OVER (PARTITION BY start_ms ORDER BY bids DESC) = 1",
        f"SELECT c.auction, c.bids, {WINDOW_MS.format('c.window_start')} AS start_ms FROM ({HOPS}) c JOIN "
        f"(SELECT max(bids) AS most, window_start, window_end FROM ({HOPS}) GROUP BY window_start, window_end) m "
        "ON c.window_start = m.window_start AND c.window_end = m.window_end AND c.bids >= m.most"),
    "q7": Workload(
        ("bid",), "",
        "SELECT auction, price, bidder, time_ms FROM bid QUALIFY row_number() OVER "
        "(PARTITION BY time_ms // 10000 ORDER BY price DESC, time_ms, auction, bidder) = 1",
        "SELECT auction, price, bidder, time_ms FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY window_start, window_end "
        f"ORDER BY price DESC, time_ms, auction, bidder) AS place FROM {tumble('bid')}) WHERE place = 1"),
    "q8": Workload(
        ("person", "auction"), "",
        "SELECT p.id, p.name, p.start_ms FROM "
        "(SELECT DISTINCT id, name, time_ms // 10000 * 10000 AS start_ms FROM person) p "
        "JOIN (SELECT DISTINCT seller, time_ms // 10000 * 10000 AS start_ms FROM auction) a "
        "ON p.id = a.seller AND p.start_ms = a.start_ms",
        f"SELECT p.id, p.name, {WINDOW_MS.format('p.window_start')} AS start_ms FROM "
        f"(SELECT id, name, window_start, window_end FROM {tumble('person')} "
        "GROUP BY id, name, window_start, window_end) p "
        f"JOIN (SELECT seller, window_start, window_end FROM {tumble('auction')} "
        "GROUP BY seller, window_start, window_end) a "
        "ON p.id = a.seller AND p.window_start = a.window_start AND p.window_end = a.window_end"),
    "q9": Workload(("auction", "bid"), "id",
                   "SELECT id, item, seller, bidder, price FROM (SELECT a.id, a.item, a.seller, b.bidder, b.price, "
                   "row_number() OVER (PARTITION BY a.id ORDER BY b.price DESC, b.time_ms, b.bidder) AS place "
                   f"FROM {BIDS_IN_TIME}) WHERE place = 1"),
    "q15": Workload(("bid",), "day_ms",
                    "SELECT time_ms - mod(time_ms, 86400000) AS day_ms, count(*) AS bids, "
                    "count(*) FILTER (WHERE price < 10000) AS low_bids, count(DISTINCT bidder) AS bidders, "
                    "count(DISTINCT bidder) FILTER (WHERE price < 10000) AS low_bidders, "
                    "count(DISTINCT auction) AS auctions FROM bid GROUP BY time_ms - mod(time_ms, 86400000)"),
    "q17": Workload(("bid",), "auction,day_ms",
                    "SELECT auction, time_ms - mod(time_ms, 86400000) AS day_ms, count(*) AS bids, "
                    "count(*) FILTER (WHERE price < 10000) AS low_bids, min(price) AS lowest, max(price) AS highest, "
                    "sum(price) AS total FROM bid GROUP BY auction, time_ms - mod(time_ms, 86400000)"),
    "q18": Workload(("bid",), "auction,bidder",
                    "SELECT auction, bidder, price, time_ms FROM (SELECT *, row_number() OVER "
                    "(PARTITION BY auction, bidder ORDER BY time_ms DESC, price) AS place FROM bid) WHERE place = 1"),
}


def make_events(count: int) -> Iterator[str]:
    """Visits of 1,000 pages. Each user comes twice, and a tenth of the visits have failed."""
    random = Random(1)
    users = [*range(count // 2)] * 2
    random.shuffle(users)
    for number, user in enumerate(users):
        yield (f'\t{{"id":{number},"page":"/page/{random.randrange(1000)}","user_id":{user},"ms":{random.randrange(900)},'
               f'"status":{500 if number % 10 == 0 else 200}}}\n')


def make_customers(count: int) -> Iterator[str]:
    """Every customer, and then a move of each tenth."""
    random = Random(2)
    for number in (*range(count), *random.sample(range(count), count // 10)):
        yield f'{{"id":{number}}}\t{{"id":{number},"country":"country-{random.randrange(COUNTRIES)}"}}\n'


def make_orders(count: int, customers: int) -> Iterator[str]:
    """Three quarters of the changes are new orders, a fifth are updates, and a twentieth are deletes."""
    random = Random(3)
    orders = 0
    for _ in range(count):
        choice = random.random() if orders else 0
        number = orders if choice < 0.75 else random.randrange(orders)
        orders += choice < 0.75
        value = f'{{"id":{number},"customer_id":{number * 7919 % customers},"total":{random.randrange(1, 500)}}}'
        yield f'{{"id":{number}}}\t{value if choice < 0.95 else ""}\n'


def write_input(name: str, file: Path, records: int, groups: int) -> None:
    """A line has a key, a tab and a value. `records` is the number of Nexmark's events, which the join scales with."""
    customers = records // 5
    with file.open("w") as out:
        if name == "events":
            out.writelines(make_events(2 * groups))
        elif name == "customers":
            out.writelines(make_customers(customers))
        elif name == "orders":
            out.writelines(make_orders(records, customers))
        else:
            subprocess.run([machine.release_binary("bench_streams"), "json", "--kind", name, "--events", str(records),
                            "--seed", "1", "--start-ms", str(START_MS)], stdout=out, check=True)
