"""The MongoDB connectors through kills, elections and a lost oplog, with the guide's files."""

import contextlib
import itertools
import json
import shutil
import tempfile
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from rig import AS_TEXT, Rig
from testbed import certificates
from testbed.guide import example
from testbed.process import write_properties
from testbed.servers.mongodb import MongoDb, driver
from testbed.tool import against, run
from testbed.waiting import wait_until
from testbed.worker import Worker

INSERTS = {"writemodel.strategy": "com.mongodb.kafka.connect.sink.writemodel.strategy.InsertOneDefaultStrategy"}
# A killed member of a group would otherwise keep its partitions until its session ends.
QUICK_REJOIN = {"consumer.override.group.instance.id": "one"}


class MongoTest(unittest.TestCase):
    server_options = ()

    @classmethod
    def make_server(cls, name, *options):
        server = MongoDb(cls.folder / name, *options)
        cls.addClassCleanup(server.remove)
        return server

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-mongodb-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.start_servers()

    @classmethod
    def start_servers(cls):
        cls.server = cls.make_server("mongodb", *cls.server_options).start().initiate()

    def setUp(self):
        self.rig = Rig(Path(tempfile.mkdtemp(dir=self.folder)))
        self.addCleanup(self.rig.close)
        for name in ("shop", "archive"):
            self.server.client.drop_database(name)

    @property
    def orders(self):
        return self.server.client.shop.orders

    def source(self, more=None):
        return example("mongodb.md", "orders-source.properties") | {"connection.uri": self.server.uri} | (more or {})

    def sink(self, more=None):
        return example("mongodb.md", "orders-sink.properties") | {"connection.uri": self.server.uri} | (more or {})

    def plain_sink(self, more=None):
        return self.sink({"change.data.capture.handler": None, "topics": "plain"} | (more or {}))

    def debezium(self, more=None):
        config = example("mongodb.md", "orders-debezium.properties")
        return config | {"mongodb.connection.string": self.server.uri} | (more or {})

    def ids(self, topic="mongo.shop.orders"):
        return [json.loads(one["key"])["_id"] for one in self.rig.records(topic)]

    def await_position(self, name):
        self.rig.until("the position is stored", lambda: any(not one.keys() & {"copy", "initsync"}
                                                             for one in self.rig.offsets(name)), name)

    def await_equal_copy(self, *running):
        def stored(collection):
            return [driver("bson").encode(one) for one in collection.find().sort("_id")]

        expected = stored(self.orders)
        self.rig.until("the copy equals the original",
                       lambda: stored(self.server.client.archive.orders) == expected, *running)

    def fail_commands(self, mode, **data):
        self.server.client.admin.command("configureFailPoint", "failCommand", mode=mode, data={"appName": "moldau"} | data)
        self.addCleanup(self.server.client.admin.command, "configureFailPoint", "failCommand", mode="off")

    def named_uri(self):
        return {"connection.uri": f"{self.server.uri}&appName=moldau"}

    @contextlib.contextmanager
    def changing_orders(self):
        """Inserts, updates, shortens and deletes in the background."""
        stop, orders = threading.Event(), driver().MongoClient(self.server.uri).shop.orders

        def change():
            for number in itertools.count():
                orders.insert_one({"_id": f"new {number}", "lines": [f"line number {n}" for n in range(20)]})
                orders.update_one({"_id": number % 2000}, {"$inc": {"count": 1}, "$unset": {"note": 1}})
                orders.update_one({"_id": f"new {number}"}, [{"$set": {"lines": {"$slice": ["$lines", 19]}}}])
                orders.delete_one({"_id": 2999 - number % 1000})
                if stop.wait(0.02):
                    return

        with ThreadPoolExecutor(1) as pool, orders.database.client:
            changes = pool.submit(change)
            try:
                yield
            finally:
                stop.set()
            changes.result()


