"""Java's client and librdkafka log in with Kerberos, and our client does so at Apache Kafka."""

import subprocess

import test_kerberos
from testbed.java import JVM, kafka_command
from testbed.node import Node
from testbed.process import write_properties


class OtherClients(test_kerberos.WithKdc):
    def jvm(self):
        return [*JVM, f"-Djava.security.krb5.conf={self.kdc.config}"]

    def output_of(self, command, stdin=""):
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_java_produces_through_reauthentications(self):
        node = self.broker({"connections.max.reauth.ms": 1500, "moldau.audit.dir": self.folder / "audit"}).start()
        file = self.folder / "client.properties"
        write_properties(file, {"bootstrap.servers": self.secure, "security.protocol": "SASL_PLAINTEXT",
                                "sasl.kerberos.service.name": "kafka", "sasl.jaas.config": self.kdc.jaas("alice")})
        self.output_of(kafka_command("org.apache.kafka.tools.ProducerPerformance", "--topic", "t", "--num-records", 60,
                                     "--record-size", 8, "--throughput", 10, "--command-config", file, jvm=self.jvm()))
        self.assertEqual(len(self.tool(node, "consume", "t", "-e").lines), 60)
        self.assertRegex((self.folder / "audit/logins.jsonl").read_text(),
                         r'"User:alice".*"GSSAPI","reauthentication":true')
        self.assertNotIn("failed authentication", node.said())

    def test_librdkafka_produces_and_consumes(self):
        self.broker().start()
        kcat = ["kcat", "-b", self.secure, "-t", "t", *test_kerberos.flags(self.with_keytab("alice"))]
        self.output_of([*kcat, "-P"], "one\ntwo\n")
        self.assertEqual(self.output_of([*kcat, "-C", "-e"]), "one\ntwo\n")

    def test_our_client_logs_in_at_apache_kafka(self):
        ours = self.broker()
        kafka = Node("kafka", self.folder / "kafka", ours.properties | {"sasl.kerberos.service.name": "kafka"},
                     (ours.port, ours.controller_port), ready_seconds=120)
        kafka.jvm = self.jvm()
        self.enterContext(kafka)
        self.assert_works(self.client(self.with_keytab("alice"), "produce", "t", stdin="one\n"))
        self.assertEqual(self.client(self.with_keytab("alice"), "consume", "t", "-e").lines, ["one"])
