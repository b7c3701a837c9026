"""Runs a topology on a cluster."""

import logging
import os
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from typing import Any, Literal, NamedTuple

from .. import _native
from ._builder import Builder, OffsetReset
from ._engine import CLOSE_TIMEOUT_MS, LOG, Engine, wait_for
from ._errors import ErrorPolicy, StreamsError, native_policy
from ._options import to_ms
from ._queries import Partitioner, StoreReader
from ._signals import catching_stop_signals
from ._tls import find_system_certificates

# In the order of the engine's `log_severity`.
_LEVELS = (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)
_GUARANTEES = {"at_least_once": "at_least_once", "exactly_once": "exactly_once_v2", None: None}


class Metrics(NamedTuple):
    """The totals of one instance since its start. The engine updates them once a second."""

    processed: int
    written: int
    dropped: int
    """Records that a step left out: too late for their window, or without a key or value."""
    skipped: int
    dead_letters: int
    restored: int
    commits: int
    lag: int
    tasks: list[str]
    standbys: list[str]
    is_balanced: bool
    prometheus: str
    """All metrics in Prometheus' text format."""


class RestoreProgress(NamedTuple):
    """A store is complete once `position` has reached `end`."""

    store: str
    topic: str
    partition: int
    start: int
    position: int
    end: int


def _property_text(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, timedelta):
        return str(to_ms(value))
    if isinstance(value, (list, tuple)):
        return ",".join(value)
    if not isinstance(value, (str, int, float, os.PathLike)):
        raise TypeError(f"a property can't be {value!r}")
    return str(value)


