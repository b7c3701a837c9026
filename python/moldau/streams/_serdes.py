"""Serdes: the formats of keys and values in topics and stores."""

import contextlib
import copy
import dataclasses
import enum
import functools
import logging
import math
import types
import typing
from collections import deque
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from .. import _native
from . import _support  # noqa: F401 (the native module needs it)
from ._annotations import is_annotation, is_hashable
from ._dataclasses import (Convert, Converter, Converters, converter_of, has_changing_defaults, plain_form, tuple_restorer,
                           type_members)
from ._dropped_members import DroppedMembers
from ._forms import BOUNDED_DEQUE, is_model, is_named_tuple, with_missing_members
from ._numbers import from_numpy


class Kind(enum.IntEnum):
    """As `codec_kind` in python/binding/codec.hpp."""

    BYTES = 0
    TEXT = 1
    INT64 = 2
    FLOAT64 = 3
    JSON = 4
    JSON_FLOATS = 5


def _refuse_other_type(value: object) -> Any:
    if (number := from_numpy(value)) is not value:
        return number
    if isinstance(value, deque) and value.maxlen is not None:
        raise TypeError(BOUNDED_DEQUE)
    name = type(value).__name__
    example = f"{name}[str]" if name in ("set", "frozenset", "Counter", "deque") else name
    if name in ("defaultdict", "OrderedDict"):
        example = f"{name}[str, int]"
    raise TypeError(f"plain JSON wouldn't give a {name} back: pass value={example} to the step whose function returns it, "
                    "which may be an earlier step. If it is only a part of the result, name the whole type, such as "
                    f"list[{example}] or a dataclass. For a key use key=, and for the state of map_with_state use state=")


# These copy a value of a subclass without calling that class, whose `__str__` may give an enum's name.
_BASE_VALUE: dict[type, Convert] = {str: str.__str__, int: int.__int__, float: float.__float__, list: list, tuple: tuple}


def _convert_state(value: object) -> Any:
    """For the values that plain JSON wouldn't give back. They include subclasses of str, int, float, list and tuple."""
    base = next((each for each in _BASE_VALUE if isinstance(value, each)), None)
    if base is None or type(value).__module__ != "numpy":
        return _refuse_other_type(value)
    return _BASE_VALUE[base](value)


def _complete(converter: Converter, plain: Any, value: Any) -> Any:
    """Adds the defaults that reading has chosen, and keeps the members that the type doesn't know."""
    written = converter.write(value)
    merged = with_missing_members(plain, written)
    with contextlib.suppress(TypeError, ValueError):
        if merged in (plain, written) or converter.read(merged) == value:
            return merged
    return written


class Serde:
    """A format of keys or values. None is always Kafka's null, and never reaches a serde."""

    # Whether it can read other bytes for a value than it writes. A serde that can't write has only bytes to copy.
    _has_several_encodings = False
    # Of keys: changes with the type or schema by which they are written. Empty if there is none.
    _key_schema = ""
    # Of keys: replaces the function that writes them, and gives equal keys one form.
    _write_key: Convert | None = None
    # The reason why stores can't find equal keys of this serde, for a warning.
    _key_warning = ""

    def __init__(self, kind: Kind, read: Convert | None = None, write: Convert | None = None) -> None:
        self._has_several_encodings = write is not None or kind in (Kind.JSON, Kind.JSON_FLOATS)
        self._codec = _native.codec(kind, read, write, _refuse_other_type)

    def encode(self, value: object) -> bytes | None:
        """The bytes of a value in a topic."""
        return _native.encode(self._codec, value)

    def decode(self, data: bytes | None) -> Any:
        """The value of a topic's bytes."""
        return _native.decode(self._codec, data)

    def _output_codec(self) -> _native.Codec:
        """For a topic that the application doesn't read back."""
        return self._codec

    def _value_output_codec(self) -> _native.Codec:
        """The same for values. A dataclass that is passed on is written as it is, not as the bytes that it came from."""
        codec = self._output_codec()
        return _native.reencoding_codec(codec, DroppedMembers()) if self._has_several_encodings else codec

    def _writes_like(self, other: Serde) -> bool:
        return self is other or (self is TEXT and isinstance(other, ChosenKeys))

    def _lossless(self) -> Serde:
        """For rows that only the program writes: reading refuses the parts of a row that an earlier type has left."""
        return self


