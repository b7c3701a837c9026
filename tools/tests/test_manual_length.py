"""The manual stays short. The reference, which readers only search, isn't counted."""

import unittest
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / "docs"
WORDS_MAX = 74_000


class ManualLength(unittest.TestCase):
    def test_the_guide_and_the_internals_stay_within_their_words(self):
        pages = [page for folder in ("guide", "internals") for page in (DOCS / folder).rglob("*.md")]
        words = sum(len(page.read_text().split()) for page in pages)
        self.assertTrue(WORDS_MAX / 2 < words <= WORDS_MAX, f"the manual has {words} words")
