"""The command line of `./dev release` and `./dev soak`. It runs lines part by part, and stores no results."""

import argparse
import contextlib
import itertools
import os
import shutil
import signal
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.soak import sources
from tests.soak.lines import ROOT, Failed, Line, run_dev
from tests.upgrade.releases import RELEASES
from tools.checks.folders import locked
from tools.checks.processes import descendants

LOCK = ROOT / "build" / ".soak.lock"
# Without it, librdkafka's test of transactions skips itself.
RAPIDJSON = Path("/usr/include/rapidjson")
# These would leave cases out, or replace the product under test.
REFUSED_VARIABLES = ("GTEST_FILTER", "MOLDAU_ARCHIVE", "MOLDAU_FAULT_SEED", "MOLDAU_IMAGE", "MOLDAU_PACKAGE",
                     "MOLDAU_SIM_FIRST", "MOLDAU_SIM_SEED", "MOLDAU_SIM_SEEDS", "SUITE_QUICK")
INTERRUPTED = 130


def group_by_part(lines: list[Line]) -> dict[str, list[Line]]:
    parts: dict[str, list[Line]] = {}
    for line in lines:
        parts.setdefault(line.part, []).append(line)
    return parts


def estimate_seconds(lines: list[Line]) -> float:
    """The elapsed time on two cores, once the programs are built."""
    return sum(line.seconds / (2 if line.preset else 1) for line in lines)


def shorten_names(lines: list[Line], all_lines: list[Line]) -> str:
    """The arguments that choose these lines. A part's name stands for all its lines."""
    whole = group_by_part(all_lines)
    return " ".join(part if len(chosen) == len(whole[part]) else " ".join(line.name for line in chosen)
                    for part, chosen in group_by_part(lines).items())


class Run:
    """One run of some lines. A line that hasn't ended is in neither `passed` nor `failures`."""

    def __init__(self, up_to: int | None) -> None:
        self.up_to = up_to
        self.stop = threading.Event()
        self.passed: set[str] = set()
        self.failures: dict[str, str] = {}
        self.notes: dict[str, str] = {}
        # For each part that has begun, the checkout at its start.
        self.checkouts: dict[str, str] = {}
        self.changed_parts: set[str] = set()

    def goal_of(self, line: Line) -> int:
        return min(line.goal, self.up_to or line.goal)

    def fail(self, lines: list[Line], failure: Failed) -> None:
        # Ctrl-C also ends the slice's process, which is no failure of the product.
        if not self.stop.wait(0.2):
            print(f"{' '.join(line.name for line in lines)}: {failure}", flush=True)
            self.failures.update({line.name: str(failure).splitlines()[-1] for line in lines})

    def run_line(self, line: Line) -> None:
        done, goal = 0, self.goal_of(line)
        try:
            while done < goal:
                if self.stop.is_set():
                    return
                done = min(goal, int(done + line.run_slice(done, goal - done)))
                print(f"{line.name}: {done} of {goal} {line.unit}", flush=True)
        except Failed as failure:
            self.fail([line], failure)
            return
        self.notes[line.name] = line.read_note()
        self.passed.add(line.name)

    def run_together(self, lines: list[Line]) -> None:
        try:
            if lines[0].preset:
                run_dev("build", lines[0].preset, *sorted({target for line in lines for target in line.targets}))
        except Failed as failure:
            self.fail(lines, failure)
            return
        with ThreadPoolExecutor(int(os.environ.get("MOLDAU_JOBS") or os.cpu_count() or 1)) as pool:
            try:
                list(pool.map(self.run_line, sorted(lines, key=lambda line: -line.seconds)))
            except BaseException:
                self.stop.set()
                raise

    def run_part(self, part: str, lines: list[Line]) -> None:
        """Neighbouring lines of one preset share a build and the cores. Any other line runs alone."""
        self.checkouts[part] = sources.describe_checkout(ROOT)
        for _, neighbours in itertools.groupby(lines, lambda line: line.preset or line.name):
            self.run_together(list(neighbours))
            if sources.describe_checkout(ROOT) != self.checkouts[part]:
                self.changed_parts.add(part)

    def describe(self, lines: list[Line], line_count: int) -> str:
        """The result of one part's chosen lines. The whole part has `line_count` lines."""
        part = lines[0].part
        if failed := [line.name for line in lines if line.name in self.failures]:
            return f"FAILED on {self.checkouts[part]}" + "".join(f"\n  {name}: {self.failures[name]}" for name in failed)
        if any(line.name not in self.passed for line in lines):
            return "interrupted" if part in self.checkouts else "not run"
        remarks = [self.notes[line.name] for line in lines if self.notes[line.name]]
        if part in self.changed_parts:
            remarks.insert(0, "the checkout changed during the run")
        limits = [f"only {' '.join(line.name for line in lines)}"] if len(lines) < line_count else []
        if any(self.goal_of(line) < line.goal for line in lines):
            limits.append(f"with --up-to {self.up_to}")
        return "; ".join([f"{'partly passed' if limits else 'passed'} on {self.checkouts[part]}", *limits, *remarks])


