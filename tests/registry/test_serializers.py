"""confluent-kafka's serializers against our registry, and against our converters in both directions."""

import json
import sqlite3
import unittest
from contextlib import closing
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

from registries import RegistryTest
from testbed.ports import free_port
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import FILE_SINK, Worker

CONVERTERS = {
    "avro": "io.confluent.connect.avro.AvroConverter",
    "json": "io.confluent.connect.json.JsonSchemaConverter",
    "protobuf": "io.confluent.connect.protobuf.ProtobufConverter",
}
ROWS = [{"id": 1, "name": "Grüße ✓", "weight": 0.1}, {"id": 2**53 + 1, "name": None, "weight": -1e300}]
FIELD = descriptor_pb2.FieldDescriptorProto


def message_class(*files: Any) -> Any:
    """The last message of the last file."""
    pool = descriptor_pool.DescriptorPool()
    added = [pool.AddSerializedFile(file.SerializeToString()) for file in files]
    return message_factory.GetMessageClass(added[-1].message_types_by_name[files[-1].message_type[-1].name])


def row_message() -> Any:
    file = descriptor_pb2.FileDescriptorProto(name="row.proto", package="shop", syntax="proto3")
    file.message_type.add(name="Unused")
    row = file.message_type.add(name="Row")
    row.oneof_decl.add(name="_name")
    row.field.add(name="id", number=1, type=FIELD.TYPE_INT64)
    row.field.add(name="name", number=2, type=FIELD.TYPE_STRING, proto3_optional=True, oneof_index=0)
    row.field.add(name="weight", number=3, type=FIELD.TYPE_DOUBLE)
    return message_class(file)


def context(topic: str) -> Any:
    return SerializationContext(topic, MessageField.VALUE)


def wait_for_table(database, table):
    with closing(sqlite3.connect(database, timeout=60)) as connection:
        wait_until(f"{database} has the table {table}",
                   lambda: connection.execute("SELECT name FROM sqlite_master WHERE name = ?", (table,)).fetchall(), 60)


