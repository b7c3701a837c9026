"""Each change that the console offers, on a secured node, as a user without the right and as one with it."""

import csv
import io
import json
from pathlib import Path

from browser import HOSTILE, expect
from secured_console import RIGHTS, SecuredTest
from testbed.secured import password_of
from testbed.waiting import wait_until

ROW = {"type": "record", "name": "Row", "fields": [{"name": "id", "type": "long"}]}


class TopicActionsTest(SecuredTest):
    def create(self, name: str, values: str = "", *options: object) -> None:
        self.cluster.tool("topic", "create", name, *options)
        if values:
            self.cluster.tool("produce", name, stdin=values)

    def settings_of(self, name: str) -> dict[str, str]:
        rows = self.cluster.tool("config", "describe", "topic", name).rows
        return {row[0]: row[1] for row in rows if row[2] == "topic"}

    def partitions_of(self, name: str) -> int:
        return len(self.cluster.tool("--output", "json", "topic", "describe", name).json[0]["partitions"])

    def test_a_topic_is_created_enlarged_emptied_and_deleted(self) -> None:
        for user in self.each_user():
            self.assertNotIn("orders", self.cluster.tool("topic", "list").out)
            self.open("topics")
            self.button("New topic").click()
            self.field("Name").fill("orders")
            self.field("Partitions").fill("2")
            self.field("Settings").fill("retention.bytes = 9007199254740993\n")
            self.expect_no_sideways_scrolling()
            self.send(user, "Create")
        self.expect_heading("orders")
        self.assertEqual(self.settings_of("orders")["retention.bytes"], "9007199254740993")
        self.cluster.tool("produce", "orders", "-p", 1, stdin="a\nb\n")

        for user in self.each_user():
            self.assertEqual((self.partitions_of("orders"), len(self.cluster.records("orders"))),
                             (2, 2 if user == "viewer" else 3))
            self.open("topic", name="orders")
            self.button("Empty").click()
            expect(self.dialog()).to_contain_text(f"{2 if user == 'viewer' else 3} records will be deleted")
            self.cluster.tool("produce", "orders", "-p", 1, stdin=f"after the preview of {user}\n")
            self.send(user, "Empty", "orders", "The records are deleted.")
            self.button("Add partitions").click()
            self.send(user, "Add", "orders")
        self.assertEqual([one["value"] for one in self.cluster.records("orders")], ["after the preview of admin"])
        self.assertEqual(self.partitions_of("orders"), 3)

        for user in self.each_user():
            self.open("topic", name="orders")
            self.button("Delete").click()
            expect(self.dialog()).to_contain_text("with 1 record")
            self.send(user, "Delete", "orders")
        self.assertNotIn("orders", self.cluster.tool("topic", "list").out)
        self.assertEqual([(entry["user"], "error" in entry) for entry in self.cluster.logged("topic/delete")
                          if entry["request"]["name"] == "orders"], [("viewer", True), ("admin", False)])

    def test_saving_settings_changes_only_the_edited_ones(self) -> None:
        self.create("tuned", "", "-c", "segment.ms=1234567", "-c", "max.message.bytes=5000")
        self.expected_failures.append("status of 400")
        for user in self.each_user():
            self.open("topic", name="tuned", tab="settings")
            self.button("Edit").click()
            self.field("retention.ms").fill("60000")
            self.field("Default for segment.ms").check()
            self.cluster.tool("config", "set", "topic", "tuned", f"max.message.bytes={6000 + len(user)}")
            self.button("Save 2 changes").click()
            expect(self.dialog()).to_contain_text("deleted for good")
            self.send(user, "Save 2 changes", "tuned")
        self.assertEqual(self.settings_of("tuned"), {"retention.ms": "60000", "max.message.bytes": "6005"})

    def test_a_record_is_produced_with_a_schema(self) -> None:
        self.create("rows")
        self.cluster.schema_tool("schema", "register", "rows-value", "-", "--type", "avro", stdin=json.dumps(ROW))
        for user in self.each_user():
            self.open("topic", name="rows")
            self.button("Produce").click()
            self.field("Key format").select_option("hex")
            self.field("Key").fill("ff 00")
            expect(self.field("Value format")).to_have_value("schema")
            expect(self.field("Value")).to_have_value('{\n  "id": 0\n}')
            self.field("Value").fill('{"id": 9007199254740993}')
            self.field("Headers").fill(f"note={HOSTILE}")
            self.send(user, "Send", message="Written to rows, partition 0, offset 0.")
        record, = self.cluster.records("rows")
        self.assertEqual((record["key"], record["headers"]), ({"base64": "/wA="}, [["note", HOSTILE]]))
        self.assertEqual(self.cluster.schema_tool("consume", "rows", "-e", "--value-type", "registry").out,
                         '{"id":9007199254740993}\n')
        self.assertNotIn("9007199254740993", json.dumps(self.cluster.logged("record/produce")))

    def test_dead_letters_go_back_to_their_partition_with_their_content(self) -> None:
        self.create("jobs", "", "-p", 3, "-c", "retention.ms=-1")
        job = {"key": "k", "value": {"base64": "/wA="}, "headers": [["own", None]], "timestamp": 1234}
        self.cluster.tool("produce", "jobs", "--json", "-p", 2, stdin=json.dumps(job))
        place = {"topic": "jobs", "partition": "2", "offset": "0"}
        facts = [[f"__connect.errors.{name}", text] for name, text in place.items()]
        copied = {**job, "headers": [*job["headers"], *facts]}
        # A share group's dead letter has only headers by default.
        empty = {"value": None, "headers": {f"__dlq.errors.{name}": text for name, text in place.items()}}
        self.cluster.tool("produce", "dead", "--json", stdin=json.dumps(copied) + json.dumps(empty))
        for user in self.each_user():
            self.open("topic", name="dead")
            for offset in (0, 1):
                self.button(f"Open offset {offset} of partition 0").click()
                self.button("Send again").click()
                expect(self.field("Target topic")).to_have_value("jobs")
                self.field("Timestamp").select_option("keep")
                self.send(user, "Send", message=f"Written to jobs, partition 2, offset {offset + 1}.")
                self.button("Close").click()
        self.assertEqual([{name: one[name] for name in job} for one in self.cluster.records("jobs")], [job] * 3)

    def export(self, kind: str) -> str:
        self.button("Export").click()
        self.field("File format").select_option(kind)
        with self.page.expect_download() as download:
            self.dialog().get_by_role("button", name="Export").click()
        self.screenshot("Export records")
        self.button("Close").click()
        return Path(download.value.path()).read_bytes().decode("utf-8-sig")

    def test_an_export_has_every_match_in_full_and_as_text(self) -> None:
        odd = ["=1+hit", "'hit", 'hit, "quoted"\r\nline', "hit" * 5000, {"base64": "aGl0/w=="}]
        values = [*odd, *(f"hit {number}" if number % 2 else "miss" for number in range(1200))]
        self.cluster.tool("produce", "found", "--json", stdin="".join(json.dumps({"value": value}) for value in values))
        self.log_in("viewer")
        self.open("topic", name="found", filter="hit")
        lines = self.export("jsonl")
        self.assertEqual([json.loads(line)["value"] for line in lines.splitlines()],
                         [one for one in values if one != "miss"])
        self.cluster.tool("produce", "restored", "--json", stdin=lines)
        rows = list(csv.DictReader(io.StringIO(self.export("csv"), newline="")))
        self.assertEqual([row["value"] for row in rows[:5]], ["'=1+hit", "''hit", *odd[2:4], "686974ff"])
        self.assertEqual(len(rows), 605)

        self.cluster.allow("stranger", "Describe", "--topic", "found")
        self.log_in("stranger")
        self.open("topic", name="found")
        self.button("Export").click()
        self.send("stranger", "Export", route="records")


