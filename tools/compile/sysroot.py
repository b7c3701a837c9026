"""Unpacks Debian 12's arm64 libraries into build/arm64/sysroot, for the preset `arm64`."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

from tools.compile.packages import read_list

ROOT = Path(__file__).resolve().parents[2]
SYSROOT = ROOT / "build" / "arm64" / "sysroot"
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


def main() -> None:
    names = [line[0] for line in read_list("build.txt") + read_list("test.txt")]
    packages = ["libstdc++-12-dev", *(name for name in names if name.endswith("-dev"))]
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
    main()
