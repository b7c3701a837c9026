#pragma once

#include <string_view>

#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"
#include "moldau/streams/values.hpp"

namespace moldau::streams {

inline constexpr std::string_view key_id_header = "__key_schema_id";
inline constexpr std::string_view value_id_header = "__value_schema_id";

/// A serde that sees no headers, but may read data of a schema registry.
class id_prefix_serde : public any_serde {
 public:
  /// Whether it takes the first bytes of the data for a schema's id.
  [[nodiscard]] virtual bool needs_id_prefix() const = 0;
};

/// Refuses a key or value whose schema id is in a header, since its first fields could pass for another id.
[[nodiscard]] inline result<void> check_id_prefix(const record_view& record, bool is_key) {
  if (!(is_key ? record.key : record.value)) return {};
  for (const header_view& header : record.headers) {
    if (header.key != (is_key ? key_id_header : value_id_header)) continue;
    return fail(errc::malformed,
                is_key ? "the key's schema id is in a header, and Streams needs it before the key"
                       : "the value's schema id is in a header, and this serde needs it before the value. Remove "
                         "schema.id.serializer from the producer's settings");
  }
  return {};
}

}  // namespace moldau::streams
