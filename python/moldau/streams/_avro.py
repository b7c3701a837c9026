"""Avro in Confluent's format, with a schema registry."""

import copy
import json
import os
from collections.abc import Callable, Mapping
from typing import Any

from .. import _native
from ._avro_members import check_members_kept, schema_members
from ._avro_times import time_reader, time_selector
from ._avro_values import scalar_writer, schema_converter
from ._dataclasses import Convert, Converters, converter_of
from ._errors import StreamsError
from ._forms import rebuild
from ._serdes import Kind, Serde
from ._tls import find_system_certificates

# A zero and the schema's id.
_PREFIX_BYTES = 5


def _per_process[T](make: Callable[[], T]) -> Callable[[], T]:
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


def _with_times(read: Convert, of: type | None, schema: str) -> Convert:
    select = time_selector(of, {})
    if select is None:
        return read
    if schema:
        with_texts = schema_converter(schema, time_reader)
        return lambda plain: read(select(plain, with_texts(plain)))

    def read_without_units(plain: Any) -> Any:
        """pydantic would guess a number's unit by its size."""
        if select(plain, rebuild(None, plain, lambda _, each: None if type(each) is int else each)) != plain:
            raise TypeError("a date or time is a number whose unit only its schema tells: pass the schema to Avro, or "
                            "declare the member as int")
        return read(plain)

    return read_without_units


class SchemaRegistry:
    """A registry with Confluent's REST API. `properties` are Confluent's, such as `basic.auth.user.info`."""

    def __init__(self, url: str, properties: Mapping[str, str] | None = None) -> None:
        if "https:" in url:
            find_system_certificates()
        settings = {**(properties or {}), "schema.registry.url": url}
        self._client = _per_process(lambda: _native.registry(settings))


def _lossless_functions(registry: SchemaRegistry, avro: Callable[[], _native.Avro], convert: Convert, encode: Convert,
                        aliases: set[str]) -> tuple[Convert, Convert]:
    """Reads a row of another schema a second time, as it was written."""
    as_written = _per_process(lambda: _native.avro(registry._client(), "", "", False))
    own_prefixes = set()

    def read(data: bytes) -> Any:
        plain = _native.read_avro(avro(), data)
        if data[:_PREFIX_BYTES] not in own_prefixes:
            check_members_kept(_native.read_avro(as_written(), data), plain, aliases)
        return convert(plain)

    def write(value: Any) -> Any:
        data = encode(value)
        own_prefixes.add(data[:_PREFIX_BYTES])
        return data

    return read, write


class Avro(Serde):
    """Records are dicts, or instances of the dataclass or pydantic model `of`. Decimals are `Decimal`.

    Dates and times are read as `int`, unless there is a `schema`, and `of` declares them as `datetime`, `date` or `time`.
    Both forms can be written.

    Without `schema` it only reads, and gives data as it was written. To write, it also needs the `subject`, usually
    `<topic>-value`. If the registry can't be reached, the application stops, whatever its error policy.

    A number for Avro's `float` is rounded to its 32 bits. A union of several types besides null is read as a dict of the
    branch's name and the value, such as `{"long": 1}`.

    In the program's own state, a field that the schema no longer has is refused, unless `allow_loss` is set.
    """

    def __init__(self, registry: SchemaRegistry, schema: str | Mapping[str, Any] = "", *, subject: str = "",
                 of: type | None = None, auto_register: bool = True, allow_loss: bool = False) -> None:
        text = schema if isinstance(schema, str) else json.dumps(schema)
        avro = _per_process(lambda: _native.avro(registry._client(), text, subject, auto_register))
        read, write = converter_of(Any if of is None else of, Converters(is_json=False))
        read = _with_times(read, of, text)
        to_native = schema_converter(text, scalar_writer)

        def encode(value: Any) -> bytes:
            if not text or not subject:
                raise StreamsError('this serde only reads: to write, use Avro(registry, schema, subject="TOPIC-value")')
            return _native.write_avro(avro(), to_native(write(value)))

        super().__init__(Kind.BYTES, lambda data: read(_native.read_avro(avro(), data)), encode)
        self._codec = _native.id_prefix_codec(self._codec)
        self._for_state: Serde = self
        self._has_several_encodings = bool(text and subject)
        if self._has_several_encodings:
            self._key_schema = _normal_schema(text)
            self._write_key = lambda key: _native.write_avro(avro(), to_native(rebuild(None, write(key), _sort_map)))
        else:
            self._codec = _native.identifying_codec(
                self._codec, lambda data: repr(rebuild(None, _native.read_avro(avro(), data), _sort_map)))
            self._key_warning = ("keys of an Avro serde without a schema and a subject stay as they were written, so "
                                 "stores and joins keep equal keys with two schema ids apart: give the key's serde both")
        if self._has_several_encodings and not allow_loss:
            members, kept = schema_members(text, with_aliases=False), schema_members(text, with_aliases=True)
            aliases = {path.rpartition(".")[2] for path in set(kept) - set(members)}
            own = self._for_state = copy.copy(self)
            own._for_state = own
            Serde.__init__(own, Kind.BYTES, *_lossless_functions(registry, avro, read, encode, aliases))
            own._codec = _native.id_prefix_codec(own._codec)
            self._codec = _native.codec_with_members(self._codec, members, kept)

    def _lossless(self) -> Serde:
        return self._for_state
