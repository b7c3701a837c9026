"""The guide's Python examples are shown as they are, and run on both brokers."""

import os
import subprocess
import sys
import unittest

from example_run import check_revenue
from testbed import ROOT
from testbed.cases import WithFolder
from testbed.guide import fenced_blocks, run_shell
from testbed.node import Node

GUIDE = ROOT / "docs/guide/streams"


class Page(unittest.TestCase):
    def test_it_shows_the_files_and_its_other_blocks_build_topologies(self):
        blocks = fenced_blocks("streams/python.md", "python")
        files = [GUIDE / "examples" / name for name in ("revenue.py", "receipts.py", "test_revenue.py")]
        self.assertEqual(blocks[:3], [file.read_text() for file in files])
        names = {"__name__": __name__}
        for block in (blocks[0], *blocks[3:]):
            exec(block, names)
        driver = names["ms"].TopologyDriver(names["flow"])
        for _ in range(2):
            driver.send("payments", "anna", names["Payment"]("anna", names["Decimal"]("1.5")))
        self.assertEqual(driver.table("accounts"), {"anna": names["Account"](2, 3)})
        self.assertEqual(len(driver.take("first-payments")), 1)
        driver.send("sales", None, {"created_at": "2026-07-01T22:30:00+00:00", "amount": 5})
        self.assertEqual(driver.table("daily-revenue"), {"2026-07-02": 5})


class OnMoldau(WithFolder):
    kind = "moldau"

    def test_the_revenue_adds_up(self):
        broker = Node(self.kind, self.folder / "broker", {})
        self.addCleanup(broker.kill)
        broker.start()
        check_revenue([sys.executable, GUIDE / "examples/revenue.py"], os.environ["MOLDAU_BIN"], broker.bootstrap,
                      cwd=self.folder)


class Commands(WithFolder):
    def test_each_program_gives_the_result_that_the_page_names(self):
        broker = Node("moldau", self.folder / "broker", {})
        self.addCleanup(broker.kill)
        broker.start()
        address = {"MOLDAU_BOOTSTRAP_SERVER": broker.bootstrap}
        blocks = fenced_blocks("streams/python.md", "sh")
        results = ("12.50", '{"item":"Green tea","total":7.50}')
        for starting, reading, result in zip(blocks[::2], blocks[1::2], results, strict=True):
            self.assertIn(f"`{result}`", (GUIDE / "python.md").read_text())
            preparing, arguments = starting.split("\npython ")
            run_shell(preparing, self.folder, address)
            program = GUIDE / "examples" / arguments.split()[0]
            with subprocess.Popen([sys.executable, program, broker.bootstrap], cwd=self.folder) as running:
                try:
                    self.assertIn(result + "\n", run_shell(reading, self.folder, address))
                finally:
                    running.kill()


class OnKafka(OnMoldau):
    kind = "kafka"
