"""The two requests that tell whether a node serves clients, written by hand so that they need no schemas."""

import socket
import struct

API_VERSIONS, METADATA = 18, 3


def read_exactly(connection: socket.socket, size: int) -> bytes:
    data = b""
    while len(data) < size:
        part = connection.recv(size - len(data))
        if not part:
            raise ConnectionError("closed")
        data += part
    return data


def exchange(connection: socket.socket, api_key: int, version: int, body: bytes) -> bytes:
    """Returns the response without its header."""
    client = b"testbed"
    request = struct.pack(">hhih", api_key, version, 7, len(client)) + client + body
    connection.sendall(struct.pack(">i", len(request)) + request)
    size = struct.unpack(">i", read_exactly(connection, 4))[0]
    return read_exactly(connection, size)[4:]


def read_brokers(connection: socket.socket) -> dict[int, int]:
    """The live brokers' ports by their ids, from Metadata v1."""
    response = exchange(connection, METADATA, 1, struct.pack(">i", 0))
    found = {}
    at = 4
    for _ in range(struct.unpack_from(">i", response)[0]):
        number, host_length = struct.unpack_from(">ih", response, at)
        at += 6 + host_length
        found[number], rack_length = struct.unpack_from(">ih", response, at)
        at += 6 + max(rack_length, 0)
    return found


def serves_clients(port: int, host: str = "127.0.0.1") -> bool:
    """True if the node on `port` answers ApiVersions v0 and lists a live broker."""
    try:
        with socket.create_connection((host, port), timeout=2) as connection:
            connection.settimeout(10)
            return exchange(connection, API_VERSIONS, 0, b"")[:2] == bytes(2) and bool(read_brokers(connection))
    except (OSError, struct.error):
        return False
