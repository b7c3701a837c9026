"""One kind of row in each format, encoded and decoded without moldau's code. Old rows lack the field `region`."""

import base64
import json
import re
from datetime import date, timedelta
from decimal import Decimal

from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory

EPOCH = date(1970, 1, 1)
COLUMNS = {
    "id": "BIGINT",
    "name": "VARCHAR",
    "price": "DECIMAL(22,2)",
    "weight": "DOUBLE",
    "paid": "BOOLEAN",
    "day": "DATE",
    "tags": "VARCHAR[]",
    "place": "STRUCT(city VARCHAR, zip BIGINT)",
    "region": "VARCHAR",
}


def random_row(random, is_old):
    words = ["", "a", "Grüße ✓", 'a "quoted", longer\nname\\', "twelve bytes", "thirteen byte"]
    row = {
        "id": random.choice([0, -(2**63), 2**53, 2**63 - 100]) + random.randrange(50),
        "name": random.choice([None, *words]),
        "price": Decimal(random.randrange(-500, 10 ** random.choice([3, 19]))).scaleb(-2),
        "weight": random.random(),
        "paid": random.random() < 0.5,
        "day": EPOCH + timedelta(random.randrange(-9000, 30000)),
        "tags": random.sample(words, random.randrange(4)),
        "place": random.choice([None, {"city": random.choice(words), "zip": random.randrange(9)}]),
    }
    return row if is_old else {**row, "region": random.choice(["north", "south"])}


def with_text(row):
    return {**row, "price": str(row["price"]), "day": str(row["day"])}


class PlainJson:
    columns = {**COLUMNS, "day": "VARCHAR"}

    def encode(self, row, context):
        return re.sub(r'"price": "(.*?)"', r'"price": \1', json.dumps(with_text(row), ensure_ascii=row["paid"]))

    def decode(self, data, context):
        return json.loads(data, parse_float=Decimal)


class Envelope:
    columns = COLUMNS
    types = {
        "id": {"type": "int64"},
        "weight": {"type": "double"},
        "paid": {"type": "boolean"},
        "price": {"type": "bytes", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
        "day": {"type": "int32", "name": "io.debezium.time.Date"},
        "tags": {"type": "array", "items": {"type": "string"}},
        "place": {"type": "struct", "fields": [{"field": "city", "type": "string"}, {"field": "zip", "type": "int32"}]},
    }

    def wrap(self, schema, payload):
        return schema, payload

    def unwrap(self, payload):
        return payload

    def encode(self, row, context):
        fields = [{"field": name, "optional": True, **self.types.get(name, {"type": "string"})} for name in row]
        price = base64.b64encode(int(row["price"] * 100).to_bytes(9, signed=True)).decode()
        schema, payload = self.wrap(
            {"type": "struct", "fields": fields}, {**row, "price": price, "day": (row["day"] - EPOCH).days}
        )
        return json.dumps({"schema": schema, "payload": payload})

    def decode(self, data, context):
        row = self.unwrap(json.loads(data)["payload"])
        return {
            **row,
            "price": Decimal(int.from_bytes(base64.b64decode(row["price"]), signed=True)).scaleb(-2),
            "day": EPOCH + timedelta(row["day"]),
        }


class ChangeEvents(Envelope):
    def wrap(self, schema, payload):
        fields = [
            *({**schema, "field": name, "optional": True} for name in ("before", "after")),
            {"field": "source", "type": "struct", "fields": [{"field": "connector", "type": "string"}]},
            {"field": "op", "type": "string"},
        ]
        change = {"op": "u", "after": payload} if payload["id"] % 4 else {"op": "d", "before": payload}
        return {"type": "struct", "fields": fields}, {
            "before": None,
            "after": None,
            "source": {"connector": "mysql"},
            **change,
        }

    def unwrap(self, payload):
        return {**(payload["after"] or payload["before"]), "is_removed": payload["op"] == "d"}


class Avro:
    columns = COLUMNS

    def __init__(self, url, has_id_header=False):
        place = {
            "type": "record",
            "name": "Place",
            "fields": [{"name": "city", "type": "string"}, {"name": "zip", "type": "int"}],
        }
        fields = [
            {"name": name, "type": kind}
            for name, kind in {
                "id": "long",
                "name": ["null", "string"],
                "weight": "double",
                "paid": "boolean",
                "place": ["null", place],
                "price": {"type": "bytes", "logicalType": "decimal", "precision": 22, "scale": 2},
                "day": {"type": "int", "logicalType": "date"},
                "tags": {"type": "array", "items": "string"},
            }.items()
        ]
        schemas = [
            json.dumps({"type": "record", "name": "Row", "fields": more + fields})
            for more in ([], [{"name": "region", "type": "string", "default": "west"}])
        ]
        client = SchemaRegistryClient({"url": url})
        options = {"schema.id.serializer": header_schema_id_serializer} if has_id_header else {}
        self.versions = [AvroSerializer(client, schema, conf=options) for schema in schemas]
        self.decode = AvroDeserializer(client, schemas[-1])

    def encode(self, row, context):
        return self.versions["region" in row](row, context)


class JsonSchema:
    columns = {**COLUMNS, "day": "VARCHAR", "price": "VARCHAR"}

    def __init__(self, url):
        text = {"type": "string"}
        place = {"type": ["null", "object"], "properties": {"city": text, "zip": {"type": "integer"}}}
        self.serializer = JSONSerializer(
            json.dumps(
                {
                    "title": "Row",
                    "type": "object",
                    "properties": {
                        "id": {"type": "integer"},
                        "name": {"type": ["null", "string"]},
                        "price": text,
                        "weight": {"type": "number"},
                        "paid": {"type": "boolean"},
                        "day": text,
                        "tags": {"type": "array", "items": text},
                        "place": place,
                        "region": text,
                    },
                }
            ),
            SchemaRegistryClient({"url": url}),
        )

    def encode(self, row, context):
        return self.serializer(with_text(row), context)

    def decode(self, data, context):
        return json.loads(data[5:])


class Protobuf:
    columns = JsonSchema.columns

    def __init__(self, url):
        field = descriptor_pb2.FieldDescriptorProto
        file = descriptor_pb2.FileDescriptorProto(name="row.proto")
        kinds = {
            "id": {"type": field.TYPE_INT64},
            "zip": {"type": field.TYPE_INT32},
            "weight": {"type": field.TYPE_DOUBLE},
            "paid": {"type": field.TYPE_BOOL},
            "tags": {"label": field.LABEL_REPEATED},
            "place": {"type": field.TYPE_MESSAGE, "type_name": ".Place"},
        }
        for message_name, names in (("Place", ["city", "zip"]), ("Row", COLUMNS)):
            message = file.message_type.add(name=message_name)
            for number, name in enumerate(names, 1):
                message.field.add(
                    name=name,
                    number=number,
                    **{"type": field.TYPE_STRING, "label": field.LABEL_OPTIONAL, **kinds.get(name, {})},
                )
        added = descriptor_pool.DescriptorPool().AddSerializedFile(file.SerializeToString())
        self.message = message_factory.GetMessageClass(added.message_types_by_name["Row"])
        self.serializer = ProtobufSerializer(self.message, SchemaRegistryClient({"url": url}))
        self.deserializer = ProtobufDeserializer(self.message)

    def encode(self, row, context):
        return self.serializer(self.message(**with_text(row)), context)

    def decode(self, data, context):
        row = self.deserializer(data, context)
        return {
            **{field.name: value for field, value in row.ListFields()},
            "tags": list(row.tags),
            "place": {"city": row.place.city, "zip": row.place.zip} if row.HasField("place") else None,
        }
