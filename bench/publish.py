#!/usr/bin/env python3
"""Measures the tables of docs/guide/performance.md, and writes their figures and charts: `./dev bench page`.

Each table runs its command from docs/internals/benchmarks.md, with its rows. Tables with the same command share one run.
The page is saved after each run, and a run that fails changes nothing. The machine must be otherwise idle.
"""

import argparse
import os
import re
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

from bench import page
from bench.figures import ROUNDS

ROOT = Path(__file__).resolve().parents[1]
PAGE = ROOT / "docs/guide/performance.md"
COMMANDS_PAGE = ROOT / "docs/internals/benchmarks.md"


def describe_conditions(arguments: Sequence[str]) -> str:
    parser = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    rounds = parser.parse_known_args(arguments)[0].rounds
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.MULTILINE)
    processor = model[1] if model else os.uname().machine
    return f"in {rounds} round{'s' if rounds > 1 else ''}, on {len(os.sched_getaffinity(0))} cores ({processor})"


def run_bench(arguments: Sequence[str], rows: Sequence[str]) -> str | None:
    """Shows the bench's output while it runs, and returns it if the bench succeeded."""
    lines = []
    with subprocess.Popen([ROOT / "dev", "bench", *arguments, "--rows", ",".join(rows)], stdout=subprocess.PIPE,
                          text=True) as bench:
        assert bench.stdout is not None
        for line in bench.stdout:
            print(line, end="", flush=True)
            lines.append(line)
    return "".join(lines) if bench.returncode == 0 else None


def publish(tables: Sequence[page.Table]) -> bool:
    """Measures tables that have the same command. Returns whether all of them were written."""
    arguments = tables[0].arguments
    output = run_bench(arguments, [line.row for table in tables for line in table.lines])
    if output is None:
        print(f"bench: `./dev bench {tables[0].command}` failed, so its tables are unchanged", file=sys.stderr)
        return False
    is_complete = True
    for table in tables:
        try:
            written = page.rewrite_table(table, output, describe_conditions(arguments))
        except page.IncompleteRun as failure:
            print(f"bench: {failure}", file=sys.stderr)
            is_complete = False
            continue
        text = PAGE.read_text()
        if table.text not in text:
            print(f"bench: the table of '{table.section}' was edited meanwhile. It should be:\n{written}", file=sys.stderr)
            is_complete = False
            continue
        PAGE.write_text(text.replace(table.text, written))
        if table.chart:
            (PAGE.parent / table.chart).write_text(page.draw_chart(table, output))
        print(f"# wrote '{table.section}' in {PAGE.relative_to(ROOT)}", flush=True)
    return is_complete


def main() -> int:
    tables = page.find_tables(PAGE.read_text(), COMMANDS_PAGE.read_text())
    sections = list(dict.fromkeys(table.section for table in tables))
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter,
                                     epilog="sections:\n" + "\n".join(f"  {section}" for section in sections))
    parser.add_argument("sections", nargs="*", metavar="SECTION", help="a heading of the page; default: all")
    chosen = parser.parse_args().sections or sections
    if unknown := [section for section in chosen if section not in sections]:
        parser.error(f"the page has no section '{unknown[0]}' with a table; --help lists them")
    runs: dict[str, list[page.Table]] = {}
    for table in tables:
        if table.section in chosen:
            runs.setdefault(table.command, []).append(table)
    written = [publish(together) for together in runs.values()]
    return 0 if all(written) else 1


if __name__ == "__main__":
    sys.exit(main())
