#include "server/raft/quorum.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <limits>
#include <span>
#include <utility>

#include "core/base/topic_name.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/protocol/describe_quorum_request.hpp"
#include "core/wire/protocol/describe_quorum_response.hpp"
#include "core/wire/protocol/kraft_version_record.hpp"
#include "core/wire/protocol/voters_record.hpp"
#include "server/raft/batches.hpp"

namespace moldau::raft {
namespace {

/// As long as Kafka's leaders tell of an observer that fetches no more.
constexpr std::int64_t observer_kept_ms = 300'000;
/// A majority of empty voters waits this many election timeouts for the others before it founds a cluster.
constexpr std::int64_t founding_timeouts = 10;

}  // namespace

quorum::quorum(quorum_options options) : options_(std::move(options)) {}

const voter_set& quorum::voters() const {
  return control_.current().voters ? *control_.current().voters : options_.static_voters;
}

result<quorum_effects> quorum::start(stored_replica stored, std::int64_t now_ms, std::int64_t wall_ms) {
  const std::optional<quorum_state>& persisted = stored.state;
  const log_end end = stored.end;
  control_ = std::move(stored.control);
  guard_ = refill_guard(options_.self, std::move(stored.voter_ids));
  guard_.require(stored.committed);
  end_ = end;
  synced_ = end.end;
  if (control_.current().kraft_version > 0 && !control_.current().voters) {
    return fail(errc::malformed, "the metadata log is of kraft.version 1 and names no voters");
  }
  // An epoch of the log that the file doesn't know of (the file was lost) must not be used a second time.
  epoch_ = end.epoch;
  broker_id known_leader = no_broker;
  if (persisted && persisted->epoch >= epoch_) {
    epoch_ = persisted->epoch;
    known_leader = persisted->leader;
    voted_ = {.id = persisted->voted, .directory = persisted->voted_directory};
    written_ = *persisted;
  }
  quorum_effects out;
  if (voters().is_only_voter(options_.self)) {
    // The only voter's own vote is the majority: what a campaign would persist on the way is never seen by anyone.
    ++epoch_;
    granted_.insert(options_.self.id);
    out.refilled = stored.is_refilling;
    become_leader(out, now_ms, wall_ms);
    settle(out, quorum_role::unattached, now_ms);
    return out;
  }
  if (stored.is_refilling || end.end == offset(0)) {
    const std::int64_t founding_ms = now_ms + founding_timeouts * options_.times.election_timeout_ms;
    guard_.begin(stored.has_cluster_id ? std::nullopt : std::optional(founding_ms));
  }
  if (known_leader == options_.self.id) {
    // It has voted for itself, and gives nobody else its vote in that epoch.
    voted_ = options_.self;
    known_leader = no_broker;
  }
  const voter* leader = voters().find(known_leader);
  if (leader != nullptr) {
    become_follower(epoch_, known_leader, leader->endpoints, now_ms);
  } else {
    deadline_ms_ = now_ms + short_wait();
  }
  settle(out, quorum_role::unattached, now_ms);
  return out;
}

errc quorum::check_epoch(leader_epoch asked) const {
  if (asked < epoch_) return errc::fenced_leader_epoch;
  if (asked > epoch_) return errc::unknown_leader_epoch;
  return is_leader() ? errc::none : errc::not_leader_or_follower;
}

void quorum::queue(quorum_effects& out, shared_bytes batch, std::int32_t records) {
  end_ = {.end = end_.end + records, .epoch = epoch_};
  out.appends.push_back(std::move(batch));
}

void quorum::queue_control(quorum_effects& out, std::vector<control_record> records, std::optional<control_state> next,
                           std::int64_t wall_ms) {
  const offset base = end_.end;
  if (next) {
    wire::protocol::kraft_version_record version;
    version.version = 0;
    version.kraft_version = next->kraft_version;
    records.push_back({wire::control_record_type::kraft_version, encode(version, 0)});
    next->voters_offset = base + static_cast<std::int64_t>(records.size());
    records.push_back({wire::control_record_type::kraft_voters, encode(next->voters->to_record(), 0)});
  }
  queue(out, make_control_batch(records, {.base = base, .epoch = epoch_, .now_ms = wall_ms}),
        static_cast<std::int32_t>(records.size()));
  if (next) control_.set(*std::move(next), base);
}

result<quorum::appended> quorum::append(const std::vector<shared_bytes>& records, std::int64_t wall_ms) {
  // Replicas take a data batch as proof that its epoch's first batch is committed.
  if (!is_leader() || !high_watermark_) return fail(errc::not_controller, "this node doesn't lead the metadata quorum");
  MOLDAU_ASSERT(!records.empty());
  for (const auto& record : records) {
    if (record.size() > max_batch_bytes / 2) {
      return fail(errc::record_list_too_large,
                  fmt::format("a metadata record of {} bytes is too large", record.size()));
    }
  }
  appended out;
  out.first = end_.end;
  std::span<const shared_bytes> rest(records);
  while (!rest.empty()) {
    const std::size_t count = batch_prefix(rest);
    queue(out.effects, make_batch(rest.first(count), {.base = end_.end, .epoch = epoch_, .now_ms = wall_ms}),
          static_cast<std::int32_t>(count));
    rest = rest.subspan(count);
  }
  out.last = end_.end - 1;
  return out;
}

quorum_effects quorum::log_synced(offset end) {
  quorum_effects out;
  // A sync that ends late may tell of what was truncated since.
  synced_ = std::min(std::max(synced_, end), end_.end);
  if (is_leader()) count_replicas(out);
  check_refilled(out);
  return out;
}

quorum_effects quorum::distrust_log() {
  quorum_effects out;
  if (guard_.has_begun() || guard_.has_caught_up(synced_) || voters().is_only_voter(options_.self)) return out;
  guard_.begin(std::nullopt);
  out.began_refilling = true;
  return out;
}

void quorum::check_refilled(quorum_effects& out) {
  if (!guard_.is_active() || !guard_.is_refilled(end_, synced_, voters())) return;
  guard_.end();
  out.refilled = true;
}

const quorum::progress* quorum::progress_of(const voter& of) const {
  const auto found = std::ranges::find_if(
      replicas_, [&](const auto& one) { return one.first.id == of.key.id && voters().contains(one.first); });
  return found == replicas_.end() ? nullptr : &found->second;
}

void quorum::count_replicas(quorum_effects& out) {
  std::vector<offset> ends;
  for (const voter& v : voters()) {
    if (v.key.id == options_.self.id) {
      ends.push_back(synced_);
      continue;
    }
    const progress* known = progress_of(v);
    ends.push_back(known != nullptr ? known->end : no_offset);
  }
  std::ranges::sort(ends, std::greater<>());
  const offset reached = ends[ends.size() / 2];
  // A leader may count only a record of its own epoch as committed (Raft 5.4.2); the first one is the leader change.
  if (reached <= epoch_start_ || (high_watermark_ && reached <= *high_watermark_)) return;
  high_watermark_ = reached;
  out.high_watermark = reached;
  guard_.expect(reached);
  check_refilled(out);
}

quorum_effects quorum::fetched_by(const log_request& request, std::int64_t now_ms) {
  quorum_effects out;
  if (!is_leader()) return out;
  contacted_by(request.from, now_ms);
  // Another directory is another replica: what the one before had may be lost. A voter is kept beside an observer with
  // its id, though, so that a second process can't hide it.
  std::erase_if(replicas_, [&](const auto& one) {
    return one.first.id == request.from.id && one.first != request.from &&
           voters().contains(one.first) == voters().contains(request.from);
  });
  progress& of = replicas_[request.from];
  if (request.end.end >= end_.end) {
    of.last_caught_up_ms = now_ms;
  } else if (of.end_then != no_offset && request.end.end >= of.end_then) {
    of.last_caught_up_ms = of.last_fetch_ms;
  }
  of.end = request.end.end;
  of.last_fetch_ms = now_ms;
  of.end_then = end_.end;
  count_replicas(out);
  return out;
}

void quorum::contacted_by(const replica_key& replica, std::int64_t now_ms) {
  if (!is_leader() || !voters().contains(replica) || replica.id == options_.self.id) return;
  peers_[replica.id].ask_at_ms = now_ms + options_.times.fetch_timeout_ms / 2;
  contacted_.insert(replica.id);
  if (contacted_.size() + (is_voter() ? 1 : 0) < majority()) return;
  contacted_.clear();
  deadline_ms_ = now_ms + options_.times.fetch_timeout_ms * 3 / 2;
}

quorum::fetch_from quorum::fetch_target() const {
  switch (role_) {
    case quorum_role::follower:
      return fetch_from::leader;
    case quorum_role::unattached:
      return fetch_from::anybody;
    default:
      return fetch_from::nobody;
  }
}

log_request quorum::next_fetch() const {
  return {.from = options_.self, .epoch = epoch_, .end = end_};
}

quorum_effects quorum::fetched(const log_request& request, const log_answer& answer, std::int64_t now_ms) {
  quorum_effects out;
  const quorum_role before = role_;
  hear_of(answer.epoch, answer.leader, answer.endpoints, now_ms);
  if (role_ == quorum_role::follower && request.epoch == epoch_) {
    if (answer.error == errc::none && !is_epoch_over_) {
      has_fetched_ = true;
      is_leader_gone_ = false;
      deadline_ms_ = now_ms + options_.times.fetch_timeout_ms;
    } else if (answer.error == errc::not_leader_or_follower && before == quorum_role::follower &&
               answer.leader != leader_) {
      // It has started anew, and will never lead this epoch again.
      return leader_is_gone(now_ms);
    }
  }
  settle(out, before, now_ms);
  return out;
}

bool quorum::follows(const log_request& request) const {
  return role_ == quorum_role::follower && request.epoch == epoch_ && request.end == end_;
}

result<quorum_effects> quorum::append_fetched(const shared_bytes& batches, offset leaders_high_watermark) {
  quorum_effects out;
  std::size_t whole = 0;
  wire::batch_iterator from(batches);
  for (;;) {
    MOLDAU_TRY_ASSIGN(const auto batch, from.next());
    if (!batch) break;
    if (batch->base_offset() != end_.end || batch->leader_epoch() < end_.epoch || batch->leader_epoch() > epoch_) {
      return fail(
          errc::malformed,
          fmt::format("the metadata quorum's leader {} sent a batch of epoch {} at offset {}, where {} was asked "
                      "for in epoch {}",
                      leader_.value(), batch->leader_epoch().value(), batch->base_offset().value(), end_.end.value(),
                      epoch_.value()));
    }
    MOLDAU_TRY(control_.observe_batch(batch->bytes()));
    end_ = {.end = batch->next_offset(), .epoch = batch->leader_epoch()};
    whole += batch->bytes().size();
  }
  if (whole > 0) out.appends.push_back(batches.slice(0, whole));
  follow_high_watermark(out, leaders_high_watermark);
  if (leaders_high_watermark != no_offset) guard_.expect(leaders_high_watermark);
  check_refilled(out);
  return out;
}

void quorum::follow_high_watermark(quorum_effects& out, offset leaders) {
  if (leaders == no_offset) return;
  const offset reached = std::min(leaders, end_.end);
  if (high_watermark_ && reached <= *high_watermark_) return;
  high_watermark_ = reached;
  out.high_watermark = reached;
}

result<void> quorum::check_keeps_committed(offset end) const {
  const offset committed = std::max(high_watermark_.value_or(offset(0)), control_.committed_end());
  if (end >= committed) return {};
  return fail(errc::malformed,
              fmt::format("the metadata quorum's leader {} lacks records from offset {} on that were committed up to "
                          "{}: it has lost its disk's content, or belongs to another cluster. This node keeps its log. "
                          "To go on with it, stop the other controllers, give them empty directories and start all",
                          leader_.value(), end.value(), committed.value()));
}

result<quorum_effects> quorum::truncate(log_end to) {
  MOLDAU_TRY(check_keeps_committed(to.end));
  quorum_effects out;
  end_ = to;
  synced_ = std::min(synced_, to.end);
  control_.truncate_to(to.end);
  out.truncate_to = to.end;
  return out;
}

result<quorum_effects> quorum::install(const snapshot_contents& snapshot) {
  MOLDAU_ASSERT(role_ == quorum_role::follower);
  MOLDAU_TRY(check_keeps_committed(snapshot.id.end_offset));
  quorum_effects out;
  out.install = snapshot.id;
  control_.observe(snapshot);
  end_ = {.end = snapshot.id.end_offset, .epoch = snapshot.id.epoch};
  synced_ = end_.end;
  follow_high_watermark(out, end_.end);
  return out;
}

wire::protocol::describe_quorum_response quorum::describe(const wire::protocol::describe_quorum_request& request,
                                                          std::int64_t now_ms, std::int64_t wall_ms,
                                                          wire::arena& arena) const {
  wire::protocol::describe_quorum_response out;
  const auto tell_replica = [&](auto& to, const replica_key& key, const progress* known) {
    auto& state = to.emplace_back();
    state.replica_id = key.id;
    state.replica_directory_id = key.directory;
    if (known == nullptr && key.id == options_.self.id) {
      state.log_end_offset = end_.end;
      state.last_fetch_timestamp = state.last_caught_up_timestamp = wall_ms;
      return;
    }
    state.log_end_offset = no_offset;
    if (known == nullptr) return;
    const auto wall = [&](std::int64_t at_ms) { return at_ms < 0 ? -1 : wall_ms - (now_ms - at_ms); };
    state.log_end_offset = known->end;
    state.last_fetch_timestamp = wall(known->last_fetch_ms);
    state.last_caught_up_timestamp = wall(known->last_caught_up_ms);
  };
  bool described = false;
  for (const auto& asked : request.topics) {
    auto& topic = out.topics.emplace_back();
    topic.topic_name = arena.store(asked.topic_name);
    for (const auto& p : asked.partitions) {
      auto& to = topic.partitions.emplace_back();
      to.partition_index = p.partition_index;
      if (asked.topic_name != base::metadata_topic || p.partition_index != partition_id{0}) {
        to.error_code = errc::unknown_topic_or_partition;
        to.error_message = "This server does not host this topic-partition.";
        continue;
      }
      to.leader_id = leader_;
      to.leader_epoch = epoch_;
      if (!is_leader()) {
        to.error_code = errc::not_leader_or_follower;
        continue;
      }
      described = true;
      to.high_watermark = high_watermark_.value_or(no_offset);
      for (const voter& v : voters()) tell_replica(to.current_voters, v.key, progress_of(v));
      if (!is_voter()) tell_replica(to.observers, options_.self, nullptr);
      for (const auto& [key, replica] : replicas_) {
        if (voters().contains(key) || now_ms - replica.last_fetch_ms > observer_kept_ms) continue;
        tell_replica(to.observers, key, &replica);
      }
    }
  }
  if (!described) return out;
  for (const voter& v : voters()) {
    auto& node = out.nodes.emplace_back();
    node.node_id = v.key.id;
    for (const auto& e : v.endpoints) {
      auto& to = node.listeners.emplace_back();
      to.name = arena.store(e.name);
      to.host = arena.store(e.host);
      to.port = e.port;
    }
  }
  return out;
}

}  // namespace moldau::raft
