"""A PostgreSQL table is copied to Iceberg, to another database and to MongoDB, through random changes and operator actions.

Each copy must equal the source, or its task must fail for a cause that the seed has given it. MOLDAU_COPY_SEEDS sets the
seeds, as COUNT or FIRST:END.
"""

import contextlib
import datetime
import json
import os
import random
import shutil
import tempfile
import time
import unittest
from pathlib import Path

from testbed.guide import example
from testbed.node import Node
from testbed.ports import free_port
from testbed.process import write_properties
from testbed.servers.databases import PASSWORD, Postgres
from testbed.servers.iceberg import Catalog
from testbed.servers.mongodb import MongoDb
from testbed.tool import against
from testbed.waiting import wait_until
from testbed.worker import Worker

TOPIC = "shop.public.items"
STEP_COUNT = 6
ROW_HANDLER = "com.mongodb.kafka.connect.sink.cdc.debezium.rdbms.postgres.PostgresHandler"
BROKER = {"offsets.topic.num.partitions": "1", "group.initial.rebalance.delay.ms": "0"}
QUICK_COMMITS = {"iceberg.control.commit.interval-ms": 100, "retry.backoff.ms": 100}
WITH_NULLS = {"value.converter": "org.apache.kafka.connect.json.JsonConverter",
              "value.converter.replace.null.with.default": "false"}


class Pipeline:
    """A broker and a standalone worker."""

    def __init__(self, folder):
        self.folder, self.connectors = folder, {}
        self.broker = Node("moldau", folder / "broker", BROKER).start()
        self.worker = Worker("moldau", folder, self.broker.bootstrap, free_port(), properties={
            "offset.flush.interval.ms": 100, "plugin.path": os.environ["MOLDAU_CONNECTORS"]})

    def close(self):
        self.worker.kill()
        self.broker.kill()

    def start_worker(self):
        for name, config in self.connectors.items():
            write_properties(self.folder / f"{name}.properties", config | {"name": name})
        self.worker.launch(*(self.folder / f"{name}.properties" for name in self.connectors)).wait_until_ready()

    def failure(self, name):
        tasks = self.worker.ask("GET", f"/connectors/{name}/status").json.get("tasks")
        return tasks[0]["trace"] if tasks and tasks[0]["state"] == "FAILED" else ""


