#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>

#include "connect/converters/lending_converter.hpp"
#include "core/values/envelope.hpp"
#include "core/values/quick_json_reader.hpp"

namespace moldau::connect {

/// `org.apache.kafka.connect.json.JsonConverter`: JSON with its schema beside it, or bare. As in Kafka, a null with a
/// schema isn't a tombstone. Unlike in Kafka, a value that doesn't fit its schema's type is refused.
class json_converter final : public lending_converter {
 public:
  [[nodiscard]] static config_definition definition();

  result<void> configure(const settings& with, bool is_key) override;
  result<std::optional<bytes_view>> lend(const schema& type, const value& in) override;
  result<typed_value> from_bytes(std::string_view topic, std::optional<bytes_view> in) override;

  /// JSON without schemas then takes dates that lack a schema, and writes them in ISO 8601. It writes decimals as plain
  /// numbers with `has_plain_decimals`, and all dates and times in ISO 8601 with `has_iso_times`.
  void write_typed_values(bool has_plain_decimals, bool has_iso_times) {
    has_typed_values_ = !has_schemas_;
    has_readable_decimals_ = has_plain_decimals;
    has_readable_times_ = has_iso_times;
  }
  [[nodiscard]] bool writes_typed_values() const { return has_typed_values_; }
  [[nodiscard]] bool has_schemas() const { return has_schemas_; }
  /// Whether it has written a decimal in base64 without its schema.
  [[nodiscard]] bool has_written_bare_base64() const { return has_written_bare_base64_; }

 private:
  /// The logical type of a value that `write_typed_values` applies to; none for others.
  [[nodiscard]] schema find_readable_type(const schema& type, const value& in) const;
  [[nodiscard]] result<void> append(std::string& to, const schema& type, const value& in) const;
  [[nodiscard]] result<void> append_plain(std::string& to, const schema& type, const value& in) const;
  [[nodiscard]] result<void> append_structure(std::string& to, const schema& type, const value& in) const;
  [[nodiscard]] result<void> append_map(std::string& to, const schema& type, const value& in) const;
  [[nodiscard]] result<void> append_decimal(std::string& to, const schema& type, const value& in) const;
  [[nodiscard]] result<void> append_schema(std::string& to, const schema& type) const;
  [[nodiscard]] result<std::string_view> schema_text(const schema& type);

  bool is_key_ = false;
  bool has_schemas_ = true;
  bool has_numeric_decimals_ = false;
  bool has_typed_values_ = false;
  bool has_readable_times_ = false;
  bool has_readable_decimals_ = false;
  mutable bool has_written_bare_base64_ = false;
  bool replaces_null_ = true;
  std::size_t cache_size_ = 1000;
  /// `schema.content`: what every message looks like.
  schema fixed_;
  std::unordered_map<abi::schema*, std::pair<schema, std::string>> texts_;
  std::string buffer_;
  values::envelope_reader envelopes_{values::envelope_reader::options()};
  values::quick_json_reader schemaless_{{.keeps_notation = true}};
};

}  // namespace moldau::connect
