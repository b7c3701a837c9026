"""Walks a typed value together with its JSON form."""

import dataclasses
import functools
import logging
import sys
from collections.abc import Callable, Mapping
from typing import Any

BOUNDED_DEQUE = "a deque would lose its maxlen in JSON: keep a list instead, and shorten it as in [*values, new][-10:]"


def is_model(kind: Any) -> bool:
    """Of pydantic 2, which this package doesn't import."""
    return isinstance(kind, type) and hasattr(kind, "model_validate") and hasattr(kind, "model_fields")


def is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


def find_named_tuple(member: str, length: int) -> type | None:
    """A NamedTuple of the program that has this member and length."""
    for kind in tuple.__subclasses__():
        fields, package = getattr(kind, "_fields", ()), kind.__module__.partition(".")[0]
        if len(fields) == length and member in fields and package != "moldau" and package not in sys.stdlib_module_names:
            return kind
    return None


def input_names(field: Any) -> list[str]:
    """The aliases under which pydantic reads a model's field."""
    choices = getattr(field.validation_alias, "choices", [field.validation_alias])
    return [each for each in choices if isinstance(each, str)]


def input_name(name: str, field: Any) -> str:
    """The name under which a model's field is stored."""
    return next(iter(input_names(field)), name)


def members_of(value: Any) -> Mapping[str, Any]:
    """By every name that they may have in JSON."""
    if isinstance(value, Mapping):
        return value
    if is_model(type(value)):
        members = dict(value)
        for name, field in type(value).model_fields.items():
            for alias in (*input_names(field), field.serialization_alias or name):
                members[alias] = getattr(value, name)
        return members
    if dataclasses.is_dataclass(value):
        return {each.name: getattr(value, each.name) for each in dataclasses.fields(value)}
    return value._asdict() if is_named_tuple(type(value)) else {}


def warn_of_undeclared_members(value: Any, written: Mapping[str, Any]) -> None:
    """Of a dataclass: the attributes that a step has set, but that aren't fields."""
    attributes = getattr(value, "__dict__", ())
    kind: type = type(value)
    if len(attributes) > len(written):
        for name in attributes:
            if name not in written:
                _warn_of_undeclared_member(kind, name)


@functools.lru_cache(maxsize=1024)
def _warn_of_undeclared_member(kind: type, name: str) -> None:
    """The class itself sets private attributes, cached properties and those of `__post_init__`, also after a read."""
    own_names = getattr(getattr(getattr(kind, "__post_init__", None), "__code__", None), "co_names", ())
    if not (name.startswith("_") or hasattr(kind, name) or name in own_names):
        logging.getLogger("moldau.streams").warning(
            "%s.%s isn't written, because the dataclass doesn't declare it: add it as a field", kind.__name__, name)


def rebuild(value: Any, plain: Any, change: Callable[[Any, Any], Any]) -> Any:
    """Replaces each part of `plain` by `change(part of value, part of plain)`, the innermost first."""
    if getattr(value, "__pydantic_root_model__", False):
        return rebuild(value.root, plain, change)
    if isinstance(plain, dict):
        members = members_of(value)
        if isinstance(value, Mapping) and len(value) == len(plain) and not isinstance(next(iter(value), ""), (str, int)):
            # Keys such as dates are text in JSON, but they keep their order.
            members = dict(zip(plain, value.values()))
        plain = {name: rebuild(members.get(name, each), each, change) for name, each in plain.items()}
    elif isinstance(plain, (list, tuple)):
        has_same_items = isinstance(value, (list, tuple, set, frozenset)) and len(value) == len(plain)
        plain = [rebuild(item, each, change) for item, each in zip(value if has_same_items else plain, plain)]
    return change(value, plain)


def with_missing_members(plain: Any, written: Any) -> Any:
    """`plain` with the members, at any depth, that only `written` has."""
    if isinstance(plain, dict) and isinstance(written, dict):
        return plain | {name: with_missing_members(plain[name], each) if name in plain else each
                        for name, each in written.items()}
    if isinstance(plain, list) and isinstance(written, list) and len(plain) == len(written):
        return list(map(with_missing_members, plain, written))
    return plain


def lost_members(plain: Mapping[str, Any], kept: Mapping[str, Any]) -> set[str]:
    """A null doesn't count, so that a program can go back to its type from before an optional member."""
    return {name for name in plain.keys() - kept.keys() if plain[name] is not None}


def refuse_loss(kind: type, loss: str, serde: str = "Json") -> TypeError:
    return TypeError(f"as a {kind.__name__}, the stored value would lose {loss}: undo the change of its type, give the "
                     f"store a new name, or accept the loss with the serde {serde}(..., allow_loss=True)")
