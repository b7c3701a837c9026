"""Inspects annotations: generic dataclasses, and those that only pydantic can convert."""

import dataclasses
import importlib
import typing
from typing import Any


def is_annotation(given: object) -> bool:
    return isinstance(given, type) or type(given).__module__ in ("types", "typing", "typing_extensions")


def is_hashable(annotation: object) -> bool:
    try:
        hash(annotation)
    except TypeError:
        return False
    return True


def record_class(annotation: Any) -> Any:
    """`Page` for the generic dataclass `Page[Order]`. Other annotations stay."""
    origin = typing.get_origin(annotation)
    return origin if dataclasses.is_dataclass(origin) else annotation


def _substitute(hint: Any, arguments: dict[Any, Any]) -> Any:
    if isinstance(hint, typing.TypeVar):
        return arguments.get(hint, hint.__bound__ or Any)
    parameters = getattr(hint, "__parameters__", ()) if typing.get_origin(hint) else ()
    return hint[tuple(_substitute(each, arguments) for each in parameters)] if parameters else hint


def type_hints(annotation: Any) -> dict[str, Any]:
    """The types of a class's members, with the arguments of a generic dataclass and of its bases filled in."""
    kind = record_class(annotation)
    arguments = dict(zip(getattr(kind, "__parameters__", ()), typing.get_args(annotation), strict=False))
    hints = {name: _substitute(hint, arguments) for name, hint in typing.get_type_hints(kind).items()}
    inherited: dict[str, Any] = {}
    for base in reversed(vars(kind).get("__orig_bases__", kind.__bases__)):
        if dataclasses.is_dataclass(record_class(base)):
            inherited |= type_hints(_substitute(base, arguments))
    generic = {name for name, hint in typing.get_type_hints(kind).items() if _substitute(hint, {}) != hint}
    return hints | {name: hint for name, hint in inherited.items() if name in generic and name not in kind.__annotations__}


def has_pydantic_metadata(annotated: Any) -> bool:
    """Such as a discriminator, a constraint or a validator."""
    return any(type(each).__module__.partition(".")[0] in ("pydantic", "annotated_types")
               or hasattr(each, "__get_pydantic_core_schema__") for each in annotated.__metadata__)


def root_model_of(annotation: Any) -> Any:
    """A model of pydantic with one field of this type. Raises TypeError if there is none."""
    refusal = f"{annotation!r} has no plain form that reads back unchanged: use another type, or a Custom serde"
    try:
        root_model = importlib.import_module("pydantic").RootModel
    except (ImportError, AttributeError):
        raise TypeError(f"{refusal}. With pydantic 2 installed, all its types work too") from None
    try:
        return root_model[annotation]
    except (TypeError, RuntimeError) as error:
        raise TypeError(refusal) from error
