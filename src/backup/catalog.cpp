#include "backup/catalog.hpp"

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <utility>

#include "bytes/crc32c.hpp"

namespace moldau::backup {
namespace {

using nlohmann::json;

constexpr int catalog_format = 1;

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
  return in.at(name).get<std::int64_t>();
}
template <typename T>
T cast_at(const json& in, const char* name) {
  return static_cast<T>(number_at(in, name));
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
      pieces.push_back({{"key", one.key},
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
                          {"pieces", std::move(pieces)}});
  }
  return {{"id", topic.id.to_string()},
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
  for (const json& partition : in.at("partitions")) {
    out.partitions.push_back({.start = offset(number_at(partition, "start")),
                              .end = offset(number_at(partition, "end")),
                              .last_epoch = leader_epoch(cast_at<std::int32_t>(partition, "last_epoch"))});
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

catalog catalog_from_json(const json& in) {
  catalog out{.id = text_at(in, "id"), .began_ms = number_at(in, "began_ms"), .cluster_id = text_at(in, "cluster_id")};
  for (const json& one : in.at("selection")) out.selection.insert(unescaped(one.get<std::string>()));
  for (const json& one : in.at("topics")) out.topics[text_at(one, "name")] = topic_from_json(one);
  for (const json& one : in.at("groups")) {
    saved_group& group = out.groups[text_at(one, "name")];
    group.is_share_group = one.at("share").get<bool>();
    for (const json& position : one.at("offsets")) {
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
  json out = {{"format", catalog_format}, {"id", id}, {"began_ms", began_ms}, {"cluster_id", escaped(cluster_id)}};
  out["topics"] = out["groups"] = out["acls"] = out["selection"] = json::array();
  for (const std::string& name : selection) out["selection"].push_back(escaped(name));
  for (const auto& [name, topic] : topics) out["topics"].emplace_back(topic_to_json(topic))["name"] = escaped(name);
  for (const auto& [name, group] : groups) {
    json offsets = json::array();
    for (const auto& [at, position] : group.offsets) {
      offsets.push_back({{"topic", escaped(at.topic)},
                         {"partition", at.partition.value()},
                         {"offset", position.offset.value()},
                         {"metadata", escaped(position.metadata)}});
    }
    out["groups"].push_back(
        {{"name", escaped(name)}, {"share", group.is_share_group}, {"offsets", std::move(offsets)}});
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
    return catalog_from_json(parsed);
  } catch (const std::exception& why) {
    return fail(errc::corrupt_message, why.what());
  }
}

std::vector<piece> catalog::pieces() const {
  std::vector<piece> out;
  for (const auto& [name, topic] : topics) {
    for (const saved_partition& one : topic.partitions) out.insert(out.end(), one.pieces.begin(), one.pieces.end());
  }
  return out;
}

}  // namespace moldau::backup
