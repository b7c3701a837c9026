"""The two sources of a build's libraries and their licences: Debian's packages, and the conda-forge toolchain."""

import json
import platform
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from elf import PackError, run


@dataclass(frozen=True)
class Package:
    name: str
    version: str
    licences: tuple[Path, ...]


class Origin(Protocol):
    name: str
    prefix: Path
    libraries: Path
    mariadb_plugins: Path
    openssl_modules: tuple[str, ...]
    # Packages whose code is compiled into our own files: headers and static libraries.
    compiled_in: tuple[str, ...]

    def package(self, name: str) -> Package: ...

    def owners(self, files: list[Path]) -> set[str]:
        """The names of the packages that installed these files."""


def dpkg_pattern(path: Path) -> str:
    """dpkg knows some files of /usr/lib as files of /lib."""
    return f"*{str(path).removeprefix('/usr')}"


class Debian:
    def __init__(self) -> None:
        self.name = "Debian"
        self.prefix = Path("/usr")
        self.libraries = self.prefix / "lib" / f"{platform.machine()}-linux-gnu"
        self.mariadb_plugins = self.libraries / "libmariadb3" / "plugin"
        self.openssl_modules: tuple[str, ...] = ("legacy.so",)
        self.compiled_in: tuple[str, ...] = ("libboost1.81-dev", "libcli11-dev", "libprotobuf-dev", "libxxhash-dev",
                                             "libyaml-cpp-dev", "nlohmann-json3-dev")

    def package(self, name: str) -> Package:
        version = run("dpkg-query", "--show", "--showformat=${Version}\n", name).split()[0]
        notice = self.prefix / "share" / "doc" / name / "copyright"
        if not notice.is_file():
            raise PackError(f"the licence of {name} is missing: {notice}")
        # Debian's notices refer to shared copies of the common licences.
        named = set(re.findall(r"/usr/share/common-licenses/[-+.\w]*\w", notice.read_text(errors="replace")))
        return Package(name, version, (notice, *sorted(path for path in map(Path, named) if path.is_file())))

    def owners(self, files: list[Path]) -> set[str]:
        return {line.split(":")[0] for line in run("dpkg-query", "--search", *map(dpkg_pattern, files)).splitlines()}


class Conda:
    def __init__(self, prefix: Path) -> None:
        self.name = "conda-forge"
        self.prefix = prefix
        self.libraries = prefix / "lib"
        self.mariadb_plugins = self.libraries / "mariadb" / "plugin"
        # The legacy provider is part of its libcrypto.
        self.openssl_modules: tuple[str, ...] = ()
        self.compiled_in: tuple[str, ...] = ("cli11", "libboost-headers", "nlohmann_json", "xxhash")
        records = (json.loads(path.read_text()) for path in (prefix / "conda-meta").glob("*.json"))
        self.records = {record["name"]: record for record in records}

    def package(self, name: str) -> Package:
        record = self.records[name]
        # tools/conda/libraries.py has copied them there.
        licences = tuple(sorted(path for path in (self.prefix / "licenses" / name).rglob("*") if path.is_file()))
        # SQLite is in the public domain, with a "blessing" in place of a licence.
        if not licences and record["license"] != "blessing":
            raise PackError(f"conda-forge's package {name} came without its licence")
        return Package(name, f"{record['version']} ({record['build']}), {record['license']}", licences)

    def owners(self, files: list[Path]) -> set[str]:
        owner = {file: name for name, record in self.records.items() for file in record["files"]}
        return {owner[str(path.relative_to(self.prefix))] for path in files}
