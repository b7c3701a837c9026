"""Runs the image of the portable archive with runc. Needs root. image.py names the variables that save the builds."""

import base64
import json
import shutil
import signal
import sqlite3
import subprocess
import tempfile
import unittest
from contextlib import closing
from pathlib import Path

from testbed import ROOT
from testbed.waiting import wait_until

from tests.packaging.install.support import read_yaml, run
from tests.platforms import roots
from tests.platforms.image import find_or_build_image
from tests.platforms.runc import DATA, Container, Engine

MEBIBYTE = 2**20
HEALTH = "moldau-container health"
BUILD_IMAGE = ROOT / "packaging/container/build.sh"
# The single node of the compose examples for the image apache/kafka.
APACHE_EXAMPLE = {
    "CLUSTER_ID": "4L6g3nShT-eMCtK--X86sw",
    "KAFKA_NODE_ID": 1,
    "KAFKA_PROCESS_ROLES": "broker,controller",
    "KAFKA_LISTENERS": "CONTROLLER://:29093,PLAINTEXT_HOST://:9092,PLAINTEXT://:19092",
    "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT_HOST://localhost:9092,PLAINTEXT://broker:19092",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "PLAINTEXT",
    "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@broker:29093",
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": 0,
    "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": 1,
    "KAFKA_TRANSACTION_STATE_LOG_REPLICATION_FACTOR": 1,
    "KAFKA_TRANSACTION_STATE_LOG_MIN_ISR": 1,
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR": 1,
    "KAFKA_SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR": 1,
    "KAFKA_LOG_DIRS": "/tmp/kraft-combined-logs",
}


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        roots.install_packages("runc")
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-image-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.archives = find_or_build_image(cls.folder)
        cls.engine = cls.enterClassContext(
            Engine(cls.archives / "moldau.oci.tar", cls.folder, ["broker", "connect", "node1", "node2", "node3"]))

    def start(self, *arguments, **options):
        container = Container(self.engine, *arguments, **options)
        self.addCleanup(container.stop, signal.SIGKILL)
        return container

    def test_apache_kafkas_example_runs_without_root_and_keeps_its_data(self):
        path = APACHE_EXAMPLE["KAFKA_LOG_DIRS"]
        volumes = {path: self.engine.new_volume("example", path)}
        broker = self.start("broker", APACHE_EXAMPLE, volumes)
        broker.wait_for_success(HEALTH)
        self.assertRegex(broker.shell("cat /proc/1/status"), r"(?s)^Name:\tmoldau\n.*\nUid:(\t1000){4}\nGid:(\t1000){4}\n")
        tool = "/opt/kafka/bin/kafka-{}.sh --bootstrap-server localhost:9092 ".format
        broker.shell(tool("topics") + "--create --topic orders --partitions 1 --replication-factor 1")
        broker.shell(tool("console-producer") + "--topic orders --property parse.key=true --property key.separator=:",
                     "a:1\nb:2\n")
        consume = tool("console-consumer") + "--topic orders --from-beginning --max-messages 2 "
        self.assertEqual(broker.shell(consume + "--group g --property print.key=true"), "a\t1\nb\t2\n")
        self.assertEqual(broker.shell(tool("topics") + "--list"), "__consumer_offsets\norders\n")
        self.assertEqual(broker.shell(tool("consumer-groups") + "--list"), "g\n")
        self.assertEqual(broker.shell(tool("cluster") + "cluster-id"), f"Cluster ID: {APACHE_EXAMPLE['CLUSTER_ID']}\n")
        broker.shell("nc -z localhost 9092; kafka-broker-api-versions --bootstrap-server broker:19092; "
                     "kafka-metadata-quorum --bootstrap-server broker:19092 describe --status; "
                     "kafka-topics --bootstrap-server broker:19092 --describe --topic orders; "
                     "cub kafka-ready -b broker:19092 1 60")
        for failing in ("kafka-topics --bootstrap-server localhost:9092 --describe --topic missing",
                        "cub kafka-ready -b broker:19092 2 0"):
            self.assertEqual(broker.try_shell(failing).returncode, 1, failing)
        self.assertEqual(broker.stop(), 0, broker.log)
        self.assertTrue((volumes[path] / ".kafka_cleanshutdown").exists())
        self.assertNotIn("isn't on a volume", broker.log)

        # The data is found without KAFKA_LOG_DIRS too.
        broker = self.start("broker", {**APACHE_EXAMPLE, "KAFKA_LOG_DIRS": ""}, volumes)
        broker.wait_for_success(HEALTH)
        self.assertEqual(broker.shell(consume), "1\n2\n")

    def test_data_outside_of_a_volume_gets_a_warning(self):
        broker = self.start("broker", APACHE_EXAMPLE, {DATA: self.engine.new_volume("unused", DATA)})
        broker.wait_for_success(HEALTH)
        self.assertIn("/tmp/kraft-combined-logs isn't on a volume", broker.log)

    def test_a_node_without_variables_is_not_healthy_before_it_has_started(self):
        # The image's command calls mktemp, and stays there.
        programs = self.engine.new_volume("programs", "/usr/local/bin")
        (programs / "mktemp").write_text("#!/bin/sh\ntouch /tmp/starting; exec sleep infinity\n")
        (programs / "mktemp").chmod(0o755)
        broker = self.start("broker", {}, {"/usr/local/bin": programs})
        broker.wait_for_success("test -e /tmp/starting")
        self.assertEqual(broker.try_shell(HEALTH).returncode, 1)

    def test_a_volume_of_another_user_is_refused(self):
        volume = self.folder / "of-root"
        volume.mkdir(0o755)
        broker = self.start("broker", {}, {DATA: volume})
        self.assertEqual(broker.process.wait(120), 2, broker.log)
        self.assertIn(f"user 1000 can't write to {DATA}", broker.log)

    def test_tls_and_sasl_from_the_secrets_folder(self):
        secrets = self.engine.new_volume("secrets", "/etc/kafka/secrets")
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-keyout", "key.pem", "-out", "ca.pem", "-subj", "/CN=broker", "-addext", "subjectAltName=DNS:broker",
            cwd=secrets)
        run("openssl", "pkcs12", "-export", "-inkey", "key.pem", "-in", "ca.pem", "-out", "broker.p12",
            "-passout", "pass:hunter2", cwd=secrets)
        login = "org.apache.kafka.common.security.plain.PlainLoginModule required"
        (secrets / "password").write_text("hunter2\n")
        (secrets / "jaas.conf").write_text(f'KafkaServer {{ {login} user_alice="hunter2"; }};\n')
        for name, password in (("right", "hunter2"), ("wrong", "other")):
            (secrets / name).write_text(
                "security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=/etc/kafka/secrets/ca.pem\n"
                f'sasl.mechanism=PLAIN\nsasl.jaas.config={login} username="alice" password="{password}";\n')
        run("chmod", "-R", "a+r", secrets)
        broker = self.start("broker", {
            **APACHE_EXAMPLE, "KAFKA_LISTENERS": "CONTROLLER://:29093,SASL_SSL://:9092,PLAINTEXT://:19092",
            "KAFKA_ADVERTISED_LISTENERS": "SASL_SSL://broker:9092,PLAINTEXT://broker:19092",
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
            "KAFKA_SSL_KEYSTORE_FILENAME": "broker.p12", "KAFKA_SSL_KEYSTORE_CREDENTIALS": "password",
            "KAFKA_SSL_KEY_CREDENTIALS": "password", "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN",
            "KAFKA_OPTS": "-Djava.security.auth.login.config=/etc/kafka/secrets/jaas.conf",
            "KAFKA_LOG4J_ROOT_LOGLEVEL": "DEBUG"}, {"/etc/kafka/secrets": secrets})
        broker.wait_for_success(HEALTH)
        listing = "kafka-topics --list --bootstrap-server broker:9092 --command-config /etc/kafka/secrets/"
        broker.shell(listing + "right")
        self.assertEqual(broker.try_shell(listing + "wrong").returncode, 1)
        self.assertNotIn("hunter2", broker.log + broker.shell("cat /proc/1/cmdline"))

    def test_bitnamis_variables_give_logins_and_keep_the_data_on_its_volume(self):
        volume = self.engine.new_volume("bitnami", "/bitnami/kafka")
        certificates = volume / "config/certs"
        certificates.mkdir(parents=True)
        run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
            "-keyout", "kafka.keystore.key", "-out", "kafka.keystore.pem", "-subj", "/CN=broker",
            "-addext", "subjectAltName=DNS:broker", cwd=certificates)
        shutil.copy(certificates / "kafka.keystore.pem", certificates / "kafka.truststore.pem")
        run("chmod", "-R", "a+rX", volume)
        broker = self.start("broker", {
            "KAFKA_CFG_NODE_ID": 0, "KAFKA_CFG_PROCESS_ROLES": "controller,broker",
            "KAFKA_CFG_LISTENERS": "SASL_SSL://:9092,CONTROLLER://:9093",
            "KAFKA_CFG_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
            "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
            "KAFKA_CFG_ADVERTISED_LISTENERS": "SASL_SSL://broker:9092", "KAFKA_CFG_INTER_BROKER_LISTENER_NAME": "SASL_SSL",
            "KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL": "PLAIN", "KAFKA_CONTROLLER_PASSWORD": "first",
            "KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN", "KAFKA_INTER_BROKER_PASSWORD": "second",
            "KAFKA_CLIENT_USERS": "alice", "KAFKA_CLIENT_PASSWORDS": "hunter2", "KAFKA_TLS_TYPE": "PEM",
        }, {"/bitnami/kafka": volume}, user={"uid": 1001, "gid": 0})
        broker.wait_for_success(HEALTH)
        listing = ("moldau -b broker:9092 -X security.protocol=SASL_SSL -X sasl.username=alice -X sasl.password={} "
                   "-X ssl.ca.location=/bitnami/kafka/config/certs/kafka.truststore.pem "
                   "-X sasl.mechanism={} topic list").format
        for mechanism in ("PLAIN", "SCRAM-SHA-512"):
            broker.shell(listing("hunter2", mechanism))
            self.assertEqual(broker.try_shell(listing("other", mechanism)).returncode, 1)
        self.assertTrue((volume / "data/meta.properties").exists())
        self.assertNotIn("hunter2", broker.log)

    def test_no_variables_and_any_user_id_give_a_node_that_debeziums_variables_can_use(self):
        broker = self.start("broker", {}, {DATA: self.engine.new_volume("default", DATA)}, user={"uid": 12345, "gid": 0})
        # It advertises localhost, so the worker shares its network.
        worker = self.start("broker", {"BOOTSTRAP_SERVERS": "localhost:9092", "CONFIG_STORAGE_TOPIC": "my-configs",
                                       "OFFSET_STORAGE_TOPIC": "my-offsets", "STATUS_STORAGE_TOPIC": "my-status"})
        worker.wait_for_success(HEALTH)
        self.assertEqual(broker.shell("kafka-topics --list --exclude-internal"), "my-configs\nmy-offsets\nmy-status\n")
        plugins = worker.shell("curl -sf localhost:8083/connector-plugins")
        for name in ("Jdbc", "Postgres", "MySql", "S3", "FileStream"):
            self.assertIn(name, plugins)

    def test_only_glibc_comes_from_the_system_and_the_debian_packages_paths_work(self):
        broker = self.start("broker", APACHE_EXAMPLE)
        broker.wait_for_success(HEALTH)
        mapped = set(broker.shell("awk '$6 ~ /[.]so/ { print $6 }' /proc/1/maps").split())
        self.assertIn("/opt/moldau/lib/libssl.so.3", mapped)
        self.assertLessEqual({Path(path).name.partition(".")[0] for path in mapped if not path.startswith("/opt/moldau/")},
                             {"ld-linux-x86-64", "libc", "libdl", "libm", "libpthread", "libresolv", "librt"})
        broker.shell("ls /usr/lib/moldau/connectors/example.so /usr/share/doc/moldau/licenses/README /usr/share/moldau/ "
                     "/usr/share/zoneinfo/Europe/Berlin /etc/ssl/certs/ca-certificates.crt; openssl version")

    def test_kafkas_allowed_urls_option_limits_the_oauth_keys(self):
        secrets = self.engine.new_volume("keys", "/etc/kafka/secrets")
        modulus = run("openssl", "rsa", "-noout", "-modulus", input=run("openssl", "genrsa", "2048")).split("=")[1]
        key = {"kty": "RSA", "kid": "1", "e": "AQAB",
               "n": base64.urlsafe_b64encode(bytes.fromhex(modulus)).decode().strip("=")}
        for name in ("first", "second", "other"):
            (secrets / name).write_text(json.dumps({"keys": [key]}))
        run("chmod", "-R", "a+r", secrets)
        url = "file:/etc/kafka/secrets/{}".format

        def start(keys):
            return self.start("broker", {
                **APACHE_EXAMPLE, "KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:29093,OAUTH://:9094",
                "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,OAUTH:SASL_PLAINTEXT",
                "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://broker:9092,OAUTH://broker:9094",
                "KAFKA_SASL_ENABLED_MECHANISMS": "OAUTHBEARER", "KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL": url(keys),
                "KAFKA_SASL_OAUTHBEARER_EXPECTED_AUDIENCE": "kafka",
                "KAFKA_OPTS": f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls={url('first')},{url('second')}",
            }, {"/etc/kafka/secrets": secrets})

        refused = start("other")
        self.assertEqual(refused.process.wait(120), 2, refused.log)
        self.assertIn("KAFKA_SASL_OAUTHBEARER_JWKS_ENDPOINT_URL isn't in -Dorg.apache.kafka", refused.log)
        broker = start("first")
        broker.wait_for_success(HEALTH)
        change = "moldau config set broker 1 listener.name.oauth.sasl.oauthbearer.jwks.endpoint.url="
        broker.shell(change + url("second"))
        self.assertIn("isn't in moldau.oauth.allowed.urls", broker.try_shell(change + url("other")).stderr)

    def test_another_archive_is_refused(self):
        run("tar", "--create", "--file", self.folder / "other.tar", "-C", ROOT, "packaging/container")
        done = subprocess.run([BUILD_IMAGE, self.folder / "other.tar", self.folder], capture_output=True, text=True)
        self.assertEqual(done.returncode, 1)
        self.assertIn("isn't a portable archive", done.stderr)

    def test_a_worker_that_waits_for_its_brokers_obeys_sigterm(self):
        worker = self.start("connect", {"CONNECT_BOOTSTRAP_SERVERS": "localhost:9092"})
        wait_until("the worker misses its brokers", lambda: "can't connect" in worker.log, details=lambda: worker.log)
        self.assertEqual(worker.try_shell(HEALTH).returncode, 1)
        self.assertEqual(worker.stop(), 0, worker.log)

    def test_the_compose_file_gives_three_nodes_and_a_worker(self):
        started = {}
        for name, service in read_yaml(ROOT / "packaging/container/compose.yaml")["services"].items():
            for needed in service.get("depends_on", []):
                started[needed].wait_for_success(HEALTH)
            self.assertEqual(service["healthcheck"]["test"], ["CMD", *HEALTH.split()])
            volumes = {path: self.engine.new_volume(volume, path)
                       for volume, path in (entry.split(":") for entry in service.get("volumes", []))}
            started[name] = self.start(service["hostname"], service["environment"], volumes)
            if name == "node1":
                started[name].wait_for_success("grep -qx moldau /proc/1/comm")
                self.assertEqual(started[name].try_shell(HEALTH).returncode, 1, "healthy without a quorum")
        worker = started["connect"]
        worker.wait_for_success(HEALTH)
        self.assertIn("moldau_uptime_seconds", worker.shell("curl -sf node1:9464/metrics"))
        worker.shell("moldau -b node1:9092 topic create lines; printf 'a\\nb\\n' >/tmp/lines")
        worker.shell("moldau connect create -",
                     "name=lines\nconnector.class=FileStreamSource\nfile=/tmp/lines\ntopic=lines\n"
                     "value.converter=org.apache.kafka.connect.storage.StringConverter\n")
        self.assertEqual(worker.shell("moldau -b node1:9092 consume lines -c 2"), "a\nb\n")
        self.assertEqual(worker.stop(), 0, worker.log)
        self.assertEqual(started["node1"].stop(), 0, started["node1"].log)
        self.assertEqual(started["node2"].shell("moldau -b node2:9092 consume lines -c 2"), "a\nb\n")

    def test_dockers_archive_has_the_health_check(self):
        archive = self.archives / "moldau.docker.tar"
        manifest, = json.loads(run("tar", "-xOf", archive, "manifest.json"))
        self.assertTrue(manifest["RepoTags"][0].endswith("/moldau:latest"), manifest)
        config = json.loads(run("tar", "-xOf", archive, manifest["Config"]))["config"]
        self.assertEqual(config["Healthcheck"]["Test"], ["CMD", *HEALTH.split()])
        self.assertEqual((config["User"], list(config["Volumes"])), ("1000:1000", [DATA]))

    def test_the_root_has_no_setuid_program_and_no_apt_source(self):
        for condition in (("-perm", "/6000"), ("-path", "*/apt/sources*")):
            self.assertEqual(run("find", self.engine.root, "-type", "f", *condition), "")

    def test_the_program_is_the_portable_one(self):
        platform = json.loads((self.engine.root / "opt/moldau/share/moldau/platform.json").read_text())
        self.assertLessEqual(int(platform["glibc"].removeprefix("2.")), 28)

    def test_a_node_keeps_to_the_containers_limits(self):
        broker = self.start("broker", {}, resources={"memory": {"limit": 256 * MEBIBYTE},
                                                     "cpu": {"quota": 100_000, "period": 100_000}})
        broker.wait_for_success(HEALTH)
        self.assertRegex(broker.shell("cat /proc/1/status"), r"(?s)\nCapEff:\t0+\n.*\nNoNewPrivs:\t1\n")
        self.assertIn(f"\nmoldau_memory_budget_bytes {128 * MEBIBYTE}\n", broker.shell("curl -sf localhost:9464/metrics"))
        # Twice the limit, written from a worker's container.
        client = self.start("broker", {"BOOTSTRAP_SERVERS": "localhost:9092", "CONFIG_STORAGE_TOPIC": "configs"})
        client.shell("moldau topic create load; moldau perf produce -t load -n 512000 --record-size 1000")
        self.assertEqual(client.shell("moldau consume load -e | wc -c"), f"{512000 * 1001}\n")
        self.assertEqual(broker.stop(), 0, broker.log)

    def test_a_worker_reads_sqlite_with_the_archives_library(self):
        volume = self.engine.new_volume("database", DATA)
        with closing(sqlite3.connect(volume / "shop.db")) as database:
            database.executescript("CREATE TABLE items (name TEXT); INSERT INTO items VALUES ('teapot');")
        (volume / "shop.db").chmod(0o644)
        broker = self.start("broker", {})
        worker = self.start("broker", {"BOOTSTRAP_SERVERS": "localhost:9092", "CONFIG_STORAGE_TOPIC": "configs"},
                            {DATA: volume})
        worker.wait_for_success(HEALTH)
        broker.shell("moldau topic create db-items; moldau connect create -",
                     "name=items\nconnector.class=io.confluent.connect.jdbc.JdbcSourceConnector\nmode=bulk\n"
                     f"connection.url=jdbc:sqlite:{DATA}/shop.db\ntopic.prefix=db-\n")
        self.assertIn("teapot", broker.shell("moldau consume db-items -c 1"))
        self.assertIn("/opt/moldau/lib/libsqlite3.so.0", worker.shell("cat /proc/1/maps"))
