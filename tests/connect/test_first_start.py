"""A broker and a worker that were given no address are closed to the network.

The tests run in a network namespace that has only loopback, so the default ports are free and reach nobody.
"""

import fcntl
import os
import socket
import struct
import unittest
from pathlib import Path

from testbed.cases import FaultTest
from testbed.process import Server
from testbed.tool import run

SIOCSIFFLAGS, IFF_UP = 0x8914, 1
TCP_LISTEN = "0A"
IMAGE = {"MOLDAU_CONTAINER_SCRIPT": "/usr/bin/moldau-container"}
# No formatted /tmp/kafka-logs of the machine belongs to this id.
BROKER = ("process.roles=broker\nnode.id=987654\ncontroller.listener.names=CONTROLLER\n"
          "controller.quorum.bootstrap.servers={}:9093\n")


def setUpModule():
    user, group = os.geteuid(), os.getegid()
    os.unshare(os.CLONE_NEWNET | (os.CLONE_NEWUSER if user else 0))
    if user:
        for name, text in (("setgroups", "deny"), ("uid_map", f"0 {user} 1"), ("gid_map", f"0 {group} 1")):
            Path("/proc/self", name).write_text(text)
    with socket.socket() as probe:
        fcntl.ioctl(probe, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))


def open_ports():
    """The ports that listen on every address."""
    tables = (path.read_text().splitlines()[1:] for path in Path("/proc/self/net").glob("tcp*"))
    addresses = (row[1].split(":") for table in tables for row in map(str.split, table) if row[3] == TCP_LISTEN)
    return {int(port, 16) for host, port in addresses if int(host, 16) == 0}


class Program(Server):
    def __init__(self, folder, name, words, environment):
        super().__init__(name, folder / f"{name}.log")
        self.folder, self.words, self.environment = folder, words, environment

    def launch(self):
        return self.spawn([os.environ["MOLDAU_BIN"], *self.words], cwd=self.folder, env=os.environ | self.environment)

    def is_ready(self):
        return "moldau: ready" in self.log_text() or "REST is at" in self.log_text()


class FirstStart(FaultTest):
    def program(self, *words, environment=None):
        self.count = getattr(self, "count", 0) + 1
        program = Program(self.folder, f"program-{self.count}", words, environment or {})
        self.addCleanup(program.kill)
        return program

    def worker(self, *settings, environment=None):
        return self.program("connect", "distributed", *(f"--override={one}" for one in settings), environment=environment)

    def assert_opens(self, program, ports):
        program.start()
        self.assertEqual(open_ports(), ports, program.words)
        self.assertEqual(program.stop(), 0)

    def assert_refuses(self, program, advice):
        program.launch()
        self.assertNotEqual(program.wait_for_exit(), 0)
        self.assertIn(advice, program.log_text())

    def test_a_broker_opens_only_for_an_advertised_address_or_in_the_image(self):
        elsewhere = "--override=advertised.listeners=PLAINTEXT://192.0.2.7:9092"
        self.assert_opens(self.program("start"), set())
        self.assert_opens(self.program("start", "--port=19092"), set())
        self.assert_opens(self.program("start", elsewhere), {9092})
        self.assert_opens(self.program("start", "--port=19092", elsewhere), {19092})
        self.assert_opens(self.program("start", "--override=log.dirs=moldau-data", environment=IMAGE), {9092})

    def test_a_file_without_listeners_is_local_and_cannot_join_other_machines(self):
        (self.folder / "remote").write_text(BROKER.format("192.0.2.7") + "log.dirs=second\n")
        self.assert_refuses(self.program("start", "remote"), "add listeners=PLAINTEXT://:9092")
        (self.folder / "local").write_text(BROKER.format("localhost"))
        self.assertRegex(run("config", "show", self.folder / "local").out, r"listeners +PLAINTEXT://127\.0\.0\.1:9092")

    def test_a_file_without_log_dirs_is_refused(self):
        (self.folder / "local").write_text(BROKER.format("localhost"))
        self.assert_refuses(self.program("start", "local"), "log.dirs is missing")

    def test_other_users_have_no_rights_on_data_and_backups(self):
        self.addCleanup(os.umask, os.umask(0))
        self.program("start").start()
        self.assertEqual(run("produce", "orders", stdin="a\n", bootstrap="localhost:9092").code, 0)
        done = run("backup", "create", self.folder / "backup", bootstrap="localhost:9092")
        self.assertEqual(done.code, 0, done.err)
        for root in (self.folder / "moldau-data", self.folder / "backup"):
            self.assertTrue(any(root.iterdir()))
            self.assertEqual([path for path in (root, *root.rglob("*")) if path.stat().st_mode & 0o007], [])

    def test_a_worker_opens_only_with_a_login_an_advertised_name_or_in_the_image(self):
        self.program("start").start()
        (self.folder / "users").write_text("ada=ada-secret\n")
        self.assert_opens(self.worker(), set())
        self.assert_opens(self.worker("moldau.rest.users.file=users"), {8083})
        self.assert_opens(self.worker("rest.advertised.host.name=192.0.2.7"), {8083})
        self.assert_opens(self.worker(environment=IMAGE), {8083})

    def test_a_local_worker_joins_other_machines_only_once_it_has_listeners(self):
        self.program("start").start()
        self.worker("listeners=http://127.0.0.1:8084", "rest.advertised.host.name=192.0.2.7").start()
        self.assert_refuses(self.worker(), "Set listeners=http://:8083 on every worker")
        self.assert_opens(self.worker("listeners=http://:8083"), {8083})

    def test_a_local_worker_joins_workers_on_its_own_machine(self):
        self.program("start").start()
        self.worker("listeners=http://127.0.0.1:8084").start()
        self.assert_opens(self.worker(), set())


if __name__ == "__main__":
    unittest.main()
