"""`./dev up` in a bare Debian 13 that has micromamba."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

from testbed import probes
from testbed.ports import free_ports
from testbed.process import Server
from testbed.waiting import wait_until

from tests.platforms import roots

ROOT = Path(__file__).resolve().parents[2]
DEV = "/moldau/dev"
BUILD_SECONDS = 7200
CERTIFICATES = "/etc/ssl/certs/ca-certificates.crt"
CERTIFICATE_VARIABLES = dict.fromkeys(("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE", "NODE_EXTRA_CA_CERTS"), "/certificates.crt")


def add_micromamba(root):
    shutil.copy(shutil.which("micromamba"), root / "usr/bin")
    shutil.copyfile(CERTIFICATES, root / "certificates.crt")


def copy_checkout(to):
    names = roots.output("git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard").split("\0")
    for name in filter(None, names):
        if os.path.lexists(ROOT / name):
            (to / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, to / name, follow_symlinks=False)


class DevUp(Server):
    ready_seconds = BUILD_SECONDS
    data_folder = "/var/lib/moldau"

    def __init__(self, root):
        super().__init__("./dev up", root.parent / "up.log")
        self.root = root
        self.port, self.controller_port = free_ports(2)

    def write_properties(self):
        (self.root / "server.properties").write_text(f"""
            process.roles=broker,controller
            node.id=1
            listeners=PLAINTEXT://127.0.0.1:{self.port},CONTROLLER://127.0.0.1:{self.controller_port}
            controller.listener.names=CONTROLLER
            controller.quorum.bootstrap.servers=127.0.0.1:{self.controller_port}
            log.dirs={self.data_folder}
            moldau.admin.port=-1
        """)
        return "/server.properties"

    def launch(self):
        shared = {"root/.cache/ccache": roots.CACHE / "trixie-ccache"}
        environment = {"PATH": roots.PATH, "HOME": "/root", "MOLDAU_JOBS": os.environ.get("MOLDAU_JOBS", ""),
                       **CERTIFICATE_VARIABLES}
        # The kernel ends apt and the compilers together with the first process of their namespace.
        command = ["unshare", "--pid", "--kill-child",
                   *roots.command_in(self.root, DEV, "up", self.write_properties(), shared=shared)]
        return self.spawn(command, env=environment)

    def is_ready(self):
        return probes.serves_clients(self.port)

    def has_switched(self):
        self.check_alive()
        log = self.log_text()
        assert "building the other parts failed" not in log, self.log_tail()
        return "moldau: ready" in log.partition("switching to the optimised broker")[2]


class Debian13(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "root"
        roots.make_debian("trixie", cls.root, with_apt=True)
        assert (cls.root / "etc/debian_version").read_text().startswith("13.")
        assert not (cls.root / "usr/bin/python3").exists()
        add_micromamba(cls.root)
        copy_checkout(cls.root / "moldau")
        cls.up = DevUp(cls.root)
        cls.addClassCleanup(cls.up.kill)
        cls.up.start()

    def moldau(self, *words, stdin=""):
        command = roots.command_in(self.root, DEV, "moldau", "-b", f"127.0.0.1:{self.up.port}", *words)
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=roots.SECONDS,
                              env={"PATH": roots.PATH})
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_records_are_produced_and_consumed(self):
        codecs = ("none", "gzip", "snappy", "lz4", "zstd")
        for codec in codecs:
            self.moldau("produce", "greetings", "-p", 0, "-z", codec, stdin=f"hello {codec}\n")
        self.assertEqual(self.moldau("consume", "greetings", "-e").splitlines(), [f"hello {codec}" for codec in codecs])

    def test_the_optimised_program_takes_over_the_data_and_runs_the_demo(self):
        self.moldau("produce", "early", stdin="kept\n")
        wait_until("the optimised broker is ready", self.up.has_switched, BUILD_SECONDS)
        self.assertEqual(self.moldau("consume", "early", "-e"), "kept\n")
        done = roots.run_in(self.root, DEV, "moldau", "demo", "--seconds", 10)
        self.assertEqual(done.returncode, 0, done.stdout)
        self.assertIn("The totals agree", done.stdout)
