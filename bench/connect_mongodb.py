"""The MongoDB connectors beside MongoDB's own 2.0.1 in Kafka Connect: a part of `./dev bench connect`.

`mongodb.per_cpu` is change events per processor second of the worker, which reads a backlog from the oplog: inserts, then
updates of half the documents. `mongodb.sink.per_cpu` is documents that it upserts from JSON text, and `mongodb.memory` the
most that it held for either. Both sides have the connector's defaults, and StringConverter.
"""

import datetime
import functools
import itertools
import json
from collections.abc import Callable, Mapping

from bench import machine
from bench.connect_cdc import RunConnector
from bench.figures import Figures
from bench.method import check_output
from testbed.servers.mongodb import MongoDb, driver

SOURCE_ROW, SINK_ROW, MEMORY_ROW = ROWS = ("mongodb.per_cpu", "mongodb.sink.per_cpu", "mongodb.memory")
SINK_TOPIC = "mongodb-documents"


def order(number: int) -> dict[str, object]:
    return {"_id": number, "customer": number % 5000, "name": f"customer number {number % 5000}",
            "price": number % 1000 / 4, "paid": False, "tags": ["web", "new"],
            "created": datetime.datetime(2024, 1, 1) + datetime.timedelta(seconds=number)}


class Collections:
    def __init__(self, server: MongoDb, broker: machine.Broker, workers: Mapping[str, RunConnector],
                 end_offset: Callable[[machine.Broker, str], int], count: int) -> None:
        self.server, self.broker, self.workers, self.end_offset, self.count = server, broker, workers, end_offset, count
        # Fewer, because the server takes much longer for an upsert than for an event.
        self.upserts = count // 2
        self.numbers = itertools.count(1)
        # The first pass's output, by row: all later passes of both sides must give the same.
        self.digests: dict[str, object] = {}
        self.shop = server.client.shop
        self.start = self.shop.command("create", "orders")["operationTime"]
        self.shop.orders.insert_many(map(order, range(count)))
        self.shop.orders.update_many({"_id": {"$lt": count // 2}}, {"$set": {"paid": True}})

    def check(self, row: str, kind: str, digest: object) -> None:
        check_output(f"{kind}'s output equals the first pass's", self.digests.setdefault(row, digest), digest)

    def read(self, kind: str) -> dict[str, float]:
        prefix, events = f"mongodb_{next(self.numbers)}", self.count + self.count // 2
        topic = f"{prefix}.shop.orders"
        machine.make_topic(self.broker, topic, 1)
        start = {"$timestamp": {"t": self.start.time, "i": self.start.inc}}
        took = self.workers[kind]({
            "connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "connection.uri": self.server.uri,
            "database": "shop", "collection": "orders", "topic.prefix": prefix, "startup.mode": "timestamp",
            "startup.mode.timestamp.start.at.operation.time": json.dumps(start), "poll.await.time.ms": "500",
        }, lambda: self.end_offset(self.broker, topic) >= events)
        output = machine.command_line(self.broker, "consume", topic, "-e", "-f", "%k %s\\n")
        check_output(f"{kind}'s records", events, output.count("\n"))
        self.check(SOURCE_ROW, kind, hash(output))
        machine.remove_topics(self.broker, f"{prefix}.")
        return {SOURCE_ROW: events / took["cpu_seconds"], f"{MEMORY_ROW}.source": took["peak_mb"]}

    def fill_topic(self) -> None:
        file = self.server.folder / "documents.json"
        dumps = driver("bson.json_util").dumps
        file.write_text("".join(f"{dumps(order(number))}\n" for number in range(self.upserts)))
        machine.make_topic(self.broker, SINK_TOPIC, 1)
        machine.command_line(self.broker, "produce", SINK_TOPIC, file)

    def write(self, kind: str) -> dict[str, float]:
        copy = self.server.client.archive.orders
        copy.drop()
        took = self.workers[kind]({
            "connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "connection.uri": self.server.uri,
            "database": "archive", "collection": "orders", "topics": SINK_TOPIC,
        }, lambda: copy.find_one(self.upserts - 1) is not None)
        check_output(f"{kind}'s documents", self.upserts, copy.count_documents({}))
        self.check(SINK_ROW, kind, copy.database.command("dbHash")["md5"])
        return {SINK_ROW: self.upserts / took["cpu_seconds"], f"{MEMORY_ROW}.sink": took["peak_mb"]}


def measure(figures: Figures, collections: Collections) -> None:
    kinds = list(collections.workers)
    run = functools.partial(figures.measure, kinds, warm=kinds)
    if figures.wanted(SOURCE_ROW, MEMORY_ROW):
        run(collections.read, settle=[SOURCE_ROW])
    if figures.wanted(SINK_ROW, MEMORY_ROW):
        collections.fill_topic()
        run(collections.write, settle=[SINK_ROW])
    figures.add_highest(MEMORY_ROW)
