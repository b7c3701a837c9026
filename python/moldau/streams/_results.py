"""Checks of the results of a program's functions."""

from collections.abc import Callable, Iterable
from typing import Any

from ._fields import field_name
from ._numbers import from_numpy
from ._support import DELETE

Check = Callable[[Any, bool, object], Any]
"""Takes a result, whether the input had a value, and the function. Returns the result that the engine gets."""


def _describe(function: object) -> str:
    if name := field_name(function):
        return f"the field {name} is null"
    code = getattr(function, "__code__", None)
    return f"the function {f'at {code.co_filename}:{code.co_firstlineno} ' if code else ''}returned None"


def check_value(result: Any, had_value: bool, function: object) -> Any:
    """None would be a tombstone, which is rarely intended: a function without `return` gives it too."""
    if result is None and had_value:
        raise TypeError(f"{_describe(function)} for a value that wasn't null. Return the new value, also if you have "
                        "changed it in place. To drop a record, use filter, or return a list of one value or none and add "
                        "flat_map_values(list). To write a tombstone, which deletes the key's row, return ms.DELETE")
    return None if result is DELETE else result


def check_pair(result: Any, had_value: bool, function: object) -> Any:
    """The engine refuses a result that isn't a pair."""
    if isinstance(result, (tuple, list)) and len(result) == 2 and (result[1] is None or result[1] is DELETE):
        return result[0], check_value(result[1], had_value, function)
    return result


def _check_each(check: Check) -> Check:
    def check_all(results: Any, had_value: bool, function: object) -> Any:
        if isinstance(results, (list, tuple)):
            return [check(each, had_value, function) for each in results]
        if isinstance(results, (str, bytes, dict)) or not isinstance(results, Iterable):
            return results
        # A generator stays lazy, because it may change an object after it has yielded it.
        return (check(each, had_value, function) for each in results)

    return check_all


check_values = _check_each(check_value)
check_pairs = _check_each(check_pair)


def check_time(result: Any, had_value: bool, function: object) -> Any:
    """As seconds, these are the years 2001 to 2286. As ms, they are in early 1970."""
    if isinstance(time := from_numpy(result), int) and 10**9 <= time < 10**10:
        raise TypeError(f"the time {time} looks like seconds: return ms since 1970, as in seconds * 1000")
    return result


def with_check(function: Callable[..., Any], check: Check, joins: bool) -> Callable[..., Any]:
    """A join always has a value on one side. Other functions take their value last."""
    def checked(*arguments: Any) -> Any:
        return check(function(*arguments), joins or arguments[-1] is not None, function)

    return checked
