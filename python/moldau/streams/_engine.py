"""The life of one instance of the engine: its two Python threads, the interpreter's exit, and forks."""

import atexit
import logging
import os
import threading
import time
from collections.abc import Callable
from typing import Any

from .. import _native
from ._errors import StreamsError

LOG = logging.getLogger("moldau.streams")
CLOSE_TIMEOUT_MS = 30_000
# A signal that another thread has received doesn't wake the main thread.
_SIGNAL_CHECK_SECONDS = 0.1

_unfinished: set[Engine] = set()
# The process whose threads the engine and RocksDB use.
_owner: int | None = None


def wait_for(event: threading.Event, timeout: float | None = None) -> bool:
    """As `event.wait`, but Python's signal handlers always get to run."""
    end = float("inf") if timeout is None else time.monotonic() + timeout
    while not event.wait(max(0.0, min(_SIGNAL_CHECK_SECONDS, end - time.monotonic()))):
        if time.monotonic() >= end:
            return False
    return True


class Engine:
    """One thread starts the native application and waits for its end. Another delivers its log lines and events."""

    def __init__(self, name: str, start: Callable[[_native.Instance], None],
                 on_event: Callable[[list[Any]], None]) -> None:
        global _owner
        _owner = _owner or os.getpid()
        self.check_process()
        self._instance = _native.instance()
        self._is_closing = False
        self.failure: BaseException | None = None
        self.last_metrics: list[Any] | None = None
        # Set when the start has succeeded or failed.
        self.started = threading.Event()
        # Set when the engine's threads are gone and all events have been delivered.
        self.ended = threading.Event()
        self._events = threading.Thread(target=self._deliver, args=[on_event], name=f"{name}-events", daemon=True)
        self._runner = threading.Thread(target=self._run, args=[start], name=name, daemon=True)

    def launch(self) -> None:
        _unfinished.add(self)
        # The last exit handler runs first. Earlier ones may close things that the application's functions use.
        atexit.unregister(_close_at_exit)
        atexit.register(_close_at_exit)
        self._events.start()
        self._runner.start()

    @staticmethod
    def is_inherited() -> bool:
        return _owner != os.getpid()

    def check_process(self) -> None:
        if self.is_inherited():
            raise StreamsError("this process was forked after an application had started, so it lacks the engine's "
                               "threads: fork earlier, or use multiprocessing's start method 'spawn'")

    @property
    def instance(self) -> _native.Instance:
        self.check_process()
        return self._instance

    def is_own_thread(self) -> bool:
        return _native.is_engine_thread() or threading.current_thread() is self._events

    def close(self, timeout_ms: int) -> bool:
        """Returns whether the application has ended. On its own threads, and during its start, it doesn't wait."""
        instance = self.instance
        self._is_closing = True
        if not self.started.is_set() or not _native.close(instance, timeout_ms) or self.is_own_thread():
            return False
        return wait_for(self.ended, max(timeout_ms, 1000) / 1000)

    def _run(self, start: Callable[[_native.Instance], None]) -> None:
        try:
            start(self._instance)
            self.started.set()
            if self._is_closing:
                _native.close(self._instance, CLOSE_TIMEOUT_MS)
            try:
                _native.wait(self._instance)
            finally:
                self.last_metrics = _native.metrics(self._instance)
        except BaseException as failure:
            self.failure = failure
        finally:
            _native.release(self._instance)
            self._events.join()
            _unfinished.discard(self)
            self.ended.set()
            self.started.set()

    def _deliver(self, on_event: Callable[[list[Any]], None]) -> None:
        while event := _native.next_event(self._instance):
            try:
                on_event(event)
            except BaseException:
                LOG.exception("the listener for %s failed", event[0])


def _close_at_exit() -> None:
    try:
        for engine in list(_unfinished):
            if not engine.close(CLOSE_TIMEOUT_MS) and engine.started.is_set():
                LOG.warning("Python exits before an application has stopped; its uncommitted records are processed again")
    finally:
        if _unfinished:
            _native.skip_static_destructors()


def _forget_parent() -> None:
    if _owner is not None:
        _unfinished.clear()
        _native.skip_static_destructors()


os.register_at_fork(after_in_child=_forget_parent)