class RightsTest(SecuredTest):
    def test_buttons_follow_the_users_rights(self) -> None:
        self.page.unroute(RIGHTS)
        self.cluster.tool("produce", "desk", stdin="record\n")
        self.cluster.tool("group", "reset", "desk", "--topic", "desk", "--to", 0, "--execute")
        self.cluster.add_user("writer")
        self.cluster.allow("writer", "Write Read", "--topic", "desk")
        self.cluster.allow("writer", "Read", "--group", "desk")
        self.log_in("writer")
        for page, allowed, denied in (("topic", "Produce", ("Add partitions", "Empty", "Delete")),
                                      ("group", "Reset offsets", ("Delete offsets", "Delete"))):
            self.open(page, name="desk")
            expect(self.button("Delete")).to_have_attribute("title", f"You need the right Delete on this {page}.")
            for label in denied:
                expect(self.button(label)).to_be_disabled()
            expect(self.button(allowed)).to_be_enabled()
        for user in self.each_user():
            with self.page.expect_response(RIGHTS):
                self.open("access")
            expect(self.link("Users")).to_be_visible()
            expect(self.button("New ACL")).to_be_enabled(enabled=user == "admin")


class GroupActionsTest(SecuredTest):
    def offsets(self, group: str) -> dict[str, int]:
        described, = self.cluster.tool("--output", "json", "group", "describe", group).json
        return {row["topic"]: row["committed"] for row in described["partitions"]}

    def test_offsets_are_reset_and_deleted_after_a_preview(self) -> None:
        for topic in ("clicks", "views"):
            self.cluster.tool("produce", topic, stdin="record\n" * 10)
            self.cluster.tool("group", "reset", HOSTILE, "--topic", topic, "--to", 8, "--execute")
        for user in self.each_user():
            self.assertEqual(self.offsets(HOSTILE), {"clicks": 8, "views": 8})
            self.open("group", name=HOSTILE)
            self.button("Reset offsets").click()
            self.field("Topic").select_option("clicks")
            self.field("Reset to").select_option("shift")
            self.field("Records").fill("-3")
            expect(self.rows("Preview").locator("td")).to_have_text(["clicks", "0", "8", "5"])
            expect(self.dialog()).to_contain_text("skip 0 records, and read 3 records again")
            self.send(user, "Reset", HOSTILE, "The offsets are reset.")
            self.button("Delete offsets").click()
            self.field("Topic").select_option("views")
            self.send(user, "Delete", HOSTILE, "The offsets are deleted.")
        self.assertEqual(self.offsets(HOSTILE), {"clicks": 5})
        for user in self.each_user():
            self.open("group", name=HOSTILE)
            self.button("Delete").click()
            expect(self.rows("Preview").locator("td")).to_have_text(["clicks", "0", "5", "None"])
            self.send(user, "Delete", HOSTILE)
        self.assertNotIn("onerror", self.cluster.tool("group", "list").out)


