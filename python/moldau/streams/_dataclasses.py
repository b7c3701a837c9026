"""Converts between annotated types, such as dataclasses, and the plain values of JSON or Avro."""

import collections
import copy
import dataclasses
import enum
import functools
import math
import types
import typing
import uuid
from collections.abc import Callable, Iterable
from datetime import date, datetime, time
from decimal import Decimal
from typing import Any, NamedTuple

from ._annotations import has_pydantic_metadata, record_class, root_model_of, type_hints
from ._forms import (input_name, input_names, is_model, is_named_tuple, lost_members, refuse_loss,
                     warn_of_undeclared_members)
from ._models import output_form, read_model, read_stored_model, stored_form
from ._numbers import JsonNumber, exact, from_numpy, is_float

Convert = Callable[[Any], Any]


class Converter(NamedTuple):
    """Both directions raise for a value that doesn't fit the type."""

    read: Convert
    write: Convert


def _unchanged(value: Any) -> Any:
    return value


def _expect(value: Any, *kinds: type) -> Any:
    if not issubclass(type(value), kinds):
        value = from_numpy(value)
    if not issubclass(type(value), kinds) or (isinstance(value, bool) and bool not in kinds):
        raise TypeError(f"expected {kinds[0].__name__}, not {value!r:.80}")
    return value


def _checked(*kinds: type) -> Convert:
    return lambda value: value if type(value) is kinds[0] else _expect(value, *kinds)


def _read_float(value: Any) -> float:
    if is_float(value):
        return value
    number = float(_expect(value, float, int, Decimal))
    if math.isinf(number):
        raise ValueError(f"the number {value!s:.40} doesn't fit in a float")
    return number


def _write_float(value: Any) -> float:
    number = _read_float(value)
    if not isinstance(value, (float, JsonNumber)) and value not in (number, exact(number)):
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


def _read_stored_float(value: Any) -> float:
    number = _read_float(value)
    if value not in (number, exact(number)):
        raise refuse_loss(float, f"digits of {value}")
    return number


class Converters(dict[object, Converter]):
    """The converters that are known so far, for one use.

    `is_lossless`: reading refuses members and digits that it would drop. `is_output`: written values needn't come back.
    `is_key`: equal values get the same members. `reads_cells`: empty text is None, unless the type takes it.
    """

    def __init__(self, *, is_json: bool = True, is_lossless: bool = False, is_output: bool = False,
                 is_key: bool = False, reads_cells: bool = False) -> None:
        super().__init__(_SIMPLE)
        self.is_json = is_json
        self.is_lossless = is_lossless
        self.is_output = is_output
        self.is_key = is_key
        self.reads_cells = reads_cells
        if is_lossless:
            self[float] = Converter(_read_stored_float, _write_float)


def _check_members(kind: type, plain: dict[str, Any], members: dict[str, Converter]) -> None:
    if not plain.keys() <= members.keys() and (lost := lost_members(plain, members)):
        raise refuse_loss(kind, f"its member {min(lost)}")


def _both(make: Callable[[Convert], Convert], inner: Converter) -> Converter:
    return Converter(make(inner.read), make(inner.write))


def _of_dataclass(annotation: Any, known: Converters) -> Converter:
    kind = record_class(annotation)
    members: dict[str, Converter] = {}
    late = [each.name for each in dataclasses.fields(kind) if not each.init]
    has_post_init = hasattr(kind, "__post_init__")
    convert = functools.partial(_convert_member, kind)
    # A dataclass of pydantic takes a member only under its alias.
    aliases = {name: alias for name, field in getattr(kind, "__pydantic_fields__", {}).items()
               if (alias := input_name(name, field)) != name}
    aliased = {alias: name for name, field in getattr(kind, "__pydantic_fields__", {}).items()
               for alias in input_names(field)}

    def read(plain: Any) -> Any:
        _expect(plain, dict)
        if aliased:
            plain = {aliased.get(name, name): each for name, each in plain.items()}
        if known.is_lossless:
            _check_members(kind, plain, members)
        values = {name: convert(name, member.read, plain[name]) for name, member in members.items() if name in plain}
        later = {name: values.pop(name) for name in late if name in values}
        made = kind(**{aliases.get(name, name): each for name, each in values.items()} if aliases else values)
        for name, value in later.items():
            object.__setattr__(made, name, value)
        return made

    def write(value: Any) -> Any:
        if type(value) is not kind:
            raise TypeError(f"expected {kind.__name__}, not {value!r:.80}")
        plain = {name: convert(name, member.write, getattr(value, name)) for name, member in members.items()}
        if has_post_init:
            check_post_init(value, plain)
        warn_of_undeclared_members(value, plain)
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
    known[annotation] = Converter(read, write)
    hints = type_hints(annotation)
    members.update({each.name: converter_of(hints[each.name], known) for each in dataclasses.fields(kind)})
    return known[annotation]


