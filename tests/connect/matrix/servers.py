"""One broker and one worker. Every other server starts when a writer or a reader first uses it."""

import collections
import contextlib
import http.server
import os
import tempfile
import threading
from functools import cached_property
from pathlib import Path

import table
from testbed.node import Node
from testbed.ports import free_port
from testbed.process import Server
from testbed.servers import clickhouse, databases, iceberg, minio, mongodb, mosquitto, opensearch
from testbed.tool import run
from testbed.waiting import wait_until
from testbed.worker import Worker


class Program(Server):
    def __init__(self, log, command, ready_text=""):
        super().__init__(log.stem, log)
        self.command, self.ready_text = command, ready_text

    def launch(self):
        return self.spawn(self.command, cwd=self.log.parent)

    def is_ready(self):
        return self.ready_text in self.log_text()


class Api(http.server.BaseHTTPRequestHandler):
    """Serves the table, and keeps the bodies that are posted to each path."""

    def do_GET(self):
        self.answer(f"[{','.join(table.LINES)}]".encode())

    def do_POST(self):
        self.server.bodies[self.path].append(self.rfile.read(int(self.headers["Content-Length"])).decode())
        self.answer(b"")

    def answer(self, body):
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class Servers(contextlib.ExitStack):
    def start(self):
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="moldau-matrix-")))
        self.rest, self.registry = (f"http://127.0.0.1:{free_port()}" for _ in range(2))
        self.broker = self.enter_context(Node("moldau", self.folder / "broker", {
            "num.partitions": 1, "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0,
            "moldau.rest.listener": self.rest, "moldau.schema.registry.listener": self.registry}))
        wait_until("the registry answers", lambda: run("schema", "list", "--schema-registry", self.registry).code == 0)
        self.worker = self.enter_context(Worker("moldau", self.folder / "worker", self.broker.bootstrap, free_port(), "", {
            "plugin.path": os.environ["MOLDAU_CONNECTORS"], "key.converter": None, "value.converter": None,
            "key.converter.schema.registry.url": self.registry, "value.converter.schema.registry.url": self.registry}))
        return self

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=self.broker.bootstrap)
        assert done.code == 0, f"{words}: {done.err}"
        return done.out

    def run_program(self, name, *command, ready_text=""):
        return self.enter_context(Program(self.folder / f"{name}.log", command, ready_text))

    def check_connector(self, name):
        status = self.worker.ask("GET", f"/connectors/{name}/status").json
        for part in (status.get("connector", {}), *status.get("tasks", [])):
            assert part.get("state") != "FAILED", f"{name}: {part['trace']}"

    def with_table(self, database, timestamp_type):
        self.callback(database.remove)
        database.run("CREATE DATABASE shop; CREATE DATABASE copies;")
        database.run(table.as_sql(timestamp_type), "shop")
        return database

    @cached_property
    def postgres(self):
        return self.with_table(databases.Postgres(), "TIMESTAMP(3)")

    @cached_property
    def mariadb(self):
        return self.with_table(databases.MariaDb(), "DATETIME(3)")

    def jdbc(self, kind, database):
        port = (self.postgres if kind == "postgresql" else self.mariadb).port
        return {"connection.url": f"jdbc:{kind}://127.0.0.1:{port}/{database}", "connection.user": "ada",
                "connection.password": databases.PASSWORD}

    @cached_property
    def api(self):
        server = self.enter_context(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api))
        server.bodies, server.url = collections.defaultdict(list), f"http://127.0.0.1:{server.server_port}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.callback(server.shutdown)
        return server

    @cached_property
    def console(self):
        address = f"127.0.0.1:{free_port()}"
        self.run_program("console", os.environ["MOLDAU_BIN"], "console", "-b", self.broker.bootstrap, "--listen", address,
                         "--schema-registry", self.registry, ready_text="The console is at")
        return f"http://{address}"

    @cached_property
    def mosquitto(self):
        return self.enter_context(mosquitto.Mosquitto(self.folder))

    @cached_property
    def minio(self):
        server = self.enter_context(minio.Minio(self.folder / "minio"))
        server.call("PUT", "/lake")
        return server

    @cached_property
    def mongodb(self):
        server = mongodb.MongoDb(self.folder / "mongodb")
        self.callback(server.remove)
        decimal = mongodb.driver("bson").Decimal128
        server.start().initiate().client.shop.items.insert_many([
            {"id": int(key), "name": name, "price": decimal(price), "day": day, "seen": seen, "note": note}
            for key, name, price, day, seen, note in table.EXPECTED])
        return server

    @cached_property
    def clickhouse(self):
        server = clickhouse.ClickHouse(self.folder)
        self.callback(server.kill)
        return server

    @cached_property
    def iceberg(self):
        return self.enter_context(iceberg.Catalog(self.folder / "catalog"))

    @cached_property
    def search(self):
        return self.enter_context(opensearch.OpenSearch(self.folder))
