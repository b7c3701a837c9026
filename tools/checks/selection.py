"""Turns the words after `./dev test` into tests."""

import re
from collections.abc import Collection, Mapping
from dataclasses import replace
from fnmatch import fnmatchcase

from .manifest import OPTIMISED, Test, setups_of

QUICK_SEEDS, ALL_SEEDS, SANITIZED_SEEDS = 5, 50, 2


class Refused(Exception):
    """The words choose no tests; the text says why."""


def has_name(test: Test, pattern: str) -> bool:
    """A program's name stands for all its shards."""
    return fnmatchcase(test.name, pattern) or fnmatchcase(re.sub(r"\.\d+$", "", test.name), pattern)


def is_quick(test: Test) -> bool:
    return not test.slow and test.kind != "interop"


def belongs_to_all(test: Test, sanitized: Collection[str]) -> bool:
    """A slow or interop test runs in the optimised build only if it isn't among the `sanitized` names."""
    return test.preset != OPTIMISED or is_quick(test) or test.name not in sanitized


def match_words(tests: list[Test], words: list[str], everything: bool, additions: Collection[str]) -> list[Test]:
    """Tests of any named part and any named kind, and the named tests. The `additions` count as quick tests."""
    sanitized = {test.name for test in tests if test.preset != OPTIMISED}
    all_parts, all_kinds = {test.part for test in tests}, {test.kind for test in tests} | {"slow"}
    parts, kinds = all_parts.intersection(words), all_kinds.intersection(words)
    names = [word for word in words if word not in parts | kinds]
    for name in names:
        if not any(has_name(test, name) for test in tests):
            raise Refused(f"there is no part, kind or test called {name}\n  parts: {' '.join(sorted(all_parts))}\n"
                          f"  kinds: {' '.join(sorted(all_kinds))}\n  tests: see ./dev test all --list")
    # A word such as `cli` is both. Alone it means either, and beside another part or kind it is the part.
    either = parts & kinds
    if (parts | kinds) - either:
        kinds, either = kinds - either, set()

    def matches(test: Test) -> bool:
        if any(has_name(test, name) for name in names):
            return True
        of_part = not parts or test.part in parts
        of_kind = not kinds or test.kind in kinds or (test.slow and "slow" in kinds)
        if (names and not parts and not kinds) or not (of_part or of_kind if either else of_part and of_kind):
            return False
        if everything:
            return belongs_to_all(test, sanitized)
        return is_quick(test) or test.name in additions or (bool(kinds) and of_kind)

    return [test for test in tests if matches(test)]


def match_names(tests: list[Test], names: list[str]) -> list[Test]:
    for name in names:
        if not any(has_name(test, name) for test in tests):
            raise Refused(f"there is no test called {name}")
    return [test for test in tests if any(has_name(test, name) for name in names)]


def check_environment(environment: Mapping[str, str]) -> None:
    for name, least in (("MOLDAU_SIM_SEEDS", 1), ("MOLDAU_SIM_SEED", 0), ("MOLDAU_SIM_FIRST", 0)):
        text = environment.get(name)
        if text and not (re.fullmatch("[0-9]{1,20}", text) and least <= int(text) < 1 << 64):
            raise Refused(f"{name} is '{text}', but must be a whole number of 64 bits, at least {least}")
    for name in ("GTEST_FILTER", "MOLDAU_SIM_SEED"):
        if name in environment and environment.get("CI") == "true":
            raise Refused(f"{name} would leave cases out, which CI=true forbids; unset it")


def seeds_of(test: Test, many_seeds: bool, environment: Mapping[str, str]) -> str:
    default = SANITIZED_SEEDS
    if test.preset == OPTIMISED and test.kind == "sim":
        default = ALL_SEEDS if many_seeds else QUICK_SEEDS
    return environment.get("MOLDAU_SIM_SEEDS") or str(default)


def select(tests: list[Test], words: list[str], environment: Mapping[str, str], exact: bool = False,
           additions: Collection[str] = ()) -> list[Test]:
    """The chosen tests with their fixtures and seeds. A test that is the same in two builds is chosen once."""
    check_environment(environment)
    everything = "all" in words
    filters = [word for word in words if word != "all"]
    chosen = match_names(tests, filters) if exact else match_words(tests, filters, everything, additions)
    if not chosen:
        raise Refused(f"no test matches all of: {' '.join(words)}")
    for test in chosen:
        chosen += [setup for setup in setups_of(test, tests) if setup not in chosen]
    unique: list[Test] = []
    for test in chosen:
        if test.needs or not any((other.name, other.command, other.environment) ==
                                 (test.name, test.command, test.environment) for other in unique):
            unique.append(test)
    many_seeds = everything or "sim" in words
    return [replace(test, environment={"MOLDAU_SIM_SEEDS": seeds_of(test, many_seeds, environment), **test.environment})
            for test in unique]