class Application:
    """A topology at work on a cluster: Kafka's KafkaStreams. Instances with one `application_id` share the work.

    `run()` blocks until Ctrl-C or SIGTERM. `start()` and `with` run it in the background. An application that is still
    running at Python's exit is closed then. Its log goes to the logger `moldau.streams`.

    `properties` takes any property of Streams and its clients by Kafka's name. The other options are short for the
    common ones. `record_cache_bytes` makes aggregates forward only each key's latest result of each commit.

    `on_bad_record` says what becomes of a record that can't be read, processed or written. It is an `OnError`, or a
    function that takes a `FailedRecord` and returns one; the default is FAIL. With DEAD_LETTER and no `dead_letter_topic`,
    the application creates `dlq.APPLICATION_ID`. The next three options replace it for one kind of error.
    `on_state_change(now, before)` and `on_restore(progress)` run on a thread of their own, shortly after the event.
    """

    def __init__(self, flow: Builder, application_id: str, bootstrap_servers: str | Sequence[str], *,
                 guarantee: Literal["at_least_once", "exactly_once", None] = None, threads: int | None = None,
                 state_dir: str | os.PathLike[str] | None = None, commit_interval: timedelta | None = None,
                 offset_reset: OffsetReset = None, standby_replicas: int | None = None,
                 record_cache_bytes: int | None = None, application_server: str | None = None,
                 on_bad_record: ErrorPolicy | None = None,
                 on_read_error: ErrorPolicy | None = None, on_processing_error: ErrorPolicy | None = None,
                 on_write_error: ErrorPolicy | None = None, dead_letter_topic: str | None = None,
                 on_state_change: Callable[[str, str], object] | None = None,
                 on_restore: Callable[[RestoreProgress], object] | None = None,
                 properties: Mapping[str, object] | None = None) -> None:
        if guarantee not in _GUARANTEES:
            raise ValueError(f"guarantee is 'at_least_once' or 'exactly_once', not {guarantee!r}")
        for name, count in (("standby_replicas", standby_replicas), ("record_cache_bytes", record_cache_bytes)):
            if count is not None and not (isinstance(count, int) and count >= 0):
                raise ValueError(f"{name} is an int from 0, not {count!r}")
        options = {"application.id": application_id, "bootstrap.servers": bootstrap_servers,
                   "processing.guarantee": _GUARANTEES[guarantee], "num.stream.threads": threads, "state.dir": state_dir,
                   "commit.interval.ms": None if commit_interval is None else to_ms(commit_interval),
                   "auto.offset.reset": offset_reset, "num.standby.replicas": standby_replicas,
                   "statestore.cache.max.bytes": record_cache_bytes, "application.server": application_server,
                   "errors.dead.letter.queue.topic.name": dead_letter_topic}
        self._properties = {name: _property_text(value) for name, value in options.items() if value is not None}
        for name, value in (properties or {}).items():
            if self._properties.setdefault(name, _property_text(value)) != _property_text(value):
                raise ValueError(f"the property {name} differs from the option for it")
        self._id = application_id
        self._graph = flow._graph
        self._policies = [None if each is None else native_policy(each)
                          for each in (on_read_error, on_processing_error, on_write_error, on_bad_record)]
        self._on_state_change = on_state_change
        self._on_restore = on_restore
        self._engine: Engine | None = None

    def run(self) -> None:
        """Runs until Ctrl-C, SIGTERM or `close`, and then commits. Raises the reason of a failure.

        A second signal ends the process at once. Only the main thread can take signals.
        """
        with catching_stop_signals() as signals:
            engine = self._launch()
            try:
                while not signals and not wait_for(engine.ended, 0.1):
                    pass
            finally:
                self.close()

    def start(self) -> Application:
        """Returns once the topics have been checked and the internal ones created. An application starts only once."""
        engine = self._launch()
        try:
            wait_for(engine.started)
        except BaseException:
            engine.close(CLOSE_TIMEOUT_MS)
            raise
        if engine.failure is not None and engine.last_metrics is None:
            raise engine.failure
        return self

    def wait(self, timeout: timedelta | None = None) -> bool:
        """Waits for the application's end, and returns False after the timeout. Raises the reason of a failure."""
        if timeout is not None and not isinstance(timeout, timedelta):
            raise TypeError(f"the timeout is a datetime.timedelta, not {timeout!r}")
        engine = self._started_engine()
        if engine.is_own_thread():
            raise StreamsError("an application's own functions and listeners can't wait for its end")
        has_ended = wait_for(engine.ended, None if timeout is None else timeout.total_seconds())
        if has_ended and engine.failure is not None:
            raise engine.failure
        return has_ended

    def close(self, timeout: timedelta = timedelta(milliseconds=CLOSE_TIMEOUT_MS)) -> None:
        """Commits and leaves the group. Raises the reason of a failure, and TimeoutError if it takes too long.

        In the application's own functions and listeners it only begins the stop. In a forked child it does nothing.
        """
        if self._engine is None or self._engine.is_inherited():
            return
        if self._engine.close(to_ms(timeout)):
            self.wait()
        elif self._engine.started.is_set() and not self._engine.is_own_thread():
            raise TimeoutError(f"{self._id} didn't stop within {timeout}; its uncommitted records are processed again")

    def __enter__(self) -> Application:
        return self.start()

    def __exit__(self, *exception: object) -> None:
        self.close()

    @property
    def state(self) -> str:
        """One of "created", "starting", "restoring", "running", "stopped" and "failed"."""
        if self._engine is None:
            return "created"
        instance = self._engine.instance
        try:
            return _native.state(instance)
        except StreamsError:
            if self._engine.failure is not None:
                return "failed"
            return "starting" if self._engine.last_metrics is None else "stopped"

    def metrics(self) -> Metrics:
        """The current totals, or the last ones once the application has ended."""
        engine = self._started_engine()
        return Metrics(*(engine.last_metrics or _native.metrics(engine.instance)))

    def store(self, name: str, *, allow_stale: bool = False, timeout: timedelta = timedelta(seconds=5),
              partition: int | None = None, partitioner: Partitioner = None) -> StoreReader:
        """A reader of a named store. `allow_stale` also reads standbys, and `partition` only that one.

        `partitioner` is the one that the store's input topic is written with, by librdkafka's name. The default is
        Java's. confluent-kafka's default is "consistent_random".
        """
        if to_ms(timeout) < 1 or (partition is not None and not 0 <= partition < 2**31):
            raise ValueError("a reader's timeout must be above 0, and its partition a partition's number")
        return StoreReader(lambda: self._started_engine().instance, name, self._graph.formats_of_store(name),
                           name in self._graph.versioned_stores, allow_stale, to_ms(timeout), partition, partitioner)

    def _started_engine(self) -> Engine:
        if self._engine is None:
            raise StreamsError("the application hasn't been started")
        self._engine.check_process()
        return self._engine

    def _launch(self) -> Engine:
        if self._engine is not None:
            raise StreamsError("an application starts only once: make a new one")
        if any(name.endswith("security.protocol") for name in self._properties):
            find_system_certificates()
        severity_min = 0 if LOG.isEnabledFor(logging.DEBUG) else 1
        self._engine = Engine(self._id, lambda instance: _native.start(
            instance, self._graph.native, self._properties, self._policies, severity_min, self._on_restore is not None),
            self._take_event)
        self._engine.launch()
        return self._engine

    def _take_event(self, event: list[Any]) -> None:
        kind, *details = event
        if kind == "log":
            LOG.log(_LEVELS[details[1]], "%s: %s", self._id, details[0])
        elif kind == "dropped":
            LOG.warning("%s: %d log lines and reports of restores were dropped, because Python took them too slowly",
                        self._id, details[0])
        elif kind == "state" and self._on_state_change is not None:
            self._on_state_change(*details)
        elif kind == "restore" and self._on_restore is not None:
            self._on_restore(RestoreProgress(*details))
