#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/console/sample.hpp"
#include "admin/operations/group_offsets.hpp"
#include "admin/operations/record_counts.hpp"

namespace moldau::console {
namespace {

struct group_state {
  std::string name;
  bool is_share_group = false;
  std::size_t members = 0;
  /// Committed offsets, or a share group's start offsets.
  operations::group_commits offsets = {};

  [[nodiscard]] count offset_in(const topic_partition& partition) const {
    const auto found = offsets.find(partition);
    return found == offsets.end() ? count() : found->second.offset.value();
  }
};

result<group_state> read_group(client::admin& admin, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  MOLDAU_TRY_ASSIGN(const auto all, admin.describe_groups({name}).get());
  MOLDAU_TRY_ASSIGN(const client::described_group described, result(all.at(name)));
  group_state out{.name = name, .is_share_group = described.type == "share", .members = described.members.size()};
  MOLDAU_TRY_ASSIGN(
      out.offsets, out.is_share_group ? operations::share_start_offsets(admin, name) : admin.group_offsets(name).get());
  std::erase_if(out.offsets, [](const auto& one) { return one.second.offset < offset(0); });
  return out;
}

/// The partitions of the parameters `topic` and `partition`; by default all of the group's topics.
result<std::set<topic_partition>> chosen_partitions(client::admin& admin, const parameters& given,
                                                    const group_state& group) {
  std::set<topic_partition> out;
  if (!given.has("topic")) {
    if (given.has("partition")) return fail(errc::invalid_argument, "A partition needs a topic.");
    return operations::list_group_partitions(admin, group.offsets);
  }
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(admin, given, "topic"));
  MOLDAU_TRY_ASSIGN(const std::int64_t only, given.number("partition", 0, std::ssize(topic.partitions) - 1, -1));
  for (const client::described_partition& one : topic.partitions) {
    if (only < 0 || one.id.value() == only) out.insert({topic.name, one.id});
  }
  return out;
}

result<json> preview_reset(const action_context& in, const parameters& given) {
  using kind = operations::reset_target::kind;
  MOLDAU_TRY_ASSIGN(const std::string to, given.choice("to", {"earliest", "latest", "time", "offset", "shift"}));
  const std::map<std::string, kind> kinds = {{"earliest", kind::earliest},
                                             {"latest", kind::latest},
                                             {"time", kind::time},
                                             {"offset", kind::offset},
                                             {"shift", kind::shift}};
  const bool has_value = to != "earliest" && to != "latest";
  MOLDAU_TRY_ASSIGN(const std::int64_t value,
                    given.number("value", to == "shift" ? -INT64_MAX : 0, INT64_MAX, has_value ? count() : count(0)));
  MOLDAU_TRY_ASSIGN(const group_state group, read_group(in.admin, given));
  MOLDAU_TRY_ASSIGN(const auto partitions, chosen_partitions(in.admin, given, group));
  MOLDAU_TRY_ASSIGN(const auto found,
                    operations::find_reset_offsets(in.admin, {kinds.at(to), value}, partitions, group.offsets));
  std::vector<operations::record_range> ranges;
  for (const auto& [one, target] : found.targets) {
    // Deleted records are neither skipped nor read again.
    const std::int64_t from =
        std::clamp(group.offset_in(one).value_or(0), found.starts.at(one).value(), found.ends.at(one).value());
    ranges.push_back({one, std::min(from, target.value()), std::max(from, target.value())});
  }
  operations::gap_finder gaps(in.settings.consumer);
  gaps.update(in.admin, ranges);
  json rows = json::array();
  std::int64_t skipped = 0;
  std::int64_t repeated = 0;
  for (const auto& [one, first, end] : ranges) {
    const std::int64_t target = found.targets.at(one).value();
    (target == end ? skipped : repeated) += operations::count_records(first, end, gaps.of(one).get());
    rows.push_back({{"topic", one.topic},
                    {"partition", one.partition.value()},
                    {"from", exact(group.offset_in(one))},
                    {"to", exact(target)}});
  }
  return json{{"members", group.members},
              {"offsets", std::move(rows)},
              {"skipped", skipped},
              {"repeated", repeated},
              {"warning", or_null(operations::plan_reset(group.name, group.offsets, found.targets).warning)}};
}

result<json> list_group_offsets(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const group_state group, read_group(in.admin, given));
  json rows = json::array();
  for (const auto& [one, at] : group.offsets) {
    rows.push_back({{"topic", one.topic}, {"partition", one.partition.value()}, {"from", exact(at.offset.value())}});
  }
  return json{{"members", group.members}, {"offsets", std::move(rows)}};
}

