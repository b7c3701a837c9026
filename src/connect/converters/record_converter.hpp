#pragma once

#include <optional>
#include <string_view>

#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"

namespace moldau::connect {

/// A converter that also reads a record's headers, which may name its schema.
class record_converter : public converter {
 public:
  /// Reads the key or the value, as `configure` has said.
  virtual result<typed_value> from_record(std::string_view topic, const record_view& record) = 0;

  result<typed_value> from_bytes(std::string_view topic, std::optional<bytes_view> in) final {
    return from_record(topic, {.key = in, .value = in});
  }
};

/// `part` is the record's key or value.
[[nodiscard]] inline result<typed_value> convert_part(converter& by, std::string_view topic, const record_view& raw,
                                                      std::optional<bytes_view> part) {
  auto* const with_headers = raw.headers.empty() ? nullptr : dynamic_cast<record_converter*>(&by);
  return with_headers != nullptr ? with_headers->from_record(topic, raw) : by.from_bytes(topic, part);
}

}  // namespace moldau::connect
