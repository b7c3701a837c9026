"""moldau acl and moldau quota."""

import time

from testbed.cases import WithBroker

AUTHORIZER = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"


class Acls(WithBroker):
    properties = {"authorizer.class.name": AUTHORIZER, "allow.everyone.if.no.acl.found": "true"}

    def test_adds_lists_and_removes(self):
        consumer = ("alice", "--consumer", "-t", "shop-", "-g", "billing", "--prefix")
        rows = [["User:alice", "*", "Allow", "Read", "Topic", "Prefixed", "shop-"],
                ["User:alice", "*", "Allow", "Describe", "Topic", "Prefixed", "shop-"],
                ["User:alice", "*", "Allow", "Read", "Group", "Prefixed", "billing"]]
        self.assertEqual(self.ok("acl", "add", *consumer).rows, rows)
        self.ok("acl", "add", *consumer)
        self.ok("acl", "add", "bob", "--deny", "--operation", "alter-configs", "-t", "shop-eu", "--host", "10.0.0.7")
        self.assertEqual(self.ok("acl", "list", "alice").rows, rows)
        self.assertEqual([one["operation"] for one in self.ok("acl", "list", "-t", "shop-eu", "--output", "json").json],
                         ["Read", "Describe", "AlterConfigs"])
        self.assertEqual(self.ok("acl", "remove", *consumer).rows, rows)
        self.assertEqual(self.ok("acl", "remove", "bob", "--all").rows,
                         [["User:bob", "10.0.0.7", "Deny", "AlterConfigs", "Topic", "Literal", "shop-eu"]])
        again = self.tool("acl", "remove", *consumer)
        self.assertEqual(again.code, 1)
        self.assertIn("no such ACL", again.err)

    def test_a_denied_command_names_the_missing_permission(self):
        self.ok("topic", "create", "guarded")
        self.ok("acl", "add", "ANONYMOUS", "--producer", "-t", "guarded")
        self.ok("produce", "guarded", stdin="a\n")
        done = self.tool("config", "set", "topic", "guarded", "retention.ms=1000")
        self.assertEqual(done.code, 1)
        self.assertIn("User:ANONYMOUS needs the permission AlterConfigs on this topic", done.out + done.err)
        self.assertIn('denied AlterConfigs on Topic "guarded" to "User:ANONYMOUS" at 127.0.0.1', self.broker.log_tail())
        read = self.tool("consume", "guarded", "-c", 1)
        self.assertEqual(read.code, 1, read.out + read.err)
        self.assertIn("allowed", read.err)

    def test_refuses_rules_that_could_never_apply(self):
        for words, reason in ((("-t", "logs-*", "--operation", "Read"), "--prefix"),
                              (("-t", "t", "--operation", "Read", "--host", "db.example"), "one IP address"),
                              (("-g", "g", "--operation", "Write"), "doesn't apply to a Group"),
                              (("-t", "t", "--operation", "Fly"), "isn't an operation"),
                              (("-t", "t"), "no operation"),
                              (("--producer",), "name a resource")):
            done = self.tool("acl", "add", "carol", *words)
            self.assertEqual(done.code, 2, words)
            self.assertIn(reason, done.err)

    def test_a_name_with_colons_needs_its_type(self):
        name, rule = "system:serviceaccount:shop:till", ("--deny", "--operation", "Read", "-t", "salaries")
        done = self.tool("acl", "add", name, *rule)
        self.assertEqual(done.code, 2)
        self.assertIn(f"write 'User:{name}'", done.err)
        added = self.ok("acl", "add", f"User:{name}", *rule).rows
        self.assertEqual(self.ok("acl", "remove", f"User:{name}", "--all").rows, added)


class Quotas(WithBroker):
    def test_sets_lists_and_removes(self):
        both = ("--user", "ann", "--default-client-id")
        self.ok("quota", "set", *both, "producer_byte_rate=1048576", "consumer_byte_rate=2048")
        self.ok("quota", "set", "--client-id", "app", "producer_byte_rate=5")
        self.assertEqual(self.ok("quota", "list", "--user", "ann", "--output", "json").json,
                         [{"entity": {"user": "ann", "client-id": None},
                           "quotas": {"consumer_byte_rate": 2048, "producer_byte_rate": 1048576}}])
        self.assertEqual(self.ok("quota", "remove", *both, "consumer_byte_rate").rows,
                         [["user=ann,client-id=<default>", "producer_byte_rate", "1048576"]])
        self.ok("quota", "remove", *both)
        self.assertEqual(self.ok("quota", "list").rows, [["client-id=app", "producer_byte_rate", "5"]])
        self.assertEqual(self.tool("quota", "remove", *both).code, 1)

    def test_takes_fractions_and_addresses(self):
        self.addCleanup(self.ok, "quota", "remove", "--user", "bob")
        self.assertEqual(self.ok("quota", "set", "--user", "bob", "request_percentage=12.5",
                                 "controller_mutation_rate=0.5").rows,
                         [["user=bob", "controller_mutation_rate", "0.5"], ["user=bob", "request_percentage", "12.5"]])
        self.addCleanup(self.ok, "quota", "remove", "--ip", "10.0.0.7")
        self.ok("quota", "set", "--ip", "10.0.0.7", "connection_creation_rate=5")
        self.assertEqual(self.ok("quota", "list", "--ip", "10.0.0.7").rows,
                         [["ip=10.0.0.7", "connection_creation_rate", "5"]])

    def test_refuses_a_quota_that_would_not_be_enforced(self):
        self.assertIn("no quota named 'request_rate'",
                      self.fails(1, "quota", "set", "--default-user", "request_rate=50").err)
        self.assertIn("not a valid IP address",
                      self.fails(1, "quota", "set", "--ip", "db.example", "connection_creation_rate=5").err)
        self.assertIn("a number above 0", self.fails(2, "quota", "set", "--user", "bob", "request_percentage=nan").err)

    def test_the_tool_waits_for_the_mutation_quota(self):
        self.addCleanup(self.ok, "quota", "remove", "--client-id", "deploy")
        self.ok("quota", "set", "--client-id", "deploy", "controller_mutation_rate=1")
        as_deploy = ("--property", "client.id=deploy")
        begun = time.monotonic()
        self.ok(*as_deploy, "topic", "create", "wide", "--partitions", "12")
        self.ok(*as_deploy, "topic", "create", "late", "--partitions", "1")
        self.assertGreater(time.monotonic() - begun, 0.99)

    def test_acls_need_an_authorizer(self):
        done = self.tool("acl", "list")
        self.assertEqual(done.code, 1)
        self.assertIn("set authorizer.class.name", done.err)
