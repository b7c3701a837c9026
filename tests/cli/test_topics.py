import json
import re
import subprocess

from testbed import ROOT
from testbed.cases import WithBroker, with_moldau_only


class Topics(WithBroker):
    def test_creates_lists_and_deletes(self):
        self.assertEqual(self.ok("topic", "create", "made", "-p", 3).lines, ["created made"])
        self.assertIn(["made", "3", "1"], self.ok("topic", "list").rows)
        self.assertEqual(self.ok("topic", "delete", "made").lines, ["deleted made"])
        self.assertNotIn("made", [row[0] for row in self.ok("topic", "list").rows])

    def test_number_of_partitions_is_the_brokers_by_default(self):
        self.ok("topic", "create", "defaults")
        self.assertIn(["defaults", "2", "1"], self.ok("topic", "list").rows)

    def test_describes_partitions_and_own_properties(self):
        self.ok("topic", "create", "described", "-p", 2, "-c", "retention.ms=1234", "-c", "max.message.bytes=5000")
        topic, = self.ok("--output", "json", "topic", "describe", "described").json
        self.assertEqual(topic["configs"], {"retention.ms": "1234", "max.message.bytes": "5000"})
        self.assertEqual([p["partition"] for p in topic["partitions"]], [0, 1])
        self.assertEqual({(p["leader"], tuple(p["in_sync_replicas"])) for p in topic["partitions"]}, {(1, (1,))})
        self.assertIn("  retention.ms=1234", self.ok("topic", "describe", "described").lines)

    def test_existing_topic_is_a_failure_that_says_what_to_do(self):
        self.ok("topic", "create", "twice")
        done = self.fails(1, "topic", "create", "twice")
        self.assertIn("Topic 'twice' already exists", done.err)
        self.assertIn("moldau topic alter", done.err)
        self.ok("topic", "create", "twice", "--if-not-exists")

    def test_a_name_in_brackets_is_refused(self):
        self.assertIn("[left,right]", self.fails(1, "topic", "create", "[left,right]").err)
        self.assertNotIn("left", [row[0] for row in self.ok("topic", "list").rows])

    def test_dry_run_makes_nothing(self):
        self.assertEqual(self.ok("topic", "create", "dry", "--dry-run").lines, ["would create dry"])
        self.assertNotIn("dry", [row[0] for row in self.ok("topic", "list").rows])

    def own_properties(self, name):
        topic, = self.ok("--output", "json", "topic", "describe", name).json
        return topic["configs"]

    def test_properties_change_and_go_back(self):
        self.ok("topic", "create", "altered", "-c", "retention.bytes=7")
        change = ("topic", "alter", "altered", "-c", "retention.ms=1234", "--delete-config", "retention.bytes")
        self.assertEqual(self.ok(*change, "--dry-run").lines, ["would configure altered"])
        self.assertEqual(self.own_properties("altered"), {"retention.bytes": "7"})
        self.assertEqual(self.ok(*change).lines, ["configured altered"])
        self.assertEqual(self.own_properties("altered"), {"retention.ms": "1234"})
        self.assertIn("retention.ms", self.fails(1, "topic", "alter", "altered", "-c", "retention.ms=soon", "--dry-run").err)

    def test_nothing_is_altered_when_a_property_to_delete_does_not_exist(self):
        self.ok("topic", "create", "unaltered", "-p", 1)
        done = self.fails(2, "topic", "alter", "unaltered", "-p", 2, "--delete-config", "retention.sm")
        self.assertIn("did you mean 'retention.ms'?", done.err)
        self.assertIn(["unaltered", "1", "1"], self.ok("topic", "list").rows)

    def test_a_refused_part_of_a_command_stops_the_part_that_cannot_be_undone(self):
        self.ok("topic", "create", "checked", "-p", 2)
        self.ok("produce", "checked", "-p", 0, stdin="a\n")
        self.assertIn("retention.ms", self.fails(1, "topic", "alter", "checked", "-p", 3, "-c", "retention.ms=soon").err)
        self.fails(1, "topic", "alter", "checked", "-p", 1, "-c", "retention.ms=1")
        described, = self.ok("--output", "json", "topic", "describe", "checked").json
        self.assertEqual((len(described["partitions"]), described["configs"].get("retention.ms")), (2, None))
        self.assertIn("nothing was deleted", self.fails(1, "topic", "delete-records", "checked", "0:1", "1:5").err)
        self.fails(2, "topic", "delete-records", "checked", "0:0", "0:1")
        self.fails(2, "topic", "delete-records", "checked", "0:-1")
        self.assertEqual(self.ok("consume", "checked", "-e").lines, ["a"])

    def test_internal_topics_are_shown_when_asked_for(self):
        self.ok("topic", "create", "read", "-p", 1)
        self.ok("consume", "read", "-g", "readers", "-o", "beginning", "-e")
        offsets = "__consumer_offsets"
        self.assertNotIn(offsets, [row[0] for row in self.ok("topic", "list").rows])
        self.assertIn([offsets, "8", "1"], self.ok("topic", "list", "--internal").rows)
        for words, shown in (((), False), (("--internal",), True)):
            topics = self.ok("--output", "json", "topic", "describe", *words).json
            self.assertEqual([t["internal"] for t in topics if t["name"] == offsets], [True] if shown else [])

    def test_internal_topics_are_deleted_only_when_asked_for(self):
        self.ok("topic", "create", "committed", "-p", 1)
        self.ok("consume", "committed", "-g", "keepers", "-o", "beginning", "-e")
        self.assertIn("--internal", self.fails(2, "topic", "delete", "committed", "__consumer_offsets").err)
        names = [row[0] for row in self.ok("topic", "list", "--internal").rows]
        self.assertLessEqual({"committed", "__consumer_offsets"}, set(names))

    def test_numbers_with_leading_zeros_are_decimal(self):
        self.ok("topic", "create", "padded", "-p", "010")
        self.ok("produce", "padded", "-p", "09", stdin="a\n")
        self.assertEqual(self.ok("consume", "padded", "-e", "-f", "%p\\n").lines, ["9"])

    def test_alter_skips_a_reached_partition_count_and_takes_units(self):
        self.ok("topic", "create", "reached", "-p", 2, "-c", "retention.bytes=10G")
        self.assertEqual(self.ok("topic", "alter", "reached", "-p", 2, "-c", "retention.ms=7d").lines,
                         ["reached has 2 partitions already", "configured reached"])
        self.assertEqual(self.ok("--output", "json", "topic", "alter", "reached", "-p", 2).json,
                         [{"topic": "reached", "ok": True}])
        topic, = self.ok("--output", "json", "topic", "describe", "reached").json
        self.assertEqual(topic["configs"], {"retention.bytes": str(10 << 30), "retention.ms": str(7 * 86_400_000)})

    def test_describe_shows_sizes(self):
        self.ok("topic", "create", "sized", "-p", 2)
        for partition in (0, 1):
            self.ok("produce", "sized", "-p", partition, stdin="x" * 2048 * (partition + 1) + "\n")
        topic, = self.ok("--timeout", "15s", "--output", "json", "topic", "describe", "sized").json
        self.assertEqual([one["size_bytes"] // 1024 for one in (topic, *topic["partitions"])], [6, 2, 4])
        self.assertRegex(self.ok("--timeout", "15s", "topic", "describe", "sized").out, r"(?s)size 6.1 KiB\n.* - +4.1 KiB\n")

    def test_partitions_grow_and_never_shrink(self):
        self.ok("topic", "create", "grows", "-p", 1)
        self.assertEqual(self.ok("topic", "alter", "grows", "-p", 4, "--dry-run").lines, ["would alter grows"])
        self.assertIn(["grows", "1", "1"], self.ok("topic", "list").rows)
        self.ok("topic", "alter", "grows", "-p", 4)
        self.assertIn(["grows", "4", "1"], self.ok("topic", "list").rows)
        self.assertIn("would not be an increase", self.fails(1, "topic", "alter", "grows", "-p", 2).err)

    def test_partitions_and_properties_changed_at_once_are_one_answer(self):
        self.ok("topic", "create", "both", "-p", 1)
        change = ("topic", "alter", "both", "-p", 2, "-c")
        self.assertEqual(self.ok("--output", "json", *change, "retention.ms=1").json, [{"topic": "both", "ok": True}])
        done = self.fails(1, "--output", "json", *change[:3], "-p", 3, "-c", "retention.ms=soon")
        self.assertEqual([topic["ok"] for topic in done.json], [False])

    def test_unknown_topic_gets_the_nearest_name(self):
        self.ok("topic", "create", "customers")
        done = self.fails(1, "topic", "describe", "custmers")
        self.assertIn("there is no topic 'custmers'", done.err)
        self.assertIn("did you mean 'customers'?", done.err)
        self.fails(1, "topic", "delete", "custmers")
        self.ok("topic", "delete", "custmers", "--if-exists")

    def test_deletes_records_up_to_an_offset(self):
        self.ok("topic", "create", "shrinks", "-p", 1)
        self.ok("produce", "shrinks", stdin="a\nb\nc\n")
        self.assertEqual(self.ok("topic", "delete-records", "shrinks", "0:2").lines,
                         ["shrinks 0 begins at offset 2 now"])
        self.assertEqual(self.ok("consume", "shrinks", "-e").lines, ["c"])

    def test_deleting_records_gets_a_warning_and_no_question(self):
        self.ok("topic", "create", "warned", "-p", 1)
        self.ok("produce", "warned", stdin="a\nb\n")
        self.assertEqual(self.ok("topic", "delete-records", "warned", "0:0").err, "")
        self.assertNotIn("warning", self.fails(1, "topic", "delete-records", "warned", "0:9").err)
        for words in (("delete-records", "warned", "0:1"), ("delete", "warned")):
            self.assertRegex(self.ok("topic", *words).err, "warning: warned: .*deleted for good")
        self.assertNotIn("warning", self.ok("topic", "delete", "warned", "--if-exists").err)

    def test_replicas_that_the_cluster_does_not_have_are_refused(self):
        self.assertIn("moldau cluster describe", self.fails(1, "topic", "create", "copies", "-r", 3).err)


class Guide(WithBroker):
    @with_moldau_only
    def test_commands_of_the_page_on_topics_do_what_it_says(self):
        page = (ROOT / "docs" / "guide" / "topics.md").read_text()
        sections = dict(re.findall(r"^## (.+?)\n(.*?)(?=^## |\Z)", page, re.MULTILINE | re.DOTALL))

        def follow(title):
            script = "\n".join(re.findall(r"^    (.+)$", sections.pop(title), re.MULTILINE))
            subprocess.run(["bash", "-ec", f'moldau() {{ "$MOLDAU_BIN" -b {self.broker.bootstrap} "$@"; }}\n{script}'],
                           check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, timeout=300)

        def orders():
            return self.ok("--output", "json", "topic", "describe", "orders").json[0]

        for title in ("Create a topic", "Keep a topic for a week", "Limit a topic's size on disk", "Add partitions"):
            follow(title)
        self.assertEqual(orders()["configs"], {"retention.ms": str(7 * 86_400_000), "segment.ms": "86400000",
                                               "retention.bytes": str(10 * 2**30)})
        self.assertEqual(len(orders()["partitions"]), 6)
        follow("Keep the latest value of each key")
        records = [json.loads(line) for line in self.ok("consume", "prices", "-e", "--json").lines]
        self.assertEqual({record["key"]: record["value"] for record in records}, {"tea": "4", "cake": None})
        follow("Read a period, or rows")
        follow("Send large messages")
        self.assertEqual(self.ok("consume", "orders", "-e", "-f", r"%S\n").lines, ["5000000"])
        follow("Show, reset and change defaults")
        self.assertNotIn("segment.ms", orders()["configs"])
        follow("Delete records or a topic")
        self.assertEqual([row[0] for row in self.ok("topic", "list").rows if row[0] in ("orders", "prices")], ["prices"])
        follow("Set rules for topics")
        refusal = re.search(r"^Topic 'orders' would break .*", page, re.MULTILINE)[0]
        self.assertIn(refusal, self.fails(1, "topic", "create", "orders", "-c", "retention.ms=-1").err)
        self.assertEqual(sections, {})
