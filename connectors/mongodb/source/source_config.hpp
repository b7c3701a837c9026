#pragma once

#include "mongodb/bson/json.hpp"
#include "mongodb/source/capture_task.hpp"
#include "mongodb/source/topic_mapper.hpp"

namespace moldau::connectors::mongodb {

/// The form of a record's key or value.
struct output_format {
  enum class kind : std::uint8_t { json, bson, given_schema, inferred_schema };

  kind form = kind::json;
  schema given = {};
};

/// The settings of MongoSourceConnector.
struct source_options {
  capture_options capture;
  capture_position first_position = {};
  std::string partition_name = {};
  topic_mapper topics = {};

  output_format key = {};
  output_format value = {};
  json_mode json = json_mode::strict;
  bool has_documents_only = false;
  bool has_tombstones = false;
  bool keys_by_document = true;

  /// An array of stages.
  std::string copy_pipeline = {};
  /// Whether `copy_pipeline` only filters, so that a copy can resume inside a collection.
  bool is_copy_resumable = true;
  std::optional<values::java_pattern> copied_names = {};

  bool tolerates_errors = false;
  std::string dead_letter_topic = {};
  std::string heartbeat_topic = {};

  [[nodiscard]] static result<source_options> from(const settings& with);
};

[[nodiscard]] config_definition source_definition();

}  // namespace moldau::connectors::mongodb
