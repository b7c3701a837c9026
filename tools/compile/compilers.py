"""Finds the C++ compiler: the one that CXX names, or else a GCC on the PATH."""

import os
import re
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

# cmake/requirements/CMakeLists.txt has the same rule.
OLDEST_GCC = 16
NEEDED = f"GCC {OLDEST_GCC} or later"
# GCC has no libFuzzer.
FUZZ_COMPILER = "clang++-22"


@dataclass(frozen=True)
class Compiler:
    path: str
    family: str
    version: int

    @property
    def is_usable(self) -> bool:
        return self.family == "GCC" and self.version >= OLDEST_GCC

    def __str__(self) -> str:
        return f"{self.path} is {self.family} {self.version}"


def output(*words: str, source: str = "") -> str:
    return subprocess.run(words, input=source, capture_output=True, text=True, check=False).stdout


def identify(path: str) -> Compiler | None:
    macros = output(path, "-E", "-P", "-x", "c++", "-", source="__clang_major__ __GNUC__\n")
    found = re.fullmatch(r"(\d+|__clang_major__) (\d+)", macros.strip())
    if not found:
        return None
    return Compiler(path, "clang", int(found[1])) if found[1].isdigit() else Compiler(path, "GCC", int(found[2]))


def requested(name: str) -> Compiler | None:
    """The compiler that CXX names. None, with a warning, if it can't build moldau: CXX is often set for other projects."""
    path = shutil.which(name)
    compiler = identify(os.path.abspath(path)) if path else None
    if compiler is not None and compiler.is_usable:
        return compiler
    if path is None:
        problem = f"there is no program '{name}'. Options belong in CXXFLAGS."
    elif compiler is None:
        problem = f"'{name}' isn't GCC, and moldau needs {NEEDED}."
    else:
        problem = f"{compiler}, and moldau needs {NEEDED}."
    print(f"dev: warning: CXX isn't used: {problem}", file=sys.stderr)
    return None


def installed() -> list[Compiler]:
    """The compilers on the PATH, the newest first."""
    names = {path.name for folder in os.get_exec_path() for path in Path(folder).glob("*++*")
             if re.fullmatch(r"g\+\+(-\d+)?|c\+\+", path.name)}
    paths = filter(None, map(shutil.which, sorted(names, reverse=True)))
    found = filter(None, map(identify, paths))
    return sorted(found, key=lambda one: -one.version)


def best() -> Compiler | None:
    """The compiler for a new build folder; None if none is usable."""
    if (name := os.environ.get("CXX")) and (compiler := requested(name)):
        return compiler
    return next((one for one in installed() if one.is_usable), None)


def has_lld(compiler: Compiler) -> bool:
    return "LLD" in output(compiler.path, "-fuse-ld=lld", "-Wl,--version")


def check_programs() -> Compiler:
    """Returns the best compiler, or exits with the names of all missing programs. CMake names the missing libraries."""
    compiler = best()
    missing = [name for name in ("cmake", "ninja", "pkg-config") if not shutil.which(name)]
    if compiler is None:
        missing.append(NEEDED + "".join(f"; {one}" for one in installed()))
    if not (has_lld(compiler) if compiler else shutil.which("ld.lld")):
        missing.append("lld")
    if missing or compiler is None:
        raise SystemExit("\n  ".join(["dev: the build needs programs that aren't on the PATH:", *missing]))
    return compiler
