"""The guide's examples, built with pkg-config against the installed shared libraries, and run.

Needs MOLDAU_BIN and MOLDAU_BUILD.
"""

import os
import re
import sys
from pathlib import Path

from support import run, runtime_folders
from testbed.cases import WithFolder
from testbed.node import Node

from tests.streams.test_examples import PRINTED

TESTS = Path(__file__).resolve().parents[2]
GUIDE = TESTS.parent / "docs" / "guide"
OUTSIDE = TESTS / "packaging" / "install" / "outside"
WARNINGS = ("-Wall", "-Wextra", "-Werror", "-Wno-missing-field-initializers")


class Installed(WithFolder):
    def setUp(self):
        super().setUp()
        prefix = self.folder / "prefix"
        for component in ("client", "testing", "streams", "schema"):
            run("cmake", "--install", os.environ["MOLDAU_BUILD"], "--component", component, "--prefix", prefix)
        packages = next(prefix.rglob("pkgconfig"))
        self.environment = {**os.environ, "PKG_CONFIG_PATH": str(packages), "LD_LIBRARY_PATH": str(packages.parent),
                            "TMPDIR": str(self.folder)}

    def flags(self, which, library):
        return run("pkg-config", which, f"moldau-{library}", env=self.environment).split()

    def build(self, library, sources, prefix=""):
        """Returns the folder of the programs. Headers that several sources include are compiled once."""
        folder = self.folder / library
        folder.mkdir(parents=True, exist_ok=True)
        command = ["g++", *WARNINGS, *self.flags("--cflags", library)]
        if len(sources) > 1:
            included = [name for source in sources for name in re.findall(r"#include <(.+)>", source.read_text())]
            header = folder / "shared.hpp"
            shared = [name for name in dict.fromkeys(included) if included.count(name) > 1]
            header.write_text("".join(f"#include <{name}>\n" for name in shared))
            run(*command, "-x", "c++-header", header, "-o", f"{header}.gch")
            command += ["-include", header]
        for source in sources:
            run(*command, source, *self.flags("--libs", library), "-o", folder / f"{prefix}{source.stem}")
        return folder


class Some(Installed):
    def setUp(self):
        super().setUp()
        self.broker = Node("moldau", self.folder / "broker", {"moldau.admin.port": "-1"})
        self.addCleanup(self.broker.kill)
        self.broker.start()

    def output_of(self, program, *arguments):
        return run(program, self.broker.bootstrap, *arguments, env=self.environment)

    def test_a_program_of_each_library_runs(self):
        guest = self.build("client", [OUTSIDE / "guest.cpp"]) / "guest"
        self.assertEqual([self.output_of(guest, mode) for mode in ("write", "read", "read")], ["", "v\n", "committed\n"])
        # Without apt, the compiler's script puts its own libraries first.
        if os.environ.get("MOLDAU_CONDA") != "yes":
            self.assertEqual(runtime_folders(guest), {next(self.folder.resolve().rglob("libmoldau3"))})
        callbacks = self.build("client", [OUTSIDE / "callbacks.cpp"]) / "callbacks"
        self.assertEqual(self.output_of(callbacks), "posted\nposted later\nlisted\nresumed\nalive: 0\n")
        in_memory = self.build("testing", [GUIDE / "examples" / "in_memory.cpp"]) / "in_memory"
        self.assertEqual(self.output_of(in_memory), "a crate of apples, after 3 requests\n")
        join = self.build("streams", [GUIDE / "streams" / "examples" / "page_views.cpp"]) / "page_views"
        self.assertEqual(self.output_of(join), PRINTED["page_views"])


class All(Installed):
    """Runs the examples' own tests on the programs."""

    def test_the_examples_pass_their_tests(self):
        def sources(*folder):
            return sorted(GUIDE.joinpath(*folder).glob("*.cpp"))

        def run_tests(folder, module, **programs):
            run(sys.executable, "-B", "-m", "unittest", module, cwd=TESTS / folder,
                env={**self.environment, "MOLDAU_INTEROP_BROKER": "moldau", **programs})

        built = self.build("testing", sources("examples"))
        run_tests("client/guide", "test_examples", MOLDAU_EXAMPLES=built)
        built = self.build("streams", sources("streams", "examples"), "streams_example_")
        run_tests("streams", "test_examples", MOLDAU_STREAMS_EXAMPLES=built)
        self.assertEqual([source.stem for source in sources("client", "examples")], ["avro"])
        built = self.build("schema", sources("client", "examples"))
        run_tests("registry", "test_example", MOLDAU_EXAMPLE=built / "avro")