class Serializers(RegistryTest):
    def setUp(self) -> None:
        super().setUp()
        self.broker, self.registry = self.start_single()
        self.client = SchemaRegistryClient({"url": self.registry.url})

    def send(self, topic: str, values: list[bytes]) -> None:
        producer = Producer({"bootstrap.servers": self.broker.bootstrap})
        for value in values:
            producer.produce(topic, value)
        self.assertEqual(producer.flush(60), 0)

    def receive(self, topic: str, count: int) -> list[bytes]:
        consumer = Consumer(
            {"bootstrap.servers": self.broker.bootstrap, "group.id": "unused", "enable.auto.commit": False}
        )
        with closing(consumer):
            self.until(f"{topic} exists", lambda: topic in consumer.list_topics(timeout=60).topics)
            consumer.assign([TopicPartition(topic, 0, 0)])
            return [message.value() for message in consumer.consume(count, 60)]

    def test_rows_go_from_python_through_the_converters_and_a_database_and_back(self) -> None:
        row = row_message()
        avro = {
            "type": "record",
            "name": "Row",
            "fields": [
                {"name": "id", "type": "long"},
                {"name": "name", "type": ["null", "string"]},
                {"name": "weight", "type": "double"},
            ],
        }
        schema = {
            "title": "Row",
            "type": "object",
            "required": ["id"],
            "properties": {
                "id": {"type": "integer"},
                "name": {"type": ["null", "string"]},
                "weight": {"type": "number"},
            },
        }
        writers = {
            "avro": AvroSerializer(self.client, json.dumps(avro)),
            "json": JSONSerializer(json.dumps(schema), self.client),
            "protobuf": ProtobufSerializer(row, self.client),
        }
        worker = Worker(
            "moldau",
            self.folder / "worker",
            self.broker.bootstrap,
            free_port(),
            properties={"key.converter": "org.apache.kafka.connect.storage.StringConverter"},
        )
        self.addCleanup(worker.kill)
        worker.launch().wait_until_ready()
        for name, converter in CONVERTERS.items():
            given = [row(**one) if name == "protobuf" else one for one in ROWS]
            self.send(f"{name}_in", [writers[name](one, context(f"{name}_in")) for one in given])
            database = self.folder / f"{name}.db"
            with closing(sqlite3.connect(database)) as connection:
                connection.execute("CREATE TABLE things (id INTEGER PRIMARY KEY NOT NULL, name TEXT, weight DOUBLE)")
            common = {
                "connection.url": f"jdbc:sqlite:{database}",
                "value.converter": converter,
                "value.converter.schema.registry.url": self.registry.url,
            }
            worker.create(
                f"{name}-sink",
                {
                    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
                    **common,
                    "topics": f"{name}_in",
                    "table.name.format": "things",
                },
            )
            # The source reads all tables, and must not stumble over the sink's own.
            wait_for_table(database, "moldau_connect_offsets")
            worker.create(
                f"{name}-source",
                {
                    "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector",
                    **common,
                    "mode": "incrementing",
                    "incrementing.column.name": "id",
                    "topic.prefix": f"{name}_",
                    "poll.interval.ms": 200,
                },
            )

        fresh = SchemaRegistryClient({"url": self.registry.url})
        readers = {
            "avro": AvroDeserializer(fresh),
            "json": JSONDeserializer(None, schema_registry_client=fresh),
            "protobuf": ProtobufDeserializer(row, schema_registry_client=fresh),
        }
        for name, reader in readers.items():
            topic = f"{name}_things"
            read = [reader(value, context(topic)) for value in self.receive(topic, len(ROWS))]
            self.assertEqual(read, [row(**one) if name == "protobuf" else one for one in ROWS], worker.log_tail())

    def test_references_of_all_three_formats(self) -> None:
        self.client.register_schema(
            "money", Schema('{"type":"record","name":"a.Money","fields":[{"name":"n","type":"int"}]}')
        )
        self.client.register_schema("money.json", Schema('{"type":"object","required":["n"]}', "JSON"))
        money = descriptor_pb2.FileDescriptorProto(name="shared/money.proto", package="a", syntax="proto3")
        money.message_type.add(name="Money").field.add(name="n", number=1, type=FIELD.TYPE_INT32)
        order = descriptor_pb2.FileDescriptorProto(name="order.proto", syntax="proto3", dependency=[money.name])
        order.message_type.add(name="Order").field.add(
            name="total", number=1, type=FIELD.TYPE_MESSAGE, type_name=".a.Money"
        )
        order_class = message_class(money, order)
        value = {"total": {"n": 3}}
        avro = Schema(
            '{"type":"record","name":"Order","fields":[{"name":"total","type":"a.Money"}]}',
            "AVRO",
            [SchemaReference("a.Money", "money", 1)],
        )
        schema = Schema(
            '{"title":"Order","properties":{"total":{"$ref":"money.json"}}}',
            "JSON",
            [SchemaReference("money.json", "money.json", 1)],
        )
        fresh = SchemaRegistryClient({"url": self.registry.url})
        cases = {
            "avro": (AvroSerializer(self.client, avro), AvroDeserializer(fresh), value),
            "json": (JSONSerializer(schema, self.client), JSONDeserializer(None, schema_registry_client=fresh), value),
            "protobuf": (
                ProtobufSerializer(order_class, self.client),
                ProtobufDeserializer(order_class, schema_registry_client=fresh),
                json_format.ParseDict(value, order_class()),
            ),
        }
        at = ("--schema-registry", self.registry.url)
        for topic, (writer, reader, given) in cases.items():
            self.send(topic, [writer(given, context(topic))])
            self.tool(self.broker, "produce", topic, "--value-schema", "latest", *at, stdin=json.dumps(value))
            self.assertEqual([reader(one, context(topic)) for one in self.receive(topic, 2)], [given] * 2)
        shown = self.tool(self.broker, "consume", *cases, "-e", "--value-type", "registry", *at)
        self.assertEqual([json.loads(line) for line in shown.lines], [value] * 6)

    def test_a_configured_rule_reaches_clients_and_stops_writers_that_cannot_run_it(self) -> None:
        rules = {"domainRules": [{"name": "hide", "kind": "TRANSFORM", "type": "ENCRYPT", "mode": "WRITEREAD"}]}
        producer = Producer({"bootstrap.servers": self.broker.bootstrap})
        producer.produce(
            "_schemas", json.dumps({"defaultRuleSet": rules}), '{"keytype":"CONFIG","subject":"cards-value","magic":0}'
        )
        self.assertEqual(producer.flush(60), 0)
        file = self.folder / "card.avsc"
        file.write_text('"string"')
        words = ("produce", "cards", "--value-schema", file, "--schema-registry", self.registry.url)
        refused = run(*words, stdin='"4111"', bootstrap=self.broker.bootstrap)
        self.assertNotEqual(refused.code, 0)
        self.assertIn("has rules", refused.err)
        inherited = self.client.get_latest_version("cards-value").schema.rule_set
        self.assertEqual([rule.name for rule in inherited.domain_rules], ["hide"])

    def test_a_schema_id_in_a_header_comes_before_data_that_looks_like_one(self) -> None:
        self.assertEqual(self.client.register_schema("other", Schema('"string"')), 1)
        fields = [{"name": name, "type": "boolean"} for name in "abcde"] + [{"name": "note", "type": "string"}]
        flags = {"a": False, "b": False, "c": False, "d": False, "e": True, "note": "hi"}
        conf = {"schema.id.serializer": header_schema_id_serializer}
        avro = AvroSerializer(self.client, json.dumps({"type": "record", "name": "Flags", "fields": fields}), conf=conf)
        row = row_message()
        producer = Producer({"bootstrap.servers": self.broker.bootstrap})
        protobuf = ProtobufSerializer(row, self.client, conf)
        for topic, writer, value in (("flags", avro, flags), ("rows", protobuf, row(id=7))):
            sent = SerializationContext(topic, MessageField.VALUE, [])
            producer.produce(topic, writer(value, sent), headers=sent.headers)
        producer.produce("broken", b"\0\0\0\0\1\4hi", headers=[("__value_schema_id", b"?")])
        self.assertEqual(producer.flush(60), 0)

        at = ("--schema-registry", self.registry.url)
        decoded = ("-e", "--value-type", "registry", *at)
        self.assertEqual(json.loads(self.tool(self.broker, "consume", "flags", *decoded).out), flags)
        self.assertEqual(json.loads(self.tool(self.broker, "consume", "rows", *decoded).out)["id"], "7")
        self.assertIn("neither a schema's id", run("consume", "broken", *decoded, bootstrap=self.broker.bootstrap).err)
        again = {"value": flags, "headers": {"__value_schema_id": "stale"}}
        self.tool(self.broker, "produce", "flags", "--json", "--value-schema", "latest", *at, stdin=json.dumps(again))

        worker = Worker("moldau", self.folder / "worker", self.broker.bootstrap, free_port())
        self.addCleanup(worker.kill)
        worker.launch().wait_until_ready()
        file = self.folder / "flags.txt"
        worker.create("flags", {"connector.class": FILE_SINK, "topics": "flags", "file": str(file),
                                "value.converter": CONVERTERS["avro"],
                                "value.converter.schema.registry.url": self.registry.url})
        self.until("both records are in the file", lambda: file.exists() and file.read_text().count("\n") == 2,
                   details=worker.log_tail)
        self.assertEqual(file.read_text(), "Struct{a=false,b=false,c=false,d=false,e=true,note=hi}\n" * 2)

    def test_the_clients_own_calls(self) -> None:
        first = self.client.register_schema("s", Schema('"int"'))
        self.assertEqual(self.client.lookup_schema("s", Schema('{"type": "int"}')).schema_id, first)
        self.assertFalse(self.client.test_compatibility("s", Schema('"string"')))
        with self.assertRaises(SchemaRegistryError) as refused:
            self.client.register_schema("s", Schema('"string"'))
        self.assertEqual(refused.exception.http_status_code, 409)
        self.client.set_compatibility("s", "NONE")
        self.assertEqual(self.client.get_compatibility("s"), "NONE")
        self.client.register_schema("s", Schema('"string"'))
        self.assertEqual((self.client.get_subjects(), self.client.get_versions("s")), (["s"], [1, 2]))
        latest = self.client.get_latest_version("s")
        self.assertEqual(
            SchemaRegistryClient({"url": self.registry.url}).get_schema_by_guid(latest.guid).schema_str, '"string"'
        )
        self.assertEqual(self.client.delete_subject("s"), [1, 2])
        self.assertEqual(
            self.registry.ask("POST", "/subjects/s/versions", {"schema": " " * 2_000_000})[1]["error_code"], 42209
        )


if __name__ == "__main__":
    unittest.main()
