#include "streams/state/hash_index.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

namespace moldau::streams {

std::uint32_t hash_index::hash_of(std::string_view key) {
  return static_cast<std::uint32_t>(XXH3_64bits(key.data(), key.size())) | 0x8000'0000U;
}

}  // namespace moldau::streams
