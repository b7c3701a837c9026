"""Reads and rewrites the tables of docs/guide/performance.md. Nothing here runs a bench or touches a file.

The page says what to measure. A comment in each line names the bench's row, and optionally one of its further peers:

    | measure | moldau | Kafka | ratio (range) |
    |---|---|---|---|
    | a start, ms <!-- start.ms --> | 25 | 3,100 | 0.008 (0.007 to 0.01) |
    | the same, tuned <!-- start.ms beside kafka_tuned --> | 25 | 2,500 | 0.01 |

    Measured in 3 rounds, on 2 cores (AMD EPYC).

A peer's figure may follow its name and a colon. A picture directly above a table is that table's chart.
docs/internals/benchmarks.md has each section's command, in lines such as
"| The brokers alone; Default clients | `./dev bench cluster` |".
"""

import dataclasses
import re
import shlex
from typing import NamedTuple

from bench import chart
from bench.method import Summary

TABLE = re.compile(r"(?:^!\[[^\n]*\]\((?P<chart>[\w-]+\.svg)\)\n\n)?"
                   r"(?P<header>^\| measure \|[^\n]*\n\|[-|]+\n)(?P<lines>(?:\|[^\n]*\n)+)\n"
                   r"(?:Measured|To be measured)[^\n]*\n", re.MULTILINE)
LABEL = re.compile(r"(?P<title>.+) <!-- (?P<row>[\w.]+)(?: beside (?P<contender>\w+))? -->")
COMMAND = re.compile(r"^\| ([^|`]+) \| `\./dev bench ([^`]+)` \|$", re.MULTILINE)
NUMBER = r"[\d.]+(?:e[-+]\d+)?"
SUMMARY = re.compile(rf"({NUMBER})(?: \(({NUMBER}) to ({NUMBER})\))?")
OUR_SERIES = chart.Series("moldau", "#2b7bba")
PEER_COLOUR = "#999999"


class IncompleteRun(Exception):
    """A run can't fill a table, which therefore stays as it is."""


class Result(NamedTuple):
    ours: Summary
    theirs: Summary | None = None
    ratio: Summary | None = None
    is_settled: bool = True


@dataclasses.dataclass(frozen=True)
class Line:
    row: str
    title: str
    # The bench's name of a further peer. Empty: its first one.
    contender: str
    # The page's name of this row's own peer, in a table that has several.
    peer: str

    @property
    def label(self) -> str:
        return f"{self.title} <!-- {self.row}{f' beside {self.contender}' if self.contender else ''} -->"

    @property
    def result_name(self) -> str:
        return f"{self.contender}.{self.row}" if self.contender else self.row


@dataclasses.dataclass(frozen=True)
class Table:
    section: str
    command: str
    chart: str | None
    header: str
    lines: tuple[Line, ...]
    text: str

    @property
    def arguments(self) -> list[str]:
        return shlex.split(self.command)


def split_cells(line: str) -> list[str]:
    return [cell.strip() for cell in line.strip().strip("|").split("|")]


def parse_line(text: str) -> Line:
    cells = split_cells(text)
    label = LABEL.match(cells[0])
    if label is None or len(cells) != 4:
        raise ValueError(f"a table's line needs four cells, and a row's name in a comment in the first: {text}")
    return Line(label["row"], label["title"], label["contender"] or "", cells[2].rpartition(": ")[0])


def find_tables(page: str, commands_page: str) -> list[Table]:
    commands = {section: command
                for sections, command in COMMAND.findall(commands_page) for section in sections.split("; ")}
    tables = []
    for found in TABLE.finditer(page):
        section = re.findall(r"^##+ (.*)", page[:found.start()], re.MULTILINE)[-1]
        if section not in commands:
            raise ValueError(f"no command is listed for the section '{section}'")
        tables.append(Table(section=section, command=commands[section], chart=found["chart"], header=found["header"],
                            lines=tuple(map(parse_line, found["lines"].splitlines())),
                            text=page[found.start("header"):found.end()]))
    return tables


