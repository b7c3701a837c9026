"""Converts between annotated types, such as dataclasses, and the plain values of JSON or Avro."""

from __future__ import annotations

import copy
import dataclasses
import enum
import functools
import json
import math
import types
import typing
import uuid
from collections.abc import Callable
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, NamedTuple

from ._numbers import exact, from_numpy

Convert = Callable[[Any], Any]


class Converter(NamedTuple):
    """Both directions raise for a value that doesn't fit the type."""

    read: Convert
    write: Convert


def _unchanged(value: Any) -> Any:
    return value


def _expect(value: Any, *kinds: type) -> Any:
    if not isinstance(value, kinds):
        value = from_numpy(value)
    if not isinstance(value, kinds) or (isinstance(value, bool) and bool not in kinds):
        raise TypeError(f"expected {kinds[0].__name__}, not {value!r:.80}")
    return value


def _checked(*kinds: type) -> Convert:
    return lambda value: value if type(value) is kinds[0] else _expect(value, *kinds)


def _read_float(value: Any) -> float:
    if isinstance(value, float):
        return value
    number = float(_expect(value, float, int, Decimal))
    if math.isinf(number):
        raise ValueError(f"the number {value!s:.40} doesn't fit in a float")
    return number


def _write_float(value: Any) -> float:
    number = _read_float(value)
    if not isinstance(value, float) and value not in (number, exact(number)):
        raise ValueError(f"a float would round {value!r:.80}")
    return number


def _to_decimal(value: Any) -> Decimal:
    return Decimal(_expect(value, Decimal, int, str))


def _as_text(kind: Any, parse: Convert, show: Convert) -> Converter:
    return Converter(lambda text: parse(_expect(text, str)), lambda value: show(_expect(value, kind)))


def _date_text(day: date) -> str:
    if isinstance(day, datetime):
        raise TypeError(f"expected date, not {day!r}")
    return day.isoformat()


_SIMPLE: dict[object, Converter] = {
    **{kind: Converter(_checked(kind), _checked(kind)) for kind in (str, int, bool, bytes)},
    Any: Converter(_unchanged, _unchanged),
    object: Converter(_unchanged, _unchanged),
    float: Converter(_read_float, _write_float),
    Decimal: Converter(_to_decimal, _to_decimal),
    datetime: _as_text(datetime, datetime.fromisoformat, datetime.isoformat),
    date: _as_text(date, date.fromisoformat, _date_text),
    time: _as_text(time, time.fromisoformat, time.isoformat),
    uuid.UUID: _as_text(uuid.UUID, uuid.UUID, str),
}


def _both(make: Callable[[Convert], Convert], inner: Converter) -> Converter:
    return Converter(make(inner.read), make(inner.write))


def _of_dataclass(kind: type, known: dict[object, Converter]) -> Converter:
    members: dict[str, Converter] = {}
    late = [each.name for each in dataclasses.fields(kind) if not each.init]
    has_post_init = hasattr(kind, "__post_init__")
    convert = functools.partial(_convert_member, kind)

    def read(plain: Any) -> Any:
        _expect(plain, dict)
        values = {name: convert(name, member.read, plain[name]) for name, member in members.items() if name in plain}
        later = {name: values.pop(name) for name in late if name in values}
        made = kind(**values)
        for name, value in later.items():
            object.__setattr__(made, name, value)
        return made

    def write(value: Any) -> Any:
        if type(value) is not kind:
            raise TypeError(f"expected {kind.__name__}, not {value!r:.80}")
        plain = {name: convert(name, member.write, getattr(value, name)) for name, member in members.items()}
        if has_post_init:
            check_post_init(value, plain)
        return plain

    def check_post_init(value: Any, plain: dict[str, Any]) -> None:
        again = read(copy.deepcopy(plain))
        for name, member in members.items():
            before, after = getattr(value, name), getattr(again, name)
            # Lists treat a NaN as equal to itself.
            if [after] != [before] and [member.write(after)] != [plain[name]]:
                raise TypeError(f"{kind.__name__}.__post_init__ runs at every read, and would change {name} from "
                                f"{before!r:.40} to {after!r:.40}: make that change in a step")

    # Before its members, which may be of this type again.
    known[kind] = Converter(read, write)
    hints = typing.get_type_hints(kind)
    members.update({each.name: converter_of(hints[each.name], known) for each in dataclasses.fields(kind)})
    return known[kind]


def is_model(kind: Any) -> bool:
    """Of pydantic 2, which this package doesn't import."""
    return isinstance(kind, type) and hasattr(kind, "model_validate") and hasattr(kind, "model_fields")


