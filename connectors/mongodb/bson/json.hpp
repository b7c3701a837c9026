#pragma once

#include "mongodb/bson/bson.hpp"

/// MongoDB's Extended JSON, as its Java driver reads and writes it. libbson's differs in both directions.
namespace moldau::connectors::mongodb {

enum class json_mode : std::uint8_t {
  /// Version 1: `{"$date": 0}`, `{"$numberLong": "1"}`.
  strict,
  /// Version 2 with plain numbers and readable dates.
  relaxed,
  /// Version 2 with every type named.
  canonical,
  /// As relaxed, but ids, dates, decimals and bytes are plain strings.
  simplified,
};

struct json_format {
  json_mode mode = json_mode::relaxed;
  /// No blank after a comma, as Debezium writes documents.
  bool is_compact = false;
};

/// Errors: `bad_data` for text that isn't UTF-8.
[[nodiscard]] result<std::string> to_json(const bson_view& from, json_format format = {});

/// Reads any value in either version, also with the shell's syntax: bare names, single quotes, `/pattern/`, and
/// `ObjectId("…")` and its like. The last of two equal names wins. A number with more digits than an int64 or a
/// double holds becomes a Decimal128. Errors: `bad_data`, with the position.
[[nodiscard]] result<bson_value> parse_json_value(std::string_view text);
/// The same, and an error if the value isn't a document.
[[nodiscard]] result<std::string> parse_json_document(std::string_view text);

}  // namespace moldau::connectors::mongodb
