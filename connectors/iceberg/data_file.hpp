#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/parquet/column_file.hpp"
#include "types.hpp"
#include "write_options.hpp"

/// Turns buffered rows into Parquet files.
namespace moldau::connectors::iceberg {

struct column_metrics {
  std::int32_t field_id = 0;
  std::int64_t null_count = 0;
  std::optional<std::int64_t> nan_count = {};
  std::optional<std::string> lower_bound = {};
  std::optional<std::string> upper_bound = {};
};

/// A file of rows, or of deleted keys.
struct data_file {
  std::string location = {};
  /// The values of the partition fields, as a row of optional columns.
  std::string partition = {};
  std::int64_t record_count = 0;
  std::int64_t size_bytes = 0;
  /// Of columns outside of lists and maps.
  std::vector<column_metrics> metrics = {};
};

struct encoded_file {
  std::string bytes;
  /// Without a location or a partition.
  data_file description;
};

/// `rows` point to the output of a `row_encoder` for `root`. Errors are fatal.
[[nodiscard]] result<encoded_file> encode_file(const field& root, std::span<const char* const> rows,
                                               const write_options& options, parquet_format::column_file_factory open);

}  // namespace moldau::connectors::iceberg
