"""The rows cluster.floor.* of cluster.py: the nodes' processor time ÷ that of a bare relay, under the same clients."""

import json
import subprocess
import tempfile
import types
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from bench import machine
from bench.method import WrongOutput
from testbed.node import BrokerFailed
from testbed.process import die_with_parent

FLOOR = "floor"
TOPIC = "relayed"


def row_name(workload: str) -> str:
    return f"cluster.floor.{workload}"


def check_replicas(synced_bytes: Sequence[int], value_bytes: int) -> None:
    if len(set(synced_bytes)) != 1 or synced_bytes[0] < value_bytes:
        raise WrongOutput(f"the relay's nodes have synced {synced_bytes} bytes for values of {value_bytes}")


def run_pass(folder: Path, nodes: int, partitions: int, value_bytes: int,
             run_clients: Callable[[Any, str], object]) -> float:
    """Returns the relay's processor seconds during `run_clients`, which gets an object with `bootstrap` and the topic."""
    with tempfile.TemporaryDirectory(prefix="relay-", dir=folder) as directory:
        options = {"topic": TOPIC, "partitions": partitions, "brokers": nodes, "directory": directory,
                   "megabytes": value_bytes >> 20}
        command = [machine.release_binary("bench_raw"), "relay", *map(str, machine.flags(options))]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                              preexec_fn=die_with_parent) as process:
            assert process.stdout
            try:
                greeting = process.stdout.readline()
                if not greeting:
                    raise BrokerFailed("bench_raw relay doesn't start")
                relay = types.SimpleNamespace(bootstrap=f"127.0.0.1:{json.loads(greeting)['port']}")
                machine.prime(relay, TOPIC, partitions)
                cpu_before: float = machine.cpu_seconds(process.pid)
                run_clients(relay, TOPIC)
                cpu_seconds: float = machine.cpu_seconds(process.pid) - cpu_before
                check_replicas(json.loads(process.communicate(timeout=60)[0])["synced_bytes"], value_bytes)
            finally:
                process.kill()
    return cpu_seconds
