"""Asks git which commit is checked out and which files have changed, and finds the folders of the fuzz targets."""

import re
from collections.abc import Iterable
from pathlib import Path

from tools.checks.inputs import RECORDS
from tools.lint.changes import git


def changed_files(root: Path, commit: str) -> set[str] | None:
    """The files that differ from `commit`, committed or not; None if git doesn't know it.

    The checks' own records don't count, and neither do untracked files at the top, such as nohup.out.
    """
    differing = git(root, "diff", "--name-only", "--no-renames", "--end-of-options", commit, "--")
    untracked = git(root, "ls-files", "--others", "--exclude-standard")
    if differing is None or untracked is None:
        return None
    return {*differing, *(name for name in untracked if "/" in name)} - set(RECORDS)


def is_affected(subject: Iterable[str], changed: Iterable[str]) -> bool:
    """Whether a changed file is among the subject's files and folders. "." is the whole checkout."""
    return any(Path(name).is_relative_to(path) for path in subject for name in changed)


def describe_checkout(root: Path) -> str:
    head = git(root, "rev-parse", "--short=8", "HEAD")
    if not head:
        return "sources outside of git"
    return f"{head[0]} with uncommitted changes" if changed_files(root, "HEAD") else head[0]


def fuzz_targets(root: Path) -> dict[str, list[str]]:
    """Every fuzz target, with the folders that it links or includes."""
    folder = root / "tests" / "fuzz"
    declared = dict(re.findall(r"^ *moldau_fuzz\((\w+) ([^)]*)\)", (folder / "CMakeLists.txt").read_text(), re.MULTILINE))
    present = {path.name.removesuffix("_fuzz.cpp") for path in folder.glob("*_fuzz.cpp")}
    if present != set(declared):
        raise ValueError(f"tests/fuzz and its CMakeLists.txt disagree about {sorted(present ^ set(declared))}")
    targets = {}
    for name, arguments in declared.items():
        libraries = arguments.partition("DEPS")[2].partition("SYSTEM")[0].split()
        included = re.findall(r'#include "((?:admin/|core/|server/|sql/)?\w+)/', (folder / f"{name}_fuzz.cpp").read_text())
        targets[name] = [library_folder(root, library) for library in libraries]
        targets[name] += [f"src/{first}" for first in included if (root / "src" / first).is_dir()]
        if re.search(r"connector|moldau_cdc", arguments):
            targets[name].append("connectors")
    return targets


def library_folder(root: Path, library: str) -> str:
    if library == "playground":
        return "tests/client"
    if library.startswith(("connector", "cdc")):
        return "connectors"
    for name in (library, library.replace("_", "/")):
        for parent in ("src", "src/admin", "src/core", "src/server", "src/sql", "testing"):
            if (root / parent / name).is_dir():
                return f"{parent}/{name}"
    raise ValueError(f"no folder is known for the library {library}")
