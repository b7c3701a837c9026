"""The serde that reads the topics of connectors as rows."""

import base64
import enum
import re
import uuid
from collections.abc import Callable
from datetime import date
from decimal import Decimal
from typing import Any, Generic, overload

from .. import _native
from ._avro import SchemaRegistry, _per_process
from ._dataclasses import Converter, Converters
from ._numbers import from_numpy
from ._serdes import JSON, Json, Kind, Serde
from ._types import V

_BOOLEANS = {"true": True, "1": True, "false": False, "0": False}


class RowPart(enum.IntEnum):
    """As `row_part` in src/streams/rows/row_decoder.hpp."""

    VALUE = 0
    TEXT_KEY = 1
    JSON_KEY = 2


def _column_text(column: object) -> str:
    column = from_numpy(column.value if isinstance(column, enum.Enum) else column)
    if isinstance(column, bool):
        return str(column).lower()
    if isinstance(column, Decimal):
        return f"{column:f}"
    if isinstance(column, (str, int, uuid.UUID)) or type(column) is date:
        return str(column)
    raise TypeError(f"a row's key is text, an exact number, a date, a UUID or a tuple of them, not {column!r:.80}: "
                    "give this step another serde with key=")


def _key_text(key: object) -> str:
    columns = key if isinstance(key, (tuple, list)) else [key]
    if len(columns) == 1:
        return _column_text(columns[0])
    return (JSON.encode([None if each is None else _column_text(each) for each in columns]) or b"").decode()


ROW_KEYS = Serde(Kind.TEXT)
"""As TEXT, and writes other keys as the text that a table of rows has for them."""
ROW_KEYS._codec = _native.text_codec(_key_text)


def _parse_integer(cell: Any) -> Any:
    return int(cell) if isinstance(cell, str) and re.fullmatch(r"\s*[-+]?[0-9]+\s*", cell) else cell


def _parse_float(cell: Any) -> Any:
    return float(cell) if isinstance(cell, str) else cell


def _parse_boolean(cell: Any) -> Any:
    return _BOOLEANS.get(str(cell).lower(), cell)


def _after_parsing(parse: Callable[[Any], Any], strict: Converter) -> Converter:
    return Converter(lambda cell: strict.read(parse(cell)), strict.write)


class Rows(Json, Generic[V]):
    """The rows of a connector's topic, as dicts or as the type `of`. Use it as the `value=` of a stream or a table.

    It reads JSON with or without Connect's schema, and with a `registry` also Avro and JSON Schema.
    A change event gives the row after the change, and a deletion gives null. In a dict, dates and times are ISO 8601
    text, and bytes are base64. A type's members are also read from text, as a CSV file has them.
    Rows are stored and written as plain JSON.

    Keys are text: `{"id": 7}` becomes "7", which the key 7 finds too. A tuple finds a key of several columns. With
    `key=JSON`, a key keeps its columns.
    """

    @overload
    def __init__(self: Rows[V], of: type[V], *, registry: SchemaRegistry | None = None,
                 allow_loss: bool = False) -> None: ...
    @overload
    def __init__(self: Rows[Any], of: Any = None, *, registry: SchemaRegistry | None = None,
                 allow_loss: bool = False) -> None: ...

    def __init__(self, of: Any = None, *, registry: SchemaRegistry | None = None, allow_loss: bool = False) -> None:
        super().__init__(of, allow_loss=allow_loss)
        self._read_avro: Callable[[bytes], bytes] | None = None
        if registry is not None:
            reader = _per_process(lambda: _native.avro_json_reader(registry._client()))
            self._read_avro = lambda data: _native.read_avro_json(reader(), data)

    def _converters(self, **use: bool) -> Converters:
        known = Converters(reads_cells=True, **use)
        for kind, parse in ((int, _parse_integer), (float, _parse_float), (bool, _parse_boolean)):
            known[kind] = _after_parsing(parse, known[kind])
        known[bytes] = Converter(lambda text: base64.b64decode(text, validate=True),
                                 lambda data: base64.b64encode(data).decode())
        return known

    def _decoding(self, plain: Serde, part: RowPart, is_of_table: bool = False) -> _native.Codec:
        """For a source: decodes a key or a value, and has `plain` read the result."""
        return _native.row_codec(plain._codec, part, is_of_table, self._read_avro)


ROWS: Rows[Any] = Rows()
"""The rows of a connector's topic, as dicts."""
