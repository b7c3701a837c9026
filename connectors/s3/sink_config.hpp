#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "common/s3/config_keys.hpp"
#include "common/s3/s3_client.hpp"
#include "object_format.hpp"
#include "object_names.hpp"
#include "partitioner.hpp"

namespace moldau::connectors::s3 {

/// A part of each record that goes into objects of its own.
struct record_stream {
  enum class part : std::uint8_t { keys, headers, values };

  part content = part::values;
  std::unique_ptr<object_format> format;
  std::string extension;
  /// For ByteArrayFormat: the end of each key or value.
  std::string separator;
  /// An Avro object has one schema, also for keys and headers.
  bool is_avro = false;
};

/// `write` gives them a folder of their own. `keep` leaves them in their place among the values.
enum class tombstones : std::uint8_t { fail, ignore, write, keep };

struct sink_options {
  s3_options connection;
  /// Empty, or with the delimiter at its end.
  std::string prefix;
  std::string commits_prefix;
  std::string folder_delimiter;
  /// False: objects lie directly below `prefix`.
  bool has_folders = true;
  name_style names;
  partitioner folders;
  /// Values come last: a reader that sees their object finds the others too.
  std::vector<record_stream> streams;
  /// If set, each value is a map of these of "key", "value" and "offset".
  std::vector<std::string> envelope;

  std::int64_t flush_records = 1;
  std::int64_t rotate_interval_ms = -1;
  std::int64_t rotate_schedule_ms = -1;
  bool rotates_on_folder_change = false;
  std::int64_t open_folders_max = -1;
  std::size_t part_bytes = part_bytes_min;
  std::size_t buffer_bytes = 0;
  std::int64_t retry_ms = 0;

  tombstones nulls = tombstones::fail;
  bool reports_ignored_nulls = false;
  std::string tombstone_folder;
  bool tags_objects = false;
  bool ignores_tag_errors = true;
  object_tags tags;

  [[nodiscard]] std::string commit_key(const std::string& topic, std::int32_t partition) const;
};

/// The keys of Confluent's sink.
struct confluent_sink_keys {
  [[nodiscard]] static connect::config_definition definition();
  /// Adds the mistakes that it finds to `out`.
  [[nodiscard]] static sink_options read(const connect::settings& with, mistakes& out);
  /// One line for each setting that is ignored.
  [[nodiscard]] static std::vector<std::string> warnings(const connect::settings& with);
};

}  // namespace moldau::connectors::s3
