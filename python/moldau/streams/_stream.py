"""Streams of records, and their steps."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any

from .. import _native
from ._graph import INNER, LEFT, OUTER, Formats, Function, Graph, count_parameters
from ._grouped import GroupedStream
from ._options import JoinWindows, Store, to_ms
from ._processors import Processor, processor_starter
from ._records import Headers, RecordDetails
from ._serdes import SerdeLike, as_serde, result_serde
from ._table import GlobalTable, Table


def OTHERWISE(value: object) -> bool:
    """The last condition of `branch`. It takes every record, null values too."""
    return True


class Stream:
    """Records on their way: Kafka's KStream. Each step returns the next stream.

    A function takes `(value)` or `(key, value)`. It runs on the application's threads, and its exceptions go to
    `on_processing_error`. It isn't called for a null value, unless the stream was read with `nulls=True`: `map_values`
    and `peek` pass such a record on, and other steps drop it. A null key is None.

    `key=` and `value=` name the serdes of a step's results, which later topics and stores use. `name=` is the node's name
    in `describe()`.
    """

    def __init__(self, graph: Graph, at: _native.Position, formats: Formats, nulls: bool,
                 changes_key: bool = False) -> None:
        self._graph = graph
        self._at = _native.with_codecs(at, formats.key._codec, formats.value._codec, changes_key)
        self._formats = formats
        self._nulls = nulls

    def filter(self, keep: Function, *, name: str = "") -> Stream:
        """Keeps the records for which `keep` returns a true value."""
        return self._next(self._step("FILTER", keep, name), self._formats)

    def map(self, change: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream:
        """Replaces each record by the pair of key and value that `change` returns."""
        return self._next(self._step("MAP", change, name), self._new_formats(key, value), changes_key=True)

    def map_values(self, change: Function, *, value: SerdeLike = None, name: str = "") -> Stream:
        """Replaces each value and keeps the key, so that no repartition topic is needed. None makes a null."""
        return self._next(self._step("MAPVALUES", change, name), self._result_formats(change, value))

    def flat_map(self, change: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream:
        """Makes any number of records of each: `change` returns or yields pairs of key and value."""
        return self._next(self._step("FLATMAP", change, name), self._new_formats(key, value), changes_key=True)

    def flat_map_values(self, change: Function, *, value: SerdeLike = None, name: str = "") -> Stream:
        """Makes any number of records of each, with its key: `change` returns or yields their values."""
        formats = Formats(self._formats.key, as_serde(value, self._graph.defaults.value))
        return self._next(self._step("FLATMAPVALUES", change, name), formats)

    def select_key(self, choose: Function, *, key: SerdeLike = None, name: str = "") -> Stream:
        """Gives each record the key that `choose` returns."""
        formats = Formats(result_serde(choose, key, self._graph.defaults.key), self._formats.value)
        return self._next(self._step("KEY-SELECT", choose, name), formats, changes_key=True)

    def peek(self, look: Function, *, name: str = "") -> Stream:
        """Calls `look` for each record, and passes the record on."""
        return self._next(self._step("PEEK", look, name), self._formats)

    def for_each(self, look: Function, *, name: str = "") -> None:
        """Calls `look` for each record, as the last step."""
        self._step("FOREACH", look, name)

    def branch(self, *conditions: Function) -> list[Stream]:
        """Splits the stream: each record goes to the first condition that holds, or nowhere.

            large, small = orders.branch(field("amount") > 1000, OTHERWISE)
        """
        names = ["0" if each is OTHERWISE else str(number) for number, each in enumerate(conditions, 1)]
        return self._split("", list(zip(names, conditions)))

    def branch_as(self, name: str, conditions: Mapping[str, Function]) -> dict[str, Stream]:
        """As `branch`, with names for the splitter and its branches."""
        return dict(zip(conditions, self._split(name, list(conditions.items()))))

    def merge(self, other: Stream, *, name: str = "") -> Stream:
        """Both streams in one, with the serdes of this one, and without any order between them."""
        self._graph.check_same(other._graph)
        return self._next(_native.merge(self._at, other._at, name), self._formats,
                          changes_key=not self._formats.key._writes_like(other._formats.key))

    def serialized_with(self, *, key: SerdeLike = None, value: SerdeLike = None) -> Stream:
        """The same records with other serdes. After a new key serde, the next grouping or join repartitions."""
        formats = Formats(as_serde(key, self._formats.key), as_serde(value, self._formats.value))
        return self._next(self._at, formats, changes_key=not formats.key._writes_like(self._formats.key))

    def repartition(self, name: str = "", *, partitions: int | None = None) -> Stream:
        """Sends the records through the internal topic `<application_id>-<name>-repartition`."""
        if partitions is not None and not 0 < partitions < 2**31:
            raise ValueError(f"a topic can't have {partitions} partitions")
        return self._next(_native.repartition(self._at, name, partitions), self._formats)

    def to(self, topic: str, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> None:
        """Writes the records to a topic, which must exist."""
        if not isinstance(topic, str):
            raise TypeError(f"a topic's name is a str, not {topic!r}; to_topic_of takes a function")
        self._graph.outputs[topic] = self._sink(topic, key, value, name)

    def to_topic_of(self, choose: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> None:
        """Writes each record to the topic that `choose` names. It may take a `RecordDetails` after key and value."""
        count = count_parameters(choose, 1, 3)

        def topic_of(key: Any, value: Any, topic: str, partition: int, offset: int, time_ms: int, headers: Headers) -> Any:
            if value is None and not self._nulls:
                raise ValueError("the value is null, and its stream wasn't read with nulls=True")
            arguments = (key, value, RecordDetails(topic, partition, offset, time_ms, headers))
            return choose(value) if count == 1 else choose(*arguments[:count])

        self._sink(topic_of, key, value, name)

    def to_table(self, store: Store | str = "") -> Table:
        """A table of each key's last value."""
        return Table(self._graph, _native.to_table(self._at, self._graph.store(store, self._formats)), self._formats)

    def process(self, processor: Callable[[], Processor], *, stores: Sequence[str] = (), key: SerdeLike = None,
                value: SerdeLike = None, name: str = "") -> Stream:
        """Sends each record through a `Processor`, which may use the named stores. Every task calls `processor()`."""
        return self._next(self._process(processor, False, stores, name), self._new_formats(key, value), changes_key=True)

    def process_values(self, processor: Callable[[], Processor], *, stores: Sequence[str] = (), value: SerdeLike = None,
                       name: str = "") -> Stream:
        """As `process`, for a processor that calls only `forward_value`, so that no repartition topic is needed."""
        formats = Formats(self._formats.key, as_serde(value, self._graph.defaults.value))
        return self._next(self._process(processor, True, stores, name), formats)

    def group_by_key(self) -> GroupedStream:
        """Gathers the records of each key, for aggregates and windows."""
        return GroupedStream(self._graph, self._at, self._formats, self._nulls)

    def group_by(self, choose: Function, *, key: SerdeLike = None, name: str = "") -> GroupedStream:
        """Gathers the records by the key that `choose` returns."""
        return self.select_key(choose, key=key, name=name).group_by_key()

    def join(self, other: Stream | Table | GlobalTable, make: Function, windows: JoinWindows | None = None, *,
             on: Function | None = None, grace: timedelta | None = None, value: SerdeLike = None, name: str = "",
             store: str = "") -> Stream:
        """Joins by key: `make(value, other_value)`, or with the key first. Records without a partner are dropped.

        - With a stream, `windows` says how close in time two records must be, and `store` names the join's stores.
        - With a table, each record meets its key's row at that moment. With a versioned table, records may wait `grace`
          for late updates.
        - With a global table, `on` takes the record and returns the row's key. By default that is the record's key.
        """
        return self._join(INNER, other, make, windows, on, grace, value, name, store)

    def left_join(self, other: Stream | Table | GlobalTable, make: Function, windows: JoinWindows | None = None, *,
                  on: Function | None = None, grace: timedelta | None = None, value: SerdeLike = None, name: str = "",
                  store: str = "") -> Stream:
        """As `join`, and a record of this stream without a partner is joined with None."""
        return self._join(LEFT, other, make, windows, on, grace, value, name, store)

    def outer_join(self, other: Stream, make: Function, windows: JoinWindows, *, value: SerdeLike = None, name: str = "",
                   store: str = "") -> Stream:
        """As `left_join`, for the records of both streams."""
        if not isinstance(other, Stream):
            raise TypeError("an outer join of a stream needs another stream")
        return self._join(OUTER, other, make, windows, None, None, value, name, store)

    def _next(self, at: _native.Position, formats: Formats, changes_key: bool = False) -> Stream:
        return Stream(self._graph, at, formats, self._nulls, changes_key)

    def _step(self, kind: str, function: Function, name: str) -> _native.Position:
        return _native.stream_step(self._at, kind, self._graph.function(function, nulls=self._nulls), name)

    def _new_formats(self, key: SerdeLike, value: SerdeLike) -> Formats:
        return Formats(as_serde(key, self._graph.defaults.key), as_serde(value, self._graph.defaults.value))

    def _result_formats(self, function: Function, value: SerdeLike) -> Formats:
        return Formats(self._formats.key, result_serde(function, value, self._graph.defaults.value))

    def _split(self, name: str, branches: Sequence[tuple[str, Function]]) -> list[Stream]:
        tests = [None if each is OTHERWISE else self._graph.function(each, nulls=self._nulls) for _, each in branches]
        splitter = _native.split(self._at, tests, name)
        return [self._next(_native.branch(splitter, suffix), self._formats) for suffix, _ in branches]

    def _sink(self, topic: str | Function, key: SerdeLike, value: SerdeLike, name: str) -> Formats:
        formats = Formats(as_serde(key, self._formats.key), as_serde(value, self._formats.value))
        at = _native.with_codecs(self._at, formats.key._output_codec(), formats.value._output_codec(), False)
        _native.sink(at, topic, name)
        return formats

    def _process(self, processor: Callable[[], Processor], keeps_key: bool, stores: Sequence[str],
                 name: str) -> _native.Position:
        if isinstance(stores, str):
            raise TypeError(f"stores is a list of names: [{stores!r}]")
        # A processor may forward one object several times, or keep it.
        _native.copy_arguments(self._graph.native)
        start = self._graph.function(processor_starter(self._graph, processor, keeps_key), nulls=self._nulls)
        return _native.process(self._at, start, keeps_key, stores, name)

    def _join(self, kind: int, other: Stream | Table | GlobalTable, make: Function, windows: JoinWindows | None,
              on: Function | None, grace: timedelta | None, value: SerdeLike, name: str, store: str) -> Stream:
        self._graph.check_same(other._graph)
        joiner = self._graph.function(make, 2)
        if isinstance(other, Stream) and isinstance(windows, JoinWindows) and on is None and grace is None:
            # One record may meet several partners.
            _native.copy_arguments(self._graph.native)
            at = _native.join_streams(self._at, other._at, joiner, kind, windows.before_ms, windows.after_ms,
                                      windows.grace_ms, name, store)
        elif isinstance(other, Table) and windows is None and on is None and not store:
            at = _native.join_table(self._at, other._rows, joiner, kind, None if grace is None else to_ms(grace), name)
        elif isinstance(other, GlobalTable) and windows is None and grace is None and not store:
            choose = self._graph.function((lambda key, _: key) if on is None else on, nulls=self._nulls)
            at = _native.join_global_table(self._at, other._rows, choose, joiner, kind, name)
        else:
            raise TypeError("a join with a stream needs windows, such as within(...), and may have store=; one with a "
                            "table may have grace=; one with a global table may have on=")
        return self._next(at, self._result_formats(make, value))
