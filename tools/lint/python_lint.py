"""Runs ruff and mypy, as pinned in tools.txt, on the Python files that older.txt doesn't name."""

import fcntl
import os
import subprocess
import sys
from pathlib import Path

from ..pinned import install_pinned
from .changes import new_files
from .groups import ROOT

REQUIREMENTS = Path(__file__).with_name("tools.txt")
TOOLS = ROOT / "build" / "lint"
# Older modules have no types. A bare Debian 12 runs the build's scripts and the tests with its Python 3.11.
MYPY_OPTIONS = ("--strict", "--allow-untyped-calls", "--allow-subclassing-any", "--implicit-reexport",
                "--no-warn-return-any", "--ignore-missing-imports", "--follow-imports=silent", "--python-version=3.15")


def lint(tools: Path) -> list[str]:
    files = [path.relative_to(ROOT) for path in new_files(ROOT, ".py")]
    commands: list[list[Path | str]] = [
        [tools / "ruff", "check", "--no-cache", "--line-length=124", "--select=E,F,PLE", *files]]
    # One call for each folder, since scripts of different folders may have one name. The calls share a cache.
    typed = [path for path in files if "tests" not in path.parts]
    for folder in sorted({path.parent for path in typed}):
        # These are imported by their full names, from the root of the checkout.
        is_package = folder == Path("bench") or (ROOT / folder / "__init__.py").exists()
        commands.append([tools / "mypy", *MYPY_OPTIONS, *["--explicit-package-bases"] * is_package,
                         f"--cache-dir={TOOLS}/mypy_cache", *(path for path in typed if path.parent == folder)])
    environment = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
    environment["MYPYPATH"] = str(ROOT / "testing" / "python")
    results = [subprocess.run(command, cwd=ROOT, env=environment, capture_output=True, text=True, check=False)
               for command in commands]
    return [f"{done.stdout}{done.stderr}" for done in results if done.returncode != 0]


def main() -> int:
    TOOLS.parent.mkdir(exist_ok=True)
    with TOOLS.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        problems = lint(install_pinned(REQUIREMENTS, TOOLS))
    print("\n".join(problems) or "The Python is fine")
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
