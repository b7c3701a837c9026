"""The archive of `./dev package portable` on bare systems. MOLDAU_ARCHIVE names one that is built already."""

import http.server
import json
import os
import re
import shutil
import ssl
import subprocess
import tempfile
import threading
import unittest
from pathlib import Path

from testbed.certificates import Authority
from testbed.node import Node
from testbed.ports import free_port
from testbed.servers import databases

from tests.platforms import roots

ROOT = Path(__file__).resolve().parents[2]
TOOLCHAIN = ROOT / "build/conda/libraries"
HOME = "opt/a folder"
MOLDAU = f"/{HOME}/bin/moldau"
CA_BUNDLES = ("etc/ssl/certs/ca-certificates.crt", "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
              "etc/pki/tls/certs/ca-bundle.crt", "etc/ssl/ca-bundle.pem", "etc/ssl/cert.pem")


def setUpModule():
    if "MOLDAU_ARCHIVE" not in os.environ:
        done = subprocess.run([ROOT / "dev", "package", "portable"], stdout=subprocess.PIPE, text=True, check=True)
        os.environ["MOLDAU_ARCHIVE"] = done.stdout.splitlines()[-1]


def unpack(root):
    (root / HOME).mkdir(parents=True)
    roots.output("tar", "--extract", "--strip-components=1", "--file", os.environ["MOLDAU_ARCHIVE"], "-C", root / HOME)


def check_demo(test, root):
    done = roots.run_in(root, MOLDAU, "demo", "--kill", "--seconds", 30)
    test.assertEqual(done.returncode, 0, done.stdout)
    test.assertIn("The totals agree", done.stdout)
    test.assertRegex(done.stdout, r"Processes killed: [1-9]")


class Debian(unittest.TestCase):
    def check_release(self, release, number):
        root = Path(self.enterContext(tempfile.TemporaryDirectory())) / "root"
        roots.make_debian(release, root)
        self.assertRegex((root / "etc/debian_version").read_text(), rf"^{number}\.")
        unpack(root)
        check_demo(self, root)

    def test_the_demo_runs_on_debian_12(self):
        self.check_release("bookworm", 12)

    def test_the_demo_runs_on_debian_13(self):
        self.check_release("trixie", 13)


