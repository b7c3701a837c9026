"""Takes Ctrl-C and SIGTERM while an application runs, in this process only."""

import contextlib
import os
import signal
import threading
from collections.abc import Iterator
from typing import Any

_STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)

_replaced_handlers: dict[int, Any] = {}
_forking = threading.local()


@contextlib.contextmanager
def catching_stop_signals() -> Iterator[list[int]]:
    """Gives a list that receives the first signal; the second ends the process. Only the main thread gets signals."""
    received: list[int] = []
    if threading.current_thread() is not threading.main_thread():
        yield received
        return

    def note_signal(number: int, _: object) -> None:
        received.append(number)
        for each in _STOP_SIGNALS:
            signal.signal(each, signal.SIG_DFL)

    _replaced_handlers.update({number: signal.getsignal(number) for number in _STOP_SIGNALS})
    try:
        for number in _STOP_SIGNALS:
            signal.signal(number, note_signal)
        yield received
    finally:
        _restore_handlers()


def _restore_handlers() -> None:
    for number, handler in _replaced_handlers.items():
        signal.signal(number, signal.SIG_DFL if handler is None else handler)
    _replaced_handlers.clear()


def _block_signals() -> None:
    """A signal that reaches a new child must wait until that has the right handlers."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS) if _replaced_handlers else None


def _unblock_signals() -> None:
    if _forking.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forking.mask)


def _reset_child() -> None:
    """With the parent's handlers, a child would ignore the SIGTERM that ends a multiprocessing pool."""
    _restore_handlers()
    _unblock_signals()


os.register_at_fork(before=_block_signals, after_in_parent=_unblock_signals, after_in_child=_reset_child)
