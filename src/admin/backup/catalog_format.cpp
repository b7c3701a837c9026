// A catalog as text. docs/internals/tiered-storage.md describes the format.
#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <nlohmann/json.hpp>
#include <stdexcept>
#include <utility>

#include "admin/backup/catalog.hpp"
#include "core/bytes/crc32c.hpp"

namespace moldau::backup {
namespace {

using nlohmann::json;

/// Fields that were added since are optional, and readers ignore those that they don't know.
constexpr int catalog_format = 1;
/// A piece is a few fetches, and no batch is above 2 GiB.
constexpr std::uint64_t piece_bytes_max = std::uint64_t{3} << 30U;

/// Names and metadata may hold any bytes. Those that aren't ASCII are written as %XX, and so is the percent sign.
std::string escaped(std::string_view text) {
  std::string out;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    out += byte >= 0x80 || c == '%' ? fmt::format("%{:02X}", byte) : std::string(1, c);
  }
  return out;
}

std::string unescaped(const std::string& text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    out += text[i] == '%' ? static_cast<char>(std::stoi(text.substr(std::exchange(i, i + 2) + 1, 2), nullptr, 16))
                          : text[i];
  }
  return out;
}

std::string text_at(const json& in, const char* name) {
  return unescaped(in.at(name).get<std::string>());
}
std::int64_t number_at(const json& in, const char* name) {
  if (!in.at(name).is_number_integer()) throw std::invalid_argument(fmt::format("{} isn't an integer", name));
  return in.at(name).get<std::int64_t>();
}
template <typename T>
T cast_at(const json& in, const char* name) {
  return static_cast<T>(number_at(in, name));
}

const json& list_at(const json& in, const char* name) {
  static const json none = json::array();
  return in.contains(name) ? in.at(name) : none;
}

template <typename Texts>
json texts_to_json(const Texts& texts) {
  json out = json::array();
  for (const std::string& one : texts) out.push_back(escaped(one));
  return out;
}

template <typename Texts>
Texts texts_at(const json& in, const char* name) {
  Texts out;
  for (const json& one : list_at(in, name)) out.insert(out.end(), unescaped(one.get<std::string>()));
  return out;
}

json settings_to_json(const std::map<std::string, std::string>& settings) {
  json out = json::object();
  for (const auto& [name, value] : settings) out[escaped(name)] = escaped(value);
  return out;
}

std::map<std::string, std::string> settings_from_json(const json& in) {
  std::map<std::string, std::string> out;
  for (auto at = in.begin(); at != in.end(); ++at) out[unescaped(at.key())] = unescaped(at->get<std::string>());
  return out;
}

json topic_to_json(const saved_topic& topic) {
  json partitions = json::array();
  for (const saved_partition& partition : topic.partitions) {
    json pieces = json::array();
    for (const piece& one : partition.pieces) {
      pieces.push_back({{"key", escaped(one.key)},
                        {"base", one.base.value()},
                        {"end", one.end.value()},
                        {"bytes", one.size_bytes},
                        {"records", one.records},
                        {"max_timestamp_ms", one.max_timestamp_ms},
                        {"crc32c", one.crc}});
    }
    partitions.push_back({{"start", partition.start.value()},
                          {"end", partition.end.value()},
                          {"last_epoch", partition.last_epoch.value()},
                          {"gapless", partition.is_gapless},
                          {"pieces", std::move(pieces)}});
    if (const auto& last = partition.last_batch)
      partitions.back()["last_batch"] = {
          {"base", last->base.value()}, {"end", last->end.value()}, {"crc32c", last->crc}};
  }
  json ancestors = json::array();
  for (const topic_id& id : topic.ancestors) ancestors.push_back(id.to_string());
  return {{"id", topic.id.to_string()},
          {"ancestors", std::move(ancestors)},
          {"replication_factor", topic.replication_factor},
          {"settings", settings_to_json(topic.settings)},
          {"retention", settings_to_json(topic.retention)},
          {"partitions", std::move(partitions)}};
}

