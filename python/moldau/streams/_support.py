"""The names that the native module uses."""

import contextlib
import math
import sys
from copy import deepcopy
from datetime import datetime, timedelta, timezone
from decimal import Decimal

from .. import _native
from ._errors import describe_exception, make_error
from ._numbers import JsonNumber, from_numpy
from ._records import Windowed

__all__ = ["DELETE", "Decimal", "JsonNumber", "Windowed", "deepcopy", "describe_exception", "make_error", "to_epoch_ms"]

_EPOCH = datetime(1970, 1, 1, tzinfo=timezone.utc)
# March 1973 in ms, but the year 5138 in seconds, which is the usual unit of a float.
_FRACTIONAL_MS_MIN = 10**11


class Delete:
    def __repr__(self) -> str:
        return "DELETE"


DELETE = Delete()
"""A function that aggregates, maps or joins returns this to delete the row."""


def to_epoch_ms(time: object) -> int:
    if isinstance(time, str):
        with contextlib.suppress(ValueError):
            time = datetime.fromisoformat(time)
    if isinstance(time, datetime) and time.utcoffset() is not None:
        return (time - _EPOCH) // timedelta(milliseconds=1)
    time = from_numpy(time)
    if isinstance(time, int) and not isinstance(time, bool):
        return time
    if isinstance(time, (float, Decimal)) and math.isfinite(time):
        if time < _FRACTIONAL_MS_MIN:
            raise TypeError(f"the time {time} looks like seconds: return ms since 1970, as in int(seconds * 1000)")
        return int(time)
    raise TypeError(f"a time is a number of ms since 1970, or a datetime or ISO 8601 text with a time zone, not {time!r}")


_native.set_support(sys.modules[__name__])
