#include "moldau/connect/plugin.hpp"

#include "sql/sink/sink.hpp"
#include "sql/source/source.hpp"

using moldau::connectors::sql::sql_sink;
using moldau::connectors::sql::sql_sink_task;
using moldau::connectors::sql::sql_source;
using moldau::connectors::sql::sql_source_task;

MOLDAU_CONNECT_LIBRARY(
    moldau::connect::library()
        .source<sql_source_task, sql_source>({.class_name = "io.confluent.connect.jdbc.JdbcSourceConnector",
                                              .version = "10.9",
                                              .aliases = {"io.aiven.connect.jdbc.JdbcSourceConnector"}})
        .sink<sql_sink_task, sql_sink>({.class_name = "io.confluent.connect.jdbc.JdbcSinkConnector",
                                        .version = "10.9",
                                        .aliases = {"io.aiven.connect.jdbc.JdbcSinkConnector"}}))
