#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "moldau/core/result.hpp"

/// Divides a node's memory budget, `moldau.memory.bytes`, among its caches and buffers. All functions are pure.
namespace moldau::config {

class broker_config;

/// Each size is for the whole node. The budget only lowers defaults: a property that is set keeps its value.
struct memory_plan {
  std::int64_t budget_bytes = 0;
  /// `queued.max.request.bytes`. Responses get as much again.
  std::int64_t request_bytes = 0;
  /// The newest batches of all logs.
  std::int64_t tail_cache_bytes = 0;
  /// The responses to all of this node's follower fetches.
  std::int64_t replication_bytes = 0;
  /// `log.cleaner.dedupe.buffer.size`.
  std::int64_t cleaner_bytes = 0;
  /// The buffers of TLS connections that wait for their peers.
  std::int64_t tls_bytes = 0;
  /// `moldau.tiering.cache.bytes`, and the buffers of all uploads; 0 without tiered storage.
  std::int64_t tiering_cache_bytes = 0;
  std::int64_t tiering_upload_bytes = 0;
};

/// The budget of a node whose control group allows `limit_bytes`: the property, else half of the limit, else a default.
/// A derived budget is never below the minimum, so it may exceed a very small limit.
///
/// Errors: `invalid_config` if the property is below the minimum or above the limit.
[[nodiscard]] result<std::int64_t> choose_memory_budget(const broker_config& config, unsigned cores,
                                                        std::optional<std::int64_t> limit_bytes);

/// Divides `moldau.memory.bytes`, or the default budget if that is 0.
[[nodiscard]] memory_plan plan_memory(const broker_config& config, unsigned cores);

/// The size that one follower fetch may request in a cluster of `brokers`.
[[nodiscard]] std::int32_t follower_fetch_bytes_max(const broker_config& config, unsigned cores, std::size_t brokers);

}  // namespace moldau::config
