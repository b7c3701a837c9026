"""The long form of the checks.

Each line goes on where its last run stopped, up to its goal, and starts from nothing once its code has changed.
tests/soak/tally.json, which is tracked, says how far each has come. A failure ends its line and stays in the tally,
even if the code changes, until a run with --again; the status is 1 then.
"""

import argparse
import contextlib
import itertools
import os
import random
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.soak.lines import ROOT, Failed, Line, all_lines
from tests.soak.tally import Entry, Tally, next_test
from tools.checks.folders import locked
from tools.checks.processes import descendants

TALLY = ROOT / "tests" / "soak" / "tally.json"
LOCK = ROOT / "build" / ".soak.lock"
# Without it, librdkafka's test of transactions skips itself.
RAPIDJSON = Path("/usr/include/rapidjson")
# A recheck draws its new seeds below this.
RECHECK_SEED_MAX = 1_000_000_000
# These would leave cases out, or replace the product under test.
REFUSED_VARIABLES = ("GTEST_FILTER", "MOLDAU_ARCHIVE", "MOLDAU_FAULT_SEED", "MOLDAU_IMAGE", "MOLDAU_SIM_FIRST",
                     "MOLDAU_SIM_SEED", "SUITE_QUICK")


def commit() -> str:
    done = subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=ROOT, capture_output=True, text=True, check=False)
    return done.stdout.strip() or "unknown"


def build(preset: str, targets: list[str]) -> None:
    if subprocess.run([ROOT / "dev", "build", preset, *targets], check=False).returncode != 0:
        raise SystemExit(f"soak: the build {preset} failed")


class Soak:
    """Runs lines. `read_lines` digests the checkout again, which reveals changes during the run."""

    def __init__(self, tally: Tally, read_lines: Callable[[], list[Line]], up_to: int | None) -> None:
        self.tally, self.read_lines, self.up_to = tally, read_lines, up_to
        self.stop = threading.Event()

    def left(self, line: Line) -> int:
        entry = self.tally.progress(line)
        return 0 if "failure" in entry else max(min(entry["of"], self.up_to or entry["of"]) - entry["done"], 0)

    def run_slice(self, line: Line, entry: Entry, left: int) -> float:
        """A recheck begins with the seeds that have ever failed, and draws the others beyond those of the full run."""
        if line.has_test_list:
            return line.run_slice(next_test(line, entry), left)
        if not (line.has_seeds and entry.get("recheck")):
            return line.run_slice(entry["done"], left)
        failed = self.tally.failed_seeds(line)
        if entry["done"] < len(failed):
            return line.run_slice(failed[entry["done"]] - 1, 1)
        return line.run_slice(random.randrange(line.goal, RECHECK_SEED_MAX), left)

    def run_line(self, line: Line, at: str) -> None:
        while (left := self.left(line)) and not self.stop.is_set():
            entry = self.tally.progress(line)
            entry["commits"] = list(dict.fromkeys([*entry["commits"], at]))
            try:
                entry["done"] = min(entry["of"], int(entry["done"] + self.run_slice(line, entry, left)))
                if note := line.read_note():
                    entry["note"] = note
            except Failed as failure:
                # Ctrl-C also ends the slice's process, which is no failure of the product.
                if self.stop.wait(0.2):
                    return
                entry["failure"] = f"on {at}; {str(failure).splitlines()[-1].replace(f'{ROOT}/', '')}"
                if failure.seeds:
                    self.tally.add_failed_seeds(line, failure.seeds)
                print(f"{line.name}: {failure}", flush=True)
            # A line without a preset builds its own programs, perhaps from changed sources.
            if not line.preset and "failure" not in entry:
                self.require_unchanged([line])
            self.tally.keep(line.name, entry)
            print(f"{line.name}: {entry['done']} of {entry['of']} {line.unit}", flush=True)

    def require_unchanged(self, lines: list[Line]) -> None:
        present = {line.name: line.code for line in self.read_lines()}
        if changed := [line.name for line in lines if present.get(line.name) != line.code]:
            raise SystemExit(f"soak: the code of {' '.join(changed)} has changed during this run; start it again")

    def run(self, lines: list[Line]) -> None:
        """Neighbouring lines of one preset share a build and the cores. Any other line runs alone."""
        cores = int(os.environ.get("MOLDAU_JOBS") or os.cpu_count() or 1)
        for _, neighbours in itertools.groupby(filter(self.left, lines), lambda line: line.preset or line.name):
            group, at = list(neighbours), commit()
            if group[0].preset:
                build(group[0].preset, sorted({target for line in group for target in line.targets}))
            self.require_unchanged(group)
            with ThreadPoolExecutor(cores) as pool:
                try:
                    list(pool.map(lambda line: self.run_line(line, at), sorted(group, key=lambda line: -line.seconds)))
                except BaseException:
                    self.stop.set()
                    raise


