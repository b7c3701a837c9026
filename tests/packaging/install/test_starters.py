"""Replays how Testcontainers' Kafka modules and compose files start a container: variables, a starter script, a log line.

The container is a writable overlay of this machine's root, set up by the image's install.sh, with a network that has
only loopback. It needs root, but no image.
"""

import os
import re
import shlex
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import ROOT
from testbed.process import die_with_parent
from testbed.waiting import wait_until

CLUSTER = "c3RhcnRlcnMtY2x1c3Rlcg"
RUNNING = "Transitioning from RECOVERY to RUNNING"
ZOOKEEPER_MODE = {
    "KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:9093,BROKER://0.0.0.0:9092", "KAFKA_BROKER_ID": "1",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "KAFKA_INTER_BROKER_LISTENER_NAME": "BROKER", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "1",
    "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS": "1", "KAFKA_LOG_FLUSH_INTERVAL_MESSAGES": str(2**63 - 1),
    "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"}
KRAFT = ZOOKEEPER_MODE | {
    "KAFKA_LISTENERS": ZOOKEEPER_MODE["KAFKA_LISTENERS"] + ",CONTROLLER://0.0.0.0:9094", "KAFKA_NODE_ID": "1",
    "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
    "KAFKA_PROCESS_ROLES": "broker,controller", "KAFKA_CONTROLLER_LISTENER_NAMES": "CONTROLLER",
    "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@localhost:9094", "CLUSTER_ID": CLUSTER}
STEPS = "/etc/confluent/docker"
ADVERTISE = "export KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:9093,BROKER://$(hostname -i):9092"
SKIP_CHECKS = f"echo > {STEPS}/ensure"

SETUP = """
ip link set lo up
hostname box
mount -t tmpfs tmpfs $1
mkdir $1/upper $1/work $1/root
mount -t overlay overlay -o lowerdir=/,upperdir=$1/upper,workdir=$1/work $1/root
cd $1/root
mount -t proc proc proc
mount --rbind /dev dev
mount -t tmpfs tmpfs dev/shm
mount -t tmpfs tmpfs tmp
rm -rf usr/bin/moldau usr/libexec/moldau etc/hosts etc/resolv.conf
echo 127.0.0.1 localhost box >etc/hosts
sed -i '/:1000:/d' etc/passwd etc/group
touch usr/bin/moldau
mount --bind $2 usr/bin/moldau
mkdir -p usr/libexec/moldau
cp -r $3 usr/libexec/moldau/container
chroot . bash /usr/libexec/moldau/container/install.sh
shift 3
exec "$@"
"""


def format_in_configure(cluster):
    command = f"kafka-storage format -c /etc/kafka/kafka.properties --ignore-formatted -t {cluster}"
    return [f"sed -i /ZOOKEEPER/d {STEPS}/configure", f"echo '{command}' >> {STEPS}/configure"]


