"""A consumer's copy equals the source after seeded writes and incidents. MOLDAU_SIM_SEEDS gives more seeds."""

import json
import os
import random
import signal
import tempfile
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from capture import Pipeline
from migrations import Migrations
from testbed.servers.databases import PASSWORD, MariaDb, MySql, Postgres

FIRST_SEED = int(os.environ.get("MOLDAU_SIM_FIRST", "1"))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("MOLDAU_SIM_SEEDS", "2")))
IS_MYSQL = "MOLDAU_MYSQLD" in os.environ
GROUPS = ("'a'", "'b''c'", "'ž'")
IDS = 12
RUNNING = "incremental_snapshot_collections"
TABLES = """
CREATE TABLE early (k varchar(9), id int, n int, PRIMARY KEY (k, id));
CREATE TABLE late (k varchar(9), id int, n int, PRIMARY KEY (k, id));
CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data varchar(2048));
CREATE TABLE marker (id int PRIMARY KEY);
CREATE TABLE other (id int PRIMARY KEY);
INSERT INTO marker VALUES (0);
"""


class Scenario:
    """One seed. Each write gives `n` a higher value, so a row that is older than the copy's can be recognized."""

    debezium_keys = ()
    lost_position_message = ""

    def __init__(self, test, seed):
        self.test, self.pipeline, self.servers = test, test.pipeline, test.servers
        self.random = random.Random(seed)
        self.name = f"seed{seed}"
        self.path = f"/connectors/{self.name}"
        self.counter = 0
        self.copy = {}
        self.applied = 0
        self.marker = -1
        self.servers[0].run(f"CREATE DATABASE {self.name};")
        self.schema = self.servers[0].schema(self.name)
        self.tables = ["early"]
        rows = ", ".join(f"({k}, {i}, 0)" for k in GROUPS for i in range(IDS))
        self.sql(f"{TABLES} INSERT INTO early VALUES {rows}; INSERT INTO late VALUES {rows};")
        self.topic = self.pipeline.follow(f"{self.name}.all")
        self.settings = {f"{part}.converter{key}": text for part in ("key", "value") for key, text in
                         (("", "org.apache.kafka.connect.json.JsonConverter"), (".schemas.enable", "false"))} | {
            "transforms": "one", "transforms.one.type": "org.apache.kafka.connect.transforms.RegexRouter",
            "transforms.one.regex": ".*", "transforms.one.replacement": f"{self.name}.all",
            "signal.data.collection": f"{self.schema}.signals", "tombstones.on.delete": "false",
            "incremental.snapshot.chunk.size": self.random.choice((1, 3, 7)), "max.batch.size": self.random.choice((2, 99)),
            "status.update.interval.ms": 50, "retriable.restart.connector.wait.ms": 100} | self.own_settings()

    def config(self, more=None):
        included = {"table.include.list": ",".join(f"{self.schema}.{one}" for one in (*self.tables, "marker"))}
        every = self.servers[0].connector(self.name, self.name) | self.settings | included | (more or {})
        return {key: str(text) for key, text in every.items()}

    def sql(self, statements):
        return self.servers[0].run(statements, self.name)

    def next_number(self):
        self.counter += 1
        return self.counter

    def statement(self):
        table, k, n = self.random.choice(("early", "late")), self.random.choice(GROUPS), self.next_number()
        source, target = self.random.sample(range(IDS + 2), 2)
        clear = f"DELETE FROM {table} WHERE k = {k} AND id = {target};"
        return self.random.choice((
            f"UPDATE {table} SET n = {n} WHERE k = {k} AND id = {source};",
            f"UPDATE {table} SET n = {n} WHERE id = {source};",
            f"BEGIN; {clear} INSERT INTO {table} (k, id, n) VALUES ({k}, {target}, {n}); COMMIT;",
            f"BEGIN; {clear} UPDATE {table} SET id = {target}, n = {n} WHERE k = {k} AND id = {source}; COMMIT;",
            f"BEGIN; UPDATE {table} SET n = -1; ROLLBACK;",
            clear))

    def writes(self, count=15):
        script = [f"{self.statement()} {self.pause}" for _ in range(count)]
        if self.random.random() < 0.3:
            table = self.random.choice(("early", "late"))
            script.insert(self.random.randrange(count), f"ALTER TABLE {table} ADD c{self.next_number()} int;")
        return "\n".join(script)

    def signal(self, table):
        data = json.dumps({"data-collections": [f"{self.schema}.{table}"]})
        return f"INSERT INTO signals VALUES ('{self.next_number()}', 'execute-snapshot', '{data}');"

    def forget(self, table):
        """Only a new snapshot of the table can make the copy whole again."""
        self.copy = {key: n for key, n in self.copy.items() if key[0] != table}

    def apply_records(self):
        for record in self.topic.records()[self.applied:]:
            self.applied += 1
            change = record["value"]
            table = change["source"]["table"]
            if change["op"] == "t":
                self.forget(table)
            elif table == "marker":
                self.marker = max(self.marker, record["key"]["id"])
            elif table != "signals":
                key = (table, record["key"]["k"], record["key"]["id"])
                if change["source"]["snapshot"] == "incremental":
                    self.test.assertGreaterEqual(change["after"]["n"], self.copy.get(key, 0), f"a stale row: {key}")
                if change["after"]:
                    self.copy[key] = change["after"]["n"]
                else:
                    self.copy.pop(key, None)

    def await_marker(self):
        marker = self.next_number()
        self.sql(f"INSERT INTO marker VALUES ({marker});")
        self.pipeline.until("the marker has arrived", lambda: self.apply_records() or self.marker == marker)

    def await_offset(self, what):
        """Waits for an offset after all transactions so far, in which no snapshot is running."""
        is_after = self.log_end()

        def is_stored():
            offset = self.pipeline.offset(self.name)
            return offset and is_after(offset) and not offset.keys() & {"snapshot", "moldau_signals", RUNNING}

        self.pipeline.until(what, is_stored)

    def compare(self):
        self.await_offset("the snapshots have ended")
        self.await_marker()
        self.await_offset("the marker's offset is stored")
        rows = self.sql("".join(f"SELECT '{one}', k, id, n FROM {one};" for one in self.tables)).splitlines()
        cells = (one.split("\t") for one in rows)
        self.test.assertEqual(self.copy, {(table, k, int(i)): int(n) for table, k, i, n in cells})

    def stop(self):
        self.pipeline.stop(self.name)

    def resume(self, more=None):
        config = self.pipeline.connectors[self.name] = self.config(more)
        self.pipeline.worker.ask("PUT", self.path + "/config", config)
        self.pipeline.worker.ask("PUT", self.path + "/resume")

    def add_table(self):
        """The worker is killed during the table's incremental snapshot, while a writer is busy."""
        self.stop()
        self.tables = ["early", "late"]
        self.forget("late")
        self.resume()
        self.await_marker()
        seen = len(self.topic.records())
        with ThreadPoolExecutor() as threads:
            writer = threads.submit(self.sql, self.writes(5) + self.signal("late") + self.writes(50))
            self.pipeline.until("a chunk has arrived", lambda: (writer.done() and writer.exception()) or any(
                one["value"]["source"]["snapshot"] == "incremental" for one in self.topic.records()[seen:]))
            self.pipeline.worker.kill()
            self.pipeline.start_worker()
            writer.result()

    def read_again(self):
        table = self.random.choice(self.tables)
        self.forget(table)
        self.sql(self.writes(5) + self.signal(table) + self.writes(40))

    def take_over(self):
        """Debezium has stopped during an incremental snapshot."""
        self.stop()
        self.sql(self.writes())
        self.forget("early")
        offset = {key: one for key, one in self.pipeline.offset(self.name).items() if key in self.debezium_keys} | {
            RUNNING: json.dumps([{f"{RUNNING}_id": f"{self.schema}.early", f"{RUNNING}_additional_condition": None}]),
            "incremental_snapshot_primary_key": "aced000570", "incremental_snapshot_maximum_key": "aced000570"}
        body = {"offsets": [{"partition": {"server": self.name}, "offset": offset}]}
        self.test.assertEqual(self.pipeline.worker.ask("PATCH", self.path + "/offsets", body).status, 200)
        self.resume()
        self.sql(self.writes())

    def lose_position(self):
        self.stop()
        self.sql(self.writes() + f"INSERT INTO other VALUES ({self.next_number()});")
        self.discard_log()
        self.resume()
        why = self.pipeline.until("the task has failed", lambda: self.pipeline.failure(self.name), may_fail=True)
        self.test.assertIn(self.lost_position_message, why)
        self.stop()
        # The new snapshot has no records for the rows that were deleted meanwhile.
        self.copy = {}
        self.resume({"snapshot.mode": "when_needed"})
        self.sql(self.writes())

    def be_quiet(self):
        """Only a table that isn't captured changes. The server may then discard its log without harm."""
        self.sql(f"{self.rotation} INSERT INTO other VALUES ({self.next_number()});")
        self.await_offset("the offset has passed the other table's change")
        self.stop()
        self.discard_old_log()
        self.resume()

    def fail_over(self):
        self.forget("early")
        self.sql(self.signal("early") + self.writes(5))
        self.replace_server()
        self.sql(self.writes())

    def own_incidents(self):
        return []

    def run(self):
        self.pipeline.create(self.name, self.config())
        self.sql(self.writes())
        self.compare()
        incidents = [self.add_table, self.read_again, self.take_over, self.lose_position, self.be_quiet, self.fail_over]
        incidents += self.own_incidents()
        self.random.shuffle(incidents)
        for incident in incidents:
            try:
                incident()
                self.compare()
            except AssertionError as error:
                error.add_note(f"{self.name}, {incident.__name__}\n{self.pipeline.worker.log_tail()}")
                raise
        self.stop()
        self.pipeline.delete(self.name)
        self.topic.kill()
        self.clean_up()