class Scenario(Pipeline):
    def __init__(self, servers, seed):
        super().__init__(servers.folder / f"seed-{seed}")
        self.postgres, self.catalog, self.mongodb = servers.postgres, servers.catalog, servers.mongodb
        self.random, self.name = random.Random(seed), f"seed{seed}"
        self.table, self.columns, self.last_id = f"{self.name}.items", ["id", "name", "zip"], 0
        # By sink: the texts of which its failure must have one.
        self.allowed_failures = {"iceberg": [], "sql": [], "mongodb": []}
        self.ended, self.actions, self.topic_has_gap = set(), [], False
        self.may_need_offset, self.restored_end = set(), 0
        self.postgres.run(f"CREATE DATABASE {self.name}; CREATE DATABASE {self.name}_copy;")
        self.sql("CREATE TABLE items (id int PRIMARY KEY DEFERRABLE, name text, zip int);"
                 "ALTER TABLE items REPLICA IDENTITY FULL;")
        self.connectors = {"source": self.postgres.connector(self.name, self.name) | WITH_NULLS | {
            "topic.prefix": "shop", "retriable.restart.connector.wait.ms": 200}}
        for name, config in self.sinks().items():
            self.connectors[name] = config | WITH_NULLS | {"topics": TOPIC, "consumer.override.group.instance.id": "one"}

    def sinks(self):
        return {
            "iceberg": self.catalog.access | QUICK_COMMITS | {
                "connector.class": "org.apache.iceberg.connect.IcebergSinkConnector", "iceberg.tables": self.table,
                "iceberg.tables.auto-create-enabled": "true", "iceberg.tables.evolve-schema-enabled": "true",
                "iceberg.tables.upsert-mode-enabled": "true",
                "iceberg.tables.default-partition-by": self.random.choice(["", "bucket(id, 2)", "truncate(name, 1)"])},
            "sql": {
                "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "connection.user": "ada",
                "connection.url": f"jdbc:postgresql://127.0.0.1:{self.postgres.port}/{self.name}_copy",
                "connection.password": PASSWORD, "table.name.format": "items", "auto.create": "true", "auto.evolve": "true",
                "insert.mode": "upsert", "pk.mode": "record_key", "delete.enabled": "true", "transforms": "row",
                "transforms.row.type": "io.debezium.transforms.ExtractNewRecordState"},
            "mongodb": {
                "connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "connection.uri": self.mongodb.uri,
                "database": self.name, "collection": "items",
                "change.data.capture.handler": ROW_HANDLER}}

    def close(self):
        super().close()
        wait_until("the slot is free", lambda: not self.sql("SELECT 1 FROM pg_replication_slots WHERE active"))
        self.sql("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots")

    def sql(self, statements, suffix=""):
        return self.postgres.run(statements, self.name + suffix)

    def rows(self, name):
        """Each row as the text of its columns that aren't null."""
        if name == "iceberg":
            rows = self.catalog.rows(self.table)
        elif name == "mongodb":
            rows = [one.pop("_id") | one for one in self.mongodb.client[self.name].items.find()]
        else:
            suffix = "_copy" if name == "sql" else ""
            has_table = self.sql("SELECT to_regclass('items')", suffix)
            rows = [json.loads(one) for one in self.sql("SELECT to_json(items) FROM items", suffix).splitlines()
                    ] if has_table.strip() else []
        return sorted(sorted((key, str(cell)) for key, cell in one.items() if cell is not None) for one in rows)

    def insert(self, count=1):
        """New ids are far apart, so that shifts never reach a later one."""
        self.last_id += 100
        self.sql(f"INSERT INTO items (id, name, zip) "
                 f"SELECT {self.last_id} + i, 'new', i FROM generate_series(1, {count}) i")

    def change_rows(self):
        for _ in range(self.random.randint(1, 3)):
            some = f"id % 3 = {self.random.randrange(3)}"
            self.insert(self.random.randint(1, 5))
            self.sql(self.random.choice([
                f"UPDATE items SET {self.random.choice(['name', *self.columns[3:]])} = '{self.last_id}' WHERE {some}",
                f"UPDATE items SET name = NULL WHERE {some}",
                f"DELETE FROM items WHERE {some}",
                "UPDATE items SET id = id + 1",
                "BEGIN; SET CONSTRAINTS ALL DEFERRED; INSERT INTO items (id, name) SELECT min(id), 'twin' FROM items;"
                "DELETE FROM items WHERE name = 'twin'; COMMIT"]))

    def await_copies(self):
        """A last row shows that a sink has seen all earlier changes."""
        self.insert()
        expected = self.rows("source")
        for name in sorted(self.allowed_failures.keys() - self.ended):
            def is_done(name=name):
                assert not self.failure("source"), self.failure("source")
                failure = self.failure(name)
                if name in self.may_need_offset and "as after a restore" in failure:
                    self.continue_after_restore(name)
                elif failure:
                    assert any(one in failure for one in self.allowed_failures[name]), f"{self.actions}: {failure}"
                    self.ended.add(name)
                return name in self.ended or self.rows(name) == expected

            def difference(name=name):
                held = self.rows(name)
                return (f"after {self.actions} it lacks {[one for one in expected if one not in held]}, and also has "
                        f"{[one for one in held if one not in expected]}\n{self.worker.log_tail()}")

            wait_until(f"{name} equals the source", is_done, 60, details=difference)

    def stop_when_copied(self):
        self.await_copies()
        assert self.worker.stop() == 0, self.worker.log_tail()

    def add_column(self):
        self.columns.append(f"extra{len(self.columns)}")
        self.sql(f"ALTER TABLE items ADD {self.columns[-1]} text")

    def change_type(self):
        # The source reads rows with a shared key from the table, whose columns must still be the stream's.
        self.await_copies()
        self.sql(f"ALTER TABLE items ALTER zip TYPE text; UPDATE items SET zip = '007' WHERE id > {self.last_id}")
        for name in ("iceberg", "sql"):
            self.allowed_failures[name].append("column zip")

    def kill_worker(self):
        self.worker.kill()
        self.start_worker()

    def rewind_groups(self):
        self.worker.kill()
        # MongoDB's sink stores no offsets, so a replay would undo the changes that a restored topic lacks.
        for name in ("iceberg", "sql") if self.topic_has_gap else self.allowed_failures:
            self.connectors[name]["consumer.override.group.id"] = f"{name}-{len(self.actions)}"
            # Unless a sink has passed the restore, nothing tells it any more where the new records begin.
            if self.topic_has_gap:
                self.may_need_offset.add(name)
                # Offsets can be set only once the static member's session has expired.
                self.connectors[name]["consumer.override.session.timeout.ms"] = 10000
        self.start_worker()

    def continue_after_restore(self, name):
        """Follows the advice of the task's failure."""
        path = f"/connectors/{name}"
        offsets = {"offsets": [{"partition": {"kafka_topic": TOPIC, "kafka_partition": 0},
                                "offset": {"kafka_offset": self.restored_end}}]}
        self.worker.ask("PUT", f"{path}/stop")
        wait_until("the offset is set", lambda: self.worker.ask("PATCH", f"{path}/offsets", offsets).status == 200, 60,
                   details=self.worker.log_tail)
        self.worker.ask("PUT", f"{path}/resume")
        self.may_need_offset.remove(name)

    def recreate_topic(self):
        self.stop_when_copied()
        assert against(self.broker, "topic", "delete", TOPIC).code == 0
        assert against(self.broker, "topic", "create", TOPIC).code == 0
        self.start_worker()

    def replace_cluster(self):
        self.stop_when_copied()
        self.broker.kill()
        self.broker = Node("moldau", self.folder / f"broker-{len(self.actions)}", BROKER).start()
        self.worker.properties["bootstrap.servers"] = self.broker.bootstrap
        Path(f"{self.worker.properties['offset.storage.file.filename']}.topic-ids").unlink()
        self.start_worker()

    def restore_cluster(self):
        folder, copy = self.broker.folder, self.folder / "copy"
        self.stop_when_copied()
        self.broker.stop()
        shutil.copytree(folder, copy)
        self.broker.start()
        self.start_worker()
        self.change_rows()
        self.stop_when_copied()
        self.broker.stop()
        shutil.rmtree(folder)
        copy.rename(folder)
        self.broker.start()
        self.restored_end = len(against(self.broker, "consume", TOPIC, "-e", "-f", "%o\\n").lines)
        self.change_rows()
        self.start_worker()
        self.topic_has_gap = True

    def expire_snapshots(self):
        self.await_copies()
        self.catalog.act("maintain", table=self.table)

    def roll_back_table(self):
        for _ in range(2):
            self.await_copies()
        metadata = self.catalog.load(self.table)["metadata"]
        by_id = {one["snapshot-id"]: one for one in metadata["snapshots"]}
        parent = by_id[metadata["current-snapshot-id"]].get("parent-snapshot-id")
        if parent in by_id:
            self.catalog.rest("POST", f"namespaces/{self.name}/tables/items", {"requirements": [], "updates": [
                {"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": parent}]})

    def run(self):
        """Returns whether all copies are equal at the end."""
        self.insert(5)
        self.start_worker()
        self.await_copies()
        actions = [self.add_column, self.kill_worker, self.rewind_groups, self.recreate_topic, self.replace_cluster,
                   self.restore_cluster, self.expire_snapshots, self.roll_back_table]
        for _ in range(STEP_COUNT):
            self.change_rows()
            action = self.change_type if self.random.random() < 0.02 else self.random.choice(actions)
            self.actions.append(action.__name__)
            action()
        self.change_rows()
        self.await_copies()
        return not self.ended


