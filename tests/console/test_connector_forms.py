"""The form of every plug-in that a worker has."""

from browser import BrowserTest, expect
from services import shared_cluster


class ConnectorFormsTest(BrowserTest):
    def test_each_form_has_all_settings_and_shows_the_workers_errors_at_their_fields(self) -> None:
        cluster = shared_cluster()
        self.connect(cluster.console)
        plugins = [one["class"] for one in cluster.worker.ask("GET", "/connector-plugins").json]
        self.assertGreater(len(plugins), 12)
        for plugin in plugins:
            with self.subTest(plugin):
                settings = cluster.worker.ask("GET", f"/connector-plugins/{plugin}/config").json
                # No plug-in connects to anything while its required settings are missing.
                config = {"connector.class": plugin, "name": "form", "tasks.max": "0"}
                checked = cluster.worker.ask("PUT", f"/connector-plugins/{plugin}/config/validate", config).json
                invalid = {one["value"]["name"] for one in checked["configs"] if one["value"]["errors"]}
                self.open("new-connector", **{"class": plugin})
                expect(self.page.locator(".page-title .tag")).to_have_text(plugin.rpartition(".")[2])
                self.field("name").fill("form")
                labels = set(self.page.locator(".setting label").all_text_contents())
                self.assertLessEqual({one["name"] for one in settings} - {"connector.class"}, labels)
                self.field("Another setting").fill("tasks.max")
                self.button("Add").click()
                self.field("tasks.max").fill("0")
                self.button("Validate").click()
                expect(self.field("tasks.max")).to_have_attribute("aria-invalid", "true")
                marked = self.page.locator(".setting:has([aria-invalid=true]) label:visible")
                self.assertEqual(set(marked.all_text_contents()), invalid)
