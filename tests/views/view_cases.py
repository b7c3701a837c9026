"""The base class of the tests of materialized views: a broker, and a worker that `moldau sql` finds."""

import json
import urllib.request
from decimal import Decimal
from typing import ClassVar

from testbed.ports import free_port
from testbed.waiting import poll, wait_until
from testbed.worker import Worker
from tests.sql.sql_cases import SqlTest, parse_lines


def row(key=None, **fields):
    return {"key": None if key is None else str(key), "value": json.dumps(fields)}


def tombstone(key):
    return {"key": str(key), "value": None}


def event(key, op, **after):
    value = {"op": op, "before": {"id": key} if op == "d" else None, "after": after or None,
             "source": {"connector": "postgresql"}}
    return {"key": None if key is None else json.dumps({"id": key}), "value": json.dumps(value)}


def parse(text):
    return None if text is None else json.loads(text, parse_float=Decimal)


def state_topic(view):
    return f"_moldau-view-{view}-state"


class ViewTest(SqlTest):
    # The name of a distributed worker's group.
    group = ""
    worker_properties: ClassVar = {}

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.state = cls.folder / "state"
        cls.use(cls.start_worker())

    @classmethod
    def start_worker(cls):
        worker = Worker("moldau", cls.folder / "worker", cls.broker.bootstrap, free_port(), cls.group,
                        {"moldau.views.dir": cls.state, **cls.worker_properties})
        del worker.properties["key.converter"], worker.properties["value.converter"]
        cls.addClassCleanup(worker.kill)
        return worker.start()

    @classmethod
    def use(cls, worker):
        cls.worker = worker
        cls.environment["MOLDAU_CONNECT_URL"] = f"http://{worker.name}"

    def configure(self, name, query, **properties):
        """As `apply` does, with the connector's configuration alone."""
        self.worker.create(name, {"connector.class": "MaterializedView", "view.name": name, "view.query": query,
                                  **{key.replace("_", "."): text for key, text in properties.items()}})

    def create(self, name, query, verb="CREATE", options=""):
        self.addCleanup(lambda: self.worker.ask("DELETE", f"/connectors/{name}"))
        self.sql(f"{verb} MATERIALIZED VIEW {name} {options} AS {query}")

    def task(self, name, worker=None):
        tasks = (worker or self.worker).ask("GET", f"/connectors/{name}/status").json.get("tasks")
        return tasks[0] if tasks else {}

    def wait_for_state(self, name, state, worker=None):
        """Returns the task's trace."""
        wait_until(f"{name} is {state}", lambda: self.task(name, worker).get("state") == state,
                   details=lambda: self.task(name, worker))
        return self.task(name, worker).get("trace", "")

    def pause(self, name):
        self.worker.ask("PUT", f"/connectors/{name}/pause")
        self.wait_for_state(name, "PAUSED")

    def resume(self, name):
        self.worker.ask("PUT", f"/connectors/{name}/resume")

    def metric(self, view, name):
        """0 while the view has none."""
        with urllib.request.urlopen(f"http://{self.worker.name}/metrics", timeout=60) as answer:
            lines = answer.read().decode().splitlines()
        return next((float(one.split()[-1]) for one in lines
                     if one.startswith(f'moldau_connect_view_{name}{{connector="{view}"}}')), 0)

    def topics(self):
        return set(self.producer().list_topics(timeout=60).topics)

    def changes(self, view):
        return [(parse(one.key()), parse(one.value())) for one in self.receive(view)]

    def current(self, view):
        """The rows that a plain consumer ends with."""
        if view not in self.topics():
            return None
        last = {one.key() or one.offset(): parse(one.value()) for one in self.receive(view)}
        return sorted((tuple(one.values()) for one in last.values() if one is not None), key=repr)

    def expect(self, view, rows):
        rows = sorted(rows, key=repr)
        poll(lambda: self.current(view) == rows or self.task(view).get("state") == "FAILED", bool, 120)
        self.assertEqual(self.current(view), rows, self.task(view))

    def shown(self, view):
        row = next(one for one in parse_lines(self.sql("--output", "json", "SHOW MATERIALIZED VIEWS")[0])
                   if one["name"] == view)
        self.assertNotIn("\n", row["message"])
        return row
