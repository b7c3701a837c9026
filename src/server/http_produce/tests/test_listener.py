"""Producing over HTTP, and the cluster's users at that port and at the schema registry. Needs MOLDAU_BIN."""

import base64
import contextlib
import gzip
import http.client
import json
import shutil
import signal
import socket
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from urllib.parse import urlsplit

from testbed.cluster import ClusterTest
from testbed.node import Node
from testbed.ports import free_ports
from testbed.secured import SecuredNode, password_of
from testbed.tool import run

JSON, V2 = "application/json", "application/vnd.kafka.{}.v2+json".format
AVRO = json.dumps({"type": "record", "name": "Row", "fields": [
    {"name": "raw", "type": "bytes"}, {"name": "note", "type": ["null", "string"]}]})


def basic(user, password=None):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password or password_of(user)}".encode()).decode()}


def ask(url, body=None, content_type=JSON, headers=None, method=None):
    """The status, and the JSON of each line."""
    parts = urlsplit(url)
    with contextlib.closing(http.client.HTTPConnection(parts.netloc, timeout=120)) as connection:
        connection.request(method or ("GET" if body is None else "POST"), f"{parts.path}?{parts.query}".removesuffix("?"),
                           body if body is None or isinstance(body, bytes) else json.dumps(body),
                           {"Content-Type": content_type, **(headers or {})})
        response = connection.getresponse()
        return response.status, *map(json.loads, response.read().splitlines())


def class_folder(test_class):
    folder = Path(tempfile.mkdtemp(prefix="moldau-rest-"))
    test_class.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
    return folder


def records_of(node, topic):
    return [json.loads(line) for line in run("consume", topic, "-e", "--json", bootstrap=node.bootstrap).lines]


