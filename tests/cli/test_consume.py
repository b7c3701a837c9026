"""What a reader does about a cluster, a topic or a broker that isn't there."""

import json
import os
import pty
import shutil
import signal
import subprocess
import time
import unittest
from pathlib import Path

from testbed import tool
from testbed.cases import WithFolder
from testbed.node import Node
from testbed.waiting import wait_until

# What Apache Kafka has left of a partition; its last batch is a transaction's marker.
KAFKA = Path(__file__).resolve().parents[2] / "src/server/storage" / "tests" / "data" / "kafka_clean" / "plain-0"


class Consume(WithFolder):
    def setUp(self):
        super().setUp()
        self.broker = Node("moldau", self.folder)
        self.broker.start()
        self.addCleanup(self.broker.kill)
        self.ok("topic", "create", "read", "-p", 1)
        self.ok("produce", "read", stdin="a\nb\n")

    def ok(self, *words, stdin=""):
        done = tool.run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        self.assertEqual(done.code, 0, done.out + done.err)
        return done

    def reader(self, *words):
        """One that has printed the first record."""
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", "read", *words],
                                   stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        self.assertEqual(process.stdout.readline(), "a\n")
        return process

    def assert_ends(self, address):
        for group in ((), ("-g", "readers")):
            with self.subTest(group):
                done = tool.run("--timeout", 3000, "consume", "read", "-e", *group, bootstrap=self.broker.bootstrap)
                self.assertEqual(done.code, 1, done.err)
                self.assertIn(f"can't connect to {address}", done.err)

    def test_rows_replace_envelopes_on_a_terminal_and_on_request(self):
        fields = [{"field": "day", "type": "int32", "name": "io.debezium.time.Date"}, {"field": "name", "type": "string"},
                  {"field": "price", "type": "bytes", "name": "org.apache.kafka.connect.data.Decimal",
                   "parameters": {"scale": "2"}}]
        values = [{"schema": {"type": "struct", "fields": fields}, "payload": {"day": 1, "name": "Müller", "price": "BOI="}},
                  {"op": "d", "source": {"connector": "mysql"}, "before": {"id": 7}, "after": None}, {"a": 1}]
        lines = [json.dumps(one) for one in values]
        rows = ["a", "b", '{"day":"1970-01-02","name":"Müller","price":12.50}', '{"__deleted":true,"id":7}', '{"a": 1}']
        self.ok("produce", "read", stdin="\n".join(lines))
        self.assertEqual(self.ok("consume", "read", "-e").out.splitlines()[2:], lines)
        self.assertEqual(self.ok("consume", "read", "-e", "--rows").out.splitlines(), rows)
        as_json = self.ok("consume", "read", "-e", "--rows", "--json").out.splitlines()
        self.assertEqual([json.loads(one)["value"] for one in as_json], ["a", "b", *map(json.loads, rows[2:])])
        for words, expected in (((), rows), (("-f", "%s\n"), ["a", "b", *lines])):
            screen, side = pty.openpty()
            self.addCleanup(os.close, side)
            subprocess.run([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", "read", "-e", *words],
                           stdout=side, check=True, timeout=60)
            os.write(side, b"end\n")
            with open(screen, encoding="utf-8") as shown:
                self.assertEqual([one.rstrip("\n") for one in iter(shown.readline, "end\n")], expected)

    def test_since_and_until_select_by_time_also_out_of_order(self):
        now_ms = int(time.time() * 1000)
        lines = [json.dumps({"value": str(age), "timestamp": now_ms - age * 60_000}) for age in (90, 50, 70, 1, 30)]
        self.ok("topic", "create", "timed", "-p", 1)
        self.ok("produce", "timed", "--json", stdin="\n".join(lines))
        self.assertEqual(self.ok("consume", "timed", "--since", "1h", "--until", "20m").out, "50\n30\n")
        edge = now_ms - 50 * 60_000
        self.assertEqual(self.ok("consume", "timed", "--since", edge, "-e").out, "50\n1\n30\n")
        self.assertEqual(self.ok("consume", "timed", "--until", edge).out, "90\n70\n")
        self.assertEqual(self.ok("consume", "timed", "--since", "9999w", "-c", 1).out, "90\n")
        for words, message in ((("--since", "10m", "--until", "1h"), "must be earlier"), (("--since", "10"), "needs a unit"),
                               (("--since", "1798871465"), "in milliseconds"),
                               (("--until", "1h", "-g", "readers"), "excludes")):
            done = tool.run("consume", "timed", *words, bootstrap=self.broker.bootstrap)
            self.assertEqual(done.code, 2)
            self.assertIn(message, done.err)

    def test_ends_where_nobody_answers(self):
        self.broker.stop()
        self.assert_ends(self.broker.bootstrap)

    def test_ends_where_the_advertised_address_leads_nowhere(self):
        self.broker.stop()
        self.broker = self.broker.reopened_as("moldau", {"advertised.listeners": "PLAINTEXT://127.0.0.1:1"})
        self.addCleanup(self.broker.kill)
        self.broker.start()
        self.assert_ends("127.0.0.1:1")

    def test_reads_partitions_that_are_added(self):
        process = self.reader("-X", "metadata.max.age.ms=500")
        self.assertEqual(process.stdout.readline(), "b\n")
        self.ok("topic", "alter", "read", "-p", 3)
        for partition in (1, 2):
            self.ok("produce", "read", "-p", partition, stdin=f"new {partition}\n")
            self.assertEqual(process.stdout.readline(), f"new {partition}\n")
        # Those that it had go on where they were.
        self.ok("produce", "read", "-p", 0, stdin="c\n")
        self.assertEqual(process.stdout.readline(), "c\n")

    def test_ends_when_its_topic_is_deleted_and_does_not_make_it_anew(self):
        readers = [self.reader("-g", "readers", "-o", "beginning"), self.reader()]
        self.ok("topic", "delete", "read")
        for process in readers:
            _, err = process.communicate(timeout=60)
            self.assertEqual(process.returncode, 1, err)
            self.assertIn("topic 'read' is gone", err)
        self.assertNotIn("read", self.ok("topic", "list").out)

    def test_says_that_the_broker_is_away_and_goes_on_when_it_is_back(self):
        process = self.reader("-c", "3")
        self.broker.kill()
        self.assertIn("connection to the cluster is lost", process.stderr.readline())
        self.broker.start()
        self.ok("produce", "read", stdin="c\n")
        self.assertEqual([process.stdout.readline() for _ in range(2)], ["b\n", "c\n"])
        self.assertEqual((process.wait(60), process.stderr.read()), (0, ""))

    def test_commits_past_and_counts_back_from_an_end_that_holds_no_record(self):
        self.ok("topic", "create", "plain", "-p", 1)
        self.broker.stop()
        for path in (self.broker.data / "plain-0").glob("0*"):
            path.unlink()
        for path in KAFKA.glob("*.log"):
            shutil.copy(path, self.broker.data / "plain-0")
        # So that it reads them from their beginning, and makes the rest anew.
        for name in (".kafka_cleanshutdown", "recovery-point-offset-checkpoint"):
            (self.broker.data / name).unlink()
        self.broker.start()
        self.ok("consume", "plain", "-g", "readers", "-o", "beginning", "-e")
        group, = self.ok("--output", "json", "group", "describe", "readers").json
        self.assertEqual([(p["committed"], p["end"]) for p in group["partitions"]], [(28, 28)])
        for isolation in ((), ("-X", "isolation.level=read_uncommitted")):
            words = ("consume", "plain", "-e", "-f", "%o\\n", *isolation)
            offsets = self.ok(*words).lines
            for count in (1, 2, 7, 27, 99):
                self.assertEqual(self.ok(*words, "-o", -count).lines, offsets[-count:])

    def test_a_group_continues_with_the_records_that_a_deletion_has_left(self):
        words = ("consume", "read", "-g", "readers", "-e")
        self.assertEqual(self.ok(*words).lines, ["a", "b"])
        self.ok("produce", "read", stdin="c\nd\ne\n")
        self.ok("topic", "delete-records", "read", "0:3")
        done = self.ok(*words)
        self.assertEqual(done.lines, ["d", "e"])
        self.assertIn("offsets 2 to 2 were deleted before they were read", done.err)
        self.ok("produce", "read", stdin="f\n")
        self.ok("topic", "delete-records", "read", "0:end")
        self.assertIn("offsets 5 to 5 were deleted", self.ok(*words).err)
        self.assertEqual(self.ok(*words).err, "")

    def test_a_group_reads_an_added_partition_from_its_beginning(self):
        words = ("consume", "read", "-e", "-g")
        for group in ("readers", "skippers"):
            self.assertEqual(self.ok(*words, group, "-o", "end").lines, [])
        self.ok("topic", "alter", "read", "-p", 2)
        self.ok("produce", "read", "-p", 1, stdin="c\n")
        self.assertEqual(self.ok(*words, "readers").lines, ["c"])
        done = self.ok(*words, "skippers", "-o", "end")
        self.assertEqual(done.lines, [])
        self.assertIn("none in its partition 1: skipping to its end", done.err)

    def test_a_new_group_reads_the_existing_records_once(self):
        done = [self.ok("consume", "read", "-e", "-g", "readers") for _ in range(2)]
        self.assertEqual([(one.lines, one.err) for one in done], [(["a", "b"], ""), ([], "")])

    def test_a_new_group_commits_the_ends_of_all_partitions_before_it_reads(self):
        self.ok("topic", "alter", "read", "-p", 2)
        self.ok("produce", "read", "-p", 1, stdin="c\n")
        # The members share the partitions, and neither may take its own for one that was added.
        members = [subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.broker.bootstrap, "consume", "read", "-g", "new",
                                     "-o", "end", "-X", "heartbeat.interval.ms=100"], stdout=subprocess.PIPE, text=True)
                   for _ in range(2)]
        for member in members:
            self.addCleanup(member.kill)

        def offsets():
            done = tool.run("--output", "json", "group", "describe", "new", bootstrap=self.broker.bootstrap)
            return done.code == 0 and [one["committed"] for one in done.json[0]["partitions"]]

        wait_until("both ends are committed", lambda: offsets() == [2, 1])
        for member in members:
            member.terminate()
            self.assertEqual(member.communicate(timeout=60)[0], "")

    def test_a_member_without_a_partition_does_not_wait_for_an_end(self):
        # The range assignor gives the partition to the member whose id sorts first.
        self.reader("-g", "readers", "-o", "beginning", "-X", "client.id=a", "-X", "heartbeat.interval.ms=100")
        done = tool.run("--timeout", 3000, "consume", "read", "-g", "readers", "-e", bootstrap=self.broker.bootstrap)
        self.assertEqual(done.code, 1, done.err)
        self.assertIn("the other members of group 'readers' have all partitions", done.err)

    def test_a_second_interrupt_ends_it_at_once(self):
        process = self.reader("-g", "readers", "-o", "beginning")
        # It can't leave its group now, and tries for seconds.
        self.broker.process.send_signal(signal.SIGSTOP)
        process.send_signal(signal.SIGINT)
        time.sleep(1)
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(60), -signal.SIGTERM)

    def test_commits_nothing_without_auto_commit(self):
        words = ("consume", "read", "-g", "readers", "-o", "beginning", "-e")
        self.assertEqual(self.ok(*words, "-X", "enable.auto.commit=false").lines, ["a", "b"])
        self.assertEqual(self.ok(*words).lines, ["a", "b"])
        self.assertEqual(self.ok(*words).lines, [])


if __name__ == "__main__":
    unittest.main()
