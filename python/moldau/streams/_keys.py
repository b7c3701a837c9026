"""Gives keys that are equal in Python the same bytes, whoever wrote them."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from .. import _native
from ._numbers import exact, from_numpy
from ._serdes import Json, Serde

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


class KeySerde(Serde):
    """A serde as one topology uses it for keys. It writes what it has read again, instead of copying the bytes."""

    def __init__(self, topology: _native.Topology, serde: Serde) -> None:
        self.serde = serde
        is_plain_json = isinstance(serde, Json) and serde._of is None
        canonical = canonical_key if is_plain_json else None
        self._codec = _native.key_codec(topology, serde._codec, canonical)
        self._output = _native.key_codec(topology, serde._output_codec(), canonical) if is_plain_json else self._codec

    def _output_codec(self) -> _native.Codec:
        return self._output

    def _writes_like(self, other: Serde) -> bool:
        return isinstance(other, KeySerde) and self.serde._writes_like(other.serde)