class Events(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = b'[{"greeting": "hello over TLS"}]'
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class OldestGlibc(unittest.TestCase):
    """A system of glibc 2.28 alone: no other library, no certificates and no time zones."""

    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory())) / "root"
        roots.make_glibc_only(TOOLCHAIN / "x86_64-conda-linux-gnu/sysroot", cls.root)
        unpack(cls.root)
        cls.home = cls.root / HOME
        cls.authority = Authority(cls.root / "tmp/tls")
        cls.identity = cls.authority.issue("server")
        os.environ["MOLDAU_BIN"] = str(cls.home / "bin/moldau")

    def check_connector(self, settings, **environment):
        (self.root / "tmp/connector.json").write_text(json.dumps({"name": "source", **settings}))
        return roots.run_in(self.root, MOLDAU, "connect", "check", "-n", 1, "/tmp/connector.json", environment=environment)

    def check_trust(self, connect):
        """`connect(**environment)` must succeed exactly if the system's certificates include the test's authority."""
        def expect(is_trusted, **environment):
            done = connect(**environment)
            self.assertEqual(done.returncode == 0, is_trusted, done.stdout)
            if not is_trusted:
                self.assertRegex(done.stdout, "(?i)certificate")

        other = Authority(self.root / "tmp/other").certificate
        hashed = self.root / "tmp/hashed"
        hashed.mkdir(exist_ok=True)
        shutil.copy(self.authority.certificate, hashed)
        roots.output("openssl", "rehash", hashed)
        expect(False)
        expect(True, SSL_CERT_DIR="/tmp/hashed")
        for name in CA_BUNDLES:
            bundle = self.root / name
            bundle.parent.mkdir(parents=True, exist_ok=True)
            try:
                with self.subTest(name):
                    shutil.copy(self.authority.certificate, bundle)
                    expect(True)
                    expect(False, SSL_CERT_FILE="/tmp/other/ca.crt")
                    shutil.copy(other, bundle)
                    expect(True, SSL_CERT_FILE="/tmp/tls/ca.crt")
            finally:
                bundle.unlink()

    def test_no_file_needs_a_later_glibc_or_names_the_toolchain(self):
        self.assertIn("version 2.28", roots.run_in(self.root, "/lib64/libc.so.6").stdout)
        files = [path for path in self.home.rglob("*") if path.is_file() and path.read_bytes().startswith(b"\x7fELF")]
        self.assertGreater(len(files), 30)
        highest = max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", roots.output("objdump", "-T", *files)))
        self.assertLessEqual(highest, 28)
        self.assertEqual(json.loads((self.home / "share/moldau/platform.json").read_text())["glibc"], f"2.{highest}")
        self.assertEqual([path.name for path in files if bytes(TOOLCHAIN) in path.read_bytes()], [])

    def test_the_demo_runs(self):
        check_demo(self, self.root)

    def test_sql_writes_and_reads_a_topic_and_knows_time_zones(self):
        node = self.enterContext(Node("moldau", self.root / "tmp/sql-node", {}))
        for words in (("topic", "create", "visits"),
                      ("sql", "SELECT '2024-07-01T10:00:00Z' AS seen", "--into", "visits"),
                      ("sql", "--output", "csv",
                       "SELECT hour(seen::TIMESTAMPTZ AT TIME ZONE 'Europe/Berlin') AS hour FROM visits")):
            done = roots.run_in(self.root, MOLDAU, "-b", node.bootstrap, *words)
            self.assertEqual(done.returncode, 0, done.stdout)
        self.assertEqual(done.stdout, "hour\n12\n")

    def test_a_processor_without_sse42_gets_a_message(self):
        roots.install_packages("qemu-user")
        done = subprocess.run(["qemu-x86_64", "-cpu", "core2duo", self.home / "bin/moldau", "--version"],
                              capture_output=True, text=True, timeout=roots.SECONDS)
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn("this processor lacks SSE4.2", done.stderr)
        self.assertIn("moldau ", roots.output("qemu-x86_64", "-cpu", "Nehalem", self.home / "bin/moldau", "--version"))

    def test_the_client_finds_the_ca_bundle_and_reads_an_rc2_key_store(self):
        port, plain, controller = free_port(), free_port(), free_port()
        listeners = f"PLAINTEXT://127.0.0.1:{plain},SSL://127.0.0.1:{port}"
        self.enterContext(Node("moldau", self.root / "tmp/node", {
            "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controller}", "advertised.listeners": listeners,
            "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
            "ssl.keystore.type": "PEM", "ssl.keystore.location": self.identity.pem}, (plain, controller)))
        shutil.copy(ROOT / "src/core/security/tests/stores/rc2.p12", self.root / "tmp")
        (self.root / "tmp/client.properties").write_text(
            "security.protocol=SSL\nssl.keystore.location=/tmp/rc2.p12\nssl.keystore.password=store-secret\n")
        self.check_trust(lambda **environment: roots.run_in(
            self.root, MOLDAU, "-b", f"127.0.0.1:{port}", "--command-config", "/tmp/client.properties", "topic", "list",
            environment=environment))

    def test_connectors_find_the_ca_bundle(self):
        server = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Events))
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.identity.pem)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        settings = {"connector.class": "moldau.connect.http.HttpSourceConnector", "topic": "events",
                    "url": f"https://127.0.0.1:{server.server_port}/"}
        self.check_trust(lambda **environment: self.check_connector(settings, **environment))

    def check_database(self, server, scheme, name):
        self.addCleanup(server.remove)
        server.run(f"CREATE DATABASE {name};")
        server.run("CREATE TABLE visits (seen TIMESTAMP NULL); INSERT INTO visits VALUES ('2024-07-01 12:00:00');", name)
        done = self.check_connector({
            "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "bulk", "topic.prefix": "db-",
            "connection.url": f"jdbc:{scheme}://127.0.0.1:{server.port}/{name}", "connection.user": "ada",
            "connection.password": databases.PASSWORD, "db.timezone": "Europe/Berlin", "table.whitelist": "visits"})
        self.assertEqual(done.returncode, 0, done.stdout)
        return done.stdout

    def test_postgresql_is_read_with_the_bundled_library_and_time_zones(self):
        roots.install_packages("postgresql-15")
        self.assertIn("1719828000000", self.check_database(databases.Postgres(), "postgresql", "shop"))

    def test_mariadb_is_read_with_a_bundled_authentication_plugin(self):
        roots.install_packages("mariadb-server")
        server = databases.MariaDb()
        self.addCleanup(server.remove)
        quoted = databases.PASSWORD.replace("'", "''")
        server.run("INSTALL SONAME 'auth_ed25519';")
        server.run(f"ALTER USER CURRENT_USER IDENTIFIED VIA ed25519 USING PASSWORD('{quoted}');")
        self.assertIn("db-visits", self.check_database(server, "mariadb", "shop"))