class PostgresScenario(Scenario):
    debezium_keys = ("lsn", "lsn_proc", "lsn_commit", "ts_usec", "messageType", "txId", "lsn_events_processed")
    lost_position_message = "doesn't exist, so the changes since the stored offset can't be read"
    pause = "SELECT pg_sleep(0.002);"
    rotation = ""

    def own_settings(self):
        return {"publication.autocreate.mode": self.random.choice(("all_tables", "filtered"))}

    def own_incidents(self):
        return [self.migrate]

    def migrate(self):
        """A statement gives every row a new value, which the log doesn't have. The task may be stopped meanwhile."""
        self.stop()
        is_running = self.random.random() < 0.5
        if is_running:
            self.resume()
        n = self.next_number()
        migrations = [
            f"ALTER TABLE early DROP n, ADD n int NOT NULL DEFAULT {n}; ALTER TABLE early ALTER n DROP DEFAULT;",
            f"ALTER TABLE early ALTER n TYPE int USING {n};",
            "CREATE TABLE swapped (k varchar(9), id int, n int, PRIMARY KEY (k, id));"
            f"INSERT INTO swapped SELECT k, id, {n} FROM early; DROP TABLE early; ALTER TABLE swapped RENAME TO early;"]
        if self.settings["publication.autocreate.mode"] == "all_tables":
            migrations.append(f"ALTER TABLE early SET UNLOGGED; UPDATE early SET n = {n}; ALTER TABLE early SET LOGGED;")
        self.sql(f"BEGIN; {self.random.choice(migrations)} COMMIT;")
        if not is_running:
            self.resume()
        self.pipeline.until("the rows are read again", lambda: self.apply_records() or all(
            value >= n for key, value in self.copy.items() if key[0] == "early"))
        self.sql(self.writes())
        self.compare()
        self.stop()
        self.resume()

    def log_end(self):
        end = int(self.sql("SELECT pg_current_wal_flush_lsn() - '0/0';"))
        return lambda offset: offset["lsn_commit"] >= end

    def discard_log(self):
        self.pipeline.until("the slot is dropped", lambda: self.servers[0].try_run(
            f"SELECT pg_drop_replication_slot('{self.name}')", self.name).returncode == 0, may_fail=True)

    def discard_old_log(self):
        self.sql("CHECKPOINT;")

    def replace_server(self):
        """The server crashes and returns as a standby, with an older copy of the slot. It is promoted only after the
        connector has tried it."""
        server = self.servers[0]
        server.process.send_signal(signal.SIGQUIT)
        server.wait_for_exit()
        (server.folder / "data" / "standby.signal").touch()
        logged = len(self.pipeline.worker.log_text())
        server.start()
        self.pipeline.until("the connector has reached the standby",
                            lambda: "is a standby" in self.pipeline.worker.log_text()[logged:])
        self.sql("SELECT pg_promote();")

    def clean_up(self):
        self.discard_log()
        self.servers[0].run(f"DROP DATABASE {self.name} WITH (FORCE);")


