"""MinIO and DuckDB as peers of the S3 connectors' tests and bench, installed beside the other peers."""

import datetime
import hashlib
import hmac
import http.client
import json
import os
import subprocess
import urllib.parse
from pathlib import Path
from typing import Any, Self
from xml.etree import ElementTree

from testbed import ROOT, install
from testbed.ports import free_port
from testbed.process import Server

PINS = ROOT / "tests" / "connect" / "connectors" / "minio"
ACCESS_KEY, SECRET_KEY, REGION = "moldau", "moldau-secret", "us-east-1"
KMS_KEY = "test-key"


def install_minio() -> None:
    install.make_conda_environment(install.PEERS / "minio", (PINS / "conda.txt").read_text().strip())


def duckdb(query: str) -> Any:
    """The rows of a query, as JSON has them. DuckDB downloads nothing."""
    program = ("import duckdb, json, sys; database = duckdb.connect(config={'autoinstall_known_extensions': False});"
               "print(json.dumps(database.execute(sys.argv[1]).fetchall()))")
    home, requirements = install.PEERS / "duckdb", PINS / "requirements.txt"
    install.step("duckdb", [requirements], lambda: install.make_environment(home, requirements))
    python = home / "bin" / "python3"
    return json.loads(subprocess.run([python, "-c", program, query], check=True, stdout=subprocess.PIPE).stdout)


class Minio(Server):
    """A server on loopback, which keeps its port and its data through restarts, and a small client of it."""

    def __init__(self, folder: Path) -> None:
        super().__init__("MinIO", folder / "log")
        self.folder = folder
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self.access = {"store.url": self.url, "s3.region": REGION, "aws.access.key.id": ACCESS_KEY,
                       "aws.secret.access.key": SECRET_KEY}

    def launch(self) -> Self:
        install.step("minio", [PINS / "conda.txt"], install_minio)
        self.folder.mkdir(parents=True, exist_ok=True)
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "MINIO_ROOT_USER": ACCESS_KEY,
                       "MINIO_ROOT_PASSWORD": SECRET_KEY, "MINIO_SITE_REGION": REGION, "MINIO_UPDATE": "off",
                       "MINIO_BROWSER": "off", "MINIO_KMS_SECRET_KEY": f"{KMS_KEY}:{'A' * 43}="}
        return self.spawn([install.PEERS / "minio" / "bin" / "minio", "server", "--address", f"127.0.0.1:{self.port}",
                           self.folder / "data"], env=environment)

    def is_ready(self) -> bool:
        try:
            return self.send("GET", "/")[0] == 200
        except (OSError, http.client.HTTPException):
            return False

    def send(self, method: str, path: str, query: dict[str, str] | None = None,
             body: bytes = b"") -> tuple[int, bytes, http.client.HTTPMessage]:
        """A request with a signature of version 4."""
        now = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
        path = urllib.parse.quote(path)
        parameters = urllib.parse.urlencode(sorted((query or {}).items()), quote_via=urllib.parse.quote)
        headers = {"host": f"127.0.0.1:{self.port}", "x-amz-content-sha256": "UNSIGNED-PAYLOAD", "x-amz-date": now}
        canonical = [method, path, parameters, *(f"{name}:{text}" for name, text in headers.items()), "",
                     ";".join(headers), "UNSIGNED-PAYLOAD"]
        scope = f"{now[:8]}/{REGION}/s3/aws4_request"
        signed = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n" + hashlib.sha256("\n".join(canonical).encode()).hexdigest()
        key = f"AWS4{SECRET_KEY}".encode()
        for part in [*scope.split("/"), signed]:
            key = hmac.digest(key, part.encode(), "sha256")
        headers["authorization"] = (f"AWS4-HMAC-SHA256 Credential={ACCESS_KEY}/{scope}, "
                                    f"SignedHeaders={';'.join(headers)}, Signature={key.hex()}")
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=120)
        try:
            connection.request(method, f"{path}?{parameters}", body, headers)
            response = connection.getresponse()
            return response.status, response.read(), response.headers
        finally:
            connection.close()

    def call(self, method: str, path: str, query: dict[str, str] | None = None, body: bytes = b"") -> bytes:
        status, text, _ = self.send(method, path, query, body)
        if status >= 300:
            raise AssertionError(f"{method} {path} gave {status}: {text[:500]!r}")
        return text

    def sizes(self, bucket: str, prefix: str) -> dict[str, int]:
        """The objects below a prefix, by their keys."""
        out: dict[str, int] = {}
        while True:
            query = {"list-type": "2", "prefix": prefix, "start-after": max(out, default="")}
            page = ElementTree.fromstring(self.call("GET", f"/{bucket}", query))
            out |= {one.findtext("{*}Key", ""): int(one.findtext("{*}Size", "")) for one in page.findall("{*}Contents")}
            if page.findtext("{*}IsTruncated") != "true":
                return out

    def objects(self, bucket: str, prefix: str) -> dict[str, bytes]:
        return {key: self.call("GET", f"/{bucket}/{key}") for key in self.sizes(bucket, prefix)}

    def open_uploads(self, bucket: str, key: str) -> int:
        page = ElementTree.fromstring(self.call("GET", f"/{bucket}", {"uploads": "", "prefix": key}))
        return len(page.findall("{*}Upload"))
