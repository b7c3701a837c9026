#include "admin/kafka_tools/group_offsets.hpp"

#include <algorithm>

#include "admin/cli/text/timestamps.hpp"
#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "client/iso_duration.hpp"

namespace moldau::kafka_tools {
namespace {

using offset_map = std::map<topic_partition, client::committed_offset>;

/// The partitions of `--topic orders` and `--topic orders:0,1`.
result<std::vector<topic_partition>> named_partitions(const arguments& given, client::admin& admin) {
  std::vector<topic_partition> out;
  for (const std::string& text : given.values("topic")) {
    const std::size_t colon = text.find(':');
    MOLDAU_TRY_ASSIGN(const auto all, partitions_of(admin, {text.substr(0, colon)}));
    if (colon == std::string::npos) {
      out.insert(out.end(), all.begin(), all.end());
      continue;
    }
    for (const std::string& number : split(text.substr(colon + 1), ",")) {
      MOLDAU_TRY_ASSIGN(const auto id, parse_number<std::int32_t>(number, "a partition"));
      out.push_back({text.substr(0, colon), partition_id(id)});
      if (std::ranges::count(all, out.back()) == 0) {
        return usage_error(fmt::format("{} has no partition {}", out.back().topic, id));
      }
    }
  }
  return out;
}

/// The position that a reset asks the brokers for. It is the log's end where the target follows from a number.
result<client::offset_spec> reset_position(const std::string& mode, const std::string& value) {
  if (mode == "to-earliest") return client::offset_spec::earliest();
  if (mode == "to-datetime") {
    MOLDAU_TRY_ASSIGN(const auto ms, cli::parse_timestamp(value));
    return client::offset_spec::at(ms);
  }
  if (mode != "by-duration") return client::offset_spec::latest();
  const auto parsed = client::parse_iso_duration_ms(value);
  if (!parsed) return usage_error(fmt::format("'{}' is not a duration such as PT1H30M", value));
  return client::offset_spec::at(std::max<std::int64_t>(0, cli::io::wall_ms() - *parsed));
}

result<offset_map> plan_reset(const arguments& given, client::admin& admin, const std::string& group) {
  MOLDAU_TRY_ASSIGN(const std::string mode,
                    given.one_of("to-earliest to-latest to-current to-offset to-datetime by-duration shift-by"));
  MOLDAU_TRY_ASSIGN(const auto position, reset_position(mode, *given.value(mode)));
  MOLDAU_TRY_ASSIGN(const auto number, given.number<std::int64_t>(mode == "shift-by" ? mode : "to-offset", 0));
  MOLDAU_TRY_ASSIGN(const offset_map committed, admin.group_offsets(group).get());
  MOLDAU_TRY_ASSIGN(auto partitions, named_partitions(given, admin));
  if (given.has("all-topics")) {
    for (const auto& entry : committed) partitions.push_back(entry.first);
  }
  MOLDAU_TRY_ASSIGN(const auto starts, all_values(list_offsets(admin, partitions, client::offset_spec::earliest())));
  MOLDAU_TRY_ASSIGN(const auto targets, all_values(list_offsets(admin, partitions, position)));
  MOLDAU_TRY_ASSIGN(const auto ends, all_values(list_offsets(admin, partitions, client::offset_spec::latest())));
  offset_map out;
  for (const topic_partition& at : partitions) {
    const offset end = ends.at(at).offset;
    const auto current = committed.find(at);
    offset target = targets.at(at).offset == no_offset ? end : targets.at(at).offset;
    if (mode == "to-offset") target = offset(number);
    if (mode == "shift-by") {
      if (current == committed.end()) {
        return usage_error(fmt::format("{}-{} has no committed offset to shift", at.topic, at.partition.value()));
      }
      target = current->second.offset + std::min(number, end.value());
    }
    target = std::max(starts.at(at).offset, std::min(target, end));
    out[at].offset = mode == "to-current" && current != committed.end() ? current->second.offset : target;
  }
  return out;
}

/// Prints an error, as Kafka does, if the group has members.
result<bool> is_inactive(client::admin& admin, const std::string& group) {
  const auto described = all_values(admin.describe_groups({group}).get());
  if (!described && described.error().code == errc::group_id_not_found) return true;
  if (!described) return std::unexpected(described.error());
  const std::string& state = described->at(group).state;
  if (state == "Empty" || state == "Dead") return true;
  print_out("\nError: Assignments can only be reset if the group '{}' is inactive, but the current state is {}.\n",
            group, state);
  return false;
}

}  // namespace

result<void> reset_offsets(const arguments& given, client::admin& admin, const std::vector<std::string>& groups) {
  MOLDAU_TRY(given.one_of("topic all-topics"));
  if (given.has("execute")) MOLDAU_TRY(given.forbid("dry-run", "execute"));
  if (!given.has("execute dry-run")) cli::io::tell("WARN: No action will be performed: --execute is missing.\n");
  table_rows rows{{"GROUP", "TOPIC", "PARTITION", "NEW-OFFSET"}};
  for (const std::string& group : groups) {
    MOLDAU_TRY_ASSIGN(const bool may_reset, is_inactive(admin, group));
    if (!may_reset) continue;
    MOLDAU_TRY_ASSIGN(const offset_map plan, plan_reset(given, admin, group));
    if (given.has("execute") && !plan.empty()) MOLDAU_TRY(first_error(admin.alter_group_offsets(group, plan).get()));
    for (const auto& [at, target] : plan) {
      rows.push_back({group, at.topic, std::to_string(at.partition.value()), std::to_string(target.offset.value())});
    }
  }
  if (!given.has("export")) {
    print_out("\n");
    print_table(rows);
    return {};
  }
  for (const auto& row : std::span(rows).subspan(1)) {
    print_out("{}{},{},{}\n", given.values("group").size() == 1 ? "" : row[0] + ",", row[1], row[2], row[3]);
  }
  print_out("\n");
  return {};
}

result<void> delete_offsets(const arguments& given, client::admin& admin, const std::string& group) {
  MOLDAU_TRY(given.required("topic"));
  MOLDAU_TRY_ASSIGN(const auto partitions, named_partitions(given, admin));
  const auto response = admin.delete_group_offsets(group, partitions).get();
  if (!response && response.error().code == errc::group_id_not_found) {
    print_out("\nError: The group id does not exist.\n");
    return {};
  }
  if (!response) return std::unexpected(response.error());
  if (first_error(response)) {
    print_out("Request succeeded for deleting offsets from group {}.\n\n", group);
  } else {
    print_out("\nError: Encountered some partition-level error, see the follow-up details.\n\n");
  }
  table_rows rows{{"TOPIC", "PARTITION", "STATUS"}};
  for (const auto& [at, done] : *response) {
    rows.push_back({at.topic, std::to_string(at.partition.value()),
                    done ? "Successful" : fmt::format("Error: {}", message_of(done.error()))});
  }
  print_table(rows);
  return {};
}

}  // namespace moldau::kafka_tools
