#!/usr/bin/env python3
"""get_arrow.py LIBRARIES HEADERS [PROCESSOR]: takes Apache Arrow's C++ libraries and headers out of its Python package.

The package is downloaded once, into ~/.cache/moldau/arrow, and must have the hash in requirements.txt.
"""

import fcntl
import hashlib
import os
import platform
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

REQUIREMENTS = Path(__file__).resolve().parent / "requirements.txt"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "moldau" / "arrow"
HEADERS = "pyarrow/include/"


def cached_wheel() -> Path | None:
    wanted = REQUIREMENTS.read_text().partition("sha256:")[2].strip()
    return next((one for one in CACHE.glob("*.whl") if hashlib.sha256(one.read_bytes()).hexdigest() == wanted), None)


def download() -> None:
    with tempfile.TemporaryDirectory() as environment:
        subprocess.run([sys.executable, "-m", "venv", environment], check=True)
        # The C++ libraries are the same for every Python, so one wheel serves all machines.
        subprocess.run([f"{environment}/bin/pip", "download", "-q", "--disable-pip-version-check", "--no-deps",
                        "--only-binary=:all:", "--python-version=3.15", "--platform=manylinux_2_28_x86_64",
                        "--retries=2", "--require-hashes", "-r", REQUIREMENTS, "-d", CACHE], check=True)


def destination(name: str, libraries: Path, headers: Path) -> Path | None:
    file = name.rpartition("/")[2]
    if name.startswith(HEADERS) and file:
        return headers / name.removeprefix(HEADERS)
    if file.startswith(("libarrow.so.", "libparquet.so.")):
        return libraries / file
    if ".dist-info/" in name and file in ("LICENSE.txt", "NOTICE.txt"):
        return libraries / f"arrow-{file}"
    return None


def main(libraries: Path, headers: Path, processor: str) -> None:
    if processor != "x86_64":
        sys.exit(f"get_arrow.py: the Parquet plug-in can only be built for x86-64, and this build is for {processor}")
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / ".lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if cached_wheel() is None:
            try:
                download()
            except subprocess.CalledProcessError:
                sys.exit("get_arrow.py: Apache Arrow couldn't be downloaded; that needs PyPI, and Python's module venv")
    path = cached_wheel()
    assert path is not None
    with zipfile.ZipFile(path) as wheel:
        for name in wheel.namelist():
            if target := destination(name, libraries, headers):
                target.parent.mkdir(parents=True, exist_ok=True)
                # A running worker may have the old file mapped.
                target.unlink(missing_ok=True)
                target.write_bytes(wheel.read(name))


if __name__ == "__main__":
    main(Path(sys.argv[1]), Path(sys.argv[2]), sys.argv[3] if len(sys.argv) > 3 else platform.machine())
