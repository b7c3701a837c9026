"""The members of Avro's records, for state that outlives a change of its schema."""

import json
from collections.abc import Iterator
from typing import Any

from ._forms import refuse_loss


def _paths(schema: Any, records: dict[str, Any], outer: tuple[str, ...], with_aliases: bool) -> Iterator[str]:
    if isinstance(schema, str):
        schema = records.get(schema.rpartition(".")[2])
    if isinstance(schema, list):
        for branch in schema:
            yield from _paths(branch, records, outer, with_aliases)
    elif isinstance(schema, dict) and "fields" not in schema:
        yield from _paths(schema.get("items") or schema.get("values") or schema["type"], records, outer, with_aliases)
    elif isinstance(schema, dict) and (record := schema["name"].rpartition(".")[2]) not in outer:
        records[record] = schema
        for field in schema["fields"]:
            inner = list(_paths(field["type"], records, (*outer, record), with_aliases))
            for name in (field["name"], *(field.get("aliases", ()) if with_aliases else ())):
                yield name
                yield from (f"{name}.{each}" for each in inner)


def schema_members(text: str, *, with_aliases: bool) -> list[str]:
    """The paths of all fields of a valid schema."""
    try:
        return list(_paths(json.loads(text), {}, (), with_aliases))
    except ValueError:
        return []


def check_members_kept(written: Any, read: Any, aliases: set[str]) -> None:
    """Raises TypeError if resolving `written` to the reader's schema has dropped a field. An alias doesn't drop it."""
    if isinstance(written, dict) and isinstance(read, dict):
        for name, each in written.items():
            if name in read:
                check_members_kept(each, read[name], aliases)
            elif name not in aliases and each is not None:
                raise refuse_loss(dict, f"its member {name}", "Avro")
    elif isinstance(written, list) and isinstance(read, list):
        for each, resolved in zip(written, read):
            check_members_kept(each, resolved, aliases)
