"""Applications as processes of their own against a broker: killed, moved to another machine's folder, and shared.

Needs MOLDAU_BIN and MOLDAU_STREAMS_PROGRAMS, the folder of the applications.
"""

import contextlib
import json
import os
import signal
import subprocess
import time
import unittest
from collections import Counter, defaultdict
from pathlib import Path

from testbed.cases import FaultTest
from testbed.process import die_with_parent

PARTITIONS = 2
KILLS = int(os.environ.get("MOLDAU_KILLS") or 8)


def program(name):
    return Path(os.environ["MOLDAU_STREAMS_PROGRAMS"]) / f"streams_{name}"


class Instance:
    """A running application, `count`. Its commits come every `commit_ms`."""

    def __init__(self, test, broker, folder, what="word_count", commit_ms=200, threads=1, properties=()):
        self.test = test
        self.out = test.folder / f"instance-{len(test.instances)}.out"
        with open(self.out, "wb") as out:
            self.process = subprocess.Popen(
                [program(what), broker.bootstrap, "count", str(test.folder / folder), str(commit_ms), str(threads),
                 *properties],
                stdout=out, stderr=subprocess.STDOUT, preexec_fn=die_with_parent)
        test.instances.append(self)
        test.addCleanup(self.kill)

    def said(self):
        return self.out.read_text(errors="replace")

    def restored(self):
        """How many records of the changelogs were read again, by partition."""
        lines = [line.split() for line in self.said().splitlines() if line.startswith("restored words")]
        return {int(partition): int(end) - int(begin) for _, _, partition, begin, end in lines}

    def status(self) -> tuple[int, ...]:
        """Whether it has settled, and its numbers of tasks, standbys and promotions."""
        def answers() -> list[str]:
            return [line for line in self.said().split("\n")[:-1] if line.startswith("status ")]
        self.test.until("it has started", lambda: "started" in self.said())
        known = len(answers())
        self.process.send_signal(signal.SIGUSR1)
        self.test.until("it tells its status", lambda: len(answers()) > known)
        return tuple(int(word) for word in answers()[-1].split()[1:])

    def kill(self):
        self.process.kill()
        self.process.wait()

    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        self.test.assertEqual(self.process.wait(60), 0, self.said())


class StreamsTest(FaultTest):
    topics = ()
    partitions = PARTITIONS

    def setUp(self):
        super().setUp()
        self.instances = []
        self.broker = self.broker_on(self.folder / "broker")
        self.broker.start()
        for topic in self.topics:
            self.tool(self.broker, "topic", "create", topic, "-p", self.partitions)


class WordCount(StreamsTest):
    topics = ("lines", "counts")

    def setUp(self):
        super().setUp()
        self.expected = Counter()

    def write(self, words):
        self.expected.update(words)
        self.tool(self.broker, "produce", "lines", stdin="".join(f"{word}\n" for word in words))

    def counts(self):
        """The last count of each word."""
        done = self.tool(self.broker, "consume", "counts", "-e", "-f", "%k %s\\n")
        return {word: int(count) for word, count in (line.split() for line in done.lines)}

    def until_counted(self):
        self.until(f"the counts are right; {[each.said()[-600:] for each in self.instances]}",
                   lambda: self.counts() == self.expected, 60)

    def is_committed(self):
        described, = self.tool(self.broker, "--output", "json", "group", "describe", "count").json
        return all(each["committed"] == each["end"] or each["end"] == 0 for each in described["partitions"])

    def test_a_global_application_commits_at_exit(self):
        instance = Instance(self, self.broker, "here", commit_ms=3_600_000)
        self.write(["a", "b", "a"])
        self.until_counted()
        instance.process.send_signal(signal.SIGINT)
        self.assertEqual(instance.process.wait(60), 0, instance.said())
        self.assertTrue(self.is_committed())

    def test_the_threads_of_the_library_and_of_rocksdb_block_signals(self):
        instance = Instance(self, self.broker, "here", threads=2)
        self.write(["a"])
        self.until_counted()
        blocks = defaultdict(set)
        for thread in Path(f"/proc/{instance.process.pid}/task").iterdir():
            # A thread that looks up a name may end at any moment.
            with contextlib.suppress(OSError):
                status = dict(line.split(":", 1) for line in (thread / "status").read_text().splitlines())
                is_blocked = int(status["SigBlk"], 16) >> (signal.SIGHUP - 1) & 1
                blocks["main" if thread.name == str(instance.process.pid) else "other"].add(is_blocked)
        self.assertEqual(blocks, {"main": {0}, "other": {1}})

    def test_counts_go_on_after_a_kill_and_only_the_missing_tail_is_read_again(self):
        first = Instance(self, self.broker, "here")
        self.write(["a", "b", "a"] * 20)
        self.until_counted()
        first.stop()
        killed = Instance(self, self.broker, "here")
        self.write(["b", "c"] * 10)
        self.until_counted()
        self.until("everything is committed", self.is_committed)
        killed.kill()
        again = Instance(self, self.broker, "here")
        self.write(["c"])
        self.until_counted()
        self.assertEqual(sum(again.restored().values()), 0, again.said())
        again.stop()
        # On another machine everything is read, and then only the tail here.
        elsewhere = Instance(self, self.broker, "there")
        self.write(["a", "d"])
        self.until_counted()
        self.assertGreaterEqual(sum(elsewhere.restored().values()), 3, elsewhere.said())
        elsewhere.stop()
        back = Instance(self, self.broker, "here")
        self.write(["d"])
        self.until_counted()
        self.assertEqual(sum(back.restored().values()), 2, back.said())
        back.stop()


