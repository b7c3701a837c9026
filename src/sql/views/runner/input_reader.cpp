#include "sql/views/runner/input_reader.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <condition_variable>
#include <mutex>
#include <ranges>
#include <utility>

#include "sql/query/read_context.hpp"

#include "sql/views/runner/cut_follower.hpp"

namespace moldau::views {
namespace {

/// A gap in the offsets may also be a transaction's marker, so a quick restart is never suspected.
constexpr std::int64_t suspect_pause_min_ms = 60'000;
constexpr std::size_t step_records_max = 16'384;
constexpr std::size_t step_input_bytes_max = std::size_t{8} << 20U;
/// A record without a value takes memory too.
constexpr std::size_t record_overhead_bytes = 64;

std::size_t count_within(const record_slice& slice, const positions& limits) {
  const auto limit = limits.empty() ? limits.end() : limits.find(slice.partition());
  if (limit == limits.end()) return slice.records.size();
  const auto end = std::ranges::lower_bound(slice.records, limit->second, {}, &record_view::offset);
  return static_cast<std::size_t>(end - slice.records.begin());
}

std::unexpected<error> lost_input(const std::string& cause) {
  return fail(errc::invalid_request,
              cause + ". CREATE OR REPLACE MATERIALIZED VIEW builds the view again from the records that exist now");
}

/// A consumer takes a lower epoch for outdated metadata, and would wait for ever for the epoch that it knows.
result<void> check_epochs(const client::described_topic& topic, std::vector<leader_epoch>& known) {
  known.resize(std::max(known.size(), topic.partitions.size()), no_leader_epoch);
  for (auto&& [partition, epoch] : std::views::zip(topic.partitions, known)) {
    if (partition.leader_epoch == no_leader_epoch) continue;
    if (partition.leader_epoch < epoch) {
      return fail(errc::unknown_leader_epoch,
                  fmt::format("the leader epoch of {} has gone back, as after the restore of a broker's disk",
                              sql::describe_partition({topic.name, partition.id})));
    }
    epoch = partition.leader_epoch;
  }
  return {};
}

}  // namespace

void input_reader::add_topic(const input_topic& topic, bool needs_tombstones) {
  topics_.try_emplace(topic.name, topic_state{topic.id, needs_tombstones});
}

result<void> input_reader::check_pause() {
  const std::int64_t now_ms = wall_ms_();
  // A suspended machine and a frozen process pause the view too, without a new start.
  if (now_ms - std::exchange(last_poll_ms_, now_ms) < suspect_pause_min_ms) return {};
  const std::int64_t pause_ms = now_ms - progress_.caught_up_ms;
  for (auto& [name, state] : topics_) {
    if (!state.needs_tombstones || pause_ms < suspect_pause_min_ms) continue;
    MOLDAU_TRY(check_topics());
    MOLDAU_TRY_ASSIGN(const auto configs, read_topic_configs(admin_, name));
    if (const auto retention_ms = tombstone_retention_ms(configs); retention_ms && pause_ms > *retention_ms)
      state.purged_before_ms = now_ms - std::max(*retention_ms, suspect_pause_min_ms);
    last_records_.clear();
    for (const record_slice& slice : queue_)
      last_records_[slice.partition()] = {slice.records.back().offset + 1, slice.records.back().timestamp_ms};
  }
  return {};
}

result<void> input_reader::start(client::consumer_options options) {
  if (topics_.empty()) return {};
  MOLDAU_TRY(check_pause());
  options.group_id.reset();
  options.instance_id.reset();
  options.auto_commit = false;
  options.allow_auto_create_topics = false;
  options.isolation = client::isolation::read_committed;
  options.offset_reset = client::offset_reset::none;
  if (select(progress_.read).size() == 1) lengthen_fetch_wait(options);
  MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(std::move(options)));
  MOLDAU_TRY(find_ends());
  return {};
}

result<std::vector<topic_partition>> input_reader::check_topics() {
  std::vector<topic_partition> out;
  for (auto& [name, state] : topics_) {
    MOLDAU_TRY_ASSIGN(const auto described, describe_topic(admin_, name));
    if (!described || described->id != state.id)
      return lost_input(fmt::format("the input '{}' was deleted{}", name, described ? " and created again" : ""));
    MOLDAU_TRY(check_epochs(*described, state.epochs));
    std::ranges::move(list_partitions(*described), std::back_inserter(out));
  }
  return out;
}

result<positions> input_reader::find_ends(client::isolation level) {
  MOLDAU_TRY_ASSIGN(const auto partitions, check_topics());
  if (partitions.size() > assigned_) {
    positions starts;
    for (const topic_partition& partition : partitions)
      starts[partition] = progress_.read.try_emplace(partition, offset(0)).first->second;
    MOLDAU_TRY(consumer_->assign(std::move(starts)).stopped_by(stop_).get());
    assigned_ = partitions.size();
    last_records_.clear();
    queue_.clear();
    queued_bytes_ = 0;
  }
  return list_offsets(admin_, partitions, client::offset_spec::latest(), level);
}

