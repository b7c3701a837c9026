"""The SQL page, and the record view's condition."""

import json
import re
from pathlib import Path

from browser import HOSTILE, BrowserTest, expect
from services import shared_cluster


class SqlPageTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.connect(self.cluster.console)
        self.expected_failures.append("status of 400")

    def run_query(self, query: str) -> None:
        self.field("Query").fill(query)
        self.field("Query").press("Control+Enter")

    def export(self, button: str) -> str:
        with self.page.expect_download() as download:
            self.button(button).click()
        return Path(download.value.path()).read_text("utf-8-sig")

    def test_a_result_over_time_gets_a_chart_and_a_link(self) -> None:
        self.cluster.create_topic("sql-logs", [
            json.dumps({"time": f"2026-01-31T12:{i // 2:02}:00Z", "service": ("cart", "search")[i % 2], "ms": i * i % 17})
            for i in range(24)])
        self.open("sql", q="sql-")
        self.region("Topics").get_by_text("sql-logs").click()
        self.button("service").click()
        expect(self.field("Query")).to_have_value('"service"')
        self.button("Show the last records").click()
        expect(self.rows("Rows")).to_have_count(10)
        query = 'SELECT time::TIMESTAMPTZ AS minute, service, sum(ms) + 1 AS ms\nFROM "sql-logs" GROUP BY ALL ORDER BY ALL'
        self.run_query(query)
        expect(self.rows("Rows").nth(3).locator("td")).to_have_text(["2026-01-31T12:01:00Z", "search", "10"])
        expect(self.region("Chart").get_by_role("listitem")).to_have_text(["cart", "search"])
        expect(self.region("Chart").locator("circle")).to_have_count(24)
        self.screenshot("SQL")
        self.expect_no_sideways_scrolling()
        self.page.reload()
        expect(self.field("Query")).to_have_value(query)

    def test_values_stay_exact_and_stay_text(self) -> None:
        row = {"=name": HOSTILE, "formula": "=1+1", "id": -9007199254740993, "nothing": None}
        self.cluster.create_topic("sql-values", [json.dumps(row)])
        self.open("sql")
        self.run_query("""SELECT COLUMNS('^[^_]') FROM "sql-values";""")
        expect(self.rows("Rows").locator("td")).to_have_text([HOSTILE, "=1+1", "-9007199254740993", "NULL"])
        self.assertEqual(json.loads(self.export("Export JSON")), row)
        self.assertRegex(self.export("Export CSV"), r"""^"'=name",.*\n.*,"'=1\+1",-9007199254740993,\n$""")

    def test_a_mistake_is_explained_and_a_query_can_be_cancelled(self) -> None:
        self.open("sql")
        self.run_query("FROM page-views")
        expect(self.page.get_by_role("alert")).to_contain_text("needs double quotes")
        self.run_query("SELECT sum(range) FROM range(1000000000000)")
        self.button("Cancel").click()
        expect(self.page.get_by_role("alert")).to_have_text("The query was cancelled.")

    def test_a_condition_holds_for_paging_and_the_tail(self) -> None:
        values = [json.dumps({"n": i}) for i in range(124)]
        self.cluster.create_topic("sql-filtered", values[:120])
        self.open("topic", name="sql-filtered")
        self.field("SQL condition").fill("n % 2 = 1")
        self.button("Search").click()
        shown = self.rows("Records").locator("td.value")
        expect(shown).to_have_text(values[119:20:-2])
        self.screenshot("SQL condition")
        self.button("Load older").click()
        expect(shown).to_have_text(values[119::-2])
        self.button("Tail").click()
        self.cluster.produce("sql-filtered", values[120:])
        expect(shown).to_have_text(values[::-2])
        self.open("topic", name="sql-filtered", where="m = 1")
        expect(self.region("Some data is missing")).to_contain_text(re.compile('no record .* field "m"'))
