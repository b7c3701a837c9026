"""Change data capture from MariaDB's binary log. If MOLDAU_MYSQLD names MySQL's server, the tests use that instead."""

import json
import os
import random
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from capture import Follower, Pipeline, Record
from mariadb_values import SPECIAL_VALUES, random_columns
from testbed.servers.databases import PASSWORD, MariaDb, MySql
from workload import Workload, comparable, compare, recorded

IS_MYSQL = "MOLDAU_MYSQLD" in os.environ
Server = MySql if IS_MYSQL else MariaDb
WITHOUT_SCHEMAS = {f"{part}.converter{key}": text for part in ("key", "value") for key, text in
                   (("", "org.apache.kafka.connect.json.JsonConverter"), (".schemas.enable", "false"))}
LAST = 1_000_000


def numbers(count: int) -> str:
    """A table of the numbers n from 1 to `count`, at most 10,000."""
    digits = "(" + " UNION ".join(f"SELECT {one} d" for one in range(10)) + ")"
    return (f"(SELECT * FROM (SELECT 1 + a.d + 10 * b.d + 100 * c.d + 1000 * e.d n FROM {digits} a, {digits} b, "
            f"{digits} c, {digits} e) every WHERE n <= {count}) numbers")


def changes(records: list[Record]) -> list[tuple[str, int]]:
    """The operation and id of each record; "-" is a tombstone."""
    return [(one["value"]["op"] if one["value"] else "-", one["key"]["id"]) for one in records]


def replayed(records: list[Record]) -> dict[int, Any]:
    """The table that a consumer would have."""
    rows = {one["key"]["id"]: one["value"] and one["value"]["after"] for one in records}
    return {key: row for key, row in rows.items() if row}


