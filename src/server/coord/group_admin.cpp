#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "core/config/text.hpp"
#include "core/wire/coordinator/group_metadata_key.hpp"
#include "core/wire/coordinator/offset_commit_key.hpp"
#include "server/coord/consumer_reconcile.hpp"
#include "server/coord/group_coordinator.hpp"
#include "server/coord/streams/streams_records.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

/// Whether this is a Streams application that still has state. Without its offsets, it would add its input to that
/// state a second time.
bool has_streams_state(const std::string& group, const offset_store& offsets, const metadata::image& cluster) {
  // The metadata is Base64 of a small version number and a time.
  const auto has_stream_time = [](const auto& commit) {
    constexpr std::size_t min_bytes = 12;
    return commit.second.metadata.size() >= min_bytes && commit.second.metadata.starts_with('A');
  };
  const auto is_streams_input = [&](const auto& topic) { return std::ranges::any_of(topic.second, has_stream_time); };
  const auto* topics = offsets.find(group);
  if (topics == nullptr || std::ranges::none_of(*topics, is_streams_input)) return false;
  const std::string prefix = group + "-";
  bool has_changelog = false;
  cluster.topic_ids.for_each([&](const std::string& name, const topic_id&) {
    has_changelog |= name.starts_with(prefix) && name.ends_with("-changelog");
  });
  return has_changelog;
}

namespace records = wire::coordinator;

/// KIP-1043: from here on a group that isn't there is an error; before, it is dead.
constexpr std::int16_t missing_group_is_error_since = 6;

/// All that `listed_group::state` and `type` may be.
constexpr std::string_view states[] = {"Empty", "PreparingRebalance", "CompletingRebalance", "Stable",
                                       "Dead",  "Assigning",          "Reconciling",         "NotReady"};
constexpr std::string_view types[] = {"classic", "consumer", "share", "streams"};

unsigned bit_of(std::span<const std::string_view> known, std::string_view name) {
  for (unsigned i = 0; i < known.size(); ++i) {
    if (config::equal_ignoring_case(known[i], name)) return 1U << i;
  }
  return 0;
}

record group_tombstone(std::string_view group) {
  return {encode_key(records::group_metadata_key{.group = group}), std::nullopt};
}

}  // namespace

group_filter::group_filter(std::span<const std::string_view> of_state, std::span<const std::string_view> of_type) {
  if (!of_state.empty()) states_ = 0;
  if (!of_type.empty()) types_ = 0;
  for (const std::string_view name : of_state) states_ |= bit_of(states, config::trimmed(name));
  for (const std::string_view name : of_type) types_ |= bit_of(types, config::trimmed(name));
}

bool group_filter::takes(const listed_group& one) const {
  return (states_ == any || (states_ & bit_of(states, one.state)) != 0) &&
         (types_ == any || (types_ & bit_of(types, one.type)) != 0);
}

bool group_coordinator::entry::is_empty() const {
  if (classic) return classic->is(classic_state::empty);
  if (share) return share->members.empty();
  return consumer ? consumer->members().empty() : streams->is_empty();
}

std::vector<record> group_coordinator::entry::tombstones() const {
  if (classic) return {group_tombstone(classic->id())};
  if (share) return share->tombstones();
  return consumer ? tombstones_of(*consumer) : streams_records::group_tombstones(*streams);
}

std::vector<listed_group> group_coordinator::list(const group_filter& wanted) const {
  std::vector<listed_group> out;
  for (const auto& [id, entry] : groups_) {
    listed_group one{.id = id};
    if (entry.classic) {
      one.protocol_type = entry.classic->protocol_type().value_or("");
      one.state = name(entry.classic->state());
      one.type = "classic";
    } else if (entry.consumer) {
      one.type = one.protocol_type = "consumer";
      one.state = entry.consumer->state();
    } else if (entry.share) {
      one.type = one.protocol_type = "share";
      one.state = entry.share->state();
    } else {
      one.type = one.protocol_type = "streams";
      one.state = entry.streams->state().name();
    }
    if (wanted.takes(one)) out.push_back(std::move(one));
  }
  return out;
}

described_group group_coordinator::describe(std::string_view id, std::int16_t api_version) const {
  described_group out;
  const classic_group* group = find_classic(id);
  if (group == nullptr) {
    out.state = name(classic_state::dead);
    if (api_version >= missing_group_is_error_since) {
      out.error = errc::group_id_not_found;
      out.error_message = groups_.contains(id) ? "Group " + std::string(id) + " is not a classic group."
                                               : "Group " + std::string(id) + " not found.";
    }
    return out;
  }
  const bool stable = group->is(classic_state::stable);
  out.state = name(group->state());
  out.protocol_type = group->protocol_type().value_or("");
  if (stable) out.protocol = group->protocol_name().value_or("");
  for (const auto& [name, member] : group->members()) {
    out.members.push_back({.id = name,
                           .instance_id = member.instance_id,
                           .client_id = member.client_id,
                           .client_host = member.client_host,
                           .metadata = stable ? member.metadata_of(out.protocol) : shared_bytes(),
                           .assignment = member.assignment});
  }
  return out;
}

