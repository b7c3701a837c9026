"""The journal on a real file system: direct writes, the replay by a start and by `log replay`, and `log verify`."""

import os
import shutil
import tempfile
import unittest
from pathlib import Path

import wire
from testbed.cases import FaultTest
from testbed.node import Node
from testbed.ports import free_ports
from testbed.tool import run


class Journal(FaultTest):
    def start(self, properties=None, ports=None):
        # /tmp may lie in memory, where no journal is used.
        folder = Path(tempfile.mkdtemp(prefix="moldau-journal-", dir="/var/tmp"))
        self.addCleanup(shutil.rmtree, folder, ignore_errors=True)
        self.broker = Node("moldau", folder, {"moldau.log.journal.bytes": "262144", **(properties or {})}, ports)
        self.addCleanup(self.broker.kill)
        self.broker.serve_admin_port(free_ports(1)[0])
        self.broker.start()
        self.tool(self.broker, "topic", "create", "data", "-p", 1)
        self.segment = self.broker.data / "data-0" / f"{0:020}.log"
        self.values = []

    def append(self):
        self.values.append(f"value {len(self.values)}")
        self.tool(self.broker, "produce", "data", stdin=self.values[-1] + "\n")

    def journaled_writes(self):
        _, text = self.broker.http_get("/metrics")
        return next(float(line.split()[1]) for line in text.splitlines() if line.startswith("moldau_journal_writes_total"))

    def journal_files(self):
        return list(self.broker.data.rglob(".moldau-journal-*"))

    def cut_power(self, properties=None, ports=None):
        """Leaves the last two records only in the journal. Returns the bytes that the segment had."""
        self.start(properties, ports)
        self.until("the journal takes writes", lambda: self.append() or self.journaled_writes() > 0)
        size = self.segment.stat().st_size
        self.append()
        self.append()
        self.broker.kill()
        whole = self.segment.read_bytes()
        os.truncate(self.segment, size)
        return whole

    def test_a_start_replays_without_a_quorum(self):
        port, *controller_ports = free_ports(4)
        voters = [f"{number}@127.0.0.1:{at}" for number, at in enumerate(controller_ports, 1)]
        whole = self.cut_power({"controller.quorum.voters": voters[0]}, (port, controller_ports[0]))
        # The other two voters never run.
        self.broker.properties["controller.quorum.voters"] = ",".join(voters)
        self.broker.write_config()
        self.broker.launch()
        self.until("the journal is replayed", lambda: self.broker.check_alive() or self.segment.read_bytes() == whole)
        self.assertEqual(self.broker.stop(), 0)
        self.assertEqual(run("log", "verify", self.broker.data).code, 0)

    def test_the_tool_replays_and_removes_the_journal_of_a_stopped_broker(self):
        whole = self.cut_power()
        missing = len(whole) - self.segment.stat().st_size
        for restored in (missing, 0):
            done = run("--output", "json", "log", "replay", self.broker.data)
            self.assertEqual((done.code, done.json),
                             (0, [{"path": str(self.broker.data), "restored_bytes": restored, "in_doubt": []}]))
        self.assertEqual((self.segment.read_bytes(), self.journal_files()), (whole, []))

        self.broker.start()
        self.assertEqual(self.tool(self.broker, "consume", "data", "-o", "beginning", "-e").lines, self.values)
        for path, message in ((self.broker.data, "stop its broker first"), (self.segment.parent, "isn't a log directory")):
            done = run("log", "replay", path)
            self.assertEqual(done.code, 1)
            self.assertIn(message, done.err)

    def test_a_missing_journal_stops_the_broker_and_the_tool_until_it_is_back(self):
        self.cut_power()
        lane, = self.broker.data.glob(".moldau-journal-*")
        away = lane.rename(self.broker.folder / lane.name)
        self.assertEqual(self.broker.launch().wait_for_exit(), 1)
        self.assertIn(f"create the empty file {self.broker.data}/accept-journal-loss", self.broker.said())
        done = run("log", "replay", self.broker.data)
        self.assertEqual(done.code, 1)
        self.assertIn(f"the journal {lane} is missing", done.err)

        away.rename(lane)
        self.broker.start()
        self.assertEqual(self.tool(self.broker, "consume", "data", "-o", "beginning", "-e").lines, self.values)

    def test_the_tool_keeps_the_journal_of_a_folder_that_was_moved_to_another_directory(self):
        whole = self.cut_power()
        other = self.broker.folder / "other"
        other.mkdir()
        shutil.copy(self.broker.data / "meta.properties", other)
        moved = self.segment.parent.rename(other / "data-0")
        done = run("log", "replay", self.broker.data, other)
        self.assertEqual(done.code, 1)
        self.assertIn(f"{moved} may lack acknowledged records", done.err)

        moved.rename(self.segment.parent)
        self.assertEqual(run("log", "replay", f"{self.broker.data},{other}").code, 0)
        self.assertEqual((self.segment.read_bytes(), self.journal_files()), (whole, []))

    def test_restores_records_that_a_power_cut_took_from_the_segment(self):
        self.start()
        self.until("the journal takes writes", lambda: self.append() or self.journaled_writes() > 0)
        size = self.segment.stat().st_size
        self.append()
        self.append()
        self.broker.kill()
        self.assertEqual(run("log", "verify", self.broker.data).code, 0)

        os.truncate(self.segment, size + 10)
        for path in (self.broker.data, f"{self.segment.parent}/"):
            finding, = run("--output", "json", "log", "verify", path).json["findings"]
            self.assertEqual(finding["remedy"], "start")
            self.assertIn("only in the journal", finding["what"])

        self.broker.start()
        self.assertEqual(self.tool(self.broker, "consume", "data", "-o", "beginning", "-e").lines, self.values)
        self.until("the journal is back", lambda: self.append() or self.journaled_writes() > 0)
        self.assertEqual(len(self.journal_files()), 2)
        self.broker.stop()
        self.assertEqual(self.journal_files(), [])

    def test_can_be_turned_off(self):
        self.start({"moldau.log.journal.enable": "false"})
        self.append()
        with wire.Client(self.broker.port) as client:
            for offset in range(1, 50):
                self.assertEqual(client.produce("data", 0, wire.batch(wire.record(b"x"))), (wire.NONE, offset))
        self.assertEqual((self.journal_files(), self.journaled_writes()), ([], 0))


if __name__ == "__main__":
    unittest.main()
