"""The page of a cluster that mirrors another."""

from browser import ANY, BrowserTest, expect
from services import Cluster, Console
from testbed.tool import run


class MirrorPageTest(BrowserTest):
    def test_shows_each_topic_with_its_state_and_the_problems(self) -> None:
        source, standby = Cluster(), Cluster()
        for cluster in (source, standby):
            self.addCleanup(cluster.broker.kill)
        for topic in ("orders", "gone"):
            source.create_topic(topic, ["a"])
        once = ["mirror", source.broker.bootstrap, standby.broker.bootstrap, "--keep-offsets", "--once"]
        self.assertEqual(run(*once).code, 0)
        source.tool("topic", "delete", "gone")
        self.assertEqual(run(*once).code, 1)
        console = Console(standby.broker.bootstrap).start()
        self.addCleanup(console.kill)
        self.connect(console)
        self.open("mirror")
        expect(self.cells("Mirrored topics", "orders")).to_have_text(["orders", "mirroring", "0", ANY])
        expect(self.cells("Mirrored topics", "gone")).to_have_text(["gone", "stuck", "–", ANY])
        expect(self.figure("Source cluster")).to_have_text(source.broker.cluster_id())
        expect(self.page.get_by_text("topic gone: the source no longer has it")).to_be_visible()
