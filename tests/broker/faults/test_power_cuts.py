"""Real file systems on disks that lose their power or hang. These tests need root, loop devices and FUSE.

MOLDAU_POWER_CUTS says how often each file system loses its power (6 without it).
"""

import ctypes
import os
import time
import unittest

import wire
from testbed.cases import FaultTest
from testbed.load import Load, check_records
from testbed.mounts import enter_mount_namespace
from testbed.node import BrokerFailed
from testbed.ports import free_ports
from testbed.tool import run
from testbed.volatile_disk import VolatileDisk

POWER_CUTS = int(os.environ.get("MOLDAU_POWER_CUTS") or 6)
# Small files and short intervals, so that the cuts meet rolls, compaction, checkpoints and a journal that wraps.
TOPICS = {
    "plain": ["-c", "segment.bytes=1048576"],
    # No key comes twice, so compaction may take nothing away.
    "compacted": ["-c", "cleanup.policy=compact", "-c", "segment.bytes=1048576", "-c", "segment.index.bytes=160",
                  "-c", "min.cleanable.dirty.ratio=0.01"],
}
PARTITIONS = 3
PROPERTIES = {
    "log.flush.offset.checkpoint.interval.ms": "1500",
    "moldau.log.journal.bytes": "1048576",
    "log.cleaner.backoff.ms": "500",
}
WITHOUT_JOURNAL = PROPERTIES | {"moldau.cores": "1", "moldau.log.journal.enable": "false"}


def setUpModule():
    enter_mount_namespace()


class WithDisks(FaultTest):
    def disk(self, name, kind, **options):
        made = VolatileDisk(self.folder / name, kind, **options)
        self.addCleanup(made.remove)
        return made

    def start_on(self, disks, properties):
        self.broker = self.broker_on(self.folder / "broker",
                                     {"log.dirs": ",".join(str(disk.path / "data") for disk in disks), **properties})
        self.addCleanup(self.broker.kill)
        self.broker.serve_admin_port(free_ports(1)[0])
        self.broker.start()

    def health(self):
        return run("--output", "json", "cluster", "health", bootstrap=self.broker.bootstrap).json