def _is_typed_dict(kind: Any) -> bool:
    """Also of typing_extensions, which `typing.is_typeddict` doesn't know."""
    return isinstance(kind, type) and issubclass(kind, dict) and hasattr(kind, "__required_keys__")


def _member_names(kind: Any) -> set[str] | None:
    """None for a type that isn't a record."""
    kind = record_class(kind)
    if isinstance(kind, type) and dataclasses.is_dataclass(kind):
        return {each.name for each in dataclasses.fields(kind)}
    if is_model(kind):
        return {each.alias or name for name, each in kind.model_fields.items()}
    if is_named_tuple(kind):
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


def _of_model(kind: Any, known: Converters) -> Converter:
    read_json = read_stored_model if known.is_lossless else read_model
    read = functools.partial(read_json, kind) if known.is_json else kind.model_validate

    def write(value: Any) -> Any:
        if type(value) is not kind:
            raise TypeError(f"expected {kind.__name__}, not {value!r:.80}")
        if known.is_output:
            return output_form(value)
        # State must outlast a change of the defaults, and Avro needs every member.
        return stored_form(value, read, keeps_unset=known.is_json and not known.is_lossless and not known.is_key)

    return Converter(read, write)


def _of_named_tuple(kind: Any, known: Converters) -> Converter:
    members: dict[str, Converter] = {}

    def read(plain: Any) -> Any:
        # Plain JSON writes a tuple as a list.
        given = dict(zip(members, plain, strict=True)) if isinstance(plain, list) else _expect(plain, dict)
        if known.is_lossless:
            _check_members(kind, given, members)
        return kind(**{name: _convert_member(kind, name, member.read, given[name])
                       for name, member in members.items() if name in given})

    def write(value: Any) -> Any:
        return {name: _convert_member(kind, name, member.write, each)
                for (name, member), each in zip(members.items(), _expect(value, kind))}

    known[kind] = Converter(read, write)
    hints = typing.get_type_hints(kind)
    members.update({name: converter_of(hints.get(name, Any), known) for name in kind._fields})
    return known[kind]


def _of_typed_dict(kind: Any, known: Converters) -> Converter:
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


class _Alternative(NamedTuple):
    converter: Converter
    members: frozenset[str] = frozenset()
    # The values of its members that are a Literal.
    tags: tuple[tuple[str, list[Any]], ...] = ()

    def claims(self, plain: Any, other: _Alternative) -> bool:
        """Whether the object has members of this record that the other one would drop, and no tag rules it out."""
        if not other.members or not isinstance(plain, dict):
            return False
        present = {name for name, each in plain.items() if each is not None}
        is_ruled_out = any(name in other.members and name in plain and plain[name] not in allowed
                           for name, allowed in self.tags)
        return not is_ruled_out and self.members & present > other.members & present


def _alternative_of(kind: Any, known: Converters) -> _Alternative:
    hints = member_hints(kind) if is_record_type(kind) else {}
    tags = tuple((name, [getattr(each, "value", each) for each in typing.get_args(hint)])
                 for name, hint in hints.items() if typing.get_origin(hint) is typing.Literal)
    return _Alternative(converter_of(kind, known), frozenset(hints), tags)


