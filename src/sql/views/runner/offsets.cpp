#include "sql/views/runner/offsets.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <nlohmann/json.hpp>

#include "moldau/connect/config.hpp"

namespace moldau::views {
namespace {

std::unexpected<error> unreadable(const std::string& subject, const error& why) {
  return fail(why.code,
              fmt::format("{} can't be read: {}", subject, why.message.empty() ? name(why.code) : why.message));
}

}  // namespace

result<std::optional<client::described_topic>> describe_topic(client::admin& admin, const std::string& name) {
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_topics({name}).get());
  const auto& topic = described.at(name);
  if (topic) return *topic;
  if (topic.error().code == errc::unknown_topic_or_partition) return std::nullopt;
  return unreadable(fmt::format("the topic '{}'", name), topic.error());
}

std::vector<topic_partition> list_partitions(const client::described_topic& topic) {
  std::vector<topic_partition> out;
  for (const client::described_partition& partition : topic.partitions) out.push_back({topic.name, partition.id});
  return out;
}

result<positions> list_offsets(client::admin& admin, const std::vector<topic_partition>& partitions,
                               client::offset_spec which, client::isolation isolation) {
  positions out;
  if (partitions.empty()) return out;
  std::map<topic_partition, client::offset_spec> wanted;
  for (const topic_partition& partition : partitions) wanted.emplace(partition, which);
  MOLDAU_TRY_ASSIGN(const auto listed, admin.list_offsets(std::move(wanted), isolation).get());
  for (const auto& [partition, found] : listed) {
    if (!found) return unreadable(sql::describe_partition(partition), found.error());
    out[partition] = found->offset;
  }
  return out;
}

result<positions> list_offsets_at(client::admin& admin, const std::vector<topic_partition>& partitions,
                                  std::int64_t time_ms) {
  constexpr auto committed = client::isolation::read_committed;
  MOLDAU_TRY_ASSIGN(positions out, list_offsets(admin, partitions, client::offset_spec::latest(), committed));
  MOLDAU_TRY_ASSIGN(const positions found,
                    list_offsets(admin, partitions, {std::max<std::int64_t>(0, time_ms)}, committed));
  for (const auto& [partition, at] : found) {
    if (at != no_offset) out[partition] = at;
  }
  return out;
}

result<sql::offset_range> list_range(client::admin& admin, const topic_partition& partition) {
  constexpr auto all = client::isolation::read_uncommitted;
  MOLDAU_TRY_ASSIGN(const positions begins, list_offsets(admin, {partition}, client::offset_spec::earliest(), all));
  MOLDAU_TRY_ASSIGN(const positions ends, list_offsets(admin, {partition}, client::offset_spec::latest(), all));
  return sql::offset_range{partition, begins.at(partition), ends.at(partition)};
}

result<std::map<std::string, std::string>> read_topic_configs(client::admin& admin, const std::string& name) {
  const client::config_resource resource{.name = name};
  MOLDAU_TRY_ASSIGN(const auto described, admin.describe_configs({resource}).get());
  const auto& entries = described.at(resource);
  std::map<std::string, std::string> out;
  if (!entries && entries.error().code == errc::topic_authorization_failed) return out;
  if (!entries) return unreadable(fmt::format("the configuration of '{}'", name), entries.error());
  for (const client::config_entry& entry : *entries) out[entry.name] = entry.value.value_or("");
  return out;
}

std::optional<std::int64_t> tombstone_retention_ms(const std::map<std::string, std::string>& configs) {
  constexpr std::int64_t default_ms = 86'400'000;
  if (configs.empty()) return default_ms;
  if (!configs.at("cleanup.policy").contains("compact")) return std::nullopt;
  return connect::detail::parse<std::int64_t>(configs.at("delete.retention.ms")).value_or(default_ms);
}

nlohmann::json write_positions(const positions& from) {
  auto out = nlohmann::json::object();
  for (const auto& [partition, at] : from) out[partition.topic][partition.partition.value()] = at.value();
  return out;
}

positions read_positions(const nlohmann::json& from) {
  positions out;
  for (const auto& [topic, offsets] : from.items()) {
    for (std::int32_t i = 0; i < std::ssize(offsets); ++i)
      out[{topic, partition_id(i)}] = offset(offsets.at(i).get<std::int64_t>());
  }
  return out;
}

offset position_in(const positions& all, const topic_partition& partition) {
  const auto found = all.find(partition);
  return found == all.end() ? offset(0) : found->second;
}

std::int64_t count_lag(const positions& read, const positions& ends) {
  std::int64_t lag = 0;
  for (const auto& [partition, end] : ends) {
    const auto found = read.find(partition);
    lag += std::max<std::int64_t>(0, end - (found == read.end() ? offset(0) : found->second));
  }
  return lag;
}

}  // namespace moldau::views
