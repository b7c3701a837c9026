"""Another project takes moldau by CMake's FetchContent, from a git URL. Needs MOLDAU_BIN."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed.node import Node

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]


def run(*words, **how):
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=1500, **how)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}\n{done.stdout[-8000:]}{done.stderr[-8000:]}")
    return done.stdout


class FetchContent(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-fetch-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        # A repository of the files as they are now, committed or not.
        repository = cls.folder / "repository"
        shutil.copytree(ROOT, repository, ignore=shutil.ignore_patterns(".git", "build", "moldau-data"))
        git = ("git", "-C", repository, "-c", "user.name=test", "-c", "user.email=test@example.org")
        run(*git, "init", "-b", "main")
        run(*git, "add", "-A")
        run(*git, "commit", "-m", "The working tree")
        cls.url = repository.as_uri()

    def build(self, name, *options):
        build = self.folder / name
        environment = {**os.environ, "CCACHE_BASEDIR": str(build), "CCACHE_NOHASHDIR": "true"}
        run("cmake", "-G", "Ninja", "-S", HERE / "fetched", "-B", build, "-DCMAKE_CXX_COMPILER=g++",
            "-DCMAKE_CXX_COMPILER_LAUNCHER=ccache", "-DCMAKE_EXPORT_COMPILE_COMMANDS=ON", f"-DREPOSITORY={self.url}",
            "-DCOMMIT=main", *options, env=environment)
        run("cmake", "--build", build, "-j", os.cpu_count(), env=environment)
        return build

    def test_builds_the_client_alone_and_leaves_the_project_as_it_is(self):
        build = self.build("client")
        with Node("moldau", build / "broker") as broker:
            self.assertEqual(run(build / "outside", broker.bootstrap, "fetched"), "answer = 42\n")

        commands = json.loads((build / "compile_commands.json").read_text())

        def flags_of(target):
            command, = [entry["command"] for entry in commands if f"CMakeFiles/{target}.dir/" in entry["command"]]
            return command.split(" -o ")[0].split()[1:]

        self.assertEqual(flags_of("unrelated"), [])
        self.assertEqual(flags_of("outside"), ["-isystem", str(build / "_deps/moldau-src/include"), "-std=gnu++23"])
        self.assertEqual([entry["file"] for entry in commands if "/tests/" in entry["file"].partition("/_deps/")[2]], [])
        self.assertNotRegex((build / "CMakeCache.txt").read_text(), "rocksdb_FOUND|GTest_DIR|CMAKE_BUILD_TYPE:STRING=\\w")
        run("cmake", "--install", build, "--prefix", build / "prefix")
        self.assertFalse((build / "prefix").exists())

    def test_builds_the_client_and_streams_with_the_projects_sanitizer(self):
        # Checks of stacks and globals would only slow the compiler, as its garbage collector does.
        flags = ("-fsanitize=address -fno-sanitize-address-use-after-scope --param=asan-stack=0 --param=asan-globals=0 "
                 "--param=asan-instrumentation-with-call-threshold=0 --param=ggc-min-heapsize=1572864")
        build = self.build("streams", "-DMOLDAU_STREAMS=ON", f"-DCMAKE_CXX_FLAGS={flags}")
        with Node("moldau", build / "broker") as broker:
            self.assertEqual(run(build / "outside", broker.bootstrap, "fetched"), "answer = 42\n")
            self.assertEqual(run(build / "word_count", broker.bootstrap, env=os.environ | {"TMPDIR": str(build)}),
                             "to 1\nbe 1\nor 1\nnot 1\nto 2\nbe 2\n")
