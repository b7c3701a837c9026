"""A cluster with its worker and programs, configured for one release, and run by that release or by today's build."""

import contextlib
import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any
from unittest import mock

from confluent_kafka import Consumer, TopicPartition
from testbed import install
from testbed.acls import AUTHORIZER
from testbed.cluster import ClusterTest
from testbed.node import Node
from testbed.process import Server
from testbed.waiting import TIMEOUT_SECONDS
from testbed.worker import Worker

from tests.upgrade import (cluster_states, connect_states, contents, member_states, mirror_states, ports, streams_state,
                           tool_states)
from tests.upgrade.releases import Product, Release
from tests.upgrade.state import State

CLUSTER_KINDS = (*cluster_states.KINDS, *member_states.KINDS, *mirror_states.KINDS, *tool_states.KINDS)
FOREVER_MS = 1000 * 365 * 86_400_000
# The metadata log gets a snapshot after so many bytes.
SNAPSHOT_BYTES = 8192
# Nothing expires, and the files are small: a killed node leaves its indexes at their full size.
RECORDABLE = {"offsets.retention.minutes": FOREVER_MS // 60_000, "log.cleaner.delete.retention.ms": FOREVER_MS,
              "log.index.size.max.bytes": 16384}
# The nodes' properties, by the release that first had them.
PROPERTIES: dict[tuple[int, int], Mapping[str, Any]] = {
    (0, 1): {**RECORDABLE, "log.cleaner.backoff.ms": 200},
    (0, 2): {"min.insync.replicas": 2, "metadata.log.max.record.bytes.between.snapshots": SNAPSHOT_BYTES},
    (0, 3): {**AUTHORIZER, "sasl.enabled.mechanisms": "SCRAM-SHA-512", "transaction.state.log.replication.factor": 3,
             "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
             "moldau.schema.registry.acls.enable": "false",
             "group.consumer.session.timeout.ms": member_states.SESSION_TIMEOUT_MS,
             "group.consumer.max.session.timeout.ms": member_states.SESSION_TIMEOUT_MS},
    (0, 4): {"share.coordinator.state.topic.replication.factor": 3, "remote.log.storage.system.enable": "true",
             "remote.log.manager.task.interval.ms": 100, "moldau.log.journal.bytes": 4 << 20},
    (0, 5): {"group.streams.session.timeout.ms": member_states.SESSION_TIMEOUT_MS,
             "group.streams.max.session.timeout.ms": member_states.SESSION_TIMEOUT_MS},
}


