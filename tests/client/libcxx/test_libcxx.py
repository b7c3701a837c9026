"""The client's public headers compile with libc++, which lacks parts of C++23."""

import subprocess
import tempfile
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
INCLUDE = HERE.parents[2] / "include"
COMPILER = ("clang++-19", "-std=c++23", "-stdlib=libc++", "-Wall", "-Wextra", "-Werror", f"-I{INCLUDE}")
CALLS = "posted\ncallback 42\ncoroutine 8\ncancelled\n"


class Libcxx(unittest.TestCase):
    def output(self, *words, source=""):
        done = subprocess.run(words, input=source, capture_output=True, text=True, timeout=300, check=False)
        self.assertEqual(0, done.returncode, done.stderr)
        return done.stdout

    def run_calls(self, *options):
        with tempfile.TemporaryDirectory() as folder:
            self.output(*COMPILER, *options, HERE / "calls.cpp", "-o", f"{folder}/calls")
            return self.output(f"{folder}/calls")

    def test_every_header_of_the_client_compiles(self):
        headers = [*INCLUDE.glob("moldau/core/*.hpp"), *INCLUDE.glob("moldau/client/*.hpp")]
        self.assertIn(INCLUDE / "moldau/client/producer.hpp", headers)
        source = "".join(f"#include <{header.relative_to(INCLUDE)}>\n" for header in sorted(headers))
        self.output(*COMPILER, "-fsyntax-only", "-x", "c++", "-", source=source)

    def test_callbacks_coroutines_and_cancellation_work(self):
        self.assertEqual(CALLS, self.run_calls())

    def test_stop_tokens_work_with_the_experimental_library(self):
        self.assertEqual(CALLS + "stopped\n", self.run_calls("-fexperimental-library"))
