"""The comparison of results with known_failures.table."""

import unittest

from tests.interop.kafka_suite import table
from tests.interop.kafka_suite.worker import Result

PASSED = Result([], [], 1)
FAILED = Result(["expected 1"], [], 1)
ROWS = table.parse("# A comment.\nA.inside  jvm  reads a metric\nA.quota  feature  request quotas\n")
TESTS = ("A.inside", "A.quota", "A.plain")


class TableTest(unittest.TestCase):
    def test_the_committed_table_parses(self):
        self.assertTrue(table.parse(table.TABLE.read_text()))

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
        rows = table.parse("A.plain chance a race")
        for result in (PASSED, FAILED):
            self.assertEqual(table.find_problems(rows, TESTS, {"A.plain": result}), [])
            self.assertEqual(table.summarize(rows, {"A.plain": result}),
                             "0 of the 1 tests that can run from outside pass. Failures: 1 chance.")

    def test_a_pass_after_a_failure_is_a_second_try(self):
        earlier = [("A.plain", FAILED), ("A.plain", PASSED), ("A.quota", FAILED), ("A.broken", FAILED)]
        results = {"A.plain": PASSED, "A.quota": PASSED, "A.steady": PASSED, "A.broken": FAILED}
        self.assertEqual(table.find_second_tries(ROWS, earlier, results), ["A.plain"])

    def test_no_row_excuses_a_crash(self):
        crashed = Result(["timeout"], ["Node 1 ended with status 134"], 1)
        self.assertEqual(table.find_problems(ROWS, TESTS, {"A.quota": crashed}),
                         ["A.quota crashed a node: Node 1 ended with status 134"])
