"""With edition 2027, the columns that a first document gets also fit the later ones."""

import unittest
from decimal import Decimal

from copy_sources import MongoCapture, MongoRows, MongoSource
from copy_targets import Iceberg, Parquet, Postgres
from pipelines import EDITION, PipelineTest
from testbed.servers import iceberg, minio, mongodb

DOCUMENTS = [(1, 5, "10.5"), (2, 4.5, "1234567890123456.78")]
TYPES = {Iceberg: ["long", "double", "decimal"], Parquet: ["BIGINT", "DOUBLE", "DECIMAL"], Postgres: None}


class Documents(PipelineTest):
    worker_settings = EDITION

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.minio = cls.enterClassContext(minio.Minio(cls.folder / "minio"))
        cls.minio.call("PUT", "/lake")
        cls.iceberg = cls.enterClassContext(iceberg.Catalog(cls.folder / "catalog"))
        cls.mongodb = mongodb.MongoDb(cls.folder / "mongodb")
        cls.addClassCleanup(cls.mongodb.remove)
        cls.mongodb.start().initiate()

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
