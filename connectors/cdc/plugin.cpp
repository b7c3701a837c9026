#include "moldau/connect/plugin.hpp"

#include "cdc/postgres/postgres_source.hpp"
#include "cdc/transforms/outbox.hpp"
#include "cdc/transforms/table_router.hpp"
#include "cdc/transforms/unwrap.hpp"

namespace cdc = moldau::connectors::cdc;

MOLDAU_CONNECT_LIBRARY(
    moldau::connect::library()
        .source<cdc::postgres_source>({.class_name = "io.debezium.connector.postgresql.PostgresConnector",
                                       .version = cdc::debezium_version})
        .transform<cdc::unwrap_transform>({.class_name = "io.debezium.transforms.ExtractNewRecordState",
                                           .version = cdc::debezium_version,
                                           .aliases = {"io.debezium.transforms.UnwrapFromEnvelope"}})
        .transform<cdc::table_router>({.class_name = "io.debezium.transforms.ByLogicalTableRouter",
                                       .version = cdc::debezium_version,
                                       .aliases = {"io.debezium.transforms.ToLogicalTopicRouter"}})
        .transform<cdc::outbox_transform>({.class_name = "io.debezium.transforms.outbox.EventRouter",
                                           .version = cdc::debezium_version}))
