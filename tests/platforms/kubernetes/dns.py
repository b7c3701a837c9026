"""The cluster's DNS: the addresses of Services and of their pods, behind a cache. No image of CoreDNS can be pulled."""

import socket
import socketserver
import struct
import threading
import time
from collections.abc import Callable
from typing import Any

TYPE_A = 1
FOUND, NO_SUCH_NAME = 0x8580, 0x8583
HEADER_BYTES = 12


class DnsServer(socketserver.UDPServer):
    """Names that end in .example resolve to `host`. `read` returns the API's response for a path."""

    def __init__(self, host: str, read: Callable[[str], Any]) -> None:
        super().__init__((host, 53), DnsHandler)
        self.host, self.read = host, read
        # For how long a response is repeated, also a negative one.
        self.cache_seconds = 1.0
        self.cache: dict[str, tuple[float, str | None]] = {}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def resolve(self, name: str) -> str | None:
        if name not in self.cache or time.monotonic() - self.cache[name][0] >= self.cache_seconds:
            # The entry's age counts from the response. Otherwise a slow API would be asked again for each queued query.
            address = self.look_up(name)
            self.cache[name] = time.monotonic(), address
        return self.cache[name][1]

    def look_up(self, name: str) -> str | None:
        match name.split("."):
            case [_, "example"]:
                return self.host
            case [service, namespace, "svc", "cluster", "local"]:
                services = self.read(f"/api/v1/namespaces/{namespace}/services?fieldSelector=metadata.name={service}")
                return next((one["spec"]["clusterIP"] for one in services["items"] if one["spec"]["clusterIP"] != "None"),
                            None)
            case [pod, service, namespace, "svc", "cluster", "local"]:
                slices = self.read(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
                                   f"?labelSelector=kubernetes.io/service-name={service}")
                return next((endpoint["addresses"][0] for one in slices["items"] for endpoint in one.get("endpoints") or []
                             if endpoint.get("hostname") == pod), None)
        return None


class DnsHandler(socketserver.BaseRequestHandler):
    server: DnsServer

    def handle(self) -> None:
        query, connection = self.request
        end, labels = HEADER_BYTES, []
        while length := query[end]:
            labels.append(query[end + 1:end + 1 + length].decode())
            end += length + 1
        address = self.server.resolve(".".join(labels))
        answer = b""
        if address and struct.unpack_from(">H", query, end + 1) == (TYPE_A,):
            # The name is a pointer to the question's.
            answer = struct.pack(">3HIH", 0xC000 | HEADER_BYTES, TYPE_A, 1, 1, 4) + socket.inet_aton(address)
        header = query[:2] + struct.pack(">5H", FOUND if address else NO_SUCH_NAME, 1, bool(answer), 0, 0)
        connection.sendto(header + query[HEADER_BYTES:end + 5] + answer, self.client_address)
