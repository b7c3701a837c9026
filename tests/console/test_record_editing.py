"""Records that the pages show, sent again: edited, or through an export."""

import base64
import csv
import json
import urllib.request
from pathlib import Path

from browser import BrowserTest, expect
from services import shared_cluster


def as_json(data):
    return {"base64": base64.b64encode(data).decode()}


class RecordEditingTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.connect(self.cluster.console)
        self.expected_failures.append("status of 400")

    def prefix(self, subject, kind, schema):
        """The first bytes of a record with this schema."""
        request = urllib.request.Request(f"{self.cluster.registry_url}/subjects/{subject}/versions",
                                         json.dumps({"schemaType": kind, "schema": schema}).encode())
        with urllib.request.urlopen(request, timeout=60) as response:
            return json.load(response)["id"].to_bytes(5, "big")

    def stored(self, topic):
        lines = self.cluster.tool("consume", topic, "-e", "--json", "--key-type", "hex", "--value-type", "hex")
        records = map(json.loads, lines.splitlines())
        return [(one["partition"], *(one[part] and bytes.fromhex(one[part][2:]) for part in ("key", "value")),
                 one.get("headers")) for one in records]

    def send(self, message):
        self.dialog().get_by_role("button", name="Send", exact=True).click()
        expect(self.dialog()).to_contain_text(message)

    def test_an_envelope_shows_its_row_and_keeps_its_stored_form(self) -> None:
        schema = {"type": "struct", "fields": [{"field": "day", "type": "int32", "name": "io.debezium.time.Date"}]}
        self.cluster.produce("enveloped", [json.dumps({"schema": schema, "payload": {"day": 1}})])
        self.open("topic", name="enveloped")
        cell = self.rows("Records").locator("td.value")
        expect(cell).to_have_text('{"day":"1970-01-02"}')
        cell.click()
        shown = self.page.locator("dialog pre:visible")
        expect(shown).to_have_text(['{ "day": "1970-01-02" }'])
        self.page.get_by_text("As it is stored").click()
        expect(shown.last).to_contain_text("io.debezium.time.Date")

    def test_the_decoders_are_remembered_for_each_topic(self) -> None:
        record = json.dumps({"key": as_json((-2).to_bytes(8, "big", signed=True)),
                             "value": as_json(b"\x40\x04" + bytes(6))})
        for topic in ("counts", "other-counts"):
            self.cluster.produce(topic, [record], "--json")
        cells = self.rows("Records").locator("td.key, td.value")
        self.open("topic", name="counts")
        self.field("Keys as").select_option("int64")
        self.field("Values as").select_option("double")
        self.button("Search").click()
        expect(cells).to_have_text(["-2", "2.5"])
        self.open("topic", name="other-counts")
        expect(cells).to_have_text(["fffffffffffffffe", "4004000000000000"])
        self.open("topic", name="counts")
        self.page.reload()
        expect(cells).to_have_text(["-2", "2.5"])
        self.button("Produce").click()
        self.field("Key").fill("-2")
        self.field("Value").fill("2.5")
        self.send("offset 1")
        first, second = self.stored("counts")
        self.assertEqual(first, second)

    def test_an_edit_changes_only_its_part_and_a_tombstone_asks_first(self) -> None:
        self.cluster.create_topic("edited", [], "-p", 5, "-c", "cleanup.policy=compact")
        start = self.prefix("edited-value", "PROTOBUF", 'syntax = "proto3"; message A {} message B { int32 n = 1; }')
        record = {"key": as_json(b"\xff\r"), "value": as_json(start + b"\2\2\x08\1"), "headers": [["h", "1"]],
                  "partition": 3}
        self.cluster.produce("edited", [json.dumps(record)], "--json")
        self.open("topic", name="edited")
        self.button("Open offset 0 of partition 3").click()
        self.button("Send again").click()
        self.field("Edit the value").check()
        expect(self.dialog().get_by_label("Value", exact=True)).to_have_value('{\n  "n": 1\n}')
        self.dialog().get_by_label("Value", exact=True).fill('{"n": 2}')
        self.field("Edit the headers").check()
        self.dialog().get_by_label("Headers", exact=True).fill("h=2")
        self.screenshot("Edit and send again")
        self.send("Written to edited, partition 3, offset 1.")
        self.dialog().get_by_role("button", name="Close").click()

        self.button("Send again").click()
        self.field("Edit the value").check()
        self.field("Value format").select_option("null")
        self.send("This tombstone deletes")
        self.screenshot("A tombstone asks first")
        self.field("Name to confirm").fill("edited")
        self.send("offset 2.")
        self.assertEqual(self.stored("edited")[1:], [(3, b"\xff\r", start + b"\2\2\x08\2", [["h", "2"]]),
                                                     (3, b"\xff\r", None, [["h", "1"]])])

    def test_a_guess_is_visible_and_changes_no_byte(self) -> None:
        # As a number this is an ordinary key. As Protobuf it has an unknown field, which its text doesn't show.
        key = self.prefix("guessed-other", "PROTOBUF", 'syntax = "proto3"; message G { int32 n = 1; }') + b"\0\x10\7"
        self.cluster.produce("guessed", [json.dumps({"key": as_json(key), "value": "v", "partition": 0})], "--json")
        self.open("topic", name="guessed")
        expect(self.rows("Records").locator(".tag")).to_have_attribute("data-format", "Protobuf?")
        self.button("Export").click()
        self.field("File format").select_option("csv")
        with self.page.expect_download() as download:
            self.dialog().get_by_role("button", name="Export").click()
        row, = csv.DictReader(Path(download.value.path()).read_text("utf-8-sig").splitlines())
        self.assertEqual(base64.b64decode(row["key_base64"]), key)
        self.button("Close").click()
        self.screenshot("A guessed format")

        self.button("Open offset 0 of partition 0").click()
        expect(self.region("Key")).to_contain_text("is a guess")
        self.button("Send again").click()
        self.field("Edit the key").check()
        expect(self.dialog()).to_contain_text("doesn't show all of its bytes")
        self.screenshot("An edit of a guessed key")
        self.send("offset 1.")
        self.assertEqual([one[1] for one in self.stored("guessed")], [key, key])

    def test_an_export_gives_the_same_bytes_again_unless_it_is_edited(self) -> None:
        avro = self.prefix("decoded-a", "AVRO", '"double"')
        document = self.prefix("decoded-j", "JSON", '{"type": "object"}')
        message = self.prefix("decoded-p", "PROTOBUF", 'syntax = "proto3"; message A {} message B { int32 n = 1; }')
        values = [avro + bytes(8), avro + b"\1" * 6 + b"\xff\xff", document + b'{"price": 1.10}', message + b"\2\2\x08\1",
                  message + b"\2\2\x08\1\x10\7", b"\0\0\0\x10\0unknown", b'{"base64": "AA=="}']
        records = [json.dumps({"key": as_json(bytes([number]) * 4), "value": as_json(value)})
                   for number, value in enumerate(values)]
        self.cluster.produce("decoded", records, "--json")
        self.open("topic", name="decoded", key_format="int32")
        self.button("Export").click()
        with self.page.expect_download() as download:
            self.dialog().get_by_role("button", name="Export").click()
        lines = Path(download.value.path()).read_text().splitlines()
        self.assertEqual([json.loads(line)["value"] for line in lines[2:4]], ['{"price":1.1}', '{"n":1}'])
        options = ("--json", "--schema-registry", self.cluster.registry_url)
        self.cluster.produce("decoded-again", lines, *options)
        self.assertEqual(self.stored("decoded-again"), self.stored("decoded"))
        self.cluster.produce("decoded-edited", [lines[2].replace(":1.1}", ":2}")], *options)
        self.assertEqual(self.stored("decoded-edited")[0][2], document + b'{"price":2}')
