#!/usr/bin/env python3
"""moldau.streams beside Quix Streams, on JSON and one moldau broker: `./dev bench python`.

Rows: python.WORKLOAD.STYLE, as in STYLES, in input records per processor second of the application's process. Quix Streams
runs one program for each workload. It counts with get and put as the style `processor` does, and joins as `versioned` does.
"""

import argparse
import itertools
import json
import os
import shutil
import sys
import time
from collections import Counter
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from bench import machine, method
from bench.figures import OURS, Figures, add_peers_option, make_parser
from testbed import ROOT, install

QUIX = "quix"
PROGRAMS = machine.HERE / "python_streams"
SCRIPTS = {OURS: "run_moldau.py", QUIX: "run_quix.py"}
STYLES = {"filter": ("functions", "native"), "map": ("dataclasses",), "count": ("functions", "native", "processor"),
          "window": ("functions", "native"), "join": ("functions", "versioned")}
RECORDS = 500_000
RECORDS_PER_KEY = 50


def install_quix() -> Path:
    """Returns the Python for both programs. Quix Streams needs rocksdict, which has no build for the project's Python."""
    version, requirements = PROGRAMS / ".python-version", PROGRAMS / "requirements.txt"
    home, interpreter = install.PEERS / "quix", install.PEERS / "quix-python"

    def install_both() -> None:
        install.make_conda_environment(interpreter, f"python={version.read_text().strip()}")
        install.make_environment(home, requirements, str(interpreter / "bin" / "python3"))

    install.step("quix", [version, requirements], install_both)
    return home / "bin" / "python3"


class PythonBench(Figures):
    peers = (QUIX,)

    def __init__(self, options: argparse.Namespace, broker: machine.Broker, folder: Path) -> None:
        super().__init__(options)
        self.broker = broker
        self.folder = folder
        self.numbers = itertools.count(1)
        self.python = install_quix() if options.peers else Path(sys.executable)
        records: int = options.records or (RECORDS // 20 if options.quick else RECORDS)
        keys = max(records // RECORDS_PER_KEY, 1)
        start_ms = (int(time.time()) // 3600 - 1) * 3_600_000
        # Key, timestamp and value.
        self.users = [(f"user-{number}", start_ms - 1, {"country": f"c{number % 50}"}) for number in range(keys)]
        self.orders = [(f"user-{number * 7919 % keys}", start_ms + number,
                        {"id": number, "amount": number * 31 % 100, "status": "paid", "item": f"item-{number % 1000}",
                         "note": "deliver to the front door"}) for number in range(records)]

    def fill(self, topic: str, records: Iterable[tuple[str, int, object]]) -> None:
        file = self.folder / "records.json"
        file.write_text("\n".join(json.dumps({"key": key, "timestamp": time_ms, "value": json.dumps(value)})
                                  for key, time_ms, value in records))
        machine.make_topic(self.broker, topic, 1)
        machine.command_line(self.broker, "produce", topic, "--json", file)
        file.unlink()

    def expected_values(self, workload: str) -> list[Any]:
        if workload == "filter":
            return [order for _, _, order in self.orders if int(str(order["amount"])) >= 50]
        if workload == "map":
            return [{"order": order["id"], "item": order["item"], "cents": 100 * int(str(order["amount"]))}
                    for _, _, order in self.orders]
        if workload == "join":
            users = {key: user for key, _, user in self.users}
            return [{**order, **users[key]} for key, _, order in self.orders]
        totals: Counter[object] = Counter()
        values = []
        for key, time_ms, order in self.orders:
            row, more = (key, 1) if workload == "count" else ((key, time_ms // 60_000), int(str(order["amount"])))
            totals[row] += more
            values.append(totals[row])
        return values

    def run_pass(self, who: str, workload: str, style: str) -> float:
        name = f"pass-{next(self.numbers)}"
        records = len(self.orders) + (len(self.users) if workload == "join" else 0)
        try:
            machine.make_topic(self.broker, f"{name}-output", 1)
            done = machine.run_json(self.python, PROGRAMS / SCRIPTS[who], workload, style, self.broker.bootstrap,
                                    name, "orders", "users", self.folder / name, records)
            lines = machine.command_line(self.broker, "consume", f"{name}-output", "-e", "-f", "%s\\n").splitlines()
            expected = self.expected_values(workload)
            method.check_output(f"{who}'s records", len(expected), len(lines))
            for value, line in zip(expected, lines, strict=True):
                method.check_output(f"{who}'s output", value, json.loads(line))
            return float(records / done["cpu_seconds"])
        finally:
            shutil.rmtree(self.folder / name, ignore_errors=True)
            for prefix in (f"{name}-", f"changelog__{name}--"):
                machine.remove_topics(self.broker, prefix)

    def measure_workload(self, workload: str) -> None:
        def rows_of(who: str) -> dict[str, float]:
            theirs = self.run_pass(who, workload, "functions") if who == QUIX else None
            return {f"python.{workload}.{style}": theirs or self.run_pass(who, workload, style)
                    for style in STYLES[workload]}

        self.measure([*self.options.peers, OURS], rows_of)

    def measure_all(self) -> None:
        self.fill("users", self.users)
        self.fill("orders", self.orders)
        for workload, styles in STYLES.items():
            if self.wanted(*(f"python.{workload}.{style}" for style in styles)):
                with self.attempt(f"python.{workload}"):
                    self.measure_workload(workload)


def main() -> int:
    parser = make_parser(__doc__)
    add_peers_option(parser, [QUIX], default=[QUIX])
    parser.add_argument("--records", type=int, help=f"default: {RECORDS}")
    options = parser.parse_args()
    os.environ["PYTHONPATH"] = str(ROOT / "build/release/python")
    with machine.memory_folder() as folder, machine.Fresh(OURS, folder / "broker", machine.PROMPT_DELETION) as broker:
        bench = PythonBench(options, broker, folder)
        return bench.run(bench.measure_all)


if __name__ == "__main__":
    sys.exit(main())
