"""The tool's commands for job queues."""

import os
import subprocess

from testbed.cases import WithBroker
from testbed.raw_client import RawClient
from testbed.waiting import poll, wait_until

ACCEPT, RELEASE, REJECT = 1, 2, 3


class Worker:
    """A member that works on partition 0 of one topic."""

    def __init__(self, client, group, topic):
        self.client, self.member, self.epoch = client, {"group_id": group, "member_id": "worker"}, 0
        joining = {**self.member, "member_epoch": 0, "subscribed_topic_names": [topic]}
        wait_until("the worker joins", lambda: client.call("ShareGroupHeartbeat", 1, joining)["error_code"] == 0)
        self.topic_id = client.call("Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["topic_id"]

    def call(self, name, batches, **fields):
        topics = [{"topic_id": self.topic_id, "partitions": [{"partition_index": 0, "acknowledgement_batches": batches}]}]
        response = self.client.call(name, 2, {**self.member, "share_session_epoch": self.epoch, "topics": topics, **fields})
        self.epoch += 1
        return [partition for topic in response["responses"] for partition in topic["partitions"]]

    def take(self):
        wait_until("jobs are delivered", lambda: any(partition["acquired_records"] for partition in self.call(
            "ShareFetch", [], max_wait_ms=500, min_bytes=1, max_bytes=1 << 20, max_records=100)))

    def acknowledge(self, *outcomes):
        batch = {"first_offset": 0, "last_offset": len(outcomes) - 1, "acknowledge_types": list(outcomes)}
        assert self.call("ShareAcknowledge", [batch])[0]["error_code"] == 0


class Queues(WithBroker):
    properties = {"group.share.min.record.lock.duration.ms": 1000, "share.coordinator.state.topic.num.partitions": 1}

    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1].removeprefix("test_")
        self.ok("topic", "create", self.name, "-p", 1)
        self.ok("produce", self.name, "-K", ":", "-H", "h=1", stdin="a:1\nb:2\nc:3\nd:4\n")
        self.configure("share.auto.offset.reset=earliest")

    def configure(self, *settings):
        self.ok("config", "set", "group", self.name, *settings)

    def worker_with_all_jobs(self):
        # The request for a coordinator creates its topic.
        self.tool("group", "describe", self.name)
        worker = Worker(self.enterContext(RawClient(self.broker.port)), self.name, self.name)
        worker.take()
        return worker

    def reject_three_jobs(self, *settings):
        self.ok("topic", "create", f"dlq.{self.name}", "-p", 1, "-c", "errors.deadletterqueue.group.enable=true")
        self.configure(f"errors.deadletterqueue.topic.name=dlq.{self.name}", *settings)
        self.worker_with_all_jobs().acknowledge(REJECT, ACCEPT, REJECT, REJECT)

    def redrive(self, *words):
        topics = self.ok("--output", "json", "group", "redrive", self.name, *words).json["topics"]
        return sum(topic["jobs"] for topic in topics)

    def new_jobs(self):
        return self.ok("consume", self.name, "-o", 4, "-e", "-f", "%k %s %h\\n").lines

    def jobs(self):
        return self.ok("--output", "json", "group", "jobs", self.name).json

    def test_lists_locked_and_delayed_jobs(self):
        self.configure("share.redelivery.backoff.ms=600000")
        self.worker_with_all_jobs().acknowledge(ACCEPT, RELEASE)
        delayed, locked = self.jobs()
        self.assertEqual([(one["first"], one["last"], one["state"], one["member"]) for one in (delayed, locked)],
                         [(1, 1, "delayed", None), (2, 3, "locked", "worker")])
        self.assertTrue(0 < locked["time_left_ms"] <= 30_000 < delayed["time_left_ms"] <= 600_000)
        self.assertEqual(self.ok("group", "jobs", self.name).rows[1][:5], [self.name, "0", "2-3", "locked", "1"])
        self.assertIn("there is no group", self.fails(1, "group", "jobs", "nobody").err)

    def test_sends_each_of_the_groups_dead_letters_back_once(self):
        self.reject_three_jobs("errors.deadletterqueue.copy.record.enable=true")
        for group in (self.name, "another"):
            # A failover's second letter for the first job, and another group's.
            place = {"topic": self.name, "partition": 0, "offset": int(group == "another"), "group": group}
            self.ok("produce", f"dlq.{self.name}", *(f"-H__dlq.errors.{name}={text}" for name, text in place.items()),
                    stdin="1\n")
        self.assertEqual((self.redrive(), self.new_jobs()), (3, []))
        self.assertEqual(self.redrive("--execute"), 3)
        self.assertEqual(self.redrive("--execute"), 0)
        self.assertEqual(self.new_jobs(), ["a 1 h=1", "c 3 h=1", "d 4 h=1"])

    def test_reads_uncopied_jobs_from_the_queue_and_names_the_deleted_ones(self):
        self.reject_three_jobs()
        self.ok("topic", "delete-records", self.name, "0:1")
        done = self.fails(1, "group", "redrive", self.name, "-c", 1, "--execute")
        self.assertIn(f"offset 0 of dlq.{self.name}-0 is skipped: it has no copy of its job", done.err)
        self.assertEqual(self.new_jobs(), ["c 3 h=1"])
        self.assertEqual(self.redrive("--execute"), 1)
        self.assertEqual(self.new_jobs(), ["c 3 h=1", "d 4 h=1"])

    def test_keeps_its_locks_while_the_pipe_is_full(self):
        self.configure("share.record.lock.duration.ms=2000")
        self.ok("produce", self.name, stdin="x" * 300_000 + "\n")
        reader = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g",
                                   self.name, "--share", "-c", "5"], stdout=subprocess.PIPE, text=True)
        self.addCleanup(reader.kill)
        self.assertEqual(reader.stdout.read(1), "1")
        # The locks must outlast their duration.
        self.assertTrue(poll(self.jobs, lambda jobs: not jobs, 2.5, interval=0.5))
        reader.communicate(timeout=60)
        self.assertEqual(reader.returncode, 0)
        self.assertEqual(self.ok("--output", "json", "group", "describe", self.name).json[0]["partitions"][0]["lag"], 0)
