"""Converts between the numbers of Avro's logical types and dates, times and timestamps."""

import functools
import typing
from collections.abc import Callable
from datetime import date, datetime, time, timedelta, timezone
from typing import Any

from ._dataclasses import Convert, is_record_type, is_union, member_hints
from ._forms import is_model

_EPOCH = datetime(1970, 1, 1)
_UNITS_NS = {"date": 86_400 * 10**9, "time-millis": 10**6, "time-micros": 10**3,
             **{f"{kind}-{unit}": ns for kind in ("timestamp", "local-timestamp")
                for unit, ns in (("millis", 10**6), ("micros", 10**3), ("nanos", 1))}}
_PYDANTIC_TIMES = ("AwareDatetime", "NaiveDatetime", "PastDatetime", "FutureDatetime", "PastDate", "FutureDate")

Selector = Callable[[Any, Any], Any]
"""Takes a value with its times as numbers, and the same value with its times as text."""


def _to_number(logical: str, value: Any) -> Any:
    kind: Any = date if logical == "date" else time if logical.startswith("time-") else datetime
    if isinstance(value, str):
        value = kind.fromisoformat(value)
    if not isinstance(value, kind):
        return value
    if isinstance(value, time):
        moment = datetime.combine(_EPOCH, value)
    else:
        moment = value if isinstance(value, datetime) else datetime.combine(value, time())
    needs_zone = logical.startswith("timestamp")
    if (moment.utcoffset() is not None) != needs_zone:
        raise ValueError(f"Avro's {logical} takes a value {'with' if needs_zone else 'without'} a time zone, not {value}")
    elapsed = moment - _EPOCH.replace(tzinfo=timezone.utc if needs_zone else None)
    number, rest = divmod(elapsed // timedelta(microseconds=1) * 1000, _UNITS_NS[logical])
    if rest:
        raise ValueError(f"Avro's {logical} would round {value}: round it first, or give the field a finer logical type")
    return number


def _to_text(logical: str, number: Any) -> Any:
    if not isinstance(number, int):
        return number
    try:
        moment = _EPOCH + timedelta(microseconds=number * _UNITS_NS[logical] // 1000)
    except OverflowError:
        # A member of the type int can still hold it.
        return number
    if logical == "date":
        return moment.date().isoformat()
    if logical.startswith("time-"):
        return moment.time().isoformat() if moment.date() == _EPOCH.date() else number
    return moment.replace(tzinfo=timezone.utc if logical.startswith("timestamp") else None).isoformat()


def _for_time(convert: Callable[[str, Any], Any], kind: str, logical: str) -> Convert | None:
    return functools.partial(convert, logical) if kind in ("int", "long") and logical in _UNITS_NS else None


time_writer = functools.partial(_for_time, _to_number)
time_reader = functools.partial(_for_time, _to_text)


def _converts_input(model: Any, name: str) -> bool:
    """Whether a validator of the program gets this field's raw input, and so expects the number."""
    decorators = model.__pydantic_decorators__
    validators = [each for each in (*decorators.field_validators.values(), *decorators.validators.values())
                  if {name, "*"} & set(each.info.fields)]
    validators += [*decorators.model_validators.values(), *decorators.root_validators.values()]
    return any(each.info.mode != "after" for each in validators) or _has_input_validator(model.model_fields[name].metadata)


def _has_input_validator(metadata: Any) -> bool:
    return any(type(each).__name__ in ("BeforeValidator", "PlainValidator", "WrapValidator") for each in metadata)


def _of_record(kind: Any, known: dict[Any, Selector | None]) -> Selector | None:
    members: dict[str, Selector] = {}
    # Before its members, which may be of this type again.
    known[kind] = lambda numbers, texts: numbers if not isinstance(numbers, dict) else numbers | {
        name: select(numbers[name], texts[name]) for name, select in members.items() if name in numbers}
    fields = kind.model_fields if is_model(kind) else {}
    raw = {field.alias or name for name, field in fields.items() if _converts_input(kind, name)}
    members.update({name: select for name, hint in member_hints(kind).items()
                    if name not in raw and (select := time_selector(hint, known))})
    if not members:
        known[kind] = None
    return known[kind]


def time_selector(kind: Any, known: dict[Any, Selector | None]) -> Selector | None:
    """Selects the text for the members that `kind` declares as times. None if it has no such member."""
    if kind in (datetime, date, time) or getattr(kind, "__name__", "") in _PYDANTIC_TIMES:
        return lambda _, text: text
    if is_record_type(kind):
        return known[kind] if kind in known else _of_record(kind, known)
    arguments = [each for each in typing.get_args(kind) if each not in (type(None), ...)]
    if typing.get_origin(kind) is typing.Annotated:
        return None if _has_input_validator(arguments[1:]) else time_selector(arguments[0], known)
    if is_union(kind):
        return time_selector(arguments[0], known) if len(arguments) == 1 else None
    item = time_selector(arguments[-1], known) if arguments else None
    if item is None:
        return None

    def select(numbers: Any, texts: Any) -> Any:
        if isinstance(numbers, dict):
            return {name: item(each, texts[name]) for name, each in numbers.items()}
        return list(map(item, numbers, texts)) if isinstance(numbers, list) else numbers

    return select
