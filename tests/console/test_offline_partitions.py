"""The pages on three nodes, while one of them is down with a partition's only replica."""

import re

from browser import BrowserTest, expect
from services import Console
from testbed.cluster import ClusterTest


class OfflinePartitionsTest(BrowserTest, ClusterTest):
    def test_nothing_counts_an_offline_partition_as_empty(self) -> None:
        nodes = self.nodes(properties={"moldau.cores": 1, "offsets.topic.num.partitions": 1})
        self.start_all(nodes)
        self.create_topic(nodes[0], "single", "-p", 3, "-r", 1)
        for partition in range(3):
            self.tool(nodes[0], "produce", "single", "-p", partition, stdin=f"in {partition}\n")
        self.tool(nodes[0], "group", "reset", "readers", "-t", "single", "--to", "earliest", "--execute")
        console = Console(",".join(node.bootstrap for node in nodes), "--timeout", "3000").start()
        self.addCleanup(console.kill)
        self.connect(console)
        self.open("topic", name="single")
        expect(self.figure("Records")).to_have_text("3")

        nodes[2].kill()
        expect(self.region("Needs attention")).to_contain_text("1 partition is offline.")
        expect(self.figure("Records")).to_have_text("–")
        self.button("Search").click()
        expect(self.page.locator("main")).to_contain_text(re.compile(r"Partition \d can't be read"))
        expect(self.rows("Records")).to_have_count(2)
        self.button("Empty").click()
        expect(self.dialog()).to_contain_text("A partition is offline")
        self.open("group", name="readers")
        expect(self.rows("Offsets")).to_have_count(3)
        expect(self.figure("Lag")).to_have_text("–")
        self.expected_failures.append("status of 502")
        self.button("Reset offsets").click()
        expect(self.dialog()).to_contain_text("No data")
        expect(self.dialog().get_by_role("button", name="Reset")).to_be_disabled()

        nodes[2].start()
        expect(self.figure("Lag")).to_have_text("3")
