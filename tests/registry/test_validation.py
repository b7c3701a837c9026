"""Topics that validate schema ids, and rules on topics, through the tool and the HTTP listener."""

import base64
import json
import struct
import unittest

from registries import LISTENER, Registry, RegistryTest
from testbed.node import Node
from testbed.ports import free_ports
from testbed.tool import run

ORDER = {"type": "record", "name": "Order", "namespace": "shop", "fields": []}
PROTOBUF = 'syntax = "proto3"; package shop; message First {} message Second { message Inner {} }'
VALIDATED = ("--config", "moldau.value.schema.validation=true")


def encoded(schema_id):
    return base64.b64encode(struct.pack(">bi", 0, schema_id)).decode()


def produce(node, topic, schema_id, *words):
    record = json.dumps({"value": {"base64": encoded(schema_id)}})
    return run("produce", topic, "--json", *words, stdin=record, bootstrap=node.bootstrap)


class Validation(RegistryTest):
    def assert_taken(self, done):
        self.assertEqual(done.code, 0, done.err)

    def assert_refused(self, done, reason):
        self.assertEqual(done.code, 1)
        self.assertIn(reason, done.err)

    def leaders_of(self, node, topic):
        described = self.tool(node, "--output", "json", "topic", "describe", topic).json[0]
        return [one["leader"] for one in described["partitions"]]

    def start_with_http(self, properties=None):
        *ports, registry_port, rest_port = free_ports(4)
        registry, rest = Registry(registry_port), Registry(rest_port)
        wanted = {LISTENER: registry.url, "moldau.rest.listener": rest.url, "moldau.cores": "2", **(properties or {})}
        node = Node("moldau", self.folder / "broker", wanted, ports)
        self.addCleanup(node.kill)
        node.start()
        self.until("the ports are open", lambda: "HTTP producers on" in node.said())
        return node, registry, rest

    def test_the_subject_follows_the_strategy(self):
        node, registry = self.start_single()
        for topic, strategy in (("a", "TopicName"), ("b", "RecordName"), ("c", "TopicRecordName")):
            self.create_topic(node, topic, *VALIDATED, "--config", f"moldau.value.subject.name.strategy={strategy}Strategy")
        self.assert_refused(produce(node, "a", 1), "schema id 1 isn't in the schema registry")
        order = registry.add("a-key", ORDER)
        for topic, subject in (("a", "a-value"), ("b", "shop.Order"), ("c", "c-shop.Order")):
            self.assert_refused(produce(node, topic, order), f"isn't registered for the subject '{subject}'")
            self.assertEqual(registry.add(subject, ORDER), order)
            self.assert_taken(produce(node, topic, order, "--compression", "zstd"))
        self.assert_refused(produce(node, "b", registry.add("b-value", "string")), "without a record name")
        for subject in ("shop.Second", "shop.Second.Inner"):
            body = {"schemaType": "PROTOBUF", "schema": f"{PROTOBUF} message Of{len(subject)} {{}}"}
            self.assert_taken(produce(node, "b", registry.ask("POST", f"/subjects/{subject}/versions", body)[1]["id"]))

    def test_a_deleted_subject_accepts_nothing(self):
        node, registry = self.start_single()
        self.create_topic(node, "t", *VALIDATED)
        order = registry.add("t-value", ORDER)
        self.assertEqual(registry.ask("DELETE", "/subjects/t-value")[0], 200)
        self.assert_refused(produce(node, "t", order), "was deleted from the subject 't-value'")

    def test_a_rule_on_validation_holds_under_each_of_its_names(self):
        node, _ = self.start_single()
        package = "io.confluent.kafka.serializers.subject"
        self.tool(node, "config", "set", "cluster", "-", "moldau.topic.rules.settings=moldau.value.schema.validation=true,"
                  f"moldau.key.schema.validation=false,moldau.value.subject.name.strategy={package}.TopicNameStrategy")
        self.create_topic(node, "t", "--config", "confluent.value.schema.validation=true")
        self.tool(node, "config", "set", "topic", "t", f"confluent.value.subject.name.strategy={package}.TopicNameStrategy")
        for verb, setting, fact in (
            ("set", "confluent.value.schema.validation=false", "confluent.value.schema.validation would be false."),
            ("delete", "confluent.value.schema.validation", "would be false, by default"),
            ("set", "redpanda.key.schema.id.validation=true", "redpanda.key.schema.id.validation would be true"),
            ("set", "confluent.value.subject.name.strategy=RecordNameStrategy", "would be RecordNameStrategy"),
        ):
            with self.subTest(setting):
                self.assert_refused(run("config", verb, "topic", "t", setting, bootstrap=node.bootstrap), fact)

    def test_the_tool_sees_no_loss_in_validation_and_a_mirror_leaves_it_behind(self):
        node, _ = self.start_single()
        self.tool(node, "produce", "t", stdin="older than the validation\n")
        changed = self.tool(node, "config", "set", "topic", "t", "confluent.value.schema.validation=true")
        with self.subTest("no warning"):
            self.assertEqual(changed.err, "")
        done = run("mirror", node.bootstrap, node.bootstrap, "-t", "t", "--prefix", "copy-", "--once")
        self.assert_taken(done)
        self.assertIn("created without confluent.value.schema.validation", done.err)
        self.assertEqual(self.tool(node, "consume", "copy-t", "-e").lines, ["older than the validation"])

    def test_a_broker_without_a_registry_port_sees_a_schema_at_once_and_never_guesses(self):
        nodes = self.nodes(properties={"moldau.schema.registry.replication.factor": "1"})
        registry = Registry(self.spare_ports[0])
        nodes[0].properties[LISTENER] = registry.url
        nodes[0].write_config()
        self.start_all(nodes)
        self.create_topic(nodes[0], "_schemas", "-r", "1", "--config", "cleanup.policy=compact")
        self.create_topic(nodes[0], "t", "-r", "1", "-p", "3", *VALIDATED)
        keeper = nodes[self.leaders_of(nodes[0], "_schemas")[0] - 1]
        validator = next(one for one in nodes[1:] if one is not keeper)
        partition = ("--partition", str(self.leaders_of(nodes[0], "t").index(validator.number)))
        for number in range(3):
            self.assert_refused(produce(validator, "t", number + 1, *partition), "isn't in the schema registry")
            self.assert_taken(produce(validator, "t", registry.add("t-value", {**ORDER, "doc": str(number)}), *partition))
        unseen = registry.add("t-value", {**ORDER, "doc": "unseen"})
        keeper.kill()
        one_try = ("--property", "retries=0", "--property", "enable.idempotence=false")
        self.assert_refused(produce(validator, "t", unseen, *partition, *one_try), "can't be validated now")
        keeper.start()
        self.assert_taken(produce(validator, "t", unseen, *partition))
        self.assertEqual(len(self.tool(validator, "consume", "t", "-e", "-f", "%o\\n").lines), 4)

    def test_an_http_batch_loses_only_its_bad_records(self):
        node, registry, rest = self.start_with_http()
        self.create_topic(node, "t", *VALIDATED)
        order = registry.add("t-value", ORDER)
        entries = [{"id": str(one), "value": {"type": "BINARY", "data": encoded(one)}} for one in (order, 99)]
        status, body = rest.ask(
            "POST",
            f"/v3/clusters/{node.cluster_id()}/topics/t/records:batch",
            {"entries": entries},
            {"Content-Type": "application/json"},
        )
        self.assertEqual((status, [one["id"] for one in body["successes"]]), (207, [str(order)]), body)
        self.assertIn("schema id 99 isn't in the schema registry", body["failures"][0]["message"])
        status, body = rest.ask("POST", "/topics/t", {"plain": 1}, {"Content-Type": "application/json"})
        self.assertEqual(status, 422, body)
        self.assertIn("has no schema id", body["message"])

    def test_rules_name_themselves_over_http_and_in_the_tool_and_spare_the_registry(self):
        node, registry, rest = self.start_with_http({"moldau.topic.rules.name.pattern": "shop-.*"})
        registry.add("t-value", ORDER)
        as_json = {"Content-Type": "application/json"}
        status, body = rest.ask("POST", "/topics/other", {}, as_json)
        self.assertEqual(status, 403, body)
        self.assertIn("moldau.topic.rules.name.pattern", body["message"])
        self.assertEqual(rest.ask("POST", "/topics/shop-orders", {}, as_json)[0], 200)
        self.assert_refused(run("topic", "create", "other", bootstrap=node.bootstrap), "name.pattern (shop-.*)")
        self.assert_refused(produce(node, "other", 1), "POLICY_VIOLATION")

        backup = self.folder / "backup"
        self.tool(node, "backup", "create", backup)
        self.tool(node, "topic", "delete", "shop-orders")
        self.tool(node, "config", "set", "cluster", "-", "moldau.topic.rules.replication.factor.min=2")
        self.assert_refused(run("restore", backup, "--topic", "shop-orders", bootstrap=node.bootstrap), "factor.min (2)")


if __name__ == "__main__":
    unittest.main()
