"""The SQL page, and the record view's condition."""

import json
import re
from pathlib import Path

from browser import HOSTILE, BrowserTest, expect
from services import TIMEOUT_SECONDS, shared_cluster
from testbed.process import child_processes
from testbed.waiting import wait_until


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
        self.open("sql", q="sql-l")
        self.region("Topics").get_by_text("sql-logs").click()
        self.button("service").click()
        expect(self.field("Query")).to_have_value('"service"')
        self.button("Show the last records").click()
        expect(self.rows("Rows")).to_have_count(10)
        query = 'SELECT time::TIMESTAMPTZ AS minute, service, sum(ms) + 1 AS ms\nFROM "sql-logs" GROUP BY ALL ORDER BY ALL'
        self.run_query(query)
        expect(self.rows("Rows").nth(3).locator("td")).to_have_text(["2026-01-31T13:01:00+01:00", "search", "10"])
        expect(self.region("Chart").get_by_role("listitem")).to_have_text(["cart", "search"])
        expect(self.region("Chart").locator("circle")).to_have_count(24)
        expect(self.region("Chart").locator(".tick").first).to_have_text("13:002026-01-31")
        expect(self.page.locator(".sql-keyword").first).to_have_text("SELECT")
        self.screenshot("SQL")
        self.field("Time zone").select_option("UTC")
        expect(self.rows("Rows").nth(3).locator("td").first).to_have_text("2026-01-31T12:01:00Z")
        expect(self.region("Chart").locator(".tick").first).to_have_text("12:002026-01-31")
        self.expect_no_sideways_scrolling()
        self.page.reload()
        expect(self.field("Query")).to_have_value(query)
        expect(self.field("Time zone")).to_have_value("UTC")

    def test_a_line_has_gaps_for_empty_buckets_only(self) -> None:
        self.open("sql")
        for times, steps in ((["2026-01-31 12:00", "2026-01-31 12:02", "2026-01-31 12:03", "2026-01-31 12:05"], "MMLM"),
                             (["2026-03-28", "2026-03-29", "2026-03-30", "2026-04-01"], "MLLM"),
                             (["2026-01-01", "2026-02-01", "2026-03-01", "2026-05-01", "2026-06-01"], "MLLML"),
                             (["2026-01-31 12:00:00.123", "2026-01-31 12:00:01", "2026-01-31 15:00"], "MLL")):
            self.run_query(f"SELECT unnest({times})::TIMESTAMPTZ AS time, 1 AS n")
            path = re.compile(f"^{'[^ML]+'.join(steps)}[^ML]+$")
            expect(self.region("Chart").locator("path")).to_have_attribute("d", path)

    def test_a_topic_leads_to_a_live_query_and_to_a_view(self) -> None:
        self.cluster.create_topic("sql-visits", [json.dumps({"page": page, "user": {"home": {"city": "Brno"}}})
                                                 for page in (HOSTILE, "/cart", "/cart")])
        self.open("topic", name="sql-visits")
        self.link("Query with SQL").click()
        expect(self.field("Query")).to_have_value(re.compile('FROM "sql-visits"'))
        expect(self.region("Topics").locator(".nested").first).to_contain_text("city VARCHAR")
        self.field("Query").fill('SELECT page, count(*) AS n FROM "sql-visits" GROUP BY ALL; -- by page')
        self.page.get_by_role("switch", name="Live").check()
        expect(self.rows("Rows").locator("td")).to_have_text(["/cart", "2", HOSTILE, "1"])
        self.cluster.produce("sql-visits", ['{"page": "/cart"}'])
        expect(self.region("Chart").locator("dt, dd.numeric")).to_have_text(["/cart", "3", HOSTILE, "1"])
        self.expect_no_sideways_scrolling()

        self.button("Create view").click()
        expect(self.region("Plan")).to_contain_text("key: page")
        self.field("Name").fill("sql-pages")
        self.button("Create").click()
        self.link("Show it in the pipeline").click()
        expect(self.page.locator(".graph-node.view")).to_have_text("Viewsql-pagesRunning")
        expect(self.rows("Flows", "sql-visits").locator("td").last).to_have_text("0")
        wait_until("the live query ends", lambda: not child_processes(self.cluster.console.process.pid), TIMEOUT_SECONDS)

        for topic, verb in (("sql-visits", "reads"), ("sql-pages", "writes")):
            self.open("topic", name=topic)
            self.button("Delete").click()
            expect(self.dialog()).to_contain_text(f"The view sql-pages {verb} it.")
            self.button("Cancel").click()

        self.open("sql")
        self.run_query('DROP MATERIALIZED VIEW "sql-pages" DELETE TOPIC')
        self.field("Name to confirm").fill("sql-pages")
        self.button("Drop").click()
        expect(self.page.locator(".notice.good")).to_have_text("Dropped the view 'sql-pages'.")

    def test_a_record_is_shown_without_escapes_and_with_its_reason_first(self) -> None:
        value = json.dumps({"name": "Novák 🙂", "path": "\\u00e1", "reversed": "\u202e"})
        self.cluster.create_topic("sql-letters", [])
        self.cluster.produce("sql-letters", [value], "-H", "kafka_dlt-exception-message=No such customer")
        self.open("topic", name="sql-letters", where="hour(TIMESTAMPTZ '2026-01-31 23:30:00Z') = 0")
        expect(self.rows("Records").locator("td.value")).to_have_text(value.replace(r"v\u00e1k \ud83d\ude42", "vák 🙂"))
        self.rows("Records").click()
        expect(self.region("Value")).to_contain_text('"Novák 🙂"')
        expect(self.region("Dead letter").get_by_role("listitem")).to_have_text("No such customer")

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
