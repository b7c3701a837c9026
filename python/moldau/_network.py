"""Reserves loopback ports, and asks the servers on them for their state."""

import contextlib
import http.client
import io
import socket
import struct
from typing import NamedTuple

HOST = "127.0.0.1"
REQUEST_TIMEOUT_SECONDS = 2
METADATA_API_KEY = 3


def reserve_port(sockets: contextlib.ExitStack) -> int:
    """A free port that stays reserved until `sockets` is closed, also while its server is down.

    Linux gives a bound port to no other `bind` to port 0 and to no outgoing connection. A server that names the port
    can still listen on it, because both sockets have SO_REUSEADDR and this one never listens.
    """
    holder = sockets.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind((HOST, 0))
    return int(holder.getsockname()[1])


def http_problem(port: int, path: str) -> str | None:
    """None if a GET returns status 200, and otherwise the reason."""
    with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=REQUEST_TIMEOUT_SECONDS)) as connection:
        try:
            connection.request("GET", path)
            response = connection.getresponse()
            body = response.read().decode(errors="replace").strip()
        except (OSError, http.client.HTTPException) as error:
            return f"GET {path} failed: {error}"
    return None if response.status == 200 else f"GET {path} returned {response.status}: {body}"


class Partition(NamedTuple):
    leader: int
    replicas: set[int]
    in_sync_replicas: set[int]


class Metadata(NamedTuple):
    brokers: set[int]
    topics: dict[str, dict[int, Partition]]


class _Reader:
    def __init__(self, stream: io.BufferedIOBase) -> None:
        self._stream = stream

    def read(self, size: int) -> bytes:
        data = self._stream.read(size)
        if len(data) < size:
            raise ConnectionError("the node closed the connection")
        return data

    def integer(self, size: int = 4) -> int:
        return int.from_bytes(self.read(size), "big", signed=True)

    def string(self) -> str:
        return self.read(max(self.integer(2), 0)).decode()

    def integers(self) -> set[int]:
        return {self.integer() for _ in range(self.integer())}


def fetch_metadata(port: int) -> Metadata:
    """The live brokers and all topics, by Metadata version 1. Raises OSError."""
    # The header has no client id, and the list of topics is null.
    request = struct.pack(">hhihi", METADATA_API_KEY, 1, 0, -1, -1)
    with socket.create_connection((HOST, port), REQUEST_TIMEOUT_SECONDS) as client, client.makefile("rb") as stream:
        client.sendall(struct.pack(">i", len(request)) + request)
        reader = _Reader(stream)
        _size, _correlation_id = reader.integer(), reader.integer()
        metadata = Metadata(set(), {})
        for _ in range(reader.integer()):
            broker, _host, _port, _rack = reader.integer(), reader.string(), reader.integer(), reader.string()
            metadata.brokers.add(broker)
        _controller = reader.integer()
        for _ in range(reader.integer()):
            _error, topic, _is_internal = reader.integer(2), reader.string(), reader.integer(1)
            partitions = metadata.topics[topic] = {}
            for _ in range(reader.integer()):
                _error, index = reader.integer(2), reader.integer()
                partitions[index] = Partition(reader.integer(), reader.integers(), reader.integers())
    return metadata
