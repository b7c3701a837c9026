"""Makes a Python wheel of python/moldau, its native module and the program in a portable archive, and prints its path."""

import argparse
import base64
import csv
import hashlib
import io
import json
import re
import stat
import sys
import tarfile
import tempfile
import tomllib
import zipfile
from pathlib import Path
from typing import NamedTuple

from binding import binding_files

PACKAGE = Path(__file__).resolve().parents[2] / "python/moldau"
PROJECT = tomllib.loads((PACKAGE.parents[1] / "pyproject.toml").read_text())["project"]
PLATFORM_FILE = "share/moldau/platform.json"
# moldau/__main__.py looks for the program here.
PROGRAM_FOLDER = "moldau/_program"
LICENCES = re.compile(r"share/doc/moldau/(LICENSE|NOTICE|licenses/.*)")
# Python users have no use for the C++ headers and the manual.
LEFT_OUT = ("include/", "share/doc/")

METADATA = """\
Metadata-Version: 2.1
Name: moldau
Version: {version}
Summary: {summary}
License: Apache-2.0; the bundled libraries have their own licences, in the folder licenses beside this file
{classifiers}
Requires-Python: {python}
Description-Content-Type: text/plain

Installs the command `moldau`, the package `moldau.streams`, the context manager `moldau.Cluster` and the pytest fixture
`moldau_cluster`.
"""
WHEEL = """\
Wheel-Version: 1.0
Generator: moldau
Root-Is-Purelib: false
Tag: {tag}
"""


class File(NamedTuple):
    content: bytes
    is_executable: bool = False


def format_metadata(version: str) -> str:
    classifiers = "\n".join(f"Classifier: {name}" for name in PROJECT["classifiers"])
    return METADATA.format(version=version, summary=PROJECT["description"], classifiers=classifiers,
                           python=PROJECT["requires-python"])


def format_entry_points() -> str:
    groups = {"console_scripts": PROJECT["scripts"], **PROJECT["entry-points"]}
    return "\n".join(f"[{group}]\n" + "".join(f"{name} = {target}\n" for name, target in entries.items())
                     for group, entries in groups.items())


def read_archive(archive: Path) -> dict[str, File]:
    """The files by their paths below the archive's top folder."""
    files = {}
    with tarfile.open(archive, "r|gz") as members:
        for member in members:
            if member.isdir():
                continue
            stream = members.extractfile(member) if member.isfile() else None
            if stream is None:
                raise ValueError(f"{member.name} is a link or a special file, which a wheel can't hold")
            files[member.name.partition("/")[2]] = File(stream.read(), bool(member.mode & stat.S_IXUSR))
    for name in (PLATFORM_FILE, "bin/moldau"):
        if name not in files:
            raise ValueError(f"it lacks {name}, so it isn't a portable archive")
    return files


def write_wheel(wheel: Path, files: dict[str, File], record_name: str) -> None:
    """Adds the RECORD of all files. The same files give the same bytes: no entry has a time."""
    record = io.StringIO()
    rows = csv.writer(record, lineterminator="\n")
    for name, file in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(file.content).digest()).rstrip(b"=").decode()
        rows.writerow([name, f"sha256={digest}", len(file.content)])
    rows.writerow([record_name, "", ""])
    with zipfile.ZipFile(wheel, "w") as output:
        for name, file in {**files, record_name: File(record.getvalue().encode())}.items():
            entry = zipfile.ZipInfo(name)
            entry.external_attr = (stat.S_IFREG | (0o755 if file.is_executable else 0o644)) << 16
            output.writestr(entry, file.content, zipfile.ZIP_DEFLATED, compresslevel=4)


def make_wheel(archive: Path, module: Path, output: Path) -> Path:
    program = read_archive(archive)
    platform = json.loads(program[PLATFORM_FILE].content)
    major, minor = platform["glibc"].split(".")[:2]
    tag = f"cp315-abi3-manylinux_{major}_{minor}_{platform['arch']}"
    release = f"moldau-{platform['version']}"

    sources = [*sorted(PACKAGE.rglob("*.py")), PACKAGE / "_native.pyi", PACKAGE / "py.typed"]
    files = {f"moldau/{path.relative_to(PACKAGE)}": File(path.read_bytes()) for path in sources}
    libraries = {name.removeprefix("lib/"): file.content for name, file in program.items() if name.startswith("lib/")}
    binding = binding_files(module, libraries, platform["glibc"])
    files |= {f"moldau/{name}": File(content, is_executable=True) for name, content in binding.items()}
    files |= {f"{PROGRAM_FOLDER}/{name}": file for name, file in program.items() if not name.startswith(LEFT_OUT)}
    description = {f"licenses/{match[1]}": file for name, file in program.items() if (match := LICENCES.fullmatch(name))}
    description |= {"METADATA": File(format_metadata(platform["version"]).encode()),
                    "WHEEL": File(WHEEL.format(tag=tag).encode()), "entry_points.txt": File(format_entry_points().encode())}
    files |= {f"{release}.dist-info/{name}": file for name, file in description.items()}

    output.mkdir(parents=True, exist_ok=True)
    wheel = output / f"{release}-{tag}.whl"
    with tempfile.TemporaryDirectory(dir=output, prefix=".wheel-") as work:
        unfinished = Path(work) / wheel.name
        write_wheel(unfinished, files, f"{release}.dist-info/RECORD")
        unfinished.replace(wheel)
    return wheel


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("archive", type=Path, metavar="ARCHIVE")
    parser.add_argument("output", type=Path, metavar="OUT_FOLDER")
    parser.add_argument("--module", type=Path, default=PACKAGE.parents[1] / "build/portable/python/moldau/_native.abi3.so",
                        help="the target python_binding of the archive's build; default: that of build/portable")
    arguments = parser.parse_args()
    try:
        print(make_wheel(arguments.archive, arguments.module, arguments.output.resolve()))
    except (OSError, EOFError, ValueError, tarfile.TarError) as error:
        print(f"make_wheel.py: can't make a wheel of {arguments.archive}: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
