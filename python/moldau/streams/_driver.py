"""Runs a topology in a test."""

import contextlib
import contextvars
import re
import threading
from collections.abc import Iterable, Iterator
from datetime import timedelta
from typing import Any

from .. import _native
from ._builder import Builder
from ._engine import LOG
from ._errors import ErrorPolicy, OnError, StreamsError, native_policy
from ._graph import Formats
from ._options import to_ms
from ._records import Headers, Record, Windowed
from ._serdes import SerdeLike, as_serde


def _decoded(records: Iterable[tuple[bytes | None, bytes | None, int, Headers]], formats: Formats) -> list[Record]:
    return [Record(formats.key.decode(key), formats.value.decode(value), timestamp_ms, headers or ())
            for key, value, timestamp_ms, headers in records]


def _hashable(key: Any) -> Any:
    if isinstance(key, Windowed):
        return Windowed(_hashable(key.key), key.start_ms, key.end_ms)
    return tuple(map(_hashable, key)) if isinstance(key, list) else key


class TopologyDriver:
    """Runs a topology without a broker, on the caller's thread and in virtual time: Kafka's TopologyTestDriver.

        driver = TopologyDriver(flow)
        driver.send("lines", None, "to be or not to be")
        assert driver.table("counts")["be"] == 2

    Every topic has one partition, and a record is processed to its end before `send` returns. Keys and values use the
    serdes that the topology has for the topic, unless a call names others. A failure that would stop an application
    raises StreamsError. `start_ms` is the wall clock's first time.

    As on an application's threads, functions see neither the caller's decimal context nor its context variables.
    """

    def __init__(self, flow: Builder, *, application_id: str = "test", start_ms: int = 0,
                 on_error: ErrorPolicy = OnError.FAIL, dead_letter_topic: str = "") -> None:
        self._graph = flow._graph
        self._now_ms = start_ms
        self._lock = threading.Lock()
        self._is_closed = False
        self._variables = contextvars.Context()
        self._driver = self._variables.run(_native.driver, flow._graph.native, application_id, start_ms,
                                           native_policy(on_error), dead_letter_topic)
        for warning in _native.warnings(flow._graph.native):
            LOG.warning("%s: %s", application_id, warning)

    def send(self, topic: str, key: object, value: object, timestamp_ms: int | None = None, *,
             headers: Headers = ()) -> None:
        """Writes a record to a topic that the topology reads. Its default timestamp is the wall clock's time."""
        matching = (formats for pattern, formats in self._graph.patterns.items() if re.fullmatch(pattern, topic))
        formats = self._graph.inputs.get(topic) or next(matching, self._graph.defaults)
        self.send_bytes(topic, formats.key.encode(key), formats.value.encode(value), timestamp_ms, headers=headers)

    def send_bytes(self, topic: str, key: bytes | None, value: bytes | None, timestamp_ms: int | None = None, *,
                   headers: Headers = ()) -> None:
        """As `send`, without serdes."""
        with self._exclusive() as driver:
            self._variables.run(_native.driver_send, driver, topic, key, value,
                                self._now_ms if timestamp_ms is None else timestamp_ms, headers)

    def take(self, topic: str, *, key: SerdeLike = None, value: SerdeLike = None) -> list[Record]:
        """The records that were written to a topic since the last call. Internal topics count too."""
        usual = self._graph.outputs.get(topic, self._graph.defaults)
        with self._exclusive() as driver:
            records = _native.driver_take(driver, topic)
        return _decoded(records, Formats(as_serde(key, usual.key), as_serde(value, usual.value)))

    def rows(self, store: str, *, key: SerdeLike = None, value: SerdeLike = None) -> list[Record]:
        """The rows of a store, in its own order."""
        usual = self._graph.stores.get(store, self._graph.defaults)
        with self._exclusive() as driver:
            records = _native.driver_rows(driver, store)
        return _decoded(records, Formats(as_serde(key, usual.key), as_serde(value, usual.value)))

    def table(self, store: str) -> dict[Any, Any]:
        """The values of a store by their keys. A key that is a list becomes a tuple; for dicts as keys, use `rows`."""
        return {_hashable(row.key): row.value for row in self.rows(store)}

    def topics(self) -> list[str]:
        """The topics that have been written to."""
        with self._exclusive() as driver:
            return _native.driver_topics(driver)

    def advance_wall_clock(self, by: timedelta) -> None:
        """Moves the wall clock, and calls the punctuations that are due."""
        with self._exclusive() as driver:
            self._now_ms += to_ms(by)
            self._variables.run(_native.driver_advance, driver, to_ms(by))

    def restart(self) -> None:
        """Discards the processors and restores the stores from their changelogs, as an instance does that takes over."""
        with self._exclusive() as driver:
            self._variables.run(_native.driver_restart, driver)

    def close(self) -> None:
        """Closes the processors, which otherwise happens when the driver is collected. No other call may follow."""
        if self._is_closed:
            return
        with self._exclusive() as driver:
            self._is_closed = True
            self._variables.run(_native.driver_close, driver)

    @contextlib.contextmanager
    def _exclusive(self) -> Iterator[_native.Driver]:
        if not self._lock.acquire(blocking=False):
            raise StreamsError("the driver is busy: neither its topology's functions nor another thread may call it")
        try:
            if self._is_closed:
                raise StreamsError("the driver is closed")
            yield self._driver
        finally:
            self._lock.release()
