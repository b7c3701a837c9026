"""The choice between the machine's toolchains and those that `./dev` installs."""

import contextlib
import io
import json
import os
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tools.compile import toolchains

ROOT = Path(__file__).resolve().parents[2]


def write_program(path, printed):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\necho '{printed}'\n")
    path.chmod(0o755)


class Versions(unittest.TestCase):
    def test_each_programs_output_is_understood(self):
        for printed, version in (("cmake version 4.4.4", (4, 4, 4)), ("Python 3.15.1", (3, 15, 1)), ("javac 25", (25,)),
                                 ("\x1b[1mApache Maven 3.8.7\x1b[m", (3, 8, 7)), ("v26.15.1", (26, 15, 1)), ("", ())):
            self.assertEqual(toolchains.parse_version(printed), version)

    def test_the_projects_files_name_the_same_versions(self):
        cmake, gcc, node = (toolchains.TOOLCHAINS[name].version for name in ("CMake", "GCC", "Node.js"))
        python = (ROOT / ".python-version").read_text().strip()
        self.assertIn(f"python={python} ", (ROOT / "dev").read_text())
        self.assertIn(f"cmake_minimum_required(VERSION {cmake})", (ROOT / "CMakeLists.txt").read_text())
        self.assertLessEqual({f"cmake={cmake}", f"python={python}", f"nodejs={node}"},
                             set((ROOT / "tools/conda/programs.txt").read_text().split()))
        self.assertIn(f"VERSION_LESS {gcc})", (ROOT / "cmake/requirements/CMakeLists.txt").read_text())
        presets = json.loads((ROOT / "CMakePresets.json").read_text())
        self.assertEqual("{major}.{minor}".format(**presets["cmakeMinimumRequired"]), cmake)


class Installation(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.installations = 0
        self.enterContext(mock.patch.dict(os.environ, {"PATH": str(self.folder / "system")}))
        self.enterContext(mock.patch.object(toolchains, "HOME", self.folder / "toolchains"))
        tool = toolchains.Toolchain("3.10", ("tool",), self.install)
        self.enterContext(mock.patch.dict(toolchains.TOOLCHAINS, Tool=tool))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))

    def install(self, folder, version):
        self.installations += 1
        write_program(folder / "tool", f"tool {version}.1")
        return folder

    def test_a_later_version_of_the_machine_is_used(self):
        write_program(self.folder / "system/tool", "tool 4.0")
        toolchains.ensure("Tool")
        self.assertEqual((toolchains.find_program("tool"), self.installations), (str(self.folder / "system/tool"), 0))

    def test_an_older_version_is_replaced_once(self):
        write_program(self.folder / "system/tool", "tool 3.9.9")
        toolchains.ensure("Tool")
        toolchains.ensure("Tool")
        self.assertEqual((toolchains.read_version(toolchains.find_program("tool")), self.installations), ((3, 10, 1), 1))

    def test_a_toolchain_that_cannot_be_installed_is_named_with_the_cause(self):
        with self.assertRaisesRegex(SystemExit, "needs Java 25 or later.*micromamba isn't on the PATH"):
            toolchains.ensure("Java")

    def test_a_download_of_maven_with_another_hash_is_refused(self):
        older = self.folder / "system/mvn"
        write_program(older, "Apache Maven 3.8.7")
        download = self.folder / "toolchains/mvn/apache-maven.tar.gz"
        with older.open("a") as script:
            script.write(f'[ "$1" = --version ] || {{ /bin/mkdir {download.parent}; echo other >{download}; }}\n')
        with self.assertRaisesRegex(SystemExit, "needs Maven 3.10 or later.*doesn't have the expected hash"):
            toolchains.ensure("Maven")
