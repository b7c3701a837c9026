#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

namespace moldau::values {

/// As `a == b`, for names that are compared for each record: it calls no function for up to 16 bytes.
[[nodiscard, gnu::always_inline]] inline bool is_same_text(std::string_view a, std::string_view b) {
  const std::size_t size = a.size();
  if (size != b.size()) return false;
  // The two pieces overlap, and together cover the text.
  const auto has_same_ends = [&]<typename Word>(Word) {
    const auto load = [](const char* from) {
      Word out = 0;
      std::memcpy(&out, from, sizeof out);
      return out;
    };
    const std::size_t last = size - sizeof(Word);
    return load(a.data()) == load(b.data()) && load(a.data() + last) == load(b.data() + last);
  };
  if (size > 16) return a == b;
  if (size >= 8) return has_same_ends(std::uint64_t{});
  if (size >= 4) return has_same_ends(std::uint32_t{});
  if (size >= 2) return has_same_ends(std::uint16_t{});
  return size == 0 || a[0] == b[0];
}

}  // namespace moldau::values
