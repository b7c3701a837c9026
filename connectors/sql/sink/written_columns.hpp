#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "moldau/connect/config.hpp"

namespace moldau::connectors::sql {

/// The columns that a connector's upserts have written. A record without such a field clears its column, while the
/// other columns may belong to other programs. It holds hashes, so that it is short enough to store with each position.
class written_columns {
 public:
  /// From `text`.
  explicit written_columns(std::string_view stored = {}) {
    for (const std::string& one : connect::detail::split(stored)) {
      if (const auto hash = connect::detail::parse<std::uint32_t>(one)) hashes_.insert(*hash);
    }
  }

  void add(std::string_view name) { hashes_.insert(hash_of(name)); }
  void add(const written_columns& other) { hashes_.insert(other.hashes_.begin(), other.hashes_.end()); }
  [[nodiscard]] bool has(std::string_view name) const { return hashes_.contains(hash_of(name)); }
  [[nodiscard]] std::string text() const {
    std::string out;
    for (const std::uint32_t one : hashes_) out += (out.empty() ? "" : ",") + std::to_string(one);
    return out;
  }

 private:
  [[nodiscard]] static std::uint32_t hash_of(std::string_view name) {
    std::uint32_t hash = 0x811c9dc5U;
    for (const char byte : name) hash = (hash ^ static_cast<unsigned char>(byte)) * 0x01000193U;
    return hash;
  }

  std::set<std::uint32_t> hashes_;
};

}  // namespace moldau::connectors::sql
