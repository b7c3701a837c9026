#include "sql/serve/copy/key_selection.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>

namespace moldau::serve {

key_hash hash_key(std::string_view key) {
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  return {hash.low64, hash.high64};
}

std::string_view find_first_part(std::string_view key) {
  if (!key.contains(',')) return {};
  int depth = 0;
  bool is_in_string = false;
  for (std::size_t at = 0; at < key.size(); ++at) {
    const char letter = key[at];
    if (letter == '"') {
      is_in_string = !is_in_string;
    } else if (is_in_string) {
      at += letter == '\\' ? 1 : 0;
    } else if (letter == ',' && depth == 1) {
      return key.substr(0, at + 1);
    } else {
      depth += letter == '{' || letter == '[' ? 1 : letter == '}' || letter == ']' ? -1 : 0;
    }
  }
  return {};
}

void key_selection::add(std::string key) {
  if (!key.ends_with(',')) {
    const key_hash hash = hash_key(key);
    if (!has_key(hash)) keys.insert(std::ranges::lower_bound(keys, hash), hash);
  } else if (!has_prefix_of(key)) {
    std::erase_if(prefixes, [&](const std::string& longer) { return longer.starts_with(key); });
    prefixes.push_back(std::move(key));
  }
}

bool key_selection::has_key(const key_hash& key) const {
  return std::ranges::binary_search(keys, key);
}

bool key_selection::has_prefix_of(std::string_view text) const {
  return std::ranges::any_of(prefixes, [&](const std::string& prefix) { return text.starts_with(prefix); });
}

}  // namespace moldau::serve
