"""Windows, suppressions and the options of stores."""

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Literal

from ._support import to_epoch_ms

HIGHEST_MS = 2**63 - 1
# As `unstated_grace` in include/moldau/streams/join_windows.hpp.
_UNSTATED_GRACE = -2**63


def to_ms(duration: timedelta) -> int:
    if not isinstance(duration, timedelta):
        raise TypeError(f"a duration is a datetime.timedelta, not {duration!r}")
    whole, rest = divmod(duration, timedelta(milliseconds=1))
    if rest:
        raise ValueError(f"{duration} isn't a whole number of milliseconds")
    return whole


def _grace_ms(grace: timedelta | None) -> int:
    return _UNSTATED_GRACE if grace is None else to_ms(grace)


@dataclass(frozen=True)
class Store:
    """The store behind a step. Where a step takes one, a plain string is the store's name."""

    name: str = ""
    """Also names the changelog topic. Name every store that must survive a change of the topology, or that you query."""
    step: str = ""
    """The node's name in `describe()`."""
    in_memory: bool = False
    """Such a store is restored from its changelog at every start."""
    logged: bool = True
    retention: timedelta | None = None
    """How long windows and sessions are kept. By default, as long as they can change."""
    history: timedelta | None = None
    """Makes a table without windows versioned: it keeps each row's versions for this long."""
    topic_settings: Mapping[str, str] = dataclasses.field(default_factory=dict)
    """Of the changelog topic, by Kafka's names."""
    accept_steps: str = ""
    """Says that a change of the steps before the store is harmless: the fingerprint from the application's message,
    which accepts only this version of the steps, or "any"."""

    @property
    def retention_ms(self) -> int | None:
        return None if self.retention is None else to_ms(self.retention)

    @property
    def history_ms(self) -> int | None:
        return None if self.history is None else to_ms(self.history)


def as_store(store: Store | str) -> Store:
    if not isinstance(store, (Store, str)):
        raise TypeError(f"a store is a name or a Store, not {store!r}")
    return Store(store) if isinstance(store, str) else store


@dataclass(frozen=True)
class Windows:
    """Made by `tumbling`, `hopping`, `sliding`, `sessions` and `unlimited`."""

    kind: Literal["time", "sliding", "sessions", "unlimited"]
    length_ms: int
    advance_ms: int = 0
    """Of unlimited windows: their start."""
    grace_ms: int = 0


def tumbling(size: timedelta, *, grace: timedelta | None = None) -> Windows:
    """One window after the other. A window takes late records for `grace` after its end, in the stream's time.

    All windows need `grace`. Only a window that the application already has may lack it, and keeps 0.
    """
    return hopping(size, size, grace=grace)


def hopping(size: timedelta, advance: timedelta, *, grace: timedelta | None = None) -> Windows:
    """A new window every `advance`, so that they overlap."""
    return Windows("time", to_ms(size), to_ms(advance), _grace_ms(grace))


def sliding(difference: timedelta, *, grace: timedelta | None = None) -> Windows:
    """Windows of the records whose timestamps differ by at most `difference`."""
    return Windows("sliding", to_ms(difference), grace_ms=_grace_ms(grace))


def sessions(gap: timedelta, *, grace: timedelta | None = None) -> Windows:
    """Windows that end when a key has had no record for `gap`."""
    return Windows("sessions", to_ms(gap), grace_ms=_grace_ms(grace))


def unlimited(start: datetime | int = 0) -> Windows:
    """One window for each key, without an end. Records before `start` are dropped."""
    return Windows("unlimited", HIGHEST_MS, to_epoch_ms(start))


@dataclass(frozen=True)
class JoinWindows:
    """Made by `within`."""

    before_ms: int
    after_ms: int
    grace_ms: int


def within(difference: timedelta, *, before: timedelta | None = None, after: timedelta | None = None,
           grace: timedelta | None = None) -> JoinWindows:
    """Pairs records of two streams that are at most `difference` apart.

    `before` and `after` set how much earlier or later the right record may be. Left and outer joins wait `grace` longer
    for late partners.
    """
    return JoinWindows(to_ms(difference if before is None else before), to_ms(difference if after is None else after),
                       _grace_ms(grace))


@dataclass(frozen=True)
class Suppression:
    """Made by `until_window_closes` and `until_time_limit`."""

    wait_ms: int | None
    max_records: int | None
    max_bytes: int | None


def until_window_closes(*, max_records: int | None = None, max_bytes: int | None = None) -> Suppression:
    """One final result for each window. The application stops if more than a limit has to wait."""
    return Suppression(None, max_records, max_bytes)


def until_time_limit(wait: timedelta, *, max_records: int | None = None, max_bytes: int | None = None) -> Suppression:
    """At most one change of a key in that much of the stream's time. Above a limit, the oldest changes leave early."""
    return Suppression(to_ms(wait), max_records, max_bytes)
