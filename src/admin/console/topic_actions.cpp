#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <utility>

#include "admin/console/actions.hpp"
#include "admin/console/sample.hpp"
#include "admin/operations/record_counts.hpp"
#include "admin/operations/service_topics.hpp"
#include "admin/operations/setting_effects.hpp"
#include "admin/operations/units.hpp"

namespace moldau::console {
namespace {

/// The topic of a destructive change. Its id must be the previewed one, or the preview told of other records.
result<client::described_topic> confirmed_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(client::described_topic topic, describe_named_topic(in.admin, given, "name"));
  MOLDAU_TRY(require_confirmation(given, topic.name));
  MOLDAU_TRY_ASSIGN(const std::string id, given.text("id"));
  if (id != topic.id.to_string()) {
    return fail(errc::already_exists, fmt::format("The topic '{}' was created again since the preview.", topic.name));
  }
  MOLDAU_TRY(check_ordinary_topic(in, topic, operations::try_topic_settings(in.admin, topic.name)));
  return topic;
}

result<json> preview_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(in.admin, given, "name"));
  const auto offsets_at = [&](client::offset_spec when) {
    std::map<topic_partition, client::offset_spec> wanted;
    for (const client::described_partition& one : topic.partitions) {
      if (one.leader != no_broker) wanted[{topic.name, one.id}] = when;
    }
    return in.admin.list_offsets(std::move(wanted)).get();
  };
  MOLDAU_TRY_ASSIGN(const auto starts, offsets_at(client::offset_spec::earliest()));
  MOLDAU_TRY_ASSIGN(const auto ends, offsets_at(client::offset_spec::latest()));
  std::vector<operations::record_range> ranges;
  json rows = json::array();
  for (const client::described_partition& one : topic.partitions) {
    const auto start = starts.find({topic.name, one.id});
    const auto end = ends.find({topic.name, one.id});
    if (start == starts.end() || end == ends.end() || !start->second || !end->second) continue;
    ranges.push_back({end->first, start->second->offset.value(), end->second->offset.value()});
    rows.push_back({{"partition", one.id.value()}, {"offset", exact(end->second->offset.value())}});
  }
  operations::gap_finder gaps(in.settings.consumer);
  gaps.update(in.admin, ranges);
  count records = ranges.size() == topic.partitions.size() ? count(0) : std::nullopt;
  for (const operations::record_range& one : ranges)
    records = sum(records, operations::count_records(one.first, one.end, gaps.of(one.partition).get()));
  return json{{"id", topic.id.to_string()},
              {"partitions", topic.partitions.size()},
              {"records", or_null(records)},
              {"ends", std::move(rows)}};
}

result<json> create_topic(const action_context& in, const parameters& given) {
  client::new_topic topic;
  MOLDAU_TRY_ASSIGN(topic.name, given.text("name"));
  MOLDAU_TRY_ASSIGN(const std::int64_t partitions, given.number("partitions", 1, INT32_MAX, -1));
  MOLDAU_TRY_ASSIGN(const std::int64_t replicas, given.number("replication_factor", 1, INT16_MAX, -1));
  topic.partitions = static_cast<std::int32_t>(partitions);
  topic.replication_factor = static_cast<std::int16_t>(replicas);
  topic.configs = given.config().value_or(connector_config());
  operations::convert_units(topic.configs);
  MOLDAU_TRY(require_all(in.admin.create_topics({std::move(topic)}).get()));
  return json::object();
}

