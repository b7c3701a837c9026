#include "mirror/plain/plain_topics.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstdlib>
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

/// Tries again without each property that the destination doesn't know. Returns the topics that would be created, or
/// were.
rt::task<result<std::map<std::string, client::created_topic>>> create_plain_topics(
    site& at, std::map<std::string, client::new_topic>& topics, bool validate_only, const note_sink& note) {
  std::map<std::string, client::created_topic> out;
  const auto is_tiering = [](const auto& one) {
    return one.first.starts_with("remote.") || one.first.starts_with("local.");
  };
  std::vector<client::new_topic> left;
  for (const auto& [name, topic] : topics) left.push_back(topic);
  while (!left.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto made,
                         co_await at.wait(at.admin().create_topics(std::exchange(left, {}), validate_only)));
    for (const auto& [name, outcome] : made) {
      if (outcome) out[name] = *outcome;
      if (outcome || outcome.error().code == errc::topic_already_exists) continue;
      topic_properties& asked = topics.at(name).configs;
      const std::size_t count = asked.size();
      const auto unknown = find_unknown_property(outcome.error(), asked);
      if (unknown && std::ranges::count(timestamp_limits, *unknown) == 0) {
        note(fmt::format("'{}' is created without {}: the destination has no such property", name, *unknown));
        asked.erase(*unknown);
      } else if (outcome.error().code == errc::invalid_config && outcome.error().message.contains("Tiered") &&
                 std::erase_if(asked, is_tiering) > 0) {
        note(fmt::format("'{}' is created without tiering: {}", name, outcome.error().message));
      } else if (outcome.error().code == errc::invalid_config) {
        for (const std::string_view limit : timestamp_limits) asked.erase(std::string(limit));
      }
      if (asked.size() == count)
        co_return fail(outcome.error().code, fmt::format("making '{}': {}", name, outcome.error().message));
      left.push_back(topics.at(name));
    }
  }
  co_return out;
}

/// -1 means for ever.
std::uint64_t parse_retention(const std::string& text) {
  const std::int64_t value = std::strtoll(text.c_str(), nullptr, 10);
  return value < 0 ? UINT64_MAX : static_cast<std::uint64_t>(value);
}