class Deployment(ClusterTest):
    release: Release
    # Whether `end` kills its process.
    kills = False

    def configure(self, release: Release, product: Product) -> None:
        """Starts nothing yet."""
        self.release = release
        self.enterContext(install.locked(f"ports-of-{release.name}"))
        self.enterContext(contextlib.chdir(self.folder))
        self.use(product)
        self.configure_cluster()
        self.worker = Worker("moldau", self.folder / "worker", self.bootstrap, self.port(ports.WORKER_PORT), "connect",
                             {f"{topic}.storage.replication.factor": 3 for topic in ("config", "offset", "status")})
        self.addCleanup(self.worker.kill)
        if release.version >= (0, 8):
            del self.worker.properties["key.converter"], self.worker.properties["value.converter"]
            self.worker.properties["moldau.views.dir"] = self.folder / "Views" / "state"
        self.cluster_states = self.new_states(CLUSTER_KINDS)
        self.pipelines = self.new_states(connect_states.KINDS)
        self.programs = self.new_states(streams_state.KINDS)

    @property
    def states(self) -> list[State]:
        return [*self.cluster_states, *self.pipelines, *self.programs]

    def new_states(self, kinds: Iterable[type[Any]]) -> list[Any]:
        return [kind(self) for kind in kinds if kind.since <= self.release.version]

    def use(self, product: Product) -> None:
        """Nodes, workers, programs and the tool come from this product from now on."""
        self.product = product
        self.enterContext(mock.patch.dict(os.environ, MOLDAU_BIN=str(product.program)))

    def port(self, place: int) -> int:
        return ports.first_port(self.release.version) + place

    def single_node(self, folder: Path, place: int, properties: Mapping[str, Any] | None = None) -> Node:
        node = Node("moldau", folder, {"num.partitions": 1, "moldau.cores": 1, **RECORDABLE, **(properties or {})},
                    (self.port(place), self.port(place + 1)))
        self.addCleanup(node.kill)
        return node

    def configure_cluster(self) -> None:
        version = self.release.version
        properties = {name: value for since, added in PROPERTIES.items() if since <= version
                      for name, value in added.items()}
        if version >= (0, 4):
            (self.folder / "store").mkdir(exist_ok=True)
            properties["moldau.tiering.url"] = self.folder / "store"
        if version == (0, 1):
            # Release 0.1 has single nodes only.
            self.cluster = [self.single_node(self.folder / "node-1", 0, properties)]
        else:
            first_ports = {number: self.port(ports.PORTS_PER_NODE * (number - 1)) for number in (1, 2, 3)}
            self.voters = {number: port + 1 for number, port in first_ports.items()}
            self.cluster = [self.node(number, (port, port + 1), properties) for number, port in first_ports.items()]
        self.bootstrap = ",".join(node.bootstrap for node in self.cluster)
        if version >= (0, 3):
            self.secure_bootstrap = f"127.0.0.1:{self.cluster[0].port + 2}"
            self.registries = [f"http://127.0.0.1:{node.port + 3}" for node in self.cluster]
            for node, registry in zip(self.cluster, self.registries, strict=True):
                listeners = f"PLAINTEXT://{node.bootstrap},SASL_PLAINTEXT://127.0.0.1:{node.port + 2}"
                node.properties |= {"listeners": f"{listeners},CONTROLLER://127.0.0.1:{node.controller_port}",
                                    "advertised.listeners": listeners, "moldau.schema.registry.listener": registry}
                node.write_config()

    def start_cluster(self) -> None:
        self.start_all(self.cluster)
        self.wait_until_in_sync()

    def wait_until_in_sync(self) -> None:
        admin = contents.admin_client(self.bootstrap)

        def lagging_partitions() -> list[str]:
            return [f"{name}/{number}" for name, topic in admin.list_topics(timeout=TIMEOUT_SECONDS).topics.items()
                    for number, partition in topic.partitions.items() if len(partition.isrs) < len(partition.replicas)]

        self.until("all replicas are in sync", lambda: not lagging_partitions(), details=lagging_partitions)

    def start_worker(self) -> None:
        self.worker.properties["plugin.path"] = self.product.connectors
        self.worker.start()

    def end(self, server: Server) -> None:
        if self.kills:
            server.check_alive()
            server.kill()
        else:
            self.assertEqual(server.stop(), 0, server.log_tail())

    def create_states(self) -> None:
        for state in self.cluster_states:
            state.create()
            self.exercise([state])
        for state in (*self.pipelines, *self.programs):
            state.create()
        if self.pipelines:
            self.start_worker()
            for pipeline in self.pipelines:
                pipeline.connect()
            self.end(self.worker)

    def exercise(self, states: Sequence[State]) -> None:
        for state in states:
            state.advance()
            state.check()

    def exercise_pipelines(self) -> None:
        """Leaves the worker running."""
        for pipeline in self.pipelines:
            pipeline.advance()
        self.start_worker()
        for pipeline in self.pipelines:
            pipeline.check()

    def exercise_programs(self) -> None:
        """Sends more through the connectors, the views and the Streams applications."""
        if self.pipelines:
            self.exercise_pipelines()
            self.end(self.worker)
        self.exercise(self.programs)

    def wait_for_commits(self, group: str) -> None:
        """Until the group has committed the end of each partition that it has begun to read."""
        with contextlib.closing(Consumer({"bootstrap.servers": self.bootstrap, "group.id": group})) as consumer:
            def end_offset(name: str) -> int:
                topic, number = name.split("/")
                return consumer.get_watermark_offsets(TopicPartition(topic, int(number)), TIMEOUT_SECONDS)[1]

            self.until(f"{group} has committed", lambda: all(
                offset == end_offset(name)
                for name, (offset, _) in contents.committed_offsets(self.bootstrap, group).items()))

    def finish_states(self) -> None:
        """Runs the states' last checks. Then it stops the nodes, and verifies their files."""
        for state in self.states:
            state.finish()
        for node in self.cluster:
            self.end(node)
            self.tool(node, "log", "verify", node.data)
