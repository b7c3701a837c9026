"""A cluster whose nodes and programs come from the released commit MOLDAU_RELEASE, or from the build MOLDAU_BUILD."""

import os
import tempfile
from pathlib import Path
from unittest import mock

from testbed.cluster import ClusterTest
from testbed.ports import free_port
from testbed.tool import run
from testbed.worker import Worker

from tests.upgrade import connect_states, releases
from tests.upgrade.releases import WORD_COUNT
from tests.upgrade.streams_state import PythonTotals, WordCounts

RELEASE = releases.find(os.environ["MOLDAU_RELEASE"])
OLD = RELEASE.product


class TwoVersions(ClusterTest):
    @classmethod
    def setUpClass(cls):
        RELEASE.ensure()
        cls.new = releases.install_current(Path(cls.enterClassContext(tempfile.TemporaryDirectory())))

    def use(self, product):
        """Nodes, workers and the tool come from this product from now on."""
        self.enterContext(mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)))

    def configure_cluster(self):
        properties = {"log.cleaner.backoff.ms": "200"}
        if RELEASE.version == (0, 1):
            # Release 0.1 has single nodes only.
            self.cluster = [self.broker_on(self.folder / "node", properties)]
        else:
            self.cluster = self.nodes(properties=properties | {"min.insync.replicas": "2"})
        self.bootstrap = ",".join(node.bootstrap for node in self.cluster)
        self.registries = []
        (self.folder / "store").mkdir()
        for node in self.cluster:
            if RELEASE.version >= (0, 3):
                self.secure_bootstrap = f"127.0.0.1:{free_port()}"
                self.registries.append(f"http://127.0.0.1:{free_port()}")
                listeners = f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://{self.secure_bootstrap}"
                node.properties |= {
                    "listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}",
                    "advertised.listeners": listeners, "sasl.enabled.mechanisms": "SCRAM-SHA-512",
                    "listener.security.protocol.map":
                        "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                    "super.users": "User:ANONYMOUS", "transaction.state.log.replication.factor": "3",
                    "moldau.schema.registry.acls.enable": "false",
                    "moldau.schema.registry.listener": self.registries[-1]}
            if RELEASE.version >= (0, 4):
                node.properties |= {"share.coordinator.state.topic.replication.factor": "3",
                                    "remote.log.storage.system.enable": "true", "moldau.tiering.url": self.folder / "store",
                                    "remote.log.manager.task.interval.ms": "100"}
            node.write_config()

    def create_states(self, kinds):
        states = [kind(self) for kind in kinds if kind.since <= RELEASE.version]
        for state in states:
            state.create()
        return states

    def exercise(self, states):
        for state in states:
            state.advance()
            state.check()

    def wait_until_healthy(self):
        """The guide's check before each step, with the new version's tool."""
        with mock.patch.dict(os.environ, MOLDAU_BIN=str(self.new.program)):
            def check_health():
                return run("cluster", "health", bootstrap=self.bootstrap)

            self.until("the cluster is healthy", lambda: check_health().code == 0, details=lambda: check_health().out)

    def run_connectors(self, pipelines, product, plugins):
        """Sends more through every pipeline, with `product`'s worker and the connectors of `plugins`."""
        for pipeline in pipelines:
            pipeline.advance()
        self.worker.properties["plugin.path"] = plugins.connectors
        with mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)):
            self.worker.start()
        for pipeline in pipelines:
            pipeline.check()
        self.assertIn(f"{plugins.connectors}/sql.so", Path(f"/proc/{self.worker.pid}/maps").read_text())
        self.assertEqual(self.worker.stop(), 0, self.worker.log_tail())

    def start_programs(self, product):
        """Creates the state of Connect and Streams with this version."""
        self.worker = Worker("moldau", self.folder / "worker", self.bootstrap, free_port(), "connect", {
            "plugin.path": product.connectors, **{f"{topic}.storage.replication.factor": 3
                                              for topic in ("config", "offset", "status")}})
        self.addCleanup(self.worker.kill)
        self.worker.start()
        self.pipelines = self.create_states(connect_states.KINDS)
        self.assertEqual(self.worker.stop(), 0, self.worker.log_tail())
        self.word_counts, = self.create_states([WordCounts])
        self.python_programs = self.create_states([PythonTotals])
        self.run_programs(product, product, RELEASE.linked(WORD_COUNT))

    def run_programs(self, product, plugins, word_count):
        self.run_connectors(self.pipelines, product, plugins)
        self.word_counts.advance()
        self.word_counts.check_with(word_count, product)
        for program in self.python_programs:
            program.advance()
            program.check_with(product)
