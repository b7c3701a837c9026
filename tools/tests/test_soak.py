"""A soak goes on where it stopped, starts again when its code changes, and keeps a failure until it is restarted."""

import contextlib
import io
import json
import re
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tests.interop.kafka_suite.table import describe_second_tries
from tests.soak import client_suites, goals, lines, release, soak, sources
from tests.soak.tally import Tally


class WithLines(unittest.TestCase):
    goal = 10

    def setUp(self) -> None:
        self.tally = Path(self.enterContext(tempfile.TemporaryDirectory())) / "tally.json"
        self.runs, self.builds, self.is_broken, self.code, self.names = [], [], False, "first", ["some.thing"]
        self.subject = "first"
        self.enterContext(mock.patch.object(soak, "REFUSED_VARIABLES", ()))
        self.enterContext(mock.patch.multiple(
            soak, TALLY=self.tally, LOCK=self.tally.with_suffix(".lock"), commit=lambda: "abc", all_lines=self.lines,
            build=lambda _, targets: self.builds.append(targets)))
        self.enterContext(mock.patch.multiple(release, release_lines=self.lines, check_machine=lambda _: None))

    def lines(self) -> list[lines.Line]:
        return [lines.Line(name, self.goal, "runs", self.code, self.subject, 1, self.run_slice, "fake", (name,))
                for name in self.names]

    def run_slice(self, done: int, most: int) -> int:
        if self.is_broken:
            raise lines.Failed("it broke")
        self.runs.append(done)
        return min(most, 4)

    def soak(self, *arguments: str) -> int:
        with mock.patch.object(sys, "argv", ["soak", *arguments]), contextlib.redirect_stdout(io.StringIO()):
            return soak.main()

    def release(self, *arguments: str) -> int:
        with mock.patch.object(sys, "argv", ["release", *arguments]), contextlib.redirect_stdout(io.StringIO()):
            return release.main()


class Soak(WithLines):
    def test_goes_on_where_a_bounded_run_stopped(self) -> None:
        self.assertEqual(0, self.soak("--up-to", "5"))
        self.assertEqual(1, self.soak("--status"))
        self.assertEqual(0, self.soak("some"))
        self.assertEqual([0, 4, 5, 9], self.runs)
        self.assertEqual(0, self.soak("--status"))

    def test_a_result_expires_when_its_code_changes(self) -> None:
        self.soak()
        self.soak()
        self.code = "second"
        self.assertEqual(1, self.soak("--status"))
        self.assertEqual(1, len(self.builds))
        self.soak()
        self.assertEqual([0, 4, 8, 0, 4, 8], self.runs)

    def test_keeps_a_failure_until_it_is_restarted(self) -> None:
        self.is_broken = True
        self.assertEqual(1, self.soak())
        self.is_broken, self.code = False, "second"
        self.assertEqual(1, self.soak())
        self.assertEqual([], self.runs)
        self.assertEqual(0, self.soak("--again"))
        self.assertEqual([0, 4, 8], self.runs)

    def test_builds_and_runs_a_single_line(self) -> None:
        self.names.append("some.more")
        self.assertEqual(0, self.soak("some.more"))
        self.assertEqual(["some.more"], list(json.loads(self.tally.read_text())))
        self.assertEqual([["some.more"]], self.builds)
        with self.assertRaises(SystemExit), contextlib.redirect_stderr(io.StringIO()):
            self.soak("some.less")


