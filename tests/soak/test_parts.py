"""With --since, a changed test must run again. MOLDAU_BUILD names a build folder with tests."""

import os
import unittest
from pathlib import Path

from tests.soak.release import part_folders
from tools.checks.manifest import read_tests

TESTS = read_tests(Path(os.environ["MOLDAU_BUILD"]))


class Parts(unittest.TestCase):
    def test_each_part_is_about_the_folders_of_its_tests(self):
        folders = part_folders()
        self.assertEqual(set(), {(test.part, test.folder) for test in TESTS if test.folder != "tests/fuzz"
                                 and not any(Path(test.folder).is_relative_to(folder) for folder in folders[test.part])})

    def test_only_its_own_part_is_about_a_fuzz_target(self):
        folders = part_folders()
        targets = [test for test in TESTS if test.folder == "tests/fuzz"]
        self.assertTrue(targets)
        for test in targets:
            name = test.name.removeprefix("fuzz.")
            for path in (f"tests/fuzz/{name}_fuzz.cpp", f"tests/fuzz/corpus/{name}"):
                self.assertEqual([part for part in folders if path in folders[part]], [test.part], path)
            for shared in ("CMakeLists.txt", "fuzz.hpp", "replay.cpp"):
                self.assertIn(f"tests/fuzz/{shared}", folders[test.part])
