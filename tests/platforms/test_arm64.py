"""The cross-compiled arm64 programs under qemu-user. MOLDAU_BIN names an x86-64 program that is built already.

qemu keeps this machine's memory order and page size, so these tests can't show faults that depend on those.
"""

import json
import os
import subprocess
import unittest
from pathlib import Path

from testbed.cluster import ClusterTest
from testbed.node import Node

from tests.platforms import roots

ROOT = Path(__file__).resolve().parents[2]
BUILD = ROOT / "build/arm64"
# A Cortex-A53 has only ARMv8.0 and the CRC and cryptography extensions.
QEMU = ("qemu-aarch64", "-cpu", "cortex-a53", "-L", str(BUILD / "sysroot"))
ARM64 = (*QEMU, str(BUILD / "bin/moldau"))
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = 4
KEYS = [f"{'x' * (number % 4)}klíč-{number}-é" for number in range(14)]


def setUpModule():
    def dev(*words):
        subprocess.run([ROOT / "dev", *words], check=True)

    dev("build", "arm64", "moldau", "bytes_tests", "storage_tests")
    if "MOLDAU_BIN" not in os.environ:
        dev("build", "release", "moldau")
        os.environ["MOLDAU_BIN"] = str(ROOT / "build/release/bin/moldau")


class UnitTests(unittest.TestCase):
    def check_program(self, name):
        done = subprocess.run([*QEMU, BUILD / "bin" / name, "--gtest_brief=1"], cwd=BUILD, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, errors="replace", timeout=4 * roots.SECONDS)
        self.assertEqual(done.returncode, 0, done.stdout[-8000:])
        self.assertRegex(done.stdout, r"\[  PASSED  \] [1-9]")
        self.assertNotIn("SKIPPED", done.stdout)

    def test_bytes(self):
        self.check_program("bytes_tests")

    def test_storage(self):
        self.check_program("storage_tests")

    def test_crc32c_uses_the_processors_instructions(self):
        objdump = BUILD / "compiler/bin/aarch64-conda-linux-gnu-objdump"
        self.assertIn("crc32cx", roots.output(objdump, "-d", BUILD / "src/core/bytes/libmoldau_bytes.a"))


class Broker(Node):
    """A node whose program the test chooses."""

    program = ()

    def command(self):
        return [*self.program, "start", str(self.config)]


class MixedCluster(ClusterTest):
    """A broker of each kind. Both vote, and a third voter without data keeps the majority while one is dead."""

    def setUp(self):
        super().setUp()
        self.programs = {"x86-64": (os.environ["MOLDAU_BIN"],), "arm64": ARM64}
        controller, *nodes = self.nodes(properties={"default.replication.factor": "2"})
        controller.drop_broker_role()
        controller.launch()
        self.x86, self.arm = (self.broker(node, program) for node, program in zip(nodes, self.programs.values()))
        self.start_all([self.x86, self.arm])
        self.create_topic(self.x86, "orders", "-p", PARTITIONS, "-r", 2, "-c", "min.insync.replicas=1")
        self.sent = {}
        self.rounds = 0

    def broker(self, node, program):
        made = Broker("moldau", node.folder, node.properties, (node.port, node.controller_port))
        made.program = program
        self.addCleanup(made.kill)
        return made

    def client(self, kind, node, *words, stdin=""):
        done = subprocess.run([*self.programs[kind], "-b", node.bootstrap, *map(str, words)], input=stdin,
                              capture_output=True, encoding="utf-8", timeout=120)
        self.assertEqual(done.returncode, 0, f"{kind} {words}: {done.stderr}\n{node.log_tail()}")
        return done.stdout

    def produce(self, node):
        """Both clients send every key with every codec. The keys have bytes above 127, since char is unsigned by default
        on arm64 and the partitioner must not depend on that."""
        for kind in self.programs:
            for codec in CODECS:
                self.rounds += 1
                records = {key: f"{self.rounds} {self.random.randbytes(2 ** number).hex()}"
                           for number, key in enumerate(KEYS)}
                self.client(kind, node, "produce", "orders", "-K", ":", "-z", codec,
                            stdin="".join(f"{key}:{value}\n" for key, value in records.items()))
                for key, value in records.items():
                    self.sent.setdefault(key, []).append(value)

    def check_records(self, node):
        """Both clients read each record once and in order, and all records of a key are in one partition."""
        for kind in self.programs:
            lines = self.client(kind, node, "consume", "orders", "-e", "--json").splitlines()
            records = [json.loads(line) for line in lines]
            received = {}
            for record in records:
                received.setdefault(record["key"], []).append(record["value"])
            self.assertTrue(received == self.sent, f"{kind} read {len(records)} records that differ from those sent")
            self.assertEqual(len({(record["key"], record["partition"]) for record in records}), len(self.sent))
            self.assertEqual({record["partition"] for record in records}, set(range(PARTITIONS)))

    def until_leader_of_all(self, node):
        def leaders():
            described, = self.tool(node, "--output", "json", "topic", "describe", "orders").json
            return {partition["leader"] for partition in described["partitions"]}

        self.until(f"node {node.number} leads every partition", lambda: leaders() == {node.number})

    def test_records_survive_a_failover_in_each_direction(self):
        self.produce(self.x86)
        # From the second round on, the survivor also serves the records that it copied while it caught up.
        for victim, survivor in ((self.arm, self.x86), (self.x86, self.arm), (self.arm, self.x86)):
            self.until_in_sync(survivor, "orders")
            victim.check_alive()
            victim.kill()
            self.until_leader_of_all(survivor)
            self.produce(survivor)
            self.check_records(survivor)
            victim.start()

    def test_each_program_recovers_the_others_directory(self):
        self.produce(self.arm)
        self.until_in_sync(self.arm, "orders")
        for node, other in ((self.arm, self.x86), (self.x86, self.arm)):
            node.check_alive()
            node.kill()
            self.until_leader_of_all(other)
            node.program = self.programs["x86-64" if node is self.arm else "arm64"]
            node.start()
            self.until_in_sync(node, "orders")
            self.assertNotRegex(node.said(), "(?i)corrupt|damaged|checksum")
        self.until_leader_of_all(self.arm)
        self.check_records(self.arm)
        self.assertEqual(self.arm.stop(), 0, self.arm.log_tail())
        self.until_leader_of_all(self.x86)
        self.check_records(self.x86)