topic_properties values_of(const std::vector<client::config_entry>& entries) {
  topic_properties out;
  for (const client::config_entry& one : entries) {
    if (one.value) out[one.name] = *one.value;
  }
  return out;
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

topic_properties find_longer_retention(const std::vector<client::config_entry>& source, const topic_properties& copy) {
  topic_properties defaults{{"cleanup.policy", "delete"},
                            {"retention.ms", "604800000"},
                            {"retention.bytes", "-1"},
                            {"delete.retention.ms", "86400000"},
                            {"min.compaction.lag.ms", "0"}};
  topic_properties out;
  for (const auto& [name, wanted] : values_of(source)) {
    if (!defaults.contains(name)) continue;
    const std::string& present = copy.contains(name) ? copy.at(name) : defaults.at(name);
    const auto is_added = [&, &policy = wanted](std::string_view word) {
      return present.contains(word) && !policy.contains(word);
    };
    if (name == "cleanup.policy" ? is_added("delete") || is_added("compact")
                                 : parse_retention(present) < parse_retention(wanted))
      out[name] = wanted;
  }
  return out;
}

std::optional<std::string> find_unknown_property(const error& refusal, const topic_properties& asked) {
  std::optional<std::string> out;
  if (refusal.code != errc::invalid_config || !refusal.message.contains("Unknown")) return out;
  // One name may be a part of another.
  for (const auto& [name, value] : asked) {
    if (refusal.message.contains(name) && (!out || name.size() > out->size())) out = name;
  }
  return out;
}

rt::task<result<topic_table>> plain_copies::describe_copies(const topic_table& sources) {
  std::vector<std::string> targets;
  for (const auto& [name, topic] : sources) targets.push_back(prefix_ + name);
  MOLDAU_CO_TRY_ASSIGN(const auto copies,
                       co_await destination_.wait(destination_.admin().describe_topics(std::move(targets))));
  topic_table out;
  for (const auto& [name, topic] : sources) {
    const auto& copy = copies.at(prefix_ + name);
    if (!copy && copy.error().code != errc::unknown_topic_or_partition)
      co_return std::unexpected(destination_.named(copy.error()));
    out[name] = copy ? topic_facts{.id = copy->id, .partitions = copy->partitions.size()} : topic_facts();
  }
  co_return out;
}

rt::task<result<void>> plain_copies::check_not_deleted(std::string name, topic_facts copy) {
  const std::string target = prefix_ + name;
  if (copy.partitions > 0 && !are_different_topics(copy.id, ids_[target])) co_return result<void>();
  if (copy.partitions == 0) {
    // A broker with outdated metadata may not know the topic, but the controller does.
    std::vector<client::new_topic> probe{{.name = target, .partitions = 1, .replication_factor = 1}};
    MOLDAU_CO_TRY_ASSIGN(const auto made,
                         co_await destination_.wait(destination_.admin().create_topics(std::move(probe), true)));
    const auto& outcome = made.at(target);
    if (!outcome && (outcome.error().code == errc::topic_already_exists || client::may_retry(outcome.error().code)))
      co_return fail(errc::leader_not_available, fmt::format("a broker of the destination doesn't know '{}'", target));
  }
  co_return fail(errc::not_found,
                 fmt::format("the destination has deleted '{}'. The next run copies it again", target));
}

rt::task<result<void>> plain_copies::create(const topic_table& sources, std::vector<client::config_resource> missing) {
  MOLDAU_CO_TRY_ASSIGN(const auto described,
                       co_await source_.wait_for_all(source_.admin().describe_configs(std::move(missing))));
  std::map<std::string, client::new_topic> topics;
  for (const auto& [resource, entries] : described) {
    const topic_facts& original = sources.at(resource.name);
    const auto replicas =
        static_cast<std::int16_t>(std::max<std::size_t>(std::min(original.replicas, destination_.broker_count()), 1));
    topics[prefix_ + resource.name] = {.name = prefix_ + resource.name,
                                       .partitions = static_cast<std::int32_t>(original.partitions),
                                       .replication_factor = replication_factor_ != 0 ? replication_factor_ : replicas,
                                       .configs = properties_of_copy(resource.name, *entries, note_)};
  }
  // The response has the defaults that a copy would inherit.
  MOLDAU_CO_TRY_ASSIGN(auto previews, co_await create_plain_topics(destination_, topics, true, note_));
  for (const auto& [resource, entries] : described) {
    const std::string target = prefix_ + resource.name;
    topics.at(target).configs.merge(find_longer_retention(*entries, previews[target].configs));
  }
  MOLDAU_CO_TRY(co_await create_plain_topics(destination_, topics, false, note_));
  co_return result<void>();
}

rt::task<result<void>> plain_copies::check_settings(const topic_table& copies, const std::set<std::string>& followed) {
  std::vector<client::config_resource> resources;
  for (const auto& [name, copy] : copies) {
    if (copy.partitions > 0 && !undescribable_.contains(name)) resources.push_back({.name = prefix_ + name});
  }
  if (resources.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto described,
                       co_await destination_.wait(destination_.admin().describe_configs(std::move(resources))));
  std::map<std::string, topic_properties> adopted;
  std::vector<client::config_resource> originals;
  for (const auto& [resource, entries] : described) {
    const std::string name = resource.name.substr(prefix_.size());
    if (!entries && entries.error().code == errc::topic_authorization_failed) {
      undescribable_.insert(name);
      note_(fmt::format(
          "without DescribeConfigs on '{}' at the destination, its timestamp type and retention aren't checked",
          resource.name));
    }
    if (!entries) continue;
    topic_properties values = values_of(*entries);
    if (values["message.timestamp.type"] == "LogAppendTime") {
      co_return fail(errc::invalid_config,
                     fmt::format("'{}' at the destination would replace the records' timestamps: set its "
                                 "message.timestamp.type to CreateTime",
                                 resource.name));
    }
    if (followed.contains(name)) continue;
    adopted[name] = std::move(values);
    originals.push_back({.name = name});
  }
  if (originals.empty()) co_return result<void>();
  MOLDAU_CO_TRY_ASSIGN(const auto at_source,
                       co_await source_.wait(source_.admin().describe_configs(std::move(originals))));
  for (const auto& [resource, entries] : at_source) {
    if (!entries) continue;
    for (const auto& [property, value] : find_longer_retention(*entries, adopted.at(resource.name))) {
      if (property.starts_with("retention.") && adopted.at(resource.name)["cleanup.policy"] == "compact") continue;
      note_(fmt::format("'{}{}' at the destination may delete records that the source keeps with {}={}", prefix_,
                        resource.name, property, value));
    }
  }
  co_return result<void>();
}

rt::task<result<copy_ids>> plain_copies::prepare(const topic_table& sources, std::set<std::string> followed) {
  if (sources.empty()) co_return copy_ids();
  MOLDAU_CO_TRY_ASSIGN(topic_table copies, co_await describe_copies(sources));
  for (const auto& [name, copy] : copies) {
    if (followed.contains(name)) MOLDAU_CO_TRY(co_await check_not_deleted(name, copy));
  }
  MOLDAU_CO_TRY(co_await check_settings(copies, followed));
  std::vector<client::config_resource> missing;
  std::map<std::string, client::new_partitions> growing;
  for (const auto& [name, copy] : copies) {
    const std::size_t wanted = sources.at(name).partitions;
    if (copy.partitions == 0) {
      missing.push_back({.name = name});
    } else if (copy.partitions < wanted) {
      growing[prefix_ + name] = {.total = static_cast<std::int32_t>(wanted)};
      note_(fmt::format("'{}{}' grows from {} to {} partitions", prefix_, name, copy.partitions, wanted));
    }
  }
  if (!missing.empty()) MOLDAU_CO_TRY(co_await create(sources, std::move(missing)));
  if (!growing.empty()) {
    MOLDAU_CO_TRY_ASSIGN(const auto grown,
                         co_await destination_.wait(destination_.admin().create_partitions(std::move(growing))));
    for (const auto& [name, outcome] : grown) {
      if (!outcome) co_return fail(outcome.error().code, fmt::format("making '{}': {}", name, outcome.error().message));
    }
  }
  // The controller responds before the brokers know the change.
  client::retry_timer timer(*destination_.cluster(), new_topic_timeout_ms);
  const auto is_short = [&](const auto& copy) { return copy.second.partitions < sources.at(copy.first).partitions; };
  while (std::ranges::any_of(copies, is_short)) {
    MOLDAU_CO_TRY_ASSIGN(copies, co_await describe_copies(sources));
    const auto left = std::ranges::find_if(copies, is_short);
    if (left == copies.end()) break;
    if (co_await timer.wait()) continue;
    co_return fail(
        errc::unknown_topic_or_partition,
        fmt::format("'{}{}' was created, but the destination's brokers don't know it yet", prefix_, left->first));
  }
  for (const auto& [name, copy] : copies) {
    if (!followed.contains(name)) ids_[prefix_ + name] = copy.id;
  }
  co_return ids_;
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
