"""The processor behind `Stream.map_with_state`."""

from ._graph import Function
from ._processors import Processor
from ._records import Record
from ._results import check_value
from ._serdes import Serde
from ._support import DELETE


class StatefulMapper(Processor):
    """`first` is encoded, so that every key begins with an object of its own."""

    def __init__(self, change: Function, takes_key: bool, store: str, serde: Serde, first: bytes | None) -> None:
        self._change = change
        self._takes_key = takes_key
        self._store_name = store
        self._serde = serde
        self._first = first

    def init(self) -> None:
        self._store = self.context.store(self._store_name)

    def process(self, record: Record) -> None:
        if record.key is None:
            raise ValueError("map_with_state needs a key, and this record has none: call select_key before it")
        state = self._store.get(record.key)
        if state is None:
            state = self._serde.decode(self._first)
        pair = self._change(state, record.key, record.value) if self._takes_key else self._change(state, record.value)
        if not isinstance(pair, tuple) or len(pair) != 2:
            raise TypeError(f"the function must return a tuple of the new state and the result, not {pair!r:.80}")
        result = check_value(pair[1], record.value is not None, self._change)
        self._store.put(record.key, None if pair[0] is DELETE else pair[0])
        self.context.forward_value(result)
