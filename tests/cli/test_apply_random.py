"""Random sets of files converge in one `moldau apply`, also after one that was killed between two requests.

The other commands tell the cluster's state. MOLDAU_APPLY_SEEDS sets the number of sets.
"""

import contextlib
import os
import queue
import random
import socket
import socketserver
import subprocess
import threading
import unittest

from testbed.cases import FaultTest
from testbed.manifests import SCRAM, WITH_ACLS, acls, resource, rule, secret, to_yaml
from testbed.node import Node
from testbed.ports import free_ports
from testbed.waiting import poll
from testbed.worker import FILE_SINK, Worker

# The API keys that change topics, ACLs, partitions, settings, quotas and passwords.
CHANGES = {19, 20, 30, 31, 37, 44, 49, 51}
SETTINGS = {"retention.ms": ["-1", "60000"], "cleanup.policy": ["compact", "delete"], "max.message.bytes": ["999", "9999"]}
TOPICS = ["a", "b.c", "D_e", "007", "true", "f-"]
QUOTAS = {"producerByteRate": "producer_byte_rate", "requestPercentage": "request_percentage"}


class Relay(socketserver.StreamRequestHandler):
    """Forwards requests to the broker, and kills the tool at the change that exceeds the server's budget."""

    disable_nagle_algorithm = True

    def handle(self):
        with (contextlib.suppress(ConnectionError), socket.create_connection(self.server.broker) as broker,
              broker.makefile("rb") as responses):
            while size := self.rfile.read(4):
                request = self.rfile.read(int.from_bytes(size))
                with self.server.lock:
                    if int.from_bytes(request[:2]) in CHANGES:
                        self.server.budget -= 1
                        if self.server.budget == 0:
                            self.server.victim.get().kill()
                            return
                    broker.sendall(size + request)
                    size = responses.read(4)
                    self.wfile.write(size + responses.read(int.from_bytes(size)))


def draw_files(draw, old_topics):
    """Returns resources, and the state that they describe."""
    def some(items):
        return [one for one in items if draw.random() < 0.6]

    files, state = [resource("User", "nobody")], {"topics": {}, "users": set(), "acls": set(), "quotas": set()}
    for name in some(TOPICS):
        partitions = old_topics.get(name, [1])[0] + draw.randrange(2)
        config = {key: draw.choice(SETTINGS[key]) for key in some(SETTINGS)}
        files.append(resource("Topic", name, partitions=partitions, config=config))
        state["topics"][name] = (partitions, config)
    for name in some(["ann", "bob", "no", "eve"]):
        login = draw.choice([SCRAM, SCRAM, {"type": "tls-external"}, None])
        principal = name if login in (SCRAM, None) else f"CN={name}"
        if login == SCRAM:
            state["users"] |= {(name, f"SCRAM-SHA-{bits}", "4096") for bits in (256, 512)}
        rules = []
        for kind in some(["Topic", "Topic", "Group", "TransactionalId"]):
            target, host, permission, pattern = map(draw.choice, (
                "ab", ["*", "10.0.0.7"], ["Allow", "Deny"], ["Literal", "Prefixed"]))
            operations = some(["Describe", "All"])
            rules.append(rule(kind, target, *operations, pattern=pattern.removesuffix("ed"), type=permission, host=host))
            state["acls"] |= {(f"User:{principal}", host, permission, one, kind, pattern, target) for one in operations}
        quotas = {field: draw.choice([50, 100]) for field in some(QUOTAS)}
        state["quotas"] |= {(principal, QUOTAS[field], value) for field, value in quotas.items()}
        files += [resource("User", name, authentication=login, authorization=acls(*rules), quotas=quotas),
                  secret(name, "word")]
    state["connectors"] = {}
    for name in some(["x", "y z"]):
        config = {"topics.regex": "none", **{key: draw.choice(["true", "false"]) for key in some(["errors.log.enable"])}}
        target = draw.choice(["RUNNING", "PAUSED", "STOPPED"])
        files.append(resource("Connector", name, **{"class": FILE_SINK}, config=config, state=target.lower()))
        state["connectors"][name] = (target, {**config, "name": name, "connector.class": FILE_SINK})
    draw.shuffle(files)
    return files, state


