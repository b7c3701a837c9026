#pragma once

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <vector>

#include "core/rt/world.hpp"

namespace moldau::security {

/// Limits password guessing by client address: ten failed logins are free, and then one in five seconds.
///
/// A client that repeats an outdated password isn't guessing. The throttle remembers the digests of recent failures, so
/// that such a client doesn't lock out others at its address.
class login_throttle {
 public:
  /// The time until the address may try a password again; zero if it may now.
  [[nodiscard]] rt::duration delay(const std::string& address, rt::time_point now) const;
  [[nodiscard]] bool has_failed_before(const std::string& address, const std::string& digest) const;
  void record_failure(const std::string& address, std::string digest, rt::time_point now);

 private:
  static constexpr std::size_t free_failures = 10;
  static constexpr std::chrono::seconds failure_cost{5};
  static constexpr std::size_t addresses_max = 1024;

  struct client {
    /// Each failure moves this `failure_cost` into the future.
    rt::time_point forgiven_at = {};
    std::vector<std::string> recent_digests = {};
  };
  std::map<std::string, client> clients_;
};

}  // namespace moldau::security