def _of_alternatives(kind: Any, alternatives: list[_Alternative], is_output: bool) -> Converter:
    """JSON doesn't name the type. So of the records that accept an object, the one with the most of its members wins."""
    def first_accepting(functions: Iterable[Convert], value: Any) -> Any:
        reasons = []
        for function in functions:
            try:
                return function(value)
            except (TypeError, ValueError, ArithmeticError) as error:
                reasons.append(str(error))
        raise TypeError(f"no type of {kind} fits: {'; '.join(reasons)}")

    def read(plain: Any) -> Any:
        names = plain.keys() if isinstance(plain, dict) else set()
        ranked = sorted(alternatives, key=lambda each: (-len(each.members & names), len(each.members - names)))
        # A bad record of a larger type must not pass for a smaller one.
        return first_accepting((each.converter.read for index, each in enumerate(ranked)
                                if not any(failed.claims(plain, each) for failed in ranked[:index])), plain)

    def write(value: Any) -> Any:
        plain = first_accepting([each.converter.write for each in alternatives], value)
        if is_output and is_model(type(value)):
            return plain
        if isinstance(plain, (dict, list)) and type(again := read(plain)) is not type(value):
            raise TypeError(f"a {type(value).__name__} would come back as a {type(again).__name__}: give each type of the "
                            "union a Literal member that tells it apart")
        return plain

    return Converter(read, write)


def _read_optional_cell(read: Convert, cell: Any) -> Any:
    try:
        return read(cell)
    except (TypeError, ValueError, ArithmeticError):
        if cell != "":
            raise
        return None


def _of_union(kind: Any, known: Converters) -> Converter:
    kinds = [each for each in typing.get_args(kind) if each is not type(None)]
    scalars = [each for each in kinds if each in (str, int, float, bool)]
    others = [each for each in kinds if each not in scalars]
    if len(kinds) == 1:
        present = converter_of(kinds[0], known)
    elif not others:
        present = _of_scalars(scalars)
    elif all(is_record_type(each) or (typing.get_origin(each) or each) in (list, dict) for each in others):
        alternatives = [_alternative_of(each, known) for each in others]
        present = _of_alternatives(kind, alternatives + ([_Alternative(_of_scalars(scalars))] if scalars else []),
                                   known.is_output)
    else:
        return _through_pydantic(kind, known)
    if type(None) not in typing.get_args(kind):
        return present
    if known.reads_cells and str not in kinds:
        present = Converter(functools.partial(_read_optional_cell, present.read), present.write)
    return _both(lambda function: lambda value: None if value is None else function(value), present)


def _of_tuple(items: list[Converter]) -> Converter:
    return Converter(
        lambda plain: tuple(item.read(each) for item, each in zip(items, _expect(plain, list), strict=True)),
        lambda value: [item.write(each) for item, each in zip(items, _expect(value, tuple), strict=True)])


def _refuse_counter(items: Any) -> Any:
    if isinstance(items, collections.Counter):
        raise TypeError("a Counter would come back as a dict, whose update doesn't add: store dict(counter)")
    return items


def _of_integer_map(item: Converter) -> Converter:
    return Converter(
        lambda plain: {int(name): item.read(each) for name, each in _expect(plain, dict).items()},
        lambda items: {f"{_expect(key, int):d}": item.write(each) for key, each in _expect(items, dict).items()})


def _through_pydantic(kind: Any, known: Converters) -> Converter:
    """For the annotations that only pydantic knows. Its checks run as for a model's only field."""
    model = root_model_of(kind)
    root = _of_model(model, known)
    return Converter(lambda plain: root.read(plain).root, lambda value: root.write(model.model_construct(value)))


def converter_of(kind: Any, known: Converters) -> Converter:
    """Raises TypeError for a type whose values wouldn't come back unchanged."""
    is_dataclass = isinstance(record_class(kind), type) and dataclasses.is_dataclass(record_class(kind))
    if (is_dataclass or typing.get_origin(kind) is None) and kind in known:
        return known[kind]
    if is_dataclass:
        return _of_dataclass(kind, known)
    if is_model(kind):
        return _of_model(kind, known)
    if is_named_tuple(kind):
        return _of_named_tuple(kind, known)
    if _is_typed_dict(kind):
        return _of_typed_dict(kind, known)
    if isinstance(kind, type) and issubclass(kind, enum.Enum):
        return Converter(kind, lambda member: _expect(member, kind).value)
    origin, arguments = typing.get_origin(kind) or kind, typing.get_args(kind)
    if origin is typing.Annotated:
        return _through_pydantic(kind, known) if has_pydantic_metadata(kind) else converter_of(arguments[0], known)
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
        check = _refuse_counter if known.is_lossless else _unchanged
        return _both(
            lambda function: lambda items: {name: function(each) for name, each in _expect(check(items), dict).items()},
            item)
    if origin is dict and arguments[:1] == (int,):
        return _of_integer_map(converter_of(arguments[1], known))
    if origin in (list, set, frozenset) or (origin is tuple and arguments[1:] == (...,)):
        item = converter_of(arguments[0] if arguments else Any, known)
        return Converter(lambda items: origin(map(item.read, _expect(items, list))),
                         lambda items: [item.write(each) for each in _expect(items, origin)])
    return _through_pydantic(kind, known)


