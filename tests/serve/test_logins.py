"""The cluster's users, their rights and TLS, on both ports."""

import base64
import socket
import struct

from testbed.cases import WithFolder
from testbed.ports import free_port
from testbed.process import write_properties
from testbed.secured import SecuredNode, password_of
from testbed.serving import Service, Subscriber
from testbed.waiting import wait_until
from testbed.worker import Worker


def login(user, password=None):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password or password_of(user)}".encode()).decode()}


def ask_postgres(service, user, password, query):
    """Returns all that the server sends after the handshake."""

    def frame(kind, body):
        return kind + struct.pack(">i", len(body) + 4) + body

    with socket.create_connection(("127.0.0.1", service.postgres_port), 60) as plain:
        plain.sendall(frame(b"", struct.pack(">hh", 1234, 5679)))
        assert plain.recv(1) == b"S"
        with service.tls.wrap_socket(plain, server_hostname="localhost") as secure:
            secure.sendall(
                frame(b"", b"\0\3\0\0user\0" + user.encode() + b"\0\0")
                + frame(b"p", password.encode() + b"\0")
                + frame(b"Q", query.encode() + b"\0")
                + frame(b"X", b"")
            )
            return secure.makefile("rb").read()


class LoginTest(WithFolder):
    def test_each_user_reads_only_its_own_topics(self):
        cluster = SecuredNode(self.folder, self.addCleanup)
        for topic in ("prices", "Salaries"):
            cluster.tool("topic", "create", topic, "-c", "cleanup.policy=compact")
            cluster.tool("produce", topic, "-k", "ada", stdin=f'{{"of": "{topic}-value"}}\n')
        for user in ("ada", "boss"):
            cluster.add_user(user)
            cluster.allow(user, "read", "--topic", "prices")
        cluster.allow("boss", "read", "--topic", "Salaries")
        cluster.allow("ada", "describe", "--topic", "Salaries")
        write_properties(
            self.folder / "tls", {"ssl.keystore.type": "PEM", "ssl.keystore.location": cluster.authority.issue("serve").pem}
        )
        service = self.enterContext(
            Service(
                self.folder,
                cluster.bootstrap,
                "--command-config",
                cluster.client_file,
                "-X",
                "sasl.mechanism=SCRAM-SHA-512",
                "-X",
                "sasl.username=node",
                "-X",
                "sasl.password=node-secret",
                "--login",
                "--tls",
                self.folder / "tls",
                authority=cluster.authority.certificate,
            )
        )

        self.assertEqual(service.ask("/health").status, 200)
        self.assertEqual(service.ask("/views/prices/rows/ada").status, 401)
        self.assertEqual(service.ask("/views/prices/rows/ada", headers=login("ada", "wrong")).status, 401)
        self.assertEqual(service.ask("/views/Salaries/rows/ada", headers=login("boss")).json["of"], "Salaries-value")
        for name in ("Salaries", "salaries"):
            for path, body in (
                (f"/views/{name}/rows/ada", None),
                (f"/views/{name}/events", None),
                ("/query", f"FROM {name}"),
                ("/query", f"FROM topic('{name}')"),
                ("/query", f"FROM query('FROM {name}')"),
                ("/query", f"DESCRIBE {name}"),
            ):
                self.assertEqual(service.ask(path, body, login("ada")).status, 403, (path, body))
        self.assertEqual(service.ask("/query", "SHOW TABLES", login("ada")).json["rows"], [{"name": "prices"}])

        lookup = "SELECT * FROM {} WHERE _key = 'ada'"
        self.assertIn(b"prices-value", ask_postgres(service, "ada", password_of("ada"), lookup.format("prices")))
        self.assertIn(b"C42501", ask_postgres(service, "ada", password_of("ada"), lookup.format('"Salaries"')))
        self.assertIn(b"C28P01", ask_postgres(service, "ada", "wrong", lookup.format("prices")))
        columns = ask_postgres(service, "ada", password_of("ada"), "SELECT table_name FROM information_schema.columns")
        self.assertEqual((b"prices" in columns, b"Salaries" in columns), (True, False))

        subscriber = Subscriber(service, "/views/prices/events", login("ada"))
        self.addCleanup(subscriber.close)
        self.assertEqual(subscriber.next().name, "snapshot")
        cluster.tool("acl", "remove", "ada", "--operation=read", "--topic", "prices")
        self.assertEqual(subscriber.next().data["error"]["code"], "forbidden")

        state = {"moldau.views.dir": self.folder / "state"}
        worker = Worker("moldau", self.folder / "worker", cluster.node.bootstrap, free_port(), properties=state)
        self.enterContext(worker)
        cluster.tool("produce", "pay", stdin='{"amount": "1"}\n')
        statement = "CREATE MATERIALIZED VIEW paid AS SELECT sum(amount::INT) AS total FROM pay"
        cluster.tool("sql", "--worker", f"http://{worker.name}", statement)
        cluster.allow("ada", "read", "--topic", "paid")
        cluster.tool("produce", "pay", stdin='{"amount": "secret"}\n')
        path, ada = "/views/paid/rows/0", login("ada")
        refusal = service.ask(path + "?wait", headers=ada).text
        warning = wait_until("it warns", lambda: service.ask(path, headers=ada).headers["Moldau-Warning"])
        for text in (refusal, warning):
            self.assertEqual(("has stopped" in text, "secret" in text), (True, False), text)

        statuses = [service.ask("/query", "SELECT 1", login("ada", f"guess {number}")).status for number in range(20)]
        self.assertIn(429, statuses)
