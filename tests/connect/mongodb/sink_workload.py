"""Records written under many settings: by MongoDB's Java sink in record.py, and by ours."""

import base64
import json
import re
from typing import Any

from rig import AS_PLAIN_JSON, AS_TEXT, SINK, Config, Rig
from source_workload import documents
from testbed.servers.mongodb import MongoDb, driver

PACKAGE = "com.mongodb.kafka.connect.sink."
UUID = "00112233-4455-6677-8899-aabbccddeeff"
Case = tuple[Config, list[tuple[Any, Any]]]


def ids(name: str) -> Config:
    return {"document.id.strategy": f"{PACKAGE}processor.id.strategy.{name}Strategy"}


def model(name: str) -> Config:
    return {"writemodel.strategy": f"{PACKAGE}writemodel.strategy.{name}Strategy"}


def chain(*names: str) -> Config:
    return {"post.processor.chain": ",".join(f"{PACKAGE}processor.{name}" for name in names)}


def handler(name: str) -> Config:
    return {"change.data.capture.handler": f"{PACKAGE}cdc.{name}Handler"}


def partial(part: str, fields: str) -> Config:
    return ids(f"Partial{part.title()}") | {f"document.id.strategy.partial.{part}.projection.type": "AllowList",
                                            f"document.id.strategy.partial.{part}.projection.list": fields}


def typed_record() -> Config:
    def logical(kind: str, name: str, **more: Any) -> Config:
        return {"type": kind, "name": f"org.apache.kafka.connect.data.{name}", "version": 1, **more}

    fields = {"_id": ({"type": "int8"}, 1), "short": ({"type": "int16"}, -2), "long": ({"type": "int64"}, 3),
              "float": ({"type": "float"}, 0.1), "bytes": ({"type": "bytes"}, "AP8="), "yes": ({"type": "boolean"}, True),
              "none": ({"type": "string", "optional": True}, None), "day": (logical("int32", "Date"), 19_000),
              "time": (logical("int32", "Time"), 1234), "at": (logical("int64", "Timestamp"), -5),
              "price": (logical("bytes", "Decimal", parameters={"scale": "2"}), "BOI="),
              "list": ({"type": "array", "items": {"type": "int32"}}, [1, 2]),
              "map": ({"type": "map", "keys": {"type": "string"}, "values": {"type": "double"}}, {"a": 1.0})}
    return {"schema": {"type": "struct", "fields": [kind | {"field": name} for name, (kind, _) in fields.items()]},
            "payload": {name: content for name, (_, content) in fields.items()}}


def extended_json() -> list[str]:
    util = driver("bson.json_util")
    modes = (util.CANONICAL_JSON_OPTIONS, util.RELAXED_JSON_OPTIONS)
    return [*(util.dumps(one | {"_id": f"{mode.json_mode} {index}"}, json_options=mode)
              for mode in modes for index, one in enumerate(documents())),
            """{_id: ObjectId('65a1b2c3d4e5f60718293a4b'), at: ISODate("2024-02-29T12:30:15.250Z"), n: NumberLong(5),
                d: NumberDecimal("1.10"), u: UUID("%s"), r: /a\\/b/i, t: Timestamp(1, 2), b: BinData(0, "AP8="),
                'it\\'s': 1, twice: 1, big: 2147483648, twice: 2, e: 1e2, nan: NaN, low: -Infinity}""" % UUID,
            """{"_id": "old", "b": {"$binary": "AP8=", "$type": "80"}, "r": {"$regex": "a", "$options": "xi"},
                "d": {"$date": 5}, "z": {"$date": "2024-02-29T12:30:15+02:00"}, "s": {"$symbol": "s"}}"""]


def event(operation: str, key: int, **more: Any) -> tuple[None, Config]:
    return None, {"operationType": operation, "documentKey": {"_id": key}, **more}