class PowerCuts(WithDisks):
    def test_the_disk_keeps_only_flushed_writes(self):
        disk = self.disk("disk", "ext4")
        with open(disk.path / "file", "wb", buffering=0) as file:
            file.write(b"a" * 4096)
            os.fsync(file.fileno())
        # Past the page cache, so that the disk has these bytes, but without a flush.
        with open(disk.device, "r+b", buffering=0) as device:
            last_sector = device.seek(-512, os.SEEK_END)
            device.write(b"b" * 512)
        disk.cut_power(0, self.seed)
        disk.restore_power()
        self.assertEqual((disk.path / "file").read_bytes(), b"a" * 4096)
        with open(disk.device, "rb", buffering=0) as device:
            self.assertEqual(os.pread(device.fileno(), 512, last_sector), bytes(512))

    def read_metric(self, name):
        _, text = self.broker.http_get("/metrics")
        return next(float(line.split()[1]) for line in text.splitlines() if line.startswith(name))

    def cut_under_load(self, kind, properties=PROPERTIES, metric="moldau_journal_writes_total", limits=None):
        """Most cuts wait until `metric` shows that the tested path takes writes."""
        disk = self.disk("disk", kind)
        if limits:
            disk.limit(*limits)
        self.start_on([disk], properties)
        self.assertEqual(self.health()["warnings"], [])
        for topic, configs in TOPICS.items():
            self.tool(self.broker, "topic", "create", topic, "-p", PARTITIONS, *configs)
        self.tool(self.broker, "topic", "create", "trickle", "-p", PARTITIONS)
        # When the first load saturates the disk, its writes are too large for the journal. Those of the second never are.
        loads = [Load.produce(self, self.broker, dict.fromkeys(TOPICS, PARTITIONS)),
                 Load.produce(self, self.broker, {"trickle": PARTITIONS}, name="trickle", burst=1, pause_ms=20)]
        for cut in range(POWER_CUTS):
            for load in loads:
                load.goes_on()
            if cut % 3 != 2:
                self.until(f"{metric} grows", lambda: self.read_metric(metric))
            # Chooses the moment of the cut.
            time.sleep(self.random.uniform(0, 2))
            disk.cut_power(0 if cut % 2 == 0 else self.random.random(), self.random.randrange(1 << 32))
            self.broker.kill()
            disk.restore_power()
            self.broker.start()
        for load in loads:
            load.goes_on()
            load.finish()
            check_records(self, self.broker, load)
        self.broker.stop()
        verified = run("log", "verify", disk.path / "data")
        self.assertEqual(verified.code, 0, verified.out + verified.err)

    def test_ext4_keeps_every_acknowledged_record(self):
        self.cut_under_load("ext4")

    def test_xfs_keeps_every_acknowledged_record(self):
        self.cut_under_load("xfs")

    def test_a_saturated_disk_keeps_records_while_its_journal_grows(self):
        self.cut_under_load("xfs", PROPERTIES | {"moldau.log.journal.bytes": 16 << 20}, limits=(8e6, 400))

    def test_ext4_keeps_records_without_the_journal(self):
        self.cut_under_load("ext4", WITHOUT_JOURNAL, "kafka_log_logflushstats_logflush_seconds_count")

    def test_xfs_keeps_records_without_the_journal(self):
        self.cut_under_load("xfs", WITHOUT_JOURNAL, "kafka_log_logflushstats_logflush_seconds_count")

    def cut_with_many_partitions(self, kind):
        """With so many partitions, a start and a stop sync the whole file system."""
        partitions = 130
        disk = self.disk("disk", kind)
        self.start_on([disk], {"moldau.cores": 1, "moldau.log.journal.bytes": 16 << 20})
        self.tool(self.broker, "topic", "create", "wide", "-p", partitions)
        written = []

        def write_to_all():
            with wire.Client(self.broker.port) as client:
                for partition in range(partitions):
                    written.append(f"value {len(written)}")
                    batch = wire.batch(wire.record(written[-1].encode()))
                    self.until("the record is acknowledged",
                               lambda: client.produce("wide", partition, batch)[0] == wire.NONE)

        def cut_power():
            disk.cut_power(0, self.seed)
            self.broker.kill()
            disk.restore_power()

        for _ in range(3):
            write_to_all()
        cut_power()
        self.broker.start()
        # The replay has removed its journal, so the segments must be durable.
        cut_power()
        self.broker.start()
        for _ in range(3):
            write_to_all()
        self.assertEqual(self.broker.stop(), 0)
        cut_power()
        data = disk.path / "data"
        self.assertTrue((data / ".kafka_cleanshutdown").exists())
        self.assertEqual(list(data.rglob(".moldau-journal-*")), [])
        self.assertEqual(sum(path.stat().st_size > 0 for path in data.glob(f"wide-*/{6:020}.snapshot")), partitions)
        verified = run("log", "verify", data)
        self.assertEqual(verified.code, 0, verified.out + verified.err)
        self.broker.start()
        self.assertCountEqual(self.tool(self.broker, "consume", "wide", "-o", "beginning", "-e").lines, written)

    def test_ext4_keeps_the_work_of_a_start_and_a_stop_with_many_partitions(self):
        self.cut_with_many_partitions("ext4")

    def test_xfs_keeps_the_work_of_a_start_and_a_stop_with_many_partitions(self):
        self.cut_with_many_partitions("xfs")

    def start_with_many_partitions(self, disk, properties):
        self.start_on([disk], {"moldau.cores": 1, "moldau.log.journal.bytes": 16 << 20, **properties})
        self.tool(self.broker, "topic", "create", "wide", "-p", 140)

    def produce(self, topic, partition, batch):
        with wire.Client(self.broker.port) as client:
            self.until("the record is acknowledged", lambda: client.produce(topic, partition, batch)[0] == wire.NONE)

    def write_to_many_partitions(self):
        for _ in range(3):
            for partition in range(140):
                self.produce("wide", partition, wire.batch(wire.record(b"v")))

    def test_a_write_that_failed_after_a_kill_is_repeated_before_it_is_acknowledged(self):
        disk = self.disk("disk", "ext4")
        self.start_with_many_partitions(disk, {})
        self.tool(self.broker, "topic", "create", "orders")
        with wire.Client(self.broker.port) as client:
            producer = client.init_producer_id()
        self.produce("orders", 0, wire.batch(wire.record(b"first"), producer=(*producer, 0)))
        self.write_to_many_partitions()
        self.broker.kill()
        # The killed broker's last batch is in the page cache only, and its writeback fails.
        value = b"BADBLOCK" * 4000 + b"x" * 9000
        batch = wire.batch(wire.record(value), producer=(*producer, 1))
        segment = disk.path / "data" / "orders-0" / f"{0:020}.log"
        stored = (1).to_bytes(8, "big") + batch[8:12] + segment.read_bytes()[12:16] + batch[16:]
        disk.fail_writes("BADBLOCK")
        with segment.open("ab", buffering=0) as file:
            file.write(stored)
            # This takes the error from later syncs of the file system, as any other program may.
            self.assertNotEqual(ctypes.CDLL(None).syncfs(file.fileno()), 0)
        disk.fail_writes("")
        with self.assertRaises(BrokerFailed):
            self.broker.start()
        self.broker.start()
        self.produce("orders", 0, batch)
        self.assertEqual(self.broker.stop(), 0)
        disk.restore_power()
        self.broker.start()
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-e").lines == ["first", value.decode()])

    def test_a_long_sync_of_a_slow_disk_is_no_hang(self):
        disk = self.disk("disk", "ext4")
        self.start_with_many_partitions(disk, {"moldau.log.dir.hang.timeout.ms": 2000})
        self.write_to_many_partitions()
        disk.delay_writes(0.03)
        self.assertEqual(self.broker.stop(), 0, self.broker.log_tail())
        self.assertTrue((disk.path / "data" / ".kafka_cleanshutdown").exists())

    def test_ext4_without_its_journal_gets_a_warning(self):
        self.start_on([self.disk("disk", "ext4", format_options=("-O", "^has_journal"))], {})
        self.assertIn("ext4 without a journal", self.broker.log_text())
        health = self.health()
        self.assertTrue(health["healthy"], health)
        self.assertIn("ext4 without a journal", health["warnings"][0])


