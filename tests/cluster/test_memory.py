"""One memory budget sizes a node's caches and buffers."""

import re
import unittest

from testbed.cluster import ClusterTest
from testbed.tool import run

MIB = 1 << 20


class Memory(ClusterTest):
    def start_with_metrics(self, count, properties):
        nodes = self.nodes(count, properties)
        for node, port in zip(nodes, self.spare_ports):
            node.serve_admin_port(port)
        self.start_all(nodes)
        return nodes

    def metric(self, node, series):
        status, text = node.http_get("/metrics")
        self.assertEqual(status, 200, text)
        return float(re.search(rf"^{re.escape(series)} (\S+)$", text, re.MULTILINE)[1])

    def planned(self, node, part):
        return self.metric(node, f'moldau_memory_planned_bytes{{part="{part}"}}')

    def refusal(self, properties):
        node, = self.nodes(1, properties)
        done = run("start", node.config)
        self.assertEqual(done.code, 2, done.out + done.err)
        return done.err

    def test_the_parts_fit_into_the_budget_on_many_cores(self):
        node, = self.start_with_metrics(1, {"moldau.cores": 16, "moldau.memory.bytes": 128 * MIB})
        self.until("the budget is printed", lambda: "memory budget 128 MiB, from moldau.memory.bytes" in node.log_text())
        self.assertEqual(self.metric(node, "moldau_memory_budget_bytes"), 128 * MIB)
        parts = [self.planned(node, part)
                 for part in ("requests", "responses", "tail_cache", "replication", "cleaner", "tls")]
        self.assertGreater(min(parts), 0)
        self.assertLess(sum(parts), 64 * MIB)
        self.assertAlmostEqual(self.request_limit(node), parts[0], delta=16)

    def request_limit(self, node):
        """The sum over the cores' own pools."""
        text = node.http_get("/metrics")[1]
        return sum(map(float, re.findall(r"^kafka_network_socketserver_memorypool\w+ (\S+)$", text, re.MULTILINE)))

    def test_properties_that_are_set_keep_their_values(self):
        node, = self.start_with_metrics(1, {
            "moldau.memory.bytes": 200 * MIB, "queued.max.request.bytes": 8 * MIB, "socket.request.max.bytes": 8 * MIB,
            "log.cleaner.dedupe.buffer.size": 128 * MIB})
        self.assertEqual(self.request_limit(node), 8 * MIB)
        self.assertEqual(self.planned(node, "cleaner"), 128 * MIB)

    def test_a_budget_that_is_too_small_is_refused_with_its_cause(self):
        self.assertIn(f"needs at least {76 * MIB} bytes: {40 * MIB} for the node, {32 * MIB} for 16 core(s) (moldau.cores)",
                      self.refusal({"moldau.cores": 16, "moldau.memory.bytes": 64 * MIB}))
        self.assertIn(f"{200 * MIB} for requests and responses (queued.max.request.bytes)",
                      self.refusal({"moldau.memory.bytes": 128 * MIB, "queued.max.request.bytes": 100 * MIB}))

    def test_a_record_larger_than_every_part_is_replicated_and_read(self):
        nodes = self.start_with_metrics(3, {"moldau.memory.bytes": 46 * MIB, "message.max.bytes": 5 * MIB})
        self.create_topic(nodes[0], "large", "-p", 1, "-c", "min.insync.replicas=3")
        value = "x" * (4 * MIB)
        self.assertLess(self.planned(nodes[0], "requests"), len(value))
        self.tool(nodes[0], f"-Xmax.request.size={5 * MIB}", "produce", "large", stdin=f"{value}\n")
        self.assertTrue(self.tool(nodes[0], "consume", "large", "-e").lines == [value])
        self.until("freed memory is returned", lambda: self.metric(nodes[0], "moldau_memory_trims_total") > 0)
        self.assertGreater(self.metric(nodes[0], "moldau_memory_used_bytes"), 0)


if __name__ == "__main__":
    unittest.main()
