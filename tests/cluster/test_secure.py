"""Three nodes on which everything is encrypted survive the kill test; and the manual's steps for one node work."""

import os
import re
import socket
import ssl
import subprocess
import textwrap
import unittest
from pathlib import Path
from typing import Any

import test_failover
from testbed import certificates
from testbed.cases import FaultTest
from testbed.node import TEMPORARY_FOLDER, UNSAFE_FILE_SYSTEM
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.waiting import TIMEOUT_SECONDS

ROOT = Path(__file__).resolve().parents[2]
MODULES = "org.apache.kafka.common.security"


def serves(log: str) -> bool:
    """Probes can't log in, so readiness is read from the log."""
    return "data in " in log


class SecureFailover(test_failover.Failover):
    """Clients and replication use TLS and SCRAM; the quorum uses TLS with certificates, and PLAIN."""

    def setUp(self) -> None:
        super().setUp()
        self.authority = certificates.Authority(self.folder)
        self.login = ["security.protocol=SASL_SSL", f"ssl.ca.location={self.authority.certificate}",
                      "sasl.mechanism=SCRAM-SHA-512", "sasl.username=node", "sasl.password=node-secret"]
        os.environ["FAULT_LOAD_PROPERTIES"] = "\n".join(self.login)
        self.addCleanup(os.environ.pop, "FAULT_LOAD_PROPERTIES")

    def node(self, number: int, ports: list[int], properties: object = None, kind: str = "moldau") -> Any:
        login = 'required username="node" password="node-secret"'
        made = super().node(number, ports, {
            "listeners": f"SASL_SSL://127.0.0.1:{ports[0]},CONTROLLER://127.0.0.1:{ports[1]}",
            "advertised.listeners": f"SASL_SSL://127.0.0.1:{ports[0]}",
            "listener.security.protocol.map": "SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL",
            "security.inter.broker.protocol": "SASL_SSL",
            "ssl.keystore.location": self.authority.issue(f"node-{number}").pkcs12,
            "ssl.keystore.password": certificates.PASSWORD,
            "ssl.truststore.location": self.authority.certificate,
            "sasl.enabled.mechanisms": "SCRAM-SHA-512",
            "sasl.mechanism.inter.broker.protocol": "SCRAM-SHA-512",
            "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": f"{MODULES}.scram.ScramLoginModule {login};",
            "listener.name.controller.ssl.client.auth": "required",
            "listener.name.controller.sasl.enabled.mechanisms": "PLAIN",
            "sasl.mechanism.controller.protocol": "PLAIN",
            "listener.name.controller.plain.sasl.jaas.config":
                f'{MODULES}.plain.PlainLoginModule {login} user_node="node-secret";',
            "moldau.initial.user": "node",
            "moldau.initial.password": "node-secret",
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:node",
        }, kind)
        made.is_ready = lambda: serves(made.said())
        made.ready_seconds = TIMEOUT_SECONDS
        made.metadata = lambda: self.active_brokers(made)
        return made

    def active_brokers(self, node: Any) -> set[int]:
        described = self.tool(node, "--output", "json", "cluster", "describe").json
        return {one["id"] for one in described["brokers"] if not one["fenced"]}

    def tool(self, broker: Any, *words: object, stdin: str = "") -> Any:
        return super().tool(broker, *(f"-X{one}" for one in self.login), *words, stdin=stdin)


