#include "admin/backup/group_listing.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace moldau::backup {
namespace {

constexpr std::string_view offsets_topic = "__consumer_offsets";
constexpr int listing_attempts_max = 10;

/// A group id for each partition of the offsets topic. Java's `String.hashCode` chooses the partition.
std::vector<std::string> make_probe_ids(std::size_t partitions) {
  std::vector<std::string> out(partitions);
  for (std::size_t number = 0, found = 0; found < partitions; ++number) {
    std::string id = fmt::format("{}-moldau-backup", number);
    std::uint32_t hash = 0;
    for (const char c : id) hash = (31 * hash) + static_cast<unsigned char>(c);
    if (hash > INT32_MAX || !out[hash % partitions].empty()) continue;
    out[hash % partitions] = std::move(id);
    ++found;
  }
  return out;
}

/// A partition can have a leader whose coordinator has failed to load.
result<void> probe_coordinators(const surroundings& with, std::size_t partitions) {
  std::vector<async<std::map<topic_partition, client::committed_offset>>> calls;
  for (std::string& id : make_probe_ids(partitions)) calls.push_back(with.admin.group_offsets(std::move(id)));
  std::vector<std::string> offline;
  for (std::size_t i = 0; i < calls.size(); ++i) {
    const auto got = with.time.wait(std::move(calls[i]));
    if (!got && got.error().retriable()) offline.push_back(fmt::format("{}-{}", offsets_topic, i));
  }
  if (offline.empty()) return {};
  return fail(errc::coordinator_not_available, fmt::format("no coordinator responds for {}", join_some(offline)));
}

result<std::vector<leader_epoch>> find_coordinator_epochs(const surroundings& with, const topic_survey& survey,
                                                          std::size_t partitions) {
  std::vector<topic_partition> all;
  for (std::int32_t i = 0; std::cmp_less(i, partitions); ++i)
    all.push_back({std::string(offsets_topic), partition_id(i)});
  MOLDAU_TRY_ASSIGN(const auto ends, list_offsets(with, all, client::offset_spec::latest()));
  MOLDAU_TRY(survey.confirm_ends(ends));
  std::vector<leader_epoch> out;
  for (const auto& [at, end] : ends) out.push_back(end->leader_epoch);
  return out;
}

result<std::vector<client::listed_group>> list_with_stable_coordinators(const surroundings& with,
                                                                        const topic_survey& survey,
                                                                        std::size_t partitions) {
  for (int attempt = 0; attempt < listing_attempts_max; ++attempt) {
    MOLDAU_TRY_ASSIGN(const auto before, find_coordinator_epochs(with, survey, partitions));
    MOLDAU_TRY(probe_coordinators(with, partitions));
    MOLDAU_TRY_ASSIGN(auto groups, with.time.wait(with.admin.list_groups()));
    MOLDAU_TRY_ASSIGN(const auto after, find_coordinator_epochs(with, survey, partitions));
    if (after == before) return groups;
  }
  return fail(errc::coordinator_not_available, "the coordinators keep moving");
}

}  // namespace

result<std::vector<client::listed_group>> list_all_groups(const surroundings& with,
                                                          const std::vector<client::listed_topic>& topics,
                                                          const topic_survey& survey, std::vector<std::string>& notes) {
  const auto found = std::ranges::find(topics, offsets_topic, &client::listed_topic::name);
  const bool is_visible = found != topics.end();
  auto groups = is_visible ? list_with_stable_coordinators(with, survey, found->partitions)
                           : with.time.wait(with.admin.list_groups());
  if (!groups) return fail(groups.error().code, "the groups can't all be listed: " + groups.error().message);
  if (!is_visible && !groups->empty()) {
    notes.push_back(fmt::format(
        "this user may not describe {}, so the groups of an offline coordinator would be missing without an error",
        offsets_topic));
  }
  return groups;
}

}  // namespace moldau::backup
