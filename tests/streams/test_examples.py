"""The programs of docs/guide/streams, run as a reader would run them, and shown there as they are.

Needs MOLDAU_BIN and MOLDAU_STREAMS_EXAMPLES, the folder of the programs; MOLDAU_INTEROP_BROKER=kafka takes Apache Kafka
for the broker.
"""

import os
import subprocess
import unittest
from pathlib import Path

from testbed.cases import KIND, WithFolder
from testbed.node import Node
from tests.client.guide import text

TESTS = Path(__file__).resolve().parents[1]
GUIDE = TESTS.parent / "docs" / "guide" / "streams"
PRINTED = {
    "word_count": "to 1\nbe 1\nor 1\nnot 1\nto 2\nbe 2\n",
    "page_views": "CZ / 1\nCZ /shop 1\nCZ / 2\n",
    "views_per_minute": "/shop at 60000: 1\n/shop at 60000: 2\n/shop at 120000: 1\n",
    "revenue_per_minute": "tea from second 60: 250 cents\ntea from second 60: 550 cents\n",
    "session_fraud": "4711: 1200 within 120 s\n",
    "order_totals": "anna 250\nanna 550\n",
    "hourly_balances": "prague 380\n",
    "store_queries": "tea: 12\ncoffee: 7\nmilk: 3\n",
    "order_invoices": "o1 Anna: tea\no1 Anna Novak: tea\no1 deleted\n",
    "order_countries": '{"country":"CZ","total":7.50}\n',
    "priced_orders": "tea 500\ntea 600\n",
    "clicks_test": "passed\n",
    "idle_carts": "anna idle\n",
}


class Examples(WithFolder):
    def test_each_prints_what_it_should(self):
        broker = Node(KIND, self.folder / "broker", {})
        self.addCleanup(broker.kill)
        broker.start()
        for name, printed in PRINTED.items():
            with self.subTest(name):
                done = subprocess.run([Path(os.environ["MOLDAU_STREAMS_EXAMPLES"]) / f"streams_example_{name}",
                                       broker.bootstrap], text=True, capture_output=True, timeout=60,
                                      env=os.environ | {"TMPDIR": str(self.folder)})
                self.assertEqual((done.returncode, done.stdout), (0, printed), done.stderr)

    def test_the_pages_show_them_all_as_they_are(self):
        shown = {Path(path).stem: block for page in GUIDE.glob("*.md")
                 for _, path, block, _ in text.BLOCK.findall(page.read_text())}
        self.assertEqual(shown, {path.stem: text.shown(path) for path in (GUIDE / "examples").glob("*.cpp")})
        self.assertEqual(shown.keys(), PRINTED.keys())


if __name__ == "__main__":
    unittest.main()