def _is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def _is_typed_dict(kind: Any) -> bool:
    """Also of typing_extensions, which `typing.is_typeddict` doesn't know."""
    return isinstance(kind, type) and issubclass(kind, dict) and hasattr(kind, "__required_keys__")


def _member_names(kind: Any) -> set[str] | None:
    """None for a type that isn't a record."""
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return {each.name for each in dataclasses.fields(kind)}
    if is_model(kind):
        return {each.alias or name for name, each in kind.model_fields.items()}
    if _is_named_tuple(kind):
        return set(kind._fields)
    return set(kind.__annotations__) if _is_typed_dict(kind) else None


def is_record_type(kind: Any) -> bool:
    return _member_names(kind) is not None


def is_union(kind: Any) -> bool:
    return typing.get_origin(kind) in (typing.Union, types.UnionType)


def _convert_member(kind: type, name: str, function: Convert, value: Any) -> Any:
    try:
        return function(value)
    except (TypeError, ValueError, ArithmeticError) as error:
        raise TypeError(f"{kind.__name__}.{name}: {error}") from None


def _of_model(kind: Any) -> Converter:
    def read(plain: Any) -> Any:
        try:
            return kind.model_validate(plain)
        except ValueError:
            # A strict model takes dates and floats only from JSON's text.
            return kind.model_validate_json(json.dumps(plain, default=float))

    def write(value: Any) -> Any:
        if type(value) is not kind:
            raise TypeError(f"expected {kind.__name__}, not {value!r:.80}")
        plain = value.model_dump(mode="json", by_alias=True, round_trip=True)
        before, after = dict(value), dict(read(plain))
        if changed := [name for name in before if [after.get(name)] != [before[name]]]:
            raise TypeError(f"{kind.__name__}.{changed[0]} wouldn't come back from JSON unchanged: it is excluded or "
                            "secret, or a validator changes it at every read")
        return plain

    return Converter(read, write)


def _of_named_tuple(kind: Any, known: dict[object, Converter]) -> Converter:
    members: dict[str, Converter] = {}

    def read(plain: Any) -> Any:
        # Plain JSON writes a tuple as a list.
        given = dict(zip(members, plain, strict=True)) if isinstance(plain, list) else _expect(plain, dict)
        return kind(**{name: _convert_member(kind, name, member.read, given[name])
                       for name, member in members.items() if name in given})

    def write(value: Any) -> Any:
        return {name: _convert_member(kind, name, member.write, each)
                for (name, member), each in zip(members.items(), _expect(value, kind))}

    known[kind] = Converter(read, write)
    hints = typing.get_type_hints(kind)
    members.update({name: converter_of(hints.get(name, Any), known) for name in kind._fields})
    return known[kind]


def _of_typed_dict(kind: Any, known: dict[object, Converter]) -> Converter:
    """Members that the type doesn't name stay, as plain JSON."""
    members: dict[str, Converter] = {}
    # `__required_keys__` overlooks these two in annotations that are strings.
    marks = {name: typing.get_origin(hint) for name, hint in typing.get_type_hints(kind, include_extras=True).items()}
    required = {name for name, mark in marks.items()
                if mark is typing.Required or (name in kind.__required_keys__ and mark is not typing.NotRequired)}

    def convert(items: Any, direction: int) -> Any:
        if missing := required - _expect(items, dict).keys():
            raise TypeError(f"{kind.__name__} needs the member {min(missing)}")
        return {name: _convert_member(kind, name, members[name][direction], each) if name in members else each
                for name, each in items.items()}

    known[kind] = Converter(lambda plain: convert(plain, 0), lambda value: convert(value, 1))
    members.update({name: converter_of(hint, known) for name, hint in typing.get_type_hints(kind).items()})
    return known[kind]


def _of_literals(allowed: tuple[Any, ...]) -> Converter:
    def check(value: Any) -> Any:
        if not any(type(value) is type(each) and value == each for each in allowed):
            raise TypeError(f"expected one of {allowed!r}, not {value!r:.80}")
        return value

    return Converter(check, check)


def _of_scalars(kinds: list[type]) -> Converter:
    """A union of types that JSON tells apart."""
    def read(value: Any) -> Any:
        return _read_float(value) if float in kinds and type(value) not in kinds else _expect(value, *kinds)

    def write(value: Any) -> Any:
        return _write_float(value) if float in kinds and type(value) not in kinds else _expect(value, *kinds)

    return Converter(read, write)


