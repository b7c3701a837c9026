"""Apache Iceberg's own REST catalog and reader (tests/connect/connectors/iceberg), and DuckDB as a second reader."""

import json
import subprocess
import urllib.error
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any, Self

from testbed import ROOT, install
from testbed.ports import free_port
from testbed.process import Server
from testbed.servers.minio import ACCESS_KEY, REGION, SECRET_KEY, Minio

SOURCES = ROOT / "tests" / "connect" / "connectors" / "iceberg"
HOME = install.PEERS / "iceberg"
DUCKDB = install.PEERS / "duckdb-iceberg"
# Kafka Connect with Apache's Iceberg connector.
CONNECT_CLASSPATH = f"{install.CONNECT_CLASSPATH}:{HOME}/lib/*"
SINK = "org.apache.iceberg.connect.IcebergSinkConnector"
BUCKET = "lake"
# DuckDB checks its makers' signature on each extension that it loads.
DUCKDB_PROGRAM = """
import duckdb, json, pathlib, sys
database = duckdb.connect(config={"autoinstall_known_extensions": False})
# A slow query would draw it on the standard output.
database.execute("SET enable_progress_bar = false")
for name in ("avro", "httpfs", "iceberg"):
    database.load_extension(str(next(pathlib.Path(sys.prefix).rglob(f"{name}.duckdb_extension"))))
print(json.dumps(database.execute(sys.argv[1]).fetchall(), default=str))
"""


def install_catalog() -> None:
    install.copy_dependencies(SOURCES / "pom.xml", HOME)
    install.javac(HOME / "classes", f"{HOME}/lib/*", SOURCES / "CatalogServer.java")


def ensure() -> None:
    install.step("iceberg", [SOURCES / "pom.xml", SOURCES / "CatalogServer.java"], install_catalog)


def duckdb(query: str) -> Any:
    """The rows of the last statement, which may use iceberg_scan."""
    requirements = SOURCES / "requirements.txt"
    install.step("duckdb-iceberg", [requirements], lambda: install.make_environment(DUCKDB, requirements))
    command = [str(DUCKDB / "bin" / "python3"), "-c", DUCKDB_PROGRAM, query]
    return json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)


class Catalog(Server):
    """Keeps its port and its tables through restarts. They lie in `minio`'s bucket "lake", or else in `folder`."""

    def __init__(self, folder: Path, minio: Minio | None = None, credential: str = "") -> None:
        super().__init__("Iceberg's catalog", folder / "log")
        self.folder, self.credential = folder, credential
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.warehouse = f"s3://{BUCKET}" if minio else str(folder / "warehouse")
        self.storage = {"io-impl": "org.apache.iceberg.aws.s3.S3FileIO", "s3.endpoint": minio.url, "client.region": REGION,
                        "s3.access-key-id": ACCESS_KEY, "s3.secret-access-key": SECRET_KEY,
                        "s3.path-style-access": "true"} if minio else {}
        # A connector's settings.
        own = {"type": "rest", "uri": self.url, **self.storage, **({"credential": credential} if credential else {})}
        self.access = {f"iceberg.catalog.{name}": text for name, text in own.items()}
        self.duckdb_setup = (f"CREATE SECRET (TYPE s3, KEY_ID '{ACCESS_KEY}', SECRET '{SECRET_KEY}', URL_STYLE 'path', "
                             f"ENDPOINT '127.0.0.1:{minio.port}', USE_SSL false, REGION '{REGION}');") if minio else ""

    def launch(self) -> Self:
        ensure()
        self.folder.mkdir(parents=True, exist_ok=True)
        properties = {"uri": f"jdbc:sqlite:{self.folder}/catalog.db", "clients": "1", "warehouse": self.warehouse,
                      **self.storage, **({"test.credential": self.credential} if self.credential else {})}
        return self.spawn(["java", "-Xmx512m", *install.QUICK_JVM, f"-Djava.io.tmpdir={self.folder}", "-cp",
                           f"{HOME}/classes:{HOME}/lib/*", "CatalogServer", self.port,
                           *(f"{name}={text}" for name, text in properties.items())])

    def is_ready(self) -> bool:
        try:
            return bool(self.act("token"))
        except OSError:
            return False

    def act(self, action: str, **parameters: str) -> Any:
        """One of CatalogServer's actions below /test/."""
        url = f"{self.url}/test/{action}?{urllib.parse.urlencode(parameters)}"
        try:
            with urllib.request.urlopen(url, timeout=120) as response:
                return json.load(response)
        except urllib.error.HTTPError as failure:
            raise AssertionError(f"{action} {parameters}: {failure.read()[:1000]!r}\n{self.log_tail()}") from None

    def rest(self, method: str, path: str, body: object = None) -> Any:
        headers = {"Authorization": f"Bearer {self.act('token')}", "Content-Type": "application/json"}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(f"{self.url}/v1/{path}", data, headers, method=method)
        with urllib.request.urlopen(request, timeout=120) as response:
            return json.loads(response.read() or "null")

    def load(self, table: str) -> Any:
        """The catalog's response for NAMESPACE.TABLE."""
        namespace, name = table.split(".")
        return self.rest("GET", f"namespaces/{namespace}/tables/{name}")

    def rows(self, table: str, **parameters: str) -> list[dict[str, Any]]:
        """As Iceberg's reader returns them; none if the table doesn't exist."""
        return list(self.act("rows", table=table, **parameters) or [])

    def query(self, table: str, select: str) -> Any:
        """DuckDB's result of a query on the view `t`."""
        scan = f"iceberg_scan('{self.load(table)['metadata-location']}')"
        return duckdb(f"{self.duckdb_setup} CREATE VIEW t AS FROM {scan}; {select}")
