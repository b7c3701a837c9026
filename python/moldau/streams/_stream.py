"""Streams of records, and their steps."""

import dataclasses
import functools
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from datetime import timedelta
from typing import Any, Generic, overload

from .. import _native
from ._batches import Batcher, BatchRule, compute_batch, compute_concurrently
from ._fingerprints import reads_field, remember_store_steps
from ._graph import INNER, LEFT, OUTER, Formats, Function, Graph, count_parameters
from ._grouped import GroupedStream
from ._keys import unite_keys
from ._options import JoinWindows, Store, as_store, to_ms
from ._processors import Processor, processor_starter
from ._records import Headers, Record, RecordDetails
from ._results import Check, check_pair, check_pairs, check_value, check_values
from ._rows import ROW_KEYS
from ._serdes import (BYTES, COUNTS, INT64, JSON, ONLY_TEXT, TEXT, Json, JsonTuples, SerdeLike, as_serde, first_serde,
                      reads_floats, result_serde)
from ._stateful import StatefulMapper
from ._support import Delete
from ._table import GlobalTable, Table
from ._types import K2, K, R, Untyped, V, W


def OTHERWISE(value: object) -> bool:
    """The last condition of `branch`. It takes every record, null values too."""
    return True


class Stream(Generic[K, V]):
    """Records on their way: Kafka's KStream. Each step returns the next stream.

    A function takes `(value)` or `(key, value)`. It runs on the application's threads, and its exceptions go to
    `on_processing_error`. It isn't called for a null value, unless the stream was read with `nulls=True`: `map_values`
    and `peek` pass such a record on, and other steps drop it. A null key is None.

    A function that maps or joins returns DELETE for a tombstone. None is an error, unless the value was null.

    `key=` and `value=` name the serdes of a step's results, which later topics and stores use. `name=` is the node's name
    in `describe()`. For type checkers, `Stream[K, V]` has keys of `K` and values of `V`.
    """

    def __init__(self, graph: Graph, at: _native.Position, formats: Formats, nulls: bool,
                 changes_key: bool = False, is_computed: bool = False, key_choice: object = "record key") -> None:
        # The function of the `select_key` that has chosen the keys, or None after another change of key.
        self._key_choice = None if changes_key else key_choice
        # The values are results of the program's functions, and no copies of a topic's bytes.
        self._is_computed = is_computed
        self._row_steps = graph.row_steps.get(at)
        self._graph = graph
        self._at = _native.with_codecs(at, graph.keys(formats.key)._codec, formats.value._codec, changes_key)
        self._formats = formats
        self._nulls = nulls

    @overload
    def filter(self, keep: Callable[[V], object], *, name: str = "") -> Stream[K, V]: ...
    @overload
    def filter(self, keep: Callable[[K, V], object], *, name: str = "") -> Stream[K, V]: ...

    def filter(self, keep: Function, *, name: str = "") -> Stream:
        """Keeps the records for which `keep` returns a true value."""
        return self._next(self._step("FILTER", keep, name), self._formats)

    @overload
    def map(self, change: Callable[[V], tuple[K2, R] | list[Any]], *, key: SerdeLike = None, value: SerdeLike = None,
            name: str = "") -> Stream[K2, R]: ...
    @overload
    def map(self, change: Callable[[K, V], tuple[K2, R] | list[Any]], *, key: SerdeLike = None, value: SerdeLike = None,
            name: str = "") -> Stream[K2, R]: ...

    def map(self, change: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream:
        """Replaces each record by the pair of key and value that `change` returns."""
        return self._computed(self._step("MAP", change, name, check_pair), self._new_formats(key, value), changes_key=True)

    @overload
    def map_values(self, change: Callable[[V], R], *, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...
    @overload
    def map_values(self, change: Callable[[K, V], R], *, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...

    def map_values(self, change: Function, *, value: SerdeLike = None, name: str = "") -> Stream:
        """Replaces each value and keeps the key, so that no repartition topic is needed."""
        return self._computed(self._step("MAPVALUES", change, name, check_value), self._result_formats(change, value))

    @overload
    def flat_map(self, change: Callable[[V], Iterable[tuple[K2, R] | list[Any]]], *, key: SerdeLike = None,
                 value: SerdeLike = None, name: str = "") -> Stream[K2, R]: ...
    @overload
    def flat_map(self, change: Callable[[K, V], Iterable[tuple[K2, R] | list[Any]]], *, key: SerdeLike = None,
                 value: SerdeLike = None, name: str = "") -> Stream[K2, R]: ...

    def flat_map(self, change: Function, *, key: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream:
        """Makes any number of records of each: `change` returns or yields pairs of key and value."""
        at = self._step("FLATMAP", change, name, check_pairs)
        return self._computed(at, self._new_formats(key, value), changes_key=True)

    @overload
    def flat_map_values(self, change: Callable[[V], Iterable[R]],
                        *, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...
    @overload
    def flat_map_values(self, change: Callable[[K, V], Iterable[R]],
                        *, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...

    def flat_map_values(self, change: Function, *, value: SerdeLike = None, name: str = "") -> Stream:
        """Makes any number of records of each, with its key: `change` returns or yields their values."""
        formats = Formats(self._formats.key, as_serde(value, self._graph.defaults.value))
        return self._computed(self._step("FLATMAPVALUES", change, name, check_values), formats)

    @overload
    def map_with_state(self, first: Untyped, change: Callable[[Any, V], tuple[Any, R]], store: Store | str, *,
                       state: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...
    @overload
    def map_with_state(self, first: Untyped, change: Callable[[Any, K, V], tuple[Any, R]], store: Store | str, *,
                       state: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...
    @overload
    def map_with_state(self, first: W, change: Callable[[W, V], tuple[W | Delete | None, R]], store: Store | str, *,
                       state: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...
    @overload
    def map_with_state(self, first: W, change: Callable[[W, K, V], tuple[W | Delete | None, R]], store: Store | str, *,
                       state: SerdeLike = None, value: SerdeLike = None, name: str = "") -> Stream[K, R]: ...

    def map_with_state(self, first: object, change: Function, store: Store | str, *, state: SerdeLike = None,
                       value: SerdeLike = None, name: str = "") -> Stream[K, Any]:
        """Replaces each value, with a state for each key that begins as a copy of `first`.

        `change(state, value)` or `change(state, key, value)` returns a tuple of the new state and the result. The state
        DELETE or None removes the key from the store. `state=` is the store's serde, as `value=` is for `aggregate`.
        """
        serde = self._graph.aggregate_serde(first, state)
        options = as_store(store)
        self._add_store(options, Formats(self._formats.key, serde), has_any_keys=False)
        self._remember_key_choice(options)
        start = first_serde(first, serde)
        make = functools.partial(StatefulMapper, change, count_parameters(change, 2, 3) == 3, options.name, start,
                                 start.encode(first))
        gathered = self._next(_native.gather_keys(self._at, options.name), self._formats)
        return gathered.process_values(make, stores=[options.name], value=value, name=name)

    def map_batches(self, change: Callable[[list[V]], Iterable[R]], *, size: int, wait: timedelta,
                    store: Store | str = "", value: SerdeLike = None, name: str = "") -> Stream[K, R]:
        """As `map_values`, for many records at once: `change` takes a list of values, and returns a result for each.

        A task calls it once `size` records are waiting, or `wait` after the first of them by the wall clock. They wait
        in `store`, and keep their order, keys, timestamps and headers. An exception fails every record of the batch.
        """
        count_parameters(change, 1, 1)
        rule = BatchRule(functools.partial(compute_batch, change), size, wait, False, self._nulls, change)
        results = result_serde(change, value, self._graph.defaults.value, returns_list=True)
        return self._batched(rule, store, Formats(self._formats.key, results), name)

    def map_async(self, change: Callable[..., Awaitable[R]], *, concurrency: int = 16,
                  wait: timedelta = timedelta(milliseconds=20), store: Store | str = "", value: SerdeLike = None,
                  name: str = "") -> Stream[K, R]:
        """As `map_values`, with an `async` function. Calls for one key never overlap, and the results keep their order.

        Each task collects up to `concurrency` records, for `wait` at most, as `map_batches` does. Then it runs their
        calls together, on an event loop that the whole process shares. Give the calls a timeout: the task waits for them.
        """
        takes_key = count_parameters(change, 1, 2, is_awaited=True) == 2

        def call(record: Record) -> Awaitable[R]:
            return change(record.key, record.value) if takes_key else change(record.value)

        rule = BatchRule(functools.partial(compute_concurrently, call), concurrency, wait, True, self._nulls, change)
        return self._batched(rule, store, self._result_formats(change, value), name)

    @overload
    def select_key(self, choose: Callable[[V], R], *, key: SerdeLike = None, name: str = "") -> Stream[R, V]: ...
    @overload
    def select_key(self, choose: Callable[[K, V], R], *, key: SerdeLike = None, name: str = "") -> Stream[R, V]: ...

    def select_key(self, choose: Function, *, key: SerdeLike = None, name: str = "") -> Stream:
        """Gives each record the key that `choose` returns."""
        formats = Formats(result_serde(choose, key, self._graph.default_key(self._formats.key)), self._formats.value)
        keyed = self._next(self._step("KEY-SELECT", choose, name), formats, changes_key=True)
        keyed._key_choice = choose
        return keyed

    @overload
    def peek(self, look: Callable[[V], object], *, name: str = "") -> Stream[K, V]: ...
    @overload
    def peek(self, look: Callable[[K, V], object], *, name: str = "") -> Stream[K, V]: ...

    def peek(self, look: Function, *, name: str = "") -> Stream:
        """Calls `look` for each record, and passes the record on."""
        return self._next(self._step("PEEK", look, name), self._formats)

    @overload
    def for_each(self, look: Callable[[V], object], *, name: str = "") -> None: ...
    @overload
    def for_each(self, look: Callable[[K, V], object], *, name: str = "") -> None: ...

    def for_each(self, look: Function, *, name: str = "") -> None:
        """Calls `look` for each record, as the last step."""
        self._step("FOREACH", look, name)

    def branch(self, *conditions: Function) -> list[Stream[K, V]]:
        """Splits the stream: each record goes to the first condition that holds, or nowhere.

            large, small = orders.branch(field("amount") > 1000, OTHERWISE)
        """
        names = ["0" if each is OTHERWISE else str(number) for number, each in enumerate(conditions, 1)]
        return self._split("", list(zip(names, conditions)))

    def branch_as(self, name: str, conditions: Mapping[str, Function]) -> dict[str, Stream[K, V]]:
        """As `branch`, with names for the splitter and its branches."""
        return dict(zip(conditions, self._split(name, list(conditions.items()))))

    def merge(self, other: Stream[Any, W], *, name: str = "") -> Stream[K, V | W]:
        """Both streams in one, with the serdes of this one, and without any order between them."""
        self._graph.check_same(other._graph)
        unite_keys(self._formats.key, other._formats.key)
        return Stream(self._graph, _native.merge(self._at, other._at, name), self._formats, self._nulls,
                      not self._formats.key._writes_like(other._formats.key), self._is_computed and other._is_computed,
                      self._key_choice)

    def serialized_with(self, *, key: SerdeLike = None, value: SerdeLike = None) -> Stream[K, V]:
        """The same records with other serdes. After a new key serde, the next grouping or join repartitions."""
        formats = Formats(as_serde(key, self._formats.key), as_serde(value, self._formats.value))
        return self._next(self._at, formats, changes_key=not formats.key._writes_like(self._formats.key))

    def repartition(self, name: str = "", partitions: int | None = None) -> Stream[K, V]:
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

    def to_table(self, store: Store | str = "") -> Table[K, V]:
        """A table of each key's last value."""
        values = (self._graph.lossless if self._is_computed else self._graph.state_serde)(self._formats.value)
        rows = self._next(self._at, Formats(self._formats.key, values))
        table = _native.to_table(rows._at, self._graph.store(store, rows._formats))
        if self._row_steps is not None and as_store(store).name:
            remember_store_steps(self._graph.native, store, self._row_steps)
        else:
            self._remember_key_choice(store)
        return Table(self._graph, table, rows._formats)

    def process(self, processor: Callable[[], Processor], *, stores: Sequence[str] = (), key: SerdeLike = None,
                value: SerdeLike = None, name: str = "") -> Stream:
        """Sends each record through a `Processor`, which may use the named stores. Every task calls `processor()`."""
        at = self._process(processor, False, stores, name)
        return self._computed(at, self._new_formats(key, value), changes_key=True)

    def process_values(self, processor: Callable[[], Processor], *, stores: Sequence[str] = (), value: SerdeLike = None,
                       name: str = "") -> Stream:
        """As `process`, for a processor that calls only `forward_value`, so that no repartition topic is needed."""
        formats = Formats(self._formats.key, as_serde(value, self._graph.defaults.value))
        return self._computed(self._process(processor, True, stores, name), formats)

    def group_by_key(self) -> GroupedStream[K, V]:
        """Gathers the records of each key, for aggregates and windows."""
        return GroupedStream(self._graph, self._at, self._formats, self._nulls, key_choice=self._key_choice)

    @overload
    def group_by(self, choose: Callable[[V], K2], *, key: SerdeLike = None, name: str = "") -> GroupedStream[K2, V]: ...
    @overload
    def group_by(self, choose: Callable[[K, V], K2], *, key: SerdeLike = None, name: str = "") -> GroupedStream[K2, V]: ...

    def group_by(self, choose: Function, *, key: SerdeLike = None, name: str = "") -> GroupedStream:
        """Gathers the records by the key that `choose` returns."""
        return self.select_key(choose, key=key, name=name).group_by_key()

    @overload
    def join(self, other: Stream[Any, W] | Table[Any, W] | GlobalTable[Any, W], make: Callable[[V, W], R],
             windows: JoinWindows | None = None, *, on: Function | None = None, grace: timedelta | None = None,
             value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...
    @overload
    def join(self, other: Stream[Any, W] | Table[Any, W] | GlobalTable[Any, W], make: Callable[[K, V, W], R],
             windows: JoinWindows | None = None, *, on: Function | None = None, grace: timedelta | None = None,
             value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...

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

    @overload
    def left_join(self, other: Stream[Any, W] | Table[Any, W] | GlobalTable[Any, W], make: Callable[[V, W | None], R],
                  windows: JoinWindows | None = None, *, on: Function | None = None, grace: timedelta | None = None,
                  value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...
    @overload
    def left_join(self, other: Stream[Any, W] | Table[Any, W] | GlobalTable[Any, W], make: Callable[[K, V, W | None], R],
                  windows: JoinWindows | None = None, *, on: Function | None = None, grace: timedelta | None = None,
                  value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...

    def left_join(self, other: Stream | Table | GlobalTable, make: Function, windows: JoinWindows | None = None, *,
                  on: Function | None = None, grace: timedelta | None = None, value: SerdeLike = None, name: str = "",
                  store: str = "") -> Stream:
        """As `join`, and a record of this stream without a partner is joined with None."""
        return self._join(LEFT, other, make, windows, on, grace, value, name, store)

    @overload
    def outer_join(self, other: Stream[Any, W], make: Callable[[V | None, W | None], R], windows: JoinWindows, *,
                   value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...
    @overload
    def outer_join(self, other: Stream[Any, W], make: Callable[[K, V | None, W | None], R], windows: JoinWindows, *,
                   value: SerdeLike = None, name: str = "", store: str = "") -> Stream[K, R]: ...

    def outer_join(self, other: Stream, make: Function, windows: JoinWindows, *, value: SerdeLike = None, name: str = "",
                   store: str = "") -> Stream:
        """As `left_join`, for the records of both streams."""
        if not isinstance(other, Stream):
            raise TypeError("an outer join of a stream needs another stream")
        return self._join(OUTER, other, make, windows, None, None, value, name, store)

    def _remember_key_choice(self, store: Store | str) -> None:
        if self._key_choice is not None and as_store(store).name:
            remember_store_steps(self._graph.native, store, self._key_choice, reads_field(self._key_choice))

    def _next(self, at: _native.Position, formats: Formats, changes_key: bool = False) -> Stream:
        return Stream(self._graph, at, formats, self._nulls, changes_key, self._is_computed, self._key_choice)

    def _computed(self, at: _native.Position, formats: Formats, changes_key: bool = False) -> Stream:
        return Stream(self._graph, at, formats, self._nulls, changes_key, True, self._key_choice)

    def _step(self, kind: str, function: Function, name: str, check: Check | None = None) -> _native.Position:
        at = _native.stream_step(self._at, kind, self._graph.function(function, nulls=self._nulls, check=check), name)
        if self._row_steps is not None:
            self._graph.row_steps[at] = self._row_steps if kind == "PEEK" else (*self._row_steps, kind, function)
        return at

    def _new_formats(self, key: SerdeLike, value: SerdeLike) -> Formats:
        return Formats(as_serde(key, self._graph.default_key(self._formats.key)),
                       as_serde(value, self._graph.defaults.value))

    def _result_formats(self, function: Function, value: SerdeLike) -> Formats:
        return Formats(self._formats.key, result_serde(function, value, self._graph.defaults.value))

    def _split(self, name: str, branches: Sequence[tuple[str, Function]]) -> list[Stream]:
        tests = [None if each is OTHERWISE else self._graph.function(each, nulls=self._nulls) for _, each in branches]
        splitter = _native.split(self._at, tests, name)
        return [self._next(_native.branch(splitter, suffix), self._formats) for suffix, _ in branches]

    def _sink(self, topic: str | Function, key: SerdeLike, value: SerdeLike, name: str) -> Formats:
        formats = Formats(as_serde(key, self._formats.key), as_serde(value, self._formats.value))
        keys = self._graph.keys(formats.key)
        values = formats.value._value_output_codec()
        if formats.value is COUNTS:
            values, formats = _native.count_codec(self._graph.native), Formats(formats.key, JSON)
        _native.sink(_native.with_codecs(self._at, keys._output_codec(), values, False), topic, name)
        return Formats(*(Json(floats=reads_floats(each)) if isinstance(each, JsonTuples) else each for each in formats))

    def _process(self, processor: Callable[[], Processor], keeps_key: bool, stores: Sequence[str],
                 name: str) -> _native.Position:
        if isinstance(stores, str):
            raise TypeError(f"stores is a list of names: [{stores!r}]")
        # A processor may forward one object several times, or keep it.
        _native.copy_arguments(self._graph.native)
        start = self._graph.function(processor_starter(self._graph, processor, keeps_key), nulls=self._nulls)
        return _native.process(self._at, start, "PROCESSVALUES" if keeps_key else "PROCESSOR", stores, name)

    def _batched(self, rule: BatchRule, store: Store | str, formats: Formats, name: str) -> Stream:
        if not isinstance(rule.size, int) or rule.size < 1 or to_ms(rule.wait) < 1:
            raise ValueError("the number of records and the time to wait must be above 0")
        options = as_store(store)
        if not options.name:
            options = dataclasses.replace(options, name=f"BATCH-{self._graph.batch_steps}")
            self._graph.batch_steps += 1
        self._add_store(options, Formats(INT64, BYTES), has_any_keys=True)
        _native.copy_arguments(self._graph.native)
        waiting = Formats(self._graph.keys(self._formats.key), self._formats.value)
        make = functools.partial(Batcher, rule, options.name, waiting)
        start = self._graph.function(processor_starter(self._graph, make, False), nulls=True)
        return self._computed(_native.process(self._at, start, "BATCH", [options.name], name), formats)

    def _add_store(self, options: Store, formats: Formats, has_any_keys: bool) -> None:
        if not options.name or options.retention is not None or options.history is not None:
            raise ValueError("this step's store needs a name, and has neither a retention nor a history")
        _native.add_store(self._graph.native, self._graph.store(options, formats),
                          self._graph.keys(formats.key)._codec, formats.value._codec, has_any_keys)

    def _join(self, kind: int, other: Stream | Table | GlobalTable, make: Function, windows: JoinWindows | None,
              on: Function | None, grace: timedelta | None, value: SerdeLike, name: str, store: str) -> Stream:
        self._graph.check_same(other._graph)
        if isinstance(other, Table) and other._formats.key is ROW_KEYS and TEXT._writes_like(self._formats.key):
            with_row_keys = self._next(self._at, Formats(ROW_KEYS, self._formats.value))
            return with_row_keys._join(kind, other, make, windows, on, grace, value, name, store)
        if not isinstance(other, GlobalTable) and isinstance(other._formats.key, Json) and self._formats.key is TEXT:
            with_text_keys = self._next(self._at, Formats(ONLY_TEXT, self._formats.value))
            return with_text_keys._join(kind, other, make, windows, on, grace, value, name, store)
        joiner = self._graph.function(make, 2, check=check_value)
        if isinstance(other, Stream) and isinstance(windows, JoinWindows) and on is None and grace is None:
            self._graph.warn_of_keys(self._formats.key)
            unite_keys(self._formats.key, other._formats.key)
            # One record may meet several partners.
            _native.copy_arguments(self._graph.native)
            at = _native.join_streams(self._at, other._at, joiner, kind, windows.before_ms, windows.after_ms,
                                      windows.grace_ms, name, store)
        elif isinstance(other, Table) and windows is None and on is None and not store:
            at = _native.join_table(self._at, other._rows, joiner, kind, None if grace is None else to_ms(grace), name)
        elif isinstance(other, GlobalTable) and windows is None and grace is None and not store:
            choose = self._graph.function((lambda key, _: key) if on is None else on, nulls=self._nulls)
            at = _native.join_global_table(self._at, other._rows, choose, joiner, kind, name)
        elif on is not None and not isinstance(other, GlobalTable):
            raise TypeError("a stream's join takes on= only with a global table: call select_key with that function first")
        else:
            raise TypeError("a join with a stream needs windows, such as within(...), and may have store=; one with a "
                            "table may have grace=; one with a global table may have on=")
        return self._computed(at, self._result_formats(make, value))
