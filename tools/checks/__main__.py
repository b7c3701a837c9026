"""Builds and runs tests. WORD is `all`, a part, a kind or a test's name; docs/internals/checks.md has the details."""

import argparse
import os
import signal
import sys
import threading
import time
from pathlib import Path

from . import availability, costs, folders, report, stages
from .manifest import OPTIMISED, SANITIZED, Test, read_tests
from .pipeline import Pipeline
from .schedule import Schedule, State
from .selection import Refused, select

MEMORY_SHARE = 0.8


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev test", description=__doc__, allow_abbrev=False)
    parser.add_argument("words", nargs="*", metavar="WORD")
    parser.add_argument("--again", action="store_true", help="also repeat the tests that have passed and are unchanged")
    parser.add_argument("--exact", action="store_true", help="take every word as a test's name")
    parser.add_argument("--preset", help="use this build alone, such as asan, tsan or debug")
    parser.add_argument("--ci", action="store_true", help="also run the slow and interop tests of tests/ci.list")
    parser.add_argument("--lint", action="store_true", help="also run the C++ linters")
    parser.add_argument("--installed-only", action="store_true", help="leave out the tests whose packages are missing")
    parser.add_argument("--root", type=Path, default=Path(__file__).resolve().parents[2], help=argparse.SUPPRESS)
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--list", action="store_true", help="only list the chosen tests")
    instead.add_argument("--stages", action="store_true", help="only list every test with the first stage that runs it")
    instead.add_argument("--packages", action="store_true", help="only name the lists of tools/packages that they need")
    instead.add_argument("--costs", action="store_true", help="only show declared costs that are far from measured ones")
    instead.add_argument("--write-costs", action="store_true", help="only correct these costs in tests/costs.table")
    instead.add_argument("--configure", action="store_true", help="only turn the build's tests on")
    return parser.parse_intermixed_args()


def usable_memory_mb() -> int:
    limit = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE")
    container = Path("/sys/fs/cgroup/memory.max")
    if container.exists() and (text := container.read_text().strip()).isdigit():
        limit = min(limit, int(text))
    return int(limit * MEMORY_SHARE) >> 20


def run(arguments: argparse.Namespace, tests: list[Test], began: float) -> int:
    cores = int(os.environ.get("MOLDAU_JOBS") or len(os.sched_getaffinity(0)))
    schedule = Schedule(cores, usable_memory_mb(), report.print_result)
    pipeline = Pipeline(arguments.root, schedule, os.environ, arguments.again)
    pipeline.add_tests(tests)
    if arguments.lint:
        pipeline.add_linter([sys.executable, "-B", "-m", "tools.lint.lint", "--build", f"build/{OPTIMISED}",
                             *(["--again"] if arguments.again else [])])
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, lambda *_: schedule.stop.set())
    print(f"{len(tests)} tests on {cores} cores", flush=True)
    try:
        schedule.run()
        is_interrupted = schedule.stop.is_set()
    finally:
        schedule.stop.set()
    report.print_summary(schedule.jobs, began, time.monotonic())
    return 130 if is_interrupted else int(any(job.state is State.FAILED for job in schedule.jobs))


def run_available(arguments: argparse.Namespace, tests: list[Test], began: float) -> int:
    unavailable = availability.find_unavailable(tests) if arguments.installed_only else {}
    available = [test for test in tests if test.label not in unavailable]
    if unavailable and (not available or os.environ.get("CI") == "true"):
        reason = "CI=true forbids that" if available else "No test remains"
        print(f"dev: {availability.describe(unavailable)}\n{reason}.", file=sys.stderr)
        return 2
    # A second run would relink binaries under the first one's tests.
    with folders.locked(arguments.root / "build" / ".tests.lock", "another run of tests", threading.Event()):
        status = run(arguments, available, began)
    if unavailable:
        print(availability.describe(unavailable), flush=True)
    return status


def main() -> int:
    began = time.monotonic()
    arguments = parse_arguments()
    root, never = arguments.root, threading.Event()
    presets = [OPTIMISED, SANITIZED] if "all" in arguments.words or arguments.stages else [OPTIMISED]
    if arguments.preset:
        presets = [arguments.preset]
    tests = [test for preset in presets for test in read_tests(folders.configure(root, preset, never))]
    if arguments.configure:
        return 0
    try:
        if arguments.stages:
            stages.show(tests, stages.read_ci_list(root, tests))
            return 0
        additions = stages.read_ci_list(root, tests) if arguments.ci else []
        tests = select(tests, arguments.words, os.environ, arguments.exact, additions)
    except Refused as refusal:
        print(f"dev: {refusal}", file=sys.stderr)
        return 2
    if arguments.list:
        for test in tests:
            print(f"{test.label:<48}{test.part:<12}{test.kind}{' slow' if test.slow else ''}")
    elif arguments.packages:
        print(*sorted({f"{name}.txt" for test in tests for name in test.packages}))
    elif arguments.costs:
        costs.show(root, tests)
    elif arguments.write_costs:
        costs.write(root, tests)
    else:
        return run_available(arguments, tests, began)
    return 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
    except BrokenPipeError:
        os._exit(141)