class OneServer(MongoTest):
    def check_kills(self, source, sink):
        self.orders.insert_many({"_id": number, "note": "x"} for number in range(3000))

        def progress():
            changed = [{name: {"$exists": True}} for name in ("count", "lines")]
            return self.server.client.archive.orders.count_documents({"$or": changed})

        with self.changing_orders():
            for _ in range(4):
                before = progress()
                self.rig.start_worker(source=source, sink=sink)
                self.rig.until("more has arrived", lambda before=before: progress() > before, "source", "sink")
                self.rig.worker.kill()
        self.rig.start_worker(source=source, sink=sink)
        self.await_equal_copy("source", "sink")

    def test_a_collection_is_copied_exactly_through_kills(self):
        self.check_kills(self.source({"poll.max.batch.size": 20}), self.sink(QUICK_REJOIN))

    def test_a_collection_is_copied_exactly_through_kills_with_debeziums_partial_updates(self):
        handler = "com.mongodb.kafka.connect.sink.cdc.debezium.mongodb.ChangeStreamHandler"
        self.check_kills(self.debezium({"max.batch.size": 20, "capture.mode": "change_streams", "topic.prefix": "mongo"}),
                         self.sink({"change.data.capture.handler": handler} | QUICK_REJOIN))

    def test_an_interrupted_copy_resumes_after_ids_of_any_type(self):
        ids = [1, 2.5, 3, "a", "b", {"k": 1}, {"k": 2}, False, True]
        self.orders.insert_many({"_id": one} for one in reversed(ids))
        self.fail_commands("alwaysOn", failCommands=["getMore"], namespace="shop.orders", errorCode=43)
        self.rig.start_worker(source=self.source(self.named_uri() | {"batch.size": 2}))
        self.await_position("source")
        self.assertEqual(ids, self.ids())
        self.assertGreaterEqual(self.rig.worker.log_text().count("code 43"), len(ids) - 2)

    def test_exactly_once_repeats_nothing_through_kills(self):
        self.orders.insert_many({"_id": number} for number in range(1500))
        plain = self.rig.worker
        self.rig.worker = Worker("moldau", plain.folder, self.rig.broker.bootstrap, plain.port, "once",
                                 self.rig.properties | {"exactly.once.source.support": "enabled",
                                                        "session.timeout.ms": 1000, "heartbeat.interval.ms": 200})
        self.rig.start_worker()
        self.rig.worker.create("orders-source",
                               self.source({"exactly.once.support": "required", "poll.max.batch.size": 10}))
        for count in (100, 1600):
            self.rig.until("some have arrived", lambda count=count: len(self.ids()) > count, "orders-source")
            self.rig.worker.kill()
            if count == 100:
                self.orders.insert_many({"_id": -number} for number in range(1, 1001))
            self.rig.start_worker()
        self.rig.until("all have arrived", lambda: -1000 in self.ids(), "orders-source")
        self.assertEqual([*range(1500), *range(-1, -1001, -1)], self.ids())

    def test_a_kill_before_the_first_event_and_a_dropped_collection_lose_nothing(self):
        source = self.source({"startup.mode": "latest"})
        self.rig.start_worker(source=source)
        self.await_position("source")
        self.rig.worker.kill()
        self.orders.insert_one({"_id": 1})
        self.orders.drop()
        self.orders.insert_one({"_id": 2})
        self.rig.start_worker(source=source)
        self.rig.until("the new collection is followed", lambda: 2 in self.ids(), "source")
        self.assertEqual(0, self.rig.worker.stop())
        self.orders.insert_one({"_id": 3})
        self.rig.start_worker(source=source)
        self.rig.until("the last has arrived", lambda: 3 in self.ids(), "source")
        self.assertEqual(["insert", "drop", "insert", "insert"],
                         [json.loads(one["value"])["operationType"] for one in self.rig.records("mongo.shop.orders")])

    def test_another_replica_set_fails_the_task_unless_a_new_copy_is_wanted(self):
        other = self.make_server("other").start().initiate()
        other.client.shop.orders.insert_one({"_id": 7})
        connectors = {"source": self.source({"offset.partition.name": "orders"}),
                      "needed": self.debezium({"snapshot.mode": "when_needed", "topic.prefix": "needed"})}
        self.rig.start_worker(**connectors)
        for name in connectors:
            self.await_position(name)
        self.assertEqual(0, self.rig.worker.stop())
        self.rig.start_worker(source=connectors["source"] | {"connection.uri": other.uri},
                              needed=connectors["needed"] | {"mongodb.connection.string": other.uri})
        self.assertIn("from another replica set", self.rig.await_failure("source"))
        self.rig.until("the document is copied", lambda: self.rig.records("needed.shop.orders"), "needed")

    def test_a_restore_of_the_disk_fails_the_task_unless_a_new_copy_is_wanted(self):
        server = self.make_server("restored").start().initiate()

        def restart(between):
            server.close_client()
            server.stop()
            between()
            server.start().await_primary()

        connectors = {"source": self.source({"connection.uri": server.uri, "heartbeat.interval.ms": 100}),
                      "needed": self.debezium({"mongodb.connection.string": server.uri, "snapshot.mode": "when_needed"})}
        restart(lambda: shutil.copytree(server.folder, self.folder / "backup"))
        self.rig.start_worker(**connectors)
        for name in connectors:
            self.await_position(name)
        server.client.shop.orders.insert_one({"_id": 1})
        self.rig.until("the document has arrived", lambda: self.ids() and self.rig.records("dbz.shop.orders"), *connectors)
        stored = self.rig.offsets("source")
        server.client.shop.other.insert_one({})
        self.rig.until("the token has passed the event", lambda: self.rig.offsets("source") != stored, "source")
        connectors["copied"] = self.debezium({"mongodb.connection.string": server.uri, "topic.prefix": "copied"})
        self.rig.worker.create("copied", connectors["copied"] | {"name": "copied"})
        self.await_position("copied")
        self.assertEqual(0, self.rig.worker.stop())
        restart(lambda: (shutil.rmtree(server.folder), shutil.move(self.folder / "backup", server.folder)))
        server.client.shop.orders.insert_one({"_id": 2})
        self.rig.start_worker(**connectors)
        self.assertIn("lacks the last change", self.rig.await_failure("source"))
        self.assertIn("lacks an entry", self.rig.await_failure("copied"))
        self.rig.until("the document is copied", lambda: len(self.rig.records("dbz.shop.orders")) > 1, "needed")
        self.assertEqual("r", json.loads(self.rig.records("dbz.shop.orders")[1]["value"])["op"])

    def test_a_replaced_or_dropped_collection_is_reported_and_followed(self):
        self.orders.insert_one({"_id": 1})
        scoped = {"topic.prefix": "scoped", "capture.scope": "collection", "capture.target": "shop.orders"}
        self.rig.start_worker(debezium=self.debezium(), scoped=self.debezium(scoped))
        for name in ("debezium", "scoped"):
            self.await_position(name)
        self.orders.aggregate([{"$set": {"n": 1}}, {"$out": "orders"}])
        self.server.client.drop_database("shop")
        self.orders.insert_one({"_id": 2})
        self.rig.until("the new collection is followed", lambda: all(
            len(self.rig.records(f"{prefix}.shop.orders")) == 2 for prefix in ("dbz", "scoped")), "debezium", "scoped")
        log = self.rig.worker.log_text()
        self.assertEqual([2, 2, 4], [log.count(f"The collection {one}") for one in (
            "shop.orders was replaced", "shop.orders was dropped", "")])

    def test_a_start_time_is_honoured_and_heartbeats_follow(self):
        self.orders.insert_one({"_id": 1})
        at = self.server.client.shop.command("insert", "orders", documents=[{"_id": 2}])["operationTime"]
        self.rig.start_worker(source=self.source({
            "startup.mode": "timestamp", "heartbeat.interval.ms": 100,
            "startup.mode.timestamp.start.at.operation.time": json.dumps({"$timestamp": {"t": at.time, "i": at.inc}})}))
        self.rig.until("a heartbeat has come", lambda: self.rig.records("__mongodb_heartbeats") and self.ids(), "source")
        self.assertEqual([2], self.ids())

    def test_a_document_that_misses_the_schema_fails_the_task_or_becomes_a_dead_letter(self):
        self.orders.insert_many([{"_id": 1, "n": 1}, {"_id": 2, "n": 2 ** 40}, {"_id": 3, "n": 3}])
        typed = {"publish.full.document.only": "true", "output.format.value": "schema",
                 "output.schema.value": '{"type": "record", "name": "r", "fields": [{"name": "n", "type": "int"}]}'}
        self.rig.start_worker(strict=self.source(typed), lenient=self.source(typed | {
            "topic.prefix": "lenient", "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead"}))
        self.assertIn('{"_id": 2}', self.rig.await_failure("strict"))
        self.await_position("lenient")
        self.assertEqual(([1], [1, 3], [2]), (self.ids(), self.ids("lenient.shop.orders"), self.ids("dead")))

    def test_an_oversized_document_is_logged_or_fails_the_task_that_wants_dead_letters(self):
        self.orders.insert_many([{"_id": 1, "text": "x" * 2_000_000}, {"_id": 2}])
        lenient = {"errors.tolerance": "all"}
        self.rig.start_worker(skipping=self.source(lenient), keeping=self.source(lenient | {
            "topic.prefix": "keeping", "errors.deadletterqueue.topic.name": "dead"}))
        self.assertIn("max.request.size", self.rig.await_failure("keeping"))
        self.await_position("skipping")
        self.assertEqual([2], self.ids())
        self.assertIn("skipped a record that can't be sent to topic mongo.shop.orders", self.rig.worker.log_text())

    def test_a_partial_update_of_a_dotted_name_never_changes_the_nested_field(self):
        original = {"_id": 1, "a.b": 1, "a": {"b": 2}, "pad": "x" * 300}
        self.orders.insert_one(original)
        self.rig.start_worker(source=self.source({"change.stream.full.document": "default"}), sink=self.sink(),
                              debezium=self.debezium({"capture.mode": "change_streams"}))
        for name in ("source", "debezium"):
            self.await_position(name)
        self.await_equal_copy("sink")
        self.orders.create_index("a")
        self.orders.update_one({}, [{"$replaceWith": {"$setField": {"field": "a.b", "input": "$$ROOT", "value": 9}}}])
        for name in ("sink", "debezium"):
            self.assertIn("a dot in its name", self.rig.await_failure(name))
        self.assertEqual(original, self.server.client.archive.orders.find_one())
        self.assertEqual([1, 1], self.ids())

    def test_a_server_without_expanded_events_is_followed_with_a_warning(self):
        self.fail_commands({"times": 1}, failCommands=["aggregate"], errorCode=40415)
        self.rig.start_worker(source=self.source(self.named_uri() | {"change.stream.full.document": "default",
                                                                     "startup.mode": "latest"}))
        self.await_position("source")
        self.orders.insert_one({"_id": 1})
        self.rig.until("the document has arrived", self.ids, "source")
        self.assertIn("refuses showExpandedEvents", self.rig.worker.log_text())

    def test_a_write_without_a_response_is_applied_once(self):
        self.rig.produce("plain", [(None, json.dumps({"n": number})) for number in range(100)])
        self.fail_commands({"times": 2}, failCommands=["insert"], writeConcernError={"code": 91, "errmsg": "shutdown"})
        self.rig.start_worker(sink=self.plain_sink(INSERTS | self.named_uri()))
        self.rig.await_commit("sink", 100)
        self.assertIn("code 91", self.rig.worker.log_text())
        self.assertEqual(list(range(100)), sorted(one["n"] for one in self.server.client.archive.orders.find()))

    def test_only_refused_documents_become_dead_letters(self):
        archive = self.server.client.archive
        for name in ("ordered", "unordered", "strict"):
            archive.create_collection(name, validator={"n": {"$gte": 0}})
            archive[name].insert_many([{"_id": 1, "n": 1}, {"_id": 2, "n": 9}])
        texts = ['{"_id": 1, "n": 1}', '{"_id": 2, "n": 2}', '{"_id": 3, "n": -3}', "no JSON", None,
                 '{"a": ' * 220 + "1" + "}" * 220, '{"_id": 4, "n": 4}']
        self.rig.produce("plain", [("key", text) for text in texts])
        self.rig.start_worker(strict=self.plain_sink({"collection": "strict"}), **{name: self.plain_sink(INSERTS | {
            "collection": name, "bulk.write.ordered": name == "ordered", "errors.tolerance": "all",
            "errors.deadletterqueue.topic.name": name, "errors.deadletterqueue.topic.replication.factor": 1})
            for name in ("ordered", "unordered")})
        self.assertIn("plain-0 at offset 3", self.rig.await_failure("strict"))
        for name in ("ordered", "unordered"):
            self.rig.await_commit(name, len(texts))
            self.assertCountEqual(texts[1:6], [one["value"] for one in self.rig.records(name)])
            self.assertEqual([1, 9, 4], [one["n"] for one in archive[name].find()])

    def test_a_document_that_the_server_refuses_with_a_rare_code_is_a_dead_letter_but_a_view_is_not(self):
        archive = self.server.client.archive
        archive.orders.create_index([("note", "text")])
        archive.create_collection("shown", viewOn="orders")
        texts = ['{"_id": 1, "note": "a", "language": "klingon"}', '{"_id": 2, "note": "b"}']
        self.rig.produce("plain", [("key", text) for text in texts])
        self.rig.start_worker(**{name: self.plain_sink({
            "collection": name, "errors.tolerance": "all", "errors.deadletterqueue.topic.name": name,
            "errors.deadletterqueue.topic.replication.factor": 1}) for name in ("orders", "shown")})
        self.rig.await_commit("orders", 2)
        self.assertEqual(texts[:1], [one["value"] for one in self.rig.records("orders")])
        self.assertEqual(["b"], [one["note"] for one in archive.orders.find()])
        self.assertIn("is a view", self.rig.await_failure("shown"))

    def test_one_update_may_shorten_an_array_and_an_array_inside_it(self):
        self.server.client.archive.orders.insert_one({"_id": 1, "a": [{"b": [1, 2, 3]}, 4]})
        shortened = [{"field": "a", "newSize": 1}, {"field": "a.0.b", "newSize": 2}]
        self.rig.produce("mongo.shop.orders", [("{}", json.dumps({
            "operationType": "update", "documentKey": {"_id": 1},
            "updateDescription": {"updatedFields": {}, "removedFields": [], "truncatedArrays": shortened}}))])
        self.rig.start_worker(sink=self.sink())
        self.rig.await_commit("sink", 1)
        self.assertEqual([{"b": [1, 2]}], self.server.client.archive.orders.find_one()["a"])

    def test_a_narrower_filter_continues_after_the_event_that_it_hides(self):
        everything = self.source({"collection": None, "startup.mode": "latest"})
        self.rig.start_worker(source=everything)
        self.await_position("source")
        shop = self.server.client.shop
        with shop.watch() as stream, self.server.client.start_session() as session:
            with session.start_transaction():
                for collection, number in ((shop.orders, 1), (shop.clicks, 2), (shop.orders, 3)):
                    collection.insert_one({"_id": number}, session=session)
            token = next(one["_id"] for one in stream if one["ns"]["coll"] == "clicks")
        self.rig.until("all has arrived", lambda: self.ids() == [1, 3], "source")
        self.rig.worker.ask("PUT", "/connectors/source/stop")
        self.rig.until("the task has stopped", lambda: not self.rig.task("source"))
        stored, = self.rig.worker.ask("GET", "/connectors/source/offsets").json["offsets"]
        stored["offset"] = {"_id": json.dumps(token)}
        self.assertEqual(200, self.rig.worker.ask("PATCH", "/connectors/source/offsets", {"offsets": [stored]}).status)
        self.assertEqual(0, self.rig.worker.stop())
        self.rig.start_worker(source=everything | {"pipeline": '[{"$match": {"ns.coll": "orders"}}]'})
        self.orders.insert_one({"_id": 4})
        self.rig.until("the stream continues", lambda: 4 in self.ids(), "source")
        self.assertEqual([1, 3, 3, 4], self.ids())
        self.assertIn("continuing after that event", self.rig.worker.log_text())

    def test_memory_is_bounded(self):
        def fill(start):
            for number in range(start, start + 1500, 100):
                self.orders.insert_many({"_id": one, "text": "x" * 100_000} for one in range(number, number + 100))

        fill(0)
        squeezed = {"producer.override.compression.type": "lz4", "producer.override.buffer.memory": 4_000_000}
        self.rig.start_worker(source=self.source(squeezed))
        self.await_position("source")
        self.assertEqual(0, self.rig.worker.stop())
        fill(1500)
        self.rig.start_worker()
        before = self.rig.worker.memory_mb("VmHWM")
        self.rig.worker.create("source", self.source(squeezed | {"name": "source"}))
        self.rig.worker.create("again", self.source(squeezed | {"name": "again", "topic.prefix": "again"}))
        for topic in ("mongo.shop.orders", "again.shop.orders"):
            self.rig.until("all is read", lambda topic=topic: "2999" in against(
                self.rig.broker, "consume", topic, "-o", "-1", "-e", "-f", "%k").out, "source", "again")
        growth = self.rig.worker.memory_mb("VmHWM") - before
        self.assertLess(growth, 120, "for a stream of 150 MB beside a copy of 300 MB")

    def test_check_shows_records_and_names_mistakes(self):
        def check(config):
            write_properties(self.rig.folder / "checked.properties", config)
            return run("connect", "check", self.rig.folder / "checked.properties", "-n", 1)

        self.orders.insert_one({"_id": 1, "customer": "Ada"})
        for config in (self.source(), self.debezium()):
            done = check(config)
            self.assertEqual(0, done.code, done.out + done.err)
            self.assertIn("Ada", done.out)
        self.assertEqual(0, check(self.sink()).code)
        done = check(self.sink({"document.id.strategy": "com.example.MyStrategy"}))
        self.assertIn("com.example.MyStrategy isn't supported", done.out + done.err)

    def test_an_exclusion_that_matches_nothing_is_reported(self):
        self.orders.insert_one({"_id": 1, "email": "a@b"})
        self.server.client.shop.secrets.insert_one({"_id": 1})
        source = self.debezium({"collection.include.list": None})
        self.rig.start_worker(
            wrong=source | {"topic.prefix": "wrong", "moldau.strict.masks": "false", "database.exclude.list": "absent",
                            "collection.exclude.list": "secrets",
                            "field.exclude.list": "shop.orders.mail,shop.order.email"},
            strict=source | {"topic.prefix": "strict", "collection.exclude.list": "secrets"},
            right=source | {"collection.exclude.list": "shop.secrets", "field.exclude.list": "shop.orders.email"})
        texts = ("absent of database.exclude.list matches no database", "as in shop.secrets",
                 "shop.orders.mail of field.exclude.list has so far matched no", "shop.order.email of field.exclude.list")
        self.rig.until("all are reported", lambda: all(one in self.rig.task("wrong").get("trace", "") for one in texts))
        self.assertIn("as in shop.secrets", self.rig.await_failure("strict"))
        self.rig.until("the document arrives", lambda: self.rig.records("dbz.shop.orders"), "right")
        self.assertFalse(self.rig.task("right").get("trace"))


