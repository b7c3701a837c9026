"""The lines of `./dev release` and `./dev soak`: each one's goal, its subject, and how to run a slice of it."""

import functools
import os
import random
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from tests.fuzz import run as fuzz
from tests.soak import client_suites, goals, sources
from tools.checks.pipeline import SKIPPED

ROOT = Path(__file__).resolve().parents[2]
FUZZ_SLICE_SECONDS, SEEDS_SLICE, KILLS_SLICE, SUITE_SLICE = 60, 25, 10, 10
THREADED_KILLS = 5
# The tests of each threaded part.
THREADED = {
    "runtime": "real_world fake_broker_factory",
    "http": "http",
    "peer": "peer",
    "security": "security cluster.secure",
    "client": "client client_cluster adapters",
    "broker": "faults.kills",
    "cli": "cli",
    "sql": "sql",
    "registry": "registry registry.nodes",
    "http_produce": "http_produce.listener",
    "console": "console operations console.api",
    "connect": "connect connect_worker connect.kills connect.commands connect.secrets connect.https",
    "connectors": "*_connector common_* connectors.http connectors.examples",
    "streams": "streams_whole streams.query_service",
}
# The subject of each threaded part, unless it is src/<part>.
THREADED_ABOUT = {"runtime": "src/core/rt src/core/real_world", "client": "src/client include/moldau_adapters",
                  "broker": "src/server/broker src/server/replica src/server/storage",
                  "registry": "src/server/registry src/core/schema",
                  "console": "src/admin/console src/admin/operations", "cli": "src/admin/cli",
                  "http": "src/core/http", "peer": "src/core/peer", "security": "src/core/security",
                  "http_produce": "src/server/http_produce", "connectors": "connectors"}


class Failed(Exception):
    """A check failed; the text says how to see it again."""


class Line(NamedTuple):
    """One check. Its name is its part's, or begins with that and a dot."""

    name: str
    goal: int
    unit: str
    # The files and folders that it is about. With --since, it runs only if one of them has changed.
    subject: list[str]
    # The estimated time of the whole goal.
    seconds: float
    # Takes the count that is done and the most to add, and returns the count that it added.
    run_slice: Callable[[int, int], float]
    # The preset and the targets to build first. A line without them builds its own programs, and runs alone.
    preset: str = ""
    targets: tuple[str, ...] = ()
    # Programs on the PATH, or "root", "rapidjson" and "history" (the released commits).
    needs: tuple[str, ...] = ()
    # Returns a remark for the result, once the line has passed.
    read_note: Callable[[], str] = str

    @property
    def part(self) -> str:
        return self.name.partition(".")[0]


def binary(preset: str, name: str) -> str:
    return str(ROOT / "build" / preset / "bin" / name)


def run_or_fail(command: list[str], again: str, folder: Path = ROOT, **settings: str) -> str:
    """Runs a check, and returns its output. `again` says how to see a failure again, beside what the check has printed."""
    done = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", env=os.environ | settings, check=False)
    if done.returncode != 0:
        raise Failed(f"{done.stdout[-6000:]}\nended with {done.returncode}\n{again}")
    if SKIPPED.search(done.stdout):
        raise Failed(f"{done.stdout[-6000:]}\nit skipped a case, or ran none\n{again}")
    return done.stdout


def run_fuzzer(name: str, _done: int, most: int) -> float:
    work, program = ROOT / "build" / "soak" / "fuzz" / name, binary("fuzz", f"{name}_fuzz")
    command = fuzz.command(program, ROOT / "tests" / "fuzz" / "corpus" / name, work, min(FUZZ_SLICE_SECONDS, most))
    target = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
    with target.stdout as out:
        printed = out.read()
    # Not Popen.wait: this returns the processor time of this one child.
    _, status, used = os.wait4(target.pid, 0)
    target.returncode = os.waitstatus_to_exitcode(status)
    if target.returncode != 0:
        raise Failed(f"{printed[-3000:]}\nthe input is in {work}/crashed: {program} INPUT")
    return max(used.ru_utime + used.ru_stime, 1)


