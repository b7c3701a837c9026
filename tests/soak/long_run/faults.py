"""The schedule of faults. It depends only on the seed."""

import itertools
import random
from collections.abc import Iterator
from typing import NamedTuple

NODES, WORKERS, INSTANCES = ("node-1", "node-2", "node-3"), ("worker-1", "worker-2"), ("streams-1", "streams-2")
SERVERS = (*NODES, *WORKERS, *INSTANCES)
PRODUCER, READERS = "producer", "readers"
HOSTS = (*SERVERS, PRODUCER, READERS)
# These are paused and cut off but never killed, because a restart would hide a leak.
SPARED = (NODES[0], WORKERS[0], INSTANCES[0])
# Some faults end within the sessions' timeouts, and others outlast them.
MAX_FAULT_SECONDS = 20
MAX_CALM_SECONDS = 10


class Fault(NamedTuple):
    # "kill", "pause", "isolate" or "cut".
    action: str
    host: str
    # The senders and receivers of the packets that are dropped.
    links: tuple[tuple[str, str], ...] = ()

    def __str__(self) -> str:
        if self.action == "cut":
            return "cut " + " and ".join(f"{sender} > {receiver}" for sender, receiver in self.links)
        return f"{self.action} {self.host}"


class Round(NamedTuple):
    faults: tuple[Fault, ...]
    fault_seconds: float
    calm_seconds: float


def choose_fault(choices: random.Random, action: str, hosts: tuple[str, ...]) -> Fault:
    host = choices.choice([host for host in hosts if action != "kill" or host not in SPARED])
    if action == "isolate":
        return Fault(action, host, tuple(link for link in itertools.permutations(HOSTS, 2) if host in link))
    if action == "cut":
        node = choices.choice([node for node in NODES if node != host])
        return Fault(action, host, tuple(choices.sample([(host, node), (node, host)], choices.randint(1, 2))))
    return Fault(action, host)


def rounds(seed: int) -> Iterator[Round]:
    """Each round has one or two faults. Every action meets every kind of process before any pair comes again."""
    choices = random.Random(seed)
    kinds = [*itertools.product(("kill", "pause", "isolate", "cut"), (NODES, NODES, WORKERS, INSTANCES)),
             *itertools.product(("isolate", "cut"), ((PRODUCER,), (READERS,)))]
    while True:
        faults = [choose_fault(choices, action, hosts) for action, hosts in choices.sample(kinds, len(kinds))]
        while faults:
            chosen = [faults.pop()]
            if faults and faults[-1].host != chosen[0].host and choices.random() < 0.7:
                chosen.append(faults.pop())
            yield Round(tuple(chosen), choices.uniform(0.5, MAX_FAULT_SECONDS), choices.uniform(0, MAX_CALM_SECONDS))
