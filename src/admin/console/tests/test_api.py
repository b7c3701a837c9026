"""The console's API against real nodes, a worker and a registry. Needs MOLDAU_BIN."""

import base64
import http.client
import http.server
import json
import os
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import unittest
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from testbed.certificates import Authority
from testbed.cluster import ClusterTest
from testbed.node import Node
from testbed.ports import free_ports
from testbed.process import die_with_parent
from testbed.streams_member import join_streams_group
from testbed.waiting import poll
from testbed.worker import FILE_SINK, FILE_SOURCE, Worker

SECONDS = 120
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("MOLDAU_")}


def run(*words: object, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
    return subprocess.run([os.environ["MOLDAU_BIN"], *map(str, words)], input=stdin, capture_output=True,
                          timeout=SECONDS, env=ENVIRONMENT, check=False)


class Console:
    def __init__(self, add_cleanup: Callable[..., None], bootstrap: str, *words: object) -> None:
        command = [os.environ["MOLDAU_BIN"], "console", "-b", bootstrap, "--listen", "127.0.0.1:0", "--interval-ms", "300"]
        self.process = subprocess.Popen([*command, *map(str, words)], stdout=subprocess.PIPE, text=True,
                                        env=ENVIRONMENT, preexec_fn=die_with_parent)
        add_cleanup(self.stop)
        assert self.process.stdout is not None
        self.port = urlsplit(self.process.stdout.readline().removeprefix("The console is at ").strip()).port
        assert self.port
        self.tls: ssl.SSLContext | None = None

    def stop(self) -> None:
        with self.process:
            self.process.terminate()
            try:
                assert self.process.wait(SECONDS) == 0
            finally:
                self.process.kill()

    def send(self, method: str, path: str, body: Any = None, **headers: str) -> http.client.HTTPConnection:
        connection = (http.client.HTTPSConnection("127.0.0.1", self.port, timeout=SECONDS, context=self.tls)
                      if self.tls else http.client.HTTPConnection("127.0.0.1", self.port, timeout=SECONDS))
        named = {name.replace("_", "-"): value for name, value in headers.items()}
        connection.request(method, path, None if body is None else json.dumps(body),
                           {"Content-Type": "application/json", **named})
        return connection

    def ask(self, method: str, path: str, body: Any = None, **headers: str) -> tuple[int, Any]:
        connection = self.send(method, path, body, **headers)
        try:
            response = connection.getresponse()
            content = response.read()
        finally:
            connection.close()
        assert "default-src 'none'" in response.headers["Content-Security-Policy"]
        is_json = response.headers["Content-Type"] == "application/json"
        return response.status, json.loads(content) if is_json else content

    def get(self, route: str, **query: object) -> Any:
        status, body = self.ask("GET", f"/api/{route}?{urlencode(query)}")
        assert status == 200, (route, status, body)
        return body

    def post(self, route: str, **body: object) -> Any:
        # The workers' group rebalances after each change.
        status, response = poll(lambda: self.ask("POST", f"/api/{route}", body), lambda one: one[0] != 409, SECONDS)
        assert status == 200, (route, status, response)
        return response

    def until(self, route: str, holds: Callable[[Any], object], **query: object) -> Any:
        """The first good response that `holds`."""
        def is_good(response: tuple[int, Any]) -> object:
            return response[0] == 200 and holds(response[1])

        response = poll(lambda: self.ask("GET", f"/api/{route}?{urlencode(query)}"), is_good, SECONDS)
        assert is_good(response), (route, *response)
        return response[1]

    def pages(self, direction: str, **request: object) -> list[Any]:
        """The records of all pages in one direction."""
        records = []
        while True:
            page = self.post("records", **request)
            records += page["records"]
            if page["stopped"] == "end":
                return records
            request["cursor"] = page[direction]


def values(records: list[Any]) -> list[str]:
    return [record["value"]["text"] for record in records]


class OneNode(unittest.TestCase):
    folder: Path
    broker: Any
    worker: Worker
    registry: str
    console: Console

    @classmethod
    def setUpClass(cls) -> None:
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-console-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        ports = free_ports(4)
        cls.registry = f"http://127.0.0.1:{ports[2]}"
        properties = {"moldau.schema.registry.listener": cls.registry, "moldau.cores": 1, "message.max.bytes": 11_000_000}
        cls.broker = Node("moldau", cls.folder, properties, ports[:2])
        cls.addClassCleanup(cls.broker.kill)
        cls.broker.start()
        cls.worker = Worker("moldau", cls.folder, cls.broker.bootstrap, ports[3], "workers")
        cls.addClassCleanup(cls.worker.kill)
        cls.worker.launch().wait_until_ready()
        cls.console = Console(cls.addClassCleanup, cls.broker.bootstrap, "--timeout", 60_000, "--schema-registry",
                              cls.registry, "--connect", f"http://127.0.0.1:{ports[3]}", "--writes", "lagging=totals")

    def tool(self, *words: object, stdin: str | bytes = b"") -> str:
        done = run("-b", self.broker.bootstrap, *words, stdin=stdin.encode() if isinstance(stdin, str) else stdin)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.decode()

    def test_a_streams_group_has_its_members(self) -> None:
        self.tool("topic", "create", "clicks", "-p", 2)
        self.tool("config", "set", "group", "clicker", "streams.initial.rebalance.delay.ms=0")
        join_streams_group(self.broker.port, "clicker", "thread", ["clicks"])
        group = self.console.until("group", lambda it: it["state"] == "Stable", name="clicker")
        self.assertEqual((group["kind"], [(one["id"], one["partitions"]) for one in group["members"]]),
                         ("streams", [("thread", 2)]))

    def test_topics_groups_and_nodes(self) -> None:
        self.tool("topic", "create", "orders", "-p", 2, "-c", "retention.ms=9007199254740993")
        self.tool("produce", "orders", "-p", 1, stdin="a\nb\nc\nd\ne\n")
        self.tool("group", "reset", "lagging", "--topic", "orders", "--to", "earliest", "--execute")
        group = self.console.until("group", lambda it: it["lag"] == 5 and len(it["history"]) > 1, name="lagging")
        self.assertEqual([(one["committed_offset"], one["end_offset"]) for one in group["partitions"]],
                         [("0", "0"), ("0", "5")])
        self.assertEqual(group["history"][-1][1], 5)
        topic = self.console.until("topic", lambda it: it["size_bytes"], name="orders")
        self.assertEqual((topic["records"], topic["groups"]), (5, [{"name": "lagging", "lag": 5}]))
        self.assertIn("orders", [one["name"] for one in self.console.get("topics")["topics"]])
        self.assertIn({"name": "retention.ms", "value": "9007199254740993", "source": "topic", "sensitive": False},
                      self.console.get("topic/settings", name="orders")["settings"])
        edges = self.console.get("pipeline", q="lagging")["edges"]
        self.assertEqual([(edge["from"], edge["to"], edge["lag"]) for edge in edges],
                         [("topic:orders", "group:lagging", 5), ("group:lagging", "topic:totals", None)])
        node, = self.console.get("nodes")["nodes"]
        self.assertEqual((node["id"], node["state"], node["is_voter"]), (1, "up", True))
        self.assertGreater(node["disks"][0]["total_bytes"], node["disks"][0]["size_bytes"])

    def test_lag_includes_a_partition_that_the_group_has_never_read(self) -> None:
        self.tool("topic", "create", "halves", "-p", 2)
        self.tool("produce", "halves", "-p", 1, stdin="a\nb\n")
        self.tool("group", "reset", "partial", "--topic", "halves:0", "--to", "earliest", "--execute")
        self.console.until("group", lambda it: it["lag"] == 2, name="partial")
        preview = self.console.get("group/preview", name="partial", to="latest")
        self.assertEqual(([row["to"] for row in preview["offsets"]], preview["skipped"]), (["0", "2"], 2))
        planned = json.loads(self.tool("--output", "json", "group", "reset", "partial", "--to", "latest"))
        self.assertEqual([row["to"] for row in planned], [0, 2])

    def test_settings_take_units_and_the_next_response_shows_a_change(self) -> None:
        self.console.until("topics", bool)
        self.console.post("topic/create", name="sized", config={"retention.ms": "1d"})
        self.assertEqual(self.console.get("topic", name="sized")["records"], 0)
        self.console.post("topic/configure", name="sized", config={"retention.bytes": "10GB"}, confirm="sized")
        settings = {one["name"]: one["value"] for one in self.console.get("topic/settings", name="sized")["settings"]}
        self.assertEqual((settings["retention.ms"], settings["retention.bytes"]), ("86400000", str(10 << 30)))

    def test_a_repeated_change_is_made_once_or_refused(self) -> None:
        def produce(key: str, **headers: str) -> tuple[int, Any]:
            status, body = self.console.ask("POST", "/api/record/produce", {"topic": "once", "value": "v"},
                                            Idempotency_Key=key, **headers)
            return status, body.get("offset")

        self.assertEqual(produce("a"), (404, None))
        self.tool("topic", "create", "once", "-p", 1)
        self.assertEqual([produce("a"), produce("a", Idempotency_Age="5"), produce("b", Idempotency_Age="5")],
                         [(200, "0"), (200, "0"), (200, "1")])
        # The first attempt went to an earlier process.
        self.assertEqual(produce("c", Idempotency_Age="86400000"), (409, None))

    def test_a_start_by_time_lists_no_older_record(self) -> None:
        self.tool("topic", "create", "late", "-p", 1, "-c", "retention.ms=-1")
        self.tool("produce", "late", "--json",
                  stdin="".join(json.dumps({"timestamp": ms, "value": str(ms)}) for ms in (10, 30, 15, 40, 5, 50)))
        self.assertEqual(values(self.console.pages("newer", topic="late", limit=1, time_ms="20", **{"from": "time"})),
                         ["30", "40", "50"])

    def test_springs_dead_letter_goes_back_and_never_into_its_own_topic(self) -> None:
        self.tool("topic", "create", "sprung", "sprung-dlt", "-p", 3)
        headers = {"own": "1", "kafka_dlt-original-topic": "sprung", "kafka_dlt-exception-message": "failed",
                   "kafka_dlt-original-partition": {"base64": base64.b64encode((2).to_bytes(4, "big")).decode()}}
        self.tool("produce", "sprung-dlt", "-p", 0, "--json",
                  stdin=json.dumps({"key": "k", "value": "v", "headers": headers}))
        place = {"topic": "sprung-dlt", "partition": 0, "offset": "0"}
        self.assertEqual(self.console.get("record", **place)["dead_letter"],
                         {"topic": "sprung", "reason": "failed", "is_reference": False})
        self.assertEqual(self.console.ask("POST", "/api/record/resend", {**place, "target": "sprung-dlt"})[0], 400)
        self.console.post("record/resend", **place, target="sprung")
        self.assertEqual([(one["partition"], one["headers"]) for one in self.stored("sprung")], [(2, [["own", "1"]])])

    def test_share_groups_have_members_and_lag(self) -> None:
        self.tool("topic", "create", "jobs", "-p", 1)
        self.tool("produce", "jobs", stdin="a\nb\nc\n")
        self.tool("group", "reset", "queue", "--share", "--topic", "jobs", "--to", "1", "--execute")
        group = self.console.until("group", lambda it: it["lag"] == 2, name="queue")
        self.assertEqual((group["kind"], group["members"], group["partitions"][0]["committed_offset"]), ("share", [], "1"))
        command = [os.environ["MOLDAU_BIN"], "consume", "jobs", "-g", "queue", "--share", "-b", self.broker.bootstrap]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL, env=ENVIRONMENT, preexec_fn=die_with_parent) as worker:
            try:
                self.console.until("group", lambda it: it["lag"] == 0 and len(it["members"]) == 1, name="queue")
            finally:
                worker.terminate()
        self.assertEqual(worker.returncode, 0)

    def test_records_are_paged_tailed_and_filtered(self) -> None:
        self.tool("topic", "create", "paged", "-p", 3)
        lines = [json.dumps({"partition": i % 3, "timestamp": 1000 + i, "value": f"v{i}"}) for i in range(60)]
        self.tool("produce", "paged", "--json", stdin="\n".join(lines))
        everything = [f"v{i}" for i in range(60)]
        latest = self.console.post("records", topic="paged", limit=4)
        self.assertEqual((values(latest["records"]), latest["stopped"]), (everything[-4:], "limit"))
        self.assertCountEqual(values(self.console.pages("older", topic="paged", limit=25)), everything)
        self.assertEqual(values(self.console.pages("newer", topic="paged", limit=25, **{"from": "earliest"})), everything)
        self.assertEqual(values(self.console.pages("newer", topic="paged", time_ms="1057", **{"from": "time"})),
                         everything[57:])
        self.assertEqual(values(self.console.pages("newer", topic="paged", partition=1, offset="18", **{"from": "offset"})),
                         ["v55", "v58"])
        self.assertEqual(values(self.console.pages("older", topic="paged", filter="V42")), ["v42"])
        self.assertEqual(self.console.post("records", topic="paged", cursor=latest["newer"])["records"], [])
        self.tool("produce", "paged", stdin="new\n")
        self.assertEqual(values(self.console.pages("newer", topic="paged", cursor=latest["newer"])), ["new"])

        self.assertEqual(self.console.ask("POST", "/api/records", {"topic": "absent"})[0], 404)
        self.assertEqual(self.console.ask("GET", "/api/record?topic=paged&partition=0&offset=99")[0], 404)
        for wrong in ({"partition": 0, "cursor": latest["newer"]}, {"limit": 501}, {"offset": "1"}, {"fitler": "x"}):
            self.assertEqual(self.console.ask("POST", "/api/records", {"topic": "paged", **wrong})[0], 400, wrong)
        self.assertNotIn("absent", self.tool("topic", "list"))

    def test_large_and_binary_records(self) -> None:
        self.tool("topic", "create", "large", "-p", 1)
        large = b"x" * 10_000_000
        self.tool("produce", "large", "--whole", "-X", "max.request.size=11000000", stdin=large)
        self.tool("produce", "large", "--json", stdin=json.dumps(
            {"key": {"base64": "/wA="}, "value": None, "timestamp": 5, "headers": {"h": "<b>"}}))
        binary, first = sorted(self.console.pages("older", topic="large"), key=lambda one: one["offset"], reverse=True)
        self.assertEqual(first["value"],
                         {"format": "text", "text": "x" * 2048, "size_bytes": len(large), "truncated": True})
        self.assertEqual((binary["key"]["text"], binary["value"], binary["timestamp_ms"]), ("ff00", None, "5"))
        self.assertEqual([(one["name"], one["value"]["text"]) for one in binary["headers"]], [("h", "<b>")])
        self.assertEqual(len(self.console.get("record", topic="large", partition=0, offset=0)["value"]["text"]), 1 << 20)
        self.assertTrue(self.console.get("record/raw", topic="large", partition=0, offset=0) == large)
        self.assertEqual(self.console.get("record/raw", topic="large", partition=0, offset=1, part="key"), b"\xff\0")

    def test_registry_formats_are_decoded(self) -> None:
        schemas = {"avro": ("a.avsc", '{"type": "record", "name": "R", "fields": [{"name": "id", "type": "long"}]}'),
                   "protobuf": ("a.proto", 'syntax = "proto3"; message R { int64 id = 1; }'),
                   "json_schema": ("a.json", '{"type": "object"}')}
        for name, (file, text) in schemas.items():
            (self.folder / file).write_text(text)
            self.tool("produce", name, "--schema-registry", self.registry, "--value-schema", self.folder / file,
                      stdin='{"id": 9007199254740993}\n')
            record, = self.console.pages("older", topic=name, filter="9007199254740993")
            self.assertEqual(record["value"]["format"], name)
            self.assertEqual(int(json.loads(record["value"]["text"])["id"]), 9007199254740993)
        self.tool("produce", "unknown-schema", "--whole", stdin=b"\0\0\0\x10\0abc")
        record, = self.console.pages("older", topic="unknown-schema")
        self.assertEqual((record["value"]["text"], record["value"]["schema_id"]), ("0000001000616263", 4096))
        self.assertIn("4096", record["value"]["error"])

    def test_connectors_are_created_changed_and_drawn(self) -> None:
        name = "a/b c?é"
        (self.folder / "in.txt").write_text("not JSON\n")
        source = {"connector.class": FILE_SOURCE, "file": str(self.folder / "in.txt"), "topic": "lines",
                  "value.converter": "org.apache.kafka.connect.storage.StringConverter", "unused.password": "SECRET"}
        self.assertIn(FILE_SOURCE, [one["class"] for one in self.console.get("plugins")["plugins"]])
        self.assertIn("topic", [one["name"] for one in self.console.get("plugin", **{"class": FILE_SOURCE})["fields"]])
        checked = self.console.post("connector/validate", name=name, config={**source, "batch.size": "many"})
        self.assertEqual([one["name"] for one in checked["fields"] if one["errors"]], ["batch.size"])
        self.console.post("connector/create", name=name, config=source)
        self.assertEqual(self.console.ask("POST", "/api/connector/create", {"name": name, "config": source})[0], 409)
        shown = self.console.until("connector", lambda it: it["state"] == "RUNNING", name=name)["config"]
        self.assertEqual(shown["unused.password"], "[hidden]")
        stored = [one for one in self.console.pages("older", topic="workers-config")
                  if one["key"]["text"] == f"connector-{name}"]
        self.assertEqual(values(stored), ["[hidden]"])
        self.assertEqual(self.console.pages("older", topic="workers-config", filter="SECRET"), [])
        download = f"/api/record/raw?topic=workers-config&partition=0&offset={stored[0]['offset']}"
        self.assertEqual(self.console.ask("GET", download)[0], 403)
        for topic in ("workers-config", "workers-status"):
            preview = self.console.get("topic/preview", name=topic)
            for route, request in (("topic/delete", {"name": topic, "id": preview["id"]}),
                                   ("topic/configure", {"name": topic, "config": {"cleanup.policy": "delete"}}),
                                   ("record/produce", {"topic": topic, "key": "k", "value": "v"})):
                status, body = self.console.ask("POST", f"/api/{route}", {**request, "confirm": topic})
                self.assertEqual((status, "Connect's connectors" in str(body)), (400, True), (topic, route, body))
        warned = run("-b", self.broker.bootstrap, "topic", "alter", "workers-config", "-p", 2, "--dry-run")
        self.assertIn(b"warning: workers-config: This topic holds the configurations", warned.stderr)
        self.console.post("connector/update", name=name, config={**shown, "batch.size": "7"})
        self.console.until("connector", lambda it: it["config"].get("batch.size") == "7", name=name)
        for action, state in (("pause", "PAUSED"), ("resume", "RUNNING")):
            self.console.post(f"connector/{action}", name=name)
            self.console.until("connector", lambda it, state=state: it["state"] == state, name=name)  # type: ignore[misc]

        self.console.until("topic", lambda it: it["records"], name="lines")
        sink = {"connector.class": FILE_SINK, "file": str(self.folder / "out.txt"), "topics": "lines"}
        self.console.post("connector/create", name="sink", config=sink)
        graph = self.console.until("pipeline", lambda it: len(it["edges"]) == 2 and any(
            "Task 0 has failed" in str(node["problems"]) for node in it["nodes"]), q="lines")
        self.assertEqual([(edge["from"], edge["to"]) for edge in graph["edges"]],
                         [(f"connector:0:{name}", "topic:lines"), ("topic:lines", "connector:0:sink")])
        self.assertTrue(self.console.get("connector", name="sink")["tasks"][0]["trace"])
        self.console.post("connector/restart", name="sink", only_failed=True)
        self.console.post("connector/update", name="sink", config={
            **sink, "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead",
            "errors.deadletterqueue.topic.replication.factor": "1"})
        self.console.until("connector", lambda it: it["dead_letters"] and it["dead_letters"]["records"], name="sink")
        self.assertEqual(set(values(self.console.pages("older", topic="dead"))), {"not JSON"})
        for each in (name, "sink"):
            self.console.post("connector/delete", name=each)
        self.console.until("connectors", lambda it: it == {"connectors": [], "warnings": []})

    def test_guards_login_tls_and_read_only(self) -> None:
        self.assertEqual(self.console.ask("GET", "/", Host="evil.example")[0], 403)
        self.assertEqual(self.console.ask("POST", "/api/connector/pause", {"name": "c"}, Origin="null")[0], 403)
        self.assertEqual(self.console.ask("POST", "/api/connector/pause", {"name": "c"}, Content_Type="text/plain")[0], 415)
        self.assertEqual(self.console.ask("POST", "/api/records", Content_Length="2000000")[0], 413)
        for words, told in ((["--listen", "0.0.0.0:0"], b"needs a login"), (["--listen", "8080"], b"HOST:PORT"),
                            (["--login"], b"security.protocol=SASL"),
                            (["-X", "group.id=g"], b"joins no group"), (["--connect", "worker:8083"], b"--connect")):
            done = run("-b", self.broker.bootstrap, "console", *words)
            self.assertEqual(done.returncode, 2, words)
            self.assertIn(told, done.stderr)

        authority = Authority(self.folder / "ca")
        identity = authority.issue("console")
        (self.folder / "tls").write_text(
            f"ssl.key.location={identity.key}\nssl.certificate.location={identity.certificate}\n")
        (self.folder / "users").write_text("ann=right\n")
        console = Console(self.addCleanup, self.broker.bootstrap, "--read-only", "--users", self.folder / "users", "--tls",
                          self.folder / "tls", "--allow-host", "console.example", "--connect", f"http://{self.worker.name}")
        console.tls = ssl.create_default_context(cafile=authority.certificate)
        login = "Basic " + base64.b64encode(b"ann:right").decode()
        for path in ("/", "/api/status"):
            self.assertEqual(console.ask("GET", path)[0], 401)
            self.assertEqual(console.ask("GET", path, Authorization=login, Host="console.example")[0], 200)
        for header in ({}, {"Authorization": login}):
            self.assertEqual(console.ask("GET", "/", Host="evil.example", **header)[0], 403)
        changes = {"connector": "validate create update pause resume restart delete", "record": "produce resend",
                   "topic": "create configure grow empty delete", "group": "reset delete-offsets delete",
                   "acl": "create delete", "user": "create password delete"}
        for route in (f"/api/{kind}/{action}" for kind, actions in changes.items() for action in actions.split()):
            status, body = console.ask("POST", route, {"name": "c"}, Authorization=login)
            self.assertEqual((status, body["error"]["code"]), (403, "read_only"), route)

    def test_a_change_needs_its_name_and_a_preview_that_still_holds(self) -> None:
        def status(route: str, **body: object) -> int:
            return self.console.ask("POST", f"/api/{route}", body)[0]

        self.tool("topic", "create", "replaced", "-p", 1, "-c", "retention.ms=-1")
        old_id = self.console.get("topic/preview", name="replaced")["id"]
        self.assertEqual(status("topic/delete", name="replaced", id=old_id), 400)
        self.assertEqual(status("topic/configure", name="replaced", config={"retention.ms": "1000"}), 400)
        self.assertEqual(status("topic/configure", name="replaced", config={"unclean.leader.election.enable": "true"}), 400)
        self.console.post("topic/delete", name="replaced", id=old_id, confirm="replaced")
        self.assertEqual(status("record/produce", topic="replaced", value="a"), 404)
        self.tool("topic", "create", "replaced", "-p", 1, "-c", "retention.ms=-1")
        self.assertEqual(status("topic/delete", name="replaced", id=old_id, confirm="replaced"), 409)

        records = "".join(f'{{"value": "v", "timestamp": {i}0}}' for i in range(1, 6))
        self.tool("produce", "replaced", "--json", stdin=records)
        for name, options in (("movers", []), ("sharers", ["--share"])):
            self.tool("group", "reset", name, *options, "--topic", "replaced", "--to", 1, "--execute")
            targets = [("time", 25), ("time", 99), ("offset", 99), ("shift", -2 ** 63 + 1), ("shift", 2 ** 63 - 1)]
            previews = [self.console.get("group/preview", name=name, to=to, value=value)["offsets"][0]
                        for to, value in targets]
            self.assertEqual([row["to"] for row in previews], ["2", "5", "5", "0", "5"])
            offsets = [{key: previews[0][key] for key in ("topic", "partition", "from", "to")}]
            twice = [status("group/reset", name=name, offsets=offsets, confirm=name) for _ in range(2)]
            self.assertEqual(twice, [200, 409])
            self.assertEqual(self.console.get("group/offsets", name=name)["offsets"][0]["from"], "2")

    def test_the_registrys_topic_is_kept(self) -> None:
        self.tool("topic", "create", "_schemas", "--if-not-exists")
        preview = self.console.get("topic/preview", name="_schemas")
        for route, more in (("delete", {"id": preview["id"]}), ("empty", {"id": preview["id"], "ends": preview["ends"]}),
                            ("grow", {"partitions": 2})):
            request = {"name": "_schemas", "confirm": "_schemas", **more}
            status, body = self.console.ask("POST", f"/api/topic/{route}", request)
            self.assertEqual((status, "registry" in body["error"]["message"]), (400, True), route)

    def test_a_dead_letter_never_resends_an_unrelated_record_and_gets_the_current_time(self) -> None:
        self.tool("topic", "create", "origin", "letters", "-p", 1, "-c", "retention.ms=-1")
        self.tool("produce", "origin", stdin="unrelated\n")
        for prefix in ("__connect", "__dlq"):
            headers = {f"{prefix}.errors.{name}": text
                       for name, text in (("topic", "origin"), ("partition", "0"), ("offset", "0"))}
            self.tool("produce", "letters", "--json", stdin=json.dumps({"value": None, "headers": headers, "timestamp": 5}))
        statuses = [self.console.ask("POST", "/api/record/resend",
                                     {"topic": "letters", "partition": 0, "offset": offset, "target": "origin"})[0]
                    for offset in ("0", "1")]
        self.assertEqual(statuses, [200, 400])
        first, resent = self.console.post("records", topic="origin")["records"]
        self.assertIsNone(resent["value"])
        self.assertGreaterEqual(int(resent["timestamp_ms"]), int(first["timestamp_ms"]))

    def stored(self, topic: str) -> list[Any]:
        records = [json.loads(line) for line in self.tool("consume", topic, "-e", "--json").splitlines()]
        return sorted(records, key=lambda one: (one["partition"], one["offset"]))

    def test_a_copy_keeps_its_partition_or_needs_a_choice(self) -> None:
        def resend(**more: object) -> tuple[int, Any]:
            request = {"topic": "users", "partition": 4, "offset": "0", "target": "users", **more}
            status, body = self.console.ask("POST", "/api/record/resend", request)
            return status, body["partition"] if status == 200 else body["error"]["code"]

        self.tool("topic", "create", "users", "copies", "-p", 6, "-c", "cleanup.policy=compact")
        self.tool("produce", "users", "-p", 4, "-K", ":", stdin="ada:active\n")
        self.assertEqual([resend(), resend(value="edited")], [(200, 4)] * 2)
        self.assertEqual([resend(target="copies"), resend(key="bob")], [(400, "bad_request")] * 2)
        self.assertEqual(resend(target="copies", target_partition=2), (200, 2))
        self.assertEqual(resend(target="copies", partitioner="librdkafka"), (200, zlib.crc32(b"ada") % 6))
        self.assertEqual([resend(value_format="null"), resend(value_format="null", confirm="users")],
                         [(400, "confirm"), (200, 4)])
        self.assertEqual([(one["key"], one["value"]) for one in self.stored("users")],
                         [("ada", value) for value in ("active", "active", "edited", None)])

    def test_keys_that_look_like_schema_ids_leave_other_records_decoded(self) -> None:
        (self.folder / "text.avsc").write_text('"string"')
        keys = [(1_000_000 + number).to_bytes(5, "big") + b"key" for number in range(150)]
        lines = [json.dumps({"key": {"base64": base64.b64encode(key).decode()}, "value": "v"}) for key in keys]
        self.tool("topic", "create", "numbered", "-p", 1)
        self.tool("produce", "numbered", "--json", "--schema-registry", self.registry, "--value-schema",
                  self.folder / "text.avsc", stdin="\n".join(lines))
        page = self.console.post("records", topic="numbered", limit=500, **{"from": "earliest"})
        self.assertEqual((values(page["records"]), page["warnings"]), (['"v"'] * 150, []))
        page = self.console.post("records", topic="numbered", limit=1, key_format="int64")
        self.assertEqual(page["records"][0]["key"]["text"], str(int.from_bytes(keys[-1], "big")))

    def test_data_is_not_taken_for_a_schema_id_if_a_header_has_one(self) -> None:
        line = {"value": {"base64": base64.b64encode(b"\0\0\0\0\1\4hi").decode()}, "headers": {"__value_schema_id": "x"}}
        self.tool("produce", "headed", "--json", stdin=json.dumps(line))
        value = self.console.post("records", topic="headed", limit=1)["records"][0]["value"]
        self.assertEqual((value["format"], value.get("schema_id")), ("hex", None))
        self.assertIn("A header names the schema", value["error"])

    def test_rows_are_shown_and_searched(self) -> None:
        def found(text: str) -> list[Any]:
            return [one["value"] for one in self.console.post("records", topic="rows", filter=text)["records"]]

        envelope = json.dumps({"schema": {"type": "int32", "name": "io.debezium.time.Date"}, "payload": 1})
        self.tool("topic", "create", "rows", "-p", 1)
        self.tool("produce", "rows", stdin=envelope + "\n" + json.dumps({"name": "Müller"}))
        self.assertEqual([(one["text"], one["row"]["text"]) for one in found("1970-01-02")], [(envelope, "1970-01-02")])
        for text in ("Müller", '  "name": "Müller"', '"name":"M\\u00fcller"'):
            self.assertEqual([one["text"] for one in found(text)], [json.dumps({"name": "Müller"})])

        (self.folder / "day.avsc").write_text('{"type": "int", "logicalType": "date"}')
        self.tool("produce", "rows", "--schema-registry", self.registry, "--value-schema",
                  self.folder / "day.avsc", stdin="2")
        prefix = found("1970-01-03")[0]["schema_id"].to_bytes(5, "big")
        line = {"value": "\6", "headers": [["__value_schema_id", {"base64": base64.b64encode(prefix).decode()}]]}
        self.tool("produce", "rows", "--json", stdin=json.dumps(line))
        self.assertEqual([(one["text"], one.get("error")) for one in found("1970-01-04")], [("06", None)])
        self.assertEqual(self.tool("consume", "rows", "-e", "-o", 2, "--rows", "--schema-registry", self.registry),
                         "1970-01-03\n1970-01-04\n")

    def test_a_guess_is_marked_and_a_registrys_error_concerns_one_id(self) -> None:
        class Registry(http.server.BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                is_known = urlsplit(self.path).path == "/schemas/ids/1"
                body = json.dumps({"schema": '"string"'} if is_known else {"error_code": 50001}).encode()
                self.send_response(200 if is_known else 500)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        registry = http.server.HTTPServer(("127.0.0.1", 0), Registry)
        threading.Thread(target=registry.serve_forever).start()
        self.addCleanup(registry.server_close)
        self.addCleanup(registry.shutdown)
        console = Console(self.addCleanup, self.broker.bootstrap, "--timeout", 60_000, "--schema-registry",
                          f"http://127.0.0.1:{registry.server_port}")
        stored = [base64.b64encode(one).decode() for one in (b"\0\0\0\0\7abc", b"\0\0\0\0\1\4hi", b"text")]
        self.tool("topic", "create", "guessed", "-p", 1)
        self.tool("produce", "guessed", "--json", stdin="".join(json.dumps({"value": {"base64": one}}) for one in stored))

        def shown(**more: object) -> list[Any]:
            page = console.post("records", topic="guessed", **{"from": "earliest"}, **more)
            return [(one["value"]["format"], one["value"].get("guessed"), "error" in one["value"],
                     one["value"].get("base64")) for one in page["records"]]

        self.assertEqual(shown(whole=True),
                         [("hex", True, True, None), ("avro", True, False, stored[1]), ("text", None, False, None)])
        self.assertEqual(shown(value_format="schema"),
                         [("hex", None, True, None), ("avro", None, False, None), ("hex", None, True, None)])

    def test_a_page_of_an_export_is_bounded_by_bytes(self) -> None:
        self.tool("topic", "create", "scans", "-p", 3)
        self.tool("produce", "scans", stdin=("x" * 200_000 + "\n") * 40)
        request = {"topic": "scans", "limit": 500, "whole": True, "from": "earliest"}
        self.assertLess(len(self.console.post("records", **request)["records"]), 15)
        self.assertTrue(values(self.console.pages("newer", **request)) == ["x" * 200_000] * 40)

    def test_a_silent_worker_delays_no_other_route(self) -> None:
        with socket.create_server(("127.0.0.1", 0), backlog=64) as silent:
            silent.settimeout(SECONDS)
            console = Console(self.addCleanup, self.broker.bootstrap, "--timeout", 600_000, "--connect",
                              f"http://127.0.0.1:{silent.getsockname()[1]}")
            for _ in range(8):
                self.addCleanup(console.send("GET", "/api/plugins").close)
            # Those eight, and the sample.
            for _ in range(9):
                self.addCleanup(silent.accept()[0].close)
            self.assertEqual(console.ask("GET", "/api/plugins")[0], 429)
            self.assertIn("Missing the connectors", console.until("pipeline", bool)["warnings"][0])
            self.assertEqual(console.ask("POST", "/api/records", {"topic": "absent"})[0], 404)
            console.stop()


class ThreeNodes(ClusterTest):
    def test_a_dead_node_and_an_unreachable_cluster(self) -> None:
        nodes = self.nodes(properties={"moldau.cores": 1})
        self.start_all(nodes)
        self.create_topic(nodes[0], "copied", "-p", 1, "-r", 3)
        self.create_topic(nodes[0], "single", "-p", 3, "-r", 1)
        # The console is told only of the node that dies.
        console = Console(self.addCleanup, nodes[2].bootstrap, "--timeout", 2000)
        console.until("nodes", lambda it: it["partitions"] == 4 and not it["problems"] and len(it["nodes"]) == 3)

        nodes[2].kill()
        seen = console.until("nodes", lambda it: (it["offline_partitions"], it["under_replicated_partitions"],
                                                  it["nodes"][2]["state"]) == (1, 1, "fenced"))
        self.assertIn("start a node with the same properties, the same address and an empty directory",
                      str(seen["nodes"][2]["problems"]))
        console.until("overview", lambda it: "no spare voter" in str(it["risks"]))
        console.until("topic", lambda it: it["problems"] == ["1 partition is offline."] and it["records"] is None,
                      name="single")
        self.until("a page names the partition that it leaves out",
                   lambda: len(console.ask("POST", "/api/records", {"topic": "single"})[1].get("warnings", [])) == 1)
        console.post("record/produce", topic="copied", value="x")
        self.assertEqual(values(console.post("records", topic="copied")["records"]), ["x"])
        self.assertEqual(console.post("sql", id="count", query="SELECT count(*) FROM copied")["rows"], [["1"]])

        for node in nodes[:2]:
            node.process.send_signal(signal.SIGSTOP)
        console.until("status", lambda it: it["cluster"]["state"] == "unreachable")
        status, body = console.ask("GET", "/api/topics")
        self.assertEqual((status, body["error"]["code"]), (503, "unreachable"))
        for node in nodes[:2]:
            node.process.send_signal(signal.SIGCONT)
        console.until("topics", lambda it: len(it["topics"]) == 2)
