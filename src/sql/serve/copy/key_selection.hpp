#pragma once

#include <compare>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace moldau::serve {

/// 128 bits, so the index needs no key, and a change reads no row from the disk.
struct key_hash {
  std::uint64_t low = 0;
  std::uint64_t high = 0;

  friend auto operator<=>(const key_hash&, const key_hash&) = default;
  friend std::size_t hash_value(const key_hash& of) { return of.low; }
};
[[nodiscard]] key_hash hash_key(std::string_view key);

/// The text of a key up to the comma after its first part, as in `{"id":7,`. Empty for a key of one part.
[[nodiscard]] std::string_view find_first_part(std::string_view key);

/// Some whole keys, and all keys that begin with some leading parts.
struct key_selection {
  /// Takes the text of `table_shape::append_key`.
  void add(std::string key);
  [[nodiscard]] bool has_key(const key_hash& key) const;
  /// `text` begins with a key.
  [[nodiscard]] bool has_prefix_of(std::string_view text) const;

  /// Sorted.
  std::vector<key_hash> keys = {};
  /// Each ends with a comma, and none begins with another.
  std::vector<std::string> prefixes = {};
};

}  // namespace moldau::serve
