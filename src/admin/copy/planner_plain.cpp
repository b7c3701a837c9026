#include "admin/copy/planner_parts.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>

#include "core/config/definition.hpp"
#include "core/config/schema_validation.hpp"

namespace moldau::copy {
namespace {

/// These would change or refuse the copied records, or belong to the source's brokers.
bool is_left_at_source(std::string_view setting) {
  return setting.starts_with("message.timestamp.") || setting.ends_with(".throttled.replicas");
}

/// -1 means for ever.
std::uint64_t parse_retention(const std::string& text) {
  const std::int64_t value = std::strtoll(text.c_str(), nullptr, 10);
  return value < 0 ? UINT64_MAX : static_cast<std::uint64_t>(value);
}

/// The source's values, inherited ones too, of the settings by which a topic with `copy` keeps fewer records. Kafka's
/// defaults stand for the settings that `copy` lacks.
setting_values find_longer_retention(const topic_facts& source, const setting_values& copy) {
  const setting_values defaults{{"cleanup.policy", "delete"},
                                {"retention.ms", "604800000"},
                                {"retention.bytes", "-1"},
                                {"delete.retention.ms", "86400000"},
                                {"min.compaction.lag.ms", "0"}};
  setting_values out;
  for (const auto& [name, fallback] : defaults) {
    if (!source.settings.contains(name)) continue;
    const std::string wanted = source.setting(name);
    const std::string present = copy.contains(name) ? copy.at(name) : fallback;
    const auto is_added = [&](std::string_view word) { return present.contains(word) && !wanted.contains(word); };
    if (name == "cleanup.policy" ? is_added("delete") || is_added("compact")
                                 : parse_retention(present) < parse_retention(wanted))
      out[name] = wanted;
  }
  return out;
}

}  // namespace

std::vector<client::config_change> plan_new_plain_settings(const plan_request& asked, const std::string& topic,
                                                           std::vector<std::string>& reports) {
  const topic_facts& source = asked.source.topics.at(topic);
  // The records keep their timestamps, whatever the destination's defaults are.
  setting_values values{{"message.timestamp.type", "CreateTime"}};
  for (const std::string_view limit : timestamp_limits) values.emplace(limit, std::to_string(INT64_MAX));
  for (const auto& [name, setting] : source.settings) {
    // The source's brokers may allow larger records than the destination's.
    if (name == "max.message.bytes" && !setting.is_default) values[name] = setting.value;
    if (!setting.is_own || is_left_at_source(name)) continue;
    if (std::ranges::count(config::schema_validation_definitions(), name, &config::definition::name) > 0) {
      // The destination's registry may lack the schemas, and the topic may have records from before the validation.
      reports.push_back(fmt::format(
          "the copy of '{}' is created without {}: schema validation could refuse the copied records", topic, name));
    } else if (config::find_topic_definition(name) == nullptr) {
      reports.push_back(
          fmt::format("the copy of '{}' is created without {}: Kafka 4 has no such property", topic, name));
    } else {
      values[name] = setting.value;
    }
  }
  const auto preview = asked.destination.previews.find(asked.name_of_copy(topic));
  if (preview != asked.destination.previews.end()) values.merge(find_longer_retention(source, preview->second));
  std::vector<client::config_change> out;
  for (const auto& [name, value] : values) out.push_back({.name = name, .value = value});
  return out;
}

void check_plain_copy(const plan_request& asked, const std::string& topic, plan& into) {
  const topic_facts& source = asked.source.topics.at(topic);
  const std::string target = asked.name_of_copy(topic);
  const topic_facts& copy = asked.destination.topics.at(target);
  if (copy.partitions < source.partitions) {
    into.reports.push_back(
        fmt::format("'{}' grows from {} to {} partitions", target, copy.partitions, source.partitions));
  }
  if (copy.setting("message.timestamp.type") == "LogAppendTime" && !into.obstacle) {
    into.obstacle = fmt::format(
        "'{}' at the destination would replace the records' timestamps: set its message.timestamp.type to CreateTime",
        target);
  }
  if (copy.settings.empty() || asked.before.copies.contains(target)) return;
  setting_values present;
  for (const auto& [name, setting] : copy.settings) present[name] = setting.value;
  for (const auto& [name, value] : find_longer_retention(source, present)) {
    if (name.starts_with("retention.") && copy.setting("cleanup.policy") == "compact") continue;
    into.reports.push_back(fmt::format("'{}' at the destination may delete records that the source keeps with {}={}",
                                       target, name, value));
  }
}

}  // namespace moldau::copy
