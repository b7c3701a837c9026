"""`moldau start --nodes 3`: a cluster for trying out, as one command."""

import os
import signal
import subprocess
import unittest

from testbed.cluster import ClusterTest
from testbed.process import die_with_parent
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS


class StartNodes(ClusterTest):
    def launch(self):
        out = open(self.folder / "out", "w+")
        self.addCleanup(out.close)
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], "start", "--nodes", "3"], cwd=self.folder, stdout=out,
                                   stderr=subprocess.STDOUT, stdin=subprocess.DEVNULL, start_new_session=True,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.terminate)
        return process

    def said(self):
        return (self.folder / "out").read_text()

    def servers(self):
        """From the line that says where clients connect, once all nodes serve."""
        self.until("three nodes serve", lambda: self.said().count("data in ") == 3 or "ended" in self.said())
        line = next(line for line in self.said().splitlines() if "clients connect to" in line)
        return line.rpartition(" ")[2]

    def test_three_processes_are_one_cluster_and_end_together(self):
        process = self.launch()
        servers = self.servers()
        made = run("topic", "create", "orders", "-p", 3, bootstrap=servers)
        self.assertEqual(made.code, 0, made.err + self.said())
        described = run("--output", "json", "topic", "describe", "orders", bootstrap=servers).json[0]
        self.assertEqual({len(partition["replicas"]) for partition in described["partitions"]}, {3})
        self.assertEqual({path.name for path in (self.folder / "moldau-data").iterdir()}, {"1", "2", "3"})
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 0, self.said())

    def test_a_single_nodes_folder_is_refused(self):
        data = self.folder / "moldau-data"
        data.mkdir()
        (data / "meta.properties").touch()
        self.assertEqual(self.launch().wait(TIMEOUT_SECONDS), 1, self.said())
        self.assertIn("another folder", self.said())
        self.assertEqual([path.name for path in data.iterdir()], ["meta.properties"])

    def test_a_node_that_dies_is_reported_and_the_others_go_on(self):
        process = self.launch()
        servers = self.servers()
        children = subprocess.run(["ps", "-o", "pid=", "--ppid", str(process.pid)], capture_output=True, text=True)
        os.kill(int(children.stdout.split()[1]), signal.SIGKILL)
        self.until("it is told", lambda: "moldau: node 2 was killed by signal 9; 2 of 3 still run" in self.said())
        made = run("topic", "create", "orders", "-r", 2, bootstrap=servers)
        self.assertEqual(made.code, 0, made.err + self.said())
        process.send_signal(signal.SIGTERM)
        self.assertEqual(process.wait(TIMEOUT_SECONDS), 1, self.said())


if __name__ == "__main__":
    unittest.main()
