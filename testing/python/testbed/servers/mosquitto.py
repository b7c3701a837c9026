"""Mosquitto and its own clients, as peers of the MQTT connectors."""

import getpass
import socket
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Self

from testbed.ports import free_port
from testbed.process import Server
from testbed.waiting import TIMEOUT_SECONDS


class Mosquitto(Server):
    """A server on loopback without a limit on queues. It keeps its ports and, after a clean stop, its sessions.

    `port` takes anonymous clients. `guarded_settings` are for a second listener on `guarded_port`.
    """

    def __init__(self, folder: Path, *guarded_settings: str) -> None:
        super().__init__("Mosquitto", folder / "mosquitto.log")
        self.port, self.guarded_port = free_port(), free_port()
        self.config = folder / "mosquitto.conf"
        lines = [f"user {getpass.getuser()}", "per_listener_settings true", "persistence true",
                 f"persistence_location {folder}/", "max_queued_messages 0", "log_type all", "set_tcp_nodelay true",
                 f"listener {self.port} 127.0.0.1", "allow_anonymous true",
                 f"listener {self.guarded_port} 127.0.0.1", *guarded_settings]
        self.config.write_text("".join(f"{line}\n" for line in lines))

    def launch(self) -> Self:
        return self.spawn(["/usr/sbin/mosquitto", "-c", self.config])

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.guarded_port)) == 0

    def run_client(self, program: str, *words: object, stdin: bytes = b"") -> bytes:
        command = [program, "-h", "127.0.0.1", "-p", str(self.port), *map(str, words)]
        return subprocess.run(command, input=stdin, stdout=subprocess.PIPE, check=True, timeout=TIMEOUT_SECONDS).stdout

    def publish(self, topic: str, payload: bytes, *options: object) -> None:
        self.run_client("mosquitto_pub", "-t", topic, "-q", 2, "-s" if payload else "-n", *options, stdin=payload)

    def publish_lines(self, topic: str, lines: Iterable[object], qos: int = 1) -> None:
        self.run_client("mosquitto_pub", "-t", topic, "-q", qos, "-l", stdin="".join(f"{one}\n" for one in lines).encode())

    def count_in_log(self, text: str) -> int:
        return self.log_text().count(text)
