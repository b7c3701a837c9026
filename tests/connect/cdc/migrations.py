"""The SQL sink's copy of a table equals its source after the migrations that an ORM runs."""

import random
from collections.abc import Callable

from capture import Pipeline
from testbed.servers.databases import PASSWORD, Database, Postgres

REQUIRED_COLUMNS = ("r1", "r2", "r3")


class Migrations:
    """One seed. An odd one copies through Avro into a table that the sink creates. An even one copies through JSON into a
    table that was made from the source's definition."""

    def __init__(self, pipeline: Pipeline, server: Database, seed: int) -> None:
        self.pipeline, self.server = pipeline, server
        self.random = random.Random(seed)
        self.uses_avro = seed % 2 == 1
        self.is_postgres = isinstance(server, Postgres)
        self.name, self.copy_name = f"orm{seed}", f"orm{seed}_copy"
        self.counter = 0
        self.numbers = ["n", *REQUIRED_COLUMNS]
        self.required = list(REQUIRED_COLUMNS)
        self.read_only: list[str] = []
        self.removed: list[str] = []
        self.history: list[str] = []

    def next_number(self) -> int:
        self.counter += 1
        return self.counter

    def create_tables(self) -> None:
        key = "GENERATED ALWAYS AS IDENTITY" if self.is_postgres else "AUTO_INCREMENT"
        numbers = ", ".join(f"{one} int NOT NULL" for one in self.numbers)
        bits = "varbit" if self.is_postgres else "varchar(9)"
        table = f"CREATE TABLE t (id int {key} PRIMARY KEY, {numbers}, word varchar(9), bits {bits});"
        self.server.run(f"CREATE DATABASE {self.name}; CREATE DATABASE {self.copy_name};")
        self.server.run(table + "".join(self.insert() for _ in range(9)), self.name)
        if not self.uses_avro:
            self.server.run(table, self.copy_name)

    def start_connectors(self) -> None:
        converter = {"": "io.confluent.connect.avro.AvroConverter", ".schema.registry.url": self.pipeline.registry}
        if not self.uses_avro:
            converter = {"": "org.apache.kafka.connect.json.JsonConverter"}
        converters = {f"{part}.converter{key}": text for part in ("key", "value") for key, text in converter.items()}
        table = f"{self.server.schema(self.name)}.t"
        own = {} if self.is_postgres else {"include.schema.changes": "false"}
        self.pipeline.tool("topic", "create", f"{self.name}.{table}", "-p", 1)
        self.pipeline.create(self.name, self.server.connector(self.name, self.name) | converters | own | {
            "table.include.list": table, "status.update.interval.ms": 200,
            "incremental.snapshot.chunk.size": self.random.choice((4, 99)),
            "retriable.restart.connector.wait.ms": 100})
        kind = "postgresql" if self.is_postgres else "mariadb"
        self.pipeline.create(self.copy_name, converters | {
            "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector", "topics": f"{self.name}.{table}",
            "connection.url": f"jdbc:{kind}://127.0.0.1:{self.server.port}/{self.copy_name}",
            "connection.user": "ada", "connection.password": PASSWORD, "table.name.format": "t"})

    def insert(self) -> str:
        numbers = ", ".join(str(self.next_number()) for _ in self.numbers)
        bits = "".join(self.random.choices("01", k=self.random.randrange(9)))
        return f"INSERT INTO t ({', '.join(self.numbers)}, word, bits) VALUES ({numbers}, 'a  ', '{bits}');"

    def write_some_rows(self) -> str:
        """Most rows stay as they are, so that only a snapshot can bring a migration's values."""
        return (f"{self.insert()} UPDATE t SET n = {self.next_number()} WHERE id % 7 = {self.random.randrange(7)};"
                f"DELETE FROM t WHERE id = {self.random.randrange(5, 25)};")

    def add_required_column(self) -> str:
        name = f"c{self.next_number()}"
        self.numbers.append(name)
        self.required.append(name)
        return (f"ALTER TABLE t ADD {name} int DEFAULT {self.next_number()} NOT NULL;"
                f"ALTER TABLE t ALTER {name} DROP DEFAULT;")

    def set_default_later(self) -> str:
        name = f"c{self.next_number()}"
        self.numbers.append(name)
        return f"ALTER TABLE t ADD {name} int; ALTER TABLE t ALTER {name} SET DEFAULT 5;"

    def take_a_new_columns_name(self) -> str:
        name, statements = self.add_and_fill_column()
        self.numbers += [name, f"{name}_old"]
        return f"{statements} ALTER TABLE t RENAME COLUMN {name} TO {name}_old; ALTER TABLE t ADD {name} int;"

    def take_required_column(self) -> str:
        return self.required.pop(self.random.randrange(len(self.required)))

    def drop_not_null(self) -> str:
        name = self.take_required_column()
        clause = f"ALTER {name} DROP NOT NULL" if self.is_postgres else f"MODIFY {name} int NULL"
        return f"ALTER TABLE t {clause}; UPDATE t SET {name} = NULL WHERE id % 3 = 0;"

    def drop_required_column(self) -> str:
        name = self.take_required_column()
        self.numbers.remove(name)
        self.removed.append(name)
        return f"ALTER TABLE t DROP {name};"

    def add_and_fill_column(self) -> tuple[str, str]:
        name = f"c{self.next_number()}"
        return name, f"ALTER TABLE t ADD {name} int; UPDATE t SET {name} = id;"

    def set_not_null(self) -> str:
        name, statements = self.add_and_fill_column()
        self.numbers.append(name)
        clause = f"ALTER {name} SET NOT NULL" if self.is_postgres else f"MODIFY {name} int NOT NULL"
        return f"{statements} ALTER TABLE t {clause};"

    def rename_column(self) -> str:
        name, statements = self.add_and_fill_column() if self.random.random() < 0.5 else (self.take_required_column(), "")
        self.numbers = [one for one in self.numbers if one != name] + [f"{name}_new"]
        self.removed.append(name)
        return f"{statements} ALTER TABLE t RENAME COLUMN {name} TO {name}_new;"

    def reuse_a_name(self) -> str:
        """The copy still has the former column's values."""
        name, statements = (self.removed.pop(), "") if self.removed else self.add_and_fill_column()
        self.numbers.append(name)
        return (statements and f"{statements} ALTER TABLE t DROP {name};") + f"ALTER TABLE t ADD {name} int;"

    def add_identity_column(self) -> str:
        self.read_only.append("counted")
        if self.is_postgres:
            return "ALTER TABLE t ADD counted int GENERATED BY DEFAULT AS IDENTITY;"
        # A table has only one AUTO_INCREMENT column.
        return "ALTER TABLE t ADD counted int AS (n * 2) STORED;"

    def convert_column(self) -> str:
        clause = "ALTER word TYPE varchar(9) USING rtrim(word)" if self.is_postgres else "MODIFY word char(9)"
        return f"ALTER TABLE t {clause};"

    def swap_table(self) -> str:
        change = f"UPDATE shadow SET n = {self.next_number()};"
        columns = ", ".join(("id", "word", "bits", *self.numbers))
        copy = f"INSERT INTO shadow ({columns}) {{}} SELECT {columns} FROM t; {change}"
        if self.is_postgres:
            return (f"BEGIN; CREATE TABLE shadow (LIKE t INCLUDING ALL); {copy.format('OVERRIDING SYSTEM VALUE')}"
                    "ALTER TABLE shadow ALTER id RESTART 100; DROP TABLE t; ALTER TABLE shadow RENAME TO t; COMMIT;")
        return f"CREATE TABLE shadow LIKE t; {copy.format('')} RENAME TABLE t TO old, shadow TO t; DROP TABLE old;"

    def compare(self, statements: str = "") -> None:
        query = f"SELECT {', '.join(('id', 'word', 'bits', *self.numbers, *self.read_only))} FROM t ORDER BY id;"
        expected = self.server.run(statements + query, self.name)
        self.resume_source()
        try:
            self.pipeline.until("the copy equals its source",
                                lambda: self.server.try_run(query, self.copy_name).stdout.rstrip("\n") == expected)
        except AssertionError as error:
            copied = self.server.try_run(query, self.copy_name)
            error.add_note("\n".join((self.name, *self.history, query, expected, "Copy:", copied.stdout, copied.stderr)))
            raise

    def resume_source(self) -> None:
        self.pipeline.worker.ask("PUT", f"/connectors/{self.name}/resume")

    def run(self) -> None:
        self.create_tables()
        self.start_connectors()
        self.compare()
        self.pipeline.until("the snapshot's end is stored",
                            lambda: (offset := self.pipeline.offset(self.name)) and "snapshot" not in offset)
        migrations: list[Callable[[], str]] = [
            self.add_required_column, self.drop_not_null, self.drop_required_column, self.set_not_null, self.rename_column,
            self.reuse_a_name, self.add_identity_column, self.convert_column, self.swap_table, self.set_default_later,
            self.take_a_new_columns_name]
        self.random.shuffle(migrations)
        while migrations:
            if self.random.random() < 0.4:
                self.pipeline.stop(self.name)
                self.history.append("-- while the source is stopped")
            count = self.random.choice((1, 1, 2))
            self.history.append("".join(one() + self.write_some_rows() for one in migrations[:count]))
            del migrations[:count]
            self.compare(self.history[-1])
        for name in (self.name, self.copy_name):
            self.pipeline.stop(name)
            self.pipeline.delete(name)
        if self.is_postgres:
            self.pipeline.until("the slot is dropped", lambda: self.server.try_run(
                f"SELECT pg_drop_replication_slot('{self.name}')").returncode == 0)
        self.server.run(f"DROP DATABASE {self.name}; DROP DATABASE {self.copy_name};")
