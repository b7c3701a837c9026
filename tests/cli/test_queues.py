"""The tool's commands for job queues."""

import json
import os
import select
import subprocess
import tempfile
import time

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
    properties = {"group.share.min.record.lock.duration.ms": 1000, "share.coordinator.state.topic.num.partitions": 1,
                  "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                  "allow.everyone.if.no.acl.found": "true"}

    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1].removeprefix("test_")
        self.ok("topic", "create", self.name, "-p", 1)
        self.ok("produce", self.name, "-K", ":", "-H", "h=1", stdin="a:1\nb:2\nc:3\nd:4\n")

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
        worker = self.worker_with_all_jobs()
        worker.acknowledge(REJECT, ACCEPT, REJECT, REJECT)
        return worker

    def redrive(self, *words):
        topics = self.ok("--output", "json", "group", "redrive", self.name, *words).json["topics"]
        return sum(topic["jobs"] for topic in topics)

    def new_jobs(self):
        return self.ok("consume", self.name, "-o", 4, "-e", "-f", "%k %s %h\\n").lines

    def jobs(self):
        return self.ok("--output", "json", "group", "jobs", self.name).json

    def test_lists_locked_and_delayed_jobs(self):
        self.configure("share.redelivery.backoff.ms=600000", "share.record.lock.duration.ms=30000")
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

    def test_a_queue_without_settings_keeps_its_dead_letters_for_a_redrive(self):
        self.worker_with_all_jobs().acknowledge(REJECT, ACCEPT, ACCEPT, ACCEPT)
        # This broker lets everyone read a topic without ACLs, so the letter has no copy of its job.
        self.assertIsNone(self.ok("consume", f"dlq.{self.name}", "-c", 1, "--json").json["value"])
        self.assertEqual(self.redrive("--execute"), 1)
        self.assertEqual(self.new_jobs(), ["a 1 h=1"])

    def test_a_new_group_reads_the_oldest_job_without_a_note(self):
        done = self.ok("consume", self.name, "-g", self.name, "--share", "-c", 1)
        self.assertEqual((done.lines, done.err), (["1"], ""))

    def test_reads_uncopied_jobs_from_the_queue_and_names_the_deleted_ones(self):
        self.reject_three_jobs()
        self.ok("topic", "delete-records", self.name, "0:1")
        done = self.fails(1, "group", "redrive", self.name, "-c", 1, "--execute")
        self.assertIn(f"offset 0 of dlq.{self.name}-0 is skipped: it has no copy of its job", done.err)
        self.assertEqual(self.new_jobs(), ["c 3 h=1"])
        self.assertIn("offset 0 of", self.fails(1, "group", "redrive", self.name, "--execute").err)
        self.assertEqual(self.redrive("--discard", "--letter", "0:0", "--execute"), 1)
        self.assertEqual(self.redrive("--execute"), 0)
        self.assertEqual(self.new_jobs(), ["c 3 h=1", "d 4 h=1"])

    def test_progress_outlives_the_consumer_groups_offsets(self):
        self.reject_three_jobs()
        self.assertEqual(self.redrive("-c", 2, "--execute"), 2)
        self.ok("group", "delete", f"moldau-redrive-{self.name}")
        self.assertEqual(self.redrive("--execute"), 1)
        self.assertEqual(self.new_jobs(), ["a 1 h=1", "c 3 h=1", "d 4 h=1"])

    def test_continues_from_the_offsets_of_an_earlier_release(self):
        self.reject_three_jobs()
        self.ok("group", "reset", f"moldau-redrive-{self.name}", "--topic", f"dlq.{self.name}", "--to", 2, "--execute")
        self.assertEqual(self.redrive("--execute"), 1)
        self.assertEqual(self.new_jobs(), ["d 4 h=1"])

    def test_a_letter_that_the_queue_refuses_is_sent_once_the_queue_takes_it(self):
        self.reject_three_jobs()
        self.ok("config", "set", "topic", self.name, "max.message.bytes=10")
        self.assertEqual(self.fails(1, "group", "redrive", self.name, "--execute").err.count("is skipped"), 3)
        self.ok("config", "delete", "topic", self.name, "max.message.bytes")
        self.assertEqual(self.redrive("--execute"), 3)

    def test_sends_chosen_letters_and_keeps_the_others(self):
        self.reject_three_jobs()
        self.assertEqual([self.redrive(option, "2001-01-01") for option in ("--since", "--until")], [3, 0])
        self.assertEqual(self.redrive("--letter", "0:1", "--execute"), 1)
        wrong = self.fails(1, "group", "redrive", self.name, "--letter", "0:0", "--letter", "0:1", "--execute")
        self.assertIn("--letter 0:1 names no unsent letter", wrong.err)
        self.assertEqual(self.redrive("--execute"), 2)
        self.assertEqual(self.redrive("--again", "--letter", "0:2-9", "--execute"), 1)
        self.assertEqual(self.new_jobs(), ["c 3 h=1", "a 1 h=1", "d 4 h=1", "d 4 h=1"])

    def test_a_recreated_letter_topic_is_read_from_its_start(self):
        self.reject_three_jobs()
        self.assertEqual(self.redrive("--execute"), 3)
        self.ok("topic", "delete", f"dlq.{self.name}")
        self.ok("topic", "create", f"dlq.{self.name}", "-p", 1)
        place = {"topic": self.name, "partition": 0, "offset": 0, "group": self.name}
        self.ok("produce", f"dlq.{self.name}", *(f"-H__dlq.errors.{name}={text}" for name, text in place.items()),
                stdin="1\n2\n3\n4\n")
        self.assertEqual([self.redrive("--execute") for _ in range(2)], [4, 0])

    def add_letters(self, *values):
        place = {"topic": self.name, "partition": 0, "offset": 0, "group": self.name}
        self.ok("produce", f"dlq.{self.name}", *(f"-H__dlq.errors.{name}={text}" for name, text in place.items()),
                stdin="".join(f"{value}\n" for value in values))

    def back_up_letters(self):
        """Returns the function that replaces their topic by the backup's."""
        letters, folder = f"dlq.{self.name}", self.enterContext(tempfile.TemporaryDirectory())
        self.ok("backup", "create", folder, "-t", letters)

        def restore():
            self.ok("topic", "delete", letters)
            self.ok("restore", folder, "-t", letters)

        return restore

    def test_restored_letters_do_not_get_the_progress_of_another_topic(self):
        self.reject_three_jobs()
        self.assertEqual(self.redrive("-c", 1, "--execute"), 1)
        restore = self.back_up_letters()
        self.ok("topic", "delete", f"dlq.{self.name}")
        self.ok("topic", "create", f"dlq.{self.name}", "-p", 1)
        self.add_letters("x", "y")
        self.assertEqual(self.redrive("--execute"), 2)
        restore()
        self.assertEqual([self.redrive("--execute") for _ in range(2)], [2, 0])
        self.assertEqual(self.new_jobs()[3:], ["c 3 h=1", "d 4 h=1"])

    def test_deleted_letters_are_reported_once_and_sent_after_their_restore(self):
        self.reject_three_jobs()
        restore = self.back_up_letters()
        self.ok("topic", "delete-records", f"dlq.{self.name}", "0:2")
        self.add_letters("x")
        words = ("group", "redrive", self.name, "--execute")
        self.assertIn("before offset 2 are deleted", self.ok(*words).err)
        self.assertEqual(self.ok(*words).err, "")
        restore()
        self.assertEqual([self.redrive("--execute") for _ in range(2)], [2, 0])
        self.assertEqual(self.new_jobs()[2:], ["a 1 h=1", "c 3 h=1"])

    def test_sent_letters_stay_sent_through_further_restores(self):
        self.reject_three_jobs()
        restore_older = self.back_up_letters()
        self.add_letters("x")
        restore_newer = self.back_up_letters()
        restore_older()
        self.add_letters("y")
        self.assertEqual(self.redrive("--execute"), 4)
        for restore, unsent in ((restore_newer, 1), (restore_older, 0), (restore_newer, 0)):
            restore()
            self.assertEqual(self.redrive("--execute"), unsent)
        self.assertEqual([line.split()[-1] for line in self.new_jobs()[3:]], ["y", "x"])

    def test_a_letter_does_not_take_another_record_at_its_jobs_offset(self):
        self.reject_three_jobs()
        first, second, _ = (dict(json.loads(line)["headers"])
                            for line in self.ok("consume", f"dlq.{self.name}", "-e", "--json").lines)
        # As after an unclean election: the same topic has another record where the letter's job was.
        moved = {**first, "__dlq.errors.offset": "1"}
        self.assertNotEqual(first["__dlq.errors.checksum"], second["__dlq.errors.checksum"])
        self.ok("produce", f"dlq.{self.name}", "--json", stdin=json.dumps({"value": None, "headers": moved}))
        self.assertIn("another record has the job's offset", self.fails(1, "group", "redrive", self.name, "--execute").err)
        self.assertEqual(self.new_jobs(), ["a 1 h=1", "c 3 h=1", "d 4 h=1"])

    def test_a_member_reports_the_jobs_that_a_new_group_skips(self):
        self.configure("share.auto.offset.reset=latest")
        reader = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g",
                                   self.name, "--share"], stderr=subprocess.PIPE)
        self.addCleanup(reader.communicate)
        self.addCleanup(reader.kill)
        self.assertTrue(select.select([reader.stderr], [], [], 60)[0])
        self.assertIn(b"skips the jobs before offset 4", reader.stderr.readline())

    def test_names_missing_rights_on_the_queue_and_the_group(self):
        self.reject_three_jobs()
        for resource, words in (("-t", f"no right on the queue '{self.name}'"), ("-g", f"group '{self.name}': ")):
            acl = ("another", "--operation", "Read", resource, self.name)
            self.ok("acl", "add", *acl)
            self.addCleanup(self.ok, "acl", "remove", *acl)
            err = self.fails(1, "group", "redrive", self.name, "--execute").err
            self.assertIn(words, err)
            self.assertNotIn("--discard", err)

    def test_a_member_reports_jobs_that_were_deleted_unread(self):
        words = ("consume", self.name, "-g", self.name, "--share", "-c", 1)
        self.ok("group", "reset", self.name, "--share", "-t", self.name, "--to", 0, "--execute")
        self.assertEqual(self.ok(*words).err, "")
        self.ok("topic", "delete-records", self.name, "0:3")
        done = self.ok(*words)
        self.assertEqual(done.lines, ["4"])
        self.assertIn("offsets 1 to 2 were deleted", done.err)

    def test_a_letter_does_not_take_another_job_from_a_recreated_queue(self):
        self.reject_three_jobs()
        self.ok("topic", "delete", self.name)
        self.ok("topic", "create", self.name, "-p", 1)
        self.ok("produce", self.name, stdin="w\nx\ny\nz\n")
        self.ok("consume", self.name, "-g", self.name, "--share", "-c", 4)
        self.assertEqual(self.fails(1, "group", "redrive", self.name, "--execute").err.count("re-created since"), 3)
        self.assertEqual(self.new_jobs(), [])

    def test_a_letter_finds_its_job_in_a_copy_of_its_queue(self):
        worker = self.reject_three_jobs()
        worker.client.call("ShareGroupHeartbeat", 1, {**worker.member, "member_epoch": -1})
        backups = self.folder / "backups"
        self.ok("backup", "create", backups, "-t", self.name)
        self.ok("topic", "delete", self.name)
        self.ok("restore", backups, "-t", self.name)
        self.assertEqual(self.redrive("--execute"), 3)
        self.assertEqual([line.split()[:2] for line in self.new_jobs()], [["a", "1"], ["c", "3"], ["d", "4"]])

    def test_a_job_with_a_future_timestamp_is_found(self):
        self.ok("topic", "create", f"dlq.{self.name}", "-p", 1, "-c", "errors.deadletterqueue.group.enable=true")
        self.ok("config", "set", "topic", self.name, "message.timestamp.after.max.ms=9000000000000")
        self.ok("produce", self.name, "--json", stdin=json.dumps({"value": "later", "timestamp": 4_000_000_000_000}))
        self.configure(f"errors.deadletterqueue.topic.name=dlq.{self.name}")
        self.worker_with_all_jobs().acknowledge(ACCEPT, ACCEPT, ACCEPT, ACCEPT, REJECT)
        self.assertEqual(self.redrive("--execute"), 1)

    def test_sends_nothing_without_the_right_to_store_its_progress(self):
        self.reject_three_jobs()
        self.ok("acl", "add", "ANONYMOUS", "--operation", "Describe", "-g", f"moldau-redrive-{self.name}")
        self.assertIn("allowed", self.fails(1, "group", "redrive", self.name, "--execute").err)
        self.assertEqual(self.new_jobs(), [])

    def test_gives_up_after_the_timeout_and_loses_no_job(self):
        self.reject_three_jobs()
        # The first write puts this client far above its quota, so the broker doesn't read its next one for minutes.
        self.ok("quota", "set", "--client-id", self.name, "producer_byte_rate=1")
        words = ("-X", f"client.id={self.name}", "--timeout", 2000, "group", "redrive", self.name, "--execute")
        started = time.monotonic()
        self.assertRegex(self.fails(1, *words).err, "(?i)timed? ?out|within")
        # The producer's own timeouts are 60 and 120 seconds.
        self.assertLess(time.monotonic() - started, 55)
        self.assertEqual(self.redrive("--execute"), 3)

    def test_jobs_that_a_pipe_s_reader_has_not_taken_stay_in_the_queue(self):
        member = [os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g", self.name, "--share"]
        first = subprocess.run(["sh", "-c", '"$@" | head -n 1', "sh", *member], capture_output=True, text=True, timeout=60)
        self.assertEqual((first.stdout, first.stderr), ("1\n", ""))
        self.assertEqual(sorted(self.ok(*member[3:], "-c", 3).lines), ["2", "3", "4"])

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
