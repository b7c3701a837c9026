"""The sources of test_whole_copy.py. Each has one table or collection, which it changes as it is told."""

import sqlite3
from contextlib import closing
from decimal import Decimal

import column_types
from column_types import literal
from testbed.servers import mongodb


class Table:
    sees_deletions = False
    is_postgres = False
    # Whether each record has a schema of its own, which a registry would refuse.
    infers_schemas = False

    def __init__(self, test, name):
        self.test, self.name, self.topic = test, name, name
        self.columns, self.statements = {}, []

    def row_key(self, number):
        return number

    def create(self, columns):
        """A default must never replace a null."""
        self.columns |= columns
        parts = [f"{name} {one.declared}" + (f" DEFAULT {literal(one, one.values[0], self.is_postgres)}"
                                             if name in ("c1", "c2") else "") for name, one in columns.items()]
        self.statements.append(f"CREATE TABLE {self.name} (id integer PRIMARY KEY, version bigint NOT NULL, "
                               f"{', '.join(parts)})")

    def add_column(self, name, column):
        self.columns[name] = column
        self.statements.append(f"ALTER TABLE {self.name} ADD {name} {column.declared}")

    def write(self, key, version, cells, is_new):
        texts = {"version": str(version)} | {name: literal(self.columns[name], cell, self.is_postgres)
                                             for name, cell in cells.items()}
        assignments = ", ".join(f"{name} = {text}" for name, text in texts.items())
        self.statements.append(f"INSERT INTO {self.name} VALUES ({key}, {', '.join(texts.values())})" if is_new
                               else f"UPDATE {self.name} SET {assignments} WHERE id = {key}")

    def delete(self, key):
        self.statements.append(f"DELETE FROM {self.name} WHERE id = {key}")

    def commit(self):
        self.run("".join(f"{one};" for one in self.statements))
        self.statements = []

    def settings(self):
        return self.test.polling_source(self.name, "version")


class PostgresPolling(Table):
    types = column_types.POSTGRES
    is_postgres = True

    def run(self, script):
        self.test.postgres.run(f"SET timezone = 'UTC'; {script}", "shop")


class PostgresCapture(PostgresPolling):
    sees_deletions = True

    def settings(self):
        self.topic = f"{self.name}.public.{self.name}"
        return self.test.capturing_source(self.name)


class MariaDbPolling(Table):
    types = column_types.MARIADB
    driver = "mariadb"

    def run(self, script):
        self.test.mariadb.run(f"SET time_zone = '+00:00'; {script}", "shop")

    def settings(self):
        return super().settings() | {"connection.url": f"jdbc:{self.driver}://127.0.0.1:{self.test.mariadb.port}/shop"}


class MySqlPolling(MariaDbPolling):
    """Java's two drivers differ in their types."""

    driver = "mysql"


class MariaDbCapture(MariaDbPolling):
    sees_deletions = True

    def settings(self):
        self.topic = f"{self.name}.shop.{self.name}"
        # The defaults are Debezium's: a number for a boolean, and a failure at a number above 2^63 - 1.
        return self.test.mariadb.connector("shop", self.name) | {
            "table.include.list": f"shop.{self.name}", "tinyint1.handling.mode": "boolean",
            "bigint.unsigned.handling.mode": "adaptive"}


class SqlitePolling(Table):
    types = column_types.SQLITE

    def run(self, script):
        with closing(sqlite3.connect(self.test.folder / f"{self.name}-source.db", timeout=60)) as database:
            database.executescript(f"BEGIN IMMEDIATE; {script} COMMIT")

    def settings(self):
        return super().settings() | {"connection.url": f"jdbc:sqlite:{self.test.folder}/{self.name}-source.db"}


class MongoSource(Table):
    types = column_types.MONGODB
    sees_deletions = True

    def __init__(self, test, name):
        super().__init__(test, name)
        self.topic, self.collection = f"{name}.shop.{name}", test.mongodb.client.shop[name]
        self.bson = mongodb.driver("bson")

    def row_key(self, number):
        return f"{number:024x}"

    def create(self, columns):
        self.columns |= columns

    def add_column(self, name, column):
        self.columns[name] = column

    def write(self, key, version, cells, is_new):
        wrappers = {"decimal": self.bson.Decimal128, "objectId": self.bson.ObjectId}
        wrappers["mixed"] = lambda one: self.bson.Decimal128(one) if isinstance(one, Decimal) else one
        document = {name: wrappers.get(self.columns[name].declared, lambda same: same)(cell) if cell is not None else None
                    for name, cell in cells.items()}
        self.collection.replace_one({"_id": self.bson.ObjectId(key)}, {"version": version} | document, upsert=is_new)

    def delete(self, key):
        self.collection.delete_one({"_id": self.bson.ObjectId(key)})

    def commit(self):
        pass

    def settings(self):
        return {"connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "topic.prefix": self.name,
                "connection.uri": self.test.mongodb.uri, "database": "shop", "collection": self.name}


class MongoCapture(MongoSource):
    def settings(self):
        return {"connector.class": "io.debezium.connector.mongodb.MongoDbConnector", "topic.prefix": self.name,
                "mongodb.connection.string": self.test.mongodb.uri, "collection.include.list": f"shop.{self.name}"}


class MongoRows(MongoCapture):
    """The guide's source for Iceberg. Connect's schemas have no ObjectId."""

    types = [one for one in column_types.MONGODB if one.meaning != "object_id"]
    infers_schemas = True

    def settings(self):
        unwrap = "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState"
        return super().settings() | {
            "transforms": "u,k", "transforms.u.type": unwrap, "transforms.k.renames": "id:_id",
            "transforms.k.type": "org.apache.kafka.connect.transforms.ReplaceField$Key"}


SOURCES = [PostgresPolling, PostgresCapture, MariaDbPolling, MariaDbCapture, MySqlPolling, SqlitePolling, MongoSource,
           MongoCapture, MongoRows]
