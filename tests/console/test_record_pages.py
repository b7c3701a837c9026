"""Browsing records, against a real node and its schema registry."""

import json
import re
import urllib.request

from browser import HOSTILE, BrowserTest, Locator, expect
from services import TIMEOUT_SECONDS, shared_cluster
from testbed.waiting import wait_until


class RecordPagesTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.connect(self.cluster.console)

    def values(self) -> Locator:
        return self.rows("Records").locator("td.value")

    def open_record(self, offset: int) -> None:
        self.button(f"Open offset {offset} of partition 0").press("Enter")

    def test_paging_and_tailing_show_each_record_once(self) -> None:
        names = [f"record {number}" for number in range(63)]
        self.cluster.create_topic("paged", names[:60])
        self.open("topic", name="paged")
        expect(self.values()).to_have_text(names[10:60][::-1])
        self.button("Load older").click()
        expect(self.values()).to_have_text(names[:60][::-1])
        expect(self.button("Load older")).to_have_count(0)

        self.button("Tail").click()
        expect(self.button("Tail")).to_have_attribute("aria-pressed", "true")
        self.cluster.produce("paged", names[60:])
        expect(self.values()).to_have_text(names[::-1])
        self.expect_no_sideways_scrolling()

    def test_a_long_tail_drops_old_rows_and_can_load_them_again(self) -> None:
        self.cluster.create_topic("busy", ["0"])
        self.open("topic", name="busy", tail=1)
        expect(self.values()).to_have_text(["0"])
        self.cluster.produce("busy", [str(number) for number in range(1, 700)])
        expect(self.values().first).to_have_text("699")
        self.button("Tail").click()
        expect(self.button("Load older")).to_be_visible()
        shown = [int(text) for text in self.values().all_text_contents()]
        self.assertLessEqual(len(shown), 500)
        self.assertEqual(shown, list(range(699, shown[-1] - 1, -1)))

        self.button("Load older").click()
        expect(self.values().last).to_have_text(str(shown[-1] - 50))
        shown = [int(text) for text in self.values().all_text_contents()]
        self.assertEqual(shown, list(range(shown[0], shown[-1] - 1, -1)))

    def test_records_are_found_by_local_time_and_by_text(self) -> None:
        # 2024-07-01 10:00 UTC is 12:00 in Prague.
        records = [{"value": word, "timestamp": 1719828000000 + minute * 60000}
                   for minute, word in enumerate(["apple", "pear", "pineapple", "plum"])]
        self.cluster.create_topic("fruit", [])
        self.cluster.produce("fruit", [json.dumps(record) for record in records], "--json")
        self.open("topic", name="fruit")
        self.field("Start at").select_option("time")
        self.field("Time (Europe/Prague)").fill("2024-07-01T12:01")
        self.button("Search").click()
        expect(self.values()).to_have_text(["pear", "pineapple", "plum"])
        expect(self.rows("Records").first).to_contain_text("2024-07-01 12:01:00.000")

        self.field("Filter").fill("APPLE")
        self.field("Filter").press("Enter")
        expect(self.values()).to_have_text(["pineapple"])
        expect(self.field("Filter")).to_be_focused()
        self.page.reload()
        expect(self.field("Time (Europe/Prague)")).to_have_value("2024-07-01T12:01")
        self.button("Load older").click()
        expect(self.values()).to_have_text(["apple", "pineapple"])

    def test_hostile_records_stay_text_and_large_integers_keep_their_digits(self) -> None:
        self.cluster.create_topic("hostile", [])
        self.cluster.produce("hostile", ["<script>alert(1)</script>\u202e"], "-k", HOSTILE, "-H", f"<img>={HOSTILE}")
        self.cluster.produce("hostile", ['{"id":18446744073709551617,"price":1.10,"note":"<img src=x>"}'])
        self.open("topic", name="hostile")
        expect(self.values().last).to_have_text("<script>alert(1)</script>‹U+202E›")
        self.open_record(0)
        expect(self.region("Key").locator("pre")).to_have_text(HOSTILE)
        expect(self.region("Headers").locator("dt, dd")).to_have_text(["<img>", HOSTILE])
        self.check_page()
        self.page.keyboard.press("Escape")
        expect(self.page.locator("dialog")).to_have_count(0)
        expect(self.button("Open offset 0 of partition 0")).to_be_focused()

        self.open_record(1)
        self.assertEqual(self.region("Value").locator("pre").text_content(),
                         '{\n  "id": 18446744073709551617,\n  "price": 1.10,\n  "note": "<img src=x>"\n}')

    def test_binary_records_are_hex_unless_text_is_chosen(self) -> None:
        self.cluster.create_topic("binary", ["a\x00b"])
        self.open("topic", name="binary")
        expect(self.values()).to_have_text(["610062"])
        self.field("Values as").select_option("text")
        self.button("Search").click()
        expect(self.values()).to_have_text(["a␀b"])

    def test_avro_is_decoded_with_the_registry(self) -> None:
        def registry_responds() -> bool:
            try:
                with urllib.request.urlopen(f"{self.cluster.registry_url}/subjects", timeout=60):
                    return True
            except OSError:
                return False

        wait_until("the registry responds", registry_responds, TIMEOUT_SECONDS)
        schema = self.cluster.folder / "order.avsc"
        schema.write_text(json.dumps({"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}))
        self.cluster.create_topic("avro", [])
        self.cluster.produce("avro", ['{"id":9223372036854775807}'], "--value-schema", schema, "--schema-registry",
                             self.cluster.registry_url)
        self.open("topic", name="avro")
        self.open_record(0)
        expect(self.region("Value").locator(".tag")).to_have_text(["Avro", re.compile(r"Schema \d+")])
        expect(self.region("Value").locator("pre")).to_have_text('{ "id": 9223372036854775807 }')

    def test_a_record_of_10_mb_is_shown_in_parts_and_downloads_whole(self) -> None:
        value = "0123456789" * 1_000_000
        self.cluster.create_topic("large", [])
        self.cluster.produce("large", [value], "--property", "max.request.size=20000000")
        self.open("topic", name="large")
        expect(self.rows("Records")).to_contain_text("9.5 MiB")
        self.open_record(0)
        section = self.region("Value")
        expect(section).to_contain_text("Only the beginning of 9.5 MiB is shown.")
        self.assertEqual(section.locator("pre").text_content(), value[:16384])
        self.button("Show more").click()
        expect(section.locator("pre")).to_have_text(value[:65536])
        with self.page.expect_download() as download:
            self.link("Download the value").click()
        self.assertTrue(download.value.path().read_text() == value)