class SchemaPagesTest(SecuredTest):
    def test_versions_are_compared_and_subjects_follow_the_acls(self) -> None:
        wider = {**ROW, "fields": [*ROW["fields"], {"name": "note", "type": "string", "default": HOSTILE}]}
        for subject, schema in (("compared-value", ROW), ("compared-value", wider), ("secret-value", ROW)):
            self.cluster.schema_tool("schema", "register", subject, "-", "--type", "avro", stdin=json.dumps(schema))
        for user in self.each_user():
            self.link("Schemas").click()
            expect(self.link("compared-value")).to_be_visible()
            expect(self.link("secret-value")).to_have_count(int(user == "admin"))
            self.open("subject", name="secret-value")
            expect(self.page.locator("main")).to_contain_text('"name": "Row"' if user == "admin" else "lacks Describe")
        self.open("subject", name="compared-value")
        self.field("Compare with").select_option("1")
        expect(self.region("From version 1 to 2")).to_contain_text("5 lines added, 0 removed")
        expect(self.page.locator(".diff .added", has_text="default")).to_contain_text(json.dumps(HOSTILE))
        self.screenshot("Schemas")
        self.expect_no_sideways_scrolling()


class AccessActionsTest(SecuredTest):
    def test_acls_are_added_and_removed(self) -> None:
        for user in self.each_user():
            self.open("access", q="till")
            self.button("New ACL").click()
            self.field("User").fill("till")
            self.field("Match").select_option("Prefixed")
            self.field("Name").fill("sales-")
            for operation in ("Read", "Write"):
                self.field(operation).check()
            self.send(user, "Add")
        expect(self.rows("ACLs")).to_have_count(2)
        self.screenshot("ACLs")
        for user in self.each_user():
            self.open("access", q="till")
            self.rows("ACLs", "Write").get_by_role("button", name="Remove").click()
            expect(self.dialog()).to_contain_text(
                "User:till will lose the right Write on every Topic that begins with sales-")
            self.send(user, "Remove", "User:till")
        self.assertEqual([row[3] for row in self.cluster.tool("acl", "list").rows if row[0] == "User:till"], ["Read"])

    def test_users_are_created_changed_and_deleted(self) -> None:
        def works(password: str) -> list[bool]:
            return [self.cluster.can_log_in("clerk", password, f"SCRAM-SHA-{bits}") for bits in (256, 512)]

        def enter(password: str) -> None:
            for label in ("Password", "Password again"):
                self.field(label).fill(password)

        for user in self.each_user():
            self.open("access", tab="users")
            self.button("New user").click()
            self.field("Name").fill("clerk")
            enter(password_of("clerk"))
            self.send(user, "Create")
        self.assertEqual(works(password_of("clerk")), [True, True])
        for user in self.each_user():
            self.open("access", tab="users")
            self.rows("Users", "clerk").get_by_role("button", name="Change password").click()
            enter("second password")
            self.send(user, "Change", "clerk")
        self.screenshot("Users")
        self.assertEqual(works(password_of("clerk")) + works("second password"), [False, False, True, True])
        for user in self.each_user():
            self.open("access", tab="users")
            self.rows("Users", "clerk").get_by_role("button", name="Delete").click()
            self.send(user, "Delete", "clerk")
        self.assertEqual(works("second password"), [False, False])
        self.assertNotRegex(self.cluster.console.log_text(), "second password|sécret")

    def test_connectors_need_rights_on_the_cluster(self) -> None:
        config = {"connector.class": "moldau.connect.example.Counter", "topic": "counted", "limit": "0"}
        self.assertEqual(self.cluster.worker.ask("POST", "/connectors", {"name": "counter", "config": config}).status, 201)
        self.log_in("stranger")
        self.open("connector", name="counter")
        expect(self.page.locator("main")).to_contain_text("Not allowed")
        for user in self.each_user():
            self.open("connector", name="counter")
            self.button("Delete").click()
            self.send(user, "Delete", "counter")
        wait_until("the connector is gone", lambda: self.cluster.worker.ask("GET", "/connectors").json == [])
