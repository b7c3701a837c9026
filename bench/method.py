"""The rules that every bench measures by: warm-up, turns, checks of the output, medians and ranges. Nothing here reads a
clock or starts a process."""

import math
import statistics
from collections.abc import Callable, Sequence
from typing import NamedTuple

# Two passes agree if the larger figure is at most this much above the smaller.
TOLERANCE = 0.1
# A smaller step from one pass to the next is no trend.
FLAT_STEP = 0.03
# The search for a limit changes its rate by at most this factor.
LARGEST_STEP = 2.0


class WrongOutput(Exception):
    """A pass gave other results than it should have, so its figures mean nothing."""


class NothingSustained(Exception):
    """The search for a limit failed even at its lowest rate."""


def check_output(subject: str, expected: object, found: object) -> None:
    if found != expected:
        raise WrongOutput(f"{subject}: expected {expected}, found {found}")


def agree(first: float, second: float, tolerance: float = TOLERANCE) -> bool:
    return max(first, second) <= min(first, second) * (1 + tolerance)


def is_monotonic(figures: Sequence[float]) -> bool:
    return list(figures) in (sorted(figures), sorted(figures, reverse=True))


def has_settled(figures: Sequence[float]) -> bool:
    """Whether the last two passes agree and the trend has ended. A JVM that gains 8 % in every pass hasn't settled."""
    if len(figures) < 2 or not agree(*figures[-2:]):
        return False
    return agree(figures[-2], figures[-1], FLAT_STEP) or not is_monotonic(figures[-3:])


def has_drifted(rounds: Sequence[float]) -> bool:
    """Whether three or more rounds all moved in one direction, and further than the tolerance."""
    return len(rounds) >= 3 and is_monotonic(rounds) and not agree(rounds[0], rounds[-1])


def warm_up(run_pass: Callable[[], Sequence[float]], most_passes: int) -> bool:
    """Runs passes until all their figures have settled. Returns False if `most_passes` weren't enough."""
    passes: list[Sequence[float]] = []
    for _ in range(most_passes):
        passes.append(run_pass())
        if all(has_settled(figures) for figures in zip(*passes, strict=True)):
            return True
    return False


def warm_up_for(seconds: float, run_pass: Callable[[], object], clock: Callable[[], float],
                most_passes: int | None = None) -> bool:
    """Runs passes for `seconds`, and at least one. Returns False if `most_passes` cut that short."""
    end = clock() + seconds
    passes = 0
    while passes != most_passes:
        run_pass()
        passes += 1
        if clock() >= end:
            return True
    return False


def find_limit(is_sustained: Callable[[int], bool], start: int, step: float, lowest: int, highest: int) -> int:
    """Returns a sustained rate that is `highest`, or within the tolerance of a rate that isn't sustained.

    The rate moves from `start` by the factor `step`, which grows, until the outcome changes. Bisection does the rest.
    """
    assert step > 1 and 1 / TOLERANCE <= lowest <= highest
    passed = failed = 0
    rate = start
    while not (passed and failed and agree(passed, failed)):
        rate = min(max(rate, lowest), highest)
        if is_sustained(rate):
            passed = rate
        else:
            failed = rate
        if passed == highest:
            break
        if failed == lowest:
            raise NothingSustained(f"not even {lowest} records a second were sustained")
        if passed and failed:
            rate = round(math.sqrt(passed * failed))
        else:
            rate = math.ceil(rate * step) if passed else math.floor(rate / step)
            step = min(step * step, LARGEST_STEP)
    return passed


def percentile(histogram: Sequence[tuple[float, int]], per_mille: int) -> float:
    """The least bound that covers this share of the samples. `histogram` has each bucket's upper bound and count."""
    total = sum(count for _, count in histogram)
    covered = 0
    for bound, count in sorted(histogram):
        covered += count
        if covered and covered * 1000 >= total * per_mille:
            return bound
    raise WrongOutput("no latency was measured")


def turns(contenders: Sequence[str], round_number: int) -> list[str]:
    """The order of one round. It rotates, so that no contender always runs first."""
    first = round_number % len(contenders)
    return [*contenders[first:], *contenders[:first]]


def format_number(value: float) -> str:
    return f"{value:.0f}" if abs(value) >= 1000 else f"{value:.3g}"


class Summary(NamedTuple):
    median: float
    lowest: float
    highest: float

    def __str__(self) -> str:
        if self.lowest == self.highest:
            return format_number(self.median)
        return f"{format_number(self.median)} ({format_number(self.lowest)} to {format_number(self.highest)})"


def summarize(rounds: Sequence[float]) -> Summary:
    return Summary(statistics.median(rounds), min(rounds), max(rounds))


def ratio(ours: Sequence[float], theirs: Sequence[float]) -> Summary:
    """The ratio of the medians, with the lowest and the highest ratio within one round."""
    each = [one / other for one, other in zip(ours, theirs, strict=True)]
    return Summary(statistics.median(ours) / statistics.median(theirs), min(each), max(each))


def share_of_rate(rounds: Sequence[float], share: float) -> int:
    return max(1, int(share * statistics.median(rounds)))