class CaptureTest(unittest.TestCase):
    """Each test has a database and a connector with its own name, and a table t whose topic it follows."""

    pipeline: Pipeline
    server: MariaDb

    @classmethod
    def setUpClass(cls) -> None:
        cls.pipeline = Pipeline(Path(cls.enterClassContext(tempfile.TemporaryDirectory())))
        cls.addClassCleanup(cls.pipeline.close)
        # The worker must hold its port before the server chooses one.
        cls.pipeline.start_worker()
        cls.server = Server()
        cls.addClassCleanup(cls.server.remove)

    def setUp(self) -> None:
        self.name = self.id().rpartition(".test_")[2][:60]
        self.server.run(f"CREATE DATABASE {self.name};")
        self.topic: Follower = self.pipeline.follow(f"{self.name}.{self.name}.t")
        self.addCleanup(self.topic.kill)

    def tearDown(self) -> None:
        for name in list(self.pipeline.connectors):
            self.pipeline.delete(name)

    def sql(self, statements: str) -> str:
        return self.server.run(statements, self.name)

    def create_table(self, kinds: list[str]) -> None:
        self.sql(f"CREATE TABLE t (id INT PRIMARY KEY, {', '.join(f'c{i} {one}' for i, one in enumerate(kinds))});")

    def start(self, **more: Any) -> None:
        settings = {key.replace("_", "."): text for key, text in more.items()}
        self.pipeline.create(self.name, self.server.connector(self.name, self.name) | WITHOUT_SCHEMAS | settings)

    def start_streaming(self, columns: str = "id INT PRIMARY KEY, n INT", **more: Any) -> None:
        """Returns when the snapshot has sent the row 0."""
        self.sql(f"CREATE TABLE t ({columns}); INSERT INTO t (id) VALUES (0);")
        self.start(**more)
        self.await_row(0)

    def await_row(self, key: int) -> list[Record]:
        self.pipeline.until(f"row {key} has arrived", lambda: any(one["key"]["id"] == key for one in self.topic.records()))
        return self.topic.records()

    def finish(self) -> list[Record]:
        """All records up to now."""
        self.sql(f"INSERT INTO t (id) VALUES ({LAST});")
        return self.await_row(LAST)[:-1]

    def assert_copied(self, records: list[Record]) -> None:
        rows = (line.split("\t") for line in self.sql(f"SELECT id, n FROM t WHERE id < {LAST};").split("\n"))
        self.assertEqual({key: row["n"] for key, row in replayed(records).items()},
                         {int(key): None if n == "NULL" else int(n) for key, n in rows})

    def assert_fails(self, *phrases: str) -> None:
        why = self.pipeline.until("the task has failed", lambda: self.pipeline.failure(self.name), may_fail=True)
        for one in phrases:
            self.assertIn(one, why)

    def stop_connector(self) -> None:
        """Keeps its offsets."""
        path = f"/connectors/{self.name}"
        self.pipeline.worker.ask("PUT", path + "/stop")
        self.pipeline.until("the task has stopped",
                            lambda: not self.pipeline.worker.ask("GET", path + "/status").json["tasks"], may_fail=True)

    def resume_connector(self, **changed: Any) -> None:
        config = self.pipeline.connectors[self.name]
        config |= {key.replace("_", "."): text for key, text in changed.items()}
        self.pipeline.worker.ask("PUT", f"/connectors/{self.name}/config", {key: str(one) for key, one in config.items()})
        self.pipeline.worker.ask("PUT", f"/connectors/{self.name}/resume")

    def set_offset(self, offset: dict[str, Any]) -> None:
        body = {"offsets": [{"partition": {"server": self.name}, "offset": offset}]}
        self.assertEqual(self.pipeline.worker.ask("PATCH", f"/connectors/{self.name}/offsets", body).status, 200)

    def purge(self) -> None:
        """Deletes all files of the binary log but a new one. The server keeps a file while it is in use."""
        def has_one_file() -> bool:
            newest = self.sql("SHOW BINARY LOGS;").split("\n")[-1].split("\t")[0]
            return "\n" not in self.sql(f"PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS;")

        self.sql("FLUSH BINARY LOGS;")
        self.pipeline.until("the log is purged", has_one_file)

    def set_global(self, name: str, text: str) -> None:
        self.addCleanup(self.server.run, f"SET GLOBAL {name} = {self.server.run(f'SELECT @@GLOBAL.{name};')};")
        self.server.run(f"SET GLOBAL {name} = {text};")

    @unittest.skipIf(IS_MYSQL, "Debezium was recorded on MariaDB")
    def test_workload_gives_debeziums_records(self) -> None:
        workload = Workload(self.pipeline, self.server)
        workload.run()
        ours, theirs = comparable(workload.records()), recorded(self.server)
        for records in (*ours["topics"].values(), *theirs["topics"].values()):
            for one in records:
                if isinstance(one["value"], dict):
                    remove_run_details(one["value"])
        for records in theirs["topics"].values():
            for one in records:
                if isinstance(one["value"], dict):
                    apply_known_differences(one["value"])
        compare(self, theirs, ours)

    def test_snapshot_and_log_give_equal_values(self) -> None:
        columns = random_columns(random.Random(37), 12, IS_MYSQL)
        self.create_table([kind for kind, _ in columns])

        def insert(first: int) -> None:
            rows = (f"({first + row}, " + ", ".join(values[row] for _, values in columns) + ")" for row in range(12))
            self.sql(f"SET sql_mode = ''; INSERT INTO t VALUES {', '.join(rows)};")

        insert(0)
        self.start(bigint_unsigned_handling_mode="precise", decimal_handling_mode="string",
                   zero_date_handling_mode="replace")
        self.await_row(11)
        insert(100)
        rows = replayed(self.finish())
        for i, (kind, values) in enumerate(columns):
            with self.subTest(kind):
                self.assertEqual([rows[100 + row][f"c{i}"] for row in range(12)],
                                 [rows[row][f"c{i}"] for row in range(12)], values)

    def test_special_values_arrive_unchanged(self) -> None:
        cases = [one for one in SPECIAL_VALUES if one.server in ("", "mysql" if IS_MYSQL else "mariadb")]
        self.create_table([one.kind for one in cases])
        names = ", ".join(f"c{i}" for i in range(len(cases)))
        insert = f"INSERT INTO t (id, {names}) VALUES (@id, " + ", ".join(one.literal for one in cases) + ");"
        self.sql("SET @id = 0; " + insert)
        self.start(decimal_handling_mode="string", binary_handling_mode="hex")
        self.await_row(0)
        self.sql("SET @id = 1; " + insert)
        self.assertEqual(replayed(self.finish()),
                         {key: {"id": key} | {f"c{i}": one.expected for i, one in enumerate(cases)} for key in (0, 1)})

    def test_values_that_would_change_fail_the_task(self) -> None:
        self.start_streaming("id INT PRIMARY KEY, n BIGINT UNSIGNED, day DATE", zero_date_handling_mode="fail")
        self.sql("SET sql_mode = ''; INSERT INTO t VALUES (1, 18446744073709551615, NULL), (2, NULL, '0000-00-00');")
        self.assert_fails(".t.n holds '18446744073709551615'", "bigint.unsigned.handling.mode=precise")
        self.stop_connector()
        self.resume_connector(bigint_unsigned_handling_mode="precise")
        self.assert_fails(".t.day holds a date that doesn't exist", "zero.date.handling.mode=replace")
        self.stop_connector()
        self.resume_connector(zero_date_handling_mode="replace")
        self.pipeline.until("the last row has arrived", lambda: len(self.topic.records()) == 3, may_fail=True)
        self.assertEqual([one["value"]["after"] for one in self.topic.records()[1:]],
                         [{"id": 1, "n": 18446744073709551615, "day": None}, {"id": 2, "n": None, "day": None}])

    def test_writes_during_the_snapshot_arrive_once(self) -> None:
        self.sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, n INT); CREATE TABLE finished (n INT);\nDELIMITER //\n"
                 "CREATE PROCEDURE keep_writing() BEGIN WHILE NOT EXISTS (SELECT * FROM finished) DO "
                 "INSERT INTO t (n) VALUES (1); DO SLEEP(0.002); END WHILE; END//")
        with ThreadPoolExecutor() as threads:
            writer = threads.submit(self.sql, "CALL keep_writing();")
            try:
                self.pipeline.until("the writer has begun", lambda: self.sql("SELECT * FROM t LIMIT 1;"))
                self.start()
                self.pipeline.until("the log is read", lambda: any(op == "c" for op, _ in changes(self.topic.records())))
            finally:
                self.sql("INSERT INTO finished VALUES (1);")
            writer.result()
        count = int(self.sql("SELECT COUNT(*) FROM t;"))
        self.assertEqual([key for _, key in changes(self.finish())], list(range(1, count + 1)))

    def test_worker_killed_in_the_snapshot(self) -> None:
        self.sql(f"CREATE TABLE t (id INT PRIMARY KEY, n INT); INSERT INTO t SELECT n, n FROM {numbers(20)};"
                 "CREATE TABLE u (id INT PRIMARY KEY); INSERT INTO u VALUES (1);")
        # The query of the second table holds the snapshot up.
        overrides = "snapshot.select.statement.overrides"
        self.pipeline.create(self.name, self.server.connector(self.name, self.name) | WITHOUT_SCHEMAS | {
            "max.batch.size": 1, overrides: f"{self.name}.u",
            f"{overrides}.{self.name}.u": f"SELECT * FROM {self.name}.u WHERE SLEEP(100) = 0"})
        self.await_row(10)
        self.pipeline.worker.kill()
        self.sql("DELETE FROM t WHERE id = 3; UPDATE t SET n = 0 WHERE id IN (4, 20); INSERT INTO t VALUES (21, 21);")
        del self.pipeline.connectors[self.name][overrides]
        self.pipeline.start_worker()
        self.pipeline.until("the deleted row is gone", lambda: ("-", 3) in changes(self.topic.records()))
        self.assert_copied(self.finish())

    def test_worker_killed_in_the_stream_and_table_altered(self) -> None:
        self.start_streaming("id INT PRIMARY KEY, n INT, old VARCHAR(9)", migration_handling_mode="warn")
        self.pipeline.until("the snapshot is stored", lambda: "snapshot" not in self.pipeline.offset(self.name))
        self.sql(f"INSERT INTO t SELECT n, n, 'x' FROM {numbers(300)} ORDER BY n; DELETE FROM t WHERE id % 3 = 1;")
        self.await_row(1)
        self.pipeline.worker.kill()
        self.sql("INSERT INTO t VALUES (1001, 1, 'a');"
                 "ALTER TABLE t DROP COLUMN old, ADD COLUMN mood ENUM('sad', 'ok') FIRST;"
                 "INSERT INTO t VALUES ('ok', 1002, 2); ALTER TABLE t MODIFY mood ENUM('ok', 'sad') AFTER n;"
                 "INSERT INTO t VALUES (1003, 3, 'ok'); ALTER TABLE t CHANGE mood code INT UNSIGNED;"
                 "INSERT INTO t VALUES (1004, 4, 4000000000); CREATE TABLE copy AS SELECT id, n FROM t;"
                 "ALTER TABLE copy ADD PRIMARY KEY (id); DROP TABLE t; RENAME TABLE copy TO t;"
                 "INSERT INTO t VALUES (1005, 5);")
        self.pipeline.start_worker()
        records = self.finish()
        self.assert_copied(records)
        self.assertEqual([one["value"]["after"] for one in records[-5:]],
                         [{"id": 1001, "n": 1, "old": "a"}, {"mood": "ok", "id": 1002, "n": 2},
                          {"id": 1003, "n": 3, "mood": "ok"}, {"id": 1004, "n": 4, "code": 4_000_000_000},
                          {"id": 1005, "n": 5}])

    def test_database_restarts_repeat_nothing(self) -> None:
        self.start_streaming()
        # A tagged GTID, or a second replication domain.
        self.sql(("SET gtid_next = 'AUTOMATIC:blue';" if IS_MYSQL else "SET gtid_domain_id = 7;") +
                 "INSERT INTO t VALUES (1, 1), (2, 2);")
        self.await_row(2)
        self.server.stop()
        self.server.start()
        self.sql("INSERT INTO t VALUES (3, 3); FLUSH BINARY LOGS; DELETE FROM t WHERE id = 1; FLUSH ENGINE LOGS;")
        self.pipeline.until("the delete has arrived", lambda: len(self.topic.records()) >= 6)
        assert self.server.process is not None
        self.server.process.kill()
        self.server.stop()
        self.server.start()
        self.assertEqual(changes(self.finish()), [("r", 0), ("c", 1), ("c", 2), ("c", 3), ("d", 1), ("-", 1)])

    def test_transaction_larger_than_the_buffer(self) -> None:
        self.start_streaming("id INT PRIMARY KEY, n INT, filler MEDIUMBLOB", column_exclude_list=r".*\.filler")
        self.sql(f"BEGIN; INSERT INTO t SELECT n, n, REPEAT('x', 100000) FROM {numbers(300)} ORDER BY n;"
                 "UPDATE t SET id = 301 WHERE id = 1; COMMIT;")
        self.assertEqual(changes(self.finish()),
                         [("r", 0), *(("c", n) for n in range(1, 301)), ("d", 1), ("-", 1), ("c", 301)])

    def test_lost_connections_inside_transactions_repeat_nothing(self) -> None:
        self.start_streaming("id INT PRIMARY KEY, n INT, filler BLOB", column_exclude_list=r".*\.filler",
                             max_batch_size=10, retriable_restart_connector_wait_ms=1)
        self.sql(f"INSERT INTO t SELECT n, n, REPEAT('x', 20000) FROM {numbers(1500)} ORDER BY n;")
        for key in (1, 400, 800):
            self.await_row(key)
            threads = self.sql("SELECT id FROM information_schema.PROCESSLIST WHERE command LIKE 'Binlog Dump%';")
            for thread in threads.split():
                self.server.try_run(f"KILL {thread};")
        self.assertEqual(changes(self.finish()), [("r", 0), *(("c", n) for n in range(1, 1501))])

    def test_restart_after_each_record_of_a_transaction(self) -> None:
        self.start_streaming()
        self.stop_connector()
        before = self.pipeline.offset(self.name)
        self.sql("BEGIN; INSERT INTO t VALUES (1, 1), (2, 2); UPDATE t SET id = 3 WHERE id = 1; COMMIT;")
        whole = [("c", 1), ("c", 2), ("d", 1), ("-", 1), ("c", 3)]
        # MariaDB's GTID event or MySQL's BEGIN is Debezium's event 0, and the table map is 1.
        debeziums = {key: before[key] for key in ("file", "pos", "gtids")} | {"event": 2, "row": 1}
        expected = [("r", 0)]
        insert = 2 if IS_MYSQL else 1
        for offset, sent_count in ((debeziums, 1), (debeziums | {"event": 3, "row": 0}, 2),
                                   (before | {"change": insert, "row": 2}, 2),
                                   (before | {"change": insert + 1, "row": 1, "step": 2}, 3),
                                   (before | {"change": insert + 1, "row": 1, "step": 3}, 4)):
            self.set_offset(offset)
            self.resume_connector()
            expected += whole[sent_count:]
            self.pipeline.until("the rest has arrived", lambda: len(self.topic.records()) >= len(expected))
            self.stop_connector()
        self.resume_connector()
        self.assertEqual(changes(self.finish()), expected)

    def test_rolled_back_rows_are_not_sent(self) -> None:
        self.start_streaming()
        # A change of a MyISAM table makes the server log the rows that ROLLBACK TO has undone.
        self.sql("CREATE TABLE plain (n INT) ENGINE = MyISAM;"
                 "BEGIN; INSERT INTO t VALUES (1, 1); SAVEPOINT s; INSERT INTO t VALUES (2, 2);"
                 + ("" if IS_MYSQL else "INSERT INTO plain VALUES (1);") +
                 "ROLLBACK TO s; INSERT INTO t VALUES (3, 3); COMMIT;")
        for key in (4, 5, 6):
            self.sql(f"XA START 'x{key}'; INSERT INTO t VALUES ({key}, 0); XA END 'x{key}'; XA PREPARE 'x{key}';")
        self.sql("XA START 'x'; INSERT INTO t VALUES (7, 7); XA END 'x'; XA COMMIT 'x' ONE PHASE;"
                 "XA ROLLBACK 'x4'; XA COMMIT 'x5'; FLUSH BINARY LOGS;")
        self.await_row(5)
        self.stop_connector()
        self.sql("XA COMMIT 'x6';")
        self.resume_connector()
        self.assertEqual(changes(self.finish()), [("r", 0), ("c", 1), ("c", 3), ("c", 7), ("c", 5), ("c", 6)])

    def test_compressed_events(self) -> None:
        self.set_global("binlog_transaction_compression" if IS_MYSQL else "log_bin_compress", "ON")
        self.set_global("binlog_rows_query_log_events" if IS_MYSQL else "binlog_annotate_row_events", "ON")
        self.start_streaming("id INT PRIMARY KEY, note TEXT", include_query="true")
        insert = "INSERT INTO t VALUES (1, REPEAT('ab', 999))"
        self.sql(f"{insert}; ALTER TABLE t COMMENT '{'x' * 500}'; UPDATE t SET note = REPEAT('c', 999) WHERE id = 1;")
        records = self.finish()
        self.assertEqual([one["value"]["after"]["note"] for one in records], [None, "ab" * 999, "c" * 999])
        self.assertEqual(records[1]["value"]["source"]["query"], insert)

    def test_purged_log_fails_the_task(self) -> None:
        self.start_streaming()
        self.stop_connector()
        self.sql("INSERT INTO t VALUES (1, 1);")
        self.purge()
        self.resume_connector()
        self.assert_fails("The server no longer has its binary log from", "snapshot.mode=when_needed")
        self.stop_connector()
        self.resume_connector(snapshot_mode="when_needed")
        self.await_row(1)
        self.assertEqual(changes(self.finish()), [("r", 0), ("r", 0), ("r", 1)])

    def test_a_new_server_with_the_same_id_and_gtids_fails_the_task(self) -> None:
        self.start_streaming()
        self.stop_connector()
        other = Server()
        self.addCleanup(other.remove)
        # Its own transactions use the stored GTID again, after a row that the connector has never seen.
        count = int(self.pipeline.offset(self.name)["gtids"].rpartition("-")[2])
        other.run(f"CREATE DATABASE {self.name}; CREATE TABLE {self.name}.t (id INT PRIMARY KEY, n INT);")
        other.run("".join(f"INSERT INTO t VALUES ({n}, 0);" for n in range(1, count + 2)), self.name)
        self.resume_connector(database_port=other.port)
        self.assert_fails("has only executed" if IS_MYSQL else "is from another binary log", "snapshot.mode=when_needed")

    def test_rows_that_change_without_the_log_are_reported(self) -> None:
        self.start_streaming(migration_handling_mode="warn", skipped_operations="t")
        table, create = f"{self.name}.t", "CREATE TABLE t (id INT PRIMARY KEY);"
        steps = {"ALTER TABLE t ADD a INT; ALTER TABLE t ALTER a SET DEFAULT 5;":
                     f"{table} has got a default for the column a",
                 "CREATE TABLE p (id INT PRIMARY KEY);"
                 "ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES p (id) ON DELETE CASCADE;":
                     f"{table} has a foreign key with CASCADE",
                 f"RENAME TABLE t TO old; {create}": f"{table} was renamed",
                 "TRUNCATE t;": f"{table} was truncated",
                 f"DROP DATABASE {self.name}; CREATE DATABASE {self.name};": f"The database {self.name} was dropped"}
        if not IS_MYSQL:
            steps[create.replace("CREATE", "CREATE OR REPLACE")] = f"{table} was replaced"
        for statements, warning in steps.items():
            self.sql(statements)
            self.pipeline.until(warning, lambda: warning in self.pipeline.worker.log_text())  # noqa: B023

    def test_a_uuid_column_that_was_renamed_since_stays_text(self) -> None:
        self.start_streaming(f"id INT PRIMARY KEY, gone INT, n INT, a {'CHAR(36)' if IS_MYSQL else 'UUID'}",
                             migration_handling_mode="warn")
        self.stop_connector()
        text = "123e4567-e89b-12d3-a456-426614174000"
        self.sql(f"INSERT INTO t (id, a) VALUES (1, '{text}'); ALTER TABLE t DROP gone, RENAME COLUMN a TO b;")
        self.resume_connector()
        self.assertEqual(self.await_row(1)[-1]["value"]["after"]["a"], text)

    def test_offset_advances_while_tables_are_quiet(self) -> None:
        self.start_streaming(table_include_list=r".*\.t", status_update_interval_ms=100)
        self.sql("FLUSH BINARY LOGS; CREATE TABLE other (n INT); INSERT INTO other VALUES (1);")
        file = self.sql("SHOW BINARY LOGS;").split("\n")[-1].split("\t")[0]
        # Not the file's size: MariaDB appends a checkpoint event some time after a flush, which is no transaction.
        events = [line.split("\t") for line in self.sql(f"SHOW BINLOG EVENTS IN '{file}';").split("\n")]
        end = [int(event[4]) for event in events if event[2:3] == ["Xid"]][-1]
        self.pipeline.until("the offset is at the end of the last transaction",
                            lambda: {"file": file, "pos": end}.items() <= self.pipeline.offset(self.name).items())
        self.stop_connector()
        self.purge()
        self.resume_connector()
        self.assertEqual(changes(self.finish()), [("r", 0)])

    def test_incremental_snapshot_orders_by_keys_of_every_kind(self) -> None:
        keys = {"BIGINT UNSIGNED": ("9007199254740992", "9007199254740993", "9007199254740994"),
                "DECIMAL(30,1)": ("-1.5", "90071992547409921.1", "90071992547409921.2"), "FLOAT": ("0.1", "0.2", "1e30"),
                "BIT(9)": ("0", "39", "256"), "YEAR": ("0", "1901", "2001"), "ENUM('z', 'b', 'a')": ("'z'", "'b'", "'a'"),
                "SET('z', 'a')": ("''", "'z'", "'a'"), "TIME(3)": ("'-10:00:00.5'", "'9:00'", "'100:00'"),
                "TIMESTAMP(6)": ("'2001-01-01 00:00:00.000001'", "'2001-01-01 00:00:00.000002'", "'2030-01-01'"),
                "VARBINARY(9)": ("''", "0x0027", "0xff5c"), "VARCHAR(9) CHARSET latin1": ("'a'''", r"'B\\'", "'é'"),
                "VARCHAR(9) CHARSET utf16 COLLATE utf16_bin": ("'B'", "'a'", "'ž'")}
        if not IS_MYSQL:
            keys["UUID"] = tuple(f"'{a}0000000-0000-1000-8000-00000000000{b}'" for a, b in ("31", "22", "13"))
        self.sql("CREATE TABLE signals (id VARCHAR(42) PRIMARY KEY, type VARCHAR(32), data VARCHAR(2048));" + "".join(
            f"CREATE TABLE k{i} (k {kind} NOT NULL, id INT, PRIMARY KEY (k, id)); INSERT INTO k{i} VALUES " +
            ", ".join(f"({one}, {2 * row + half})" for row, one in enumerate(values) for half in (0, 1)) + ";"
            for i, (kind, values) in enumerate(keys.items())))
        topics = self.pipeline.follow(*(f"{self.name}.{self.name}.k{i}" for i in range(len(keys))))
        self.addCleanup(topics.kill)
        self.start_streaming(snapshot_include_collection_list=r".*\.t", signal_data_collection=f"{self.name}.signals",
                             incremental_snapshot_chunk_size=1)
        data = json.dumps({"data-collections": [".*k[0-9]+", f"{self.name}.t"]})
        self.sql(f"INSERT INTO signals VALUES ('1', 'execute-snapshot', '{data}');")
        self.pipeline.until("the last table is read", lambda: len(self.topic.records()) == 2)
        self.assertNotRegex(self.pipeline.worker.log_text(), "has failed and is incomplete|complete, after [02-57-9]")
        self.pipeline.until("the rows have arrived", lambda: len(topics.records()) >= 6 * len(keys))
        self.assertEqual({kind: sorted(one["key"]["id"] for one in topics.records() if one["topic"].endswith(f".k{i}"))
                          for i, kind in enumerate(keys)}, {kind: list(range(6)) for kind in keys})

    def test_failover_to_a_replica(self) -> None:
        replica = Server()
        self.addCleanup(replica.remove)
        self.start_streaming()
        self.stop_connector()
        # Stands in for replication: the replica logs the same transactions under the same GTIDs, in other files.
        gtids = self.pipeline.offset(self.name)["gtids"]
        table = f"SET sql_log_bin = 0; CREATE DATABASE {self.name}; CREATE TABLE {self.name}.t (id INT PRIMARY KEY, n INT);"
        state = f"gtid_purged = '{gtids}'" if IS_MYSQL else f"gtid_binlog_state = '{gtids}'"
        replica.run(f"{table} SET GLOBAL {state}; SET GLOBAL server_id = 2; FLUSH BINARY LOGS;")
        replica.run("INSERT INTO t VALUES (1, 1);", self.name)
        self.resume_connector(database_port=replica.port)
        records = self.await_row(1)
        self.assertEqual(changes(records), [("r", 0), ("c", 1)])
        self.assertEqual(records[1]["value"]["source"]["server_id"], 2)

    def test_changes_without_whole_rows_fail_the_task(self) -> None:
        self.start_streaming(table_include_list=r".*\.t")
        self.sql("CREATE TABLE other (n INT); SET binlog_format = STATEMENT; INSERT INTO other VALUES (1);")
        for setting, phrase in (("binlog_format = STATEMENT", "binlog_format other than ROW"),
                                ("binlog_row_image = MINIMAL", "binlog_row_image other than FULL")):
            self.sql(f"SET {setting}; UPDATE t SET n = COALESCE(n, 0) + 1;")
            self.assert_fails(f"The change of table {self.name}.t at binlog.", phrase)
            self.stop_connector()
            file, size, *_ = self.sql("SHOW BINARY LOGS;").split("\n")[-1].split("\t")
            self.set_offset({"file": file, "pos": int(size)})
            self.resume_connector()
        self.assertEqual(changes(self.finish()), [("r", 0)])

    def test_start_without_a_snapshot(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1);")
        self.purge()
        self.sql("INSERT INTO t VALUES (2);")
        self.start(snapshot_mode="never")
        self.await_row(2)
        self.stop_connector()
        self.pipeline.worker.ask("DELETE", f"/connectors/{self.name}/offsets")
        self.resume_connector(snapshot_mode="no_data")
        self.pipeline.until("the position is stored", lambda: self.pipeline.offset(self.name))
        self.assertEqual(changes(self.finish()), [("c", 2)])

    def test_tls_is_used_or_the_task_fails(self) -> None:
        self.sql("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1);")
        # Only MySQL makes itself a certificate.
        self.start(database_ssl_mode="required")
        if IS_MYSQL:
            self.await_row(1)
        else:
            self.assert_fails("require TLS")

    def test_missing_server_setting_fails_the_task(self) -> None:
        self.addCleanup(self.server.run, "SET GLOBAL binlog_row_metadata = FULL;")
        self.sql("SET GLOBAL binlog_row_metadata = MINIMAL;")
        self.start()
        self.assert_fails("The server needs binlog_row_metadata=FULL (it is MINIMAL)")

    def test_zero_dates_and_failing_heartbeats_only_warn(self) -> None:
        self.start_streaming("id INT PRIMARY KEY, day DATE", heartbeat_interval_ms=100,
                             heartbeat_action_query="INSERT INTO t (id) VALUES (0)")
        log = self.pipeline.worker.log
        self.pipeline.until("the heartbeat has failed", lambda: "heartbeat.action.query has failed" in log.read_text())
        self.sql("SET sql_mode = ''; INSERT INTO t VALUES (1, '0000-00-00');")
        self.assertEqual(self.await_row(1)[1]["value"]["after"], {"id": 1, "day": None})
        self.pipeline.until("the warning is logged", lambda: (
            f"{self.name}.t.day holds a date that doesn't exist, which is sent as null" in log.read_text()))

    def test_server_that_leaves_changes_unlogged_fails_the_task(self) -> None:
        class Filtering(MariaDb):
            def server_options(self) -> list[str]:
                return [*super().server_options(), "--binlog-ignore-db=unlogged", "--log-slave-updates=OFF",
                        "--server-id=2"]

        replica = Filtering()
        self.addCleanup(replica.remove)
        replica.run("CREATE DATABASE unlogged; CREATE TABLE unlogged.t (id INT PRIMARY KEY);")
        self.start(database_port=replica.port, database_include_list="unlogged")
        self.assert_fails("doesn't log the changes in unlogged, because it has binlog_ignore_db=unlogged")
        self.pipeline.delete(self.name)
        # Its login fails, so it stays a replica that waits for its primary.
        replica.run(f"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {self.server.port}, "
                    "MASTER_USER = 'nobody'; START SLAVE;")
        self.start(database_port=replica.port)
        self.assert_fails("The server replicates from another one, and needs log_")

    def test_privileges_of_the_guide_suffice(self) -> None:
        password = PASSWORD.replace("'", "''")
        self.sql(f"CREATE USER 'reader'@'127.0.0.1' IDENTIFIED BY '{password}';"
                 "GRANT SELECT, REPLICATION SLAVE, REPLICATION CLIENT" + (", LOCK TABLES" if IS_MYSQL else "") +
                 " ON *.* TO 'reader'@'127.0.0.1';")
        self.start_streaming(database_user="reader")
        self.assertEqual(changes(self.finish()), [("r", 0)])


def remove_run_details(value: dict[str, Any]) -> None:
    """Earlier tests have rotated the log, and Debezium lists a transaction's tables in the order of a hash map."""
    value.get("source", {}).pop("file", None)
    (value.get("data_collections") or []).sort(key=lambda entry: entry["data_collection"])


def apply_known_differences(value: dict[str, Any]) -> None:
    """Changes a value of Debezium's where ours is meant to differ."""
    for change in value.get("tableChanges", []):
        change["table"] = None
    for row in filter(None, (value.get("before"), value.get("after"))):
        # Debezium trims a TIMESTAMP's zeros in the snapshot only.
        if row.get("c_stamp4") == "2024-07-01T05:30:00.25Z":
            row["c_stamp4"] = "2024-07-01T05:30:00.2500Z"
        # Java 17 prints this float32 with more digits than it needs.
        if row.get("c_float") == -24999999500.0:
            row["c_float"] = -2.5e10


if __name__ == "__main__":
    unittest.main()
