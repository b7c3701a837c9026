// The partitions for which share groups have state: their initialization, reset and deletion.
#include <algorithm>
#include <utility>

#include "server/coord/group_coordinator.hpp"
#include "server/metadata/image.hpp"

namespace moldau::coord {
namespace {

/// A job whose end isn't reported counts as failed after this time.
constexpr std::int64_t share_work_timeout_ms = 60'000;
constexpr std::int64_t share_work_retry_ms = 500;

}  // namespace

stored_partitions group_coordinator::with_topics_initializing(const share_group& group, const name_set& topics) const {
  stored_partitions out = group.stored;
  // If the image is merely old, the topic is initialized again, which keeps its state.
  const auto is_deleted = [&](const auto& one) { return image().find_topic(one.first) == nullptr; };
  std::erase_if(out.initializing, is_deleted);
  std::erase_if(out.initialized, is_deleted);
  for (const std::string& name : topics) {
    const metadata::topic* topic = image().find_topic(name);
    if (topic == nullptr) continue;
    const auto done = out.initialized.find(topic->id);
    for (partition_id partition(0); std::cmp_less(partition.value(), topic->partitions.size()); ++partition) {
      if (done != out.initialized.end() && done->second.partitions.contains(partition)) continue;
      out.initializing[topic->id].name = name;
      out.initializing[topic->id].partitions.insert(partition);
    }
  }
  return out;
}

result<share_work> group_coordinator::begin_share_work(share_group& group, const stored_partitions& next,
                                                       const std::map<topic_id_partition, offset>& resets) {
  if (next != group.stored) MOLDAU_TRY(append_now({group.stored_record(next)}));
  share_work out{.group = group.id};
  for (const auto& [id, named] : next.deleting) {
    out.removed_topics.insert(id);
    const metadata::topic* topic = image().find_topic(id);
    for (std::int32_t i = 0; topic != nullptr && std::cmp_less(i, topic->partitions.size()); ++i) {
      out.removals.push_back({share_operation::remove, {group.id, {id, partition_id(i)}}});
    }
  }
  const auto initialize = [&](const topic_id_partition& id, offset start, replace_rule replace) {
    out.initializations.push_back(
        {share_operation::initialize, {group.id, id}, {.state_epoch = group.epoch, .start = start}, replace});
  };
  for (const auto& [id, start] : resets) {
    initialize(id, start, replace_rule::if_older);
    // A leader rewinds a start that was chosen before an unclean election.
    const metadata::topic* topic = image().find_topic(id.topic);
    const metadata::partition* partition = topic == nullptr ? nullptr : topic->find(id.partition);
    if (partition != nullptr) out.initializations.back().state.epoch = partition->leader_epoch;
  }
  for (const auto& [id, topic] : next.initializing) {
    // A partition that was added to one of the group's topics is read from its beginning (KAFKA-20742).
    const offset start = next.initialized.contains(id) ? offset(0) : no_offset;
    for (const partition_id partition : topic.partitions) {
      if (!resets.contains({id, partition})) initialize({id, partition}, start, replace_rule::never);
    }
  }
  group.working_until_ms = now_.monotonic_ms + share_work_timeout_ms;
  return out;
}

void group_coordinator::abandon_share_work(const share_work& work) {
  if (const auto group = require_share_group(work.group)) (*group)->working_until_ms = INT64_MIN;
}

void group_coordinator::finish_share_work(const share_work& work, const topic_errors& failed, instant now,
                                          reply<errc> done) {
  const turn here(*this, now);
  const auto found = require_share_group(work.group);
  if (!found) return done(found.error().code);
  share_group& group = **found;
  group.working_until_ms = INT64_MIN;
  if (!failed.empty()) group.retry_work_at_ms = now.monotonic_ms + share_work_retry_ms;
  stored_partitions next = group.stored;
  std::erase_if(next.deleting, [&](const auto& one) {
    return work.removed_topics.contains(one.first) && !failed.contains(one.first);
  });
  for (const share_state_request& request : work.initializations) {
    const auto [id, partition] = request.key.id;
    const auto begun = next.initializing.find(id);
    if (failed.contains(id) || begun == next.initializing.end() || begun->second.partitions.erase(partition) == 0)
      continue;
    next.initialized[id].name = begun->second.name;
    next.initialized[id].partitions.insert(partition);
    if (begun->second.partitions.empty()) next.initializing.erase(begun);
  }
  if (next != group.stored) {
    if (const auto stored = append_now({group.stored_record(next)}); !stored) return done(stored.error().code);
  }
  runtime_.after_writes([done = std::move(done)](errc error) mutable { done(append_error_to_response(error)); });
}

result<share_group*> group_coordinator::require_idle_share_group(std::string_view id) const {
  MOLDAU_TRY_ASSIGN(share_group* const group, require_share_group(id));
  if (!group->members.empty()) return fail(errc::non_empty_group, "The group has members.");
  if (now_.monotonic_ms < group->working_until_ms) {
    return fail(errc::coordinator_load_in_progress, "The group's offsets are being changed.");
  }
  return group;
}

void group_coordinator::reply_with_work(result<share_work> work, reply<result<share_work>> done) {
  if (!work) return done(std::move(work));
  runtime_.after_writes([this, done = std::move(done), work = *std::move(work)](errc error) mutable {
    if (error == errc::none) return done(std::move(work));
    abandon_share_work(work);
    done(fail(append_error_to_response(error)));
  });
}

void group_coordinator::reset_share_offsets(std::string_view id, const std::map<topic_id_partition, offset>& starts,
                                            instant now, reply<result<share_work>> done) {
  const turn here(*this, now);
  const auto begin = [&]() -> result<share_work> {
    if (!groups_.contains(id)) MOLDAU_TRY(append_now({share_group{.id = std::string(id)}.epoch_record(0)}));
    MOLDAU_TRY_ASSIGN(share_group* const group, require_idle_share_group(id));
    name_set topics;
    for (const auto& [partition, start] : starts) {
      const metadata::topic* topic = image().find_topic(partition.topic);
      if (topic == nullptr)
        return fail(errc::coordinator_load_in_progress, "The coordinator's metadata is out of date.");
      topics.insert(topic->name);
    }
    // The new epoch fences writes that leaders made before the reset (KAFKA-20910).
    MOLDAU_TRY(append_now({group->epoch_record(group->metadata_hash)}));
    return begin_share_work(*group, with_topics_initializing(*group, topics), starts);
  };
  reply_with_work(begin(), std::move(done));
}

void group_coordinator::delete_share_offsets(std::string_view id, const std::optional<std::set<topic_id>>& topics,
                                             instant now, reply<result<share_work>> done) {
  const turn here(*this, now);
  const auto group = require_idle_share_group(id);
  if (!group) return done(std::unexpected(group.error()));
  stored_partitions next = (*group)->stored;
  for (stored_partitions::topics* from : {&next.initializing, &next.initialized}) {
    std::erase_if(*from, [&](const auto& one) {
      const bool is_wanted = !topics || topics->contains(one.first);
      if (is_wanted) next.deleting[one.first].name = one.second.name;
      return is_wanted;
    });
  }
  reply_with_work(begin_share_work(**group, next, {}), std::move(done));
}

partition_set group_coordinator::share_partitions(std::string_view id) const {
  partition_set out;
  const auto group = require_share_group(id);
  if (!group) return out;
  for (const auto& [topic, stored] : (*group)->stored.initialized) {
    for (const partition_id partition : stored.partitions) out.insert({topic, partition});
  }
  return out;
}

}  // namespace moldau::coord
