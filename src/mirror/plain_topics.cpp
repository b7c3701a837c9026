#include "mirror/plain_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/nearest.hpp"
#include "config/definition.hpp"
#include "config/schema_validation.hpp"

namespace moldau::mirror {
namespace {

/// By default brokers refuse records that are an hour ahead. Those before Kafka 3.6 don't know these properties, and
/// take any timestamp.
constexpr std::array<std::string_view, 2> timestamp_limits{"message.timestamp.before.max.ms",
                                                           "message.timestamp.after.max.ms"};

/// These would change or refuse the copied records, or belong to the source's brokers.
bool is_left_at_source(std::string_view property) {
  return property.starts_with("message.timestamp.") || property.ends_with(".throttled.replicas") ||
         property == config::mirror_property;
}

result<void> check_creations(const client::outcomes<std::string>& done, errc tolerated) {
  for (const auto& [name, outcome] : done) {
    if (outcome || outcome.error().code == tolerated) continue;
    return fail(outcome.error().code, fmt::format("making '{}': {}", name, outcome.error().message));
  }
  return {};
}

/// Tries again without `timestamp_limits` if the destination doesn't know them.
rt::task<result<void>> create_plain_topics(site& at, std::vector<client::new_topic> topics) {
  MOLDAU_CO_TRY_ASSIGN(auto made, co_await at.wait(at.admin().create_topics(topics)));
  std::erase_if(topics, [&](const client::new_topic& topic) {
    const auto outcome = made.find(topic.name);
    return outcome == made.end() || outcome->second || outcome->second.error().code != errc::invalid_config;
  });
  if (!topics.empty()) {
    for (client::new_topic& topic : topics) {
      for (const std::string_view limit : timestamp_limits) topic.configs.erase(std::string(limit));
    }
    MOLDAU_CO_TRY_ASSIGN(auto again, co_await at.wait(at.admin().create_topics(std::move(topics))));
    for (auto& [name, outcome] : again) made.insert_or_assign(name, std::move(outcome));
  }
  co_return check_creations(client::without_values(made), errc::topic_already_exists);
}

/// The source's topics whose copies lack partitions, each with the number that its copy has.
rt::task<result<std::map<std::string, std::size_t>>> find_short_copies(site& destination, const topic_table& sources,
                                                                       const std::string& prefix) {
  std::vector<std::string> targets;
  for (const auto& [name, topic] : sources) targets.push_back(prefix + name);
  MOLDAU_CO_TRY_ASSIGN(const auto copies,
                       co_await destination.wait(destination.admin().describe_topics(std::move(targets))));
  std::map<std::string, std::size_t> out;
  for (const auto& [name, topic] : sources) {
    const auto& copy = copies.at(prefix + name);
    if (!copy && copy.error().code != errc::unknown_topic_or_partition)
      co_return std::unexpected(destination.named(copy.error()));
    const std::size_t partitions = copy ? copy->partitions.size() : 0;
    if (partitions < topic.partitions) out[name] = partitions;
  }
  co_return out;
}

}  // namespace

std::map<std::string, std::string> properties_of_copy(const std::string& topic,
                                                      const std::vector<client::config_entry>& source,
                                                      const note_sink& note) {
  // The records keep their timestamps, whatever the destination's defaults are.
  std::map<std::string, std::string> out = {{"message.timestamp.type", "CreateTime"}};
  for (const std::string_view limit : timestamp_limits) out.emplace(limit, std::to_string(INT64_MAX));
  for (const client::config_entry& entry : source) {
    // The source's brokers may allow larger records than the destination's.
    if (entry.name == "max.message.bytes" && entry.value && entry.source != client::config_source::default_value)
      out[entry.name] = *entry.value;
    if (entry.source != client::config_source::topic || !entry.value || is_left_at_source(entry.name)) continue;
    if (std::ranges::count(config::schema_validation_definitions(), entry.name, &config::definition::name) > 0) {
      // The destination's registry may lack the schemas, and the topic may have records from before the validation.
      note(fmt::format("the copy of '{}' is created without {}: schema validation could refuse the copied records",
                       topic, entry.name));
    } else if (config::find_topic_definition(entry.name) == nullptr) {
      note(fmt::format("the copy of '{}' is created without {}: Kafka 4 has no such property", topic, entry.name));
    } else {
      out[entry.name] = *entry.value;
    }
  }
  return out;
}

rt::task<result<void>> create_plain_copies(site& source, site& destination, const topic_table& sources,
                                           std::string prefix, std::int16_t replication_factor, note_sink note) {
  if (sources.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(auto short_copies, co_await find_short_copies(destination, sources, prefix));
  std::vector<client::config_resource> missing;
  std::map<std::string, client::new_partitions> growing;
  for (const auto& [name, partitions] : short_copies) {
    const std::size_t wanted = sources.at(name).partitions;
    if (partitions == 0) {
      missing.push_back({.name = name});
    } else {
      growing[prefix + name] = {.total = static_cast<std::int32_t>(wanted)};
      note(fmt::format("'{}{}' grows from {} to {} partitions", prefix, name, partitions, wanted));
    }
  }
  if (!missing.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto described,
                         co_await source.wait_for_all(source.admin().describe_configs(std::move(missing))));
    std::vector<client::new_topic> topics;
    for (const auto& [resource, entries] : described) {
      const topic_facts& original = sources.at(resource.name);
      const auto replicas =
          static_cast<std::int16_t>(std::max<std::size_t>(std::min(original.replicas, destination.broker_count()), 1));
      topics.push_back({.name = prefix + resource.name,
                        .partitions = static_cast<std::int32_t>(original.partitions),
                        .replication_factor = replication_factor != 0 ? replication_factor : replicas,
                        .configs = properties_of_copy(resource.name, *entries, note)});
    }
    MOLDAU_CO_TRY(co_await create_plain_topics(destination, std::move(topics)));
  }
  if (!growing.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto grown,
                         co_await destination.wait(destination.admin().create_partitions(std::move(growing))));
    MOLDAU_CO_TRY(check_creations(grown, errc::none));
  }
  // The controller responds before the brokers know the change.
  client::retry_timer timer(*destination.cluster(), new_topic_timeout_ms);
  while (!short_copies.empty()) {
    MOLDAU_CO_TRY_ASSIGN(short_copies, co_await find_short_copies(destination, sources, prefix));
    if (short_copies.empty()) break;
    if (co_await timer.wait()) continue;
    co_return fail(errc::unknown_topic_or_partition,
                   fmt::format("'{}{}' was created, but the destination's brokers don't know it yet", prefix,
                               short_copies.begin()->first));
  }
  co_return result<void>();
}

rt::task<result<void>> check_named_topics(site& source, const topic_table& sources,
                                          const std::vector<std::string>& named) {
  const auto missing = std::ranges::find_if(named, [&](const std::string& name) { return !sources.contains(name); });
  if (missing == named.end()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto listed, co_await source.wait(source.admin().list_topics()));
  std::vector<std::string_view> known;
  for (const client::listed_topic& one : listed) {
    if (one.name == *missing && (one.is_internal || is_never_mirrored(one.name))) {
      co_return fail(errc::invalid_argument,
                     fmt::format("'{}' is an internal topic of its cluster and can't be copied", one.name));
    }
    known.push_back(one.name);
  }
  const std::string_view near = base::nearest(*missing, known);
  co_return fail(errc::unknown_topic_or_partition,
                 fmt::format("there is no topic '{}' at the source{}", *missing,
                             near.empty() ? "" : fmt::format("; did you mean '{}'?", near)));
}

}  // namespace moldau::mirror
