#pragma once

#include <cstddef>
#include <string>

#include "moldau/core/result.hpp"

/// Larger input is refused before it is parsed, and without being read whole.
namespace moldau::cli::io {

/// For `read_file` and `read_input`, which read settings, schemas and scripts.
inline constexpr std::size_t file_bytes_max = std::size_t{16} << 20U;
/// For a line, and for a file that becomes a record. It exceeds the largest request that brokers accept by default.
inline constexpr std::size_t record_bytes_max = std::size_t{128} << 20U;

/// The whole of a file, or of standard input for "-", up to `record_bytes_max`.
[[nodiscard]] result<std::string> read_record_file(const std::string& path);

}  // namespace moldau::cli::io
