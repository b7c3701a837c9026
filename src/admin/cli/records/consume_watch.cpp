#include "admin/cli/records/consume_watch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_clock.hpp"
#include "admin/cli/io/io_progress.hpp"

namespace moldau::cli {
namespace {

void report_jump(const topic_partition& partition, offset expected, offset actual, offset log_start) {
  const auto note = [&](const std::string& what) {
    io::note(fmt::format("partition {} of '{}': {}", partition.partition.value(), partition.topic, what));
  };
  if (actual < expected) {
    note(fmt::format("offset {} is beyond its end: reading from {}", expected.value(), actual.value()));
  } else if (actual > expected && log_start > expected) {
    note(fmt::format("offsets {} to {} were deleted before they were read: reading from {}", expected.value(),
                     log_start.value() - 1, actual.value()));
  }
}

/// Another member may have committed a new topic's ends after the consumer has looked for offsets.
result<void> seek_to_committed(client::consumer& consumer, const std::vector<topic_partition>& partitions,
                               const std::map<topic_partition, client::committed_offset>& committed) {
  for (const topic_partition& one : partitions) {
    const auto found = committed.find(one);
    if (found != committed.end())
      MOLDAU_TRY(consumer.seek(one, found->second.offset, found->second.leader_epoch).get());
  }
  return {};
}

}  // namespace

void skip_watch::expect(const topic_partition& partition, std::optional<offset> next) {
  expected_.erase(partition);
  if (next) expected_[partition] = *next;
}

void skip_watch::check(client::consumer& consumer, const client::polled& polled) {
  for (const client::record_batch& batch : polled.batches) {
    const auto [known, is_new] = expected_.try_emplace({batch.topic(), batch.partition()});
    if (!is_new && batch.size() > 0) {
      report_jump(known->first, known->second, batch.begin()->offset, batch.log_start_offset());
    }
    known->second = batch.next_offset();
  }
  for (const topic_partition& partition : polled.ends) {
    // The partition may have gone to another member meanwhile.
    const auto position = consumer.position(partition).get();
    if (!position) continue;
    const offset expected = std::exchange(expected_.try_emplace(partition, *position).first->second, *position);
    if (expected == *position) continue;
    const auto starts = consumer.beginning_offsets({partition}).get();
    report_jump(partition, expected, *position, starts ? starts->at(partition) : expected);
  }
}

member_watch::member_watch(std::string group, start from, bool commits, std::int64_t timeout_ms)
    : group_(std::move(group)),
      from_(from),
      commits_(commits),
      timeout_ms_(timeout_ms),
      waiting_since_ns_(io::steady_ns()) {}

client::rebalance_listener member_watch::listener(client::consumer& consumer) {
  return {.on_assigned = [&consumer, assigned = assigned_](const std::vector<topic_partition>& partitions) {
    if (partitions.empty()) return;
    static_cast<void>(consumer.pause(partitions));
    const std::lock_guard held(assigned->mutex);
    assigned->all.insert(partitions.begin(), partitions.end());
    consumer.wakeup();
  }};
}

result<void> member_watch::start_uncommitted(client::consumer& consumer, const std::string& topic,
                                             std::vector<topic_partition> partitions) {
  constexpr std::chrono::seconds leader_timeout(10);
  std::vector<topic_partition> all;
  for (const topic_partition& one : first_partitions_) {
    if (one.topic == topic) all.push_back(one);
  }
  MOLDAU_TRY_ASSIGN(const auto committed, consumer.committed(all).get());
  MOLDAU_TRY(seek_to_committed(consumer, partitions, committed));
  std::erase_if(partitions, [&](const topic_partition& one) { return committed.contains(one); });
  if (!committed.empty()) {
    for (const topic_partition& one : partitions) {
      io::note(
          fmt::format("group '{}' has offsets in '{}', but none in its partition {}: skipping to its end, as -o says",
                      group_, topic, one.partition.value()));
    }
    return partitions.empty() ? result<void>() : consumer.seek_to_end(std::move(partitions)).get();
  }
  const auto ends = consumer.end_offsets(std::move(all)).get_for(leader_timeout);
  // A partition without a leader must not hold the others back.
  if (!ends) return consumer.seek_to_end(std::move(partitions)).get();
  for (const topic_partition& one : partitions) MOLDAU_TRY(consumer.seek(one, ends->at(one)).get());
  if (!commits_) return {};
  // In one request for all partitions, so that no other member or later run takes one of them for added.
  std::map<topic_partition, client::committed_offset> offsets;
  for (const auto& [partition, end] : *ends) offsets[partition].offset = end;
  // If it fails, records may be read that were there before, but none is skipped.
  static_cast<void>(consumer.commit(std::move(offsets)).get());
  return {};
}

result<void> member_watch::start_partitions(client::consumer& consumer, skip_watch& skips) {
  {
    const std::lock_guard held(assigned_->mutex);
    paused_.merge(std::exchange(assigned_->all, {}));
  }
  if (paused_.empty()) return {};
  MOLDAU_TRY_ASSIGN(auto partitions, consumer.assignment().get());
  std::erase_if(partitions, [&](const topic_partition& one) { return !paused_.contains(one); });
  MOLDAU_TRY_ASSIGN(const auto committed, consumer.committed(partitions).get());
  if (from_ != start::by_consumer) MOLDAU_TRY(seek_to_committed(consumer, partitions, committed));
  std::map<std::string, std::vector<topic_partition>> uncommitted;
  for (const topic_partition& partition : partitions) {
    const auto found = committed.find(partition);
    skips.expect(partition, found == committed.end() ? std::nullopt : std::optional(found->second.offset));
    if (found == committed.end() && from_ != start::by_consumer && first_partitions_.contains(partition))
      uncommitted[partition.topic].push_back(partition);
  }
  for (auto& [topic, of_topic] : uncommitted) MOLDAU_TRY(start_uncommitted(consumer, topic, std::move(of_topic)));
  MOLDAU_TRY(consumer.resume(std::move(partitions)).get());
  paused_.clear();
  return {};
}

result<void> member_watch::check_assignment(client::consumer& consumer, bool may_give_up) {
  MOLDAU_TRY_ASSIGN(const auto assigned, consumer.assignment().get());
  MOLDAU_TRY_ASSIGN(const client::group_metadata membership, consumer.group_metadata().get());
  const bool is_member = membership.generation >= 0;
  if (std::exchange(is_member_, is_member) != is_member || !assigned.empty()) {
    waiting_since_ns_ = io::steady_ns();
    has_reported_wait_ = false;
  }
  // Another member may be about to hand partitions over.
  if (!assigned.empty() || (io::steady_ns() - waiting_since_ns_) / 1'000'000 < timeout_ms_) return {};
  const std::string why = is_member ? fmt::format("the other members of group '{}' have all partitions", group_)
                                    : fmt::format("group '{}' hasn't finished its rebalance", group_);
  if (is_member && may_give_up) return fail(errc::non_empty_group, why + ", so this one can't read to the end");
  if (!std::exchange(has_reported_wait_, true)) io::note(why + ": waiting for a partition");
  return {};
}

}  // namespace moldau::cli
