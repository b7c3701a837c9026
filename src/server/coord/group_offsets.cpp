#include <algorithm>
#include <limits>
#include <utility>

#include "core/wire/coordinator/offset_commit_key.hpp"
#include "core/wire/coordinator/offset_commit_value.hpp"
#include "server/coord/group_coordinator.hpp"
#include "server/coord/utf16.hpp"

namespace moldau::coord {
namespace {

namespace records = wire::coordinator;

/// The newest version, which tells the topic's id; the one with a retention of its own is older.
constexpr std::int16_t offset_value_version = 4;
constexpr std::int16_t expiring_offset_value_version = 1;
/// From here on OffsetCommit says that a group isn't there; before, clients understand only a wrong generation.
constexpr std::int16_t group_id_not_found_since = 9;
/// KIP-1319: earlier versions of TxnOffsetCommit report a missing group or a stale epoch as a wrong generation.
constexpr std::int16_t txn_group_errors_since = 6;

shared_bytes key_of(std::string_view group, std::string_view topic, partition_id partition) {
  return encode_key(records::offset_commit_key{.group = group, .topic = topic, .partition = partition});
}

/// Whether two ids of one name may be the same topic: older records and requests tell none.
bool same_topic(const topic_id& a, const topic_id& b) {
  return a.is_zero() || b.is_zero() || a == b;
}

fetched_offset fetched(partition_id partition, const committed_offset* held, bool unstable) {
  fetched_offset out{.partition = partition};
  if (unstable) {
    out.error = errc::unstable_offset_commit;
  } else if (held != nullptr) {
    out.offset = held->offset;
    out.epoch = held->epoch;
    out.metadata = held->metadata;
  }
  return out;
}

errc epoch_mismatch(const consumer_member& member) {
  return member.subscription.is_classic() ? errc::illegal_generation : errc::stale_member_epoch;
}

/// A transaction may commit without saying in whose name (before KIP-447), also in a group with members.
bool is_anonymous_transaction(const commit_request& request) {
  return request.transaction.is_set() && request.generation < 0 && request.member_id.empty() && !request.instance_id;
}

errc check_consumer_commit(const consumer_group& group, const commit_request& request, const caller& from) {
  if (request.generation < 0 && group.members().empty()) return errc::none;
  const consumer_member* member = group.find(request.member_id);
  if (member == nullptr) return errc::unknown_member_id;
  const bool is_transactional = request.transaction.is_set();
  if (!is_transactional && !member->subscription.is_classic() && from.api_version < group_id_not_found_since) {
    return errc::unsupported_version;
  }
  const consumer_assignment& current = member->current;
  // KIP-1251: an older epoch is good for the partitions that the member has had ever since.
  const auto was_owned = [&](const offset_to_commit& one) {
    for (const partition_epochs* part : {&current.assigned, &current.revoking}) {
      const auto found = part->find({one.id, one.partition});
      if (found != part->end()) return found->second <= request.generation;
    }
    return false;
  };
  if (request.generation == current.epoch ||
      (request.generation < current.epoch && std::ranges::all_of(request.offsets, was_owned))) {
    return errc::none;
  }
  if (is_transactional && from.api_version < txn_group_errors_since) return errc::illegal_generation;
  return epoch_mismatch(*member);
}

errc check_streams_commit(const streams_group& group, const commit_request& request, const caller& from) {
  if (request.generation < 0 && group.is_empty()) return errc::none;
  const streams_member* member = group.find(request.member_id);
  if (member == nullptr) return errc::unknown_member_id;
  const bool is_transactional = request.transaction.is_set();
  if (!is_transactional && from.api_version < group_id_not_found_since) return errc::unsupported_version;
  const auto was_owned = [&](const offset_to_commit& one) {
    return group.has_owned(*member, one.topic, one.partition, request.generation);
  };
  const std::int32_t epoch = member->current.epoch;
  if (request.generation == epoch || (request.generation < epoch && std::ranges::all_of(request.offsets, was_owned))) {
    return errc::none;
  }
  if (is_transactional && from.api_version < txn_group_errors_since) return errc::illegal_generation;
  return errc::stale_member_epoch;
}

}  // namespace

errc group_coordinator::check_commit(const commit_request& request, const caller& from) const {
  const bool is_transactional = request.transaction.is_set();
  if (is_transactional && request.group.empty()) return errc::invalid_group_id;
  const auto found = groups_.find(request.group);
  if (found != groups_.end() && found->second.share) return errc::group_id_not_found;
  if (is_anonymous_transaction(request)) return errc::none;
  if (found == groups_.end()) {
    // Without a generation it comes from an admin, or from a consumer that assigns by itself: a simple group.
    if (request.generation < 0) return errc::none;
    const std::int16_t since = is_transactional ? txn_group_errors_since : group_id_not_found_since;
    return from.api_version < since ? errc::illegal_generation : errc::group_id_not_found;
  }
  if (found->second.consumer) return check_consumer_commit(*found->second.consumer, request, from);
  if (found->second.streams) return check_streams_commit(*found->second.streams, request, from);
  const classic_group& group = *found->second.classic;
  if (request.generation < 0 && group.is(classic_state::empty)) return errc::none;
  if (request.generation >= 0 || !request.member_id.empty() || request.instance_id) {
    if (const errc wrong = group.check_member(request.member_id, request.instance_id); wrong != errc::none) {
      return wrong;
    }
    if (request.generation != group.generation()) return errc::illegal_generation;
  } else if (!group.is(classic_state::empty)) {
    return errc::unknown_member_id;
  }
  // The member knows the generation but has no assignment of it yet. That is no obstacle to a transaction.
  return !is_transactional && group.is(classic_state::completing_rebalance) ? errc::rebalance_in_progress : errc::none;
}

void group_coordinator::commit_offsets(const commit_request& request, const caller& from, instant now,
                                       reply<commit_result> done) {
  // Plain commits gather until the owner flushes or something else comes.
  set_time(now);
  if (const errc wrong = check_commit(request, from); wrong != errc::none) {
    return done({.error = wrong, .offsets = {}});
  }
  // A commit says that its member is alive.
  if (classic_group* group = classic(request.group);
      group != nullptr && !request.transaction.is_set() &&
      (group->is(classic_state::stable) || group->is(classic_state::preparing_rebalance))) {
    if (const classic_member* member = group->find(request.member_id)) reset_session(*group, *member);
  }
  commit_result out;
  out.offsets.reserve(request.offsets.size());
  std::vector<record> written;
  std::size_t written_bytes = 0;
  for (const offset_to_commit& one : request.offsets) {
    if (one.metadata && utf16_length(*one.metadata) > static_cast<std::size_t>(options_.offset_metadata_max)) {
      out.offsets.push_back(errc::offset_metadata_too_large);
      continue;
    }
    out.offsets.push_back(errc::none);
    records::offset_commit_value value;
    value.offset = one.offset;
    value.leader_epoch = one.epoch;
    value.metadata = one.metadata.value_or("");
    value.commit_timestamp = now.wall_ms;
    value.topic_id = one.id;
    if (request.retention_ms != -1) {
      // Whatever a client asks for: no time lies after the last one.
      value.expire_timestamp = request.retention_ms > std::numeric_limits<std::int64_t>::max() - now.wall_ms
                                   ? std::numeric_limits<std::int64_t>::max()
                                   : now.wall_ms + request.retention_ms;
    }
    written.push_back(
        {key_of(request.group, one.topic, one.partition),
         encode_value(value, request.retention_ms == -1 ? offset_value_version : expiring_offset_value_version)});
    // No batch takes it all, and each record holds the group's name, however long that is.
    if ((written_bytes += written.back().size_bytes_max()) > runtime_.write_bytes_max()) break;
  }
  if (written.empty()) return done(std::move(out));
  runtime_.write(std::move(written), {.transaction = request.transaction},
                 [done = std::move(done), out = std::move(out)](errc error) mutable {
                   if (error != errc::none) out = {.error = append_error_to_response(error), .offsets = {}};
                   done(std::move(out));
                 });
}

errc group_coordinator::check_fetch(const fetch_request& request, bool& unknown) const {
  const auto found = groups_.find(request.group);
  unknown = found == groups_.end();
  if (unknown || found->second.classic) return errc::none;
  if (found->second.share) return errc::group_id_not_found;
  if (!request.member_id && request.member_epoch < 0) return errc::none;
  if (found->second.consumer) {
    const consumer_member* member = found->second.consumer->find(request.member_id.value_or(""));
    if (member == nullptr) return errc::unknown_member_id;
    return member->current.epoch == request.member_epoch ? errc::none : epoch_mismatch(*member);
  }
  const streams_member* member = found->second.streams->find(request.member_id.value_or(""));
  if (member == nullptr) return errc::unknown_member_id;
  return member->current.epoch == request.member_epoch ? errc::none : errc::stale_member_epoch;
}

void group_coordinator::fetch_offsets(const fetch_request& request, instant now, reply<fetch_result> done) {
  const turn here(*this, now);
  bool unknown = false;
  if (const errc wrong = check_fetch(request, unknown); wrong != errc::none) {
    return done({.error = wrong, .topics = {}});
  }
  fetch_result out;
  const auto* held = unknown ? nullptr : offsets_.find(request.group);
  std::size_t taken_bytes = 0;
  const auto add = [&](fetch_result::topic& to, partition_id partition, const committed_offset* what) {
    const bool unstable = request.require_stable && offsets_.is_pending(request.group, to.name, partition);
    const fetched_offset& added = to.partitions.emplace_back(fetched(partition, what, unstable));
    taken_bytes += sizeof added + added.metadata.size();
    return taken_bytes <= request.answer_bytes_max;
  };
  const auto refuse = [&] { done({.error = errc::invalid_request, .topics = {}}); };
  if (!request.topics) {
    if (held != nullptr) {
      for (const auto& [topic, partitions] : *held) {
        auto& to = out.topics.emplace_back(fetch_result::topic{topic, {}});
        for (const auto& [partition, what] : partitions) {
          if (!add(to, partition, &what)) return refuse();
        }
      }
    }
  } else {
    for (const auto& topic : *request.topics) {
      auto& to = out.topics.emplace_back(fetch_result::topic{std::string(topic.name), {}});
      for (const partition_id partition : topic.partitions) {
        const committed_offset* what = unknown ? nullptr : offsets_.find(request.group, topic.name, partition);
        if (what != nullptr && !same_topic(what->id, topic.id)) what = nullptr;
        if (!add(to, partition, what)) return refuse();
      }
    }
  }
  // What has been read may not be on the disk yet.
  runtime_.after_writes([done = std::move(done), out = std::move(out)](errc error) mutable {
    // Older consumers understand only this.
    if (error != errc::none) out = {.error = errc::not_coordinator, .topics = {}};
    done(std::move(out));
  });
}

void group_coordinator::delete_offsets(const delete_offsets_request& request, instant now, reply<commit_result> done) {
  const turn here(*this, now);
  const auto refuse = [&](errc why) { done({.error = why, .offsets = {}}); };
  if (request.group.empty()) return refuse(errc::invalid_group_id);
  const auto found = groups_.find(request.group);
  if (found == groups_.end() || found->second.share) return refuse(errc::group_id_not_found);
  const classic_group* group = found->second.classic.get();
  if (group != nullptr && !group->is(classic_state::empty) && !group->uses_consumer_protocol()) {
    return refuse(errc::non_empty_group);
  }
  const auto subscribed = [&](std::string_view topic) {
    if (found->second.consumer) return found->second.consumer->is_subscribed_to(topic);
    return group != nullptr ? group->is_subscribed_to(topic) : found->second.streams->is_subscribed_to(topic);
  };
  commit_result out;
  std::vector<record> written;
  std::size_t written_bytes = 0;
  for (const auto& [topic, partition] : request.partitions) {
    if (subscribed(topic)) {
      out.offsets.push_back(errc::group_subscribed_to_topic);
      continue;
    }
    out.offsets.push_back(errc::none);
    if (offsets_.find(request.group, topic, partition) != nullptr ||
        offsets_.is_pending(request.group, topic, partition)) {
      written.push_back({key_of(request.group, topic, partition), std::nullopt});
      // As for a commit.
      if ((written_bytes += written.back().size_bytes_max()) > runtime_.write_bytes_max()) break;
    }
  }
  if (written.empty()) return done(std::move(out));
  runtime_.write(std::move(written), [done = std::move(done), out = std::move(out)](errc error) mutable {
    if (error != errc::none) out = {.error = append_error_to_response(error), .offsets = {}};
    done(std::move(out));
  });
}

void group_coordinator::topics_deleted(const std::map<topic_id, std::string>& topics, instant now) {
  const turn here(*this, now);
  std::vector<record> written;
  const auto drop_from = [&](const offset_store::groups& groups) {
    for (const auto& [group, held] : groups) {
      for (const auto& [id, name] : topics) {
        const auto found = held.find(name);
        if (found == held.end()) continue;
        for (const auto& [partition, what] : found->second) {
          if (same_topic(what.id, id)) written.push_back({key_of(group, name, partition), std::nullopt});
        }
      }
    }
  };
  drop_from(offsets_.all());
  for (const auto& [transaction, groups] : offsets_.pending()) drop_from(groups);
  if (written.empty()) return;
  runtime_.write(std::move(written), {.atomic = false}, [this](errc error) {
    if (error != errc::none) log_.warn("cannot drop offsets of deleted topics: {}", moldau::name(error));
  });
}

std::vector<record> group_coordinator::offset_tombstones(std::string_view group) const {
  std::vector<record> out;
  offsets_.for_each(group, [&](std::string_view topic, partition_id partition) {
    out.push_back({key_of(group, topic, partition), std::nullopt});
  });
  return out;
}

}  // namespace moldau::coord
