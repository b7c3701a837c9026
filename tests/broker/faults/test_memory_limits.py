"""Compaction, TLS connections and HTTP producers stay within the memory budget. The tool reports a lack of memory."""

import contextlib
import http.client
import os
import resource
import socket
import ssl
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

import wire
from testbed.cases import FaultTest
from testbed.certificates import Authority
from testbed.node import Node
from testbed.ports import free_ports

MIB = 1 << 20
# The budget of a node whose container may use 256 MiB.
BUDGET_MB = 128


class Compaction(FaultTest):
    def test_needs_no_memory_for_a_large_compressed_record(self):
        value_bytes = 70 * MIB
        broker = self.broker_on(self.folder, {"log.cleaner.backoff.ms": 50, "moldau.memory.bytes": BUDGET_MB * MIB}).start()
        self.tool(broker, "topic", "create", "data", "-p", 1, "-c", "cleanup.policy=compact", "-c", "segment.ms=1")
        before_mb = broker.memory_mb("VmHWM")
        # The second record replaces the first, so the batch is rewritten.
        records = wire.zstd_of_zeros(wire.record(b"old") + wire.record_head(value_bytes, delta=1), value_bytes + 1)
        batch = wire.batch(records, 2, wire.ZSTD, timestamp_ms=1000)
        with wire.Client(broker.port) as client:
            self.assertEqual(client.produce("data", 0, batch), (wire.NONE, 0))
            self.assertEqual(client.produce("data", 0, wire.batch(wire.record(b"next", key=b"other"))), (wire.NONE, 2))
            self.until("the batch has one record left", lambda: client.fetch("data", 0, 0)[2][57:61] == b"\0\0\0\1")
        growth_mb = broker.memory_mb("VmHWM") - before_mb
        print(f"the peak grew by {growth_mb:.0f} MiB")
        self.assertLess(growth_mb, BUDGET_MB / 8)


class StalledTlsConsumers(FaultTest):
    COUNT = 1000

    def connect(self, port, context):
        plain = socket.socket()
        # As on a network: with loopback's segments the kernel would buffer gigabytes.
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        plain.settimeout(60)
        plain.connect(("127.0.0.1", port))
        return context.wrap_socket(plain, server_hostname="localhost")

    def test_stay_within_the_budget_and_hold_up_no_other(self):
        _, hard = limits = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        self.addCleanup(resource.setrlimit, resource.RLIMIT_NOFILE, limits)
        authority = Authority(self.folder / "certificates")
        broker = self.broker_on(self.folder / "broker")
        tls_port, = free_ports(1)
        listeners = f"PLAINTEXT://127.0.0.1:{broker.port},SSL://127.0.0.1:{tls_port}"
        broker.properties |= {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{broker.controller_port}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": authority.issue("broker").pem,
            "moldau.cores": 16, "moldau.memory.bytes": BUDGET_MB * MIB}
        broker.write_config()
        broker.start()
        self.tool(broker, "topic", "create", "data", "-p", 1)
        self.tool(broker, "produce", "data", stdin=("x" * 100_000 + "\n") * 200)
        context = ssl.create_default_context(cafile=authority.certificate)
        before_mb = broker.memory_mb("RssAnon")
        with contextlib.ExitStack() as stalled:
            for _ in range(self.COUNT):
                consumer = stalled.enter_context(self.connect(tls_port, context))
                consumer.sendall(wire.request(wire.FETCH, 4, wire.fetch_body("data", 0, 0)))
                self.assertGreater(int.from_bytes(consumer.recv(4)), 10 * MIB)
            with wire.Client(tls_port) as reader, wire.Client(broker.port) as plain:
                reader.socket = context.wrap_socket(reader.socket, server_hostname="localhost")
                self.assertTrue(reader.fetch("data", 0, 0) == plain.fetch("data", 0, 0))
            growth_mb, peak_mb = broker.memory_mb("RssAnon") - before_mb, broker.memory_mb("VmHWM")
        print(f"{self.COUNT} stalled consumers took {growth_mb:.0f} MiB; the node's peak was {peak_mb:.0f} MiB")
        self.assertLess(peak_mb, BUDGET_MB)


class LargeInputs(FaultTest):
    def test_concurrent_requests_of_many_short_lines_stay_within_the_budget(self):
        *ports, rest = free_ports(3)
        broker = self.enterContext(Node("moldau", self.folder, {"moldau.rest.listener": f"http://127.0.0.1:{rest}"}, ports))
        self.until("the port is open", lambda: "HTTP producers on" in broker.said())
        self.tool(broker, "topic", "create", "lines", "-p", 1)

        def post(_):
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", rest, timeout=120)) as connection:
                connection.request("POST", "/topics/lines/lines", b"1\n" * 99_999)
                response = connection.getresponse()
                response.read()
                return response.status

        with ThreadPoolExecutor(16) as pool:
            statuses = set(pool.map(post, range(16)))
        self.assertEqual(statuses - {503}, {200})
        self.assertLess(broker.memory_mb("VmHWM"), 256)

    def test_produce_fails_if_a_line_does_not_fit_into_its_memory(self):
        broker = self.broker_on(self.folder).start()
        done = subprocess.run([os.environ["MOLDAU_BIN"], "-b", broker.bootstrap, "produce", "lines", "/dev/zero"],
                              preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_DATA, (128 * MIB, 128 * MIB)),
                              capture_output=True, text=True, timeout=60)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("/dev/zero: Cannot allocate memory", done.stderr)


if __name__ == "__main__":
    unittest.main()
