#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/http/http_client.hpp"
#include "core/values/java_pattern.hpp"
#include "core/values/placeholder.hpp"
#include "evolution.hpp"
#include "partitioning.hpp"

/// The settings of Apache's connector, and of its predecessor for upserts.
namespace moldau::connectors::iceberg {

using mistakes = std::vector<connect::config_mistake>;

struct table_options {
  std::string branch;
  std::vector<std::string> id_columns;
  std::vector<partition_term> partition_by;
  std::optional<values::java_pattern> route;
};

struct sink_options {
  std::string connector;
  /// The keys after "iceberg.catalog.".
  connect::properties catalog;
  http_options http;

  /// Empty with `is_dynamic`.
  std::vector<std::string> tables;
  bool is_dynamic = false;
  std::string route_field;
  bool routes_by_topic = false;
  table_options defaults;
  std::map<std::string, table_options> by_table;

  bool creates_tables = false;
  connect::properties create_properties;
  connect::properties write_properties;
  schema_rules rules;

  bool upserts = false;
  std::string cdc_field;
  values::value_placeholder placeholder;

  std::int64_t commit_interval_ms = 0;
  std::int64_t retry_ms = 0;
  std::size_t buffer_bytes = 0;

  [[nodiscard]] const table_options& of_table(const std::string& name) const;
};

[[nodiscard]] connect::config_definition sink_definition();
/// Adds the mistakes that it finds to `out`.
[[nodiscard]] sink_options read_options(const connect::settings& with, mistakes& out);
/// Errors: the first mistake.
[[nodiscard]] result<sink_options> read_options(const connect::settings& with);
/// About settings that tune parts of the Java connector which this one doesn't have.
[[nodiscard]] std::vector<std::string> ignored_settings(const connect::settings& with);

/// Whether it has a namespace, and no part that is empty or could leave the warehouse's folder.
[[nodiscard]] bool is_table_name(std::string_view name);

}  // namespace moldau::connectors::iceberg
