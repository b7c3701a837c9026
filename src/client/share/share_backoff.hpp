#pragma once

#include <algorithm>
#include <cstdint>

#include "client/cluster/cluster.hpp"
#include "core/values/backoff.hpp"

namespace moldau::client {

/// The earliest time of a request's next attempt. The wait doubles with each failure in a row.
class share_backoff {
 public:
  void on_failure(cluster& of) { on_failure(of, of.options().retry_backoff_max_ms); }
  void on_failure(cluster& of, std::int64_t max_ms) {
    const std::int64_t first_ms = std::max<std::int64_t>(of.options().retry_backoff_ms, 10);
    const std::int64_t wait_ms = values::backoff_ms(first_ms, failures_, std::max(first_ms, max_ms));
    failures_ = std::min(failures_ + 1, 64);
    not_before_ = of.world().now() + with_jitter(of.world(), wait_ms);
  }
  void reset() { *this = {}; }
  /// Whether the failures outlast an ordinary move of a leader or coordinator, and so deserve a warning.
  [[nodiscard]] bool is_persistent() const { return failures_ >= 5; }
  [[nodiscard]] rt::time_point not_before() const { return not_before_; }

 private:
  int failures_ = 0;
  rt::time_point not_before_{};
};

}  // namespace moldau::client
