"""Streams applications in C++ and Python, with their state folders and internal topics."""

import json
import os
import re
import shutil
import sys
from collections.abc import Sequence
from decimal import Decimal
from pathlib import Path

from confluent_kafka import Producer
from testbed.process import Server
from testbed.waiting import TIMEOUT_SECONDS

from tests.upgrade.state import State

FULL_RESTORE = re.compile(r"restored \S+ \d+ 0 [1-9]")
# 2026-01-01. The topics of these tests keep their records for ever.
START_MS = 1_767_225_600_000
MINUTE_MS = 60_000


class Application(Server):
    def __init__(self, folder, command, environment=None):
        super().__init__("the Streams application", folder / "log")
        self.log.unlink(missing_ok=True)
        self.command, self.environment = command, environment

    def launch(self):
        return self.spawn(self.command, env=self.environment)

    def is_ready(self):
        return "started" in self.log_text()


class Program(State):
    """Each check runs the application until it has processed its input."""

    output = ""

    def command(self) -> Sequence[object]:
        raise NotImplementedError

    def results(self) -> object:
        return sorted(self.read(self.output, "--committed", "-f", "%k %s\\n"))

    def expected_results(self) -> object:
        raise NotImplementedError

    def wait_for_commit(self) -> None:
        """With exactly-once, results are visible only after their commit."""

    def run_application(self) -> set[str]:
        """Returns the stores that were restored from the start of their changelogs."""
        environment = os.environ | {"PYTHONPATH": str(self.test.product.python)}
        with Application(self.folder, self.command(), environment) as application:
            def fetch_results() -> object:
                application.check_alive()
                return self.results()

            self.expect(fetch_results, self.expected_results(), application.log_tail)
            if self.test.kills:
                self.wait_for_commit()
            self.test.end(application)
        # The buffer of `suppress` is in memory, and so is restored at every start.
        return {line.split()[1] for line in FULL_RESTORE.findall(application.log_text()) if "SUPPRESS" not in line.upper()}

    def check(self) -> None:
        self.test.assertEqual(self.run_application(), set(), f"{self.name} has discarded its state folder")

    def finish(self) -> None:
        """Without its folder, the application goes on from the changelogs, which have the release's records too."""
        shutil.rmtree(self.folder / "state")
        self.advance()
        self.test.assertTrue(self.run_application(), f"{self.name} has restored no store")


class WordCounts(Program):
    """C++, with at-least-once."""

    since = (0, 2)
    WORDS = ("one", "two", "three", "four", "five")

    def create(self):
        self.create_topic("lines", partitions=2)
        self.create_topic("counts")

    def advance(self):
        self.produce("lines", (" ".join(self.WORDS) for _ in self.next_numbers()))

    def command(self) -> Sequence[object]:
        return [self.test.product.word_count, self.test.cluster[0].bootstrap, "counter", self.folder / "state", 100, 1]

    def results(self) -> object:
        return dict(line.split() for line in self.read("counts", "-f", "%k %s\\n"))

    def expected_results(self) -> object:
        return dict.fromkeys(self.WORDS, str(self.count))

    def wait_for_commit(self) -> None:
        self.test.wait_for_commits("counter")


class PythonTotals(Program):
    """shop_totals.py. Each round has one order for each town, which closes a minute and extends a session."""

    since = (0, 5)
    output = "shop-totals"
    TOWNS = ("Praha", "Plzeň", "Brno", "Písek", "Zlín", "Cheb")

    def create(self) -> None:
        self.create_topic("shop-orders", partitions=3)
        self.create_topic(self.output)

    def amounts(self) -> list[Decimal]:
        """They fall, so only the store knows the highest."""
        return [Decimal("99.10") - number for number in range(self.count)]

    def advance(self) -> None:
        minute, = self.next_numbers(1)
        time_ms = START_MS + MINUTE_MS * minute
        # The members of a place aren't sorted, so a canonical form would change the key's bytes and its partition.
        places = {town: json.dumps({"town": town, "country": "CZ"}) for town in self.TOWNS}
        self.produce("shop-orders", (f'{town}|{{"place": {place}, "amount": {self.amounts()[-1]}, "time": {time_ms}}}'
                                     for town, place in places.items()), "-K", "|")

    def command(self) -> Sequence[object]:
        return [sys.executable, "-B", Path(__file__).with_name("shop_totals.py"), self.test.bootstrap,
                self.folder / "state"]

    def expected_results(self) -> list[str]:
        results, amounts = [], self.amounts()
        for town in self.TOWNS:
            for count in range(1, self.count + 1):
                total = sum(amounts[:count])
                results += [f"sum/{town} {total}", f"account/{town} {count}/{total}", f"highest/{town} {amounts[0]}",
                            f"session/{town} {START_MS}/{count}"]
            results += [f"minute/{town}/{START_MS + MINUTE_MS * minute} 1" for minute in range(self.count - 1)]
        return sorted(results)


class Watermarks(Program):
    """priced_orders.py, with the steps that the recorded release had. Round n writes these, in seconds of minute n:

    | -40 | an order, whose price the previous round has replaced |
    |   0 | the price 2n |
    |  10 | an order |
    |  30 | the price 2n + 1 |
    |  40 | a tip, which waits for the next round's orders |
    """

    since = (0, 6)
    application_id = "watermarks"

    def create(self) -> None:
        self.start()
        for topic in ("prices", "orders", "tips", "results"):
            self.create_topic(f"{self.application_id}.{topic}")

    def start(self) -> None:
        self.output = f"{self.application_id}.results"

    def advance(self) -> None:
        minute, = self.next_numbers(1)
        records = [("orders", -40, f"late{minute}")] if minute else []
        records += [("prices", 0, 2 * minute), ("orders", 10, f"order{minute}"), ("prices", 30, 2 * minute + 1),
                    ("tips", 40, f"tip{minute}")]
        producer = Producer({"bootstrap.servers": self.test.bootstrap, "enable.idempotence": True})
        for topic, second, value in records:
            producer.produce(f"{self.application_id}.{topic}", str(value), "tea",
                             timestamp=START_MS + MINUTE_MS * minute + 1000 * second)
        self.test.assertEqual(producer.flush(TIMEOUT_SECONDS), 0)

    def command(self) -> Sequence[object]:
        return [sys.executable, "-B", Path(__file__).with_name("priced_orders.py"), self.test.bootstrap,
                self.folder / "state", self.application_id, self.test.release.version[1]]

    def expected_results(self) -> list[str]:
        minutes = range(self.count)
        results = [f"minute/{START_MS + MINUTE_MS * minute} 2" for minute in minutes[:-1]]
        if self.test.release.version >= (0, 7):
            results += [f"price/order{minute} {2 * minute}" for minute in minutes]
            results += [f"price/late{minute} {2 * minute - 2}" for minute in minutes[1:]]
        if self.test.release.version >= (0, 8):
            events = ["order0"] + [event for n in minutes[1:] for event in (f"late{n}", f"tip{n - 1}", f"order{n}")]
            results += [f"history {','.join(events[:count + 1])}" for count in range(len(events))]
        return sorted(results)


class WatermarksWithEdition(Watermarks):
    since = (0, 8)
    application_id = "edition"


KINDS = (WordCounts, PythonTotals, Watermarks, WatermarksWithEdition)
