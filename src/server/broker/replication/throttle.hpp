#pragma once

#include <atomic>
#include <cstdint>
#include <limits>

#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// A token bucket that holds the bytes of one second. Any core may use it.
class byte_rate_limit {
 public:
  static constexpr std::int64_t unlimited = std::numeric_limits<std::int64_t>::max();

  void set_rate(std::int64_t bytes_per_second);
  [[nodiscard]] bool is_limited() const { return rate_.load(std::memory_order_relaxed) != unlimited; }
  /// How many bytes may pass now. Zero or less: none.
  [[nodiscard]] std::int64_t allowance(rt::time_point now);
  /// May exceed the allowance, since batches come whole; later bytes wait for it.
  void charge(std::uint64_t bytes) { tokens_.fetch_sub(static_cast<double>(bytes), std::memory_order_relaxed); }

 private:
  std::atomic<std::int64_t> rate_ = unlimited;
  std::atomic<double> tokens_ = 0;
  std::atomic<rt::time_point> refilled_at_{};
};

/// The broker's limits for replicas that are out of sync and listed in their topic's throttled replicas (KIP-73).
struct replication_throttle {
  byte_rate_limit leader;
  byte_rate_limit follower;
  /// For all moves between this broker's log directories.
  byte_rate_limit between_directories;

  /// Takes the rates from this broker's dynamic properties, or else from the cluster's.
  void configure(const metadata::image& image, broker_id self);
};

}  // namespace moldau::broker
