"""Checks that the C++ is formatted, or with --write formats it. Files that have passed are read again once they change."""

import hashlib
import subprocess
import sys

from .changes import cache_folder, project_files
from .groups import ROOT


def main() -> int:
    rules = (ROOT / ".clang-format").read_bytes() + subprocess.check_output(["clang-format-22", "--version"])
    passed = cache_folder("formatted")
    # The name counts, since it decides the order of includes.
    records = {path: passed / hashlib.sha256(rules + bytes(path.relative_to(ROOT)) + path.read_bytes()).hexdigest()
               for suffix in (".cpp", ".hpp") for path in project_files(ROOT, suffix)}
    files = [path for path, record in records.items() if not record.exists()]
    if not files:
        return 0
    if sys.argv[1:] == ["--write"]:
        return subprocess.run(["clang-format-22", "-i", *files], check=False).returncode
    if subprocess.run(["clang-format-22", "--dry-run", "-Werror", *files], check=False).returncode != 0:
        print("./dev fmt formats these sources")
        return 1
    for path in files:
        records[path].touch()
    return 0


if __name__ == "__main__":
    sys.exit(main())
