"""The long run's checks find lost, repeated and changed records and growing series; its faults follow from the seed."""

import itertools
import json
import os
import random
import tempfile
import unittest
from collections import Counter
from pathlib import Path

from tests.soak.long_run import faults, records, resources
from tests.soak.long_run.records import BUCKETS, PARTITIONS, Output, WrongRecord, size_of

COUNT = 3 * BUCKETS
ACKNOWLEDGED = Counter(dict.fromkeys(range(PARTITIONS), COUNT))
ALL = [(partition, sequence) for sequence in range(COUNT) for partition in range(PARTITIONS)]


class RecordCases:
    """A subclass has `new_output`, and `line_of` for a record as its reader prints it."""

    def check(self, places, output=None):
        output = output or self.new_output()
        for partition, sequence in places:
            output.add(self.line_of(partition, sequence, size_of(partition, sequence)).encode())
        output.check_complete(ACKNOWLEDGED)
        return output

    def test_accepts_every_record_once(self):
        output = self.check(ALL)
        self.assertTrue(output.has_reached(ACKNOWLEDGED))
        self.assertFalse(output.has_reached(ACKNOWLEDGED + Counter([2])))

    def test_finds_a_dropped_record(self):
        for at in (0, len(ALL) // 2, len(ALL) - 1):
            partition, sequence = ALL[at]
            with self.assertRaisesRegex(WrongRecord, f"record {sequence} of partition {partition} is missing"):
                self.check(ALL[:at] + ALL[at + 1:])

    def test_finds_a_doubled_record(self):
        for at, again in ((0, 1), (0, len(ALL)), (700, 900), (len(ALL) - 1, len(ALL))):
            with self.assertRaisesRegex(WrongRecord, "is repeated"):
                self.check([*ALL[:again], ALL[at], *ALL[again:]])

    def test_finds_a_record_that_was_never_acknowledged(self):
        with self.assertRaisesRegex(WrongRecord, f"record {COUNT} of partition 1 was never acknowledged"):
            self.check([*ALL, (1, COUNT)])

    def test_finds_a_changed_value(self):
        with self.assertRaisesRegex(WrongRecord, "has changed to 7 bytes"):
            self.new_output().add(self.line_of(0, 0, 7).encode())

    def test_a_second_reading_may_lack_only_the_first_records(self):
        self.check(ALL[500:], self.new_output().restarted())
        for places in (ALL[500:1200] + ALL[1201:], ALL[500:-1], []):
            with self.assertRaises(WrongRecord):
                self.check(places, self.new_output().restarted())


class Topic(RecordCases, unittest.TestCase):
    def new_output(self):
        return Output("topic", records.parse_record)

    def line_of(self, partition, sequence, size):
        return f"{partition} {sequence} {sequence} {size}"

    def test_finds_a_record_at_another_offset(self):
        with self.assertRaisesRegex(WrongRecord, "has the offset 1"):
            self.new_output().add(b"0 1 0 0")


class Acknowledgements(unittest.TestCase):
    def check(self, *lines):
        journal = records.Acknowledgements()
        for line in lines:
            journal.add((line if isinstance(line, str) else f"acknowledged records 2 {line} {line}").encode())
        journal.check_complete()
        return journal.counts

    def test_accepts_any_order(self):
        self.assertEqual(self.check(0, 2, 3, 1), {2: 4})

    def test_finds_a_missing_a_doubled_and_a_failed_report_and_a_reused_offset(self):
        for lines, text in (((0, 2), "never reported record 1"), ((0, 0), "twice"), ((1, 1), "twice"),
                            (("failed records 2 0 timed out",), "timed out"),
                            ((0, "acknowledged records 2 1 0"), "has the offset 0")):
            with self.assertRaisesRegex(WrongRecord, text):
                self.check(*lines)


class Results(RecordCases, unittest.TestCase):
    def new_output(self):
        return Output("results", records.parse_result, BUCKETS)

    def line_of(self, partition, sequence, size):
        return f"{sequence // BUCKETS + 1} {partition} {sequence} {size}"

    def test_accepts_any_order_of_the_keys(self):
        self.check(sorted(ALL, key=lambda place: -(place[1] % BUCKETS)))

    def test_finds_a_wrong_count_in_the_store(self):
        with self.assertRaisesRegex(WrongRecord, "as number 2"):
            self.new_output().add(b"2 0 0 0")


class Copies(RecordCases, unittest.TestCase):
    def new_output(self):
        return Output("copies", records.parse_row)

    def line_of(self, partition, sequence, size):
        return json.dumps({"part": partition, "sequence": str(sequence), "padding": "." * size})


class Growth(unittest.TestCase):
    SAMPLES = 1500

    def grows(self, resource, value_at):
        """`value_at` takes the share of the run that has passed. Noise is added, and peaks as faults cause them."""
        noise = random.Random(1)
        series = [value_at(at / self.SAMPLES) * noise.uniform(0.97, 1.03) for at in range(self.SAMPLES)]
        return resources.grows(resource, [value * (3 if at % 10 == 0 else 1) for at, value in enumerate(series)])

    def test_a_steady_leak_grows(self):
        self.assertTrue(self.grows(resources.MEMORY, lambda time: 50 + 20 * time))
        self.assertTrue(self.grows(resources.DESCRIPTORS, lambda time: 150 + 60 * time))
        self.assertTrue(self.grows(resources.DISK, lambda time: 900 + 250 * time))

    def test_a_leak_below_a_sawtooth_grows(self):
        self.assertTrue(self.grows(resources.MEMORY, lambda time: 50 + 30 * time + 40 * (time * 30 % 1)))

    def test_a_large_leak_that_begins_late_grows(self):
        self.assertTrue(self.grows(resources.MEMORY, lambda time: 50 + max(time - 0.6, 0) * 250))

    def test_a_level_a_sawtooth_and_one_small_step_are_flat(self):
        for value_at in (lambda _: 50, lambda time: 50 + 40 * (time * 30 % 1), lambda time: 50 if time < 0.4 else 70):
            self.assertFalse(self.grows(resources.MEMORY, value_at))

    def test_too_few_measurements_are_refused(self):
        with self.assertRaisesRegex(AssertionError, "too few"):
            resources.grows(resources.MEMORY, [1, 1, 1])

    def test_the_measurements_see_memory_descriptors_and_files(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        memory, descriptors = resources.memory_mib(os.getpid()), resources.descriptor_count(os.getpid())
        (folder / "inner").mkdir()
        with open(folder / "inner" / "file", "wb") as file:
            taken = b"x" * (64 << 20)
            self.assertGreater(resources.memory_mib(os.getpid()), memory + len(taken) / 2**21)
            self.assertEqual(resources.descriptor_count(os.getpid()), descriptors + 1)
            file.write(os.urandom(2 << 20))
            file.flush()
            os.fsync(file.fileno())
        self.assertGreater(resources.disk_mib(folder), 1)


class Schedule(unittest.TestCase):
    def rounds(self, seed, count):
        return list(itertools.islice(faults.rounds(seed), count))

    def test_follows_from_the_seed(self):
        self.assertEqual(self.rounds(1, 50), self.rounds(1, 50))
        self.assertNotEqual(self.rounds(1, 50), self.rounds(2, 50))

    def test_every_action_meets_every_kind_of_server_within_twenty_rounds(self):
        wanted = set(itertools.product(("kill", "pause", "isolate", "cut"), ("node", "worker", "streams")))
        for seed in range(20):
            self.assertLessEqual(wanted, {(fault.action, fault.host.partition("-")[0])
                                          for scheduled in self.rounds(seed, 20) for fault in scheduled.faults})

    def test_one_server_of_each_kind_is_never_killed(self):
        killed = {fault.host for scheduled in self.rounds(1, 500) for fault in scheduled.faults if fault.action == "kill"}
        self.assertEqual(set(faults.SERVERS) - killed, {"node-1", "worker-1", "streams-1"})
