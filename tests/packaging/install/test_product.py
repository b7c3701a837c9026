"""The whole product outside of any checkout: by `cmake --install`, and from the Debian packages. Needs MOLDAU_BUILD."""

import itertools
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
import urllib.request
from pathlib import Path

from support import check_parquet, check_sql, runtime_folders, system_runtime
from testbed.node import Node
from testbed.ports import free_port, free_ports
from testbed.process import die_with_parent
from testbed.readme import check_readme_example
from testbed.waiting import wait_until

ROOT = Path(__file__).resolve().parents[3]
SECONDS = 600
BUILD = Path(os.environ["MOLDAU_BUILD"])
CONNECTORS = sorted(f"{path.parent.name}.so" for path in ROOT.glob("connectors/*/CMakeLists.txt")
                    if path.parent.name not in ("common", "parquet"))
COUNT_WORDS = """
import moldau.streams as ms
flow = ms.Builder()
flow.stream("in", value=ms.TEXT).group_by(str.lower).count("counts").to_stream().to("out", value=ms.JSON)
driver = ms.TopologyDriver(flow)
for word in (b"to", b"be", b"To"):
    driver.send_bytes("in", b"k", word)
print([record.value for record in driver.take("out", value=ms.JSON)])
"""


def run(*words, **how):
    done = subprocess.run([str(word) for word in words], text=True, capture_output=True, timeout=SECONDS, **how)
    if done.returncode != 0:
        raise AssertionError(f"{' '.join(map(str, words))}\n{done.stdout}{done.stderr}")
    return done.stdout


