"""Drives the long run. One thread does everything, because children die with the thread that started them."""

import csv
import os
import select
import signal
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from testbed import probes, tool
from testbed.network import Network
from testbed.process import Server

from tests.soak.long_run import faults, records, resources, servers
from tests.soak.long_run.clients import Client
from tests.soak.long_run.records import Acknowledgements, Output

TESTER = "tester"
# After a fault has ended, the cluster must be healthy and every output up to date within this time.
RECOVERY_SECONDS = 120
# An output is up to date if it gets a new record within this time.
MAX_LAG_SECONDS = 10
SAMPLE_SECONDS = 2
BURST_PAUSE_MS = 20
READ_FORMATS = {"records": "%p %o %k %S\\n", "results": "%s\\n", "copies": "%s\\n"}


class LongRun(ExitStack):
    """A context manager that ends every process and namespace. It moves this process into one of the namespaces."""

    def __init__(self, folder: Path, rate: int, retention_seconds: int) -> None:
        super().__init__()
        self.folder, self.rate, self.retention_seconds = folder, rate, retention_seconds
        self.servers: dict[str, Server] = {}
        self.clients: dict[str, Client] = {}
        self.acknowledged = Acknowledgements()
        # Processes that may be absent at the moment.
        self.ended: set[str] = set()
        # By process and resource; only from the end of the warm-up.
        self.series: dict[tuple[str, str], list[float]] = defaultdict(list)
        self.began = self.sampled = time.monotonic()

    def report(self, text: str) -> None:
        print(f"{time.strftime('%H:%M:%S')} {time.monotonic() - self.began:6.0f} s  {text}", flush=True)

    def tool(self, *words: object) -> str:
        done = tool.run(*words, bootstrap=self.bootstrap)
        assert done.code == 0, f"moldau {' '.join(map(str, words))}: {done.out[-2000:]}{done.err}"
        return done.out

    def start_servers(self, added: list[Server]) -> None:
        for server in added:
            self.servers[server.title] = server
            self.callback(server.kill)
            server.launch()
        for server in added:
            server.wait_until_ready()

    def start_client(self, name: str, host: str, output: Output | Acknowledgements, *words: object) -> Client:
        client = self.clients[name] = Client(name, self.folder, self.network.command_on(host, *words), output)
        self.callback(client.kill)
        return client

    def start_reader(self, name: str, topic: str, output: Output, *words: object) -> Client:
        return self.start_client(name, faults.READERS, output, os.environ["MOLDAU_BIN"], "-b", self.bootstrap, "consume",
                                 topic, "--committed", "-f", READ_FORMATS[topic], *words)

    def start(self) -> None:
        self.network = self.enter_context(Network([*faults.HOSTS, TESTER]))
        self.network.join_as(TESTER)
        self.bootstrap = servers.bootstrap_servers(self.network)
        self.samples = csv.writer(self.enter_context(open(self.folder / "resources.csv", "w", buffering=1, newline="")))
        self.nodes = [servers.HostedNode(self.network, host, self.folder / host, self.retention_seconds)
                      for host in faults.NODES]
        self.start_servers([*self.nodes])
        self.check_that_cuts_work()
        self.wait_until("the cluster is healthy", self.is_healthy, interval=1)
        for arguments in servers.topic_arguments(self.rate, self.retention_seconds):
            self.tool("topic", "create", *arguments)
        self.table = servers.Table(self.folder / "copies.db")
        self.workers = [servers.HostedWorker(self.network, host, self.folder / host) for host in faults.WORKERS]
        self.instances = [servers.StreamsInstance(self.network, host, self.folder / host) for host in faults.INSTANCES]
        self.start_servers([*self.workers, *self.instances])
        for name, config in self.table.connectors().items():
            self.workers[0].create(name, config)
        self.outputs = {"records": Output("the topic", records.parse_record),
                        "results": Output("Streams' results", records.parse_result, records.BUCKETS),
                        "copies": Output("Connect's copy", records.parse_row)}
        for topic, output in self.outputs.items():
            self.start_reader(f"reader-of-{topic}", topic, output)
        self.producer = self.start_client(
            faults.PRODUCER, faults.PRODUCER, self.acknowledged,
            os.environ["MOLDAU_FAULT_LOAD"], "produce", self.bootstrap, "none",
            max(self.rate * BURST_PAUSE_MS // 1000, 1), BURST_PAUSE_MS, f"records:{records.PARTITIONS}")
        self.began = time.monotonic()
        self.wait_for_recovery()

    def check_that_cuts_work(self) -> None:
        node = self.nodes[0]
        self.network.cut(node.host, TESTER)
        assert not probes.serves_clients(servers.CLIENT_PORT, node.address), "a cut link still carries packets"
        self.network.repair(node.host, TESTER)
        node.wait_until_ready()

    def sample(self) -> None:
        self.sampled = time.monotonic()
        lasting = {host: self.servers[host] for host in faults.SPARED} | self.clients
        values = {(server.title, resources.DISK): resources.disk_mib(server.data) for server in self.nodes + self.instances}
        for name, process in lasting.items():
            process.check_alive()
            values[name, resources.MEMORY] = resources.memory_mib(process.pid)
            values[name, resources.DESCRIPTORS] = resources.descriptor_count(process.pid)
        seconds = self.sampled - self.began
        for key, value in values.items():
            self.samples.writerow([f"{seconds:.0f}", *key, f"{value:.1f}"])
            # By then, retention and compaction have removed records, and after them the transactions' markers.
            if seconds >= 2 * self.retention_seconds:
                self.series[key].append(value)
        self.table.delete_rows(self.outputs["copies"].counts.total())

    def watch(self, seconds: float) -> None:
        """Checks the outputs and the processes for this long."""
        deadline = time.monotonic() + seconds
        while (left := deadline - time.monotonic()) > 0:
            for client in select.select([one for one in self.clients.values() if not one.is_at_end], [], [], left)[0]:
                client.read()
            for name, process in (self.servers | self.clients).items():
                if name not in self.ended:
                    process.check_alive()
            is_under_load = faults.PRODUCER in self.clients.keys() - self.ended
            if is_under_load and time.monotonic() >= self.sampled + SAMPLE_SECONDS:
                self.sample()

    def wait_until(self, what: str, condition: Callable[[], object], deadline: float | None = None,
                   interval: float = 0.1) -> None:
        deadline = deadline or time.monotonic() + RECOVERY_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise AssertionError(f"not within {RECOVERY_SECONDS} s: {what}\n{self.describe_state()}")
            self.watch(interval)

    def describe_state(self) -> str:
        lines = [f"{client.output.name}: {sorted(client.output.counts.items())}" for client in self.clients.values()]
        health = tool.run("cluster", "health", bootstrap=self.bootstrap)
        lines.append(health.out + health.err)
        for server in self.servers.values():
            if isinstance(server, servers.HostedWorker) and server.is_ready():
                lines.append(server.ask("GET", "/connectors?expand=status").text)
        return "\n".join(lines)

    def is_healthy(self) -> bool:
        return tool.run("cluster", "health", bootstrap=self.bootstrap).code == 0

    def wait_for_outputs(self, deadline: float | None = None) -> None:
        """Until each output has all records that are acknowledged now."""
        counts = self.acknowledged.counts.copy()
        for output in self.outputs.values():
            self.wait_until(f"{output.name} catches up", lambda: output.has_reached(counts), deadline)

    def wait_for_recovery(self) -> None:
        """The outputs' lag stays below the retention, because the next fault begins only after this."""
        deadline = time.monotonic() + RECOVERY_SECONDS
        self.wait_until("the cluster is healthy", self.is_healthy, deadline, interval=1)
        for server in self.servers.values():
            self.wait_until(f"{server.title} is ready", server.is_ready, deadline, interval=0.5)

        def is_up_to_date() -> bool:
            begun, before = time.monotonic(), self.acknowledged.counts.copy()
            self.wait_until("every partition acknowledges records", lambda: all(
                self.acknowledged.counts[partition] > before[partition] for partition in range(records.PARTITIONS)),
                deadline)
            self.wait_for_outputs(deadline)
            return time.monotonic() - begun <= MAX_LAG_SECONDS

        self.wait_until("the outputs keep up with the producer", is_up_to_date, deadline)

    def inject(self, scheduled: faults.Round) -> None:
        killed = [fault.host for fault in scheduled.faults if fault.action == "kill"]
        paused = [fault.host for fault in scheduled.faults if fault.action == "pause"]
        links = sorted({link for fault in scheduled.faults for link in fault.links})
        self.report(f"{', '.join(map(str, scheduled.faults))} for {scheduled.fault_seconds:.1f} s")
        for host in killed:
            self.servers[host].check_alive()
            self.servers[host].kill()
        self.ended = set(killed)
        for host in paused:
            os.kill(self.servers[host].pid, signal.SIGSTOP)
        for link in links:
            self.network.cut(*link)
        self.watch(scheduled.fault_seconds)
        for link in links:
            self.network.repair(*link)
        for host in paused:
            os.kill(self.servers[host].pid, signal.SIGCONT)
        for host in killed:
            self.servers[host].launch()
        self.ended = set()

    def run_faults(self, seed: int, seconds: float) -> None:
        for scheduled in faults.rounds(seed):
            if time.monotonic() >= self.began + seconds:
                return
            self.inject(scheduled)
            repaired = time.monotonic()
            self.wait_for_recovery()
            self.report(f"recovered in {time.monotonic() - repaired:.1f} s; {self.acknowledged.counts.total()} records")
            self.watch(scheduled.calm_seconds)

    def wait_for_end(self, client: Client) -> None:
        self.ended.add(client.title)
        self.wait_until(f"{client.title} ends", lambda: client.is_at_end)
        assert client.wait_for_exit() == 0, f"{client.title} has failed\n{client.log_tail()}"

    def stop_server(self, server: Server) -> None:
        self.ended.add(server.title)
        assert server.stop() == 0, f"{server.title} didn't stop cleanly\n{server.log_tail()}"

    def finish(self) -> None:
        """Stops everything cleanly. A second reading shows records that were lost or repeated after the first."""
        self.producer.input.close()
        self.wait_for_end(self.producer)
        self.acknowledged.check_complete()
        self.wait_for_outputs()
        for server in (*self.workers, *self.instances):
            self.stop_server(server)
        for topic, output in self.outputs.items():
            again = output.restarted()
            self.wait_for_end(self.start_reader(f"second-reader-of-{topic}", topic, again, "--exit"))
            for reading in (output, again):
                reading.check_complete(self.acknowledged.counts)
            self.report(f"{output.name}: each of {output.counts.total()} records once; {again.counts.total()} are retained")
        for client in self.clients.values():
            self.ended.add(client.title)
            client.kill()
        for node in self.nodes:
            self.stop_server(node)
            self.tool("log", "verify", node.data)

    def check_resources(self) -> None:
        assert self.series, "the run ended during its warm-up"
        growing = []
        for (name, resource), series in sorted(self.series.items()):
            self.report(f"{name}, {resource}: " + ", ".join(f"{level:.1f}" for level in resources.levels_of(series)))
            if resources.grows(resource, series):
                growing.append(f"{name}, {resource}")
        assert not growing, f"these grow (see resources.csv): {'; '.join(growing)}"
