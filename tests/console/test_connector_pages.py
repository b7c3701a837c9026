"""The pages for connectors, against a real Connect worker."""

import re

from browser import ANY, HOSTILE, BrowserTest, Locator, expect
from services import TIMEOUT_SECONDS, Console, shared_cluster
from testbed.waiting import wait_until

COUNTER = "moldau.connect.example.Counter"


class ConnectorPagesTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = shared_cluster()
        self.connect(self.cluster.console)

    def config_of(self, name: str) -> dict[str, str]:
        return self.cluster.worker.ask("GET", f"/connectors/{name}/config").json

    def task_state(self) -> Locator:
        return self.rows("Tasks").locator(".badge")

    def test_the_form_creates_a_connector_that_can_be_paused_and_resumed(self) -> None:
        self.cluster.create_topic("numbers", [])
        self.open("connectors")
        self.link("New connector").click()
        self.page.get_by_role("link", name="Counter").click()
        expect(self.field("topic")).to_have_accessible_description("Where the numbers go")
        self.field("name").fill("counter")
        self.field("Another setting").fill("limit")
        self.button("Add").click()
        expect(self.field("limit")).to_be_focused()
        self.field("limit").fill("many")
        self.button("Create").click()
        for name in ("topic", "limit"):
            expect(self.field(name)).to_have_attribute("aria-invalid", "true")
        self.assertNotIn("counter", self.cluster.worker.ask("GET", "/connectors").json)
        self.expect_no_sideways_scrolling()

        self.field("topic").fill("numbers")
        self.field("limit").fill("9007199254740993")
        self.button("Create").click()
        self.expect_heading("counter")
        expect(self.task_state()).to_have_text(["Running"])
        self.assertEqual(self.config_of("counter"),
                         {"name": "counter", "connector.class": COUNTER, "topic": "numbers", "limit": "9007199254740993"})
        self.button("Pause").click()
        expect(self.task_state()).to_have_text(["Paused"])
        self.button("Resume").click()
        expect(self.task_state()).to_have_text(["Running"])

        self.open("pipeline", q="counter")
        expect(self.page.locator(".graph-node strong")).to_have_text(["counter", "numbers"])
        expect(self.cells("Flows", "counter")).to_have_text([ANY, ANY, "Flowing", re.compile(r"\d/s"), ANY])

    def test_editing_changes_only_the_edited_setting(self) -> None:
        self.cluster.create_connector("edited", {"connector.class": COUNTER, "topic": "before", "limit": "0",
                                                 "note": "two\r\nlines", "blank": "", "db.password": "secret"})
        before = self.config_of("edited")
        self.open("connector", name="edited")
        self.link("Edit").click()
        expect(self.field("db.password")).to_have_attribute("placeholder", "Stored secret, unchanged")
        self.field("topic").fill("after")
        self.button("Save").click()
        expect(self.cells("Configuration", "after")).to_have_text(["topic", "after"])
        self.assertEqual(self.config_of("edited"), {**before, "topic": "after"})

    def test_an_open_form_does_not_undo_a_later_change(self) -> None:
        config = {"name": "shared", "connector.class": COUNTER, "topic": "first", "limit": "0"}
        self.cluster.create_connector("shared", config)
        self.open("edit-connector", name="shared")
        self.field("topic").fill("second")
        changed = {**config, "batch": "2"}
        self.assertEqual(self.cluster.worker.ask("PUT", "/connectors/shared/config", changed).status, 200)
        self.expected_failures.append("status of 409")
        self.button("Save").click()
        expect(self.page.locator(".form-buttons").get_by_role("alert")).to_contain_text("changed")
        self.assertEqual(self.config_of("shared"), changed)

    def test_a_stopped_connectors_offsets_are_set_and_reset(self) -> None:
        self.cluster.create_topic("replayed", ["1", "2"], "-p", 1)
        self.cluster.create_topic("tallied", [])
        self.cluster.create_connector("replayer", {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "replayed", "auto.create": "true",
            "connection.url": f"jdbc:sqlite:{self.cluster.folder}/replayed.db"})
        self.cluster.create_connector("tally", {"connector.class": COUNTER, "topic": "tallied", "limit": "1"})
        large = '{"last":9007199254740993}'
        for name, offset, shown in (("replayer", "1", ["replayed-0", "1", "1"]), ("tally", large, [ANY, large])):
            self.addCleanup(self.cluster.worker.ask, "DELETE", f"/connectors/{name}")
            path = f"/connectors/{name}/offsets"
            wait_until("it has offsets", lambda path=path: self.cluster.worker.ask("GET", path).json.get("offsets"),
                       TIMEOUT_SECONDS)
            self.open("connector", name=name)
            self.expect_heading(name)
            expect(self.button("Reset offsets")).to_be_disabled()
            self.button("Stop").click()
            self.button("Set").click()
            if name == "replayer":
                self.field("Offset").fill("9")
                expect(self.page.get_by_role("dialog")).to_contain_text("to 8, which it may not have written")
            self.field("Offset").fill(offset)
            self.button("Save").click()
            expect(self.rows("Offsets").locator("code")).to_have_text(shown)
            self.button("Reset offsets").click()
            self.field("Name to confirm").fill(name)
            self.page.keyboard.press("Enter")
            expect(self.page.locator("main")).to_contain_text("The connector has no offsets.")

    def test_deleting_asks_first(self) -> None:
        self.cluster.create_connector("obsolete", {"connector.class": COUNTER, "topic": "obsolete", "limit": "0"})
        self.open("connector", name="obsolete")
        self.button("Delete").click()
        self.button("Cancel").click()
        self.button("Pause").click()
        expect(self.task_state()).to_have_text(["Paused"])
        self.button("Delete").click()
        self.field("Name to confirm").fill("obsolete")
        self.page.keyboard.press("Enter")
        self.expect_heading("Connectors")
        wait_until("the connector is gone", lambda: "obsolete" not in self.cluster.worker.ask("GET", "/connectors").json,
                   TIMEOUT_SECONDS)

    def test_a_failed_task_is_red_in_the_pipeline_and_can_be_restarted(self) -> None:
        self.cluster.create_topic("exports", ["1"])
        missing = self.cluster.folder / "missing"
        self.cluster.create_connector("exporter", {"connector.class": "FileStreamSink", "topics": "exports",
                                                   "file": str(missing / "out.txt")})
        self.open("pipeline", q="exporter")
        expect(self.region("Needs attention")).to_contain_text(re.compile("exporter: .*fail", re.IGNORECASE))
        self.page.locator(".graph-node.trouble", has_text="exporter").click()
        expect(self.task_state()).to_have_text(["Failed"])
        expect(self.region("Errors")).to_contain_text(str(missing))
        self.expect_no_sideways_scrolling()

        missing.mkdir()
        self.button("Restart failed tasks").click()
        expect(self.task_state()).to_have_text(["Running"])
        expect(self.region("Errors")).to_have_count(0)

    def test_a_connector_with_a_hostile_name_shows_its_dead_letters(self) -> None:
        self.cluster.create_topic("mixed", ["1", "<img src=x> is not JSON"])
        self.cluster.create_connector(HOSTILE, {
            "connector.class": "FileStreamSink", "topics": "mixed", "file": str(self.cluster.folder / "mixed.txt"),
            "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "rejected",
            "errors.deadletterqueue.topic.replication.factor": "1",
            "errors.deadletterqueue.context.headers.enable": "true"})
        self.open("connectors")
        self.link(HOSTILE).click()
        self.expect_heading(HOSTILE)
        letter = self.rows("Dead letters").first
        expect(letter).to_contain_text("<img src=x> is not JSON")
        expect(letter.locator(".problem")).to_contain_text("JSON")
        letter.get_by_role("button").click()
        expect(self.region("Headers")).to_contain_text("__connect.errors.topic")


class ReadOnlyTest(BrowserTest):
    def test_read_only_mode_offers_no_changes_but_shows_records(self) -> None:
        cluster = shared_cluster()
        cluster.create_topic("watched", ["visible"])
        cluster.create_connector("watched", {"connector.class": COUNTER, "topic": "watched", "limit": "0"})
        console = Console(cluster.broker.bootstrap, "--connect", cluster.connect_url, "--read-only").start()
        self.addCleanup(console.kill)
        self.connect(console)
        self.open("connectors")
        expect(self.page.get_by_role("banner")).to_contain_text("Read-only")
        expect(self.link("watched")).to_be_visible()
        expect(self.link("New connector")).to_have_count(0)
        self.link("watched").click()
        expect(self.rows("Tasks")).to_have_count(1)
        expect(self.page.locator("main").get_by_role("button")).to_have_count(0)
        expect(self.link("Edit")).to_have_count(0)
        self.open("edit-connector", name="watched")
        expect(self.page.locator("main")).to_contain_text("The console is read-only.")
        self.open("topic", name="watched")
        expect(self.rows("Records")).to_contain_text("visible")
