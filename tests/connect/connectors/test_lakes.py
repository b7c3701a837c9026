"""The columns that a first document gets also fit the later ones."""

import datetime
import unittest
from decimal import Decimal

from copy_sources import MongoCapture, MongoRows, MongoSource
from copy_targets import Iceberg, Parquet, Postgres
from pipelines import PipelineTest, transform
from testbed.servers import iceberg, minio, mongodb

DOCUMENTS = [(1, 5, "10.5"), (2, 4.5, "1234567890123456.78")]
TYPES = {Iceberg: ["long", "double", "decimal"], Parquet: ["BIGINT", "DOUBLE", "DECIMAL"], Postgres: None}


class Documents(PipelineTest):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.minio = cls.enterClassContext(minio.Minio(cls.folder / "minio"))
        cls.minio.call("PUT", "/lake")
        cls.iceberg = cls.enterClassContext(iceberg.Catalog(cls.folder / "catalog"))
        cls.mongodb = mongodb.MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.mongodb.remove)
        cls.mongodb.start().initiate()

    def test_sinks_that_apply_events_transform_their_rows(self):
        query = transform("Sql", query="SELECT id, amount AS total, day FROM record WHERE amount > 100")
        handler = "com.mongodb.kafka.connect.sink.cdc.debezium.rdbms.postgres.PostgresHandler"
        for name, key in (("keyed", "PRIMARY KEY"), ("keyless", "")):
            rows = "(1, 200, '2024-02-29'), (2, 300, '2024-02-29'), (3, 5, '2024-02-29'), (4, 500, '2024-02-29')"
            self.postgres.run(f"CREATE TABLE {name} (id int {key}, amount int, day date); INSERT INTO {name} VALUES {rows};"
                              + ("" if key else f"ALTER TABLE {name} REPLICA IDENTITY FULL"), "shop")
            topic = f"{name}.public.{name}"
            self.tool("topic", "create", topic)
            self.create(name, self.capturing_source(name))
            lake, collection = Iceberg(self, name), self.mongodb.client.copies[name]
            ids = {} if key else {"iceberg.tables.default-id-columns": "id"}
            self.create(f"{name}-lake", lake.settings(topic) | query | ids)
            self.create(f"{name}-documents", query | {
                "connector.class": "com.mongodb.kafka.connect.MongoSinkConnector", "topics": topic, "database": "copies",
                "connection.uri": self.mongodb.uri, "collection": name, "change.data.capture.handler": handler})

            def have(totals, lake=lake, collection=collection):
                return (sorted(row["total"][1] for row in lake.cells()) == totals
                        == sorted(row["total"] for row in collection.find()))

            self.until("the rows arrive", lambda: have([200, 300, 500]))
            self.postgres.run(f"UPDATE {name} SET amount = amount + 100 WHERE id IN (2, 3);"
                              f"DELETE FROM {name} WHERE id = 4;"
                              f"UPDATE {name} SET amount = 2 WHERE id = 1; INSERT INTO {name} VALUES (5, 1);"
                              f"DELETE FROM {name} WHERE id = 5;"
                              f"UPDATE {name} SET amount = 106 WHERE id = 3", "shop")
            self.until("the changes arrive", lambda: have([106, 400]))
            self.assertEqual({row["day"] for row in collection.find()}, {datetime.datetime(2024, 2, 29)})

    def test_later_fractions_and_long_decimals_fit_the_first_documents_columns(self):
        sources = [kind(self, kind.__name__.lower()) for kind in (MongoSource, MongoCapture, MongoRows)]
        pairs = [(source, kind(self, f"{source.name}_{kind.__name__.lower()}")) for source in sources for kind in TYPES]
        for count, (key, score, price) in enumerate(DOCUMENTS, 1):
            for source in sources:
                source.collection.insert_one({"_id": key, "score": score, "price": source.bson.Decimal128(price)})
                if count == 1:
                    self.tool("topic", "create", source.topic)
                    self.create(source.name, source.settings())
            for source, target in pairs if count == 1 else []:
                self.create(target.name, target.settings(source.topic))
            for _, target in pairs:
                self.until(f"{target.name} has {count} rows", lambda one=target, count=count: len(one.cells()) == count)
        for _, target in pairs:
            with self.subTest(target.name):
                rows = [[row[name] for name in ("_id", "score", "price")] for row in target.cells()]
                self.assertCountEqual([[Decimal(str(raw)) for _, raw in row] for row in rows],
                                      [[Decimal(str(one)) for one in row] for row in DOCUMENTS])
                if types := TYPES[type(target)]:
                    self.assertEqual([kind for kind, _ in rows[0]], types)


if __name__ == "__main__":
    unittest.main()
