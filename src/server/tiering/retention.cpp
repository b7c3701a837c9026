#include "server/tiering/retention.hpp"

#include <algorithm>
#include <vector>

namespace moldau::tiering {

offset find_expired_end(const metadata::remote_log* remote, std::span<const storage::segment_age> local,
                        const retention_rule& rule) {
  std::vector<storage::segment_age> all;
  offset remote_end(0);
  if (remote != nullptr) {
    remote_end = remote->end();
    for (const metadata::remote_segment& one : remote->segments) {
      all.push_back({.base = one.base, .end = one.end, .size_bytes = one.size_bytes, .newest_ms = one.newest_ms});
    }
  }
  const bool has_remote_segments = !all.empty();
  for (const storage::segment_age& one : local) {
    if (one.end <= std::max(remote_end, one.base)) continue;
    all.push_back(one);
    // The size of its part that isn't uploaded is unknown. Counting too little only delays a deletion.
    if (has_remote_segments && one.base < remote_end) all.back().size_bytes = 0;
  }
  std::int64_t excess = -rule.bytes_max;
  for (const storage::segment_age& one : all) excess += static_cast<std::int64_t>(one.size_bytes);
  offset out(0);
  for (const storage::segment_age& one : all) {
    const bool is_size_known = one.size_bytes > 0 || excess > 0;
    excess -= static_cast<std::int64_t>(one.size_bytes);
    const bool is_too_large = rule.bytes_max >= 0 && excess >= 0 && is_size_known;
    const bool is_too_old = rule.age_max_ms >= 0 && rule.now_ms - one.newest_ms > rule.age_max_ms;
    if (one.end > rule.high_watermark || (!is_too_large && !is_too_old)) break;
    out = one.end;
  }
  return out;
}

}  // namespace moldau::tiering
