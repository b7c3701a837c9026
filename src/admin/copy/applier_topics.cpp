#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/applier.hpp"

namespace moldau::copy {
namespace {

client::new_topic to_new_topic(const std::string& name, const topic_changes& changes) {
  MOLDAU_ASSERT(changes.is_new);
  client::new_topic out{.name = name,
                        .partitions = static_cast<std::int32_t>(changes.partitions),
                        .replication_factor = static_cast<std::int16_t>(changes.replicas)};
  for (const client::config_change& one : changes.settings) out.configs[one.name] = one.value;
  return out;
}

/// Removes the settings that may have caused the refusal. False if there are none.
bool drop_refused_settings(client::new_topic& topic, const error& refusal, const note_sink& note) {
  const auto is_tiering = [](const auto& one) {
    return one.first.starts_with("remote.") || one.first.starts_with("local.");
  };
  const std::size_t count = topic.configs.size();
  const auto unknown = find_unknown_setting(refusal, topic.configs);
  if (unknown && std::ranges::count(timestamp_limits, *unknown) == 0) {
    note(fmt::format("'{}' is created without {}: the destination has no such property", topic.name, *unknown));
    topic.configs.erase(*unknown);
  } else if (refusal.code == errc::invalid_config && refusal.message.contains("Tiered") &&
             std::erase_if(topic.configs, is_tiering) > 0) {
    note(fmt::format("'{}' is created without tiering: {}", topic.name, refusal.message));
  } else if (refusal.code == errc::invalid_config) {
    for (const std::string_view limit : timestamp_limits) topic.configs.erase(std::string(limit));
  }
  return topic.configs.size() < count;
}

}  // namespace

rt::task<result<void>> apply_topic(const session& at, std::string name, topic_changes changes, bool validate_only) {
  if (changes.is_new) {
    std::vector<client::new_topic> topic{to_new_topic(name, changes)};
    MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().create_topics(std::move(topic), validate_only)));
    co_return result<void>();
  }
  if (changes.partitions > 0) {
    std::map<std::string, client::new_partitions> totals{
        {name, {.total = static_cast<std::int32_t>(changes.partitions)}}};
    MOLDAU_CO_TRY(co_await at.wait_for_all(at.admin().create_partitions(std::move(totals), validate_only)));
  }
  const client::config_resource resource{.name = std::move(name)};
  co_return co_await apply_settings(at, resource, std::move(changes.settings), validate_only);
}

rt::task<result<std::map<std::string, setting_values>>> create_accepted_topics(
    const session& at, std::map<std::string, topic_changes> planned, note_sink note, bool validate_only) {
  std::map<std::string, client::new_topic> topics;
  std::vector<client::new_topic> left;
  for (const auto& [name, changes] : planned) {
    if (changes.is_new) left.push_back(topics[name] = to_new_topic(name, changes));
  }
  std::map<std::string, setting_values> out;
  while (!left.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto made,
                         co_await at.wait(at.admin().create_topics(std::exchange(left, {}), validate_only)));
    for (const auto& [name, outcome] : made) {
      if (outcome || outcome.error().code == errc::topic_already_exists) {
        out[name] = outcome ? outcome->configs : setting_values();
      } else if (drop_refused_settings(topics.at(name), outcome.error(), note)) {
        left.push_back(topics.at(name));
      } else {
        co_return fail(outcome.error().code, fmt::format("making '{}': {}", name, outcome.error().message));
      }
    }
  }
  co_return out;
}

std::optional<std::string> find_unknown_setting(const error& refusal, const setting_values& asked) {
  std::optional<std::string> out;
  if (refusal.code != errc::invalid_config || !refusal.message.contains("Unknown")) return out;
  // One name may be a part of another.
  for (const auto& [name, value] : asked) {
    if (refusal.message.contains(name) && (!out || name.size() > out->size())) out = name;
  }
  return out;
}

}  // namespace moldau::copy