class RandomFiles(FaultTest):
    def setUp(self):
        super().setUp()
        port, controller, relay_port, worker_port = free_ports(4)
        self.relay = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay))
        self.relay.broker, self.relay.budget, self.relay.lock = ("127.0.0.1", relay_port), 0, threading.Lock()
        threading.Thread(target=self.relay.serve_forever, daemon=True).start()
        self.addCleanup(self.relay.shutdown)
        self.relayed = f"127.0.0.1:{self.relay.server_address[1]}"
        plain = f"PLAINTEXT://127.0.0.1:{port}"
        self.broker = Node("moldau", self.folder, {
            **WITH_ACLS, "listeners": f"{plain},RELAY://127.0.0.1:{relay_port},CONTROLLER://127.0.0.1:{controller}",
            "advertised.listeners": f"{plain},RELAY://{self.relayed}",
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,RELAY:PLAINTEXT,CONTROLLER:PLAINTEXT",
        }, (port, controller))
        self.addCleanup(self.broker.kill)
        self.broker.start()
        self.worker = Worker("moldau", self.folder, self.broker.bootstrap, worker_port)
        self.addCleanup(self.worker.kill)
        self.worker.start()

    def read_connectors(self):
        """A connector restarts after a change of its configuration, and shows no state meanwhile."""
        def read():
            return {name: ((one.get("status") or {}).get("connector", {}).get("state"), one["info"]["config"])
                    for name, one in self.worker.ask("GET", "/connectors?expand=status&expand=info").json.items()}

        return poll(read, lambda found: all(one[0] not in (None, "UNASSIGNED", "RESTARTING") for one in found.values()), 60)

    def read_state(self):
        def ask(*words):
            return self.tool(self.broker, *words)

        return {"topics": {one["name"]: (len(one["partitions"]), one["configs"])
                           for one in ask("topic", "describe", "--output", "json").json},
                "connectors": self.read_connectors(),
                "users": set(map(tuple, ask("user", "list").rows)), "acls": set(map(tuple, ask("acl", "list").rows)),
                "quotas": {(one["entity"]["user"], *quota) for one in ask("quota", "list", "--output", "json").json
                           for quota in one["quotas"].items()}}

    def is_killed(self, words, at_request):
        self.relay.budget, self.relay.victim = at_request, queue.Queue()
        with subprocess.Popen([os.environ["MOLDAU_BIN"], "-b", self.relayed, "apply", *words],
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process:
            self.relay.victim.put(process)
            errors = process.communicate()[1]
        self.assertIn(process.returncode, (0, -9), errors)
        return process.returncode == -9

    def test_converges_in_one_run(self):
        folder = self.folder / "files"
        folder.mkdir()
        worker = f"--worker=http://{self.worker.name}"
        # Only a topic's own name allows removing its retention.
        words = (folder, worker, "--prune", "topic:*", "--prune", "user:*", "--prune", "connector:*",
                 *(f"--prune=topic:{name}" for name in TOPICS))
        expected, partial_runs = {"topics": {}}, 0
        for seed in range(int(os.environ.get("MOLDAU_APPLY_SEEDS", "20"))):
            draw, before = random.Random(seed), expected
            files, expected = draw_files(draw, before["topics"])
            for index in range(3):
                (folder / f"{index}.yml").write_text(to_yaml(*files[index::3], secret("unused", "word")))
            if seed % 3 and self.is_killed(words, draw.randrange(4, 17)):
                partial_runs += self.read_state() not in (before, expected)
            self.tool(self.broker, "apply", *words)
            self.assertEqual(self.read_state(), expected, f"seed {seed}")
            self.assertFalse(self.is_killed(words, 1), f"seed {seed}: the second run sent a change")
            self.tool(self.broker, "diff", "-", *words[1:],
                      stdin=self.tool(self.broker, "export", worker).out + to_yaml(resource("User", "nobody")))
        self.assertGreater(partial_runs, 3)


if __name__ == "__main__":
    unittest.main()
