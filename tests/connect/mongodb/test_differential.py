"""Our records and documents against those of MongoDB's and Debezium's connectors, which record.py has recorded."""

import json
import shutil
import tempfile
import unittest
from pathlib import Path

from record import RECORDED
from rig import Rig
from sink_workload import run_sinks
from source_workload import SourceWorkload
from testbed.servers.mongodb import MongoDb


def with_schemas(recorded):
    """Replaces the number of each schema by the schema."""
    schemas = recorded.pop("schemas")
    for one in (one for records in recorded.values() for one in records):
        for part in filter(None, (one["key"], one["value"])):
            part[0] = schemas[part[0]]
    return recorded


class Differential(unittest.TestCase):
    maxDiff = 3000

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-mongodb-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.server = MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.server.remove)
        cls.server.start().initiate()

    def setUp(self):
        self.rig = Rig(Path(tempfile.mkdtemp(dir=self.folder)))
        self.addCleanup(self.rig.close)
        self.rig.start_worker()

    def compare(self, expected, found):
        self.assertEqual(list(expected), list(found))
        for name in expected:
            with self.subTest(name):
                for index, (theirs, ours) in enumerate(zip(expected[name], found[name], strict=False)):
                    self.assertEqual(theirs, ours, f"number {index}")
                self.assertEqual(len(expected[name]), len(found[name]))

    def check_source(self, connector):
        expected = json.loads((RECORDED / f"{connector}.json").read_text())
        self.compare(with_schemas(expected), with_schemas(SourceWorkload(self.rig, self.server, connector).run()))

    def test_the_source_sends_the_records_of_mongodbs_connector(self):
        self.check_source("mongodb")

    def test_the_debezium_source_sends_debeziums_records(self):
        self.check_source("debezium")

    def test_the_sink_writes_the_documents_of_mongodbs_connector(self):
        self.compare(json.loads((RECORDED / "sink.json").read_text()), run_sinks(self.rig, self.server))


if __name__ == "__main__":
    unittest.main()
