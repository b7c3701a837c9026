"""Reads known_failures.table, and compares results with it."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, replace
from pathlib import Path

from tests.interop.kafka_suite import failure_texts
from tests.interop.kafka_suite.worker import Result

TABLE = Path(__file__).with_name("known_failures.table")
# These tests can't pass on any node that runs as a process of its own, or that is a release. They aren't counted.
NOT_FROM_OUTSIDE = ("jvm", "unreleased")
REASONS = (*NOT_FROM_OUTSIDE, "plug-in", "wording", "chosen", "feature", "chance")
# More unlisted failures than this in one run aren't rare races.
MAX_SECOND_TRIES = 5


@dataclass(frozen=True)
class Row:
    reason: str
    note: str
    # The normalized failures that count as this reason.
    texts: frozenset[str] = frozenset()

    def allows(self, result: Result) -> bool:
        return bool(result.failures) or self.reason == "chance"


def parse(text: str) -> dict[str, Row]:
    rows: dict[str, Row] = {}
    for line in text.splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        words = line.split(maxsplit=2)
        if len(words) != 3 or words[1] not in REASONS or words[0] in rows:
            raise ValueError(f"A row needs a new test, one of the reasons {', '.join(REASONS)}, and a note: {line}")
        rows[words[0]] = Row(words[1], words[2])
    return rows


def with_texts(rows: Mapping[str, Row], texts: Mapping[str, Iterable[str]]) -> dict[str, Row]:
    return {name: replace(row, texts=row.texts.union(texts.get(name, ()))) for name, row in rows.items()}


def with_recorded_failures(rows: Mapping[str, Row], results: Mapping[str, Result]) -> dict[str, Row]:
    """Accepts the listed tests' failures as their reasons, unless a node crashed or the harness ended the test."""
    return with_texts(rows, {name: map(failure_texts.normalize, filter(failure_texts.is_from_test, result.failures))
                             for name, result in results.items() if not result.crashes})


def find_other_failures(name: str, row: Row, result: Result) -> list[str]:
    """Each of a test's configurations fails by itself, and each failure must be a recorded one."""
    others = [text for text in map(failure_texts.normalize, result.failures) if text not in row.texts]
    if not others:
        return []
    verdict = "failed for another reason" if row.texts else "has no recorded failure"
    return [f"{name} {verdict}. If this shows '{row.note}', run it with --record: {others[0]}"]


def find_problems(rows: Mapping[str, Row], tests: Collection[str], results: Mapping[str, Result]) -> list[str]:
    """`tests` names all tests that exist, and `results` has those that ran."""
    problems = [f"{name} is in the table, but doesn't exist" for name in rows if name not in tests]
    for name, result in sorted(results.items()):
        if result.crashes:
            problems.append(f"{name} crashed a node: {result.crashes[0]}")
        elif result.failures and name not in rows:
            problems.append(f"{name} failed: {result.failures[0]}")
        elif name in rows and not rows[name].allows(result):
            problems.append(f"{name} passes: remove it from the table")
        elif name in rows:
            problems += find_other_failures(name, rows[name], result)
    return problems


def is_hang(failure: str) -> bool:
    """True if the harness or JUnit's timeout ended the test."""
    return not failure_texts.is_from_test(failure) or ") timed out after " in failure


def choose_second_tries(rows: Mapping[str, Row], results: Mapping[str, Result]) -> list[str]:
    """Returns the unlisted tests that failed, if they are few. Crashes and hangs aren't retried."""
    failed = {name: result for name, result in results.items() if result.failures and name not in rows}
    if len(failed) > MAX_SECOND_TRIES:
        return []
    return sorted(name for name, result in failed.items()
                  if not result.crashes and not any(map(is_hang, result.failures)))


def find_second_tries(rows: Mapping[str, Row], earlier: Iterable[tuple[str, Result]],
                      results: Mapping[str, Result]) -> list[str]:
    """Returns the unlisted tests that pass now, but have failed with the same program."""
    failed = {name for name, result in earlier if result.failures or result.crashes}
    return sorted(name for name, result in results.items()
                  if name in failed and name not in rows and not result.failures and not result.crashes)


def describe_second_tries(names: list[str]) -> str:
    return f"{len(names)} passed only on a second try{': ' if names else ''}{', '.join(names)}"


def count_second_tries(printed: str) -> int | None:
    """Reads the line of `describe_second_tries` from a run's output."""
    found = re.search(r"^(\d+) passed only on a second try", printed, re.MULTILINE)
    return int(found[1]) if found else None


def summarize(rows: Mapping[str, Row], results: Mapping[str, Result]) -> str:
    """A test whose result depends on chance counts as failed, so that the count is the same in every run."""
    failed = [rows[name].reason if name in rows and not find_other_failures(name, rows[name], result) else "unlisted"
              for name, result in results.items()
              if result.failures or result.crashes or (name in rows and rows[name].reason == "chance")]
    from_outside = len(results) - sum(reason in NOT_FROM_OUTSIDE for reason in failed)
    counts = ", ".join(f"{failed.count(reason)} {reason}" for reason in (*REASONS, "unlisted") if reason in failed)
    return (f"{len(results) - len(failed)} of the {from_outside} tests that can run from outside pass. "
            f"Failures: {counts or 'none'}.")
