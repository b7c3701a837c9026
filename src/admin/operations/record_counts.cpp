#include "admin/operations/record_counts.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>
#include <vector>

namespace moldau::operations {
namespace {

/// Of each partition. It also bounds the number of gaps that are kept.
constexpr std::int64_t gap_search_offsets_max = 20'000;
constexpr std::size_t gap_search_bytes_max = std::size_t{4} << 20U;
constexpr std::chrono::seconds gap_search_timeout{3};

/// The brokers would log each denied read. They don't log this question.
std::set<topic_partition> find_readable_partitions(client::admin& admin, const std::set<std::string>& topics) {
  std::set<topic_partition> out;
  const auto described = admin.describe_topics({topics.begin(), topics.end()}, {.authorized_operations = true}).get();
  if (!described) return out;
  for (const auto& [name, topic] : *described) {
    if (!topic || std::ranges::count(topic->authorized_operations, client::acl_operation::read) == 0) continue;
    for (const client::described_partition& one : topic->partitions) {
      if (one.leader != no_broker) out.insert({name, one.id});
    }
  }
  return out;
}

}  // namespace

std::int64_t count_records(std::int64_t first, std::int64_t end, const offset_ranges* gaps) {
  return first < end ? end - first - (gaps == nullptr ? 0 : gaps->count(first, end)) : 0;
}

std::optional<std::int64_t> count_lag(std::optional<std::int64_t> committed, std::optional<std::int64_t> start,
                                      std::optional<std::int64_t> end, const offset_ranges* gaps) {
  const std::optional<std::int64_t> first = std::max(committed, start);
  return first && end ? std::optional(count_records(*first, *end, gaps)) : std::nullopt;
}

gap_finder::gap_finder(client::consumer_options options) : options_(std::move(options)) {
  options_.group_id.reset();
  options_.auto_commit = false;
  options_.allow_auto_create_topics = false;
  options_.offset_reset = client::offset_reset::earliest;
  options_.fetch_max_wait_ms = 50;
  options_.fetch_max_bytes = 1 << 20;
  options_.partition_fetch_max_bytes = 256 << 10;
  options_.prefetch_bytes_max = std::size_t{2} << 20U;
}

void gap_finder::forget(const std::string& topic) {
  // The consumer knows the topic's former id.
  if (std::erase_if(partitions_, [&](const auto& one) { return one.first.topic == topic; }) > 0) consumer_.reset();
}

std::shared_ptr<const offset_ranges> gap_finder::of(const topic_partition& partition) const {
  const auto found = partitions_.find(partition);
  return found == partitions_.end() ? nullptr : found->second.gaps;
}

void gap_finder::partition_state::pass(std::int64_t first, std::int64_t end, bool ends_with_record) {
  read.add(first, end);
  const std::int64_t gap_end = ends_with_record ? end - 1 : end;
  if (first >= gap_end) return;
  has_transactions = true;
  if (gaps == nullptr) gaps = std::make_shared<offset_ranges>();
  if (gaps.use_count() > 1) gaps = std::make_shared<offset_ranges>(*gaps);
  gaps->add(first, gap_end);
  if (std::ssize(gaps->ranges()) > gap_search_offsets_max) gaps->drop_ranges_below(end - gap_search_offsets_max);
}

void gap_finder::update(client::admin& admin, std::span<const record_range> ranges) {
  unread_ranges unread;
  // A leader forgets idle producers after a day, and a group that has read everything then seems to lack one record.
  unread_ranges single_offsets;
  for (record_range one : ranges) {
    if (one.first >= one.end) continue;
    partition_state& state = partitions_[one.partition];
    // An unclean election has cut the log.
    if (one.end < state.read.end()) state = {};
    const bool is_single = one.first + 1 == one.end;
    state.read.drop_ranges_below(one.end - gap_search_offsets_max);
    one.first = state.read.first_missing(std::max(one.first, one.end - gap_search_offsets_max));
    if (one.first >= one.end) continue;
    if (is_single) single_offsets.emplace(one.partition, one);
    if (!state.has_transactions && state.asked_end == one.end) continue;
    record_range& joined = unread.emplace(one.partition, one).first->second;
    joined.first = std::min(joined.first, one.first);
  }
  std::set<std::string> topics;
  for (const unread_ranges* some : {&unread, &single_offsets}) {
    for (const auto& [partition, range] : *some) topics.insert(partition.topic);
  }
  if (topics.empty()) return;
  const std::set<topic_partition> readable = find_readable_partitions(admin, topics);
  for (const auto& [partition, range] : unread) partitions_.at(partition).asked_end = range.end;
  for (unread_ranges* some : {&unread, &single_offsets})
    std::erase_if(*some, [&](const auto& one) { return !readable.contains(one.first); });
  find_transactions(admin, unread);
  unread.merge(single_offsets);
  if (!unread.empty() && !read(std::move(unread))) consumer_.reset();
}

/// Leaves only the partitions with transactions in `unread`.
void gap_finder::find_transactions(client::admin& admin, unread_ranges& unread) {
  std::vector<topic_partition> unknown;
  for (const auto& [partition, range] : unread) {
    if (!partitions_.at(partition).has_transactions) unknown.push_back(partition);
  }
  if (unknown.empty()) return;
  const auto is_transactional = [](const client::producer_state& one) {
    return one.coordinator_epoch >= 0 || one.transaction_start;
  };
  if (const auto described = admin.describe_producers(std::move(unknown)).within(gap_search_timeout).get()) {
    for (const auto& [partition, producers] : *described)
      partitions_[partition].has_transactions = producers && std::ranges::any_of(*producers, is_transactional);
  }
  std::erase_if(unread, [&](const auto& one) { return !partitions_.at(one.first).has_transactions; });
}

result<void> gap_finder::read(unread_ranges unread) {
  if (!consumer_) {
    MOLDAU_TRY_ASSIGN(consumer_, client::consumer::make(options_));
  }
  std::map<topic_partition, offset> positions;
  for (const auto& [partition, range] : unread) positions[partition] = offset(range.first);
  MOLDAU_TRY(consumer_->assign(std::move(positions)).get());
  const auto advance = [&](const topic_partition& partition, offset to, bool ends_with_record) {
    const auto found = unread.find(partition);
    if (found == unread.end()) return;
    record_range& range = found->second;
    const std::int64_t end = std::clamp(to.value(), range.first, range.end);
    partitions_.at(partition).pass(std::exchange(range.first, end), end, ends_with_record && to.value() == end);
  };
  for (std::size_t bytes = 0; !unread.empty() && bytes < gap_search_bytes_max;) {
    MOLDAU_TRY_ASSIGN(const client::polled polled, consumer_->poll(gap_search_timeout).get());
    if (polled.empty()) return fail(errc::timed_out);
    std::set<topic_partition> done;
    for (const client::record_batch& batch : polled.batches) {
      const topic_partition partition{batch.topic(), batch.partition()};
      for (const record_view& record : batch) {
        bytes += sizeof record.offset + record.key.value_or(bytes_view()).size() +
                 record.value.value_or(bytes_view()).size();
        advance(partition, record.offset + 1, true);
      }
      if (unread.contains(partition) && unread.at(partition).first == unread.at(partition).end) done.insert(partition);
    }
    // The last markers move the position, and bring no batch. An open transaction ends the reading early.
    for (const topic_partition& partition : polled.ends) {
      MOLDAU_TRY_ASSIGN(const offset position, consumer_->position(partition).get());
      advance(partition, position, false);
      done.insert(partition);
    }
    for (const topic_partition& partition : done) unread.erase(partition);
    if (!done.empty()) MOLDAU_TRY(consumer_->pause({done.begin(), done.end()}).get());
  }
  return consumer_->assign(std::vector<topic_partition>()).get();
}

}  // namespace moldau::operations
