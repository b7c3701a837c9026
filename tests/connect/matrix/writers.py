"""Each function has one writer put the table into a topic, whose name it gets or returns."""

import contextlib
import os
import sqlite3
import urllib.request

import moldau.streams as ms
import table

SQL_SOURCE = {"connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector", "mode": "incrementing",
              "incrementing.column.name": "id", "table.whitelist": "items"}


def produce(at, name):
    at.tool("produce", name, stdin=table.JSON_LINES)


def over_http(at, name):
    headers = {"Content-Type": "application/x-ndjson"}
    request = urllib.request.Request(f"{at.rest}/topics/{name}", table.JSON_LINES.encode(), headers)
    urllib.request.urlopen(request, timeout=120).close()


def copy_in_python(at, name, targets):
    flow = ms.Builder()
    rows = ms.Rows(registry=ms.SchemaRegistry(at.registry))
    for source, target in targets.items():
        flow.stream(source, value=rows).to(target)
    at.enter_context(ms.Application(flow, name, at.broker.bootstrap, state_dir=at.folder / name))


def copy_in_cpp(at, name, targets):
    at.run_program(name, os.environ["MOLDAU_COPY_ROWS"], at.broker.bootstrap, at.registry, name, at.folder / name,
                   *(topic for pair in targets.items() for topic in pair), ready_text="started")


def python_streams(at, name):
    copy_in_python(at, name, {"produce": name})


def cpp_streams(at, name):
    copy_in_cpp(at, name, {"produce": name})


def from_file(at, name, text, settings):
    (at.folder / f"{name}.in").write_text(text, encoding="utf-8")
    at.worker.create(name, {"connector.class": "FileStreamSource", "files": at.folder / f"{name}.in", "topic": name,
                            **settings})


def json_file(at, name):
    from_file(at, name, table.JSON_LINES, {"format": "json"})


def csv_file(at, name):
    from_file(at, name, table.as_csv(), {"format": "csv", "csv.null": "empty"})


def http_source(at, name):
    at.worker.create(name, {"connector.class": "moldau.connect.http.HttpSourceConnector", "url": at.api.url, "topic": name})


def mqtt_source(at, name):
    for number, line in enumerate(table.LINES):
        at.mosquitto.publish(f"in/{name}/{number}", line.encode(), "--retain")
    at.worker.create(name, {"connector.class": "io.confluent.connect.mqtt.MqttSourceConnector", "kafka.topic": name,
                            "mqtt.server.uri": f"tcp://127.0.0.1:{at.mosquitto.port}", "mqtt.topics": f"in/{name}/#"})


def from_database(at, name, connection):
    at.worker.create(name, SQL_SOURCE | connection | {"topic.prefix": f"{name}_"})
    return f"{name}_items"


def from_sqlite(at, name):
    with contextlib.closing(sqlite3.connect(at.folder / "shop.db")) as database:
        database.executescript(table.as_sql("TIMESTAMP"))
    return from_database(at, name, {"connection.url": f"jdbc:sqlite:{at.folder}/shop.db"})


def postgres_source(at, name):
    return from_database(at, name, at.jdbc("postgresql", "shop"))


def mariadb_source(at, name):
    return from_database(at, name, at.jdbc("mariadb", "shop"))


def postgres_cdc(at, name, **settings):
    at.worker.create(name, at.postgres.connector("shop", name) | settings)
    return f"{name}.public.items"


def avro_cdc(at, name):
    return registry_cdc(at, name, "io.confluent.connect.avro.AvroConverter")


def json_schema_cdc(at, name):
    return registry_cdc(at, name, "io.confluent.connect.json.JsonSchemaConverter")


def registry_cdc(at, name, converter_class):
    converter = {"": converter_class, ".schema.registry.url": at.registry}
    return postgres_cdc(at, name, **{f"{part}.converter{key}": text for part in ("key", "value")
                                     for key, text in converter.items()})


def mariadb_cdc(at, name):
    at.worker.create(name, at.mariadb.connector("shop", name))
    return f"{name}.shop.items"


def s3_source(at, name):
    at.minio.call("PUT", "/lake/exports/items.json", body=table.JSON_LINES.encode())
    at.worker.create(name, at.minio.access | {
        "connector.class": "io.confluent.connect.s3.source.S3SourceConnector", "mode": "GENERIC", "s3.bucket.name": "lake",
        "topics.dir": "exports", "topic.regex.list": f"{name}:.*", "format.class": "JsonFormat"})


def mongodb_source(at, name, **settings):
    at.worker.create(name, {"connector.class": "com.mongodb.kafka.connect.MongoSourceConnector", "topic.prefix": name,
                            "connection.uri": at.mongodb.uri, "database": "shop", "collection": "items",
                            "startup.mode": "copy_existing", **settings})
    return f"{name}.shop.items"


def mongodb_inferred(at, name):
    """Each document has its own schema, so the price has the scale 0 and then 2."""
    return mongodb_source(at, name, **{"publish.full.document.only": "true", "output.format.value": "schema",
                                       "output.schema.infer.value": "true"})


def mongodb_cdc(at, name):
    at.worker.create(name, {"connector.class": "io.debezium.connector.mongodb.MongoDbConnector", "topic.prefix": name,
                            "mongodb.connection.string": at.mongodb.uri, "collection.include.list": "shop.items"})
    return f"{name}.shop.items"


LIGHT = (produce, over_http, python_streams, cpp_streams, json_file, csv_file, http_source, mqtt_source,
         from_sqlite, postgres_source, postgres_cdc, avro_cdc, json_schema_cdc)
HEAVY = (mariadb_source, mariadb_cdc, s3_source, mongodb_source, mongodb_inferred, mongodb_cdc)
