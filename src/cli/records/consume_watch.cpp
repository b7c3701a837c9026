#include "cli/records/consume_watch.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "cli/io/io_clock.hpp"
#include "cli/io/io_progress.hpp"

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

member_watch::member_watch(std::string group, bool starts_at_end, std::int64_t timeout_ms)
    : group_(std::move(group)),
      starts_at_end_(starts_at_end),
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

result<void> member_watch::start_partitions(client::consumer& consumer, skip_watch& skips) {
  {
    const std::lock_guard held(assigned_->mutex);
    paused_.merge(std::exchange(assigned_->all, {}));
  }
  if (paused_.empty()) return {};
  MOLDAU_TRY_ASSIGN(auto partitions, consumer.assignment().get());
  std::erase_if(partitions, [&](const topic_partition& one) { return !paused_.contains(one); });
  MOLDAU_TRY_ASSIGN(const auto committed, consumer.committed(partitions).get());
  std::vector<topic_partition> uncommitted;
  for (const topic_partition& partition : partitions) {
    const auto found = committed.find(partition);
    skips.expect(partition, found == committed.end() ? std::nullopt : std::optional(found->second.offset));
    if (found == committed.end()) uncommitted.push_back(partition);
  }
  if (starts_at_end_ && !uncommitted.empty()) MOLDAU_TRY(consumer.seek_to_end(std::move(uncommitted)).get());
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
