import json
import os
import signal
import subprocess

from testbed.cases import WithBroker
from testbed.waiting import poll


class Groups(WithBroker):
    def setUp(self):
        self.name = self.id().rsplit(".", 1)[1].replace("test_", "")
        self.ok("topic", "create", self.name, "-p", 2)
        self.ok("produce", self.name, "-p", 0, stdin="a\nb\nc\n")
        self.ok("produce", self.name, "-p", 1, stdin="x\n")

    def read_all(self):
        return self.ok("consume", self.name, "-g", self.name, "-o", "beginning", "-e").lines

    def partitions(self):
        group, = self.ok("--output", "json", "group", "describe", self.name).json
        return {p["partition"]: (p["committed"], p["end"], p["lag"]) for p in group["partitions"]}

    def test_goes_on_where_it_stopped(self):
        self.assertEqual(sorted(self.read_all()), ["a", "b", "c", "x"])
        self.ok("produce", self.name, "-p", 0, stdin="d\n")
        self.assertEqual(self.read_all(), ["d"])

    def test_lists_groups_with_their_states(self):
        self.read_all()
        self.assertIn([self.name, "Empty", "classic", "consumer", "0"], self.ok("group", "list").rows)

    def test_a_name_in_brackets_is_not_a_list(self):
        bracketed = f"[{self.name},other]"
        self.read_all()
        self.ok("consume", self.name, "-g", bracketed, "-o", "beginning", "-e")
        self.assertEqual(self.ok("group", "delete", bracketed).lines, [f"deleted {bracketed}"])
        groups = [row[0] for row in self.ok("group", "list").rows]
        self.assertIn(self.name, groups)
        self.assertNotIn(bracketed, groups)

    def test_lag_includes_partitions_without_a_commit(self):
        self.ok("group", "reset", self.name, "-t", f"{self.name}:1", "--to", 0, "--execute")
        self.ok("topic", "delete-records", self.name, "0:1")
        self.assertIn([self.name, "Empty", "classic", "-", "3"], self.ok("group", "list").rows)
        self.assertIn([self.name, "0", "-", "3", "2", "-", "-"], self.ok("group", "describe", self.name).rows)
        group, = self.ok("--output", "json", "group", "describe", self.name).json
        self.assertEqual(group["lag"], 3)
        self.assertEqual(group["uncommitted_partitions"], [{"topic": self.name, "partition": 0, "lag": 2}])

    def test_describes_lag(self):
        self.read_all()
        self.ok("produce", self.name, "-p", 1, stdin="y\nz\n")
        self.assertEqual(self.partitions(), {0: (3, 3, 0), 1: (1, 3, 2)})
        self.assertIn([self.name, "1", "1", "3", "2", "-", "-"],
                      [line.split() for line in self.ok("group", "describe", self.name).lines])

    def test_reads_describes_resets_and_deletes_a_share_group(self):
        def progress():
            group, = self.ok("--output", "json", "group", "describe", self.name).json
            return {p["partition"]: (p["start"], p["lag"]) for p in group["partitions"]}

        share = ("consume", self.name, "-g", self.name, "--share")
        self.assertIn("share.auto.offset.reset", self.fails(2, *share, "-o", "beginning").err)
        self.ok("config", "set", "group", self.name, "share.auto.offset.reset=earliest")
        self.assertEqual(sorted(self.ok(*share, "-c", 4).lines), ["a", "b", "c", "x"])
        self.assertIn([self.name, "Empty", "share", "share", "0"], self.ok("group", "list").rows)
        # Kafka's stored start offset trails the last acknowledgement; its lag doesn't.
        self.assertEqual({partition: lag for partition, (_, lag) in progress().items()}, {0: 0, 1: 0})
        self.ok("group", "reset", self.name, "-t", f"{self.name}:0", "--to", 1, "--execute")
        self.assertIn([self.name, "0", "1", "2", "0"], self.ok("group", "describe", self.name).rows)
        for value in "bc":
            record = self.ok(*share, "-c", 1, "--json").json
            self.assertEqual((record["value"], record["delivery_count"]), (value, 1))
        self.assertIn("whole topics", self.fails(2, "group", "delete-offsets", self.name, "-t", f"{self.name}:0").err)
        self.ok("group", "delete-offsets", self.name, "-t", self.name)
        self.assertEqual(progress(), {})
        self.assertEqual(self.ok("group", "delete", self.name).lines, [f"deleted {self.name}"])

    def test_commits_only_what_was_printed(self):
        self.ok("consume", self.name, "-g", self.name, "-o", "beginning", "-c", 1)
        committed = [c for c, _, _ in self.partitions().values()]
        self.assertEqual(sum(committed), 1)

    def test_commits_nothing_that_could_not_be_written(self):
        with open("/dev/full", "w") as full:
            done = subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g",
                                   self.name, "-o", "beginning", "-c", "1"], stdout=full, stderr=subprocess.PIPE,
                                  text=True, timeout=60)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertEqual(sorted(self.read_all()), ["a", "b", "c", "x"])

    def test_reset_of_a_group_with_members_shows_no_success(self):
        member = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g",
                                   self.name, "-o", "beginning"], stdout=subprocess.PIPE)
        self.addCleanup(member.communicate)
        self.addCleanup(member.kill)
        # It prints once it has joined.
        self.assertTrue(member.stdout.readline())
        done = self.fails(1, "group", "reset", self.name, "--to", "earliest", "-t", self.name, "--execute")
        self.assertEqual(done.out, "")
        self.assertEqual(done.err, f"moldau: group '{self.name}' has members: stop them first\n")
        done = self.fails(1, "group", "delete", self.name)
        self.assertEqual(done.err, f"moldau: group '{self.name}' has members: stop them first\n")
        done = self.fails(1, "group", "delete-offsets", self.name, "-t", self.name)
        self.assertIn(f"partition 0 of '{self.name}': the group's members read this topic", done.err)

    def test_reset_by_a_distance_needs_commits(self):
        done = self.fails(2, "group", "reset", "nobody", "--to", "+1", "-t", self.name)
        self.assertIn("has no committed offset there", done.err)

    def test_resets_only_when_told_to(self):
        self.read_all()
        done = self.ok("group", "reset", self.name, "--to", "earliest")
        self.assertIn("--execute", done.err)
        self.assertEqual(self.partitions()[0][0], 3)
        self.ok("group", "reset", self.name, "--to", "-2", "-t", self.name + ":0", "--execute")
        self.assertEqual(self.partitions(), {0: (1, 3, 2), 1: (1, 1, 0)})
        self.assertEqual(self.read_all(), ["b", "c"])

    def test_deletes_offsets_and_groups(self):
        self.read_all()
        self.assertEqual(self.ok("--output", "json", "group", "delete-offsets", self.name, "-t", self.name + ":1").json,
                         [{"topic": self.name, "partition": 1, "ok": True}])
        self.assertEqual(list(self.partitions()), [0])
        self.assertEqual(self.ok("group", "delete", self.name).lines, ["deleted " + self.name])
        self.assertIn("there is no group", self.fails(1, "group", "describe", self.name).err)

    def test_two_members_share_and_one_takes_over(self):
        words = [os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", self.name, "-g", self.name,
                 "-o", "beginning", "--json", "-X", "heartbeat.interval.ms=200"]
        members = [subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) for _ in (0, 1)]
        try:
            def held(described):
                return [len(m["assignment"]) for m in described.json[0]["members"]] if described.code == 0 else []

            describe = ("--output", "json", "group", "describe", self.name)
            found = poll(lambda: self.tool(*describe), lambda one: held(one) == [1, 1], 30)
            self.assertEqual(held(found), [1, 1])
            self.assertIn([self.name, "Stable", "classic", "consumer"], [row[:4] for row in self.ok("group", "list").rows])
            rows = [line.split() for line in self.ok("group", "describe", self.name, "--members").lines[2:]]
            self.assertEqual(sorted(row[3] for row in rows), [self.name + "-0", self.name + "-1"])
            self.assertEqual(sorted(row[0] for row in rows), sorted(m["id"] for m in found.json[0]["members"]))
            members[0].send_signal(signal.SIGINT)
            out, err = members[0].communicate(timeout=30)
            self.assertEqual(members[0].returncode, 0, err)
            first = [json.loads(line)["value"] for line in out.splitlines()]
            found = poll(lambda: self.ok(*describe), lambda one: held(one) == [2], 30)
            self.assertEqual(held(found), [2])
            members[1].send_signal(signal.SIGTERM)
            out, err = members[1].communicate(timeout=30)
            self.assertEqual(members[1].returncode, 0, err)
            self.assertEqual(sorted(first + [json.loads(line)["value"] for line in out.splitlines()]),
                             ["a", "b", "c", "x"])
        finally:
            for member in members:
                member.kill()
                member.communicate()