described_consumer_group group_coordinator::describe_consumer(std::string_view id) const {
  const consumer_group* group = find_consumer(id);
  if (group == nullptr) {
    return {.error = errc::group_id_not_found,
            .error_message =
                fmt::format("Group {:.200} {}.", id, groups_.contains(id) ? "is not a consumer group" : "not found")};
  }
  described_consumer_group out{.state = std::string(group->state()),
                               .epoch = group->epoch(),
                               .assignment_epoch = group->assignment_epoch(),
                               .assignor = std::string(assignor_of(*group, consumer_settings_))};
  for (const auto& [name, member] : group->members()) {
    partition_set owned;
    for (const auto& [partition, epoch] : member.current.assigned) owned.insert(partition);
    for (const auto& [partition, epoch] : member.current.revoking) owned.insert(partition);
    const consumer_subscription& subscription = member.subscription;
    out.members.push_back({.id = name,
                           .instance_id = subscription.instance_id,
                           .rack = subscription.rack,
                           .epoch = member.current.epoch,
                           .client_id = subscription.client_id,
                           .client_host = subscription.client_host,
                           .topics = subscription.topics,
                           .regex = subscription.regex,
                           .assignment = topics_.describe(owned),
                           .target = topics_.describe(group->target_of(name)),
                           .is_classic = subscription.is_classic()});
  }
  return out;
}

void group_coordinator::remove_groups(std::span<const std::string_view> groups, instant now,
                                      reply<std::vector<errc>> done) {
  const turn here(*this, now);
  std::vector<errc> out;
  std::vector<record> written;
  std::set<std::string_view> seen;
  for (const std::string_view id : groups) {
    const auto found = groups_.find(id);
    if (found == groups_.end() || !seen.insert(id).second) {
      out.push_back(errc::group_id_not_found);
      continue;
    }
    if (!found->second.is_empty()) {
      out.push_back(errc::non_empty_group);
      continue;
    }
    if (found->second.share && !found->second.share->stored.empty()) {
      out.push_back(errc::would_block);
      continue;
    }
    std::ranges::move(offset_tombstones(id), std::back_inserter(written));
    std::ranges::move(found->second.tombstones(), std::back_inserter(written));
    out.push_back(errc::none);
  }
  if (written.empty()) return done(std::move(out));
  runtime_.write(std::move(written), {.atomic = false},
                 [done = std::move(done), out = std::move(out)](errc error) mutable {
                   if (error != errc::none) std::ranges::fill(out, append_error_to_response(error));
                   done(std::move(out));
                 });
}

void group_coordinator::drop_expired() {
  std::vector<record> written;
  for (const auto& [id, entry] : groups_) {
    const classic_group* classic = entry.classic.get();
    // Share groups never expire.
    if (entry.share) continue;
    // A group of members that isn't empty expires only what no member consumes, and only where that can be told.
    const bool empty = entry.is_empty();
    if (empty && has_streams_state(id, offsets_, image())) continue;
    if (!empty && classic != nullptr &&
        !(classic->uses_consumer_protocol() && classic->subscribed_topics() && classic->is(classic_state::stable))) {
      continue;
    }
    // Of other protocols' groups it isn't known since when they are empty, not by Kafka either.
    const auto empty_since = classic != nullptr && empty && classic->protocol_type() ? classic->state_since_ms()
                                                                                     : std::optional<std::int64_t>();
    const auto expired = [&](const committed_offset& what) {
      if (what.expire_timestamp_ms) return now_.wall_ms >= *what.expire_timestamp_ms;
      // A record's time may be any number.
      return empty_since.value_or(what.commit_timestamp_ms) <= now_.wall_ms - options_.offsets_retention_ms;
    };
    bool all_gone = !offsets_.has_open_transactions(id);
    if (const auto* topics = offsets_.find(id)) {
      for (const auto& [topic, partitions] : *topics) {
        // An empty group's subscription is known to be none.
        const bool subscribed =
            entry.consumer  ? entry.consumer->is_subscribed_to(topic)
            : entry.streams ? entry.streams->is_subscribed_to(topic)
                            : classic != nullptr && classic->protocol_type() && classic->is_subscribed_to(topic);
        for (const auto& [partition, what] : partitions) {
          if (!subscribed && expired(what) && !offsets_.is_pending(id, topic, partition)) {
            written.push_back(
                {encode_key(records::offset_commit_key{.group = id, .topic = topic, .partition = partition}),
                 std::nullopt});
          } else {
            all_gone = false;
          }
        }
      }
    }
    if (!all_gone || !empty || (classic != nullptr && classic->has_pending())) continue;
    std::ranges::move(entry.tombstones(), std::back_inserter(written));
  }
  if (written.empty()) return;
  log_.info("dropping {} offsets and groups whose time is over", written.size());
  runtime_.write(std::move(written), {.atomic = false}, [this](errc error) {
    if (error != errc::none) log_.warn("cannot drop what has expired: {}", moldau::name(error));
  });
}

}  // namespace moldau::coord
