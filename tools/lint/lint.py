"""Lints the C++ that has changed since the last commit that passed: python3 -m tools.lint.lint --build FOLDER

clang-tidy reads sources as the build folder's compile_commands.json has them, and reports on the files that older.txt
doesn't name. coroutines.py is the second linter. A clean result is kept until the preprocessed text changes.
"""

import argparse
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from . import changes, coroutines
from .groups import ROOT, Group, digest, narrow, read_groups


def run_clang_tidy(group: Group, reported: list[Path], build: Path, again: bool) -> str:
    """clang-tidy's findings in the `reported` files."""
    # Names are compared from their ends, since a group includes its members by relative paths.
    lines = json.dumps([{"name": str(path.relative_to(ROOT))} for path in reported])
    key = digest(group, build, (ROOT / ".clang-tidy").read_bytes() + lines.encode())
    if key and not again and (changes.cache_folder("results") / key).exists():
        return ""
    done = subprocess.run(["clang-tidy-22", "--quiet", f"--config-file={ROOT}/.clang-tidy", "--header-filter=.*",
                           f"--line-filter={lines}", str(group.file), "--", *group.flags],
                          cwd=build, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode != 0:
        return f"{done.stdout}{done.stderr}clang-tidy ended with status {done.returncode} on {group.file}"
    if key:
        (changes.cache_folder("results") / key).touch()
    return ""


def lint(build: Path, changed: set[Path] | None, named: set[Path], again: bool) -> list[str]:
    groups, includes = read_groups(build), changes.Includes(ROOT)
    compiled = {member for group in groups for member in group.members}
    if missing := [path for path in named if path not in compiled and not (path.suffix == ".hpp" and path.exists())]:
        raise LookupError(f"{build} doesn't compile {' '.join(map(str, missing))}")
    new = {*changes.new_files(ROOT, ".cpp"), *changes.new_files(ROOT, ".hpp"), *named}
    wanted = new if changed is None else new & changed
    # A new source is also read when its own, older header changes.
    sources = compiled & (wanted | new & {path.with_suffix(".cpp") for path in changed or () if path.suffix == ".hpp"})
    sources = includes.cover((path for path in wanted if path.suffix == ".hpp"), sources, compiled)
    awaiting = coroutines.affected_sources(changed, includes, compiled)
    print(f"clang-tidy reads {len(sources)} sources, and the check of co_await {len(awaiting)}", flush=True)
    with ThreadPoolExecutor(int(os.environ.get("MOLDAU_JOBS") or os.cpu_count() or 1)) as pool:
        results = []
        for group in narrow(groups, sources, build / "lint_groups"):
            reported = new & set(group.members).union(*map(includes.of, group.members))
            results.append(pool.submit(run_clang_tidy, group, sorted(reported), build, again))
        results += [pool.submit(coroutines.check_group, group, build, again)
                    for group in narrow(groups, awaiting, build / "lint_groups")]
        return [text for result in results if (text := result.result())]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", type=Path, required=True)
    parser.add_argument("--all", action="store_true", help="read unchanged sources too")
    parser.add_argument("--again", action="store_true", help="ignore the clean results of earlier runs")
    parser.add_argument("--record", action="store_true", help="write a clean commit that passes into passed.txt")
    parser.add_argument("only", nargs="*", type=Path, help="read these sources and headers instead")
    arguments = parser.parse_args()
    named = {path.resolve() for path in arguments.only}
    commit = changes.clean_commit(ROOT)
    since = None if arguments.all else changes.last_passed(ROOT)
    changed = named or changes.changed_since(ROOT, since)
    if not named:
        print("Linting all C++" if changed is None else f"Linting the C++ that has changed since {since}", flush=True)
    try:
        problems = lint(arguments.build.resolve(), changed, named, arguments.again)
    except LookupError as error:
        problems = [str(error)]
    print("\n".join(problems) or "The C++ is fine")
    if not problems and not named and commit and commit == changes.clean_commit(ROOT):
        changes.record_pass(ROOT, commit, arguments.record)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
