"""The image's stand-ins for Kafka's tools print what Apache Kafka's tools print, and exit with the same codes.

Each script runs twice, against two fresh moldau nodes: with Kafka's tools and with the stand-ins. Standard output must
be equal, apart from ids, ports, times and the order of lines that Java takes from a hash table.
"""

import itertools
import os
import re
import shlex
import subprocess
import tempfile
import unittest
from contextlib import ExitStack
from pathlib import Path

from testbed import ROOT, install
from testbed.kafka_tools import MASKS, Tools
from testbed.node import Node

from tests.interop.tools_test import Member

PROPERTIES = {"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
              "super.users": "User:ANONYMOUS"}

# A line is a tool and its arguments, then standard input after " < ". A leading "~" allows any order of the output's
# lines, and "!" compares only the exit code.
TOPICS = r"""
topics --create --topic orders --partitions 3 --replication-factor 1 --config retention.ms=1000000
topics --create --topic orders
topics --create --topic orders --if-not-exists
topics --create --topic a.b_c --replica-assignment 1,1 --config cleanup.policy=compact,delete
topics --create --topic other --config "segment.ms = 9000000"
!topics --create --topic many --replication-factor 3
!topics --create --topic bad --config no.such=1
!topics --create --topic bad --partitions 0
!topics --create
!topics --list --describe
topics --list
topics --list --topic o.*
topics --list --topic orders,other --exclude-internal
topics --list --topic missing
topics --describe --topic orders
topics --describe --topic a.b_c
topics --describe --topic missing
topics --describe --topic missing --if-exists
topics --describe --under-replicated-partitions
topics --describe --unavailable-partitions
topics --describe --under-min-isr-partitions
topics --describe --at-min-isr-partitions --topic other
~topics --describe --topics-with-overrides
topics --alter --topic orders --partitions 4
get-offsets --topic-partitions orders:1-3,a.*:1
get-offsets --topic-partitions orders:-1,orders:3-,other
get-offsets --topic o.* --partitions 0,2
!topics --alter --topic orders --partitions 2
topics --alter --topic missing --partitions 2 --if-exists
log-dirs --describe --topic-list other
log-dirs --describe --broker-list 1 --topic-list other,missing
!log-dirs --describe --broker-list 1,9
!log-dirs
topics --delete --topic missing
topics --delete --topic missing --if-exists
topics --delete --topic ot.*
~topics --describe
"""
CONFIGS = r"""
topics --create --topic t
configs --entity-type topics --entity-name t --alter --add-config retention.ms=5000000,cleanup.policy=[compact,delete]
configs --entity-type topics --entity-name t --describe
configs --topic t --alter --delete-config retention.ms
configs --topic t --alter --delete-config segment.ms
configs --entity-type topics --describe
!configs --topic t --alter --add-config no.such=1
!configs --topic t --alter --add-config retention.ms
!configs --topic t --alter
!configs --topic missing --alter --add-config retention.ms=1
configs --topic missing --describe
configs --broker 1 --alter --add-config log.cleaner.backoff.ms=20000
configs --entity-type brokers --entity-name 1 --describe
configs --entity-type brokers --entity-default --alter --add-config log.retention.ms=7000000
configs --broker-defaults --describe
configs --entity-type brokers --describe
configs --topic t --describe --all
configs --group g --alter --add-config consumer.session.timeout.ms=50000
configs --entity-type groups --entity-name g --describe
configs --entity-type users --entity-name alice --alter --add-config SCRAM-SHA-256=[iterations=8192,password=secret]
configs --user bob --alter --add-config SCRAM-SHA-512=[password=secret]
configs --user alice --alter --add-config producer_byte_rate=1024
configs --user alice --client app --alter --add-config consumer_byte_rate=20000000
configs --client-defaults --alter --add-config consumer_byte_rate=40960000
configs --entity-type users --entity-name alice --describe
~configs --entity-type users --describe
configs --entity-type users --entity-type clients --describe
configs --entity-type clients --describe
configs --user bob --alter --delete-config SCRAM-SHA-512
configs --user alice --alter --delete-config producer_byte_rate
!configs --user alice --alter --add-config no_such_rate=1
configs --user bob --describe
configs --user alice --describe
"""
ACLS = r"""
acls --list
acls --add --allow-principal User:alice --operation Read --topic orders
~acls --add --allow-principal User:bob --allow-principal User:carol --producer --topic orders
~acls --add --allow-principal User:dave --consumer --topic pay --group g --resource-pattern-type prefixed
~acls --add --allow-principal User:erin --producer --idempotent --transactional-id tx --topic '*'
acls --add --deny-principal User:eve --deny-host 192.0.2.1 --cluster
acls --add --allow-principal User:alice --operation Read --topic orders
acls --add --allow-principal User:frank --cluster kafka-cluster --operation Describe
acls --add --allow-principal User:alice --operation DescribeConfigs --topic other
!acls --add --allow-principal User:alice --operation Write --group g
!acls --add --allow-principal alice --topic t
!acls --add --allow-principal User:alice
!acls --add --topic t
!acls --add --allow-principal User:alice --consumer --topic t
~acls --list
~acls --list --topic orders
~acls --list --topic payments --resource-pattern-type match
~acls --list --principal User:dave
~acls --remove --force --allow-principal User:bob --producer --topic orders
!acls --remove --allow-principal User:alice --operation Read --topic orders
~acls --remove --force --group g --resource-pattern-type prefixed
~acls --list
"""
RECORDS = r"""
topics --create --topic t
console-producer --topic t < one\n\ntwo\r\n
console-producer --topic t --reader-property parse.key=true --reader-property key.separator=: --sync < k:v:w\n:x\n
console-producer --topic t --reader-property parse.key=true --reader-property null.marker=NIL < k\tNIL\nNIL\tv\n
console-producer --topic t --reader-property parse.headers=true --compression-codec gzip < a:1,b:2\tv\n
!console-producer --topic t --max-partition-memory-bytes 1000
console-producer --topic t --reader-property parse.key=true --reader-property ignore.error=true < bare\n
!console-producer --topic t --reader-property parse.key=true < k\tlast\nbare\nk\tnever\n
console-consumer --topic t --from-beginning --max-messages 10
console-consumer --topic t --from-beginning --timeout-ms 1500 --formatter-property print.key=true
console-consumer --topic t --partition 0 --offset 6 --max-messages 2 --formatter-property print.headers=true \
  --formatter-property print.offset=true --formatter-property print.partition=true \
  --formatter-property print.timestamp=true --formatter-property key.separator=| --formatter-property null.literal=-
console-consumer --include t.* --from-beginning --max-messages 1
console-consumer --topic t --group g --from-beginning --max-messages 2
console-consumer --topic t --command-property group.id=g --max-messages 1
!console-consumer --topic t --offset 1
!console-consumer --from-beginning
console-consumer --topic missing --timeout-ms 500 --command-property allow.auto.create.topics=false
get-offsets --topic t
get-offsets --topic t --time earliest
consumer-groups --describe --group g
consumer-groups --describe --group g --state
consumer-groups --describe --group g --members
!consumer-groups --describe --group missing
consumer-groups --reset-offsets --group g --topic t --to-earliest --dry-run
consumer-groups --reset-offsets --group g --all-topics --shift-by 2 --execute
consumer-groups --reset-offsets --group g --topic t:0 --to-offset 99 --dry-run
consumer-groups --reset-offsets --group g --topic t --to-datetime 2001-01-01T00:00:00.000 --dry-run
consumer-groups --reset-offsets --group g --topic t --by-duration PT1H --dry-run
consumer-groups --reset-offsets --group g --topic t --to-current --export --dry-run
consumer-groups --reset-offsets --group new --topic t --to-latest --execute
consumer-groups --describe --group new --group g
consumer-groups --delete-offsets --group new --topic t
consumer-groups --delete --group g
!consumer-groups --delete --group missing
!consumer-groups --delete-offsets --group missing --topic t
"""
MEMBERS = r"""
consumer-groups --list
consumer-groups --list --state
consumer-groups --list --state stable --type
consumer-groups --describe --all-groups
consumer-groups --describe --group live --members
consumer-groups --describe --group live --state
!consumer-groups --reset-offsets --group live --topic t --to-earliest --execute
!consumer-groups --delete --group live
"""


