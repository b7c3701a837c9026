"""Locks and configures build folders."""

import contextlib
import fcntl
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from tools.compile import compilers, toolchains

PROGRAM_STAMPS = {"moldau-first": "first.stamp",
                  **dict.fromkeys(("all", "demo", "moldau", "product", "program_under_test"), "bin.stamp")}


@contextlib.contextmanager
def locked(path: Path, holder: str, stop: threading.Event) -> Iterator[None]:
    """Holds flock(2) on `path`. Raises InterruptedError if `stop` is set while it waits."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("a") as file:
        has_reported = False
        while True:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            except BlockingIOError:
                if not has_reported:
                    print(f"Waiting for {holder}, which holds {path}", file=sys.stderr, flush=True)
                has_reported = True
                if stop.wait(0.2):
                    raise InterruptedError from None
        yield


def prepare_stamps(build: Path) -> Callable[[Iterable[str]], None]:
    """Call this before a build, and the result with the targets that it has built. The stamps tell `./dev moldau` when
    the last build of its program began: a source may change during the build."""
    (build / "began.stamp").touch()

    def stamp(targets: Iterable[str]) -> None:
        for name in {PROGRAM_STAMPS[target] for target in targets if target in PROGRAM_STAMPS}:
            shutil.copy2(build / "began.stamp", build / name)

    return stamp


def cached_value(build: Path, name: str) -> str | None:
    cache = build / "CMakeCache.txt"
    found = re.search(rf"^{name}:\w+=(.*)$", cache.read_text(), re.MULTILINE) if cache.exists() else None
    return found.group(1) if found else None


def choose_compiler(build: Path) -> tuple[str, bool]:
    """The compiler's path, and whether the folder has it already. A folder keeps its compiler unless CXX names another."""
    cached = cached_value(build, "CMAKE_CXX_COMPILER")
    cached = cached and shutil.which(cached)
    if build.name == "fuzz":
        clang = shutil.which(compilers.FUZZ_COMPILER) or compilers.FUZZ_COMPILER
        return clang, clang == cached
    # CMake takes this variable only for a new folder.
    if os.environ.get("CMAKE_TOOLCHAIN_FILE") and not cached_value(build, "CMAKE_TOOLCHAIN_FILE"):
        cached = None
    kept = compilers.identify(cached) if cached else None
    if cached and kept and kept.is_usable and not os.environ.get("CXX") and (build / "build.ninja").exists():
        return cached, True
    compiler = compilers.check_programs()
    return compiler.path, compiler.path == cached


def configure_command(root: Path, preset: str, with_tests: bool) -> list[str]:
    """The command that brings build/<preset> up to date: ninja's own check, unless the folder's settings must change."""
    build = root / "build" / preset
    options = []
    home = cached_value(build, "CMAKE_HOME_DIRECTORY")
    compiler, has_compiler = choose_compiler(build)
    # The build folder of a copied or moved checkout would compile the sources at the old path. With a new compiler,
    # CMake would drop the preset's variables.
    if home is not None and (Path(home).resolve() != root.resolve() or not has_compiler):
        options.append("--fresh")
    # A changed preset must reach a folder that exists already, so the folder keeps a copy.
    copy = build / "presets.json"
    has_preset = copy.exists() and copy.read_bytes() == (root / "CMakePresets.json").read_bytes()
    # CMake itself reads CXXFLAGS only for a new folder.
    flags = os.environ.get("CXXFLAGS")
    if flags is not None and cached_value(build, "CMAKE_CXX_FLAGS") != flags.strip():
        options.append(f"-DCMAKE_CXX_FLAGS={flags.strip()}")
    # CMake would keep the Python that it found first, and the tests' packages may not install there.
    python = cached_value(build, "_Python3_EXECUTABLE")
    if python and toolchains.read_version(python) < sys.version_info[:2]:
        options.append(f"-DPython3_EXECUTABLE={sys.executable}")
    has_tests = cached_value(build, "MOLDAU_TESTS") == "ON" and (build / "tests.jsonl").exists()
    # Applying the preset turns the tests off.
    if with_tests and (options or not has_preset or not has_tests):
        options.append("-DMOLDAU_TESTS=ON")
    if home is not None and has_preset and not options and (build / "build.ninja").exists():
        return ["ninja", "-C", str(build), "build.ninja"]
    if not shutil.which("ccache"):
        options.append("-DCMAKE_CXX_COMPILER_LAUNCHER=")
    return ["cmake", "--preset", preset, f"-DCMAKE_CXX_COMPILER={compiler}", *options]


def run_configure(root: Path, preset: str, command: list[str]) -> None:
    """Runs a `configure_command`. The caller holds the folder's lock."""
    presets = (root / "CMakePresets.json").read_bytes()
    done = subprocess.run(command, cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode == -signal.SIGINT:
        raise SystemExit(130)
    if done.returncode != 0:
        raise SystemExit(f"{done.stdout}\ndev: configuring build/{preset} failed: {' '.join(command)}")
    (root / "build" / preset / "presets.json").write_bytes(presets)


def configure(root: Path, preset: str, stop: threading.Event) -> Path:
    """Brings build/<preset> up to date with its tests turned on, and returns it."""
    build = root / "build" / preset
    with locked(build / ".lock", "another build", stop):
        command = configure_command(root, preset, with_tests=True)
        if command[0] == "cmake":
            print(f"Configuring build/{preset} with tests", file=sys.stderr, flush=True)
        run_configure(root, preset, command)
    return build
