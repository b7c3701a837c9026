"""The comparison of results with known_failures.table."""

import tempfile
import unittest
from pathlib import Path

from tests.interop.kafka_suite import failure_texts, table
from tests.interop.kafka_suite.worker import Result

PASSED = Result([], [], 1)
FAILED = Result(["expected 1"], [], 1)
UNRECORDED = table.parse("# A comment.\nA.inside  jvm  reads a metric\nA.quota  feature  request quotas\n")
ROWS = table.with_texts(UNRECORDED, dict.fromkeys(UNRECORDED, ["expected N"]))
ASSERTION = "At line 70, 31: org.opentest4j.AssertionFailedError: expected: <true> but was: <false>"
TESTS = ("A.inside", "A.quota", "A.plain")


class TableTest(unittest.TestCase):
    def test_the_committed_table_parses(self):
        self.assertTrue(table.parse(table.TABLE.read_text()))

    def test_the_committed_failure_texts_belong_to_listed_tests(self):
        self.assertEqual(failure_texts.read().keys() - table.parse(table.TABLE.read_text()).keys(), set())

    def test_a_row_needs_a_known_reason_a_note_and_a_new_test(self):
        for text in ("A.b flaky sometimes", "A.b jvm", "A.b jvm one\nA.b jvm two"):
            with self.subTest(text), self.assertRaises(ValueError):
                table.parse(text)

    def test_expected_results_are_no_problem(self):
        results = {"A.inside": FAILED, "A.quota": FAILED, "A.plain": PASSED}
        self.assertEqual(table.find_problems(ROWS, TESTS, results), [])
        self.assertEqual(table.summarize(ROWS, results),
                         "1 of the 2 tests that can run from outside pass. Failures: 1 jvm, 1 feature.")

    def test_an_unlisted_failure_a_listed_pass_and_a_missing_test_are_reported(self):
        self.assertEqual(table.find_problems(ROWS, TESTS[1:], {"A.quota": PASSED, "A.plain": FAILED}),
                         ["A.inside is in the table, but doesn't exist", "A.plain failed: expected 1",
                          "A.quota passes: remove it from the table"])

    def test_a_result_that_depends_on_chance_is_no_problem_and_counts_as_failed(self):
        rows = table.with_texts(table.parse("A.plain chance a race"), {"A.plain": ["expected N"]})
        for result in (PASSED, FAILED):
            self.assertEqual(table.find_problems(rows, TESTS, {"A.plain": result}), [])
            self.assertEqual(table.summarize(rows, {"A.plain": result}),
                             "0 of the 1 tests that can run from outside pass. Failures: 1 chance.")

    def test_a_pass_after_a_failure_is_a_second_try(self):
        earlier = [("A.plain", FAILED), ("A.plain", PASSED), ("A.quota", FAILED), ("A.broken", FAILED)]
        results = {"A.plain": PASSED, "A.quota": PASSED, "A.steady": PASSED, "A.broken": FAILED}
        self.assertEqual(table.find_second_tries(ROWS, earlier, results), ["A.plain"])

    def test_listed_tests_crashes_and_hangs_are_not_retried(self):
        asserted = Result([ASSERTION], [], 1)
        results = {"A.plain": asserted, "A.quota": asserted, "A.steady": PASSED,
                   "A.crashes": Result([ASSERTION], ["Node 1 ended with status 134"], 1),
                   "A.hangs": Result(["Timeout after 600 s"], [], 600),
                   "A.slow": Result(["java.util.concurrent.TimeoutException: slow() timed out after 60 seconds"], [], 60)}
        self.assertEqual(table.choose_second_tries(ROWS, results), ["A.plain"])

    def test_many_failures_are_not_retried(self):
        results = {f"A.test{n}": Result([ASSERTION], [], 1) for n in range(table.MAX_SECOND_TRIES)}
        self.assertEqual(table.choose_second_tries(ROWS, results), sorted(results))
        self.assertEqual(table.choose_second_tries(ROWS, {**results, "A.plain": FAILED}), [])

    def test_no_row_excuses_a_crash(self):
        crashed = Result(["timeout"], ["Node 1 ended with status 134"], 1)
        self.assertEqual(table.find_problems(ROWS, TESTS, {"A.quota": crashed}),
                         ["A.quota crashed a node: Node 1 ended with status 134"])


