"""Runs the image of the portable archive with runc: the tests of install.image, and those that need cgroups.

Needs root. image.py names the variables that save the builds.
"""

import json
import os
import sqlite3
import subprocess
from contextlib import closing

from testbed.process import die_with_parent
from testbed.waiting import wait_until

from tests.packaging.install import containers, test_image
from tests.platforms import roots
from tests.platforms.image import find_or_build_image

MEBIBYTE = 2**20


class RuncContainer(containers.Container):
    """umoci's configuration for the image, with a read-only root and no capabilities. `resources` are OCI's limits."""

    def __init__(self, engine, host, variables, volumes=None, user=None, resources=None):
        engine.started += 1
        self.name = f"moldau-test-{os.getpid()}-{host}-{engine.started}"
        self.runc = ["runc", "--root", engine.folder / "runc"]
        config = engine.read_runtime_config()
        config |= {"hostname": host, "root": {"path": str(engine.root), "readonly": True}}
        config["process"] |= {"terminal": False, "capabilities": {}, "user": user or config["process"]["user"]}
        config["process"]["env"] += [f"{name}={value}" for name, value in variables.items()]
        # umoci makes the image's VOLUME a tmpfs of root's. An engine gives it the owner of the image's folder.
        volumes = volumes or {}
        if test_image.DATA not in volumes:
            volumes = {**volumes, test_image.DATA: engine.new_volume(self.name, test_image.DATA)}
        config["mounts"] = [
            *(mount for mount in config["mounts"] if mount["destination"] not in volumes),
            {"destination": "/tmp", "type": "tmpfs", "source": "tmpfs", "options": ["mode=1777"]},
            *({"destination": path, "type": "bind", "source": str(source), "options": ["bind"]}
              for path, source in volumes.items())]
        network, = (one for one in config["linux"]["namespaces"] if one["type"] == "network")
        network["path"] = engine.network_of(host)
        config["linux"]["resources"] |= resources or {}

        bundle = engine.folder / self.name
        bundle.mkdir()
        (bundle / "config.json").write_text(json.dumps(config))
        self.log_file, pid_file = bundle / "log", bundle / "pid"
        engine.callback(subprocess.run, [*self.runc, "delete", "--force", self.name], check=True)
        with self.log_file.open("w") as log:
            self.process = subprocess.Popen([*self.runc, "run", "--bundle", bundle, "--pid-file", pid_file, self.name],
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=die_with_parent)
        wait_until("runc has started the container", lambda: pid_file.exists() or self.process.poll() is not None)
        assert pid_file.exists(), self.log
        self.pid = int(pid_file.read_text())

    def command(self, *words):
        return [*self.runc, "exec", self.name, *words]


class Runc(test_image.Image):
    container_class = RuncContainer

    @classmethod
    def setUpClass(cls):
        roots.install_packages("runc")
        super().setUpClass()

    @classmethod
    def build_image(cls):
        return find_or_build_image(cls.folder)

    def test_the_program_is_the_portable_one(self):
        platform = json.loads((self.engine.root / "opt/moldau/share/moldau/platform.json").read_text())
        self.assertLessEqual(int(platform["glibc"].removeprefix("2.")), 28)

    def test_a_node_keeps_to_the_containers_limits(self):
        broker = self.start("broker", {}, resources={"memory": {"limit": 256 * MEBIBYTE},
                                                     "cpu": {"quota": 100_000, "period": 100_000}})
        broker.wait_for_success(test_image.HEALTH)
        self.assertRegex(broker.shell("cat /proc/1/status"), r"(?s)\nCapEff:\t0+\n.*\nNoNewPrivs:\t1\n")
        self.assertIn(f"\nmoldau_memory_budget_bytes {128 * MEBIBYTE}\n", broker.shell("curl -sf localhost:9464/metrics"))
        # Twice the limit, written from a worker's container.
        client = self.start("broker", {"BOOTSTRAP_SERVERS": "localhost:9092", "CONFIG_STORAGE_TOPIC": "configs"})
        client.shell("moldau topic create load; moldau perf produce -t load -n 512000 --record-size 1000")
        self.assertEqual(client.shell("moldau consume load -e | wc -c"), f"{512000 * 1001}\n")
        self.assertEqual(broker.stop(), 0, broker.log)

    def test_a_worker_reads_sqlite_with_the_archives_library(self):
        volume = self.engine.new_volume("database", test_image.DATA)
        with closing(sqlite3.connect(volume / "shop.db")) as database:
            database.executescript("CREATE TABLE items (name TEXT); INSERT INTO items VALUES ('teapot');")
        (volume / "shop.db").chmod(0o644)
        broker = self.start("broker", {})
        worker = self.start("broker", {"BOOTSTRAP_SERVERS": "localhost:9092", "CONFIG_STORAGE_TOPIC": "configs"},
                            {test_image.DATA: volume})
        worker.wait_for_success(test_image.HEALTH)
        broker.shell("moldau topic create db-items; moldau connect create -",
                     "name=items\nconnector.class=io.confluent.connect.jdbc.JdbcSourceConnector\nmode=bulk\n"
                     f"connection.url=jdbc:sqlite:{test_image.DATA}/shop.db\ntopic.prefix=db-\n")
        self.assertIn("teapot", broker.shell("moldau consume db-items -c 1"))
        self.assertIn("/opt/moldau/lib/libsqlite3.so.0", worker.shell("cat /proc/1/maps"))
