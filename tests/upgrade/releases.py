"""The released commits. Each is built once from git's history, and cached beside the other peers."""

import os
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from testbed import ROOT, install

COMPILER = "clang++-19"
# These builds only have to write their data, so they save the optimiser's time.
UNOPTIMISED = ("-DCMAKE_CXX_FLAGS_RELEASE=-O0", "-DCMAKE_EXE_LINKER_FLAGS_RELEASE=", "-DMOLDAU_PRECOMPILE=ON")
# From 0.4 on, a Release build gives its cold code an -O of its own, which doesn't fit an unoptimised precompiled header.
UNOPTIMISED_DEBUG = ("-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_CXX_FLAGS_DEBUG=-O0 -w")
LIBRARIES = ("moldau_client_shared", "moldau_streams_shared")
WORD_COUNT = "tests/streams/word_count.cpp"


def run_step(*command, **options):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False, **options)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-6000:]}")
    return done.stdout


@dataclass(frozen=True)
class Product:
    """The files of one version."""

    program: Path
    connectors: Path
    libraries: Path
    headers: Path
    # For PYTHONPATH.
    python: Path

    def link(self, source, output, *options):
        """Builds a user's program. It has no run path, so LD_LIBRARY_PATH chooses its libraries."""
        names = [f"-l{path.stem.removeprefix('lib')}" for path in sorted(self.libraries.glob("libmoldau_*.so"))]
        run_step(COMPILER, "-std=c++23", "-w", "-I", self.headers, *options, source, "-L", self.libraries,
                 "-Wl,--as-needed", *names, "-o", output)
        return output

    def sonames(self):
        return {path.name for path in self.libraries.glob("libmoldau_*.so.?")}

    def environment(self):
        return os.environ | {"LD_LIBRARY_PATH": str(self.libraries)}


def install_current(prefix):
    """Installs the build that MOLDAU_BUILD names."""
    build = Path(os.environ["MOLDAU_BUILD"])
    run_step("cmake", "--install", build, "--prefix", prefix)
    return Product(prefix / "bin" / "moldau", prefix / "lib" / "moldau" / "connectors",
                   next(prefix.rglob("libmoldau_client.so")).parent, prefix / "include", build / "python")


@dataclass(frozen=True)
class Release:
    commit: str
    version: tuple[int, int]
    targets: tuple[str, ...]
    options: tuple[str, ...] = ()
    # The sources of programs that are linked against this release's libraries.
    programs: tuple[str, ...] = ()

    @property
    def source(self):
        return install.PEERS / "releases" / self.commit

    @property
    def product(self):
        build = self.source / "build" / "release"
        return Product(build / "bin" / "moldau", build / "lib" / "connectors", build, self.source / "include",
                       build / "python")

    def linked(self, program):
        return self.source / "linked" / program.removesuffix(".cpp").replace("/", "_")

    def require_commit(self):
        if subprocess.run(["git", "cat-file", "-e", f"{self.commit}^{{commit}}"], cwd=ROOT, capture_output=True).returncode:
            raise SystemExit(f"the upgrade tests build commit {self.commit}, which this checkout lacks; "
                             "use a full clone, or git fetch --unshallow")

    def build(self):
        self.require_commit()
        if not Path("/usr/include/date/ptz.h").exists():
            install.apt_install("libhowardhinnant-date-dev")
        # An interrupted build goes on where it stopped.
        if not self.source.exists():
            self.source.parent.mkdir(parents=True, exist_ok=True)
            unpacked = tempfile.mkdtemp(dir=self.source.parent)
            run_step("git", "archive", "-o", f"{unpacked}/source.tar", self.commit, cwd=ROOT)
            shutil.unpack_archive(f"{unpacked}/source.tar", unpacked)
            os.unlink(f"{unpacked}/source.tar")
            os.rename(unpacked, self.source)
        # The older build scripts must import their own tools.
        environment = {name: text for name, text in os.environ.items() if name not in ("PYTHONPATH", "CXXFLAGS")}
        options = {"cwd": self.source, "env": environment | {"CCACHE_BASEDIR": str(self.source)}}
        run_step("cmake", "--preset", "release", *self.options, **options)
        jobs = os.environ.get("MOLDAU_JOBS") or str(len(os.sched_getaffinity(0)))
        run_step("ninja", "-C", "build/release", "-j", jobs, *self.targets, **options)
        self.link_programs()

    def link_programs(self) -> None:
        for program in self.programs:
            self.linked(program).parent.mkdir(exist_ok=True)
            self.product.link(self.source / program, self.linked(program), "-I", self.source)

    def ensure(self):
        recipe = self.source.with_suffix(".recipe")
        recipe.parent.mkdir(parents=True, exist_ok=True)
        recipe.write_text(repr(self))
        install.step(f"release-{self.commit}", [recipe], self.build)
        return self


RECENT_PROGRAMS = (
    WORD_COUNT, "docs/guide/examples/in_memory.cpp", "docs/guide/examples/transactions.cpp",
    "docs/guide/examples/coroutines.cpp", "docs/guide/examples/share_consumer.cpp",
    "docs/guide/streams/examples/page_views.cpp", "docs/guide/streams/examples/session_fraud.cpp")
RELEASES = (
    Release("052bb61", (0, 1), ("moldau",), UNOPTIMISED),
    Release("e22d06f", (0, 2), ("moldau", "connectors", *LIBRARIES), UNOPTIMISED, (WORD_COUNT,)),
    Release("4323cc81", (0, 3), ("moldau", "connectors", *LIBRARIES), UNOPTIMISED, (WORD_COUNT,)),
    Release("793025f8", (0, 4), ("product", "parquet"), UNOPTIMISED_DEBUG, (
        WORD_COUNT, "docs/guide/examples/in_memory.cpp", "docs/guide/examples/transactions.cpp",
        "docs/guide/examples/coroutines.cpp", "docs/guide/streams/examples/page_views.cpp")),
    Release("47a3b7bb", (0, 5), ("product", "parquet", "python_binding"), UNOPTIMISED_DEBUG, RECENT_PROGRAMS),
    Release("0ebcaebb", (0, 6), ("product", "parquet", "python_binding"), UNOPTIMISED_DEBUG, RECENT_PROGRAMS),
    Release("8bb30d81", (0, 7), ("product", "parquet", "python_binding"), (), RECENT_PROGRAMS),
)


def find(commit):
    return next(release for release in RELEASES if release.commit == commit)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        find(name).ensure()
