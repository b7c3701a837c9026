"""Assigns every test to the first of the three stages that runs it: `./dev test`, `.ci/run` or `./dev release`."""

from collections import Counter
from collections.abc import Collection
from pathlib import Path

from .manifest import OPTIMISED, Test
from .selection import Refused, is_quick, select

CI_LIST = "tests/ci.list"
# Kafka's whole suite takes longer than CI may. CI runs a sample of it.
RELEASE_ONLY_PARTS = {"kafka_suite"}
TEST, CI, RELEASE = "./dev test", ".ci/run", "./dev release"


def read_ci_list(root: Path, tests: list[Test]) -> list[str]:
    """The tests that CI runs beside the quick ones."""
    names = [name for line in (root / CI_LIST).read_text().splitlines() for name in line.partition("#")[0].split()]
    if unknown := set(names) - {test.name for test in tests if test.preset == OPTIMISED}:
        raise Refused(f"{CI_LIST} names tests that the optimised build doesn't have: {' '.join(sorted(unknown))}")
    parts = {test.part for test in tests if test.preset == OPTIMISED and not is_quick(test)} - RELEASE_ONLY_PARTS
    if uncovered := parts - {test.part for test in tests if test.name in names and not is_quick(test)}:
        raise Refused(f"{CI_LIST} needs a slow or interop test of these parts: {' '.join(sorted(uncovered))}")
    return names


def assign(tests: list[Test], ci_names: Collection[str]) -> list[tuple[Test, str]]:
    """The runs of all stages, each with its first stage. `tests` are those of the optimised and the sanitized build."""
    optimised = [test for test in tests if test.preset == OPTIMISED]
    runs = [(TEST, select(optimised, [], {})), (CI, select(optimised, [], {}, additions=ci_names)),
            (RELEASE, select(tests, ["all"], {}))]
    first: dict[str, tuple[Test, str]] = {}
    for stage, chosen in runs:
        for test in chosen:
            first.setdefault(test.label, (test, stage))
    if dropped := {test.name for test in tests} - {test.name for test, _ in first.values()}:
        raise Refused(f"no stage runs these tests: {' '.join(sorted(dropped))}")
    return list(first.values())


def show(tests: list[Test], ci_names: Collection[str]) -> None:
    assigned = assign(tests, ci_names)
    print(f"{'TEST':<48}{'PART':<12}{'KIND':<9}FIRST STAGE")
    for test, stage in assigned:
        print(f"{test.label:<48}{test.part:<12}{test.kind:<9}{stage}{f' {test.part}' if stage == RELEASE else ''}")
    print(", ".join(f"{count} in {stage}" for stage, count in Counter(stage for _, stage in assigned).items()))
