"""Installs conda-forge's cross compiler and Debian 12's arm64 libraries into build/arm64, for the preset `arm64`."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tools.compile.compilers import OLDEST_GCC
from tools.compile.packages import read_list
from tools.conda.libraries import remove_specs

ROOT = Path(__file__).resolve().parents[2]
SYSROOT = ROOT / "build" / "arm64" / "sysroot"
COMPILER = SYSROOT.with_name("compiler")
COMPILER_PACKAGE = f"gxx_impl_linux-aarch64={OLDEST_GCC}"
RELEASE = "bookworm"


def output(*words: str) -> str:
    return subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, text=True, check=True).stdout


def debian_mirror() -> str:
    query = ("apt-get", "indextargets", "--format", "$(REPO_URI)", "Created-By: Packages", "Label: Debian")
    mirrors = output(*query).split()
    if not mirrors:
        sys.exit("dev: apt knows no mirror of Debian; run apt-get update")
    return mirrors[0]


def apt_options() -> list[str]:
    """This machine's proxies and the like, as lines of apt.conf."""
    return [line for line in output("apt-config", "dump").splitlines()
            if line.startswith(("Acquire::http::", "Acquire::https::", "Acquire::Check-"))]


def make_links_relative(root: Path) -> None:
    """An absolute link would lead the linker to this machine's libraries."""
    for path in list(root.rglob("*")):
        if path.is_symlink() and (target := path.readlink()).is_absolute():
            path.unlink()
            path.symlink_to(os.path.relpath(root / target.relative_to("/"), path.parent))


def install_compiler() -> None:
    record = COMPILER / "installed.txt"
    if record.exists() and record.read_text() == COMPILER_PACKAGE:
        return
    if not shutil.which("micromamba"):
        sys.exit("dev: micromamba must be on the PATH; it installs the cross compiler from conda-forge")
    print(f"dev: installing the cross compiler into {COMPILER}", file=sys.stderr)
    shutil.rmtree(COMPILER, ignore_errors=True)
    command = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(COMPILER), "--override-channels",
               "--channel", "conda-forge", COMPILER_PACKAGE]
    if subprocess.run(command, stdout=sys.stderr, check=False).returncode != 0:
        sys.exit(f"dev: this failed: {' '.join(command)}")
    remove_specs(COMPILER)
    record.write_text(COMPILER_PACKAGE)


def unpack_libraries() -> None:
    names = [line[0] for line in read_list("build.txt") + read_list("test.txt")]
    packages = [name for name in names if name.endswith("-dev")]
    record = SYSROOT / "installed.txt"
    if record.exists() and record.read_text().split() == packages:
        return
    print(f"dev: unpacking Debian 12's arm64 libraries into {SYSROOT}", file=sys.stderr)
    if SYSROOT.exists():
        shutil.rmtree(SYSROOT)
    SYSROOT.parent.mkdir(parents=True, exist_ok=True)
    # This mode needs no root. The variant runs none of the packages' scripts.
    command = ["mmdebstrap", "--quiet", "--mode=chrootless", "--variant=extract", "--architectures=arm64",
               f"--include={','.join(packages)}", *(f"--aptopt={line}" for line in apt_options()), RELEASE, str(SYSROOT),
               f"deb {debian_mirror()} {RELEASE} main"]
    if subprocess.run(command, stdin=subprocess.DEVNULL, check=False).returncode != 0:
        sys.exit("dev: unpacking the arm64 libraries failed")
    make_links_relative(SYSROOT)
    record.write_text("".join(f"{name}\n" for name in packages))


if __name__ == "__main__":
    install_compiler()
    unpack_libraries()