saved_topic topic_from_json(const json& in) {
  saved_topic out{.id = topic_id::parse(text_at(in, "id")).value_or(topic_id()),
                  .replication_factor = cast_at<std::int16_t>(in, "replication_factor"),
                  .settings = settings_from_json(in.at("settings")),
                  .retention = settings_from_json(in.at("retention"))};
  for (const json& id : list_at(in, "ancestors"))
    out.ancestors.push_back(topic_id::parse(id.get<std::string>()).value_or(topic_id()));
  for (const json& partition : in.at("partitions")) {
    out.partitions.push_back({.start = offset(number_at(partition, "start")),
                              .end = offset(number_at(partition, "end")),
                              .last_epoch = leader_epoch(cast_at<std::int32_t>(partition, "last_epoch")),
                              .is_gapless = partition.value("gapless", false)});
    if (partition.contains("last_batch")) {
      const json& last = partition.at("last_batch");
      out.partitions.back().last_batch = {.base = offset(number_at(last, "base")),
                                          .end = offset(number_at(last, "end")),
                                          .crc = cast_at<std::uint32_t>(last, "crc32c")};
    }
    for (const json& one : partition.at("pieces")) {
      out.partitions.back().pieces.push_back({.key = text_at(one, "key"),
                                              .base = offset(number_at(one, "base")),
                                              .end = offset(number_at(one, "end")),
                                              .size_bytes = cast_at<std::uint64_t>(one, "bytes"),
                                              .records = cast_at<std::uint64_t>(one, "records"),
                                              .max_timestamp_ms = number_at(one, "max_timestamp_ms"),
                                              .crc = cast_at<std::uint32_t>(one, "crc32c")});
    }
  }
  return out;
}

void add_settings_to_json(const catalog& from, json& to) {
  to["group_settings"] = to["quotas"] = json::array();
  for (const auto& [name, settings] : from.group_settings)
    to["group_settings"].push_back({{"name", escaped(name)}, {"settings", settings_to_json(settings)}});
  for (const auto& [entity, values] : from.quotas) {
    json parts = json::object();
    for (const auto& [type, name] : entity) parts[escaped(type)] = name ? json(escaped(*name)) : json();
    // As text, because JSON has no infinity.
    std::map<std::string, std::string> texts;
    for (const auto& [kind, value] : values) texts[kind] = fmt::format("{}", value);
    to["quotas"].push_back({{"entity", std::move(parts)}, {"values", settings_to_json(texts)}});
  }
  to["topic_rules"] = settings_to_json(from.topic_rules);
  to["topic_defaults"] = settings_to_json(from.topic_defaults);
  to["users"] = settings_to_json(from.users);
  to["left_out"] = texts_to_json(from.left_out);
}

void add_settings_from_json(const json& in, catalog& to) {
  for (const json& one : list_at(in, "group_settings"))
    to.group_settings[text_at(one, "name")] = settings_from_json(one.at("settings"));
  for (const json& one : list_at(in, "quotas")) {
    client::quota_entity entity;
    for (auto at = one.at("entity").begin(); at != one.at("entity").end(); ++at) {
      auto& name = entity[unescaped(at.key())];
      if (!at->is_null()) name = unescaped(at->get<std::string>());
    }
    client::quota_values& values = to.quotas[entity];
    for (const auto& [kind, text] : settings_from_json(one.at("values")))
      values[kind] = std::strtod(text.c_str(), nullptr);
  }
  to.topic_rules = settings_from_json(list_at(in, "topic_rules"));
  to.topic_defaults = settings_from_json(list_at(in, "topic_defaults"));
  to.users = settings_from_json(list_at(in, "users"));
  to.left_out = texts_at<std::vector<std::string>>(in, "left_out");
}

bool is_ordered(const saved_partition& of) {
  offset end{0};
  for (const piece& one : of.pieces) {
    if (one.base < end || one.end < one.base || one.size_bytes > piece_bytes_max) return false;
    end = one.end;
  }
  const auto& last = of.last_batch;
  return of.start >= offset(0) && of.start <= of.end &&
         (!last || (last->base >= offset(0) && last->base < last->end && last->end <= of.end));
}

result<void> check_catalog(const catalog& read) {
  for (const topic_partition& at : partitions_of(read.topics)) {
    if (is_ordered(read.partition(at))) continue;
    return fail(errc::corrupt_message,
                fmt::format("the offsets or sizes of {}-{} are impossible", at.topic, at.partition.value()));
  }
  for (const auto& [name, group] : read.groups) {
    if (std::ranges::all_of(group.topics, [&](const std::string& one) { return read.topics.contains(one); }) &&
        std::ranges::all_of(group.offsets, [&](const auto& one) { return read.has_partition(one.first); })) {
      continue;
    }
    return fail(errc::corrupt_message, fmt::format("the group '{}' names a partition that the backup lacks", name));
  }
  return {};
}

