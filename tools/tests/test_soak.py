"""`./dev release` and `./dev soak` run their parts by name, and say which part passed on which commit."""

import contextlib
import io
import os
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tests.interop.kafka_suite.table import describe_second_tries
from tests.soak import client_suites, goals, lines, release, runner, soak
from tests.upgrade.releases import RELEASES, Release


class InRepository(unittest.TestCase):
    """Runs made-up lines in a repository of its own."""

    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.git("init", "-q")
        self.write(".gitignore", "/build/\n")
        self.first = self.commit("src/a/code.cpp")
        self.slices, self.builds, self.actions = [], [], {}
        self.enterContext(mock.patch.multiple(runner, ROOT=self.root, LOCK=self.root / "build/lock", REFUSED_VARIABLES=(),
                                              run_dev=lambda *words: self.builds.append(words)))
        self.lines = [self.line("seeds.a", "src/a", "check"), self.line("seeds.b", "src/b", "check"), self.line("ci", ".")]

    def git(self, *words):
        return subprocess.run(["git", "-c", "user.name=Test", "-c", "user.email=test@example.org", "-c",
                               "commit.gpgsign=false", *words], cwd=self.root, check=True, capture_output=True,
                              text=True).stdout.strip()

    def write(self, name, text="text"):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def commit(self, name):
        self.write(name)
        self.git("add", ".")
        self.git("commit", "-qm", name)
        return self.git("rev-parse", "--short=8", "HEAD")

    def line(self, name, subject, preset=""):
        def run_slice(done, most):
            self.slices.append((name, done))
            self.actions.get(name, lambda: None)()
            return min(most, 4)

        return lines.Line(name, 10 if preset else 1, "runs", [subject], 600, run_slice, preset, (f"{name}_target",))

    def run_lines(self, *arguments):
        """Returns the exit status and the output."""
        self.slices.clear()
        with mock.patch.object(sys, "argv", ["release", *arguments]), contextlib.redirect_stdout(io.StringIO()) as out:
            return runner.main("./dev release", "", self.lines), out.getvalue()

    def names_run(self, *arguments):
        self.assertEqual(0, self.run_lines(*arguments)[0])
        return {name for name, _ in self.slices}

    def assert_result(self, arguments, status, ending):
        found, printed = self.run_lines(*arguments)
        self.assertEqual((status, ending), (found, printed.splitlines()[-len(ending):]))

    def refusal(self, *arguments):
        with self.assertRaises(SystemExit) as raised, contextlib.redirect_stderr(io.StringIO()) as errors:
            self.run_lines(*arguments)
        self.assertTrue(raised.exception.code)
        self.assertEqual([], self.slices)
        return f"{raised.exception.code} {errors.getvalue()}"


class Results(InRepository):
    def test_name_each_part_and_its_commit_and_are_not_stored(self):
        for _ in range(2):
            self.assert_result([], 0, [f"seeds: passed on {self.first}", f"ci: passed on {self.first}"])
            self.assertEqual([0, 4, 8], [done for name, done in self.slices if name == "seeds.a"])
        self.assertEqual("", self.git("status", "--porcelain"))

    def test_a_shortened_part_has_passed_only_partly(self):
        self.assert_result(["seeds.b"], 0, [f"seeds: partly passed on {self.first}; only seeds.b"])
        self.assert_result(["--up-to", "5"], 0, [f"seeds: partly passed on {self.first}; with --up-to 5",
                                                 f"ci: passed on {self.first}"])
        self.assertEqual([0, 4], [done for name, done in self.slices if name == "seeds.a"])

    def test_a_failure_ends_only_its_line(self):
        self.actions["seeds.a"] = mock.Mock(side_effect=lines.Failed("much output\nthe seed is 3"))
        self.assert_result([], 1, [f"seeds: FAILED on {self.first}", "  seeds.a: the seed is 3",
                                   f"ci: passed on {self.first}",
                                   "To run the lines that haven't passed: ./dev release seeds.a"])
        self.assertCountEqual([("seeds.a", 0), ("seeds.b", 0), ("seeds.b", 4), ("seeds.b", 8), ("ci", 0)], self.slices)

    def test_a_failed_build_fails_its_lines_without_running_old_programs(self):
        with mock.patch.object(runner, "run_dev", side_effect=lines.Failed("no build")):
            self.assert_result([], 1, ["  seeds.a: no build", "  seeds.b: no build", f"ci: passed on {self.first}",
                                       "To run the lines that haven't passed: ./dev release seeds"])
        self.assertEqual([("ci", 0)], self.slices)

    def test_an_interrupted_run_names_the_rest(self):
        self.lines.append(self.line("last", "."))
        self.actions["ci"] = mock.Mock(side_effect=KeyboardInterrupt)
        self.assert_result([], 130, [f"seeds: passed on {self.first}", "ci: interrupted", "last: not run",
                                     "To run the lines that haven't passed: ./dev release ci last"])

    def test_mention_uncommitted_changes_but_not_the_checks_own_files(self):
        for name in ("nohup.out", "tools/lint/passed.txt", "build/log"):
            self.write(name)
        self.assert_result(["ci"], 0, [f"ci: passed on {self.first}"])
        self.write("src/a/new.cpp")
        self.assert_result(["ci"], 0, [f"ci: passed on {self.first} with uncommitted changes"])

    def test_mention_a_change_during_the_run(self):
        self.actions["ci"] = lambda: self.commit("src/b/code.cpp")
        self.assert_result(["ci"], 0, [f"ci: passed on {self.first}; the checkout changed during the run"])

    def test_count_the_second_tries_of_kafkas_tests(self):
        log = self.root / "build/suite.log"
        self.enterContext(mock.patch.multiple(release, KAFKA_SUITE_LOG=log, run_dev=lambda *_: 1))
        self.lines = [release.line_of_tests("kafka_suite", [])._replace(needs=())]
        for retried, count in ((None, "an unknown number"), (["A.one", "B.two"], "2"), ([], "0")):
            if retried is not None:
                log.write_text(f"A.one 3 s ok\n{describe_second_tries(retried)}\n")
            remark = f"{count} of Kafka's tests needed a second try"
            self.assert_result([], 0, [f"kafka_suite: passed on {self.first}; {remark}"])