def belongs(line: Line, name: str) -> bool:
    """Whether `name` is that line, or its part."""
    return line.name == name or line.name.startswith(name + ".")


def parse_arguments(program: str, description: str | None, lines: list[Line],
                    more_modes: dict[str, str]) -> tuple[argparse.Namespace, list[Line]]:
    """The options, and the lines that they choose."""
    parser = argparse.ArgumentParser(prog=program, description=description, allow_abbrev=False)
    mode = parser.add_mutually_exclusive_group()
    for flag, text in {"--again": "start the named lines from nothing",
                       "--status": "only show the lines; the status is 0 if all are current", **more_modes}.items():
        mode.add_argument(flag, action="store_true", help=text)
    parser.add_argument("--up-to", type=int, metavar="N", help="stop each line once it has N seconds, seeds or kills")
    parts = ", ".join(dict.fromkeys(line.name.partition(".")[0] for line in lines))
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{parts}, or a line such as fuzz.frame")
    options = parser.parse_intermixed_args()
    if options.up_to is not None and options.up_to < 1:
        parser.error("--up-to must be at least 1")
    for name in options.parts:
        if not any(belongs(line, name) for line in lines):
            parser.error(f"there is no part or line {name}; the lines are {' '.join(line.name for line in lines)}")
    return options, [line for line in lines if not options.parts or any(belongs(line, name) for name in options.parts)]


def stop_children(_number: int, _frame: object) -> None:
    """Ends the run as Ctrl-C does, which reaches the children by itself."""
    for child in descendants(os.getpid()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGTERM)
    raise KeyboardInterrupt


def check_tools(lines: list[Line]) -> None:
    """Refuses now rather than hours into the run, where the failure would enter the tally."""
    names = {line.name for line in lines}
    if "long_run" in names and (os.geteuid() != 0 or not shutil.which("ip")):
        raise SystemExit("soak: long_run needs root and Debian's package iproute2; or name other parts")
    if any(name.startswith("suites.librdkafka") for name in names) and not (shutil.which("cargo") and RAPIDJSON.is_dir()):
        raise SystemExit("soak: librdkafka's suite needs cargo on the PATH, which fetches its source, and Debian's package "
                         "rapidjson-dev; or name other parts")


def run_lines(lines: list[Line], read_lines: Callable[[], list[Line]], options: argparse.Namespace) -> list[Line]:
    """Returns the same lines with their present digests, since the checkout may have changed meanwhile."""
    for name in REFUSED_VARIABLES:
        if name in os.environ:
            raise SystemExit(f"soak: {name} would change what is checked; unset it")
    tally = Tally(TALLY)
    check_tools([line for line in lines if options.again or tally.state_of(line) != "current"])
    # Two runs would overwrite each other's counts.
    with locked(LOCK, "another soak or release run", threading.Event()):
        for line in lines if options.again else []:
            tally.keep(line.name, None)
        Soak(tally, read_lines, options.up_to).run(lines)
    return [line for line in read_lines() if line.name in {chosen.name for chosen in lines}]


def exit_with(main: Callable[[], int]) -> None:
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, stop_children)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)


def show(lines: list[Line]) -> list[str]:
    """Prints a row for each line, and returns their states."""
    tally = Tally(TALLY)
    for line in lines:
        entry = tally.progress(line)
        print(f"{line.name:<26}{entry['done']:>6} of {entry['of']:>5} {line.unit:<19}{tally.describe(line)}")
    if failed := [line.name for line in lines if "failure" in tally.progress(line)]:
        print(f"After the fix, start the failed lines again with: --again {' '.join(failed)}")
    return [tally.state_of(line) for line in lines]


def main() -> int:
    options, lines = parse_arguments("./dev soak", __doc__, all_lines(), {})
    if options.status:
        return int(any(state != "current" for state in show(lines)))
    return int(any(state.startswith("FAILED") for state in show(run_lines(lines, all_lines, options))))


if __name__ == "__main__":
    exit_with(main)
