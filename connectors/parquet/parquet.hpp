#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "common/parquet/column_file.hpp"
#include "s3/object_format.hpp"

/// Parquet by Apache Arrow's library. These are the two functions of `s3::parquet_calls`, and a `column_file_factory`.
namespace moldau::connectors::parquet_format {

[[nodiscard]] result<std::unique_ptr<s3::object_format>> make_format(std::string_view codec);

[[nodiscard]] result<std::unique_ptr<s3::object_decoder>> open_decoder(s3::range_reader read, std::int64_t size_bytes,
                                                                       std::int64_t skipped_rows);

[[nodiscard]] result<std::unique_ptr<column_file>> make_column_file(const schema_node& root, std::string_view codec,
                                                                    std::optional<int> level);

}  // namespace moldau::connectors::parquet_format
