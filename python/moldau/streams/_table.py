"""Tables, and their steps."""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, Generic, overload

from .. import _native
from ._fingerprints import remember_store_steps
from ._graph import INNER, LEFT, OUTER, Formats, Function, Graph
from ._keys import unite_keys
from ._options import Store, Suppression, as_store
from ._results import check_value
from ._serdes import SerdeLike, WindowedKeys, as_serde, result_serde
from ._support import Delete
from ._types import K2, K, R, V, W

if TYPE_CHECKING:
    from ._grouped import GroupedTable
    from ._stream import Stream


class Table(Generic[K, V]):
    """The last value of each key, and its changes: Kafka's KTable.

    A null value deletes the row, so functions never see one. They take `(value)` or `(key, value)`. A step keeps its own
    rows only if `store` has a name.
    """

    def __init__(self, graph: Graph, rows: _native.Rows, formats: Formats, steps: tuple[object, ...] = ()) -> None:
        # The steps that compute the rows from those of the nearest topics and aggregates.
        self._steps = steps
        self._graph = graph
        self._rows = rows
        self._formats = formats

    @overload
    def filter(self, keep: Callable[[V], object], store: Store | str = "") -> Table[K, V]: ...
    @overload
    def filter(self, keep: Callable[[K, V], object], store: Store | str = "") -> Table[K, V]: ...

    def filter(self, keep: Function, store: Store | str = "") -> Table:
        """Keeps the rows for which `keep` returns a true value."""
        rows = _native.filter_rows(self._rows, self._graph.function(keep), self._graph.store(store, self._formats))
        return self._derived(rows, self._formats, store, "filter", keep)

    @overload
    def map_values(self, change: Callable[[V], R | Delete | None], store: Store | str = "", *,
                   value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def map_values(self, change: Callable[[K, V], R | Delete | None], store: Store | str = "", *,
                   value: SerdeLike = None) -> Table[K, R]: ...

    def map_values(self, change: Function, store: Store | str = "", *, value: SerdeLike = None) -> Table:
        """Changes the rows' values. DELETE deletes the row."""
        formats = self._result_formats(change, value)
        rows = _native.map_rows(self._rows, self._graph.function(change, check=check_value), formats.value._codec,
                                self._graph.store(store, formats))
        return self._derived(rows, formats, store, "map", change)

    def to_stream(self, *, nulls: bool = False, name: str = "") -> Stream[K, V]:
        """Every change of a row as a record. With `nulls`, the stream's functions are called for deletions too."""
        from ._stream import Stream
        at = _native.to_stream(self._rows, name)
        self._graph.row_steps[at] = self._steps
        return Stream(self._graph, at, self._formats, nulls)

    @overload
    def group_by(self, choose: Callable[[V], tuple[K2, R] | list[Any]], *, key: SerdeLike = None, value: SerdeLike = None,
                 name: str = "") -> GroupedTable[K2, R]: ...
    @overload
    def group_by(self, choose: Callable[[K, V], tuple[K2, R] | list[Any]], *, key: SerdeLike = None,
                 value: SerdeLike = None, name: str = "") -> GroupedTable[K2, R]: ...

    def group_by(self, choose: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> GroupedTable:
        """Regroups the rows: `choose` returns a pair of the new key and value."""
        from ._grouped import GroupedTable
        formats = Formats(as_serde(key, self._graph.default_key(self._formats.key)),
                          as_serde(value, self._graph.defaults.value))
        keys = self._graph.keys(formats.key)._codec
        at = _native.regroup(self._rows, self._graph.function(choose), keys, name)
        return GroupedTable(self._graph, _native.with_codecs(at, keys, formats.value._codec, False), formats,
                            (*self._steps, "group", choose))

    def suppress(self, until: Suppression, *, name: str = "") -> Table[K, V]:
        """Holds changes back, so that fewer come out: see `until_window_closes` and `until_time_limit`."""
        rows = _native.suppress(self._rows, until.wait_ms, until.max_records, until.max_bytes, name)
        return Table(self._graph, rows, self._formats, self._steps)

    @overload
    def join(self, other: Table[Any, W], make: Callable[[V, W], R], store: Store | str = "", *, on: Function | None = None,
             value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def join(self, other: Table[Any, W], make: Callable[[K, V, W], R], store: Store | str = "", *,
             on: Function | None = None, value: SerdeLike = None) -> Table[K, R]: ...

    def join(self, other: Table, make: Function, store: Store | str = "", *, on: Function | None = None,
             value: SerdeLike = None) -> Table:
        """Joins rows of the same key: `make(left, right)`, or with the key first. The result changes with both tables.

        `on` makes it a foreign-key join: it takes a row of this table, and returns a key of `other` or None.
        """
        return self._join(INNER, other, make, store, on, value)

    @overload
    def left_join(self, other: Table[Any, W], make: Callable[[V, W | None], R], store: Store | str = "", *,
                  on: Function | None = None, value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def left_join(self, other: Table[Any, W], make: Callable[[K, V, W | None], R], store: Store | str = "", *,
                  on: Function | None = None, value: SerdeLike = None) -> Table[K, R]: ...

    def left_join(self, other: Table, make: Function, store: Store | str = "", *, on: Function | None = None,
                  value: SerdeLike = None) -> Table:
        """As `join`, and a row of this table without a partner is joined with None."""
        return self._join(LEFT, other, make, store, on, value)

    @overload
    def outer_join(self, other: Table[Any, W], make: Callable[[V | None, W | None], R], store: Store | str = "", *,
                   value: SerdeLike = None) -> Table[K, R]: ...
    @overload
    def outer_join(self, other: Table[Any, W], make: Callable[[K, V | None, W | None], R], store: Store | str = "", *,
                   value: SerdeLike = None) -> Table[K, R]: ...

    def outer_join(self, other: Table, make: Function, store: Store | str = "", *, value: SerdeLike = None) -> Table:
        """As `left_join`, for the rows of both tables."""
        return self._join(OUTER, other, make, store, None, value)

    def _result_formats(self, function: Function, value: SerdeLike) -> Formats:
        return Formats(self._formats.key, self._graph.lossless(result_serde(function, value, self._graph.defaults.value)))

    def _join(self, kind: int, other: Table, make: Function, store: Store | str, on: Function | None,
              value: SerdeLike) -> Table:
        if not isinstance(other, Table):
            raise TypeError("a table joins only another table")
        if on is not None and isinstance(other._formats.key, WindowedKeys):
            raise TypeError("a foreign key can't name the rows of a table with windows")
        self._graph.check_same(other._graph)
        if on is None:
            unite_keys(self._formats.key, other._formats.key)
        formats = self._result_formats(make, value)
        rows = _native.join_tables(self._rows, other._rows, None if on is None else self._graph.function(on),
                                   self._graph.function(make, 2, check=check_value), kind, formats.value._codec,
                                   self._graph.store(store, formats))
        joined = self._derived(rows, formats, store, "join", kind, other._steps, on, make)
        if on is not None and not as_store(store).name:
            remember_store_steps(self._graph.native, store, joined._steps)
        return joined

    def _derived(self, rows: _native.Rows, formats: Formats, store: Store | str, *step: object) -> Table:
        steps = (*self._steps, *step)
        if as_store(store).name:
            remember_store_steps(self._graph.native, store, steps)
        return Table(self._graph, rows, formats, steps)


class GlobalTable(Generic[K, V]):
    """A table that every instance holds in full, for `Stream.join` by any key: Kafka's GlobalKTable."""

    def __init__(self, graph: Graph, rows: _native.Rows) -> None:
        self._graph = graph
        self._rows = rows