result<void> input_reader::fetch(std::chrono::milliseconds timeout, const positions& limits) {
  if (!consumer_) {
    std::mutex unshared;
    std::unique_lock lock(unshared);
    std::condition_variable_any().wait_for(lock, stop_, timeout, [] { return false; });
    return {};
  }
  MOLDAU_TRY(limit_queue(limits));
  auto polled = consumer_->poll(timeout).stopped_by(stop_).get();
  if (!polled) {
    MOLDAU_TRY(explain_lost_position(polled.error()));
    return std::unexpected(polled.error());
  }
  MOLDAU_TRY(check_pause());
  for (const client::record_batch& batch : polled->batches) {
    if (batch.size() == 0) continue;
    record_slice slice{batch, batch.records()};
    const auto purged_before_ms = topics_.at(batch.topic()).purged_before_ms;
    for (const record_view& record : batch) {
      slice.size_bytes += record_overhead_bytes + record.value.value_or(bytes_view()).size();
      if (!purged_before_ms) continue;
      MOLDAU_TRY(check_gap(slice.partition(), record.offset, *purged_before_ms));
      last_records_[slice.partition()] = {record.offset + 1, record.timestamp_ms};
    }
    fetched_records_ += batch.size();
    fetched_bytes_ += slice.size_bytes;
    queued_bytes_ += slice.size_bytes;
    queue_.push_back(std::move(slice));
  }
  return {};
}

result<void> input_reader::limit_queue(const positions& limits) {
  std::set<topic_partition> beyond;
  if (queued_bytes_ > step_input_bytes_max) {
    for (const record_slice& slice : queue_) {
      if (count_within(slice, limits) < slice.records.size()) beyond.insert(slice.partition());
    }
  }
  if (beyond == paused_) return {};
  std::vector<topic_partition> resumed;
  std::ranges::set_difference(paused_, beyond, std::back_inserter(resumed));
  paused_ = std::move(beyond);
  MOLDAU_TRY(consumer_->resume(std::move(resumed)).stopped_by(stop_).get());
  return consumer_->pause({paused_.begin(), paused_.end()}).stopped_by(stop_).get();
}

bool input_reader::has_records(const positions& limits) const {
  return std::ranges::any_of(queue_, [&](const record_slice& slice) { return count_within(slice, limits) > 0; });
}

bool input_reader::has_full_step() const {
  return fetched_records_ >= step_records_max || fetched_bytes_ >= step_input_bytes_max;
}

result<bool> input_reader::has_fetched(const positions& ends) {
  for (const auto& [partition, end] : ends) {
    MOLDAU_TRY_ASSIGN(const offset position, consumer_->position(partition).stopped_by(stop_).get());
    if (position < end) return false;
  }
  return true;
}

std::vector<record_slice> input_reader::take(const positions& limits) {
  std::vector<record_slice> out;
  fetched_records_ = fetched_bytes_ = queued_bytes_ = 0;
  for (record_slice& slice : std::exchange(queue_, {})) {
    const std::size_t count = count_within(slice, limits);
    if (count > 0) out.push_back({slice.batch, slice.records.first(count)});
    if (count == slice.records.size()) continue;
    slice.records = slice.records.subspan(count);
    queued_bytes_ += slice.size_bytes;
    queue_.push_back(std::move(slice));
  }
  return out;
}

positions input_reader::select(const positions& all) const {
  positions out = all;
  std::erase_if(out, [&](const auto& place) { return !topics_.contains(place.first.topic); });
  return out;
}

result<void> input_reader::check_gap(const topic_partition& partition, offset next, std::int64_t purged_before_ms) {
  const last_record& last =
      last_records_.try_emplace(partition, last_record{progress_.read.at(partition)}).first->second;
  if (next <= last.next || last.timestamp_ms >= purged_before_ms) return {};
  return lost_input(
      fmt::format("the view has paused for longer than delete.retention.ms, so compaction may have removed an unread "
                  "tombstone at offset {} of {}",
                  last.next.value(), sql::describe_partition(partition)));
}

result<void> input_reader::explain_lost_position(const error& why) {
  if (why.code == errc::cancelled) return {};
  MOLDAU_TRY_ASSIGN(const auto partitions, check_topics());
  if (why.code != errc::offset_out_of_range && why.code != errc::log_truncated) return {};
  MOLDAU_TRY_ASSIGN(const positions begins, list_offsets(admin_, partitions, client::offset_spec::earliest(),
                                                         client::isolation::read_committed));
  for (const auto& [partition, begin] : begins) {
    const auto read = progress_.read.find(partition);
    if (read == progress_.read.end() || read->second >= begin) continue;
    return lost_input(fmt::format("retention removed offsets {} to {} of {} before the view had read them",
                                  read->second.value(), begin.value() - 1, sql::describe_partition(partition)));
  }
  return lost_input("an input has lost records that the view had read: " + why.message);
}

result<bool> input_reader::has_reached(const positions& ends) {
  bool is_reached = true;
  for (const auto& [partition, end] : ends) {
    offset& read = progress_.read.at(partition);
    if (read >= end) continue;
    MOLDAU_TRY_ASSIGN(offset next, consumer_->position(partition).stopped_by(stop_).get());
    if (const auto purged_before_ms = topics_.at(partition.topic).purged_before_ms)
      MOLDAU_TRY(check_gap(partition, next, *purged_before_ms));
    if (const auto queued = std::ranges::find(queue_, partition, &record_slice::partition); queued != queue_.end())
      next = queued->records.front().offset;
    read = std::max(read, std::min(next, end));
    is_reached &= read >= end;
  }
  for (auto& [name, state] : topics_) {
    if (progress_.caught_up_ms > state.purged_before_ms) state.purged_before_ms.reset();
  }
  return is_reached;
}

}  // namespace moldau::views
