#include "admin/mirror/state.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>

#include "admin/copy/messages.hpp"

template <typename Tag, typename Rep>
struct nlohmann::adl_serializer<moldau::strong_id<Tag, Rep>> {
  static void to_json(json& to, const moldau::strong_id<Tag, Rep>& id) { to = id.value(); }
  static void from_json(const json& from, moldau::strong_id<Tag, Rep>& id) {
    id = moldau::strong_id<Tag, Rep>(from.get<Rep>());
  }
};

template <>
struct nlohmann::adl_serializer<moldau::uuid> {
  static void to_json(json& to, const moldau::uuid& id) { to = id.to_string(); }
  static void from_json(const json& from, moldau::uuid& id) {
    id = moldau::uuid::parse(from.get<std::string>()).value();
  }
};

template <>
struct nlohmann::adl_serializer<moldau::client::acl_binding> {
  static void to_json(json& to, const moldau::client::acl_binding& acl) {
    to = json::array({acl.resource, acl.name, acl.pattern, acl.principal, acl.host, acl.operation, acl.permission});
  }
  static void from_json(const json& from, moldau::client::acl_binding& acl) {
    std::size_t at = 0;
    const auto read = [&](auto&... fields) { (from.at(at++).get_to(fields), ...); };
    read(acl.resource, acl.name, acl.pattern, acl.principal, acl.host, acl.operation, acl.permission);
  }
};

// The members' names are the stored format. A missing one keeps its default.
namespace moldau::copy {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(scope, topics, patterns, excluded, has_groups, has_acls, groups,
                                                excluded_groups, excluded_principals)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(copied_settings, names, is_handed_over)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(topic_layout, source_cluster, replicas, settings, inherited)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(fingerprint, base, end, epoch, max_timestamp_ms, crc, has_records,
                                                is_marker, is_whole)

void to_json(nlohmann::json& to, const log_tail& tail) {
  to = {{"start", tail.start}, {"end", tail.end}};
  if (tail.last) to["last"] = *tail.last;
}

void from_json(const nlohmann::json& from, log_tail& tail) {
  from.at("start").get_to(tail.start);
  from.at("end").get_to(tail.end);
  if (from.contains("last")) tail.last = from.at("last").get<fingerprint>();
}

}  // namespace moldau::copy

