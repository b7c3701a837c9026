"""Runs Apache Kafka's own integration tests against moldau's nodes, and compares the results with known_failures.table.

MOLDAU_BIN names the program. An interrupted run continues where it stopped, unless the program or the harness has changed.
docs/internals/kafka-suite.md describes the harness.
"""

import argparse
import dataclasses
import fnmatch
import json
import os
import queue
import shutil
import signal
import sys
import threading
from collections.abc import Iterable, Mapping
from pathlib import Path

from testbed import ROOT, install

from tests.interop.kafka_suite import failure_texts, jars, table
from tests.interop.kafka_suite.worker import Result, Worker


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, fromfile_prefix_chars="@")
    parser.add_argument("patterns", nargs="*", metavar="CLASS[.METHOD]",
                        help="the tests to run, with wildcards, or @FILE with one on each line; by default all")
    parser.add_argument("--broker", choices=("moldau", "kafka"), default="moldau",
                        help="with kafka, the table doesn't apply, and every failure is reported")
    parser.add_argument("--folder", type=Path, default=ROOT / "build" / "kafka-suite",
                        help="for the results, and the logs of failed tests")
    parser.add_argument("--jobs", type=int, default=6, help="JVMs that run at once; the tests mostly wait")
    parser.add_argument("--timeout", type=float, default=600, help="seconds for one test, with all its configurations")
    parser.add_argument("--both-layouts", action="store_true",
                        help="also use combined nodes where a test runs with a dedicated controller")
    parser.add_argument("--again", action="store_true", help="also repeat the tests that had the expected result")
    parser.add_argument("--second-try", action="store_true",
                        help=f"repeat each unlisted failure once, alone, if there are at most {table.MAX_SECOND_TRIES}")
    parser.add_argument("--record", action="store_true",
                        help="run only listed tests, and add their failures to failure_texts.json for your review")
    parser.add_argument("--list", action="store_true", help="only print the tests' names")
    arguments = parser.parse_args()
    if arguments.record and arguments.broker != "moldau":
        parser.error("--record is for moldau's failures")
    return arguments


def select_tests(tests: Iterable[str], patterns: list[str]) -> list[str]:
    chosen: list[str] = []
    for pattern in patterns or ["*"]:
        matches = fnmatch.filter(tests, pattern if "." in pattern else f"{pattern}.*")
        if not matches:
            sys.exit(f"No test matches {pattern}")
        chosen += matches
    return list(dict.fromkeys(chosen))


class Run:
    """Hands tests to workers, and appends each result to a file."""

    def __init__(self, arguments: argparse.Namespace, tests: Mapping[str, str]) -> None:
        self.arguments = arguments
        self.tests = tests
        self.moldau = str(Path(os.environ["MOLDAU_BIN"]).resolve()) if arguments.broker == "moldau" else None
        inputs = [jars.HERE / "pom.xml", *sorted((jars.HERE / "java").glob("*.java"))]
        self.version = install.digest(*inputs, *([Path(self.moldau)] if self.moldau else []))[:16]
        self.version += "-both" if arguments.both_layouts else ""
        self.folder: Path = arguments.folder.resolve() / arguments.broker
        self.folder.mkdir(parents=True, exist_ok=True)
        self.file = self.folder / "results.jsonl"
        self.results: dict[str, Result] = {}
        self.pending: queue.SimpleQueue[str] = queue.SimpleQueue()
        self.lock = threading.Lock()
        self.stopping = False

    def earlier_results(self) -> list[tuple[str, Result]]:
        """Every result of this program and harness, oldest first."""
        lines = self.file.read_text().splitlines() if self.file.exists() else []
        entries = [json.loads(line) for line in lines]
        return [(entry["test"], Result(**entry["result"])) for entry in entries if entry["version"] == self.version]

    def run_pending(self, worker: Worker) -> None:
        while not self.stopping:
            try:
                name = self.pending.get_nowait()
            except queue.Empty:
                break
            logs = self.folder / name
            shutil.rmtree(logs, ignore_errors=True)
            logs.mkdir()
            result = worker.run(self.tests[name], logs, self.arguments.timeout)
            if not self.stopping:
                self.record(name, result)
        worker.stop()

    def record(self, name: str, result: Result) -> None:
        errors = result.crashes + result.failures
        if not errors:
            shutil.rmtree(self.folder / name)
        with self.lock, self.file.open("a") as file:
            self.results[name] = result
            file.write(json.dumps({"test": name, "version": self.version, "result": dataclasses.asdict(result)}) + "\n")
            outcome = f"FAIL {' '.join(errors[0].split())[:300]}" if errors else "ok"
            print(f"{name} {result.seconds} s {outcome}", flush=True)

    def run_tests(self, names: list[str]) -> None:
        self.stopping = False
        for name in names:
            self.pending.put(name)
        workers = [Worker(self.moldau, self.arguments.both_layouts) for _ in range(min(self.arguments.jobs, len(names)))]
        threads = [threading.Thread(target=self.run_pending, args=(worker,), daemon=True) for worker in workers]
        try:
            for thread in threads:
                thread.start()
            for thread in threads:
                thread.join()
        finally:
            self.stopping = True
            for worker in workers:
                worker.stop()

    def retry_alone(self, name: str) -> None:
        """Keeps the logs of the first try."""
        kept = self.folder / f"{name}.first_try"
        shutil.rmtree(kept, ignore_errors=True)
        (self.folder / name).rename(kept)
        self.run_tests([name])


def record_failures(rows: Mapping[str, table.Row], results: Mapping[str, Result]) -> dict[str, table.Row]:
    """Prints each new text under the row's note, because only a reader can tell whether they agree."""
    recorded = table.with_recorded_failures(rows, results)
    failure_texts.write({name: row.texts for name, row in recorded.items()})
    for name, row in recorded.items():
        if added := sorted(row.texts - rows[name].texts):
            print(f"Recorded for {name} ({row.reason}: {row.note})", *added, sep="\n    ")
    return recorded


def main() -> int:
    arguments = parse_arguments()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("Terminated"))
    tests = jars.ensure()
    chosen = select_tests(tests, arguments.patterns)
    rows = table.parse(table.TABLE.read_text()) if arguments.broker == "moldau" else {}
    rows = table.with_texts(rows, failure_texts.read())
    if arguments.record and not (chosen := [name for name in chosen if name in rows]):
        sys.exit("--record is for listed tests, and none of these is in the table")
    if arguments.list:
        print("\n".join(chosen))
        return 0
    run = Run(arguments, tests)
    earlier = run.earlier_results()
    if not arguments.again:
        accepted = table.with_recorded_failures(rows, dict(earlier)) if arguments.record else rows
        run.results = {name: result for name, result in dict(earlier).items()
                       if name in chosen and not table.find_problems(accepted, {*tests, *rows}, {name: result})}
    print(f"{len(chosen)} tests, of which {len(run.results)} have run before. Logs of failures: {run.folder}", flush=True)
    run.run_tests([name for name in chosen if name not in run.results])
    if arguments.second_try:
        for name in table.choose_second_tries(rows, run.results):
            earlier.append((name, run.results[name]))
            run.retry_alone(name)
    if arguments.record:
        rows = record_failures(rows, run.results)
    problems = [f"{name} has no result" for name in chosen if name not in run.results]
    problems += table.find_problems(rows, tests, run.results)
    print("", *(problem[:1000] for problem in problems), table.summarize(rows, run.results), sep="\n")
    print(table.describe_second_tries(table.find_second_tries(rows, earlier, run.results)))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
