"""The processors behind `Stream.map_batches` and `Stream.map_async`.

Waiting records are kept in a store, which is committed with their offsets. So both steps keep the application's
guarantee, and a commit never waits for a batch. Closing the application finishes the batches.
"""

import asyncio
import base64
import functools
import json
import os
import threading
from collections.abc import Awaitable, Callable, Iterable
from datetime import timedelta
from typing import Any, NamedTuple

from .. import _native
from ._graph import Formats
from ._keys import KeySerde
from ._options import to_ms
from ._processors import Processor
from ._records import Headers, Record
from ._results import check_value
from ._serdes import ChosenKeys, WindowedKeys

# A batch waits up to a tenth longer than it should.
_CHECKS_PER_WAIT = 10


class Failure:
    """In place of a record's result."""

    def __init__(self, exception: BaseException) -> None:
        self.exception = exception
        # Raising it for each record of a batch would lengthen the traceback each time.
        self.traceback = exception.__traceback__


class BatchRule(NamedTuple):
    compute: Callable[[list[Record]], list[Any]]
    """Returns a result or a Failure for each record."""
    size: int
    wait: timedelta
    has_distinct_keys: bool
    takes_nulls: bool
    function: object
    """The program's own, for messages."""


# It precedes the digits of a waiting record's integer key. No text has this byte.
_INTEGER_MARK = b"\xff"


class _Waiting(NamedTuple):
    number: int
    key: bytes | None
    value: bytes | None
    timestamp_ms: int
    headers: Headers


def _to_text(data: bytes | None) -> str | None:
    return None if data is None else base64.b64encode(data).decode()


def _to_bytes(text: str | None) -> bytes | None:
    return None if text is None else base64.b64decode(text)


