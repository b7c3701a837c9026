#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "sql/records/detector.hpp"

namespace moldau::streams {

enum class row_part : std::uint8_t {
  /// The row as a JSON object; null for a deletion.
  value,
  /// The text of the key's only column, or a JSON array with the text of each column.
  text_key,
  /// The key as plain JSON.
  json_key,
};

struct row_decoding {
  row_part part = row_part::value;
  /// A null key and a truncation are errors then.
  bool is_of_table = false;
  /// As `row_options::registry`.
  std::function<result<std::string>(bytes_view)> registry = {};
};

/// Rewrites the keys or the values of a connector's topic without their schemas and change events. For one thread at a
/// time.
class row_decoder {
 public:
  explicit row_decoder(row_decoding how) : how_(std::move(how)) {}

  /// The result is valid until the next call.
  /// Errors: `network_exception` while the registry is unavailable; any other is the record's fault.
  [[nodiscard]] result<std::optional<bytes_view>> decode(std::optional<bytes_view> from);

 private:
  [[nodiscard]] result<connect::typed_value> read_content(bytes_view from);
  [[nodiscard]] result<connect::value> read_row(bytes_view from);
  [[nodiscard]] result<connect::value> read_key(bytes_view from);

  row_decoding how_;
  records::detector detector_{values::json_fractions::decimal};
  std::string text_;
};

/// Text as it is, bytes in base64, and anything else as JSON.
[[nodiscard]] std::string column_text(const connect::value& column);

}  // namespace moldau::streams
