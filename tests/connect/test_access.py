"""Access to a worker's REST, the address that it announces, and the certificates that the search sink trusts."""

import http.client
import http.server
import json
import socket
import ssl
import subprocess
import threading
import unittest
from pathlib import Path
from typing import Any

from testbed.cases import FaultTest
from testbed.ports import free_ports
from testbed.worker import FILE_SINK, Worker

SEARCH = "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector"
SECRET = "tr0ub4dor"


class Cluster(http.server.BaseHTTPRequestHandler):
    """Stands in for a search cluster that has no rights for bulk requests."""

    def do_GET(self) -> None:
        self.send_response(403 if self.command == "POST" else 200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    do_HEAD = do_POST = do_GET

    def log_message(self, *_: Any) -> None:
        pass


class Access(FaultTest):
    def setUp(self) -> None:
        super().setUp()
        self.broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": 1})
        self.broker.start()
        self.port, self.admin_port = free_ports(2)

    def start(self, properties: dict[str, Any]) -> Worker:
        worker = Worker("moldau", self.folder, self.broker.bootstrap, self.port, properties=properties)
        self.addCleanup(worker.kill)
        return worker.launch().wait_until_ready()

    def send(self, method: str, path: str, headers: dict[str, str], port: int = 0) -> http.client.HTTPResponse:
        connection = http.client.HTTPConnection("127.0.0.1", port or self.port, timeout=60)
        self.addCleanup(connection.close)
        config = {"connector.class": FILE_SINK, "topics": "t", "file": str(self.folder / "out")}
        connection.request(method, path, json.dumps(config) if method == "PUT" else None, headers)
        return connection.getresponse()

    def serve(self, tls: ssl.SSLContext | None = None) -> int:
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Cluster)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.server_close)
        self.addCleanup(server.shutdown)
        return server.server_port

    def certificate(self, name: str) -> tuple[Path, Path]:
        paths = self.folder / f"{name}.crt", self.folder / f"{name}.key"
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                        "-days", "2", "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1",
                        "-out", paths[0], "-keyout", paths[1]], check=True, capture_output=True)
        return paths

    def test_a_worker_on_every_address_warns_and_announces_a_usable_one(self) -> None:
        worker = self.start({"listeners": f"http://:{self.port}", "lisenters": "x"})
        self.until("the address is announced", lambda: f"REST is at http://localhost:{self.port}\n" in worker.log_tail())
        self.assertIn("REST is open on every address", worker.log_tail())
        self.assertIn("lisenters is ignored", worker.log_tail())
        self.assertEqual(200, self.send("GET", "/admin/loggers", {}).status)

    def test_a_worker_on_loopback_refuses_host_names_that_are_not_its_own(self) -> None:
        worker = self.start({"access.control.allow.origin": "https://ui.example.org"})
        rebound = {"Host": f"elsewhere.example:{self.port}", "Origin": f"http://elsewhere.example:{self.port}"}
        self.assertEqual(403, self.send("PUT", "/connectors/out/config", rebound).status)
        self.assertEqual(403, self.send("GET", "/connectors", {"Host": "elsewhere.example"}).status)
        self.assertEqual([], worker.ask("GET", "/connectors").json)
        for host in (f"localhost:{self.port}", "[::1]:1", socket.gethostname(), "ui.example.org"):
            self.assertEqual(200, self.send("GET", "/connectors", {"Host": host}).status, host)

    def test_origins_admin_listeners_and_headers_are_honoured(self) -> None:
        worker = self.start({
            "access.control.allow.origin": "https://*.example.org", "access.control.allow.methods": "GET,PUT",
            "admin.listeners": f"http://127.0.0.1:{self.admin_port}",
            "response.http.headers.config": 'add X-Frame-Options: DENY, "set Cache-Control: no-cache, no-store", '
                                            'addDate Expires: 1000'})
        self.assertNotIn("every address", worker.log_tail())
        path = "/connectors/out/config"
        for origin in ("http://elsewhere.example", "null", "https://example.org.evil.example"):
            refused = self.send("PUT", path, {"Origin": origin, "Content-Type": "text/plain"})
            self.assertEqual((403, None), (refused.status, refused.getheader("Access-Control-Allow-Origin")))
        self.assertEqual([], worker.ask("GET", "/connectors").json)
        friend = {"Origin": "https://ui.example.org"}
        self.assertEqual("GET,PUT", self.send("OPTIONS", path, friend).getheader("Access-Control-Allow-Methods"))
        made = self.send("PUT", path, friend)
        self.assertEqual((201, friend["Origin"]), (made.status, made.getheader("Access-Control-Allow-Origin")))
        self.assertEqual(200, self.send("PUT", path, {"Origin": f"http://127.0.0.1:{self.port}"}).status)

        missing = self.send("GET", "/admin/loggers", {})
        self.assertEqual(404, missing.status)
        for response in (made, missing):
            self.assertEqual("DENY", response.getheader("X-Frame-Options"))
            self.assertEqual("no-cache, no-store", response.getheader("Cache-Control"))
            self.assertRegex(response.getheader("Expires", ""), r"^\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d GMT$")
        self.assertEqual(200, self.send("GET", "/admin/loggers", {}, self.admin_port).status)
        self.assertEqual(404, self.send("GET", "/connectors", {}, self.admin_port).status)

    def test_passwords_inside_urls_are_in_no_response_and_no_log_line(self) -> None:
        worker = self.start({"moldau.log.level": "debug", "key.converter": "StringConverter",
                             "value.converter.schemas.enable": "false"})
        self.tool(self.broker, "topic", "create", "t")
        self.tool(self.broker, "produce", "t", "-K", ":", stdin='a:{"n":1}\n')
        config = {"connector.class": SEARCH, "topics": "t", "name": "s"}
        worker.create("s", config | {"connection.url": f"http://ada:{SECRET}@127.0.0.1:{self.serve()}"})
        self.until("the task fails", lambda: "FAILED" in worker.ask("GET", "/connectors/s/status").text)
        shown = worker.ask("GET", "/connectors/s/config").json
        self.assertIn("ada:[hidden]@", shown["connection.url"])
        self.assertEqual(200, worker.ask("PUT", "/connectors/s/config", shown).status)
        self.assertEqual(400, worker.ask("PUT", "/connectors/copy/config", shown | {"name": "copy"}).status)
        said = [worker.ask("GET", path).text for path in ("/connectors?expand=info&expand=status", "/connectors/s/tasks")]
        sql = {"connector.class": "JdbcSourceConnector", "name": "s", "mode": "bulk", "connection.attempts": "1"}
        for base, url in ((config, f"ftp://ada:{SECRET}@127.0.0.1"),
                          (config, f"http://ada:{SECRET}@127.0.0.1:{self.admin_port}"),
                          (sql, f"jdbc:nothing://127.0.0.1/shop?password={SECRET}"),
                          (sql, f"jdbc:postgresql://127.0.0.1:{self.admin_port}/shop?user=ada&password={SECRET}")):
            wrong = base | {"connection.url": url}
            kind = wrong["connector.class"]
            said.append(worker.ask("PUT", f"/connector-plugins/{kind}/config/validate", wrong).text)
            said.append(worker.ask("PUT", "/connectors/s/config", wrong).text)
        for text in [*said, worker.log.read_text()]:
            self.assertNotIn(SECRET, text)

    def test_the_search_sink_trusts_its_truststore_and_shows_its_certificate(self) -> None:
        worker = self.start({})
        server, client, stranger = (self.certificate(name) for name in ("server", "client", "stranger"))
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=client[0])
        tls.load_cert_chain(*server)
        tls.verify_mode, tls.maximum_version = ssl.CERT_REQUIRED, ssl.TLSVersion.TLSv1_2
        config = {"connector.class": SEARCH, "topics": "t", "name": "s", "connection.timeout.ms": "30000",
                  "max.retries": "0", "connection.url": f"https://127.0.0.1:{self.serve(tls)}"}
        # In a properties file, PEM has no line breaks.
        keystore = {"keystore.certificate.chain": client[0].read_text().replace("\n", " "),
                    "keystore.key": client[1].read_text()}

        def connects(more: dict[str, str]) -> bool:
            given = config | {f"elastic.https.ssl.{key}": text for key, text in more.items()}
            return bool(worker.ask("PUT", f"/connector-plugins/{SEARCH}/config/validate", given).json["error_count"] == 0)

        trusting = {"truststore.location": str(server[0])}
        self.assertTrue(connects(keystore | trusting))
        self.assertTrue(connects(keystore | {"truststore.certificates": server[0].read_text()}))
        self.assertFalse(connects(trusting))
        self.assertFalse(connects(keystore))
        self.assertFalse(connects(keystore | {"truststore.location": str(stranger[0])}))
        self.assertFalse(connects(keystore | trusting | {"enabled.protocols": "TLSv1.3"}))


if __name__ == "__main__":
    unittest.main()
