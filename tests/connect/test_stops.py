"""A worker stops in time although all brokers are gone, and loses no record."""

import json
import unittest

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.worker import FILE_SOURCE, Worker


class Stops(FaultTest):
    def test_a_worker_with_unstored_offsets_stops_without_brokers(self):
        broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": 1, "num.partitions": 1})
        broker.start()
        worker = Worker("moldau", self.folder, broker.bootstrap, free_port(), "stops",
                        {"offset.flush.interval.ms": 600_000, "task.shutdown.graceful.timeout.ms": 1000})
        self.addCleanup(worker.kill)
        worker.launch().wait_until_ready()
        self.tool(broker, "topic", "create", "lines")
        log = self.folder / "log.txt"
        log.write_text("first\n")
        worker.create("log", {"connector.class": FILE_SOURCE, "file": log, "topic": "lines"})

        def lines():
            return {json.loads(one)["payload"] for one in self.tool(broker, "consume", "lines", "-e").lines}

        self.until("the first line arrives", lambda: lines() == {"first"})
        broker.kill()
        with log.open("a") as more:
            more.write("second\n")
        self.assertEqual(0, worker.stop())
        self.assertIn(f"Are the brokers at {broker.bootstrap} reachable?", worker.log_tail())

        broker.start()
        worker.launch().wait_until_ready()
        self.until("the second line arrives", lambda: lines() == {"first", "second"})


if __name__ == "__main__":
    unittest.main()
