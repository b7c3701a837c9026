#include "admin/console/trends.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "admin/operations/record_counts.hpp"

namespace moldau::console {
namespace {

constexpr std::int64_t rate_window_ms = 10'000;
/// Kafka Streams commits every 30 s, and Connect's sinks every 60 s.
constexpr std::int64_t stall_timeout_ms = 90'000;
/// Consumers that assign partitions themselves are no members, and commit every 5 s.
constexpr std::int64_t memberless_stall_timeout_ms = 15'000;
constexpr std::size_t history_points_max = 1'800;
constexpr std::size_t history_points_in_all_max = 1'000'000;

template <typename Map>
const typename Map::mapped_type& find_or_empty(const Map& in, const typename Map::key_type& key) {
  static const typename Map::mapped_type empty;
  const auto found = in.find(key);
  return found == in.end() ? empty : found->second;
}

/// Unknown after a step back, such as a reset of offsets.
count growth(count now, count before, const partition_sample& of) {
  return now && before && *now >= *before ? count(operations::count_records(*before, *now, of.gaps.get()))
                                          : std::nullopt;
}

void measure_topic(topic_sample& now, const topic_sample& before, std::int64_t elapsed_ms) {
  count written = now.id == before.id ? count(0) : std::nullopt;
  for (const auto& [id, partition] : now.partitions) {
    written = sum(written, growth(partition.end_offset, find_or_empty(before.partitions, id).end_offset, partition));
  }
  now.rate = before.rate;
  now.rate.add(written, elapsed_ms);
}

bool is_stalled(const group_position& position, bool has_members, std::int64_t now_ms) {
  if (position.is_unread) return false;
  const std::int64_t waited_ms = now_ms - position.waiting_since_ms;
  // Without a commit the position is unknown, but records that have arrived since must lie ahead of it.
  if (!position.committed) return position.end_offset > position.end_offset_then && waited_ms >= stall_timeout_ms;
  // A transaction's marker leaves a lag of one for a user who may not read the topic.
  if (position.lag.value_or(0) <= 1) return false;
  // Offsets stay behind when a group unsubscribes from a topic, or is retired together with its producers.
  if (has_members) return !position.member.empty() && waited_ms >= stall_timeout_ms;
  return position.end_offset > position.end_offset_then && waited_ms >= memberless_stall_timeout_ms;
}

void measure_position(group_position& now, const group_position& before, const partition_sample& partition,
                      bool knows_commits, std::int64_t now_ms) {
  now.end_offset = partition.end_offset;
  if (now.share_lag) {
    now.lag = now.share_lag;
  } else if (now.committed || knows_commits) {
    now.lag = operations::count_lag(now.committed, partition.start_offset, now.end_offset, partition.gaps.get());
  } else if (now.end_offset && now.end_offset == partition.start_offset) {
    now.lag = 0;
  }
  const bool is_unmoved = before.committed == now.committed && before.end_offset_then;
  const bool had_records = now.committed ? before.lag.value_or(0) > 1 : before.end_offset > before.end_offset_then;
  now.waiting_since_ms = is_unmoved && had_records ? before.waiting_since_ms : now_ms;
  now.end_offset_then = is_unmoved && (had_records || !now.committed) ? before.end_offset_then : now.end_offset;
}

void measure_input(group_input& now, const group_input& before, const topic_sample& topic, bool has_members,
                   bool knows_commits, std::int64_t now_ms, std::int64_t elapsed_ms) {
  now.lag = 0;
  count read = 0;
  bool has_commit = false;
  for (auto& [id, position] : now.partitions) {
    const group_position& earlier = find_or_empty(before.partitions, id);
    const partition_sample& partition = find_or_empty(topic.partitions, id);
    measure_position(position, earlier, partition, knows_commits, now_ms);
    now.is_stalled = now.is_stalled || is_stalled(position, has_members, now_ms);
    now.lag = sum(now.lag, position.lag);
    if (!position.committed) continue;
    has_commit = true;
    read = sum(read, growth(position.committed, earlier.committed, partition));
  }
  now.moved_ms = read > 0 ? now_ms : before.moved_ms;
  // Without members, a single step is a reset. Consumers that assign partitions themselves keep committing.
  const bool was_moving = before.moved_ms && now_ms - *before.moved_ms <= memberless_stall_timeout_ms;
  if (read > 0 && !has_members && !was_moving) read = 0;
  now.rate = before.rate;
  now.rate.add(has_commit || now.lag == 0 ? read : std::nullopt, elapsed_ms);
}

void measure_group(group_sample& now, const group_sample& before, const cluster_sample& cluster,
                   std::int64_t elapsed_ms) {
  const bool has_members = now.description ? !now.description->members.empty() : now.state != "Empty";
  bool is_first = true;
  for (auto& [topic, input] : now.inputs) {
    measure_input(input, find_or_empty(before.inputs, topic), find_or_empty(cluster.topics, topic), has_members,
                  now.has_offsets && now.kind != group_kind::share, cluster.taken_ms, elapsed_ms);
    input.is_stalled = input.is_stalled && now.has_offsets;
    if (input.is_stalled) {
      now.problems.push_back(has_members
                                 ? fmt::format("A partition of '{}' has lag, and has had no commit for {} s.", topic,
                                               stall_timeout_ms / 1000)
                                 : fmt::format("The group has no members, and its lag in '{}' has grown.", topic));
    }
    const std::optional<double> rate = input.rate.per_second();
    if (std::exchange(is_first, false)) {
      now.lag = input.lag;
      now.rate = rate;
    } else {
      now.lag = sum(now.lag, input.lag);
      now.rate = now.rate && rate ? std::optional(*now.rate + *rate) : std::nullopt;
    }
  }
}

/// A view's task reports its own stalls.
void measure_view(view_sample& now, const view_sample& before, const cluster_sample& cluster, std::int64_t elapsed_ms) {
  for (auto& [name, input] : now.inputs) {
    const topic_sample& topic = find_or_empty(cluster.topics, name);
    for (const auto& [id, partition] : topic.partitions)
      input.partitions.try_emplace(id, group_position{.is_unread = true});
    measure_input(input, find_or_empty(before.inputs, name), topic, true, true, cluster.taken_ms, elapsed_ms);
    input.is_stalled = false;
  }
}

/// Streams names its internal topics `<application id>-<name>-changelog` and so on. The longest id wins.
group_sample* find_topic_owner(cluster_sample& in, const std::string& topic) {
  constexpr std::array<std::string_view, 4> endings = {"-changelog", "-repartition", "-subscription-registration-topic",
                                                       "-subscription-response-topic"};
  if (std::ranges::none_of(endings, [&](std::string_view ending) { return topic.ends_with(ending); })) return nullptr;
  for (auto dash = topic.rfind('-'); dash != std::string::npos && dash > 0; dash = topic.rfind('-', dash - 1)) {
    const auto found = in.groups.find(topic.substr(0, dash));
    if (found == in.groups.end()) continue;
    // A stopped application no longer names its protocol.
    const bool is_stopped = found->second.kind == group_kind::consumer && found->second.state == "Empty";
    if (found->second.kind == group_kind::streams || is_stopped) return &found->second;
  }
  return nullptr;
}

}  // namespace

void rate_meter::add(count records, std::int64_t elapsed_ms) {
  if (!records) return steps_.clear();
  steps_.emplace_back(*records, elapsed_ms);
  std::int64_t covered_ms = 0;
  auto first = steps_.end();
  while (first != steps_.begin() && covered_ms < rate_window_ms) covered_ms += (--first)->second;
  steps_.erase(steps_.begin(), first);
}

std::optional<double> rate_meter::per_second() const {
  double records = 0;
  double elapsed_ms = 0;
  for (const auto& [step_records, step_ms] : steps_) {
    records += static_cast<double>(step_records);
    elapsed_ms += static_cast<double>(step_ms);
  }
  return elapsed_ms > 0 ? std::optional(records * 1000 / elapsed_ms) : std::nullopt;
}

void add_trends(cluster_sample& now, const cluster_sample& before) {
  const std::int64_t elapsed_ms = now.taken_ms - before.taken_ms;
  for (auto& [name, topic] : now.topics) measure_topic(topic, find_or_empty(before.topics, name), elapsed_ms);
  for (auto& [name, view] : now.views) measure_view(view, find_or_empty(before.views, name), now, elapsed_ms);
  for (auto& [name, group] : now.groups) {
    const group_sample& earlier = find_or_empty(before.groups, name);
    measure_group(group, earlier, now, elapsed_ms);
    // The protocol is unknown during a rebalance too.
    if (earlier.kind == group_kind::streams && group.state != "Stable") group.kind = group_kind::streams;
    for (const std::string& topic : earlier.outputs) {
      if (now.topics.contains(topic)) group.outputs.insert(topic);
    }
  }
  for (const auto& [name, topic] : now.topics) {
    if (group_sample* const owner = find_topic_owner(now, name)) {
      owner->kind = group_kind::streams;
      owner->outputs.insert(name);
    }
  }
}

group_sample* find_transaction_owner(cluster_sample& in, const std::string& transactional_id) {
  // <application id>-<process id>-<thread>. Java writes the process id with 36 characters, moldau with 22.
  const std::size_t thread = transactional_id.find_last_not_of("0123456789");
  if (thread == std::string::npos || transactional_id[thread] != '-') return nullptr;
  for (const std::size_t id_length : {36U, 22U}) {
    if (thread <= id_length || transactional_id[thread - id_length - 1] != '-') continue;
    const auto found = in.groups.find(transactional_id.substr(0, thread - id_length - 1));
    if (found != in.groups.end() && found->second.kind == group_kind::streams) return &found->second;
  }
  return nullptr;
}

void lag_history::add(const cluster_sample& sample, std::int64_t time_ms) {
  for (auto at = groups_.begin(); at != groups_.end();) {
    if (sample.groups.contains(at->first)) {
      ++at;
    } else if (sample.warnings.empty()) {
      at = groups_.erase(at);
    } else {
      // Its coordinator may be down. Once only gaps are left, the group is forgotten all the same.
      at->second.push_back({.time_ms = time_ms});
      const bool has_values = std::ranges::any_of(at->second, [](const point& one) { return one.lag.has_value(); });
      at = has_values ? std::next(at) : groups_.erase(at);
    }
  }
  for (const auto& [name, group] : sample.groups) groups_[name].push_back({.time_ms = time_ms, .lag = group.lag});
  trim();
}

void lag_history::add_gap(std::int64_t time_ms) {
  for (auto& [name, points] : groups_) points.push_back({.time_ms = time_ms});
  trim();
}

std::deque<lag_history::point> lag_history::of(const std::string& group) const {
  return find_or_empty(groups_, group);
}

void lag_history::trim() {
  if (groups_.empty()) return;
  const std::size_t most = std::clamp<std::size_t>(history_points_in_all_max / groups_.size(), 1, history_points_max);
  for (auto& [name, points] : groups_) {
    while (points.size() > most) points.pop_front();
  }
}

}  // namespace moldau::console
