#pragma once

#include <cstdint>
#include <span>

#include "server/metadata/remote_log.hpp"
#include "server/storage/log.hpp"

namespace moldau::tiering {

struct retention_rule {
  /// -1: no limit.
  std::int64_t bytes_max = -1;
  std::int64_t age_max_ms = -1;
  std::int64_t now_ms = 0;
  /// Nothing above it expires.
  offset high_watermark{0};
};

/// The offset below which whole segments have expired, on both tiers together; 0 if none has. A record that is on both
/// tiers never counts twice (KAFKA-20732). `remote` may be null.
[[nodiscard]] offset find_expired_end(const metadata::remote_log* remote, std::span<const storage::segment_age> local,
                                      const retention_rule& rule);

}  // namespace moldau::tiering
