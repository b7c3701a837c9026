"""Every recorded run of Kafka Streams gives the same topology, output, rows and internal topics from Python."""

import re
import unittest
from collections import defaultdict
from datetime import timedelta
from pathlib import Path

import moldau.streams as ms
from topologies import TOPOLOGIES

RUNS = sorted((Path(__file__).parents[1] / "comparison/runs").iterdir())
RAW = {"key": ms.BYTES, "value": ms.BYTES}


def bytes_of(text):
    if text == "\\N":
        return None
    return re.sub(rb"\\x(..)", lambda found: bytes([int(found[1], 16)]), text.encode())


def record_of(key, value, timestamp_ms="-1", header=""):
    name, _, byte = header.partition("=")
    return ms.Record(bytes_of(key), bytes_of(value), int(timestamp_ms), [(name, bytes.fromhex(byte))] if header else ())


def by_key(records):
    return sorted(records, key=lambda record: record.key)


def derived_names(theirs, ours):
    """The names that stores and topics have here, where Kafka Streams numbers them."""
    pairs = zip(*(re.findall(r"[\w-]+", description) for description in (theirs, ours)))
    return {their: our for their, our in pairs if re.search(r"-\d{10}", their) and not re.search(r"-\d{10}", our)}


class RecordedRuns(unittest.TestCase):
    maxDiff = 2000

    def compare(self, run):
        description, inputs, expected = [], [], defaultdict(list)
        for line in run.read_text().split("\n"):
            kind, *words = line.split("\t")
            if kind == "describe":
                description.append(words[0])
            elif kind == "in":
                inputs.append((words[0], record_of(*words[1:])))
            elif kind in ("out", "row", "log"):
                expected[kind, words[0]].append(record_of(*words[1:]))
        self.assertIn("out", {kind for kind, _ in expected})

        flow = ms.Builder(value=ms.TEXT, watermarks=False)
        if result := TOPOLOGIES[run.stem](flow):
            # Kafka Streams has written its counts in binary.
            has_numbers = any(each.value and each.value[0] == 0 for each in expected["out", "out"])
            results = result.to_stream() if isinstance(result, ms.Table) else result
            results.to("out", value=ms.INT64 if has_numbers else None)
        renamed = derived_names("\n".join(description), flow.describe())

        def rename(text):
            for their, our in renamed.items():
                text = text.replace(their, our)
            return text

        self.assertEqual(flow.describe(), rename("\n".join(description)))
        driver = ms.TopologyDriver(flow, application_id="cases")
        for topic, record in inputs:
            driver.advance_wall_clock(timedelta(seconds=1))
            driver.send_bytes(topic, record.key, record.value, record.timestamp_ms)

        for (kind, name), theirs in expected.items():
            ours = driver.rows(rename(name), **RAW) if kind == "row" else driver.take(rename(name), **RAW)
            if kind == "row" and theirs[0].timestamp_ms < 0:
                ours = [row._replace(timestamp_ms=-1) for row in ours]
            # Kafka Streams writes a suppression's changelog in the order of a hash table.
            if kind == "row" or ("-SUPPRESS-" in name and len(ours) == len(theirs)):
                ours, theirs = by_key(ours), by_key(theirs)
            # Internal topics are recorded from their beginning, perhaps not to their end.
            self.assertEqual(ours[:len(theirs)] if kind == "log" else ours, theirs, name)

    def test_each_run_gives_the_results_of_kafka_streams(self):
        self.assertEqual({run.stem for run in RUNS}, TOPOLOGIES.keys())
        for run in RUNS:
            with self.subTest(run.stem):
                self.compare(run)
