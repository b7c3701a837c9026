"""Base classes of tests with several nodes, each started from a server.properties as users write it."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from testbed.cases import FaultTest
from testbed.node import Node
from testbed.ports import free_ports
from testbed.tool import Done, run

# Times that let a test see a failover in a second; the defaults are for real networks.
PROPERTIES = {
    "num.partitions": "1",
    "default.replication.factor": "3",
    # Many tests write while two of three nodes are down.
    "min.insync.replicas": "1",
    "offsets.topic.replication.factor": "3",
    "offsets.topic.num.partitions": "4",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "3000",
    "moldau.cores": "1",
    # Followers fetch ahead although the tests' records are small.
    "moldau.replica.fetch.ahead.min.bytes": "0",
}


class ClusterTest(FaultTest):
    """A test with a cluster; whatever runs is ended with it."""

    def nodes(self, count: int = 3, properties: Mapping[str, Any] | None = None,
              kinds: Sequence[str] | None = None) -> list[Node]:
        ports = free_ports(2 * count + 8)
        self.spare_ports = ports[2 * count:]
        self.voters = {number: ports[2 * number - 1] for number in range(1, count + 1)}
        kinds = kinds or ["moldau"] * count
        return [self.node(number, ports[2 * number - 2:2 * number], properties, kind)
                for number, kind in zip(self.voters, kinds)]

    def node(self, number: int, ports: Sequence[int], properties: Mapping[str, Any] | None = None,
             kind: str = "moldau") -> Node:
        voters = ",".join(f"{voter}@127.0.0.1:{port}" for voter, port in self.voters.items())
        wanted = {**PROPERTIES, "node.id": str(number), "controller.quorum.voters": voters, **(properties or {})}
        made = Node(kind, self.folder / f"node-{number}", wanted, ports)
        self.addCleanup(made.kill)
        return made

    def start_all(self, nodes: Collection[Node]) -> None:
        """Each waits for a majority, so all are launched before one is waited for."""
        for node in nodes:
            node.launch()
        for node in nodes:
            node.wait_until_ready()
        self.until("all nodes know all nodes",
                   lambda: all(set(node.metadata()) == {one.number for one in nodes} for node in nodes))

    def until_in_sync(self, node: Node, topic: str) -> None:
        """Until each partition has all of its replicas in sync, as `node` tells it."""
        def all_in_sync() -> bool:
            done = run("--output", "json", "topic", "describe", topic, bootstrap=node.bootstrap)
            return done.code == 0 and all(sorted(partition["in_sync_replicas"]) == sorted(partition["replicas"])
                                          for partition in done.json[0]["partitions"])

        self.until(f"all replicas of {topic} are in sync", all_in_sync)

    def broker_only(self, number: int, properties: Mapping[str, Any] | None = None) -> Node:
        """A node that joins the cluster and has no vote."""
        port, unused = self.spare_ports[:2]
        return self.node(number, (port, unused), {
            "process.roles": "broker",
            "listeners": f"PLAINTEXT://127.0.0.1:{port}",
            **(properties or {}),
        })

    def leader(self, node: Node) -> int:
        """The number of the node that leads the metadata quorum, as `node` tells it."""
        def told() -> Any:
            # The tool may ask a node that has just died, until the others have noticed.
            done = run("--output", "json", "cluster", "quorum", bootstrap=node.bootstrap)
            return done.code == 0 and done.json["leader"]

        return self.until("somebody leads the quorum", told)

    def create_topic(self, node: Node, name: str, *words: object) -> Done:
        """Through this node, whichever is the active controller: within the client's own timeout."""
        return self.tool(node, "topic", "create", name, *words)


class SharedClusterTest(ClusterTest):
    """One cluster for all tests of a class; each uses topics of its own, and leaves all nodes running."""

    properties: dict[str, Any] = {}
    cluster: list[Node]
    bootstrap: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        maker = ClusterTest()
        maker.setUp()
        cls.addClassCleanup(maker.doCleanups)
        cls.cluster = maker.nodes(properties=cls.properties)
        for node in cls.cluster:
            node.properties["broker.rack"] = f"rack-{node.number}"
            node.write_config()
        maker.start_all(cls.cluster)
        cls.bootstrap = ",".join(node.bootstrap for node in cls.cluster)

    def replicas_of(self, topic: str) -> tuple[Node, list[Node]]:
        """Of its first partition: the leader's node, and the other nodes."""
        described, = self.tool(self.cluster[0], "--output", "json", "topic", "describe", topic).json
        leader = described["partitions"][0]["leader"]
        return self.cluster[leader - 1], [node for node in self.cluster if node.number != leader]
