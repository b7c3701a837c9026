#include "server/broker/share/share_sessions.hpp"

#include <fmt/format.h>

#include <algorithm>

namespace moldau::broker {
namespace {

/// Scatters the sessions over the partitions (Fibonacci hashing), for workers that open one for each job.
std::size_t first_turn(std::uint64_t session_id) {
  constexpr std::uint64_t golden_ratio = 0x9e3779b97f4a7c15;
  return (session_id * golden_ratio) >> 40U;
}

}  // namespace

result<share_sessions::view> share_sessions::advance(const share_session_key& key, const step& next) {
  auto found = sessions_.find(key);
  const bool opens = next.epoch == open_epoch;
  if (found == sessions_.end() && !opens)
    return fail(errc::share_session_not_found, "The share session was not found.");
  if (found == sessions_.end() && sessions_.size() >= next.sessions_max) {
    return fail(errc::share_session_limit_reached,
                fmt::format("The broker has {} share sessions: its group.share.max.share.sessions.", sessions_.size()));
  }
  if (next.epoch == close_epoch) return found->second.current;
  if (!opens && next.epoch != found->second.epoch) {
    return fail(errc::invalid_share_session_epoch,
                fmt::format("The share session's epoch is {}, not {}.", found->second.epoch, next.epoch));
  }

  auto partitions =
      opens ? std::make_shared<const std::vector<topic_id_partition>>() : found->second.current.partitions;
  const auto is_known = [&](const topic_id_partition& one) { return std::ranges::binary_search(*partitions, one); };
  const bool has_changed = !next.forgotten.empty() || !std::ranges::all_of(next.added, is_known);
  if (has_changed) {
    std::set<topic_id_partition> all(partitions->begin(), partitions->end());
    all.insert(next.added.begin(), next.added.end());
    for (const topic_id_partition& one : next.forgotten) all.erase(one);
    if (all.size() > next.partitions_max)
      return fail(errc::invalid_request, "The share session has too many partitions.");
    partitions = std::make_shared<const std::vector<topic_id_partition>>(all.begin(), all.end());
  }

  session& own = found == sessions_.end() ? sessions_[key] : found->second;
  if (opens) {
    if (own.current.has_ended) *own.current.has_ended = true;
    own.current.has_ended = std::make_shared<std::atomic<bool>>(false);
    own.current.id = ++last_id_;
    if (own.current.holder == 0) {
      own.current.holder = own.current.id;
      own.current.turn = std::make_shared<std::atomic<std::size_t>>(first_turn(own.current.id));
    }
  }
  own.epoch = opens || own.epoch == INT32_MAX ? 1 : own.epoch + 1;
  // The locks in partitions that are dropped here end with their timeout.
  if (own.used.size() > next.partitions_max) own.used.clear();
  if (has_changed || own.used.empty()) own.used.insert(partitions->begin(), partitions->end());
  own.current.partitions = std::move(partitions);
  return own.current;
}

std::optional<share_sessions::leftovers> share_sessions::close(const share_session_key& key,
                                                               std::optional<std::uint64_t> id) {
  const auto found = sessions_.find(key);
  if (found == sessions_.end() || (id && found->second.current.id != *id)) return std::nullopt;
  *found->second.current.has_ended = true;
  leftovers out{found->second.current.holder, std::move(found->second.used)};
  sessions_.erase(found);
  return out;
}

}  // namespace moldau::broker