class Copies(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(tempfile.mkdtemp(prefix="moldau-copies-"))
        cls.addClassCleanup(shutil.rmtree, cls.folder, ignore_errors=True)
        cls.postgres = Postgres()
        cls.addClassCleanup(cls.postgres.remove)
        cls.catalog, cls.mongodb = Catalog(cls.folder / "catalog"), MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.catalog.kill)
        cls.addClassCleanup(cls.mongodb.remove)
        cls.catalog.start()
        cls.mongodb.start().initiate()

    def test_each_copy_equals_its_source_or_its_task_names_the_cause(self):
        seeds = range(*map(int, os.environ.get("MOLDAU_COPY_SEEDS", "3").split(":")))
        unequal = []
        for seed in seeds:
            with self.subTest(seed=seed), contextlib.closing(Scenario(self, seed)) as scenario:
                began = time.monotonic()
                if not scenario.run():
                    unequal.append(seed)
                outcome = f"{sorted(scenario.ended)} failed as expected" if scenario.ended else "equal"
                print(f"seed {seed}: {outcome} after {time.monotonic() - began:.0f} s", flush=True)
        self.assertLessEqual(len(unequal), (len(seeds) + 4) // 5, unequal)

    def test_the_guide_copies_mongodb_to_iceberg(self):
        pipeline = self.enterContext(contextlib.closing(Pipeline(self.folder / "guide")))
        source, sink = (example("mongodb.md", f"mongo-lake-{name}.properties") for name in ("source", "sink"))
        pipeline.connectors = {"source": source | {"mongodb.connection.string": self.mongodb.uri},
                               "sink": sink | self.catalog.access | QUICK_COMMITS}
        orders = self.mongodb.client.shop.orders
        first, second, third = (orders.insert_one({"paid": None, "lines": []}).inserted_id for _ in range(3))

        def await_rows(expected):
            def is_copied():
                self.assertEqual("", pipeline.failure("source") + pipeline.failure("sink"))
                return sorted(self.catalog.rows("shop.orders"), key=lambda one: one["_id"]) == expected

            wait_until("the table equals the collection", is_copied, 60,
                       details=lambda: f"{self.catalog.rows('shop.orders')}\n{pipeline.worker.log_tail()}")

        pipeline.start_worker()
        await_rows([{"_id": str(one)} for one in (first, second, third)])
        orders.update_one({"_id": first}, {"$set": {"paid": datetime.datetime(2024, 2, 2, 10, 30), "lines": [1, 2]}})
        orders.delete_one({"_id": second})
        await_rows([{"_id": str(first), "paid": "2024-02-02T10:30Z", "lines": [1, 2]},
                    {"_id": str(third), "paid": None, "lines": None}])


if __name__ == "__main__":
    unittest.main()
