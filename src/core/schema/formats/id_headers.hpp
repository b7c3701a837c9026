#pragma once

#include <span>
#include <string_view>

#include "moldau/core/record.hpp"

/// Confluent's serializers can name a record's schema in a header instead of before its data. The header comes first,
/// because data without a prefix can look like one.
namespace moldau::schema {

[[nodiscard]] constexpr std::string_view id_header_name(bool is_key) {
  return is_key ? "__key_schema_id" : "__value_schema_id";
}

/// The last one counts. Null if there is none.
[[nodiscard]] inline const header_view* find_id_header(std::span<const header_view> headers, bool is_key) {
  const header_view* out = nullptr;
  for (const header_view& each : headers) {
    if (each.key == id_header_name(is_key)) out = &each;
  }
  return out;
}

}  // namespace moldau::schema
