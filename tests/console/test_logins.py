"""Logins with a Kafka user's password and by single sign-on."""

import re
from urllib.parse import unquote

from browser import expect
from secured_console import SecuredTest
from services import Console
from testbed.secured import password_of
from testbed.waiting import wait_until


class LoginTest(SecuredTest):
    def status(self, route: str) -> int:
        return self.page.request.get(f"{self.url}{route}").status

    def sign_on(self, user: str) -> None:
        self.other_origins.append(self.cluster.provider.browser_url)
        self.page.goto(self.url)
        self.link("Use single sign-on").click()
        self.link(user).click()
        expect(self.page.locator(".user")).to_have_text(user)

    def test_a_query_runs_with_the_token_of_single_sign_on(self) -> None:
        self.cluster.tool("produce", "queried", stdin='{"n": 7}\n')
        self.sign_on("viewer")
        self.open("sql", query="SELECT n FROM queried")
        self.button("Run").click()
        expect(self.rows("Rows")).to_have_text(["7"])
        self.field("Query").fill("FROM secret")
        self.button("Run").click()
        expect(self.page.get_by_role("alert")).to_contain_text("'secret' can't be read")

    def test_each_user_sees_their_own_topics_until_they_log_out(self) -> None:
        self.cluster.tool("topic", "create", "public")
        self.page.goto(self.url)
        self.submit_login("admin", "wrong")
        expect(self.page.get_by_role("alert")).to_have_text("The user name or password is wrong.")
        self.screenshot("Login")
        for user in self.each_user():
            self.link("Topics").click()
            expect(self.link("public")).to_be_visible()
            expect(self.link("secret")).to_have_count(int(user == "admin"))
        self.screenshot("Topics")
        cookie, = self.page.context.cookies()
        self.assertEqual((cookie["httpOnly"], cookie["sameSite"], cookie["path"]), (True, "Strict", "/api"))
        self.button("Log out").click()
        self.expect_heading("Log in")
        self.page.context.add_cookies([cookie])
        for route in ("api/status", "api/topics", "api/record?topic=secret&partition=0&offset=0", "/api/topics"):
            self.assertIn(self.status(route), (401, 404), route)

    def test_a_user_with_only_the_other_mechanism_logs_in_and_can_change_nothing_once_deleted(self) -> None:
        self.cluster.add_user("leaver", "--mechanism", "SCRAM-SHA-256")
        self.cluster.allow("leaver", "Create", "--cluster")
        self.log_in("leaver")
        self.link("Nodes").click()
        expect(self.page.get_by_text("lacks Describe on the cluster").first).to_be_visible()
        self.assertNotRegex(self.cluster.node.said(), "leaver.*DescribeQuorum")
        self.cluster.tool("user", "delete", "leaver")
        self.assertNotEqual(self.page.request.post(f"{self.url}api/topic/create", data={"name": "late"}).status, 200)
        self.assertNotIn("late", self.cluster.tool("topic", "list").out.split())
        login = {"user": "leaver", "password": password_of("leaver")}
        self.assertEqual(self.page.request.post(f"{self.url}api/login", data=login).status, 401)

    def test_single_sign_on_acts_as_the_user_of_the_token(self) -> None:
        for user in ("viewer", "admin"):
            self.page.context.clear_cookies()
            self.sign_on(user)
            self.link("Topics").click()
            self.button("New topic").click()
            self.field("Name").fill("signed-on")
            self.send(user, "Create")
            self.assertEqual(self.cluster.logged("topic/create")[-1]["user"], user)
            self.assertEqual(self.status("api/subjects"), 200)

    def test_a_session_lasts_as_long_as_the_provider_refreshes_its_token(self) -> None:
        provider = self.cluster.provider
        self.addCleanup(setattr, provider, "token_seconds", provider.token_seconds)
        provider.token_seconds, provider.refreshes = 8, 0
        self.sign_on("admin")
        self.link("Topics").click()
        wait_until("the first token has expired", lambda: self.status("api/status") == 200 and provider.refreshes >= 3)
        self.cluster.tool("topic", "create", "after-refresh")
        expect(self.link("after-refresh")).to_be_visible()
        provider.refresh_tokens.clear()
        self.expect_heading("Log in")

    def test_a_provider_that_hangs_delays_no_request_of_a_session(self) -> None:
        provider = self.cluster.provider
        self.addCleanup(setattr, provider, "token_seconds", provider.token_seconds)
        self.addCleanup(provider.is_responding.set)
        provider.token_seconds = 16
        self.sign_on("admin")
        provider.is_responding.clear()
        provider.token_requests = 0
        wait_until("the console waits for a new token", lambda: provider.token_requests > 0)
        self.assertEqual(self.status("api/status"), 200)
        self.assertEqual(provider.token_requests, 1)

    def test_each_named_cluster_has_its_own_login(self) -> None:
        file = self.cluster.folder / "named.properties"
        file.write_text(f"{self.cluster.client_file.read_text()}\nbootstrap.servers={self.cluster.bootstrap}\n")
        console = Console(None, "--cluster", f"prod={file}", "--cluster", f"staging={file}", "--login", "--oidc",
                          str(self.cluster.folder / "oidc"), "--timeout", "60000").start()
        self.addCleanup(console.kill)
        self.url = console.url
        self.log_in("admin")
        self.field("Cluster").select_option("staging")
        self.expect_heading("Log in")
        self.screenshot("Login with clusters")
        self.other_origins.append(self.cluster.provider.browser_url)
        self.link("Use single sign-on").click()
        self.link("viewer").click()
        expect(self.page.locator(".user")).to_have_text("viewer")
        self.field("Cluster").select_option("prod")
        expect(self.page.locator(".user")).to_have_text("admin")
        self.assertCountEqual([cookie["path"] for cookie in self.page.context.cookies()],
                              ["/clusters/prod/api", "/clusters/staging/api"])
        self.button("Log out").click()
        self.expect_heading("Log in")
        self.assertEqual([self.status(f"clusters/{name}/api/status") for name in ("prod", "staging")], [401, 200])
        proxied = self.page.request.get(f"{self.url}clusters/prod/oidc/login", headers={"X-Forwarded-Prefix": "/kafka"},
                                        max_redirects=0)
        self.assertIn(f"{self.url}kafka/clusters/prod/oidc/callback", unquote(proxied.headers["location"]))

    def test_the_response_to_another_browsers_sign_on_is_refused(self) -> None:
        self.other_origins.append(self.cluster.provider.browser_url)
        self.page.goto(self.url)
        self.link("Use single sign-on").click()
        callback = self.link("admin").get_attribute("href")
        self.page.context.clear_cookies()
        self.page.goto(self.url)
        self.link("Use single sign-on").click()
        expect(self.page).to_have_url(re.compile("provider"))
        self.assertEqual(self.page.request.get(callback).status, 403)
        self.assertEqual(self.status("api/status"), 401)
