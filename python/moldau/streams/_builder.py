"""The start of a topology."""

from collections.abc import Sequence
from datetime import timedelta
from typing import Any, Literal, overload

from .. import _native
from ._graph import Formats, Function, Graph
from ._options import Store, as_store, to_ms
from ._results import check_time
from ._rows import ROW_KEYS, RowPart, Rows
from ._serdes import JSON, TEXT, Json, Serde, SerdeLike, as_serde
from ._stream import Stream
from ._table import GlobalTable, Table
from ._types import K, V

OffsetReset = Literal["earliest", "latest", "none", None]
DeletionTime = Literal["partition", "record", None]
Typed = type[V] | Rows[V]


class Builder:
    """Describes what an application does: Kafka's StreamsBuilder. Use it on one thread at a time.

    With `watermarks`, every step that depends on order sees its records in the order of their time, so a backlog gives the
    results of live traffic. With `refuse_future_times`, it is a read error if `timestamp_of` returns a time more than an
    hour ahead. `edition=2027` is accepted, and changes nothing.

    `key` and `value` are the serdes of every topic and result that names none. Such a topic gives a connector's records
    as rows, if they have Connect's schema; `value=JSON` gives them whole. Mistakes in the graph, such as a name that is
    used twice, are raised when an application or a driver starts.

    Keys that are equal in Python get the same bytes: JSON is written compactly, with sorted members. With
    `canonical_keys=False`, and in an application that has commits of release 0.5, keys keep the bytes that they came with.
    """

    def __init__(self, *, edition: int | None = None, key: SerdeLike = TEXT, value: SerdeLike = JSON,
                 canonical_keys: bool = True, watermarks: bool = True, refuse_future_times: bool = True) -> None:
        if edition is not None and not isinstance(edition, int):
            raise TypeError(f"an edition is a year, such as 2027, not {edition!r}")
        native = _native.topology(canonical_keys, edition or 0, watermarks is not False, refuse_future_times is not False)
        self._graph = Graph(Formats(as_serde(key, TEXT), as_serde(value, JSON)), native)
        self._settings: dict[tuple[str, ...], tuple[Formats, OffsetReset, bool, Function | None]] = {}

    @overload
    def stream(self, topics: str | Sequence[str], *, key: type[K], value: Typed[V], nulls: Literal[False] = False,
               timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream[K, V]: ...
    @overload
    def stream(self, topics: str | Sequence[str], *, key: SerdeLike = None, value: Typed[V], nulls: Literal[False] = False,
               timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
               name: str = "") -> Stream[Any, V]: ...
    @overload
    def stream(self, topics: str | Sequence[str], *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
               timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream: ...

    def stream(self, topics: str | Sequence[str], *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
               timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream:
        """Reads a topic, or several as one stream.

        With `nulls`, functions are called for null values too, with None. `timestamp_of` takes the value, or key and
        value, and returns the event's time: ms since 1970, or a datetime or ISO 8601 text with a time zone. A null value
        that it isn't called for gets its partition's time. `offset_reset` says where to begin without a committed offset.
        """
        names = [topics] if isinstance(topics, str) else list(topics)
        formats = self._formats(key, value)
        source = self._source(names, "", formats, value, timestamp_of, offset_reset, nulls)
        return Stream(self._graph, _native.read_stream(self._graph.native, source, name), formats, nulls)

    @overload
    def stream_matching(self, pattern: str, *, key: type[K], value: Typed[V], nulls: Literal[False] = False,
                        timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
                        name: str = "") -> Stream[K, V]: ...
    @overload
    def stream_matching(self, pattern: str, *, key: SerdeLike = None, value: Typed[V], nulls: Literal[False] = False,
                        timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
                        name: str = "") -> Stream[Any, V]: ...
    @overload
    def stream_matching(self, pattern: str, *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
                        timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
                        name: str = "") -> Stream: ...

    def stream_matching(self, pattern: str, *, key: SerdeLike = None, value: SerdeLike = None, nulls: bool = False,
                        timestamp_of: Function | None = None, offset_reset: OffsetReset = None, name: str = "") -> Stream:
        """Reads every topic whose whole name matches a regular expression (Java's), also topics created later."""
        formats = self._formats(key, value)
        source = self._source([], pattern, formats, value, timestamp_of, offset_reset, nulls)
        return Stream(self._graph, _native.read_stream(self._graph.native, source, name), formats, nulls)

    @overload
    def table(self, topic: str, store: Store | str = "", *, key: type[K], value: Typed[V],
              timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
              deletion_time: DeletionTime = None, load_first: bool | None = None) -> Table[K, V]: ...
    @overload
    def table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None, value: Typed[V],
              timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
              deletion_time: DeletionTime = None, load_first: bool | None = None) -> Table[Any, V]: ...
    @overload
    def table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None, value: SerdeLike = None,
              timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
              deletion_time: DeletionTime = None, load_first: bool | None = None) -> Table: ...

    def table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None, value: SerdeLike = None,
              timestamp_of: Function | None = None, offset_reset: OffsetReset = None,
              deletion_time: DeletionTime = None, load_first: bool | None = None) -> Table:
        """Reads a topic as a table: each record replaces its key's row, and a null value deletes it.

        `timestamp_of` can't read a deletion's time. It gets the highest time of its "partition", by default, or the
        timestamp of its "record".

        With `load_first`, the streams that join the table wait until it is loaded, whatever the timestamps say. That is
        the default, unless the table has `timestamp_of` or a history.
        """
        if deletion_time not in ("partition", "record", None):
            raise ValueError(f"deletion_time is 'partition' or 'record', not {deletion_time!r}")
        if deletion_time == "partition" and timestamp_of is None:
            raise ValueError("deletion_time='partition' needs timestamp_of")
        if deletion_time is None and timestamp_of is not None and as_store(store).history is not None:
            _native.warn(self._graph.native, f"a deletion in {topic} takes effect at the time of its partition's latest "
                         "row: confirm that with deletion_time='partition', or use its own timestamp with 'record'")
        formats = self._formats(key, value)
        source = self._source([topic], "", formats, value, timestamp_of, offset_reset, deletion_time=deletion_time,
                              is_table=True)
        rows = _native.read_table(self._graph.native, source, False, self._graph.store(store, formats), load_first)
        return Table(self._graph, rows, formats)

    @overload
    def global_table(self, topic: str, store: Store | str = "", *, key: type[K], value: Typed[V]) -> GlobalTable[K, V]: ...
    @overload
    def global_table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None,
                     value: Typed[V]) -> GlobalTable[Any, V]: ...
    @overload
    def global_table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None,
                     value: SerdeLike = None) -> GlobalTable: ...

    def global_table(self, topic: str, store: Store | str = "", *, key: SerdeLike = None,
                     value: SerdeLike = None) -> GlobalTable:
        """Reads a table that every instance holds in full, for joins by any key."""
        formats = self._formats(key, value)
        source = self._source([topic], "", formats, value, None, None, is_table=True)
        return GlobalTable(self._graph, _native.read_table(self._graph.native, source, True,
                                                           self._graph.store(store, formats), None))

    def add_store(self, store: Store | str, *, key: SerdeLike = None, value: SerdeLike = None) -> None:
        """Adds a key-value store for processors. With a `history` it is versioned."""
        formats = self._formats(key, value)
        formats = Formats(formats.key, self._graph.lossless(formats.value))
        options = self._graph.store(store, formats)
        if not options.name or options.retention is not None:
            raise ValueError("a processor's store needs a name, and has no retention")
        _native.add_store(self._graph.native, options, self._graph.keys(formats.key)._codec, formats.value._codec, True)

    def use_watermarks(self, idle: timedelta | None = None) -> None:
        """Sets how long a step that depends on order waits for a quiet partition: until it has had no record for `idle`.

        Use it if producers may be that late, or if you replay old data with pauses. Without `idle`, a fresh record waits
        for a fraction of a second, and a delayed or old one for ten seconds at most.
        """
        _native.use_watermarks(self._graph.native, None if idle is None else to_ms(idle))

    def close_windows_by_wall_clock(self, delay: timedelta) -> None:
        """Quiet inputs close windows as if a record had come that is `delay` older than now."""
        _native.close_by_wall_clock(self._graph.native, to_ms(delay))

    def send_late_records_to(self, topic: str) -> None:
        """Records that a window has dropped as late go to this topic, as their task has read them. It must exist."""
        _native.send_late_records(self._graph.native, topic)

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
        keys, values = as_serde(key, self._graph.defaults.key), as_serde(value, self._graph.defaults.value)
        if isinstance(keys, Rows):
            raise TypeError("Rows is a serde of values, and reads their keys too: leave key= out, or use key=JSON")
        return Formats(ROW_KEYS if keys is TEXT and isinstance(values, Rows) else keys, values)

    def _source(self, topics: list[str], pattern: str, formats: Formats, value: SerdeLike, timestamp_of: Function | None,
                offset_reset: OffsetReset, nulls: bool = False, deletion_time: DeletionTime = None,
                is_table: bool = False) -> _native.Source:
        if offset_reset not in ("earliest", "latest", "none", None):
            raise ValueError(f"offset_reset is 'earliest', 'latest' or 'none', not {offset_reset!r}")
        # The engine reads a topic once, with the settings that came first.
        detects_rows = isinstance(formats.value, Json) and not isinstance(value, Serde)
        earlier = self._settings.setdefault((pattern, *topics), (formats, offset_reset, detects_rows, timestamp_of))
        if earlier[:3] != (formats, offset_reset, detects_rows) or earlier[3] is not timestamp_of:
            raise ValueError(f"{pattern or topics[0]} is read twice with different settings: use the first stream again")
        self._graph.inputs.update(dict.fromkeys(topics, formats))
        if pattern:
            self._graph.patterns[pattern] = formats
        time_of = None if timestamp_of is None else self._graph.function(timestamp_of, nulls=nulls, check=check_time)
        keys = self._graph.keys(formats.key)
        key_codec, value_codec = keys._codec, formats.value._codec
        if isinstance(rows := formats.value, Rows):
            value_codec = rows._decoding(rows, RowPart.VALUE, is_table)
            if keys is ROW_KEYS or isinstance(formats.key, Json):
                key_codec = rows._decoding(keys, RowPart.TEXT_KEY if keys is ROW_KEYS else RowPart.JSON_KEY, is_table)
        elif detects_rows:
            value_codec = _native.detecting_codec(self._graph.native, value_codec, RowPart.VALUE, is_table)
            if formats.key is TEXT:
                key_codec = _native.detecting_codec(self._graph.native, key_codec, RowPart.TEXT_KEY, is_table)
        return _native.source(topics, pattern, key_codec, value_codec, time_of, offset_reset, deletion_time == "record")
