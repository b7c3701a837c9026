"""A single node and a standalone worker, whose connectors read and write other servers."""

import os
from unittest import mock

from testbed.cases import FaultTest
from testbed.ports import free_port
from testbed.worker import Worker

from tests.upgrade import server_states
from tests.upgrade.deployment import RECORDABLE
from tests.upgrade.releases import Product, Release


class ServerDeployment(FaultTest):
    since = min(kind.since for kind in server_states.KINDS)

    def configure(self, release: Release, product: Product) -> None:
        """Starts nothing yet."""
        self.release = release
        self.enterContext(mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)))
        self.node = self.broker_on(self.folder / "node", {"moldau.cores": 1, **RECORDABLE})
        self.bootstrap = self.node.bootstrap
        self.worker = Worker("moldau", self.folder / "worker", self.bootstrap, free_port(), "", {
            "plugin.path": product.connectors, "offset.storage.file.filename": self.folder / "worker" / "offsets"})
        self.addCleanup(self.worker.kill)
        self.pipelines = [kind(self) for kind in server_states.KINDS if kind.since <= release.version]

    def exercise_pipelines(self) -> None:
        """Sends two rounds through each pipeline: one while the worker is stopped, and one while it runs."""
        for pipeline in self.pipelines:
            pipeline.advance()
        self.worker.start()
        for pipeline in self.pipelines:
            pipeline.connect()
        for pipeline in self.pipelines:
            pipeline.check()
            pipeline.advance()
        for pipeline in self.pipelines:
            pipeline.check()
        self.assertEqual(self.worker.stop(), 0, self.worker.log_tail())
