#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <set>

#include "cli/io/io_clock.hpp"
#include "cli/io/io_progress.hpp"
#include "cli/mirror/mirror.hpp"
#include "cli/parser/suggest.hpp"
#include "config/definition.hpp"
#include "config/mirror_marker.hpp"
#include "config/schema_validation.hpp"

namespace moldau::cli::mirroring {

namespace {

/// What a copy is made with so that it takes all times that the source has. Brokers refuse records that are an hour
/// ahead by default. Those of before Kafka 3.6 don't know these properties and take any time.
constexpr std::string_view time_limits[] = {"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"};

/// Properties that a copy doesn't take over: they would change or refuse what is copied, or belong to the brokers.
bool stays_behind(std::string_view property) {
  return property == "message.timestamp.type" || property == "message.timestamp.before.max.ms" ||
         property == "message.timestamp.after.max.ms" || property == "message.timestamp.difference.max.ms" ||
         property == "leader.replication.throttled.replicas" || property == "follower.replication.throttled.replicas" ||
         property == config::mirror_property;
}

result<std::vector<data::java_pattern>> compiled(const std::vector<std::string>& patterns) {
  std::vector<data::java_pattern> out;
  for (const std::string& pattern : patterns) {
    MOLDAU_TRY_ASSIGN(out.emplace_back(), data::java_pattern::compile(pattern));
  }
  return out;
}

result<bool> any_matches(const std::vector<data::java_pattern>& patterns, const std::string& name) {
  for (const data::java_pattern& pattern : patterns) {
    MOLDAU_TRY_ASSIGN(const bool is_match, pattern.matches(name));
    if (is_match) return true;
  }
  return false;
}

result<std::map<std::string, std::string>> own_configs(client::admin& of, const std::string& topic) {
  const client::config_resource resource{client::resource_type::topic, topic};
  MOLDAU_TRY_ASSIGN(const auto described, of.describe_configs({resource}).get());
  MOLDAU_TRY_ASSIGN(const auto entries, described.at(resource));
  return properties_of_copy(topic, entries);
}

/// Makes topics; again without `time_limits` where the destination doesn't know them.
result<client::outcomes<std::string, client::created_topic>> make_topics(client::admin& at,
                                                                         std::vector<client::new_topic> topics) {
  MOLDAU_TRY_ASSIGN(auto made, at.create_topics(topics).get());
  std::erase_if(topics, [&](const client::new_topic& topic) {
    const auto outcome = made.find(topic.name);
    return outcome == made.end() || outcome->second || outcome->second.error().code != errc::invalid_config;
  });
  if (topics.empty()) return made;
  for (client::new_topic& topic : topics) {
    for (const std::string_view limit : time_limits) topic.configs.erase(std::string(limit));
  }
  MOLDAU_TRY_ASSIGN(auto again, at.create_topics(std::move(topics)).get());
  for (auto& [name, outcome] : again) made.insert_or_assign(name, std::move(outcome));
  return made;
}

/// A cluster answers that it has made a topic or partitions a moment before its brokers know them.
result<void> wait_until_known(client::admin& at, const std::vector<std::string>& targets,
                              const std::vector<copied_topic>& topics) {
  const std::int64_t until = io::steady_ns() + new_topic_time.count();
  while (true) {
    MOLDAU_TRY_ASSIGN(const auto there, at.describe_topics(targets).get());
    const auto late = std::ranges::find_if(topics, [&](const copied_topic& topic) {
      const auto& found = there.at(topic.target);
      return !found || found->partitions.size() < topic.partitions;
    });
    if (late == topics.end()) return {};
    if (io::steady_ns() >= until) {
      return fail(errc::unknown_topic_or_partition,
                  fmt::format("'{}' was created, but the destination's brokers don't know it yet", late->target));
    }
    io::sleep_until_ns(io::steady_ns() + 20'000'000);
  }
}

}  // namespace

std::map<std::string, std::string> properties_of_copy(const std::string& topic,
                                                      const std::vector<client::config_entry>& source) {
  // The records bring their times, whatever the destination's brokers do by default.
  std::map<std::string, std::string> out = {{"message.timestamp.type", "CreateTime"}};
  for (const std::string_view limit : time_limits) out.emplace(limit, std::to_string(INT64_MAX));
  for (const client::config_entry& entry : source) {
    // The source's brokers may take larger records by their own properties than the destination's.
    if (entry.name == "max.message.bytes" && entry.value && entry.source != client::config_source::default_value) {
      out[entry.name] = *entry.value;
    }
    if (entry.source != client::config_source::topic || !entry.value || stays_behind(entry.name)) continue;
    // The destination's registry may lack the schemas, and the topic may have records from before the validation.
    if (std::ranges::count(config::schema_validation_definitions(), entry.name, &config::definition::name) > 0) {
      io::note(fmt::format("the copy of '{}' is created without {}: schema validation could refuse the copied records",
                           topic, entry.name));
      continue;
    }
    // Such as message.format.version, which topics of older clusters still have: brokers refuse what they don't know.
    if (config::find_topic_definition(entry.name) == nullptr) {
      io::note(fmt::format("the copy of '{}' is created without {}: Kafka 4 has no such property", topic, entry.name));
      continue;
    }
    out[entry.name] = *entry.value;
  }
  return out;
}

result<std::set<std::string>> compacted_topics(client::admin& of, const std::set<std::string>& topics) {
  std::vector<client::config_resource> resources;
  for (const std::string& topic : topics) resources.push_back({client::resource_type::topic, topic});
  MOLDAU_TRY_ASSIGN(const auto described, of.describe_configs(std::move(resources)).get());
  std::set<std::string> out;
  for (const auto& [resource, entries] : described) {
    if (!entries) return std::unexpected(entries.error());
    for (const client::config_entry& entry : *entries) {
      if (entry.name == "cleanup.policy" && entry.value && entry.value->contains("compact")) out.insert(resource.name);
    }
  }
  return out;
}

result<side> side::connect(client::consumer_options reader) {
  client::client_options options = reader.client;
  note_silence(options, options.api_timeout_ms);
  MOLDAU_TRY_ASSIGN(auto admin, client::admin::make(std::move(options)));
  auto about = admin.describe_cluster().get();
  if (!about) {
    return fail(about.error().code,
                fmt::format("{}: {}", fmt::join(reader.client.bootstrap_servers, ","), about.error().message));
  }
  return side{
      .reader = std::move(reader), .admin = std::move(admin), .cluster_id = about->id, .brokers = about->nodes.size()};
}

result<selection> selection::make(const mirror_arguments& told) {
  if (told.topics.empty() && told.patterns.empty()) {
    return fail(errc::invalid_argument, "say which topics: --topic NAME, or --regex '.*' for all");
  }
  selection out;
  out.told_ = &told;
  MOLDAU_TRY_ASSIGN(out.patterns_, compiled(told.patterns));
  MOLDAU_TRY_ASSIGN(out.excluded_, compiled(told.excluded));
  return out;
}

result<bool> selection::includes(const std::string& topic) const {
  if (std::ranges::find(told_->topics, topic) != told_->topics.end()) return true;
  MOLDAU_TRY_ASSIGN(const bool is_included, any_matches(patterns_, topic));
  MOLDAU_TRY_ASSIGN(const bool is_excluded, any_matches(excluded_, topic));
  return is_included && !is_excluded;
}

bool selection::is_own_copy(const std::string& topic, const side& source, const side& destination) const {
  return source.cluster_id == destination.cluster_id && topic.starts_with(told_->prefix) &&
         std::ranges::find(told_->topics, topic) == told_->topics.end();
}

result<std::vector<std::string>> selection::names(client::admin& source) const {
  MOLDAU_TRY_ASSIGN(const auto all, source.list_topics().get());
  std::set<std::string> out;
  std::vector<std::string> known;
  for (const client::listed_topic& topic : all) {
    known.push_back(topic.name);
    const bool named = std::ranges::find(told_->topics, topic.name) != told_->topics.end();
    if (topic.is_internal || topic.name == config::mirror_state_topic) {
      if (named) {
        return fail(errc::invalid_argument,
                    fmt::format("'{}' is an internal topic of its cluster and can't be copied", topic.name));
      }
      continue;
    }
    MOLDAU_TRY_ASSIGN(const bool is_included, includes(topic.name));
    if (is_included) out.insert(topic.name);
  }
  for (const std::string& name : told_->topics) {
    if (out.contains(name)) continue;
    const std::string near = nearest(name, known);
    return fail(errc::unknown_topic_or_partition,
                fmt::format("there is no topic '{}' at the source{}", name,
                            near.empty() ? "" : fmt::format("; did you mean '{}'?", near)));
  }
  return std::vector<std::string>(out.begin(), out.end());
}

result<void> selection::make_missing(side& source, side& destination, std::vector<copied_topic>& all,
                                     const std::map<std::string, std::size_t>& replicas) const {
  std::vector<std::string> targets;
  for (const copied_topic& topic : all) targets.push_back(topic.target);
  MOLDAU_TRY_ASSIGN(const auto there, destination.admin.describe_topics(targets).get());
  std::vector<client::new_topic> missing;
  std::map<std::string, client::new_partitions> growing;
  for (const copied_topic& topic : all) {
    const auto& found = there.at(topic.target);
    if (found) {
      if (found->partitions.size() < topic.partitions) {
        growing[topic.target] = {.total = static_cast<std::int32_t>(topic.partitions), .assignments = {}};
        io::note(fmt::format("'{}' grows from {} to {} partitions", topic.target, found->partitions.size(),
                             topic.partitions));
      }
      continue;
    }
    if (found.error().code != errc::unknown_topic_or_partition) return std::unexpected(found.error());
    MOLDAU_TRY_ASSIGN(auto configs, own_configs(source.admin, topic.source));
    const auto copies = std::min(replicas.at(topic.source), destination.brokers);
    missing.push_back({.name = topic.target,
                       .partitions = static_cast<std::int32_t>(topic.partitions),
                       .replication_factor = told_->replication_factor.value_or(static_cast<std::int16_t>(copies)),
                       .assignments = {},
                       .configs = std::move(configs)});
  }
  const auto check = [](const client::outcomes<std::string>& done, errc forgiven) -> result<void> {
    for (const auto& [name, outcome] : done) {
      if (outcome || outcome.error().code == forgiven) continue;
      return fail(outcome.error().code, fmt::format("making '{}': {}", name, outcome.error().message));
    }
    return {};
  };
  if (missing.empty() && growing.empty()) return {};
  if (!missing.empty()) {
    MOLDAU_TRY_ASSIGN(const auto made, make_topics(destination.admin, std::move(missing)));
    MOLDAU_TRY(check(client::without_values(made), errc::topic_already_exists));
  }
  if (!growing.empty()) {
    MOLDAU_TRY_ASSIGN(const auto grown, destination.admin.create_partitions(std::move(growing)).get());
    MOLDAU_TRY(check(grown, errc::none));
  }
  return wait_until_known(destination.admin, targets, all);
}

result<std::vector<copied_topic>> selection::prepare(side& source, side& destination) const {
  MOLDAU_TRY_ASSIGN(const auto chosen, names(source.admin));
  if (source.cluster_id == destination.cluster_id && told_->prefix.empty()) {
    return fail(
        errc::invalid_argument,
        fmt::format("source and destination are the same cluster ({}): the copies need a --prefix", source.cluster_id));
  }
  std::vector<copied_topic> out;
  if (chosen.empty()) return out;
  std::map<std::string, std::size_t> replicas;
  MOLDAU_TRY_ASSIGN(const auto described, source.admin.describe_topics(chosen).get());
  for (const auto& [name, about] : described) {
    // A topic may have gone since it was listed.
    if (!about && about.error().code == errc::unknown_topic_or_partition) continue;
    if (!about) return std::unexpected(about.error());
    if (is_own_copy(name, source, destination)) continue;
    replicas[name] = about->partitions.empty() ? 1 : about->partitions.front().replicas.size();
    out.push_back({.source = name,
                   .source_id = about->id,
                   .target = told_->prefix + name,
                   .partitions = about->partitions.size()});
  }
  MOLDAU_TRY(make_missing(source, destination, out, replicas));
  return out;
}

}  // namespace moldau::cli::mirroring
