"""Warns if a value that is passed on loses the members that its type doesn't know."""

import json
import logging
from collections.abc import Iterator
from typing import Any


def find_dropped(before: Any, after: Any, path: str = "") -> Iterator[str]:
    if isinstance(before, dict) and isinstance(after, dict):
        for name, member in before.items():
            if name in after:
                yield from find_dropped(member, after[name], f"{path}{name}.")
            elif member is not None:
                yield path + name
    elif isinstance(before, list) and isinstance(after, list):
        for item, written in zip(before, after, strict=False):
            yield from find_dropped(item, written, path)


class DroppedMembers:
    """Compares the JSON that was read with the JSON that is written, and warns once."""

    def __init__(self) -> None:
        self._has_warned = False

    def __call__(self, before: bytes, after: bytes) -> None:
        if self._has_warned:
            return
        try:
            dropped = sorted(set(find_dropped(json.loads(before, parse_int=str), json.loads(after, parse_int=str))))
        except (ValueError, RecursionError):
            return
        if dropped:
            self._has_warned = True
            logging.getLogger("moldau.streams").warning(
                "a value is written without its members %s, because its type lacks them: to keep them, add them to the "
                "type, or read the topic with value=JSON", ", ".join(map(repr, dropped[:10])))