class Guide(FaultTest):
    """Runs the commands of "Set up a node by hand" in their order; only the ports are free ones."""

    def setUp(self) -> None:
        super().setUp()
        text = (ROOT / "docs" / "reference" / "security.md").read_text()
        text = text.split("\n## Set up a node by hand\n")[1].split("\n## ")[0]
        self.ports = free_ports(3)
        written = {f":{19092 + number}": f":{port}" for number, port in enumerate(self.ports)}
        text = re.sub(r":1909[234]\b", lambda found: written[found[0]], text)
        file = re.compile(r"<!-- file: (\S+) -->\n((?:\n|    .+\n)+)")
        for name, block in file.findall(text):
            (self.folder / name).write_text(textwrap.dedent(block))
        self.sections = dict(re.findall(r"^### (.+?)\n(.*?)(?=^### |\Z)", file.sub("", text), re.MULTILINE | re.DOTALL))
        self.environment = {**os.environ, "PATH": f"{Path(os.environ['MOLDAU_BIN']).parent}:{os.environ['PATH']}"}

    def follow(self, section: str) -> str:
        """Returns all that the section's commands print."""
        printed = ""
        for line in re.findall(r"^    (.+)$", self.sections.pop(section).replace("\\\n", ""), re.MULTILINE):
            if "moldau start " in line:
                self.start(line)
                continue
            done = subprocess.run(["bash", "-c", line], cwd=self.folder, env=self.environment, capture_output=True,
                                  text=True, timeout=TIMEOUT_SECONDS, check=False)
            self.assertEqual(done.returncode != 0, line.endswith("# fails"), f"{line}\n{done.stdout}{done.stderr}")
            printed += done.stdout + done.stderr
        return printed

    def start(self, line: str) -> None:
        log = self.folder / "node.log"
        with log.open("wb") as out:
            process = subprocess.Popen(["bash", "-c", f"exec env {line} --override moldau.admin.port=-1"], cwd=self.folder,
                                       env=self.environment, stdout=out, stderr=out, stdin=subprocess.DEVNULL,
                                       preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.until("the node serves", lambda: process.poll() is not None or serves(log.read_text()))
        self.assertIsNone(process.poll(), log.read_text())
        self.assertNotRegex(log.read_text(), f"(?i)warn(?!.*({UNSAFE_FILE_SYSTEM}|{TEMPORARY_FOLDER}))")

    def serves_the_certificate_in_the_file(self) -> bool:
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.verify_flags |= ssl.VERIFY_X509_STRICT  # The default of Python 3.13.
        with socket.create_connection(("localhost", self.ports[0]), timeout=TIMEOUT_SECONDS) as plain, \
                context.wrap_socket(plain, server_hostname="localhost") as secure:
            return secure.getpeercert(binary_form=True) == ssl.PEM_cert_to_DER_cert((self.folder / "node.crt").read_text())

    def internal_listener_serves(self, name: str) -> bool:
        """Whether a certificate of the page's authority for `name` gets a response to ApiVersions."""
        certificates.openssl("req", "-x509", *certificates.NEW_KEY, "-subj", f"/CN={name}", "-CA", self.folder / "ca.crt",
                             "-CAkey", self.folder / "ca.key", "-keyout", self.folder / "x.key",
                             "-out", self.folder / "x.crt")
        context = ssl.create_default_context(cafile=self.folder / "ca.crt")
        context.load_cert_chain(self.folder / "x.crt", self.folder / "x.key")
        with socket.create_connection(("localhost", self.ports[2]), timeout=TIMEOUT_SECONDS) as plain, \
                context.wrap_socket(plain, server_hostname="localhost") as secure:
            try:
                secure.sendall(bytes.fromhex("0000000a 0012 0000 00000001 ffff"))
                return bool(secure.recv(4))
            except (ConnectionError, ssl.SSLError):
                return False

    def test_secure_a_cluster(self) -> None:
        self.follow("Make certificates")
        self.follow("Start the node")
        self.assertEqual([self.internal_listener_serves(name) for name in ("node", "admin")], [True, False])
        self.follow("Connect")
        printed = self.follow("Add a user")
        self.assertRegex(printed, r"shop +SCRAM-SHA-512 +4096")
        self.assertEqual(printed.count("first order"), 1)
        self.follow("Renew a certificate")
        self.until("the new certificate is served", self.serves_the_certificate_in_the_file)
        self.assertIn("Invalid username or password", self.follow("Remove a user"))
        self.assertEqual(self.sections, {})
        self.assertNotIn("-secret", (self.folder / "node.log").read_text())


if __name__ == "__main__":
    unittest.main()