def cases() -> dict[str, Case]:
    person = {"_id": 1, "name": "Ada", "secret": None, "home": {"city": "Prague", "zip": None, "geo": {"x": 1}},
              "pets": [{"kind": "cat", "age": 3}, None], "tmp_a": 1, "tmp_b": 2}
    people = [(None, person)]
    compound = [({"tenant": "t", "id": n, "é": 0, "zone": {"y": 1, "x": 2}}, {"n": n}) for n in (1, 2)]
    flights = [({"no": no}, {"no": no, "leg": {"to": "PRG"}, "late": late}) for no, late in ((1, 0), (2, 0), (1, 5))]
    deletes = {"delete.on.null.values": "true"}
    return {
        "text": (AS_TEXT, [("no JSON", text) for text in extended_json()]),
        "bson": ({"value.converter": "org.apache.kafka.connect.converters.ByteArrayConverter"},
                 [(None, {"base64": base64.b64encode(driver("bson").encode(one)).decode()}) for one in documents()]),
        "unordered_numbers": (AS_PLAIN_JSON, [(None, '{"_id": 1, "a": 12.50, "b": 1e2, "c": 0.1, "d": 0.30000000000000004, '
                                                     '"e": 0.10000000000000001}')]),
        "typed": ({}, [(None, typed_record())]),
        "generated": (AS_TEXT | chain("KafkaMetaAdder"), [(None, {"n": 1}), (None, {"n": 1})]),
        "uuids": (AS_TEXT | ids("Uuid") | model("InsertOneDefault"), [(None, {"n": 1})]),
        "positions": (AS_TEXT | ids("KafkaMetaData") | {"document.id.strategy.overwrite.existing": "true"}, people * 2),
        "unordered_keys": (AS_PLAIN_JSON | ids("FullKey") | deletes, [*compound, (compound[0][0], None)]),
        "unordered_values": (AS_PLAIN_JSON | partial("value", "tenant,id,zone.**"), [(None, key) for key, _ in compound]),
        "in_key": (AS_TEXT | ids("ProvidedInKey") | deletes | model("UpdateOneDefault"),
                   [({"_id": 1}, {"a": 1}), ({"_id": 2}, {"a": 2}), ({"_id": 1}, {"b": 3}), ({"_id": 2}, None)]),
        "uuid_in_key": (AS_TEXT | ids("UuidProvidedInKey") | model("UpdateOneTimestamps"), [({"_id": UUID}, {"a": 1})]),
        "business": (AS_TEXT | partial("value", "no,leg.to") | model("ReplaceOneBusinessKey"), flights),
        "business_times": (AS_TEXT | partial("key", "no") | model("UpdateOneBusinessKeyTimestamp") | deletes | {
            "delete.writemodel.strategy": f"{PACKAGE}writemodel.strategy.DeleteOneTombstoneBusinessKeyStrategy"},
            [*flights, ({"no": 2}, None)]),
        "allowed": (AS_TEXT | chain("AllowListValueProjector") | {"value.projection.list": "_id,home.*,pets.age,tmp*"},
                    people),
        "blocked": (AS_TEXT | chain("BlockListValueProjector", "NullFieldValueRemover") | {
            "value.projection.list": "home.geo.x,pets.age,tmp*"}, people),
        "renamed": (AS_TEXT | chain("field.renaming.RenameByMapping") | {"field.renamer.mapping": json.dumps([
            {"oldName": "value.home", "newName": "address"}, {"oldName": "value.address.city", "newName": "town"}])},
            people),
        "routed": (AS_TEXT | {"namespace.mapper": f"{PACKAGE}namespace.mapping.FieldPathNamespaceMapper",
                              "namespace.mapper.value.collection.field": "to.name",
                              "topic.override.sink-routed.collection": "fallback"},
                   [(None, {"_id": 1, "to": {"name": "chosen"}}), (None, {"_id": 2})]),
        "series": (AS_TEXT | {"timeseries.timefield": "at", "timeseries.timefield.auto.convert": "true"},
                   [(None, {"_id": 1, "at": 1_700_000_000_000}), (None, {"_id": 2, "at": "2023-11-14T22:13:21.500Z"})]),
        "changes": (AS_TEXT | handler("mongodb.ChangeStream"), [
            *(event("insert", n, fullDocument={"_id": n, "a": 1, "b": {"c": 1}}) for n in range(4)),
            event("update", 0, updateDescription={"updatedFields": {"b.c": 2}, "removedFields": ["a"]}),
            event("update", 1, fullDocument={"_id": 1, "whole": True}), event("delete", 2),
            (None, {"operationType": "drop"})]),
        "envelopes": (AS_TEXT | handler("debezium.mongodb.ChangeStream"), [
            *(({"id": str(n)}, {"op": "c", "after": json.dumps({"_id": n, "a": {"$numberLong": "1"}})}) for n in (1, 2)),
            ({"id": "1"}, {"op": "u", "after": '{"_id": 1, "b": 2}'}), ({"id": "2"}, {"op": "d"}), ({"id": "2"}, None)]),
        "rows": (AS_TEXT | handler("debezium.rdbms.Rdbms"), [
            *(({"id": n}, {"op": "r", "after": {"id": n, "a": 1}}) for n in (1, 2)),
            ({"id": 1}, {"op": "u", "after": {"id": 1, "a": 2}}), ({"id": 2}, {"op": "d"}), ({"id": 2}, None),
            (None, {"op": "c", "after": {"a": 7}}), (None, {"op": "u", "before": {"a": 7}, "after": {"a": 8}})]),
    }


AS_IN_JAVA = dict.fromkeys(("moldau.rows", "moldau.typed.values", "moldau.apply.changes"), "false")


def stored_text(document: Config, has_any_order: bool) -> str:
    """Java writes a map's fields in the order of their hashes; only inside `_id` does that order matter."""
    util = driver("bson.json_util")
    fields = {name: "set" if name in ("_insertedTS", "_modifiedTS") else one for name, one in document.items()}
    if has_any_order:
        fields = json.loads(util.dumps(fields)) | {name: json.dumps(one, sort_keys=True)
                                                   for name, one in fields.items() if name != "_id"}
    text = util.dumps(dict(sorted(fields.items())) if has_any_order else fields, json_options=util.CANONICAL_JSON_OPTIONS)
    return re.sub(r'(?<="\$oid": ")(?!65a1b2c3)\w+|[0-9a-f-]{36}', "", text)


def run_sinks(rig: Rig, server: MongoDb) -> dict[str, list[str]]:
    """Returns the documents of each collection."""
    def encode(part: Any) -> Any:
        return part if part is None or isinstance(part, str) or "base64" in part else json.dumps(part)

    for name, (config, records) in cases().items():
        rig.produce(f"sink-{name}", [(encode(key), encode(content)) for key, content in records])
        rig.worker.create(name, {"connector.class": SINK, "connection.uri": server.uri, "database": "written",
                                 "topics": f"sink-{name}"} | AS_IN_JAVA | config)
    for name, (_, records) in cases().items():
        rig.await_commit(name, len(records))
    written = server.client.written
    return {name: [stored_text(one, "unordered" in name) for one in written[name].find()]
            for name in sorted(written.list_collection_names()) if not name.startswith(("system.", "moldau_"))}
