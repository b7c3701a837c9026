#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/console/sample.hpp"

namespace moldau::console {
namespace {

using partition_offsets = std::map<topic_partition, std::int64_t>;

struct group_state {
  std::string name;
  bool is_share_group = false;
  std::size_t members = 0;
  /// Committed offsets, or a share group's start offsets.
  partition_offsets offsets = {};

  [[nodiscard]] count offset_in(const topic_partition& partition) const {
    const auto found = offsets.find(partition);
    return found == offsets.end() ? count() : found->second;
  }
};

result<group_state> read_group(client::admin& admin, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  MOLDAU_TRY_ASSIGN(const auto all, admin.describe_groups({name}).get());
  MOLDAU_TRY_ASSIGN(const client::described_group described, result(all.at(name)));
  group_state out{.name = name, .is_share_group = described.type == "share", .members = described.members.size()};
  if (!out.is_share_group) {
    MOLDAU_TRY_ASSIGN(const auto committed, admin.group_offsets(name).get());
    for (const auto& [partition, at] : committed) {
      if (at.offset >= offset(0)) out.offsets[partition] = at.offset.value();
    }
    return out;
  }
  MOLDAU_TRY_ASSIGN(const auto shared, admin.share_group_offsets(name).get());
  for (const auto& [partition, at] : shared) {
    if (!at) return std::unexpected(at.error());
    if (at->start) out.offsets[partition] = at->start->value();
  }
  return out;
}

/// The partitions of the parameters `topic` and `partition`; by default those with an offset.
result<std::set<topic_partition>> chosen_partitions(client::admin& admin, const parameters& given,
                                                    const group_state& group) {
  std::set<topic_partition> out;
  if (!given.has("topic")) {
    if (given.has("partition")) return fail(errc::invalid_argument, "A partition needs a topic.");
    for (const auto& [partition, at] : group.offsets) out.insert(partition);
    return out;
  }
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(admin, given, "topic"));
  MOLDAU_TRY_ASSIGN(const std::int64_t only, given.number("partition", 0, std::ssize(topic.partitions) - 1, -1));
  for (const client::described_partition& one : topic.partitions) {
    if (only < 0 || one.id.value() == only) out.insert({topic.name, one.id});
  }
  return out;
}

result<partition_offsets> offsets_at(client::admin& admin, const std::set<topic_partition>& partitions,
                                     client::offset_spec when) {
  std::map<topic_partition, client::offset_spec> wanted;
  for (const topic_partition& one : partitions) wanted[one] = when;
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_offsets(std::move(wanted)).get());
  partition_offsets out;
  for (const auto& [partition, found] : listed) {
    if (!found) return std::unexpected(found.error());
    out[partition] = found->offset.value();
  }
  return out;
}

result<json> preview_reset(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string to, given.choice("to", {"earliest", "latest", "time", "offset", "shift"}));
  const bool has_value = to != "earliest" && to != "latest";
  MOLDAU_TRY_ASSIGN(const std::int64_t value,
                    given.number("value", to == "shift" ? -INT64_MAX : 0, INT64_MAX, has_value ? count() : count(0)));
  MOLDAU_TRY_ASSIGN(const group_state group, read_group(in.admin, given));
  MOLDAU_TRY_ASSIGN(const auto partitions, chosen_partitions(in.admin, given, group));
  MOLDAU_TRY_ASSIGN(const auto starts, offsets_at(in.admin, partitions, client::offset_spec::earliest()));
  MOLDAU_TRY_ASSIGN(const auto times, to == "time" ? offsets_at(in.admin, partitions, client::offset_spec::at(value))
                                                   : partition_offsets());
  MOLDAU_TRY_ASSIGN(const auto ends, offsets_at(in.admin, partitions, client::offset_spec::latest()));
  json rows = json::array();
  for (const topic_partition& one : partitions) {
    const count from = group.offset_in(one);
    const std::int64_t start = starts.at(one);
    const std::int64_t end = std::max(ends.at(one), start);
    if (to == "shift" && !from) continue;
    std::int64_t target = to == "earliest" ? start : end;
    if (to == "time" && times.at(one) >= 0) target = times.at(one);
    if (to == "offset") target = value;
    if (to == "shift") target = *from + std::min(value, end - *from);
    rows.push_back({{"topic", one.topic},
                    {"partition", one.partition.value()},
                    {"from", exact(from)},
                    {"to", exact(std::clamp(target, start, end))},
                    {"start_offset", exact(start)},
                    {"end_offset", exact(end)}});
  }
  return json{{"members", group.members}, {"offsets", std::move(rows)}};
}

result<json> list_group_offsets(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const group_state group, read_group(in.admin, given));
  json rows = json::array();
  for (const auto& [one, at] : group.offsets) {
    rows.push_back({{"topic", one.topic}, {"partition", one.partition.value()}, {"from", exact(at)}});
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
  std::map<topic_partition, client::committed_offset> commits;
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
    commits[partition] = {.offset = offset(to), .metadata = {}};
  }
  MOLDAU_TRY(require_all(group.is_share_group ? in.admin.alter_share_group_offsets(group.name, std::move(starts)).get()
                                              : in.admin.alter_group_offsets(group.name, std::move(commits)).get()));
  return json::object();
}

/// For the log, from which the offsets can be set again.
json lost_offsets(const group_state& group, const std::optional<std::string>& topic) {
  json out = json::object();
  for (const auto& [one, at] : group.offsets) {
    if (topic.value_or(one.topic) == one.topic) out[one.topic][std::to_string(one.partition.value())] = exact(at);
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