def parse_arguments(program: str, description: str | None, lines: list[Line]) -> tuple[argparse.Namespace, list[Line]]:
    """The options, and the lines that they choose."""
    parser = argparse.ArgumentParser(prog=program, description=description, allow_abbrev=False)
    parser.add_argument("--list", action="store_true", help="only show the chosen parts, their lines and estimated times")
    parser.add_argument("--since", metavar="COMMIT",
                        help="choose only the lines whose subject has changed since this commit, or a release such as 0.7")
    parser.add_argument("--up-to", type=int, metavar="N", help="stop each line once it has N seconds, seeds or kills")
    parts = ", ".join(group_by_part(lines))
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{parts}; or one line of a part, as --list names it")
    options = parser.parse_intermixed_args()
    if options.up_to is not None and options.up_to < 1:
        parser.error("--up-to must be at least 1")
    for name in options.parts:
        if not any(name in (line.name, line.part) for line in lines):
            parser.error(f"there is no part or line {name}; the parts are {parts}. --list shows their lines, "
                         "and ./dev help says how ./dev release and ./dev soak differ")
    chosen = [line for line in lines if not options.parts or {line.name, line.part}.intersection(options.parts)]
    if options.since is not None:
        released = {release.name: release.commit for release in RELEASES}
        changed = sources.changed_files(ROOT, released.get(options.since, options.since))
        if changed is None:
            parser.error(f"--since '{options.since}' is no release or commit that this checkout knows")
        chosen = [line for line in chosen if sources.is_affected(line.subject, changed)]
    return options, chosen


def check_machine(lines: list[Line]) -> None:
    """Refuses now rather than an hour into the run."""
    for name in REFUSED_VARIABLES:
        if name in os.environ:
            raise SystemExit(f"dev: {name} would change what is checked; unset it")
    for line in lines:
        for need in line.needs:
            if need == "root" and os.geteuid() != 0:
                raise SystemExit(f"dev: {line.name} needs root; or name other parts")
            if need == "rapidjson" and not RAPIDJSON.is_dir():
                raise SystemExit(f"dev: {line.name} needs Debian's package rapidjson-dev; or name other parts")
            if need == "history":
                for release in RELEASES:
                    release.require_commit()
            if need not in ("root", "rapidjson", "history") and not shutil.which(need):
                raise SystemExit(f"dev: {line.name} needs the program {need} on the PATH; or name other parts")


def show_plan(lines: list[Line]) -> None:
    for part, chosen in group_by_part(lines).items():
        names = " ".join(line.name for line in chosen if line.name != part)
        print(f"{part:<15}{max(estimate_seconds(chosen) / 60, 1):>4.0f} min  {names}".rstrip())
    print(f"About {estimate_seconds(lines) / 3600:.1f} hours on two cores, without the builds.")


def main(program: str, description: str | None, all_lines: list[Line]) -> int:
    options, lines = parse_arguments(program, description, all_lines)
    if not lines:
        print(f"No subject of these checks has changed since {options.since}.")
        return 0
    if options.list:
        show_plan(lines)
        return 0
    check_machine(lines)
    run, parts, whole = Run(options.up_to), group_by_part(lines), group_by_part(all_lines)

    def show_result(part: str) -> None:
        print(f"{part}: {run.describe(parts[part], len(whole[part]))}", flush=True)

    status = 0
    try:
        # Some lines measure times, so two runs must not share the cores.
        with locked(LOCK, "another soak or release run", threading.Event()):
            for part, chosen in parts.items():
                run.run_part(part, chosen)
                show_result(part)
    except KeyboardInterrupt:
        status = INTERRUPTED
    if len(parts) > 1 or status == INTERRUPTED:
        print()
        for part in parts:
            show_result(part)
    if left := [line for line in lines if line.name not in run.passed]:
        bound = f" --up-to {options.up_to}" if options.up_to else ""
        print(f"To run the lines that haven't passed: {program}{bound} {shorten_names(left, all_lines)}")
    return status or int(bool(left))


def stop_children(_number: int, _frame: object) -> None:
    """Ends the run as Ctrl-C does, which reaches the children by itself."""
    for child in descendants(os.getpid()):
        with contextlib.suppress(ProcessLookupError):
            os.kill(child, signal.SIGTERM)
    raise KeyboardInterrupt


def run_and_exit(program: str, description: str | None, lines: list[Line]) -> None:
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, stop_children)
    sys.exit(main(program, description, lines))