namespace moldau::mirror {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(link_record, owner, copied, is_promoted, reported_ms, offsets_ms,
                                                problems, kept_groups, report_interval_ms, unexplained_acls,
                                                passed_partitions, is_way_back, inherited, schema_warnings)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(partition_progress, end, source_end, caught_up_ms, needs_key_check,
                                                is_stopped, problem, is_unconfirmed, holds_positions, foreign_end)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(topic_progress, id, partitions, source_replicas, source_minimum)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(promotion, source_cluster, source_topic, id, time_ms, partitions,
                                                own_groups, knows_own_groups)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(safe_offset, position, metadata)
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(written_offsets, time_ms, by_partition, safe)

namespace {

template <typename T>
void apply_state_value(std::map<std::string, T>& to, const std::string& name, std::optional<std::string_view> value) {
  if (value) {
    to[name] = nlohmann::json::parse(*value).get<T>();
  } else {
    to.erase(name);
  }
}

std::string encode_state_value(const nlohmann::json& value) {
  return value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

}  // namespace

std::optional<std::string> link_record::describe_passed_partitions() const {
  if (passed_partitions.empty()) return std::nullopt;
  return fmt::format(
      "the groups' offsets are newer than the records of {}, which may be their results. So a forced promotion "
      "rewinds the groups, unless it has --no-rewind",
      copy::join_some({passed_partitions.begin(), passed_partitions.end()}));
}

std::optional<std::string> link_record::describe_unexplained_acls() const {
  if (unexplained_acls.empty()) return std::nullopt;
  std::vector<std::string> lines;
  for (const client::acl_binding& one : unexplained_acls) lines.push_back(copy::describe_acl(one));
  return "the mirror's state was lost, and the source lacks these ACLs. Remove them unless they are the destination's "
         "own: " +
         copy::join_some(lines, "; ");
}

result<void> stored_state::apply(std::string_view key, std::optional<std::string_view> value) {
  const std::size_t slash = key.find('/');
  if (slash == std::string_view::npos) return {};
  const std::string_view kind = key.substr(0, slash);
  const std::string name(key.substr(slash + 1));
  try {
    if (kind == "link") apply_state_value(links, name, value);
    if (kind == "acls") apply_state_value(copied_acls, name, value);
    if (kind == "handed") apply_state_value(handed_over_acls, name, value);
    if (kind == "topic") apply_state_value(topics, name, value);
    if (kind == "promoted") apply_state_value(promotions, name, value);
    if (kind == "layout") apply_state_value(layouts, name, value);
    if (kind == "group") apply_state_value(groups, name, value);
    if (kind == "settings") apply_state_value(group_settings, name, value);
  } catch (const std::exception& why) {
    return fail(errc::corrupt_message, fmt::format("the mirror's record '{}' can't be read: {}", key, why.what()));
  }
  return {};
}

const topic_progress* stored_state::find_progress(const std::string& topic, topic_id id) const {
  const auto found = topics.find(topic);
  return found != topics.end() && found->second.id == id ? &found->second : nullptr;
}

bool stored_state::is_promoted(const std::string& topic, const std::string& source_cluster) const {
  const auto found = promotions.find(topic);
  return found != promotions.end() && found->second.source_cluster == source_cluster;
}

std::map<std::string, copied_settings> stored_state::find_group_settings(const std::string& source_cluster) const {
  const std::string prefix = group_key(source_cluster, "");
  std::map<std::string, copied_settings> out;
  for (const auto& [key, record] : group_settings) {
    if (key.starts_with(prefix)) out[key.substr(prefix.size())] = record;
  }
  return out;
}

copy::ledger stored_state::make_ledger(const std::string& source_cluster) const {
  copy::ledger out{.group_settings = find_group_settings(source_cluster)};
  if (copied_acls.contains(source_cluster)) out.acls = copied_acls.at(source_cluster);
  if (handed_over_acls.contains(source_cluster)) out.handed_over_acls = handed_over_acls.at(source_cluster);
  for (const auto& [name, record] : promotions) {
    if (record.source_cluster == source_cluster) out.promoted[name] = record.source_topic;
  }
  for (const auto& [key, record] : groups) {
    const std::size_t slash = key.find('/');
    auto& of_group = out.offsets[key.substr(slash + 1)];
    for (const auto& [index, written] : record.by_partition)
      of_group[{key.substr(0, slash), partition_id(index)}] = written;
  }
  return out;
}

const topic_layout* stored_state::find_layout(const std::string& topic, const std::string& source_cluster) const {
  const auto found = layouts.find(topic);
  return found != layouts.end() && found->second.source_cluster == source_cluster ? &found->second : nullptr;
}

void state_changes::set_layout(const std::string& topic, const std::optional<topic_layout>& value) {
  records["layout/" + topic] = value ? std::optional(encode_state_value(*value)) : std::nullopt;
}

void state_changes::set_link(const std::string& source_cluster, const link_record& value) {
  records["link/" + source_cluster] = encode_state_value(value);
}

void state_changes::set_acls(const std::string& source_cluster, const std::set<client::acl_binding>& value) {
  records["acls/" + source_cluster] = encode_state_value(value);
}

void state_changes::set_handed_over_acls(const std::string& source_cluster,
                                         const std::set<client::acl_binding>& value) {
  records["handed/" + source_cluster] = encode_state_value(value);
}

void state_changes::set_progress(const std::string& topic, const topic_progress& value) {
  records["topic/" + topic] = encode_state_value(value);
}

void state_changes::set_promotion(const std::string& topic, const std::optional<promotion>& value) {
  records["promoted/" + topic] = value ? std::optional(encode_state_value(*value)) : std::nullopt;
}

void state_changes::set_group(const std::string& key, const std::optional<written_offsets>& value) {
  records["group/" + key] = value ? std::optional(encode_state_value(*value)) : std::nullopt;
}

void state_changes::set_group_settings(const std::string& source_cluster, const std::string& group,
                                       const copied_settings& value) {
  records["settings/" + group_key(source_cluster, group)] =
      value.names.empty() ? std::nullopt : std::optional(encode_state_value(value));
}

}  // namespace moldau::mirror