result<group_state> confirmed_group(client::admin& admin, const parameters& given) {
  MOLDAU_TRY_ASSIGN(group_state group, read_group(admin, given));
  MOLDAU_TRY(require_confirmation(given, group.name));
  return group;
}

/// Writes exactly the previewed offsets, and only if the group hasn't moved since.
result<json> reset_group(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const group_state group, confirmed_group(in.admin, given));
  if (group.members > 0) return fail(errc::non_empty_group, "The group has members: stop them first.");
  MOLDAU_TRY_ASSIGN(const auto rows, given.rows("offsets", {"topic", "partition", "from", "to"}));
  if (rows.empty()) return fail(errc::invalid_argument, "No offset is changed.");
  std::map<topic_partition, offset> starts;
  for (const parameters& row : rows) {
    MOLDAU_TRY_ASSIGN(const std::string topic, row.text("topic"));
    MOLDAU_TRY_ASSIGN(const std::int64_t number, row.number("partition", 0, INT32_MAX));
    MOLDAU_TRY_ASSIGN(const std::int64_t from, row.number("from", 0, INT64_MAX, -1));
    MOLDAU_TRY_ASSIGN(const std::int64_t to, row.number("to", 0, INT64_MAX));
    const topic_partition partition{topic, partition_id(static_cast<std::int32_t>(number))};
    if (group.offset_in(partition).value_or(-1) != from) {
      return fail(errc::already_exists, "The group's offsets have changed since the preview.");
    }
    starts[partition] = offset(to);
  }
  const operations::group_commits commits = operations::plan_reset(group.name, group.offsets, starts).commits;
  MOLDAU_TRY(require_all(group.is_share_group ? in.admin.alter_share_group_offsets(group.name, starts).get()
                                              : in.admin.alter_group_offsets(group.name, commits).get()));
  return json::object();
}

/// For the log, from which the offsets can be set again.
json lost_offsets(const group_state& group, const std::optional<std::string>& topic) {
  json out = json::object();
  for (const auto& [one, at] : group.offsets) {
    if (topic.value_or(one.topic) == one.topic)
      out[one.topic][std::to_string(one.partition.value())] = exact(at.offset.value());
  }
  return {{"deleted", std::move(out)}};
}

result<json> delete_group_offsets(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const group_state group, confirmed_group(in.admin, given));
  MOLDAU_TRY_ASSIGN(const std::string topic, given.text("topic"));
  std::vector<topic_partition> partitions;
  for (const auto& [one, at] : group.offsets) {
    if (one.topic == topic) partitions.push_back(one);
  }
  if (partitions.empty()) return fail(errc::not_found, fmt::format("The group has no offsets in '{}'.", topic));
  MOLDAU_TRY(group.is_share_group ? require_all(in.admin.delete_share_group_offsets(group.name, {topic}).get())
                                  : require_all(in.admin.delete_group_offsets(group.name, partitions).get()));
  return lost_offsets(group, topic);
}

result<json> delete_group(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const group_state group, confirmed_group(in.admin, given));
  MOLDAU_TRY(require_all(in.admin.delete_groups({group.name}).get()));
  return lost_offsets(group, std::nullopt);
}

}  // namespace

std::vector<action> group_actions() {
  return {{"group/offsets", false, {"name"}, {}, &list_group_offsets},
          {"group/preview", false, {"name", "topic", "partition", "to", "value"}, {}, &preview_reset},
          {"group/reset", true, {"name", "offsets[]", "confirm"}, {}, &reset_group},
          {"group/delete-offsets", true, {"name", "topic", "confirm"}, {}, &delete_group_offsets},
          {"group/delete", true, {"name", "confirm"}, {}, &delete_group}};
}

}  // namespace moldau::console
