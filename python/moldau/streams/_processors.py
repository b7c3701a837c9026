"""Nodes of your own, with stores and punctuation: Kafka's Processor API."""

import abc
from collections.abc import Callable, Iterator
from datetime import timedelta
from typing import Any, Literal

from .. import _native
from ._engine import LOG
from ._graph import Formats, Graph, count_parameters
from ._options import to_ms
from ._records import Headers, Record

_SCAN_ROWS = 256
PutOutcome = Literal["latest", "out_of_order", "too_old"]
_OUTCOMES: tuple[PutOutcome, ...] = ("latest", "out_of_order", "too_old")


def encode_key(formats: Formats, key: object) -> bytes:
    data = formats.key.encode(key)
    if data is None:
        raise ValueError("a store's key can't be None. If the records have no key, give them one with select_key, and call "
                         "repartition() before the processor")
    return data


class KeyValueStore:
    """A processor's view of a store. A value that you change is saved only when you `put` it again."""

    def __init__(self, context: _native.Context, name: str, formats: Formats) -> None:
        self._context = context
        self._name = name
        self._formats = formats

    def get(self, key: object, default: Any = None) -> Any:
        """The key's value, or `default`."""
        row = _native.get_row(self._context, self._name, encode_key(self._formats, key), None)
        return default if row is None else self._formats.value.decode(row[0])

    def put(self, key: object, value: object) -> None:
        """Stores a value with the current record's timestamp. None deletes the row."""
        _native.put_row(self._context, self._name, encode_key(self._formats, key), self._formats.value.encode(value), None)

    def erase(self, key: object) -> None:
        """Deletes the key's row, if there is one."""
        self.put(key, None)

    def scan(self, first: object = None, last: object = None) -> Iterator[tuple[Any, Any]]:
        """Pairs of key and value with `first <= key <= last`, in the order of the keys' bytes.

        You may change the store meanwhile. The scan may or may not show changes of keys that it hasn't reached.
        """
        start, end = self._formats.key.encode(first), self._formats.key.encode(last)
        while True:
            rows = _native.scan_rows(self._context, self._name, start, end, _SCAN_ROWS)
            for key, value in rows:
                yield self._formats.key.decode(key), self._formats.value.decode(value)
            if len(rows) < _SCAN_ROWS:
                return
            start = rows[-1][0] + b"\0"


class VersionedStore:
    """A processor's view of a store with a `history`."""

    def __init__(self, context: _native.Context, name: str, formats: Formats) -> None:
        self._context = context
        self._name = name
        self._formats = formats

    def get(self, key: object, as_of_ms: int | None = None) -> Record | None:
        """The key's latest version, or the one that was valid at that time."""
        row = _native.get_row(self._context, self._name, encode_key(self._formats, key), as_of_ms)
        return None if row is None else Record(key, self._formats.value.decode(row[0]), row[1])

    def put(self, key: object, value: object, timestamp_ms: int) -> PutOutcome:
        """Adds a version; None deletes the row from that time on. A version that is "too_old" isn't stored."""
        outcome = _native.put_row(self._context, self._name, encode_key(self._formats, key),
                                  self._formats.value.encode(value), timestamp_ms)
        assert outcome is not None
        return _OUTCOMES[outcome]


class Punctuation:
    """A scheduled function."""

    def __init__(self, context: _native.Context, handle: _native.Punctuation) -> None:
        self._context = context
        self._handle = handle

    def cancel(self) -> None:
        """Ends the calls."""
        _native.cancel(self._context, self._handle)


class Context:
    """A processor's access to its task. It works only in that processor's `init`, `process` and punctuations."""

    def __init__(self, handle: _native.Context, graph: Graph, keeps_key: bool) -> None:
        self._handle = handle
        self._graph = graph
        self._keeps_key = keeps_key

    def forward(self, key: object, value: object, *, timestamp_ms: int | None = None,
                headers: Headers | None = None) -> None:
        """Passes a record on. By default it has the current record's timestamp and headers.

        A punctuation's record has the punctuation's time. But before windows of event time it has the stream's.
        """
        if self._keeps_key:
            raise TypeError("a processor of process_values can't choose the key: call forward_value")
        _native.forward(self._handle, False, key, value, timestamp_ms, headers, None)

    def forward_value(self, value: object, *, timestamp_ms: int | None = None, headers: Headers | None = None) -> None:
        """As `forward`, with the current record's key."""
        _native.forward(self._handle, True, None, value, timestamp_ms, headers, None)

    def store(self, name: str) -> KeyValueStore:
        """A store that was named to `Stream.process`, or a global table's store, which is read-only."""
        return KeyValueStore(self._handle, name, self._graph.formats_of_store(name))

    def versions(self, name: str) -> VersionedStore:
        """As `store`, for a store with a `history`."""
        return VersionedStore(self._handle, name, self._graph.formats_of_store(name))

    def every(self, interval: timedelta, callback: Callable[[int], object], *,
              clock: Literal["stream", "wall_clock"]) -> Punctuation:
        """Calls `callback(now_ms)` again and again, between two records. The stream's time stands still without records."""
        if clock not in ("stream", "wall_clock") or to_ms(interval) <= 0:
            raise ValueError("a punctuation needs an interval above 0, and the clock 'stream' or 'wall_clock'")
        count_parameters(callback, 1, 1)
        return Punctuation(self._handle, _native.schedule(self._handle, to_ms(interval), clock == "wall_clock", callback))

    def request_commit(self) -> None:
        """Asks for a commit soon after the current record."""
        _native.request_commit(self._handle)

    @property
    def origin(self) -> tuple[str, int, int]:
        """The topic, partition and offset of the current record; `("", -1, -1)` in a punctuation."""
        return _native.position(self._handle)[:3]

    @property
    def stream_time_ms(self) -> int:
        """The highest timestamp that the task has read; -1 before its first record."""
        return _native.position(self._handle)[3]

    @property
    def wall_clock_ms(self) -> int:
        """The machine's time, or the driver's."""
        return _native.position(self._handle)[4]


class Processor(abc.ABC):
    """A node of your own. Every task makes one, and calls it on one thread. Only its stores survive a restart."""

    context: Context
    """Set before `init`."""

    def init(self) -> None:
        """Called once the stores are restored, before the first record."""

    @abc.abstractmethod
    def process(self, record: Record) -> None:
        """Called for each record. Results go to `self.context.forward`."""

    def close(self) -> None:
        """Called when the task ends, moves or starts over. The context no longer works, and exceptions are logged."""


def _close(processor: Processor) -> None:
    try:
        count_parameters(processor.close, 0, 0)
    except (AttributeError, TypeError):
        # A member of that name with another purpose.
        return
    try:
        processor.close()
    except BaseException:
        LOG.exception("%s.close failed", type(processor).__name__)


def processor_starter(graph: Graph, make: Callable[[], Processor], keeps_key: bool) -> Callable[..., Any]:
    if isinstance(make, Processor):
        raise TypeError("every task needs its own processor: pass the class, or a function that makes one")

    def start(handle: _native.Context) -> tuple[Callable[..., None], Callable[[], None]]:
        processor = make()
        count_parameters(processor.init, 0, 0)
        count_parameters(processor.process, 1, 1)
        processor.context = Context(handle, graph, keeps_key)
        processor.init()

        def process(key: object, value: object, timestamp_ms: int, headers: Headers) -> None:
            run: Callable[[Record], object] = processor.process
            if run(Record(key, value, timestamp_ms, headers or ())) is not None:
                raise TypeError("process must return None: pass results to self.context.forward")

        return process, lambda: _close(processor)

    return start
