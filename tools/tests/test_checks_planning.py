"""The runner's decisions: the tests that words choose, the jobs that start, and the batches of a build."""

import tempfile
import unittest
from dataclasses import replace
from pathlib import Path

from tools.checks import manifest, stages
from tools.checks.graph import Graph
from tools.checks.schedule import Job, State, choose
from tools.checks.selection import Refused, select


def fake(name: str, part: str = "broker", kind: str = "unit", **fields: object) -> manifest.Test:
    return manifest.Test(name, [name], part=part, kind=kind, **{"needs": [name], **fields})


OPTIMISED = [fake("log.1"), fake("log.2"), fake("joins", "streams"), fake("storm", kind="sim"),
             fake("tool", "cli"), fake("workers", "streams", "cli"), fake("torn", kind="faults", slow=True),
             fake("image", "packaging", "install", slow=True), fake("peers", kind="interop", setup="peers", needs=[]),
             fake("readers", "streams", "interop", requires=["peers"])]
BOTH = OPTIMISED + [replace(test, preset="asan") for test in OPTIMISED if test.kind != "install"]


class Selection(unittest.TestCase):
    def test_words_choose_parts_kinds_and_names(self) -> None:
        for words, names in {"": "log.1 log.2 joins storm tool workers", "streams": "joins workers", "faults": "torn",
                             "streams unit": "joins", "cli": "tool workers", "cli unit": "tool",
                             "streams cli": "joins tool workers", "broker cli": "log.1 log.2 storm tool",
                             "log": "log.1 log.2", "readers": "readers peers", "slow": "torn image"}.items():
            self.assertEqual(names.split(), [test.name for test in select(OPTIMISED, words.split(), {})], words)

    def test_all_runs_slow_tests_sanitized_and_install_tests_optimised(self) -> None:
        labels = {test.label for test in select(BOTH, ["all"], {})}
        self.assertLessEqual({"joins", "joins (asan)", "image", "torn (asan)", "readers (asan)"}, labels)
        self.assertFalse({"torn", "readers"} & labels)

    def test_all_runs_a_slow_test_that_the_sanitized_build_lacks(self) -> None:
        self.assertIn("cuts", [test.label for test in select([*BOTH, fake("cuts", kind="faults", slow=True)], ["all"], {})])

    def test_seeds_depend_on_the_command_and_the_build(self) -> None:
        def seeds(tests: list[manifest.Test], words: list[str], **settings: str) -> list[str]:
            return [test.environment["MOLDAU_SIM_SEEDS"] for test in select(tests, words, settings) if test.kind == "sim"]
        self.assertEqual(["5"], seeds(OPTIMISED, []))
        self.assertEqual(["50", "2"], seeds(BOTH, ["all"]))
        self.assertEqual(["7"], seeds(OPTIMISED, [], MOLDAU_SIM_SEEDS="7"))

    def test_seed_settings_are_whole_numbers(self) -> None:
        for name, text in (("SEEDS", "0"), ("SEEDS", "1e3"), ("SEEDS", "-1"), ("SEED", "7 "), ("FIRST", str(1 << 64))):
            with self.subTest(text), self.assertRaisesRegex(Refused, f"MOLDAU_SIM_{name} is"):
                select(OPTIMISED, [], {f"MOLDAU_SIM_{name}": text})
        self.assertTrue(select(OPTIMISED, [], {"MOLDAU_SIM_SEED": "0", "MOLDAU_SIM_SEEDS": ""}))

    def test_ci_refuses_variables_that_leave_cases_out(self) -> None:
        for name in ("GTEST_FILTER", "MOLDAU_SIM_SEED"):
            self.assertTrue(select(OPTIMISED, [], {name: "1"}))
            with self.assertRaisesRegex(Refused, name):
                select(OPTIMISED, [], {name: "1", "CI": "true"})

    def test_an_unknown_word_is_refused_with_the_valid_ones(self) -> None:
        with self.assertRaisesRegex(Refused, "parts: broker cli packaging streams"):
            select(OPTIMISED, ["stream"], {})
        with self.assertRaisesRegex(Refused, "no test matches"):
            select(OPTIMISED, ["streams", "sim"], {})


class Stages(unittest.TestCase):
    def read_list(self, text: str) -> list[str]:
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / "tests").mkdir()
        (root / stages.CI_LIST).write_text(text)
        return stages.read_ci_list(root, BOTH)

    def test_each_run_has_the_first_stage_that_chooses_it(self) -> None:
        first = {test.label: stage for test, stage in stages.assign(BOTH, ["readers"])}
        self.assertEqual([first[label] for label in ("joins", "readers", "peers", "image", "joins (asan)", "torn (asan)")],
                         [stages.TEST, stages.CI, stages.CI, stages.RELEASE, stages.RELEASE, stages.RELEASE])

    def test_the_ci_list_names_existing_tests_of_every_part(self) -> None:
        self.assertEqual(["torn", "image", "readers"], self.read_list("# A comment\r\ntorn image # more\r\nreaders"))
        with self.assertRaisesRegex(Refused, "doesn't have: raeders"):
            self.read_list("torn image raeders")
        with self.assertRaisesRegex(Refused, "these parts: streams"):
            self.read_list("torn image joins")


def job(name: str, **fields: object) -> Job:
    return Job(name, action=lambda _: State.PASSED, **fields)


def started(*jobs: Job) -> str:
    return " ".join(each.name for each in choose(list(jobs), cores=2, memory_mb=1000))


class Admission(unittest.TestCase):
    def test_cores_and_memory_bound_the_tests(self) -> None:
        self.assertEqual("a b", started(*(job(name, cores=1) for name in "abc")))
        self.assertEqual("a b c", started(*(job(name, cores=0.3) for name in "abc")))
        self.assertEqual("a", started(*(job(name, memory_mb=600) for name in "ab")))

    def test_a_test_larger_than_the_machine_runs_alone(self) -> None:
        self.assertEqual("huge", started(job("huge", cores=8, priority=1), job("small", cores=0.1)))

    def test_busy_tests_leave_a_core_to_the_build(self) -> None:
        self.assertEqual("ninja a waits", started(job("ninja", background=True), job("a", cores=1), job("b", cores=1),
                                                  job("waits", cores=0.3)))


class Batches(unittest.TestCase):
    def setUp(self) -> None:
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (self.build / "build.ninja").write_text("""
build base.a: CXX_STATIC_LIBRARY_LINKER__base base.o
build client.so: CXX_SHARED_LIBRARY_LINKER__client base.a
build bin/server: CXX_EXECUTABLE_LINKER__server main.o | base.a client.so || base.a
build bin/unit: CXX_EXECUTABLE_LINKER__unit unit.o | base.a
build manual.1: CUSTOM_COMMAND bin/server
build server: phony bin/server
build unit: phony bin/unit
build manual: phony manual.1
""")
        self.graph = Graph(self.build)

    def test_a_program_stands_for_its_shared_libraries_too(self) -> None:
        self.assertEqual([self.build / "bin/server", self.build / "client.so"], self.graph.files_of(["server"]))

    def test_no_later_batch_can_relink_a_running_program(self) -> None:
        tests = [fake("unit"), fake("manual"), fake("server", script=True, seconds=60, cores=0.2)]
        self.assertEqual([["server", "manual"], ["unit"]], self.graph.batches(tests))
