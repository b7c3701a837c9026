"""Avro in Confluent's format, with a schema registry."""

from __future__ import annotations

import json
import os
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from .. import _native
from ._avro_floats import float_converter
from ._dataclasses import Converters, converter_of
from ._forms import rebuild
from ._serdes import Kind, Serde
from ._tls import find_system_certificates

_T = TypeVar("_T")


def _per_process(make: Callable[[], _T]) -> Callable[[], _T]:
    """A registry's client has a thread, so a forked child needs a new one."""
    made = {os.getpid(): make()}
    return lambda: made[pid] if (pid := os.getpid()) in made else made.setdefault(pid, make())


def _normal_schema(text: str) -> str:
    try:
        return json.dumps(json.loads(text), sort_keys=True)
    except ValueError:
        return text


def _sort_map(_: object, plain: Any) -> Any:
    return dict(sorted(plain.items())) if isinstance(plain, dict) else plain


class SchemaRegistry:
    """A registry with Confluent's REST API. `properties` are Confluent's, such as `basic.auth.user.info`."""

    def __init__(self, url: str, properties: Mapping[str, str] | None = None) -> None:
        if "https:" in url:
            find_system_certificates()
        settings = {**(properties or {}), "schema.registry.url": url}
        self._client = _per_process(lambda: _native.registry(settings))


class Avro(Serde):
    """Records are dicts, or instances of the dataclass `of`. Decimals are `Decimal`; other logical types are plain values.

    Without `schema` it only reads, and gives data as it was written. To write, it also needs the `subject`, usually
    `<topic>-value`. If the registry can't be reached, the application stops, whatever its error policy.

    A number for Avro's `float` is rounded to its 32 bits. A union of several types besides null is read as a dict of the
    branch's name and the value, such as `{"long": 1}`.
    """

    def __init__(self, registry: SchemaRegistry, schema: str | Mapping[str, Any] = "", *, subject: str = "",
                 of: type | None = None, auto_register: bool = True) -> None:
        text = schema if isinstance(schema, str) else json.dumps(schema)
        avro = _per_process(lambda: _native.avro(registry._client(), text, subject, auto_register))
        read, write = converter_of(Any if of is None else of, Converters(is_json=False))
        with_floats = float_converter(text)
        super().__init__(Kind.BYTES, lambda data: read(_native.read_avro(avro(), data)),
                         lambda value: _native.write_avro(avro(), with_floats(write(value))))
        self._has_several_encodings = bool(text and subject)
        if self._has_several_encodings:
            self._key_schema = _normal_schema(text)
            self._write_key = lambda key: _native.write_avro(avro(), with_floats(rebuild(None, write(key), _sort_map)))
        else:
            self._key_warning = ("keys of an Avro serde without a schema and a subject stay as they were written, so "
                                 "stores and joins keep equal keys with two schema ids apart: give the key's serde both")
