"""Installs the Helm chart with helm on a real control plane, and runs its pods without a kubelet. Needs root.

The pods run the files of the container image. image.py names the variables that save the builds.
"""

import base64
import itertools
import json
import os
import shutil
import subprocess
import tempfile
import threading
import unittest
from contextlib import contextmanager
from pathlib import Path

from testbed import ROOT
from testbed.certificates import Authority
from testbed.waiting import wait_until

from tests.packaging.install.containers import IMAGE_NAME

from . import roots
from .image import find_or_build_image
from .kubernetes.control_plane import API_HOST, ApiError, ControlPlane
from .kubernetes.runner import Runner

CHART = ROOT / "packaging/helm/moldau"
IMAGE = {"repository": "registry.example/moldau", "tag": "test"}
ZONE = "topology.kubernetes.io/zone"
OUTSIDE_NAMES = [f"kafka-{number}.example" for number in range(3)]
# Most of the nodes are in one zone, so that only the chart's constraints spread the controllers.
ZONES = ["a", "a", "a", "b", "c"]
NAMESPACES = (f"test-{number}" for number in itertools.count())
api = runner = folder = None


def setUpModule():
    global api, runner, folder
    assert os.geteuid() == 0, "this test needs root, for its network and mount namespaces"
    unittest.addModuleCleanup(os.umask, os.umask(0o022))
    folder = Path(tempfile.mkdtemp(prefix="moldau-kubernetes-"))
    unittest.addModuleCleanup(shutil.rmtree, folder)
    (folder / "layout").mkdir()
    roots.output("tar", "--extract", "--file", find_or_build_image(folder) / "moldau.oci.tar", "-C", folder / "layout")
    roots.output("umoci", "unpack", "--image", f"{folder}/layout:{IMAGE_NAME}", folder / "image")
    api = unittest.enterModuleContext(ControlPlane(folder)).start()
    runner = unittest.enterModuleContext(Runner(api, folder / "pods", folder / "image/rootfs", OUTSIDE_NAMES)).start(ZONES)


def values_file(values):
    (folder / "values.json").write_text(json.dumps({"image": IMAGE, **values}))
    return f"--values={folder}/values.json"