def masked(text, in_any_order):
    # Padding depends on the length of what is masked, but tabs separate fields.
    for pattern, instead in (*MASKS, (r" +", " "), (r" $", "")):
        text = re.sub(pattern, instead, text, flags=re.MULTILINE)
    text = re.sub(r"(?<=Configs: ).*", lambda found: str(sorted(re.split(r",(?=[\w.]+=)", found[0]))), text)
    return sorted(line.strip() for line in text.splitlines()) if in_any_order else text.splitlines()


class ImageTools(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        install.ensure("kafka", "java", "kcat")
        cls.kafka = cls.enterClassContext(Tools())
        cls.bin = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="moldau-image-tools-")))
        (cls.bin / "moldau").symlink_to(os.environ["MOLDAU_BIN"])

    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-image-tools-")))
        self.nodes = [Node("moldau", folder / name, PROPERTIES) for name in ("theirs", "ours")]
        for node in self.nodes:
            self.addCleanup(node.kill)
            node.start()

    def run_stand_in(self, tool, *arguments, stdin):
        link = self.bin / f"kafka-{tool}.sh"
        if not link.exists():
            link.symlink_to(ROOT / "packaging/container/scripts/kafka-tool")
        done = subprocess.run([link, *arguments], env={**os.environ, "PATH": f"{self.bin}:{os.environ['PATH']}"},
                              input=stdin.encode(), capture_output=True, timeout=60)
        return done.returncode, done.stdout.decode(), done.stderr.decode()

    def compare(self, script):
        for line in script.replace("\\\n", "").strip().splitlines():
            command, _, stdin = line.lstrip("~!").partition(" < ")
            tool, *arguments = shlex.split(command)
            theirs, ours = (run(tool, "--bootstrap-server", node.bootstrap, *arguments,
                                stdin=stdin.encode().decode("unicode_escape"))
                            for run, node in zip((self.kafka.run, self.run_stand_in), self.nodes, strict=True))
            with self.subTest(line):
                self.assertEqual(ours[0], theirs[0], (ours, theirs))
                if not line.startswith("!"):
                    self.assertEqual(masked(ours[1], line[0] == "~"), masked(theirs[1], line[0] == "~"), ours[2])

    def test_topics(self):
        self.compare(TOPICS)

    def test_configs_quotas_and_users(self):
        self.compare(CONFIGS)

    def test_acls(self):
        self.compare(ACLS)

    def test_records_and_offsets(self):
        self.compare(RECORDS)

    def test_a_group_with_a_member(self):
        self.compare("topics --create --topic t")
        with ExitStack() as members:
            for node in self.nodes:
                members.enter_context(Member(node, "live", "t"))
            self.compare(MEMBERS)

    def test_health_checks_find_the_lines_that_they_search_for(self):
        for line, searched in (("broker-api-versions", r"^\S.*\(id: .*"),
                               ("metadata-quorum describe --status", r"^\w+:(?= )(?:(?<=Id:).*)?"),
                               ("metadata-quorum describe --replication", r"^NodeId.*|^\d+\s+\S{22}|Leader")):
            tool, *arguments = line.split()
            theirs, ours = (run(tool, "--bootstrap-server", self.nodes[0].bootstrap, *arguments, stdin="")
                            for run in (self.kafka.run, self.run_stand_in))
            expected, found = ([one.split() for one in re.findall(searched, done[1], re.MULTILINE)]
                               for done in (theirs, ours))
            self.assertTrue(expected, theirs)
            self.assertEqual((ours[0], found), (0, expected), ours)

    def test_both_brokers_start_on_the_stand_ins_format_and_have_its_users(self):
        users = ("--add-scram", "SCRAM-SHA-256=[name=a,password=x]", "-S", 'SCRAM-SHA-512=[name="b",password="y"]')
        for kind, is_standalone in itertools.product(("kafka", "moldau"), (True, False)):
            node = Node(kind, self.nodes[0].folder / f"{kind}-{is_standalone}")
            self.addCleanup(node.kill)
            quorum = "--standalone" if is_standalone else f"-I=1@127.0.0.1:{node.controller_port}:ZGlyZWN0b3J5LW9uZS4uLg"
            done = self.run_stand_in("storage", "format", quorum, "-t", "Zm9ybWF0dGVkLWJ5LXVzIQ", "-c",
                                     node.config, *users, stdin="")
            self.assertEqual(done[0], 0, done)
            node.start()
            self.assertEqual(node.cluster_id(), "Zm9ybWF0dGVkLWJ5LXVzIQ")
            done = self.run_stand_in("configs", "-b", node.bootstrap, "--describe", "--entity-type", "users", stdin="")
            self.assertRegex(done[1], r"'a' are SCRAM-SHA-256=iterations=4096\n.*'b' are SCRAM-SHA-512", done)


if __name__ == "__main__":
    unittest.main()
