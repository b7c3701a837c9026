"""Reads and edits the dynamic section of programs and shared libraries, with readelf and patchelf."""

import os
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path

Version = tuple[int, ...]

# Every system with glibc has these, and they only work with its own loader.
GLIBC_LIBRARY = re.compile(r"lib(c|m|dl|pthread|rt|resolv|util|anl)\.so\.\d|ld-linux[-\w]*\.so\.\d")
# The releases that introduced glibc's symbol versions without a number.
NAMED_VERSIONS = {"ABI_DT_RELR": "2.36"}


class PackError(Exception):
    """The build can't become an archive that keeps its promises."""


def run(*words: str | Path) -> str:
    environment = {name: value for name, value in os.environ.items()
                   if name not in ("DESTDIR", "LD_LIBRARY_PATH", "LD_PRELOAD")}
    try:
        done = subprocess.run(words, capture_output=True, text=True, check=False, env={**environment, "LC_ALL": "C"})
    except FileNotFoundError:
        raise PackError(f"{words[0]} isn't installed; tools/packages/portable.txt lists the packages needed") from None
    if done.returncode != 0:
        raise PackError(f"{' '.join(map(str, words))} failed:\n{done.stdout}{done.stderr}")
    return done.stdout + done.stderr


def parse_version(text: str) -> Version:
    return tuple(map(int, text.split(".")))


def format_version(version: Version) -> str:
    return ".".join(map(str, version))


def is_elf(path: Path) -> bool:
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(4) == b"\x7fELF"


@dataclass(frozen=True)
class Needs:
    libraries: list[str]  # Without glibc's own.
    glibc: Version  # The highest symbol version.


def read_needs(path: Path) -> Needs:
    text = run("readelf", "--wide", "--dynamic", "--version-info", path)
    libraries = re.findall(r"\(NEEDED\).*\[(.+)\]", text)
    versions = [NAMED_VERSIONS.get(name, name) for name in re.findall(r"Name: GLIBC_(\S+)", text)]
    for version in versions:
        if not re.fullmatch(r"[\d.]+", version):
            raise PackError(f"{path.name} needs GLIBC_{version}, which no release of glibc promises")
    return Needs([name for name in libraries if not GLIBC_LIBRARY.fullmatch(name)],
                 max(map(parse_version, versions), default=(2, 0)))


def set_library_folder(path: Path, folder: Path) -> None:
    """Uses DT_RPATH, which unlike DT_RUNPATH takes precedence over the user's LD_LIBRARY_PATH."""
    relative = os.path.relpath(folder, path.parent)
    run("patchelf", "--force-rpath", "--set-rpath", "$ORIGIN" if relative == "." else f"$ORIGIN/{relative}", path)


def remove_prefix(path: Path, prefix: Path) -> None:
    """Turns compiled-in paths such as PREFIX/etc/krb5.conf into /etc/krb5.conf.

    On a user's machine, anyone who could create PREFIX could otherwise make OpenSSL load their code.
    """
    old = bytes(prefix)
    content = re.sub(re.escape(old) + rb"[^\0]*", lambda found: found[0].replace(old, b"").ljust(len(found[0]), b"\0"),
                     path.read_bytes())
    path.write_bytes(content)


def check_resolves(path: Path, tree: Path) -> None:
    """Asks the loader whether `path` finds all its symbols, in glibc and in `tree` alone."""
    for line in run("ldd", "-r", path).splitlines():
        if "not found" in line or "undefined symbol" in line:
            raise PackError(f"{path.name} can't be loaded: {line.strip()}")
        found = re.fullmatch(r"\s*(\S+) => (.+) \(0x\w+\)", line)
        if found and not GLIBC_LIBRARY.fullmatch(Path(found[1]).name) and tree not in Path(found[2]).resolve().parents:
            raise PackError(f"{path.name} would load {found[2]}, which is outside of the archive")
