"""One broker for all tests of a module, each with topics of its own."""

import itertools
import json
import subprocess
import tempfile
import unittest
from pathlib import Path

import moldau
from moldau.__main__ import PROGRAM

NUMBERS = itertools.count()


class ClusterCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(moldau.Cluster(schema_registry=True))

    def setUp(self):
        self.name = f"app{next(NUMBERS)}"
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.input, self.output = self.topic("in"), self.topic("out")

    def topic(self, name, partitions=1):
        self.cluster.create_topic(f"{name}-{self.name}", partitions=partitions)
        return f"{name}-{self.name}"

    def tool(self, *words, stdin=""):
        return subprocess.run([PROGRAM, "-b", self.cluster.bootstrap_servers, *words], input=stdin, text=True, check=True,
                              stdout=subprocess.PIPE, timeout=60).stdout

    def write(self, values, topic=None):
        self.tool("produce", topic or self.input, stdin="".join(f"{json.dumps(value)}\n" for value in values))

    def read(self, topic=None):
        """The committed values."""
        lines = self.tool("-X", "isolation.level=read_committed", "consume", topic or self.output, "-e", "-f", "%s\\n")
        return [json.loads(line) for line in lines.splitlines()]
