"""Records and windowed keys, as functions and tests see them."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, Generic, NamedTuple

from ._types import K

Headers = Sequence[tuple[str, "bytes | None"]]


class Record(NamedTuple):
    """A record of a topic, or a row of a store. None is Kafka's null."""

    key: Any
    value: Any
    timestamp_ms: int
    headers: Headers = ()


class RecordDetails(NamedTuple):
    """The origin of a record. Behind a repartition topic, it is that topic."""

    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    headers: Headers


@dataclass(frozen=True)
class Windowed(Generic[K]):
    """A key in a window, in ms since 1970. The end lies inside of sliding windows and sessions, and outside of others."""

    key: K
    start_ms: int
    end_ms: int
