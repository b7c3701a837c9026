"""Exceptions, and the policies for records that fail."""

import collections
import enum
import os
import threading
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from typing import Literal, Union


class StreamsError(Exception):
    """A failure of the engine. If a Python function caused it, that function's exception is the `__cause__`."""


class Unavailable(StreamsError):
    """A service, such as the schema registry, can't be reached. It isn't the record's fault, so no policy may skip it.

    Your own functions and serdes may raise it too.
    """


class TryAgain(StreamsError):
    """A store can't be read now, because its task is moving or being restored."""


class OtherInstance(StreamsError):
    """Another instance holds the key, or a part of the range. `StoreReader.host_of` names it."""


class OnError(enum.Enum):
    """The fate of a record that can't be read, processed or written."""

    FAIL = 0
    """The application stops, and nothing since its last commit counts."""
    SKIP = 1
    """The log names the record, and the next one follows."""
    DEAD_LETTER = 2
    """The same, and the record goes to the dead-letter topic."""


@dataclass(frozen=True)
class FailedRecord:
    """The argument of an error handler."""

    step: Literal["read", "process", "write"]
    node: str
    message: str
    """With the traceback, if Python raised."""
    exception: BaseException | None
    topic: str
    """Empty in a punctuation."""
    partition: int
    offset: int
    key: bytes | None
    """Key and value are those of the input record, or of a stored result. Both are None if the brokers refused a result."""
    value: bytes | None


ErrorPolicy = Union[OnError, Callable[[FailedRecord], OnError]]

_STEPS: tuple[Literal["read", "process", "write"], ...] = ("read", "process", "write")
_CLASSES = {"NETWORK_EXCEPTION": Unavailable, "LEADER_NOT_AVAILABLE": TryAgain, "locked": OtherInstance}
# The engine passes errors on as text, so an exception is found again by its traceback.
_recent: collections.deque[tuple[str, BaseException]] = collections.deque(maxlen=32)


def _is_caused_by_exit(exception: BaseException) -> bool:
    """Python ends its executors before any exit handler runs. From then on they raise RuntimeError for every record."""
    is_exiting = getattr(threading, "_SHUTTING_DOWN", False) or not threading.main_thread().is_alive()
    return is_exiting and isinstance(exception, RuntimeError)


def _format_exception(exception: BaseException) -> str:
    """Leaves out this package's frames, which would bury the reason. The exception itself keeps them."""
    described = traceback.TracebackException.from_exception(exception, compact=True)
    if isinstance(exception, Exception):
        package = os.path.dirname(__file__)
        described.stack[:] = [frame for frame in described.stack if os.path.dirname(frame.filename) != package]
    text = "".join(described.format()).rstrip()
    if isinstance(exception, TypeError) and "JsonNumber" in "".join(described.format_exception_only()):
        text += "\nA JsonNumber is a Decimal. To get floats instead, read the topic with value=Json(floats=True)"
    return text


def describe_exception(exception: BaseException) -> tuple[str, bool]:
    """Returns the traceback, and whether a policy may skip the record."""
    text = _format_exception(exception).encode(errors="backslashreplace").decode()
    _recent.append((text, exception))
    is_ordinary = isinstance(exception, Exception) and not isinstance(exception, (Unavailable, MemoryError))
    return text, is_ordinary and not _is_caused_by_exit(exception)


def _find_exception(message: str) -> BaseException | None:
    return next((exception for text, exception in reversed(_recent.copy()) if text in message), None)


def make_error(code: str, message: str) -> BaseException:
    cause = _find_exception(message)
    if cause is not None and not isinstance(cause, Exception):
        return cause
    error = _CLASSES.get(code, StreamsError)(message)
    error.__cause__ = cause
    return error


def native_policy(policy: ErrorPolicy) -> int | Callable[..., int]:
    if isinstance(policy, OnError):
        return int(policy.value)
    if not callable(policy):
        raise TypeError(f"an error policy is an OnError or a function, not {policy!r}")

    def decide(step: int, node: str, message: str, topic: str, partition: int, offset: int, key: bytes | None,
               value: bytes | None) -> int:
        failed = FailedRecord(_STEPS[step], node, message, _find_exception(message), topic, partition, offset, key, value)
        decision: object = policy(failed)
        if not isinstance(decision, OnError):
            raise TypeError(f"an error handler must return an OnError, not {decision!r}")
        return int(decision.value)

    return decide
