#include "moldau/connect/plugin.hpp"

#include "mongodb/debezium/debezium_source.hpp"
#include "mongodb/debezium/unwrap_document.hpp"
#include "mongodb/sink/sink.hpp"
#include "mongodb/source/source.hpp"

namespace mongodb = moldau::connectors::mongodb;

MOLDAU_CONNECT_LIBRARY(
    moldau::connect::library()
        .source<mongodb::mongo_source>({.class_name = "com.mongodb.kafka.connect.MongoSourceConnector",
                                        .version = mongodb::connector_version})
        .sink<mongodb::mongo_sink_task, mongodb::mongo_sink>(
            {.class_name = "com.mongodb.kafka.connect.MongoSinkConnector", .version = mongodb::connector_version})
        .source<mongodb::debezium_source>({.class_name = "io.debezium.connector.mongodb.MongoDbConnector",
                                           .version = mongodb::debezium_version})
        .transform<mongodb::unwrap_document>(
            {.class_name = "io.debezium.connector.mongodb.transforms.ExtractNewDocumentState",
             .version = mongodb::debezium_version}))
