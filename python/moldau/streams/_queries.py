"""Reads of a running application's stores: Kafka's interactive queries."""

import dataclasses
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple

from .. import _native
from ._graph import Formats
from ._options import HIGHEST_MS
from ._processors import encode_key
from ._records import Record, Windowed
from ._serdes import WindowedKeys

# As `reader_kind` in moldau/streams/query_service.hpp.
_KEY_VALUE, _WINDOW, _SESSION, _VERSIONED = range(4)

Partitioner = Literal["murmur2", "murmur2_random", "consistent", "consistent_random", "fnv1a", "fnv1a_random", None]
# As `partitioner` in moldau/client/producer.hpp. A random variant differs only for keys that a lookup can't place.
_PARTITIONERS = {None: None, "murmur2": 1, "murmur2_random": 1, "consistent": 3, "consistent_random": 3, "fnv1a": 5,
                 "fnv1a_random": 5}


@dataclass(frozen=True)
class Query:
    store: str
    kind: int
    allow_stale: bool
    timeout_ms: int
    partition: int | None
    first: bytes | None = None
    last: bytes | None = None
    from_ms: int = 0
    to_ms: int = HIGHEST_MS
    is_lookup: bool = False
    after: str = ""


class PartitionHosts(NamedTuple):
    """The instances that hold a partition of a store, by their `application_server`."""

    partition: int
    is_local: bool
    active: str | None
    """None while the task moves."""
    standbys: list[str]


class StoreReader:
    """Reads a named store of a running application. Any thread may use it, apart from the application's own.

    With exactly-once it sees committed values only. Its calls raise TryAgain while a task moves or is restored, and
    OtherInstance for rows that this instance doesn't hold.
    """

    def __init__(self, instance: Callable[[], _native.Instance], name: str, formats: Formats, is_versioned: bool,
                 allow_stale: bool, timeout_ms: int, partition: int | None, partitioner: Partitioner = None) -> None:
        if partitioner not in _PARTITIONERS:
            raise ValueError(f"partitioner is one of {list(_PARTITIONERS)}, not {partitioner!r}")
        self._partitioner = _PARTITIONERS[partitioner]
        self._instance = instance
        self._windows = formats.key if isinstance(formats.key, WindowedKeys) else None
        self._formats = formats if self._windows is None else Formats(self._windows.inner, formats.value)
        kind = _VERSIONED if is_versioned else _KEY_VALUE
        if self._windows is not None:
            kind = _SESSION if self._windows.size_ms is None else _WINDOW
        self._query = Query(name, kind, allow_stale, timeout_ms, partition)

    def find(self, key: object, time_ms: int | None = None) -> Any:
        """The key's value, or None. `time_ms` is a window's start, or a time in the history of a versioned table."""
        kind = self._query.kind
        if kind == _SESSION or (kind == _WINDOW and time_ms is None):
            raise TypeError("this store has windows: use fetch, or give find a window's start")
        if kind == _KEY_VALUE and time_ms is not None:
            raise TypeError("this store has neither windows nor a history, so find takes no time")
        time_ms = HIGHEST_MS if time_ms is None else time_ms
        rows, _ = _native.query(self._instance(), self._of_key(key, is_lookup=True, from_ms=time_ms, to_ms=time_ms))
        return self._formats.value.decode(rows[0][1]) if rows else None

    def fetch(self, key: object, from_ms: int = 0, to_ms: int = HIGHEST_MS) -> Iterator[Record]:
        """The key's windows that start in that time, its sessions that overlap it, or its versions, latest first."""
        if self._query.kind == _KEY_VALUE:
            raise TypeError("this store has neither windows nor a history: use find")
        return self._read(self._of_key(key, from_ms=from_ms, to_ms=to_ms))

    def range(self, first: object = None, last: object = None) -> Iterator[Record]:
        """The rows with `first <= key <= last`, in the order of the keys' bytes. They are read in pages."""
        kind = _KEY_VALUE if self._query.kind == _VERSIONED else self._query.kind
        return self._read(dataclasses.replace(self._query, kind=kind, first=self._formats.key.encode(first),
                                              last=self._formats.key.encode(last)))

    def hosts(self) -> list[PartitionHosts]:
        """The instances that hold each partition, as of the last rebalance."""
        return [PartitionHosts(*each) for each in _native.hosts(self._instance(), self._query.store)]

    def host_of(self, key: object) -> PartitionHosts:
        """The instances that hold the key."""
        partition = self._of_key(key).partition
        return next(each for each in self.hosts() if each.partition == partition)

    def _of_key(self, key: object, **more: Any) -> Query:
        data = encode_key(self._formats, key)
        partition = self._query.partition
        if partition is None:
            partition = _native.partition_of(self._instance(), self._query.store, data, self._partitioner)
        return dataclasses.replace(self._query, first=data, last=data, partition=partition, **more)

    def _read(self, query: Query) -> Iterator[Record]:
        while True:
            rows, after = _native.query(self._instance(), query)
            for key_bytes, value, timestamp_ms, start_ms, end_ms in rows:
                key = self._formats.key.decode(key_bytes)
                if self._windows is not None:
                    size_ms = self._windows.size_ms
                    key = Windowed(key, start_ms, end_ms if size_ms is None else min(start_ms + size_ms, HIGHEST_MS))
                yield Record(key, self._formats.value.decode(value), timestamp_ms)
            if not after:
                return
            query = dataclasses.replace(query, after=after)
