"""Finds the statements with co_await that GCC miscompiles.

coroutines.query describes them. A clean result is kept until the source's preprocessed text changes.
"""

import os
import re
import subprocess
from pathlib import Path

from .changes import Includes, cache_folder, project_files
from .groups import ROOT, Group, digest

QUERY = Path(__file__).resolve().with_suffix(".query")
FINDING = re.compile(r'^(.+): note: "(GCC .+)" binds here$', re.MULTILINE)


def affected_sources(changed: set[Path] | None, includes: Includes, compiled: set[Path]) -> set[Path]:
    """The changed sources that await something, and a source for each such header."""
    files = {*compiled, *project_files(ROOT, ".hpp")}
    if changed is not None and QUERY not in changed:
        files &= changed
    awaiting = {path for path in files if "co_await" in path.read_text()}
    return includes.cover(awaiting - compiled, awaiting & compiled, compiled)


def check_group(group: Group, build: Path, again: bool) -> str:
    """The findings in one group of sources, a line each."""
    key = digest(group, build, QUERY.read_bytes())
    if key and not again and (cache_folder("results") / key).exists():
        return ""
    done = subprocess.run(["clang-query-22", "-f", QUERY, group.file, "--", *group.flags], cwd=build, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    if done.returncode != 0 or "error:" in done.stdout or not done.stdout.rstrip().endswith(("match.", "matches.")):
        return f"clang-query failed on {group.file}:\n{done.stdout}"
    found = FINDING.findall(done.stdout)
    if key and not found:
        (cache_folder("results") / key).touch()
    return "\n".join(sorted({f"{os.path.relpath(build / place, ROOT)}: {advice}" for place, advice in found}))
