"""The guide's Python examples are shown as they are, and run on both brokers."""

import os
import re
import sys
import unittest

from example_run import check_revenue
from testbed import ROOT
from testbed.cases import WithFolder
from testbed.node import Node

GUIDE = ROOT / "docs/guide/streams"


class Page(unittest.TestCase):
    def test_it_shows_the_files_and_its_other_blocks_build_topologies(self):
        blocks = re.findall(r"^```python\n(.*?)^```$", (GUIDE / "python.md").read_text(), re.DOTALL | re.MULTILINE)
        files = [GUIDE / "examples" / name for name in ("revenue.py", "test_revenue.py")]
        self.assertEqual(blocks[:2], [file.read_text() for file in files])
        names = {"__name__": __name__}
        for block in (blocks[0], *blocks[2:]):
            exec(block, names)
        driver = names["ms"].TopologyDriver(names["flow"])
        for _ in range(2):
            driver.send("payments", "anna", names["Payment"]("anna", names["Decimal"]("1.5")))
        self.assertEqual(driver.table("accounts"), {"anna": names["Account"](2, 3)})
        self.assertEqual(len(driver.take("first-payments")), 1)


class OnMoldau(WithFolder):
    kind = "moldau"

    def test_the_revenue_adds_up(self):
        broker = Node(self.kind, self.folder / "broker", {})
        self.addCleanup(broker.kill)
        broker.start()
        check_revenue([sys.executable, GUIDE / "examples/revenue.py"], os.environ["MOLDAU_BIN"], broker.bootstrap,
                      cwd=self.folder)


class OnKafka(OnMoldau):
    kind = "kafka"
