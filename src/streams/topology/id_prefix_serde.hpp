#pragma once

#include <optional>
#include <ranges>
#include <string>
#include <string_view>

#include "moldau/core/record.hpp"
#include "moldau/core/result.hpp"
#include "moldau/streams/values.hpp"

namespace moldau::streams {

/// The error of a source's serde for an event that is valid, but holds no record. The task drops it, and counts that.
inline constexpr errc holds_no_record = errc::unsupported_for_message_format;

inline constexpr std::string_view key_id_header = "__key_schema_id";
inline constexpr std::string_view value_id_header = "__value_schema_id";

/// A zero byte and an id of 4 bytes, or a byte 1 and a GUID of 16.
[[nodiscard]] inline bool begins_with_schema_id(std::string_view data) {
  return (data.starts_with('\0') && data.size() > 4) || (data.starts_with('\1') && data.size() > 16);
}

/// A serde that sees no headers, but may read data of a schema registry.
class id_prefix_serde : public any_serde {
 public:
  /// Whether it takes the first bytes of the data for a schema's id.
  [[nodiscard]] virtual bool needs_id_prefix() const = 0;
  /// Whether it reads the result of `join_id_header`. Such a serde writes its data without any id.
  [[nodiscard]] virtual bool reads_id_headers() const = 0;
};

/// The key or the value. If a header has its schema's id or GUID, the result is a copy in `room` that begins with that.
[[nodiscard]] inline result<std::optional<bytes_view>> join_id_header(const record_view& record, bool is_key,
                                                                      std::string& room) {
  const std::optional<bytes_view>& data = is_key ? record.key : record.value;
  for (const header_view& header : std::views::reverse(record.headers)) {
    if (!data || header.key != (is_key ? key_id_header : value_id_header)) continue;
    room = as_text(header.value.value_or(bytes_view()));
    if (!begins_with_schema_id(room)) {
      return fail(errc::malformed,
                  "the header " + std::string(header.key) + " holds neither a schema's id nor its GUID");
    }
    return as_bytes(room.append(as_text(*data)));
  }
  return data;
}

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
