"""Runs the files and commands of docs/guide/streams/pipeline.md, with other addresses, and the README's example."""

import contextlib
import os
import re
import sys
import unittest
from pathlib import Path

from servers import Program
from testbed import ROOT
from testbed.cases import WithFolder
from testbed.guide import fenced_blocks, run_shell
from testbed.node import Node
from testbed.ports import free_port
from testbed.readme import TOTALS, check_readme_example, read_totals
from testbed.servers.databases import Postgres
from testbed.tool import run
from testbed.waiting import TIMEOUT_SECONDS, poll, wait_until

PAGE = "streams/pipeline.md"


def block(language):
    (only,) = fenced_blocks(PAGE, language)
    return only


class Page(unittest.TestCase):
    def test_it_has_at_most_30_lines_of_configuration_and_code(self):
        lines = "".join([*fenced_blocks(PAGE, "properties"), block("python")]).splitlines()
        self.assertLessEqual(sum(1 for line in lines if line and not line.startswith("#")), 30)


class Pipeline(WithFolder):
    def start_database(self):
        self.database = Postgres()
        self.addCleanup(self.database.remove)
        self.database.run("CREATE USER reader REPLICATION PASSWORD 'secret'; CREATE DATABASE shop OWNER reader;")
        self.database.run("SET ROLE reader;" + block("sql"), "shop")

    def save_files(self, bootstrap):
        port = self.database.port
        for text in fenced_blocks(PAGE, "properties"):
            local = text.replace("=localhost", f"=127.0.0.1\ndatabase.port={port}").replace("=ada", "=reader")
            (self.folder / text.split()[1]).write_text(local.replace("//localhost", f"//127.0.0.1:{port}"))
        (self.folder / "orders.csv").write_text(block("csv"))
        (self.folder / "country_revenue.py").write_text(block("python").replace("localhost:9092", bootstrap))

    def start_worker(self, broker):
        url = f"http://127.0.0.1:{free_port()}"
        overrides = (f"listeners={url}", f"bootstrap.servers={broker.bootstrap}")
        self.worker = self.enterContext(Program(self.folder / "worker.log", [
            os.environ["MOLDAU_BIN"], "connect", "distributed", *(f"--override={each}" for each in overrides)]))
        wait_until("the worker answers", lambda: run("connect", "status", "-w", url).code == 0,
                   details=self.worker.log_tail)
        return {"MOLDAU_BOOTSTRAP_SERVER": broker.bootstrap, "MOLDAU_CONNECT_URL": url}

    def check_revenue(self, expected):
        def read():
            lines = self.database.try_run("SELECT country, total FROM revenue", "shop").stdout.splitlines()
            return dict(map(str.split, lines))

        found = poll(read, lambda rows: rows == expected or not self.program.alive(), TIMEOUT_SECONDS)
        self.assertEqual(found, expected, self.program.log_tail() + self.worker.log_tail())

    def test_the_table_has_the_sums_and_follows_the_file(self):
        self.start_database()
        broker = self.enterContext(Node("moldau", self.folder / "broker", {"num.partitions": 3}))
        self.save_files(broker.bootstrap)
        addresses = self.start_worker(broker)
        self.assertIn('{"id":2,"name":"Jörg","country":"Austria"}', run_shell(block("sh"), self.folder, addresses))

        self.program = self.enterContext(Program(self.folder / "program.log", [sys.executable, "country_revenue.py"]))
        shown = dict(re.findall(r"^\| (\w+) \| ([\d.]+) \|$", (ROOT / "docs/guide" / PAGE).read_text(), re.MULTILINE))
        self.assertEqual(len(shown), 2)
        self.check_revenue(shown)
        with open(self.folder / "orders.csv", "a") as orders:
            orders.write("2,1.50\n")
        self.check_revenue(shown | {"Austria": "8.50"})

    def test_the_readme_loads_asks_processes_and_stores(self):
        check_readme_example(Path(os.environ["MOLDAU_BIN"]))

    def test_the_readmes_sink_moves_to_postgres_and_follows_fractions_and_deleted_rows(self):
        self.start_database()
        addresses = self.start_worker(self.enterContext(Node("moldau", self.folder / "broker", {})))
        blocks = re.findall(r"^```sh\n(.*?)^```$", (ROOT / "README.md").read_text(), re.DOTALL | re.MULTILINE)
        commands = "".join(block for block in blocks if "psql" not in block)
        (sink,) = re.findall(r"echo '{\"name\".*?moldau connect create -", commands, re.DOTALL)
        url = f"jdbc:postgresql://127.0.0.1:{self.database.port}/shop?user=reader&password=secret"

        def check_totals(script, expected):
            def read():
                lines = self.database.try_run("SELECT shop, total FROM revenue", "shop").stdout.splitlines()
                return {shop: float(total) for shop, total in map(str.split, lines)}

            run_shell(script, self.folder, addresses)
            self.assertEqual(poll(read, lambda rows: rows == expected, TIMEOUT_SECONDS), expected, self.worker.log_tail())

        run_shell(commands, self.folder, addresses)
        with contextlib.chdir(self.folder):
            wait_until("SQLite has the last total", lambda: read_totals() == TOTALS)
        check_totals(sink.replace("jdbc:sqlite:shop.db", url), TOTALS)
        check_totals("""echo '{"shop": "Brno", "amount": 0.55}' | moldau produce sales""", {"Prague": 42, "Brno": 12.55})
        check_totals("""echo '{"shop": "Linz", "amount": 0.30000000000000004}' | moldau produce sales""",
                     {"Prague": 42, "Brno": 12.55, "Linz": 0.1 + 0.2})
        check_totals('moldau sql "CREATE OR REPLACE MATERIALIZED VIEW revenue AS SELECT shop, sum(amount) AS total, '
                     'count(*) AS n FROM sales GROUP BY ALL HAVING total > 20"', {"Prague": 42})