class BinlogScenario(Scenario):
    """The first server is the primary, and the second its replica."""

    debezium_keys = ("file", "pos", "gtids", "event", "row", "ts_sec", "server_id")
    lost_position_message = "The server no longer has its binary log from"
    pause = "DO SLEEP(0.002);"
    rotation = "FLUSH BINARY LOGS;"

    def own_settings(self):
        return {"include.schema.changes": "false"}

    def gtids(self):
        return self.servers[0].run("SELECT @@gtid_executed;" if IS_MYSQL else "SELECT @@gtid_binlog_pos;")

    def log_end(self):
        end = set(self.gtids().replace("\\n", "").split(","))
        return lambda offset: set(offset["gtids"].split(",")) == end

    def await_replica(self):
        function = "WAIT_FOR_EXECUTED_GTID_SET" if IS_MYSQL else "MASTER_GTID_WAIT"
        self.test.assertEqual(self.servers[1].run(f"SELECT {function}('{self.gtids()}', 100);"), "0")

    def discard_log(self):
        self.sql(self.rotation)
        self.discard_old_log()

    def discard_old_log(self):
        self.await_replica()
        newest = self.sql("SHOW BINARY LOGS;").split("\n")[-1].split("\t")[0]
        # The server keeps a file while it is in use.
        self.pipeline.until("the log is purged", lambda: "\n" not in self.sql(
            f"FLUSH NO_WRITE_TO_BINLOG ENGINE LOGS; PURGE BINARY LOGS TO '{newest}'; SHOW BINARY LOGS;"), may_fail=True)

    def replace_server(self):
        self.stop()
        self.sql(self.writes())
        self.await_replica()
        self.servers.reverse()
        self.servers[0].run("STOP REPLICA; RESET REPLICA ALL;")
        replicate(*self.servers)
        self.resume()

    def clean_up(self):
        self.servers[0].run(f"DROP DATABASE {self.name};")