/// Changes only the named settings, so other people's changes to the rest stay.
result<json> configure_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const std::string name, given.text("name"));
  std::vector<client::config_change> changes;
  connector_config typed = given.config().value_or(connector_config());
  operations::convert_units(typed);
  for (const auto& [setting, value] : typed) changes.push_back({.name = setting, .value = value});
  MOLDAU_TRY_ASSIGN(const std::vector<std::string> to_reset, given.texts("reset"));
  for (const std::string& setting : to_reset) {
    changes.push_back({.name = setting, .what = client::config_change::operation::remove});
  }
  if (changes.empty()) return fail(errc::invalid_argument, "No setting is changed.");
  const client::config_resource topic{.type = client::resource_type::topic, .name = name};
  const std::vector<client::config_entry> settings = operations::try_topic_settings(in.admin, name);
  const sentences losses = operations::describe_losses(settings, changes);
  // Connect and the registry need compaction, even where another policy would delete nothing.
  if (!losses.empty() || std::ranges::count(changes, "cleanup.policy", &client::config_change::name) > 0) {
    MOLDAU_TRY_ASSIGN(const client::described_topic described, describe_named_topic(in.admin, given, "name"));
    MOLDAU_TRY(check_ordinary_topic(in, described, settings));
  }
  if (!losses.empty()) MOLDAU_TRY(confirm_losses(given, name, fmt::format("{}", fmt::join(losses, " "))));
  MOLDAU_TRY(require_all(in.admin.alter_configs({{topic, std::move(changes)}}).get()));
  return json::object();
}

result<json> grow_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, describe_named_topic(in.admin, given, "name"));
  MOLDAU_TRY(require_confirmation(given, topic.name));
  MOLDAU_TRY_ASSIGN(const std::int64_t total, given.number("partitions", 1, INT32_MAX));
  MOLDAU_TRY(check_ordinary_topic(in, topic, operations::try_topic_settings(in.admin, topic.name)));
  MOLDAU_TRY(
      require_all(in.admin.create_partitions({{topic.name, {.total = static_cast<std::int32_t>(total)}}}).get()));
  return json::object();
}

/// Deletes up to the previewed ends, so records that have arrived since stay.
result<json> empty_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, confirmed_topic(in, given));
  MOLDAU_TRY_ASSIGN(const std::vector<parameters> rows, given.rows("ends", {"partition", "offset"}));
  std::map<topic_partition, offset> ends;
  for (const parameters& row : rows) {
    MOLDAU_TRY_ASSIGN(const std::int64_t partition, row.number("partition", 0, std::ssize(topic.partitions) - 1));
    MOLDAU_TRY_ASSIGN(const std::int64_t end, row.number("offset", 0, INT64_MAX));
    ends[{topic.name, partition_id(static_cast<std::int32_t>(partition))}] = offset(end);
  }
  if (ends.size() != topic.partitions.size()) {
    return fail(errc::already_exists, "The preview lacks a partition: it is offline, or was added since.");
  }
  const auto done = require_all(in.admin.delete_records(std::move(ends)).get());
  if (!done && done.error().code == errc::policy_violation) {
    return fail(errc::policy_violation, "Only a topic whose cleanup.policy includes 'delete' can be emptied.");
  }
  MOLDAU_TRY(done);
  return json::object();
}

result<json> delete_topic(const action_context& in, const parameters& given) {
  MOLDAU_TRY_ASSIGN(const client::described_topic topic, confirmed_topic(in, given));
  MOLDAU_TRY(topic.id == topic_id() ? require_all(in.admin.delete_topics({topic.name}).get())
                                    : require_all(in.admin.delete_topics_by_id({topic.id}).get()));
  return json::object();
}

}  // namespace

std::vector<action> topic_actions() {
  return {{"topic/preview", false, {"name"}, {}, &preview_topic},
          {"topic/create", true, {"name", "partitions", "replication_factor", "config"}, {}, &create_topic},
          {"topic/configure", true, {"name", "config", "reset[]", "confirm"}, {}, &configure_topic},
          {"topic/grow", true, {"name", "partitions", "confirm"}, {}, &grow_topic},
          {"topic/empty", true, {"name", "id", "ends[]", "confirm"}, {}, &empty_topic},
          {"topic/delete", true, {"name", "id", "confirm"}, {}, &delete_topic}};
}

}  // namespace moldau::console
