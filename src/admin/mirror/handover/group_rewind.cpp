#include "admin/mirror/handover/group_rewind.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/mirror/groups.hpp"

namespace moldau::mirror {
namespace {

using safe_offset_table = std::map<std::string, std::map<topic_partition, client::committed_offset>>;

/// By group. An offset below the log's start would let `auto.offset.reset` skip records, and so would a missing one.
safe_offset_table find_safe_offsets(const stored_state& state, const partition_outcomes<log_tail>& tails) {
  safe_offset_table out;
  for (const auto& [key, record] : state.groups) {
    const std::string topic = key.substr(0, key.find('/'));
    for (const auto& [index, safe] : record.safe) {
      const auto tail = tails.find({topic, partition_id(index)});
      if (tail == tails.end()) continue;
      const offset start = tail->second ? tail->second->start : offset(0);
      out[key.substr(topic.size() + 1)][tail->first] = {.offset = std::max(safe.position, start),
                                                        .metadata = safe.metadata};
    }
  }
  return out;
}

/// The safe offsets that the groups have passed.
group_snapshot plan_rewind(const group_snapshot& present, const safe_offset_table& safe) {
  group_snapshot out;
  for (const auto& [name, group] : present.groups) {
    if (!safe.contains(name)) continue;
    for (const auto& [partition, position] : safe.at(name)) {
      if (!group.offsets.contains(partition) || group.offsets.at(partition).offset <= position.offset) continue;
      out.groups[name].is_share_group = group.is_share_group;
      out.groups[name].offsets[partition] = position;
    }
  }
  return out;
}

}  // namespace

rt::task<result<std::vector<rewound_offset>>> rewind_groups(site& destination, state_log& log,
                                                            const partition_outcomes<log_tail>& tails, note_sink note) {
  std::vector<rewound_offset> out;
  MOLDAU_CO_TRY(co_await log.catch_up());
  const safe_offset_table safe = find_safe_offsets(log.state(), tails);
  if (safe.empty()) co_return out;
  std::set<std::string> topics;
  std::map<topic_partition, offset> ends;
  for (const auto& [partition, tail] : tails) {
    topics.insert(partition.topic);
    ends[partition] = tail ? tail->end : offset(INT64_MAX);
  }
  const auto read = co_await read_groups(destination, topics, false);
  const group_snapshot before = read.value_or(group_snapshot());
  const group_snapshot wanted = plan_rewind(before, safe);
  // The safe offsets stay in the state, for a promotion that is interrupted.
  const result_coverage results{.is_complete = false};
  client::retry_timer timer(*destination.cluster(), destination.cluster()->options().api_timeout_ms);
  group_outcome written;
  // A coordinator refuses the offsets until it has seen the seal.
  do {
    MOLDAU_CO_TRY_ASSIGN(written, co_await write_groups(destination, log, wanted, ends, results));
    if (written.failures.empty()) break;
  } while (co_await timer.wait());

  const auto read_again = co_await read_groups(destination, std::move(topics), false);
  const group_snapshot after = read_again.value_or(group_snapshot());
  for (const auto& [name, offsets] : safe) {
    std::vector<std::string> left;
    for (const auto& [partition, position] : offsets) {
      const auto find_in = [&](const group_snapshot& groups) {
        const auto group = groups.groups.find(name);
        const bool is_there = group != groups.groups.end() && group->second.offsets.contains(partition);
        return is_there ? group->second.offsets.at(partition).offset : no_offset;
      };
      // The groups of an offline coordinator aren't listed.
      if (find_in(after) == no_offset || find_in(after) > position.offset) {
        left.push_back(fmt::format("{} of {}", position.offset.value(), copy::name_of(partition)));
      } else if (find_in(before) > find_in(after)) {
        out.push_back({name, partition, find_in(before), find_in(after)});
      }
    }
    if (left.empty()) continue;
    note(
        fmt::format("the group '{}' can't be rewound, because it is {} at the destination. If it writes results to a "
                    "blocked partition, reset it to offset {}",
                    name, written.kept.contains(name) ? "in use" : "unavailable", fmt::join(left, ", ")));
  }
  co_return out;
}

}  // namespace moldau::mirror
