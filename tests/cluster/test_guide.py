"""The commands of docs/guide/cluster.md, run in their order as they stand there; only the ports are free ones."""

import os
import re
import shlex
import shutil
import subprocess
import unittest
from pathlib import Path

from testbed.cluster import ClusterTest
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.waiting import TIMEOUT_SECONDS

GUIDE = Path(__file__).resolve().parents[2] / "docs" / "guide" / "cluster.md"
PORTS = [f"{node}909{kind}" for node in (1, 2, 3, 4) for kind in (2, 3)]


class Guide(ClusterTest):
    def setUp(self):
        super().setUp()
        text = GUIDE.read_text()
        for written, free in zip(PORTS, free_ports(len(PORTS))):
            text = text.replace(f":{written}", f":{free}")
        self.sections = dict(re.findall(r"^## (.+?)\n(.*?)(?=^## |\Z)", text, re.MULTILINE | re.DOTALL))
        for name, block in re.findall(r"<!-- file: (\S+) -->\n\n((?:    .+\n)+)", text):
            (self.folder / name).write_text(re.sub("^    ", "", block, flags=re.MULTILINE))
        first = (self.folder / "node1.properties").read_text()
        clients = re.search(r"-b (\S+)", self.sections["When a node dies"]).group(1).split(",")
        controllers = [entry.partition("@")[2] for entry in re.search(r"voters=(\S+)", first).group(1).split(",")]
        for number in (2, 3):
            other = first.replace("node.id=1", f"node.id={number}").replace("data-1", f"data-{number}")
            listeners = f"listeners=PLAINTEXT://{clients[number - 1]},CONTROLLER://{controllers[number - 1]}"
            (self.folder / f"node{number}.properties").write_text(re.sub("listeners=.*", listeners, other, count=1))
        self.running = {}

    def start(self, command):
        name = command.split()[-1]
        log = open(self.folder / f"{name}.log", "a+")
        self.addCleanup(log.close)
        began = log.tell()
        process = subprocess.Popen([os.environ["MOLDAU_BIN"], *shlex.split(command)[1:]], cwd=self.folder, stdout=log,
                                   stderr=log, stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        self.running[name] = process
        return lambda: "data in " in (self.folder / f"{name}.log").read_text()[began:]

    def follow(self, section):
        """Runs what a section says: nodes are left running, everything else must succeed."""
        ready = []
        for line in re.findall(r"^    (moldau .+)$", self.sections[section], re.MULTILINE):
            if " start " in line:
                ready.append(self.start(line))
                continue
            for serves in ready:
                self.until("the node serves", serves)
            ready = []
            done = subprocess.run([os.environ["MOLDAU_BIN"], *shlex.split(line)[1:]], capture_output=True, text=True,
                                  timeout=TIMEOUT_SECONDS)
            self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")
        for serves in ready:
            self.until("the node serves", serves)

    def test_start_kill_replace_and_add(self):
        self.follow("Three nodes")
        self.follow("Check the cluster")
        self.follow("Stop a node")
        self.running["node3.properties"].kill()
        self.running["node3.properties"].wait()
        self.follow("When a node dies")
        shutil.rmtree(self.folder / "data-3")
        self.until("the node serves", self.start("moldau start node3.properties"))
        self.follow("Add a node")
        self.follow("Put the voters into the log")


if __name__ == "__main__":
    unittest.main()
