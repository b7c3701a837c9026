#pragma once

#include "core/values/placeholder.hpp"
#include "mongodb/client/connection_options.hpp"
#include "mongodb/sink/document_edits.hpp"

namespace moldau::connectors::mongodb {

// The first three are in the order of the class names in sink_config.cpp.
enum class id_strategy : std::uint8_t {
  object_id,
  uuid,
  kafka_position,
  full_key,
  partial_key,
  partial_value,
  id_in_key,
  id_in_value,
  uuid_in_key,
  uuid_in_value,
};

enum class write_model : std::uint8_t {
  by_default,
  insert,
  replace,
  update,
  update_with_times,
  remove,
  replace_by_business_key,
  update_by_business_key,
  remove_by_business_key,
  remove_by_tombstone_key,
};

enum class post_processor : std::uint8_t {
  add_id,
  add_kafka_position,
  remove_nulls,
  rename,
  rename_by_regex,
  allow_in_key,
  block_in_key,
  allow_in_value,
  block_in_value,
};

enum class change_handler : std::uint8_t { none, change_stream, debezium_mongodb, debezium_table };

/// A field of the key or the value that names the database or the collection.
struct name_source {
  std::string path;
  bool is_in_key = false;
};

/// The settings of MongoSinkConnector for one topic.
struct topic_options {
  collection_id target;
  name_source database_field = {};
  name_source collection_field = {};
  bool requires_name_fields = false;

  id_strategy id = id_strategy::object_id;
  /// A `keyed_row` gets its key as its id instead, and its tombstone deletes it.
  bool applies_changes = false;
  bool overwrites_id = false;
  bool has_binary_uuids = false;
  projection id_projection = {};

  std::vector<post_processor> chain = {};
  std::vector<std::string> key_fields = {};
  std::vector<std::string> value_fields = {};
  /// By paths that begin with "key." or "value.".
  connect::properties renames = {};
  std::vector<regex_rename> regex_renames = {};

  write_model model = write_model::replace;
  /// Nothing: a tombstone is an error.
  std::optional<write_model> tombstone_model = {};
  change_handler handler = change_handler::none;
  bool handler_removes_nulls = false;
  /// `unavailable.value.placeholder`, for rows. Handlers always know Debezium's default.
  values::value_placeholder placeholder = values::value_placeholder();

  /// The options of the command `create` for a time series; empty otherwise.
  std::string time_series = {};
  /// The time field, if numbers and text in it become dates.
  std::string converted_time_field = {};

  bool is_ordered = true;
  std::size_t batch_size_max = 0;
  std::int64_t pause_ms = 0;
  std::int64_t pause_every = 0;
  bool tolerates_errors = false;
  /// Settings of projectors and renamers that don't apply to this topic.
  std::vector<std::string> unused_settings = {};

  /// Applies `topic.override.<topic>.*`.
  [[nodiscard]] static result<topic_options> from(const settings& all, const std::string& topic);
};

[[nodiscard]] config_definition sink_definition();
[[nodiscard]] result<void> check_sink(const settings& with);

}  // namespace moldau::connectors::mongodb
