"""Steps on a field of the value. On plain JSON, the engine runs them without Python.

The Python code here defines their results. The engine calls it for other formats, and for unusual cases such as a missing
field, an escape or a very long number.
"""

import decimal
import enum
import inspect
import operator
import re
import uuid
from collections.abc import Callable, Hashable, Iterable, Mapping
from datetime import date, time
from decimal import Decimal
from fractions import Fraction
from typing import Any, NoReturn, cast

from ._forms import find_named_tuple, is_model, members_of
from ._numbers import JsonNumber, exact, from_numpy
from ._serdes import JSON, JSON_FLOATS

_REQUIRED = object()
_NEEDS_PARENTHESES = "& and | combine conditions, each in parentheses: (field('a') > 1) & (field('b') > 1)"
_PLAIN_TYPES = (str, bytes, int, float, Decimal, list, Mapping)
_WRITTEN_AS_TEXT = (uuid.UUID, date, time)
_DECIMAL_TEXT = re.compile(r"-?[0-9]+(\.[0-9]+)?(E[-+][0-9]{1,3})?")
_EXACT = decimal.Context(prec=1000, traps=[decimal.Inexact, decimal.InvalidOperation, decimal.Overflow])


class Operation(enum.IntEnum):
    """As `native_operation` in python/binding/step_function.hpp."""

    NONE = 0
    FIELD = 1
    EQUAL = 2
    NOT_EQUAL = 3
    LESS = 4
    LESS_OR_EQUAL = 5
    GREATER = 6
    GREATER_OR_EQUAL = 7
    ADD = 8
    SUBTRACT = 9
    MINIMUM = 10
    MAXIMUM = 11
    ADD_TO_MEAN = 12
    MERGE_MEANS = 13
    FINISH_MEAN = 14
    AS_FLOATS = 15


class NativeStep:
    """A function that the engine can run by itself."""

    def __init__(self, operation: Operation, path: tuple[str, ...], function: Callable[..., Any],
                 operand: bytes = b"", description: object = None) -> None:
        # For fingerprints, which mustn't depend on this module's code.
        self._description = description or (int(operation), path, operand)
        self._operation = operation
        self._path = path
        self._function = function
        self._operand = operand

    def __call__(self, *arguments: Any) -> Any:
        return self._function(*arguments)

    def __bool__(self) -> NoReturn:
        raise TypeError("fields and conditions don't work with `and`, `or` or `not`: use &, | and ~ with parentheses, "
                        "or chain filters")

    def __and__(self, other: NativeStep) -> Condition:
        if not isinstance(other, NativeStep):
            raise TypeError(_NEEDS_PARENTHESES)
        return _python_condition(lambda value: bool(self(value) and other(value)), "and", self, other)

    def __or__(self, other: NativeStep) -> Condition:
        if not isinstance(other, NativeStep):
            raise TypeError(_NEEDS_PARENTHESES)
        return _python_condition(lambda value: bool(self(value) or other(value)), "or", self, other)

    def __rand__(self, other: object) -> NoReturn:
        raise TypeError(_NEEDS_PARENTHESES)

    __ror__ = __rand__

    def __invert__(self) -> Condition:
        return _python_condition(lambda value: not self(value), "not", self)


class Condition(NativeStep):
    """A comparison of a field with a constant, for `filter` and `branch`. `&`, `|` and `~` combine conditions."""


def _python_condition(test: Callable[[Any], bool], *description: object) -> Condition:
    return Condition(Operation.NONE, (), test, description=description)


def _comparable(value: Any) -> Any:
    return exact(value.value if isinstance(value, enum.Enum) else value)


def _with_type_of(found: Any, constant: Any) -> Any:
    """A UUID, date or time is text in JSON, so a constant that is compared with one is parsed."""
    if not isinstance(found, _WRITTEN_AS_TEXT) or not isinstance(constant, str):
        return constant
    try:
        return uuid.UUID(constant) if isinstance(found, uuid.UUID) else found.fromisoformat(constant)
    except ValueError:
        return constant


def _checked_constant(constant: object) -> Any:
    constant = _comparable(from_numpy(constant))
    if constant is not None and not isinstance(constant, (str, int, float, Decimal)):
        raise TypeError(f"a field is compared with text, a number, a bool or None, not {constant!r}: use a lambda")
    return constant


def _is_envelope(value: object) -> bool:
    """Of Connect's JSON with a schema, or of a change event."""
    return isinstance(value, Mapping) and any(names <= value.keys() for names in ({"schema", "payload"}, {"op", "after"}))


def _attribute(value: object, name: str) -> Any:
    """`_REQUIRED` if there is none. Methods, such as a tuple's `count`, aren't fields."""
    if isinstance(getattr(type(value), name, None), property):
        # An AttributeError in it is a fault of the program.
        return getattr(value, name)
    if is_model(type(value)) and not hasattr(value, name):
        return members_of(value).get(name, _REQUIRED)
    if type(value) is list and (kind := find_named_tuple(name, len(value))):
        raise TypeError(f"this list may be a {kind.__name__}, whose member {name} plain JSON has stored without its name: "
                        f"give the step that makes it value={kind.__name__}, or annotate its function's result")
    found = _REQUIRED if isinstance(value, _PLAIN_TYPES) else getattr(value, name, _REQUIRED)
    return _REQUIRED if inspect.isroutine(found) else found


