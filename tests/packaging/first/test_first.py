"""The first program of `./dev up` serves records, refuses the rest by name, and compiles no other part."""

import os
import re
import subprocess
import tempfile
import unittest

from testbed import tool
from testbed.node import Node

# Each folder here delays a newcomer's first message. A new part belongs in the whole program only.
FOLDERS = {"apps", "apps/moldau", "apps/moldau/first", *(f"src/{name}" for name in (
    "core/base core/bytes core/config core/http core/peer core/real_world core/rt core/security core/values "
    "core/values/pattern core/wire server/balance server/broker server/coord server/metadata server/raft server/replica "
    "server/storage client admin/cli").split())}


class FirstProgram(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def test_serves_a_produce_and_a_consume(self):
        node = Node("moldau", self.folder)
        node.start()
        self.addCleanup(node.stop)
        self.assertEqual(tool.against(node, "produce", "greetings", stdin="hello\n").code, 0)
        self.assertEqual(tool.against(node, "consume", "greetings", "-e").out, "hello\n")
        self.assertEqual(tool.against(node, "consume", "greetings", "-g", "g", "-o", "beginning", "-c", 1).out, "hello\n")
        for words in (("produce", "greetings", "--value-schema", "latest"),
                      ("consume", "greetings", "-e", "--value-type", "registry")):
            done = tool.against(node, *words, stdin="{}\n")
            self.assertEqual((done.code, done.out), (1, ""), words)
            self.assertIn("the schema registry isn't built yet", done.err)

    def test_other_commands_say_that_they_are_not_built(self):
        for words in (("topic", "list"), ("-b", "127.0.0.1:1", "topic", "list"), ("topic", "--help"), ("help", "topic")):
            done = tool.run(*words)
            self.assertEqual(done.code, 1, words)
            self.assertIn("the command 'topic' isn't built yet", done.err)

    def test_a_configured_registry_stops_the_start(self):
        node = Node("moldau", self.folder, {"moldau.schema.registry.listener": "http://127.0.0.1:0"})
        done = tool.run("start", node.config)
        self.assertEqual(done.code, 2)
        self.assertIn("the schema registry isn't built yet", done.err)

    def commands(self):
        return subprocess.run(["ninja", "-C", os.environ["MOLDAU_BUILD"], "-t", "commands", "moldau-first"],
                              capture_output=True, text=True, check=True).stdout

    def test_its_build_compiles_no_other_part(self):
        objects = re.findall(r" -o (\S+)/CMakeFiles/(\S+)\.dir/", self.commands())
        self.assertEqual({folder for folder, _ in objects}, FOLDERS)
        self.assertFalse({"moldau_cli", "moldau_client", "moldau"} & {target for _, target in objects})
