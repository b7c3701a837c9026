"""Tiered storage in real processes: the protocol's values with a folder, and three nodes through kills with MinIO."""

import json
import os
import re
import shutil
import subprocess
import time
import unittest
from pathlib import Path
from types import SimpleNamespace

from testbed import install
from testbed.cases import FaultTest
from testbed.cluster import ClusterTest
from testbed.load import Load, check_records
from testbed.node import BrokerFailed, Node
from testbed.ports import free_port
from testbed.raw_client import RawClient
from testbed.servers.minio import Minio
from testbed.tool import run

MIB = 1 << 20
TIERING = {"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "100",
           "log.segment.delete.delay.ms": "100"}
EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, PENDING_UPLOAD = -2, -3, -4, -5, -6


def tiered(segment_bytes=MIB):
    return ["-c", "remote.storage.enable=true", "-c", f"segment.bytes={segment_bytes}",
            "-c", f"local.retention.bytes={MIB}"]


def lines(first, end):
    """About a kilobyte each."""
    return "".join(f"{number:07} {'x' * 1000}\n" for number in range(first, end))


def list_offset(node, topic, timestamp, partition=0):
    request = {"replica_id": -1, "timeout_ms": 30000,
               "topics": [{"name": topic, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]}
    with RawClient(node.port) as client:
        found = client.call("ListOffsets", 11, request)["topics"][0]["partitions"][0]
    return found["offset"] if found["error_code"] == 0 else None


def metric(node, name):
    return sum(float(line.split()[-1]) for line in node.http_get("/metrics")[1].splitlines() if line.startswith(name))


class InAFolder(FaultTest):
    def setUp(self):
        super().setUp()
        self.store = self.folder / "store"
        self.store.mkdir()
        self.broker = self.broker_on(self.folder / "node", {**TIERING, "moldau.tiering.url": self.store, "moldau.cores": 2})
        self.broker.serve_admin_port(free_port())
        self.broker.start()

    def fill(self, topic, count, segment_bytes=MIB):
        self.tool(self.broker, "topic", "create", topic, *tiered(segment_bytes))
        self.tool(self.broker, "produce", topic, stdin=lines(0, count))
        self.until_local_start(topic, count - 2 * segment_bytes // 1000)

    def until_local_start(self, topic, least):
        self.until("the local segments are deleted",
                   lambda: list_offset(self.broker, topic, EARLIEST_LOCAL) > max(least, 0),
                   details=self.broker.log_tail)

    def objects(self, suffix=".log"):
        """Folders may vanish meanwhile, which `os.walk` allows."""
        return sorted(Path(folder, name) for folder, _, names in os.walk(self.store)
                      for name in names if name.endswith(suffix))

    def health(self):
        return run("cluster", "health", bootstrap=self.broker.bootstrap)

    def uploaded_numbers(self):
        """The numbers of the records in all objects."""
        return {int(number) for file in self.objects() for number in re.findall(rb"(\d{7}) x", file.read_bytes())}

    def upload_past(self, earlier):
        """Writes until the numbers of those uploads are used up again, lets a new leader sweep, and stops the broker."""
        self.tool(self.broker, "produce", "orders", stdin=lines(100_000, 100_000 + 1200 * (len(earlier) + 3)))
        self.until("more is uploaded", lambda: len(set(self.objects()) - set(earlier)) > len(earlier) + 1,
                   details=self.broker.log_tail)
        garbage = earlier[0].parents[1] / "0000000000-0000000000000001" / "manifest"
        self.broker.stop()
        garbage.parent.mkdir()
        garbage.write_text("of an upload that was given up")
        self.broker.start()
        self.until("the sweep has run", lambda: not garbage.exists(), details=self.broker.log_tail)
        self.broker.stop()

    def roll_back_the_metadata_of_4000_records(self, was_tiered=True):
        """Leaves the broker stopped."""
        self.tool(self.broker, "topic", "create", "orders", *(tiered() if was_tiered else []))
        metadata = self.broker.data / "__cluster_metadata-0"
        self.broker.stop()
        shutil.copytree(metadata, self.folder / "older")
        self.broker.start()
        if not was_tiered:
            self.tool(self.broker, "topic", "alter", "orders", *tiered())
        self.tool(self.broker, "produce", "orders", stdin=lines(0, 4000))
        self.until_local_start("orders", 1500)
        self.broker.stop()
        shutil.rmtree(metadata)
        shutil.copytree(self.folder / "older", metadata)
        (self.broker.data / "accept-older-metadata").touch()

    def test_segments_are_served_again_after_a_rollback_to_metadata_without_them(self):
        self.roll_back_the_metadata_of_4000_records()
        earlier = self.objects()
        self.broker.start()
        self.until("the cluster is healthy", lambda: self.health().code == 0, details=self.broker.log_tail)
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-e").out == lines(0, 4000))
        self.upload_past(earlier)
        self.assertEqual(len(set(range(4000)) - self.uploaded_numbers()), 0)
        self.assertIn("orders-0 serves the offsets 0 to", self.broker.log_text())

    def test_health_names_the_uploads_of_a_topic_whose_tiering_a_rollback_has_forgotten(self):
        self.roll_back_the_metadata_of_4000_records(was_tiered=False)
        self.broker.start()
        self.until("the health check names the topic", lambda: "remote.storage.enable=true" in self.health().out,
                   details=lambda: self.health().out)
        self.assertNotEqual(self.health().code, 0)
        self.tool(self.broker, "topic", "alter", "orders", "-c", "remote.storage.enable=true")
        self.until("the cluster is healthy", lambda: self.health().code == 0, details=self.broker.log_tail)
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-e").out == lines(0, 4000))

    def test_a_damaged_forgotten_segment_is_reported_until_it_is_moved_out_of_the_store(self):
        self.roll_back_the_metadata_of_4000_records()
        damaged = self.objects()[1]
        damaged.write_bytes(damaged.read_bytes()[:-2] + b"??")
        self.broker.start()
        self.until("the health check names them", lambda: "that the metadata doesn't list" in self.health().out,
                   details=self.broker.log_tail)
        self.assertEqual(self.health().code, 1)
        self.assertIn(f"{damaged.name} is damaged", self.broker.log_text())
        self.assertRegex(self.broker.log_text(), "orders-0: it has . uploaded segment.* that the metadata doesn't list")
        self.assertEqual(self.tool(self.broker, "consume", "orders", "-o", 0, "-c", 1).out, lines(0, 1))
        for marker in self.objects("keep"):
            marker.parent.rename(self.folder / marker.parent.name)
        saved = self.folder / damaged.parent.name / damaged.name
        self.assertIn(lines(int(saved.stem), int(saved.stem) + 1)[:20], run("log", "dump", "--records", saved).out)
        self.until("the cluster is healthy", lambda: self.health().code == 0, details=self.broker.log_tail)

    def test_objects_outlast_the_restore_of_an_older_disk(self):
        self.fill("orders", 3000)
        self.broker.stop()
        shutil.copytree(self.broker.data, self.folder / "older")
        self.broker.start()
        self.tool(self.broker, "produce", "orders", stdin=lines(3000, 7000))
        self.until_local_start("orders", 4500)
        local_start = list_offset(self.broker, "orders", EARLIEST_LOCAL)
        self.broker.stop()
        earlier = self.objects()
        self.broker.wipe()
        shutil.copytree(self.folder / "older", self.broker.data)
        self.broker.start()
        self.until("the health check names them", lambda: "that the metadata doesn't list" in self.health().out,
                   details=self.broker.log_tail)
        self.upload_past(earlier)
        self.assertEqual(len(set(range(local_start)) - self.uploaded_numbers()), 0)

    def test_a_low_rate_limit_is_reported_and_a_raised_one_applies_at_once(self):
        limit = ("config", "set", "broker", 1)
        self.tool(self.broker, *limit, "remote.log.manager.copy.max.bytes.per.second=100")
        self.tool(self.broker, "topic", "create", "orders", *tiered())
        self.tool(self.broker, "produce", "orders", stdin=lines(0, 5000))
        self.until("the health check names the limit", lambda: "copy.max.bytes.per.second=100" in self.health().out)
        self.tool(self.broker, *limit, "remote.log.manager.copy.max.bytes.per.second=100000000")
        self.until_local_start("orders", 2500)
        self.assertEqual(self.health().code, 0)

    def test_a_future_timestamp_does_not_keep_uploaded_segments_on_the_disk(self):
        self.tool(self.broker, "topic", "create", "orders", "-c", "remote.storage.enable=true",
                  "-c", "local.retention.ms=1")
        self.tool(self.broker, "produce", "orders", "--json",
                  stdin=json.dumps({"value": "early", "timestamp": int(time.time() + 1800) * 1000}))
        self.until_local_start("orders", 0)

    def test_the_cache_and_the_uploads_are_part_of_the_memory_budget(self):
        self.broker.properties["moldau.memory.bytes"] = 120 * MIB
        self.broker.write_config()
        self.broker.restart(hard=False)
        self.assertEqual(metric(self.broker, 'moldau_memory_planned_bytes{part="tiering"}'), 50 * MIB)
        self.assertLess(metric(self.broker, "moldau_memory_planned_bytes{"), (120 - 32) * MIB)

    def test_a_directory_with_records_in_kafkas_store_is_refused_unchanged(self):
        self.tool(self.broker, "topic", "create", "orders", "-c", "remote.storage.enable=true", "-c",
                  "remote.log.copy.disable=true", "-c", f"segment.bytes={MIB}")
        self.tool(self.broker, "produce", "orders", stdin=lines(0, 3000))
        self.broker.stop()
        # Apache Kafka removes moldau's files, and keeps the epochs of the segments that it has uploaded.
        folder = self.broker.data / "orders-0"
        for file in [*folder.glob("00000000000000000000.*"), *folder.glob("*.deleted")]:
            file.unlink()

        def contents():
            return {file: hash(file.read_bytes()) for file in self.broker.data.rglob("*") if file.is_file()}

        before = contents()
        with self.assertRaises(BrokerFailed):
            self.broker.start()
        self.assertIn("Apache Kafka's tiered storage, which moldau can't read: orders.", self.broker.said())
        self.assertEqual({file for file, _ in contents().items() ^ before.items()}, set())

    def test_consumers_and_share_groups_read_from_any_offset_or_time(self):
        self.tool(self.broker, "topic", "create", "orders", *tiered(10 * MIB))
        # The largest timestamp isn't the last.
        times = [{7000: 5000, 15000: 4000}.get(number, 1000 + number // 10) for number in range(24000)]
        records = "".join(json.dumps({"value": line, "timestamp": at}) + "\n"
                          for line, at in zip(lines(0, len(times)).splitlines(), times, strict=True))
        self.tool(self.broker, "produce", "orders", "--json", stdin=records)
        self.until_local_start("orders", 15000)
        # Read before the kill: the local start moves before the segment's files are deleted, so it can go back.
        local = list_offset(self.broker, "orders", EARLIEST_LOCAL)
        self.broker.restart(hard=True)
        found = {at: list_offset(self.broker, "orders", at)
                 for at in (EARLIEST, MAX_TIMESTAMP, LATEST_TIERED, PENDING_UPLOAD, 0, 1500, 2000, 5001)}
        self.assertEqual(found, {EARLIEST: 0, MAX_TIMESTAMP: 7000, LATEST_TIERED: local - 1, PENDING_UPLOAD: local,
                                 0: 0, 1500: 5000, 2000: 7000, 5001: -1})
        self.until_local_start("orders", local - 1)
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-e").out == lines(0, len(times)))
        self.assertEqual(self.tool(self.broker, "consume", "orders", "-o", 12345, "-c", 2).out, lines(12345, 12347))
        self.tool(self.broker, "group", "reset", "queue", "--share", "-t", "orders", "--to", "earliest", "--execute")
        self.assertEqual(self.tool(self.broker, "consume", "orders", "--share", "-g", "queue", "-c", 3).out, lines(0, 3))
        for file in [*self.objects()[:1], *self.objects(".index")[:1], *self.objects(".snapshot")[:1]]:
            self.assertEqual(run("log", "dump", file).code, 0, file)
        self.assertEqual(metric(self.broker, "kafka_server_brokertopicmetrics_remotelogsizebytes"),
                         sum(file.stat().st_size for file in self.objects()))
        page = (Path(__file__).parents[2] / "docs/reference/metrics.md").read_text()
        name = r"(moldau_tiering_\w+|\w+brokertopicmetrics_remote\w+)"
        self.assertCountEqual(re.findall(rf"# TYPE {name} (\w+)", self.broker.http_get("/metrics")[1]),
                              re.findall(rf"\| `{name}` \| (\w+) \|", page))
        self.tool(self.broker, "topic", "delete-records", "orders", "0:7001")
        self.assertEqual(list_offset(self.broker, "orders", MAX_TIMESTAMP), 15000)

    def test_deletions_and_retention_remove_the_objects(self):
        self.fill("orders", 8000)
        self.tool(self.broker, "topic", "delete-records", "orders", "0:2500")
        # A kill leaves such a folder if it comes between the removal of a segment's last object and that of its folder.
        (self.objects()[-1].parents[1] / "0000000000-0000000000000001").mkdir()
        self.broker.restart(hard=True)
        self.assertEqual(self.tool(self.broker, "consume", "orders", "-c", 1).out, lines(2500, 2501))
        self.until("the objects below the start are deleted", lambda: 1000 < int(self.objects()[0].stem) <= 2500)
        self.tool(self.broker, "topic", "alter", "orders", "-c", f"retention.bytes={3 * MIB}")
        self.until("retention deletes objects", lambda: int(self.objects()[0].stem) > 3500)
        self.assertGreaterEqual(len(self.tool(self.broker, "consume", "orders", "-e").out), 3 * MIB * 0.98)
        self.assertIn("remote.log.delete.on.disable", run("topic", "alter", "orders", "-c", "remote.storage.enable=false",
                                                          bootstrap=self.broker.bootstrap).err)
        self.tool(self.broker, "topic", "alter", "orders", "-c", "remote.storage.enable=false", "-c",
                  "remote.log.delete.on.disable=true")
        self.until("no object is left", lambda: [path.name for path in self.store.glob("*/*")] == ["marker"])
        self.fill("other", 4000)
        self.tool(self.broker, "topic", "delete", "other")
        self.until("no object is left", lambda: [path.name for path in self.store.glob("*/*")] == ["marker"])

    def test_an_outage_is_reported_and_local_work_goes_on(self):
        self.fill("orders", 4000)
        self.store.rename(self.folder / "away")
        self.tool(self.broker, "produce", "orders", stdin=lines(4000, 8000))
        self.until("the failure is counted", lambda: metric(self.broker, "moldau_tiering_failing_replicas") == 1
                   and metric(self.broker, "kafka_server_brokertopicmetrics_remotecopylagbytes") > 2 * MIB)
        self.assertRegex(self.broker.said(), f"uploads of orders-0 fail, and are retried: .*{self.store}")
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-o", 4000, "-e").out == lines(4000, 8000))
        self.assertLessEqual(list_offset(self.broker, "orders", EARLIEST_LOCAL), 4000)
        self.assertIsNone(list_offset(self.broker, "orders", 0))
        (self.folder / "away").rename(self.store)
        self.until_local_start("orders", 5000)
        self.assertTrue(self.tool(self.broker, "consume", "orders", "-e").out == lines(0, 8000))

    def test_an_empty_mount_point_takes_no_segments(self):
        self.fill("orders", 4000)
        self.broker.stop()
        self.store.rename(self.folder / "unmounted")
        self.store.mkdir()
        self.broker.start()
        self.tool(self.broker, "topic", "create", "other", *tiered())
        for topic in ("orders", "other"):
            self.tool(self.broker, "produce", topic, stdin=lines(4000, 8000))
        self.until("both uploads are refused", lambda: metric(self.broker, "moldau_tiering_failing_replicas") == 2)
        self.until("the log says why", lambda: "its folder is mounted" in self.broker.said())
        self.assertEqual(self.objects(""), [])
        self.assertRegex(self.health().out,
                         "tiered storage is stuck on broker 1 for .* and 1 more: .*its folder is mounted")
        self.store.rmdir()
        (self.folder / "unmounted").rename(self.store)
        self.until_local_start("orders", 5000)
        self.until("the cluster is healthy again", lambda: self.health().code == 0)

    def test_a_damaged_object_is_not_served(self):
        self.fill("orders", 4000)
        file = self.objects()[0]
        intact = file.read_bytes()
        # The first batch's offset, which its own checksum doesn't cover.
        file.write_bytes(intact[:7] + b"\x01" + intact[8:])
        wanted = {"partition": 0, "fetch_offset": 0, "partition_max_bytes": MIB}
        request = {"replica_id": -1, "max_wait_ms": 30000, "min_bytes": 1,
                   "topics": [{"topic": "orders", "partitions": [wanted]}]}
        with RawClient(self.broker.port) as client:
            found = client.call("Fetch", 12, request)["responses"][0]["partitions"][0]
        self.assertEqual((found["error_code"], found["records"]), (56, b""))
        self.assertIn(f"{file.name} is damaged", self.broker.said())
        file.write_bytes(intact)
        self.assertEqual(self.tool(self.broker, "consume", "orders", "-c", 1).out, lines(0, 1))

    def test_a_broker_does_not_start_without_the_store_of_its_records(self):
        self.fill("orders", 4000)
        self.broker.stop()
        self.broker.properties["remote.log.storage.system.enable"] = "false"
        self.broker.write_config()
        with self.assertRaises(BrokerFailed):
            self.broker.start()
        self.assertIn("the topic orders has records in an object store", self.broker.said())


class WithOneController(ClusterTest):
    def setUp(self):
        super().setUp()
        (self.folder / "store").mkdir()
        self.tiering = {**TIERING, "moldau.tiering.url": self.folder / "store"}

    def expect_uploads(self, broker):
        self.tool(broker, "produce", "orders", stdin=lines(0, 3000))
        self.until("segments are uploaded", lambda: list_offset(broker, "orders", LATEST_TIERED) > 1500,
                   details=broker.log_tail)

    def test_a_cluster_that_was_taken_over_from_kafka_can_tier(self):
        with Node("kafka", self.folder / "node") as kafka:
            pass
        with kafka.reopened_as("moldau", self.tiering) as broker:
            self.create_topic(broker, "orders", "-p", 1, *tiered())
            self.expect_uploads(broker)

    def test_uploads_go_on_under_a_controller_without_the_properties(self):
        controller, = self.nodes(1, self.tiering)
        controller.drop_broker_role()
        controller.launch()
        broker = self.broker_only(2, self.tiering).start()
        self.create_topic(broker, "orders", "-p", 1, "-r", 1, "-c", "min.insync.replicas=1", *tiered())
        controller.stop()
        controller.properties["remote.log.storage.system.enable"] = "false"
        controller.write_config()
        controller.launch()
        self.expect_uploads(broker)


class OnThreeNodes(ClusterTest):
    def test_a_replica_with_another_store_keeps_its_segments(self):
        nodes = self.nodes(properties=TIERING)
        for node in nodes:
            node.properties["moldau.tiering.url"] = node.folder / "store"
            (node.folder / "store").mkdir()
            node.write_config()
        self.start_all(nodes)
        self.create_topic(nodes[0], "orders", *tiered())
        self.tool(nodes[0], "produce", "orders", stdin=lines(0, 5000))
        described = self.tool(nodes[0], "--output", "json", "topic", "describe", "orders").json
        leader = nodes[described[0]["partitions"][0]["leader"] - 1]
        self.until("the leader deletes its segments", lambda: list_offset(leader, "orders", EARLIEST_LOCAL) > 2000)
        others = [node for node in nodes if node is not leader]
        self.until("the others report it", lambda: all("the same object store" in node.said() for node in others))
        leader.stop()
        self.assertTrue(self.tool(others[0], "consume", "orders", "-e").out == lines(0, 5000))

    def test_ten_times_the_local_retention_through_kills_and_a_restore(self):
        install.ensure("kcat")
        minio = Minio(self.folder / "minio")
        self.addCleanup(minio.kill)
        minio.start().call("PUT", "/history")
        nodes = self.nodes(properties={**TIERING, "moldau.tiering.url": "s3://history/a b/ü",
                                       **{f"rsm.config.{name}": value for name, value in minio.access.items()}})
        self.start_all(nodes)
        everybody = SimpleNamespace(bootstrap=",".join(node.bootstrap for node in nodes), log_tail=nodes[0].log_tail)
        self.create_topic(nodes[0], "orders", "-c", "min.insync.replicas=2", *tiered())
        # Its segment is uploaded in parts.
        self.create_topic(nodes[0], "large", *tiered(20 * MIB))
        self.tool(everybody, "produce", "large", stdin=lines(0, 24000))

        def uploaded():
            return sum(size for key, size in minio.sizes("history", "a b/ü/").items()
                       if "/orders-" in key and key.endswith(".log"))

        load = Load.produce(self, nodes[0], {"orders": 1}, burst=100)
        for step, victim in enumerate([*nodes, minio, self.random.choice(nodes)], start=1):
            self.until("more is uploaded", lambda step=step: uploaded() > 2 * step * MIB, details=everybody.log_tail)
            victim.kill()
            load.goes_on(1000)
            if step == 5:
                victim.wipe()
            victim.start()
            self.until_in_sync(everybody, "orders")
        load.finish()
        check_records(self, everybody, load)
        self.until("each disk keeps only the tail",
                   lambda: all(len(list(node.data.glob("orders-0/*.log"))) <= 3 for node in nodes))
        self.assertNotIn("00000000000000000000.log", [file.name for file in victim.data.glob("large-0/*")])

        def by_kcat(topic, form):
            return subprocess.run(["kcat", "-b", everybody.bootstrap, "-C", "-t", topic, "-o", "0", "-e", "-q", "-f", form,
                                   "-X", "check.crcs=true"], capture_output=True, text=True, timeout=120, check=True).stdout

        expected = [f"{offset} {sequence}" for sequence, offset in sorted(load.acknowledged["orders", 0].items())]
        self.assertTrue(by_kcat("orders", "%o %k\\n").splitlines() == expected)
        self.assertTrue(by_kcat("large", "%s\\n") == lines(0, 24000))

        read = self.tool(everybody, "consume", "orders", "-g", "billing", "-o", "beginning",
                         "-c", 1234, "-f", "%o %k\\n").lines
        store = [part for name, value in minio.access.items() for part in ("--store", f"{name}={value}")]
        self.tool(everybody, "backup", "create", "s3://history/backups", *store)
        for node in nodes:
            node.kill()
            shutil.rmtree(node.data)
        self.start_all(nodes)
        self.tool(everybody, "restore", "s3://history/backups", *store)
        read += self.tool(everybody, "consume", "orders", "-g", "billing", "-e", "-f", "%o %k\\n").lines
        self.assertTrue(read == expected)


if __name__ == "__main__":
    unittest.main()