class Values(unittest.TestCase):
    def test_unknown_and_unsafe_values_are_refused(self):
        outside = {"type": "NodePort", "host": "kafka.example"}
        for values, text in (
            ({"replicas": 5}, "replicas"),
            ({"tls": {"enable": False}}, "enable"),
            ({"image": {"repository": "moldau"}}, "tag"),
            ({"controllers": 2}, "controllers"),
            ({"brokers": 2}, "less than controllers"),
            ({"enabled": False}, "condition: moldau.enabled"),
            ({"fullnameOverride": "Kafka"}, "The name Kafka must"),
            ({"nameOverride": "a" * 35}, "at most 40"),
            ({"resources": {"memory": "512m"}}, "at least 128Mi. The suffix m means thousandths"),
            ({"resources": {"memory": "128M"}}, 'resources.memory is "128M", but must be at least 128Mi'),
            ({"resources": {"memory": "2GB"}}, "a quantity such as 512Mi"),
            ({"resources": {"memory": "-1Gi"}}, "a quantity such as 512Mi"),
            ({"storage": {"size": 10}}, "storage.size is 10, but must be at least"),
            ({"resources": {"cpu": ""}}, "a quantity such as 250m"),
            ({"resources": {"cpuLimit": 0}}, "resources.cpuLimit is 0, but must be at least 1m"),
            ({"resources": {"cpuLimit": "0"}}, "at least 1m"),
            ({"resources": {"cpu": 2, "cpuLimit": "1500m"}}, "resources.cpu (2) can't be more than"),
            ({"connect": {"resources": {"cpuLimit": 0.05}}}, "connect.resources.cpu (100m) can't be more than"),
            ({"console": {"resources": {"memory": "0.1Gi"}}}, "console.resources.memory"),
            ({"terminationGracePeriodSeconds": 1}, "terminationGracePeriodSeconds"),
            ({"runAsUser": 0}, "runAsUser"),
            ({"config": {"log.dirs": "/tmp"}}, "log.dirs can't be set"),
            ({"config": {"listener.name.internal.ssl.client.auth": "none"}}, "ssl.client.auth"),
            ({"config": {"num.partitions": "1\nsuper.users=User:eve"}}, "num.partitions"),
            ({"config": {"log.retention.bytes": 2**63 - 1}}, "log.retention.bytes"),
            ({"config": {"min.insync.replicas": 4}}, "more than the number of brokers"),
            *(({"config": {"min.insync.replicas": value}}, "a whole number") for value in (0, "0", "", False, -1, 1.5)),
            ({"config": {"default.replication.factor": 0}}, "a whole number"),
            ({"connect": {"config": {"offset.storage.replication.factor": 4}}}, "more than the number of brokers"),
            ({"connect": {"config": {"producer.security.protocol": "PLAINTEXT"}}}, "security.protocol"),
            ({"auth": {"users": [{"name": "moldau-node", "secret": "s"}]}}, "users"),
            ({"auth": {"users": [{"name": "a", "secret": "s"}, {"name": "a", "secret": "t"}]}}, "twice"),
            ({"auth": {"enabled": False, "users": [{"name": "a", "secret": "s"}]}}, "need auth.enabled"),
            ({"tls": {"enabled": False, "secret": "s"}}, "need tls.enabled"),
            ({"external": outside, "auth": {"enabled": False}}, "allowInsecure"),
            ({"external": outside}, "no outside names"),
            ({"mirror": {"enabled": True}}, "needs source.bootstrap.servers"),
            ({"external": {**outside, "type": "LoadBalancer", "tlsSecret": "s"}}, "with {id}"),
            ({"external": {**outside, "sourceRanges": ["192.0.2.0/24"], "tlsSecret": "s"}}, "sourceRanges"),
        ):
            with self.subTest(values):
                done = api.helm("template", "kafka", CHART, values_file(values))
                self.assertEqual(done.returncode, 1)
                self.assertIn(text, done.stderr)

    def test_ordinary_quantities_zeros_and_names_arrive_unchanged(self):
        for values, text in (
            *(({"resources": {"memory": size}}, f"memory: {json.dumps(size)}\n")
              for size in ("2G", "0.5Gi", ".125Gi", "135M", "131072Ki", "1e9", "1Ti", 2**31)),
            ({"storage": {"size": "512Mi"}}, 'storage: "512Mi"'),
            ({"resources": {"cpu": "700m", "cpuLimit": 0.7}}, 'cpu: "0.7"'),
            ({"resources": {"cpu": 0.7, "cpuLimit": "700m"}}, 'cpu: "700m"'),
            ({"fsGroup": 0}, "fsGroup: 0\n"),
            ({"drain": {"throttle": 0}}, 'THROTTLE, value: "0"'),
            ({"drain": {"throttle": 10**8}}, 'THROTTLE, value: "100000000"'),
            ({"config": {"connections.max.reauth.ms": 0}}, "connections.max.reauth.ms=0\n"),
            ({"connect": {"config": {"offset.storage.replication.factor": -1}}}, "offset.storage.replication.factor=-1\n"),
            ({"nameOverride": "events"}, "serviceName: kafka-events-pods\n"),
            ({"nameOverride": "events", "fullnameOverride": "bus"}, "serviceName: bus-pods\n"),
        ):
            with self.subTest(values):
                done = api.helm("template", "kafka", CHART, values_file(values))
                self.assertEqual(done.returncode, 0, done.stderr)
                self.assertIn(text, done.stdout)


