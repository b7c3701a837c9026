"""Servers that are slow to start. One of each serves all releases of a process, until the module's cleanup."""

import functools
import tempfile
import unittest
from pathlib import Path
from unittest import mock

from testbed import install
from testbed.servers import minio, mongodb
from testbed.servers.databases import MariaDb
from testbed.servers.iceberg import BUCKET, Catalog
from testbed.servers.opensearch import OpenSearch

from tests.upgrade import ports

REPLICA_SET_ID = "6d6f6c6461752d7465737473"


@functools.cache
def servers_folder() -> Path:
    """Also reserves the servers' ports."""
    unittest.enterModuleContext(install.locked("ports-of-servers"))
    return Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="moldau-servers-")))


@functools.cache
def shared_minio() -> minio.Minio:
    with mock.patch.object(minio, "free_port", return_value=ports.MINIO_PORT):
        server = unittest.enterModuleContext(minio.Minio(servers_folder() / "minio"))
    server.call("PUT", f"/{BUCKET}")
    return server


@functools.cache
def shared_catalog() -> Catalog:
    return unittest.enterModuleContext(Catalog(servers_folder() / "catalog", shared_minio()))


@functools.cache
def shared_opensearch() -> OpenSearch:
    return unittest.enterModuleContext(OpenSearch(servers_folder()))


@functools.cache
def shared_mariadb() -> MariaDb:
    server = MariaDb()
    unittest.addModuleCleanup(server.remove)
    return server


class StandaloneMongoDb(mongodb.MongoDb):
    """Only a server outside of a replica set takes writes to its oplog."""

    def launch(self) -> "StandaloneMongoDb":
        install.step("mongodb", [mongodb.PINS / "conda.txt"], mongodb.install_server)
        return self.spawn([mongodb.HOME / "bin" / "mongod", "--bind_ip", "127.0.0.1", "--port", self.port, "--nounixsocket",
                           "--dbpath", self.folder, "--wiredTigerCacheSizeGB", 0.25, "--quiet"])


@functools.cache
def shared_mongodb(*oplogs: Path) -> mongodb.MongoDb:
    """A replica set whose history begins with the entries in these files."""
    folder = servers_folder() / "mongodb"
    entries = sorted((entry for file in oplogs for entry in mongodb.driver("bson").decode_all(file.read_bytes())),
                     key=lambda entry: entry["ts"])
    if entries:
        with StandaloneMongoDb(folder) as standalone:
            for entry in entries:
                standalone.client.admin.command("applyOps", [{name: entry[name] for name in ("op", "ns", "ui", "o")}])
            standalone.client.local.create_collection("oplog.rs", capped=True, size=16 << 20).insert_many(entries)
            standalone.close_client()
            assert standalone.stop() == 0, standalone.log_tail()
    with mock.patch.object(mongodb, "free_port", return_value=ports.MONGODB_PORT):
        server = mongodb.MongoDb(folder)
    unittest.addModuleCleanup(server.remove)
    server.start().initiate().close_client()
    assert server.stop() == 0, server.log_tail()
    # The connectors' offsets name the replica set's id, which replSetInitiate chooses by itself.
    with StandaloneMongoDb(folder) as standalone:
        fixed_id = mongodb.driver("bson").ObjectId(REPLICA_SET_ID)
        standalone.client.local["system.replset"].update_one({}, {"$set": {"settings.replicaSetId": fixed_id}})
        standalone.close_client()
        assert standalone.stop() == 0, standalone.log_tail()
    return server.start().await_primary()
