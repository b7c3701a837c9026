// Changes of the voter set (KIP-853): one voter at a time, effective from the record's append.
#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "server/raft/quorum.hpp"

namespace moldau::raft {

bool quorum::are_voters_committed() const {
  return high_watermark_ && control_.current().voters_offset < *high_watermark_;
}

std::set<broker_id> quorum::voter_ids_to_store(std::set<broker_id> stored) const {
  // A log that is being refilled passes through outdated sets.
  if (guard_.is_active() || kraft_version() == 0) return stored;
  if (are_voters_committed()) {
    stored.clear();
  } else if (stored.empty()) {
    // Until a change is committed, a voter that it removes may be the only other one with a committed record.
    const control_state* before = control_.previous();
    if (before != nullptr) {
      for (const voter& v : before->voters ? *before->voters : options_.static_voters) stored.insert(v.key.id);
    }
  }
  for (const voter& v : voters()) stored.insert(v.key.id);
  return stored;
}

bool quorum::may_lead() const {
  if (is_voter()) return true;
  // It may be the only one with the record that removes it. Then nobody else can get its vote (Raft thesis, 4.2.2).
  const control_state* before = control_.previous();
  return before != nullptr && before->voters && before->voters->contains(options_.self) && !are_voters_committed();
}

result<void> quorum::check_voter_change() const {
  if (!is_leader()) return fail(errc::not_leader_or_follower, "This node doesn't lead the metadata quorum.");
  if (kraft_version() == 0) {
    return fail(errc::unsupported_version,
                "The voters are fixed by controller.quorum.voters. Put them into the log first: "
                "moldau cluster update-features kraft.version=1");
  }
  if (!are_voters_committed() || !is_voter()) {
    return fail(errc::request_timed_out, "The last election or change of the voters isn't committed yet.");
  }
  return {};
}

quorum_effects quorum::write_voters(voter_set next, std::int64_t now_ms, std::int64_t wall_ms) {
  quorum_effects out;
  queue_control(out, {}, control_state{.kraft_version = kraft_version(), .voters = std::move(next)}, wall_ms);
  // The new set gets a full period to show a majority.
  contacted_.clear();
  deadline_ms_ = now_ms + options_.times.fetch_timeout_ms * 3 / 2;
  settle(out, role_, now_ms);
  return out;
}

result<void> quorum::check_new_voter(const replica_key& key, std::int64_t now_ms) const {
  MOLDAU_TRY(check_voter_change());
  if (key.id < broker_id(0) || key.directory.is_zero()) {
    return fail(errc::invalid_request, "A new voter needs a node id and a directory id.");
  }
  if (const voter* known = voters().find(key.id)) {
    return fail(errc::duplicate_voter, fmt::format("Node {} is a voter already, with directory {}.", key.id.value(),
                                                   known->key.directory.to_string()));
  }
  const auto found = replicas_.find(key);
  if (found == replicas_.end() || !is_recent(found->second.last_caught_up_ms, now_ms)) {
    return fail(errc::request_timed_out,
                fmt::format("Node {} with directory {} hasn't caught up with the metadata log.", key.id.value(),
                            key.directory.to_string()));
  }
  return {};
}

result<quorum_effects> quorum::add_voter(const voter& added, std::int64_t now_ms, std::int64_t wall_ms) {
  MOLDAU_TRY(check_new_voter(added.key, now_ms));
  if (added.endpoints.empty()) return fail(errc::invalid_request, "A new voter needs a controller listener.");
  return write_voters(voters().with(added), now_ms, wall_ms);
}

result<quorum_effects> quorum::remove_voter(const replica_key& removed, std::int64_t now_ms, std::int64_t wall_ms) {
  MOLDAU_TRY(check_voter_change());
  if (!voters().contains(removed)) {
    return fail(errc::voter_not_found, fmt::format("Node {} with directory {} isn't a voter.", removed.id.value(),
                                                   removed.directory.to_string()));
  }
  if (voters().size() == 1) return fail(errc::voter_not_found, "The last voter can't be removed.");
  voter_set next = voters().without(removed.id);
  const auto running = static_cast<std::size_t>(std::ranges::count_if(next, [&](const voter& v) {
    const progress* known = progress_of(v);
    return v.key.id == options_.self.id || (known != nullptr && is_recent(known->last_fetch_ms, now_ms));
  }));
  if (running * 2 <= next.size()) {
    return fail(errc::invalid_request,
                fmt::format("Without node {}, only {} of {} voters would be running, which is no majority. Start the "
                            "other voters, or remove those that are down first.",
                            removed.id.value(), running, next.size()));
  }
  return write_voters(std::move(next), now_ms, wall_ms);
}

errc quorum::update_voter(const voter& told, leader_epoch epoch, std::int64_t wall_ms, quorum_effects& out) {
  if (const errc wrong = check_epoch(epoch); wrong != errc::none) return wrong;
  const voter* known = voters().find(told.key.id);
  if (known == nullptr || !voters().contains(told.key)) return errc::voter_not_found;
  if (told.endpoints.empty() || told.min_kraft_version > kraft_version() || told.max_kraft_version < kraft_version()) {
    return errc::invalid_request;
  }
  told_[told.key.id] = told;
  // Where the voters are configured, there is nothing to write.
  if (kraft_version() == 0 || *known == told) return errc::none;
  if (const auto possible = check_voter_change(); !possible) return possible.error().code;
  control_state next = control_.current();
  next.voters = voters().with(told);
  queue_control(out, {}, std::move(next), wall_ms);
  return errc::none;
}

result<quorum_effects> quorum::raise_kraft_version(bool validate_only, std::int64_t wall_ms) {
  quorum_effects out;
  if (kraft_version() >= max_kraft_version) return out;
  std::vector<voter> now;
  for (const voter& v : voters()) {
    const auto told = told_.find(v.key.id);
    if (v.key.id == options_.self.id) {
      now.push_back({.key = options_.self,
                     .endpoints = options_.endpoints,
                     .min_kraft_version = 0,
                     .max_kraft_version = max_kraft_version});
    } else if (told != told_.end() && told->second.max_kraft_version >= max_kraft_version &&
               // Not with another directory since.
               replicas_.contains(told->second.key)) {
      now.push_back(told->second);
    } else {
      return fail(
          errc::invalid_update_version,
          fmt::format("Controller {} hasn't told the present leader of the metadata quorum that it is ready for "
                      "kraft.version {}: it must be running.",
                      v.key.id.value(), max_kraft_version));
    }
  }
  if (validate_only) return out;
  control_state next{.kraft_version = max_kraft_version, .voters = voter_set(std::move(now))};
  queue_control(out, {}, std::move(next), wall_ms);
  return out;
}

}  // namespace moldau::raft