def failed_with(*failures):
    return {"A.quota": Result(list(failures), [], 1)}


class ReasonTest(unittest.TestCase):
    def problems_after(self, recorded, *failures):
        rows = table.with_recorded_failures(UNRECORDED, failed_with(recorded))
        return table.find_problems(rows, TESTS, failed_with(*failures))

    def test_a_failure_without_a_recorded_text_is_a_problem(self):
        self.assertEqual(table.find_problems(UNRECORDED, TESTS, failed_with(ASSERTION)), [
            f"A.quota has no recorded failure. If this shows 'request quotas', run it with --record: {ASSERTION}"])

    def test_another_line_exception_message_or_cause_is_another_reason(self):
        self.assertEqual(self.problems_after(ASSERTION, ASSERTION), [])
        for other in (ASSERTION.replace("70", "64"), ASSERTION.replace("31", "30"), ASSERTION.replace("true", "null"),
                      ASSERTION.replace("AssertionFailed", "MultipleFailures"), f"{ASSERTION} <- java.io.EOFException",
                      "Timeout after 600 s"):
            with self.subTest(other):
                problem, = self.problems_after(ASSERTION, other)
                self.assertIn("A.quota failed for another reason", problem)

    def test_every_configuration_must_fail_for_the_reason(self):
        problem, = self.problems_after(ASSERTION, ASSERTION, "java.io.EOFException")
        self.assertTrue(problem.endswith("java.io.EOFException"), problem)

    def test_a_long_message_does_not_hide_its_cause(self):
        start = f"java.lang.RuntimeException: {'word ' * 100} <- "
        self.assertTrue(self.problems_after(f"{start}java.io.EOFException", f"{start}java.net.BindException"))

    def test_ports_paths_and_ids_may_differ(self):
        text = "At line 5: java.io.IOException: localhost:{} has no {} in {} for {} of Node@{}"
        first = text.format(40123, "3Xk-9aB_cDeFgHiJkLmNoQ", "/tmp/kafka-ab1/x",
                            "0f8fad5b-d9cb-469f-a165-70867728950e", "1b6d")
        second = text.format(9092, "z" * 21 + "w", "/var/tmp/q/y.log", "7c9e6679-7425-40de-944b-e07fc1f90ae7", "fe")
        self.assertEqual(self.problems_after(first, second), [])

    def test_a_test_that_depends_on_chance_also_fails_only_for_its_reason(self):
        rows = table.with_recorded_failures(table.parse("A.quota chance a race"), failed_with(ASSERTION))
        self.assertEqual(table.find_problems(rows, TESTS, {"A.quota": PASSED}), [])
        self.assertTrue(table.find_problems(rows, TESTS, failed_with("java.io.EOFException")))

    def test_a_failure_for_another_reason_is_counted_as_unlisted(self):
        self.assertEqual(table.summarize(ROWS, {"A.inside": Result([ASSERTION], [], 1)}),
                         "0 of the 1 tests that can run from outside pass. Failures: 1 unlisted.")

    def test_crashes_the_harness_verdicts_and_unlisted_tests_are_not_recorded(self):
        for results in (failed_with("Timeout after 600 s", "The JVM ended", "The test didn't run"),
                        {"A.quota": Result([ASSERTION], ["Node 1 ended with status 134"], 1)},
                        {"A.plain": Result([ASSERTION], [], 1)}):
            self.assertEqual(table.with_recorded_failures(UNRECORDED, results), UNRECORDED)

    def test_a_recording_keeps_earlier_texts_and_is_read_back(self):
        rows = table.with_recorded_failures(ROWS, failed_with(ASSERTION))
        self.assertEqual(rows["A.quota"].texts, {"expected N", ASSERTION})
        path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "texts.json"
        failure_texts.write({name: row.texts for name, row in rows.items()}, path)
        self.assertEqual(table.with_texts(UNRECORDED, failure_texts.read(path)), rows)
