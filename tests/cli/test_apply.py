"""moldau apply, diff and export. MOLDAU_INTEROP_BROKER=kafka runs them against Apache Kafka and its Connect worker."""

import http.server
import json
import re
import tempfile
import threading
import unittest
from pathlib import Path

from testbed.cases import KIND, with_moldau_only
from testbed.certificates import Authority
from testbed.cluster import ClusterTest
from testbed.guide import fenced_blocks, run_shell
from testbed.manifests import SCRAM, WITH_ACLS, acls, resource, rule, secret, to_yaml
from testbed.node import Node
from testbed.ports import free_ports
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import FILE_SINK, Worker

PRUNE_ALL = ("--prune", "topic:*", "--prune", "user:*")
# An empty set of files is refused. This user has nothing that a cluster stores.
NOTHING = resource("User", "nobody")
GUIDES_CLUSTER = "q1Sh-9_ISia_zwGINzRvyQ"


def binding(cluster, *scope, **more):
    return {"apiVersion": "moldau/v1", "kind": "FolderBinding", "spec": {"cluster": cluster, "scope": scope, **more}}


class ApplyTest(unittest.TestCase):
    options = ()

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="moldau-apply-")))

    def tool(self, *words, stdin="", code=0):
        done = run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        self.assertEqual(done.code, code, done.out + done.err)
        return done

    def apply(self, resources, *words, code=0):
        return self.tool("apply", "-", *self.options, *words, stdin=to_yaml(*resources), code=code)

    def diff(self, resources, *words, code=0):
        return self.tool("diff", "-", *self.options, *words, stdin=to_yaml(*resources), code=code)

    def cluster_id(self):
        return self.diff([NOTHING]).err.split("moldau: cluster ")[1].split()[0]

    def topics(self):
        return sorted(row[0] for row in self.tool("topic", "list").rows)


