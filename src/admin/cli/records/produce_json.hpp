#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/cli/commands.hpp"
#include "admin/cli/records/schema_records.hpp"
#include "admin/cli/text/json_text.hpp"

namespace moldau::cli {

/// A record as the input gives it.
struct parsed_record {
  std::optional<std::string> key;
  std::optional<std::string> value;
  std::vector<std::pair<std::string, std::optional<std::string>>> headers;
  std::optional<std::int32_t> partition;
  std::optional<std::int64_t> timestamp_ms;
};

/// Reads the records of `produce --json`: {"key": …, "value": …, "headers": {name: text}, "partition": n,
/// "timestamp": ms}, with bytes as `bytes_of` has them. It also takes the console's exports, in which a key or value
/// may be JSON text with the id of its schema.
class json_record_parser {
 public:
  /// The arguments outlive it.
  json_record_parser(const context& in, const produce_arguments& told) : context_(in), told_(told) {}

  /// `source` is the text of `from`. A part for which the command line names a schema stays JSON.
  /// Errors: `invalid_argument`, `invalid_record`, and those of the registry.
  [[nodiscard]] result<parsed_record> parse(const json& from, std::string_view source);

 private:
  /// `part` is "key" or "value".
  result<std::optional<std::string>> read_part(const json& from, std::string_view source, const std::string& part);
  result<std::string> encode_exported(const json& from, const std::string& part);

  const context& context_;
  const produce_arguments& told_;
  /// By schema id and message.
  std::map<std::pair<std::string, std::string>, schema_encoder> encoders_;
  std::optional<schema_decoder> decoder_;
};

}  // namespace moldau::cli
