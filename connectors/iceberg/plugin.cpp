#include "moldau/connect/plugin.hpp"

#include "connector.hpp"
#include "sink.hpp"

namespace iceberg = moldau::connectors::iceberg;

MOLDAU_CONNECT_LIBRARY(moldau::connect::library().sink<iceberg::sink_task, iceberg::sink_connector>(
    {.class_name = "org.apache.iceberg.connect.IcebergSinkConnector",
     .version = "1.12",
     .aliases = {"io.tabular.iceberg.connect.IcebergSinkConnector"}}))
