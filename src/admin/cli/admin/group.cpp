#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <ranges>
#include <set>

#include "admin/cli/admin/group_progress.hpp"
#include "admin/cli/admin/group_reset.hpp"
#include "admin/cli/admin/share_group.hpp"
#include "admin/cli/commands.hpp"
#include "admin/cli/io/io.hpp"
#include "admin/cli/io/io_progress.hpp"
#include "admin/cli/parser/suggest.hpp"
#include "admin/cli/text/json_text.hpp"
#include "admin/cli/text/table.hpp"
#include "admin/cli/text/timestamps.hpp"
#include "admin/operations/group_offsets.hpp"
#include "admin/operations/rebalances.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::cli {

namespace {

result<client::admin> connect_admin(const context& in) {
  MOLDAU_TRY_ASSIGN(auto options, in.client_options());
  return client::admin::make(std::move(options));
}

template <typename T>
std::string or_dash(const std::optional<T>& value) {
  if constexpr (std::is_same_v<T, offset>) {
    return value ? std::to_string(value->value()) : "-";
  } else {
    return value ? std::to_string(*value) : "-";
  }
}

std::string partitions_text(const std::vector<topic_partition>& partitions) {
  std::string out;
  for (const auto& p : partitions) out += fmt::format("{}{}-{}", out.empty() ? "" : ",", p.topic, p.partition.value());
  return out;
}

json assignment_json(const std::vector<topic_partition>& partitions) {
  json out = json::array();
  for (const auto& p : partitions) out.push_back({{"topic", p.topic}, {"partition", p.partition.value()}});
  return out;
}

json group_json(const client::described_group& group, const std::vector<progress_row>& rows) {
  json out = {{"group", group.id},          {"state", group.state},
              {"protocol", group.protocol}, {"coordinator", group.coordinator.value()},
              {"members", json::array()},   {"partitions", json::array()}};
  out["type"] = group.type;
  if (group.epoch) out["epoch"] = *group.epoch;
  if (group.assignment_epoch) out["assignment_epoch"] = *group.assignment_epoch;
  for (const auto& member : group.members) {
    json shown = {{"id", member.id},
                  {"client_id", member.client_id},
                  {"host", member.host},
                  {"assignment", assignment_json(member.assignment)}};
    if (member.instance_id) shown["instance_id"] = *member.instance_id;
    if (member.epoch) {
      shown["epoch"] = *member.epoch;
      shown["type"] = member.is_classic ? "classic" : group.type;
    }
    if (member.target_assignment) shown["target_assignment"] = assignment_json(*member.target_assignment);
    out["members"].push_back(std::move(shown));
  }
  const auto number = [](const std::optional<offset>& at) { return at ? json(at->value()) : json(nullptr); };
  const auto count = [](const std::optional<std::int64_t>& lag) { return lag ? json(*lag) : json(nullptr); };
  out["lag"] = count(total_lag(rows));
  out["uncommitted_partitions"] = json::array();
  for (const progress_row& row : rows) {
    if (!row.committed) {
      out["uncommitted_partitions"].push_back(
          {{"topic", row.partition.topic}, {"partition", row.partition.partition.value()}, {"lag", count(row.lag)}});
      if (row.member == nullptr) continue;
    }
    out["partitions"].push_back({{"topic", row.partition.topic},
                                 {"partition", row.partition.partition.value()},
                                 {"committed", number(row.committed)},
                                 {"end", number(row.end)},
                                 {"lag", row.committed ? count(row.lag) : json(nullptr)},
                                 {"member", row.member ? json(row.member->id) : json(nullptr)}});
  }
  // As `find_listed` gives it.
  if (group.coordinator == no_broker) out["coordinator"] = out["members"] = nullptr;
  return out;
}

void print_group(const client::described_group& group, const std::vector<progress_row>& rows, bool members) {
  const bool has_unknown_members = group.coordinator == no_broker;
  if (has_unknown_members) {
    fmt::print("{}  {}\n", printable(group.id), group.state);
  } else {
    fmt::print("{}  {}  {}  coordinator {}{}{}\n", printable(group.id), group.state,
               counted(group.members.size(), "member", "members"), group.coordinator.value(),
               group.protocol.empty() ? "" : "  assignor " + group.protocol,
               group.epoch ? fmt::format("  {} protocol, epoch {}", group.type, *group.epoch) : "");
  }
  if (members && group.epoch) {
    table out({"  MEMBER", "CLIENT", "HOST", "PROTOCOL", "EPOCH", "PARTITIONS", "TARGET"});
    for (const auto& member : group.members) {
      out.add({"  " + member.id, member.client_id, member.host, member.is_classic ? "classic" : group.type,
               or_dash(member.epoch), partitions_text(member.assignment),
               partitions_text(member.target_assignment.value_or(std::vector<topic_partition>()))});
    }
    fmt::print("{}", out.to_text());
    return;
  }
  if (members && !has_unknown_members) {
    table out({"  MEMBER", "CLIENT", "HOST", "PARTITIONS"});
    for (const auto& member : group.members) {
      out.add({"  " + member.id, member.client_id, member.host, partitions_text(member.assignment)});
    }
    fmt::print("{}", out.to_text());
    return;
  }
  table out({"  TOPIC", "PARTITION", "COMMITTED", "END", "LAG", "MEMBER", "HOST"});
  for (const progress_row& row : rows) {
    out.add({"  " + row.partition.topic, std::to_string(row.partition.partition.value()), or_dash(row.committed),
             or_dash(row.end), or_dash(row.lag), row.member ? row.member->id : "-",
             row.member ? row.member->host : "-"});
  }
  fmt::print("{}", out.to_text());
  if (std::ranges::any_of(rows, [](const progress_row& row) { return !row.committed && row.lag > 0; }))
    io::note("in a partition without a commit, all records count as lag");
}

json rebalances_json(const wire::rebalance_report& of) {
  json causes = json::array();
  for (const auto& one : of.causes) {
    causes.push_back({{"age_ms", one.age_ms},
                      {"member", one.member_id.empty() ? json() : json(one.member_id)},
                      {"client_id", one.client_id},
                      {"host", one.host},
                      {"reason", one.reason},
                      {"text", one.text}});
  }
  return {{"count", of.count},
          {"window_minutes", of.window_minutes},
          {"keeps_rebalancing", of.keeps_rebalancing},
          {"causes", std::move(causes)}};
}

/// Scripts read the table of a sound group, so its history goes to standard error. The runs of a job are left out.
void print_rebalances(const wire::rebalance_report& of) {
  const auto is_of_a_job = [](const auto& one) { return one.reason == "first_member" || one.reason == "last_member"; };
  if (!of.keeps_rebalancing && std::ranges::all_of(of.causes, is_of_a_job)) return;
  std::string text = fmt::format("  the group {}\n", printable(operations::summarize_rebalances(of)));
  for (const std::string& line : operations::describe_causes(of)) text += fmt::format("    {}\n", printable(line));
  if (of.keeps_rebalancing) return fmt::print("{}", text);
  io::tell(text);
}

/// A coordinator that lacks a group's protocol lists the group, but a request to describe it says that it doesn't
/// exist. A consumer or streams group has offsets then, and comes without its members and coordinator.
result<client::described_group> find_listed(const std::vector<client::listed_group>& all, const std::string& id,
                                            error why) {
  const auto found = std::ranges::find(all, id, &client::listed_group::id);
  if (found == all.end() || found->type.empty() || found->type == "classic") return std::unexpected(std::move(why));
  if (found->type != "consumer" && found->type != "streams") {
    return fail(errc::inconsistent_group_protocol,
                fmt::format("'{}' is a {} group: these can only be listed", id, found->type));
  }
  io::note(fmt::format("'{}' is a {} group, but its coordinator can't show its members", id, found->type));
  client::described_group out{.id = id, .state = found->state, .protocol_type = found->protocol_type};
  out.type = found->type;
  return out;
}

result<operations::reset_target> parse_reset_target(const std::string& to) {
  using kind = operations::reset_target::kind;
  if (to == "earliest" || to == "beginning") return operations::reset_target{kind::earliest};
  if (to == "latest" || to == "end") return operations::reset_target{kind::latest};
  if (to.starts_with('@')) {
    MOLDAU_TRY_ASSIGN(const std::int64_t when, parse_timestamp(to.substr(1)));
    return operations::reset_target{kind::time, when};
  }
  const bool relative = to.starts_with('+') || to.starts_with('-');
  const std::string_view digits = std::string_view(to).substr(to.starts_with('+') ? 1 : 0);
  std::int64_t number = 0;
  const auto [end, code] = std::from_chars(digits.data(), digits.data() + digits.size(), number);
  if (digits.empty() || code != std::errc() || end != digits.data() + digits.size()) {
    return fail(errc::invalid_argument,
                fmt::format("'{}' isn't an offset: write earliest, latest, a number, +n, -n, or @time", to));
  }
  return operations::reset_target{relative ? kind::shift : kind::offset, number};
}

result<std::set<topic_partition>> partitions_to_reset(
    client::admin& admin, const group_arguments& told,
    const std::map<topic_partition, client::committed_offset>& known) {
  if (told.topics.empty()) return operations::list_group_partitions(admin, known);
  std::set<topic_partition> out;
  std::vector<std::string> whole;
  for (const std::string& text : told.topics) {
    const std::size_t colon = text.rfind(':');
    if (colon == std::string::npos) {
      whole.push_back(text);
      continue;
    }
    std::size_t from = colon + 1;
    while (from <= text.size()) {
      const std::size_t to = std::min(text.find(',', from), text.size());
      std::int32_t id = 0;
      const auto [end, code] = std::from_chars(text.data() + from, text.data() + to, id);
      if (code != std::errc() || end != text.data() + to) {
        return fail(errc::invalid_argument, fmt::format("'{}' should be topic or topic:partition[,partition]", text));
      }
      out.insert({text.substr(0, colon), partition_id(id)});
      from = to + 1;
    }
  }
  if (whole.empty()) return out;
  MOLDAU_TRY_ASSIGN(const auto topics, admin.describe_topics(whole).get());
  for (const auto& [name, topic] : topics) {
    if (!topic) return std::unexpected(topic.error());
    for (const auto& p : topic->partitions) out.insert({name, p.id});
  }
  return out;
}

}  // namespace

