#pragma once

#include "cdc/core/name_filter.hpp"
#include "cdc/core/options.hpp"
#include "mongodb/debezium/field_rules.hpp"
#include "mongodb/source/capture_task.hpp"

namespace moldau::connectors::mongodb {

/// The settings of Debezium's MongoDbConnector.
struct debezium_options {
  capture_options capture;
  capture_position first_position = {};
  bool copies_at_each_start = false;

  std::string prefix = {};
  std::string delimiter = {};
  std::string heartbeat_topic = {};
  cdc::name_adjustment schema_names = cdc::name_adjustment::none;
  bool has_tombstones = true;
  bool has_context_headers = true;
  bool tolerates_errors = false;

  cdc::name_filter databases = {};
  cdc::name_filter collections = {};
  /// Empty: all captured collections are copied.
  cdc::pattern_list copied = {};
  /// A filter document for each collection that has one.
  connect::properties copy_filters = {};
  std::vector<field_rule> field_rules = {};

  [[nodiscard]] static result<debezium_options> from(const settings& with);
  [[nodiscard]] result<bool> captures(const collection_id& which) const;
};

[[nodiscard]] config_definition debezium_definition();
[[nodiscard]] cdc::name_adjustment read_name_adjustment(const settings& with, std::string_view key);

}  // namespace moldau::connectors::mongodb
