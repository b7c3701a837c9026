"""https and basic authentication on workers' REST and on a broker's admin port, and the guard of all four HTTP ports."""

import base64
import http.client
import json
import os
import socket
import ssl
import subprocess
import unittest
from typing import Any

from testbed.cases import FaultTest
from testbed.certificates import PASSWORD, Authority
from testbed.ports import free_port, free_ports
from testbed.process import die_with_parent
from testbed.worker import FILE_SINK, Worker

EXTENSION = "org.apache.kafka.connect.rest.basic.auth.extension"
USER = "alice:tr0ub4dor"


class Https(FaultTest):
    def setUp(self) -> None:
        super().setUp()
        self.authority = Authority(self.folder / "certificates")
        self.identity = self.authority.issue("node")
        self.users = self.folder / "users.properties"
        self.users.write_text(USER.replace(":", "=") + "\n")

    def send(self, port: int, method: str, path: str, user: str = "", body: Any = None,
             headers: dict[str, str] | None = None) -> tuple[int, str]:
        """The status is 0 while nothing listens."""
        trust = ssl.create_default_context(cafile=self.authority.certificate)
        trust.load_cert_chain(self.identity.pem)
        connection = http.client.HTTPSConnection("127.0.0.1", port, timeout=95, context=trust)
        headers = (headers or {}) | ({"Authorization": "Basic " + base64.b64encode(user.encode()).decode()} if user else {})
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read().decode()
        except ConnectionRefusedError:
            return 0, ""
        finally:
            connection.close()

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([os.environ["MOLDAU_BIN"], *words], capture_output=True, text=True, timeout=120, check=False)

    def test_workers_forward_over_https_and_need_a_password_or_a_signature(self) -> None:
        broker = self.broker_on(self.folder / "broker", {"offsets.topic.num.partitions": 1})
        broker.start()
        jaas = self.folder / "jaas.conf"
        jaas.write_text(f'KafkaConnect {{\n  {EXTENSION}.PropertyFileLoginModule required file="{self.users}";\n}};\n')
        stores = {"ssl.keystore.location": self.identity.pkcs12, "ssl.keystore.password": PASSWORD,
                  "ssl.truststore.location": self.authority.certificate, "ssl.client.auth": "required"}
        # One worker is configured as Kafka Connect is, the other in the short way.
        styles: list[dict[str, Any]] = [
            {f"listeners.https.{key}": value for key, value in stores.items()}
            | {"rest.extension.classes": f"{EXTENSION}.BasicAuthSecurityRestExtension"},
            stores | {"moldau.rest.users.file": self.users}]
        ports = free_ports(2)
        for port, style in zip(ports, styles, strict=True):
            style["listeners"] = f"https://127.0.0.1:{port}"
            worker = Worker("moldau", self.folder, broker.bootstrap, port, "g", style)
            self.addCleanup(worker.kill)
            worker.launch(environment={"KAFKA_OPTS": f"-Xmx1g -Djava.security.auth.login.config={jaas}"})

            def is_ready(worker: Worker = worker) -> bool:
                worker.check_alive()
                return "REST is at https://" in worker.log_tail()

            self.until("the worker is ready", is_ready)
            for user in ("", "alice:wrong", "eve:tr0ub4dor"):
                self.assertEqual(401, self.send(port, "GET", "/connectors", user)[0])
            self.assertEqual(401, self.send(port, "POST", "/connectors/x%2Ftasks/restart")[0])

        # The second worker follows: it forwards with the user's password, and signs its connector's tasks.
        for name in ("a", "b"):
            config = {"connector.class": FILE_SINK, "topics": "t", "file": str(self.folder / name)}

            def is_created(name: str = name, config: dict[str, str] = config) -> bool:
                status, text = self.send(ports[1], "PUT", f"/connectors/{name}/config", USER, config)
                self.assertIn(status, (200, 201, 409), text)
                return status != 409

            self.until("the connector is created", is_created)

        def runs_on_both() -> bool:
            found = json.loads(self.send(ports[0], "GET", "/connectors?expand=status", USER)[1])
            statuses = [one["status"] for one in found.values() if "status" in one]
            return (len({one["connector"]["worker_id"] for one in statuses}) == 2
                    and [task["state"] for one in statuses for task in one["tasks"]] == ["RUNNING"] * 2)

        self.until("each worker runs a connector, whose task runs", runs_on_both)
        forged = {"X-Connect-Authorization": "AAAA", "X-Connect-Request-Signature-Algorithm": "HmacSHA256"}
        self.assertEqual(400, self.send(ports[0], "POST", "/connectors/a/tasks", body=[])[0])
        self.assertEqual(403, self.send(ports[0], "POST", "/connectors/a/tasks", body=[], headers=forged)[0])

        trusting = ("connect", "list", "-w", f"https://127.0.0.1:{ports[1]}",
                    "-X", f"ssl.ca.location={self.authority.certificate}")
        certified = (*trusting, "-X", f"ssl.keystore.location={self.identity.pem}")
        self.assertEqual(["a", "b"], sorted(self.command(*certified, "--user", USER).stdout.split()))
        self.assertIn("give --user", self.command(*certified).stderr)
        self.assertIn("requires a client certificate", self.command(*trusting).stderr)
        self.assertIn("needs TLS", self.command("connect", "list", "-w", f"http://127.0.0.1:{ports[1]}").stderr)

    def test_a_worker_without_its_users_does_not_start(self) -> None:
        self.users.write_text("# nobody\n")
        file = self.folder / "worker.properties"
        for line, cause in ((f"rest.extension.classes={EXTENSION}.BasicAuthSecurityRestExtension", "there are no users"),
                            (f"moldau.rest.users.file={self.users}", "has no users")):
            file.write_text(f"bootstrap.servers=127.0.0.1:{free_port()}\n{line}\n")
            done = self.command("connect", "standalone", str(file))
            self.assertEqual(1, done.returncode)
            self.assertIn(cause, done.stderr)

    def test_the_admin_port_keeps_metrics_behind_a_password(self) -> None:
        port = free_port()
        self.broker_on(self.folder / "broker", {
            "moldau.admin.port": port, "moldau.admin.users.file": self.users,
            "moldau.admin.ssl.keystore.location": self.identity.pem}).start()
        self.until("the broker is healthy", lambda: self.send(port, "GET", "/healthz")[0] == 200)
        self.assertEqual([401, 401, 200], [self.send(port, "GET", "/metrics", user)[0] for user in ("", "alice:x", USER)])

    def test_rest_does_not_start_if_it_would_admit_the_wrong_certificates(self) -> None:
        broker = self.broker_on(self.folder / "broker").start()
        keys = {"listeners.https.ssl.keystore.location": self.identity.pem,
                "ssl.truststore.location": self.authority.certificate}
        for name, cause in (("listeners.https.ssl.client.auth", "needs ssl.truststore.location"),
                            ("listener.https.ssl.client.auth", "would have no effect")):
            port = free_port()
            worker = Worker("moldau", self.folder, broker.bootstrap, port,
                            properties=keys | {"listeners": f"https://127.0.0.1:{port}", name: "required"})
            self.addCleanup(worker.kill)
            self.assertEqual(1, worker.launch().wait_for_exit())
            self.assertIn(cause, worker.log_tail())
        file = self.folder / "tls.properties"
        file.write_text(f"ssl.keystore.location={self.identity.pem}\nssl.client.auth=required\n")
        done = self.command("console", "-b", broker.bootstrap, "--listen", "127.0.0.1:0", "--tls", str(file))
        self.assertIn("needs ssl.truststore.location", done.stderr)


