"""The guide's examples of the Datagen connector, in a real worker."""

import json
import re
import unittest

from examples import ExampleTest
from testbed import ROOT
from testbed.guide import example


class Datagen(ExampleTest):
    def records(self, topic):
        return [line.split("|", 1) for line in self.tool(self.broker, "consume", topic, "-e", "-f", "%k|%s\\n").lines]

    def test_each_order_has_the_same_content_through_kills(self):
        count = 20_000
        config = self.write("orders.properties", example("datagen.md", "orders-datagen.properties") | {
            "max.interval": 0, "iterations": count, "random.seed": self.seed, "producer.override.batch.size": 500})
        self.tool(self.broker, "topic", "create", "orders", "-p", 1)
        for _ in range(2):
            wanted = min(len(self.records("orders")) + 1, count)
            self.start_worker(config)
            self.until_there("more orders have arrived", lambda least=wanted: len(self.records("orders")) >= least)
            self.kill_worker()
        self.start_worker(config)
        self.until_there("all orders have arrived", lambda: len(dict(self.records("orders"))) == count)
        orders = list(dict.fromkeys(map(tuple, self.records("orders"))))
        self.assertEqual([str(number) for number in range(count)], [key for key, _ in orders])
        self.assertEqual(["ordertime", "orderid", "itemid", "orderunits", "address"], list(json.loads(orders[0][1])))
        self.worker.wait_until_ready()
        self.assertEqual("RUNNING", self.worker.ask("GET", "/connectors/orders-datagen/status").json["connector"]["state"])

    def test_the_guides_own_schema_works(self):
        page = (ROOT / "docs" / "guide" / "connect" / "datagen.md").read_text()
        schema = self.folder / "reading.avsc"
        schema.write_text(re.findall(r"```json\n(.*?)```", page, re.DOTALL)[0])
        self.tool(self.broker, "topic", "create", "orders", "-p", 1)
        self.start_worker(self.write("readings.properties", example("datagen.md", "orders-datagen.properties") | {
            "quickstart": None, "schema.filename": schema, "schema.keyfield": "sensor", "max.interval": 5,
            "iterations": 20}))
        self.until_there("all readings have arrived", lambda: len(self.records("orders")) == 20)
        for number, (key, text) in enumerate(self.records("orders"), 1):
            reading = json.loads(text)
            self.assertEqual((key, number), (reading["sensor"], reading["number"]))
            self.assertRegex(key, "^room-[1-9]$")
            self.assertTrue(15 <= reading["celsius"] < 30 and reading["state"] in ("ok", "low battery"), reading)


if __name__ == "__main__":
    unittest.main()