def tuple_restorer(kind: Any) -> Convert:
    """Makes a NamedTuple of the list that plain JSON gives for it. Other values stay as they are."""
    hints = typing.get_type_hints(kind)
    members = [tuple_restorer(hint) if is_named_tuple(hint := hints.get(name)) and hint is not kind else _unchanged
               for name in kind._fields]

    def restore(plain: Any) -> Any:
        if not isinstance(plain, list) or len(plain) != len(members):
            return plain
        return kind(*(member(each) for member, each in zip(members, plain)))

    return restore


def member_hints(kind: Any) -> dict[str, Any]:
    if is_model(kind):
        return {each.alias or name: each.annotation for name, each in kind.model_fields.items()}
    hints = type_hints(kind)
    return {name: hints.get(name) for name in _member_names(kind) or ()}


def _fields_of(kind: Any) -> Any:
    kind = record_class(kind)
    return getattr(kind, "model_fields", None) or getattr(kind, "__pydantic_fields__", None) or getattr(
        kind, "__dataclass_fields__", {})


def describe_members(kind: Any, outer: tuple[Any, ...] = ()) -> str:
    """The names of a record's members, and whether each is a number. Changes of these give a key other bytes."""
    present = [each for each in typing.get_args(kind) if each is not type(None)]
    if is_union(kind) and len(present) == 1:
        return describe_members(present[0], outer)
    if kind in outer or not is_record_type(kind):
        return "number" if outer and kind in (int, float, Decimal) else "any"
    members = sorted(f"{name}:{describe_members(hint, (*outer, kind))}" for name, hint in member_hints(kind).items())
    return f"({','.join(members)})"


def type_members(kind: Any, *, are_kept: bool, outer: tuple[Any, ...] = ()) -> list[str]:
    """The paths of the members that a type writes, or that it keeps when it reads. A Decimal's digits count as one."""
    if not is_record_type(kind):
        return [path for each in typing.get_args(kind) for path in type_members(each, are_kept=are_kept, outer=outer)]
    paths = []
    fields = _fields_of(kind) if are_kept else {}
    former = {each.alias or name: input_names(each) for name, each in fields.items() if hasattr(each, "alias")}
    for name, hint in sorted(member_hints(kind).items()) if kind not in outer else ():
        inner = type_members(hint, are_kept=are_kept, outer=(*outer, kind))
        kinds = (hint, *typing.get_args(hint))
        has_digits = Decimal in kinds or (are_kept and float not in kinds)
        for alias in dict.fromkeys((name, *former.get(name, ()))):
            paths += [alias, *(f"{alias}.{each}" for each in inner), *([f"{alias} digits"] if has_digits else [])]
    return paths


def has_changing_defaults(kind: Any, outer: tuple[Any, ...] = ()) -> bool:
    """Whether a missing member may get another default at each read, as with `default_factory=uuid4`."""
    if not is_record_type(kind):
        return any(has_changing_defaults(each, outer) for each in typing.get_args(kind))
    if kind in outer:
        return False
    constant = (None, dataclasses.MISSING, list, dict, set, tuple, frozenset)
    return (any(each.default_factory not in constant for each in _fields_of(kind).values())
            or any(has_changing_defaults(hint, (*outer, kind)) for hint in member_hints(kind).values()))


def plain_form(value: Any) -> Any:
    """For a value that leaves the application, and so needn't come back with its type."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        plain = {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
        warn_of_undeclared_members(value, plain)
        return plain
    if is_model(type(value)):
        return output_form(value)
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
