"""A step's fingerprint changes with its results, and not with its looks."""

import runpy
import tempfile
import unittest
from pathlib import Path

import moldau.streams as ms
from moldau.streams._fingerprints import fingerprint

CENTS = "RATE = 100\ndef cents(n): return n * RATE\nstep = lambda row: ('all', cents(row['n']))"


class Fingerprints(unittest.TestCase):
    def of(self, source):
        path = Path(self.enterContext(tempfile.TemporaryDirectory())) / "program.py"
        path.write_text(source)
        found = fingerprint(runpy.run_path(str(path))["step"])
        self.assertTrue(found)
        return found

    def test_names_places_comments_and_annotations_do_not_count(self):
        self.assertEqual(self.of(CENTS), self.of('''
def in_cents(units: int) -> int:
    """Of a price."""
    return units * 100  # Not rounded.

def step(order):
    return "all", in_cents(order["n"])'''))

    def test_constants_helpers_and_closures_count(self):
        sources = [CENTS, CENTS.replace("100", "10"), CENTS.replace("*", "+"), CENTS.replace("'n'", "'m'"),
                   *(f"def make(n): return lambda row: row > n\nstep = make({n})" for n in (1, 2)),
                   *(f"class S: rates = {{'a': {n}}}\nstep = lambda row: S.rates[row]" for n in (1, 2)),
                   *(f"step = [lambda a: a + 1, lambda a: a + 2][{n}]" for n in (0, 1)),
                   "def step(n): return n and step(n - 1)"]
        self.assertEqual(len(set(map(self.of, sources))), len(sources))

    def test_a_function_that_reads_a_field_equals_that_field(self):
        self.assertEqual(self.of("step = lambda order: order['shop'].city"), fingerprint(ms.field("shop", "city")))

    def test_conditions_count_by_their_parts(self):
        n, m = ms.field("n"), ms.field("m")
        steps = [n > 1, n > 2, n >= 1, m > 1, ~(n > 1), (n > 1) & (m > 1), (n > 1) | (m > 1), n.isin([1]), n.isin([2])]
        self.assertEqual(len(set(map(fingerprint, steps))), len(steps))

    def test_a_function_without_source_has_none(self):
        self.assertEqual(fingerprint(eval("lambda row: row + 1")), "")

    def test_fingerprints_stay_the_same_in_every_release(self):
        self.assertEqual((self.of(CENTS), fingerprint(ms.field("n") > 1)), ("f5d1b29e", "263a1c91"))
