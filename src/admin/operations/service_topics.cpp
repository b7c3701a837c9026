#include "admin/operations/service_topics.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <utility>

#include "admin/operations/setting_effects.hpp"
#include "core/values/json.hpp"

namespace moldau::operations {
namespace {

constexpr std::size_t inspected_records_max = 20;

connect::value json_or_null(std::optional<bytes_view> bytes) {
  return bytes ? values::parse_json(as_text(*bytes)).value_or(connect::value()) : connect::value();
}

bool has_members(const connect::value& object, std::initializer_list<std::string_view> names) {
  return std::ranges::all_of(names, [&](std::string_view name) { return object.find(name) != nullptr; });
}

/// Connect's topics also hold tombstones and small records that prove nothing.
bool has_connect_key(const record_view& record) {
  constexpr std::array<std::string_view, 8> starts = {"connector-",     "task-",    "commit-", "target-state-",
                                                      "tasks-fencing-", "restart-", "logger-", "status-"};
  const std::string_view key = as_text(record.key.value_or(bytes_view()));
  return std::ranges::any_of(starts, [&](std::string_view start) { return key.starts_with(start); });
}

result<std::optional<topic_partition>> first_partition_with_records(client::admin& admin,
                                                                    const client::described_topic& topic) {
  std::map<topic_partition, client::offset_spec> wanted;
  result<std::optional<topic_partition>> otherwise = std::optional<topic_partition>();
  for (const client::described_partition& one : topic.partitions) {
    if (one.leader == no_broker) {
      otherwise = fail(errc::leader_not_available, "a partition has no leader");
    } else {
      wanted[{topic.name, one.id}] = client::offset_spec::latest();
    }
  }
  MOLDAU_TRY_ASSIGN(const auto ends, admin.list_offsets(std::move(wanted)).get());
  for (const auto& [partition, end] : ends) {
    if (!end) otherwise = std::unexpected(end.error());
    if (end && end->offset > offset(0)) return std::optional(partition);
  }
  return otherwise;
}

/// The kind of the first records, if all of them may be a service's.
result<service_record> inspect_first_records(client::consumer_options reader, const topic_partition& partition) {
  const std::chrono::milliseconds timeout(reader.client.api_timeout_ms);
  reader.group_id.reset();
  reader.auto_commit = false;
  reader.allow_auto_create_topics = false;
  reader.offset_reset = client::offset_reset::earliest;
  reader.isolation = client::isolation::read_uncommitted;
  MOLDAU_TRY_ASSIGN(client::consumer consumer, client::consumer::make(std::move(reader)));
  MOLDAU_TRY(consumer.assign(std::vector<topic_partition>{partition}).get());
  service_record out = service_record::none;
  for (std::size_t count = 0; count < inspected_records_max;) {
    MOLDAU_TRY_ASSIGN(const client::polled polled, consumer.poll(timeout).get());
    for (const client::record_batch& batch : polled.batches) {
      for (const record_view& record : batch) {
        if (++count > inspected_records_max) return out;
        const service_record kind = recognise_service_record(record);
        if (kind == service_record::none && !has_connect_key(record)) return service_record::none;
        if (kind != service_record::none) out = kind;
      }
    }
    if (polled.empty() && out == service_record::none)
      return fail(errc::timed_out, "its records didn't arrive in time");
    if (polled.empty() || !polled.ends.empty()) break;
  }
  return out;
}

}  // namespace

service_record recognise_service_record(const record_view& record) {
  using enum service_record;
  const std::string_view key = as_text(record.key.value_or(bytes_view()));
  if (key.starts_with("connector-") || key.starts_with("task-")) {
    const connect::value content = json_or_null(record.value);
    const char* const class_name = key.starts_with("task-") ? "task.class" : "connector.class";
    return has_members(content["properties"], {class_name}) ? connect_config : none;
  }
  if (key == "session-key")
    return has_members(json_or_null(record.value), {"key", "algorithm"}) ? connect_config : none;
  if (key.starts_with("status-connector-") || key.starts_with("status-task-")) {
    const connect::value content = json_or_null(record.value);
    if (!has_members(content, {"state", "worker_id", "generation"})) return none;
    return content["trace"].is_null() ? connect_status : connect_trace;
  }
  if (key.contains(R"("keytype")")) return has_members(json_or_null(record.key), {"keytype", "magic"}) ? schema : none;
  if (!key.starts_with(R"([")") || !key.ends_with("}]")) return none;
  const connect::value parts = json_or_null(record.key);
  return parts.items().size() == 2 && (!record.value || as_text(*record.value).starts_with('{')) ? connect_offset
                                                                                                 : none;
}

std::vector<client::config_entry> try_topic_settings(client::admin& admin, const std::string& topic) {
  const client::config_resource resource{.type = client::resource_type::topic, .name = topic};
  auto described = admin.describe_configs({resource}).get();
  if (!described || !described->contains(resource)) return {};
  return std::move(described->at(resource)).value_or(std::vector<client::config_entry>());
}

result<service_record> inspect_topic(client::admin& admin, client::consumer_options reader,
                                     const client::described_topic& topic) {
  MOLDAU_TRY_ASSIGN(const auto partition, first_partition_with_records(admin, topic));
  return partition ? inspect_first_records(std::move(reader), *partition) : service_record::none;
}

std::optional<std::string> describe_service_topic(client::admin& admin, client::consumer_options reader,
                                                  const client::described_topic& topic,
                                                  const std::vector<client::config_entry>& settings) {
  if (topic.is_internal) return "This topic is internal, and the cluster needs it as it is.";
  service_record kind = topic.name == "_schemas" ? service_record::schema : service_record::none;
  if (kind == service_record::none && may_be_compacted(settings)) {
    kind = inspect_topic(admin, std::move(reader), topic).value_or(service_record::none);
  }
  switch (kind) {
    case service_record::none:
      return std::nullopt;
    case service_record::schema:
      return "This topic holds the registry's schemas, without which records can't be decoded.";
    case service_record::connect_config:
      return "This topic holds the configurations of Connect's connectors.";
    case service_record::connect_offset:
      return "This topic holds the offsets of Connect's sources, without which they repeat or skip records.";
    default:
      return "This topic holds the status of Connect's connectors.";
  }
}

}  // namespace moldau::operations
