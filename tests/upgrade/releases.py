"""The released commits. The recorder and the rolling upgrade build them from git's history, beside the other peers."""

import os
import shutil
import subprocess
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
    """The programs of one version."""

    build: Path
    # tests/streams/word_count.cpp
    word_count: Path

    @property
    def program(self) -> Path:
        return self.build / "bin" / "moldau"

    @property
    def connectors(self) -> Path:
        return self.build / "lib" / "connectors"

    @property
    def python(self) -> Path:
        """For PYTHONPATH."""
        return self.build / "python"


def current_product() -> Product:
    return Product(Path(os.environ["MOLDAU_BUILD"]), Path(os.environ["MOLDAU_WORD_COUNT"]))


@dataclass(frozen=True)
class Release:
    commit: str
    version: tuple[int, int]
    targets: tuple[str, ...] = ()
    options: tuple[str, ...] = UNOPTIMISED_DEBUG

    @property
    def name(self) -> str:
        return "{}.{}".format(*self.version)

    @property
    def source(self):
        return install.PEERS / "releases" / self.commit

    @property
    def product(self):
        return Product(self.source / "build" / "release", self.source / "word_count")

    def require_commit(self):
        if subprocess.run(["git", "cat-file", "-e", f"{self.commit}^{{commit}}"], cwd=ROOT, capture_output=True).returncode:
            raise SystemExit(f"the upgrade tests build commit {self.commit}, which this checkout lacks; "
                             "use a full clone, or git fetch --unshallow")

    def build(self):
        self.require_commit()
        install.apt("clang-19", COMPILER)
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
        if self.version >= (0, 2):
            self.link_word_count()

    def link_word_count(self) -> None:
        build = self.product.build
        libraries = [f"-l{path.stem.removeprefix('lib')}" for path in sorted(build.glob("libmoldau_*.so"))]
        run_step(COMPILER, "-std=c++23", "-w", "-I", self.source / "include", "-I", self.source, self.source / WORD_COUNT,
                 "-L", build, f"-Wl,-rpath,{build}", "-Wl,--as-needed", *libraries, "-o", self.product.word_count)

    def ensure(self):
        recipe = self.source.with_suffix(".recipe")
        recipe.parent.mkdir(parents=True, exist_ok=True)
        recipe.write_text(repr(self))
        install.step(f"release-{self.commit}", [recipe], self.build)
        return self


RELEASES = (
    Release("052bb61", (0, 1), ("moldau",), UNOPTIMISED),
    Release("e22d06f", (0, 2), ("moldau", "connectors", *LIBRARIES), UNOPTIMISED),
    Release("4323cc81", (0, 3), ("moldau", "connectors", *LIBRARIES), UNOPTIMISED),
    Release("793025f8", (0, 4), ("product", "parquet")),
    Release("47a3b7bb", (0, 5), ("product", "parquet", "python_binding")),
    Release("0ebcaebb", (0, 6), ("product", "parquet", "python_binding")),
    Release("8bb30d81", (0, 7), ("product", "parquet", "python_binding")),
    Release("ca20ddc2", (0, 8), ("product", "parquet", "python_binding", "sql_engine")),
)


def find(name: str) -> Release:
    """By its number, such as 0.8, or by its commit."""
    return next(release for release in RELEASES if name in (release.name, release.commit))