class Brokers(ApplyTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        plain, controller, cls.secure_port = free_ports(3)
        listeners = f"PLAINTEXT://127.0.0.1:{plain},SASL_PLAINTEXT://127.0.0.1:{cls.secure_port}"
        module = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
        cls.broker = Node(KIND, cls.folder, {
            **WITH_ACLS, "log.retention.ms": 604800000,
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
            "sasl.enabled.mechanisms": "SCRAM-SHA-256,SCRAM-SHA-512",
            **{f"listener.name.sasl_plaintext.scram-sha-{bits}.sasl.jaas.config": module for bits in (256, 512)},
        }, (plain, controller))
        cls.addClassCleanup(cls.broker.kill)
        cls.broker.start()

    def setUp(self):
        self.apply([NOTHING], *PRUNE_ALL)

    def login(self, user, password, bits=512):
        return ("-b", f"127.0.0.1:{self.secure_port}", "-Xsecurity.protocol=SASL_PLAINTEXT",
                f"-Xsasl.mechanism=SCRAM-SHA-{bits}", f"-Xsasl.username={user}", f"-Xsasl.password={password}")

    def wait_for_login(self, *login):
        """Apache Kafka lists a credential before its listeners have it."""
        wait_until("the login works", lambda: run("topic", "list", *self.login(*login)).code == 0)
        return self.login(*login)

    def test_the_guides_example(self):
        (self.folder / "kafka" / ".git").mkdir(parents=True)
        (self.folder / "kafka" / ".git" / "broken.yaml").write_text("[")
        (self.folder / "kafka" / "loop").symlink_to(".")
        (self.folder / "kafka" / "shop.yaml").write_text(fenced_blocks("apply.md", "yaml")[0])
        binding = fenced_blocks("apply.md", "yaml")[1]
        (self.folder / "kafka" / "moldau.yaml").write_text(binding.replace(GUIDES_CLUSTER, self.cluster_id()))
        out = run_shell("".join(fenced_blocks("apply.md", "sh")), self.folder,
                        {"MOLDAU_BOOTSTRAP_SERVER": self.broker.bootstrap})
        self.assertEqual([line for line in out.splitlines() if not line.startswith(" ")],
                         ["create topic shop-orders", "create user shop", "applied 2 changes", "nothing to change"])
        self.tool("produce", "shop-orders", *self.wait_for_login("shop", "choose-one"), stdin="a\n")
        self.assertNotIn("choose-one", out + (self.folder / "cluster.yaml").read_text())

    def test_any_refusal_prevents_all_changes_and_names_its_line(self):
        self.apply([resource("Topic", "old", partitions=2)])
        before = self.tool("export").out
        for bad, line_text, diff_code in (
                (resource("Topic", "new", config={"retention.ms": "soon"}), "soon", 2),
                (resource("Topic", "old", config={"retension.ms": 1}), "retension", 2),
                (resource("Topic", "new", replicas=3), "replicas", 2),
                (resource("Topic", "old", partitions=1), "partitions", 2),
                (resource("Topic", "old", replicas=2), "replicas", 2),
                (resource("User", "new", authentication=SCRAM), "authentication", 1),
                (resource("User", "new", quotas={"producerByteRate": 1.5}), "1.5", 2),
                (resource("User", "new", authorization=acls(rule("topic", "logs-*", "Read"))), "   {", 2)):
            with self.subTest(bad=bad):
                files = [resource("Topic", "good"), bad]
                line = to_yaml(*files).split(line_text)[0].count("\n") + 1
                self.assertIn(f"standard input:{line}: ", self.apply(files, *PRUNE_ALL, code=2).err)
                self.diff(files, code=diff_code)
        self.assertEqual(self.tool("export").out, before)

    def test_an_export_rebuilds_the_cluster(self):
        files = [resource("Topic", "a", topicName="Shop_Orders", partitions=3,
                          config={"cleanup.policy": "compact, delete", "min.cleanable.dirty.ratio": "0.00010",
                                  "preallocate": "False", "retention.ms": 2**63 - 1}),
                 resource("User", "app", authentication=SCRAM, quotas={"controllerMutationRate": 0.5}),
                 resource("User", "old", authentication={"type": "scram-sha-256"}),
                 resource("User", "edge", authentication={"type": "tls"}, quotas={"consumerByteRate": 1024},
                          authorization=acls(rule("cluster", "", "Describe"), rule("transactionalId", "*", "Write"))),
                 resource("User", "*", authorization=acls(rule("group", "a b", "All", type="deny", host="10.0.0.7")))]
        secrets = [secret("app", "first"), secret("old", "second")]
        self.apply(files + secrets)
        self.assertEqual(self.apply(files).out, "nothing to change\n")
        self.assertEqual(len(self.tool("acl", "list", "User:CN=edge").rows), 2)
        exported = self.tool("export").out
        self.apply([NOTHING], *PRUNE_ALL)
        self.assertEqual(self.tool("export").out, "")
        self.tool("apply", "-", stdin=exported + to_yaml(*secrets))
        self.assertEqual(self.tool("export").out, exported)
        self.diff(files, *PRUNE_ALL)

    def test_a_topics_sizes_and_times_may_have_units(self):
        files = [resource("Topic", "units", config={"retention.ms": "30d", "retention.bytes": "10Gi"})]
        self.apply(files)
        self.diff(files)
        self.diff([resource("Topic", "units", config={"retention.ms": 2592000000, "retention.bytes": 10 * 2**30})])

    def test_an_export_without_its_worker_names_a_command_that_works(self):
        self.apply([resource("Topic", "kept")])
        worker = ("--worker", f"http://127.0.0.1:{free_ports(1)[0]}")
        failed = self.tool("export", *worker, code=1)
        self.assertEqual(failed.out, "")
        advice = failed.err.split("run: moldau ")[1].splitlines()[0].replace("'", "").split()
        self.assertIn("  name: kept", self.tool(*advice, *worker).lines)

    def test_a_password_changes_only_on_request(self):
        reference = {"valueFrom": {"secretKeyRef": {"name": "logins", "key": "ann"}}}
        user = resource("User", "ann", authentication={**SCRAM, "password": reference})
        self.apply([user, secret("logins", "first", "ann")])
        (self.folder / "logins").mkdir()
        (self.folder / "logins" / "ann").write_bytes(b"\xef\xbb\xbfsecond\r\n")
        kept = self.apply([user], "--secrets", self.folder)
        self.assertEqual(kept.out, "nothing to change\n")
        self.assertIn("--set-passwords: user ann", kept.err)
        self.assertNotIn("--set-passwords", self.apply([user]).err)
        self.assertIn("keeps its password", self.apply([resource("User", "ann")]).err)
        self.wait_for_login("ann", "first")
        self.apply([user], "--secrets", self.folder, "--set-passwords")
        for bits in (256, 512):
            self.wait_for_login("ann", "second", bits)

    def test_deletes_only_within_the_scope(self):
        self.apply([resource("Topic", name, config={"retention.ms": -1}) for name in ("shop.a", "shop.b", "shopping")])
        files = [resource("Topic", "shop.a", partitions=4)]
        self.assertIn("the default would delete records", self.apply(files, code=2).err)
        self.assertIn("--prune topic:shop.a", self.diff(files, "--prune", "topic:shop.*", code=2).err)
        scopes = ("--prune", "topic:shop.*", "--prune", "topic:shop.a")
        listed = self.diff(files, *scopes, "--output", "json", code=1).json
        self.assertEqual([(one["action"], one["name"]) for one in listed], [("update", "shop.a"), ("delete", "shop.b")])
        self.assertEqual({one["cluster"] for one in listed}, {self.cluster_id()})
        self.assertIn("empties the scope 'topic:shop.*'", self.diff([NOTHING], *scopes, code=1).err)
        self.apply([], *PRUNE_ALL, code=2)
        self.apply(files, "--prune", "topic", code=2)
        self.assertIn("delete topic shop.b", self.apply(files, *scopes).lines)
        self.assertEqual(self.topics(), ["shop.a", "shopping"])

    def test_a_bound_folder_stays_in_its_cluster_and_scope(self):
        self.apply([resource("Topic", "billing-invoices")])
        folder = self.folder / "bound"
        (folder / "topics").mkdir(parents=True)
        (folder / "topics" / "a.yaml").write_text(to_yaml(resource("Topic", "shop-a")))
        (folder / "users.yaml").write_text(to_yaml(resource(
            "User", "shop", authentication={"type": "tls-external"}, authorization=acls(rule("topic", "shop-a", "Read")))))
        (folder / "moldau.yaml").write_text(to_yaml(binding("another", "shop", "shop-*")))
        for path in (folder, folder / "topics"):
            self.assertIn("bound to the cluster another", self.tool("apply", path, code=2).err)
        (folder / "moldau.yaml").write_text(to_yaml(binding(self.cluster_id(), "shop", "shop-*")))
        done = self.tool("apply", folder, "--prune", "all")
        self.assertEqual(done.err, f"moldau: cluster {self.cluster_id()} at {self.broker.bootstrap}\n")
        self.assertIn("outside the scope", self.tool("apply", folder, "--prune", "topic:*", code=2).err)
        for part in ("topics", "moldau.yaml"):
            self.assertIn("isn't among the paths", self.tool("apply", folder / part, "--prune", "all", code=2).err)
        (folder / "topics" / "a.yaml").rename(folder / "topics" / "a.yaml.tpl")
        self.assertIn("a.yaml.tpl", self.tool("diff", folder, "--prune", "all", code=2).err)
        self.tool("diff", folder / "moldau.yaml", "-", "--prune", "all", code=1, stdin=to_yaml(resource("Topic", "shop-a")))

        (folder / "topics" / "a.yaml.tpl").unlink()
        (folder / "users.yaml").unlink()
        self.tool("apply", folder, "--prune", "all")
        self.assertEqual((self.topics(), self.tool("export", "user:*").out), (["billing-invoices"], ""))

    def team_folder(self, path, *scope, name="moldau.yaml"):
        """A bound folder with one topic in `topics`, named after the folder."""
        folder = self.folder / path
        (folder / "topics").mkdir(parents=True)
        (folder / "topics" / "a.yaml").write_text(to_yaml(resource("Topic", f"{folder.name}-a")))
        (folder / name).write_text(to_yaml(binding(self.cluster_id(), *scope)))
        return folder

    def test_pruning_keeps_the_names_of_an_overlapping_folder(self):
        shop, europe = self.team_folder("repo/shop", "shop-*"), self.team_folder("repo/teams/shop-eu", "shop-eu-*")
        (self.folder / "repo" / ".git").mkdir()
        (shop / "legacy.yaml").write_text(to_yaml(resource("Topic", "shop-eu-legacy")))
        self.tool("apply", shop, "--prune", "all")
        self.tool("topic", "create", "shop-old", "shop-eu-old")
        self.tool("apply", europe, "--prune", "all")
        self.assertIn(f"shop-eu-a isn't pruned, because it is also in the scope of {europe}/moldau.yaml",
                      self.tool("apply", shop, "--prune", "all").err)
        self.assertEqual(self.topics(), ["shop-a", "shop-eu-a", "shop-eu-legacy"])

    def test_a_binding_holds_for_a_part_under_any_name(self):
        folder = self.team_folder("named/shop", "billing-*", name="binding.yml")
        for part in ("topics", "topics/a.yaml"):
            self.assertIn("outside the scope", self.tool("apply", folder / part, code=2).err)
        (folder / "other.yml").write_text(to_yaml(binding(self.cluster_id(), "shop-*")))
        self.tool("apply", folder / "other.yml", folder / "topics")

    def test_pruning_refuses_a_link_to_nothing_and_a_missing_submodule(self):
        folder = self.team_folder("sparse/shop", "shop-*")
        (folder / "more").symlink_to("../gone")
        self.assertIn("more: this is a link to nothing", self.tool("apply", folder, "--prune", "all", code=2).err)
        (folder / "more").unlink()
        (folder / "more").mkdir()
        self.tool("apply", folder, "--prune", "all")
        (folder.parent / ".git").mkdir()
        (folder.parent / ".gitmodules").write_text('[submodule "more"]\n\tpath = shop/more\n')
        self.assertIn("isn't checked out", self.tool("apply", folder, "--prune", "all", code=2).err)

    def test_a_patch_is_refused_with_its_folder_and_alone(self):
        folder = self.folder / "overlay"
        folder.mkdir()
        (folder / "kustomization.yaml").write_text("resources: [../base]\npatches: [{path: p.yaml}]\n")
        (folder / "p.yaml").write_text(to_yaml(resource("User", "shop", quotas={"producerByteRate": 1})))
        for path in (folder, folder / "p.yaml"):
            self.assertIn("'patches' takes effect only in Kustomize", self.tool("apply", path, code=2).err)

    def test_another_kind_of_login_ends_the_old_one(self):
        rights = acls(rule("topic", "a", "Read"))
        self.apply([resource("User", "ann", authentication=SCRAM, authorization=rights), secret("ann", "word")])
        certified = resource("User", "ann", authentication={"type": "tls-external"}, authorization=rights)
        self.assertIn("delete user ann", self.apply([certified]).lines)
        self.assertEqual([row[0] for row in self.tool("acl", "list").rows], ["User:CN=ann"])
        self.assertEqual(self.tool("user", "list", "--output", "json").json, [])

    def test_pruning_keeps_a_compacted_topic_that_it_cannot_read(self):
        rights = acls(rule("topic", "*", "Describe", "DescribeConfigs", "Delete"))
        self.apply([resource("User", "job", authentication=SCRAM, authorization=rights), secret("job", "word"),
                    resource("Topic", "state", config={"cleanup.policy": "compact"}), resource("Topic", "old")])
        self.tool("produce", "state", "--json", stdin='{"key": "a", "value": "b"}\n')
        login = self.wait_for_login("job", "word")
        done = self.apply([resource("Topic", "__consumer_offsets")], "--prune", "topic:*", *login)
        self.assertIn("topic state isn't pruned, because it can't be read", done.err)
        self.assertEqual(self.topics(), ["state"])

    def test_a_reader_can_compare_but_changes_nothing(self):
        rights = acls(*(rule(kind, "*", "Describe", "DescribeConfigs") for kind in ("topic", "cluster")))
        self.apply([resource("User", "ci", authentication=SCRAM, authorization=rights), secret("ci", "word"),
                    resource("Topic", "old")])
        login = self.wait_for_login("ci", "word")
        files = [resource("Topic", "new"), resource("User", "b", authorization=rights, quotas={"requestPercentage": 5})]
        self.assertIn("user ci isn't pruned", self.diff(files, *login, *PRUNE_ALL, code=1).err)
        refused = self.apply(files, *login, *PRUNE_ALL, code=2).err
        for part in ("topic new", "Alter on the cluster", "deleting topic old"):
            self.assertIn(part, refused)
        self.diff(files, *self.login("ci", "wrong"), code=2)

    def test_every_setting_reads_back_as_it_was_written(self):
        self.apply([resource("Topic", "a")])
        shown = self.tool("config", "describe", "topic", "a", "--all", "--output", "json").json
        config = {one["name"]: one["value"] for one in shown if one["value"] is not None}
        self.assertGreater(len(config), 20)
        files = [resource("Topic", name, config=config) for name in "ab"]
        self.apply(files)
        self.diff(files)

    @with_moldau_only
    def test_pruning_keeps_the_nodes_login(self):
        self.tool("user", "set", "node", stdin="word")
        self.assertIn("super.users", self.apply([NOTHING], *PRUNE_ALL).err)
        self.tool("user", "delete", "node")


class Connectors(ApplyTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.broker = Node("moldau", cls.folder)
        cls.addClassCleanup(cls.broker.kill)
        cls.broker.start()
        cls.worker = Worker(KIND, cls.folder, cls.broker.bootstrap, free_ports(1)[0], "workers")
        cls.addClassCleanup(cls.worker.kill)
        cls.worker.start()
        cls.options = ("--worker", f"http://{cls.worker.name}")

    def setUp(self):
        self.apply([NOTHING], "--prune", "connector:*")

    def sink(self, name, config=None, **spec):
        return resource("Connector", name, **{"class": FILE_SINK}, **spec, config={
            "topics": "lines", "file": str(self.folder / "out"),
            "value.converter": "org.apache.kafka.connect.storage.StringConverter", **(config or {})})

    def state(self, name):
        return self.worker.ask("GET", f"/connectors/{name}/status").json["connector"]["state"]

    def test_warns_of_a_misspelt_setting(self):
        done = self.apply([self.sink("copy", {"errors.tolerence": "all"}, state="stopped")])
        self.assertRegex(done.err, r"standard input:\d+: connector copy declares no setting 'errors.tolerence'")
        self.assertEqual(done.err.count("declares no setting"), 1, done.err)

    def test_creates_changes_and_prunes(self):
        self.tool("apply", "-", *self.options, stdin="".join(
            line for line in fenced_blocks("apply.md", "yaml")[-1].splitlines(keepends=True) if "login" not in line))
        self.assertEqual(self.state("shop-archive"), "STOPPED")
        topic = resource("Topic", "lines")
        refused = self.apply([topic, self.sink("copy", {"errors.tolerance": "some"})], code=2)
        self.assertRegex(refused.err, r"standard input:\d+: connector copy: errors.tolerance")
        self.assertIn("no authorizer", self.apply(
            [topic, resource("User", "a", authorization=acls(rule("topic", "a", "Read")))], code=2).err)
        self.assertNotIn("lines", self.topics())

        self.apply([topic, self.sink("copy", {"errors.tolerance": "all"}, state="stopped")])
        self.assertIn("  - errors.tolerance", self.apply([self.sink("copy")]).lines)
        self.tool("produce", "lines", stdin="hello\n")
        out = self.folder / "out"
        wait_until("the sink has written", lambda: out.exists() and "hello" in out.read_text())
        files = [topic, self.sink("copy", pause=True)]
        self.apply(files, *PRUNE_ALL, "--prune", "connector:*")
        self.assertEqual((self.state("copy"), self.worker.ask("GET", "/connectors").json), ("PAUSED", ["copy"]))
        self.assertEqual(self.topics(), ["lines", "workers-config", "workers-offset", "workers-status"])
        self.diff(files)

    def test_a_second_run_keeps_the_topics_of_a_routed_source(self):
        (self.folder / "in.txt").write_text("a\n")
        source = resource("Connector", "shop-in", **{"class": FILE_SINK.replace("Sink", "Source")}, config={
            "file": str(self.folder / "in.txt"), "topic": "raw-shop-lines",
            "transforms": "r", "transforms.r.regex": "raw-(.*)",
            "transforms.r.type": "org.apache.kafka.connect.transforms.RegexRouter", "transforms.r.replacement": "$1"})
        self.apply([source])
        wait_until("the worker tracks the topic",
                   lambda: self.worker.ask("GET", "/connectors/shop-in/topics").json["shop-in"]["topics"])
        self.tool("topic", "create", "shop-old")
        done = self.apply([source], "--prune", "topic:shop-*")
        self.assertIn("topic shop-lines isn't pruned, because connector shop-in has written it", done.err)
        self.assertEqual([one for one in self.topics() if one.startswith("shop")], ["shop-lines"])
        self.apply([NOTHING], "--prune", "connector:*", "--prune", "topic:shop-*")

    def test_names_what_a_rename_and_a_deletion_do_to_readers(self):
        topic = resource("Topic", "billing-paid")
        self.apply([topic, self.sink("shop-old", {"topics": "billing-paid"})])
        self.tool("produce", "billing-paid", stdin="a\n")
        wait_until("the sink has its partition", lambda: re.search(
            r"Stable.* 1 member", run("group", "describe", "connect-shop-old", bootstrap=self.broker.bootstrap).out))
        done = self.diff([topic, self.sink("shop-new", {"topics": "billing-paid"})], "--prune", "connector:shop-*", code=1)
        self.assertIn("shop-new doesn't get the offsets of shop-old", done.err)
        self.assertIn("moldau group delete connect-shop-old", done.err)
        done = self.diff([NOTHING], "--prune", "topic:billing-*", "--prune", "connector:billing-*")
        self.assertIn("isn't pruned, because connector shop-old, which isn't in these files, reads it", done.err)
        done = self.diff([NOTHING], "--prune", "topic:billing-*", code=1)
        self.assertIn("still read it: connect-shop-old", done.err)
        done = self.apply([NOTHING], "--prune", "topic:billing-*", "--prune", "connector:shop-*")
        self.assertNotIn("still read it", done.err)

    def test_a_bound_folder_refuses_another_worker(self):
        files = [self.sink("shop-copy", {"topics": "shop-a"}, state="stopped")]
        cluster = self.cluster_id()
        self.assertIn("needs a 'worker'", self.apply([*files, binding(cluster, "shop-*")], code=2).err)
        elsewhere = binding(cluster, "shop-*", worker="http://127.0.0.1:1")
        self.assertIn("bound to the worker", self.apply([*files, elsewhere], code=2).err)
        done = self.apply([*files, binding(cluster, "shop-*", worker=self.options[1])], "--prune", "all")
        self.assertIn(f"worker {self.options[1]} of cluster {cluster}", done.err)

    def test_a_masked_setting_of_the_files_is_compared(self):
        first, second = (self.sink("db", {"db.password": text}, state="stopped") for text in ("first", "second"))
        self.apply([first])
        self.assertNotIn("can't be compared", self.diff([first]).err)
        self.assertEqual(self.apply([second]).lines, ["update connector db", "  ~ db.password", "applied 1 change"])
        self.diff([second])

    def test_a_connectors_login_changes_only_with_its_users_password(self):
        def stored():
            return self.tool("consume", "workers-config", "-o", "beginning", "-e").out

        login = ('org.apache.kafka.common.security.scram.ScramLoginModule required username="ann" '
                 'password="${secrets:ann:password}";')
        sink, other = (self.sink(name, {"consumer.override.sasl.jaas.config": login}, state="stopped")
                       for name in ("team", "other"))
        files = [resource("User", "ann", authentication=SCRAM), sink]
        self.assertNotIn("warning", self.apply([*files, secret("ann", "login-1")]).err)
        self.assertNotIn("warning", self.diff(files).err)
        self.assertNotIn("warning", self.diff([*files, secret("ann", "login-1")]).err)
        self.assertNotIn("warning", self.diff([NOTHING, sink]).err)
        self.assertIn("it logs in as ann", self.diff([sink], "--prune", "user:ann", code=1).err)

        files.append(secret("ann", "login-2"))
        done = self.apply(files)
        self.assertEqual(done.out, "nothing to change\n")
        self.assertIn("connector team keeps its stored login", done.err)
        sink["spec"]["tasksMax"] = 2
        self.assertEqual(self.apply(files).lines[-1], "applied 1 change")
        self.assertIn("connector other would get a login", self.apply([*files, other], code=2).err)
        self.assertNotRegex(stored(), "login-2|hidden")
        self.assertIn("  ~ password", self.apply(files, "--set-passwords").lines)
        self.assertIn("login-2", stored())
        self.assertNotIn("warning", self.apply([*files, other]).err)

    def test_secrets_reach_the_worker_and_no_output(self):
        def stored():
            return self.tool("consume", "workers-config", "-o", "beginning", "-e").out

        config = {"db.password": "${secrets:shop/db:password}", "db.url": "pg://ann:${secrets:db:password}@db/shop"}
        sink = self.sink("db", config, state="stopped")
        self.assertIn("MOLDAU_SECRET_DB_PASSWORD", self.apply([sink], code=2).err)
        runs = [self.apply([sink, secret("db", "planted-1")]), self.diff([sink, secret("db", "planted-2")])]
        self.assertIn("--set-passwords: connector db", self.apply([sink, secret("db", "planted-2")]).err)
        self.assertNotIn("--set-passwords", self.apply([sink]).err)
        sink["spec"]["tasksMax"] = 2
        runs.append(self.apply([sink]))
        self.assertIn("pg://ann:planted-1@db/shop", stored())
        self.assertNotRegex(stored(), "hidden|secrets:")
        runs.append(self.apply([sink, secret("db", "planted-2")], "--set-passwords"))
        self.assertIn("pg://ann:planted-2@db/shop", stored())

        exported = self.tool("export", *self.options)
        self.assertNotIn("planted", "".join(one.out + one.err for one in [*runs, exported]))
        self.tool("diff", "-", *self.options, stdin=exported.out)
        self.apply([NOTHING], "--prune", "connector:*")
        secrets = to_yaml(secret("db", "a", "db.password"), secret("db", "b", "db.url.password"))
        self.tool("apply", "-", *self.options, stdin=exported.out + secrets)
        self.assertEqual(self.tool("export", *self.options).out, exported.out)


class Certificates(ApplyTest):
    def test_pruning_keeps_the_user_of_the_commands_own_certificate(self):
        authority = Authority(self.folder / "authority")
        plain, controller, secure = free_ports(3)
        listeners = f"PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{secure}"

        def stores(name):
            return {"ssl.keystore.type": "PEM", "ssl.keystore.location": authority.issue(name).pem,
                    "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate}

        self.broker = Node("moldau", self.folder, {
            **WITH_ACLS, **stores("node"), "ssl.client.auth": "required", "advertised.listeners": listeners,
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT"}, (plain, controller))
        self.addCleanup(self.broker.kill)
        self.broker.start()
        rights = acls(rule("cluster", "", "All"))
        self.apply([resource("User", name, authentication={"type": "tls-external"}, authorization=rights)
                    for name in ("shop-job", "shop-old")])
        done = self.apply([NOTHING], "--prune", "user:shop-*", "-b", f"127.0.0.1:{secure}", "-Xsecurity.protocol=SSL",
                          *(f"-X{key}={value}" for key, value in stores("shop-job").items()))
        self.assertIn("user CN=shop-job isn't pruned", done.err)
        self.assertEqual([row[0] for row in self.tool("acl", "list").rows], ["User:CN=shop-job"])


class RebalancingWorker(http.server.BaseHTTPRequestHandler):
    """Has one connector, which shows the server's states in turn."""

    def do_GET(self):
        body = {"/connectors": {"a": {}}, "/connectors/a/config": {"connector.class": "A"}}.get(self.path.split("?")[0], [])
        if self.path.endswith("/status"):
            body = {"connector": {"state": next(self.server.states, "UNASSIGNED")}}
        text = json.dumps(body).encode()
        self.send_response_only(200)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)


class Rebalances(unittest.TestCase):
    def test_an_unassigned_connector_is_not_taken_for_a_running_one(self):
        worker = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), RebalancingWorker))
        threading.Thread(target=worker.serve_forever, daemon=True).start()
        self.addCleanup(worker.shutdown)
        worker.states = iter(["UNASSIGNED", "RESTARTING", "PAUSED"])
        options = ("--worker", f"http://127.0.0.1:{worker.server_port}", "-b", f"127.0.0.1:{free_ports(1)[0]}")
        self.assertIn("  state: paused", run("export", "connector:*", *options).lines)
        done = run("diff", "-", *options, "--timeout", 4000, stdin=to_yaml(resource("Connector", "a", **{"class": "A"})))
        self.assertEqual((done.code, done.out), (1, "update connector a\n  ~ state: unassigned -> running\n"))


class Clusters(ClusterTest):
    def test_every_broker_shows_the_changes_at_once(self):
        nodes = self.nodes(3, WITH_ACLS)
        # The topic then gets a minimum of its own, which is no difference from the file.
        for node in nodes:
            del node.properties["min.insync.replicas"]
            node.write_config()
        self.start_all(nodes)
        for count in (1, 2):
            files = to_yaml(resource("Topic", "a", partitions=count, replicas=3, config={"retention.ms": count}),
                            resource("User", "a", authorization=acls(rule("topic", f"t{count}", "Read"))))
            self.tool(nodes[0], "apply", "-", stdin=files)
            for node in nodes:
                self.tool(node, "diff", "-", stdin=files)
        self.assertRegex(self.tool(nodes[0], "config", "describe", "topic", "a").out, r"min.insync.replicas +2 ")

    def test_two_thousand_topics_exceed_no_requests_limit(self):
        broker = self.broker_on(self.folder).start()
        config = dict.fromkeys(("retention.ms", "segment.ms", "delete.retention.ms", "max.message.bytes"), 3600000)
        files = to_yaml(*(resource("Topic", f"t{n}", partitions=1, config=config) for n in range(2000)))
        self.assertEqual(self.tool(broker, "apply", "-", stdin=files).lines[-1], "applied 2000 changes")
        self.assertEqual(len(self.tool(broker, "topic", "list").rows), 2000)


if __name__ == "__main__":
    unittest.main()
