"""The runner of tests, on a small project with the real cmake/tests.cmake and shell scripts for tests."""

import fcntl
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from tools import pidfd

ROOT = Path(__file__).resolve().parents[2]
PROJECT = f"""cmake_minimum_required(VERSION 4.4)
project(fake LANGUAGES NONE)
enable_testing()
include("{ROOT}/cmake/tests.cmake")
foreach(target moldau connectors wire_generated arrow_libraries duckdb_library)
  add_custom_target(${{target}})
endforeach()
add_custom_command(OUTPUT program COMMAND cp ${{CMAKE_SOURCE_DIR}}/program.cpp program DEPENDS program.cpp)
add_custom_target(built DEPENDS program)
function(fake name script)
  moldau_test(${{name}} PART broker KIND unit COMMAND /bin/sh -c "${{script}}" ${{ARGN}})
endfunction()
"""


class Runner(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.folder / "checkout"
        self.build = self.root / "build" / "release"
        (self.root / "tests").mkdir(parents=True)
        self.build.mkdir(parents=True)
        (self.root / "tests" / "costs.table").write_text("kind:unit 1 0.1 1 0.1 10\nlong 100 0.1 1 0.1 10\n")
        (self.root / "program.cpp").write_text("one")
        (self.root / "CMakePresets.json").write_text(json.dumps({"version": 6, "configurePresets": [
            {"name": "release", "generator": "Ninja", "binaryDir": "${sourceDir}/build/release"}]}))
        os.mkfifo(self.build / "pipe")
        self.environment = {"PATH": os.environ["PATH"], "PYTHONPATH": str(ROOT), "MOLDAU_JOBS": "2",
                            "XDG_CACHE_HOME": str(self.folder / "cache")}

    def register(self, *lines: str) -> None:
        (self.root / "CMakeLists.txt").write_text(PROJECT + "\n".join(lines) + "\n")

    def start(self, *words: str, **settings: str) -> subprocess.Popen[str]:
        process = self.enterContext(subprocess.Popen(
            [sys.executable, "-B", "-m", "tools.checks", "--root", self.root, *words], text=True,
            env=self.environment | settings, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            preexec_fn=lambda: signal.signal(signal.SIGINT, signal.SIG_DFL)))
        self.addCleanup(process.terminate)
        return process

    def check(self, status: int, *words: str, **settings: str) -> str:
        process = self.start(*words, **settings)
        output = process.communicate(timeout=60)[0]
        self.assertEqual(status, process.returncode, output)
        return output

    def runs(self) -> list[str]:
        return (self.build / "runs").read_text().split()

    def assert_ends(self, pid: int) -> None:
        try:
            handle = pidfd.open_process(pid)
        except ProcessLookupError:
            return
        self.addCleanup(os.close, handle)
        self.assertTrue(select.select([handle], [], [], 10)[0], f"process {pid} still runs")

    def test_a_failure_shows_its_output_and_the_run_goes_on(self) -> None:
        self.register('fake(bad "echo it broke && false" SETUP thing)', 'fake(good "echo good >>runs")',
                      'fake(dependant "echo dependant >>runs" REQUIRES thing)')
        output = self.check(1)
        for text in ("it broke\n", "./dev test --exact bad", "not run, because this failed: bad", "1 passed, 2 failed\n"):
            self.assertIn(text, output)
        self.assertEqual(["good"], self.runs())

    def test_tests_whose_packages_are_missing_are_left_out_and_named(self) -> None:
        self.register('fake(setup "echo setup >>runs" SETUP thing PACKAGES test_mqtt)', 'fake(good "echo good >>runs")',
                      'fake(dependant "echo dependant >>runs" REQUIRES thing)')
        # With this program, no Debian package counts as installed.
        (self.folder / "dpkg-query").symlink_to(shutil.which("true"))
        path = f"{self.folder}:{os.environ['PATH']}"
        self.assertIn("No test remains", self.check(2, "--installed-only", "dependant", PATH=path))
        self.assertIn("CI=true forbids", self.check(2, "--installed-only", PATH=path, CI="true"))
        self.assertIn("test_mqtt.txt: setup, dependant\n", self.check(0, "--installed-only", PATH=path))
        self.assertEqual(["good"], self.runs())

    def test_a_pass_is_reused_until_an_input_changes(self) -> None:
        self.register('fake(one "echo one >>runs" NEEDS built)')
        self.check(0)
        self.assertIn("1 passes were reused", self.check(0))
        self.assertEqual(1, len(self.runs()))
        for count, name in enumerate(("program.cpp", "data.bin", "page.md"), 2):
            (self.root / name).write_text("changed")
            self.check(0)
            self.assertEqual(count, len(self.runs()), name)
        self.check(0, MOLDAU_SIM_SEEDS="9")
        self.check(0, "--again")
        self.assertEqual(6, len(self.runs()))

    def test_data_below_a_linked_folder_counts(self) -> None:
        self.register('fake(one "echo one >>runs")')
        data = self.folder / "data"
        data.mkdir()
        (self.root / "data").symlink_to(data)
        (data / "loop").symlink_to(self.root)
        for text in ("first", "second", "second"):
            (data / "input").write_text(text)
            self.check(0)
        self.assertEqual(2, len(self.runs()))

    def test_logs_broker_data_and_another_terminal_do_not_repeat_a_pass(self) -> None:
        self.register('fake(one "echo one >>runs")')
        self.check(0)
        (self.root / "test.log").write_text("output")
        (self.root / "tests" / "moldau-data").mkdir()
        (self.root / "tests" / "moldau-data" / "meta.properties").write_text("node.id=1")
        self.assertIn("1 passes were reused", self.check(0, GNOME_TERMINAL_SCREEN="/screen/2"))

    def test_a_program_without_cases_has_not_passed(self) -> None:
        self.register("""fake(none "echo '[==========] 0 tests from 0 test suites ran. (0 ms total)'")""")
        self.assertIn("1 skipped", self.check(0))
        self.check(1, CI="true")

    def test_a_failure_erases_an_earlier_pass(self) -> None:
        self.register('fake(flaky "test ! -e broken")')
        self.check(0)
        (self.build / "broken").touch()
        self.check(1, "--again")
        self.check(1)

    def test_a_pass_is_not_kept_if_its_data_changed_meanwhile(self) -> None:
        (self.root / "data.txt").write_text("old")
        self.register('fake(one "echo one >>runs && echo new >../../data.txt")')
        self.check(0)
        (self.root / "data.txt").write_text("old")
        self.check(0)
        self.assertEqual(["one", "one"], self.runs())

    def test_a_failed_build_fails_the_run_and_only_its_own_tests(self) -> None:
        self.register("add_custom_target(broken COMMAND echo syntax error COMMAND false)",
                      'fake(a "echo a >>runs" NEEDS broken)', 'fake(b "echo b >>runs" NEEDS built)')
        self.assertIn("./dev build release broken", self.check(1))
        self.assertEqual(["b"], self.runs())

    def test_a_test_starts_while_ninja_still_builds(self) -> None:
        self.register("add_custom_target(late COMMAND cat pipe)", 'fake(first "echo go >pipe" NEEDS built)',
                      'fake(second "true" NEEDS late)')
        self.assertIn("2 passed, 0 failed", self.check(0))

    def test_text_checks_run_first_and_then_the_longest(self) -> None:
        self.register('fake(short "echo short >>runs" LOCKS one)', 'fake(long "echo long >>runs" LOCKS one)',
                      'fake(text "echo text >>runs" TEXT)')
        self.check(0)
        self.assertEqual(["text", "long", "short"], self.runs())

    def test_a_copied_or_moved_checkout_builds_its_own_sources(self) -> None:
        self.register('fake(reads "cat program >>runs" NEEDS built)')
        self.check(0)
        (self.build / "pipe").unlink()
        for relocate, name in ((shutil.copytree, "copied"), (shutil.move, "moved")):
            relocate(self.root, self.folder / name)
            self.root, self.build = self.folder / name, self.folder / name / "build" / "release"
            (self.build / "runs").unlink()
            (self.root / "program.cpp").write_text(name)
            self.check(0)
            self.assertEqual([name], self.runs())

    def test_changed_compiler_flags_reach_an_existing_build_folder(self) -> None:
        self.register('fake(flags "echo ${CMAKE_CXX_FLAGS} >>runs")')
        for flags in ("-DONE", "-DTWO"):
            self.check(0, CXXFLAGS=flags)
        self.assertEqual(["-DONE", "-DTWO"], self.runs())

    def test_a_timeout_kills_children_even_outside_the_group(self) -> None:
        self.register('fake(stuck "cat pipe & echo $! >>runs && setsid cat pipe & echo $! >>runs && cat pipe" TIMEOUT 1)')
        self.assertIn("timed out after 1 s", self.check(1))
        self.assertEqual(2, len(self.runs()))
        for pid in self.runs():
            self.assert_ends(int(pid))

    def test_an_interrupt_stops_running_tests(self) -> None:
        self.register('fake(stuck "echo $$ >pipe && exec tail -f /dev/null")')
        process = self.start()
        pid = int((self.build / "pipe").read_text())
        process.send_signal(signal.SIGINT)
        self.assertIn("0 passed, 0 failed, 1 interrupted", process.communicate(timeout=30)[0])
        self.assertEqual(130, process.returncode)
        self.assert_ends(pid)

    def test_a_skipped_case_fails_in_ci_and_is_never_reused(self) -> None:
        self.register("""fake(skips "echo 'OK (skipped=1)'")""")
        self.assertIn("1 skipped", self.check(0))
        self.assertIn("CI=true forbids", self.check(1, CI="true"))

    def test_it_waits_for_another_build_and_says_so(self) -> None:
        self.register('fake(one "true" NEEDS built)')
        with (self.build / ".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            process = self.start()
            self.assertIn("Waiting for another build", process.stdout.readline())
            self.assertFalse((self.build / "build.ninja").exists())
        self.assertIn("1 passed", process.communicate(timeout=60)[0])

    def test_measured_costs_replace_declared_ones(self) -> None:
        self.register('fake(long "true")')
        self.check(0)
        self.assertRegex(self.check(0, "--costs"), r"long +100 s")
        self.check(0, "--write-costs")
        self.assertNotIn("long", self.check(0, "--costs"))

    def test_plain_ctest_runs_a_test_with_its_environment(self) -> None:
        self.register('fake(one "echo $A $PYTHONPATH >runs" ENVIRONMENT A=b)')
        self.check(0, "--configure")
        subprocess.run([shutil.which("ctest"), "-L", "part:broker"], cwd=self.build, check=True, capture_output=True)
        self.assertEqual(["b", f"{self.root}/testing/python:{self.root}"], self.runs())
