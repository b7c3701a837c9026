#include "server/storage/checked_numbers.hpp"

#include <fmt/format.h>

#include <charconv>
#include <system_error>

#include "core/bytes/crc32c.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::storage {

std::string encode_checked_numbers(std::span<const std::int64_t> numbers) {
  std::string out;
  for (const std::int64_t number : numbers) out += fmt::format("{}\n", number);
  return out + fmt::format("crc {:08x}\n", bytes::crc32c(as_bytes(out)));
}

std::optional<std::vector<std::int64_t>> parse_checked_numbers(std::string_view text) {
  std::vector<std::int64_t> out;
  const char* const end = text.data() + text.size();
  for (const char* at = text.data(); at != end;) {
    std::int64_t number = 0;
    const auto [next, failure] = std::from_chars(at, end, number);
    if (failure != std::errc{} || next == end) break;
    out.push_back(number);
    at = next + 1;
  }
  if (encode_checked_numbers(out) != text) return std::nullopt;
  return out;
}

}  // namespace moldau::storage