def fuzz_lines() -> list[Line]:
    shared = [str(path.relative_to(ROOT)) for path in (ROOT / "tests" / "fuzz").glob("*.hpp")]
    lines = []
    for name, folders in sorted(sources.fuzz_targets(ROOT).items()):
        goal = goals.LONG_FUZZ_SECONDS if name in goals.LONG_FUZZ else goals.FUZZ_SECONDS
        own = [f"tests/fuzz/{name}_fuzz.cpp", *shared]
        lines.append(Line(f"fuzz.{name}", goal, "processor seconds", folders + own, goal,
                          functools.partial(run_fuzzer, name), "fuzz", (f"{name}_fuzz",)))
    return lines


def run_dev(*words: str, **settings: str) -> float:
    """Runs `./dev` with its output on the terminal. A test that skips a case fails."""
    status = subprocess.run([ROOT / "dev", *words], env=os.environ | {"CI": "true"} | settings, check=False).returncode
    if status in (130, -signal.SIGINT, -signal.SIGTERM, -signal.SIGHUP):
        raise KeyboardInterrupt
    if status != 0:
        raise Failed(f"see above; the command was ./dev {' '.join(words)}")
    return 1


def run_threaded(tests: str, _done: int, _most: int) -> float:
    return run_dev("test", "--preset", "tsan", "--again", "--exact", *tests.split(), MOLDAU_KILLS=str(THREADED_KILLS))


def tsan_lines() -> list[Line]:
    return [Line(f"tsan.{name}", 1, "runs", [*THREADED_ABOUT.get(name, f"src/{name}").split(), "tests/soak/tsan.supp"],
                 goals.THREADED_SECONDS, functools.partial(run_threaded, tests)) for name, tests in THREADED.items()]


def run_seeds(command: list[str], regression_seeds: list[int], done: int, most: int) -> float:
    """The first slice also runs the scenario's regression seeds."""
    count = min(SEEDS_SLICE, most)
    for first, size in [*((seed, 1) for seed in regression_seeds if done == 0), (done + 1, count)]:
        # A crash names no seed, so the text names the whole slice.
        run_or_fail(command, f"to see it again: MOLDAU_SIM_FIRST={first} MOLDAU_SIM_SEEDS={size} {shlex.join(command)}",
                    MOLDAU_SIM_FIRST=str(first), MOLDAU_SIM_SEEDS=str(size))
    return count


def seed_line(name: str, harness: str, command: list[str], target: str) -> Line:
    """All scenarios together take too long for one part, so those about the log's storage have their own."""
    if name not in goals.SEEDS:
        raise SystemExit(f"the scenario {name} needs a goal in tests/soak/goals.py")
    goal = goals.SEEDS[name]
    part = "storage_seeds" if "src/server/storage" in goal.about.split() else "other_seeds"
    return Line(f"{part}.{name}", goal.count, "seeds", [*goal.about.split(), harness], goal.count * goal.seconds,
                functools.partial(run_seeds, command, goals.REGRESSION_SEEDS.get(name, [])), "check", (target,))


def seed_lines() -> list[Line]:
    lists = re.findall(r"set\(\w+_scenarios ([^)]*)\)", (ROOT / "apps" / "moldau-sim" / "CMakeLists.txt").read_text())
    lines = [seed_line(name, "tests/sim", [binary("release", "moldau-sim"), "run", name], "moldau-sim")
             for name in " ".join(lists).split()]
    for name, harness, target, cases in (
            ("streams", "tests/streams/sim", "streams_sim_tests", "StreamsUnderFaults.*"),
            ("timed_topologies", "tests/streams/sim", "streams_sim_tests", "TimedTopologies.*"),
            ("mirrors", "tests/cluster/mirror", "mirror_model_tests", "*MirrorModel.*"),
            ("backups", "tests/cluster/backup", "backup_model_tests", "BackupModel.*")):
        lines.append(seed_line(name, harness, [binary("release", target), f"--gtest_filter={cases}"], target))
    return lines


def run_kills(_done: int, most: int) -> float:
    """kill -9 under load, several in a row on one broker, each run with a seed of its own."""
    count = min(KILLS_SLICE, most)
    run_or_fail([sys.executable, "-B", "-m", "unittest", "-v", "test_kills"],
                f"above is the seed: MOLDAU_FAULT_SEED=<seed> MOLDAU_KILLS={count} ./dev test faults.kills",
                folder=ROOT / "tests" / "broker" / "faults", MOLDAU_KILLS=str(count),
                MOLDAU_BIN=binary("release", "moldau"), MOLDAU_FAULT_LOAD=binary("release", "fault_load"))
    return count


