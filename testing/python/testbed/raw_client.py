"""Sends any request of Kafka's protocol, as a dict that follows schemas/protocol.

Fields that a version lacks are dropped.
"""

import functools
import io
import socket
import struct
from typing import Any, Self

from testbed import ROOT
from testbed.node import BrokerFailed
from testbed.probes import read_exactly
from tools.generate import schema

Values = dict[str, Any]

FORMATS = {"i8": ">b", "i16": ">h", "i32": ">i", "i64": ">q", "u16": ">H", "u32": ">I", "f64": ">d", "bool": ">?",
           "uuid": "16s"}
RESPONSE_SECONDS = 60


@functools.cache
def apis() -> dict[str, Any]:
    """By Kafka's names."""
    return {api.name: api for api in schema.load(str(ROOT / "schemas"))[0]}


def has(versions: Any, version: int) -> bool:
    return versions.low <= version <= versions.high


def varint(number: int) -> bytes:
    out = b""
    while number >= 0x80:
        out, number = out + bytes([number & 0x7F | 0x80]), number >> 7
    return out + bytes([number])


def read_varint(source: io.BytesIO) -> int:
    number = shift = 0
    while (byte := source.read(1)[0]) & 0x80:
        number, shift = number | (byte & 0x7F) << shift, shift + 7
    return number | byte << shift


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def format_of(field: Any) -> str:
    return FORMATS.get(schema.IDS.get(field.type, field.type), "")


def default_of(field: Any) -> Any:
    if field.default == "null":
        return None
    if field.array:
        return []
    if field.struct:
        return {}
    if field.type in schema.VARIABLE:
        return (field.default or "").strip('"') if field.type == "string" else b""
    if field.type == "uuid":
        return bytes(16)
    return field.default == "true" if field.type == "bool" else int(field.default or "0", 0)


class Codec:
    """For one message in one version."""

    def __init__(self, message: Any, version: int) -> None:
        self.root, self.version, self.flexible = message.root, version, has(message.flexible, version)

    def length(self, count: int, short: bool = False) -> bytes:
        return varint(count + 1) if self.flexible else struct.pack(">h" if short else ">i", count)

    def encode_item(self, field: Any, value: Any) -> bytes:
        if field.struct:
            if field.array or not has(field.nullable, self.version):
                return self.encode(value, field.struct)
            return b"\xff" if value is None else b"\x01" + self.encode(value, field.struct)
        if format_of(field):
            return struct.pack(format_of(field), value)
        data = value.encode() if isinstance(value, str) else value
        return self.length(-1 if data is None else len(data), field.type == "string") + (data or b"")

    def encode_field(self, field: Any, value: Any) -> bytes:
        if not field.array:
            return self.encode_item(field, value)
        if value is None:
            return self.length(-1 if has(field.nullable, self.version) else 0)
        return self.length(len(value)) + b"".join(self.encode_item(field, item) for item in value)

    def encode(self, values: Values, of: Any = None) -> bytes:
        fields = (of or self.root).fields
        unknown = set(values) - {field.name for field in fields}
        assert not unknown, f"{(of or self.root).name} has no {unknown}"
        plain, tagged = b"", []
        for field in fields:
            if not has(field.versions, self.version):
                continue
            if not has(field.tagged, self.version):
                plain += self.encode_field(field, values.get(field.name, default_of(field)))
            elif field.name in values:
                data = self.encode_field(field, values[field.name])
                tagged.append(varint(field.tag) + varint(len(data)) + data)
        return plain + (varint(len(tagged)) + b"".join(sorted(tagged)) if self.flexible else b"")

    def read_length(self, source: io.BytesIO, short: bool = False) -> int:
        if self.flexible:
            return read_varint(source) - 1
        return int.from_bytes(source.read(2 if short else 4), "big", signed=True)

    def decode_item(self, field: Any, source: io.BytesIO) -> Any:
        if field.struct:
            is_null = not field.array and has(field.nullable, self.version) and source.read(1) == b"\xff"
            return None if is_null else self.decode(source, field.struct)
        if layout := format_of(field):
            return struct.unpack(layout, source.read(struct.calcsize(layout)))[0]
        size = self.read_length(source, field.type == "string")
        if size < 0:
            return None
        return source.read(size).decode() if field.type == "string" else source.read(size)

    def decode_field(self, field: Any, source: io.BytesIO) -> Any:
        if not field.array:
            return self.decode_item(field, source)
        count = self.read_length(source)
        return None if count < 0 else [self.decode_item(field, source) for _ in range(count)]

    def decode(self, source: io.BytesIO, of: Any = None) -> Values:
        fields = [field for field in (of or self.root).fields if has(field.versions, self.version)]
        out = {field.name: self.decode_field(field, source) for field in fields if not has(field.tagged, self.version)}
        for _ in range(read_varint(source) if self.flexible else 0):
            tag = read_varint(source)
            data = io.BytesIO(source.read(read_varint(source)))
            out.update({field.name: self.decode_field(field, data) for field in fields if field.tag == tag})
        return out


def request_frame(name: str, version: int, values: Values) -> bytes:
    """Header and message, without the length before them."""
    codec = Codec(apis()[name].request, version)
    header = struct.pack(">hhih", apis()[name].key, version, 7, 3) + b"raw" + (b"\0" if codec.flexible else b"")
    return header + codec.encode(values)


def parse_response(name: str, version: int, frame: bytes) -> Values:
    codec = Codec(apis()[name].response, version)
    return codec.decode(io.BytesIO(frame[5 if codec.flexible and name != "ApiVersions" else 4:]))


class RawClient:
    """One connection to a port of the loopback; with a user, it logs in by SASL/PLAIN. `source` is its own address."""

    def __init__(self, port: int, user: str | None = None, password: str | None = None, source: str = "") -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=RESPONSE_SECONDS,
                                               source_address=(source, 0) if source else None)
        if user is None:
            return
        for name, values in (("SaslHandshake", {"mechanism": "PLAIN"}),
                             ("SaslAuthenticate", {"auth_bytes": f"\0{user}\0{password}".encode()})):
            if (response := self.call(name, 1, values))["error_code"] != 0:
                raise BrokerFailed(f"{user} can't log in: {response}")

    def call(self, name: str, version: int, values: Values) -> Values:
        frame = request_frame(name, version, values)
        self.socket.sendall(struct.pack(">i", len(frame)) + frame)
        size = struct.unpack(">i", read_exactly(self.socket, 4))[0]
        return parse_response(name, version, read_exactly(self.socket, size))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.socket.close()