class Freeze(WithLines):
    goal = 20

    def setUp(self) -> None:
        super().setUp()
        self.assertEqual(0, self.release("--freeze"))

    def test_a_full_pass_outlasts_a_fix_in_another_folder(self) -> None:
        self.assertEqual(0, self.release())
        self.code, self.runs = "second", []
        self.assertEqual(0, self.release("--status"))
        self.assertEqual((0, []), (self.release(), self.runs))

    def test_each_fix_in_its_folder_repeats_a_tenth(self) -> None:
        self.release()
        for change in ("second", "third"):
            self.code, self.subject, self.runs = change, change, []
            self.assertEqual(1, self.release("--status"))
            self.assertEqual((0, [0]), (self.release(), self.runs))
            self.assertEqual(2, json.loads(self.tally.read_text())["some.thing"]["done"])

    def test_an_unfinished_line_starts_again_in_full_after_any_fix(self) -> None:
        self.assertEqual(1, self.release("--up-to", "19"))
        self.code, self.runs = "second", []
        self.assertEqual((0, [0, 4, 8, 12, 16]), (self.release(), self.runs))

    def test_a_failed_recheck_stays_and_then_needs_a_full_pass(self) -> None:
        self.release()
        self.code, self.subject, self.is_broken = "second", "second", True
        self.assertEqual(1, self.release())
        self.is_broken, self.runs = False, []
        self.release("--unfreeze")
        self.assertEqual(1, self.release())
        self.assertEqual((0, [0, 4, 8, 12, 16]), (self.release("--again", "some"), self.runs))

    def test_its_end_keeps_only_full_passes_of_the_present_code(self) -> None:
        for code, subject, status in (("first", "first", 0), ("second", "first", 1), ("third", "third", 1)):
            self.release()
            self.code, self.subject = code, subject
            self.assertEqual(0, self.release())
            self.release("--unfreeze")
            self.assertEqual(status, self.release("--status"), code)
            self.release("--freeze")
            self.assertEqual(status, self.release("--status"), code)

    def test_commands_that_would_discard_every_result_are_refused(self) -> None:
        for flag, text in (("--freeze", "frozen already"), ("--again", "needs the names")):
            with self.assertRaisesRegex(SystemExit, text):
                self.release(flag)

    def test_the_status_reflects_a_change_during_the_run(self) -> None:
        def change_subject(_done: int, most: int) -> int:
            self.code = self.subject = "second"
            return most

        self.run_slice = change_subject
        self.assertEqual(1, self.release())

    def test_a_pass_is_not_recorded_if_the_sources_changed_while_the_line_built_them(self) -> None:
        def change_sources(_done: int, most: int) -> int:
            self.code = "second"
            return most

        with mock.patch.object(release, "release_lines", lambda: [self.lines()[0]._replace(
                preset="", run_slice=change_sources)]), self.assertRaisesRegex(SystemExit, "has changed during this run"):
            self.release()
        self.assertEqual(["freeze"], list(json.loads(self.tally.read_text())))


class Rechecks(WithLines):
    goal = 50

    def setUp(self) -> None:
        super().setUp()
        self.failing = {44}
        self.release("--freeze")

    def lines(self) -> list[lines.Line]:
        return [line._replace(has_seeds=True) for line in super().lines()]

    def run_slice(self, done: int, most: int) -> int:
        seeds = range(done + 1, done + min(most, 4) + 1)
        if failed := self.failing.intersection(seeds):
            raise lines.Failed("it broke", failed)
        self.runs += seeds
        return len(seeds)

    def status(self) -> str:
        with mock.patch.object(sys, "argv", ["release", "--status"]), contextlib.redirect_stdout(io.StringIO()) as out:
            release.main()
        return out.getvalue()

    def test_begin_with_the_seeds_that_have_ever_failed_and_draw_the_others_anew(self) -> None:
        self.assertEqual(1, self.release())
        self.failing = set()
        self.release("--unfreeze")
        self.release("--freeze")
        self.assertEqual(0, self.release("--again", "some"))
        drawn = []
        for change in ("second", "third"):
            self.code, self.subject, self.runs = change, change, []
            self.assertEqual(0, self.release())
            self.assertEqual((44, 6), (self.runs[0], len(self.runs)))
            self.assertGreater(min(self.runs[1:]), self.goal)
            drawn.append(self.runs[1:])
        self.assertNotEqual(*drawn)

    def test_the_status_says_how_much_has_run_on_the_present_code(self) -> None:
        self.failing = set()
        self.release()
        self.assertIn("(1 passed in full, 0 rechecked, 0 passed on earlier code)", self.status())
        self.code = "second"
        self.assertIn("(0 passed in full, 0 rechecked, 1 passed on earlier code)", self.status())
        self.subject = "second"
        self.release()
        self.assertIn("rechecked, 5 of 50", self.status())
        self.code = "third"
        self.assertIn("(0 passed in full, 0 rechecked, 1 passed on earlier code)", self.status())


