"""A whole installation for test_installation: clusters, and the applications that move between them.

Change data capture writes PostgreSQL's `orders` to the topic `records`, in Avro. An SQL sink copies that topic into a
table without a key, and a Streams application counts it into `results`. Workers take `jobs` from a queue.
"""

import contextlib
import os
from pathlib import Path
from typing import Any, Self

from testbed.acls import AUTHORIZER
from testbed.node import Node
from testbed.ports import free_port, free_ports
from testbed.process import Server
from testbed.servers.databases import PASSWORD, Postgres
from testbed.tool import Done, run
from testbed.waiting import wait_until
from testbed.worker import Worker

USERS = ("connect", "queue", "analyst", "intern", "leaver", "newcomer")
BUCKETS = 3
PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required"


def login(user: str) -> dict[str, str]:
    return {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
            "sasl.jaas.config": f'{PLAIN_LOGIN} username="{user}" password="{user}-secret";'}


class Site:
    """A cluster with a schema registry. Clients of `bootstrap` are super users; those of `for_users` log in."""

    def __init__(self, folder: Path, size: int, cleanup: contextlib.ExitStack) -> None:
        ports = free_ports(3 * size + 1)
        plain, controllers, logins = (ports[i * size:(i + 1) * size] for i in range(3))
        self.bootstrap, self.for_users = (",".join(f"127.0.0.1:{port}" for port in each) for each in (plain, logins))
        self.registry = f"http://127.0.0.1:{ports[-1]}"
        passwords = " ".join(f'user_{user}="{user}-secret"' for user in USERS)
        replicated = ("default", "offsets.topic", "transaction.state.log", "share.coordinator.state.topic",
                      "moldau.schema.registry")
        self.nodes = []
        for i in range(size):
            listeners = f"PLAINTEXT://127.0.0.1:{plain[i]},USERS://127.0.0.1:{logins[i]}"
            self.nodes.append(Node("moldau", folder / f"node-{i + 1}", {
                **AUTHORIZER,
                **{f"{name}.replication.factor": size for name in replicated},
                "node.id": i + 1,
                "controller.quorum.voters": ",".join(f"{n + 1}@127.0.0.1:{port}" for n, port in enumerate(controllers)),
                "listeners": f"{listeners},CONTROLLER://127.0.0.1:{controllers[i]}",
                "advertised.listeners": listeners,
                "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
                "sasl.enabled.mechanisms": "PLAIN",
                "listener.name.users.plain.sasl.jaas.config": f"{PLAIN_LOGIN} {passwords};",
                "moldau.schema.registry.listener": self.registry if i == 0 else None,
                "moldau.schema.registry.acls.enable": "false",
                "broker.session.timeout.ms": 9000,
                "offsets.topic.num.partitions": 2,
                "transaction.state.log.num.partitions": 2,
                "moldau.cores": 1,
            }, (plain[i], controllers[i])))
            cleanup.callback(self.nodes[-1].kill)
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.wait_until_ready()
        wait_until("all nodes know each other", lambda: all(len(node.metadata()) == size for node in self.nodes))

    def tool(self, *words: object, stdin: str = "") -> Done:
        done = run(*words, stdin=stdin, bootstrap=self.bootstrap)
        assert done.code == 0, f"{words}: {done.out[-500:]}{done.err}"
        return done

    def as_user(self, user: str, *words: object, stdin: str = "") -> Done:
        options = [word for key, value in login(user).items() for word in ("-X", f"{key}={value}")]
        return run(*options, *words, stdin=stdin, bootstrap=self.for_users)

    def allow(self, user: str, operations: str, *resources: str) -> None:
        self.tool("acl", "add", user, *(f"--operation={name}" for name in operations.split()), *resources)

    def committed(self, topic: str, *words: object) -> list[str]:
        return self.tool("consume", topic, "-e", "--committed", *words).lines


class Counter(Server):
    """tests/streams/counted_records.cpp. It keeps its local state when it moves."""

    def __init__(self, folder: Path, site: Site) -> None:
        super().__init__("the Streams application", folder / "streams.log")
        self.words = [os.environ["MOLDAU_COUNTED_RECORDS"], site.bootstrap, folder / "streams-state", BUCKETS]

    def launch(self) -> Self:
        return self.spawn(self.words)


def make_worker(folder: Path, site: Site) -> Worker:
    properties: dict[str, Any] = {prefix + key: value for key, value in login("connect").items()
                                  for prefix in ("", "producer.", "consumer.", "admin.")}
    properties |= {f"{topic}.storage.replication.factor": -1 for topic in ("config", "offset", "status")}
    properties |= {"exactly.once.source.support": "enabled", "consumer.isolation.level": "read_committed",
                   "key.converter": "org.apache.kafka.connect.storage.StringConverter",
                   "value.converter": "io.confluent.connect.avro.AvroConverter",
                   "value.converter.schema.registry.url": site.registry, "scheduled.rebalance.max.delay.ms": 0,
                   "plugin.path": os.environ["MOLDAU_CONNECTORS"]}
    return Worker("moldau", folder, site.for_users, free_port(), "connect", properties)


def create_connectors(worker: Worker, database: Postgres) -> None:
    worker.create("capture", database.connector("postgres", "shop") | {
        "exactly.once.support": "required", "table.include.list": "public.orders",
        "publication.autocreate.mode": "filtered", "transforms": "row,key,topic",
        "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState",
        "transforms.key.type": "org.apache.kafka.connect.transforms.ExtractField$Key", "transforms.key.field": "id",
        "transforms.topic.type": "org.apache.kafka.connect.transforms.RegexRouter",
        "transforms.topic.regex": "shop.public.orders", "transforms.topic.replacement": "records"})
    worker.create("copy", {
        "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": "records",
        "connection.url": f"jdbc:postgresql://127.0.0.1:{database.port}/postgres", "connection.user": "ada",
        "connection.password": PASSWORD, "auto.evolve": "true"})
