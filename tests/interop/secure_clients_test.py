"""The Java, Python, Go and Node clients and kcat over SASL_SSL, with every mechanism. Needs MOLDAU_BIN.

The broker's directory is formatted by `kafka-storage format --add-scram`, and its other SCRAM users come from
`kafka-configs`. Tokens come from an identity provider in this process.
"""

import http.client
import os
import re
import shutil
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from typing import Any

from testbed import certificates, install
from testbed.identity import IdentityProvider
from testbed.kafka_tools import Tools
from testbed.node import Node, new_cluster_id
from testbed.ports import free_ports

HERE = Path(__file__).resolve().parent
SECONDS = 120
MODULES = "org.apache.kafka.common.security"
LOGINS = {"PLAIN": ("pat", "plain secret"), "SCRAM-SHA-256": ("sam", "scram-secret"),
          "SCRAM-SHA-512": ("first", "first-secret"), "OAUTHBEARER": ("service", "client-secret")}


class SecureClients(unittest.TestCase):
    folder: Path
    provider: IdentityProvider
    authority: Any
    broker: Any
    java: Any
    bootstrap: str
    admin_port: int

    @classmethod
    def setUpClass(cls) -> None:
        install.ensure("java", "python", "node", "go-secure", "kcat")
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-secure-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.provider = IdentityProvider(cls.folder / "provider.key", cls.addClassCleanup)
        cls.authority = certificates.Authority(cls.folder)
        cls.start_broker()
        os.environ["JAVA_TOOL_OPTIONS"] = f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={cls.provider.url}/token"
        cls.java = Tools()
        cls.addClassCleanup(cls.java.close)
        cls.configure_user("sam", "--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=scram-secret]")

    @classmethod
    def start_broker(cls) -> None:
        plain, controller, secure, cls.admin_port = free_ports(4)
        cls.bootstrap = f"localhost:{secure}"
        listeners = f"PLAINTEXT://127.0.0.1:{plain},CLIENT://{cls.bootstrap}"
        formatter = Node("kafka", cls.folder / "broker", {}, (plain, controller))
        formatter.format_with_kafka("--standalone", "-t", new_cluster_id(), "--add-scram",
                                    "SCRAM-SHA-512=[name=first,password=first-secret]")
        cls.broker = formatter.reopened_as("moldau", {
            "listeners": f"PLAINTEXT://127.0.0.1:{plain},CLIENT://127.0.0.1:{secure},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CLIENT:SASL_SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PKCS12",
            "ssl.keystore.location": cls.authority.issue("broker").pkcs12,
            "ssl.keystore.password": certificates.PASSWORD,
            "sasl.enabled.mechanisms": ",".join(LOGINS),
            "listener.name.client.plain.sasl.jaas.config":
                f'{MODULES}.plain.PlainLoginModule required user_pat="plain secret";',
            "listener.name.client.oauthbearer.sasl.server.callback.handler.class":
                f"{MODULES}.oauthbearer.OAuthBearerValidatorCallbackHandler",
            "sasl.oauthbearer.jwks.endpoint.url": f"{cls.provider.url}/keys",
            "sasl.oauthbearer.expected.issuer": cls.provider.url,
            "sasl.oauthbearer.expected.audience": "kafka",
            "listener.name.client.scram-sha-256.connections.max.reauth.ms": "600000",
            "num.partitions": "1",
            "moldau.admin.port": cls.admin_port,
            "moldau.log.level": "debug",
        })
        cls.addClassCleanup(cls.broker.kill)
        cls.broker.start()

    @classmethod
    def java_config(cls, mechanism: str, secret: str = "") -> list[str]:
        user, right = LOGINS[mechanism]
        lines = {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism, "ssl.truststore.type": "PEM",
                 "ssl.truststore.location": cls.authority.certificate}
        if mechanism == "OAUTHBEARER":
            login = f'oauthbearer.OAuthBearerLoginModule required clientId="{user}" clientSecret="{right}"'
            lines["sasl.login.callback.handler.class"] = f"{MODULES}.oauthbearer.OAuthBearerLoginCallbackHandler"
            lines["sasl.oauthbearer.token.endpoint.url"] = f"{cls.provider.url}/token"
        else:
            module = "plain.PlainLoginModule" if mechanism == "PLAIN" else "scram.ScramLoginModule"
            login = f'{module} required username="{user}" password="{secret or right}"'
        lines["sasl.jaas.config"] = f"{MODULES}.{login};"
        path = cls.folder / "client.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in lines.items()))
        return ["--bootstrap-server", cls.bootstrap, "--command-config", str(path)]

    @classmethod
    def configure_user(cls, user: str, *words: str) -> str:
        return str(cls.java.must("configs", *cls.java_config("SCRAM-SHA-512"), "--entity-type", "users",
                                 "--entity-name", user, *words))

    def new_topic(self, client: str, mechanism: str) -> str:
        topic = f"{client}-{mechanism}"
        subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "--timeout", "60000", "topic", "create",
                        topic], check=True, capture_output=True, timeout=SECONDS)
        return topic

    def check_client(self, name: str, *command: str | Path) -> None:
        def run(mechanism: str, secret: str, topic: str) -> subprocess.CompletedProcess[str]:
            words = [*command, self.bootstrap, self.authority.certificate, mechanism, LOGINS[mechanism][0], secret, topic]
            return subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)

        for mechanism, (_, password) in LOGINS.items():
            with self.subTest(mechanism):
                topic = self.new_topic(name, mechanism)
                done = run(mechanism, self.provider.token() if mechanism == "OAUTHBEARER" else password, topic)
                self.assertEqual(done.stdout, f"{topic}\n", done.stderr + self.broker.log_tail(20))
        self.assertIn("Invalid username or password", run("SCRAM-SHA-256", "wrong", "none").stderr)

    def tearDown(self) -> None:
        log = self.broker.log.read_text()
        for secret in (certificates.PASSWORD, "eyJhbGci", *(password for _, password in LOGINS.values())):
            self.assertNotIn(secret, log)

    def test_python(self) -> None:
        self.check_client("python", install.PYTHON, HERE / "clients" / "secure_confluent.py")

    def test_go(self) -> None:
        self.check_client("go", install.PEERS / "go-secure")

    def test_node(self) -> None:
        self.check_client("node", install.node(), "--no-warnings", HERE / "clients" / "secure_kafkajs.js",
                          install.PEERS / "node" / "node_modules")

    def test_java(self) -> None:
        for mechanism in LOGINS:
            with self.subTest(mechanism):
                topic = self.new_topic("java", mechanism)
                self.java.must("console-producer", *self.java_config(mechanism), "--topic", topic, stdin=f"{topic}\n")
                read = self.java.must("console-consumer", *self.java_config(mechanism), "--topic", topic,
                                      "--from-beginning", "--max-messages", "1")
                self.assertEqual(read.strip(), topic)
        status, output, errors = self.java.run("topics", *self.java_config("SCRAM-SHA-512", "wrong"), "--list")
        self.assertNotEqual(status, 0)
        self.assertIn("Invalid username or password", output + errors)

    def test_java_authenticates_again(self) -> None:
        broker = ("--bootstrap-server", self.broker.bootstrap, "--alter", "--entity-type", "brokers", "--entity-name", "1")
        setting = "listener.name.client.plain.connections.max.reauth.ms"
        self.java.must("configs", *broker, "--add-config", f"{setting}=500")
        self.addCleanup(self.java.must, "configs", *broker, "--delete-config", setting)
        topic = self.new_topic("renewing", "PLAIN")
        deadline = time.monotonic() + SECONDS
        while self.renewals() == 0:
            self.assertLess(time.monotonic(), deadline, self.broker.log_tail(20))
            self.assertIn("20 records sent", self.java.must(
                "producer-perf", *self.java_config("PLAIN"), "--topic", topic, "--num-records", "20", "--record-size",
                "10", "--throughput", "10"))

    def renewals(self) -> int:
        connection = http.client.HTTPConnection("127.0.0.1", self.admin_port, timeout=SECONDS)
        self.addCleanup(connection.close)
        connection.request("GET", "/metrics")
        page = connection.getresponse().read().decode()
        return int(re.findall(r"^kafka\w+_successful_reauthentication_total (\d+)", page, re.MULTILINE)[0])

    def test_kcat_whose_librdkafka_repeats_the_nonce(self) -> None:
        properties = ("security.protocol=SASL_SSL", f"ssl.ca.location={self.authority.certificate}",
                      "sasl.mechanism=SCRAM-SHA-512", "sasl.username=first", "sasl.password=first-secret")
        done = subprocess.run(["kcat", "-b", self.bootstrap, "-L", "-m", "60", *(f"-X{one}" for one in properties)],
                              capture_output=True, text=True, timeout=SECONDS, check=False)
        self.assertIn(f"broker 1 at {self.bootstrap}", done.stdout, done.stderr)

    def test_kafka_configs_describes_and_deletes_users(self) -> None:
        self.configure_user("brief", "--alter", "--add-config", "SCRAM-SHA-512=[password=brief-secret]")
        self.assertIn("SCRAM-SHA-512=iterations=4096", self.configure_user("brief", "--describe"))
        self.configure_user("brief", "--alter", "--delete-config", "SCRAM-SHA-512")
        self.assertNotIn("iterations", self.configure_user("brief", "--describe"))

    def test_the_tool_reads_javas_properties(self) -> None:
        for mechanism in LOGINS:
            done = subprocess.run([os.environ["MOLDAU_BIN"], *self.java_config(mechanism), "user", "list", "sam"],
                                  capture_output=True, text=True, timeout=SECONDS, check=False)
            self.assertEqual(done.stdout.split()[3:], ["sam", "SCRAM-SHA-256", "8192"], done.stderr)


if __name__ == "__main__":
    unittest.main()
