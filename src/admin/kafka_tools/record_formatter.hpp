#pragma once

#include <optional>
#include <string>

#include "admin/kafka_tools/arguments.hpp"
#include "moldau/core/record.hpp"

namespace moldau::kafka_tools {

/// Prints records as Kafka's DefaultMessageFormatter does.
class record_formatter {
 public:
  /// Reads the formatter's options and properties. Of Java's deserializers it has those for strings, integers and
  /// doubles.
  [[nodiscard]] static result<record_formatter> make(const arguments& given);

  /// Errors: `malformed` if a number has the wrong size.
  [[nodiscard]] result<std::string> format(partition_id partition, const record_view& record) const;

 private:
  [[nodiscard]] bool is_on(const std::string& name) const;
  [[nodiscard]] result<std::string> deserialize(const std::string& part, std::optional<bytes_view> bytes) const;

  property_map settings_{{"print.timestamp", "false"}, {"print.partition", "false"}, {"print.offset", "false"},
                         {"print.headers", "false"},   {"print.key", "false"},       {"print.value", "true"},
                         {"key.separator", "\t"},      {"line.separator", "\n"},     {"headers.separator", ","},
                         {"null.literal", "null"},     {"key.deserializer", ""},     {"value.deserializer", ""},
                         {"headers.deserializer", ""}};
};

}  // namespace moldau::kafka_tools
