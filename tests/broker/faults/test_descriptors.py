"""A node names its limit of file descriptors, survives it, and can restart within it."""

import contextlib
import os
import resource
import struct
import unittest

import wire
from testbed.cases import FaultTest

LIMIT = 100


def tiny_batch(number):
    """With `segment.ms=1`, each number starts a segment."""
    return wire.batch(wire.record(b"%d" % number, key=b"%d" % number), timestamp_ms=1000 + 10 * number)


class Descriptors(FaultTest):
    def start(self, properties=None):
        self.broker = self.broker_on(self.folder, {"moldau.cores": 1, **(properties or {})})
        command = self.broker.command()
        self.broker.command = lambda: ["prlimit", f"--nofile={LIMIT}", *command]
        self.broker.start()

    def set_limit(self, limit):
        resource.prlimit(self.broker.pid, resource.RLIMIT_NOFILE, (limit, LIMIT))

    def consume(self, topic):
        return self.tool(self.broker, "consume", topic, "-o", "beginning", "-e").lines

    def test_a_roll_waits_for_a_descriptor(self):
        self.start()
        self.tool(self.broker, "topic", "create", "data", "-p", 1, "-c", "segment.ms=1")
        with wire.Client(self.broker.port) as client:
            self.assertEqual(client.produce("data", 0, tiny_batch(0)), (wire.NONE, 0))
            self.set_limit(3)
            client.send(wire.request(wire.PRODUCE, 7, wire.produce_body("data", 0, tiny_batch(1))))
            self.until("the limit is named", lambda: self.broker.check_alive() or "(ulimit -n is 3)" in self.broker.said())
            self.set_limit(LIMIT)
            self.assertEqual(struct.unpack_from(">hq", client.answer(), 18), (wire.NONE, 1))
        self.until("the end is logged", lambda: "descriptors are free again" in self.broker.said())
        self.assertEqual(self.consume("data"), ["0", "1"])
        self.assertEqual(self.broker.stop(), 0)

    def test_all_partitions_roll_at_once(self):
        partitions = LIMIT // 2
        self.start()
        self.tool(self.broker, "topic", "create", "data", "-p", partitions, "-c", "segment.ms=1")
        with wire.Client(self.broker.port) as client:
            for number in range(3):
                batch = tiny_batch(number)
                head = wire.text(None) + struct.pack(">hii", -1, 30_000, 1) + wire.text("data")
                batches = [struct.pack(">ii", partition, len(batch)) + batch for partition in range(partitions)]
                client.call(wire.PRODUCE, 7, head + struct.pack(">i", partitions) + b"".join(batches))
            for partition in range(partitions):
                self.assertEqual(client.produce("data", partition, tiny_batch(2)), (wire.NONE, 3))

    def test_a_log_with_more_segments_than_descriptors_is_recovered_and_compacted(self):
        self.start({"log.cleaner.backoff.ms": 50})
        self.tool(self.broker, "topic", "create", "data", "-p", 1, "-c", "segment.ms=1")
        with wire.Client(self.broker.port) as client:
            for number in range(LIMIT):
                self.assertEqual(client.produce("data", 0, tiny_batch(number)), (wire.NONE, number))
        self.broker.kill()
        with contextlib.suppress(FileNotFoundError):
            os.unlink(self.broker.data / "recovery-point-offset-checkpoint")
        self.broker.start()
        self.tool(self.broker, "config", "set", "topic", "data", "cleanup.policy=compact")
        self.until("the log is compacted",
                   lambda: self.broker.check_alive() or len(list(self.broker.data.glob("data-0/*.log"))) == 2)
        self.assertEqual(self.consume("data"), [str(number) for number in range(LIMIT)])

    def test_the_limit_of_a_files_size_is_named(self):
        self.start()
        self.tool(self.broker, "topic", "create", "data", "-p", 1)
        resource.prlimit(self.broker.pid, resource.RLIMIT_FSIZE, (50_000, 50_000))
        with wire.Client(self.broker.port) as client, contextlib.suppress(ConnectionError):
            client.produce("data", 0, wire.batch(wire.record(b"x" * 60_000)))
        self.assertEqual(self.broker.wait_for_exit(), 1)
        self.assertIn("ulimit -f allows 50000 bytes", self.broker.said())


if __name__ == "__main__":
    unittest.main()
