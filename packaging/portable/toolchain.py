"""Installs the sysroot and the libraries that conda.txt pins into build/portable/toolchain."""

import fcntl
import json
import platform
import shutil
import subprocess
import sys
from pathlib import Path

PINS = Path(__file__).resolve().with_name("conda.txt")
BUILD = PINS.parents[2] / "build" / "portable"
PREFIX = BUILD / "toolchain"


def copy_licences() -> None:
    """Licences stay in micromamba's cache, which may be cleaned before pack.py needs them."""
    for path in (PREFIX / "conda-meta").glob("*.json"):
        record = json.loads(path.read_text())
        licences = Path(record["extracted_package_dir"]) / "info" / "licenses"
        if licences.is_dir():
            shutil.copytree(licences, PREFIX / "licenses" / record["name"])


def add_missing_files() -> None:
    """Makes three packages look like Debian's."""
    (PREFIX / "lib/pkgconfig/snappy.pc").write_text(
        f"Name: snappy\nDescription: Compression\nVersion: 1\nLibs: -L{PREFIX}/lib -lsnappy\n")
    (PREFIX / "lib/libmariadb.so.3").symlink_to("mariadb/libmariadb.so.3")
    shutil.copy("/usr/include/date/ptz.h", PREFIX / "include/date")


def main() -> int:
    if platform.machine() != "x86_64":
        sys.exit("toolchain.py: the portable archive can only be built on x86-64")
    # The libraries have their prefix compiled in, so a moved checkout needs them anew.
    wanted = f"{PREFIX}\n{PINS.read_text()}"
    stamp = PREFIX / "installed.txt"
    BUILD.mkdir(parents=True, exist_ok=True)
    # The lock of tools/compile.
    with (BUILD / ".lock").open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if stamp.exists() and stamp.read_text() == wanted:
            return 0
        if not shutil.which("micromamba"):
            sys.exit("toolchain.py: micromamba must be on the PATH; it installs the libraries from conda-forge")
        # New headers may be older than the objects, so ninja wouldn't notice them.
        for path in BUILD.iterdir():
            if path.is_dir():
                shutil.rmtree(path)
            elif path.name != ".lock":
                path.unlink()
        print("dev: installing the portable build's libraries from conda-forge", file=sys.stderr)
        command = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(PREFIX), "--override-channels",
                   "--channel", "conda-forge", "--no-deps", "--file", str(PINS)]
        if subprocess.run(command, check=False).returncode != 0:
            sys.exit(f"toolchain.py: this failed: {' '.join(command)}")
        copy_licences()
        add_missing_files()
        stamp.write_text(wanted)
    return 0


if __name__ == "__main__":
    sys.exit(main())
