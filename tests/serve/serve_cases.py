"""The base class of the tests of `moldau serve`: a broker, a worker for views, and the service."""

import json

from testbed.cases import WithBroker
from testbed.ports import free_port
from testbed.serving import Service
from testbed.tool import against
from testbed.worker import Worker


class ServeTest(WithBroker):
    maxDiff = 3000

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.worker = Worker(
            "moldau",
            cls.folder / "worker",
            cls.broker.bootstrap,
            free_port(),
            properties={"moldau.views.dir": cls.folder / "state"},
        )
        cls.enterClassContext(cls.worker)
        cls.service = cls.enterClassContext(Service(cls.folder, cls.broker.bootstrap))

    @classmethod
    def run_tool(cls, *words, stdin=""):
        done = against(cls.broker, *words, stdin=stdin)
        assert done.code == 0, done.out + done.err
        return done

    @classmethod
    def produce(cls, topic, *rows):
        cls.run_tool("produce", topic, stdin="".join(json.dumps(row) + "\n" for row in rows))

    @classmethod
    def put(cls, topic, rows, *options):
        """`rows` maps keys to values, and None deletes."""
        lines = "".join(f"{key}\t{'' if row is None else json.dumps(row)}\n" for key, row in rows.items())
        cls.run_tool("produce", topic, "-K", "\t", "-Z", *options, stdin=lines)

    @classmethod
    def create_view(cls, name, query, verb="CREATE"):
        cls.run_tool("sql", "--worker", f"http://{cls.worker.name}", f"{verb} MATERIALIZED VIEW {name} AS {query}")
