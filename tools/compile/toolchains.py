"""Installs the named toolchains into build/toolchains, unless the PATH has the required version or a later one.

`./dev` puts build/toolchains/bin on the PATH. Every build needs GCC and CMake. Only the longer checks and the benchmarks
need the others. `./dev` installs Python itself.
"""

import fcntl
import hashlib
import platform
import re
import shlex
import shutil
import subprocess
import sys
import tarfile
import venv
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from tools.compile import compilers

HOME = Path(__file__).resolve().parents[2] / "build" / "toolchains"
MAVEN_ARTIFACT = "org.apache.maven:apache-maven:3.10.3:tar.gz:bin"
MAVEN_SHA256 = "b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1"


class Toolchain(NamedTuple):
    version: str
    # The first one reports the version.
    programs: tuple[str, ...]
    # Takes a new folder and the version, and returns the folder of the programs.
    install: Callable[[Path, str], Path]


def install_cmake(folder: Path, version: str) -> Path:
    venv.create(folder, with_pip=True)
    subprocess.run([folder / "bin" / "python", "-m", "pip", "install", "-q", "--disable-pip-version-check",
                    "--only-binary=:all:", f"cmake=={version}.*"], check=True)
    # The programs themselves, without the package's Python launchers.
    return next(folder.glob("lib/python*/site-packages/cmake/data/bin"))


def install_from_conda(package: str, folder: Path, version: str) -> Path:
    if not shutil.which("micromamba"):
        raise OSError("micromamba isn't on the PATH. Install either of the two")
    subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", folder, "--override-channels",
                    "--channel", "conda-forge", f"{package}={version}"], check=True)
    return folder / "bin"


def install_gcc(folder: Path, version: str) -> Path:
    """conda-forge's compiler, in scripts that make it use the system's C library and the system's other libraries."""
    target = "linux-64" if platform.machine() == "x86_64" else "linux-aarch64"
    programs = install_from_conda(f"gxx_impl_{target}", folder, version)
    runtime = next(folder.glob("lib/gcc/*/*/specs")).parent
    # This file would make every program load conda-forge's zlib too.
    (runtime / "specs").unlink()
    # Plain programs find libstdc++ through this variable. lld ignores it, so the path doesn't get into the product.
    run_path = f"LD_RUN_PATH={shlex.quote(str(runtime))}"
    for name in ("g++", "gcc"):
        compiler = shlex.quote(str(programs / f"{platform.machine()}-conda-linux-gnu-{name}"))
        (programs / name).write_text(f'#!/bin/sh\n{run_path} exec {compiler} --sysroot=/ "$@"\n')
        (programs / name).chmod(0o755)
    return programs


def install_maven(folder: Path, _version: str) -> Path:
    """conda-forge has only an older Maven. That one downloads the required one, with the user's own settings."""
    older = shutil.which("mvn") or install_from_conda("maven", folder / "older", "3") / "mvn"
    subprocess.run([older, "--quiet", "--batch-mode", "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy",
                    f"-Dartifact={MAVEN_ARTIFACT}", f"-DoutputDirectory={folder}"], check=True)
    download = next(folder.glob("*.tar.gz"))
    if hashlib.sha256(download.read_bytes()).hexdigest() != MAVEN_SHA256:
        raise OSError(f"{MAVEN_ARTIFACT} doesn't have the expected hash")
    with tarfile.open(download) as archive:
        archive.extractall(folder)
    return next(folder.glob("apache-maven-*/bin"))


TOOLCHAINS = {
    "CMake": Toolchain("4.4", ("cmake", "cpack", "ctest"), install_cmake),
    "GCC": Toolchain(str(compilers.OLDEST_GCC), ("g++", "gcc"), install_gcc),
    "Java": Toolchain("25", ("javac", "java", "jar", "jcmd", "keytool"), partial(install_from_conda, "openjdk")),
    "Maven": Toolchain("3.10", ("mvn",), install_maven),
    "Node.js": Toolchain("26", ("node", "npm"), partial(install_from_conda, "nodejs")),
}


def parse_version(text: str) -> tuple[int, ...]:
    """The first version number in the text; empty without one."""
    found = re.search(r"(?:^|[ v])(\d+(?:\.\d+)*)", text)
    return tuple(map(int, found[1].split("."))) if found else ()


def read_version(program: str) -> tuple[int, ...]:
    """Empty if the program is missing."""
    if not shutil.which(program):
        return ()
    return parse_version(subprocess.run([program, "--version"], capture_output=True, text=True, check=False).stdout)


def find_program(name: str) -> str:
    """The program's path; empty if it is missing."""
    return shutil.which(name, path=HOME / "bin") or shutil.which(name) or ""


def is_available(toolchain: Toolchain) -> bool:
    return read_version(find_program(toolchain.programs[0])) >= parse_version(toolchain.version)


def install(name: str, toolchain: Toolchain) -> None:
    print(f"dev: installing {name} {toolchain.version} into build/toolchains", file=sys.stderr)
    folder = HOME / toolchain.programs[0]
    shutil.rmtree(folder, ignore_errors=True)
    programs = toolchain.install(folder, toolchain.version)
    # The first program comes last, so that an interrupted installation is repeated.
    for program in reversed(toolchain.programs):
        link = HOME / "bin" / program
        link.unlink(missing_ok=True)
        link.symlink_to(programs / program)


def ensure(name: str) -> None:
    toolchain = TOOLCHAINS[name]
    if is_available(toolchain) or (name == "GCC" and compilers.best()):
        return
    (HOME / "bin").mkdir(parents=True, exist_ok=True)
    with (HOME / ".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        try:
            if not is_available(toolchain):
                install(name, toolchain)
        except (OSError, subprocess.CalledProcessError) as error:
            sys.exit(f"dev: this command needs {name} {toolchain.version} or later. The PATH doesn't have it, "
                     f"and it can't be installed: {error}")


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        ensure(argument)
