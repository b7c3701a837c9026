from testbed.cases import WithBroker, WithFolder
from testbed.tool import run


class Configs(WithBroker):
    def values(self, *of):
        return {c["name"]: (c["value"], c["source"]) for c in self.ok("--output", "json", "config", "describe", *of).json}

    def test_topic_properties_are_set_and_put_back(self):
        self.ok("topic", "create", "tuned")
        self.ok("config", "set", "topic", "tuned", "retention.ms=5000", "cleanup.policy=compact")
        self.assertEqual(self.values("topic", "tuned")["retention.ms"], ("5000", "topic"))
        self.ok("config", "delete", "topic", "tuned", "retention.ms")
        # The broker of the tests keeps records for ever by its file.
        self.assertEqual(self.values("topic", "tuned")["retention.ms"], ("-1", "file"))

    def test_a_change_that_can_delete_records_gets_a_warning_and_no_question(self):
        self.ok("topic", "create", "warned", "-c", "retention.ms=5000")
        for change in (("config", "set", "topic", "warned", "retention.ms=4000"),
                       ("config", "set", "topic", "warned", "--append", "cleanup.policy=compact"),
                       ("topic", "alter", "warned", "-c", "retention.bytes=1000000", "--dry-run")):
            self.assertRegex(self.ok(*change).err, "warning: warned: .*deleted for good", change)
        self.assertEqual(self.ok("topic", "alter", "warned", "-c", "retention.ms=6000").err, "")
        self.addCleanup(self.ok, "config", "delete", "cluster", "-", "log.retention.bytes")
        done = self.ok("config", "set", "cluster", "-", f"log.retention.bytes={2 ** 50}")
        self.assertIn("topics that use this default", done.err)
        self.assertEqual(self.ok("config", "set", "cluster", "-", "log.retention.bytes=2048T").err, "")

    def test_lists_grow_and_shrink(self):
        self.ok("topic", "create", "listed")
        self.ok("config", "set", "topic", "listed", "--append", "cleanup.policy=compact")
        self.assertEqual(self.values("topic", "listed")["cleanup.policy"][0], "delete,compact")
        self.ok("config", "set", "topic", "listed", "--subtract", "cleanup.policy=delete")
        self.assertEqual(self.values("topic", "listed")["cleanup.policy"][0], "compact")

    def test_unknown_property_gets_the_nearest_name(self):
        self.ok("topic", "create", "mistyped")
        done = self.fails(1, "config", "set", "topic", "mistyped", "retention.sm=1")
        self.assertIn("Unknown topic config name: retention.sm", done.err)
        self.assertIn("did you mean 'retention.ms'?", done.err)

    def test_a_property_that_does_not_exist_is_not_deleted(self):
        self.ok("topic", "create", "kept", "-c", "retention.ms=5000")
        done = self.fails(2, "config", "delete", "topic", "kept", "retention.ms", "retention.byts")
        self.assertIn("there is no property 'retention.byts' to delete; did you mean 'retention.bytes'?", done.err)
        self.assertEqual(self.values("topic", "kept")["retention.ms"], ("5000", "topic"))
        # What exists may be unset already, as for Kafka's tool.
        self.ok("config", "delete", "topic", "kept", "retention.bytes")
        # A broker lists these only while they are set.
        self.ok("config", "delete", "broker", 1, "leader.replication.throttled.rate",
                "listener.name.plaintext.max.connections")
        for of in (("broker", 1), ("cluster", "-"), ("group", "readers")):
            self.assertIn("there is no property 'never.set'", self.fails(2, "config", "delete", *of, "never.set").err)

    def test_brokers_keep_a_name_that_only_a_plugin_may_know(self):
        done = self.ok("config", "set", "cluster", "-", "log.cleaner.treads=2")
        self.assertIn("did you mean 'log.cleaner.threads'?", done.err)
        self.assertIn("log.cleaner.treads", self.values("cluster"))
        done = self.ok("config", "set", "cluster", "-", "max.decompressed.message.bytes=10")
        self.assertIn("'max.decompressed.message.bytes' is stored, but has no effect", done.err)
        self.ok("config", "delete", "cluster", "-", "log.cleaner.treads", "max.decompressed.message.bytes")
        self.assertNotIn("log.cleaner.treads", self.values("cluster"))

    def test_cluster_wide_and_one_broker(self):
        self.assertEqual(self.ok("config", "set", "cluster", "-", "log.cleaner.threads=2").lines, ["changed 1 of cluster"])
        self.assertEqual(self.values("cluster")["log.cleaner.threads"], ("2", "cluster"))
        self.ok("config", "set", "broker", "1", "log.cleaner.threads=3")
        self.assertEqual(self.values("broker", "1")["log.cleaner.threads"], ("3", "broker"))
        self.ok("config", "delete", "broker", "1", "log.cleaner.threads")
        self.ok("config", "delete", "cluster", "-", "log.cleaner.threads")

    def test_only_the_cluster_goes_without_a_name(self):
        self.assertIn("which topic?", self.fails(2, "config", "describe", "topic").err)

    def test_docs(self):
        self.ok("topic", "create", "documented")
        self.assertIn("MEANING", self.ok("config", "describe", "topic", "documented", "--all", "--docs").lines[0])


class Show(WithFolder):
    def test_tells_where_each_value_comes_from(self):
        path = self.folder / "server.properties"
        path.write_text("process.roles=broker,controller\nnode.id=7\ncontroller.listener.names=CONTROLLER\n"
                        "listeners=PLAINTEXT://:9092,CONTROLLER://:9093\n"
                        "controller.quorum.bootstrap.servers=localhost:9093\nlog.retension.ms=1\n")
        done = run("config", "show", path, "--override", "num.partitions=5")
        self.assertEqual(done.code, 0, done.err)
        rows = {line.split()[0]: line.split(maxsplit=2)[1:] for line in done.lines[1:]}
        self.assertEqual(rows["node.id"], ["7", "line 2"])
        self.assertEqual(rows["num.partitions"], ["5", "command line"])
        self.assertEqual(rows["log.retension.ms"], ["(unknown)", "line 6"])
        self.assertNotIn("log.segment.bytes", rows)
        self.assertIn("log.segment.bytes", run("config", "show", path, "--all").out)

    def test_names_all_mistakes_at_once(self):
        path = self.folder / "server.properties"
        path.write_text("process.roles=broker,controller\nnode.id=seven\nnum.partitions=many\n")
        done = run("config", "show", path)
        self.assertEqual(done.code, 2)
        self.assertIn("node.id", done.err)
        self.assertIn("num.partitions", done.err)

    def test_without_a_file_shows_what_start_runs_with(self):
        done = run("--output", "json", "config", "show", "--all")
        values = {entry["name"]: entry for entry in done.json}
        self.assertEqual(values["node.id"]["value"], "1")
        self.assertEqual(values["log.dirs"]["origin"], "standalone default")
