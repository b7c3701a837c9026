"""Programs outside of the tree against the installed libraries. Needs MOLDAU_BIN and MOLDAU_BUILD."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.node import Node

HERE = Path(__file__).resolve().parent
SECONDS = 240


def run(*words, **how):
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=SECONDS, **how)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}\n{done.stdout}{done.stderr}")
    return done.stdout


class Outside(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-install-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.prefix = cls.folder / "prefix"
        cls.install("client", cls.prefix)
        cls.library = next(cls.prefix.rglob("libmoldau_client.so"))
        cls.for_tests = cls.folder / "for-tests"
        cls.for_streams = cls.folder / "for-streams"
        for prefix, component in ((cls.for_tests, "testing"), (cls.for_streams, "streams")):
            cls.install("client", prefix)
            cls.install(component, prefix)
        cls.broker = Node("moldau", cls.folder / "broker", {"moldau.admin.port": "-1"})
        cls.broker.start()
        cls.addClassCleanup(cls.broker.kill)

    @staticmethod
    def install(component, prefix):
        run("cmake", "--install", os.environ["MOLDAU_BUILD"], "--component", component, "--prefix", prefix)

    @staticmethod
    def built_by_cmake(source, prefix, build):
        run("cmake", "-G", "Ninja", "-S", HERE / source, "-B", build, "-DCMAKE_CXX_COMPILER=g++",
            f"-DCMAKE_PREFIX_PATH={prefix}")
        run("cmake", "--build", build)
        return build

    @staticmethod
    def flags_of(package, prefix):
        environment = {**os.environ, "PKG_CONFIG_PATH": str(next(prefix.rglob("pkgconfig")))}
        return run("pkg-config", "--cflags", "--libs", package, env=environment).split()

    def works(self, program, topic):
        environment = {**os.environ, "LD_LIBRARY_PATH": str(self.library.parent)}
        self.assertEqual(run(program, self.broker.bootstrap, topic, env=environment), "answer = 42\n")

    def test_find_package(self):
        build = self.built_by_cmake("outside", self.prefix, self.folder / "cmake")
        self.works(build / "outside", "by-cmake")

    def test_pkg_config(self):
        flags = self.flags_of("moldau-client", self.prefix)
        program = self.folder / "pkg"
        run("g++", HERE / "outside" / "main.cpp", *flags, "-o", program)
        self.works(program, "by-pkg-config")

    def test_headers_stand_by_themselves(self):
        def check(include, headers):
            run("g++", "-std=c++23", "-fsyntax-only", "-Wall", "-Wextra", "-Werror", f"-I{include}", "-x", "c++", "-",
                input="".join(f"#include <{header}>\n" for header in headers))

        seen = set()
        for prefix in (self.for_tests, self.for_streams):
            include = prefix / "include"
            headers = {header.relative_to(include) for header in include.rglob("*.hpp")} - seen
            seen |= headers
            for header in sorted(headers):
                with self.subTest(header):
                    check(include, [header])
        self.assertEqual({header.parent.as_posix() for header in seen}, {
            "moldau/client", "moldau/core", "moldau/testing", "moldau/streams", "moldau/streams_testing", "moldau_adapters"})

    def runs_streams(self, folder):
        """The guide's word count on a cluster of its own, and its test of a topology."""
        libraries = str(next(self.for_streams.rglob("libmoldau_streams.so")).parent)
        environment = {**os.environ, "LD_LIBRARY_PATH": libraries, "TMPDIR": str(folder)}
        broker = Node("moldau", folder / "broker", {"moldau.admin.port": "-1"})
        self.addCleanup(broker.kill)
        broker.start()
        self.assertEqual(run(folder / "word_count", broker.bootstrap, env=environment),
                         "to 1\nbe 1\nor 1\nnot 1\nto 2\nbe 2\n")
        self.assertEqual(run(folder / "clicks_test", env=environment), "passed\n")
        broker.kill()

    def test_streams_by_find_package(self):
        build = self.built_by_cmake("streams", self.for_streams, self.folder / "streams-cmake")
        self.runs_streams(build)

    def runs_tests(self, folder):
        libraries = str(next(self.for_tests.rglob("libmoldau_testing.so")).parent)
        environment = {**os.environ, "LD_LIBRARY_PATH": libraries}
        self.assertEqual(run(folder / "in_memory", env=environment), "hello at offset 0, 0 faults left\n")
        self.assertEqual(run(folder / "simulated", env=environment), "50 numbers through 5 kills, twice the same way\n")

    def test_tests_of_others_by_find_package(self):
        self.runs_tests(self.built_by_cmake("testing", self.for_tests, self.folder / "tests-cmake"))

    def test_tests_of_others_by_pkg_config(self):
        flags = self.flags_of("moldau-testing", self.for_tests)
        folder = self.folder / "tests-pkg"
        folder.mkdir()
        for program in ("in_memory", "simulated"):
            run("g++", HERE / "testing" / f"{program}.cpp", *flags, "-o", folder / program)
        self.runs_tests(folder)

    def test_a_library_that_is_not_installed_is_missed_at_once(self):
        with self.assertRaisesRegex(AssertionError, r"considered to be\s+NOT FOUND"):
            self.built_by_cmake("testing", self.prefix, self.folder / "without")

    def test_nothing_of_ours_is_left_to_find(self):
        needed = run("readelf", "-d", self.library)
        self.assertNotIn("boost", needed)
        self.assertIn("libmoldau_client.so.3", needed)


if __name__ == "__main__":
    unittest.main()