class Batcher(Processor):
    """Its store has INT64 keys in the order of arrival, and bytes as values: a line of JSON, then the record's value."""

    def __init__(self, rule: BatchRule, store: str, formats: Formats) -> None:
        self._rule = rule
        self._store_name = store
        self._formats = formats
        # A key with several encodings is written anew, because the stores of later steps have it in that form.
        self._copies_keys = not isinstance(formats.key, (KeySerde, WindowedKeys))
        self._waiting: list[_Waiting] = []
        self._keys: set[bytes | None] = set()
        self._due_ms = 0
        self._earliest_ms = 0

    def init(self) -> None:
        self._store = self.context.store(self._store_name)
        for number, row in self._store.scan():
            line, value = row.split(b"\n", 1)
            key, has_value, timestamp_ms, headers = json.loads(line)
            self._add(_Waiting(number, _to_bytes(key), value if has_value else None, timestamp_ms,
                               [(name, _to_bytes(text)) for name, text in headers]))
        interval = timedelta(milliseconds=max(1, to_ms(self._rule.wait) // _CHECKS_PER_WAIT))
        self.context.every(interval, self._run_if_due, clock="wall_clock")
        _native.on_stop(self.context._handle, self._run)

    def process(self, record: Record) -> None:
        handle, keys = self.context._handle, self._formats.key
        key = _native.encode_current(handle, True, keys._codec) if self._copies_keys else keys.encode(record.key)
        value = _native.encode_current(handle, False, self._formats.value._codec)
        if key is not None and isinstance(keys, ChosenKeys) and not isinstance(record.key, str):
            key = _INTEGER_MARK + key
        if self._rule.has_distinct_keys and key is not None and key in self._keys:
            self._run()
        number = self._waiting[-1].number + 1 if self._waiting else 0
        headers = [(name, _to_text(data)) for name, data in record.headers]
        line = json.dumps([_to_text(key), value is not None, record.timestamp_ms, headers])
        self._store.put(number, b"%s\n%s" % (line.encode(), value or b""))
        self._add(_Waiting(number, key, value, record.timestamp_ms, record.headers))
        if len(self._waiting) >= self._rule.size:
            self._run()

    def _add(self, waiting: _Waiting) -> None:
        if not self._waiting:
            self._due_ms = self.context.wall_clock_ms + to_ms(self._rule.wait)
        if not self._waiting or waiting.timestamp_ms < self._earliest_ms:
            self._earliest_ms = waiting.timestamp_ms
            _native.hold_records(self.context._handle, self._earliest_ms)
        self._waiting.append(waiting)
        self._keys.add(waiting.key)

    def _run_if_due(self, now_ms: int) -> None:
        if self._waiting and now_ms >= self._due_ms:
            self._run()

    def _run(self) -> None:
        waiting, self._waiting = self._waiting, []
        self._keys.clear()
        # An earlier version of the program may have left a larger batch.
        for start in range(0, len(waiting), self._rule.size):
            batch = waiting[start:start + self._rule.size]
            for each, result in zip(batch, self._results_of(batch), strict=True):
                self._store.erase(each.number)
                _native.run_for_stored(self.context._handle, self._store_name, self._key_bytes(each.key), each.value,
                                       each.timestamp_ms, each.headers, functools.partial(self._forward, each, result))
        _native.hold_records(self.context._handle, None)

    def _results_of(self, batch: list[_Waiting]) -> list[Any]:
        results: list[Any] = [None] * len(batch)
        records: dict[int, Record] = {}
        for index, each in enumerate(batch):
            if each.value is None and not self._rule.takes_nulls:
                continue
            try:
                records[index] = Record(self._decode_key(each.key), self._formats.value.decode(each.value),
                                        each.timestamp_ms)
            except Exception as exception:
                results[index] = Failure(exception)
        for index, result in zip(records, self._rule.compute(list(records.values())) if records else [], strict=True):
            results[index] = result
        return results

    def _key_bytes(self, stored: bytes | None) -> bytes | None:
        return stored.removeprefix(_INTEGER_MARK) if stored and isinstance(self._formats.key, ChosenKeys) else stored

    def _decode_key(self, stored: bytes | None) -> Any:
        if stored is None or not isinstance(self._formats.key, ChosenKeys):
            return self._formats.key.decode(stored)
        return int(stored[1:]) if stored.startswith(_INTEGER_MARK) else stored.decode()

    def _forward(self, waiting: _Waiting, result: Any) -> None:
        if isinstance(result, Failure):
            raise result.exception.with_traceback(result.traceback)
        result = check_value(result, waiting.value is not None, self._rule.function)
        copies_key = self._copies_keys and not isinstance(self._formats.key, ChosenKeys)
        key, codec = (waiting.key, self._formats.key._codec) if copies_key else (self._decode_key(waiting.key), None)
        _native.forward(self.context._handle, False, key, result, waiting.timestamp_ms, waiting.headers, codec)


def compute_batch(change: Callable[[list[Any]], Iterable[Any]], records: list[Record]) -> list[Any]:
    try:
        returned = change([record.value for record in records])
        if returned is None:
            raise TypeError("the function returned None instead of a list: if it has no results, return its argument")
        if isinstance(returned, (str, bytes, dict)) or not isinstance(returned, Iterable):
            raise TypeError(f"the function must return a list of results, and returned a {type(returned).__name__}")
        results = list(returned)
        if len(results) != len(records):
            raise ValueError(f"the function returned {len(results)} results for {len(records)} values")
    except Exception as exception:
        return [Failure(exception)] * len(records)
    return results


_loops: dict[int, asyncio.AbstractEventLoop] = {}
_loops_lock = threading.Lock()


def _event_loop() -> asyncio.AbstractEventLoop:
    """One for the whole process, so that all tasks can share a client that is bound to its loop."""
    with _loops_lock:
        if os.getpid() not in _loops:
            loop = _loops[os.getpid()] = asyncio.new_event_loop()
            threading.Thread(target=loop.run_forever, name="moldau-async", daemon=True).start()
        return _loops[os.getpid()]


def compute_concurrently(change: Callable[[Record], Awaitable[Any]], records: list[Record]) -> list[Any]:
    async def compute(record: Record) -> Any:
        try:
            return await change(record)
        except BaseException as exception:
            # SystemExit would end the loop's thread. The stream thread raises it instead.
            return Failure(exception)

    async def compute_all() -> list[Any]:
        return await asyncio.gather(*map(compute, records))

    return asyncio.run_coroutine_threadsafe(compute_all(), _event_loop()).result()
