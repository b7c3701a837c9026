"""MongoDB from conda-forge, its Python driver, and the Java connectors that ours are compared with."""

import functools
import importlib.machinery
import importlib.util
import socket
import sys
from pathlib import Path
from typing import Any, Self

from testbed import ROOT, install
from testbed.ports import free_port
from testbed.process import Server
from testbed.waiting import wait_until

PINS = ROOT / "tests" / "connect" / "mongodb" / "peers"
HOME = install.PEERS / "mongodb"
REPLICA_SET = "rs0"


def install_server() -> None:
    install.make_conda_environment(HOME, (PINS / "conda.txt").read_text().strip())


@functools.cache
def driver(module: str = "pymongo") -> Any:
    """Imports a module of PyMongo, such as bson."""
    home, requirements = install.PEERS / "pymongo", PINS / "requirements.txt"
    install.step("pymongo", [requirements], lambda: install.make_environment(home, requirements))
    # Only these two packages come from there; the import path stays as it is.
    for name in (one for one in ("bson", "pymongo") if one not in sys.modules):
        spec = importlib.machinery.PathFinder.find_spec(name, list(map(str, home.glob("lib/python3*/site-packages"))))
        assert spec and spec.loader, f"{home} lacks {name}"
        sys.modules[name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(sys.modules[name])
    return importlib.import_module(module)


def java_classpath(connector: str) -> str:
    """Installs the connector "mongodb" or "debezium", and returns the class path of Kafka's worker with it."""
    home, pom = install.PEERS / f"{connector}-mongodb-connector", PINS / f"{connector}.xml"
    install.ensure("connect")
    install.step(home.name, [pom], lambda: install.copy_dependencies(pom, home))
    return f"{install.CONNECT_CLASSPATH}:{home}/lib/*"


class MongoDb(Server):
    """A member of a replica set on loopback. It keeps its port and its data through restarts."""

    ready_seconds = 90

    def __init__(self, folder: Path, *options: object) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        super().__init__("MongoDB", folder / "log")
        self.folder, self.options, self.port = folder, options, free_port()
        self.address = f"127.0.0.1:{self.port}"
        self.uri = f"mongodb://{self.address}/?replicaSet={REPLICA_SET}"

    @functools.cached_property
    def client(self) -> Any:
        return driver().MongoClient(self.address, directConnection=True, datetime_conversion="DATETIME_AUTO")

    def launch(self) -> Self:
        install.step("mongodb", [PINS / "conda.txt"], install_server)
        return self.spawn([HOME / "bin" / "mongod", "--bind_ip", "127.0.0.1", "--port", self.port, "--nounixsocket",
                           "--dbpath", self.folder, "--replSet", REPLICA_SET, "--wiredTigerCacheSizeGB", 0.25, "--quiet",
                           "--setParameter", "diagnosticDataCollectionEnabled=false",
                           "--setParameter", "enableTestCommands=1", *self.options])

    def is_ready(self) -> bool:
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def initiate(self, *others: "MongoDb") -> Self:
        """Forms the replica set of running servers, with this one as its primary."""
        hosts = [self.address, *(one.address for one in others)]
        members = [{"_id": index, "host": host} for index, host in enumerate(hosts)]
        self.client.admin.command("replSetInitiate", {"_id": REPLICA_SET, "members": members})
        if others:
            wait_until("MongoDB is a member", lambda: self.client.admin.command("hello").get("secondary"))
            wait_until("MongoDB is elected", self.try_step_up)
        return self.await_primary()

    def try_step_up(self) -> bool:
        return bool(self.client.admin.command("replSetStepUp", check=False)["ok"])

    def await_primary(self) -> Self:
        def is_primary() -> bool:
            try:
                return bool(self.client.admin.command("hello")["isWritablePrimary"])
            except driver().errors.AutoReconnect:
                return False

        wait_until("MongoDB is the primary", is_primary, details=self.log_tail)
        # The client would go on assuming the server's earlier state for a while.
        self.close_client()
        return self

    def close_client(self) -> None:
        if "client" in self.__dict__:
            self.__dict__.pop("client").close()

    def remove(self) -> None:
        self.close_client()
        self.kill()
