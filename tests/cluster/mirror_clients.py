"""librdkafka's part in test_mirror_kafka: `load BOOTSTRAP` until its input ends, or `consume BOOTSTRAP COUNT`."""

import select
import sys

from confluent_kafka import Consumer, KafkaException, Producer


def write_transaction(producer: Producer, number: int) -> None:
    producer.begin_transaction()
    for word in range(5):
        producer.produce("words", f"word{(number + word) % 7}", f"{number}-{word}")
    producer.produce("table", None if number % 5 == 0 else str(number), f"key{number % 3}")
    producer.flush(60)
    (producer.abort_transaction if number % 4 == 3 else producer.commit_transaction)(60)


def load(bootstrap: str) -> None:
    number, producer = 0, None
    # It ends only after a transaction has ended.
    while not select.select([sys.stdin], [], [], 0.2)[0] or producer is None:
        number += 1
        try:
            if producer is None:
                producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": "load", "log_level": 0,
                                     "compression.type": "lz4"})
                producer.init_transactions(60)
            write_transaction(producer, number)
        except KafkaException:
            producer = None


def consume(bootstrap: str, count: int) -> None:
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": "librdkafka", "auto.offset.reset": "earliest",
                         "enable.auto.commit": False})
    consumer.subscribe(["words"])
    while count > 0:
        if (record := consumer.poll(1)) is not None and not record.error():
            print(record.key().decode())
            count -= 1
    consumer.commit(asynchronous=False)
    consumer.close()


if __name__ == "__main__":
    if sys.argv[1] == "load":
        load(sys.argv[2])
    else:
        consume(sys.argv[2], int(sys.argv[3]))
