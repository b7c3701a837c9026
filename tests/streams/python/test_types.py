"""mypy follows the types of keys and values through streams, groups and tables."""

import fcntl
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import ROOT

from tools.lint.python_lint import REQUIREMENTS, TOOLS
from tools.pinned import install_pinned

PROGRAM = Path(__file__).with_name("typed_program.py")


class Types(unittest.TestCase):
    def test_mypy_finds_each_misspelt_member_and_nothing_else(self):
        TOOLS.parent.mkdir(exist_ok=True)
        with TOOLS.with_suffix(".lock").open("w") as lock, tempfile.TemporaryDirectory() as cache:
            fcntl.flock(lock, fcntl.LOCK_EX)
            report = subprocess.run(
                [install_pinned(REQUIREMENTS, TOOLS) / "mypy", "--strict", f"--cache-dir={cache}", PROGRAM.name],
                cwd=PROGRAM.parent, env={"PATH": os.environ["PATH"], "MYPYPATH": str(ROOT / "python")},
                capture_output=True, text=True, check=False).stdout
        found = {tuple(line.split(":")[:2]): 'has no attribute "misspelt"' in line
                 for line in report.splitlines() if ": error:" in line}
        # If no overload fits, mypy reports the first, which takes no key.
        lines = enumerate(PROGRAM.read_text().splitlines(), 1)
        expected = {(PROGRAM.name, str(number)): line.endswith("# error") for number, line in lines if "# error" in line}
        self.assertEqual(found, expected, report)
