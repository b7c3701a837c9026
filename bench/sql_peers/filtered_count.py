"""The peers of `./dev bench sql`. The arguments are `CONDITION FILE` or `CONDITION SERVER TOPIC RECORDS`."""

import sys

import duckdb

BATCH_RECORDS = 50_000


def count_topic(database: duckdb.DuckDBPyConnection, condition: str, server: str, topic: str, left: int) -> int:
    # The count of a file mustn't pay for these imports.
    import pyarrow.json
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    consumer = Consumer({"bootstrap.servers": server, "group.id": "unused", "enable.auto.commit": False,
                         "fetch.queue.backoff.ms": 10})
    partitions = consumer.list_topics(topic, 60).topics[topic].partitions
    consumer.assign([TopicPartition(topic, number, OFFSET_BEGINNING) for number in partitions])
    count = 0
    while left:
        values = [message.value() for message in consumer.consume(min(left, BATCH_RECORDS), 60)]
        left -= len(values)
        database.register("batch", pyarrow.json.read_json(pyarrow.BufferReader(b"\n".join(values))))
        count += database.sql(f"SELECT count(*) FROM batch WHERE {condition}").fetchall()[0][0]
    consumer.close()
    return count


def main(condition: str, *source: str) -> None:
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False})
    database.execute("SET enable_progress_bar = false")
    if len(source) == 1:
        print(database.sql(f"SELECT count(*) FROM read_json('{source[0]}') WHERE {condition}").fetchall()[0][0])
    else:
        print(count_topic(database, condition, source[0], source[1], int(source[2])))


if __name__ == "__main__":
    main(*sys.argv[1:])
