"""Digests the code behind a line of the soak. It reads tools/layers.table, and so needs no build."""

import functools
import hashlib
import os
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

from tools.checks.inputs import RECORDS, list_checkout

CODE = (".cpp", ".hpp", ".h", ".inc", ".py", ".schema")
# Code that a folder is linked with or generated from, although it doesn't include it.
ALSO_USES = {
    "include/moldau/core": ["src/base"],
    "include/moldau/client": ["src/client/factory"],
    "include/moldau/connect": ["src/data"],
    "include/moldau/schema": ["src/schema"],
    "include/moldau/streams": ["src/streams"],
    "include/moldau/streams_testing": ["src/streams_testing"],
    "include/moldau/testing": ["testing/sim", "testing/fake_broker/factory"],
    "src/wire": ["schemas", "tools/generate"],
}


def used_folders(root: Path, folders: Iterable[str]) -> set[str]:
    """`folders`, and all that the layer table lets them use."""
    rows = re.findall(r"^([\w/-]+):([^|\n]*)", (root / "tools" / "layers.table").read_text(), re.MULTILINE)
    found, pending = set(), list(folders)
    while pending:
        folder = pending.pop()
        if folder not in found:
            found.add(folder)
            pending += ALSO_USES.get(folder, [])
            pending += [used for row, uses in rows if f"{row}/".startswith(f"{folder}/") for used in uses.split()]
    return found


@functools.cache
def digest_path(root: Path, name: str) -> str:
    """Digests a file, or the code in a folder apart from the tests/ below it."""
    top = root / name
    if not top.exists():
        raise FileNotFoundError(f"the soak depends on {name}, which doesn't exist")
    files = [top] if top.is_file() else [path for path in sorted(top.rglob("*")) if path.suffix in CODE
                                         and not {"tests", "node_modules"} & set(path.relative_to(top).parts)]
    return hashlib.sha256(b"".join(bytes(path.relative_to(root)) + hashlib.sha256(path.read_bytes()).digest()
                                   for path in files)).hexdigest()


def digest(root: Path, folders: Iterable[str], others: Iterable[str] = ()) -> str:
    """Digests `folders` with all that they may use, and the files or folders `others` alone."""
    names = sorted(used_folders(root, folders) | set(others))
    return hashlib.sha256("".join(digest_path(root, name) for name in names).encode()).hexdigest()[:16]


@functools.cache
def digest_checkout(root: Path) -> dict[str, str]:
    """Digests each file, apart from the checks' records and untracked files at the top, such as nohup.out."""
    listed = subprocess.run(["git", "ls-files", "-z", "--others", "--", ":(glob)*"], cwd=root, capture_output=True,
                            check=False)
    ignored = {*RECORDS, *os.fsdecode(listed.stdout).split("\0")}
    names = sorted(name for name in list_checkout(root) if name not in ignored and (root / name).is_file())
    return {name: hashlib.sha256((root / name).read_bytes()).hexdigest() for name in names}


def is_in_checkout(root: Path, path: str) -> bool:
    """False for an ignored file, and for a folder that has only such files."""
    return any(name == path or name.startswith(f"{path}/") for name in digest_checkout(root))


def digest_files(root: Path, paths: Iterable[str]) -> str:
    """Digests every file in these files or folders, also tests, scripts and pages. "." is the whole checkout."""
    total = hashlib.sha256()
    for path in sorted(paths):
        found = [f"{name} {digest}\n" for name, digest in digest_checkout(root).items()
                 if path in (".", name) or name.startswith(f"{path}/")]
        if not found:
            raise FileNotFoundError(f"the soak depends on {path}, which doesn't exist")
        total.update(os.fsencode("".join(found)))
    return total.hexdigest()[:16]


def forget_digests() -> None:
    digest_path.cache_clear()
    digest_checkout.cache_clear()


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
        included = re.findall(r'#include "(\w+)/', (folder / f"{name}_fuzz.cpp").read_text())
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
    for folder in (f"src/{library}", f"testing/{library}", "src/" + library.replace("_", "/")):
        if (root / folder).is_dir():
            return folder
    raise ValueError(f"no folder is known for the library {library}")