int group_list(const context& in) {
  auto admin = connect_admin(in);
  if (!admin) return report(admin.error());
  const auto by_broker = admin->list_groups_by_broker().get();
  if (!by_broker) return report(in, by_broker.error(), "listing groups");
  int code = exit_ok;
  bool has_any = false;
  std::map<std::string, client::listed_group> by_id;
  for (const auto& [broker, listed] : *by_broker) {
    if (!listed) {
      code = report(in, listed.error(), "listing groups");
      continue;
    }
    has_any = true;
    for (const auto& group : *listed) by_id.emplace(group.id, group);
  }
  if (!has_any && code != exit_ok) return code;
  const auto groups = std::views::values(by_id);
  const auto lags = read_group_lags(in, *admin, by_id);
  if (in.output == output_form::json) {
    json out = json::array();
    for (const auto& group : groups) {
      out.push_back(
          {{"group", group.id}, {"state", group.state}, {"protocol_type", group.protocol_type}, {"type", group.type}});
      const auto lag = lags.find(group.id);
      out.back()["lag"] = lag != lags.end() && lag->second ? json(*lag->second) : json(nullptr);
    }
    print_json(out);
    return code;
  }
  table out({"GROUP", "STATE", "TYPE", "PROTOCOL", "LAG"});
  for (const auto& group : groups) {
    std::string lag = "-";
    if (const auto found = lags.find(group.id); found != lags.end())
      lag = found->second ? std::to_string(*found->second) : "unknown";
    out.add({group.id, group.state, group.type.empty() ? "classic" : group.type,
             group.protocol_type.empty() ? "-" : group.protocol_type, lag});
  }
  fmt::print("{}", out.to_text());
  return code;
}

