"""Converts between pydantic's models and plain values."""

import dataclasses
from collections import deque
from decimal import Decimal
from typing import Any

from .. import _native
from . import _support  # noqa: F401 (the native module needs it)
from ._forms import BOUNDED_DEQUE, input_name, is_model, lost_members, members_of, rebuild, refuse_loss
from ._numbers import JsonNumber, exact, from_numpy, is_float

# As `Kind.JSON`.
_JSON = _native.codec(4, None, None, from_numpy)


def _validate(kind: Any, plain: Any) -> Any:
    return kind.model_validate_json(_native.encode(_JSON, plain) or b"null")


def read_model(kind: Any, plain: Any) -> Any:
    """As pydantic reads JSON's text. But it would pass a Decimal's digits through a float, so those go as strings."""
    model = _validate(kind, plain)
    rounded = []

    def keep_digits(value: Any, part: Any) -> Any:
        if not isinstance(value, Decimal) or not isinstance(part, Decimal) or str(value) == str(part):
            return part
        rounded.append(part)
        return str(part)

    with_digits = rebuild(model, plain, keep_digits)
    return _validate(kind, with_digits) if rounded else model


def _check_part(value: Any, part: Any) -> Any:
    if is_float(value) and isinstance(part, (Decimal, int)) and part not in (value, exact(value)):
        raise refuse_loss(float, f"digits of {part}")
    if isinstance(part, dict) and (is_model(type(value)) or dataclasses.is_dataclass(value)):
        unknown = lost_members(part, members_of(value))
        # A serializer of the model may write other members.
        if unknown and is_model(type(value)):
            unknown -= output_form(value).keys()
        if unknown:
            raise refuse_loss(type(value), f"its member {min(unknown)}")
    return part


def read_stored_model(kind: Any, plain: Any) -> Any:
    """As `read_model`, and refuses members and digits that the model would drop."""
    model = read_model(kind, plain)
    rebuild(model, plain, _check_part)
    return model


def _keep_number(value: Any, part: Any) -> Any:
    """pydantic writes a number of JSON in a field of any type as a string."""
    return value if isinstance(value, JsonNumber) and isinstance(part, str) else part


def _round_floats(model: Any) -> None:
    """pydantic doesn't validate an assignment, so a float field may hold a result of arithmetic with JSON's numbers."""
    for name, field in type(model).model_fields.items():
        if field.annotation in (float, float | None) and isinstance(vars(model).get(name), JsonNumber):
            vars(model)[name] = float(vars(model)[name])


def output_form(model: Any) -> Any:
    """As pydantic writes the model."""
    _round_floats(model)
    return rebuild(model, model.model_dump(mode="json", by_alias=True), _keep_number)


def _with_input_names(value: Any, part: Any) -> Any:
    if not is_model(type(value)) or not isinstance(part, dict):
        return _keep_number(value, part)
    names = {field.serialization_alias or name: input_name(name, field) for name, field in type(value).model_fields.items()}
    return {names.get(name, name): each for name, each in part.items()}


def _without_unset(value: Any, part: Any) -> Any:
    """Leaves out the fields that reading sets to the same default, so that they stay unset."""
    if is_model(type(value)) and isinstance(part, dict):
        for name, field in type(value).model_fields.items():
            is_unset = name not in value.model_fields_set and field.default_factory is None
            if is_unset and getattr(value, name) == field.default:
                part.pop(field.serialization_alias or name, None)
    return _with_input_names(value, part)


def _state_of(model: Any) -> dict[str, Any]:
    members = {**dict(model), **(model.__pydantic_private__ or {})}
    return {name: (each, each.maxlen) if isinstance(each, deque) else each for name, each in members.items()}


def stored_form(model: Any, read: Any, keeps_unset: bool) -> Any:
    """A form from which `read` gives the model back. Raises TypeError if there is none."""
    _round_floats(model)
    plain = rebuild(model, model.model_dump(mode="json", by_alias=True, round_trip=True),
                    _without_unset if keeps_unset else _with_input_names)
    before, after = _state_of(model), _state_of(read(plain))
    # Lists treat a NaN as equal to itself.
    if changed := [name for name in before if [after.get(name)] != [before[name]]]:
        if isinstance(getattr(model, changed[0], None), deque) and getattr(model, changed[0]).maxlen is not None:
            raise TypeError(BOUNDED_DEQUE)
        raise TypeError(f"{type(model).__name__}.{changed[0]} wouldn't come back from JSON unchanged: it is private, "
                        "excluded or secret, or a validator changes it at every read")
    return plain
