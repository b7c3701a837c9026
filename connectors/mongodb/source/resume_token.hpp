#pragma once

#include <charconv>
#include <cstdint>
#include <string_view>

#include "mongodb/bson/bson.hpp"

namespace moldau::connectors::mongodb {

/// A resume token's hexadecimal text, which sorts as the events do.
[[nodiscard]] inline std::string_view token_text(std::string_view token) {
  return bson_view::of(token)["_data"].text();
}

/// The BSON timestamp that a token begins with; 0 if it has another form.
[[nodiscard]] inline std::uint64_t token_time(std::string_view token) {
  constexpr std::string_view timestamp_tag = "82";
  constexpr std::size_t digit_count = 16;
  const std::string_view text = token_text(token);
  if (!text.starts_with(timestamp_tag) || text.size() < timestamp_tag.size() + digit_count) return 0;
  const char* const first = text.data() + timestamp_tag.size();
  std::uint64_t out = 0;
  return std::from_chars(first, first + digit_count, out, 16).ptr == first + digit_count ? out : 0;
}

}  // namespace moldau::connectors::mongodb