class Standbys(WordCount):
    """With several threads and stores on disk, which the simulator has not."""
    partitions = 4
    test_counts_go_on_after_a_kill_and_only_the_missing_tail_is_read_again = None

    def start(self, folder: str) -> Instance:
        return Instance(self, self.broker, folder, threads=2,
                        properties=["num.standby.replicas=1", "acceptable.recovery.lag=0", "heartbeat.interval.ms=200"])

    def test_tasks_move_to_a_new_instance_and_take_over_from_a_closed_one_without_a_restore(self) -> None:
        words = [f"w{number}" for number in range(40)]
        first = self.start("here")
        self.write(words)
        self.until_counted()
        self.until("everything is committed", self.is_committed)
        second = self.start("there")
        self.until("each instance has half of the tasks and the other's standbys",
                   lambda: first.status()[:3] == second.status()[:3] == (1, 4, 2), 60)
        first.stop()
        self.write(words)
        self.until_counted()
        self.until("it runs all tasks", lambda: second.status()[:3] == (1, 8, 0))
        self.assertGreaterEqual(second.status()[3], 4, second.said())
        restores = [line.split() for line in second.said().splitlines() if line.startswith("restored words")]
        self.assertEqual({int(end) - int(begin) for *_, begin, end in restores}, {0}, second.said())
        second.stop()


class Reset(WordCount):
    test_counts_go_on_after_a_kill_and_only_the_missing_tail_is_read_again = None

    def test_an_application_counts_from_the_beginning_though_its_folder_stays(self):
        running = Instance(self, self.broker, "here")
        self.write(["a", "b", "a"])
        self.until_counted()
        self.until("everything is committed", self.is_committed)
        running.kill()
        own = ["count-words-changelog", "count-words-repartition"]
        shown = self.tool(self.broker, "--output", "json", "streams", "reset", "count").json
        self.assertEqual((shown["deleted_topics"], shown["done"]), (own, False))
        refused = subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "streams", "reset", "count",
                                  "--execute"], text=True, capture_output=True, timeout=60)
        self.assertEqual(refused.returncode, 1)
        self.assertIn("stop all instances first", refused.stderr)
        self.assertTrue(self.is_committed())
        self.tool(self.broker, "streams", "reset", "count", "--execute", "--force")
        again = Instance(self, self.broker, "here")
        self.until("all is counted a second time",
                   lambda: len(self.tool(self.broker, "consume", "counts", "-e").lines) == 6, 60)
        self.assertEqual(self.counts(), self.expected)
        again.stop()

    def test_inputs_that_keep_their_offsets_do_not_miss_the_deleted_changelog(self):
        running = Instance(self, self.broker, "here")
        self.write(["a", "b", "a"])
        self.until_counted()
        self.until("everything is committed", self.is_committed)
        running.stop()
        self.tool(self.broker, "streams", "reset", "count", "--topic", "lines", "--internal-topic",
                  "count-words-changelog", "--execute", "--force")
        again = Instance(self, self.broker, "here")
        self.until("all is counted a second time",
                   lambda: len(self.tool(self.broker, "consume", "counts", "-e").lines) == 6, 60)
        self.assertEqual(self.counts(), self.expected)
        again.stop()

    def test_the_topics_of_foreign_key_joins_are_deleted_too(self) -> None:
        own = ["count-KTABLE-FK-JOIN-SUBSCRIPTION-REGISTRATION-0000000006-topic",
               "count-link-subscription-registration-topic", "count-link-subscription-response-topic"]
        for topic in [*own, "count-other-topic"]:
            self.tool(self.broker, "topic", "create", topic)
        shown = self.tool(self.broker, "--output", "json", "streams", "reset", "count").json
        self.assertEqual(shown["deleted_topics"], own)

    def test_skipping_the_input_needs_its_topics_before_the_first_commit(self):
        self.tool(self.broker, "topic", "create", "count-words-changelog")
        self.write(["a"])
        skip = ["streams", "reset", "count", "--to", "latest", "--execute"]
        refused = subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, *skip], text=True,
                                 capture_output=True, timeout=60)
        self.assertNotEqual(refused.returncode, 0)
        self.assertIn("name them with --topic", refused.stderr)
        self.tool(self.broker, *skip, "--topic", "lines")
        self.assertTrue(self.is_committed())


