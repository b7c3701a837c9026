#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "core/values/json_numbers.hpp"
#include "core/values/quick_typed_json.hpp"
#include "moldau/connect/transform.hpp"

/// Connect's JSON envelope: `{"schema": ..., "payload": ...}`. Errors are `bad_data`.
namespace moldau::values {

/// Whether parsed JSON has just these two members, and its schema is null or names one of Connect's types.
[[nodiscard]] bool is_envelope(const connect::value& json);

/// Keep one reader for a stream of records, because it caches their schemas. For one thread at a time.
class envelope_reader {
 public:
  struct options {
    /// Whether a null becomes its field's default.
    bool replaces_null = false;
    std::size_t cached_schemas_max = 1000;
    /// For a payload whose schema is null.
    json_number_rules numbers = {.keeps_notation = true};
  };
  explicit envelope_reader(options chosen) : options_(chosen) {}

  /// Returns nothing for JSON whose members aren't just `schema` and `payload`.
  [[nodiscard]] result<std::optional<connect::typed_value>> read(std::string_view text);

  /// Whether the text begins with the last envelope's schema. That is much quicker than parsing it for `is_envelope`.
  [[nodiscard]] bool has_last_schema(std::string_view text) const {
    return !last_beginning_.empty() && text.starts_with(last_beginning_);
  }

 private:
  [[nodiscard]] result<connect::schema> schema_of(const connect::value& json);
  void remember_beginning(std::string_view text, const connect::schema& type);

  options options_;
  std::unordered_map<std::string, connect::schema> schemas_;
  /// The last envelope's text up to its payload.
  std::string last_beginning_;
  connect::schema last_type_;
  quick_typed_json quick_;
};

}  // namespace moldau::values
