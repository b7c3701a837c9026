"""PostgreSQL's connector in a worker: Debezium's records, kills, restarts, and a takeover from Debezium."""

import json
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path
from typing import Any

from capture import Follower, Pipeline, Record
from testbed.servers.databases import Postgres
from testbed.tool import run
from testbed.worker import Worker
from workload import Workload, comparable, compare, recorded


def replay(records: list[Record]) -> dict[int, int]:
    """The table that the changes of (id, n) rows leave."""
    table = {}
    for record in records:
        if record["value"] and record["value"]["after"]:
            table[record["key"]["id"]] = record["value"]["after"]["n"]
        else:
            table.pop(record["key"]["id"], None)
    return table


class PostgresCapture(unittest.TestCase):
    database: Postgres
    pipeline: Pipeline

    @classmethod
    def setUpClass(cls) -> None:
        folder = Path(tempfile.mkdtemp(prefix="moldau-cdc-"))
        cls.addClassCleanup(shutil.rmtree, folder, ignore_errors=True)
        cls.database = Postgres()
        cls.addClassCleanup(cls.database.remove)
        cls.pipeline = Pipeline(folder)
        cls.addClassCleanup(cls.pipeline.close)
        cls.pipeline.start_worker()

    def tearDown(self) -> None:
        if self.pipeline.worker.process is None:
            self.pipeline.start_worker()
        for name in list(self.pipeline.connectors):
            self.pipeline.delete(name)

    def prepare(self, name: str, rows: int = 0) -> Follower:
        """A database of that name with the table t, whose topic is followed."""
        self.name = name
        self.database.run(f"CREATE DATABASE {name};")
        self.sql(f"CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT generate_series(1, {rows}), 0;")
        return self.pipeline.follow(f"{name}.public.t")

    def config(self, more: dict[str, Any] | None = None) -> dict[str, Any]:
        plain = {f"{part}.converter{key}": text for part in ("key", "value") for key, text in
                 (("", "org.apache.kafka.connect.json.JsonConverter"), (".schemas.enable", "false"))}
        return self.database.connector(self.name, self.name) | plain | {
            "status.update.interval.ms": 200, "retriable.restart.connector.wait.ms": 300} | (more or {})

    def sql(self, statements: str) -> str:
        return self.database.run(statements, self.name)

    def table(self) -> dict[int, int]:
        return {int(row.split()[0]): int(row.split()[1]) for row in self.sql("SELECT * FROM t").splitlines()}

    def await_marker(self, topic: Follower, marker: int) -> None:
        self.sql(f"INSERT INTO t VALUES ({marker}, 0);")
        self.pipeline.until(f"row {marker} arrives", lambda: marker in replay(topic.records()[-1:]))

    def test_a_deferrable_key_is_named_in_a_warning(self) -> None:
        topic = self.prepare("deferred")
        self.sql("CREATE TABLE d (id int PRIMARY KEY DEFERRABLE); INSERT INTO d VALUES (1);")
        self.pipeline.create(self.name, self.config({"missing.identity.handling.mode": "publish"}))
        self.await_marker(topic, 1)
        self.assertIn("The key of public.d is deferrable", self.pipeline.worker.log_text())
        self.assertNotIn("The key of public.t is deferrable", self.pipeline.worker.log_text())

    def test_the_workload_gives_debeziums_records(self) -> None:
        workload = Workload(self.pipeline, self.database)
        workload.run()
        theirs = recorded(self.database)
        for record in theirs["topics"]["pgstrings.transaction"]:
            for one in record["value"]["data_collections"] or []:
                # Debezium prints a Java object's address there.
                if "LogicalDecodingMessageId@" in one["data_collection"]:
                    one["data_collection"] = "message"
        compare(self, theirs, comparable(workload.records()))
        self.assertNotRegex(self.pipeline.worker.log.read_text(), r"column\.(mask|truncate)\S* is ignored")

    def test_nothing_is_lost_when_the_worker_is_killed_in_the_snapshot_and_in_the_stream(self) -> None:
        rows = 2000
        topic = self.prepare("kills", rows)
        # The snapshot waits at its last row until the sequence is used, so the kill always interrupts it.
        self.sql("CREATE SEQUENCE opened;"
                 "CREATE FUNCTION pass(id int) RETURNS boolean LANGUAGE plpgsql AS $$BEGIN "
                 f"WHILE id = {rows} AND NOT (SELECT is_called FROM opened) LOOP PERFORM pg_sleep(0.05); END LOOP; "
                 "RETURN true; END$$;")
        self.pipeline.create("kills", self.config({
            "max.batch.size": 100, "table.include.list": "public.t", "publication.autocreate.mode": "filtered",
            "snapshot.select.statement.overrides": "public.t",
            "snapshot.select.statement.overrides.public.t": "SELECT * FROM t WHERE pass(id)"}))
        self.pipeline.until("the snapshot has begun", lambda: len(topic.records()) > 100)
        self.assertEqual(self.pipeline.offset("kills")["snapshot"], "INITIAL")
        self.pipeline.worker.kill()
        # These rows were sent, and the next snapshot won't have them.
        self.sql("DELETE FROM t WHERE id <= 50; SELECT nextval('opened');")
        self.pipeline.start_worker()
        self.pipeline.until("the snapshot has ended", lambda: "snapshot" not in self.pipeline.offset("kills"))
        for number in (1, 2):
            before = len(topic.records())
            self.sql(f"UPDATE t SET n = {number}; UPDATE t SET id = -id WHERE id % 20 = {number};")
            self.pipeline.until("the update has begun to arrive", lambda: len(topic.records()) > before + 100)  # noqa: B023
            self.pipeline.worker.kill()
            self.pipeline.start_worker()
        self.await_marker(topic, 100_000)
        self.assertEqual(replay(topic.records()), self.table())

    def test_a_restart_of_the_database_or_a_clean_stop_of_the_worker_repeats_nothing(self) -> None:
        topic = self.prepare("restarts", 1)
        self.pipeline.create("restarts", self.config({"max.batch.size": 50, "status.update.interval.ms": 600_000}))
        self.await_marker(topic, 2)
        self.sql("COPY t FROM PROGRAM 'seq -f ''%g,0'' 3 1500' CSV;")
        self.pipeline.until("the copy has begun to arrive", lambda: len(topic.records()) > 2)
        # A shutdown waits until the slot is confirmed.
        self.database.stop()
        self.database.start()
        self.await_marker(topic, 1501)
        self.sql("COPY t FROM PROGRAM 'seq -f ''%g,0'' 1502 3000' CSV;")
        self.pipeline.until("the copy has begun to arrive", lambda: len(topic.records()) > 1501)
        self.assertEqual(self.pipeline.worker.stop(), 0)
        self.pipeline.start_worker()
        self.await_marker(topic, 3001)
        self.assertEqual([one["key"]["id"] for one in topic.records()], list(range(1, 3002)))

    def test_the_slot_advances_while_the_captured_tables_are_quiet_and_its_loss_fails_the_task(self) -> None:
        topic = self.prepare("quiet")
        self.pipeline.create("quiet", self.config({"publication.autocreate.mode": "filtered",
                                                   "table.include.list": "public.t"}))
        self.await_marker(topic, 1)
        end = self.sql("CREATE TABLE other AS SELECT generate_series(1, 1000); SELECT pg_current_wal_lsn();")
        self.pipeline.until("the slot has passed the other table's changes", lambda: self.sql(
            f"SELECT confirmed_flush_lsn >= '{end}' FROM pg_replication_slots WHERE slot_name = 'quiet'") == "t")
        self.assertEqual(len(topic.records()), 1)

        self.pipeline.delete("quiet")
        self.pipeline.until("the slot is dropped", lambda: self.database.try_run(
            "SELECT pg_drop_replication_slot('quiet')", "quiet").returncode == 0)
        self.pipeline.create("quiet", self.config())
        why = self.pipeline.until("the task fails", lambda: self.pipeline.failure("quiet"), may_fail=True)
        self.assertIn("The replication slot quiet doesn't exist, so the changes since the stored offset can't be read", why)

    def test_a_restore_to_before_the_offset_skips_no_later_change(self) -> None:
        self.database = server = Postgres()
        self.addCleanup(server.remove)
        topic = self.prepare("restored", 1)
        self.pipeline.create("restored", self.config())
        self.await_marker(topic, 2)
        server.stop()
        subprocess.run(["cp", "-a", "data", "backup"], cwd=server.folder, check=True)
        server.start()
        self.sql("SELECT pg_switch_wal();")
        end = int(self.sql("SELECT pg_current_wal_lsn() - '0/0';"))
        self.await_marker(topic, 3)
        self.pipeline.until("the offset is stored", lambda: self.pipeline.offset("restored")["lsn_commit"] >= end)
        self.pipeline.delete("restored")
        server.stop()
        shutil.rmtree(server.folder / "data")
        (server.folder / "backup").rename(server.folder / "data")
        (server.folder / "data" / "standby.signal").touch()
        server.start()
        self.sql("SELECT pg_promote(); INSERT INTO t VALUES (4, 0); SELECT pg_switch_wal();"
                 "INSERT INTO t VALUES (5, 0); SELECT pg_switch_wal();")
        self.pipeline.create("restored", self.config())
        why = self.pipeline.until("the task fails", lambda: self.pipeline.failure("restored"), may_fail=True)
        self.assertIn("is on timeline 1, which this server left at", why)
        self.pipeline.delete("restored")
        self.pipeline.create("restored", self.config({"offset.mismatch.strategy": "trust_slot"}))
        self.await_marker(topic, 6)
        self.assertEqual(sorted(replay(topic.records())), [1, 2, 3, 4, 5, 6])

    def test_a_promotion_while_the_task_connects_leaves_a_usable_offset(self) -> None:
        self.database = server = Postgres()
        self.addCleanup(server.remove)
        topic = self.prepare("promoted", 1)
        self.pipeline.create("promoted", self.config())
        self.await_marker(topic, 2)
        self.pipeline.delete("promoted")
        # The standby is promoted at the moment when the task asks whether it is one.
        self.sql("CREATE FUNCTION pg_is_in_recovery() RETURNS boolean LANGUAGE sql AS "
                 "'SELECT CASE WHEN pg_catalog.pg_is_in_recovery() THEN NOT pg_promote() ELSE false END';"
                 "ALTER DATABASE promoted SET search_path = public, pg_catalog;")
        server.stop()
        (server.folder / "data" / "standby.signal").touch()
        server.start()
        self.pipeline.create("promoted", self.config())
        self.pipeline.until("the server is promoted", lambda: self.sql("SELECT pg_catalog.pg_is_in_recovery();") == "f")
        end = int(self.sql("INSERT INTO t VALUES (3, 0); SELECT pg_current_wal_lsn() - '0/0';"))
        self.await_marker(topic, 4)
        self.pipeline.until("the offset is stored", lambda: self.pipeline.offset("promoted")["lsn_commit"] >= end)
        self.pipeline.delete("promoted")
        self.pipeline.create("promoted", self.config())
        self.await_marker(topic, 5)
        self.assertEqual(sorted(replay(topic.records())), [1, 2, 3, 4, 5])

    def test_it_continues_from_debeziums_slot_and_offset(self) -> None:
        topic = self.prepare("takeover")
        self.sql("CREATE PUBLICATION takeover FOR ALL TABLES;")
        self.sql("SELECT pg_create_logical_replication_slot('takeover', 'pgoutput');")
        committed = int(self.sql("INSERT INTO t VALUES (1, 0); SELECT pg_current_wal_lsn() - '0/0';"))
        self.sql("COPY t FROM PROGRAM 'seq -f ''%g,0'' 2 5' CSV;")
        lsn, xid = map(int, self.sql(
            "SELECT lsn - '0/0', xid FROM pg_logical_slot_peek_binary_changes('takeover', NULL, NULL, 'proto_version', "
            "'1', 'publication_names', 'takeover') WHERE get_byte(data, 0) = ascii('I')").splitlines()[-1].split())
        # Debezium has stopped after two of the four rows that share a position.
        offset = recorded(self.database)["offset"]
        own = {"lsn": lsn, "lsn_proc": lsn, "lsn_commit": committed, "txId": xid, "lsn_events_processed": 2,
               "ts_usec": int(self.sql("SELECT (extract(epoch FROM now()) * 1000000)::int8;"))}
        self.assertLessEqual(own.keys(), offset.keys())
        texts = {key: str(text) for key, text in self.config().items()}
        ask = self.pipeline.worker.ask
        created = ask("POST", "/connectors", {"name": "takeover", "config": texts, "initial_state": "STOPPED"})
        self.assertEqual(created.status, 201, created.text)
        self.pipeline.connectors["takeover"] = texts
        altered = ask("PATCH", "/connectors/takeover/offsets",
                      {"offsets": [{"partition": {"server": "takeover"}, "offset": offset | own}]})
        self.assertEqual(altered.status, 200, altered.text)
        ask("PUT", "/connectors/takeover/resume")
        self.await_marker(topic, 6)
        self.assertEqual([(one["value"]["op"], one["key"]["id"]) for one in topic.records()],
                         [("c", 4), ("c", 5), ("c", 6)])

    def test_a_transaction_passes_without_being_held_in_memory(self) -> None:
        topic = self.prepare("large")
        self.sql("CREATE TABLE wide (id int PRIMARY KEY, content text);")
        self.pipeline.worker.kill()
        # The address sanitizer would keep freed memory.
        options = os.environ.get("ASAN_OPTIONS", "") + ":quarantine_size_mb=1"
        self.pipeline.worker.launch(environment={"ASAN_OPTIONS": options}).wait_until_ready()
        # The wide records are dropped at the last moment, which spares the broker.
        self.pipeline.create("large", self.config({
            "transforms": "drop", "transforms.drop.type": "org.apache.kafka.connect.transforms.Filter",
            "transforms.drop.predicate": "wide", "predicates": "wide", "predicates.wide.pattern": ".*wide",
            "predicates.wide.type": "org.apache.kafka.connect.transforms.predicates.TopicNameMatches"}))
        self.await_marker(topic, 1)

        def peak_mb() -> float:
            assert self.pipeline.worker.process is not None
            status = Path(f"/proc/{self.pipeline.worker.process.pid}/status").read_text()
            return int(status.partition("VmHWM:")[2].split()[0]) / 1024

        before = peak_mb()
        self.sql("CREATE TEMPORARY TABLE one AS SELECT repeat('x', 500000) AS content;"
                 "INSERT INTO wide SELECT generate_series(1, 800), content FROM one;")
        self.await_marker(topic, 2)
        self.assertLess(peak_mb() - before, 40, "of a transaction of 400 MB")

    def test_with_exactly_once_a_kill_repeats_no_change(self) -> None:
        topic = self.prepare("once")
        plain = self.pipeline.worker
        plain.kill()
        self.addCleanup(self.pipeline.start_worker)
        self.addCleanup(setattr, self.pipeline, "worker", plain)
        more = {key: text for key, text in plain.properties.items() if key == "plugin.path"}
        worker = self.pipeline.worker = Worker("moldau", plain.folder, self.pipeline.broker.bootstrap, plain.port, "once",
                                               more | {"exactly.once.source.support": "enabled"})
        self.addCleanup(worker.kill)
        self.pipeline.start_worker()
        self.pipeline.create("once", self.config({"exactly.once.support": "required", "max.batch.size": 50}))
        self.await_marker(topic, 1)
        self.sql("INSERT INTO t SELECT generate_series(2, 1000), 0;")
        self.pipeline.until("the insert has begun to arrive", lambda: len(topic.records()) > 100)
        worker.kill()
        self.pipeline.start_worker()
        self.await_marker(topic, 1001)

        def committed() -> list[int]:
            keys = self.pipeline.tool("consume", "once.public.t", "--committed", "-e", "-f", "%k\\n")
            return [json.loads(one)["id"] for one in keys.split()]

        self.pipeline.until("the last row is committed", lambda: 1001 in committed())
        self.assertEqual(committed(), list(range(1, 1002)))

    def test_the_outbox_router_logs_a_dropped_update_behind_another_transform(self) -> None:
        self.prepare("outbox")
        events = self.pipeline.follow("outbox.event.order")
        self.sql("CREATE TABLE events (id int PRIMARY KEY, aggregatetype text, aggregateid int, payload int);"
                 "INSERT INTO events VALUES (1, 'order', 1, 1);")
        self.pipeline.create("outbox", self.config({
            "transforms": "rename,route", "transforms.route.type": "io.debezium.transforms.outbox.EventRouter",
            "transforms.rename.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.rename.regex": ".*", "transforms.rename.replacement": "renamed"}))
        self.pipeline.until("the snapshot's event arrives", events.records)
        self.sql("UPDATE events SET payload = 2; INSERT INTO events VALUES (2, 'order', 1, 3);")
        self.pipeline.until("the next event arrives", lambda: len(events.records()) > 1)
        self.assertEqual([one["value"] for one in events.records()], [1, 3])
        self.assertIn("transform 'route' has dropped 1 record(s) so far. A row of renamed was updated",
                      self.pipeline.worker.log.read_text())

    def test_check_shows_rows_and_creates_nothing(self) -> None:
        self.prepare("preview", 1)
        self.sql("CREATE TABLE keyless (n int); INSERT INTO keyless SELECT generate_series(1, 20);"
                 "ALTER TABLE keyless REPLICA IDENTITY FULL;")
        file = self.pipeline.folder / "preview.json"
        config = {key: str(text) for key, text in self.config({"slot.drop.on.stop": "true"}).items()}
        file.write_text(json.dumps({"name": "preview", "config": config}))
        worker = self.pipeline.worker
        done = run("connect", "check", file, "--worker-config", worker.folder / f"worker-{worker.port}.properties")
        self.assertEqual(done.code, 0, done.err)
        self.assertIn('"topic":"preview.public.keyless"', done.out)
        self.assertEqual(self.sql("SELECT slot_name FROM pg_replication_slots WHERE database = 'preview' "
                                  "UNION SELECT pubname FROM pg_publication"), "")


if __name__ == "__main__":
    unittest.main()
