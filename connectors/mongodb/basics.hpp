#pragma once

#include <string>

#include "cdc/core/basics.hpp"

/// MongoDB's source and sink, and Debezium's source for MongoDB.
namespace moldau::connectors::mongodb {

using cdc::steady_now;
using cdc::steady_time;
using cdc::take_until;
using connect::bad_data;
using connect::config_definition;
using connect::config_mistake;
using connect::config_type;
using connect::fatal;
using connect::record;
using connect::schema;
using connect::schema_parts;
using connect::schema_type;
using connect::settings;
using connect::severity;
using connect::value;
using connect::value_kind;
using connect::detail::equals_without_case;
using connect::detail::parse;
using connect::detail::trim;

/// The releases whose records and documents ours are compared with.
inline constexpr const char* connector_version = "2.0.1";
inline constexpr const char* debezium_version = "3.6.1.Final";

/// MongoDB's "namespace".
struct collection_id {
  std::string database;
  std::string collection;

  [[nodiscard]] std::string text() const { return collection.empty() ? database : database + "." + collection; }
  friend auto operator<=>(const collection_id&, const collection_id&) = default;
};

[[nodiscard]] inline std::int64_t wall_time_ms() {
  return cdc::wall_time_ns() / 1'000'000;
}

}  // namespace moldau::connectors::mongodb
