"""Aggregates of grouped streams and tables, with or without windows."""

import dataclasses
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Generic, overload

from .. import _native
from ._fields import AS_FLOATS, FINISH_MEAN, MERGE_MEANS, Operation, field_name, fold
from ._fingerprints import reads_field, remember_steps
from ._graph import Formats, Function, Graph
from ._keys import unite_keys
from ._options import Store, Windows
from ._records import Windowed
from ._serdes import COUNTS, JSON, JSON_FLOATS, Json, Serde, SerdeLike, WindowedKeys, first_serde, reads_floats
from ._support import Delete
from ._table import Table
from ._types import K, R, Untyped, V, W

Number = str | Callable[[V], Any] | None
"""The name of a field, a `field`, a function of the value, or None for the value itself."""

# As `built_in_aggregate` in src/streams/topology/value_kinds.hpp.
_BUILT_IN = {"count": 1, Operation.ADD: 2, Operation.MINIMUM: 3, Operation.MAXIMUM: 4, Operation.ADD_TO_MEAN: 5}
# The engine adds JSON's numbers without Python, so they must carry none of Python's types.
_NUMBERS = Json(allow_loss=True)


def _aggregating(serde: Serde, first: object, add: _native.Function | None, subtract: _native.Function | None,
                 merge: _native.Function | None) -> _native.Aggregation:
    start = first_serde(first, serde)
    return _native.aggregating(serde._codec, start._codec, start.encode(first), False, add, subtract, merge)


def _remembered_as(aggregate: str | Operation, table: Table, of: object = None, formerly: str = "") -> Table:
    """Commits record the aggregate and its field, so that no other one continues its rows."""
    _native.name_aggregate(table._rows, _BUILT_IN[aggregate], field_name(of), formerly)
    return table


def _with_numbers_like(values: Serde, exact: Table) -> Table:
    """Later steps get floats if the values had them. The store stays exact."""
    return exact.map_values(AS_FLOATS, value=JSON_FLOATS) if reads_floats(values) else exact


@dataclass(frozen=True)
class _Windowing:
    """Without windows, it changes nothing."""

    windows: Windows | None = None
    emits_on_close: bool = False
    has_time_per_input: bool = False

    @property
    def has_sessions(self) -> bool:
        return self.windows is not None and self.windows.kind == "sessions"

    def begin(self, graph: Graph, windows: Windows) -> _Windowing:
        if self.windows is not None or not isinstance(windows, Windows):
            raise TypeError("windowed takes one kind of windows, such as tumbling(...), and is called once")
        # One record may count in several windows.
        _native.copy_arguments(graph.native)
        return _Windowing(windows)

    def result_key(self, graph: Graph, key: Serde) -> Serde:
        if self.windows is None:
            return key
        return WindowedKeys(graph.keys(key), None if self.has_sessions else self.windows.length_ms)

    def native(self, result_key: Serde) -> _native.Windows | None:
        if self.windows is None:
            return None
        return _native.windows(self.windows.kind, self.windows.length_ms, self.windows.advance_ms, self.windows.grace_ms,
                               result_key._codec, self.emits_on_close, self.has_time_per_input)

    def merger(self, graph: Graph, merge: Function | None) -> _native.Function | None:
        if self.has_sessions != (merge is not None):
            raise TypeError("an aggregate of sessions needs merge=, and no other takes it")
        return None if merge is None else graph.function(merge, 2, may_take_key=False)


