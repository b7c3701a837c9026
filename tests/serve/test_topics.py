"""Compacted topics with untidy records, and what changes under their copies."""

import json
import struct
import time

from serve_cases import ServeTest
from testbed.raw_client import RawClient, crc32c
from testbed.serving import Subscriber
from testbed.waiting import wait_until


def change(**row):
    return {"op": "u", "before": None, "after": row, "source": {"connector": "postgresql"}}


def typed_change(**row):
    """With a schema, in which the column `tier` has a default."""
    fields = [{"field": name, "type": "string", "optional": True} for name in row]
    for field in fields:
        field.update({"default": "free"} if field["field"] == "tier" else {})
    members = [
        *({"field": name, "type": "struct", "optional": True, "fields": fields} for name in ("before", "after")),
        {"field": "source", "type": "struct", "fields": [{"field": "connector", "type": "string"}]},
        {"field": "op", "type": "string"},
    ]
    return {"schema": {"type": "struct", "name": "shop.Envelope", "fields": members}, "payload": change(**row)}


class TopicTest(ServeTest):
    def create(self, name):
        self.ok("topic", "create", name, "-p", 1, "-c", "cleanup.policy=compact")

    def subscribe(self, path):
        subscriber = Subscriber(self.service, path)
        self.addCleanup(subscriber.close)
        self.assertEqual(subscriber.next().name, "snapshot")
        return subscriber

    def open_transaction(self, name):
        """The transactional id and the topic are `name`."""

        def call(request, version, values, *path):
            def succeeds():
                with RawClient(self.broker.port) as client:
                    part = client.call(request, version, values)
                for member in path:
                    part = part[member][0]
                return part.get("error_code", part.get("partition_error_code")) == 0 and part

            return wait_until(f"{request} succeeds", succeeds)

        call("FindCoordinator", 3, {"key": name, "key_type": 1})
        got = call("InitProducerId", 4, {"transactional_id": name, "transaction_timeout_ms": 600_000})
        producer = got["producer_id"], got["producer_epoch"]
        added = {"transactional_id": name, "producer_id": producer[0], "producer_epoch": producer[1]}
        added["topics"] = [{"name": name, "partitions": [0]}]
        added = {f"v3_and_below_{member}": value for member, value in added.items()}
        call("AddPartitionsToTxn", 3, added, "results_by_topic_v3_and_below", "results_by_partition")
        now_ms = int(time.time() * 1000)
        rest = struct.pack(">hiqqqhii", 0x10, 0, now_ms, now_ms, *producer, 0, 1) + bytes([14, 0, 0, 0, 2, 120, 1, 0])
        batch = struct.pack(">qiibI", 0, len(rest) + 9, -1, 2, crc32c(rest)) + rest
        topics = [{"name": name, "partition_data": [{"records": batch}]}]
        request = {"transactional_id": name, "acks": -1, "timeout_ms": 30_000, "topic_data": topics}
        call("Produce", 9, request, "responses", "partition_responses")

    def test_a_wait_covers_a_write_behind_an_open_transaction_and_a_new_topic(self):
        self.create("stock")
        self.put("stock", {"a": {"n": 1}, "b": {"n": 1}})
        self.assertEqual(self.service.ask("/views/stock/rows/a").json["n"], 1)
        self.open_transaction("stock")
        self.put("stock", {"a": {"n": 2}})
        connection = self.service.connect()
        self.addCleanup(connection.close)
        connection.request("GET", "/views/stock/rows/a?wait")
        self.ok("transaction", "abort", "stock")
        self.assertEqual(json.load(connection.getresponse())["n"], 2)

        self.ok("topic", "delete", "stock")
        self.create("stock")
        self.put("stock", {"a": {"n": 3}})
        self.assertEqual(self.service.rows("FROM stock", wait=True), [("a", 3)])

    def test_of_a_key_in_two_partitions_the_later_timestamp_wins(self):
        self.ok("topic", "create", "moved", "-p", 2, "-c", "cleanup.policy=compact")
        now_ms = int(time.time() * 1000)
        for partition, age_ms, wanted in ((1, 2000, 2000), (0, 3000, 2000), (0, 1000, 1000)):
            record = {
                "key": "a",
                "value": json.dumps({"age": age_ms}),
                "partition": partition,
                "timestamp": now_ms - age_ms,
            }
            self.ok("produce", "moved", "--json", stdin=json.dumps(record))
            self.assertEqual(self.service.ask("/views/moved/rows/a?wait").json["age"], wanted)

    def test_a_key_of_bytes_is_found_as_it_is_shown(self):
        self.create("counts")
        self.ok("produce", "counts", "-K", "\t", stdin='\0\0\0A\t{"n": 1}\n')
        ((key, _),) = self.service.rows("FROM counts")
        self.assertEqual(key, "AAAAQQ==")
        for text in (key, "%00%00%00A"):
            self.assertEqual(self.service.ask(f"/views/counts/rows/{text}").json["n"], 1)
            self.assertEqual(len(self.subscribe(f"/views/counts/events?key={text}").rows), 1)
        self.assertIn("bytes in base64", self.service.ask("/views/counts/rows/6").text)

    def test_an_unreadable_record_fails_only_the_requests_for_its_key(self):
        service = self.service
        self.create("prices")
        self.put("prices", {key: {"n": 1} for key in "abcdefghij"})
        others, everything = self.subscribe("/views/prices/events?key=a"), self.subscribe("/views/prices/events")
        for value in ("", "null", "cheap"):
            self.ok("produce", "prices", "-K", "\t", stdin=f"c\t{value}\n")
            for reply in (service.ask("/views/prices/rows/c?wait"), service.ask("/query", "FROM prices")):
                self.assertEqual(reply.status, 502, value)
                self.assertRegex(reply.json["error"]["message"], r'(?s)\{"_key":"c"\}.*partition 0; write the row again')
            self.assertEqual(service.ask("/views/prices/rows/a").json["n"], 1)
        self.assertEqual(everything.next().data["error"]["code"], "bad_record")
        self.put("prices", {"c": {"n": 2}, "a": {"n": 2}})
        self.assertEqual(others.next().data["changes"][0]["value"]["n"], 2)
        self.assertEqual(service.rows("SELECT sum(n) FROM prices", wait=True), [(12,)])
        everything.connect(service)
        self.assertEqual((everything.next().name, len(everything.rows)), ("snapshot", 10))

    def test_a_captured_row_keeps_the_large_value_that_an_update_leaves_out(self):
        self.create("customers")
        left_out = "__debezium_unavailable_value"
        self.put("customers", {1: change(notes="long", n=1), 2: change(notes=left_out, n=1)})
        for number in (2, 3):
            self.put("customers", {1: change(notes=left_out, n=number)})
            row = self.service.ask("/views/customers/rows/1?wait").json
            self.assertEqual((row["notes"], row["n"]), ("long", number))
        self.assertIn("REPLICA IDENTITY FULL", self.service.ask("/views/customers/rows/2").text)

    def test_the_warning_of_a_migration_ends_with_the_last_older_row(self):
        self.create("members")
        self.put("members", {1: typed_change(name="a"), 2: typed_change(name="b", tier="free")})
        self.assertIn("migrated", self.service.ask("/views/members/rows/2").headers["Moldau-Warning"])
        self.put("members", {1: typed_change(name="a", tier="free")})
        wait_until("it has ended", lambda: "Moldau-Warning" not in self.service.ask("/views/members/rows/2").headers)

    def test_a_subscriber_gets_a_snapshot_when_records_are_deleted(self):
        self.create("rooms")
        self.put("rooms", {"a": {"n": 1}, "b": {"n": 1}})
        subscriber = self.subscribe("/views/rooms/events")
        self.ok("topic", "alter", "rooms", "-c", "cleanup.policy=compact,delete")
        self.ok("topic", "delete-records", "rooms", "0:1")
        self.ok("topic", "alter", "rooms", "-c", "cleanup.policy=compact")
        if subscriber.next().name == "failure":
            # The service has seen the other policy.
            wait_until("it is served", lambda: self.service.ask("/views/rooms/rows/b").status == 200)
            subscriber.connect(self.service)
            subscriber.next()
        self.assertEqual(list(subscriber.rows), ['{"_key": "b"}'])
