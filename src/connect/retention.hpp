#pragma once

#include <cstdint>
#include <vector>

#include "moldau/client/admin.hpp"
#include "moldau/connect/config.hpp"

namespace moldau::connect {

/// Younger records aren't compared with their topic's retention, so that ordinary writers send no request for it.
inline constexpr std::int64_t old_record_age_ms = 3'600'000;

/// A topic's `retention.ms`; negative if old timestamps don't get a record deleted on arrival there.
[[nodiscard]] inline std::int64_t retention_by_timestamp_ms(const std::vector<client::config_entry>& entries) {
  properties all;
  for (const client::config_entry& one : entries) all[one.name] = one.value.value_or("");
  const bool deletes = all["cleanup.policy"].contains("delete") && all["message.timestamp.type"] != "LogAppendTime" &&
                       all["moldau.log.keep.old.records"] != "true";
  return deletes ? detail::parse<std::int64_t>(all["retention.ms"]).value_or(-1) : -1;
}

}  // namespace moldau::connect
