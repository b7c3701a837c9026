"""Prints the processor seconds of a cold release build, for each folder: ./dev bench build

It builds in temporary folders without the compiler cache: the first program of `./dev up`, and then the product. It
needs an idle machine.
"""

import argparse
import os
import subprocess
import tempfile
import time
from collections import defaultdict
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
# Runs a compiler, and appends its user and system seconds and its command to the file $MOLDAU_BUILD_TIMES.
TIMER = """#!/bin/bash
TIMEFORMAT="%U %S $*"
{ time "$@" 2>&3; } 3>&2 2>>"$MOLDAU_BUILD_TIMES"
"""


def seconds_by_folder(times: str) -> dict[str, float]:
    """Sums the timer's lines by the folder of the CMake target that each compilation belongs to."""
    folders: dict[str, float] = defaultdict(float)
    for words in map(str.split, times.splitlines()):
        folder = words[words.index("-o") + 1].partition("CMakeFiles/")[0].rstrip("/")
        folders[folder] += float(words[0]) + float(words[1])
    return folders


def build_stage(build: Path, preset: str, target: str) -> tuple[dict[str, float], float]:
    """The compilers' processor seconds by folder, and the elapsed seconds."""
    (build / "timer").write_text(TIMER)
    subprocess.run(["cmake", "--preset", preset, "-B", build, f"-DCMAKE_CXX_COMPILER_LAUNCHER=bash;{build}/timer"],
                   cwd=ROOT, stdout=subprocess.DEVNULL, check=True)
    times = build / f"{target}.times"
    times.touch()
    began = time.monotonic()
    jobs = os.environ.get("MOLDAU_JOBS") or str(len(os.sched_getaffinity(0)))
    done = subprocess.run(["ninja", "-C", str(build), "-j", jobs, target], stdout=subprocess.PIPE, text=True, check=False,
                          env={**os.environ, "MOLDAU_BUILD_TIMES": str(times), "LC_ALL": "C"})
    if done.returncode != 0:
        raise SystemExit(done.stdout)
    return seconds_by_folder(times.read_text()), time.monotonic() - began


def main() -> None:
    argparse.ArgumentParser(prog="./dev bench build", description=__doc__).parse_args()
    (ROOT / "build").mkdir(exist_ok=True)
    print("Building the product from nothing; the table comes at the end.", flush=True)
    with tempfile.TemporaryDirectory(prefix="bench-", dir=ROOT / "build") as folder:
        first, first_elapsed = build_stage(Path(folder), "first", "moldau-first")
    with tempfile.TemporaryDirectory(prefix="bench-", dir=ROOT / "build") as folder:
        product, product_elapsed = build_stage(Path(folder), "release", "product")
    rows = [(name, first[name], product[name]) for name in {*first, *product}]
    rows.sort(key=lambda row: -row[2])
    rows += [("all processor seconds", sum(first.values()), sum(product.values())),
             ("elapsed seconds", first_elapsed, product_elapsed)]
    print(f"{'folder':32}{'first program':>14}{'whole product':>15}")
    for name, early, whole in rows:
        print(f"{name:32}{early:14.1f}{whole:15.1f}")


if __name__ == "__main__":
    main()