class KilledInAWindow(StreamsTest):
    """Kafka's at_least_once: records are never lost, and may come again after a failure."""

    topics = ("numbers", "seen")

    def write(self):
        """Words with numbers of their own, ten seconds later than the last: most kills are in the middle of a minute."""
        records = []
        for _ in range(100):
            number, word = len(self.numbers), f"word-{self.random.randrange(5)}"
            time_ms = self.begun_ms + len(self.instances) * 10_000 + self.random.randrange(10_000)
            self.numbers.append(f"{word}@{time_ms // 60_000}")
            records.append(json.dumps({"key": str(number), "value": f"{word} {number}", "timestamp": time_ms}))
        self.tool(self.broker, "produce", "numbers", "--json", stdin="\n".join(records))

    def seen(self):
        """By word and minute: how many records counted, and the numbers that came."""
        done = self.tool(self.broker, "consume", "seen", "-e", "-f", "%k %s\\n")
        lines = [line.split() for line in done.lines]
        return {of: (int(records), {int(number) for number in numbers}) for of, records, *numbers in lines}

    def test_two_instances_count_all_though_one_is_killed_again_and_again(self):
        folders = ("one", "two")
        self.numbers = []
        self.begun_ms = int(time.time()) // 60 * 60_000
        running = [Instance(self, self.broker, folder, "seen_numbers") for folder in folders]
        for kill in range(KILLS):
            self.write()
            # In the middle of the work, wherever that is.
            time.sleep(self.random.uniform(0, 0.5))
            running[kill % 2].kill()
            running[kill % 2] = Instance(self, self.broker, folders[kill % 2], "seen_numbers")
        expected = defaultdict(set)
        for number, of in enumerate(self.numbers):
            expected[of].add(number)
        self.until(f"all numbers are seen; {[each.said()[-600:] for each in running]}",
                   lambda: {of: numbers for of, (_, numbers) in self.seen().items()} == expected, 60)
        for of, (records, numbers) in self.seen().items():
            self.assertGreaterEqual(records, len(numbers), of)
        for instance in running:
            instance.stop()
        self.check_stores([self.folder / folder / "count" for folder in folders])

    def check_stores(self, folders):
        """Each store holds what its changelog does, up to the offset that it names, and one of them goes to the end."""
        for partition in range(PARTITIONS):
            changes = [line.split() for line in self.tool(
                self.broker, "consume", "count-seen-changelog", "-p", partition, "-e", "--key-type", "hex", "--value-type",
                "hex", "-f", "%o %k %T %s\\n").lines]
            self.assertTrue(changes)
            positions = []
            for folder in folders:
                if not (folder / f"1_{partition}").exists():
                    continue
                done = subprocess.run([program("store_rows"), folder, "1", str(partition), "seen"], text=True,
                                      capture_output=True, timeout=60)
                self.assertEqual((done.returncode, done.stderr), (0, ""))
                position, *rows = done.stdout.splitlines()
                positions.append(int(position))
                before = {key: f"{key} {time_ms} {value}" for offset, key, time_ms, value in changes
                          if int(offset) < int(position)}
                self.assertEqual(rows, [before[key] for key in sorted(before)])
            self.assertEqual(max(positions), int(changes[-1][0]) + 1)


if __name__ == "__main__":
    unittest.main()