int group_describe(const context& in, const group_arguments& told) {
  auto admin = connect_admin(in);
  if (!admin) return report(admin.error());
  auto found = admin->describe_groups(told.names).get();
  if (!found) return report(in, found.error(), "describing groups");
  int code = exit_ok;
  json shown = json::array();
  for (auto& [id, group] : *found) {
    std::vector<client::listed_group> all;
    if (!group && group.error().code == errc::group_id_not_found) {
      all = admin->list_groups().get().value_or(all);
      group = find_listed(all, id, group.error());
    }
    if (!group) {
      code = report(in, group.error());
      if (group.error().code != errc::group_id_not_found) continue;
      std::vector<std::string> names;
      for (const auto& one : all) names.push_back(one.id);
      if (const std::string near = nearest(id, names); !near.empty())
        io::tell(fmt::format("  did you mean '{}'?\n", near));
      continue;
    }
    if (group->type == "share") {
      code = std::max(code, describe_share_group(in, *admin, *group, told.members, shown));
      continue;
    }
    const auto rows = progress_of(in, *admin, *group);
    if (!rows) {
      code = report(in, rows.error(), id);
      continue;
    }
    std::map<std::string, wire::rebalance_report> rebalances;
    if (group->coordinator != no_broker) rebalances = operations::read_rebalances(*admin, {group->coordinator}, id);
    if (in.output == output_form::json) {
      shown.push_back(group_json(*group, *rows));
      shown.back()["rebalances"] = rebalances.contains(id) ? rebalances_json(rebalances.at(id)) : json();
    } else {
      print_group(*group, *rows, told.members);
      if (rebalances.contains(id)) print_rebalances(rebalances.at(id));
    }
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

int group_delete(const context& in, const group_arguments& told) {
  auto admin = connect_admin(in);
  if (!admin) return report(admin.error());
  const auto done = admin->delete_groups(told.names).get();
  if (!done) return report(in, done.error(), "deleting groups");
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [id, outcome] : *done) {
    if (!outcome) code = report(outcome.error());
    if (in.output == output_form::json) {
      shown.push_back({{"group", id}, {"ok", outcome.has_value()}});
    } else if (outcome) {
      fmt::print("deleted {}\n", printable(id));
    }
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

int group_reset(const context& in, const group_arguments& told, const streams_group_arguments& streams) {
  auto admin = connect_admin(in);
  if (!admin) return report(admin.error());
  const std::string& id = told.names.front();
  const auto is_share = is_share_group(*admin, id, told.share);
  if (!is_share) return report(in, is_share.error(), id);
  if (told.share && !*is_share) return report_usage(fmt::format("group '{}' exists, and isn't a share group", id));
  const auto committed = *is_share ? operations::share_start_offsets(*admin, id) : admin->group_offsets(id).get();
  if (!committed) return report(in, committed.error(), id);
  const auto partitions = partitions_to_reset(*admin, told, *committed);
  if (!partitions) return report(in, partitions.error());
  if (partitions->empty()) {
    return report_usage(fmt::format("group '{}' has no committed offsets: name the topics to reset with --topic", id));
  }
  const auto wanted = parse_reset_target(told.to);
  if (!wanted) return report(in, wanted.error());
  const auto found = operations::find_reset_offsets(*admin, *wanted, *partitions, *committed);
  if (!found) return report(in, found.error());
  const operations::partition_offsets& to = found->targets;
  if (to.empty()) {
    return report_usage(
        fmt::format("group '{}' has no committed offset there, which {} would count from", id, told.to));
  }
  for (const topic_partition& partition : *partitions) {
    if (to.contains(partition)) continue;
    io::note(fmt::format("partition {} of '{}' is left out: it has no committed offset to count from",
                         partition.partition.value(), partition.topic));
  }
  auto offsets = plan_reset_commits(told, streams, *committed, to);
  if (!offsets) return report(in, offsets.error());
  int code = exit_ok;
  std::set<topic_partition> failed;
  if (told.execute) {
    const auto done = *is_share ? admin->alter_share_group_offsets(id, to).get()
                                : admin->alter_group_offsets(id, *std::move(offsets)).get();
    if (!done) return report(in, done.error(), id);
    for (const auto& [partition, outcome] : *done) {
      if (outcome) continue;
      // Whoever commits without being a member.
      if (outcome.error().code == errc::unknown_member_id) {
        return report({errc::non_empty_group, fmt::format("group '{}' has members: stop them first", id)});
      }
      code = report(outcome.error(), id);
      failed.insert(partition);
    }
    if (failed.size() >= to.size() && in.output == output_form::table) return code;
  }
  json shown = json::array();
  table out({"TOPIC", "PARTITION", *is_share ? "START" : "COMMITTED", told.execute ? "RESET TO" : "WOULD RESET TO"});
  for (const auto& [partition, at] : to) {
    if (failed.contains(partition)) continue;
    const auto before = committed->find(partition);
    const bool has_offset = before != committed->end() && before->second.offset != no_offset;
    const auto was = has_offset ? std::optional(before->second.offset) : std::nullopt;
    out.add({partition.topic, std::to_string(partition.partition.value()), or_dash(was), std::to_string(at.value())});
    shown.push_back({{"topic", partition.topic},
                     {"partition", partition.partition.value()},
                     {*is_share ? "start" : "committed", was ? json(was->value()) : json(nullptr)},
                     {"to", at.value()},
                     {"done", told.execute}});
  }
  if (in.output == output_form::json) {
    print_json(shown);
  } else {
    fmt::print("{}", out.to_text());
    if (!told.execute) io::tell("nothing was changed yet: add --execute to do it\n");
  }
  return code;
}

int group_delete_offsets(const context& in, const group_arguments& told) {
  auto admin = connect_admin(in);
  if (!admin) return report(admin.error());
  const auto is_share = is_share_group(*admin, told.names.front(), false);
  if (!is_share) return report(in, is_share.error(), told.names.front());
  if (*is_share) return delete_share_offsets(in, *admin, told);
  const auto partitions = partitions_to_reset(*admin, told, {});
  if (!partitions) return report(in, partitions.error());
  const auto done =
      admin->delete_group_offsets(told.names.front(), std::vector(partitions->begin(), partitions->end())).get();
  if (!done) return report(in, done.error(), told.names.front());
  int code = exit_ok;
  json shown = json::array();
  for (const auto& [partition, outcome] : *done) {
    if (!outcome) code = report(outcome.error());
    if (in.output == output_form::json) {
      shown.push_back(
          {{"topic", partition.topic}, {"partition", partition.partition.value()}, {"ok", outcome.has_value()}});
    } else if (outcome) {
      fmt::print("deleted {} {}\n", partition.topic, partition.partition.value());
    }
  }
  if (in.output == output_form::json) print_json(shown);
  return code;
}

}  // namespace moldau::cli