class Choice(InRepository):
    def test_a_part_builds_once_for_all_its_lines(self):
        self.assertEqual({"seeds.a", "seeds.b"}, self.names_run("seeds"))
        self.assertEqual({"seeds.b"}, self.names_run("seeds.b"))
        self.assertEqual([("build", "check", "seeds.a_target", "seeds.b_target"), ("build", "check", "seeds.b_target")],
                         self.builds)

    def test_since_chooses_the_lines_whose_subject_has_changed(self):
        self.assert_result(["--since", self.first], 0, [f"No subject of these checks has changed since {self.first}."])
        self.commit("src/ab/code.cpp")
        self.assertEqual({"ci"}, self.names_run("--since", self.first))
        second = self.commit("src/b/code.cpp")
        self.assertEqual({"seeds.b"}, self.names_run("--since", self.first, "seeds"))
        self.write("src/a/code.cpp", "not committed")
        self.assertEqual({"seeds.a", "ci"}, self.names_run("--since", second))

    def test_a_moved_file_changes_both_subjects(self):
        self.git("mv", "src/a", "src/b")
        self.assertEqual({"seeds.a", "seeds.b"}, self.names_run("--since", self.first, "seeds"))

    def test_since_takes_a_releases_number(self):
        self.commit("src/b/code.cpp")
        with mock.patch.object(runner, "RELEASES", [Release(self.first, (0, 9), ())]):
            self.assertEqual({"seeds.b", "ci"}, self.names_run("--since", "0.9"))

    def test_the_list_runs_nothing(self):
        self.assert_result(["--list"], 0, ["seeds            10 min  seeds.a seeds.b", "ci               10 min",
                                           "About 0.3 hours on two cores, without the builds."])
        self.assertEqual(([], []), (self.slices, self.builds))

    def test_unknown_names_and_commits_are_refused(self):
        self.assertIn("there is no part or line seeds.c", self.refusal("ci", "seeds.c"))
        for commit in ("0.99", "", "src/a"):
            self.assertIn("is no release or commit", self.refusal("--since", commit))

    def test_a_machine_that_lacks_something_is_refused_before_the_first_part(self):
        self.lines[-1] = self.lines[-1]._replace(needs=("git", "no-such-program", "root"))
        self.assertIn("ci needs the program no-such-program", self.refusal())
        self.lines[-1] = self.lines[-1]._replace(needs=("git", "root"))
        with mock.patch.object(os, "geteuid", return_value=1000):
            self.assertIn("ci needs root", self.refusal())
            with mock.patch.object(runner, "REFUSED_VARIABLES", ("PATH",)):
                self.assertIn("PATH would change what is checked", self.refusal("seeds"))
            self.assertEqual({"seeds.a", "seeds.b"}, self.names_run("seeds"))