class WithPrefix(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-install-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.prefix = cls.install()
        cls.moldau = cls.prefix / "bin" / "moldau"

    def launch(self, *words):
        process = subprocess.Popen([self.moldau, *map(str, words)], cwd=self.folder, stdin=subprocess.DEVNULL,
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def plugins_of(self, worker, port):
        def listed():
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/connector-plugins", timeout=30) as response:
                    return " ".join(plugin["class"] for plugin in json.load(response))
            except OSError:
                self.assertIsNone(worker.poll())
                return ""

        return wait_until("the worker lists its plugins", listed, 60)

    def check_runtime(self):
        """The loader's cache may name a new libstdc++, so a program that starts proves nothing."""
        prefix = self.prefix.resolve()
        other = str(runtime_folders(BUILD / "bin/moldau").pop())
        programs = [self.moldau, *(prefix / "libexec/moldau" / path.name for path in (BUILD / "libexec/moldau").iterdir())]
        libraries = list(prefix.glob("lib/libmoldau_*.so"))
        # A checkout without apt keeps its libraries in build/conda, and its programs look there first.
        if os.environ.get("MOLDAU_CONDA") != "yes":
            for program in programs:
                self.assertEqual(runtime_folders(program, LD_LIBRARY_PATH=other), {prefix / "lib/moldau/runtime"},
                                 program)
            for library in libraries:
                self.assertEqual(runtime_folders(library), {prefix / "lib/libmoldau3"}, library)
            for file in (*programs, *libraries, *prefix.glob("lib/moldau/**/*.so")):
                self.assertNotRegex(run("readelf", "--dynamic", file), r"Library r(un)?path: \[(.*:)?/", file)
        for folder in ("lib/moldau/runtime", "lib/libmoldau3"):
            self.assertIn("GCC RUNTIME LIBRARY EXCEPTION", (prefix / folder / "gcc-runtime-LICENSE.txt").read_text())

    def check_files(self):
        self.assertEqual(sorted(path.name for path in (self.prefix / "lib/moldau/connectors").glob("*.so")), CONNECTORS)
        check_parquet(self.moldau, self.folder)
        check_sql(self.prefix)
        # The build says which libraries and programs there are, and the tree which other files.
        libraries = [path.name for path in BUILD.glob("libmoldau_*.so")]
        programs = [f"libexec/moldau/{path.name}" for path in (BUILD / "libexec/moldau").iterdir()]
        self.assertGreaterEqual(len(libraries), 4)
        for path in ("share/man/man1/moldau.1", "share/bash-completion/completions/moldau", "share/doc/moldau/NOTICE",
                     "share/moldau/container/compose.yaml", "lib/cmake/moldau/moldauConfig.cmake", *programs,
                     *(f"lib/{name}" for name in libraries),
                     *(f"lib/pkgconfig/moldau-{name.removeprefix('libmoldau_')[:-3]}.pc" for name in libraries)):
            self.assertGreater((self.prefix / path).stat().st_size, 0, path)
        for source, installed in (("include/moldau", "include/moldau"), ("docs", "share/doc/moldau"),
                                  ("include/moldau_adapters", "include/moldau_adapters"),
                                  ("packaging/monitoring", "share/moldau/monitoring")):
            files = [path.relative_to(ROOT / source) for path in (ROOT / source).rglob("*") if path.is_file()]
            self.assertTrue(files, source)
            self.assertEqual([path for path in files if not (self.prefix / installed / path).is_file()], [], source)
        pages = list((self.prefix / "share").rglob("*.md"))
        links = {page.parent / link for page in pages for link in re.findall(r"\]\((\.\./[^)#]+)", page.read_text())}
        self.assertGreater(len(links), 100)
        self.assertEqual([link for link in links if not link.exists()], [])


class Installed(WithPrefix):
    @classmethod
    def install(cls):
        run("cmake", "--install", BUILD, "--prefix", cls.folder / "prefix")
        return cls.folder / "prefix"

    def test_has_every_part(self):
        self.check_files()

    def test_no_built_file_looks_for_libraries_in_the_working_directory(self):
        for file in (BUILD / "bin/moldau", *BUILD.glob("libexec/moldau/*"), *BUILD.glob("lib/**/*.so"),
                     *BUILD.glob("*.so")):
            for path in re.findall(r"Library r(?:un)?path: \[(.*)\]", run("readelf", "--dynamic", file)):
                self.assertNotIn("", path.split(":"), file)

    def test_loads_its_own_libstdcxx(self):
        self.check_runtime()

    def test_the_program_links_no_database_library(self):
        self.assertNotRegex(run("ldd", self.moldau), "rocksdb|sqlite|libpq|mariadb|curl|duckdb|libedit")

    def test_a_worker_finds_the_stock_connectors_and_one_built_on_the_installed_headers(self):
        source, build = self.folder / "connector", self.folder / "connector-build"
        shutil.copytree(ROOT / "connectors" / "example", source)
        counter = source / "counter.cpp"
        counter.write_text(counter.read_text().replace("moldau.connect.example.", "my.own."))
        run("cmake", "-G", "Ninja", "-S", source, "-B", build, "-DCMAKE_CXX_COMPILER=g++",
            f"-DMOLDAU_INCLUDE={self.prefix}/include")
        run("cmake", "--build", build)
        port = free_port()
        (self.folder / "worker.properties").write_text(
            f"listeners=http://127.0.0.1:{port}\nplugin.path={build}\noffset.storage.file.filename=offsets\n")
        broker = self.enterContext(Node("moldau", self.folder / "broker"))
        worker = self.launch("connect", "standalone", "worker.properties",
                             "--override", f"bootstrap.servers={broker.bootstrap}")
        plugins = self.plugins_of(worker, port)
        for name in ("JdbcSourceConnector", "FileStreamSinkConnector", "moldau.connect.example.Counter", "my.own.Counter"):
            self.assertIn(name, plugins)


class Packages(WithPrefix):
    @classmethod
    def install(cls):
        run("cpack", "--config", BUILD / "CPackConfig.cmake", "-B", cls.folder / "packages")
        cls.packages = {path.name.split("_")[0]: path for path in (cls.folder / "packages").glob("*.deb")}
        for package in cls.packages.values():
            run("dpkg-deb", "--extract", package, cls.folder / "root")
        return cls.folder / "root" / "usr"

    def test_have_every_part(self):
        self.assertEqual(sorted(self.packages), ["libmoldau-dev", "libmoldau3", "moldau"])
        self.check_files()
        depends = run("dpkg-deb", "--field", self.packages["moldau"], "Depends")
        for library in ("librocksdb", "libsqlite3", "libcurl", "libpq5", "libmariadb3", "libgssapi-krb5-2"):
            self.assertIn(library, depends)
        self.assertIn("librocksdb", run("dpkg-deb", "--field", self.packages["libmoldau3"], "Depends"))
        self.assertIn("libgssapi-krb5-2", run("dpkg-deb", "--field", self.packages["libmoldau3"], "Recommends"))

    def test_have_the_release_of_the_program(self):
        release = run(self.moldau, "--version").split()[1]
        version, = {run("dpkg-deb", "--field", package, "Version").strip() for package in self.packages.values()}
        self.assertEqual(version.partition("+")[0], release)
        self.assertEqual(run("dpkg-deb", "--field", self.packages["libmoldau-dev"], "Depends"),
                         f"libmoldau3 (= {version})\n")

    def test_have_each_service_with_its_file_and_user(self):
        scripts = run("dpkg-deb", "--info", self.packages["moldau"], "conffiles", "postinst", "prerm")
        for service, file in (("moldau", "server"), ("moldau-connect", "connect"), ("moldau-mirror", "mirror")):
            unit = (self.folder / f"root/lib/systemd/system/{service}.service").read_text()
            self.assertIn(f"/etc/moldau/{file}.properties", unit)
            self.assertIn(f"User={service}\n", unit)
            self.assertNotIn("\nPrivateTmp", unit)
            self.assertEqual((self.folder / f"root/etc/moldau/{file}.properties").stat().st_mode & 0o777, 0o640)
            for text in (f"/etc/moldau/{file}.properties\n", f" {service}.service"):
                self.assertIn(text, scripts)
            self.assertRegex(scripts, rf"for user in .*\b{service}[ ;]")

    def test_load_their_own_libstdcxx(self):
        self.check_runtime()
        for package, folder in (("moldau", "moldau/runtime"), ("libmoldau3", "libmoldau3")):
            self.assertIn(f"./usr/lib/{folder}/libstdc++.so.6\n", run("dpkg-deb", "--contents", self.packages[package]))

    def test_the_module_that_pip_installs_works_beside_the_systems_libstdcxx(self):
        needs = run("readelf", "--dynamic", BUILD / "python/moldau/_native.abi3.so")
        self.assertNotRegex(needs, "libstdc|Library r(un)?path")
        environment = os.environ | {"LD_PRELOAD": " ".join(map(str, system_runtime())), "PYTHONPATH": str(BUILD / "python")}
        self.assertEqual(run(sys.executable, "-B", "-c", COUNT_WORDS, env=environment, cwd=self.folder), "[1, 1, 2]\n")

    def test_have_the_site(self):
        for path in ("index.html", "search.html", "lunr.js", "reference/topic.html", "reference/api/client/producer.html"):
            self.assertGreater((self.prefix / "share/doc/moldau/html" / path).stat().st_size, 0, path)

    def test_share_no_file(self):
        files = [{line.split()[5] for line in run("dpkg-deb", "--contents", package).splitlines() if line[0] != "d"}
                 for package in self.packages.values()]
        for first, second in itertools.combinations(files, 2):
            self.assertEqual(first & second, set())

    def test_the_services_start_with_their_files(self):
        root = self.folder / "root"
        client_port, controller_port, rest_port, metrics_port = free_ports(4)
        source = self.enterContext(Node("moldau", self.folder / "mirrored"))
        for name in ("server.properties", "connect.properties", "mirror.properties"):
            text = (root / "etc/moldau" / name).read_text()
            for old, new in (("9092", client_port), ("9093", controller_port), ("8083", rest_port), ("/var/lib/", "var-")):
                text = text.replace(old, str(new))
            (self.folder / name).write_text(text)

        def words_of(service):
            lines = (root / "lib/systemd/system" / service).read_text().splitlines()
            command, = [line.removeprefix("ExecStart=/usr/bin/moldau ") for line in lines if line.startswith("ExecStart=")]
            return command.replace("/etc/moldau/", "").split()

        self.launch(*words_of("moldau.service"), "--override", "moldau.admin.port=-1")
        self.assertIn("JdbcSinkConnector", self.plugins_of(self.launch(*words_of("moldau-connect.service")), rest_port))
        run(self.moldau, "-b", f"localhost:{client_port}", "topic", "describe", "connect-offsets")

        run(self.moldau, "-b", source.bootstrap, "topic", "create", "orders")
        run(self.moldau, "-b", source.bootstrap, "produce", "orders", input="mirrored\n")
        with open(self.folder / "mirror.properties", "a") as config:
            config.write(f"source.bootstrap.servers={source.bootstrap}\nmetrics.listener=localhost:{metrics_port}\n")
        mirror = self.launch(*words_of("moldau-mirror.service"))
        wait_until("the copy exists",
                   lambda: "orders" in run(self.moldau, "mirror", "status", f"localhost:{client_port}"))
        # The service isn't restarted after this exit code.
        run(self.moldau, "mirror", "promote", "--config", "mirror.properties", "--all", cwd=self.folder)
        self.assertEqual(mirror.wait(SECONDS), 0)
        self.assertEqual(run(self.moldau, "-b", f"localhost:{client_port}", "consume", "orders", "-e"), "mirrored\n")

    def test_the_console_serves_all_its_files(self):
        port, broker_port = free_ports(2)
        self.launch("console", "-b", f"127.0.0.1:{broker_port}", "--listen", f"127.0.0.1:{port}")
        pages = [path for path in (ROOT / "src/admin/console/pages").iterdir() if path.suffix in (".js", ".css", ".svg")]
        self.assertTrue(pages)
        for path, name in ((ROOT / "src/admin/console/pages/index.html", ""), *((path, path.name) for path in pages)):
            served = run("curl", "--silent", "--fail", "--noproxy", "*", "--retry", 60, "--retry-delay", 1,
                         "--retry-connrefused", f"http://127.0.0.1:{port}/{name}")
            self.assertEqual(served, path.read_text(), path.name)

    def test_the_readme_loads_asks_processes_and_stores(self):
        check_readme_example(self.moldau)

    def test_the_demo_runs(self):
        self.assertIn("The totals agree", run(self.moldau, "demo", "--seconds", 5, "--kill", cwd=self.folder))

    def test_the_shop_builds_outside_of_the_tree(self):
        source = self.folder / "shop"
        shutil.copytree(self.prefix / "share/moldau/examples/shop", source)
        run("cmake", "-G", "Ninja", "-B", "build", "-DCMAKE_CXX_COMPILER=g++", f"-DCMAKE_PREFIX_PATH={self.prefix}",
            cwd=source)
        run("cmake", "--build", "build", "-j", 1, cwd=source)
        self.assertEqual(run(source / "build" / "shop_test").count("passed"), 2)
        self.assertEqual(runtime_folders(source / "build" / "shop_test"), {self.prefix.resolve() / "lib/libmoldau3"})