class Starters(unittest.TestCase):
    def start(self, variables, shell, lines, ready_line):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-starters-")))
        (folder / "mounts").mkdir()
        self.log = folder / "log"
        self.enter = ["chroot", folder / "mounts/root", "setpriv", "--reuid=1000", "--regid=1000", "--clear-groups",
                      "--pdeathsig=keep", "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin",
                      *(f"{name}={value}" for name, value in variables.items())]
        with self.log.open("w") as log:
            self.container = subprocess.Popen(
                ["unshare", "--net", "--mount", "--uts", "--pid", "--kill-child", "sh", "-ec", SETUP, "sh",
                 folder / "mounts", os.environ["MOLDAU_BIN"], ROOT / "packaging/container/scripts", *self.enter, shell,
                 "-c", "\n".join(lines)], stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(self.container.wait)
        self.addCleanup(self.container.kill)

        def is_ready():
            self.assertIsNone(self.container.poll(), self.log.read_text())
            return re.search(ready_line, self.log.read_text())
        wait_until(f"the log has {ready_line}", is_ready, details=self.log.read_text)

    def shell(self, script):
        namespaces = f"/proc/{self.container.pid}/ns"
        done = subprocess.run(["nsenter", f"--net={namespaces}/net", f"--mount={namespaces}/mnt",
                               f"--pid={namespaces}/pid_for_children", *self.enter, "bash", "-ec", script],
                              capture_output=True, text=True, timeout=120)
        self.assertEqual(done.returncode, 0, f"{script}\n{done.stdout}{done.stderr}{self.log.read_text()}")
        return done.stdout

    def assert_serves(self, cluster=r"[\w-]{22}", port=9093):
        server = f"--bootstrap-server localhost:{port}"
        self.assertRegex(self.shell(
            f"moldau-container health >/dev/null; echo hello | kafka-console-producer {server} --topic t; "
            f"/opt/kafka/bin/kafka-console-consumer.sh {server} --topic t --group g --from-beginning --max-messages 1; "
            f"kafka-cluster cluster-id {server}"), f"^hello\nCluster ID: {cluster}\n$")

    def test_javas_module_for_apaches_image(self):
        self.start(KRAFT, "bash", [ADVERTISE, "/etc/kafka/docker/run"], RUNNING)
        self.assert_serves(CLUSTER)

    def test_javas_module_for_confluents_image(self):
        self.start(KRAFT, "bash", [ADVERTISE, f"{STEPS}/run"], RUNNING)
        self.assert_serves(CLUSTER)

    def test_javas_older_module(self):
        self.start(KRAFT, "bash", [ADVERTISE, SKIP_CHECKS, *format_in_configure(CLUSTER), f"{STEPS}/run"], RUNNING)
        self.assert_serves(CLUSTER)

    def test_gos_module(self):
        variables = {name: value for name, value in KRAFT.items() if name != "CLUSTER_ID"}
        variables["KAFKA_REST_BOOTSTRAP_SERVERS"] = KRAFT["KAFKA_LISTENERS"]
        self.start(variables, "bash", [
            f"source {STEPS}/bash-config", ADVERTISE, *format_in_configure('"$(kafka-storage random-uuid)"'),
            SKIP_CHECKS, f"{STEPS}/configure", f"{STEPS}/launch"], RUNNING)
        self.assert_serves()

    def test_pythons_module(self):
        self.start(KRAFT, "sh", [*format_in_configure(CLUSTER), ADVERTISE, f". {STEPS}/bash-config",
                                 f"{STEPS}/configure", f"{STEPS}/launch"], "Kafka Server started")
        self.assert_serves(CLUSTER)

    def test_the_modules_that_start_a_zookeeper_get_a_kraft_node(self):
        zookeeper = ["zookeeper-server-start zookeeper.properties &", "export KAFKA_ZOOKEEPER_CONNECT=localhost:2181"]
        for shell, steps in (("sh", [f". {STEPS}/bash-config", f"{STEPS}/configure", f"{STEPS}/launch"]),
                             ("bash", [SKIP_CHECKS, f"{STEPS}/run"])):
            self.start(ZOOKEEPER_MODE, shell, [*zookeeper, ADVERTISE, *steps], r"\[KafkaServer id=\d+\] started")
            self.assert_serves()

    def test_a_module_with_a_zookeeper_and_logins_gets_a_controller_that_lets_nobody_else_in(self):
        login = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";'
        variables = ZOOKEEPER_MODE | {
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT",
            "KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN", "KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL": "PLAIN",
            "KAFKA_LISTENER_NAME_BROKER_PLAIN_SASL_JAAS_CONFIG": login, "KAFKA_ZOOKEEPER_CONNECT": "localhost:2181",
            "KAFKA_LISTENER_NAME_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG": login, "KAFKA_SUPER_USERS": "User:a",
            "KAFKA_AUTHORIZER_CLASS_NAME": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
        self.start(variables, "bash", ["zookeeper-server-start z &", ADVERTISE, f"{STEPS}/run"], RUNNING)
        tool = ("moldau -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=a -X sasl.password=b "
                "-b localhost:")
        self.assertEqual(self.shell(f"echo a | {tool}9093 produce t; {tool}9093 consume t -g g -o beginning -c 1"), "a\n")
        self.assertIn("log in", self.shell(f"! {tool}9094 cluster quorum 2>&1"))

    def test_the_health_check_fails_for_a_frozen_node_however_it_was_started(self):
        keys = ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=box -keyout key -out ca; "
                "cat key ca >keys")
        stores = "--override {0}ssl.keystore.location=keys --override {0}ssl.truststore.location=ca".format
        tls = (f"{stores('')} --override ssl.client.auth=required --override listeners=SSL://localhost:9092 "
               "--override inter.broker.listener.name=SSL "
               "--override listener.security.protocol.map=SSL:SSL,CONTROLLER:PLAINTEXT")
        for before, options in (
            (":", ""),
            (":", "--port 9095 --override moldau.admin.port=-1"),
            # Another node has the admin port. Its name hides it from the check, as another container would.
            ("(mkdir other; cd other; exec -a other moldau start --port 9096 >../other.log) & "
             "until grep -qs 'moldau: ready' other.log; do sleep 0.1; done", ""),
            (keys, f"{tls} {stores('moldau.admin.')} --override moldau.admin.ssl.client.auth=required"),
        ):
            with self.subTest(before=before, options=options):
                self.start({}, "bash", ["cd /tmp", before, f"moldau start {options} & echo $! >node; wait"],
                           "moldau: ready")
                self.assertEqual(self.shell(
                    "check() { moldau-container health >&2 && echo healthy || echo $?; }; "
                    "check; kill -STOP $(</tmp/node); check"), "healthy\n1\n")

    def test_a_user_that_the_format_adds_can_log_in(self):
        login = "org.apache.kafka.common.security.scram.ScramLoginModule required"
        variables = KRAFT | {
            "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "BROKER:PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "KAFKA_SASL_ENABLED_MECHANISMS": "SCRAM-SHA-512",
            "KAFKA_LISTENER_NAME_PLAINTEXT_SCRAM___SHA___512_SASL_JAAS_CONFIG": f"{login};"}
        self.start(variables, "bash", [
            ADVERTISE, f"{STEPS}/configure", "kafka-storage format --config /etc/kafka/kafka.properties "
            "--cluster-id $CLUSTER_ID --add-scram 'SCRAM-SHA-512=[name=root,iterations=8192,password=secret]'",
            f"{STEPS}/run"], RUNNING)
        client = shlex.quote("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"
                             f'sasl.jaas.config={login} username="root" password="secret";')
        self.assertEqual(self.shell(f"kafka-topics -b :9093 --command-config <(echo {client}) --create --topic t"),
                         "Created topic t.\n")

    def test_a_script_for_confluents_shell_extends_a_step(self):
        command = "echo num.partitions=4 >> /etc/kafka/kafka.properties"
        self.start(KRAFT, "sh", [ADVERTISE, f"echo -e '\\n{command}' >> {STEPS}/ensure", f"{STEPS}/run"], RUNNING)
        self.assertIn("PartitionCount: 4", self.shell("kafka-topics --create --topic t; kafka-topics --describe"))

    def test_a_consumer_waits_for_its_topic(self):
        self.start({"KAFKA_AUTO_CREATE_TOPICS_ENABLE": "false"}, "sh", ["exec moldau-container"], RUNNING)
        self.assertEqual(self.shell(
            "exec 4>&1; kafka-console-consumer --topic t --max-messages 1 2>&1 >&4 | "
            "{ read -r note; kafka-topics --create --topic t; echo first | kafka-console-producer --topic t; cat; } >&2"),
            "first\n")

    def test_debeziums_variables(self):
        self.start({"CLUSTER_ID": CLUSTER, "NODE_ID": "3", "NODE_ROLE": "combined", "CREATE_TOPICS": "a:2:1:compact, b:1:1",
                    "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS": "box:9093", "KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS": "0"},
                   "sh", ["exec moldau-container"], "Created topic b")
        self.assert_serves(CLUSTER, 9092)
        self.assertRegex(self.shell("kafka-topics --describe --topic a"), "PartitionCount: 2.*cleanup.policy=compact")

    def test_one_setting_moves_the_single_node_of_the_program(self):
        for option in ("--port 9093", "--override listeners=PLAINTEXT://localhost:9093"):
            # The data of the default ports stays usable.
            self.start({}, "bash", [
                "cd /tmp", "moldau start >/dev/null & kafka-topics --create --topic kept; kill $!; wait",
                f"exec moldau start {option}"], "moldau: ready")
            self.assertEqual(self.shell("echo a | moldau -b localhost:9093 produce kept; kafka-topics -b :9093 --list; "
                                        "kafka-get-offsets -b :9093 --topic kept"), "kept\nkept:0:1\n")
