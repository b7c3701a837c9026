"""Upgrades, restarts and replaced certificates of the Helm chart, on a real kubelet. Needs root.

image.py names the variables that save the builds.
"""

import time
from contextlib import contextmanager

from testbed.certificates import Authority, openssl

from tests.platforms.kubernetes import images, release
from tests.platforms.kubernetes.cluster import ApiError
from tests.platforms.kubernetes.release import IMAGE, OPEN, TIMEOUT
from tests.platforms.kubernetes.tools import CHART
from tests.upgrade import releases

# Release 0.8.
RELEASED = "ca20ddc2"
BROKERS = ["kafka-0", "kafka-1", "kafka-2"]
# Its check passes, but no broker can start with it.
UNWRITABLE_FOLDER = {"moldau.audit.dir": "/usr/audit"}


class Rollouts(release.Release):
    @classmethod
    def setUpClass(cls):
        program = releases.find(RELEASED).ensure().product.program
        super().setUpClass()
        cls.cluster.load_image(images.write_released_image(
            cls.cluster.folder / "released.tar", f"{IMAGE['repository']}:{RELEASED}", cls.image, RELEASED, program))

    def install_released_chart(self, values):
        for name, content in images.files_at(RELEASED, "packaging/helm/moldau").items():
            path = self.folder / "released" / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        values = self.values_option({"image": {**IMAGE, "tag": RELEASED}, **values})
        self.assert_succeeded(self.helm("install", "kafka", self.folder / "released", values, "--wait", TIMEOUT))

    def change(self, values, *options):
        """With --reuse-values, the values that the released chart lacks don't even get their defaults."""
        return self.helm("upgrade", "kafka", CHART, "--reuse-values", self.values_option(values), TIMEOUT, *options)

    def roll_back(self, *revision):
        self.assert_succeeded(self.helm("rollback", "kafka", *revision, "--wait", TIMEOUT))

    def node_login(self):
        return {"security.protocol": "SSL", "ssl.keystore.location": self.save_secret("kafka-node-tls", "node.pem"),
                "enable.ssl.certificate.verification": "false"}

    def accepting(self, login, pods=BROKERS):
        def accepts(pod):
            line = f"-b {pod}.kafka-pods.{self.domain}:9094 --timeout 60000 user list"
            done = self.client(login, line)
            if done.returncode != 0:
                self.assertRegex(done.stderr, "certificate|unknown ca")
            return done.returncode == 0
        return [pod for pod in pods if accepts(pod)]

    def weak_certificate(self, authority):
        key, certificate = self.folder / "weak.key", self.folder / "weak.crt"
        openssl("req", "-x509", "-newkey", "rsa:1024", "-nodes", "-subj", "/CN=weak", "-CA", authority.certificate,
                "-CAkey", authority.key, "-keyout", key, "-out", certificate)
        return {"tls.key": key.read_text(), "tls.crt": certificate.read_text(), "ca.crt": authority.certificate.read_text()}

    def expiring_node_certificate(self, authority, end):
        data = self.certificate(authority, "moldau-node")
        index, config, certificate = (self.folder / name for name in ("index", "ca.cnf", "expiring.crt"))
        index.touch()
        config.write_text(f"[ca]\ndefault_ca=own\n[own]\ndatabase={index}\nserial={index}.serial\ndefault_md=sha256\n"
                          "copy_extensions=copy\npolicy=names\n[names]\ncommonName=supplied\n")
        openssl("ca", "-batch", "-notext", "-rand_serial", "-config", config, "-outdir", self.folder,
                "-cert", authority.certificate, "-keyfile", authority.key, "-in", authority.folder / "moldau-node.csr",
                "-enddate", time.strftime("%y%m%d%H%M%SZ", time.gmtime(end)), "-out", certificate)
        return data | {"tls.crt": certificate.read_text()}

    def restarts(self, pod):
        statuses = self.pods("broker").get(pod, {}).get("status", {}).get("containerStatuses", [])
        return sum(one["restartCount"] for one in statuses)

    @contextmanager
    def keeping_down(self, pod):
        """Takes its volume away."""
        claim = self.cluster.call("GET", f"{self.base}/persistentvolumeclaims/data-{pod}")
        volume = self.cluster.folder / claim["spec"]["volumeName"]
        volume.rename(self.folder / "away")
        self.assert_succeeded(self.kubectl("delete", "pod", pod))
        yield
        (self.folder / "away").rename(volume)
        # The kubelet would retry its mount only after a long backoff.
        self.assert_succeeded(self.kubectl("delete", "pod", pod))

    def test_writes_go_on_through_an_upgrade_a_new_certificate_a_bad_value_and_its_rollback(self):
        self.install_released_chart({})
        self.admin("topic create orders -p 6")
        cluster_id, old_key = self.describe("cluster describe")["id"], self.node_login()
        self.cluster.dns.cache_seconds = 30
        with self.checked_writes("orders", self.login()):
            before = self.uids()
            # Leaders return to a restarted broker at once, so it must be reachable when it joins.
            self.assert_succeeded(self.change(
                {"image": IMAGE, "config": {"leader.imbalance.check.interval.seconds": 5}}, "--wait"))
            self.assertEqual(self.ready(), BROKERS)
            self.assertFalse(set(self.uids().values()) & set(before.values()))

            self.assertEqual(self.accepting(old_key), BROKERS)
            self.assert_succeeded(self.kubectl("delete", "secret", "kafka-node-tls"))
            self.assert_succeeded(self.change({}, "--wait"))
            self.assertEqual(self.accepting(old_key), [])
            self.assertEqual(self.accepting(self.node_login()), BROKERS)

            before = self.uids()
            self.assert_failed(self.change({"config": {"num.partitions": "many"}}), "num.partitions")
            self.roll_back()
            self.assertEqual(self.uids(), before)

            self.assert_succeeded(self.change({"config": UNWRITABLE_FOLDER}, "--no-hooks"))
            self.wait("the first broker has failed", lambda: self.restarts("kafka-2") > 0)
            self.wait_for_status("waiting for kafka-2 to be ready")
            self.roll_back()
            self.assertEqual(self.ready(), BROKERS)
            self.assertEqual([name for name in BROKERS if self.uids()[name] != before[name]], ["kafka-2"])
        self.assertEqual(self.describe("cluster describe")["id"], cluster_id)

    def test_the_consoles_user_comes_and_goes_with_the_console(self):
        self.upgrade(release.SINGLE)
        self.assert_succeeded(self.change({"console": {"enabled": True}}, "--wait"))
        self.assertIn("moldau-console", self.admin("user list"))
        self.assert_succeeded(self.change({"console": {"enabled": False}}))
        self.assertNotIn("moldau-console", self.admin("user list"))

    def test_no_rollback_lets_a_replaced_node_key_in_again(self):
        self.upgrade(release.SINGLE)
        old_key = self.node_login()
        self.put_secret("node", self.certificate(Authority(self.folder / "new"), "moldau-node"))
        self.assert_succeeded(self.change({"nodeTls": {"secret": "node"}}, "--wait"))
        self.assert_failed(self.helm("rollback", "kafka", 1, TIMEOUT), "would let a replaced node key in again")
        self.assert_succeeded(self.kubectl("delete", "secret", "kafka-node-tls"))
        self.assertEqual(self.accepting(old_key, ["kafka-0"]), [])

        # Without the former Secret, that revision gets a new key.
        self.roll_back(1)
        self.assertEqual(self.accepting(old_key, ["kafka-0"]), [])
        self.assertEqual(self.accepting(self.node_login(), ["kafka-0"]), ["kafka-0"])

    def test_no_broker_stops_while_another_is_down(self):
        changed = {**OPEN, "config": {"log.retention.hours": 48}}
        self.upgrade(OPEN)
        self.admin("topic create orders")
        working = {name: uid for name, uid in self.uids().items() if name != "kafka-0"}
        with self.keeping_down("kafka-0"):
            for start in (lambda: self.try_upgrade(changed, "--no-hooks"),
                          lambda: self.kubectl("rollout", "restart", "statefulset/kafka"),
                          lambda: self.try_upgrade({**changed, "podLabels": {"a": "b"}}, "--no-hooks"),
                          lambda: self.helm("rollback", "kafka", "--no-hooks")):
                self.wait("the pod exists", lambda: "kafka-0" in self.uids())
                stopped = self.uids()["kafka-0"]
                self.assert_succeeded(start())
                # The change may be its repair.
                self.wait("the stopped broker is replaced", lambda uid=stopped: self.uids().get("kafka-0", uid) != uid)
                self.wait_for_status("waiting for kafka-0 to be ready")
                self.assertLessEqual(working.items(), self.uids().items())

            # A container that restarts keeps the properties of its pod.
            self.kubectl("exec", "kafka-1", "--", "bash", "-c", "kill 1")
            self.wait("the broker is back", lambda: self.restarts("kafka-1") == 1 and "kafka-1" in self.ready())
            self.assertLessEqual(working.items(), self.uids().items())
            self.assertNotIn("log.retention.hours", self.admin("config describe broker 1", pod="kafka-1"))
        self.wait_for_rollout()
        for number in range(3):
            self.assertRegex(self.admin(f"config describe broker {number}"), "log.retention.hours +48 ")

    def test_no_broker_is_evicted_or_replaced_while_another_is_out_of_sync(self):
        self.upgrade(OPEN)
        self.admin("topic create orders")
        # Replicas that are out of sync get one byte a second.
        self.admin("config set topic orders follower.replication.throttled.replicas=* "
                   "leader.replication.throttled.replicas=*")
        self.admin("config set cluster - follower.replication.throttled.rate=1 leader.replication.throttled.rate=1")
        with self.keeping_down("kafka-2"):
            self.admin("perf produce -t orders -n 20000 --record-size 1000")
        self.wait("the probe names the lag",
                  lambda: "catching up on 1 partitions" in self.kubectl("events", "--for=pod/kafka-2").stdout)
        with self.assertRaisesRegex(ApiError, "disruption budget"):
            self.cluster.call("POST", f"{self.base}/pods/kafka-1/eviction",
                              {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "kafka-1"}})

        # The same for a broker that has fallen behind after it was ready.
        def pretend_in_sync():
            return self.kubectl("exec", "kafka-2", "--", "touch", "/dev/shm/in-sync").returncode == 0
        self.wait("every broker is ready", lambda: pretend_in_sync() and self.ready() == BROKERS)
        before = self.uids()
        self.assert_succeeded(self.kubectl("rollout", "restart", "statefulset/kafka"))
        self.wait("that broker is replaced", lambda: self.uids().get("kafka-2") not in (None, before["kafka-2"]))
        self.wait("it looks ready", lambda: pretend_in_sync() and self.ready() == BROKERS)
        self.wait_for_status("can't spare kafka-1: these partitions have too few other replicas in sync")
        self.assertEqual([name for name in BROKERS if self.uids()[name] != before[name]], ["kafka-2"])
        self.admin("config delete cluster - follower.replication.throttled.rate leader.replication.throttled.rate")
        self.wait_for_rollout()
        self.assertEqual(self.describe("cluster health")["under_replicated_partitions"], [])

    def test_a_rollback_keeps_replaced_secrets_and_a_restart_blocks_replicated_topics_only_if_allowed(self):
        self.upgrade({**release.SINGLE, "brokers": 2})
        old = self.login()
        self.assert_succeeded(self.kubectl("delete", "secret", "kafka-passwords"))
        self.assert_succeeded(self.change({}, "--wait"))
        self.roll_back(1)
        self.assert_failed(self.client(old, "topic list"), "log in")
        self.assert_succeeded(self.client(self.login(), "topic create spare -r 2"))

        self.admin("topic create strict -r 2 -c min.insync.replicas=2 -c cleanup.policy=compact")
        self.admin("topic create single -r 1 -p 2")
        before = self.uids()
        self.assert_succeeded(self.kubectl("rollout", "restart", "statefulset/kafka"))
        self.wait_for_status("can't spare kafka-0: these topics would refuse writes with acks=all, because they have no "
                             "more replicas than min.insync.replicas: strict. ")
        self.assertEqual(self.uids(), before)
        self.assert_succeeded(self.change({"allowBlockedWrites": True}, "--wait"))
        self.assertFalse(self.uids().items() & before.items())
        self.assertRegex(self.kubectl("logs", "deployment/kafka-rollout").stdout,
                         r"until kafka-0 is back, .* one replica: single, and .* min.insync.replicas: strict\.")

    def test_a_node_certificate_is_replaced_after_it_has_expired(self):
        # The installation must end before that.
        end = time.time() + 150
        self.put_secret("node", self.expiring_node_certificate(Authority(self.folder / "old", "old"), end))
        self.upgrade({**OPEN, "controllers": 1, "brokers": 2, "nodeTls": {"secret": "node"}})
        before = self.uids()
        self.wait("the certificate has expired", lambda: time.time() > end + 1)
        self.put_secret("node", self.certificate(Authority(self.folder / "new", "new"), "moldau-node"))
        self.wait_for_rollout(is_outside_change=True)
        self.assertFalse(self.uids().items() & before.items())
        self.assertTrue(self.describe("cluster health")["healthy"])

    def test_an_upgrade_repairs_a_cluster_that_has_never_started(self):
        self.assert_succeeded(self.try_upgrade({**OPEN, "config": UNWRITABLE_FOLDER}, "--no-hooks"))
        self.wait("every broker has failed", lambda: all(self.restarts(pod) > 0 for pod in BROKERS))
        self.upgrade(OPEN)
        self.assertEqual(self.ready(), BROKERS)

    def test_a_new_authority_for_clients_reaches_connect_first_and_bad_secrets_reach_nobody(self):
        old, new = Authority(self.folder / "old", "old"), Authority(self.folder / "new", "new")
        self.put_secret("clients", self.certificate(old, "first"), is_immutable=True)
        self.put_secret("admin", {"password": "first"}, is_immutable=True)
        values = {**release.SINGLE, "tls": {"secret": "clients"}, "auth": {"adminSecret": "admin"},
                  "connect": {"workers": 1}}
        self.upgrade(values)
        before = self.uids()

        good = self.certificate(new, "second")
        for data, text in (({**good, "tls.key": self.certificate(new, "other")["tls.key"]}, "its unencrypted key"),
                           ({**good, "ca.crt": old.certificate.read_text()}, "clients would refuse"),
                           (self.certificate(new, "expired", days=-1), "has expired"),
                           (self.certificate(old, "pods", f"*.kafka-pods.{self.domain}"), f"valid for kafka.{self.domain}"),
                           (self.weak_certificate(old), "key too small")):
            self.put_secret("clients", data)
            self.wait_for_status(text)
        self.assert_failed(self.try_upgrade(values), "key too small")
        self.put_secret("clients", self.certificate(old, "renewed"))
        self.wait_for_rollout(is_outside_change=True)
        self.assertIn("CN = renewed", self.cluster.try_run("openssl", "s_client", f"kafka.{self.domain}:9092").stdout)
        self.put_secret("node", self.certificate(new, "someone"))
        self.assert_failed(self.try_upgrade({**values, "nodeTls": {"secret": "node"}}), "must be CN=moldau-node")
        self.assert_failed(self.try_upgrade({**values, "nodeTls": {"secret": "typo"}}), "Secret typo doesn't exist")
        self.assert_succeeded(self.client(self.login("admin", "first", old.certificate), "topic list"))
        self.assertEqual(self.uids(), before)

        self.put_secret("clients", good, is_immutable=True)
        self.put_secret("admin", {"password": "second"}, is_immutable=True)
        self.wait_for_rollout(is_outside_change=True)
        self.assertEqual(self.secret("kafka-active", "client.crt"), good["ca.crt"])
        self.assert_succeeded(self.kubectl("rollout", "status", "statefulset/kafka-connect", TIMEOUT))
        self.assert_succeeded(self.client(self.login("admin", "second", new.certificate), "topic list"))
        self.assert_failed(self.client(self.login("admin", "first", new.certificate), "topic list"), "log in")
        connectors = f"https://kafka-connect.{self.domain}:8083/connectors", "--cacert", new.certificate
        self.assert_succeeded(self.curl(*connectors, "--user", "admin:second", "--retry", 10, "--retry-connrefused"))
        self.assert_failed(self.curl(*connectors, "--user", "admin:first"), "401")
