"""Finds the statements with co_await that GCC miscompiles, in the libraries that other projects build with it.

gcc12_coroutines.query describes them. A clean result is kept until the source's preprocessed text changes.
"""

import os
import re
import subprocess
from pathlib import Path

from .changes import Includes, cache_folder
from .groups import ROOT, Group, digest

QUERY = Path(__file__).resolve().with_suffix(".query")
FINDING = re.compile(r'^(.+): note: "(GCC 12 .+)" binds here$', re.MULTILINE)
LIBRARIES = ("src/core/rt", "src/core/real_world", "src/core/http", "src/core/security", "src/core/peer", "src/client", "src/streams")


def affected_sources(changed: set[Path] | None, includes: Includes) -> set[Path]:
    """Headers count too: a type that gains a destructor can make an unchanged statement unsafe."""
    found = [path for folder in LIBRARIES for path in (ROOT / folder).rglob("*.cpp")]
    return {path for path in found if "tests" not in path.relative_to(ROOT).parts and "co_await" in path.read_text()
            and (changed is None or QUERY in changed or path in changed or changed & includes.of(path))}


def check_group(group: Group, build: Path, again: bool) -> str:
    """The findings in one group of sources, a line each."""
    key = digest(group, build, QUERY.read_bytes())
    if key and not again and (cache_folder("results") / key).exists():
        return ""
    done = subprocess.run(["clang-query-19", "-f", QUERY, group.file, "--", *group.flags], cwd=build, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0 or "error:" in done.stdout or not done.stdout.rstrip().endswith(("match.", "matches.")):
        return f"clang-query failed on {group.file}:\n{done.stdout}"
    found = FINDING.findall(done.stdout)
    if key and not found:
        (cache_folder("results") / key).touch()
    return "\n".join(sorted({f"{os.path.relpath(build / place, ROOT)}: {advice}" for place, advice in found}))