class Field(NativeStep):
    """Made by `field`. It is a function of the value, and comparing it with a constant gives a `Condition`."""

    def __init__(self, path: tuple[str, ...], default: object = _REQUIRED) -> None:
        def read(value: Any) -> Any:
            for name in path:
                if isinstance(value, Mapping) and name in value:
                    value = value[name]
                elif (found := _attribute(value, name)) is not _REQUIRED:
                    value = found
                elif default is _REQUIRED:
                    advice = f": for a nested field, use field{tuple(name.split('.'))}" if "." in name else ""
                    if _is_envelope(value):
                        advice = ": this is a connector's record, so read its topic with value=ms.ROWS"
                    raise KeyError(f"the value has no field {'.'.join(path)}{advice}")
                else:
                    return default
            return value

        defaults = () if default is _REQUIRED else (default,)
        super().__init__(Operation.FIELD, path, read, description=("field", path, defaults))

    def _compare(self, operation: Operation, compare: Callable[[Any, Any], Any], constant: object) -> Condition:
        other = _checked_constant(constant)

        def holds(value: Any) -> Any:
            found = _comparable(self(value))
            return compare(found, _with_type_of(found, other))

        return Condition(operation, self._path, holds, JSON.encode(other) or b"null", (int(operation), self, other))

    def isin(self, constants: Iterable[object]) -> Condition:
        """Holds if the field equals one of the constants."""
        if isinstance(constants, (str, bytes)):
            raise TypeError(f"isin takes a list or a set: [{constants!r}]")
        allowed = frozenset(map(_checked_constant, constants))
        parsed: dict[type, frozenset[Any]] = {}

        def holds(value: Any) -> bool:
            found = _comparable(self(value))
            if isinstance(found, _WRITTEN_AS_TEXT) and type(found) not in parsed:
                parsed[type(found)] = frozenset(_with_type_of(found, each) for each in allowed)
            return isinstance(found, Hashable) and found in parsed.get(type(found), allowed)

        return _python_condition(holds, "in", self, allowed)

    def __eq__(self, constant: object) -> Condition:  # type: ignore[override]
        return self._compare(Operation.EQUAL, operator.eq, constant)

    def __ne__(self, constant: object) -> Condition:  # type: ignore[override]
        return self._compare(Operation.NOT_EQUAL, operator.ne, constant)

    def __lt__(self, constant: object) -> Condition:
        return self._compare(Operation.LESS, operator.lt, constant)

    def __le__(self, constant: object) -> Condition:
        return self._compare(Operation.LESS_OR_EQUAL, operator.le, constant)

    def __gt__(self, constant: object) -> Condition:
        return self._compare(Operation.GREATER, operator.gt, constant)

    def __ge__(self, constant: object) -> Condition:
        return self._compare(Operation.GREATER_OR_EQUAL, operator.ge, constant)


def field(*path: str, default: object = _REQUIRED) -> Field:
    """A member of a dict, or an attribute of any other value: `field("amount")`, or `field("customer", "country")`.

    Use it in place of a function: `filter(field("amount") > 100)`, `group_by(field("customer"))`. A record without the
    field fails with KeyError, unless there is a default.
    """
    if not all(isinstance(name, str) for name in path):
        raise TypeError(f"the names of fields are str: {path!r}")
    return Field(path, default)


def _number(value: object, of: object) -> int | Decimal:
    # pydantic writes a Decimal as text.
    value = Decimal(value) if isinstance(value, str) and _DECIMAL_TEXT.fullmatch(value) else from_numpy(value)
    if isinstance(value, bool) or not isinstance(value, (int, float, Decimal)):
        place = f", in the field {field_name(of)}" if field_name(of) else ""
        raise TypeError(f"expected a number, not {value!r:.80}{place}. "
                        "Filter such records before you group them. A record that is already in a repartition topic has "
                        "passed that filter: skip it with on_processing_error=ms.OnError.SKIP")
    return cast("int | Decimal", exact(value))


def _add(one: int | Decimal, other: int | Decimal) -> int | Decimal:
    return one + other if isinstance(one, int) and isinstance(other, int) else _EXACT.add(one, other)


def _negated(number: int | Decimal) -> int | Decimal:
    return -number if isinstance(number, int) else number.copy_negate()


def _merge_means(state: list[Any] | None, other: list[Any]) -> list[Any]:
    return other if state is None else [_add(state[0], other[0]), state[1] + other[1]]


_FOLDS: dict[Operation, Callable[[Any, Any], Any]] = {
    Operation.ADD: lambda total, number: number if total is None else _add(total, number),
    Operation.SUBTRACT: lambda total, number: _add(0 if total is None else total, _negated(number)),
    Operation.MINIMUM: lambda least, number: number if least is None else min(least, number),
    Operation.MAXIMUM: lambda most, number: number if most is None else max(most, number),
    Operation.ADD_TO_MEAN: lambda state, number: _merge_means(state, [number, 1]),
}

MERGE_MEANS = NativeStep(Operation.MERGE_MEANS, (), _merge_means)
FINISH_MEAN = NativeStep(Operation.FINISH_MEAN, (), lambda state: float(Fraction(state[0]) / state[1]))
AS_FLOATS = NativeStep(Operation.AS_FLOATS, (), lambda number: JSON_FLOATS.decode(JSON.encode(number)))


def field_name(of: object) -> str:
    """Of an aggregate's argument. Empty for a function, and for the value itself."""
    return of if isinstance(of, str) else ".".join(of._path) if isinstance(of, Field) else ""


def fold(operation: Operation, of: Field | Callable[[Any], Any] | str | None = None) -> Callable[[Any, Any], Any]:
    """The function that adds a value's number to an aggregate, which is None at first."""
    read = field() if of is None else field(of) if isinstance(of, str) else of

    def add(aggregate: Any, value: Any) -> Any:
        result = _FOLDS[operation](aggregate, _number(read(value), read))
        return JsonNumber(result) if isinstance(result, Decimal) else result

    return NativeStep(operation, read._path, add) if isinstance(read, Field) else add
