"""The lines of the soak: each one's goal, its code, and how to run a slice of it."""

import functools
import os
import random
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import NamedTuple

from tests.fuzz import run as fuzz
from tests.soak import client_suites, goals, sources
from tools.checks.pipeline import SKIPPED

ROOT = Path(__file__).resolve().parents[2]
FUZZ_SLICE_SECONDS, SEEDS_SLICE, KILLS_SLICE, SUITE_SLICE = 60, 25, 10, 10
THREADED_KILLS = 5
PROGRAM = ["apps/moldau", "connectors"]
FAKES = ["src/client/factory", "testing/fake_broker/factory", "testing/sim", "testing/certificates"]
SCRIPTS = ["testing", "tests/broker/faults", "tests/cluster", "tests/cli", "tests/interop"]
# For each threaded part: its tests, the folders of its code, and the folders of its tests.
THREADED = {
    "runtime": ("rt_asio fake_broker_factory", FAKES, ["src/rt_asio/tests", "testing/fake_broker/factory/tests"]),
    "http": ("http", ["src/http", *FAKES], ["src/http/tests"]),
    "peer": ("peer", ["src/peer", *FAKES], ["src/peer/tests"]),
    "security": ("security cluster.secure", PROGRAM, ["src/security/tests", *SCRIPTS]),
    "client": ("client client_cluster adapters", ["include/moldau_adapters", *FAKES],
               ["src/client/tests", "tests/client", "tests/client/adapters"]),
    "broker": ("faults.kills", PROGRAM, SCRIPTS),
    "cli": ("cli", ["src/cli", *FAKES], ["src/cli/tests"]),
    "sql": ("sql", ["src/sql", *FAKES], ["src/sql/tests"]),
    "registry": ("registry registry.nodes", [*PROGRAM, "tests/registry"], SCRIPTS),
    "rest": ("rest.listener", PROGRAM, ["src/rest/tests", *SCRIPTS]),
    "console": ("console operations console.api", PROGRAM, ["src/console/tests", "src/operations/tests", *SCRIPTS]),
    "connect": ("connect connect_worker connect.kills connect.commands connect.secrets connect.https", PROGRAM,
                ["src/connect/tests", "tests/connect", *SCRIPTS]),
    "connectors": ("*_connector common_* connectors.http connectors.examples", PROGRAM,
                   [*(str(path.relative_to(ROOT)) for path in (ROOT / "connectors").rglob("tests")), "tests/connect",
                    *SCRIPTS]),
    "streams": ("streams_whole streams.query_service", [*PROGRAM, "src/streams", "examples/word_count_service"],
                ["tests/streams", "tests/streams/tests", *SCRIPTS]),
}
# The folders that each threaded part is about, during a freeze.
THREADED_ABOUT = {"runtime": "src/rt src/rt_asio", "client": "src/client include/moldau_adapters",
                  "broker": "src/broker src/replica src/storage", "registry": "src/registry src/schema",
                  "connectors": "connectors"}


class Failed(Exception):
    """A check failed; the text says how to see it again."""

    def __init__(self, text: str, seeds: Iterable[int] = ()) -> None:
        super().__init__(text)
        self.seeds = list(seeds)


class Line(NamedTuple):
    name: str
    goal: int
    unit: str
    # The digest of its code.
    code: str
    # The digest of the folders that it is about; see tally.py.
    subject: str
    # The estimated time of the whole goal.
    seconds: float
    # Takes the count that is done and the most to add, and returns the count that it added.
    run_slice: Callable[[int, int], float]
    # The preset and the targets to build first. A line without them uses `./dev test`, and runs alone.
    preset: str = ""
    targets: tuple[str, ...] = ()
    # Whether `run_slice` runs the seeds that follow its first argument.
    has_seeds: bool = False
    # Whether `run_slice` runs the tests of a list, from the index in its first argument.
    has_test_list: bool = False
    # Returns a remark on the slice that has just passed. The tally keeps it, and the status shows it.
    read_note: Callable[[], str] = str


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
        lines.append(Line(f"fuzz.{name}", goal, "processor seconds", sources.digest(ROOT, folders, own),
                          sources.digest(ROOT, [], folders + own), goal, functools.partial(run_fuzzer, name), "fuzz",
                          (f"{name}_fuzz",)))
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
    return [Line(f"tsan.{name}", 1, "runs", sources.digest(ROOT, folders, others),
                 sources.digest(ROOT, [], [*THREADED_ABOUT.get(name, f"src/{name}").split(), "tests/soak/tsan.supp"]),
                 goals.THREADED_SECONDS, functools.partial(run_threaded, tests))
            for name, (tests, folders, others) in THREADED.items()]


