"""Configures a preset if needed, and builds targets in it with the time left on standard error."""

import argparse
import contextlib
import os
import re
import select
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

from tools import pidfd
from tools.checks.folders import configure_command, locked, prepare_stamps, run_configure
from tools.compile.progress import Progress, cost, describe_seconds

ROOT = Path(__file__).resolve().parents[2]
STEP = re.compile(r"^\[\d+/\d+\] (.*)$")
# Steps of a build in which nothing has changed take less than this.
QUIET_SECONDS = 3


def write(text: str) -> None:
    """Ignores a closed pipe or terminal: the build must still stop when it is told to."""
    with contextlib.suppress(OSError):
        os.write(sys.stderr.fileno(), text.encode())


def say(text: str) -> None:
    write(f"dev: {text}\n")


def pending_steps(build: Path, targets: list[str]) -> list[str]:
    # A dry run of build.ninja itself ends at CMake's check of its globs, so it reads a copy under another name.
    plan = build / "plan.ninja"
    plan.write_bytes((build / "build.ninja").read_bytes())
    lines = subprocess.run(["ninja", "-C", str(build), "-f", plan.name, "-n", *targets], capture_output=True, text=True,
                           check=False).stdout.splitlines()
    plan.unlink()
    return [found.group(1) for line in lines if (found := STEP.match(line))]


def run_ninja(build: Path, targets: list[str], label: str, interval: float, stop: threading.Event) -> int:
    """Passes on everything that ninja prints but its steps, and reports the progress at most every `interval` seconds."""
    jobs = int(os.environ.get("MOLDAU_JOBS") or len(os.sched_getaffinity(0)))
    progress = Progress(((step, cost(step, ROOT, build)) for step in pending_steps(build, targets)), jobs)
    began = time.monotonic()
    with subprocess.Popen(["ninja", "-j", str(jobs), *targets], cwd=build, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace") as ninja:
        def report() -> None:
            pause: float = QUIET_SECONDS
            while not stop.wait(pause):
                left = describe_seconds(progress.seconds_left(time.monotonic() - began))
                say(f"building {label}: {progress.percent()} %, about {left} left")
                pause = interval
            ninja.terminate()

        threading.Thread(target=report, daemon=True).start()
        assert ninja.stdout is not None
        for line in ninja.stdout:
            if found := STEP.match(line):
                progress.finish(found.group(1), time.monotonic() - began)
            elif not stop.is_set() and line != "ninja: no work to do.\n":
                write(line)
    return ninja.returncode


def stop_with(process: int, stop: threading.Event) -> None:
    try:
        select.select([pidfd.open_process(process)], [], [])
    except ProcessLookupError:
        pass
    stop.set()


def main() -> int:
    parser = argparse.ArgumentParser(prog="tools.compile", description=__doc__)
    parser.add_argument("--label", help="the name of the targets in messages")
    parser.add_argument("--behind", action="store_true", help="build at low priority")
    parser.add_argument("--parent", type=int, metavar="PID", help="stop when this process ends")
    parser.add_argument("--then", help="a message for a build that has compiled something")
    parser.add_argument("preset")
    parser.add_argument("targets", nargs=argparse.REMAINDER)
    arguments = parser.parse_args()
    os.environ.pop("NINJA_STATUS", None)
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: stop.set())
    if arguments.behind:
        os.nice(19)
    if arguments.parent:
        threading.Thread(target=stop_with, args=(arguments.parent, stop), daemon=True).start()
    build = ROOT / "build" / arguments.preset
    began = time.monotonic()
    try:
        with locked(build / ".lock", "another build", stop):
            run_configure(ROOT, arguments.preset, configure_command(ROOT, arguments.preset, with_tests=False))
            label = arguments.label or " ".join(arguments.targets) or f"build/{arguments.preset}"
            stamp_programs = prepare_stamps(build)
            status = run_ninja(build, arguments.targets, label, 60 if arguments.behind else 15, stop)
            if status == 0:
                stamp_programs(arguments.targets or ["all"])
    except InterruptedError:
        return 130
    if stop.is_set():
        return 130
    stop.set()
    if status != 0:
        say(f"building {label} failed")
    elif time.monotonic() - began > QUIET_SECONDS:
        say(f"built {label} in {time.monotonic() - began:.0f} s" + (f". {arguments.then}" if arguments.then else ""))
    return status


if __name__ == "__main__":
    sys.exit(main())
