import functools
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import tempfile
import time
import unittest
from contextlib import contextmanager
from pathlib import Path

from testbed import tool
from testbed.cases import KIND, start_broker, with_moldau_only
from testbed.ports import free_port
from testbed.waiting import wait_until

SECONDS = 60


class Mirror(unittest.TestCase):
    """Two clusters for all tests; each test has topics and groups of its own."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-cli-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.source = cls.start("source", KIND)
        cls.target = cls.start("target", "moldau")

    @classmethod
    def start(cls, name, kind):
        return start_broker(cls, kind, cls.folder / name, {"num.partitions": "1"})

    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1].removeprefix("test_")

    def at(self, broker, *words, stdin="", code=0):
        done = tool.against(broker, *words, stdin=stdin)
        self.assertEqual(done.code, code, done.out + done.err)
        return done

    def words(self, *words):
        return ("mirror", self.source.bootstrap, self.target.bootstrap, "--group", self.name, *words)

    def mirror(self, *words, code=0):
        done = tool.run("--output", "json", *self.words(*words))
        self.assertEqual(done.code, code, done.out + done.err)
        return done

    def copied(self, *words):
        """Records that a run copied, and those that it found there, by topic."""
        return {t["topic"]: (t["records"], t["already_there"]) for t in self.mirror("--once", *words).json["topics"]}

    def follow(self, *words):
        """A mirror that goes on until it is ended."""
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], *map(str, self.words(*words))], stdin=subprocess.DEVNULL,
                                   stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    @contextmanager
    def halted(self, process):
        """What happens within happens between two looks of the mirror."""
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)

    def interrupted(self, process):
        process.send_signal(signal.SIGINT)
        out, _ = process.communicate(timeout=SECONDS)
        self.assertEqual(process.returncode, 0, out)
        return out

    def fill(self, topic, count, first=0, partitions=3):
        """Records with keys, headers and timestamps of their own, some without a value."""
        lines = "".join(json.dumps({"key": f"k{n}", "value": None if n % 7 == 0 else f"value {n}", "partition": n % partitions,
                                    "headers": [["n", str(n)], ["null", None], ["n", "again"]],
                                    "timestamp": 1_700_000_000_000 + n}) + "\n" for n in range(first, first + count))
        self.at(self.source, "produce", topic, "--json", stdin=lines)

    def records(self, broker, topic, offsets=False):
        """All that a reader gets, by partition and in order; without offsets, which the copy has of its own."""
        out = {}
        for line in self.at(broker, "consume", topic, "-e", "--json").lines:
            record = json.loads(line)
            del record["topic"]
            if not offsets:
                del record["offset"]
            out.setdefault(record["partition"], []).append(record)
        return out

    def assert_same(self, topic, copy=None):
        self.assertEqual(self.records(self.source, topic), self.records(self.target, copy or topic))

    wait_for = staticmethod(functools.partial(wait_until, seconds=SECONDS))

    @staticmethod
    def stored_bytes(broker, topic):
        return sum(segment.stat().st_size for segment in broker.data.glob(f"{topic}-*/*.log"))

    def count(self, broker, topic):
        done = tool.run("consume", topic, "-e", "-f", "x", bootstrap=broker.bootstrap)
        return len(done.out) if done.code == 0 else 0

    def test_keeps_partitions_keys_headers_timestamps_and_properties(self):
        self.at(self.source, "topic", "create", self.name, "-p", 3, "-c", "retention.ms=-1", "-c", "max.message.bytes=77777",
                "-c", "message.timestamp.after.max.ms=123456789")
        self.fill(self.name, 300)
        self.assertEqual(self.copied("-t", self.name), {self.name: (300, 0)})
        self.assert_same(self.name)
        made, = self.at(self.target, "--output", "json", "topic", "describe", self.name).json
        self.assertEqual(len(made["partitions"]), 3)
        # What could refuse the copied records stays behind.
        self.assertEqual(made["configs"], {"retention.ms": "-1", "max.message.bytes": "77777",
                                           "message.timestamp.type": "CreateTime",
                                           "message.timestamp.before.max.ms": str(2**63 - 1),
                                           "message.timestamp.after.max.ms": str(2**63 - 1)})

    def test_copies_records_from_the_future(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1, "-c", f"message.timestamp.after.max.ms={2**63 - 1}")
        # As a producer with microseconds makes it.
        record = {"key": None, "value": "ahead", "timestamp": int(time.time() * 1e6)}
        self.at(self.source, "produce", self.name, "--json", stdin=json.dumps(record))
        self.assertEqual(self.copied("-t", self.name), {self.name: (1, 0)})
        self.assert_same(self.name)

    def test_goes_on_where_it_stopped(self):
        self.at(self.source, "topic", "create", self.name, "-p", 3)
        self.fill(self.name, 100)
        self.assertEqual(self.copied("-t", self.name), {self.name: (100, 0)})
        self.assertEqual(self.copied("-t", self.name), {self.name: (0, 0)})
        self.fill(self.name, 50, first=100)
        self.assertEqual(self.copied("-t", self.name), {self.name: (50, 0)})
        self.assert_same(self.name)

    @with_moldau_only
    def test_killed_it_neither_loses_nor_doubles(self):
        self.at(self.source, "topic", "create", self.name, "-p", 3)
        total = copied = kills_in_mid_copy = 0
        # A mirror may finish between two looks at it. Such a round proves nothing, so it doesn't count.
        for _ in range(12):
            if total - copied < 5_000:
                self.fill(self.name, 8_000, first=total)
                total += 8_000
            size = self.stored_bytes(self.target, self.name)
            # So long an interval that all that the killed run copied has to be known again.
            process = self.follow("-t", self.name, "--commit-interval", 100_000, "--destination-property", "batch.size=2000")
            self.wait_for("a part is copied", lambda: self.stored_bytes(self.target, self.name) > size + 20_000, interval=0.001)
            process.kill()
            process.wait()
            before, copied = copied, self.count(self.target, self.name)
            kills_in_mid_copy += before < copied < total
            if kills_in_mid_copy == 4:
                break
        self.assertEqual(kills_in_mid_copy, 4, "too few kills came while the mirror was copying")
        records, found = self.copied("-t", self.name)[self.name]
        self.assertEqual(records + found, total)
        self.assertGreaterEqual(found, copied)
        self.assert_same(self.name)

    def test_follows_new_records_topics_and_partitions(self):
        one, two = f"{self.name}_one", f"{self.name}_two"
        self.at(self.source, "topic", "create", one, "-p", 1)
        process = self.follow("--regex", f"{self.name}_.*", "--refresh-interval", 200)
        self.fill(one, 10, partitions=1)
        self.wait_for("records are copied", lambda: self.count(self.target, one) == 10)
        self.at(self.source, "topic", "create", two, "-p", 2)
        self.fill(two, 10, partitions=2)
        self.wait_for("a new topic is copied", lambda: self.count(self.target, two) == 10)
        self.at(self.source, "topic", "alter", one, "-p", 3)
        self.fill(one, 20, first=10, partitions=3)
        self.wait_for("new partitions are copied", lambda: self.count(self.target, one) == 30)
        self.at(self.source, "topic", "delete", two)
        self.fill(one, 5, first=30, partitions=3)
        self.wait_for("a deleted topic doesn't hold up the others", lambda: self.count(self.target, one) == 35)
        # The look at the source that finds this topic finds the other one gone.
        self.at(self.source, "topic", "create", f"{self.name}_three", "-p", 1)
        self.fill(f"{self.name}_three", 1, partitions=1)
        self.wait_for("it looks at the source again", lambda: self.count(self.target, f"{self.name}_three") == 1)
        self.assertIn("has deleted topic", self.interrupted(process))
        self.assert_same(one)

    def test_selects_by_name_and_pattern(self):
        for topic in ("a_1", "a_2", "b_1", "c_1"):
            self.at(self.source, "topic", "create", f"{self.name}_{topic}", "-p", 1)
        found = self.copied("--regex", f"{self.name}_a_.*", "--exclude", ".*_2", "-t", f"{self.name}_c_1")
        self.assertEqual(sorted(found), [f"{self.name}_a_1", f"{self.name}_c_1"])
        self.assertIn("did you mean", self.mirror("-t", f"{self.name}_a_3", "--once", code=1).err)
        self.assertIn("isn't a regular expression", self.mirror("--regex", "(", code=2).err)
        self.assertIn("--regex '.*'", self.mirror(code=2).err)
        # A reader's commit makes the group coordinator's topic.
        self.fill(f"{self.name}_a_1", 1, partitions=1)
        self.at(self.source, "consume", f"{self.name}_a_1", "-g", self.name, "-o", "beginning", "-c", 1)
        self.assertIn("is an internal topic", self.mirror("-t", "__consumer_offsets", code=2).err)

    def test_one_cluster_needs_a_prefix(self):
        self.at(self.source, "topic", "create", self.name, "-p", 2)
        self.fill(self.name, 20, partitions=2)
        words = ("mirror", self.source.bootstrap, self.source.bootstrap, "-t", self.name, "--once", "-g", self.name)
        done = tool.run(*words)
        self.assertEqual(done.code, 2)
        self.assertIn("--prefix", done.err)
        done = tool.run(*words, "--prefix", "copy-")
        self.assertEqual(done.code, 0, done.err)
        self.assertEqual(self.records(self.source, self.name), self.records(self.source, f"copy-{self.name}"))

    def test_begins_where_told(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        self.assertEqual(self.copied("-t", self.name, "-o", "end"), {self.name: (0, 0)})
        self.assertEqual(self.copied("-t", self.name, "-o", "@1700000000007", "--restart"), {self.name: (3, 0)})
        self.assertIn("can't begin at", self.mirror("-t", self.name, "-o", "soon", "--restart", code=2).err)

    def test_from_the_end_on_copies_whole_what_appears_later(self):
        one, two = f"{self.name}_one", f"{self.name}_two"
        self.at(self.source, "topic", "create", one, "-p", 1)
        process = self.follow("--regex", f"{self.name}_.*", "-o", "end", "--refresh-interval", 200)

        def has_begun():
            self.fill(one, 1, partitions=1)
            return self.count(self.target, one) > 0

        self.wait_for("it copies", has_begun)
        with self.halted(process):
            self.at(self.source, "topic", "create", two, "-p", 1)
            self.fill(two, 10, partitions=1)
            self.at(self.source, "topic", "alter", one, "-p", 2)
            self.fill(one, 10, partitions=2)
        self.wait_for("the new topic is copied", lambda: self.count(self.target, two) == 10)
        self.wait_for("the new partition is copied", lambda: len(self.records(self.target, one).get(1, [])) == 5)
        self.interrupted(process)

    def test_a_partition_that_was_added_between_two_runs_is_copied_from_its_start(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.copied("-t", self.name, "-o", "end")
        self.at(self.source, "topic", "alter", self.name, "-p", 3)
        self.fill(self.name, 9)
        self.assertEqual(self.copied("-t", self.name, "-o", "end"), {self.name: (9, 0)})

    def test_the_advice_for_a_recreated_topic_repeats_no_other_topic(self):
        one, two = f"{self.name}_one", f"{self.name}_two"
        both = ("--regex", f"{self.name}_.*")
        self.at(self.source, "topic", "create", one, two, "-p", 1)
        self.fill(two, 10, partitions=1)
        self.copied(*both)
        self.at(self.source, "topic", "delete", one)
        self.at(self.source, "topic", "create", one, "-p", 1)
        self.fill(one, 5, partitions=1)
        advice, = re.findall(r"\((-t .*?)\)", self.mirror(*both, "--once", code=2).err)
        self.mirror(*advice.split())
        self.copied(*both)
        self.assertEqual((self.count(self.target, one), self.count(self.target, two)), (5, 10))

    def test_a_cycle_of_two_mirrors_is_stopped(self):
        there = ("--regex", f".*{self.name}", "--prefix", "east.")
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        for _ in range(2):
            self.copied(*there)
            back = tool.run("mirror", self.target.bootstrap, self.source.bootstrap, "--group", self.name, "--once",
                            "--regex", f".*{self.name}", "--prefix", "west.")
            self.assertEqual(back.code, 0, back.err)
        self.assertIn("--exclude", self.mirror(*there, "--once", code=2).err)
        self.assertEqual(list(self.copied(*there, "--exclude", "west[.].*")), [self.name])

    def test_a_copy_without_resume_points_is_not_copied_again(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        self.copied("-t", self.name)
        # As the brokers do after offsets.retention.minutes.
        self.at(self.target, "group", "delete-offsets", self.name, "-t", self.name)
        self.assertIn("--restart", self.mirror("-t", self.name, "--once", code=2).err)
        self.assertEqual(self.count(self.target, self.name), 10)
        self.assertEqual(self.copied("-t", self.name, "--restart"), {self.name: (10, 0)})

    def test_begins_at_the_end_beside_what_others_have_written(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        self.at(self.target, "topic", "create", self.name, "-p", 1)
        self.at(self.target, "produce", self.name, stdin="another's\n")
        done = self.mirror("-t", self.name, "--once", "-o", "end")
        self.assertIn("copying begins at offset 10", done.err)
        self.fill(self.name, 3, first=10, partitions=1)
        self.assertEqual(self.copied("-t", self.name), {self.name: (3, 0)})

    def test_the_newest_value_of_a_compacted_copy_stays_the_newest(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1, "-c", "cleanup.policy=compact")
        self.copied("-t", self.name)
        old, new = (json.dumps({"key": "k", "value": value, "timestamp": 1_700_000_000_000}) + "\n"
                    for value in ("old", "new"))
        self.at(self.source, "produce", self.name, "--json", stdin=old + new)
        # What compaction leaves of the two that a killed mirror had copied.
        self.at(self.target, "produce", self.name, "--json", stdin=new)
        self.copied("-t", self.name)
        self.assertEqual(self.at(self.target, "consume", self.name, "-e").lines[-1], "new")

    def test_a_topic_made_again_while_it_runs_stops_it(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        process = self.follow("-t", self.name, "--refresh-interval", 200)
        self.wait_for("records are copied", lambda: self.count(self.target, self.name) == 10)
        with self.halted(process):
            self.at(self.source, "topic", "delete", self.name)
            self.at(self.source, "topic", "create", self.name, "-p", 1)
            self.fill(self.name, 20, partitions=1)
        out, _ = process.communicate(timeout=SECONDS)
        self.assertEqual(process.returncode, 2, out)
        self.assertIn("deleted and made again", out)

    def test_resume_points_of_another_source_are_not_taken(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        self.copied("-t", self.name)
        self.at(self.source, "topic", "delete", self.name)
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 5, partitions=1)
        done = self.mirror("-t", self.name, "--once", code=2)
        self.assertIn("deleted and made again", done.err)
        self.assertEqual(self.copied("-t", self.name, "--restart"), {self.name: (5, 0)})

    @with_moldau_only
    def test_a_second_mirror_on_a_group_stops(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 1, partitions=1)
        first = self.follow("-t", self.name, "--commit-interval", 100)
        self.wait_for("the first has begun", lambda: self.count(self.target, self.name) == 1)
        self.fill(self.name, 1, first=1, partitions=1)
        self.wait_for("it goes on", lambda: self.count(self.target, self.name) >= 2)
        second = self.follow("-t", self.name, "--commit-interval", 100)
        both = [first, second]
        number = 2

        def one_ended():
            nonlocal number
            self.fill(self.name, 1, first=number, partitions=1)
            number += 1
            return any(process.poll() is not None for process in both)

        self.wait_for("one of them stops", one_ended)
        ended = next(process for process in both if process.poll() is not None)
        out, _ = ended.communicate(timeout=SECONDS)
        self.assertEqual(ended.returncode, 1, out)
        self.assertIn("another mirror", out)

    @with_moldau_only
    def test_finding_a_new_topic_it_still_knows_another_mirrors_points(self):
        one, two = f"{self.name}_one", f"{self.name}_two"
        self.at(self.source, "topic", "create", one, "-p", 1)
        self.fill(one, 1, partitions=1)
        first = self.follow("--regex", f"{self.name}_.*", "--commit-interval", 100_000, "--refresh-interval", 200)
        self.wait_for("the first has begun", lambda: self.count(self.target, one) == 1)
        self.assertEqual(self.copied("-t", one), {one: (0, 1)})
        self.at(self.source, "topic", "create", two, "-p", 1)
        out, _ = first.communicate(timeout=SECONDS)
        self.assertEqual(first.returncode, 1, out)
        self.assertIn("another mirror", out)

    def test_records_that_the_source_deleted_are_told_of(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 10, partitions=1)
        self.copied("-t", self.name)
        self.fill(self.name, 10, first=10, partitions=1)
        self.at(self.source, "topic", "delete-records", self.name, "0:15")
        done = self.mirror("-t", self.name, "--once")
        self.assertIn("deleted offsets 10 to 14", done.err)
        self.assertEqual(done.json["topics"][0]["records"], 5)

    @with_moldau_only
    def test_goes_on_after_its_copy_was_restored(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.at(self.source, "produce", self.name, stdin="a\nb\nc\n")
        # The position in the source then lies beyond the copy's end.
        self.at(self.source, "topic", "delete-records", self.name, "0:2")
        self.copied("-t", self.name)
        self.at(self.target, "backup", "create", self.folder / self.name, "-t", self.name)
        restored = self.start("restored", "moldau")
        self.at(restored, "restore", self.folder / self.name)
        self.at(self.source, "produce", self.name, stdin="d\n")
        done = tool.run("mirror", self.source.bootstrap, restored.bootstrap, "-g", self.name, "-t", self.name, "--once")
        self.assertEqual(done.code, 0, done.err)
        self.assertEqual(self.records(restored, self.name), self.records(self.source, self.name))

    @with_moldau_only
    def test_a_rejoin_names_the_filters_that_match_nothing(self):
        empty = self.start("rejoined", "moldau")
        done = tool.run("mirror", "rejoin", self.source.bootstrap, empty.bootstrap, "-t", "typo", "--exclude", "slip")
        for name in ("typo", "slip"):
            self.assertIn(f"'{name}' matches no topic", done.err)

    def test_a_destination_that_refuses_a_record_stops_it(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.at(self.target, "topic", "create", self.name, "-p", 1, "-c", "max.message.bytes=500")
        self.at(self.source, "produce", self.name, stdin="x" * 1000 + "\n")
        done = self.mirror("-t", self.name, "--once", code=1)
        self.assertIn(f"writing to partition 0 of '{self.name}'", done.err)
        self.assertIn("--codec", done.err)
        copied, = done.json["topics"]
        self.assertEqual((copied["records"], copied["bytes"]), (0, 0))

    @with_moldau_only
    def test_what_the_destination_refused_comes_with_a_later_run(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.at(self.target, "topic", "create", self.name, "-p", 1, "-c", "max.message.bytes=500")
        values = [f"value {n}" for n in range(40)]
        values[7] = "x" * 1000
        # A batch at the source each, so that the copying goes on behind the one that fails.
        for value in values:
            self.at(self.source, "produce", self.name, stdin=value + "\n")
        for _ in range(2):
            self.mirror("-t", self.name, "--once", "--destination-property", "batch.size=1", code=1)
        self.at(self.target, "topic", "alter", self.name, "-c", "max.message.bytes=5000")
        self.mirror("-t", self.name, "--once")
        # Nothing behind it was copied before: what is newest at the source is newest here.
        self.assertEqual(self.at(self.target, "consume", self.name, "-e").lines, values)

    def test_a_cluster_that_is_not_there_is_named(self):
        port = free_port()
        done = tool.run("--timeout", 1000, "mirror", self.source.bootstrap, f"127.0.0.1:{port}", "-t", "x")
        self.assertEqual(done.code, 1)
        self.assertIn(f"destination: 127.0.0.1:{port}", done.err)

    def test_an_interrupt_ends_it_while_it_connects(self):
        with socket.create_server(("127.0.0.1", 0)) as silent:
            silent.settimeout(SECONDS)
            process = subprocess.Popen([os.environ["MOLDAU_BIN"], "mirror", f"127.0.0.1:{silent.getsockname()[1]}",
                                        self.target.bootstrap, "-t", "x"], stdin=subprocess.DEVNULL)
            self.addCleanup(process.wait)
            self.addCleanup(process.kill)
            connection, _ = silent.accept()
            with connection:
                process.send_signal(signal.SIGINT)
                self.assertEqual(process.wait(timeout=SECONDS), 130)

    @with_moldau_only
    def test_a_second_interrupt_gives_up_on_a_destination_that_does_not_answer(self):
        self.at(self.source, "topic", "create", self.name, "-p", 1)
        self.fill(self.name, 1, partitions=1)
        process = self.follow("-t", self.name, "--destination-property", "default.api.timeout.ms=3000")
        self.wait_for("records are copied", lambda: self.count(self.target, self.name) == 1)
        with self.halted(self.target.process):
            self.fill(self.name, 1, first=1, partitions=1)
            # Each after a while: the record has to be on its way by then, and signals that wait count as one.
            for _ in range(2):
                time.sleep(1)
                process.send_signal(signal.SIGINT)
            out, _ = process.communicate(timeout=SECONDS)
        self.assertEqual(process.returncode, 0, out)

    @with_moldau_only
    def test_survives_restarts_of_both_sides(self):
        self.at(self.source, "topic", "create", self.name, "-p", 3)
        process = self.follow("-t", self.name, "--commit-interval", 100, "--refresh-interval", 500)
        self.fill(self.name, 1000)
        self.wait_for("records are copied", lambda: self.count(self.target, self.name) == 1000)
        self.target.restart(hard=True)
        self.fill(self.name, 1000, first=1000)
        self.wait_for("after the destination's", lambda: self.count(self.target, self.name) == 2000)
        self.source.restart(hard=True)
        self.fill(self.name, 1000, first=2000)
        self.wait_for("after the source's", lambda: self.count(self.target, self.name) == 3000)
        self.interrupted(process)
        self.assert_same(self.name)


if __name__ == "__main__":
    unittest.main()
