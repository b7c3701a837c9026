"""The state that a builder shares with its streams and tables."""

import annotationlib
import inspect
from collections.abc import Callable
from typing import Any, NamedTuple

from .. import _native
from ._fields import NativeStep, Operation
from ._keys import KeySerde
from ._options import Store, as_store
from ._results import Check, with_check
from ._rows import ROW_KEYS
from ._serdes import TEXT, TEXT_KEYS, ChosenKeys, Json, Serde, SerdeLike, WindowedKeys, aggregate_serde

Function = Callable[..., Any]
INNER, LEFT, OUTER = range(3)


class Formats(NamedTuple):
    key: Serde
    value: Serde


def count_parameters(function: Function, least: int, most: int, *, is_awaited: bool = False) -> int:
    """The number of arguments to call a step's function with. Raises TypeError if no number in that range fits."""
    if not callable(function):
        raise TypeError(f"expected a function, not {function!r}")
    called = function if inspect.isroutine(function) else type(function).__call__
    is_async = inspect.iscoroutinefunction(function) or inspect.iscoroutinefunction(called)
    if (is_async and not is_awaited) or inspect.isasyncgenfunction(function):
        raise TypeError(f"{function!r} is async, and this step can't await it: use map_async")
    try:
        # An annotation may name what only type checkers know, so it stays text.
        signature = inspect.signature(function, annotation_format=annotationlib.Format.STRING)
    except ValueError:
        # Some built-in functions have none.
        return least
    for count in range(least, most + 1):
        try:
            signature.bind(*[None] * count)
        except TypeError:
            continue
        return count
    raise TypeError(f"this step calls its function with {' or '.join(map(str, range(least, most + 1)))} arguments, "
                    f"but it takes {signature}")


class Graph:
    def __init__(self, defaults: Formats, native: _native.Topology) -> None:
        self.native = native
        self.defaults = defaults
        self.inputs: dict[str, Formats] = {}
        self.patterns: dict[str, Formats] = {}
        self.outputs: dict[str, Formats] = {}
        self.stores: dict[str, Formats] = {}
        self.versioned_stores: set[str] = set()
        self.batch_steps = 0
        # Of the streams that come from a table: the steps so far, for the fingerprint of a `to_table`.
        self.row_steps: dict[_native.Position, tuple[object, ...]] = {}
        self._key_serdes: dict[Serde, KeySerde] = {}

    def keys(self, serde: Serde) -> Serde:
        """The serde with which keys of this format go to topics and stores."""
        if serde is TEXT:
            return TEXT_KEYS
        if not serde._has_several_encodings:
            return serde
        if serde not in self._key_serdes:
            self._key_serdes[serde] = KeySerde(self.native, serde)
        return self._key_serdes[serde]

    def default_key(self, before: Serde) -> Serde:
        """For a step that gives records a new key. The keys of rows stay text, whichever column they come from."""
        if self.defaults.key is not TEXT:
            return self.defaults.key
        return ROW_KEYS if before is ROW_KEYS else ChosenKeys()

    def function(self, function: Function, arguments: int = 1, *, nulls: bool = False,
                 may_take_key: bool = True, check: Check | None = None) -> _native.Function:
        """A function takes `arguments`, or the key too if it needs one more. `check` sees its results."""
        called = function._function if isinstance(function, NativeStep) else function
        if check is not None:
            called = with_check(function, check, joins=arguments == 2)
        if isinstance(function, NativeStep):
            if (arguments == 2) != (Operation.ADD <= function._operation <= Operation.MERGE_MEANS):
                raise TypeError("this step's function takes two values, which a field or a condition doesn't")
            return _native.function(self.native, called, False, nulls, function._operation, function._path,
                                    function._operand)
        takes_key = count_parameters(function, arguments, arguments + may_take_key) > arguments
        return _native.function(self.native, called, takes_key, nulls, Operation.NONE, (), b"")

    def store(self, given: Store | str, formats: Formats) -> Store:
        """Remembers a named store's formats, for processors, queries and tests."""
        store = as_store(given)
        self.warn_of_keys(formats.key)
        if store.name:
            self.stores[store.name] = Formats(self.keys(formats.key), formats.value)
            if store.history is not None:
                self.versioned_stores.add(store.name)
        return store

    def warn_of_keys(self, serde: Serde) -> None:
        """For a step that keeps rows by keys of this serde."""
        while isinstance(serde, (WindowedKeys, KeySerde)):
            serde = serde.inner if isinstance(serde, WindowedKeys) else serde.serde
        if serde._key_warning:
            _native.warn(self.native, serde._key_warning)

    def state_serde(self, serde: Serde) -> Serde:
        """For a store of a step's results. Rows that are copied from a topic may well have further members.

        For an aggregate with a topic's serde, commits record the members instead.
        """
        sources = (*self.inputs.values(), *self.patterns.values())
        is_plain_json = isinstance(serde, Json) and serde._of is None
        return serde if not is_plain_json and any(serde is each.value for each in sources) else self.lossless(serde)

    def lossless(self, serde: Serde) -> Serde:
        """For rows that only the program writes."""
        return serde._lossless()

    def aggregate_serde(self, first: object, given: SerdeLike) -> Serde:
        return aggregate_serde(first, given, self.defaults.value)

    def formats_of_store(self, name: str) -> Formats:
        if name not in self.stores:
            raise ValueError(f"the topology has no store named {name!r}; it has {sorted(self.stores)}")
        return self.stores[name]

    def check_same(self, other: Graph) -> None:
        if other is not self:
            raise ValueError("streams and tables of different builders can't be combined")
