#include "server/broker/replication/throttle.hpp"

#include <algorithm>
#include <chrono>
#include <string>
#include <string_view>
#include <variant>

#include "core/config/definition.hpp"
#include "core/config/value.hpp"
#include "server/balance/throttles.hpp"

namespace moldau::broker {
namespace {

std::int64_t throttled_rate(const metadata::image& image, broker_id self, std::string_view property) {
  for (const std::string& resource : {std::to_string(self.value()), std::string()}) {
    const metadata::config_map& set = image.config_of(metadata::config_resource_type::broker, resource);
    const auto found = set.find(property);
    if (found == set.end()) continue;
    // The node has warned of a value that doesn't parse.
    const auto parsed = config::parse_value(*config::find_dynamic_only_definition(property), found->second);
    if (parsed) return std::get<std::int64_t>(*parsed);
  }
  return byte_rate_limit::unlimited;
}

}  // namespace

void byte_rate_limit::set_rate(std::int64_t bytes_per_second) {
  if (rate_.exchange(bytes_per_second, std::memory_order_relaxed) != bytes_per_second) {
    tokens_.store(0, std::memory_order_relaxed);
  }
}

std::int64_t byte_rate_limit::allowance(rt::time_point now) {
  // Far beyond any network, and safe to convert back.
  constexpr double rate_max = 1e15;
  const double rate = std::min(static_cast<double>(rate_.load(std::memory_order_relaxed)), rate_max);
  // Each span of time is credited by one core.
  rt::time_point last = refilled_at_.load(std::memory_order_relaxed);
  const bool refills = now > last && refilled_at_.compare_exchange_strong(last, now, std::memory_order_relaxed);
  const double earned = refills ? std::chrono::duration<double>(now - last).count() * rate : 0;
  double before = tokens_.load(std::memory_order_relaxed);
  while (!tokens_.compare_exchange_weak(before, std::min(before + earned, rate), std::memory_order_relaxed)) {
  }
  return static_cast<std::int64_t>(std::min(before + earned, rate));
}

void replication_throttle::configure(const metadata::image& image, broker_id self) {
  leader.set_rate(throttled_rate(image, self, balance::throttled_rates[0]));
  follower.set_rate(throttled_rate(image, self, balance::throttled_rates[1]));
  between_directories.set_rate(throttled_rate(image, self, "replica.alter.log.dirs.io.max.bytes.per.second"));
}

}  // namespace moldau::broker
