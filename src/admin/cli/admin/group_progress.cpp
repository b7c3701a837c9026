#include "admin/cli/admin/group_progress.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <set>
#include <string_view>
#include <utility>

#include "admin/cli/io/io_progress.hpp"
#include "admin/operations/group_offsets.hpp"
#include "admin/operations/record_counts.hpp"

namespace moldau::cli {
namespace {

using operations::group_commits;
using progress_rows = std::map<topic_partition, progress_row>;

progress_rows begin_progress(const group_commits& committed, const client::described_group* group) {
  progress_rows rows;
  for (const auto& [partition, at] : committed) rows[partition].committed = at.offset;
  if (group == nullptr) return rows;
  for (const client::group_member_info& member : group->members) {
    for (const topic_partition& partition : member.assignment) rows[partition].member = &member;
  }
  return rows;
}

void note_unknown_offset(std::string_view which, const topic_partition& of, std::string_view why) {
  io::note(fmt::format("the {} of partition {} of '{}' isn't known: {}", which, of.partition.value(), of.topic, why));
}

result<std::map<topic_partition, std::optional<offset>>> read_bounds(
    client::admin& admin, std::map<topic_partition, client::offset_spec> wanted, std::string_view which) {
  std::map<topic_partition, std::optional<offset>> out;
  if (wanted.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_offsets(std::move(wanted)).get());
  for (const auto& [partition, at] : listed) {
    if (at) {
      out[partition] = at->offset;
    } else {
      note_unknown_offset(which, partition, at.error().message);
    }
  }
  return out;
}

/// Adds the other partitions of each group's topics, and the partitions' offsets. All groups share the requests.
result<std::map<std::string, std::vector<progress_row>>> complete_progress(
    const context& in, client::admin& admin, std::map<std::string, progress_rows> groups) {
  std::map<std::string, std::set<std::string>> readers;
  for (const auto& [id, rows] : groups) {
    for (const auto& [partition, row] : rows) readers[partition.topic].insert(id);
  }
  std::vector<std::string> names;
  for (const auto& [name, ids] : readers) names.push_back(name);
  MOLDAU_TRY_ASSIGN(auto described, admin.describe_topics(std::move(names)).get());
  std::map<topic_partition, client::offset_spec> wanted_starts;
  std::map<topic_partition, client::offset_spec> wanted_ends;
  for (const auto& [name, topic] : described) {
    if (!topic) {
      if (topic.error().code != errc::unknown_topic_or_partition)
        io::note(fmt::format("the ends of '{}' aren't known: {}", name, topic.error().message));
      continue;
    }
    for (const client::described_partition& one : topic->partitions) {
      const topic_partition partition{name, one.id};
      for (const std::string& id : readers[name]) groups[id].try_emplace(partition);
      // A request for a partition without a leader would hold the others back until the timeout.
      if (one.leader == no_broker) {
        note_unknown_offset("end", partition, "it has no leader");
        continue;
      }
      wanted_ends[partition] = client::offset_spec::latest();
      wanted_starts[partition] = client::offset_spec::earliest();
    }
  }
  MOLDAU_TRY_ASSIGN(auto ends, read_bounds(admin, std::move(wanted_ends), "end"));
  std::erase_if(wanted_starts, [&](const auto& one) { return !ends[one.first]; });
  MOLDAU_TRY_ASSIGN(auto starts, read_bounds(admin, std::move(wanted_starts), "start"));
  std::vector<operations::record_range> unread;
  for (const auto& [id, rows] : groups) {
    for (const auto& [partition, row] : rows) {
      const auto from = row.committed ? std::max(row.committed, starts[partition]) : starts[partition];
      if (from && ends[partition]) unread.push_back({partition, from->value(), ends[partition]->value()});
    }
  }
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  operations::gap_finder gaps({.client = std::move(options)});
  gaps.update(admin, unread);
  const auto number = [](const std::optional<offset>& at) {
    return at.transform([](offset one) { return one.value(); });
  };
  std::map<std::string, std::vector<progress_row>> out;
  for (auto& [id, rows] : groups) {
    for (auto& [partition, row] : rows) {
      const auto& topic = described[partition.topic];
      row.partition = partition;
      row.start = starts[partition];
      row.end = ends[partition];
      row.lag =
          operations::count_lag(number(row.committed), number(row.start), number(row.end), gaps.of(partition).get());
      row.is_deleted = topic ? partition.partition.value() >= std::ssize(topic->partitions)
                             : topic.error().code == errc::unknown_topic_or_partition;
      out[id].push_back(std::move(row));
    }
  }
  return out;
}

/// Calls `ask` for many groups at a time, and `take` with each response. Gives up once a call has timed out.
template <typename Ask, typename Take>
void ask_each_group(const std::vector<std::string>& ids, Ask ask, Take take) {
  constexpr std::size_t at_once = 64;
  bool is_silent = false;
  for (std::size_t from = 0; from < ids.size() && !is_silent; from += at_once) {
    std::vector<decltype(ask(ids.front()))> pending;
    for (std::size_t i = from; i < std::min(from + at_once, ids.size()); ++i) pending.push_back(ask(ids[i]));
    for (std::size_t i = 0; i < pending.size(); ++i) {
      const auto response = pending[i].get();
      if (response) take(ids[from + i], *response);
      is_silent |= !response && response.error().code == errc::timed_out;
    }
  }
}

std::optional<std::int64_t> total_share_lag(const client::outcomes<topic_partition, client::share_offset>& offsets) {
  std::int64_t total = 0;
  for (const auto& [partition, one] : offsets) {
    if (!one || !one->lag) return std::nullopt;
    total += *one->lag;
  }
  return total;
}

}  // namespace

result<std::vector<progress_row>> progress_of(const context& in, client::admin& admin,
                                              const client::described_group& group) {
  MOLDAU_TRY_ASSIGN(const auto committed, admin.group_offsets(group.id).get());
  MOLDAU_TRY_ASSIGN(auto all, complete_progress(in, admin, {{group.id, begin_progress(committed, &group)}}));
  return std::move(all[group.id]);
}

std::optional<std::int64_t> total_lag(const std::vector<progress_row>& rows) {
  std::int64_t total = 0;
  for (const progress_row& row : rows) {
    if (!row.lag && !row.is_deleted) return std::nullopt;
    total += row.lag.value_or(0);
  }
  return total;
}

std::map<std::string, std::optional<std::int64_t>> read_group_lags(
    const context& in, client::admin& admin, const std::map<std::string, client::listed_group>& groups) {
  std::map<std::string, std::optional<std::int64_t>> out;
  std::vector<std::string> sharing;
  std::vector<std::string> committing;
  std::vector<std::string> active;
  for (const auto& [id, group] : groups) {
    out[id] = std::nullopt;
    (group.type == "share" ? sharing : committing).push_back(id);
    if (group.type != "share" && group.state != "Empty") active.push_back(id);
  }
  ask_each_group(
      sharing, [&](const std::string& id) { return admin.share_group_offsets(id); },
      [&](const std::string& id, const auto& offsets) {
        out[id] = total_share_lag(offsets);
        if (offsets.empty()) out.erase(id);
      });
  const auto described = admin.describe_groups(std::move(active)).get();
  if (!described) return out;
  std::map<std::string, progress_rows> begun;
  ask_each_group(
      committing, [&](const std::string& id) { return admin.group_offsets(id); },
      [&](const std::string& id, const group_commits& committed) {
        const auto group = described->find(id);
        if (group != described->end() && !group->second) return;
        begun[id] = begin_progress(committed, group == described->end() ? nullptr : &*group->second);
        if (begun[id].empty()) out.erase(id);
      });
  if (const auto all = complete_progress(in, admin, std::move(begun))) {
    for (const auto& [id, rows] : *all) out[id] = total_lag(rows);
  }
  return out;
}

}  // namespace moldau::cli
