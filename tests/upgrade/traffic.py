"""A producer and a consumer group that keep working while nodes are replaced."""

import contextlib
import json
import threading

from confluent_kafka import Consumer, Producer
from testbed.waiting import TIMEOUT_SECONDS

from tests.upgrade.state import State

PARTITIONS = 3
RECORDS_A_SECOND = 100
MOST_RECORDS = 200_000


class Traffic(State):
    """Record n goes to partition n % 3 of the topic `traffic`, with `acks=all`."""

    def create(self) -> None:
        self.create_topic("traffic", partitions=PARTITIONS)
        self.acknowledged = 0
        self.errors: list[object] = []
        self.consumed: set[int] = set()
        self.ending = threading.Event()
        self.stop_reading = threading.Event()
        self.writer, self.reader = threading.Thread(target=self.write), threading.Thread(target=self.consume)
        for thread, event in ((self.writer, self.ending), (self.reader, self.stop_reading)):
            thread.start()
            self.test.addCleanup(thread.join)
            self.test.addCleanup(event.set)

    def on_delivery(self, error: object, _record: object) -> None:
        if error:
            self.errors.append(error)
        else:
            self.acknowledged += 1

    def write(self) -> None:
        producer = Producer({"bootstrap.servers": self.test.bootstrap, "enable.idempotence": True, "log_level": 2})
        while self.count < MOST_RECORDS and not self.ending.wait(1 / RECORDS_A_SECOND):
            number, = self.next_numbers(1)
            producer.produce("traffic", json.dumps({"number": number}), partition=number % PARTITIONS,
                             on_delivery=self.on_delivery)
            producer.poll(0)
        producer.flush(TIMEOUT_SECONDS)

    def consume(self) -> None:
        settings = {"bootstrap.servers": self.test.bootstrap, "group.id": "traffic", "auto.offset.reset": "earliest",
                    "log_level": 2}
        with contextlib.closing(Consumer(settings)) as consumer:
            consumer.subscribe(["traffic"])
            while not self.stop_reading.is_set():
                self.consumed.update(json.loads(record.value())["number"] for record in consumer.consume(1000, 0.2)
                                     if not record.error())

    def check(self) -> None:
        """Records that are sent from now on still arrive, in every partition."""
        wanted = set(range(self.count + PARTITIONS))
        self.test.until("the group has read the newest records", lambda: wanted <= self.consumed)
        self.test.assertEqual(self.errors, [])

    def finish(self) -> None:
        self.ending.set()
        self.writer.join()
        self.test.assertEqual((self.acknowledged, self.errors), (self.count, []))
        self.expect(lambda: len(self.consumed), self.count)
        for partition in range(PARTITIONS):
            self.expect(lambda partition=partition: [json.loads(line)["number"]
                                                     for line in self.read("traffic", "-p", partition)],
                        list(range(partition, self.count, PARTITIONS)))
