"""moldau debug bundle: it has every node's facts, and no planted secret or record."""

import base64
import json
import tarfile
import unittest

from testbed.cluster import ClusterTest
from testbed.manifests import WITH_ACLS
from testbed.tool import run
from testbed.worker import FILE_SINK, Worker

LOG = """an ordinary line
url=postgres://ann:planted@db/shop
{"message":"config {\\"db.password\\": \\"planted\\"}"}
sasl.jaas.config = PlainLoginModule required user_ann="planted";
Authorization: Bearer planted
-----BEGIN PRIVATE KEY-----
planted
-----END PRIVATE KEY-----
the last line
"""


class Bundle(ClusterTest):
    def bundle(self, node, name, *words, code=0):
        path = self.folder / name
        done = run("debug", "bundle", path, "--log", "-", *words, stdin=LOG, bootstrap=node.bootstrap)
        self.assertEqual(done.code, code, done.err)
        self.assertEqual(path.stat().st_mode & 0o077, 0)
        with tarfile.open(path) as archive:
            return {one.name.split("/", 1)[1]: archive.extractfile(one).read().decode() for one in archive}

    def test_has_all_nodes_and_nothing_planted(self):
        nodes = self.nodes(3, {**WITH_ACLS, "moldau.log.level": "debug", "ssl.keystore.password": "planted",
                               "listener.name.plaintext.ssl.key.password": "planted", "plugin.licence": "planted",
                               "sasl.oauthbearer.token.endpoint.url": "https://ann:planted@127.0.0.1/token"})
        for node, port in zip(nodes, self.spare_ports[:3], strict=True):
            node.serve_admin_port(port)
        self.start_all(nodes)
        self.tool(nodes[0], "user", "set", "ann", stdin="planted")
        self.tool(nodes[0], "acl", "add", "ann", "--producer", "-t", "orders")
        self.tool(nodes[0], "topic", "create", "orders")
        self.tool(nodes[0], "produce", "orders", "-k", "planted", "-H", "note=planted", stdin="planted\n")
        self.tool(nodes[0], "consume", "orders", "-g", "billing", "-o", "beginning", "-c", 1)
        worker = Worker("moldau", self.folder, nodes[0].bootstrap, self.spare_ports[3])
        self.addCleanup(worker.kill)
        worker.start()
        worker.create("copy", {"connector.class": FILE_SINK, "topics": "orders", "file": self.folder / "planted",
                               "db.password": "314159265358", "hook": "https://127.0.0.1/planted"})
        self.until("the record fails the task", lambda: "FAILED" in worker.ask("GET", "/connectors/copy/status").text)

        files = self.bundle(nodes[0], "all.tgz", "--worker", f"http://{worker.name}", "--user", "ann:planted",
                            "--admin-user", "ann:planted", *(f"--log={node.log}" for node in nodes))
        for name, text in files.items():
            for planted in ("planted", base64.b64encode(b"plante").decode(), b"planted".hex(), '314159265358"'):
                self.assertEqual([line for line in text.splitlines() if planted in line], [], name)
        parsed = {name.removesuffix(".json"): json.loads(text) for name, text in files.items() if name.endswith(".json")}
        self.assertLessEqual({"cluster", "health", "quorum", "features", "log-dirs", "moves", "transactions"}, set(parsed))
        for node in nodes:
            self.assertEqual(parsed[f"node-{node.number}/config"]["set"]["node.id"], str(node.number))
            self.assertIn("# TYPE", files[f"node-{node.number}/metrics.txt"])
        for name, part in (("topics.json", "orders"), ("groups.json", "billing"), ("acls.json", "User:ann"),
                           ("connectors.json", FILE_SINK), ("logs/1-input", "the last line")):
            self.assertIn(part, files[name])
        self.assertEqual(parsed["connectors"]["copy"]["failed_tasks"], 1)

        segment = next((nodes[0].data / "orders-0").glob("*.log"))
        for words, cause in (((self.folder / "new.tgz", "--log", segment), "isn't text"), ((nodes[0].config,), "exists")):
            self.assertIn(cause, run("debug", "bundle", *words, bootstrap=nodes[0].bootstrap).err)

        worker.kill()
        nodes[2].stop()
        self.until("node 3 is fenced", lambda: all(set(node.metadata()) == {1, 2} for node in nodes[:2]))
        files = self.bundle(nodes[0], "two.tgz")
        self.assertIn("node-3", files["summary.json"])
        self.assertIn("node-2/metrics.txt", files)
        self.assertEqual(set(self.bundle(nodes[2], "none.tgz", "--timeout", 300, code=1)), {"summary.json", "logs/1-input"})


if __name__ == "__main__":
    unittest.main()
