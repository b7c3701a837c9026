"""The tables of the performance page, written from made-up figures."""

import contextlib
import io
import re
import unittest
from xml.etree import ElementTree

from bench import page, publish
from bench.figures import Figures, make_parser

PAGE = """# Speed

## Brokers

![Bars](brokers.svg)

| measure | moldau | Kafka | ratio (range) |
|---|---|---|---|
| records a second <!-- rate --> * | 1 | 1 | 1 |
| a tiny figure <!-- tiny --> | 1 | `COPY` in C: 1 | 1 |
| a start, ms <!-- alone --> | | | |

To be measured.

## Other

| setting | meaning |
|---|---|
| `a` | b |
"""


def find_tables(text):
    return page.find_tables(text, "| Clients; Brokers | `./dev bench cluster --peers 'kafka'` |\n")


def output_of(rows, unsettled=()):
    """The lines that a bench prints for these rounds."""
    bench = Figures(make_parser(None).parse_args([]))
    with contextlib.redirect_stdout(io.StringIO()) as output:
        for row, rounds in rows.items():
            bench.add_row(row, rounds, {"kafka": "after 8 warm-up passes"} if row in unsettled else {})
    return output.getvalue()


ROUNDS = {"rate": {"moldau": [1_234_567, 1_300_000, 900_000], "kafka": [600_000] * 3, "other": [100_000] * 3},
          "tiny": {"moldau": [0.00002] * 3, "kafka": [2] * 3},
          "alone": {"moldau": [25, 37, 25]}}


class PageTest(unittest.TestCase):
    def test_finds_the_section_the_command_and_the_chart(self):
        [table] = find_tables(PAGE)
        self.assertEqual((table.section, table.arguments, table.chart),
                         ("Brokers", ["cluster", "--peers", "kafka"], "brokers.svg"))

    def test_writes_the_printed_figures_and_keeps_the_labels(self):
        [table] = find_tables(PAGE)
        written = page.rewrite_table(table, output_of(ROUNDS, ["tiny"]), "in 3 rounds")
        self.assertEqual(written.splitlines()[2:], [
            "| records a second <!-- rate --> | 1,230,000 | 600,000 | 2.06 (1.5 to 2.17) |",
            "| a tiny figure <!-- tiny --> * | 0.00002 | `COPY` in C: 2 | 0.00001 |",
            "| a start, ms <!-- alone --> | 25 (25 to 37) | | |",
            "",
            "Measured in 3 rounds."])
        self.assertEqual(find_tables(PAGE.replace(table.text, written))[0].lines, table.lines)

    def test_compares_with_a_further_peer_that_the_comment_names(self):
        [table] = find_tables(PAGE.replace("<!-- rate -->", "<!-- rate beside other -->"))
        written = page.rewrite_table(table, output_of(ROUNDS), "")
        self.assertIn("<!-- rate beside other --> | 1,230,000 | 100,000 | 12.3 (9 to 13) |", written)

    def test_refuses_a_section_without_a_command(self):
        with self.assertRaisesRegex(ValueError, "the section 'Nodes'"):
            find_tables(PAGE.replace("## Brokers", "## Nodes"))

    def test_refuses_a_run_that_lacks_a_row(self):
        [table] = find_tables(PAGE)
        with self.assertRaisesRegex(page.IncompleteRun, "no figure for tiny, alone"):
            page.rewrite_table(table, output_of({"rate": ROUNDS["rate"]}), "")

    def test_refuses_a_run_on_an_unsafe_file_system(self):
        [table] = find_tables(PAGE)
        with self.assertRaisesRegex(page.IncompleteRun, "safe file system"):
            page.rewrite_table(table, "# file system: ext2; NOT SAFE\n" + output_of(ROUNDS), "")

    def test_repeats_the_warnings_about_its_own_rows(self):
        [table] = find_tables(PAGE)
        output = output_of(ROUNDS) + "NOT SUSTAINED rate: kafka fell behind\nNOT REACHED another: too fast\n" * 2
        written = page.rewrite_table(table, output, "once")
        self.assertTrue(written.endswith('once. Not sustained in "records a second": kafka fell behind.\n'))

    def test_draws_each_side_of_each_row(self):
        [table] = find_tables(PAGE)
        drawn = ElementTree.fromstring(page.draw_chart(table, output_of(ROUNDS)))
        self.assertEqual(len(drawn.findall("{*}rect")), 5)
        self.assertLessEqual({"records a second", "Kafka", "1,234,567"}, {text.text for text in drawn.findall("{*}text")})

    def test_every_table_of_the_manual_can_be_written(self):
        text = publish.PAGE.read_text()
        tables = page.find_tables(text, publish.COMMANDS_PAGE.read_text())
        self.assertEqual(len(tables), len(re.findall(r"^\|---", text, re.MULTILINE)))
