#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>

#include "types.hpp"

namespace moldau::connectors::iceberg {

/// A column's `write.metadata.metrics` mode.
struct metrics_mode {
  bool has_counts = true;
  /// 0: no bounds.
  std::size_t bound_length_max = 16;
};

/// The table properties that a writer follows.
struct write_options {
  std::string codec = "zstd";
  std::optional<int> compression_level = {};
  std::size_t target_file_bytes = std::size_t{512} << 20U;
  /// Both end with a slash.
  std::string data_folder = {};
  std::string metadata_folder = {};
  metrics_mode default_metrics = {};
  /// By field id.
  std::map<std::int32_t, metrics_mode> column_metrics = {};
};

/// Whether `read_write_options` honours this property with this value.
[[nodiscard]] bool is_write_property(std::string_view name, std::string_view text);
/// Errors are fatal.
[[nodiscard]] result<write_options> read_write_options(const connect::properties& given, std::string_view location,
                                                       const field& root);

}  // namespace moldau::connectors::iceberg
