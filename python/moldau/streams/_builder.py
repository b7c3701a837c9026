"""The start of a topology."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Literal

from .. import _native
from ._graph import Formats, Function, Graph
from ._options import Store
from ._serdes import JSON, TEXT, SerdeLike, as_serde
from ._stream import Stream
from ._table import GlobalTable, Table

OffsetReset = Literal["earliest", "latest", "none", None]


class Builder:
    """Describes what an application does: Kafka's StreamsBuilder. Use it on one thread at a time.

    `key` and `value` are the serdes of every topic and result that names none. Mistakes in the graph, such as a name
    that is used twice, are raised when an application or a driver starts.
    """

    def __init__(self, *, key: SerdeLike = TEXT, value: SerdeLike = JSON) -> None:
        self._graph = Graph(Formats(as_serde(key, TEXT), as_serde(value, JSON)))
        self._settings: dict[tuple[str, ...], tuple[Formats, OffsetReset, Function | None]] = {}

    def stream(self, topics: str | Sequence[str], *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
               timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream:
        """Reads a topic, or several as one stream.

        With `nulls`, functions are called for null values too, with None. `timestamp_of` takes the value, or key and
        value, and returns the event's time: ms since 1970, or a datetime with a time zone. `offset_reset` says where to
        begin without a committed offset.
        """
        names = [topics] if isinstance(topics, str) else list(topics)
        formats = self._formats(key, value)
        source = self._source(names, "", formats, timestamp_of, offset_reset, nulls)
        return Stream(self._graph, _native.read_stream(self._graph.native, source, name), formats, nulls)

    def stream_matching(self, pattern: str, *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
                        timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream:
        """Reads every topic whose whole name matches a regular expression (Java's), also topics created later."""
        formats = self._formats(key, value)
        source = self._source([], pattern, formats, timestamp_of, offset_reset, nulls)
        return Stream(self._graph, _native.read_stream(self._graph.native, source, name), formats, nulls)

    def table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None, value: SerdeLike = None,
              timestamp_of: Function | None = None, offset_reset: OffsetReset = None) -> Table:
        """Reads a topic as a table: each record replaces its key's row, and a null value deletes it."""
        formats = self._formats(key, value)
        source = self._source([topic], "", formats, timestamp_of, offset_reset)
        rows = _native.read_table(self._graph.native, source, False, self._graph.store(store, formats))
        return Table(self._graph, rows, formats)

    def global_table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None,
                     value: SerdeLike = None) -> GlobalTable:
        """Reads a table that every instance holds in full, for joins by any key."""
        formats = self._formats(key, value)
        source = self._source([topic], "", formats, None, None)
        return GlobalTable(self._graph, _native.read_table(self._graph.native, source, True,
                                                           self._graph.store(store, formats)))

    def add_store(self, store: Store | str, *, key: SerdeLike = None, value: SerdeLike = None) -> None:
        """Adds a key-value store for processors. With a `history` it is versioned."""
        options = self._graph.store(store, self._formats(key, value))
        if not options.name or options.retention is not None:
            raise ValueError("a processor's store needs a name, and has no retention")
        _native.add_store(self._graph.native, options)

    def optimize(self) -> None:
        """Saves internal topics, as `topology.optimization=all` does. Call it after the last step."""
        _native.optimize(self._graph.native)

    def describe(self) -> str:
        """The text that Kafka's `Topology.describe()` gives."""
        return _native.describe(self._graph.native, False)

    def mermaid(self) -> str:
        """The topology as a Mermaid flowchart."""
        return _native.describe(self._graph.native, True)

    def _formats(self, key: SerdeLike, value: SerdeLike) -> Formats:
        return Formats(as_serde(key, self._graph.defaults.key), as_serde(value, self._graph.defaults.value))

    def _source(self, topics: list[str], pattern: str, formats: Formats, timestamp_of: Function | None,
                offset_reset: OffsetReset, nulls: bool = False) -> _native.Source:
        if offset_reset not in ("earliest", "latest", "none", None):
            raise ValueError(f"offset_reset is 'earliest', 'latest' or 'none', not {offset_reset!r}")
        # The engine reads a topic once, with the settings that came first.
        earlier = self._settings.setdefault((pattern, *topics), (formats, offset_reset, timestamp_of))
        if earlier[:2] != (formats, offset_reset) or earlier[2] is not timestamp_of:
            raise ValueError(f"{pattern or topics[0]} is read twice with different settings: use the first stream again")
        self._graph.inputs.update(dict.fromkeys(topics, formats))
        if pattern:
            self._graph.patterns[pattern] = formats
        time_of = None if timestamp_of is None else self._graph.function(timestamp_of, nulls=nulls)
        return _native.source(topics, pattern, formats.key._codec, formats.value._codec, time_of, offset_reset)
