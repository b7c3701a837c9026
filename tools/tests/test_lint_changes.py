"""The linters read what has changed since the last commit that passed."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from tools.lint import changes


class Changes(unittest.TestCase):
    def setUp(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(mock.patch.dict(os.environ, XDG_CACHE_HOME=str(folder / "cache")))
        self.root = folder / "checkout"
        subprocess.run(["git", "init", "-q", self.root], check=True, capture_output=True)
        self.write(changes.PASSED, "0" * 40)
        self.write(changes.OLDER, "src/old.cpp\n")
        self.first = self.commit()

    def write(self, name: str, text: str) -> Path:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)
        return self.root / name

    def commit(self) -> str:
        changes.git(self.root, "add", "-A")
        changes.git(self.root, "-c", "user.name=Test", "-c", "user.email=test@example.com", "commit", "-qm", "change")
        return changes.clean_commit(self.root)

    def test_an_unknown_commit_means_everything(self) -> None:
        self.assertIsNone(changes.changed_since(self.root, changes.last_passed(self.root)))

    def test_the_newest_recorded_ancestor_wins_over_the_tracked_commit(self) -> None:
        changes.record_pass(self.root, self.first, in_checkout=True)
        self.assertEqual(self.first + "\n", (self.root / changes.PASSED).read_text())
        self.write("src/a.cpp", "")
        second = self.commit()
        self.assertEqual(self.first, changes.last_passed(self.root))
        changes.record_pass(self.root, second, in_checkout=False)
        added = self.write("src/b.cpp", "")
        self.assertIsNone(changes.clean_commit(self.root))
        self.assertEqual({added}, changes.changed_since(self.root, changes.last_passed(self.root)))

    def test_a_file_that_leaves_older_txt_has_changed(self) -> None:
        self.write(changes.OLDER, "")
        self.assertIn(self.root / "src/old.cpp", changes.changed_since(self.root, self.first))

    def test_a_moved_file_has_changed_only_if_more_than_its_includes_differ(self) -> None:
        body = "".join(f"int line_{number};\n" for number in range(20))
        moved, edited = (self.write(f"src/{name}.cpp", f'#include "a.hpp"\n{body}// {name}\n') for name in "me")
        before = self.commit()
        moved.unlink()
        edited.unlink()
        self.write("src/x/m.cpp", f'#include "x/a.hpp"\n{body}// m\n')
        edited = self.write("src/x/e.cpp", f'#include "x/a.hpp"\n{body}// e\nint more;\n')
        self.commit()
        self.assertEqual({edited}, changes.changed_since(self.root, before))

    def test_a_header_is_read_through_a_source_that_includes_it(self) -> None:
        header = self.write("src/x/inner.hpp", "")
        self.write("src/x/outer.hpp", '#include "inner.hpp"\n')
        user, other = self.write("src/y/user.cpp", '#include "x/outer.hpp"\n'), self.write("src/y/other.cpp", "")
        self.assertEqual({user}, changes.Includes(self.root).cover([header], set(), {user, other}))
        with self.assertRaisesRegex(LookupError, "no compiled source includes it"):
            changes.Includes(self.root).cover([header], set(), {other})
