"""The long form of the checks.

Each line goes on where its last run stopped, up to its goal, and starts from nothing once its code has changed.
tests/soak/tally.json, which is tracked, says how far each has come. A failure ends its line and stays in the tally,
even if the code changes, until a run with --again; the status is 1 then.
"""

import argparse
import json
import os
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from tests.soak.lines import ROOT, Failed, Line, all_lines

TALLY = ROOT / "tests" / "soak" / "tally.json"


def commit() -> str:
    done = subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)
    return done.stdout.strip() or "unknown"


def build(preset: str, targets: list[str]) -> None:
    if subprocess.run([ROOT / "dev", "build", preset, *targets], check=False).returncode != 0:
        raise SystemExit(f"soak: the build {preset} failed")


def read_tally() -> dict[str, Any]:
    return json.loads(TALLY.read_text()) if TALLY.exists() else {}


def progress(line: Line) -> dict[str, Any]:
    """The line's entry in the tally, as far as it counts for the present code."""
    entry = read_tally().get(line.name, {})
    if entry.get("code") != line.code and "failure" not in entry:
        entry = {"done": 0, "commits": [], "code": line.code}
    return entry | {"of": line.goal, "unit": line.unit}


class Soak:
    def __init__(self, up_to: int | None) -> None:
        self.up_to = up_to
        self.lock = threading.Lock()
        self.stop = threading.Event()

    def keep(self, name: str, entry: dict[str, Any] | None) -> None:
        with self.lock:
            entries = {key: value for key, value in (read_tally() | {name: entry}).items() if value is not None}
            TALLY.with_suffix(".new").write_text(json.dumps(entries, indent=2, sort_keys=True) + "\n")
            TALLY.with_suffix(".new").replace(TALLY)

    def left(self, line: Line) -> int:
        entry = progress(line)
        return 0 if "failure" in entry else max(min(line.goal, self.up_to or line.goal) - entry["done"], 0)

    def run_line(self, line: Line, at: str) -> None:
        while (left := self.left(line)) and not self.stop.is_set():
            entry = progress(line)
            entry["commits"] = list(dict.fromkeys([*entry["commits"], at]))
            try:
                entry["done"] = min(line.goal, int(entry["done"] + line.run_slice(entry["done"], left)))
            except Failed as failure:
                # Ctrl-C also ends the slice's process, which is no failure of the product.
                if self.stop.wait(0.2):
                    return
                entry["failure"] = f"on {at}"
                print(f"{line.name}: {failure}", flush=True)
            self.keep(line.name, entry)
            print(f"{line.name}: {entry['done']} of {line.goal} {line.unit}", flush=True)

    def run(self, lines: list[Line]) -> None:
        lines = [line for line in lines if self.left(line)]
        for preset in dict.fromkeys(line.preset for line in lines):
            group, at = [line for line in lines if line.preset == preset], commit()
            if preset:
                build(preset, sorted({target for line in group for target in line.targets}))
            cores = int(os.environ.get("MOLDAU_JOBS") or os.cpu_count() or 1)
            present = {line.name: line.code for line in all_lines()}
            if changed := [line.name for line in group if present.get(line.name) != line.code]:
                raise SystemExit(f"soak: the code of {' '.join(changed)} has changed during this run; start it again")
            with ThreadPoolExecutor(cores if preset else 1) as pool:
                try:
                    list(pool.map(lambda line: self.run_line(line, at), group))
                except BaseException:
                    self.stop.set()
                    raise


def state_of(line: Line) -> str:
    entry, kept = progress(line), read_tally().get(line.name)
    if "failure" in entry:
        return f"FAILED {entry['failure']}"
    if kept and kept.get("code") != line.code:
        return "expired"
    return "current" if entry["done"] >= line.goal else "incomplete" if kept else "never run"


def belongs(line: Line, name: str) -> bool:
    """Whether `name` is that line, or its part."""
    return line.name == name or line.name.startswith(name + ".")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev soak", description=__doc__)
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--again", action="store_true", help="start the named lines from nothing")
    mode.add_argument("--status", action="store_true", help="only show the lines; the status is 0 if all are current")
    parser.add_argument("--up-to", type=int, metavar="N", help="stop each line once it has N seconds, seeds or kills")
    parser.add_argument("parts", nargs="*", metavar="PART",
                        help="fuzz, tsan, seeds, kills, platforms, or a line such as fuzz.frame")
    options = parser.parse_intermixed_args()
    if options.up_to is not None and options.up_to < 1:
        parser.error("--up-to must be at least 1")
    lines = all_lines()
    for name in options.parts:
        if not any(belongs(line, name) for line in lines):
            parser.error(f"there is no part or line {name}; the lines are {' '.join(line.name for line in lines)}")
    lines = [line for line in lines if not options.parts or any(belongs(line, name) for name in options.parts)]
    if not options.status:
        soak = Soak(options.up_to)
        for line in lines if options.again else []:
            soak.keep(line.name, None)
        soak.run(lines)
    for line in lines:
        print(f"{line.name:<24}{progress(line)['done']:>6} of {line.goal:>5} {line.unit:<19}{state_of(line)}")
    if options.status:
        return int(any(state_of(line) != "current" for line in lines))
    return int(any("failure" in progress(line) for line in lines))


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