def _of_alternatives(kind: Any, alternatives: list[tuple[set[str], Converter]]) -> Converter:
    """JSON doesn't name the type. So of the records that accept an object, the one with the most of its members wins."""
    def first_accepting(functions: list[Convert], value: Any) -> Any:
        reasons = []
        for function in functions:
            try:
                return function(value)
            except (TypeError, ValueError, ArithmeticError) as error:
                reasons.append(str(error))
        raise TypeError(f"no type of {kind} fits: {'; '.join(reasons)}")

    def read(plain: Any) -> Any:
        names = plain.keys() if isinstance(plain, dict) else set()
        ranked = sorted(alternatives, key=lambda each: (-len(each[0] & names), len(each[0] - names)))
        return first_accepting([converter.read for _, converter in ranked], plain)

    def write(value: Any) -> Any:
        plain = first_accepting([converter.write for _, converter in alternatives], value)
        if isinstance(plain, (dict, list)) and type(again := read(plain)) is not type(value):
            raise TypeError(f"a {type(value).__name__} would come back as a {type(again).__name__}: give each type of the "
                            "union a Literal member that tells it apart")
        return plain

    return Converter(read, write)


def _of_union(kind: Any, known: dict[object, Converter]) -> Converter:
    kinds = [each for each in typing.get_args(kind) if each is not type(None)]
    scalars = [each for each in kinds if each in (str, int, float, bool)]
    others = [each for each in kinds if each not in scalars]
    if len(kinds) == 1:
        present = converter_of(kinds[0], known)
    elif not others:
        present = _of_scalars(scalars)
    elif all(is_record_type(each) or (typing.get_origin(each) or each) in (list, dict) for each in others):
        alternatives = [(_member_names(each) or set(), converter_of(each, known)) for each in others]
        present = _of_alternatives(kind, alternatives + ([(set(), _of_scalars(scalars))] if scalars else []))
    else:
        raise _unsupported(kind)
    if type(None) not in typing.get_args(kind):
        return present
    return _both(lambda function: lambda value: None if value is None else function(value), present)


def _of_tuple(items: list[Converter]) -> Converter:
    return Converter(
        lambda plain: tuple(item.read(each) for item, each in zip(items, _expect(plain, list), strict=True)),
        lambda value: [item.write(each) for item, each in zip(items, _expect(value, tuple), strict=True)])


def _unsupported(kind: Any) -> TypeError:
    return TypeError(f"{kind!r} has no plain form that reads back unchanged: use another type, or a Custom serde")


def converter_of(kind: Any, known: dict[object, Converter] | None = None) -> Converter:
    """Raises TypeError for a type whose values wouldn't come back unchanged."""
    known = dict(_SIMPLE) if known is None else known
    if kind in known:
        return known[kind]
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return _of_dataclass(kind, known)
    if is_model(kind):
        return _of_model(kind)
    if _is_named_tuple(kind):
        return _of_named_tuple(kind, known)
    if _is_typed_dict(kind):
        return _of_typed_dict(kind, known)
    if isinstance(kind, type) and issubclass(kind, enum.Enum):
        return Converter(kind, lambda member: _expect(member, kind).value)
    origin, arguments = typing.get_origin(kind) or kind, typing.get_args(kind)
    if hasattr(kind, "__supertype__"):
        return converter_of(kind.__supertype__, known)
    if origin is typing.Literal and all(type(each) in (str, int, bool, type(None)) for each in arguments):
        return _of_literals(arguments)
    if is_union(kind):
        return _of_union(kind, known)
    if origin is tuple and arguments and ... not in arguments:
        return _of_tuple([converter_of(each, known) for each in arguments])
    if origin is dict and arguments[:1] in ((), (str,)):
        item = converter_of(arguments[1] if arguments else Any, known)
        return _both(lambda function: lambda items: {name: function(each) for name, each in _expect(items, dict).items()},
                     item)
    if origin in (list, set, frozenset) or (origin is tuple and arguments[1:] == (...,)):
        item = converter_of(arguments[0] if arguments else Any, known)
        return Converter(lambda items: origin(map(item.read, _expect(items, list))),
                         lambda items: [item.write(each) for each in _expect(items, origin)])
    raise _unsupported(kind)


def plain_form(value: Any) -> Any:
    """For a value that leaves the application, and so needn't come back with its type."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    if is_model(type(value)):
        return value.model_dump(mode="json", by_alias=True)
    if (number := from_numpy(value)) is not value:
        return number
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, (date, time)):
        return value.isoformat()
    if isinstance(value, uuid.UUID):
        return str(value)
    if isinstance(value, dict):
        return dict(value.items())
    if isinstance(value, (set, frozenset)):
        return list(value)
    raise TypeError(f"JSON can't hold a value of type {type(value).__name__}")