class Json(Serde):
    """JSON in UTF-8. Integers have any size, and other numbers are read as `Decimal`, or with `floats` as `float`.

    `of` is a dataclass, a pydantic model or another annotation, such as `set[str]`. Values are then checked and converted.
    Members of an object that the dataclass lacks are ignored in topics. In the program's own state they are refused, as
    are numbers that a `float` member would round, unless `allow_loss` is set.

    Without `of`, state keeps its tuples, floats and Decimals. An enum's member or a NamedTuple is refused. With
    `allow_loss`, they all come back as JSON's own types.
    """

    def __init__(self, of: Any = None, *, floats: bool = False, allow_loss: bool = False) -> None:
        self._of = of
        self._kind = Kind.JSON_FLOATS if floats else Kind.JSON
        self._for_state: Json | None = self if allow_loss else None
        converter = None if of is None else converter_of(of, self._converters())
        super().__init__(self._kind, *(converter or ()))
        if converter and has_changing_defaults(of):
            self._codec = _native.completing_codec(self._codec, functools.partial(_complete, converter))
        if of is not None and not allow_loss:
            self._codec = _native.codec_with_members(self._codec, type_members(of, are_kept=False),
                                                     type_members(of, are_kept=True))

    def _converters(self, **use: bool) -> Converters:
        return Converters(**use)

    def _output_codec(self) -> _native.Codec:
        if self._of is None:
            return _native.codec(self._kind, None, None, plain_form)
        return _native.codec(self._kind, *converter_of(self._of, self._converters(is_output=True)), _refuse_other_type)

    def _lossless(self) -> Serde:
        if self._for_state is None:
            own = self._for_state = copy.copy(self)
            own._for_state = own
            if self._of is None:
                own._codec = _native.state_codec(self._codec, _convert_state)
            else:
                Serde.__init__(own, self._kind, *converter_of(self._of, self._converters(is_lossless=True)))
        return self._for_state

    def _writes_like(self, other: Serde) -> bool:
        return isinstance(other, Json) and self._of == other._of


class JsonTuples(Json):
    """Plain JSON for the results of a function that returns a NamedTuple. It is written as a list, as any tuple is."""

    def __init__(self, kind: type, floats: bool) -> None:
        super().__init__(floats=floats, allow_loss=True)
        Serde.__init__(self, self._kind, tuple_restorer(kind), lambda value: value)


class Custom(Serde):
    """A format of your own, such as `Custom(pickle.loads, pickle.dumps)`. Both functions run on several threads."""

    def __init__(self, read: Callable[[bytes], Any], write: Callable[[Any], bytes]) -> None:
        super().__init__(Kind.BYTES, read, write)


class WindowedKeys(Serde):
    """Kafka's format of a key with its window. Sessions have no size."""

    def __init__(self, inner: Serde, size_ms: int | None) -> None:
        self.inner = inner
        self.size_ms = size_ms
        self._codec = _native.window_codec(inner._codec, size_ms)

    def _writes_like(self, other: Serde) -> bool:
        return isinstance(other, WindowedKeys) and self.size_ms == other.size_ms and self.inner._writes_like(other.inner)


def _integer_text(key: object) -> str:
    number = from_numpy(key)
    if not isinstance(number, int) or isinstance(number, bool):
        raise TypeError(f"a TEXT key is a str or an int, not {type(key).__name__}: convert it, or pass another serde, "
                        "such as JSON, as key= to the step that returns it. In a join, the other side must read its topic "
                        "with that key= too, as in table(topic, key=ms.JSON)")
    return int.__repr__(number)


class ChosenKeys(Serde):
    """The keys that one step chooses without naming a serde: text, or integers, which are written as their digits."""

    def __init__(self) -> None:
        self._codec = _native.chosen_key_codec(_integer_text)
        # The keys that reach one step together with these.
        self.united = [self]
        self.is_text = False

    def _writes_like(self, other: Serde) -> bool:
        return other is TEXT or isinstance(other, ChosenKeys)


BYTES = Serde(Kind.BYTES)
TEXT = Serde(Kind.TEXT)
"""`str` as UTF-8."""
TEXT_KEYS = Serde(Kind.TEXT)
"""TEXT for keys: an integer is written as its digits, and comes back as text."""
TEXT_KEYS._codec = _native.text_codec(_integer_text)
ONLY_TEXT = Serde(Kind.TEXT)
"""For keys that are looked up as JSON, where the text of an integer would miss its row."""
INT64 = Serde(Kind.INT64)
"""`int` as the 8 bytes of Java's LongSerializer."""
FLOAT64 = Serde(Kind.FLOAT64)
"""`float` as the 8 bytes of Java's DoubleSerializer."""
# As a key, -0.0 is 0.0.
FLOAT64._has_several_encodings = True
FLOAT64._write_key = lambda key: key + 0.0 if isinstance(key, float) else key
COUNTS = Serde(Kind.INT64)
"""The results of `count`: INT64 in stores, and JSON in the topics that the program writes."""
JSON = Json()
JSON_FLOATS = Json(floats=True)

SerdeLike = Serde | type | types.UnionType | types.GenericAlias | typing._SpecialForm | None
"""A dataclass, a pydantic model or any other annotation, such as `list[Order]`, stands for `Json(that_type)`.

None stands for the default.
"""


@functools.cache
def _json_of(kind: Any) -> Json:
    return Json(kind)


