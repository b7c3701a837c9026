"""A cluster on the loopback interface, with its data in a temporary folder."""

import contextlib
import os
import re
import signal
import time
import uuid
from collections.abc import Callable, Collection, Mapping

from .__main__ import PROGRAM
from ._network import HOST, fetch_metadata, http_problem, reserve_port
from ._properties import Value, is_valid_unicode, path_to_string, to_strings
from ._server import ClusterError, Server, describe_exit
from ._workspace import Workspace

# The cluster's addresses, folders and probes depend on these.
RESERVED_PROPERTIES = re.compile(
    r"(node|broker)\.id|process\.roles|(advertised\.)?listeners|controller\.listener\.names|log\.dirs?|metadata\.log\.dir"
    r"|controller\.quorum\.(voters|bootstrap\.servers)|listener\.security\.protocol\.map|inter\.broker\.listener\.name"
    r"|security\.inter\.broker\.protocol|moldau\.admin\..*|moldau\.schema\.registry\.(listener|users\.file|ssl\..*)")
RESERVED_CONNECT_PROPERTIES = re.compile(r"bootstrap\.servers|listeners")


def _check_properties(properties: Mapping[str, Value] | None, reserved: re.Pattern[str]) -> dict[str, str]:
    strings = to_strings(properties)
    for name in strings:
        if reserved.fullmatch(name):
            raise ValueError(f"the property {name} can't be set: the test cluster manages it")
    return strings


def _default_properties(nodes: int) -> dict[str, str]:
    replicas = min(nodes, 3)
    return to_strings({
        "default.replication.factor": replicas,
        "min.insync.replicas": replicas // 2 + 1,
        "offsets.topic.replication.factor": replicas,
        "offsets.topic.num.partitions": 3,
        "transaction.state.log.replication.factor": replicas,
        "transaction.state.log.min.isr": replicas // 2 + 1,
        "transaction.state.log.num.partitions": 3,
        "group.initial.rebalance.delay.ms": 0,
        "moldau.cores": 1,
    })


class Node:
    """A broker that is also a controller. It keeps its addresses and data across restarts."""

    def __init__(self, node_id: int, sockets: contextlib.ExitStack, has_registry: bool) -> None:
        self.id = node_id
        self.port = reserve_port(sockets)
        self.address = f"{HOST}:{self.port}"
        self._controller_port = reserve_port(sockets)
        self._admin_port = reserve_port(sockets)
        self._registry_port = reserve_port(sockets) if has_registry else None
        self._server: Server

    def __repr__(self) -> str:
        return f"<moldau.Node {self.id} at {self.address}>"

    @property
    def pid(self) -> int | None:
        """None while the node is down."""
        process = self._server.process
        return None if process is None else process.pid

    @property
    def metrics_url(self) -> str:
        return f"http://{HOST}:{self._admin_port}/metrics"

    @property
    def schema_registry_url(self) -> str:
        if self._registry_port is None:
            raise ClusterError("the cluster has no schema registry: pass schema_registry=True")
        return f"http://{HOST}:{self._registry_port}"

    def log(self) -> str:
        """The output of all of this node's runs. It stays readable after the cluster has stopped."""
        return self._server.log()