def parse_summary(text: str) -> Summary:
    found = SUMMARY.match(text)
    if found is None:
        raise ValueError(f"a figure was expected: {text}")
    return Summary(*(float(number or found[1]) for number in found.groups()))


def parse_results(output: str) -> dict[str, Result]:
    """Reads the lines `ratio` and `value` that figures.py prints."""
    results: dict[str, Result] = {}
    for line in output.splitlines():
        is_settled = "NOT SETTLED" not in line
        if found := re.fullmatch(r"ratio (\S+) ([^:]+): moldau ([^;]+); \S+ (.*)", line):
            ratio, ours, theirs = map(parse_summary, found.groups()[1:])
            results[found[1]] = Result(ours, theirs, ratio, is_settled)
        elif found := re.fullmatch(r"ratio ((\w+)\.(\S+)) ([^:]+): \2 (.*)", line):
            results[found[1]] = Result(results[found[3]].ours, parse_summary(found[5]), parse_summary(found[4]), is_settled)
        elif found := re.fullmatch(r"value (\S+) (\d.*)", line):
            results[found[1]] = Result(parse_summary(found[2]), is_settled=is_settled)
    return results


def find_warnings(output: str) -> list[str]:
    """The lines about a rate that a side didn't sustain or a limit that it didn't reach. Refuses an unsafe file system."""
    if "NOT SAFE" in output:
        raise IncompleteRun("the tables are unchanged, because the run wasn't on a safe file system")
    return list(dict.fromkeys(re.findall(r"^NOT (?:SUSTAINED|REACHED) .*", output, re.MULTILINE)))


def format_figure(value: float) -> str:
    """Three significant digits, without an exponent."""
    rounded = float(f"{value:.3g}")
    return f"{rounded:,.0f}" if rounded >= 100 else f"{rounded:.10f}".rstrip("0").rstrip(".")


def format_range(summary: Summary) -> str:
    median, lowest, highest = map(format_figure, summary)
    return median if lowest == highest else f"{median} ({lowest} to {highest})"


def format_line(line: Line, result: Result) -> str:
    label = line.label + ("" if result.is_settled else " *")
    if result.theirs is None or result.ratio is None:
        return f"| {label} | {format_range(result.ours)} | | |\n"
    peer = f"{line.peer}: " if line.peer else ""
    return (f"| {label} | {format_figure(result.ours.median)} | {peer}{format_figure(result.theirs.median)} "
            f"| {format_range(result.ratio)} |\n")


def describe_warning(warning: str, table: Table) -> str:
    """A sentence for the caption, which names the first row that the warning concerns. Empty if the table has none."""
    subject, _, cause = warning.partition(": ")
    kind, _, rows = subject.rpartition(" ")
    titles = [line.title for line in table.lines if line.row.startswith(rows)]
    return f' {kind.capitalize()} in "{titles[0]}": {cause}.' if titles else ""


def rewrite_table(table: Table, output: str, conditions: str) -> str:
    """A table has the figures of one run only, so the run's `output` must have all of its rows."""
    results = parse_results(output)
    warnings = "".join(describe_warning(warning, table) for warning in find_warnings(output))
    if missing := [line.result_name for line in table.lines if line.result_name not in results]:
        raise IncompleteRun(f"'{table.section}' is unchanged, because the run has no figure for {', '.join(missing)}")
    lines = "".join(format_line(line, results[line.result_name]) for line in table.lines)
    return f"{table.header}{lines}\nMeasured {conditions}.{warnings}\n"


def draw_chart(table: Table, output: str) -> str:
    results = parse_results(output)
    peer = split_cells(table.header.splitlines()[0])[2]
    figures: dict[str, dict[str, Summary]] = {}
    for line in table.lines:
        result = results[line.result_name]
        figures[line.row] = {"ours": result.ours} | ({"theirs": result.theirs} if result.theirs else {})
    titles = {line.row: line.title for line in table.lines}
    series = {"ours": OUR_SERIES, "theirs": chart.Series(peer, PEER_COLOUR)}
    return chart.draw(figures, titles, series, f"{table.section}: the table's figures. A line is the range of the rounds.")
