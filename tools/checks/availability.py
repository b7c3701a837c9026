"""Finds the tests whose Debian packages are missing, for a run that can't install them."""

from tools.compile import packages

from .manifest import Test, setups_of


def find_unavailable(tests: list[Test]) -> dict[str, list[str]]:
    """The labels of these tests, each with the lists of tools/packages that it or its fixtures lack."""
    missing = {name for name in {name for test in tests for name in test.packages} if not packages.is_usable(f"{name}.txt")}

    def lacked_by(test: Test) -> set[str]:
        return missing.intersection(test.packages).union(*map(lacked_by, setups_of(test, tests)))

    return {test.label: sorted(lacked) for test in tests if (lacked := lacked_by(test))}


def describe(unavailable: dict[str, list[str]]) -> str:
    """A line for each list, and each test once."""
    groups: dict[str, list[str]] = {}
    for label, lists in unavailable.items():
        groups.setdefault(" and ".join(f"{name}.txt" for name in lists), []).append(label)
    return "\n".join(["These tests are left out, because they need the Debian packages of lists in tools/packages:",
                      *(f"  {lists}: {', '.join(labels)}" for lists, labels in sorted(groups.items()))])
