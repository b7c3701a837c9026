"""packaging/portable/pack.py on this build. Needs MOLDAU_BUILD; tests/platforms tests the real portable archive."""

import json
import os
import platform
import subprocess
import sys
import tarfile
import tempfile
import unittest
from pathlib import Path

from support import check_parquet, check_sql, run

ROOT = Path(__file__).resolve().parents[3]
PACK = (sys.executable, "-B", ROOT / "packaging/portable/pack.py")
BUILD = Path(os.environ["MOLDAU_BUILD"])


class Archive(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau archive "))).resolve()

    def refusal(self, *words):
        done = subprocess.run([*PACK, *words, self.folder / "out"], capture_output=True, text=True, timeout=1200)
        self.assertEqual(done.returncode, 1, done.stdout)
        self.assertEqual(list((self.folder / "out").iterdir()), [])
        return done.stderr

    def test_runs_on_its_own_libraries_where_it_is_unpacked(self):
        archive = Path(run(*PACK, BUILD, self.folder).strip())
        name = archive.name.removesuffix(".tar.gz")
        with tarfile.open(archive) as content:
            self.assertEqual([one.name for one in content if not (one.isfile() or one.isdir())], [])
            self.assertEqual({one.name.split("/")[0] for one in content}, {name})
        run("tar", "--extract", "--file", archive, "--directory", self.folder)
        top = self.folder / name
        version = run(top / "bin/moldau", "--version").split()[1]
        self.assertEqual(name, f"moldau-{version}-linux-{platform.machine()}")
        self.assertEqual(json.loads((top / "share/moldau/platform.json").read_text()),
                         {"version": version, "arch": platform.machine(), "glibc": "2.36"})
        for package in ("libssl3", "libmariadb3", "libprotobuf-dev", "tzdata"):
            self.assertGreater((top / "share/doc/moldau/licenses" / package / "copyright").stat().st_size, 0)

        check_parquet(top / "bin/moldau", self.folder)
        check_sql(top)
        run("sqlite3", self.folder / "shop.db", "CREATE TABLE items (name TEXT); INSERT INTO items VALUES ('teapot');")
        (self.folder / "source.json").write_text(json.dumps({
            "name": "source", "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "bulk",
            "connection.url": "jdbc:sqlite:shop.db", "topic.prefix": "db-"}))
        records = run(top / "bin/moldau", "connect", "check", "-n", 1, "--wait", 600, "source.json", cwd=self.folder,
                      env={**os.environ, "LD_DEBUG": "libs", "LD_DEBUG_OUTPUT": str(self.folder / "loader")})
        self.assertIn("teapot", records)
        loaded = {Path(line.split("calling init: ")[1]).resolve() for log in self.folder.glob("loader.*")
                  for line in log.read_text().splitlines() if "calling init: " in line}
        self.assertIn(top / "lib/libsqlite3.so.0", loaded)
        self.assertLessEqual({path.name for path in loaded if top not in path.parents},
                             {"ld-linux-x86-64.so.2", "libc.so.6", "libm.so.6", "libresolv.so.2"})

    def test_refuses_a_symbol_above_the_promised_glibc(self):
        self.assertRegex(self.refusal("--glibc", "2.28", BUILD), r"must run on glibc 2\.28, but bin/moldau needs 2\.3\d")

    def test_refuses_a_library_that_it_cannot_find(self):
        build = self.folder / "build"
        build.mkdir()
        (build / "CMakeCache.txt").write_text("CMAKE_PROJECT_VERSION:STATIC=1.0.0\n")
        (build / "cmake_install.cmake").write_text(f"""
            include("{BUILD}/cmake_install.cmake")
            execute_process(COMMAND patchelf --add-needed libabsent.so.1
                                    "${{CMAKE_INSTALL_PREFIX}}/lib/moldau/connectors/example.so")""")
        self.assertIn("example.so needs libabsent.so.1", self.refusal(build))
