"""Gives keys that are equal in Python the same bytes, whoever wrote them, and one type."""

import zlib
from datetime import datetime, timezone
from decimal import Decimal
from typing import Any

from .. import _native
from ._dataclasses import Convert, Converters, converter_of, describe_members
from ._forms import rebuild
from ._numbers import exact, from_numpy
from ._rows import ROW_KEYS
from ._serdes import JSON, TEXT, TEXT_KEYS, ChosenKeys, Json, Serde, WindowedKeys

# Beyond this, a whole number keeps its exponent: 1e999999999 has too many digits to write out.
_WHOLE_DIGITS_MAX = 400


def _canonical_number(number: Decimal) -> int | Decimal:
    sign, digits, exponent = number.as_tuple()
    if not isinstance(exponent, int):
        return number
    if not number:
        return 0
    # `normalize` would round to the context's precision.
    kept = len(bytes(digits).rstrip(b"\0"))
    exponent += len(digits) - kept
    shortest = Decimal((sign, digits[:kept], exponent))
    return int(shortest) if exponent >= 0 and kept + exponent <= _WHOLE_DIGITS_MAX else shortest


def canonical_key(key: Any) -> Any:
    """Sorts the members of dicts, and drops the trailing zeros of numbers."""
    if isinstance(key, (str, int)):
        return key
    if isinstance(key, dict):
        return {name: canonical_key(key[name]) for name in sorted(key, key=str)}
    if isinstance(key, (list, tuple)):
        return [canonical_key(each) for each in key]
    number = exact(from_numpy(key))
    return _canonical_number(number) if isinstance(number, Decimal) else key


def _canonical_part(value: Any, plain: Any) -> Any:
    if isinstance(plain, dict):
        return dict(sorted(plain.items()))
    if isinstance(plain, list):
        return sorted(plain, key=lambda item: JSON.encode(item) or b"") if isinstance(value, (set, frozenset)) else plain
    if isinstance(plain, str) and isinstance(value, datetime) and value.utcoffset() is not None:
        return value.astimezone(timezone.utc).isoformat()
    if isinstance(plain, str) and isinstance(value, Decimal):
        return str(_canonical_number(value))
    return canonical_key(plain)


def _typed_key_writer(kind: Any) -> Convert:
    """Also sorts sets, and writes an instant in UTC."""
    write = converter_of(kind, Converters(is_key=True)).write
    return lambda key: rebuild(key, write(key), _canonical_part)


class KeySerde(Serde):
    """A serde as one topology uses it for keys. It writes what it has read again, instead of copying the bytes."""

    def __init__(self, topology: _native.Topology, serde: Serde) -> None:
        self.serde = serde
        is_plain_json = isinstance(serde, Json) and serde._of is None
        canonical, schema = canonical_key if is_plain_json else serde._write_key, serde._key_schema
        if isinstance(serde, Json):
            schema = describe_members(serde._of)
            canonical = canonical if is_plain_json else _typed_key_writer(serde._of)
        # Commits have room for 24 bits.
        schema_hash = zlib.crc32(schema.encode()) % 0xFFFFFF + 1 if schema else 0
        self._codec = self._output = _native.key_codec(topology, serde._codec, canonical, schema_hash)
        if is_plain_json:
            self._output = _native.key_codec(topology, serde._output_codec(), canonical, 0)

    def _output_codec(self) -> _native.Codec:
        return self._output

    def _writes_like(self, other: Serde) -> bool:
        return isinstance(other, KeySerde) and self.serde._writes_like(other.serde)


def unite_keys(*sides: Serde) -> None:
    """For a step whose results have the key of either side. Integers that meet a topic's text keys are text too."""
    plain = [each.inner if isinstance(each, WindowedKeys) else each for each in sides]
    chosen = list({keys for each in plain if isinstance(each, ChosenKeys) for keys in each.united})
    is_text = any(each in (TEXT, TEXT_KEYS, ROW_KEYS) for each in plain) or any(each.is_text for each in chosen)
    for each in chosen:
        each.united, each.is_text = chosen, is_text
        if is_text:
            _native.keep_keys_as_text(each._codec)
