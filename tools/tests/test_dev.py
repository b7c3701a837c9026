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
        for name in ("src/server/storage/tests/log_test.cpp", "src/README.md", "src/.code.cpp.swp", "src/code.cpp~"):
            self.write(name)
        self.assertEqual("", self.warning())


class Up(unittest.TestCase):
    """The real script, with a build that ends when the test says so, and brokers that report their start and stop."""

    BROKER = """#!/usr/bin/env python3
import os, signal, sys
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
print("NAME", *sys.argv[1:], "in", os.path.basename(os.getcwd()), flush=True)
if "wrong" in sys.argv:
    sys.exit(2)
signal.sigtimedwait([signal.SIGTERM], 60)
print("NAME stopped")
"""
    BUILD = """import os, sys
if "product" in sys.argv:
    if os.read(int(os.environ["VERDICT"]), 1) != b"y":
        sys.exit("the build failed")
    os.chmod("build/release/bin/moldau", 0o755)
"""

    def start(self, *words):
        root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        files = {"tools/__init__.py": "", "tools/compile/__main__.py": self.BUILD, "tools/compile/packages.py": "",
                 "tools/compile/toolchains.py": "",
                 "build/first/first/moldau": self.BROKER.replace("NAME", "first"),
                 "build/release/bin/moldau": self.BROKER.replace("NAME", "whole")}
        for name, text in files.items():
            (root / name).parent.mkdir(parents=True, exist_ok=True)
            (root / name).write_text(text)
        (root / "build/first/first/moldau").chmod(0o755)
        for name in ("dev", "tools/pidfd.py", "tools/compile/switch_broker.py"):
            shutil.copy(DEV.parent / name, root / name)
        (root / "home").mkdir()
        os.mkfifo(root / "home/pipe")
        reading, writing = os.pipe()
        self.up = self.enterContext(subprocess.Popen(
            [root / "dev", "up", *words], cwd=root / "home",
            env=os.environ | {"VERDICT": str(reading), "MOLDAU_CONDA": "no"},
            pass_fds=[reading], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True))
        os.close(reading)
        self.verdict = self.enterContext(os.fdopen(writing, "wb", buffering=0))
        self.addCleanup(self.up.terminate)
        self.expect("in another terminal", f"first {' '.join(('start', *words))} in home")

    def expect(self, *lines):
        for line in lines:
            self.assertIn(line, self.up.stdout.readline())

    def assert_stops(self, name):
        self.up.terminate()
        self.expect(f"{name} stopped")
        self.assertEqual(self.up.wait(60), 0)

    def test_the_optimised_broker_takes_over_with_the_same_folder_and_arguments(self):
        self.start("--port", "1")
        self.verdict.write(b"y")
        self.expect("switching to the optimised broker", "first stopped", "whole start --port 1 in home")
        self.assert_stops("whole")

    def test_without_arguments_all_parts_take_over(self):
        self.start()
        self.verdict.write(b"y")
        self.expect("switching to the optimised broker", "first stopped", "whole up in home")
        self.assert_stops("whole")

    def test_the_first_broker_stays_if_the_build_fails(self):
        self.start()
        self.verdict.write(b"n")
        self.expect("the build failed")
        self.assert_stops("first")

    def test_the_first_broker_stays_if_its_configuration_was_a_pipe(self):
        self.start("pipe")
        self.verdict.write(b"y")
        self.expect("can't be read twice")
        self.assert_stops("first")

    def test_a_failed_start_keeps_its_exit_status(self):
        self.start("wrong")
        self.assertEqual(self.up.wait(60), 2)

    def test_a_kill_leaves_no_broker_behind(self):
        self.start()
        self.up.kill()
        self.expect("first stopped")
