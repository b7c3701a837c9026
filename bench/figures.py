"""Runs a bench's workloads by the rules of method.py, keeps every round's figures, and prints the rows.

    ratio NAME MEDIAN (LOWEST to HIGHEST)  ours ÷ the peer's, then each side's own figures
    ratio OTHER.NAME ...                   the same beside a further peer
    limit NAME ...                         a bare loop ÷ the peer's
    rounds NAME ...                        each round's figures of a row whose worst round matters
    value NAME ...                         a figure of ours that has no peer
    # ...                                  a single pass
"""

import argparse
import contextlib
import fnmatch
import json
import signal
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path

from bench import method
from bench.perf import require_perf, running_perf

OURS = "moldau"
LIMIT = "limit"
ROUNDS = 3
WARM_UP_PASSES = 8

# Runs a workload once for the named contender, checks the output, and returns figures by row.
Pass = Callable[[str], Mapping[str, float]]


def make_parser(description: str | None) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(description=description, epilog=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--quick", action="store_true", help="small and one round: for development, not for reports")
    parser.add_argument("--rounds", type=int, help=f"default: {ROUNDS}")
    parser.add_argument("--warm-up-passes", type=int, metavar="N", help=f"at most; default: {WARM_UP_PASSES}")
    parser.add_argument("--rows", action="extend", type=lambda text: text.split(","), default=[], metavar="PATTERN,...",
                        help="shell patterns of row names")
    parser.add_argument("--keep-figures", metavar="FILE", help="every round's figures, as JSON")
    parser.add_argument("--profile", type=Path, metavar="FOLDER",
                        help="after each workload, profile the whole machine during one more pass of each contender")
    return parser


def add_peers_option(parser: argparse.ArgumentParser, known: Sequence[str], default: Sequence[str]) -> None:
    """`options.peers` has the chosen ones, in the order of `known`."""
    def parse(text: str) -> list[str]:
        names = text.split(",")
        if unknown := [name for name in names if name not in known]:
            raise argparse.ArgumentTypeError(f"there is no peer '{unknown[0]}'; choose from {', '.join(known)}")
        return [name for name in known if name in names]

    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--peers", type=parse, default=list(default), metavar="NAME,...",
                        help=f"any of {', '.join(known)}; default: {','.join(default)}")
    choice.add_argument("--without-kafka", dest="peers", action="store_const", const=[], help="only our own figures")


