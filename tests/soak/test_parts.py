"""During a freeze, a changed test must run again. MOLDAU_BUILD names a build folder with tests."""

import os
import unittest
from pathlib import Path

from tests.soak.release import part_folders
from tools.checks.manifest import read_tests


class Parts(unittest.TestCase):
    def test_each_part_is_about_the_folders_of_its_tests(self):
        folders = part_folders()
        self.assertEqual(set(), {(test.part, test.folder) for test in read_tests(Path(os.environ["MOLDAU_BUILD"]))
                                 if not any(Path(test.folder).is_relative_to(folder) for folder in folders[test.part])})