class Release(unittest.TestCase):
    """A release named kafka, in a namespace that enforces Kubernetes' restricted security profile."""

    def setUp(self):
        self.namespace = next(NAMESPACES)
        self.base = f"/api/v1/namespaces/{self.namespace}"
        self.domain = f"{self.namespace}.svc.cluster.local"
        labels = {"pod-security.kubernetes.io/enforce": "restricted"}
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": self.namespace, "labels": labels}})
        self.addCleanup(self.uninstall)

    def uninstall(self):
        logs = self.logs()
        # Workers go first: without brokers, they retry storing their offsets until the grace period ends.
        if workers := [pod for pod in self.pods() if pod.name.startswith("kafka-connect")]:
            api.call("DELETE", f"/apis/apps/v1/namespaces/{self.namespace}/statefulsets/kafka-connect")
            wait_until("the workers have stopped", lambda: all(pod.has_ended for pod in workers))
        self.try_helm("uninstall", "kafka")
        runner.stop_pods(self.namespace)
        faults, runner.faults[:] = list(runner.faults), []
        self.assertEqual(faults, [], logs)

    def pods(self):
        return [pod for pod in list(runner.pods.values()) if pod.namespace == self.namespace]

    def pod(self, name):
        """The latest pod whose name begins so."""
        return [pod for pod in self.pods() if pod.name.startswith(name)][-1]

    def logs(self):
        return "\n".join([*runner.faults, *(f"--- {pod.name}\n{pod.log[-1500:]}" for pod in self.pods())])

    def try_helm(self, *words):
        return api.helm(*words, f"--namespace={self.namespace}")

    def try_upgrade(self, values, *options):
        return self.try_helm("upgrade", "--install", "kafka", CHART, values_file(values), *options)

    def upgrade(self, values):
        self.assert_succeeded(self.try_upgrade(values, "--wait"))

    def assert_succeeded(self, done):
        self.assertEqual(done.returncode, 0, f"{done.stdout}{done.stderr}\n{self.logs()}")
        return done.stdout

    def assert_failed(self, done, text):
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(text, done.stderr)

    def put_secret(self, name, data, method="POST"):
        path = f"{self.base}/secrets" + ("" if method == "POST" else f"/{name}")
        api.call(method, path, {"metadata": {"name": name}, "stringData": data})

    def secret(self, name, key):
        return base64.b64decode(api.call("GET", f"{self.base}/secrets/{name}")["data"][key]).decode()

    def admin(self, line, text="", pod="kafka-0"):
        """Runs the tool as `kubectl exec kafka-0 -- moldau` does."""
        return self.assert_succeeded(self.pod(pod).container.execute(["moldau", *line.split()], text))

    def describe(self, line):
        return json.loads(self.admin(f"--output json {line}"))

    def start_client(self, trusted_secret):
        """An application's pod, which has only the authority's certificate."""
        api.call("POST", f"{self.base}/pods", {"metadata": {"name": "client"}, "spec": {
            "automountServiceAccountToken": False,
            "securityContext": {"runAsNonRoot": True, "runAsUser": 1000, "fsGroup": 1000,
                                "seccompProfile": {"type": "RuntimeDefault"}},
            "volumes": [{"name": "ca", "secret": {"secretName": trusted_secret,
                                                  "items": [{"key": "ca.crt", "path": "ca.crt"}]}}],
            "containers": [{"name": "client", "image": "client", "volumeMounts": [{"name": "ca", "mountPath": "/ca"}],
                            "command": ["bash", "-c", "trap exit TERM; sleep infinity & wait"],
                            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}}]}})
        wait_until("the client is scheduled", lambda: any(pod.name == "client" for pod in self.pods()))
        self.client = self.pod("client").wait_until_running().container

    def uninstall_beside_client(self):
        self.assert_succeeded(self.try_helm("uninstall", "kafka"))
        wait_until("the brokers have stopped", lambda: [pod.name for pod in runner.running(self.namespace)] == ["client"])

    def tool(self, user, password, line, server=None):
        properties = ["security.protocol=SASL_SSL", "ssl.ca.location=/ca/ca.crt", "sasl.mechanism=SCRAM-SHA-512",
                      f"sasl.username={user}", f"sasl.password={password}"]
        return ["moldau", "-b", server or f"kafka.{self.domain}:9092",
                *(word for one in properties for word in ("-X", one)), *line.split()]

    def curl(self, url, *options):
        return self.client.execute(["curl", "-sS", "--fail-with-body", "--cacert", "/ca/ca.crt", *options, url])

    @contextmanager
    def checked_writes(self, topic):
        """Produces with acks=all for the whole block, and then checks that each record is there once."""
        password = self.secret("kafka-passwords", "admin")
        written, done = [], threading.Event()
        with subprocess.Popen(self.client.command(self.tool("admin", password, f"produce {topic}")), text=True,
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE) as producer:
            def write():
                while not done.wait(0.05):
                    written.append(str(len(written)))
                    print(written[-1], file=producer.stdin, flush=True)
            writer = threading.Thread(target=write)
            writer.start()
            try:
                yield
            finally:
                done.set()
                writer.join()
            _, errors = producer.communicate(timeout=180)
        self.assertEqual(producer.returncode, 0, errors)
        read = self.assert_succeeded(self.client.execute(self.tool("admin", password, f"consume {topic} -e")))
        self.assertGreater(len(written), 0)
        self.assertEqual(sorted(read.split(), key=int), written)

    def test_a_secure_cluster_with_racks_keeps_its_identity_and_records_through_an_upgrade(self):
        password = 'a "b" \\c $(d) é'
        self.put_secret("shop-login", {"password": password})
        values = {"racks": {"nodeLabel": ZONE}, "auth": {"users": [{"name": "shop", "secret": "shop-login"}]}}
        self.upgrade(values)
        cluster = self.describe("cluster describe")
        zones = [ZONES[int(self.pod(f"kafka-{number}").spec["nodeName"][-1])] for number in range(3)]
        self.assertEqual([broker["rack"] for broker in cluster["brokers"]], zones)
        self.assertEqual(sorted(zones), ["a", "b", "c"])
        self.assertEqual(cluster["id"], api.call("GET", f"{self.base}/configmaps/kafka-identity")["data"]["clusterId"])
        broker = self.pod("kafka-0")
        self.assertEqual(broker.spec["containers"][0]["resources"]["limits"], {"memory": "1Gi"})

        self.start_client("kafka-tls")
        self.admin("topic create orders events -p 6")
        self.admin("acl add shop --producer --consumer --topic orders --group shop")
        self.assert_succeeded(self.client.execute(self.tool("shop", password, "produce orders -p 0"), "a\nb\n"))
        consume = self.tool("shop", password, "consume orders -g shop -o beginning -c 2")
        self.assertEqual(self.assert_succeeded(self.client.execute(consume)), "a\nb\n")
        self.assert_failed(self.client.execute(self.tool("shop", password, "produce events"), "a\n"), "isn't allowed")
        self.assert_failed(self.client.execute(self.tool("shop", "wrong", "topic list")), "log in")
        self.assertIn("moldau_uptime_seconds", self.assert_succeeded(self.curl(f"http://{broker.address}:9464/metrics")))
        without_certificate = ["moldau", "-b", f"kafka-0.kafka-pods.{self.domain}:9094", "-X", "security.protocol=SSL",
                               "-X", "enable.ssl.certificate.verification=false", "topic", "list"]
        self.assert_failed(self.client.execute(without_certificate), "requires a client certificate")

        # The client keeps the first certificate, and the writer the first password.
        generated = [self.secret("kafka-tls", "tls.key"), self.secret("kafka-node-tls", "node.pem")]
        values |= {"auth": {}, "config": {"log.retention.bytes": 10**12, "min.insync.replicas": 1,
                                          "auto.create.topics.enable": False}}
        with self.checked_writes("events"):
            self.upgrade(values)
        self.assertIsNot(self.pod("kafka-0"), broker)
        self.assertEqual([self.secret("kafka-tls", "tls.key"), self.secret("kafka-node-tls", "node.pem")], generated)
        self.assertEqual(self.describe("cluster describe")["id"], cluster["id"])
        config = self.admin("config describe broker 0")
        for line in ("log.retention.bytes +1000000000000 ", "min.insync.replicas +1 ", "auto.create.topics.enable +false"):
            self.assertRegex(config, line)
        self.assert_failed(self.client.execute(self.tool("shop", password, "topic list")), "log in")
        for change in ({"controllers": 1}, {"clusterId": "4L6g3nShT-eMCtK--X86sw"}):
            self.assert_failed(self.try_upgrade({**values, **change}), "can't be changed")

        # The volumes and the generated objects outlive the release.
        self.uninstall_beside_client()
        self.upgrade({**values, "config": {}})
        self.assertRegex(self.admin("config describe cluster -"), r"min.insync.replicas +2 ")
        self.assertEqual(self.admin("consume orders -e"), "a\nb\n")

    def test_a_reinstallation_on_old_volumes_deletes_the_users_that_were_removed(self):
        def values(*names):
            return {"brokers": 1, "controllers": 1,
                    "auth": {"users": [{"name": name, "secret": "login"} for name in names]}}

        def assert_logins(*allowed):
            for name in ("shop", "former", "later", "manual"):
                done = self.client.execute(self.tool(name, "secret", "topic list"))
                if name in allowed:
                    self.assert_succeeded(done)
                else:
                    self.assert_failed(done, "log in")

        self.put_secret("login", {"password": "secret"})
        self.upgrade(values("shop", "former", "later"))
        self.start_client("kafka-tls")
        self.admin("user set manual", "secret\n")
        self.admin("user set former", "secret\n")
        assert_logins("shop", "former", "later", "manual")
        self.uninstall_beside_client()
        self.upgrade(values("shop", "later"))
        assert_logins("shop", "later", "manual")

        # Only the volume remains, and the first revision runs no hook. Nor may a bad password delay the deletion.
        cluster_id = self.describe("cluster describe")["id"]
        self.uninstall_beside_client()
        api.call("DELETE", f"{self.base}/configmaps/kafka-identity")
        restored = {**values("shop"), "clusterId": cluster_id}
        self.assert_succeeded(self.try_upgrade(restored, "--wait", "--no-hooks"))
        self.put_secret("login", {"password": "\n"}, "PUT")
        self.assert_failed(self.try_upgrade(restored), "post-upgrade hooks failed")
        assert_logins("shop", "manual")

        # A deleted user's name is free for the operator.
        self.admin("user set former", "secret\n")
        self.upgrade({**restored, "auth": {}})
        assert_logins("former", "manual")

    def test_two_aliases_in_a_parent_chart_are_separate_clusters(self):
        parent = folder / f"{self.namespace}-parent"
        shutil.copytree(CHART, parent / "charts/moldau")
        (parent / "Chart.yaml").write_text(json.dumps({
            "apiVersion": "v2", "name": "shop", "version": "1.0.0",
            "dependencies": [{"name": "moldau", "version": "*", "alias": alias, "condition": f"{alias}.enabled"}
                             for alias in ("orders", "auditLog")]}))
        small = {"image": IMAGE, "enabled": True, "brokers": 1, "controllers": 1, "storage": {"size": "512Mi"},
                 "resources": {"memory": "0.5Gi", "cpu": 0.5, "cpuLimit": "500m"}}

        def upgrade(**audit):
            values = {"global": {"team": "shop"}, "orders": small, "auditLog": {**small, **audit}}
            return self.try_helm("upgrade", "--install", "kafka", parent, values_file(values), "--wait")

        def wait_for_pods(*names):
            wait_until(f"only {names} run", lambda: {pod.name for pod in runner.running(self.namespace)} == set(names),
                       details=self.logs)

        orders, audit = "kafka-orders-0", "kafka-auditlog-0"
        self.assert_succeeded(upgrade(enabled=False))
        wait_for_pods(orders)
        self.assertEqual(self.pod(orders).spec["containers"][0]["resources"]["limits"], {"memory": "512Mi", "cpu": "500m"})
        self.assert_succeeded(upgrade())
        wait_for_pods(orders, audit)
        self.admin("topic create orders", pod=orders)
        self.admin("topic create audit", pod=audit)
        for service in api.call("GET", f"{self.base}/services")["items"]:
            name = service["metadata"]["name"]
            self.assertEqual([pod.name for pod in runner.endpoints(service)], [name.removesuffix("-pods") + "-0"])
        for rename in ({"fullnameOverride": "other"}, {"nameOverride": "other"}):
            self.assert_failed(upgrade(**rename), "can't be renamed")

        for enable in (lambda: self.try_helm("rollback", "kafka", "--wait"), upgrade):
            self.assert_succeeded(upgrade(enabled=False))
            wait_for_pods(orders)
            self.assert_succeeded(enable())
            for pod, topic in ((orders, "orders"), (audit, "audit")):
                topics = json.loads(self.admin("--output json topic list", pod=pod))
                self.assertEqual([one["name"] for one in topics], [topic])

    def test_scaling_down_drains_first(self):
        self.upgrade({"brokers": 4})
        self.start_client("kafka-tls")
        self.admin("topic create single -p 8 -r 1")
        self.admin("topic create events -p 8")
        self.admin("topic create everywhere -p 1 -r 4")
        for partition in range(8):
            self.admin(f"produce single -p {partition}", "".join(f"{partition}-{number}\n" for number in range(1000)))
        records = sorted(self.admin("consume single -e").split())
        self.assertEqual(len(records), 8000)
        before = [self.pod(f"kafka-{number}") for number in range(4)]

        def holders(topic):
            described, = self.describe(f"topic describe {topic}")
            return {broker for partition in described["partitions"] for broker in partition["replicas"]}

        def assert_three_brokers_have_everything():
            self.assertEqual([broker["id"] for broker in self.describe("cluster describe")["brokers"]], [0, 1, 2])
            self.assertEqual(sorted(self.admin("consume single -e").split()), records)
            self.assertEqual(self.describe("cluster health")["quorum"]["voters"], 3)

        self.assertEqual(holders("single"), {0, 1, 2, 3})
        self.assert_failed(self.try_upgrade({"brokers": 3}), "pre-upgrade hooks failed")
        self.assertIn("everywhere", self.pod("kafka-before-upgrade").log)
        self.assertFalse(before[3].deleted.is_set())
        self.assertNotIn("cordoned", self.admin("config describe broker 3"))

        self.admin("topic delete everywhere")
        with self.checked_writes("events"):
            self.upgrade({"brokers": 3})
        self.assertEqual([pod.has_ended for pod in before], [False, False, False, True])
        assert_three_brokers_have_everything()

        # The broker is usable when it returns, but an operator's cordon stays.
        self.admin("config set broker 1 cordoned.log.dirs=*")
        self.upgrade({"brokers": 4})
        self.assertIn("cordoned", self.admin("config describe broker 1"))
        self.admin("config delete broker 1 cordoned.log.dirs")
        self.admin("cluster balance")
        self.assertIn(3, holders("single"))

        self.assert_succeeded(self.try_helm("rollback", "kafka", "--wait"))
        assert_three_brokers_have_everything()

    def test_only_one_broker_may_be_evicted_until_it_is_in_sync_again(self):
        self.upgrade({"tls": {"enabled": False}, "auth": {"enabled": False}})
        self.admin("topic create orders")
        # Stands in for a slow catch-up: replicas that are out of sync get one byte a second.
        self.admin("config set topic orders follower.replication.throttled.replicas=* "
                   "leader.replication.throttled.replicas=*")
        self.admin("config set cluster - follower.replication.throttled.rate=1 leader.replication.throttled.rate=1")

        def evict(name):
            try:
                return api.call("POST", f"{self.base}/pods/{name}/eviction",
                                {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}})
            except ApiError as error:
                self.assertIn("disruption budget", str(error))
                return None

        old = self.pod("kafka-2")
        with runner.starts:
            wait_until("an eviction is allowed", lambda: evict("kafka-2"))
            wait_until("the broker has stopped", lambda: old.has_ended)
            self.admin("perf produce -t orders -n 20000 --record-size 1000")
        wait_until("the broker is replaced", lambda: self.pod("kafka-2") is not old)
        new = self.pod("kafka-2").wait_until_running().container
        probe = new.spec["readinessProbe"]["exec"]["command"]
        wait_until("the probe names the lag", lambda: "catching up on 1 partitions" in new.execute(probe).stderr,
                   interval=0.5, details=self.logs)
        self.assertIsNone(evict("kafka-1"))
        self.admin("config delete cluster - follower.replication.throttled.rate leader.replication.throttled.rate")
        wait_until("the broker is ready", lambda: self.pod("kafka-2").is_ready, details=self.logs)
        self.assertEqual(self.describe("cluster health")["under_replicated_partitions"], [])
        wait_until("the next eviction is allowed", lambda: evict("kafka-1"), interval=0.5)

    def test_an_upgrade_restarts_no_broker_while_another_is_down(self):
        values = {"tls": {"enabled": False}, "auth": {"enabled": False}}
        changed = {**values, "config": {"log.retention.hours": 48}}
        self.upgrade(values)

        def render(values):
            return self.try_upgrade(values, "--dry-run=server")

        @contextmanager
        def keeping_down(name):
            old = self.pod(name)
            with runner.starts:
                api.call("DELETE", f"{self.base}/pods/{name}")
                wait_until("the broker has stopped", lambda: old.has_ended)
                yield
            wait_until("the broker is back", lambda: self.pod(name) is not old and self.pod(name).is_ready,
                       details=self.logs)

        working = [self.pod("kafka-1"), self.pod("kafka-2")]
        with keeping_down("kafka-0"):
            self.assert_failed(render(changed), "while these brokers aren't ready: kafka-0")
            self.assert_failed(self.try_upgrade(changed), "--set allowOutageInRevision=2")
            self.assert_failed(render({**changed, "allowOutageInRevision": 1}), "aren't ready")
            self.assert_succeeded(render({**changed, "allowOutageInRevision": 2}))
            # This restarts no broker.
            self.assert_succeeded(render({**values, "brokers": 4, "console": {"enabled": True}}))
        self.assertEqual([pod.deleted.is_set() for pod in working], [False, False])
        # The last broker is replaced first, so an upgrade may repair it.
        with keeping_down("kafka-2"):
            self.assert_succeeded(render(changed))
        self.upgrade(changed)
        self.assertRegex(self.admin("config describe broker 0"), "log.retention.hours +48 ")

    def test_outside_clients_use_own_secrets_and_a_renewed_certificate(self):
        authority = Authority(folder / self.namespace)

        def certificate(name):
            made = authority.issue(name, hosts=",".join(f"DNS:{host}" for host in OUTSIDE_NAMES))
            return {"tls.crt": made.certificate.read_text(), "tls.key": made.key.read_text(),
                    "ca.crt": authority.certificate.read_text()}

        self.put_secret("outside", certificate("first"))
        self.put_secret("login", {"password": "admin-secret"})
        external = {"type": "NodePort", "host": "kafka-{id}.example", "tlsSecret": "outside"}
        values = {"auth": {"adminSecret": "login"}, "external": external}
        self.upgrade(values)
        self.start_client("outside")

        def tool(line, text="", password="admin-secret"):
            words = self.tool("admin", password, line, "kafka-1.example:31091")
            return self.assert_succeeded(self.client.execute(words, text))

        brokers = json.loads(tool("--output json cluster describe"))["brokers"]
        self.assertEqual([(one["host"], one["port"]) for one in brokers], list(zip(OUTSIDE_NAMES, range(31090, 31093))))
        tool("topic create orders -p 3")
        for partition in range(3):
            tool(f"produce orders -p {partition}", f"{partition}\n")
        self.assertEqual(sorted(tool("consume orders -e").split()), ["0", "1", "2"])

        self.put_secret("outside", certificate("second"), "PUT")
        handshake = ["openssl", "s_client", "-connect", "kafka-0.example:31090"]
        wait_until("the new certificate is served", lambda: "second" in self.client.execute(handshake).stdout,
                   interval=1, details=self.logs)

        self.put_secret("login", {"password": "with a line break\n"}, "PUT")
        self.assert_failed(self.try_upgrade(values), "post-upgrade hooks failed")
        self.assertIn("no line break", self.pod("kafka-after-upgrade").log)
        self.put_secret("login", {"password": "changed"}, "PUT")
        self.upgrade(values)
        tool("topic list", password="changed")

    def test_one_open_broker_advertises_its_node_or_its_load_balancer(self):
        values = {"brokers": 1, "controllers": 1, "tls": {"enabled": False}, "auth": {"enabled": False},
                  "connect": {"workers": 1}, "console": {"enabled": True}}
        self.upgrade({**values, "external": {"type": "NodePort", "firstNodePort": 32000, "allowInsecure": True}})

        def advertised(server):
            broker, = self.describe(f"-b {server} -X security.protocol=PLAINTEXT cluster describe")["brokers"]
            return broker["host"], broker["port"]

        self.assertEqual(advertised(f"{API_HOST}:32000"), (API_HOST, 32000))
        self.assertEqual(advertised(f"kafka.{self.domain}:9092"), (f"kafka-0.kafka-pods.{self.domain}", 9092))

        # An upgrade also replaces a generated certificate that was deleted.
        api.call("DELETE", f"{self.base}/secrets/kafka-node-tls")
        old = self.pod("kafka-0")
        self.assert_succeeded(self.try_upgrade({**values, "external": {
            "type": "LoadBalancer", "host": "kafka-{id}.example", "annotations": {"hostname": "kafka-{id}.example"},
            "sourceRanges": ["192.0.2.0/24"], "allowInsecure": True}}))
        wait_until("the broker has restarted", lambda: self.pod("kafka-0") is not old and self.pod("kafka-0").is_ready)
        service = api.call("GET", f"{self.base}/services/kafka-0-external")
        self.assertEqual(service["metadata"]["annotations"]["hostname"], "kafka-0.example")
        self.assertEqual(service["spec"]["loadBalancerSourceRanges"], ["192.0.2.0/24"])
        self.assertIn("EXTERNAL://kafka-0.example:9095", self.admin("config describe broker 0"))

    def test_a_standby_mirrors_a_secured_release_until_it_is_promoted(self):
        single = {"brokers": 1, "controllers": 1}
        self.addCleanup(self.try_helm, "uninstall", "primary")
        self.assert_succeeded(self.try_helm("install", "primary", CHART, values_file(single), "--wait"))
        self.admin("topic create orders -p 1", pod="primary-0")
        self.admin("produce orders", "a\nb\n", pod="primary-0")
        source = {"bootstrap.servers": f"primary.{self.domain}:9092", "security.protocol": "SASL_SSL",
                  "ssl.ca.location": "/etc/moldau/secrets/primary-tls/ca.crt", "sasl.mechanism": "SCRAM-SHA-512",
                  "sasl.username": "admin", "sasl.password": "${dir:/etc/moldau/secrets/primary-passwords:admin}"}
        self.upgrade(single)
        self.upgrade({**single, "mirror": {"enabled": True, "secrets": ["primary-tls", "primary-passwords"],
                                           "config": {f"source.{key}": value for key, value in source.items()}}})
        wait_until("the topic is copied",
                   lambda: [one["lag_records"] for one in self.describe("mirror status")["topics"]] == [0],
                   interval=1, details=self.logs)
        scrape = {"httpGet": {"port": "metrics", "path": "/metrics"}, "timeoutSeconds": 60}
        self.assertTrue(self.pod("kafka-mirror").container.passes(scrape))
        self.admin("mirror promote --config /etc/moldau/config/mirror.properties -t orders", pod="kafka-mirror")
        self.upgrade(single)
        wait_until("the mirror has stopped", lambda: self.pod("kafka-mirror").has_ended)
        self.admin("produce orders", "c\n")
        self.assertEqual(self.admin("consume orders -e -f %o%s"), "0a1b2c")

    def test_connect_the_console_and_a_pod_monitor(self):
        # Only the kind: the operator's schema isn't checked.
        api.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": "podmonitors.monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                     "names": {"plural": "podmonitors", "kind": "PodMonitor"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                         "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}})
        self.put_secret("input", {"lines": "a\nb\n", "topic": "lines"})
        self.upgrade({"connect": {"workers": 2, "secrets": ["input"],
                                  "config": {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}},
                      "console": {"enabled": True}, "metrics": {"podMonitor": {"enabled": True, "labels": {"a": "b"}}}})
        self.start_client("kafka-tls")
        login = ("--user", "admin:" + self.secret("kafka-passwords", "admin"))
        self.admin("topic create lines")
        # One of the two workers has to forward its request to the leader.
        for number in range(2):
            config = {"connector.class": "FileStreamSource", "file": "/etc/moldau/secrets/input/lines",
                      "topic": "${dir:/etc/moldau/secrets/input:topic}"}
            self.assert_succeeded(self.curl(
                f"https://kafka-connect-{number}.kafka-pods.{self.domain}:8083/connectors/lines-{number}/config",
                *login, "--retry", "20", "--retry-all-errors", "--retry-delay", "1",
                "-X", "PUT", "--json", json.dumps(config)))
        self.assertEqual(sorted(self.admin("consume lines -c 4").split()), ["a", "a", "b", "b"])

        console = f"https://kafka-console.{self.domain}:8080"
        for url in (f"https://kafka-connect.{self.domain}:8083/connectors", f"{console}/api/connectors"):
            self.assert_failed(self.curl(url), "401")
            wait_until(f"{url} has the connector", lambda: "lines-1" in self.curl(url, *login).stdout, interval=0.5,
                       details=lambda: self.curl(url, *login))
        wait_until("the console has the topic", lambda: "lines" in self.curl(f"{console}/api/topics", *login).stdout)

        monitor = api.call("GET", f"/apis/monitoring.coreos.com/v1/namespaces/{self.namespace}/podmonitors/kafka")
        self.assertEqual(monitor["metadata"]["labels"]["a"], "b")
        selector = monitor["spec"]["selector"]["matchLabels"]
        selected = [pod for pod in self.pods() if selector.items() <= pod.labels.items()]
        self.assertEqual(sorted(pod.name for pod in selected), ["kafka-0", "kafka-1", "kafka-2"])
        scrape = {"httpGet": {"port": monitor["spec"]["podMetricsEndpoints"][0]["port"], "path": "/metrics"},
                  "timeoutSeconds": 60}
        self.assertTrue(all(pod.container.passes(scrape) for pod in selected))
