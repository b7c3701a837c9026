#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/ids.hpp"

namespace moldau::config {

/// The topic property of a mirrored or restored topic. It stays after a promotion. Brokers describe it as a read-only
/// default, so that tools which copy or reconcile a topic's own settings leave it alone.
inline constexpr std::string_view origin_property = "moldau.origin";

/// The value of `moldau.origin`.
struct topic_origin {
  /// The topics whose records this one has at the same offsets, the oldest first.
  std::vector<topic_id> ancestors = {};
  /// The time of the last promotion or restore. Batches with later timestamps are the topic's own.
  std::int64_t copied_ms = 0;
  /// A restore hasn't set the groups' offsets yet.
  bool is_unfinished = false;

  /// Ignores a zero id and a known one. A long list keeps its first id and its newest ones.
  void add_ancestor(topic_id id);
  [[nodiscard]] std::string to_text() const;
  /// Ignores fields that a later release has added.
  [[nodiscard]] static std::optional<topic_origin> parse(std::string_view text);
  friend bool operator==(const topic_origin&, const topic_origin&) = default;
};

}  // namespace moldau::config