class Guard(FaultTest):
    """The same requests go to the admin port, the registry, Connect's REST and the console."""

    def start_ports(self) -> dict[str, tuple[int, str]]:
        """Each port, with a path that it serves."""
        name, password = USER.split(":")
        self.hashed = subprocess.run(["openssl", "passwd", "-6", password], capture_output=True, text=True,
                                     check=True).stdout.strip()
        users = self.folder / "users.properties"
        users.write_text(f"{name}={self.hashed}\n")
        admin, registry, rest, console = free_ports(4)
        broker = self.broker_on(self.folder / "broker", {
            "moldau.admin.port": admin, "moldau.admin.users.file": users, "moldau.schema.registry.users.file": users,
            "moldau.schema.registry.listener": f"http://127.0.0.1:{registry}",
            "moldau.schema.registry.replication.factor": 1}).start()
        worker = Worker("moldau", self.folder, broker.bootstrap, rest, properties={"moldau.rest.users.file": users})
        self.addCleanup(worker.kill)
        worker.launch()
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], "console", "-b", broker.bootstrap, "--users", users,
                                    "--listen", f"127.0.0.1:{console}"], preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return {"admin": (admin, "/metrics"), "registry": (registry, "/subjects"), "rest": (rest, "/connectors"),
                "console": (console, "/")}

    def status(self, port: int, line: str, user: str = USER, body: str = "", announced: int = 0) -> int:
        """The first status, or 0 while nothing listens. With `announced`, the body is never sent."""
        try:
            connection = socket.create_connection(("127.0.0.1", port), timeout=95)
        except ConnectionRefusedError:
            return 0
        self.addCleanup(connection.close)
        headers = ["Host: localhost", "Content-Type: application/json", f"Content-Length: {announced or len(body)}"]
        headers += ["Expect: 100-continue"] if announced else []
        headers += ["Authorization: Basic " + base64.b64encode(user.encode()).decode()] if user else []
        connection.sendall("\r\n".join([f"{line} HTTP/1.1", *headers, "", body]).encode())
        with connection.makefile("rb") as response:
            return int(response.readline().split()[1])

    def check_port(self, port: int, path: str) -> None:
        # The route decides how a body is checked. The admin port has no POST route.
        routes = {"/metrics": "GET /metrics", "/subjects": "POST /subjects/a", "/": "POST /api/records"}
        get, post = f"GET {path}", routes.get(path, f"POST {path}")
        self.until("the hashed password is accepted", lambda: self.status(port, get) == 200)
        self.assertEqual(401, self.status(port, get, f"alice:{self.hashed}"))
        self.assertEqual(401, self.status(port, post, "", announced=1_000_000))
        self.assertEqual(400, self.status(port, post, body='{"name":' + "[" * 200_000 + "]" * 200_000 + ',"config":{}}'))
        self.assertEqual(413, self.status(port, post, body="[" + "0," * 300_000 + "0]"))
        self.assertEqual({100, 503}, {self.status(port, post, announced=1_000_000) for _ in range(24)})
        self.assertEqual(200, self.status(port, get))
        self.assertTrue(any(self.status(port, get, f"alice:{guess}") == 429 for guess in range(100)))

    def test_every_port_has_the_same_guard(self) -> None:
        ports = self.start_ports()
        rest = ports["rest"][0]
        self.until("the worker is ready", lambda: self.status(rest, "GET /connectors") == 200)
        sink = {"connector.class": FILE_SINK, "topics": "t", "file": str(self.folder / "out")}
        for more in ({f"key.{number}": "" for number in range(10_000)}, {"key": "x" * (2 << 20)}):
            for line in ("PUT /connectors/a/config", f"PUT /connector-plugins/{FILE_SINK}/config/validate"):
                self.assertEqual(400, self.status(rest, line, body=json.dumps(sink | more)))
        for name, (port, path) in ports.items():
            with self.subTest(name):
                self.check_port(port, path)


if __name__ == "__main__":
    unittest.main()
