"""`moldau schema`, `produce` and `consume` against a broker's own registry; and the guide's page."""

import json
import os
import re
import subprocess
import textwrap
import unittest
from pathlib import Path

from registries import HERE, LISTENER, RegistryTest
from testbed.tool import run


class Tool(RegistryTest):
    def test_the_guides_commands_print_what_it_shows(self) -> None:
        broker, registry = self.start_single()
        text = (HERE.parents[1] / "docs" / "guide" / "schema-registry.md").read_text()
        for name, block in re.findall(r"<!-- file: (\S+) -->\n((?:\n|    .+\n)+)", text):
            (self.folder / name).write_text(textwrap.dedent(block))
        environment = {
            **os.environ,
            "PATH": f"{Path(os.environ['MOLDAU_BIN']).parent}:{os.environ['PATH']}",
            "MOLDAU_BOOTSTRAP_SERVER": broker.bootstrap,
            "MOLDAU_SCHEMA_REGISTRY": registry.url,
        }
        commands = re.findall(r"^    \$ (.+)\n((?:    [^$].*\n)*)", text, re.MULTILINE)
        self.assertGreaterEqual(len(commands), 5)
        for command, shown in commands:
            done = subprocess.run(
                ["bash", "-c", command],
                cwd=self.folder,
                env=environment,
                capture_output=True,
                text=True,
                timeout=60,
                check=False,
            )
            self.assertEqual(done.stdout, textwrap.dedent(shown), f"{command}\n{done.stderr}")
            self.assertEqual(done.returncode, int(shown.startswith("    incompatible")), done.stderr)

    def test_keys_values_references_and_bad_records(self) -> None:
        broker, registry = self.start_single()
        at = ("--schema-registry", registry.url)
        files = {
            "money.proto": 'syntax = "proto3"; message Money { int64 cents = 1; }',
            "order.proto": 'syntax = "proto3"; import "money.proto"; message A {} message Order { Money total = 1; }',
            "key.json": '{"type": "string", "minLength": 1}',
        }
        for name, text in files.items():
            (self.folder / name).write_text(text)
        self.tool(broker, "schema", "register", "shared/money", self.folder / "money.proto", *at)
        added = self.tool(
            broker,
            "schema",
            "register",
            "t-value",
            self.folder / "order.proto",
            *at,
            "--reference",
            "money.proto=shared/money:1",
        )
        encoding = (
            *at,
            "--json",
            "--key-schema",
            self.folder / "key.json",
            "--value-schema",
            added.out.strip(),
            "--value-message",
            "Order",
        )
        records = [{"key": "a", "value": {"total": {"cents": "9007199254740993"}}}, {"key": "b", "value": None}]
        self.tool(broker, "produce", "t", *encoding, stdin=json.dumps(records))
        refused = run("produce", "t", *encoding, stdin='{"key": "", "value": {}}', bootstrap=broker.bootstrap)
        self.assertEqual(refused.code, 1)
        self.assertRegex(refused.err, "line 1: .*minLength")

        self.tool(broker, "produce", "t", stdin="plain\n")
        decoding = ("consume", "t", "-e", "--json", "--key-type", "registry", "--value-type", "registry")
        read = run(*decoding, *at, bootstrap=broker.bootstrap)
        self.assertEqual(
            [{name: json.loads(line)[name] for name in ("key", "value")} for line in read.lines],
            [*records, {"key": None, "value": "0x" + b"plain".hex()}],
        )
        self.assertEqual(read.code, 1)
        self.assertIn("offset 2 of partition 0 of 't' can't be decoded", read.err)
        # A broker's port is no registry.
        away = run(*decoding, "--schema-registry", f"http://{broker.bootstrap}", bootstrap=broker.bootstrap)
        self.assertEqual((away.code, away.out), (1, ""), away.err)
        self.assertIn("isn't available", away.err)

        self.assertIn("refers to", run("schema", "delete", "shared/money", *at).err)
        self.assertEqual(self.tool(broker, "schema", "delete", "t-value", 1, *at).out, "deleted version 1\n")
        self.assertIn("message Order", self.tool(broker, "schema", "get", "--id", added.out.strip(), *at).out)
        self.assertIn("can't be decoded", self.tool(broker, "schema", "delete", "t-value", 1, "--permanent", *at).err)
        self.assertEqual(self.tool(broker, "schema", "mode", "--set", "readonly", *at).out, "READONLY\n")
        self.assertEqual(self.tool(broker, "schema", "mode", "--reset", *at).out, "READWRITE\n")

    def test_checking_a_connector_registers_nothing(self) -> None:
        _, registry = self.start_single()
        (self.folder / "lines").write_text("one\n")
        (self.folder / "source.properties").write_text(
            f"name=lines\nconnector.class=FileStreamSource\nfile={self.folder}/lines\ntopic=t\n"
            f"value.converter=io.confluent.connect.avro.AvroConverter\nvalue.converter.schema.registry.url={registry.url}\n"
        )
        done = run("connect", "check", self.folder / "source.properties", "-n", 1)
        self.assertEqual(done.json["value"], "one", done.err)
        self.assertEqual(registry.get("/subjects"), [])

    def test_a_node_refuses_settings_that_it_cannot_honour(self) -> None:
        for settings, reason in [
            ({LISTENER: "localhost:8081"}, "must be http://HOST:PORT"),
            ({LISTENER: "https://127.0.0.1:0"}, "keystore.location"),
            ({LISTENER: "http://127.0.0.1:0", "moldau.schema.registry.ssl.client.auth": "required"}, "https://"),
        ]:
            broker = self.broker_on(self.folder / "refusing", settings)
            broker.write_config()
            done = run("start", broker.config)
            self.assertEqual(done.code, 2, done.err)
            self.assertIn(reason, done.err)


if __name__ == "__main__":
    unittest.main()
