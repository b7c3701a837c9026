"""Seeded queries, compared with plain DuckDB on files of the records that librdkafka has read.

MOLDAU_SQL_QUERIES sets the number of queries for each format, and MOLDAU_SQL_SEED the seed.
"""

import json
import os
import re
from datetime import UTC, datetime, timedelta
from random import Random

from confluent_kafka.serialization import MessageField, SerializationContext

import row_formats
from sql_cases import SqlTest, parse_lines, plain_duckdb
from testbed.cases import KIND
from testbed.waiting import wait_until

QUERIES = int(os.environ.get("MOLDAU_SQL_QUERIES", "16"))
PARTITIONS = 3
START_MS = 1_700_000_000_000
METADATA = {
    "_partition": "BIGINT",
    "_offset": "BIGINT",
    "_timestamp": "TIMESTAMPTZ",
    "_key": "VARCHAR",
    "_headers": "MAP(VARCHAR, VARCHAR)",
    "is_removed": "BOOLEAN",
}
VALUES = [
    *row_formats.COLUMNS,
    "_partition",
    "_offset",
    "_key",
    "epoch_ms(_timestamp)",
    "_headers['round']::VARCHAR",
    "place.city",
    "tags[2]",
]


def time_text(milliseconds):
    return (datetime.fromtimestamp(0, UTC) + timedelta(milliseconds=milliseconds)).isoformat()


def condition(random, depth=0):
    if depth < 2 and random.random() < 0.5:
        return random.choice(["({} AND {})", "({} OR {})", "(NOT {} AND {})"]).format(
            condition(random, depth + 1), condition(random, depth + 1)
        )
    if random.random() < 0.2:
        return random.choice(
            [
                "paid",
                "name LIKE '%e%'",
                "price::DECIMAL(22,2) > 1.005",
                "place.zip < 4",
                "id % 2 = 1",
                "region IS NULL",
                "_key < 'k3'",
                "_offset % 3 = _partition",
                "_offset > 30.5",
            ]
        )
    column, constant = random.choice(
        [
            ("_partition", lambda: random.randrange(PARTITIONS)),
            ("_offset", lambda: random.randrange(-1, 110)),
            ("_timestamp", lambda: f"'{time_text(START_MS + random.randrange(300) / 2)}'"),
        ]
    )
    low, high = sorted([constant(), constant()])
    operator = random.choice(["<", "<=", ">", ">=", "=", "<>"])
    return random.choice(
        [
            f"{column} {operator} {low}",
            f"{high} {operator} {column}",
            f"{column} >= {high}",
            f"{column} BETWEEN {low} AND {high}",
            f"{column} {random.choice(['IN', 'NOT IN'])} ({low}, {high})",
        ]
    )


def random_query(random, number):
    table = random.choice(
        ["TOPIC", "TOPIC", "TOPIC", "latest('TOPIC')", f"tail('TOPIC', {random.choice([1, 7, 40, 999])})"]
    )
    one, other = condition(random), condition(random)
    values = ", ".join(f"{value} AS c{i}" for i, value in enumerate(random.sample(VALUES, random.randrange(1, 6))))
    shapes = [
        f"SELECT {values} FROM {table} WHERE {one}",
        f"SELECT {values}, count(*), sum(id), sum(price::DECIMAL(22,2)), max(weight) FROM {table} WHERE {one} GROUP BY ALL",
        f"SELECT count(*) FROM {table} WHERE {one} UNION ALL SELECT count(*) FROM {table} WHERE {other}",
        f"SELECT {values} FROM {table} WHERE {one} ORDER BY _timestamp DESC, _partition, _offset LIMIT 5",
        f"WITH t AS {random.choice(['', 'MATERIALIZED', 'NOT MATERIALIZED'])} (FROM {table}) "
        f"SELECT {values} FROM t WHERE {one} UNION ALL SELECT {values} FROM t WHERE {other}",
        f"SELECT a.id, b.name FROM (FROM {table} WHERE {one}) a {random.choice(['', 'LEFT', 'FULL'])} "
        f"JOIN (FROM TOPIC WHERE {other}) b USING (_offset)",
        f"SELECT _key, n FROM (SELECT *, count(*) OVER (PARTITION BY _key) AS n FROM {table}) WHERE {one}",
        f"SELECT (SELECT count(*) FROM TOPIC) AS n, (SELECT sum(_offset) FROM {table} WHERE {one}) AS total, "
        "(SELECT count(*) FROM latest('TOPIC')), (SELECT count(*) FROM tail('TOPIC', 2)), "
        "(SELECT count(*) FROM tail('TOPIC', 3))",
    ]
    return shapes[number % len(shapes)]


