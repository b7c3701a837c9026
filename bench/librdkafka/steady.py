"""Numbered records at a steady rate, until standard input ends: steady.py BOOTSTRAP TOPIC PARTITIONS ACKS RATE BYTES

Prints `ready` after the first acknowledgement. In the end it reads the topic, and prints
`{"lost": ..., "waits": [[due, seconds], ...]}`: the number of acknowledged records that are missing, and for each
acknowledged record when it was due, on the monotonic clock, and how long after that its acknowledgement came.
"""

import json
import select
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, Message, Producer, TopicPartition

NUMBER_BYTES = 10
GIVE_UP_SECONDS = 120


def read_numbers(bootstrap: str, topic: str, partitions: int) -> set[bytes]:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "steady", "enable.auto.commit": False,
                         "enable.partition.eof": True, "check.crcs": True})
    consumer.assign([TopicPartition(topic, partition, OFFSET_BEGINNING) for partition in range(partitions)])
    found: set[bytes] = set()
    ended: set[int | None] = set()
    deadline = time.monotonic() + GIVE_UP_SECONDS
    while len(ended) < partitions:
        if time.monotonic() > deadline:
            raise SystemExit("steady: the topic can't be read to its end")
        for message in consumer.consume(1000, 0.1):
            if (problem := message.error()) is None:
                found.add((message.value() or b"")[:NUMBER_BYTES])
            elif problem.name() == "_PARTITION_EOF":
                ended.add(message.partition())
    consumer.close()
    return found


def main() -> None:
    bootstrap, topic, partitions, acks, rate, record_bytes = sys.argv[1:]
    producer = Producer({"bootstrap.servers": bootstrap, "acks": acks, "enable.idempotence": acks == "all", "log_level": 2})
    waits: dict[bytes, tuple[float, float]] = {}
    begun = time.monotonic()

    def on_delivery(problem: KafkaError | None, message: Message) -> None:
        if problem is not None:
            raise SystemExit(f"steady: a record was refused: {problem}")
        if not waits:
            print("ready", flush=True)
        number = (message.value() or b"")[:NUMBER_BYTES]
        due = begun + int(number) / int(rate)
        waits[number] = (due, time.monotonic() - due)

    sent = 0
    while not select.select([sys.stdin], [], [], 0)[0]:
        while sent < (time.monotonic() - begun) * int(rate):
            value = f"{sent:0{NUMBER_BYTES}}".ljust(int(record_bytes)).encode()
            producer.produce(topic, value, partition=sent % int(partitions), on_delivery=on_delivery)
            sent += 1
        producer.poll(0.005)
    if producer.flush(GIVE_UP_SECONDS) != 0:
        raise SystemExit("steady: some records got no response")
    # With acks=1, the last records may not be readable yet. These follow them.
    closing = Producer({"bootstrap.servers": bootstrap, "acks": "all"})
    for partition in range(int(partitions)):
        closing.produce(topic, b"end", partition=partition)
    closing.flush(GIVE_UP_SECONDS)
    lost = waits.keys() - read_numbers(bootstrap, topic, int(partitions))
    print(json.dumps({"lost": len(lost), "waits": list(waits.values())}), flush=True)


if __name__ == "__main__":
    main()