class RegistryByDefault(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="moldau-rest-")))

    def test_it_needs_a_login_and_rights_on_a_secured_broker(self):
        cluster = SecuredNode(self.folder, self.addCleanup, {"moldau.schema.registry.acls.enable": None})
        ClusterTest.until("the port is open", lambda: "HTTP producers on" in cluster.node.said())
        cluster.add_user("ann")
        cluster.allow("ann", "Write", "--topic", "shop")
        subject = f"{cluster.registry_url}/subjects/shop-value"
        self.assertEqual(ask(f"{subject}/versions", {"schema": AVRO}, headers=basic("ann"))[0], 200)
        self.assertEqual([ask(subject, headers=login, method="DELETE")[0] for login in ({}, basic("ann"))], [401, 403])

    def open_registry(self, properties):
        *ports, registry = free_ports(3)
        url = f"http://127.0.0.1:{registry}"
        node = self.enterContext(Node("moldau", self.folder, {"moldau.schema.registry.listener": url, **properties}, ports))
        ClusterTest.until("the port is open", lambda: "schema registry on" in node.said())
        return node, url

    def test_it_applies_the_acls_of_the_anonymous_user_on_a_plaintext_broker(self):
        node, url = self.open_registry({
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found": "true"})
        added = run("acl", "add", "ANONYMOUS", "--operation=Write", "--topic=shop", bootstrap=node.bootstrap)
        self.assertEqual(added.code, 0)
        self.assertEqual(ask(f"{url}/subjects/shop-value/versions", {"schema": AVRO})[0], 200)
        self.assertEqual(ask(f"{url}/subjects/shop-value", method="DELETE")[0], 403)

    def test_it_ignores_credentials_on_an_open_broker(self):
        _, url = self.open_registry({})
        self.assertEqual(ask(f"{url}/subjects", headers=basic("stranger")), (200, []))


class OpenNode(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        *ports, rest, registry, admin = free_ports(5)
        cls.url, cls.registry = f"http://127.0.0.1:{rest}", f"http://127.0.0.1:{registry}"
        cls.node = Node("moldau", class_folder(cls), {
            "moldau.rest.listener": cls.url, "moldau.schema.registry.listener": cls.registry, "moldau.admin.port": admin,
            "moldau.cores": 1, "num.partitions": 1}, ports)
        cls.addClassCleanup(cls.node.kill)
        cls.node.start()
        ClusterTest.until("the port is open", lambda: "HTTP producers on" in cls.node.said())

    def tool(self, *words, stdin=""):
        done = run(*words, stdin=stdin, bootstrap=self.node.bootstrap)
        self.assertEqual(done.code, 0, done.err)
        return done

    def test_plain_json_and_raw_bodies_arrive_unchanged(self):
        body = b'{ "id": 9007199254740993, "price": 1.10 }'
        status, done = ask(f"{self.url}/topics/hooks?key=a%20b&header=X-Event", body, headers={"X-Event": "push"})
        self.assertEqual((status, done["partition"], done["offset"]), (200, 0, 0))
        self.assertEqual(ask(f"{self.url}/topics/hooks/raw", b"\xff\0", "image/png")[0], 200)
        first, second = records_of(self.node, "hooks")
        self.assertEqual((first["key"], first["value"], first["headers"]), ("a b", body.decode(), [["X-Event", "push"]]))
        self.assertEqual(second["value"], {"base64": "/wA="})
        self.assertIn("hooks", ask(f"{self.url}/topics")[1])
        self.assertRegex(self.node.http_get("/metrics")[1], r'moldau_rest_requests_total\{status="2xx"\} [1-9]')

    def test_a_raw_body_is_never_taken_for_json(self):
        body = "\x1b[32mINFO\x1b[0m step\n" * 100
        self.assertEqual(ask(f"{self.url}/topics/logs/raw", body.encode(), "text/plain")[0], 200)
        self.assertEqual([one["value"] for one in records_of(self.node, "logs")], [body])
        self.assertEqual(ask(f"{self.url}/topics/raw", b"[" * 100 + b"]" * 100)[0], 400)

    def test_lines_of_text_become_records(self):
        colours = "\x1b[32mINFO" * 100
        body = colours.encode() + b"\r\n\n  caf\xe9 \n{"
        status, *reports = ask(f"{self.url}/topics/text/lines?key=k", body, "text/plain")
        self.assertEqual((status, len(reports)), (200, 3))
        self.assertEqual([(one["key"], one["value"]) for one in records_of(self.node, "text")],
                         [("k", colours), ("k", {"base64": base64.b64encode(b"  caf\xe9 ").decode()}), ("k", "{")])

    def test_a_refusal_names_a_log_shippers_mistake(self):
        for body, cause in ((b'{"log": "caf\xe9"}', "isn't UTF-8"), (b'{"a": 1}\n{"a": 2}', "application/x-ndjson")):
            status, refusal = ask(f"{self.url}/topics/refused", body)
            self.assertEqual(status, 400)
            self.assertIn(cause, refusal["message"])

    def test_gzip_bodies_and_arrays_become_records(self):
        url, zipped = f"{self.url}/topics/shipped", {"Content-Encoding": "gzip"}
        status, *reports = ask(f"{url}?split=array", gzip.compress(b'[{"a": 1.10}, "],", null]\n'), headers=zipped)
        self.assertEqual((status, len(reports)), (200, 3))
        members = gzip.compress(b"1\n") + gzip.compress(b"2\n")
        self.assertEqual(ask(url, members, "application/x-ndjson", zipped)[0], 200)
        self.assertEqual(ask(f"{url}/raw", gzip.compress(b"bytes"), headers=zipped)[0], 200)
        self.assertEqual(ask(url, b"[1, 2]")[0], 200)
        for body, status in ((gzip.compress(b" " * 50_000_000), 413), (gzip.compress(b"[1]")[:-3], 400), (b"[1]", 400),
                             (gzip.compress(b"[" * 100 + b"]" * 100), 400), (gzip.compress(b"{}"), 400)):
            self.assertEqual(ask(f"{url}?split=array", body, headers=zipped)[0], status, body[:50])
        self.assertEqual([one["value"] for one in records_of(self.node, "shipped")],
                         ['{"a": 1.10}', '"],"', "null", "1", "2", "bytes", "[1, 2]"])

    def test_an_open_v3_stream_gets_each_report_at_once(self):
        connection = http.client.HTTPConnection(urlsplit(self.url).netloc, timeout=60)
        self.addCleanup(connection.close)
        connection.putrequest("POST", "/v3/clusters/any/topics/stream/records")
        connection.putheader("Content-Type", JSON)
        connection.putheader("Transfer-Encoding", "chunked")
        connection.endheaders()

        def send(text):
            connection.send(f"{len(text):x}\r\n{text}\r\n".encode())

        values = ['}"\\', *["x" * 900_000] * 6]
        records = [json.dumps({"value": {"type": "STRING", "data": value}}) for value in values]
        send(records[0] + records[1][:10])
        response = connection.getresponse()
        self.assertEqual((response.status, json.loads(response.readline())["offset"]), (200, 0))
        for offset, text in enumerate((records[1][10:], *records[2:]), 1):
            send(text)
            self.assertEqual(json.loads(response.readline())["offset"], offset)
        for text, code in (('{"partition_id": 5}', 40402), (records[0], 200), ("nonsense", 400)):
            send(text)
            self.assertEqual(json.loads(response.readline())["error_code"], code)
        self.assertEqual(response.read(), b"")
        self.assertTrue([one["value"] for one in records_of(self.node, "stream")] == [*values, values[0]])

    def test_keys_get_the_partitions_of_other_producers_also_after_the_topic_grew(self):
        self.tool("topic", "create", "keyed", "-p", 2)
        self.assertEqual(ask(f"{self.url}/topics/keyed/raw", b"first")[0], 200)
        self.tool("topic", "alter", "keyed", "-p", 7)
        keys = [f"key{number}" for number in range(20)]
        records = [{"key": key, "value": "a"} for key in keys]
        status, done = ask(f"{self.url}/topics/keyed", {"records": records}, V2("text"))
        self.assertEqual(status, 200, done)
        self.tool("produce", "keyed", "-K", ":", stdin="".join(f"{key}:tool\n" for key in keys))
        expected = {one["key"]: one["partition"] for one in records_of(self.node, "keyed") if one["value"] == "tool"}
        self.assertEqual([one["partition"] for one in done["offsets"]], [expected[key] for key in keys])

    def test_avro_has_its_own_json_encoding_and_one_wrong_record_writes_none(self):
        good = {"value": {"raw": "abcd\u00ff", "note": {"string": "n"}}}
        status, done = ask(f"{self.url}/topics/rows", {"value_schema": AVRO, "records": [good]}, V2("avro"))
        self.assertEqual(status, 200, done)
        by_id = {"value_schema_id": done["value_schema_id"], "records": [good, {"value": {"raw": 1}}]}
        self.assertEqual(ask(f"{self.url}/topics/rows", by_id, V2("avro"))[1]["error_code"], 42203)
        self.assertEqual(ask(f"{self.url}/topics/others", by_id, V2("avro"))[1]["error_code"], 42205)
        ask(f"{self.registry}/config/others-value", {"alias": "rows-value"}, method="PUT")
        self.assertEqual(ask(f"{self.url}/topics/others", {**by_id, "records": [good]}, V2("avro"))[0], 200)
        status, latest = ask(f"{self.url}/v3/clusters/any/topics/rows/records", {"value": {"data": good["value"]}})
        self.assertEqual((status, latest["offset"], latest["value"]["type"], latest["value"]["schema_version"]),
                         (200, 1, "AVRO", 1))
        lines = self.tool("consume", "rows", "-e", "--value-type", "registry", "--schema-registry", self.registry).lines
        self.assertEqual(list(map(json.loads, lines)), [{"raw": base64.b64encode(b"abcd\xff").decode(), "note": "n"}] * 2)

    def test_v3_reports_each_record(self):
        self.tool("topic", "create", "v3", "-c", "max.message.bytes=2000", "-c", "retention.ms=-1")
        url = f"{self.url}/kafka/v3/clusters/{ask(f'{self.url}/v3/clusters')[1]['data'][0]['cluster_id']}/topics/v3/records"
        good = {"value": {"type": "STRING", "data": "a"}, "timestamp": "2021-02-05T19:14:42Z"}
        large = {"value": {"type": "STRING", "data": "x" * 3000}}
        status, *reports = ask(url, "".join(map(json.dumps, (good, {"partition_id": 1}, large, good))).encode())
        self.assertEqual((status, [one["error_code"] for one in reports]), (413, [200, 40402, 413, 200]))
        self.assertEqual(reports[0]["timestamp"], "2021-02-05T19:14:42.000Z")
        status, batch = ask(f"{url}:batch", {"entries": [{"id": "a", **good}, {"id": "b", "vlaue": 1}]})
        self.assertEqual((status, batch["successes"][0]["offset"], batch["failures"][0]["id"]), (207, 2, "b"))
        self.assertEqual([one["timestamp"] for one in records_of(self.node, "v3")], [1612552482000] * 3)

    def test_a_record_above_the_topics_limit_costs_only_itself(self):
        self.tool("topic", "create", "small", "-c", "max.message.bytes=2000")
        url, long = f"{self.url}/topics/small", "x" * 1931
        status, done = ask(url, {"records": [{"value": value} for value in ("a", long, long[1:])]}, V2("text"))
        self.assertEqual((status, [one["offset"] for one in done["offsets"]]), (200, [0, None, 1]))
        status, *reports = ask(f"{url}/lines", f"{long}\nb".encode())
        self.assertEqual((status, [one.get("error_code") for one in reports]), (200, [413, None]))
        self.assertEqual([ask(f"{url}/{route}", long.encode())[0] for route in ("lines", "raw")], [422, 413])
        self.assertEqual([one["value"] for one in records_of(self.node, "small")], ["a", long[1:], "b"])
        self.tool("topic", "create", "smaller", "-c", "max.message.bytes=1000")
        self.assertEqual(ask(f"{url}er/lines", f"{long}\nb".encode())[0], 200)
        for topic, count, first in (("small", 2, 3), ("smaller", 1, 2)):
            self.assertIn(f'\nmoldau_rest_dropped_records_total{{topic="{topic}"}} {count}\n',
                          self.node.http_get("/metrics")[1])
            self.assertIn(f"refused 1 of the {first} records of an HTTP request for the topic {topic} ", self.node.said())

    def test_a_refused_line_is_stored_as_a_dead_letter(self):
        long = "x" * 2_000_000
        status, *reports = ask(f"{self.url}/topics/weblog/lines?key=web", f"a\n{long}\nb".encode())
        self.assertEqual((status, [one.get("error_code") for one in reports]), (200, [None, 413, None]))
        self.assertIn("stored in the topic http-dlq.weblog", reports[1]["message"])
        self.assertEqual([one["value"] for one in records_of(self.node, "weblog")], ["a", "b"])
        letter, = records_of(self.node, "http-dlq.weblog")
        headers = dict(letter["headers"])
        self.assertEqual((letter["key"], letter["value"] == long, headers["__http.errors.topic"]), ("web", True, "weblog"))
        self.assertIn("max.message.bytes", headers["__http.errors.message"])

    def test_nothing_is_written_if_a_dead_letter_cannot_be_stored(self):
        self.tool("topic", "create", "narrow", "http-dlq.narrow", "-c", "max.message.bytes=1000")
        status, refusal = ask(f"{self.url}/topics/narrow/lines", b"a\n" + b"x" * 2000)
        self.assertEqual(status, 422)
        self.assertIn("can't be stored in the topic http-dlq.narrow", refusal["message"])
        self.assertEqual(records_of(self.node, "narrow"), [])

    def test_concurrent_batches_with_a_large_header_are_written_whole_or_not_at_all(self):
        self.tool("topic", "create", "wide", "-p", 1)
        url = f"{self.url}/topics/wide/lines?header=X-Wide"
        with ThreadPoolExecutor(4) as pool:
            sent = list(pool.map(lambda _: ask(url, b"ok\n" * 2000, headers={"X-Wide": "w" * 8000}), range(4)))
        outcomes = {(status, sum("offset" in one for one in reports)) for status, *reports in sent}
        self.assertIn((200, 2000), outcomes)
        self.assertLessEqual(outcomes, {(200, 2000), (503, 0)})

    def test_the_key_and_headers_of_a_url_go_to_each_of_many_lines(self):
        query = "key=web-01.example.org&header=Host&header=User-Agent&header=Content-Type"
        status, *reports = ask(f"{self.url}/topics/tagged/lines?{query}", b"ok\n" * 50_000)
        self.assertEqual((status, len(reports), reports[-1]["offset"]), (200, 50_000, 49_999))

    def test_batches_of_many_short_lines_are_taken_one_after_another(self):
        for first in (0, 70_000):
            status, *reports = ask(f"{self.url}/topics/short/lines", b"ok\n" * 70_000)
            self.assertEqual((status, len(reports), reports[-1].get("offset")), (200, 70_000, first + 69_999))

    def test_the_registry_names_its_cluster(self):
        cluster_id = ask(f"{self.url}/v3/clusters")[1]["data"][0]["cluster_id"]
        self.assertEqual(ask(f"{self.registry}/v1/metadata/id")[1]["scope"]["clusters"]["kafka-cluster"], cluster_id)

    def test_a_log_shippers_chunk_is_taken_whole(self):
        records = [{"value": {f"f{field}": number for field in range(12)}} for number in range(14_000)]
        status, done = ask(f"{self.url}/topics/chunks", {"records": records}, V2("json"))
        self.assertEqual((status, [one["offset"] for one in done["offsets"]]), (200, list(range(14_000))))

    def test_a_page_that_points_its_name_at_loopback_is_refused(self):
        page = {"Host": "rebound.example:8081"}
        for url in (f"{self.url}/topics", f"{self.registry}/subjects"):
            self.assertEqual(ask(url, headers=page)[0], 403)
            for own in ("localhost:8081", "[::1]:8081", socket.gethostname()):
                self.assertEqual(ask(url, headers={"Host": own})[0], 200)
        admin_port = self.node.properties["moldau.admin.port"]
        for host, status in ((page["Host"], 403), ("localhost:9464", 200)):
            with contextlib.closing(http.client.HTTPConnection(f"127.0.0.1:{admin_port}", timeout=120)) as connection:
                connection.request("GET", "/metrics", headers={"Host": host})
                self.assertEqual(connection.getresponse().status, status)
        page["Origin"] = "http://rebound.example:8081"
        self.assertEqual(ask(f"{self.registry}/subjects", headers=page | basic("stranger"))[0], 403)
        self.assertEqual(ask(f"{self.registry}/subjects/rebound/versions", {"schema": AVRO}, headers=page)[0], 403)
        self.assertEqual(ask(f"{self.url}/topics/rebound", {}, headers=page)[0], 403)

    def test_a_webhook_may_come_through_a_proxy_with_another_name(self):
        self.assertEqual(ask(f"{self.url}/topics/proxied", {}, headers={"Host": "hooks.example"})[0], 200)

    def test_the_guard(self):
        url = f"{self.url}/topics/guarded"
        self.assertEqual(ask(url, {}, headers={"Origin": self.url})[0], 403)
        self.assertEqual(ask(url, {}, headers={"Content-Encoding": "br"})[0], 415)
        self.assertEqual(ask(url, {}, headers=basic("nobody"))[0], 401)
        self.assertEqual(ask(url, b"", headers={"Content-Length": "5000000"})[0], 413)
        self.assertEqual(ask(url, b"[" * 100 + b"]" * 100)[0], 400)
        for topic in ("__consumer_offsets", "_schemas"):
            self.assertEqual(ask(f"{self.url}/topics/{topic}", {})[0], 403)
        self.assertEqual(ask(f"{self.url}/topics/a%20b", {})[0], 400)
        self.assertNotIn("guarded", self.tool("topic", "list").out)


class SecuredPorts(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.cluster = cluster = SecuredNode(class_folder(cls), cls.addClassCleanup)
        cls.url, cls.registry = cluster.rest_url, cluster.registry_url
        for name in ("writer", "reader", "stranger"):
            cluster.add_user(name)
        cluster.allow("writer", "Write", "--topic", "shop", "--prefix")
        cluster.allow("reader", "Read", "--topic", "shop")
        cluster.tool("topic", "create", "shop")

    def test_a_request_with_a_login_may_have_any_host_name(self):
        for url in (f"{self.url}/topics", f"{self.registry}/subjects"):
            self.assertEqual(ask(url, headers={"Host": "proxy.example"})[0], 401)
            self.assertEqual(ask(url, headers={"Host": "proxy.example"} | basic("reader"))[0], 200)

    def test_a_producer_needs_a_login_and_the_right_to_write(self):
        url, provider = f"{self.url}/topics/shop", self.cluster.provider
        for headers, status in (({}, 401), (basic("writer", "wrong"), 401), (basic("nobody", password_of("reader")), 401),
                                (basic("reader"), 403), (basic("writer"), 200),
                                ({"Authorization": f"Bearer {provider.token('writer')}"}, 200),
                                ({"Authorization": f"Bearer {provider.token('reader')}"}, 403),
                                ({"Authorization": f"Bearer {provider.token('writer', 'another')}"}, 401)):
            self.assertEqual(ask(url, {}, headers=headers)[0], status, headers)
        self.assertEqual(len(records_of(self.cluster.node, "shop")), 2)
        self.assertEqual(ask(f"{self.url}/topics/shop-new", {}, headers=basic("writer"))[0], 404)
        self.assertEqual(ask(f"{self.url}/topics", headers=basic("stranger"))[1], [])

    def test_a_changed_password_a_denied_host_and_a_quota_apply_at_once(self):
        self.cluster.add_user("hook")
        self.cluster.allow("hook", "Write Create", "--topic", "hooks")
        url = f"{self.url}/topics/hooks/raw"
        self.assertEqual(ask(url, b"a", headers=basic("hook"))[0], 200)
        self.cluster.tool("user", "set", "hook", stdin="new\n")
        self.assertEqual([ask(url, b"a", headers=login)[0] for login in (basic("hook"), basic("hook", "new"))], [401, 200])
        self.cluster.tool("quota", "set", "--user", "hook", "producer_byte_rate=10")
        self.assertEqual([ask(url, b"a" * 100_000, headers=basic("hook", "new"))[0] for _ in range(2)], [200, 429])
        self.cluster.tool("acl", "add", "hook", "--deny", "--operation", "Write", "--topic", "hooks", "--host", "127.0.0.1")
        self.assertEqual(ask(url, b"a", headers=basic("hook", "new"))[0], 403)

    def test_a_subject_has_the_acls_of_its_topic(self):
        def status(user, method, path, body=None):
            return ask(self.registry + path, body, headers=basic(user), method=method)[0]

        def register(user, subject, schema, **more):
            return ask(f"{self.registry}/subjects/{subject}/versions", {"schema": schema, **more}, headers=basic(user))

        self.assertEqual(ask(f"{self.registry}/subjects")[0], 401)
        self.assertEqual(register("reader", "shop-value", AVRO)[0], 403)
        self.assertEqual(register("writer", "shop.row", AVRO)[0], 200)
        outer = json.dumps({"type": "array", "items": "Row"})
        own_id = register("writer", "shop-value", outer,
                          references=[{"name": "Row", "subject": "shop.row", "version": 1}])[1]["id"]
        self.cluster.schema_tool("schema", "register", "secret-value", "-", "--type", "avro",
                                 stdin=AVRO.replace("raw", "pin"))
        stealing = [{"name": "Row", "subject": "secret-value", "version": 1}]
        self.assertEqual(register("writer", "shop-copy", outer, references=stealing)[0], 403)

        for user, listed in (("reader", ["shop-value"]), ("stranger", [])):
            self.assertEqual(ask(f"{self.registry}/subjects", headers=basic(user))[1], listed)
            self.assertEqual([one["subject"] for one in ask(f"{self.registry}/schemas", headers=basic(user))[1]], listed)
        for path in (f"/schemas/ids/{own_id}", f"/schemas/ids/{own_id}/versions", "/subjects/shop-value/versions/latest",
                     "/subjects/:.:shop-value/versions", "/subjects/shop.row/versions/1",
                     "/config/shop-value?defaultToGlobal=true"):
            self.assertEqual([status(user, "GET", path) for user in ("reader", "stranger")], [200, 403], path)
        self.assertEqual(status("reader", "GET", f"/schemas/ids/{own_id + 1}"), 403)
        changes = (("PUT", "/config/shop-value", {"compatibility": "FULL"}), ("DELETE", "/subjects/shop-value", None))
        for change in (*changes, ("PUT", "/config", {"compatibility": "NONE"}),
                       ("PUT", "/mode/shop-x", {"mode": "IMPORT"})):
            self.assertEqual(status("writer", *change), 403, change)
        self.cluster.allow("stranger", "AlterConfigs Delete", "--topic", "shop")
        self.assertEqual([status("stranger", *change) for change in changes], [200, 200])
        self.cluster.tool("acl", "remove", "stranger", "--all")
        self.assertIn('"stranger" at 127.0.0.1 changed the schema registry: DELETE "/subjects/shop-value"',
                      self.cluster.node.said())
        self.assertRegex(self.cluster.node.http_get("/metrics")[1], r'moldau_registry_requests_total\{status="4xx"\} [1-9]')

    def test_a_protobuf_import_can_be_granted_and_looked_up(self):
        def post(user, path, text, **more):
            return ask(f"{self.registry}/subjects/{path}", {"schemaType": "PROTOBUF", "schema": text, **more},
                       headers=basic(user))[0]

        for user, topic in (("payer", "pay"), ("owner", "pay"), ("owner", "acme_money.proto")):
            self.cluster.add_user(user)
            self.cluster.allow(user, "Write", "--topic", topic)
        money = 'syntax = "proto3"; message Money { int64 cents = 1; }'
        self.assertEqual([post(user, "acme%2Fmoney.proto/versions", money) for user in ("payer", "owner")], [403, 200])
        self.assertEqual(post("payer", "acme%2Fmoney.proto", money), 403)
        pay = 'syntax = "proto3"; import "acme/money.proto"; message Pay { Money sum = 1; }'
        references = [{"name": "acme/money.proto", "subject": "acme/money.proto", "version": 1}]
        self.assertEqual(post("owner", "pay-value/versions", pay, references=references), 200)
        self.assertEqual(post("payer", "acme%2Fmoney.proto", money), 200)


class ThreeNodes(ClusterTest):
    def test_only_replicated_records_are_acknowledged_and_a_failover_loses_none(self):
        nodes = self.nodes()
        front, url = nodes[0], f"http://127.0.0.1:{self.spare_ports[0]}"
        front.properties |= {"moldau.rest.listener": url, "moldau.rest.timeout.ms": 10_000}
        front.write_config()
        self.start_all(nodes)
        self.create_topic(front, "events", "-p", 3, "-r", 3, "-c", "min.insync.replicas=2")

        def send(number):
            if number == 100:
                nodes[2].kill()
            return ask(f"{url}/topics/events?key={number}", number)

        with ThreadPoolExecutor(8) as pool:
            responses = list(pool.map(send, range(200)))
        stored = {(one["partition"], one["offset"]): int(one["value"]) for one in records_of(front, "events")}
        acknowledged = {(done["partition"], done["offset"]): number
                        for number, (status, done) in enumerate(responses) if status == 200}
        self.assertEqual(acknowledged.items() - stored.items(), set())
        self.assertEqual(len(set(stored.values())), len(stored), "a record was written twice")
        self.until("records are taken again", lambda: all(send(number)[0] == 200 for number in range(200, 210)))

        nodes[1].process.send_signal(signal.SIGSTOP)
        status, refusal = ask(f"{url}/topics/events", "unreplicated")
        self.assertEqual((status, refusal["error_code"]), (500, 50003))
        nodes[1].process.send_signal(signal.SIGCONT)
        self.assertEqual(front.stop(), 0, front.log_tail())
