"""What the tests of docs/guide/connect share: a broker, and `moldau connect standalone` with the guide's files."""

import os

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.process import write_properties
from testbed.worker import Worker


class ExampleTest(FaultTest):
    def setUp(self):
        super().setUp()
        self.broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": "1"})
        self.broker.start()
        self.port = free_port()
        self.worker = Worker("moldau", self.folder, self.broker.bootstrap, self.port, properties={
            "offset.storage.file.filename": self.folder / "offsets", "consumer.heartbeat.interval.ms": 500,
            "plugin.path": os.environ["MOLDAU_CONNECTORS"]})
        # The guide's worker names no converters.
        del self.worker.properties["key.converter"], self.worker.properties["value.converter"]
        self.addCleanup(self.kill_worker)

    def write(self, name, properties):
        path = self.folder / name
        write_properties(path, properties)
        return str(path)

    def start_worker(self, *connectors):
        self.worker.launch(*connectors)

    def kill_worker(self):
        self.worker.kill()

    def worker_said(self):
        return self.worker.log_tail(3000)

    def until_there(self, what, holds):
        def looked():
            self.worker.check_alive()
            return holds()

        self.until(what, looked, 60, details=self.worker_said)
