"""JSON's numbers, and numpy's."""

import functools
import json
import operator
import sys
from collections.abc import Callable
from decimal import Decimal
from typing import Any, TypeGuard


def is_float(value: object) -> TypeGuard[float]:
    """Unlike `isinstance`, it never holds for a JsonNumber."""
    return issubclass(type(value), float)


def exact(value: Any) -> Any:
    """A float stands for the decimal that it prints as, so that 0.1 equals JSON's 0.1. Other values stay."""
    return Decimal(float.__repr__(value)) if is_float(value) else value


def from_numpy(value: Any) -> Any:
    """A number or a bool of numpy as Python's own. Other values stay."""
    if type(value).__module__ == "numpy" and getattr(value, "shape", None) == () and value.dtype.kind in "biuf":
        return value.item()
    return value


class JsonNumber(Decimal):
    """A number of JSON with a fraction or an exponent. Unlike a plain Decimal, it computes and compares with floats.

    A float counts as the decimal that it prints as, and the result is a JsonNumber again. The hash is that of the
    Decimal, so a set of floats contains the number only if the float is exact.
    """

    __slots__ = ()
    __hash__ = Decimal.__hash__

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """`isinstance` tries this after the real type, so the usual test for `(int, float)` keeps fractions."""
        caller = sys._getframe().f_back
        # The json module would call float's own methods on it, instead of the program's `default`.
        is_json = caller is not None and caller.f_globals.get("__name__") == "json.encoder"
        return type(self) if is_json else float

    def __conform__(self, protocol: object) -> float | None:
        """sqlite3 asks a value that it doesn't know for one that it can bind."""
        return float(self) if getattr(protocol, "__module__", "") == "sqlite3" else None

    def __reduce__(self) -> tuple[Any, tuple[str]]:
        # Programs without this package may read the pickle.
        return Decimal, (str(self),)


def _with_json_numbers(default: Callable[[json.JSONEncoder, Any], Any]) -> Callable[..., Any]:
    """The json module has no hook on a value, so its encoder's last resort has to know these numbers."""
    @functools.wraps(default)
    def convert(self: json.JSONEncoder, o: Any) -> Any:
        return float(o) if type(o) is JsonNumber else default(self, o)

    return convert


json.JSONEncoder.default = _with_json_numbers(json.JSONEncoder.default)  # type: ignore[method-assign]


def _comparison(method: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, other: method(self, exact(other))


def _arithmetic(method: Callable[..., Any]) -> Callable[..., Any]:
    def compute(self: Decimal, *arguments: Any, **options: Any) -> Any:
        result = method(self, *map(exact, arguments), **options)
        return JsonNumber(result) if type(result) is Decimal else result

    return compute


def _divide_down(number: Any, divisor: Any) -> tuple[JsonNumber, JsonNumber]:
    """As `divmod` of ints and floats. A Decimal's quotient is rounded toward zero."""
    quotient, rest = Decimal.__divmod__(Decimal(number), divisor)
    if rest and (rest < 0) != (divisor < 0):
        quotient, rest = quotient - 1, rest + divisor
    return JsonNumber(quotient), JsonNumber(rest)


def _division(pick: Callable[[tuple[Any, Any]], Any], is_reflected: bool) -> Callable[..., Any]:
    def compute(self: Decimal, other: Any) -> Any:
        other = exact(from_numpy(other))
        if not isinstance(other, (int, Decimal)):
            return NotImplemented
        return pick(_divide_down(other, self) if is_reflected else _divide_down(self, other))

    return compute


for _name, _pick in (("floordiv", operator.itemgetter(0)), ("mod", operator.itemgetter(1)), ("divmod", tuple)):
    setattr(JsonNumber, f"__{_name}__", _division(_pick, False))
    setattr(JsonNumber, f"__r{_name}__", _division(_pick, True))
for _name in ("eq", "ne", "lt", "le", "gt", "ge"):
    setattr(JsonNumber, f"__{_name}__", _comparison(getattr(Decimal, f"__{_name}__")))
for _name in ("add", "sub", "mul", "truediv", "pow"):
    for _method in (f"__{_name}__", f"__r{_name}__"):
        setattr(JsonNumber, _method, _arithmetic(getattr(Decimal, _method)))
for _method in ("__neg__", "__pos__", "__abs__", "__round__", "quantize", "sqrt", "exp", "ln", "log10", "normalize",
                "copy_abs", "copy_negate", "max", "min", "scaleb", "to_integral_value"):
    setattr(JsonNumber, _method, _arithmetic(getattr(Decimal, _method)))