class Figures:
    """The base of every bench."""

    # A row's ratio is to the first of these that has figures in it.
    peers: Sequence[str] = ("kafka",)

    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.rounds: int = options.rounds or (1 if options.quick else ROUNDS)
        self.warm_up_passes: int = options.warm_up_passes or (2 if options.quick else WARM_UP_PASSES)
        self.figures: dict[str, dict[str, list[float]]] = {}
        # By row and contender: the reason why its figures don't count as settled.
        self.unsettled: dict[str, dict[str, str]] = {}
        self.lines: list[str] = []
        self.failures = 0
        if options.profile:
            require_perf("profiles")

    def wanted(self, *rows: str) -> bool:
        """Whether --rows selects one of them."""
        patterns = self.options.rows or ["*"]
        return any(fnmatch.fnmatch(row, pattern) for row in rows for pattern in patterns)

    def measure(self, contenders: Sequence[str], run_pass: Pass, *, warm: Sequence[str] = (), settle: Sequence[str] = (),
                warm_pass: Pass | None = None) -> None:
        """Measures one workload and prints its rows. A pass that raises leaves no figure of the workload behind.

        First each contender in `warm` runs `warm_pass` (or `run_pass`) until the rows `settle` have settled.
        """
        assert bool(settle) or not warm
        unsettled = {who: f"after {self.warm_up_passes} warm-up passes" for who in warm
                     if not self.warm_up(who, warm_pass or run_pass, settle)}
        found: dict[str, dict[str, list[float]]] = {}
        for number in range(self.rounds):
            for who in method.turns(contenders, number):
                for row, figure in run_pass(who).items():
                    print(f"# {row} {who} {figure:.6g}", flush=True)
                    found.setdefault(row, {}).setdefault(who, []).append(figure)
        for who in warm:
            if any(method.has_drifted(found[row][who]) for row in settle):
                unsettled.setdefault(who, "and drifted through the rounds")
        for row, rounds in found.items():
            self.add_row(row, rounds, unsettled)
        if self.options.profile:
            self.record_profiles(next(iter(found)), contenders, run_pass)

    def record_profiles(self, row: str, contenders: Sequence[str], run_pass: Pass) -> None:
        """Sampling slows these passes, so their figures don't count."""
        self.options.profile.mkdir(parents=True, exist_ok=True)
        for who in contenders:
            if who != LIMIT:
                file = self.options.profile / f"{row}.{who}.data"
                with running_perf(["record", "--all-cpus", "-g", "--freq=999", "-o", file]):
                    figures = run_pass(who)
                print(f"# profile {file}", *(f"{name} {figure:.6g}" for name, figure in figures.items()), flush=True)

    def add_highest(self, row: str) -> None:
        """Makes a row of each round's highest figure among the rows ROW.*, if there are any."""
        parts = [name for name in self.figures if name.startswith(f"{row}.")]
        if parts:
            rounds = {who: [max(one_round) for one_round in zip(*(self.figures[part][who] for part in parts), strict=True)]
                      for who in self.figures[parts[0]]}
            self.add_row(row, rounds, {who: why for part in parts for who, why in self.unsettled[part].items()})

    def add_row(self, row: str, rounds: dict[str, list[float]], unsettled: dict[str, str]) -> None:
        self.figures[row] = rounds
        self.unsettled[row] = unsettled
        if self.wanted(row):
            for line in self.describe(row):
                self.say(line)
        if self.options.keep_figures:
            Path(self.options.keep_figures).write_text(json.dumps(self.figures, indent=1))

    def warm_up(self, who: str, run_pass: Pass, rows: Sequence[str]) -> bool:
        def figures_of_pass() -> list[float]:
            figures = run_pass(who)
            print(f"# warm-up {who}", *(f"{row} {figures[row]:.6g}" for row in rows), flush=True)
            return [figures[row] for row in rows]

        return method.warm_up(figures_of_pass, self.warm_up_passes)

    def describe(self, row: str) -> list[str]:
        rounds = self.figures[row]
        if OURS not in rounds:
            return []
        own = {who: f"{who} {method.summarize(figures)}" for who, figures in rounds.items()}
        for who, why in self.unsettled[row].items():
            if who in own:
                own[who] += f", NOT SETTLED {why}"
        peer = next((who for who in self.peers if who in rounds), None)
        if peer is None:
            lines = [f"value {row} {own[OURS].removeprefix(f'{OURS} ')}"]
        else:
            lines = [f"ratio {row} {method.ratio(rounds[OURS], rounds[peer])}: {own[OURS]}; {own[peer]}"]
            if LIMIT in rounds:
                lines.append(f"limit {row} {method.ratio(rounds[LIMIT], rounds[peer])}: {own[LIMIT]}")
        return lines + [f"ratio {who}.{row} {method.ratio(rounds[OURS], rounds[who])}: {own[who]}"
                        for who in rounds if who not in (OURS, LIMIT, peer)]

    def say_rounds(self, row: str) -> None:
        """Prints every round's figure of each contender, and ours ÷ each peer's."""
        def listed(figures: Iterable[float]) -> str:
            return ", ".join(map(method.format_number, figures))

        rounds = self.figures[row]
        parts = [f"{OURS} {listed(rounds[OURS])}"]
        for who, theirs in rounds.items():
            if who not in (OURS, LIMIT):
                ratios = (one / other for one, other in zip(rounds[OURS], theirs, strict=True))
                parts.append(f"{who} {listed(theirs)} (ratios {listed(ratios)})")
        self.say(f"rounds {row}: {'; '.join(parts)}")

    def say(self, line: str) -> None:
        """Prints a result now, and again at the end."""
        self.lines.append(line)
        print(line, flush=True)

    @contextlib.contextmanager
    def attempt(self, workload: str) -> Iterator[None]:
        """Reports a workload that fails, and lets the others run."""
        try:
            yield
        except Exception as failure:
            self.failures += 1
            self.say(f"FAILED {workload}: {type(failure).__name__}: {failure}")

    def run(self, workloads: Callable[[], None]) -> int:
        """Returns the exit status."""
        # Unwind at SIGTERM too, which stops the servers and deletes their data.
        signal.signal(signal.SIGTERM, lambda number, _: sys.exit(128 + number))
        with self.attempt("bench"):
            workloads()
        if not self.lines:
            print("bench: --rows selects no row", file=sys.stderr)
            return 2
        print("\n# All rows", *self.lines, sep="\n")
        return 1 if self.failures else 0
