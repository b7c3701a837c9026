"""Knows the last commit that passed the linters, and which sources have to be read since."""

import os
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

FOLDERS = ("include", "src", "connectors", "testing", "apps", "tests", "bench", "examples", "python", "docs",
           "tools", "cmake")
PASSED = "tools/lint/passed.txt"
OLDER = "tools/lint/older.txt"
RULES = (".clang-tidy",)
INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)', re.MULTILINE)


def cache_folder(name: str) -> Path:
    """Lies outside the checkout, so that other checkouts share it and a fresh machine has none."""
    folder = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "moldau" / "lint" / name
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def project_files(root: Path, suffix: str) -> list[Path]:
    found = [path for folder in FOLDERS for path in (root / folder).rglob(f"*{suffix}")]
    return sorted(path for path in found if not {"node_modules", "build"} & set(path.relative_to(root).parts))


def new_files(root: Path, suffix: str) -> list[Path]:
    """The project's files with this suffix that older.txt doesn't name."""
    older = set((root / OLDER).read_text().split())
    return [path for path in project_files(root, suffix) if str(path.relative_to(root)) not in older]


def git(root: Path, *words: str) -> list[str] | None:
    """The lines that git prints; None if it fails."""
    done = subprocess.run(["git", "-c", "core.quotePath=false", *words], cwd=root, capture_output=True, text=True,
                          errors="replace", check=False)
    return done.stdout.splitlines() if done.returncode == 0 else None


def last_passed(root: Path) -> str | None:
    """The newest ancestor that has passed here or that passed.txt names; None if git knows none."""
    tracked = (root / PASSED).read_text().strip()
    passed = {tracked, *(path.name for path in cache_folder("commits").iterdir())}
    for commit in git(root, "rev-list", "--topo-order", "HEAD") or []:
        if commit in passed:
            return commit
    return tracked if git(root, "cat-file", "-e", f"{tracked}^{{commit}}") is not None else None


def changed_since(root: Path, commit: str | None) -> set[Path] | None:
    """The files that differ from `commit` or have left older.txt. None means all: the rules differ, or git can't tell."""
    if commit is None:
        return None
    # A move, and the includes that it changes, give the linters nothing new to read.
    patch = git(root, "diff", "--find-renames", "-l0", "--unified=0", "--no-prefix", "-I^#include ", commit, "--",
                "*.cpp", "*.hpp", "*.query", *RULES)
    differing = patch and [line.removeprefix("+++ ").rstrip() for line in patch if line.startswith("+++ ")]
    untracked = git(root, "ls-files", "--others", "--exclude-standard")
    older = git(root, "show", f"{commit}:{OLDER}")
    if differing is None or untracked is None or older is None or set(RULES) & set(differing):
        return None
    return {root / name for name in (*differing, *untracked, *set(older) - set((root / OLDER).read_text().split()))}


def clean_commit(root: Path) -> str | None:
    """HEAD, if the checkout differs from it in nothing but passed.txt."""
    head = git(root, "rev-parse", "HEAD")
    return head[0] if head and git(root, "status", "--porcelain", "-unormal", "--", ".", f":!{PASSED}") == [] else None


def record_pass(root: Path, commit: str, in_checkout: bool) -> None:
    (cache_folder("commits") / commit).touch()
    # Without this condition, committing passed.txt would change it again.
    if in_checkout and git(root, "diff", "--name-only", (root / PASSED).read_text().strip(), commit) not in ([], [PASSED]):
        (root / PASSED).write_text(commit + "\n")


class Includes:
    """The project's headers that each file includes, by the text of its #include lines."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.direct: dict[Path, list[Path]] = {}
        self.reached: dict[Path, set[Path]] = {}

    def of(self, source: Path) -> set[Path]:
        """Directly or through other headers."""
        if source not in self.reached:
            found: set[Path] = set()
            pending = [source]
            while pending:
                headers = set(self.directly(pending.pop())) - found
                found |= headers
                pending += headers
            self.reached[source] = found
        return self.reached[source]

    def directly(self, file: Path) -> list[Path]:
        if file not in self.direct:
            folders = (file.parent, self.root / "src", self.root / "include", self.root / "connectors", self.root)
            names = INCLUDE.findall(file.read_text())
            paths = [os.path.normpath(f"{folder}/{name}") for name in names for folder in folders]
            self.direct[file] = [Path(path) for path in paths if os.path.isfile(path)]
        return self.direct[file]

    def cover(self, headers: Iterable[Path], chosen: set[Path], compiled: set[Path]) -> set[Path]:
        """`chosen`, and a source for each header: its own, or else the smallest that includes it."""
        chosen = set(chosen)
        for header in sorted(headers):
            own = header.with_suffix(".cpp")
            if own in compiled and header in self.of(own):
                chosen.add(own)
            elif not any(header in self.of(source) for source in chosen):
                users = [source for source in compiled if header in self.of(source)]
                if not users:
                    raise LookupError(f"{header.relative_to(self.root)} can't be linted: no compiled source includes it")
                chosen.add(min(users, key=lambda source: (len(self.of(source)), source)))
        return chosen