class Lines(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.release, cls.soak = release.release_lines(), soak.soak_lines()

    def test_the_release_has_every_part_of_the_tests_and_a_test_for_every_release(self):
        parts = re.search(r"set\(MOLDAU_TEST_PARTS ([^)]*)", (lines.ROOT / "cmake/tests.cmake").read_text())[1].split()
        self.assertCountEqual(["ci", *parts, "tsan", "storage_seeds", "other_seeds"], runner.group_by_part(self.release))
        registered = re.search(r"foreach\(release ([^)]*)", (lines.ROOT / "tests/upgrade/CMakeLists.txt").read_text())[1]
        self.assertEqual(registered.split(), [one.name for one in RELEASES])

    def test_the_scheduled_workflow_runs_every_part_of_the_soak(self):
        matrix = re.search(r"part: \[(.*)\]", (lines.ROOT / ".github/workflows/soak.yml").read_text())[1]
        self.assertEqual(matrix.split(", "), list(runner.group_by_part(self.soak)))

    def test_each_part_of_the_release_is_estimated_within_an_hour(self):
        for part, chosen in runner.group_by_part(self.release).items():
            self.assertLessEqual(runner.estimate_seconds(chosen), 3600, part)

    def test_the_seeds_favour_the_data_path(self):
        favoured = {"src/server/storage", "src/server/replica", "src/server/broker/transactions", "src/server/tiering"}
        seconds = {True: 0.0, False: 0.0}
        for goal in goals.SEEDS.values():
            seconds[bool(favoured.intersection(goal.about.split()))] += goal.count * goal.seconds
        self.assertGreater(seconds[True], 2 * seconds[False])

    def test_every_subject_exists(self):
        """Otherwise --since would skip the line after a folder has moved."""
        for line in self.release + self.soak:
            self.assertTrue(line.subject, line.name)
            self.assertEqual([], [path for path in line.subject if not (lines.ROOT / path).exists()], line.name)

    def test_every_fuzz_target_and_every_test_of_a_platform_has_one_line(self):
        def names(part):
            return [line.name.partition(".")[2] for line in self.release + self.soak if line.part == part]

        self.assertCountEqual([path.name.removesuffix("_fuzz.cpp") for path in lines.ROOT.glob("tests/fuzz/*_fuzz.cpp")],
                              names("fuzz"))
        platforms = [path.stem.removeprefix("test_") for path in lines.ROOT.glob("tests/platforms/test_*.py")]
        self.assertCountEqual(["tests", *platforms], names("packaging") + names("platforms"))

    def test_a_failed_long_run_names_its_seed_without_a_path_of_the_machine(self):
        with (mock.patch.object(lines, "run_dev"), mock.patch.object(lines.random, "randrange", return_value=7),
              mock.patch.object(sys, "executable", "/bin/false"), self.assertRaises(lines.Failed) as raised):
            lines.run_long(0, 1)
        self.assertEqual("for the same faults: python3 -B -m tests.soak.long_run --seed 7",
                         str(raised.exception).splitlines()[-1])

    def test_a_slice_starts_after_the_seeds_that_are_done_and_shows_a_failure(self):
        with self.assertRaisesRegex(lines.Failed, "(?s)from 26 for 7.*again: MOLDAU_SIM_FIRST=26 MOLDAU_SIM_SEEDS=7 sh"):
            lines.run_seeds(["sh", "-c", "echo from $MOLDAU_SIM_FIRST for $MOLDAU_SIM_SEEDS; false"], [], 25, 7)

    def test_regression_seeds_run_once_before_the_first_slice(self):
        log = Path(self.enterContext(tempfile.TemporaryDirectory())) / "seeds"
        for done in (0, 7):
            lines.run_seeds(["sh", "-c", 'echo $MOLDAU_SIM_FIRST+$MOLDAU_SIM_SEEDS >>"$0"', str(log)], [90, 95], done, 7)
        self.assertEqual(["90+1", "95+1", "1+7", "8+7"], log.read_text().split())
        self.assertLessEqual(set(goals.REGRESSION_SEEDS), set(goals.SEEDS))

    def test_a_slice_without_cases_fails(self):
        with self.assertRaisesRegex(lines.Failed, "ran none"):
            lines.run_seeds(["echo", "[==========] 0 tests from 0 test suites ran."], [], 0, 7)

    def test_a_suite_passes_only_if_every_chosen_test_ran_and_passed_and_the_broker_lived(self):
        def problems(printed: str) -> list[str]:
            return client_suites.find_problems(printed, client_suites.LIBRDKAFKA_OUTCOME, ["0001", "0081"])

        good = "0001_multiobj passed (3 s)\n0081_admin CreateTopics (KIP-848) passed (12 s)\nmoldau stopped with 0\n"
        self.assertEqual([], problems(good))
        for old, new, problem in (("passed (3", "skipped (3", "0001_multiobj: skipped"),
                                  ("passed (12", "too slow (12", "0081_admin: too slow"),
                                  ("0081", "0082", "0081 didn't run"), ("with 0", "with -6", "moldau stopped with -6"),
                                  ("stopped with 0", "has died", "moldau has died")):
            self.assertEqual([problem], problems(good.replace(old, new)))
        self.assertEqual(["TestB/one: FAIL"], client_suites.find_problems(
            "TestA PASS\nTestB/one FAIL\nmoldau stopped with 0; the logs are here", client_suites.FRANZ_OUTCOME, ["TestA"]))
