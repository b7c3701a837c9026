"""`./dev` refuses wrong arguments before it installs or builds anything."""

import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

from tools.checks.folders import prepare_stamps

DEV = Path(__file__).resolve().parents[2] / "dev"


class Arguments(unittest.TestCase):
    def assert_refused(self, message, *words, **settings):
        done = subprocess.run([DEV, *words], env=os.environ | settings, capture_output=True, text=True, timeout=60,
                              check=False)
        self.assertEqual(1, done.returncode, done.stderr)
        self.assertIn(message, done.stderr)

    def test_install_takes_one_folder(self):
        for words in ([""], ["--help"], ["--prefix", "here"], ["--prefix=here"], ["one", "two"]):
            with self.subTest(words):
                self.assert_refused("./dev install FOLDER", "install", *words)

    def test_jobs_are_a_positive_number(self):
        for jobs in ("0", "-1", "1.5", " ", "all"):
            with self.subTest(jobs):
                self.assert_refused("must be a number of cores", "help", MOLDAU_JOBS=jobs)

    def test_a_path_that_the_build_tools_cannot_take_is_named(self):
        for name in (b"w[1]", b"c#", b"$x", b"a,b", b"a:b", b"a;b", b"caf\xe9"):
            with self.subTest(name), tempfile.TemporaryDirectory() as folder:
                checkout = Path(folder) / os.fsdecode(name)
                checkout.mkdir()
                done = subprocess.run([shutil.copy(DEV, checkout), "up"], capture_output=True, timeout=60, check=False)
                self.assertEqual(1, done.returncode, done.stderr)
                self.assertIn(b"move or rename the checkout", done.stderr)

    def test_generated_files_survive_parentheses_and_apostrophes_in_the_path(self):
        for path in (DEV.parent / folder for folder in ("apps", "cmake", "connectors", "packaging", "src", "tests")):
            for script in (*path.rglob("CMakeLists.txt"), *path.glob("*.cmake")):
                for call in re.findall(r"add_custom_(?:command|target)\((?:[^()]|\([^()]*\))*\)", script.read_text()):
                    self.assertTrue("COMMAND" not in call or "VERBATIM" in call, f"{script}: {call}")

    def test_an_unknown_preset_is_named(self):
        self.assert_refused("there is no preset relase", "build", "relase")


class OutdatedProgram(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.now = 1_000_000_000
        shutil.copy(DEV, self.root)
        for name in ("CMakeLists.txt", *(f"{folder}/code.cpp" for folder in
                                         "apps/common apps/moldau cmake connectors include schemas src tools/generate"
                                         .split())):
            self.write(name)
        self.write("build/release/bin/moldau", "#!/bin/sh\necho ran $1\n").chmod(0o755)

    def write(self, name, text=""):
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        self.now += 1
        os.utime(path, (self.now, self.now))
        return path

    def warning(self):
        done = subprocess.run([self.root / "dev", "moldau", "it"], capture_output=True, text=True, timeout=60, check=True)
        self.assertEqual("ran it\n", done.stdout)
        return done.stderr

    def test_a_newer_source_is_named_until_the_next_build(self):
        self.assertEqual("", self.warning())
        self.write("connectors/sql/sink.cpp")
        self.assertIn("built before connectors/sql/sink.cpp changed", self.warning())
        self.write("build/release/bin.stamp")
        self.assertEqual("", self.warning())

    def test_a_source_that_changed_during_the_build_is_named(self):
        stamp_programs = prepare_stamps(self.root / "build/release")
        self.now = time.time()
        self.write("apps/common/code.cpp")
        self.write("build/release/bin/moldau", "#!/bin/sh\necho ran $1\n")
        stamp_programs(["product"])
        self.assertIn("apps/common/code.cpp", self.warning())

    def test_tests_pages_and_editor_files_are_no_sources(self):
        for name in ("src/storage/tests/log_test.cpp", "src/README.md", "src/.code.cpp.swp", "src/code.cpp~"):
            self.write(name)
        self.assertEqual("", self.warning())
