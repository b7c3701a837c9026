"""Schemas whose text is small and whose parsed form isn't, against a node's memory. MOLDAU_FAULT_SEED repeats a run."""

import base64
import http.client
import json
import unittest

from registries import LISTENER, Registry, RegistryTest
from testbed.node import Node
from testbed.ports import free_ports

MEMORY_MB_MAX = 200
PROTO = 'syntax = "proto2"; import "google/protobuf/descriptor.proto";'
OPTION = "extend google.protobuf.FileOptions { optional M m = 50000; }"
LONG = "n" * 500


def many(pattern, count, separator=""):
    return separator.join(pattern.replace("#", str(number)) for number in range(20_000, 20_000 + count))


def wide_message(name):
    return f"message {name} {{ repeated {name} a = 1; {many('optional int32 f# = #;', 9000)} }}"


def descriptor(count):
    """A FileDescriptorProto with a long package and that many messages."""
    return base64.b64encode(b"\x12\xf4\x03" + LONG.encode() + many("\x22\x08\x0a\x06M#", count).encode()).decode()


def avro_union(members, references=""):
    field = f'{{"name":"a","type":[{members}]}}{references}'
    return f'{{"type":"record","name":"R","namespace":"{LONG}","fields":[{field}]}}'


def letters(count):
    return [chr(65 + number % 26) + chr(97 + number // 26) for number in range(count)]


def avro_references(count):
    fixed = ",".join(f'{{"type":"fixed","name":"{name}","size":1}}' for name in letters(600))
    union = json.dumps(letters(600), separators=(",", ":"))
    return avro_union(fixed, many(f',{{"name":"f#","type":{union}}}', count))


# Each makes a text of up to 1 MiB from a share between 0 and 1.
SHAPES = {
    "option path": ("PROTOBUF", lambda share: f"{PROTO} message M {{ optional M a = 1; }} {OPTION} "
                                              f"option (m){'.a' * int(450_000 * share)} = {{}};"),
    "option value": ("PROTOBUF", lambda share: f"{PROTO} {wide_message('M')} {OPTION} "
                                               f"option (m) = {{ {'a{}' * int(25_000 * share)} }};"),
    "package": ("PROTOBUF", lambda share: f"package a{'.a' * int(450_000 * share)}; enum E {{ A = 0; }}"),
    "long scope": ("PROTOBUF", lambda share: f"package {LONG}; enum E {{ {many('v#=#;', int(70_000 * share))} }}"),
    "deep scope": ("PROTOBUF", lambda share: f"{'message M {' * 95} reserved 1{',1' * int(450_000 * share)}; {'}' * 95}"),
    "fields": ("PROTOBUF", lambda share: f"{PROTO} message M {{ {many('map<bool,M> f#=#;', int(35_000 * share))} }}"),
    "descriptor": ("PROTOBUF", lambda share: descriptor(int(75_000 * share))),
    "avro aliases": ("AVRO", lambda share: avro_union(
        many('{"type":"fixed","name":"F#","size":1,"aliases":["a","b","c","d"]}', int(14_000 * share), ","))),
    "avro references": ("AVRO", lambda share: avro_references(int(320 * share))),
    "avro values": ("AVRO", lambda share: f'{{"type":"int","doc":[{"[[]]," * int(200_000 * share)}1]}}'),
    "json values": ("JSON", lambda share: f'{{"allOf":[{"{}," * int(340_000 * share)}{{}}]}}'),
}
NEAR_THE_LIMIT = {"option value": 0.018, "long scope": 0.23, "fields": 0.28, "descriptor": 0.2, "avro aliases": 0.22,
                  "avro references": 0.08, "avro values": 0.66, "json values": 0.58}


class Limits(RegistryTest):
    def setUp(self):
        super().setUp()
        *ports, registry, self.rest_port = free_ports(4)
        self.registry = Registry(registry)
        properties = {LISTENER: self.registry.url, "moldau.cores": 1,
                      "moldau.rest.listener": f"http://127.0.0.1:{self.rest_port}"}
        self.broker = Node("moldau", self.folder / "broker", properties, ports)
        self.addCleanup(self.broker.kill)
        self.broker.start()
        self.until("the registry responds", lambda: self.registry.ask("GET", "/subjects")[0] == 200)

    def check_memory(self, case):
        self.broker.check_alive()
        self.assertLess(self.broker.memory_mb("VmHWM"), MEMORY_MB_MAX, case)

    def test_no_schema_takes_the_nodes_memory(self):
        for number, (name, (kind, make)) in enumerate(SHAPES.items()):
            for attempt, share in enumerate((1, NEAR_THE_LIMIT.get(name, 0.01) * self.random.uniform(0.9, 1))):
                case = f"{name} at {share}"
                status, body = self.registry.ask("POST", f"/subjects/s{number}.{attempt}/versions",
                                                 {"schemaType": kind, "schema": make(share)})
                self.assertIn(status, (200, 422), (case, body))
                self.check_memory(case)

    def test_references_share_the_limits_of_their_user(self):
        references = []
        for name in ("A", "B", "C"):
            body = {"schemaType": "PROTOBUF", "schema": f"{PROTO} {wide_message(name)}"}
            self.assertEqual(self.registry.ask("POST", f"/subjects/{name}/versions", body)[0], 200)
            references.append({"name": f"{name}.proto", "subject": name, "version": 1})
        status, body = self.registry.ask("POST", "/subjects/all/versions",
                                         {"schemaType": "PROTOBUF", "schema": "message M {}", "references": references})
        self.assertEqual(status, 422)
        self.assertIn("tokens", body["message"])

    def test_no_record_takes_the_nodes_memory(self):
        def patterns(classes):
            unused_letters = "(?:" + r"\pL" * classes + "){0}|"
            return json.dumps({"allOf": [{"pattern": f"{unused_letters}{number}"} for number in range(50)]})

        filled = {"type": "record", "name": "R", "fields": [{"name": "s", "type": "string", "default": "x" * 100_000}]}
        padded = {"type": "fixed", "name": "F", "size": 1024, "logicalType": "decimal", "precision": 9, "scale": 0}
        for number, (kind, schema, values, expected) in enumerate((
                ("avro", json.dumps({"type": "array", "items": filled}), [[{}] * 3000], 422),
                ("avro", json.dumps({"type": "array", "items": padded}), [[1] * 300_000], 422),
                ("avro", json.dumps(filled), [{}] * 3000, 413),
                ("avro", json.dumps(filled), [{}] * 30, 200),
                ("protobuf", f"{PROTO} {wide_message('M')}", [{"a": [{}] * 20_000}], 422),
                ("jsonschema", json.dumps({"pattern": r"\pL" * 200_000}), ["text"], 422),
                ("jsonschema", patterns(5000), ["text"], 422),
                ("jsonschema", patterns(200), ["text"], 200))):
            connection = http.client.HTTPConnection("127.0.0.1", self.rest_port, timeout=120)
            self.addCleanup(connection.close)
            body = json.dumps({"value_schema": schema, "records": [{"value": value} for value in values]})
            connection.request("POST", f"/topics/t{number}", body,
                               {"Content-Type": f"application/vnd.kafka.{kind}.v2+json"})
            response = connection.getresponse()
            self.assertEqual(response.status, expected, response.read()[:300])
            self.check_memory(number)


if __name__ == "__main__":
    unittest.main()
