#pragma once

#include <algorithm>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"

/// A materialized view writes plain JSON, which has no dates, decimals or bytes. A header on each record names the
/// types: `{"name":"revenue","key":{"day":"date"},"value":{"day":"date","total":"decimal(38,2)"}}`. json_types.hpp has
/// their notation.
namespace moldau::records {

inline constexpr std::string_view view_header_name = "moldau.view";

struct view_types {
  std::string name;
  /// Both are structures. The key is none if the view's records have no key.
  connect::schema key = {};
  connect::schema value = {};
};

[[nodiscard]] inline std::optional<std::string_view> find_view_header(std::span<const header_view> headers) {
  const auto found = std::ranges::find(headers, view_header_name, &header_view::key);
  return found != headers.end() && found->value ? std::optional(as_text(*found->value)) : std::nullopt;
}

/// The schemas are those of `sql::result_column`.
[[nodiscard]] std::string write_view_header(const view_types& from);
/// Nothing if the text is no such header.
[[nodiscard]] std::optional<view_types> read_view_header(std::string_view text);

/// Gives parsed JSON the types of its record's header. JSON that doesn't fit them stays as it is, because programs pass
/// headers on to the records that they derive.
void apply_view_types(const record_view& record, bool is_key, connect::typed_value& json);

}  // namespace moldau::records
