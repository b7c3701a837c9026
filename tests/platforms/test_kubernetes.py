"""The Helm chart's parts on a real kubelet. Needs root. image.py names the variables that save the builds."""

import html
import json
import re
import shutil
import ssl
from urllib.parse import urlsplit

from testbed.certificates import Authority
from testbed.identity import CLIENT_ID, CLIENT_SECRET, IdentityProvider

from tests.platforms.kubernetes import release
from tests.platforms.kubernetes.cluster import HOST, ZONE_LABEL
from tests.platforms.kubernetes.release import DEFAULTS, OPEN, SINGLE, TIMEOUT
from tests.platforms.kubernetes.tools import CHART

OUTSIDE_NAMES = [f"kafka-{number}.example" for number in range(3)]


class SecureProvider(IdentityProvider):
    """Serves HTTPS on the address of the Kubernetes node."""

    def __init__(self, authority, add_cleanup):
        self.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.tls.load_cert_chain(authority.issue("login", hosts="DNS:login.example").pem)
        super().__init__(authority.folder / "tokens.key", add_cleanup)
        self.url = self.browser_url = f"https://login.example:{self.server_port}"

    def server_bind(self):
        self.socket = self.tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.socket.bind((HOST, 0))
        self.server_port = self.socket.getsockname()[1]