def replicate(primary, replica):
    password = PASSWORD.replace("'", "''")
    login = f"MASTER_HOST = '127.0.0.1', MASTER_PORT = {primary.port}, MASTER_USER = 'ada', MASTER_PASSWORD = '{password}'"
    if IS_MYSQL:
        replica.run(f"CHANGE REPLICATION SOURCE TO {login.replace('MASTER', 'SOURCE')}, SOURCE_AUTO_POSITION = 1, "
                    "SOURCE_SSL = 1; START REPLICA;")
    else:
        replica.run(f"SET GLOBAL gtid_slave_pos = @@gtid_binlog_pos; CHANGE MASTER TO {login}, "
                    "MASTER_USE_GTID = slave_pos; START REPLICA;")


class Differential(unittest.TestCase):
    def setUp(self):
        self.pipeline = Pipeline(Path(self.enterContext(tempfile.TemporaryDirectory())), has_registry=True)
        self.addCleanup(self.pipeline.close)
        self.pipeline.start_worker()
        self.servers = []

    def add_server(self, kind):
        self.servers.append(kind())
        self.addCleanup(self.servers[-1].remove)

    def test_postgres(self):
        self.add_server(Postgres)
        for seed in SEEDS:
            PostgresScenario(self, seed).run()
            Migrations(self.pipeline, self.servers[0], seed).run()

    def test_binary_log(self):
        servers = self.servers

        class Member(MySql if IS_MYSQL else MariaDb):
            def server_options(self):
                return [*super().server_options(), "--log-slave-updates=ON", f"--server-id={len(servers) + 1}"]

        self.add_server(Member)
        self.add_server(Member)
        replicate(*self.servers)
        for seed in SEEDS:
            BinlogScenario(self, seed).run()
            Migrations(self.pipeline, self.servers[0], seed).run()


if __name__ == "__main__":
    unittest.main()