class Queries(SqlTest):
    has_tiering = True

    def fill(self, topic, encoding, random):
        """Leaves compacted records, aborted transactions, tombstones, times out of order and an open transaction."""
        self.tool(
            "topic",
            "create",
            topic,
            "-p",
            PARTITIONS,
            "-c",
            "cleanup.policy=compact",
            "-c",
            "segment.ms=10",
            "-c",
            "min.cleanable.dirty.ratio=0",
        )
        producer = self.producer(
            **{
                "transactional.id": topic,
                "enable.idempotence": True,
                "retry.backoff.ms": 10,
                "transaction.timeout.ms": 900_000,
                "compression.type": random.choice(["none", "zstd"]),
            }
        )
        producer.init_transactions(60)
        producer.list_topics(topic, 60)

        def write(number, count):
            producer.begin_transaction()
            for i in range(count):
                context = SerializationContext(topic, MessageField.VALUE, [("round", str(number))])
                value = encoding.encode(row_formats.random_row(random, number < 2), context) if i % 12 != 11 else None
                key = random.randrange(90) if i >= PARTITIONS else i
                producer.produce(
                    topic,
                    value,
                    f"k{key}",
                    partition=key % PARTITIONS,
                    headers=context.headers,
                    timestamp=START_MS + number * 15 + random.randrange(4 if number < 4 else 60),
                )
            self.assertEqual(producer.flush(60), 0)

        for number in range(8):
            write(number, 40)
            (producer.abort_transaction if number in (2, 5, 7) else producer.commit_transaction)(60)
            if number == 3:
                wait_until(
                    "compaction has removed each first record",
                    lambda: all(one.offset() > 0 for one in self.receive(topic, PARTITIONS)),
                    60,
                )
                self.tool("topic", "alter", topic, "-c", "cleanup.policy=delete")
        write(8, 5)
        self.addCleanup(producer.abort_transaction, 60)

    def load_reference(self, topic, encoding):
        path = self.folder / f"{topic}.jsonl"
        with path.open("w") as file:
            for one in self.receive(topic, PARTITIONS):
                context = SerializationContext(topic, MessageField.VALUE, one.headers())
                row = {"is_removed": True} if one.value() is None else encoding.decode(one.value(), context)
                print(
                    json.dumps(
                        {
                            "is_removed": False,
                            **row,
                            "_partition": one.partition(),
                            "_offset": one.offset(),
                            "_key": one.key().decode(),
                            "_timestamp": time_text(one.timestamp()[1]),
                            "_headers": {"round": dict(one.headers())["round"].decode()},
                        },
                        default=str,
                    ),
                    file=file,
                )
        return plain_duckdb().execute(f"""
            CREATE TABLE {topic} AS FROM read_json('{path}', columns = {METADATA | encoding.columns});
            CREATE MACRO tail(t, n) AS TABLE FROM query_table(t)
                QUALIFY row_number() OVER (PARTITION BY _partition ORDER BY _offset DESC) <= n;
            CREATE MACRO latest(t) AS TABLE FROM query_table(t)
                QUALIFY row_number() OVER (PARTITION BY _key ORDER BY _offset DESC) = 1 AND NOT is_removed""")

    def move_to_tier(self, topic):
        """Leaves only the newest segments on the broker's disk."""
        self.tool("topic", "alter", topic, "-c", "remote.storage.enable=true", "-c", "local.retention.bytes=1")
        wait_until("the older segments are only in the tier", lambda: all(
            int(file.stem) > 40 for file in self.broker.data.glob(f"{topic}-*/*.log")), 60)
        self.assertTrue(any(topic in str(file) for file in (self.folder / "tier").rglob("*.log")))

    def compare(self, topic, encoding, is_tiered=False):
        random = Random(topic + os.environ.get("MOLDAU_SQL_SEED", ""))
        self.fill(topic, encoding, random)
        queries = [
            f"SELECT column_name, column_type FROM (DESCRIBE {topic}) WHERE column_name NOT SIMILAR TO '_.*|is_removed'",
            f"SELECT {', '.join(VALUES)} FROM {topic}",
            *(random_query(random, number).replace("TOPIC", topic) for number in range(QUERIES)),
        ]
        queries = [f"FROM ({query}) ORDER BY ALL" for query in queries]
        reference = self.load_reference(topic, encoding)
        # Apache Kafka comes without a remote store.
        if is_tiered and KIND != "kafka":
            self.move_to_tier(topic)
        script = "".join(f"{query}; SELECT 0 AS done;\n" for query in queries)
        if isinstance(encoding, row_formats.ChangeEvents):
            # The reference's table has all events.
            script = re.sub(rf"(?<!'){topic}\b(?!')", f"topic('{topic}')", script).replace("DESCRIBE ", "DESCRIBE FROM ")
        out, err = self.sql("--output", "json", stdin=script)
        # Some formats have their prices as text, and every query is sorted.
        if encoding.columns["price"] == "VARCHAR":
            err = re.sub('moldau: "price" is text.*\n.*\n', "", err)
        self.assertEqual(err, "")
        filled = 0
        for query, answer in zip(queries, out.split('{"done":0}\n')[:-1], strict=True):
            expected = "\n".join(row for (row,) in reference.execute(f"SELECT to_json(q) FROM ({query}) q").fetchall())
            filled += bool(expected)
            with self.subTest(query):
                self.assertEqual(parse_lines(answer), parse_lines(expected))
        self.assertGreater(filled, len(queries) / 2)

    def test_plain_json(self):
        self.compare("plain", row_formats.PlainJson())

    def test_tiered_segments(self):
        self.compare("tiered", row_formats.PlainJson(), is_tiered=True)

    def test_envelopes(self):
        self.compare("envelopes", row_formats.Envelope())

    def test_change_events(self):
        self.compare("changes", row_formats.ChangeEvents())

    def test_avro_in_two_versions(self):
        self.compare("avro", row_formats.Avro(self.registry))

    def test_avro_with_the_id_in_a_header(self):
        self.compare("headed", row_formats.Avro(self.registry, has_id_header=True))

    def test_json_schema(self):
        self.compare("validated", row_formats.JsonSchema(self.registry))

    def test_protobuf(self):
        self.compare("protobuf", row_formats.Protobuf(self.registry))
