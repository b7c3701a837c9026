"""Gives the linters the wanted sources with their compiler flags, in the groups that the build compiles together."""

import functools
import hashlib
import json
import os
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[2]


class Group(NamedTuple):
    file: Path
    flags: list[str]
    members: list[Path]


@functools.cache
def find_gcc_folder(compiler: str) -> Path:
    return Path(subprocess.check_output([compiler, "-print-libgcc-file-name"], text=True)).parent.resolve()


def translate_for_clang(compiler: str, flags: list[str]) -> list[str]:
    """The linters get GCC's flags, and its standard library."""
    return [*flags, f"--gcc-install-dir={find_gcc_folder(compiler)}", "-Wno-unknown-warning-option",
            "-Wno-missing-designated-field-initializers"]


def read_groups(build: Path) -> list[Group]:
    found: dict[Path, Group] = {}
    for entry in json.loads((build / "compile_commands.json").read_text()):
        words = re.sub(r" -o \S+| -c \S+$|-fsanitize\S*|-fno-sanitize\S*", "", entry["command"]).split()
        compilers = [number for number, word in enumerate(words) if "++" in Path(word).name and not word.startswith("-")]
        file = Path(entry["directory"], entry["file"]).resolve()
        members = [file]
        if file.is_relative_to(build) and file.exists():
            members = [(file.parent / name).resolve() for name in re.findall(r'#include "([^"]+)"', file.read_text())]
        members = [member for member in members if member.suffix == ".cpp" and not member.is_relative_to(build)]
        if compilers and members:
            found[file] = Group(file, translate_for_clang(words[compilers[0]], words[compilers[0] + 1:]), members)
    return list(found.values())


def narrow(groups: list[Group], wanted: set[Path], folder: Path) -> list[Group]:
    """The groups cut down to the wanted sources, each source in one of them. Their files are written to `folder`."""
    folder.mkdir(parents=True, exist_ok=True)
    left, narrowed = set(wanted), []
    for group in groups:
        members = [member for member in group.members if member in left]
        left.difference_update(members)
        if members == [group.file]:
            narrowed.append(group)
        elif members:
            text = "".join(f'#include "{os.path.relpath(member, folder)}"\n' for member in members)
            file = folder / f"{hashlib.sha256(text.encode()).hexdigest()[:16]}.cpp"
            file.write_text(text)
            narrowed.append(Group(file, group.flags, members))
    return narrowed


def digest(group: Group, build: Path, rules: bytes) -> str | None:
    """Names a clean result; None if the group can't be preprocessed. Comments count, since NOLINT is one."""
    done = subprocess.run(["clang++-22", *group.flags, "-E", "-P", "-C", group.file], cwd=build, capture_output=True,
                          check=False)
    # __FILE__ and the flags name the checkout, and another checkout must find the result too.
    text = (done.stdout + " ".join(group.flags).encode()).replace(bytes(ROOT), b"")
    return hashlib.sha256(text + rules).hexdigest() if done.returncode == 0 else None
