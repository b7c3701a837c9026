"""Digests everything that a test's result may depend on. When in doubt, an input is included."""

import hashlib
import json
import os
from collections.abc import Mapping
from pathlib import Path

from .manifest import Test

# Variables that differ between terminals, or that only steer the runner.
IGNORED_VARIABLES = {"_", "CI", "COLUMNS", "LINES", "MOLDAU_JOBS", "OLDPWD", "PWD", "SHLVL", "SSH_AUTH_SOCK", "SSH_CLIENT",
                     "SSH_CONNECTION", "SSH_TTY", "TMUX", "TMUX_PANE", "WINDOWID", "XDG_SESSION_ID"}
TERMINAL_PREFIXES = ("ALACRITTY_", "GNOME_TERMINAL_", "ITERM_", "KITTY_", "KONSOLE_", "TERM_SESSION_", "VSCODE_",
                     "WEZTERM_", "WT_")
IGNORED_AT_ROOT = {".cache", ".git", "build"}
IGNORED_ANYWHERE = {"__pycache__", "moldau-data", "node_modules"}
# The checks write these themselves.
RECORDS = ("tests/costs.table", "tools/lint/passed.txt")
CPP = (".cpp", ".hpp")
# The installed packages stand for the system's libraries, compilers and servers.
PACKAGE_DATABASE = Path("/var/lib/dpkg/status")

Stamp = tuple[int, ...]
Snapshot = dict[str, Stamp]


def stamp_of(path: str | Path) -> Stamp:
    """Changes with every write to the file; empty if there is none."""
    try:
        status = os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return ()
    return status.st_mode, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def is_loop(folder: Path) -> bool:
    return folder.is_symlink() and any(parent.resolve().is_relative_to(folder.resolve()) for parent in folder.parents)


def list_checkout(root: Path) -> Snapshot:
    """The checkout's files by their relative paths, whether or not git knows them."""
    found = {}
    for folder, folders, files in os.walk(root, followlinks=True):
        ignored = IGNORED_ANYWHERE
        if folder == str(root):
            # A run's own output is often redirected to such a log.
            ignored = ignored | IGNORED_AT_ROOT | {name for name in files if name.endswith(".log")}
        folders[:] = [name for name in folders if name not in ignored and not is_loop(Path(folder, name))]
        for name in files:
            if name not in ignored:
                found[f"{folder}/{name}"[len(str(root)) + 1:]] = stamp_of(f"{folder}/{name}")
    return found


def may_read(test: Test, path: str) -> bool:
    """Every test may read any data file or page, and whatever its READS names. A script may also read any script, and
    the C++ of its own folder, the public headers and the examples. Other C++ reaches a test through its binaries."""
    if any(read in (".", path) or path.startswith(read + "/") for read in test.reads):
        return True
    if path in RECORDS:
        return False
    if path.endswith(CPP):
        return test.script and path.startswith((test.folder + "/", "include/", "docs/", "examples/"))
    return test.script or not path.endswith((".py", ".cmake", "CMakeLists.txt"))


class Inputs:
    """Compares against the checkout as it was when the run began."""

    def __init__(self, root: Path, environment: Mapping[str, str]) -> None:
        self.root = root
        self.environment = {name: value for name, value in environment.items()
                            if name not in IGNORED_VARIABLES and not name.startswith(TERMINAL_PREFIXES)}
        self.checkout = list_checkout(root)
        self.digests: dict[tuple[str, Stamp], str] = {}

    def snapshot(self, test: Test, binaries: list[Path], checkout: Snapshot | None = None) -> Snapshot:
        files = {path: stamp for path, stamp in (checkout or self.checkout).items() if may_read(test, path)}
        # Arguments can name files in the build folder, such as compile_commands.json.
        named = [Path(word) for word in test.command if os.path.isabs(word) and os.path.isfile(word)]
        return files | {str(path): stamp_of(path) for path in (*binaries, *named, PACKAGE_DATABASE)}

    def is_unchanged(self, test: Test, binaries: list[Path], before: Snapshot) -> bool:
        return before == self.snapshot(test, binaries, list_checkout(self.root))

    def digest_file(self, path: str, stamp: Stamp) -> str:
        if (path, stamp) not in self.digests:
            try:
                with open(self.root / path, "rb") as file:
                    digest = f"{stamp[0]:o} {hashlib.file_digest(file, 'sha256').hexdigest()}" if stamp else "new"
            except (FileNotFoundError, IsADirectoryError):
                digest = "missing"
            self.digests[path, stamp] = digest
        return self.digests[path, stamp]

    def key(self, test: Test, files: Snapshot, fixture_keys: list[str]) -> str:
        """The name under which a pass is recorded."""
        described = [test.label, test.command, test.directory, test.timeout, self.environment | test.environment,
                     os.geteuid(), fixture_keys, {path: self.digest_file(path, stamp) for path, stamp in files.items()}]
        return hashlib.sha256(json.dumps(described, sort_keys=True).encode()).hexdigest()
