#include "server/coord/rebalance_loop.hpp"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace moldau::coord {
namespace {

/// A member loops once it has dropped out after this many short stays in a row.
constexpr int looping_stays = 3;
constexpr std::int64_t short_stay_ms = 900'000;
/// A killed member's successor may join before the coordinator notices the death.
constexpr std::int64_t death_notice_ms = 60'000;
/// librdkafka gives no reason when it leaves. A member that hangs in its first records stays for about this long.
constexpr std::int64_t default_poll_interval_ms = 300'000;
constexpr std::int64_t first_poll_delay_ms = 15'000;

struct client_stays {
  int short_stays = 0;
  std::optional<std::int64_t> left_ms = {};
  /// The earliest time at which a successor of the last counted stay can have joined.
  std::int64_t ended_ms = 0;
  std::optional<member_loop> loop = {};
  std::int64_t loop_ends_ms = 0;

  void add(std::size_t index, const member_event& departure, std::optional<std::int64_t> joined_ms) {
    const auto left_before_ms = std::exchange(left_ms, departure.at_ms);
    if (!joined_ms || departure.at_ms - *joined_ms >= short_stay_ms) return;
    // Members that ran side by side don't follow each other.
    if (short_stays > 0 && *joined_ms < ended_ms) return;
    if (*joined_ms - ended_ms >= short_stay_ms) short_stays = 0;
    ++short_stays;
    const rebalance_cause& cause = *departure.cause;
    const bool was_silent =
        cause.reason == rebalance_reason::session_timeout || cause.reason == rebalance_reason::rebalance_timeout;
    ended_ms = was_silent ? std::max(*joined_ms + 1, departure.at_ms - death_notice_ms) : departure.at_ms;

    const std::int64_t stay_ms = departure.at_ms - *joined_ms;
    const bool polled_late =
        cause.reason == rebalance_reason::poll_timeout ||
        (cause.reason == rebalance_reason::left && cause.detail.empty() && stay_ms >= default_poll_interval_ms &&
         stay_ms < default_poll_interval_ms + first_poll_delay_ms);
    const bool came_back = left_before_ms && *left_before_ms <= *joined_ms;
    if (short_stays < looping_stays && !(polled_late && came_back) && !(loop && departure.at_ms < loop_ends_ms)) return;
    const std::int64_t period_ms =
        std::clamp(departure.at_ms - left_before_ms.value_or(*joined_ms), stay_ms, short_stay_ms);
    loop = {index, stay_ms};
    loop_ends_ms = departure.at_ms + std::max(rebalance_history::quiet_ms, period_ms * 3 / 2);
  }
};

}  // namespace

bool is_arrival(rebalance_reason reason) {
  return reason == rebalance_reason::first_member || reason == rebalance_reason::joined;
}

bool is_departure(rebalance_reason reason) {
  using enum rebalance_reason;
  return reason == last_member || reason == left || reason == poll_timeout || reason == session_timeout ||
         reason == rebalance_timeout;
}

std::optional<member_loop> find_member_loop(std::span<const member_event> events, std::int64_t now_ms) {
  std::map<std::string_view, std::int64_t> joins_ms;
  std::map<std::pair<std::string_view, std::string_view>, client_stays> clients;
  for (std::size_t i = events.size(); i-- > 0;) {
    const rebalance_cause& cause = *events[i].cause;
    if (is_arrival(cause.reason)) {
      joins_ms[cause.member_id] = events[i].at_ms;
    } else if (cause.reason == rebalance_reason::last_member) {
      // A job has ended its run.
      clients.clear();
    } else if (is_departure(cause.reason)) {
      const auto joined = joins_ms.find(cause.member_id);
      clients[{cause.client_id, cause.client_host}].add(
          i, events[i], joined == joins_ms.end() ? std::nullopt : std::optional(joined->second));
    }
  }
  for (const auto& [who, stays] : clients) {
    if (stays.loop && now_ms < stays.loop_ends_ms) return stays.loop;
  }
  return std::nullopt;
}

}  // namespace moldau::coord
