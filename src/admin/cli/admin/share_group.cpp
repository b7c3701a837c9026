#include "admin/cli/admin/share_group.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "admin/cli/text/table.hpp"

namespace moldau::cli {
namespace {

struct share_row {
  std::optional<std::int64_t> start;
  std::optional<std::int64_t> lag;
  std::vector<std::string> members;
};
using share_rows = std::map<topic_partition, share_row>;

json share_group_json(const client::described_group& group, const share_rows& rows) {
  json out = {{"group", group.id},          {"state", group.state},
              {"protocol", group.protocol}, {"coordinator", group.coordinator.value()},
              {"members", json::array()},   {"partitions", json::array()},
              {"type", group.type},         {"epoch", group.epoch.value_or(0)}};
  for (const auto& member : group.members) {
    json assignment = json::array();
    for (const auto& one : member.assignment) {
      assignment.push_back({{"topic", one.topic}, {"partition", one.partition.value()}});
    }
    out["members"].push_back({{"id", member.id},
                              {"client_id", member.client_id},
                              {"host", member.host},
                              {"epoch", member.epoch.value_or(0)},
                              {"assignment", std::move(assignment)}});
  }
  for (const auto& [partition, row] : rows) {
    out["partitions"].push_back({{"topic", partition.topic},
                                 {"partition", partition.partition.value()},
                                 {"start", row.start ? json(*row.start) : json(nullptr)},
                                 {"lag", row.lag ? json(*row.lag) : json(nullptr)},
                                 {"members", row.members}});
  }
  return out;
}

table share_member_table(const client::described_group& group) {
  table out({"  MEMBER", "CLIENT", "HOST", "PARTITIONS"});
  for (const auto& member : group.members) {
    std::vector<std::string> names;
    names.reserve(member.assignment.size());
    for (const auto& one : member.assignment) names.push_back(fmt::format("{}-{}", one.topic, one.partition.value()));
    out.add({"  " + member.id, member.client_id, member.host, fmt::format("{}", fmt::join(names, ","))});
  }
  return out;
}

table share_partition_table(const share_rows& rows) {
  const auto text = [](const std::optional<std::int64_t>& value) { return value ? std::to_string(*value) : "-"; };
  table out({"  TOPIC", "PARTITION", "START", "LAG", "MEMBERS"});
  for (const auto& [partition, row] : rows) {
    out.add({"  " + partition.topic, std::to_string(partition.partition.value()), text(row.start), text(row.lag),
             std::to_string(row.members.size())});
  }
  return out;
}

}  // namespace

result<bool> is_share_group(client::admin& admin, const std::string& id, bool if_missing) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_groups({id}).get());
  const auto& group = described.at(id);
  if (group) return group->type == "share";
  if (group.error().code == errc::group_id_not_found) return if_missing;
  // Deleting a consumer group's offsets needs no right to describe it.
  if (group.error().code == errc::group_authorization_failed) return if_missing;
  return std::unexpected(group.error());
}

result<void> require_share_group(client::admin& admin, const std::string& id) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_groups({id}).get());
  MOLDAU_TRY_ASSIGN(const auto group, described.at(id));
  if (group.type == "share") return {};
  return fail(errc::invalid_argument, fmt::format("group '{}' isn't a share group", id));
}

int describe_share_group(const context& in, client::admin& admin, const client::described_group& group, bool members,
                         json& shown) {
  const auto offsets = admin.share_group_offsets(group.id).get();
  if (!offsets) return report(in, offsets.error(), group.id);
  int code = exit_ok;
  share_rows rows;
  for (const auto& [partition, at] : *offsets) {
    share_row& row = rows[partition];
    if (!at) {
      code = report(at.error(), group.id);
    } else if (at->start) {
      row = {.start = at->start->value(), .lag = at->lag};
    }
  }
  for (const auto& member : group.members) {
    for (const topic_partition& partition : member.assignment) rows[partition].members.push_back(member.id);
  }
  if (in.output == output_form::json) {
    shown.push_back(share_group_json(group, rows));
    return code;
  }
  fmt::print("{}  {}  {}  coordinator {}  share group, epoch {}\n{}", printable(group.id), group.state,
             counted(group.members.size(), "member", "members"), group.coordinator.value(), group.epoch.value_or(0),
             (members ? share_member_table(group) : share_partition_table(rows)).to_text());
  return code;
}

int delete_share_offsets(const context& in, client::admin& admin, const group_arguments& told) {
  for (const std::string& topic : told.topics) {
    if (!topic.contains(':')) continue;
    return report_usage(fmt::format("a share group's offsets are deleted for whole topics, not for '{}'", topic));
  }
  const auto done = admin.delete_share_group_offsets(told.names.front(), told.topics).get();
  if (!done) return report(in, done.error(), told.names.front());
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [topic, outcome] : *done) {
    if (!outcome) code = report(outcome.error(), topic);
    shown.push_back({{"topic", topic}, {"ok", outcome.has_value()}});
    if (outcome && in.output == output_form::table) fmt::print("deleted {}\n", printable(topic));
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

}  // namespace moldau::cli
