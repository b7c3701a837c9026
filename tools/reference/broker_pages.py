"""The tables of broker, topic and group properties."""

from typing import Any

from .tables import (Property, default_text, kafka_properties, name_cell, notes, sentence, table, value_text,
                     values_text)

CHANGES = {"read-only": "restart", "per-broker": "per broker", "cluster-wide": "cluster"}


def difference(one: Property, scope: str, kafka: dict[str, tuple[str | None, str]], written: dict[str, str]) -> str:
    name = one["name"]
    found = [sentence(written[name])] if name in written else []
    if name in kafka:
        default, mode = kafka[name]
        if default != one["default"]:
            found.append(f"Kafka's default is {value_text(name, default)}.")
        if scope == "broker" and (mode == "read-only") != (one["update"] == "read-only"):
            found.append("Kafka needs a restart to change it." if mode == "read-only" else "Kafka changes it at run time.")
    elif name.startswith("moldau.") or (not found and scope != "dynamic"):
        return " **Only moldau has it.**"
    return f" **Unlike Kafka:** {' '.join(found)}" if found else ""


def property_table(properties: list[Property], scope: str, *states: str) -> str:
    kafka, written = kafka_properties(scope), notes("differences")
    has_changes = scope in ("broker", "dynamic") and states == ("built",)
    rows = []
    for one in properties:
        if one["support"] not in states:
            continue
        meaning = sentence(one["doc"]) + difference(one, scope, kafka, written)
        if one.get("synonyms"):
            links = ", ".join(f"[`{name}`](broker.md#{name})" for name in one["synonyms"])
            meaning += f" Its default comes from the broker's {links}."
        default = notes("group defaults").get(one["name"]) or default_text(one)
        rows.append([name_cell(one["name"]), meaning, default, values_text(one),
                     *[CHANGES[one["update"]]] * has_changes])
    return table(["property", "meaning", "default", "values", *["change"] * has_changes], rows) if rows else "None.\n"


def broker_blocks(definitions: dict[str, Any]) -> dict[str, str]:
    unknown = notes("differences").keys() - {one["name"] for scope in ("broker", "topic") for one in definitions[scope]}
    assert not unknown, f"notes.toml has differences of properties that don't exist: {unknown}"
    blocks = {"broker unneeded": property_table(definitions["broker"], "broker", "unneeded"),
              "broker refused": property_table(definitions["broker"], "broker", "refused"),
              "broker dynamic": property_table(definitions["dynamic"], "dynamic", "built"),
              "client metrics": property_table(definitions["client_metrics"], "dynamic", "not_built")}
    for scope in ("broker", "topic", "group"):
        blocks[f"{scope} honoured"] = property_table(definitions[scope], scope, "built")
    for scope in ("broker", "topic"):
        blocks[f"{scope} ignored"] = property_table(definitions[scope], scope, "not_built", "java")
    return blocks