class SmallOplog(MongoTest):
    server_options = ("--oplogSize", 1, "--syncdelay", 1)

    def test_a_lost_oplog_fails_the_task_unless_a_new_copy_is_wanted(self):
        def oplog_start():
            with contextlib.suppress(driver().errors.OperationFailure):
                return self.server.client.local["oplog.rs"].find_one()["ts"]
            return driver("bson").Timestamp(0, 0)

        connectors = {"source": self.source({"errors.tolerance": "all"}), "debezium": self.debezium(),
                      "needed": self.debezium({"snapshot.mode": "when_needed", "topic.prefix": "needed"})}
        self.rig.start_worker(**connectors)
        for name in connectors:
            self.await_position(name)
        self.assertEqual(0, self.rig.worker.stop())
        lost = self.server.client.shop.command("insert", "orders", documents=[{"_id": 7}])["operationTime"]
        filler = self.server.client.archive.filler
        wait_until("the oplog has moved on", lambda: filler.insert_one({"x": "x" * 200_000}) and oplog_start() > lost)
        self.rig.start_worker(**connectors)
        for name in ("source", "debezium"):
            self.assertIn("changes were lost", self.rig.await_failure(name))
        self.rig.until("the document is copied", lambda: self.rig.records("needed.shop.orders"), "needed")
        self.assertIn("changes were lost", self.rig.worker.log_text())


