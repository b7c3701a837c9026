#!/usr/bin/env python3
"""Writes, for every record of the metadata log and of the coordinators' topics, how it is shown as JSON; and for the
control records of the metadata log and its snapshots.

    describe.py --schemas FOLDER --generator FOLDER --out FOLDER
"""

import argparse
import dataclasses
import importlib.util
import os
import sys

HEAD = "// Generated from schemas/: change those, not this.\n"

# The type in a control record's key, by the message in its value.
CONTROL_TYPES = {"leader_change_message": 2, "snapshot_header_record": 3, "snapshot_footer_record": 4,
                 "kraft_version_record": 5, "voters_record": 6}


def specialisation(folder, type_name, fields, reserved):
    lines = [f"template <>\nstruct describer<wire::{folder}::{type_name}> {{",
             f"  static void put(std::string& out, const wire::{folder}::{type_name}& from) {{",
             "    object to(out);"]
    for field in fields:
        member = field.name + "_" if field.name in reserved else field.name
        lines.append(f'    to.put("{field.name}", from.{member});')
    if not fields:
        lines.append("    static_cast<void>(from);")
    lines += ["  }", "};", ""]
    return "\n".join(lines)


def describers(folder, messages, reserved):
    out = []
    for message in messages:
        for struct in message.structs:
            out.append(specialisation(folder, f"{message.name}_types::{struct.name}", struct.fields, reserved))
        out.append(specialisation(folder, message.name, message.root.fields, reserved))
    return "\n".join(out)


def source(folder, messages, reserved, tail):
    includes = "".join(f'#include "core/wire/{folder}/{message.name}.hpp"\n' for message in messages)
    return (HEAD + '#include "server/offline/describe.hpp"\n#include "server/offline/describe_values.hpp"\n' + includes +
            "\nnamespace moldau::offline {\n\n" + describers(folder, messages, reserved) + "\n" + tail +
            "\n}  // namespace moldau::offline\n")


def cases(folder, messages):
    return "".join(f"    case {message.id}:\n      return describe_as<wire::{folder}::{message.name}>(in, version);\n"
                   for message in messages)


def by_type(name, folder, messages):
    return (f"result<described> describe_{name}(std::uint32_t type, std::int16_t version, wire::reader& in) {{\n"
            "  switch (type) {\n" + cases(folder, messages) +
            "    default:\n      return unknown_type(type);\n  }\n}\n")


def control_records(messages):
    """With their types as ids, and without their first field: it is the version, which is shown anyway."""
    return [dataclasses.replace(m, id=CONTROL_TYPES[m.name], root=dataclasses.replace(m.root, fields=m.root.fields[1:]))
            for m in messages if m.folder == "protocol" and m.name in CONTROL_TYPES]


def store_of(message):
    if message.name.startswith("transaction_log"):
        return "transactions"
    if message.name.startswith(("share_snapshot", "share_update")):
        return "shares"
    return "groups"


def coordinator(messages):
    out = ""
    for kind in ("key", "value"):
        out += (f"result<described> describe_coordinator_{kind}(coordinator_topic topic, std::uint32_t type, "
                "std::int16_t version, wire::reader& in) {\n")
        for store in ("groups", "transactions", "shares"):
            part = [m for m in messages if m.kind == kind and store_of(m) == store]
            out += (f"  if (topic == coordinator_topic::{store}) {{\n  switch (type) {{\n" + cases("coordinator", part) +
                    "    default:\n      return unknown_type(type);\n  }\n  }\n")
        out += "  return unknown_type(type);\n}\n\n"
    return out


def write(path, text):
    if os.path.exists(path):
        with open(path) as before:
            if before.read() == text:
                os.utime(path)
                return
    with open(path, "w") as to:
        to.write(text)


def load_module(folder, name):
    """Imports a module of the generator. The build runs this script without a PYTHONPATH."""
    spec = importlib.util.spec_from_file_location(name, os.path.join(folder, f"{name}.py"))
    sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(sys.modules[name])
    return sys.modules[name]


def main():
    parser = argparse.ArgumentParser(description="Writes how records are shown.")
    parser.add_argument("--schemas", required=True)
    parser.add_argument("--generator", required=True)
    parser.add_argument("--out", required=True)
    options = parser.parse_args()
    schema, cpp = (load_module(options.generator, name) for name in ("schema", "cpp"))

    _, messages = schema.load(options.schemas)
    os.makedirs(options.out, exist_ok=True)
    metadata, coordinators = ([m for m in messages if m.folder == folder and m.id is not None]
                              for folder in ("metadata", "coordinator"))
    control = control_records(messages)
    for name, folder, shown, functions in (
            ("metadata", "metadata", metadata, by_type("metadata", "metadata", metadata)),
            ("coordinator", "coordinator", coordinators, coordinator(coordinators)),
            ("control", "protocol", control, by_type("control", "protocol", control))):
        write(os.path.join(options.out, f"describe_{name}.cpp"), source(folder, shown, cpp.RESERVED, functions))


if __name__ == "__main__":
    main()
