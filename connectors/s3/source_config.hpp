#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "common/s3/config_keys.hpp"
#include "common/s3/s3_client.hpp"
#include "core/values/java_pattern.hpp"
#include "object_names.hpp"
#include "text_decoders.hpp"

namespace moldau::connectors::s3 {

/// The connector gives each task these two.
inline constexpr const char* task_index_key = "moldau.task.index";
inline constexpr const char* task_count_key = "moldau.task.count";

struct restore_options {
  /// `format.json.base64`: JSON strings stand for bytes.
  bool has_base64_keys = false;
  bool has_base64_values = false;
  bool has_base64_headers = false;
  /// The default header converter writes bytes in base64, but copies the bytes of a string.
  bool passes_header_bytes_as_text = true;
};

struct source_options {
  s3_options connection;
  std::string prefix;
  /// Reads the sink's objects back into the topic and partition that their names give.
  bool restores = false;
  name_style names;
  bool restores_keys = false;
  bool restores_headers = false;
  restore_options restoring;
  /// Overrides other ways to find the topic.
  std::string topic;
  /// The first pattern that matches an object's key gives its topic. If there are any, other objects aren't read.
  std::vector<std::pair<std::string, values::java_pattern>> routes;
  bool has_object_as_key = false;
  decoder_options decoding;
  bool skips_bad_records = false;

  std::int64_t poll_interval_ms = 0;
  std::int64_t retry_ms = 0;
  std::size_t batch_records = 1;
  int page_keys = 1000;
  std::size_t range_bytes = 4U << 20U;
  std::uint64_t task_index = 0;
  std::uint64_t task_count = 1;
};

/// The keys of Confluent's source.
struct confluent_source_keys {
  [[nodiscard]] static connect::config_definition definition();
  /// Adds the mistakes that it finds to `out`.
  [[nodiscard]] static source_options read(const connect::settings& with, mistakes& out);
  /// One line for each setting that is ignored.
  [[nodiscard]] static std::vector<std::string> warnings(const connect::settings& with);
};

}  // namespace moldau::connectors::s3