def as_serde(given: SerdeLike, default: Serde) -> Serde:
    if given is None:
        return default
    if isinstance(given, Serde):
        return given
    if isinstance(given, type) and given in (str, bytes):
        raise TypeError(f"{given.__name__} could mean two formats: use the serde TEXT or BYTES, or Json(str) for JSON")
    if isinstance(given, type) and issubclass(given, Serde):
        raise TypeError(f"a serde is an object, not a class: call {given.__name__}(...)")
    if not is_annotation(given):
        raise TypeError(f"a serde is a dataclass or another type, or a Serde, such as TEXT or JSON, not {given!r}")
    return _json_of(typing.cast(Any, given)) if is_hashable(given) else Json(given)


def _implies_serde(kind: object, default: Serde) -> bool:
    """A default of another format may be able to write a model."""
    return isinstance(kind, type) and (dataclasses.is_dataclass(kind) or (is_model(kind) and isinstance(default, Json)))


def _implies_enum(kind: type, default: Serde) -> bool:
    return issubclass(kind, enum.Enum) and isinstance(default, Json) and default._of is None


def _implies_tuples(kind: object, default: Serde) -> bool:
    return is_named_tuple(kind) and isinstance(default, Json) and default._of is None


def _serde_of_results(kind: Any, default: Serde) -> Serde:
    if _implies_tuples(kind, default):
        return JsonTuples(kind, reads_floats(default))
    return _json_of(kind) if _implies_serde(kind, default) else default


def result_serde(function: Callable[..., Any], given: SerdeLike, default: Serde, *,
                 returns_list: bool = False) -> Serde:
    """A function that is a dataclass, a pydantic model or a NamedTuple, or is annotated to return one, needs no serde."""
    if given is not None:
        return as_serde(given, default)
    try:
        if getattr(function, "__name__", "") in ("model_validate", "model_validate_json"):
            function = getattr(function, "__self__", function)
        returned = function if isinstance(function, type) else typing.get_type_hints(function).get("return")
        if returns_list:
            returned = next(iter(typing.get_args(returned)), None)
        return _serde_of_results(returned, default)
    except (NameError, TypeError):
        # The default serde refuses such a value if it is ever stored.
        return default


def reads_floats(serde: Serde) -> bool:
    return isinstance(serde, Json) and serde._kind == Kind.JSON_FLOATS


def _contains(value: object, kind: type) -> bool:
    if isinstance(value, (dict, list, tuple)):
        return any(_contains(each, kind) for each in (value.values() if isinstance(value, dict) else value))
    return isinstance(value, kind)


def _has_floats(value: object) -> bool:
    """Beside a Decimal they don't count, because reading floats would round it."""
    return _contains(value, float) and not _contains(value, Decimal)


def _has_infinity(value: Any) -> bool:
    if isinstance(value, (dict, list, tuple)):
        return any(map(_has_infinity, value.values() if isinstance(value, dict) else value))
    if dataclasses.is_dataclass(type(value)):
        return any(_has_infinity(getattr(value, each.name, None)) for each in dataclasses.fields(value))
    if is_model(type(value)):
        return _has_infinity(vars(value))
    return isinstance(value, (float, Decimal)) and abs(value) == math.inf


def first_serde(first: object, serde: Serde) -> Serde:
    """The serde that gives each key its copy of a first state. A minimum may begin at infinity, which JSON can't hold."""
    if not isinstance(serde, Json) or not _has_infinity(first):
        return serde
    original = copy.deepcopy(first)
    return Custom(lambda _: copy.deepcopy(original), lambda _: b"")


def _warn_of_members_without_annotation(kind: type) -> None:
    """Names in capitals are taken for constants."""
    if not dataclasses.is_dataclass(kind):
        return
    for name, default in vars(kind).items():
        is_value = default is None or isinstance(default, (int, float, Decimal, str, list, dict))
        if is_value and name.islower() and not name.startswith("_") and name not in kind.__dataclass_fields__:
            logging.getLogger("moldau.streams").warning(
                "state doesn't keep %s.%s, because it has no type annotation and so is no field of the dataclass",
                kind.__name__, name)


def aggregate_serde(first: object, given: SerdeLike, default: Serde) -> Serde:
    """The serde that gives an aggregate back with the types of its first value."""
    if given is None and isinstance(default, Json) and isinstance(first, (type, types.FunctionType)):
        raise TypeError(f"the first aggregate is a value, such as 0 or Totals(), not {first!r}: each key gets a copy of it")
    kind: type = Decimal if isinstance(first, Decimal) else type(first)
    _warn_of_members_without_annotation(kind)
    implies_serde = _implies_serde(kind, default) or _implies_enum(kind, default)
    if given is None and (kind is Decimal or implies_serde):
        return _json_of(kind)._lossless()
    if given is None and _implies_tuples(kind, default):
        return JsonTuples(kind, reads_floats(default) or _has_floats(first))
    if given is None and _has_floats(first):
        return JSON_FLOATS._lossless()
    return as_serde(given, default)._lossless()