class Shortages(WithDisks):
    def test_a_lack_of_inodes_is_named_and_survived(self):
        disk = self.disk("disk", "ext4", format_options=("-N", "1024"))
        self.start_on([disk], {})
        self.tool(self.broker, "topic", "create", "kept", "-p", 1)
        self.tool(self.broker, "topic", "create", "wide", "-p", 400)
        self.until("the shortage is named", lambda: "free inodes" in str(self.health()["problems"]))
        self.tool(self.broker, "produce", "kept", stdin="before\n")
        self.broker.restart(hard=True)
        self.tool(self.broker, "topic", "delete", "wide")
        self.until("the cluster is healthy", lambda: self.health()["healthy"])
        self.assertEqual(self.tool(self.broker, "consume", "kept", "-o", "beginning", "-e").lines, ["before"])

    def test_segments_that_roll_quickly_leave_inodes_for_a_restart(self):
        self.start_on([self.disk("disk", "ext4", format_options=("-N", "256"))], {})
        self.tool(self.broker, "topic", "create", "data", "-p", 1, "-c", "segment.ms=1")
        with wire.Client(self.broker.port) as client:
            acknowledged = 0
            while client.produce("data", 0, wire.batch(wire.record(b"x"), timestamp_ms=10 * acknowledged))[0] == wire.NONE:
                acknowledged += 1
        self.until("the shortage is named", lambda: self.broker.check_alive() or "free inodes" in self.broker.said())
        self.broker.restart(hard=True)
        self.assertEqual(len(self.tool(self.broker, "consume", "data", "-o", "beginning", "-e").lines), acknowledged)

    def test_a_hung_disk_stays_alone(self):
        healthy, hung = self.disk("healthy", "ext4"), self.disk("hung", "ext4")
        self.start_on([healthy, hung], {"moldau.log.dir.hang.timeout.ms": 10_000, "moldau.cores": 8})
        self.addCleanup(hung.resume)
        self.tool(self.broker, "topic", "create", "data", "-p", 32)
        partition = next(number for number in range(32) if (healthy.path / "data" / f"data-{number}").exists())
        load = Load.produce(self, self.broker, {"data": 32})
        load.goes_on()
        hung.hang()
        self.until("the hang is logged", lambda: f"the disk of {hung.path}/data hangs" in self.broker.said())
        load.kill()
        self.tool(self.broker, "produce", "data", "-p", partition, stdin="during\n")
        self.until("the directory is offline", lambda: f"{hung.path}/data is offline" in str(self.health()["problems"]))
        self.assertIn(f"the disk of {hung.path}/data hangs", str(self.health()["problems"]))
        self.tool(self.broker, "produce", "new", stdin="after\n")
        self.broker.process.terminate()
        self.until("the process ends", lambda: "ends without waiting for the disk" in self.broker.said())
        self.assertTrue((healthy.path / "data" / ".kafka_cleanshutdown").exists())
        # The kernel keeps a process until its last blocked call has returned.
        hung.resume()
        self.assertEqual(self.broker.wait_for_exit(), 1)


if __name__ == "__main__":
    unittest.main()