class SuiteRechecks(WithLines):
    def lines(self) -> list[lines.Line]:
        return [self.line._replace(code=self.code, subject=self.subject)]

    def run_suite(self, _command, _pattern, wanted, **_settings) -> int:
        self.runs += wanted
        return len(wanted)

    def test_take_the_tests_in_turn_even_if_they_are_interrupted(self) -> None:
        self.line, = (line for line in lines.suite_lines() if line.name == "suites.librdkafka")
        self.enterContext(mock.patch.object(lines, "run_suite", self.run_suite))
        self.enterContext(mock.patch.object(soak, "check_tools"))
        self.release("--freeze")
        self.assertEqual(0, self.release())
        for change in range(11):
            self.code = self.subject = str(change)
            self.assertEqual(1, self.release("--up-to", "1"))
            self.assertEqual(0, self.release())
        self.assertGreater(len(self.runs), 2 * self.line.goal)
        self.assertEqual((client_suites.LIBRDKAFKA_CLASSIC * 3)[:len(self.runs)], self.runs)


class SecondTries(unittest.TestCase):
    def test_the_status_has_their_number_even_after_the_log_is_gone(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        tally, log = Tally(folder / "tally.json"), folder / "suite.log"
        self.enterContext(mock.patch.multiple(release, KAFKA_SUITE_LOG=log, run_dev=lambda *_: 1))
        self.enterContext(contextlib.redirect_stdout(io.StringIO()))
        line, = (line for line in release.release_lines() if line.name == "tests.broker")
        for retried, count in ((["A.one", "B.two"], "2"), ([], "0"), (None, "an unknown number")):
            tally.keep(line.name, None)
            if retried is not None:
                log.write_text(f"A.one 3 s ok\n{describe_second_tries(retried)}\n")
            soak.Soak(tally, lambda: [line], None).run([line])
            log.unlink(missing_ok=True)
            self.assertEqual(f"passed in full; {count} of Kafka's tests needed a second try", tally.describe(line))


class Lines(unittest.TestCase):
    def test_the_release_has_a_line_for_every_part_and_a_test_for_every_released_commit(self) -> None:
        parts = re.search(r"set\(MOLDAU_TEST_PARTS ([^)]*)", (lines.ROOT / "cmake/tests.cmake").read_text())[1].split()
        self.assertCountEqual([f"tests.{part}" for part in parts],
                              [line.name for line in release.release_lines() if line.name.startswith("tests.")])
        registered = re.search(r"foreach\(commit ([^)]*)", (lines.ROOT / "tests/upgrade/CMakeLists.txt").read_text())[1]
        self.assertEqual(registered.split(), [one.commit for one in release.RELEASES])

    def test_the_goals_fit_six_hours_and_favour_the_data_path(self) -> None:
        estimates = release.estimate_seconds(release.release_lines())
        self.assertEqual(estimates.pop("long_run"), 3600)
        self.assertLessEqual(estimates.pop("suites"), 1.2 * 3600)
        # These mostly wait for pods and DNS caches.
        kubelet = sum(seconds for name, seconds in goals.PLATFORM_SECONDS.items() if name.startswith("kubernetes"))
        self.assertLessEqual(kubelet, 45 * 60)
        self.assertLessEqual(sum(estimates.values()) - kubelet, 6 * 3600)
        favoured = {"src/storage", "src/replica", "src/broker/transactions", "src/tiering"}
        seconds = {True: 0.0, False: 0.0}
        for goal in goals.SEEDS.values():
            seconds[bool(favoured.intersection(goal.about.split()))] += goal.count * goal.seconds
        self.assertGreater(seconds[True], 2 * seconds[False])

    def test_a_freeze_needs_the_long_run_once(self) -> None:
        tally = Tally(Path(self.enterContext(tempfile.TemporaryDirectory())) / "tally.json")
        line = lines.long_run_line()
        with mock.patch.object(sources, "digest_path", return_value="changed"):
            after_a_fix = lines.long_run_line()
        tally.keep(line.name, tally.progress(line) | {"done": 1})
        self.assertEqual("expired", tally.state_of(after_a_fix))
        tally.set_freeze("abc", [line])
        self.assertEqual("current", tally.state_of(after_a_fix))

    def test_a_failed_long_run_names_its_seed_without_a_path_of_the_machine(self) -> None:
        with (mock.patch.object(lines, "run_dev"), mock.patch.object(lines.random, "randrange", return_value=7),
              mock.patch.object(sys, "executable", "/bin/false"), self.assertRaises(lines.Failed) as raised):
            lines.run_long(0, 1)
        self.assertEqual("for the same faults: python3 -B -m tests.soak.long_run --seed 7",
                         str(raised.exception).splitlines()[-1])

    def test_a_digest_of_files_covers_tests_and_pages_but_not_the_tally(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def digests_after_writing(name: str) -> list[str]:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text("text")
            sources.forget_digests()
            return [sources.digest_files(root, [path]) for path in (".", "src/a")]

        first = digests_after_writing("src/a/code.cpp")
        self.assertEqual(first, digests_after_writing("tests/soak/tally.json"))
        subprocess.run(["git", "init", "-q", root], check=True)
        self.assertEqual(first, digests_after_writing("nohup.out"))
        second = digests_after_writing("src/ab/code.cpp")
        self.assertEqual([False, True], [old == new for old, new in zip(first, second)])
        self.assertNotEqual(first[1], digests_after_writing("src/a/tests/page.js")[1])

    def test_a_slice_starts_after_the_seeds_that_are_done_and_shows_a_failure(self) -> None:
        with self.assertRaisesRegex(lines.Failed, "from 26 for 7"):
            lines.run_seeds(["sh", "-c", "echo from $MOLDAU_SIM_FIRST for $MOLDAU_SIM_SEEDS; false"], 25, 7)

    def test_a_failed_slice_names_its_seed_or_all_of_its_seeds(self) -> None:
        for printed, seeds in (("MOLDAU_SIM_SEED=27 runs it again", [27]), ("crashed", [26, 27, 28])):
            with self.assertRaises(lines.Failed) as caught:
                lines.run_seeds(["sh", "-c", 'echo "$0"; false', printed], 25, 3)
            self.assertEqual(seeds, caught.exception.seeds)

    def test_a_slice_without_cases_fails(self) -> None:
        with self.assertRaisesRegex(lines.Failed, "ran none"):
            lines.run_seeds(["echo", "[==========] 0 tests from 0 test suites ran."], 0, 7)

    def test_a_suite_passes_only_if_every_chosen_test_ran_and_passed_and_the_broker_lived(self) -> None:
        def problems(printed: str) -> list[str]:
            return client_suites.find_problems(printed, client_suites.LIBRDKAFKA_OUTCOME, ["0001", "0081"])

        good = "0001_multiobj passed (3 s)\n0081_admin CreateTopics (KIP-848) passed (12 s)\nmoldau stopped with 0\n"
        self.assertEqual([], problems(good))
        for old, new, problem in (("passed (3", "skipped (3", "0001_multiobj: skipped"),
                                  ("passed (12", "too slow (12", "0081_admin: too slow"), ("0081", "0082", "0081 didn't run"),
                                  ("with 0", "with -6", "moldau stopped with -6"),
                                  ("stopped with 0", "has died", "moldau has died")):
            self.assertEqual([problem], problems(good.replace(old, new)))
        self.assertEqual(["TestB/one: FAIL"], client_suites.find_problems(
            "TestA PASS\nTestB/one FAIL\nmoldau stopped with 0; the logs are here", client_suites.FRANZ_OUTCOME, ["TestA"]))

    def test_every_fuzz_target_has_a_line(self) -> None:
        targets = {"fuzz." + path.name.removesuffix("_fuzz.cpp") for path in lines.ROOT.glob("tests/fuzz/*_fuzz.cpp")}
        self.assertEqual(targets, {line.name for line in lines.all_lines() if line.name.startswith("fuzz.")})

    def test_a_digest_covers_the_layers_below_and_no_others(self) -> None:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))

        def digest_after_writing(name: str, text: str) -> str:
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
            sources.digest_path.cache_clear()
            return sources.digest(root, ["src/b"])

        for name in ("tools", "src/a", "src/b"):
            (root / name).mkdir(parents=True)
        before = digest_after_writing("tools/layers.table", "src/a:\nsrc/b: src/a | *\nsrc/c: src/b\n")
        self.assertEqual(before, digest_after_writing("src/c/above.cpp", "new"))
        self.assertNotEqual(before, digest_after_writing("src/a/below.cpp", "new"))
