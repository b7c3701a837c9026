"""moldau transaction, on transactions that raw requests have left open."""

import struct
import time
import unittest
from typing import Any

from testbed.cases import WithBroker
from testbed.raw_client import RawClient, crc32c
from testbed.tool import SECONDS
from testbed.waiting import poll

# Of a topic or a coordinator that isn't ready yet.
RETRIABLE = {3, 6, 14, 15, 16, 51}


class Transactions(WithBroker):
    # Lets a write open a transaction that no coordinator knows.
    properties = {"transaction.partition.verification.enable": "false"}

    def call(self, name: str, version: int, request: dict[str, Any], *path: str) -> dict[str, Any]:
        """The part of the response that the lists named in `path` lead to."""
        def ask() -> tuple[int, dict[str, Any]]:
            part = raw.call(name, version, request)
            for field in path:
                part = part[field][0]
            return part.get("error_code", part.get("partition_error_code")), part

        with RawClient(self.broker.port) as raw:
            code, part = poll(ask, lambda response: response[0] not in RETRIABLE, SECONDS)
        self.assertEqual(code, 0, name)
        return part

    def open_transaction(self, name: str, is_added: bool) -> int:
        """Writes a record in a transaction, then a plain one. Id and topic are `name`. Returns the producer id."""
        self.ok("topic", "create", name, "-p", 1)
        self.call("FindCoordinator", 3, {"key": name, "key_type": 1})
        got = self.call("InitProducerId", 4, {"transactional_id": name, "transaction_timeout_ms": 600_000})
        producer = got["producer_id"], got["producer_epoch"]
        if is_added:
            self.call("AddPartitionsToTxn", 3, {
                "v3_and_below_transactional_id": name, "v3_and_below_producer_id": producer[0],
                "v3_and_below_producer_epoch": producer[1], "v3_and_below_topics": [{"name": name, "partitions": [0]}],
            }, "results_by_topic_v3_and_below", "results_by_partition")
        written_ms = int(time.time() * 1000) - 10_000
        rest = struct.pack(">hiqqqhii", 0x10, 0, written_ms, written_ms, *producer, 0, 1) + bytes([12, 0, 0, 0, 1, 1, 0])
        records = struct.pack(">qiibI", 0, len(rest) + 9, -1, 2, crc32c(rest)) + rest
        self.call("Produce", 9, {"transactional_id": name, "acks": -1, "timeout_ms": 30_000,
                                 "topic_data": [{"name": name, "partition_data": [{"records": records}]}]},
                  "responses", "partition_responses")
        self.ok("produce", name, stdin="plain\n")
        return producer[0]

    def first_committed(self, topic: str) -> list[str]:
        return self.ok("consume", topic, "-o", "beginning", "--count", 1).lines

    def test_a_live_transaction_is_listed_described_and_aborted_by_its_id(self) -> None:
        producer = self.open_transaction("live", is_added=True)
        self.assertEqual(self.ok("transaction", "list", "--state", "Ongoing").rows,
                         [["live", "Ongoing", str(producer), "1"]])
        self.assertEqual(self.ok("transaction", "list", "--longer-than-ms", 600_000, "--state", "Ongoing").rows, [])
        self.assertEqual([row[0] for row in self.ok("transaction", "list", "--pattern", "li.*").rows], ["live"])
        described = self.ok("transaction", "describe", "live", "--output", "json").json[0]
        self.assertEqual(described["partitions"], [{"topic": "live", "partition": 0}])
        self.assertEqual(described["timeout_ms"], 600_000)
        self.assertEqual(self.ok("transaction", "find-hanging", "-t", "live", "--idle-ms", 0).rows, [])
        self.assertIn("isn't hanging",
                      self.fails(1, "transaction", "abort", "-t", "live", "-p", 0, "--start-offset", 0).err)

        self.assertEqual(self.ok("transaction", "abort", "live").rows[0][0], "live")
        self.assertEqual(self.first_committed("live"), ["plain"])
        self.assertIn("no transaction to abort", self.fails(1, "transaction", "abort", "live").err)
        fenced = self.ok("transaction", "fence", "live", "--output", "json").json[0]
        self.assertGreater(fenced["epoch"], described["epoch"])

    def test_consume_fails_until_it_has_the_records_behind_an_open_transaction(self) -> None:
        for name, is_added in (("hides", True), ("orphan", False)):
            self.open_transaction(name, is_added)
            said = self.fails(1, "--timeout", 3000, "consume", name, "-e").err
            self.assertIn(f"hides committed records in partition 0 of '{name}', from offset 0 on", said)
            self.ok(*said.split("run 'moldau ")[1].split("'")[0].split())
            self.assertEqual(self.ok("consume", name, "-e").lines, ["plain"])

    def test_a_single_mirror_run_fails_until_it_has_the_records_behind_an_open_transaction(self) -> None:
        self.open_transaction("held", is_added=True)
        mirror = ("mirror", self.broker.bootstrap, self.broker.bootstrap, "-t", "held", "--prefix", "copy.", "--once")
        self.assertIn("holds back the last records of held-0", self.fails(1, "--timeout", 3000, *mirror).err)
        self.ok("transaction", "abort", "held")
        self.ok(*mirror)
        self.assertEqual(self.ok("consume", "copy.held", "-e").lines, ["plain"])

    def test_a_hanging_transaction_is_found_and_aborted(self) -> None:
        producer = self.open_transaction("hangs", is_added=False)
        self.assertEqual(self.ok("transaction", "find-hanging").rows, [])
        found = self.ok("transaction", "find-hanging", "--idle-ms", 1000).rows
        self.assertEqual([row[:4] for row in found], [["hangs", "0", "0", str(producer)]])
        abort = ("transaction", "abort", "-t", "hangs", "-p", 0, "--start-offset")
        self.assertIn("no open transaction begins at offset 1", self.fails(1, *abort, 1).err)
        self.ok(*abort, 0)
        self.assertEqual(self.first_committed("hangs"), ["plain"])
        self.assertEqual(self.ok("transaction", "find-hanging", "--idle-ms", 0).rows, [])

    def test_mistakes_are_refused(self) -> None:
        for command in ("describe", "fence", "abort"):
            self.assertIn("no such transactional.id", self.fails(1, "transaction", command, "mistyped").err)
        self.assertNotIn("mistyped", self.ok("transaction", "list").out)
        self.assertIn("no transaction state 'Open'", self.tool("transaction", "list", "--state", "Open").err)
        self.assertIn("--start-offset", self.fails(2, "transaction", "abort", "-t", "live").err)


if __name__ == "__main__":
    unittest.main()
