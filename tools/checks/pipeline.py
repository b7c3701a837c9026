"""Makes one schedule of the builds, tests and linters of a run."""

import os
import re
import shlex
import time
from collections.abc import Mapping
from functools import partial
from pathlib import Path

from . import costs, folders, processes
from .graph import Graph
from .inputs import Inputs
from .manifest import OPTIMISED, Test, setups_of
from .schedule import Job, Schedule, State

COMPILER_MB = 1000
PROGRESS_SECONDS = 30
# The summaries of GoogleTest and of unittest, for a skipped case or no case at all.
SKIPPED = re.compile(r"^\[  SKIPPED \]|^OK \(.*skipped=\d+|^\[=+\] 0 tests from|^Ran 0 tests", re.MULTILINE)
# Text checks come first, then fixtures, which download; then tests by their seconds.
TEXT_PRIORITY, FIXTURE_PRIORITY = 2e6, 1e6


def cache_folder(environment: Mapping[str, str]) -> Path:
    return Path(environment.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "moldau"


class Pipeline:
    def __init__(self, root: Path, schedule: Schedule, environment: Mapping[str, str], again: bool) -> None:
        self.root, self.schedule, self.environment, self.again = root, schedule, dict(environment), again
        self.inputs = Inputs(root, environment)
        self.passes = cache_folder(environment) / "passed"
        self.graphs: dict[str, Graph] = {}
        self.targets: dict[tuple[str, str], Job] = {}
        self.keys: dict[Job, str] = {}

    def folder(self, preset: str) -> Path:
        return self.root / "build" / preset

    def add_tests(self, tests: list[Test]) -> None:
        for preset in dict.fromkeys(test.preset for test in tests):
            self.graphs[preset] = Graph(self.folder(preset))
            previous: list[Job] = []
            for number, batch in enumerate(self.graphs[preset].batches([test for test in tests if test.preset == preset])):
                previous = [self.add_build(preset, batch, f"build {number + 1} of {preset}", -number, previous)]
        jobs = {}
        for test in tests:
            priority = test.seconds + (TEXT_PRIORITY if test.text else FIXTURE_PRIORITY if test.setup else 0)
            jobs[test.label] = self.schedule.add(Job(
                test.label, "text checks" if test.text else f"{test.kind} tests, {test.preset}",
                partial(self.run_test, test), locks=test.locks, priority=priority, cores=test.cores,
                memory_mb=test.memory_mb))
        for test in tests:
            job = jobs[test.label]
            job.requires = [self.targets[test.preset, target] for target in test.needs]
            job.requires += [jobs[setup.label] for setup in setups_of(test, tests)]
            if not test.text and not test.setup:
                job.after = [jobs[other.label] for other in tests if other.text]

    def add_build(self, preset: str, targets: list[str], name: str, priority: float, after: list[Job]) -> Job:
        for target in targets:
            self.targets[preset, target] = self.schedule.add(Job(f"target {target} of {preset}"))
        return self.schedule.add(Job(name, f"build, {preset}", partial(self.run_build, preset, targets), after=after,
                                     locks=[f"ninja {preset}"], priority=priority, background=True,
                                     memory_mb=COMPILER_MB * self.schedule.cores))

    def add_linter(self, command: list[str]) -> None:
        """The linter reads generated sources and downloaded headers. It fills the cores once the builds have started."""
        targets = ["wire_generated", "arrow_libraries", "duckdb_library"]
        self.add_build(OPTIMISED, targets, "build for the linters", 1, [])
        self.schedule.add(Job("C++ linters", "linters", partial(self.run_linter, command), priority=-10, background=True,
                              requires=[self.targets[OPTIMISED, target] for target in targets],
                              memory_mb=COMPILER_MB * self.schedule.cores))

    def measure(self, job: Job, ended: processes.Ended) -> None:
        job.began = time.monotonic() - ended.wall_seconds
        job.wall_seconds, job.processor_seconds = ended.wall_seconds, ended.processor_seconds
        if self.schedule.stop.is_set():
            raise InterruptedError

    def run_build(self, preset: str, targets: list[str], job: Job) -> State:
        build = self.folder(preset)
        log = build / "logs" / f"{job.name.replace(' ', '_')}.log"
        reported = time.monotonic()

        def on_line(line: str) -> None:
            nonlocal reported
            if line.startswith("ready: ") and line[7:] in targets:
                self.schedule.end(self.targets[preset, line[7:]], State.PASSED)
            elif line.startswith("FAILED: "):
                print(f"{job.name}: {line}; see {log}", flush=True)
            elif re.match(r"\[\d+/\d+\]", line) and time.monotonic() - reported > PROGRESS_SECONDS:
                reported = time.monotonic()
                print(f"{job.name}: {line.split()[0]}", flush=True)

        command = ["ninja", "-C", str(build), "-j", str(self.schedule.cores), "-k", "0"]
        try:
            with folders.locked(build / ".lock", "another build", self.schedule.stop):
                stamp_programs = folders.prepare_stamps(build)
                ended = processes.run([*processes.LOW_PRIORITY, *command, *(f"ready.{target}" for target in targets)],
                                      self.root, self.environment | {"NINJA_STATUS": "[%f/%t] "}, log,
                                      self.schedule.stop, on_line=on_line)
                stamp_programs(target for target in targets if self.targets[preset, target].state is State.PASSED)
            self.measure(job, ended)
        finally:
            missing = [target for target in targets if self.targets[preset, target].state is not State.PASSED]
            for target in missing:
                self.schedule.end(self.targets[preset, target], State.FAILED)
        if ended.status == 0 and not missing:
            return State.PASSED
        output = re.sub(r"^(\[\d+/\d+\]|ready:) .*\n", "", log.read_text(errors="replace"), flags=re.MULTILINE)
        job.failure = f"{output}To repeat it: ./dev build {preset} {' '.join(missing or targets)}"
        return State.FAILED

    def run_linter(self, command: list[str], job: Job) -> State:
        log = self.folder(OPTIMISED) / "logs" / "linters.log"
        ended = processes.run([*processes.LOW_PRIORITY, *command], self.root, self.environment, log, self.schedule.stop)
        self.measure(job, ended)
        if ended.status == 0:
            return State.PASSED
        job.failure = f"{log.read_text(errors='replace')}To repeat it: ./dev lint"
        return State.FAILED

    def run_test(self, test: Test, job: Job) -> State:
        graph = self.graphs[test.preset]
        files = self.inputs.snapshot(test, graph.files_of(test.needs))
        self.keys[job] = self.inputs.key(test, files, [self.keys[other] for other in job.requires if other.action])
        record = self.passes / self.keys[job]
        # A fixture always runs, because its files may be gone. It keeps its own downloads.
        if record.exists() and not self.again and not test.setup:
            return State.REUSED
        record.unlink(missing_ok=True)
        log = self.folder(test.preset) / "logs" / f"{test.name}.log"
        ended = processes.run(test.command, Path(test.directory), self.environment | test.environment, log,
                              self.schedule.stop, test.timeout)
        self.measure(job, ended)
        output = log.read_text(errors="replace")
        is_skipped = bool(SKIPPED.search(output))
        reason = ""
        if ended.timed_out:
            reason = f"timed out after {test.timeout:g} s"
        elif ended.status != 0:
            reason = f"ended with status {ended.status}"
        elif is_skipped and self.environment.get("CI") == "true":
            reason = "skipped a case, which CI=true forbids"
        if reason:
            job.failure = f"{output}\n{test.label} {reason}. Its output is in {log}. To repeat it:\n{repeat(test)}"
            return State.FAILED
        if is_skipped:
            return State.SKIPPED
        costs.record(self.folder(test.preset), test, ended.wall_seconds, ended.processor_seconds)
        if self.inputs.is_unchanged(test, graph.files_of(test.needs), files):
            self.passes.mkdir(parents=True, exist_ok=True)
            record.write_text(test.label + os.linesep)
        return State.PASSED


def repeat(test: Test) -> str:
    """The command for `dev`, and the bare one for a debugger."""
    preset = "" if test.preset == OPTIMISED else f" --preset {test.preset}"
    seeds = f"MOLDAU_SIM_SEEDS={test.environment.get('MOLDAU_SIM_SEEDS', '')} " if test.kind == "sim" else ""
    bare = shlex.join(["env", "-C", test.directory, *map("=".join, test.environment.items()), *test.command])
    return f"  {seeds}./dev test{preset} --exact {test.name}\n  {bare}"