class Cluster:
    """A real cluster for a test. Use it in a `with` statement, or call `start` and `stop`.

    nodes: the number of nodes. Their ids begin at 1.
    schema_registry: whether each node serves a schema registry.
    connect: whether to start a distributed Connect worker.
    topics: topics to create at the start: their names, or a mapping of names to partition counts.
    properties: broker properties for every node.
    connect_properties: properties of the Connect worker.
    timeout: seconds that each call may wait before it raises ClusterError.

    Any thread may call the methods, but only one at a time.
    """

    def __init__(self, nodes: int = 1, *, schema_registry: bool = False, connect: bool = False,
                 topics: Collection[str] | Mapping[str, int] = (), properties: Mapping[str, Value] | None = None,
                 connect_properties: Mapping[str, Value] | None = None, timeout: float = 60) -> None:
        if nodes < 1:
            raise ValueError(f"nodes must be at least 1, not {nodes}")
        if not timeout > 0:
            raise ValueError(f"timeout must be a positive number of seconds, not {timeout}")
        if isinstance(topics, str):
            raise TypeError(f"topics must be a list or a mapping, such as [{topics!r}]")
        if connect_properties and not connect:
            raise ValueError("connect_properties need connect=True")
        self._node_count = nodes
        self._has_registry = schema_registry
        self._has_connect = connect
        self._topics: Mapping[str, int | None] = dict(topics) if isinstance(topics, Mapping) else dict.fromkeys(topics)
        self._properties = _check_properties(properties, RESERVED_PROPERTIES)
        self._connect_properties = _check_properties(connect_properties, RESERVED_CONNECT_PROPERTIES)
        self._timeout = timeout
        self._workspace: Workspace | None = None
        self._sockets = contextlib.ExitStack()
        self._nodes: list[Node] = []
        self._servers: list[Server] = []
        self._connect_port = 0

    def __enter__(self) -> Cluster:
        return self.start()

    def __exit__(self, *exception: object) -> None:
        self.stop()

    def start(self) -> Cluster:
        """Starts a new, empty cluster and waits until it serves. A failure raises ClusterError with the logs."""
        if self._workspace is not None:
            raise ClusterError("the cluster is running already")
        self._nodes, self._servers = [], []
        self._workspace = Workspace()
        try:
            self._start_nodes()
            for name, partitions in self._topics.items():
                self.create_topic(name, partitions=partitions)
            if self._has_connect:
                self._start_connect()
        except BaseException:
            self._close()
            raise
        return self

    def stop(self) -> None:
        """Kills all servers and removes their data. Then raises ClusterError if one of them had exited by itself."""
        try:
            if self._workspace is not None and self._workspace.is_open:
                self._check_alive()
        finally:
            self._close()

    @property
    def nodes(self) -> tuple[Node, ...]:
        """All nodes in the order of their ids, including those that are down."""
        if not self._nodes:
            raise ClusterError("the cluster hasn't been started: use it in a `with` statement, or call start()")
        return tuple(self._nodes)

    @property
    def bootstrap_servers(self) -> str:
        """The value for a client's `bootstrap.servers`."""
        return ",".join(node.address for node in self.nodes)

    @property
    def schema_registry_url(self) -> str:
        """The registry of the first running node."""
        return (self._running_nodes() or self.nodes)[0].schema_registry_url

    @property
    def connect_url(self) -> str:
        """The Connect worker's REST API."""
        if not self._connect_port:
            raise ClusterError("the cluster has no Connect worker: pass connect=True, and start it")
        return f"http://{HOST}:{self._connect_port}"

    def logs(self) -> str:
        """The last lines of every server's output. They stay readable after the cluster has stopped."""
        return "\n".join(filter(None, (server.log_tail() for server in self._servers)))

    def create_topic(self, name: str, *, partitions: int | None = None, replication_factor: int | None = None,
                     config: Mapping[str, Value] | None = None) -> None:
        """Creates a topic, and waits until every running node knows it. The counts default to the broker's."""
        workspace = self._open_workspace()
        command = [PROGRAM, "--bootstrap-server", ",".join(node.address for node in self._serving_nodes()),
                   "topic", "create"]
        if partitions is not None:
            command.append(f"--partitions={partitions}")
        if replication_factor is not None:
            command.append(f"--replication-factor={replication_factor}")
        # Arguments are encoded by the locale, but the tool expects UTF-8.
        command += [os.fsdecode(f"--config={key}={value}".encode()) for key, value in to_strings(config).items()]
        log = workspace.folder / f"tool-{uuid.uuid4()}.log"
        # The user's settings for the tool, such as MOLDAU_COMMAND_CONFIG, are meant for another cluster.
        environment = {key: value for key, value in os.environ.items() if not key.startswith("MOLDAU_")}
        tool = workspace.spawn([*command, "--", name], log, environment)
        try:
            self._wait(lambda: f"the topic {name} is still being created" if tool.poll() is None else None)
        finally:
            tool.kill()
        if tool.poll() != 0:
            raise ClusterError(f"can't create the topic {name}: {log.read_text('utf-8', 'replace').strip()}")
        self._wait_for_nodes(lambda node: None if name in fetch_metadata(node.port).topics else f"{name} is unknown")

    def leader(self, topic: str, partition: int = 0) -> Node:
        """The partition's leader. Waits until all running nodes name the same one, and that one runs."""
        self._open_workspace()
        running = {node.id: node for node in self._serving_nodes()}
        leaders: dict[int, int] = {}

        def find_problem(node: Node) -> str | None:
            found = fetch_metadata(node.port).topics.get(topic, {}).get(partition)
            if found is None:
                # Another node may know a new topic already.
                if any(partition in fetch_metadata(other.port).topics.get(topic, {}) for other in running.values()):
                    return f"{topic}-{partition} is unknown"
                raise ClusterError(f"there is no partition {partition} of the topic {topic}")
            leaders[node.id] = found.leader
            return None if found.leader in running else f"{topic}-{partition} has no running leader"

        self._wait(lambda: self._first_problem(find_problem)
                   or (f"the nodes name different leaders: {leaders}" if len(set(leaders.values())) > 1 else None))
        return running[leaders.popitem()[1]]

    def kill(self, node: Node | int) -> None:
        """Ends a node with SIGKILL, as a crash does. Takes the node or its id, and returns once the process is gone."""
        server = self._running_server(node)
        assert server.process is not None
        server.process.kill()
        server.process = None

    def terminate(self, node: Node | int) -> None:
        """Shuts a node down cleanly with SIGTERM, and waits for that."""
        server = self._running_server(node)
        process, server.process = server.process, None
        assert process is not None
        process.send_signal(signal.SIGTERM)
        try:
            self._wait(lambda: f"{server.name} is still shutting down" if process.poll() is None else None)
        finally:
            process.kill()
        if status := process.poll():
            raise ClusterError(f"{server.name} {describe_exit(status)}\n{server.log_tail()}")

    def restart(self, node: Node | int) -> None:
        """Starts a node again, after a clean shutdown if it still runs.

        Waits until it serves, which needs a majority of the nodes: without one, this returns at once. When all nodes
        run again, it also waits until all replicas are in sync.
        """
        found = self._find_node(node)
        if found.pid is not None:
            self.terminate(found)
        found._server.launch()
        running = len(self._running_nodes())
        if 2 * running > self._node_count:
            self._wait_for_nodes(self._readiness_problem)
        if running == self._node_count:
            self._wait_for_nodes(self._replication_problem)
            self._wait_for_nodes(self._registry_problem)

    def _start_nodes(self) -> None:
        workspace = self._open_workspace()
        folder = path_to_string(workspace.folder)
        if not is_valid_unicode(folder):
            raise ClusterError(f"log.dirs can't name {os.fsencode(workspace.folder)!r}: "
                               "set TMPDIR to a folder whose path is valid UTF-8")
        if "," in folder:
            raise ClusterError(f"log.dirs can't name {folder}: set TMPDIR to a folder without a comma")
        nodes = [Node(number, self._sockets, self._has_registry) for number in range(1, self._node_count + 1)]
        for node in nodes:
            properties = {
                **_default_properties(self._node_count),
                **self._properties,
                "node.id": str(node.id),
                "process.roles": "broker,controller",
                "listeners": f"PLAINTEXT://{node.address},CONTROLLER://{HOST}:{node._controller_port}",
                "controller.listener.names": "CONTROLLER",
                "controller.quorum.voters": ",".join(f"{voter.id}@{HOST}:{voter._controller_port}" for voter in nodes),
                "log.dirs": f"{folder}/node-{node.id}",
                "moldau.admin.port": str(node._admin_port),
            }
            if self._has_registry:
                properties["moldau.schema.registry.listener"] = node.schema_registry_url
            node._server = Server(f"node {node.id}", workspace, ["start"], properties)
            self._servers.append(node._server)
        self._nodes = nodes
        for server in self._servers:
            server.launch()
        self._wait_for_nodes(self._readiness_problem)
        nodes[0]._server.check_honours(self._properties)
        self._wait_for_nodes(self._registry_problem)

    def _start_connect(self) -> None:
        self._connect_port = reserve_port(self._sockets)
        properties = {
            **{f"{topic}.storage.replication.factor": "-1" for topic in ("config", "offset", "status")},
            "offset.storage.partitions": "1",
            "status.storage.partitions": "1",
            **self._connect_properties,
            "bootstrap.servers": self.bootstrap_servers,
            "listeners": self.connect_url,
        }
        worker = Server("connect", self._open_workspace(), ["connect", "distributed"], properties)
        self._servers.append(worker)
        worker.launch()
        self._wait(lambda: (problem := http_problem(self._connect_port, "/health")) and f"connect: {problem}")
        worker.check_honours(self._connect_properties)

    def _close(self) -> None:
        for server in self._servers:
            server.log()
            server.process = None
        with self._sockets:
            if self._workspace is not None:
                self._workspace.close()
        self._workspace = None

    def _open_workspace(self) -> Workspace:
        if self._workspace is None:
            raise ClusterError("the cluster isn't running")
        if not self._workspace.is_open:
            raise ClusterError("only the process that started the cluster can control it")
        return self._workspace

    def _running_nodes(self) -> list[Node]:
        return [node for node in self._nodes if node.pid is not None]

    def _serving_nodes(self) -> list[Node]:
        """The running nodes. Raises if they are too few to elect leaders or create topics."""
        running = self._running_nodes()
        if 2 * len(running) <= self._node_count:
            raise ClusterError(f"this needs a majority of the nodes, but only {len(running)} of {self._node_count} run")
        return running

    def _find_node(self, node: Node | int) -> Node:
        self._open_workspace()
        for candidate in self._nodes:
            if node in (candidate, candidate.id):
                return candidate
        raise ValueError(f"{node!r} is not a node of this cluster, whose ids are 1 to {self._node_count}")

    def _running_server(self, node: Node | int) -> Server:
        server = self._find_node(node)._server
        server.check_alive()
        if server.process is None:
            raise ClusterError(f"{server.name} is down already")
        return server

    def _check_alive(self) -> None:
        for server in self._servers:
            server.check_alive()

    def _readiness_problem(self, node: Node) -> str | None:
        if problem := http_problem(node._admin_port, "/readyz"):
            return problem
        missing = {other.id for other in self._running_nodes()} - fetch_metadata(node.port).brokers
        return f"the brokers {sorted(missing)} haven't joined" if missing else None

    def _replication_problem(self, node: Node) -> str | None:
        for topic, partitions in fetch_metadata(node.port).topics.items():
            for index, partition in partitions.items():
                if partition.leader < 0 or partition.in_sync_replicas != partition.replicas:
                    return f"the replicas of {topic}-{index} aren't in sync"
        return None

    def _registry_problem(self, node: Node) -> str | None:
        return None if node._registry_port is None else http_problem(node._registry_port, "/subjects")

    def _first_problem(self, find_problem: Callable[[Node], str | None]) -> str | None:
        for node in self._running_nodes():
            try:
                problem = find_problem(node)
            except OSError as error:
                problem = f"the Metadata request failed: {error}"
            if problem:
                return f"node {node.id}: {problem}"
        return None

    def _wait_for_nodes(self, find_problem: Callable[[Node], str | None]) -> None:
        self._wait(lambda: self._first_problem(find_problem))

    def _wait(self, find_problem: Callable[[], str | None]) -> None:
        """Polls until there is no problem. Raises at the timeout, and as soon as a server exits by itself."""
        started = time.monotonic()
        while problem := find_problem():
            self._check_alive()
            elapsed = time.monotonic() - started
            if elapsed > self._timeout:
                raise ClusterError(f"timed out after {self._timeout} s: {problem}\n{self.logs()}".rstrip())
            time.sleep(min(0.002 + elapsed / 20, 0.1))
