#pragma once

#include <array>
#include <cstddef>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "core/base/log.hpp"
#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"

namespace moldau::broker {

enum class login_event : unsigned char { succeeded, failed, renewed, renewal_failed, expired };

/// Counts logins, and logs failed ones. Any core may call it.
class login_monitor {
 public:
  /// Clients retry for ever and anyone may connect, so a minute gets each line once, and only this many lines.
  static constexpr std::size_t lines_per_minute = 100;

  login_monitor(base::metrics& registry, unsigned cores, const base::logger& log);

  void count(const rt::world& here, login_event what);
  void log_failure(const rt::world& here, std::string line);

 private:
  base::logger log_;
  /// By core and event.
  std::vector<std::array<std::unique_ptr<base::counter>, 5>> counters_;
  std::mutex guard_;
  rt::time_point minute_end_{};
  std::set<std::string> logged_;
};

}  // namespace moldau::broker
