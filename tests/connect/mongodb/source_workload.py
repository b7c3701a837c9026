"""Changes of every type of value, captured under many settings: by the Java connectors in record.py, and by ours."""

import base64
import datetime
import json
import re
from typing import Any

from rig import DEBEZIUM, SOURCE, Config, Rig
from testbed.servers.mongodb import MongoDb, driver

FORMATTER = "com.mongodb.kafka.connect.source.json.formatter."
DOCUMENTS = {"publish.full.document.only": "true"}
OWN_SCHEMA = json.dumps({"type": "record", "name": "Item", "namespace": "shop", "fields": [
    {"name": "operationType", "type": "string"}, {"name": "fullDocument.name", "type": ["null", "string"]},
    {"name": "fullDocument.stock", "type": ["long", "null"]}, {"name": "absent", "type": "int", "default": 7},
    {"name": "ns", "type": {"type": "map", "values": "string"}}]})
MONGODB_VARIANTS: dict[str, Config] = {
    "events": {},
    "canonical": {"output.json.formatter": FORMATTER + "ExtendedJson", "change.stream.full.document": "updateLookup",
                  "change.stream.full.document.before.change": "whenAvailable",
                  "change.stream.document.key.as.key": "false"},
    "simple": DOCUMENTS | {"output.json.formatter": FORMATTER + "SimplifiedJson", "collection": "items",
                           "publish.full.document.only.tombstone.on.delete": "true"},
    "bson": DOCUMENTS | {"output.format.key": "bson", "output.format.value": "bson", "topic.separator": "_",
                         "topic.suffix": "raw"},
    "schema": {"output.format.key": "schema", "output.format.value": "schema"},
    "inferred": DOCUMENTS | {"output.format.value": "schema", "output.schema.infer.value": "true",
                             "output.json.formatter": FORMATTER + "SimplifiedJson"},
    "own": {"output.format.value": "schema", "output.schema.value": OWN_SCHEMA, "database": "",
            "startup.mode.copy.existing.namespace.regex": "op\\.i",
            "startup.mode.copy.existing.pipeline": "[{$match: {name: {$ne: 'plain'}}}]",
            "pipeline": "[{$match: {'ns.coll': /^IT/i, operationType: {$in: ['insert', \"delete\"]}}}]",
            "topic.namespace.map": '{"/sh.p\\\\..*": "{coll}{sep}of-{db}"}'},
}
UNWRAP = {"transforms": "u", "transforms.u.type": "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
          "cursor.pipeline": '[{"$match": {"documentKey._id": {"$ne": 2}}}]',
          "snapshot.collection.filter.overrides": "shop.items",
          "snapshot.collection.filter.overrides.shop.items": '{"_id": {"$ne": 2}}'}
DEBEZIUM_VARIANTS: dict[str, Config] = {
    "envelope": {},
    "images": {"capture.mode": "change_streams_update_full_with_pre_image", "tombstones.on.delete": "false",
               "capture.mode.full.update.type": "post_image", "capture.scope": "database", "capture.target": "shop",
               "field.exclude.list": "shop.*.size.depth,*.items.parts.secret", "field.renames": "shop.items.stock:count",
               "schema.name.adjustment.mode": "avro", "extended.headers.enabled": "false"},
    "deltas": {"capture.mode": "change_streams", "skipped.operations": "d", "collection.include.list": "shop.it.*"},
    "unwrapped": UNWRAP | {"transforms.u.add.headers": "op,collection"},
    "flat": UNWRAP | {"transforms.u.flatten.struct": "true", "transforms.u.add.fields": "op,source.db",
                      "transforms.u.delete.tombstone.handling.mode": "rewrite-with-tombstone",
                      "transforms.u.delete.tombstone.handling.mode.rewrite-with-id": "true"},
}
VARYING = {"clusterTime", "wallTime", "lsid", "txnNumber", "ts_ms", "ts_us", "ts_ns", "ord"}


def documents() -> list[Config]:
    """In the order of their ids. The second has the types that Debezium's transform can't convert."""
    bson = driver("bson")
    return [
        {"_id": 1, "name": "plain", "stock": 3, "tags": ["a", "b", "c"], "size": {"width": 1.5, "depth": 2}},
        {"_id": 2, "mixed": [1, "a", None, [2], {"b": 1}], "min": bson.MinKey(), "max": bson.MaxKey(),
         "code": bson.Code("f()"), "scoped": bson.Code("g(x)", {"x": 1}), "old": bson.Binary(b"ab", 2),
         "floats": [float("nan"), float("inf"), -0.0, 1e7, 1e-4, 1.7976931348623157e308], "a.b": 1,
         "dates": [bson.DatetimeMS(-1), bson.DatetimeMS(253402300800000), bson.DatetimeMS(-62198755200000)],
         "decimals": [bson.Decimal128("1.0"), bson.Decimal128("1E+3")], "lists": [[1], [], [None, 2]],
         "rows": [{"b": 1, "_id": 5}, {"a": None}, {"a": 2.5, "b": "x"}]},
        {"_id": bson.Int64(3), "name": 'ä€😀 "\\/\b\f\n\r\t\0\x7f\xa0\xade\u0301ー\u2028', "none": None, "yes": True,
         "stock": bson.Int64(2 ** 53 + 1), "price": bson.Decimal128("-12.50"), "bytes": b"\0\xff",
         "made": datetime.datetime(2024, 2, 29, 12, 30, 15, 250000), "epoch": datetime.datetime(1970, 1, 1),
         "uuid": bson.Binary(bytes(range(16)), 4), "stamp": bson.Timestamp(1_700_000_000, 7), "list": [],
         "pattern": bson.Regex("^a/.*", "im"), "parts": [{"n": 1, "secret": "s"}, {"n": 2, "secret": "t"}]},
        {"_id": "ké😀", "name": "long", "tags": [f"tag number {n}" for n in range(12)], "size": {"depth": 1}},
        {"_id": {"b": 1, "a": "x"}, "name": "compound"},
        {"_id": bson.ObjectId("65a1b2c3d4e5f60718293a4b"), "name": "object id"},
    ]


