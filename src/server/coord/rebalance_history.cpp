#include "server/coord/rebalance_history.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/coord/rebalance_loop.hpp"

namespace moldau::coord {
namespace {

constexpr std::int64_t history_minute_ms = 60'000;
constexpr std::size_t reported_causes_max = 5;
constexpr std::size_t kept_causes_max = 500;
constexpr std::int64_t kept_causes_minutes = 60;
constexpr std::size_t cause_text_bytes_max = 200;

/// The label and the words, in the order of `rebalance_reason`.
constexpr auto rebalance_reason_texts = std::to_array<std::pair<std::string_view, std::string_view>>(
    {{"first_member", "joined the empty group"},
     {"last_member", "left as the last member"},
     {"joined", "joined"},
     {"rejoined", "joined again"},
     {"left", "left"},
     {"poll_timeout", "didn't poll within max.poll.interval.ms"},
     {"session_timeout", "sent no heartbeat within its session timeout"},
     {"rebalance_timeout", "didn't finish a rebalance in time"},
     {"subscription", "changed its subscription, or found that its topics had changed"},
     {"other", "the coordinator began it"}});
static_assert(rebalance_reason_texts.size() == std::to_underlying(rebalance_reason::other) + 1);

/// Streams moves its tasks in steps, with a rebalance for each.
bool is_step_of_streams(std::string_view detail) {
  return detail.contains("warm-up") || detail.contains("probing") || detail.contains("followup rebalance");
}

wire::rebalance_report::cause report_cause(const member_event& event, std::int64_t now_ms) {
  const rebalance_cause& cause = *event.cause;
  const auto& [label, words] = rebalance_reason_texts.at(std::to_underlying(cause.reason));
  return {now_ms - event.at_ms, cause.member_id,
          cause.client_id,      cause.client_host,
          std::string(label),   std::string(words) + (cause.detail.empty() ? "" : ": " + cause.detail)};
}

wire::rebalance_report::cause report_loop(const member_event& event, std::int64_t stay_ms, std::int64_t now_ms) {
  wire::rebalance_report::cause out = report_cause(event, now_ms);
  if (event.cause->reason == rebalance_reason::left && event.cause->detail.empty()) {
    out.text =
        fmt::format("left again after {} s, without a reason: it polls later than max.poll.interval.ms, or restarts",
                    stay_ms / 1000);
  }
  return out;
}

}  // namespace

std::string_view name(rebalance_reason reason) {
  return rebalance_reason_texts.at(std::to_underlying(reason)).first;
}

void rebalance_history::add(rebalance_cause cause, bool has_other_members, std::int64_t now_ms) {
  using enum rebalance_reason;
  // Java's client says so when it leaves.
  if (cause.reason == left && (cause.detail.contains("poll timeout") || cause.detail.contains("max.poll.interval")))
    cause.reason = poll_timeout;
  if (!has_other_members && cause.reason == joined) cause.reason = first_member;
  if (!has_other_members && cause.reason == left) cause.reason = last_member;
  ++totals_[cause.reason];
  const std::int64_t minute = std::max<std::int64_t>(now_ms, 0) / history_minute_ms;
  minute_count& count = minutes_.at(static_cast<std::size_t>(minute % window_minutes));
  if (count.minute != minute) count = {.minute = minute};
  ++count.all;
  if (is_arrival(cause.reason) || is_departure(cause.reason)) {
    // Cooperative members follow each such change with rebalances of their own.
    for (minute_count& one : minutes_) one.disruptive = 0;
  } else if (has_other_members && !is_step_of_streams(cause.detail)) {
    ++count.disruptive;
  }
  for (std::string* text : {&cause.member_id, &cause.client_id, &cause.detail}) {
    if (text->size() > cause_text_bytes_max) *text = text->substr(0, cause_text_bytes_max);
  }
  const std::size_t kept = cause.reason == last_member ? reported_causes_max : kept_causes_max;
  while (latest_.size() >= kept ||
         (!latest_.empty() && now_ms - latest_.back().at_ms > kept_causes_minutes * history_minute_ms))
    latest_.pop_back();
  latest_.insert(latest_.begin(), {now_ms, std::move(cause)});
}

wire::rebalance_report rebalance_history::report(std::int64_t now_ms) const {
  wire::rebalance_report out{.window_minutes = window_minutes};
  const std::int64_t first_minute = (now_ms / history_minute_ms) - window_minutes + 1;
  std::int64_t disruptive = 0;
  for (const minute_count& one : minutes_) {
    if (one.minute < first_minute) continue;
    out.count += one.all;
    disruptive += one.disruptive;
  }
  std::vector<member_event> events;
  for (const auto& [at_ms, cause] : latest_) {
    if (now_ms - at_ms <= kept_causes_minutes * history_minute_ms) events.push_back({at_ms, &cause});
  }
  const auto loop = find_member_loop(events, now_ms);
  if (loop) out.causes.push_back(report_loop(events[loop->event], loop->stay_ms, now_ms));
  for (std::size_t i = 0; i < events.size() && out.causes.size() < reported_causes_max; ++i) {
    if (events[i].at_ms / history_minute_ms < first_minute) break;
    if (!loop || i != loop->event) out.causes.push_back(report_cause(events[i], now_ms));
  }
  if (loop && out.count == 0) {
    out.count = std::ssize(events);
    out.window_minutes = kept_causes_minutes;
  }
  out.keeps_rebalancing =
      loop || (disruptive >= frequent_count && !out.causes.empty() && out.causes.front().age_ms < quiet_ms);
  return out;
}

}  // namespace moldau::coord
