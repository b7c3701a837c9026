"""Prints the packages of the named lists in tools/packages that apt should install on this system.

A line of a list names a package, or alternatives as in `postgresql-15 | postgresql`. Any installed alternative will do.
"""

import os
import re
import shutil
import sys
from pathlib import Path

from tools.compile.compilers import output

LISTS = Path(__file__).resolve().parents[1] / "packages"
BOOST_PACKAGE = "libboost1.81-dev"
OLDEST_BOOST = 108100
SYSTEM_PREFIXES = ("/usr/local", "/usr")


def read_list(name: str) -> list[list[str]]:
    """The alternatives of each line."""
    lines = (line.partition("#")[0].strip() for line in (LISTS / name).read_text().splitlines())
    return [[word.strip() for word in line.split("|")] for line in lines if line]


def installed_among(names: list[str]) -> set[str]:
    table = output("dpkg-query", "--show", "--showformat=${Package} ${db:Status-Status}\\n", *names)
    return set(re.findall(r"^(\S+) installed$", table, re.MULTILINE))


def is_usable(name: str) -> bool:
    """Whether all packages of this list are installed."""
    if not shutil.which("dpkg-query"):
        return False
    return all(installed_among(line) for line in read_list(name))


def offered_among(names: list[str]) -> set[str]:
    return {line.split()[0] for line in output("apt-cache", "madison", *names).splitlines()}


def has_boost() -> bool:
    """Looks where CMake does: the first Boost counts."""
    prefixes = [prefix for name in ("BOOST_ROOT", "CMAKE_PREFIX_PATH") for prefix in os.environ.get(name, "").split(":")]
    for prefix in (*filter(None, prefixes), *SYSTEM_PREFIXES):
        for header in (Path(prefix, "include/boost/version.hpp"), Path(prefix, "boost/version.hpp")):
            if header.is_file() and (found := re.search(r"#define BOOST_VERSION (\d+)", header.read_text())):
                return int(found[1]) >= OLDEST_BOOST
    return False


def build_packages() -> list[list[str]]:
    """build.txt without Boost, if this system has its own."""
    return [line for line in read_list("build.txt") if line[0] != BOOST_PACKAGE or not has_boost()]


def choose(lines: list[list[str]]) -> list[str]:
    installed = installed_among([name for line in lines for name in line])
    # An installed libboost-dev may be too old, and then gives way to the first alternative.
    missing = [line for line in lines if installed.isdisjoint(line[:1] if line[0] == BOOST_PACKAGE else line)]
    if not missing:
        return []
    offered = offered_among(["cmake", *(name for line in missing for name in line)])
    if "cmake" not in offered:
        # apt has no lists yet. The caller updates them, and asks again.
        return [line[0] for line in missing]
    chosen = []
    for line in missing:
        name = next((one for one in line if one in offered), None)
        if name is None:
            print(f"dev: apt offers no package {' or '.join(line)}; going on without it", file=sys.stderr)
        elif name not in installed:
            chosen.append(name)
    return list(dict.fromkeys(chosen))


def main() -> None:
    lines = [line for name in sys.argv[1:] for line in (build_packages() if name == "build.txt" else read_list(name))]
    print(" ".join(choose(lines)))


if __name__ == "__main__":
    main()