def mask(found: Any) -> Any:
    """Keeps the form of a value that differs between runs."""
    if isinstance(found, dict):
        return {name: mask(one) for name, one in found.items()}
    if isinstance(found, str) and found.startswith("{"):
        return re.sub(r'(?<=: )(\d+|"[^"]*")', "0", found)
    return type(found).__name__


def comparable(found: Any) -> Any:
    if isinstance(found, dict):
        return {name: comparable(one) if name not in VARYING else mask(one) for name, one in found.items()}
    if isinstance(found, list):
        return [comparable(one) for one in found]
    if not isinstance(found, str):
        return found
    text = re.sub(r'(?<="_data": ")[0-9A-F]+', "", found)
    for name in VARYING:
        if (start := text.find(f'"{name}": ')) >= 0:
            start += len(name) + 4
            content, end = json.JSONDecoder().raw_decode(text, start)
            text = text[:start] + json.dumps(mask(content)) + text[end:]
    return text


class SourceWorkload:
    def __init__(self, rig: Rig, server: MongoDb, connector: str) -> None:
        self.rig, self.server, self.shop = rig, server, server.client.shop
        # Two hosts out of order, because the name of the stored offset has them sorted.
        uri = server.uri.replace("//", f"//localhost:{server.port},")
        if connector == "mongodb":
            common = {"connector.class": SOURCE, "connection.uri": uri, "database": "shop", "copy.existing": "true",
                      "poll.await.time.ms": 200, "change.stream.full.document": "default"}
        else:
            common = {"connector.class": DEBEZIUM, "mongodb.connection.string": uri, "database.include.list": "shop"}
        # The Java connectors' types.
        common["moldau.typed.values"] = "false"
        variants = MONGODB_VARIANTS if connector == "mongodb" else DEBEZIUM_VARIANTS
        self.configs = {name: common | more | {"topic.prefix": name} for name, more in variants.items()}

    def records(self) -> dict[str, list[Config]]:
        out: dict[str, list[Config]] = {}
        topics = [topic for topic in self.rig.topics() if topic.startswith(tuple(self.configs))]
        for one in self.rig.records(*topics) if topics else []:
            out.setdefault(one["topic"], []).append(one)
        return out

    def await_document(self, name: str, *but: str) -> None:
        """Until each connector, `but` some, has sent the document of this name."""
        def have_all() -> bool:
            texts = {topic: json.dumps(all_) for topic, all_ in self.records().items()}
            return all(any(topic.startswith(one) and (name in text or one == "bson" and self.has_bson(topic, name))
                           for topic, text in texts.items()) for one in self.configs if one not in but)

        self.rig.until(f"all have sent '{name}'", have_all, *self.configs)

    def has_bson(self, topic: str, name: str) -> bool:
        payloads = (json.loads(one["value"])["payload"] for one in self.rig.records(topic))
        return any(name.encode() in base64.b64decode(one) for one in payloads)

    def start_connectors(self) -> None:
        for name, config in self.configs.items():
            self.rig.worker.create(name, config)

    def mark(self, name: str) -> None:
        self.shop.items.insert_one({"_id": name, "name": name})
        self.await_document(name)

    def change(self) -> None:
        items, first = self.shop.items, documents()
        # Each document changes once, so that a lookup's result doesn't depend on its time.
        items.update_one({"_id": 1}, {"$set": {"stock": 4, "size.depth": 3, "size.width": 2.0}, "$unset": {"name": 1}})
        items.update_one({"_id": first[3]["_id"]}, [{"$set": {"tags": {"$slice": ["$tags", 11]}}}])
        items.update_one({"_id": 3}, {"$set": {"parts.1.secret": "u", "parts.0.n": driver("bson").Int64(5),
                                               "parts.1.n": driver("bson").Int64(6)}})
        items.replace_one({"_id": first[4]["_id"]}, {"name": "replaced"})
        items.delete_one({"_id": first[5]["_id"]})
        with self.server.client.start_session() as session, session.start_transaction():
            items.insert_many([first[2] | {"_id": 10}, {"_id": 11.5}], session=session)
        self.shop.other.insert_one({"_id": datetime.datetime(2024, 1, 1), "name": "elsewhere"})

    def run(self) -> Config:
        """Returns the records by topic, and the schemas that they refer to by number."""
        self.server.client.drop_database("shop")
        self.shop.create_collection("items", changeStreamPreAndPostImages={"enabled": True}).insert_many(documents())
        self.start_connectors()
        self.await_document("object id")
        self.change()
        self.await_document("elsewhere", "simple", "own", "deltas")
        self.mark("the end")
        schemas: list[Any] = []

        def part(text: str | None) -> Any:
            if text is None:
                return None
            parsed = json.loads(text)
            if parsed["schema"] not in schemas:
                schemas.append(parsed["schema"])
            return [schemas.index(parsed["schema"]), comparable(parsed["payload"])]

        def headers(one: Config) -> Any:
            return re.sub(r"[0-9a-f-]{36}", "", json.dumps(one.get("headers")))

        topics = {topic: [{"key": part(one["key"]), "value": part(one["value"]), "headers": headers(one)} for one in all_]
                  for topic, all_ in sorted(self.records().items())}
        return {"schemas": schemas} | topics
