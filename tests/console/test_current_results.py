"""A result belongs to its question, and an action happens once."""

import csv
import json
import os
import subprocess
from pathlib import Path

from browser import BrowserTest, expect
from services import shared_cluster
from testbed.process import die_with_parent


class CurrentResultsTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.connect(self.cluster.console)

    def run_query(self, query):
        self.field("Query").fill(query)
        self.field("Query").press("Control+Enter")

    def send(self, message):
        self.dialog().get_by_role("button", name="Send", exact=True).click()
        expect(self.dialog()).to_contain_text(message)

    def test_a_query_follows_the_address_and_typed_text_survives(self) -> None:
        self.cluster.create_topic("peeked", ['{"n": 7}'])
        cells = self.rows("Rows").locator("td")
        self.open("sql", q="peeked")
        self.run_query("SELECT 1")
        expect(cells).to_have_text(["1"])
        self.field("Query").fill("SELECT 'half")
        self.button("Show the last records").click()
        expect(self.rows("Rows").get_by_text("7", exact=True)).to_be_visible()
        expect(self.field("Query")).to_have_value("SELECT 'half")
        expect(self.page.locator("main")).to_contain_text("The result is that of SELECT * FROM tail")
        self.page.go_back()
        expect(cells).to_have_text(["1"])
        expect(self.field("Query")).to_have_value("SELECT 'half")
        self.screenshot("SQL history")

        self.open("sql", query="SELECT hour(TIMESTAMPTZ '2026-01-31 00:00Z')", zone="Asia/Tokyo")
        expect(cells).to_have_text(["9"])
        self.open("sql", query="DROP MATERIALIZED VIEW peeked", zone="UTC")
        expect(self.region("Result")).to_have_count(0)
        self.link("Nodes").click()
        self.link("SQL").click()
        expect(self.field("Query")).to_have_value("SELECT 'half")
        self.region("History").get_by_role("button", name="SELECT 1").click()
        expect(self.field("Query")).to_have_value("SELECT 1")

    def test_a_live_result_is_marked_while_it_is_stale_and_goes_on(self) -> None:
        self.cluster.create_topic("live-in", ['{"n": 1}'])
        self.cluster.create_connector("live-sum", {"connector.class": "MaterializedView", "view.name": "live-sum",
                                                   "view.query": 'SELECT sum(n) AS n FROM "live-in"'})
        self.open("topic", name="live-sum")
        expect(self.figure("Records")).to_have_text("1")
        self.open("sql", query='FROM "live-sum"', zone="UTC", live=1)
        badge, cells = self.region("Result").locator(".badge"), self.rows("Rows").locator("td")
        expect(cells).to_have_text(["1"])
        self.cluster.worker.ask("PUT", "/connectors/live-sum/pause")
        expect(self.region("Not up to date")).to_contain_text("is paused")
        expect(badge).to_have_text("Stale")
        self.screenshot("A stale live result")
        self.cluster.worker.ask("PUT", "/connectors/live-sum/resume")
        expect(badge).to_have_text("Live")

        self.expected_failures.append("net::ERR_")
        self.page.route("**/api/sql/*", lambda route: route.abort())
        expect(self.region("Not up to date")).to_contain_text("Reconnecting")
        self.cluster.produce("live-in", ['{"n": 2}'])
        self.page.unroute("**/api/sql/*")
        expect(cells).to_have_text(["3"])
        expect(badge).to_have_text("Live")

        self.cluster.produce("live-in", ["no JSON"])
        expect(self.region("Not up to date")).to_contain_text("has stopped")
        self.button("Stop").click()
        expect(self.page.get_by_role("switch", name="Live")).not_to_be_checked()
        self.open("connector", name="live-sum")
        expect(self.region("Errors")).not_to_contain_text("--")
        self.region("Errors").get_by_role("link").click()
        expect(self.rows("Records").first).to_contain_text("no JSON")

    def test_a_search_keeps_its_time_zone_and_an_export_has_the_forms_filter(self) -> None:
        self.cluster.create_topic("zoned", [], "-p", 2, "-c", "retention.ms=-1")
        # The records are so large that one page has only those of one partition.
        records = [{"partition": i % 2, "timestamp": 3_600_000 * i, "value": f"{i % 4} " + "x" * 900_000} for i in range(8)]
        self.cluster.produce("zoned", [json.dumps(one) for one in records], "--json")
        self.open("topic", name="zoned", where="_timestamp = '1970-01-01 11:00'", zone="Asia/Tokyo")
        expect(self.rows("Records").locator("td.time")).to_have_text(["1970-01-01 03:00:00.000"])
        self.field("SQL condition (Asia/Tokyo)").fill("_value NOT LIKE '0%'")
        self.button("Export").click()
        self.assertIn("zone=Asia%2FTokyo", self.page.url)
        with self.page.expect_download() as download:
            self.dialog().get_by_role("button", name="Export").click()
        lines = Path(download.value.path()).read_text().splitlines()
        self.assertEqual([json.loads(line)["timestamp"] // 3_600_000 for line in lines], [1, 2, 3, 5, 6, 7])

    def test_a_lost_response_writes_no_duplicate_and_the_list_follows_changes(self) -> None:
        def lose_response(route):
            route.fetch()
            route.abort()

        self.cluster.create_topic("once", [])
        self.expected_failures.append("net::ERR_")
        self.open("topic", name="once")
        self.button("Produce").click()
        self.field("Value").fill("paid")
        self.page.route("**/api/record/produce", lose_response, times=1)
        self.send("may have been made")
        self.send("offset 0.")
        self.send("offset 1.")
        self.button("Close").click()
        expect(self.rows("Records")).to_have_count(2)
        self.button("Empty").click()
        self.field("Name to confirm").fill("once")
        self.dialog().get_by_role("button", name="Empty").click()
        expect(self.page.locator("main")).to_contain_text("No records.")

    def test_a_reset_notices_that_the_members_have_stopped(self) -> None:
        self.cluster.create_topic("stopping", ["a", "b"])
        self.cluster.consume("stopping", "stopping", 2)
        member = self.enterContext(subprocess.Popen(
            [os.environ["MOLDAU_BIN"], "consume", "stopping", "-g", "stopping", "-b", self.cluster.broker.bootstrap],
            stderr=subprocess.DEVNULL, preexec_fn=die_with_parent))
        self.addCleanup(member.kill)
        self.open("group", name="stopping")
        expect(self.figure("Members")).to_have_text("1")
        self.button("Reset offsets").click()
        expect(self.dialog()).to_contain_text("Stop them first")
        member.terminate()
        expect(self.dialog()).to_contain_text("read 2 records again")

    def test_dates_and_windows_line_ends_are_edited_as_text(self) -> None:
        schema = self.cluster.folder / "day.avsc"
        schema.write_text(json.dumps({"type": "record", "name": "Day", "fields": [
            {"name": "day", "type": {"type": "int", "logicalType": "date"}}]}))
        registry = ("--schema-registry", self.cluster.registry_url)
        self.cluster.produce("dated", [json.dumps({"key": "a\r\nb", "value": {"day": 1}})], "--json", *registry,
                             "--value-schema", schema)
        self.open("topic", name="dated")
        self.button("Export").click()
        self.field("File format").select_option("csv")
        with self.page.expect_download() as download:
            self.dialog().get_by_role("button", name="Export").click()
        row, = csv.DictReader(Path(download.value.path()).read_text("utf-8-sig").splitlines())
        self.assertEqual(row["value"], '{"day":"1970-01-02"}')
        self.button("Close").click()
        self.rows("Records").click()
        self.button("Send again").click()
        for part, before, after in (("Key", "a\nb", "a\nb\nc"),
                                    ("Value", '{\n  "day": "1970-01-02"\n}', '{"day": "1970-01-05"}')):
            self.field(f"Edit the {part.lower()}").check()
            expect(self.dialog().get_by_label(part, exact=True)).to_have_value(before)
            self.dialog().get_by_label(part, exact=True).fill(after)
        self.send("offset 1.")
        sent = self.cluster.tool("consume", "dated", "-e", "-o", 1, "--json", "--value-type", "registry", *registry)
        self.assertIn(r'"key":"a\r\nb\r\nc"', sent)
        self.assertRegex(sent, r'day\\?":4\b')