def run_seeds(command: list[str], done: int, most: int) -> float:
    count = min(SEEDS_SLICE, most)
    try:
        run_or_fail(command, f"above is the seed: MOLDAU_SIM_SEED=<seed> {' '.join(command)}",
                    MOLDAU_SIM_FIRST=str(done + 1), MOLDAU_SIM_SEEDS=str(count))
    except Failed as failure:
        # A crash names no seed, so any of the slice may be the cause.
        named = sorted({int(seed) for seed in re.findall(r"MOLDAU_SIM_SEED=(\d+)", str(failure))})
        raise Failed(str(failure), named or range(done + 1, done + count + 1)) from None
    return count


def seed_line(name: str, code: str, harness: str, command: list[str], target: str) -> Line:
    if name not in goals.SEEDS:
        raise SystemExit(f"the scenario {name} needs a goal in tests/soak/goals.py")
    goal = goals.SEEDS[name]
    return Line(f"seeds.{name}", goal.count, "seeds", code, sources.digest(ROOT, [], [*goal.about.split(), harness]),
                goal.count * goal.seconds, functools.partial(run_seeds, command), "check", (target,), has_seeds=True)


def seed_lines() -> list[Line]:
    lists = re.findall(r"set\(\w+_scenarios ([^)]*)\)", (ROOT / "apps" / "moldau-sim" / "CMakeLists.txt").read_text())
    code = sources.digest(ROOT, ["apps/moldau-sim"])
    lines = [seed_line(name, code, "tests/sim", [binary("release", "moldau-sim"), "run", name], "moldau-sim")
             for name in " ".join(lists).split()]
    code = sources.digest(ROOT, ["tests/sim", "src/streams_testing"], ["tests/streams/sim"])
    for name, suite in (("streams", "StreamsUnderFaults"), ("timed_topologies", "TimedTopologies")):
        streams = [binary("release", "streams_sim_tests"), f"--gtest_filter={suite}.*"]
        lines.append(seed_line(name, code, "tests/streams/sim", streams, "streams_sim_tests"))
    code = sources.digest(ROOT, ["tests/sim", "src/mirror"], ["tests/cluster/mirror", "tests/cluster/backup"])
    mirrors = [binary("release", "mirror_model_tests"), "--gtest_filter=*MirrorModel.*"]
    lines.append(seed_line("mirrors", code, "tests/cluster/mirror", mirrors, "mirror_model_tests"))
    code = sources.digest(ROOT, ["tests/sim", "src/backup"], ["tests/cluster/backup"])
    backups = [binary("release", "backup_model_tests"), "--gtest_filter=BackupModel.*"]
    return [*lines, seed_line("backups", code, "tests/cluster/backup", backups, "backup_model_tests")]


def run_kills(_done: int, most: int) -> float:
    """kill -9 under load, several in a row on one broker, each run with a seed of its own."""
    count = min(KILLS_SLICE, most)
    run_or_fail([sys.executable, "-B", "-m", "unittest", "-v", "test_kills"],
                f"above is the seed: MOLDAU_FAULT_SEED=<seed> MOLDAU_KILLS={count} ./dev test faults.kills",
                folder=ROOT / "tests" / "broker" / "faults", MOLDAU_KILLS=str(count),
                MOLDAU_BIN=binary("release", "moldau"), MOLDAU_FAULT_LOAD=binary("release", "fault_load"))
    return count