class Chart(release.Release):
    def holders(self, topic):
        described, = self.describe(f"topic describe {topic}")
        return {broker for partition in described["partitions"] for broker in partition["replicas"]}

    def apply(self, values):
        manifests = self.assert_succeeded(self.helm("template", "kafka", CHART, self.values_option(values)))
        return self.kubectl("apply", "--filename=-", text=manifests)

    def fill_unreplicated_topic(self):
        """Returns its records, which are spread over all brokers."""
        self.admin("topic create single -p 8 -r 1")
        records = [f"{number}" for number in range(4000)]
        self.admin("produce single -K :", "".join(f"{record}:{record}\n" for record in records))
        return records

    def assert_brokers_have(self, ids, records):
        self.assertEqual([broker["id"] for broker in self.describe("cluster describe")["brokers"]], ids)
        self.assertEqual(sorted(self.admin("consume single -e -f %s,").split(",")[:-1], key=int), records)

    def test_a_secure_cluster_keeps_its_identity_and_records_through_an_upgrade_and_a_reinstallation(self):
        password = 'a "b" \\c $(d) é'
        self.put_secret("shop-login", {"password": password})
        values = {"racks": {"nodeLabel": ZONE_LABEL}, "auth": {"users": [{"name": "shop", "secret": "shop-login"}]}}
        self.upgrade(values)
        cluster = self.describe("cluster describe")
        self.assertEqual([broker["rack"] for broker in cluster["brokers"]], ["a"] * 3)
        identity = self.cluster.call("GET", f"{self.base}/configmaps/kafka-identity")
        self.assertEqual(cluster["id"], identity["data"]["clusterId"])
        metrics = self.assert_succeeded(self.curl(f"http://kafka-0.kafka-pods.{self.domain}:9464/metrics"))
        self.assertIn(f"\nmoldau_memory_budget_bytes {2**29}\n", metrics)
        self.assertIn("Seccomp:\t2", self.kubectl("exec", "kafka-0", "--", "cat", "/proc/1/status").stdout)

        shop = self.login("shop", password)
        self.admin("topic create orders events -p 6")
        self.admin("acl add shop --producer --consumer --topic orders --group shop")
        self.assert_succeeded(self.client(shop, "produce orders -p 0", "a\nb\n"))
        self.assertEqual(self.assert_succeeded(self.client(shop, "consume orders -g shop -o beginning -c 2")), "a\nb\n")
        self.assert_failed(self.client(shop, "produce events", "a\n"), "isn't allowed")
        self.assert_failed(self.client(self.login("shop", "wrong"), "topic list"), "log in")
        without_certificate = {"bootstrap.servers": f"kafka-0.kafka-pods.{self.domain}:9094", "security.protocol": "SSL",
                               "enable.ssl.certificate.verification": "false"}
        self.assert_failed(self.client(without_certificate, "topic list"), "requires a client certificate")

        generated = [self.secret("kafka-tls", "tls.key"), self.secret("kafka-node-tls", "node.pem")]
        values |= {"auth": {}, "config": {"log.retention.bytes": 10**12, "min.insync.replicas": 1,
                                          "auto.create.topics.enable": False}}
        with self.checked_writes("events", self.login()):
            self.upgrade(values)
        self.assertEqual([self.secret("kafka-tls", "tls.key"), self.secret("kafka-node-tls", "node.pem")], generated)
        self.assertEqual(self.describe("cluster describe")["id"], cluster["id"])
        config = self.admin("config describe broker 0")
        for line in ("log.retention.bytes +1000000000000 ", "min.insync.replicas +1 ", "auto.create.topics.enable +false"):
            self.assertRegex(config, line)
        self.assert_failed(self.client(shop, "topic list"), "log in")
        for change in ({"controllers": 1}, {"clusterId": "4L6g3nShT-eMCtK--X86sw"},
                       {"dedicatedControllers": {"enabled": True}}):
            self.assert_failed(self.try_upgrade({**values, **change}), "can't be changed")

        # The volumes and the generated objects outlive the release.
        self.uninstall()
        self.upgrade({**values, "config": {}})
        self.assertRegex(self.admin("config describe cluster -"), r"min.insync.replicas +2 ")
        self.assertEqual(self.admin("consume orders -e"), "a\nb\n")

    def test_the_scheduler_spreads_the_controllers_over_the_racks(self):
        # These nodes have no kubelet. Most are in one zone, so that only the chart's constraints spread the controllers.
        room = {"cpu": "64", "memory": "256Gi", "pods": "100"}
        for name in ("a-0", "a-1", "a-2", "b-0", "c-0"):
            self.cluster.call("POST", "/api/v1/nodes", {
                "metadata": {"name": name, "labels": {"kubernetes.io/hostname": name, ZONE_LABEL: name[0], "idle": "yes"}},
                "spec": {"taints": [{"key": "idle", "effect": "NoSchedule"}]},
                "status": {"capacity": room, "allocatable": room}})
            self.addCleanup(self.cluster.call, "DELETE", f"/api/v1/nodes/{name}")
        values = {"racks": {"nodeLabel": ZONE_LABEL}, "nodeSelector": {"idle": "yes"},
                  "tolerations": [{"key": "idle", "operator": "Exists"}]}
        for name, more, component in (("joint", {}, "broker"), ("apart", {"enabled": True}, "controller")):
            option = self.values_option({**DEFAULTS, **values, "dedicatedControllers": more})
            self.assert_succeeded(self.helm("install", name, CHART, option, "--no-hooks"))

            def zones(component=component):
                specs = [pod["spec"] for pod in self.pods(component).values()]
                return sorted(spec["nodeName"][0] for spec in specs if "nodeName" in spec)
            self.wait("the pods are scheduled", lambda: len(zones()) == 3)
            self.assertEqual(zones(), ["a", "b", "c"])

    def test_a_reinstallation_on_old_volumes_deletes_the_users_that_were_removed(self):
        def values(*names):
            return {**SINGLE, "auth": {"users": [{"name": name, "secret": "login"} for name in names]}}

        def assert_logins(*allowed):
            for name in ("shop", "former", "later", "manual"):
                done = self.client(self.login(name, "secret"), "topic list")
                if name in allowed:
                    self.assert_succeeded(done)
                else:
                    self.assert_failed(done, "log in")

        self.put_secret("login", {"password": "secret"})
        self.upgrade(values("shop", "former", "later"))
        self.admin("user set manual", "secret\n")
        self.admin("user set former", "secret\n")
        assert_logins("shop", "former", "later", "manual")
        self.uninstall()
        self.upgrade(values("shop", "later"))
        assert_logins("shop", "later", "manual")

        # Only the volume remains. Nor may a bad password delay the deletion.
        restored = {**values("shop"), "clusterId": self.describe("cluster describe")["id"]}
        self.uninstall()
        self.cluster.call("DELETE", f"{self.base}/configmaps/kafka-identity")
        self.put_secret("login", {"password": "\n"})
        self.assert_failed(self.try_upgrade(restored), "no line break")
        self.wait("the broker is ready", self.ready)
        assert_logins("shop", "manual")

        # A deleted user's name is free for the operator.
        self.admin("user set former", "secret\n")
        self.upgrade({**restored, "auth": {}})
        assert_logins("former", "manual")

    def test_two_aliases_in_a_parent_chart_are_separate_clusters(self):
        parent = self.folder / "parent"
        shutil.copytree(CHART, parent / "charts/moldau")
        (parent / "Chart.yaml").write_text(json.dumps({
            "apiVersion": "v2", "name": "shop", "version": "1.0.0",
            "dependencies": [{"name": "moldau", "version": "*", "alias": alias, "condition": f"{alias}.enabled"}
                             for alias in ("orders", "auditLog")]}))
        small = {**DEFAULTS, **SINGLE, "enabled": True, "storage": {"size": "512Mi"},
                 "resources": {"memory": "0.5Gi", "cpu": 0.5, "cpuLimit": "500m"}}

        def upgrade(**audit):
            values = {"global": {"team": "shop"}, "orders": small, "auditLog": {**small, **audit}}
            return self.helm("upgrade", "--install", "kafka", parent, self.values_option(values), "--wait", TIMEOUT)

        def wait_for_pods(*names):
            self.wait(f"only {names} run", lambda: set(self.pods("broker")) == set(names))

        orders, audit = "kafka-orders-0", "kafka-auditlog-0"
        self.assert_succeeded(upgrade(enabled=False))
        wait_for_pods(orders)
        self.assertEqual(self.pods("broker")[orders]["spec"]["containers"][0]["resources"]["limits"],
                         {"memory": "512Mi", "cpu": "500m"})
        self.assert_succeeded(upgrade())
        wait_for_pods(orders, audit)
        self.admin("topic create orders", pod=orders)
        self.admin("topic create audit", pod=audit)
        slices = self.cluster.call("GET", f"/apis/discovery.k8s.io/v1/namespaces/{self.namespace}/endpointslices")
        for one in slices["items"]:
            name = one["metadata"]["labels"]["kubernetes.io/service-name"].removesuffix("-pods")
            pods = [endpoint["targetRef"]["name"] for endpoint in one["endpoints"]]
            self.assertIn(f"{name}-0", pods)
            self.assertEqual([pod for pod in pods if not pod.startswith(name)], [])
        for rename in ({"fullnameOverride": "other"}, {"nameOverride": "other"}):
            self.assert_failed(upgrade(**rename), "can't be renamed")

        for enable in (lambda: self.helm("rollback", "kafka", "--wait", TIMEOUT), upgrade):
            self.assert_succeeded(upgrade(enabled=False))
            wait_for_pods(orders)
            self.assert_succeeded(enable())
            for pod, topic in ((orders, "orders"), (audit, "audit")):
                topics = json.loads(self.admin("--output json topic list", pod=pod))
                self.assertEqual([one["name"] for one in topics], [topic])

    def test_scaling_down_drains_first(self):
        self.upgrade({"brokers": 4})
        records = self.fill_unreplicated_topic()
        self.admin("topic create events -p 8")
        self.admin("topic create everywhere -p 1 -r 4")
        before = self.uids()

        self.assertEqual(self.holders("single"), {0, 1, 2, 3})
        self.assert_failed(self.try_upgrade({"brokers": 3}), "everywhere")
        self.assertEqual(self.uids(), before)
        self.assertNotIn("cordoned", self.admin("config describe broker 3"))

        self.admin("topic delete everywhere")
        with self.checked_writes("events", self.login()):
            self.upgrade({"brokers": 3})
        del before["kafka-3"]
        self.assertEqual(self.uids(), before)
        self.assert_brokers_have([0, 1, 2], records)

        # The broker is usable when it returns, but an operator's cordon stays.
        self.admin("config set broker 1 cordoned.log.dirs=*")
        self.upgrade({"brokers": 4})
        self.assertIn("cordoned", self.admin("config describe broker 1"))
        self.admin("config delete broker 1 cordoned.log.dirs")
        self.admin("cluster balance")
        self.assertIn(3, self.holders("single"))

        self.assert_succeeded(self.helm("rollback", "kafka", "--wait", TIMEOUT))
        self.assert_brokers_have([0, 1, 2], records)
        self.assertEqual(self.describe("cluster health")["quorum"]["voters"], 3)

    def test_a_drain_that_is_called_off_leaves_no_moves_and_an_upgrade_undoes_kubectl_scale(self):
        values = {**SINGLE, **OPEN, "brokers": 2, "drain": {"throttle": "1K"}}
        self.upgrade(values)
        self.admin("topic create large -p 2 -r 1")
        for partition in range(2):
            self.admin(f"produce large -p {partition}", f"{'x' * 999}\n" * 8000)
        option = self.values_option({**DEFAULTS, **values, "brokers": 1})

        def time_out():
            self.assert_failed(self.helm("upgrade", "kafka", CHART, option, "--timeout=20s"), "pre-upgrade hooks failed")
            return "large" in self.admin("cluster moves")
        self.wait("the drain has begun", time_out)
        self.upgrade(values)
        self.assertNotIn("large", self.admin("cluster moves"))
        self.assertEqual(self.holders("large"), {0, 1})
        for resource in ("broker 0", "broker 1", "topic large"):
            self.assertNotRegex(self.admin(f"config describe {resource}"), "throttled|cordoned")

        self.assert_succeeded(self.kubectl("scale", "statefulset/kafka", "--replicas=1"))
        self.upgrade(values)
        self.assertEqual(self.ready(), ["kafka-0", "kafka-1"])

    def test_bad_values_of_connect_the_mirror_and_the_storage_change_nothing(self):
        values = {**SINGLE, **OPEN, "storage": {"size": "0.5Gi"}}
        self.upgrade(values)
        mirror = {"enabled": True, "config": {"source.bootstrap.servers": "primary:9092", "topic": "orders"}}
        for change, text in (({"connect": {"workers": 1, "config": {"offset.flush.interval.ms": "10s"}}}, "Not a number"),
                             ({"connect": {"workers": 1}, "mirror": mirror}, "the mirror has no such property"),
                             ({"storage": {"size": "1Gi"}}, "its size was 512Mi")):
            self.assert_failed(self.try_upgrade(values | change), text)
        self.assertEqual(self.pods("connect") | self.pods("mirror"), {})

    def test_rendered_manifests_can_be_applied_again_and_remove_brokers_after_a_drain(self):
        authority = Authority(self.folder / "clients")
        self.put_secret("node", self.certificate(Authority(self.folder / "nodes"), "moldau-node"))
        self.put_secret("clients", self.certificate(authority, "kafka"))
        self.put_secret("login", {"password": "secret"})
        own = {**DEFAULTS, "clusterId": "4L6g3nShT-eMCtK--X86sw", "controllers": 1, "nodeTls": {"secret": "node"},
               "tls": {"secret": "clients"}, "auth": {"adminSecret": "login"}, "console": {"enabled": True}}

        def apply(**values):
            return self.apply(own | values)

        self.assert_succeeded(apply(brokers=4))
        self.wait_for_rollout()
        self.assert_succeeded(self.client(self.login("admin", "secret", authority.certificate), "topic create all -r 4"))
        records, before = self.fill_unreplicated_topic(), self.uids() | self.uids("rollout")
        self.assert_succeeded(apply(brokers=4))
        self.assertEqual(self.uids() | self.uids("rollout"), before)
        before = self.uids()

        self.assert_succeeded(apply(brokers=3))
        self.wait_for_status("the brokers 3 can't be drained")
        self.assertEqual(self.uids(), before)
        self.admin("topic delete all")
        self.wait_for_rollout()
        self.assert_brokers_have([0, 1, 2], records)
        del before["kafka-3"]

        self.assert_succeeded(apply(brokers=3, config={"num.partitions": "many"}))
        self.wait_for_status("the value config has a mistake, so no pod gets it")
        self.wait("the hook for Argo CD has failed",
                  lambda: any(pod["status"]["phase"] == "Failed" for pod in self.pods("hook").values()))
        self.assert_failed(apply(brokers=3, controllers=3), "immutable")
        self.wait_for_status("can't be changed after the installation")
        self.assert_succeeded(apply(brokers=3))
        self.wait_for_rollout()
        self.assertEqual(self.uids(), before)
        self.assertEqual(self.ready("console"), list(self.uids("console")))

    def test_pods_of_rendered_manifests_start_with_the_last_checked_properties(self):
        def apply(hours, interval, **mirror):
            self.assert_succeeded(self.apply({
                **DEFAULTS, **SINGLE, **OPEN, "clusterId": "4L6g3nShT-eMCtK--X86sw",
                "config": {"log.retention.hours": hours},
                "connect": {"workers": 1, "config": {"offset.flush.interval.ms": interval}},
                "mirror": {"enabled": bool(mirror), "config": {"source.bootstrap.servers": "primary:9092", **mirror}}}))

        def assert_pods_have(hours, interval):
            self.assert_succeeded(self.kubectl("rollout", "status", "statefulset/kafka-connect", TIMEOUT))
            self.wait("both pods are ready", lambda: self.ready() and self.ready("connect"))
            self.assertRegex(self.admin("config describe broker 0"), f"log.retention.hours +{hours} ")
            worker = self.kubectl("exec", "kafka-connect-0", "--", "cat", "/kafka/config/connect-distributed.properties")
            self.assertIn(f"\noffset.flush.interval.ms={interval}\n", worker.stdout)

        apply(48, 1000)
        self.wait_for_rollout()
        assert_pods_have(48, 1000)
        before = self.uids() | self.uids("connect")
        apply(24, "10s")
        self.wait_for_status("the value connect.config has a mistake")
        apply("many", "10s")
        self.wait_for_status("the value config has a mistake")
        self.assertEqual(self.uids() | self.uids("connect"), before)
        self.assert_succeeded(self.kubectl("delete", "pod", *before))
        assert_pods_have(48, 1000)

        apply(24, 2000, topics="orders")
        self.wait_for_rollout()
        assert_pods_have(24, 2000)
        self.wait("the mirror has tried its source", lambda: any("primary" in self.log(pod) for pod in self.pods("mirror")))

        apply(24, 2000)
        self.wait_for_status("the values disable deployments/kafka-mirror, but it still exists")
        self.assertNotIn("checked.mirror", self.cluster.call("GET", f"{self.base}/secrets/kafka-active")["data"])
        self.assert_succeeded(self.kubectl("delete", "deployment", "kafka-mirror"))
        self.wait_for_rollout()

    def test_dedicated_controllers_are_the_quorum_and_restart_without_an_outage(self):
        values = {"dedicatedControllers": {"enabled": True}, "schemaRegistry": {"enabled": True}, "http": {"enabled": True},
                  **OPEN}
        self.upgrade(values)
        self.assertEqual(sorted(voter["id"] for voter in self.describe("cluster quorum")["voters"]), [1000, 1001, 1002])
        self.assertEqual([broker["id"] for broker in self.describe("cluster describe")["brokers"]], [0, 1, 2])
        self.admin("topic create orders events -p 3", pod="kafka-controller-0")
        self.assertEqual(self.assert_succeeded(self.curl(f"http://kafka.{self.domain}:8081/subjects")), "[]")
        self.assert_succeeded(self.curl(f"http://kafka.{self.domain}:8082/topics/events", "--json", "{}"))
        before = self.uids() | self.uids("controller")
        with self.checked_writes("orders", {"bootstrap.servers": f"kafka.{self.domain}:9092"}):
            self.upgrade({**values, "config": {"log.retention.hours": 48}})
        self.assertEqual(len(self.ready() + self.ready("controller")), 6)
        self.assertFalse((self.uids() | self.uids("controller")).items() & before.items())

    def test_the_registry_http_producers_and_the_console_check_each_users_rights(self):
        authority = Authority(self.folder / "provider")
        provider = SecureProvider(authority, self.addCleanup)
        provider.users = ["shop"]
        self.put_secret("provider", {"ca.crt": authority.certificate.read_text(), "clientSecret": CLIENT_SECRET})
        self.put_secret("login", {"password": "secret"})
        oauth = {"jwksUrl": f"{provider.url}/keys", "issuer": provider.url, "audience": "kafka", "caSecret": "provider"}
        self.upgrade({**SINGLE, "schemaRegistry": {"enabled": True}, "http": {"enabled": True}, "connect": {"workers": 1},
                      "auth": {"users": [{"name": "shop", "secret": "login"}], "oauth": oauth},
                      "console": {"enabled": True, "login": True, "oidc": {"clientId": CLIENT_ID, "secret": "provider"}}})
        self.admin("topic create orders payroll")
        self.admin("acl add shop --producer --topic orders")
        trust = "--cacert", self.save_secret("kafka-tls", "ca.crt")

        schema = json.dumps({"schema": '"string"'})
        for url, body in ((f"https://kafka.{self.domain}:8081/subjects/{{}}-value/versions", schema),
                          (f"https://kafka.{self.domain}:8082/topics/{{}}", "1")):
            self.assert_failed(self.curl(url.format("orders"), *trust, "--json", body), "401")
            for login in (("--user", "shop:secret"), ("--oauth2-bearer", provider.token("shop"))):
                self.assert_succeeded(self.curl(url.format("orders"), *trust, *login, "--json", body))
                self.assert_failed(self.curl(url.format("payroll"), *trust, *login, "--json", body), "403")
        self.assertEqual(self.admin("consume orders -e"), "1\n1\n")

        console = f"https://kafka-console.{self.domain}:8080"

        def log_in_with_password(*session):
            credentials = json.dumps({"user": "shop", "password": "secret"})
            self.assert_succeeded(self.curl(f"{console}/api/login", *session, "--json", credentials))

        def log_in_at_provider(*session):
            page = self.assert_succeeded(self.curl(f"{console}/oidc/login", *session, "--write-out", "%{redirect_url}"))
            self.assertEqual(urlsplit(page).hostname, "login.example")
            link, = re.findall('href="(.*?)"', self.assert_succeeded(self.curl(page, "--cacert", authority.certificate)))
            self.assert_succeeded(self.curl(html.unescape(link), *session))

        for log_in in (log_in_with_password, log_in_at_provider):
            cookies = self.folder / log_in.__name__
            session = *trust, "--cookie", cookies, "--cookie-jar", cookies
            self.assert_failed(self.curl(f"{console}/api/topics", *session), "401")
            log_in(*session)
            self.wait("the console has the topic",
                      lambda one=session: "orders" in self.curl(f"{console}/api/topics", *one).stdout)
            self.assertNotIn("payroll", self.curl(f"{console}/api/topics", *session).stdout)
            self.assertIn("orders-value", self.assert_succeeded(self.curl(f"{console}/api/subjects", *session)))

    def test_outside_clients_use_own_secrets_and_a_renewed_certificate(self):
        authority = Authority(self.folder / "outside")
        self.put_secret("outside", self.certificate(authority, "first", *OUTSIDE_NAMES))
        self.put_secret("login", {"password": "admin-secret"})
        external = {"type": "NodePort", "host": "kafka-{id}.example", "tlsSecret": "outside"}
        values = {"auth": {"adminSecret": "login"}, "external": external}
        self.upgrade(values)
        before = self.uids()

        def tool(line, text="", password="admin-secret"):
            login = self.login("admin", password, authority.certificate) | {"bootstrap.servers": "kafka-1.example:31091"}
            return self.assert_succeeded(self.client(login, line, text))

        brokers = json.loads(tool("--output json cluster describe"))["brokers"]
        self.assertEqual([(one["host"], one["port"]) for one in brokers],
                         list(zip(OUTSIDE_NAMES, range(31090, 31093), strict=True)))
        tool("topic create orders -p 3")
        for partition in range(3):
            tool(f"produce orders -p {partition}", f"{partition}\n")
        self.assertEqual(sorted(tool("consume orders -e").split()), ["0", "1", "2"])

        self.put_secret("outside", self.certificate(authority, "second", *OUTSIDE_NAMES))
        self.wait("the new certificate is served",
                  lambda: "CN = second" in self.cluster.try_run("openssl", "s_client", "kafka-0.example:31090").stdout)

        self.put_secret("login", {"password": "with a line break\n"})
        self.assert_failed(self.try_upgrade(values), "no line break")
        self.put_secret("login", {"password": "changed"})
        self.assert_succeeded(self.try_upgrade(values))
        tool("topic list", password="changed")
        self.assertEqual(self.uids(), before)

    def test_one_open_broker_advertises_its_node_or_its_load_balancer(self):
        values = {**SINGLE, **OPEN, "connect": {"workers": 1}, "console": {"enabled": True}}
        self.upgrade({**values, "external": {"type": "NodePort", "firstNodePort": 32000, "allowInsecure": True}})

        def advertised(server):
            done = self.client({"bootstrap.servers": server}, "--output json cluster describe")
            broker, = json.loads(self.assert_succeeded(done))["brokers"]
            return broker["host"], broker["port"]

        self.assertEqual(advertised(f"{HOST}:32000"), (HOST, 32000))
        self.assertEqual(advertised(f"kafka.{self.domain}:9092"), (f"kafka-0.kafka-pods.{self.domain}", 9092))

        # Nothing here gives a load balancer its address, which `helm --wait` would await.
        self.assert_succeeded(self.try_upgrade({**values, "external": {
            "type": "LoadBalancer", "host": "kafka-{id}.example", "annotations": {"hostname": "kafka-{id}.example"},
            "sourceRanges": ["192.0.2.0/24"], "allowInsecure": True}}))
        self.wait_for_rollout()
        service = self.cluster.call("GET", f"{self.base}/services/kafka-0-external")
        self.assertEqual(service["metadata"]["annotations"]["hostname"], "kafka-0.example")
        self.assertEqual(service["spec"]["loadBalancerSourceRanges"], ["192.0.2.0/24"])
        self.assertIn("EXTERNAL://kafka-0.example:9095", self.admin("config describe broker 0"))

    def test_a_standby_mirrors_a_secured_release_until_it_is_promoted(self):
        single = self.values_option(DEFAULTS | SINGLE)
        self.assert_succeeded(self.helm("install", "primary", CHART, single, "--wait", TIMEOUT))
        self.admin("topic create orders -p 1", pod="primary-0")
        self.admin("produce orders", "a\nb\n", pod="primary-0")
        source = {"bootstrap.servers": f"primary.{self.domain}:9092", "security.protocol": "SASL_SSL",
                  "ssl.ca.location": "/etc/moldau/secrets/primary-tls/ca.crt", "sasl.mechanism": "SCRAM-SHA-512",
                  "sasl.username": "admin", "sasl.password": "${dir:/etc/moldau/secrets/primary-passwords:admin}"}
        self.upgrade(SINGLE)
        self.upgrade({**SINGLE, "mirror": {"enabled": True, "secrets": ["primary-tls", "primary-passwords"],
                                           "config": {f"source.{key}": value for key, value in source.items()}}})
        self.wait("the topic is copied",
                  lambda: [one["lag_records"] for one in self.describe("mirror status")["topics"]] == [0])
        mirror, = self.pods("mirror").values()
        self.assert_succeeded(self.curl(f"http://{mirror['status']['podIP']}:9465/metrics"))
        self.admin("mirror promote --config /etc/moldau/config/mirror.properties -t orders", pod="deployment/kafka-mirror")
        self.upgrade(SINGLE)
        self.wait("the mirror has stopped", lambda: not self.pods("mirror"))
        self.admin("produce orders", "c\n")
        self.assertEqual(self.admin("consume orders -e -f %o%s"), "0a1b2c")

    def test_connect_the_console_and_a_pod_monitor(self):
        # Only the kind: the operator's schema isn't checked.
        self.cluster.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", {
            "metadata": {"name": "podmonitors.monitoring.coreos.com"},
            "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced",
                     "names": {"plural": "podmonitors", "kind": "PodMonitor"},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": {
                         "openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}}]}})
        self.put_secret("input", {"lines": "a\nb\n", "topic": "lines"})
        self.upgrade({**SINGLE, "schemaRegistry": {"enabled": True}, "console": {"enabled": True},
                      "connect": {"workers": 2, "secrets": ["input"],
                                  "config": {"value.converter": "org.apache.kafka.connect.storage.StringConverter"}},
                      "metrics": {"podMonitor": {"enabled": True, "labels": {"a": "b"}}}})
        trust = "--cacert", self.save_secret("kafka-tls", "ca.crt")
        login = *trust, "--user", "admin:" + self.secret("kafka-passwords", "admin")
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
            self.assert_failed(self.curl(url, *trust), "401")
            self.wait(f"{url} has the connector", lambda url=url: "lines-1" in self.curl(url, *login).stdout)
        self.wait("the console has the topic", lambda: "lines" in self.curl(f"{console}/api/topics", *login).stdout)
        self.assert_succeeded(self.curl(f"https://kafka.{self.domain}:8081/subjects/lines-value/versions", *login,
                                        "--json", json.dumps({"schema": '"string"'})))
        self.assertIn("lines-value", self.assert_succeeded(self.curl(f"{console}/api/subjects", *login)))

        monitor = self.cluster.call("GET", f"/apis/monitoring.coreos.com/v1/namespaces/{self.namespace}/podmonitors/kafka")
        self.assertEqual(monitor["metadata"]["labels"]["a"], "b")
        selector = ",".join(map("=".join, monitor["spec"]["selector"]["matchLabels"].items()))
        pod, = self.cluster.call("GET", f"{self.base}/pods?labelSelector={selector}")["items"]
        ports = {one["name"]: one["containerPort"] for one in pod["spec"]["containers"][0]["ports"]}
        port = ports[monitor["spec"]["podMetricsEndpoints"][0]["port"]]
        self.assertIn("moldau_uptime_seconds", self.curl(f"http://{pod['status']['podIP']}:{port}/metrics").stdout)
