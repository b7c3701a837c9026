"""Hosts with a network namespace each, joined by a bridge. Needs root and iproute2.

The bridge has a namespace of its own too, so no host reaches this machine or anything beyond it. Only processes hold the
namespaces, so nothing remains even if the test is killed.
"""

import subprocess
from collections.abc import Iterable
from contextlib import ExitStack
from typing import Self

from testbed.mounts import check_errno
from testbed.process import LIBC

CLONE_NEWNET = 0x40000000
# No interface has this address, so frames that are sent to it vanish without an error.
UNUSED_HARDWARE_ADDRESS = "02:00:00:00:00:00"


def configure(namespace: int, *commands: str) -> None:
    done = subprocess.run(["nsenter", f"--net=/proc/{namespace}/ns/net", "ip", "-batch", "-"],
                          input="\n".join(commands) + "\n", text=True, capture_output=True, check=False)
    if done.returncode != 0:
        raise AssertionError(f"ip failed on {commands}: {done.stderr}")


class Network(ExitStack):
    """A context manager. A host's namespace is made at its first use."""

    def __init__(self, hosts: Iterable[str]) -> None:
        super().__init__()
        self.addresses = {host: f"192.0.2.{number}" for number, host in enumerate(hosts, 1)}
        self.namespaces: dict[str, int] = {}

    def __enter__(self) -> Self:
        super().__enter__()
        self.switch = self.new_namespace()
        configure(self.switch, "link add bridge0 type bridge", "link set bridge0 up")
        return self

    def new_namespace(self) -> int:
        """The id of a process that holds a new network namespace until its input closes."""
        holder = self.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; exec cat"],
                                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert holder.stdout is not None and holder.stdout.readline() == b"\n", "unshare --net has failed"
        return holder.pid

    def namespace_of(self, host: str) -> int:
        if host not in self.namespaces:
            own = self.namespaces[host] = self.new_namespace()
            configure(self.switch, f"link add v{own} type veth peer name eth0 netns {own}",
                      f"link set v{own} master bridge0 up")
            configure(own, "link set lo up", f"address add {self.addresses[host]}/24 dev eth0", "link set eth0 up")
        return self.namespaces[host]

    def network_of(self, host: str) -> str:
        """The file of the host's namespace."""
        return f"/proc/{self.namespace_of(host)}/ns/net"

    def command_on(self, host: str, *words: object) -> list[str]:
        """The command line that runs `words` on `host`. The program keeps the id of the process that is started."""
        return ["nsenter", f"--net={self.network_of(host)}", *map(str, words)]

    def join_as(self, host: str) -> None:
        """Moves the calling thread and its later children to `host`, for good."""
        with open(self.network_of(host), "rb") as namespace:
            check_errno(LIBC.setns(namespace.fileno(), CLONE_NEWNET))

    def cut(self, sender: str, receiver: str) -> None:
        """Silently drops the packets of one direction."""
        configure(self.namespace_of(sender),
                  f"neighbour replace {self.addresses[receiver]} lladdr {UNUSED_HARDWARE_ADDRESS} dev eth0 nud permanent")

    def repair(self, sender: str, receiver: str) -> None:
        configure(self.namespace_of(sender), f"neighbour delete {self.addresses[receiver]} dev eth0")