class ThreeServers(MongoTest):
    @classmethod
    def start_servers(cls):
        cls.members = [cls.make_server(f"member-{number}").launch() for number in range(3)]
        for one in cls.members:
            one.wait_until_ready()
        cls.server = cls.members[0].initiate(*cls.members[1:])

    def test_a_killed_primary_loses_and_repeats_nothing(self):
        uri = {"connection.uri": f"mongodb://{','.join(one.address for one in self.members)}/?replicaSet=rs0"}
        self.rig.start_worker(source=self.source(uri), sink=self.sink(uri))
        self.await_position("source")
        self.orders.insert_many({"_id": number} for number in range(2000))
        self.server.kill()
        self.rig.until("the outage is reported", lambda: "MongoDB" in str(self.rig.task("source")), "source", "sink")
        self.rig.until("another member is elected", lambda: any(one.try_step_up() for one in self.members[1:]))
        self.server = next(one for one in self.members[1:] if one.try_step_up()).await_primary()
        self.orders.insert_many({"_id": number} for number in range(2000, 2100))
        self.await_equal_copy("source", "sink")
        self.assertEqual(list(range(2100)), self.ids())


class WithTls(MongoTest):
    @classmethod
    def start_servers(cls):
        cls.authority = certificates.Authority(cls.folder / "tls")
        cls.server = cls.make_server("mongodb", "--tlsMode", "allowTLS", "--tlsCAFile", cls.authority.certificate,
                                     "--tlsCertificateKeyFile", cls.authority.issue("server").pem).start().initiate()

    def test_stores_and_logins_are_used_and_a_password_stays_hidden(self):
        password = "p@ss:w/rd%?"
        self.server.client.admin.command("createUser", "ada", pwd=password, roles=["root"])
        self.orders.insert_one({"_id": 1})
        secured = {"mongodb.ssl.enabled": "true", "mongodb.ssl.truststore": self.authority.certificate,
                   "mongodb.ssl.keystore": self.authority.issue("client", "/O=Shop/CN=client").pkcs12,
                   "mongodb.ssl.keystore.password": certificates.PASSWORD, "mongodb.user": "ada",
                   "mongodb.password": password} | AS_TEXT
        stranger = certificates.Authority(self.folder / "tls", "stranger").certificate
        self.rig.start_worker(good=self.debezium(secured), wrong=self.debezium(secured | {"mongodb.password": "guessed"}),
                              untrusted=self.debezium(secured | {"mongodb.ssl.truststore": stranger}))
        self.rig.until("the document has arrived", lambda: self.rig.records("dbz.shop.orders"), "good")
        guessing = self.server.uri.replace("//", "//ada:guessed@")
        self.rig.worker.create("orders-sink", self.sink({"connection.uri": guessing}))
        for name in ("wrong", "orders-sink"):
            self.assertIn("Authentication failed", self.rig.await_failure(name))
        self.rig.until("the certificate is refused", lambda: "certificate verify failed" in str(self.rig.task("untrusted")))
        self.assertNotRegex(self.rig.worker.log_text(), "guessed|w/rd|w%2Frd")


if __name__ == "__main__":
    unittest.main()