def run_platform(name: str, _done: int, _most: int) -> float:
    command = [sys.executable, "-B", "-m", "unittest", "-v", f"tests.platforms.test_{name}"]
    run_or_fail(command, f"to see it again: {' '.join(command)}")
    return 1


def platform_lines() -> list[Line]:
    """One line for each tests/platforms/test_*.py. These tests build what they need."""
    code = sources.digest(ROOT, PROGRAM, ["dev", "packaging", "python", "tests/platforms", "tools/compile"])
    names = sorted(path.stem.removeprefix("test_") for path in (ROOT / "tests" / "platforms").glob("test_*.py"))
    subject = sources.digest_files(ROOT, goals.PLATFORMS_ABOUT.split())
    # The digest of the code leaves out scripts and manifests, which these tests are about.
    return [Line(f"platforms.{name}", 1, "runs", code + subject, subject, goals.PLATFORM_SECONDS[name],
                 functools.partial(run_platform, name)) for name in names]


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
    """Other clients' own tests. Apache Kafka's are among the tests of the part `broker`."""
    code = sources.digest(ROOT, ["apps/moldau"], ["testing/python", "tests/soak/client_suites.py"])
    scripts = ["tests/interop/franz", "tests/interop/librdkafka", "tests/interop/peers/go"]
    code += sources.digest_files(ROOT, scripts)
    subject = sources.digest(ROOT, [], goals.SUITES_ABOUT.split())
    librdkafka = {"librdkafka": (client_suites.LIBRDKAFKA_CLASSIC, "classic"),
                  "librdkafka_kip848": (client_suites.LIBRDKAFKA_KIP_848, "consumer"),
                  "librdkafka_share": (client_suites.LIBRDKAFKA_SHARE, "classic")}
    return [Line("suites.franz", len(client_suites.FRANZ), "tests", code, subject,
                 len(client_suites.FRANZ) * goals.SUITE_TEST_SECONDS, run_franz, has_test_list=True),
            *(Line(f"suites.{name}", len(numbers), "tests", code, subject, len(numbers) * goals.SUITE_TEST_SECONDS,
                   functools.partial(run_librdkafka, numbers, protocol), has_test_list=True)
              for name, (numbers, protocol) in librdkafka.items())]


def run_long(_done: int, _most: int) -> float:
    """It builds its own programs, so that no other line shares the cores with it."""
    run_dev("build", "check", "moldau", "connectors", "fault_load", "streams_counted_records")
    arguments = ["-B", "-m", "tests.soak.long_run", "--seed", str(random.randrange(1 << 32))]
    # The tally keeps this text, so it omits the interpreter's path.
    run_or_fail([sys.executable, *arguments], f"for the same faults: python3 {' '.join(arguments)}")
    return 1


def long_run_line() -> Line:
    """A release needs it once: it is about no folder, so during a freeze no fix repeats it."""
    code = sources.digest(ROOT, [*PROGRAM, "src/streams"], [
        "testing/python", "tests/soak/long_run", "tests/broker/faults/load.cpp", "tests/streams/counted_records.cpp"])
    return Line("long_run", 1, "runs", code, sources.digest(ROOT, []), goals.LONG_RUN_SECONDS, run_long)


def all_lines() -> list[Line]:
    sources.forget_digests()
    kills = Line("kills", goals.KILLS.count, "kills", sources.digest(ROOT, ["apps/moldau"], SCRIPTS),
                 sources.digest(ROOT, [], goals.KILLS.about.split()), goals.KILLS.count * goals.KILLS.seconds, run_kills,
                 "check", ("program_under_test", "fault_load"))
    return [*seed_lines(), kills, *fuzz_lines(), *tsan_lines(), *platform_lines(), *suite_lines(), long_run_line()]
