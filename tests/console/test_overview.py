"""The start page of a small and of a large cluster, both in one console."""

from browser import ANY, BrowserTest, Locator, expect
from services import Cluster, Console
from testbed.tool import run

TOPICS = [f"warehouse.inventory.stock-movements.region-{number:04}" for number in range(2000)]


class OverviewTest(BrowserTest):
    @classmethod
    def setUpClass(cls) -> None:
        cls.small, cls.large = Cluster(), Cluster()
        options = []
        for name, cluster in (("small", cls.small), ("large", cls.large)):
            cls.addClassCleanup(cluster.broker.kill)
            (cluster.folder / "client").write_text(f"bootstrap.servers={cluster.broker.bootstrap}\n")
            options += ["--cluster", f"{name}={cluster.folder / 'client'}"]
        for topic, records in (("orders", 50), ("payments", 30), ("invoices", 10), ("shipments", 3), ("returns", 0)):
            cls.small.create_topic(topic, ["v"] * records)
        for topic, group, count in (("orders", "billing", 10), ("invoices", "mailer", 10), ("payments", "ledger", 25)):
            cls.small.consume(topic, group, count)
        cls.large.tool("topic", "create", *TOPICS, "--timeout", 300_000)
        for number in range(1, 13):
            cls.large.produce(TOPICS[number * 100], ["v"] * number * 100)
            cls.large.consume(TOPICS[number * 100], f"replenishment-planner-{number}", 50)
        cls.console = Console(None, *options, "--timeout", "60000", "--writes", "billing=invoices", "--writes",
                              f"replenishment-planner-12={TOPICS[100]}").start()
        cls.addClassCleanup(cls.console.kill)

    def setUp(self) -> None:
        self.connect(self.console)
        self.page.goto(self.url)

    def drawn(self) -> Locator:
        return self.page.locator(".graph-node strong")

    def test_a_small_cluster_is_drawn_whole(self) -> None:
        self.expect_heading("Overview")
        expect(self.field("Cluster")).to_have_value("small")
        expect(self.page.locator(".page-title .badge")).to_have_text("Healthy")
        expect(self.figure("Nodes up")).to_have_text("1 of 1")
        expect(self.rows("Worst lags").locator("td")).to_have_text(
            ["billingorders", "40", ANY, "Flow", "ledgerpayments", "5", ANY, "Flow"])
        expect(self.drawn()).to_have_count(6)
        self.screenshot("Overview of 5 topics", full_page=True)
        self.button("Show the flow of billing").click()
        expect(self.drawn()).to_have_text(["orders", "billing", "invoices", "mailer"])
        self.button("Show the flow of returns").click()
        expect(self.drawn()).to_have_text(["returns"])
        self.expect_no_sideways_scrolling()

    def test_a_large_cluster_shows_its_worst_lags_and_one_flow_with_whole_names(self) -> None:
        self.field("Cluster").select_option("large")
        expect(self.rows("Worst lags").locator("a")).to_have_text(
            [f"replenishment-planner-{number}" for number in range(12, 4, -1)])
        expect(self.region("Worst lags")).to_contain_text("12 behind")
        expect(self.figure("Topics")).to_have_text("2,000")
        expect(self.drawn()).to_have_text(
            [TOPICS[1200], "replenishment-planner-12", TOPICS[100], "replenishment-planner-1"])
        self.screenshot("Overview of 2000 topics", full_page=True)
        self.field("Find a flow").fill("region-0300")
        expect(self.drawn()).to_have_text([TOPICS[300], "replenishment-planner-3"])
        self.assertEqual(self.drawn().locator("span").evaluate_all(
            "(parts) => parts.filter((part) => part.scrollWidth > part.clientWidth).length"), 0, "a name is cut")
        self.screenshot("Overview with a search", full_page=True)
        self.expect_no_sideways_scrolling()

    def test_a_change_goes_to_the_chosen_cluster(self) -> None:
        self.page.goto(f"{self.url}clusters/large#/topics")
        self.button("New topic").click()
        self.field("Name").fill("only-here")
        self.button("Create").click()
        self.expect_heading("only-here")
        self.addCleanup(self.large.tool, "topic", "delete", "only-here")
        self.assertEqual(["only-here" in one.tool("topic", "list") for one in (self.small, self.large)], [False, True])
        self.assertIn('"cluster":"large"', self.console.log_text())

    def test_options_that_name_no_cluster_are_refused(self) -> None:
        named = f"a={self.small.folder / 'client'}"
        for words, told in ((["--cluster", named], "two clusters"), (["--cluster", "a/b=file"], "NAME=FILE"),
                            (["--connect", "http://127.0.0.1:1"], "NAME=URL"), (["-b", "127.0.0.1:1"], "excludes"),
                            (["--connect", "b=http://127.0.0.1:1"], "no --cluster")):
            done = run("console", "--cluster", named, *words)
            self.assertEqual((done.code, told in done.err), (2, True), (words, done.err))