class GroupedStream(Generic[K, V]):
    """The records of a stream, gathered by key and perhaps by window: Kafka's KGroupedStream and its windowed kinds.

    Records with a null key are dropped. The results of windows have `Windowed` keys.
    """

    def __init__(self, graph: Graph, at: _native.Position, formats: Formats, nulls: bool,
                 windowing: _Windowing = _Windowing(), key_choice: object = None) -> None:
        self._key_choice = key_choice
        self._graph = graph
        self._at = at
        self._formats = formats
        self._nulls = nulls
        self._windowing = windowing

    def windowed(self, windows: Windows) -> GroupedStream[Windowed[K], V]:
        """Gathers the records of each window. Records that come after a window's grace period are dropped."""
        return GroupedStream(self._graph, self._at, self._formats, self._nulls, self._windowing.begin(self._graph, windows),
                             self._key_choice)

    def emit_on_close(self) -> GroupedStream[K, V]:
        """The aggregate that follows sends one final result for each window, once the stream's time has closed it."""
        if self._windowing.windows is None or self._windowing.windows.kind == "unlimited":
            raise TypeError("emit_on_close needs windows that close")
        return GroupedStream(self._graph, self._at, self._formats, self._nulls,
                             dataclasses.replace(self._windowing, emits_on_close=True), self._key_choice)

    def count(self, store: Store | str = "") -> Table[K, int]:
        """The number of records of each key. A store holds it as INT64, and `to` writes it as JSON."""
        return _remembered_as("count", self._table("KSTREAM-AGGREGATE", _native.counting(COUNTS._codec), COUNTS, store))

    def sum(self, of: Number[V] = None, store: Store | str = "", *, formerly: str = "") -> Table[K, Any]:
        """The exact sum of a field, or of the values themselves, as JSON.

        A store's field can't change. If it was only renamed, give its old name as `formerly`, with dots if it is nested.
        """
        return self._fold_numbers(Operation.ADD, of, store, formerly)

    def min(self, of: Number[V] = None, store: Store | str = "", *, formerly: str = "") -> Table[K, Any]:
        """The least number of a field, as JSON."""
        return self._fold_numbers(Operation.MINIMUM, of, store, formerly)

    def max(self, of: Number[V] = None, store: Store | str = "", *, formerly: str = "") -> Table[K, Any]:
        """The greatest number of a field, as JSON."""
        return self._fold_numbers(Operation.MAXIMUM, of, store, formerly)

    def mean(self, of: Number[V] = None, store: Store | str = "", *, formerly: str = "") -> Table[K, float]:
        """The mean of a field, as a float. The store holds the exact `[sum, count]`."""
        sums = self._fold(Operation.ADD_TO_MEAN, of, MERGE_MEANS, store, formerly)
        return sums.map_values(FINISH_MEAN, value=JSON_FLOATS)

    def reduce(self, join: Callable[[V, V], V | Delete], store: Store | str = "") -> Table[K, V]:
        """Makes one value of all: `join(so_far, value)` returns the next. They come in the order of their time."""
        function = self._graph.function(join, 2, nulls=self._nulls, may_take_key=False)
        serde = self._graph.state_serde(self._formats.value)
        how = _native.aggregating(serde._codec, serde._codec, None, True, function, None, function)
        return self._table("KSTREAM-REDUCE", how, serde, store)

    @overload
    def aggregate(self, first: Untyped, add: Callable[[Any, V], object], store: Store | str = "", *,
                  merge: Function | None = None, value: SerdeLike = None) -> Table[K, Any]: ...
    @overload
    def aggregate(self, first: Untyped, add: Callable[[Any, Any, V], object], store: Store | str = "", *,
                  merge: Function | None = None, value: SerdeLike = None) -> Table[K, Any]: ...
    @overload
    def aggregate(self, first: R, add: Callable[[R, V], R | Delete], store: Store | str = "", *,
                  merge: Function | None = None, value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def aggregate(self, first: R, add: Callable[[R, Any, V], R | Delete], store: Store | str = "", *,
                  merge: Function | None = None, value: SerdeLike = None) -> Table[K, R]: ...

    def aggregate(self, first: object, add: Function, store: Store | str = "", *, merge: Function | None = None,
                  value: SerdeLike = None) -> Table:
        """Adds each value to its key's aggregate, which begins as a copy of `first`.

        `add(aggregate, value)` or `add(aggregate, key, value)` returns the new aggregate, or DELETE. It may change the
        aggregate in place, but must return it too. Sessions also need `merge(aggregate, other)`.
        """
        serde = self._graph.aggregate_serde(first, value)
        how = _aggregating(serde, first, self._graph.function(add, 2, nulls=self._nulls), None,
                           self._windowing.merger(self._graph, merge))
        return self._table("KSTREAM-AGGREGATE", how, serde, store)

    @overload
    def cogroup(self, add: Callable[[Any, V], object]) -> CogroupedStream[K]: ...
    @overload
    def cogroup(self, add: Callable[[Any, Any, V], object]) -> CogroupedStream[K]: ...

    def cogroup(self, add: Function) -> CogroupedStream:
        """Begins an aggregate that further streams add to. `add` is as for `aggregate`."""
        return CogroupedStream(self._graph, self._formats.key, ()).cogroup(self, add)

    def _fold_numbers(self, operation: Operation, of: Number[V], store: Store | str, formerly: str) -> Table:
        return _with_numbers_like(self._formats.value, self._fold(operation, of, fold(operation), store, formerly))

    def _fold(self, operation: Operation, of: Number[V], merge: Function, store: Store | str, formerly: str) -> Table:
        how = _native.aggregating(JSON._codec, JSON._codec, None, False, self._graph.function(fold(operation, of), 2), None,
                                  self._graph.function(merge, 2))
        return _remembered_as(operation, self._table("KSTREAM-AGGREGATE", how, JSON, store), of, formerly)

    def _table(self, kind: str, how: _native.Aggregation, value: Serde, store: Store | str) -> Table:
        formats = Formats(self._windowing.result_key(self._graph, self._formats.key), value)
        rows = _native.aggregate(self._at, kind, how, self._windowing.native(formats.key),
                                 self._graph.store(store, formats))
        if self._key_choice is not None:
            remember_steps(rows, store, self._key_choice, reads_field(self._key_choice))
        return Table(self._graph, rows, formats)


class CogroupedStream(Generic[K]):
    """Several streams that add to one aggregate for each key: Kafka's CogroupedKStream."""

    def __init__(self, graph: Graph, key: Serde, inputs: tuple[tuple[_native.Position, _native.Function], ...],
                 windowing: _Windowing = _Windowing()) -> None:
        self._graph = graph
        self._key = key
        self._inputs = inputs
        self._windowing = windowing

    @overload
    def cogroup(self, other: GroupedStream[Any, W], add: Callable[[Any, W], object]) -> CogroupedStream[K]: ...
    @overload
    def cogroup(self, other: GroupedStream[Any, W], add: Callable[[Any, Any, W], object]) -> CogroupedStream[K]: ...

    def cogroup(self, other: GroupedStream, add: Function) -> CogroupedStream:
        """Adds a stream, with the function for its records."""
        self._graph.check_same(other._graph)
        if other._windowing.windows is not None:
            raise TypeError("call windowed on the cogroup, not on its streams")
        unite_keys(self._key, other._formats.key)
        added = (other._at, self._graph.function(add, 2, nulls=other._nulls))
        return CogroupedStream(self._graph, self._key, (*self._inputs, added), self._windowing)

    def windowed(self, windows: Windows) -> CogroupedStream[Windowed[K]]:
        """An aggregate for each key and window. A window closes for all streams at once."""
        return CogroupedStream(self._graph, self._key, self._inputs, self._windowing.begin(self._graph, windows))

    def with_time_per_input(self) -> CogroupedStream[K]:
        """A window closes for each stream by that stream's own time, as in Kafka Streams."""
        if self._windowing.windows is None:
            raise TypeError("with_time_per_input follows windowed")
        return CogroupedStream(self._graph, self._key, self._inputs,
                               dataclasses.replace(self._windowing, has_time_per_input=True))

    @overload
    def aggregate(self, first: Untyped, store: Store | str = "", *, merge: Function | None = None,
                  value: SerdeLike = None) -> Table[K, Any]: ...
    @overload
    def aggregate(self, first: R, store: Store | str = "", *, merge: Function | None = None,
                  value: SerdeLike = None) -> Table[K, R]: ...

    def aggregate(self, first: object, store: Store | str = "", *, merge: Function | None = None,
                  value: SerdeLike = None) -> Table:
        """A table of the aggregates, as from `GroupedStream.aggregate`."""
        formats = Formats(self._windowing.result_key(self._graph, self._key),
                          self._graph.aggregate_serde(first, value))
        how = _aggregating(formats.value, first, None, None, self._windowing.merger(self._graph, merge))
        rows = _native.cogroup(self._inputs, how, self._windowing.native(formats.key), self._graph.store(store, formats))
        return Table(self._graph, rows, formats)


class GroupedTable(Generic[K, V]):
    """The rows of a table, gathered by another key: Kafka's KGroupedTable. An update takes back the row before it.

    A key that has lost its last row keeps its aggregate, such as a count of 0. A further `group_by` leaves it out.
    """

    def __init__(self, graph: Graph, at: _native.Position, formats: Formats, steps: tuple[object, ...]) -> None:
        self._steps = steps
        self._graph = graph
        self._at = at
        self._formats = formats

    def count(self, store: Store | str = "") -> Table[K, int]:
        """The number of rows of each key. A store holds it as INT64, and `to` writes it as JSON."""
        return _remembered_as("count", self._table("KTABLE-AGGREGATE", _native.counting(COUNTS._codec), COUNTS, store))

    def sum(self, of: Number[V] = None, store: Store | str = "", *, formerly: str = "") -> Table[K, Any]:
        """The exact sum of a field of the rows, or of the rows themselves, as JSON."""
        serde = self._graph.aggregate_serde(None, _NUMBERS)
        add, subtract = (self._graph.function(fold(each, of), 2) for each in (Operation.ADD, Operation.SUBTRACT))
        # Commits record a field by itself, so that `formerly` can rename it.
        exact = self._table("KTABLE-AGGREGATE", _aggregating(serde, None, add, subtract, None), serde, store,
                            "field" if field_name(of) else of)
        return _with_numbers_like(self._formats.value, _remembered_as(Operation.ADD, exact, of, formerly))

    def reduce(self, add: Callable[[V, V], V | Delete], subtract: Callable[[V, V], V | Delete],
               store: Store | str = "") -> Table[K, V]:
        """Makes one value of all rows of a key: `add(so_far, row)` and `subtract(so_far, old_row)` return the next."""
        serde = self._graph.state_serde(self._formats.value)
        how = _native.aggregating(serde._codec, serde._codec, None, True, self._graph.function(add, 2, may_take_key=False),
                                  self._graph.function(subtract, 2, may_take_key=False), None)
        return self._table("KTABLE-REDUCE", how, serde, store, add, subtract)

    @overload
    def aggregate(self, first: Untyped, add: Callable[[Any, V], object], subtract: Function, store: Store | str = "", *,
                  value: SerdeLike = None) -> Table[K, Any]: ...
    @overload
    def aggregate(self, first: Untyped, add: Callable[[Any, Any, V], object], subtract: Function, store: Store | str = "",
                  *, value: SerdeLike = None) -> Table[K, Any]: ...
    @overload
    def aggregate(self, first: R, add: Callable[[R, V], R | Delete], subtract: Function, store: Store | str = "", *,
                  value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def aggregate(self, first: R, add: Callable[[R, Any, V], R | Delete], subtract: Function, store: Store | str = "", *,
                  value: SerdeLike = None) -> Table[K, R]: ...

    def aggregate(self, first: object, add: Function, subtract: Function, store: Store | str = "", *,
                  value: SerdeLike = None) -> Table:
        """As `GroupedStream.aggregate`, and `subtract` takes an old row back."""
        serde = self._graph.aggregate_serde(first, value)
        how = _aggregating(serde, first, self._graph.function(add, 2), self._graph.function(subtract, 2), None)
        return self._table("KTABLE-AGGREGATE", how, serde, store, add, subtract)

    def _table(self, kind: str, how: _native.Aggregation, value: Serde, store: Store | str, *functions: object) -> Table:
        formats = Formats(self._formats.key, value)
        rows = _native.aggregate(self._at, kind, how, None, self._graph.store(store, formats))
        remember_steps(rows, store, (*self._steps, *functions), True)
        return Table(self._graph, rows, formats)
