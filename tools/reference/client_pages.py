"""The tables of client and Streams properties.

A field of an options struct gives a row if its comment ends with a property's name in backticks. The comment's
"Default: ..." becomes the default. notes.toml has the properties that no field stands for.
"""

import re

from .headers import Declaration
from .tables import escape, in_units, kafka_properties, name_cell, notes, sentence, table, value_text

STRUCTS = {"client": "moldau::client::client_options", "security": "moldau::client::security_options",
           "producer": "moldau::client::producer_options", "consumer": "moldau::client::consumer_options",
           "share consumer": "moldau::client::share_consumer_options", "streams": "moldau::streams::application_options"}
KAFKA_SCOPES = {"client": ("consumer", "producer"), "security": ("consumer", "producer"), "share consumer": ("consumer",)}
PROPERTY = re.compile(r"(?:^|(?<=\. ))(librdkafka's )?`([a-z]+(?:\.[a-z]+)*(?:\.\*)?)`( \(not in Kafka\))?$")
DEFAULT = re.compile(r"(?:Default: (.*?)|No default)\.(?= |$)")


def field_row(field: Declaration) -> tuple[str, list[str]] | None:
    named = PROPERTY.search(field.text)
    if not named:
        return None
    name, comment = named[2], field.text[:named.start()]
    stated = DEFAULT.search(comment)
    default = "none" if not stated else escape(stated[1]) + in_units(name, stated[1]) if stated[1] else "required"
    meaning = sentence(DEFAULT.sub("", comment, count=1))
    if meaning:
        meaning += " The name is librdkafka's." * bool(named[1]) + " **Only moldau has it.**" * bool(named[3])
    return name, [meaning, default, f"`{field.short_name}`"]


def rows_of(section: str, headers: dict[str, list[Declaration]]) -> dict[str, list[str]]:
    (struct,) = [one for declarations in headers.values() for one in declarations if one.name == STRUCTS[section]]
    rows = dict(row for field in struct.members if field.kind == "variable" and (row := field_row(field)))
    for name, note in notes(section).items():
        if note.get("omit"):
            del rows[name]
        else:
            rows[name] = [sentence(note["meaning"]), escape(note.get("default", "none")),
                          f"`{note['field']}`" if "field" in note else ""]
    return dict(sorted(rows.items()))


def note_other_defaults(rows: dict[str, list[str]], scopes: tuple[str, ...]) -> None:
    """Adds Kafka's default to each row that has another one, unless the row names it already."""
    kafka = {name: default for scope in scopes for name, (default, _) in kafka_properties(scope).items()}
    for name, row in rows.items():
        theirs = kafka.get(name)
        # A Java class has no counterpart to compare.
        if not theirs or "org.apache." in theirs or "Kafka" in row[1]:
            continue
        if not re.match(rf'"?{re.escape(theirs)}\b', row[1], re.IGNORECASE):
            row[0] += f" **Unlike Kafka:** Kafka's default is {value_text(name, theirs)}."


def name_list(names: set[str]) -> str:
    return "".join(f"- {name_cell(name)}\n" for name in sorted(names))


def client_blocks(headers: dict[str, list[Declaration]]) -> dict[str, str]:
    sections = {section: rows_of(section, headers) for section in STRUCTS}
    sections["share consumer"] = {name: row for name, row in sections["share consumer"].items()
                                  if name not in sections["consumer"]}
    for section, rows in sections.items():
        note_other_defaults(rows, KAFKA_SCOPES.get(section, (section,)))
    blocks = {section: table(["property", "meaning", "default", "field"],
                             ([name_cell(name), *row] for name, row in rows.items())) for section, rows in sections.items()}
    of_clients = {name for scope in ("producer", "consumer", "admin") for name in kafka_properties(scope)}
    described = {name for section, rows in sections.items() if section != "streams" for name in rows}
    blocks["client ignored"] = name_list(of_clients - described)
    blocks["streams ignored"] = name_list(kafka_properties("streams").keys() - described - sections["streams"].keys())
    return blocks