def kills_line() -> Line:
    return Line("kills", goals.KILLS.count, "kills", goals.KILLS.about.split(), goals.KILLS.count * goals.KILLS.seconds,
                run_kills, "check", ("program_under_test", "fault_load"))


def run_platform(name: str, _done: int, _most: int) -> float:
    command = [sys.executable, "-B", "-m", "unittest", "-v", f"tests.platforms.test_{name}"]
    run_or_fail(command, f"to see it again: {' '.join(command)}")
    return 1


def platform_lines(part: str) -> list[Line]:
    """The part's tests in tests/platforms. These tests build what they need."""
    return [Line(f"{part}.{name}", 1, "runs", goals.PLATFORMS_ABOUT.split(), seconds, functools.partial(run_platform, name),
                 needs=("root", "micromamba", *["history"] * (name == "kubernetes_rollouts")))
            for name, seconds in goals.PLATFORM_SECONDS[part].items()]


def run_suite(command: list[str], outcome_pattern: re.Pattern[str], wanted: list[str], **settings: str) -> float:
    """These tests measure times, so their lines run alone and build the program themselves."""
    run_dev("build", "check", "moldau")
    again = "to see it again: " + " ".join([*(f"{name}={text}" for name, text in settings.items()), shlex.join(command)])
    printed = run_or_fail(command, again, MOLDAU_BIN=binary("release", "moldau"), **settings)
    if problems := client_suites.find_problems(printed, outcome_pattern, wanted):
        raise Failed(f"{printed[-3000:]}\n{', '.join(problems)}; {again}")
    return len(wanted)


def run_librdkafka(numbers: list[str], protocol: str, done: int, most: int) -> float:
    wanted = numbers[done:done + min(SUITE_SLICE, most)]
    return run_suite(["tests/interop/librdkafka/run.sh", "moldau", *wanted], client_suites.LIBRDKAFKA_OUTCOME, wanted,
                     SUITE_PROTOCOL=protocol)


def run_franz(done: int, _most: int) -> float:
    name = client_suites.FRANZ[done]
    command = [sys.executable, "-B", "tests/interop/franz/suite.py", "moldau", f"{client_suites.FRANZ_FIRST}|{name}"]
    return run_suite(command, client_suites.FRANZ_OUTCOME, [name], KGO_TEST_RECORDS="20000")


def suite_lines() -> list[Line]:
    """Other clients' own tests. Apache Kafka's are the part `kafka_suite` of the release check."""
    subject = goals.SUITES_ABOUT.split()
    librdkafka = {"librdkafka": (client_suites.LIBRDKAFKA_CLASSIC, "classic"),
                  "librdkafka_kip848": (client_suites.LIBRDKAFKA_KIP_848, "consumer"),
                  "librdkafka_share": (client_suites.LIBRDKAFKA_SHARE, "classic")}
    return [Line("suites.franz", len(client_suites.FRANZ), "tests", subject,
                 len(client_suites.FRANZ) * goals.SUITE_TEST_SECONDS, run_franz),
            *(Line(f"suites.{name}", len(numbers), "tests", subject, len(numbers) * goals.SUITE_TEST_SECONDS,
                   functools.partial(run_librdkafka, numbers, protocol), needs=("cargo", "rapidjson"))
              for name, (numbers, protocol) in librdkafka.items())]


def run_long(_done: int, _most: int) -> float:
    """It builds its own programs, so that no other line shares the cores with it."""
    run_dev("build", "check", "moldau", "connectors", "fault_load", "streams_counted_records")
    arguments = ["-B", "-m", "tests.soak.long_run", "--seed", str(random.randrange(1 << 32))]
    run_or_fail([sys.executable, *arguments], f"for the same faults: python3 {' '.join(arguments)}")
    return 1


def long_run_line() -> Line:
    return Line("long_run", 1, "runs", goals.LONG_RUN_ABOUT.split(), goals.LONG_RUN_SECONDS, run_long, needs=("root", "ip"))