catalog catalog_from_json(const json& in) {
  catalog out{.id = text_at(in, "id"), .began_ms = number_at(in, "began_ms"), .cluster_id = text_at(in, "cluster_id")};
  out.selection = texts_at<std::set<std::string>>(in, "selection");
  out.excluded = texts_at<std::set<std::string>>(in, "excluded");
  add_settings_from_json(in, out);
  for (const json& one : in.at("topics")) out.topics[text_at(one, "name")] = topic_from_json(one);
  for (const json& one : in.at("groups")) {
    saved_group& group = out.groups[text_at(one, "name")];
    group.is_share_group = one.at("share").get<bool>();
    group.topics.merge(texts_at<std::set<std::string>>(one, "topics"));
    for (const json& position : one.at("offsets")) {
      group.topics.insert(text_at(position, "topic"));
      group.offsets[{text_at(position, "topic"), partition_id(cast_at<std::int32_t>(position, "partition"))}] = {
          .offset = offset(number_at(position, "offset")), .metadata = text_at(position, "metadata")};
    }
  }
  for (const json& one : in.at("acls")) {
    out.acls.push_back({.resource = cast_at<client::acl_resource>(one, "resource"),
                        .name = text_at(one, "name"),
                        .pattern = cast_at<client::acl_pattern>(one, "pattern"),
                        .principal = text_at(one, "principal"),
                        .host = text_at(one, "host"),
                        .operation = cast_at<client::acl_operation>(one, "operation"),
                        .permission = cast_at<client::acl_permission>(one, "permission")});
  }
  return out;
}

std::string checksum_line(std::string_view body) {
  return fmt::format("{{\"crc32c\":{}}}\n", bytes::crc32c(as_bytes(body)));
}

}  // namespace

std::string catalog::encode() const {
  json out = {
      {"format", catalog_format}, {"id", escaped(id)}, {"began_ms", began_ms}, {"cluster_id", escaped(cluster_id)}};
  out["topics"] = out["groups"] = out["acls"] = json::array();
  out["selection"] = texts_to_json(selection);
  out["excluded"] = texts_to_json(excluded);
  add_settings_to_json(*this, out);
  for (const auto& [name, topic] : topics) out["topics"].emplace_back(topic_to_json(topic))["name"] = escaped(name);
  for (const auto& [name, group] : groups) {
    json offsets = json::array();
    for (const auto& [at, position] : group.offsets) {
      offsets.push_back({{"topic", escaped(at.topic)},
                         {"partition", at.partition.value()},
                         {"offset", position.offset.value()},
                         {"metadata", escaped(position.metadata)}});
    }
    out["groups"].push_back({{"name", escaped(name)},
                             {"share", group.is_share_group},
                             {"topics", texts_to_json(group.topics)},
                             {"offsets", std::move(offsets)}});
  }
  for (const client::acl_binding& one : acls) {
    out["acls"].push_back({{"resource", static_cast<int>(one.resource)},
                           {"name", escaped(one.name)},
                           {"pattern", static_cast<int>(one.pattern)},
                           {"principal", escaped(one.principal)},
                           {"host", escaped(one.host)},
                           {"operation", static_cast<int>(one.operation)},
                           {"permission", static_cast<int>(one.permission)}});
  }
  const std::string body = out.dump() + "\n";
  return body + checksum_line(body);
}

result<catalog> catalog::decode(std::string_view content) {
  const std::string_view body = content.substr(0, content.find('\n') + 1);
  if (content.substr(body.size()) != checksum_line(body)) return fail(errc::corrupt_message, "its checksum is wrong");
  try {
    const json parsed = json::parse(body);
    if (number_at(parsed, "format") != catalog_format)
      return fail(errc::unsupported_version, "a newer moldau wrote it");
    catalog out = catalog_from_json(parsed);
    MOLDAU_TRY(check_catalog(out));
    return out;
  } catch (const std::exception& why) {
    return fail(errc::corrupt_message, why.what());
  }
}

}  // namespace moldau::backup
