"""Installs the compiler, the sysroot and the libraries that libraries.txt pins into build/conda/libraries."""

import json
import platform
import shutil
import subprocess
import sys
import threading
from pathlib import Path

from tools.checks.folders import cached_value, locked

PINS = Path(__file__).resolve().with_name("libraries.txt")
BUILD = PINS.parents[2] / "build"
PREFIX = BUILD / "conda" / "libraries"


def copy_licences() -> None:
    """Licences stay in micromamba's cache, which may be cleaned before pack.py needs them."""
    for path in (PREFIX / "conda-meta").glob("*.json"):
        record = json.loads(path.read_text())
        licences = Path(record["extracted_package_dir"]) / "info" / "licenses"
        if licences.is_dir():
            shutil.copytree(licences, PREFIX / "licenses" / record["name"])


def add_missing_files() -> None:
    """Makes two packages look like Debian's."""
    (PREFIX / "lib/pkgconfig/snappy.pc").write_text(
        f"Name: snappy\nDescription: Compression\nVersion: 1\nLibs: -L{PREFIX}/lib -lsnappy\n")
    (PREFIX / "lib/libmariadb.so.3").symlink_to("mariadb/libmariadb.so.3")


def restore_zlib() -> None:
    """MariaDB's package has an older zlib, whose links replace those of the pinned one."""
    record, = (PREFIX / "conda-meta").glob("libzlib-*.json")
    for name in ("libz.so", "libz.so.1"):
        (PREFIX / "lib" / name).unlink()
        (PREFIX / "lib" / name).symlink_to(f"libz.so.{json.loads(record.read_text())['version']}")


def remove_specs(prefix: Path) -> None:
    """conda-forge's specs file makes GCC put its own folder into the search path of everything that it links."""
    for specs in prefix.glob("lib/gcc/*/*/specs"):
        specs.unlink()


def empty_build_folders() -> None:
    """New headers may be older than the objects, so ninja wouldn't notice them."""
    for build in BUILD.glob("*/"):
        if not cached_value(build, "MOLDAU_TOOLCHAIN"):
            continue
        with locked(build / ".lock", "another build", threading.Event()):
            for path in build.iterdir():
                if path.is_dir() and not path.is_symlink():
                    shutil.rmtree(path)
                elif path.name != ".lock":
                    path.unlink()


def main() -> int:
    if platform.machine() != "x86_64":
        sys.exit("dev: conda-forge's libraries are pinned only for x86-64")
    # The libraries have their prefix compiled in, so a moved checkout needs them anew.
    wanted = f"{PREFIX}\n{PINS.read_text()}"
    stamp = PREFIX / "installed.txt"
    with locked(PREFIX.parent / ".lock", "another installation", threading.Event()):
        if stamp.exists() and stamp.read_text() == wanted:
            return 0
        if not shutil.which("micromamba"):
            sys.exit("dev: micromamba must be on the PATH; it installs the libraries from conda-forge")
        empty_build_folders()
        shutil.rmtree(PREFIX, ignore_errors=True)
        print("dev: installing the compiler and the build's libraries from conda-forge into build/conda", file=sys.stderr)
        command = ["micromamba", "create", "--quiet", "--yes", "--prefix", str(PREFIX), "--override-channels",
                   "--channel", "conda-forge", "--no-deps", "--file", str(PINS)]
        if subprocess.run(command, stdout=sys.stderr, check=False).returncode != 0:
            sys.exit(f"dev: this failed: {' '.join(command)}")
        copy_licences()
        add_missing_files()
        restore_zlib()
        remove_specs(PREFIX)
        stamp.write_text(wanted)
    return 0


if __name__ == "__main__":
    sys.exit(main())
