"""A console that acts as its users, on a secured node with a Connect worker."""

import atexit
import contextlib
import functools
import json

from browser import BrowserTest, expect
from services import Console, temporary_folder
from testbed.identity import CLIENT_ID, CLIENT_SECRET
from testbed.ports import free_port
from testbed.process import write_properties
from testbed.secured import SecuredNode, password_of
from testbed.worker import Worker

RIGHTS = "**/api/rights?*"
EVERYTHING = ("--topic", "*", "--group", "*")


class SecuredCluster(SecuredNode):
    """"admin" may do everything. "viewer" may see everything but the topic "secret", and change nothing."""

    def __init__(self) -> None:
        cleanups = contextlib.ExitStack()
        atexit.register(cleanups.close)
        super().__init__(temporary_folder(), cleanups.callback)
        for name in ("admin", "viewer", "stranger"):
            self.add_user(name)
        self.allow("admin", "All", *EVERYTHING, "--cluster")
        self.allow("viewer", "Describe DescribeConfigs", *EVERYTHING, "--cluster")
        self.allow("viewer", "Read", "--topic", "*")
        self.tool("acl", "add", "viewer", "--deny", "--operation", "All", "--topic", "secret")
        self.tool("topic", "create", "secret")
        port = free_port()
        self.worker = Worker("moldau", self.folder / "worker", self.node.bootstrap, port,
                             properties={"value.converter.schemas.enable": "false"})
        cleanups.callback(self.worker.kill)
        self.worker.launch().wait_until_ready()
        self.provider.users = ["admin", "viewer"]
        write_properties(self.folder / "oidc", {"issuer": self.provider.url, "client.id": CLIENT_ID,
                                                "client.secret": CLIENT_SECRET})
        self.console = Console(self.bootstrap, "--command-config", str(self.client_file), "--login", "--oidc",
                               str(self.folder / "oidc"), "--schema-registry", self.registry_url, "--registry-login",
                               "--connect", f"http://127.0.0.1:{port}", "--timeout", "60000").start()

    def records(self, topic: str) -> list[dict]:
        return [json.loads(line) for line in self.tool("consume", topic, "-e", "--json").lines]

    def logged(self, action: str) -> list[dict]:
        """The console's log of one kind of change."""
        lines = self.console.log_text().splitlines()
        entries = [json.loads(line.partition(" ")[2]) for line in lines if line.endswith("}")]
        return [entry for entry in entries if entry["action"] == action]


@functools.cache
def secured_cluster() -> SecuredCluster:
    return SecuredCluster()


class SecuredTest(BrowserTest):
    def setUp(self) -> None:
        self.cluster = secured_cluster()
        self.connect(self.cluster.console)
        self.expected_failures += ["status of 401", "status of 403"]
        # The buttons stay enabled, as for a user who has just lost a right, so that the tests reach the cluster's refusals.
        self.page.route(RIGHTS, lambda request: request.fulfill(json={"operations": None}))

    def submit_login(self, user: str, password: str) -> None:
        self.field("Kafka user").fill(user)
        self.field("Password").fill(password)
        self.button("Log in").click()

    def log_in(self, user: str) -> None:
        self.page.context.clear_cookies()
        self.page.goto(self.url)
        self.submit_login(user, password_of(user))
        expect(self.page.locator(".user")).to_have_text(user)

    def send(self, user: str, verb: str, confirm: str | None = None, message: str | None = None,
             route: str | None = None) -> None:
        """Submits the open dialog. It must succeed for the admin, and be refused for anybody else."""
        submit = self.dialog().get_by_role("button", name=verb, exact=True)
        if confirm is not None:
            self.field("Name to confirm").fill(confirm + "x")
            expect(submit).to_be_disabled()
            self.field("Name to confirm").fill(confirm)
        expect(submit).to_be_enabled()
        self.screenshot(f"{self.dialog().get_attribute('aria-label')} as {user}")
        # The pages also read records with POST. Only an export asks for whole ones.
        with self.page.expect_response(lambda response: response.request.method == "POST" and
                                       response.url.endswith("/records") == (route == "records") and
                                       (route != "records" or "whole" in response.request.post_data_json)) as sent:
            submit.click()
        self.assertEqual(sent.value.status, 200 if user == "admin" else 403, sent.value.text())
        if user != "admin":
            expect(self.dialog().get_by_role("alert")).to_have_text(sent.value.json()["error"]["message"])
            self.screenshot(f"{self.dialog().get_attribute('aria-label')} refused")
            self.button("Cancel").click()
        elif message is not None:
            expect(self.dialog().get_by_role("status")).to_contain_text(message)
            self.dialog().get_by_role("button", name="Close").click()
        expect(self.dialog()).to_have_count(0)

    def each_user(self):
        """Logs in without the rights first, so that a test can check that nothing has changed."""
        for user in ("viewer", "admin"):
            self.log_in(user)
            yield user
