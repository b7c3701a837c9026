"""Converts Python values to Kafka's properties, and writes them in Java's file format."""

import os
import re
from collections.abc import Mapping
from pathlib import Path
from typing import Union

Value = Union[str, int, float, bool, "os.PathLike[str]"]


def to_strings(properties: Mapping[str, Value] | None) -> dict[str, str]:
    strings = {}
    for name, value in (properties or {}).items():
        strings[name] = _to_string(name, value)
        if not is_valid_unicode(name + strings[name]):
            raise ValueError(f"the property {name!r} isn't valid UTF-8: {value!r}")
    return strings


def is_valid_unicode(text: str) -> bool:
    """Python represents undecodable bytes as surrogates, which a properties file can't hold."""
    return re.search(r"[\ud800-\udfff]", text) is None


def path_to_string(path: os.PathLike[str]) -> str:
    """moldau encodes paths as UTF-8, whatever Python's locale is."""
    return os.fsencode(path).decode("utf-8", "surrogateescape")


def _to_string(name: str, value: object) -> str:
    if isinstance(value, bool):
        return "true" if value else "false"
    if isinstance(value, str):
        return value
    if isinstance(value, (int, float)):
        return str(value)
    if isinstance(value, os.PathLike):
        return path_to_string(value)
    raise TypeError(f"the property {name} must be a string, number, boolean or path, not {type(value).__name__}")


def write_properties(file: Path, properties: Mapping[str, str]) -> None:
    file.write_text("".join(f"{_escape(name)}={_escape(value)}\n" for name, value in properties.items()), "utf-8")


def _escape(text: str) -> str:
    return re.sub(r"[\x00-\x20\\=:#!]", lambda match: f"\\u{ord(match[0]):04x}", text)
