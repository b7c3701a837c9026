#include <fmt/ranges.h>

#include <algorithm>

#include "admin/cli/admin/propagation.hpp"
#include "admin/kafka_tools/cluster.hpp"
#include "admin/kafka_tools/output.hpp"
#include "admin/kafka_tools/tools.hpp"
#include "core/config/text.hpp"

namespace moldau::kafka_tools {
namespace {

constexpr std::string_view partition_filters =
    "under-replicated-partitions unavailable-partitions under-min-isr-partitions at-min-isr-partitions";

/// "1:2,2:3" has two partitions with two replicas each.
result<std::vector<std::vector<broker_id>>> replica_assignment(const arguments& given) {
  std::vector<std::vector<broker_id>> out;
  for (const std::string& partition : split(given.value("replica-assignment").value_or(""), ",")) {
    auto& replicas = out.emplace_back();
    for (const std::string& replica : split(partition, ":")) {
      MOLDAU_TRY_ASSIGN(const auto id, parse_number<std::int32_t>(config::trimmed(replica), "--replica-assignment"));
      replicas.emplace_back(id);
    }
  }
  return out;
}

result<void> create_topic(const arguments& given, const cli::context& settings, client::admin& admin) {
  client::new_topic topic;
  MOLDAU_TRY_ASSIGN(topic.name, given.required("topic"));
  if (given.has("replica-assignment")) MOLDAU_TRY(given.forbid("partitions replication-factor", "replica-assignment"));
  MOLDAU_TRY_ASSIGN(topic.partitions, given.number<std::int32_t>("partitions", -1));
  MOLDAU_TRY_ASSIGN(topic.replication_factor, given.number<std::int16_t>("replication-factor", -1));
  MOLDAU_TRY_ASSIGN(topic.assignments, replica_assignment(given));
  MOLDAU_TRY_ASSIGN(const property_map configs, given.properties("", "config"));
  for (const auto& [name, value] : configs) topic.configs[std::string(config::trimmed(name))] = config::trimmed(value);
  if (topic.name.contains('.') || topic.name.contains('_')) {
    print_out(
        "WARNING: Due to limitations in metric names, topics with a period ('.') or underscore ('_') could collide. To "
        "avoid issues it is best to use either, but not both.\n");
  }
  const auto created = first_error(admin.create_topics({topic}).get());
  if (!created) {
    return created.error().code == errc::topic_already_exists && given.has("if-not-exists") ? result<void>() : created;
  }
  cli::wait_for_brokers(settings, admin, {topic.name}, [](const auto&, const auto* seen) { return seen != nullptr; });
  print_out("Created topic {}.\n", topic.name);
  return {};
}

result<void> add_partitions(const arguments& given, const cli::context& settings, client::admin& admin,
                            const std::vector<std::string>& topics) {
  MOLDAU_TRY_ASSIGN(const auto total, given.number<std::int32_t>("partitions", 0));
  MOLDAU_TRY_ASSIGN(const auto assignment, replica_assignment(given));
  MOLDAU_TRY_ASSIGN(const auto described, all_values(admin.describe_topics(topics).get()));
  std::map<std::string, client::new_partitions> request;
  for (const auto& [name, topic] : described) {
    // The assignment also lists the existing partitions.
    const auto existing = static_cast<std::ptrdiff_t>(std::min(topic.partitions.size(), assignment.size()));
    request[name] = {.total = total, .assignments = {assignment.begin() + existing, assignment.end()}};
  }
  MOLDAU_TRY(first_error(admin.create_partitions(std::move(request)).get()));
  cli::wait_for_brokers(settings, admin, topics, [&](const auto&, const auto* seen) {
    return seen != nullptr && std::ssize(seen->partitions) >= total;
  });
  return {};
}

std::string broker_list(const std::vector<broker_id>& brokers) {
  std::string out;
  for (const broker_id id : brokers) out += fmt::format("{}{}", out.empty() ? "" : ",", id.value());
  return out;
}

bool passes_filters(const arguments& given, const client::described_partition& partition, std::size_t min_in_sync) {
  const std::size_t in_sync = partition.in_sync_replicas.size();
  const bool has_leader = partition.leader != no_broker;
  return !given.has(partition_filters) ||
         (given.has("under-replicated-partitions") && in_sync < partition.replicas.size()) ||
         (given.has("unavailable-partitions") && !has_leader) ||
         (given.has("under-min-isr-partitions") && (!has_leader || in_sync < min_in_sync)) ||
         (given.has("at-min-isr-partitions") && in_sync == min_in_sync);
}

result<void> print_topic(const arguments& given, const client::described_topic& topic,
                         const std::vector<client::config_entry>& configs) {
  std::vector<std::string> overrides;
  std::size_t min_in_sync = 1;
  for (const client::config_entry& entry : configs) {
    const std::string value = entry.value.value_or("null");
    if (entry.source != client::config_source::default_value) overrides.push_back(entry.name + "=" + value);
    if (entry.name != "min.insync.replicas") continue;
    MOLDAU_TRY_ASSIGN(min_in_sync, parse_number<std::size_t>(value, entry.name));
  }
  const bool only_overrides = given.has("topics-with-overrides");
  if (!given.has(partition_filters) && !(only_overrides && overrides.empty())) {
    print_out("Topic: {}\tTopicId: {}\tPartitionCount: {}\tReplicationFactor: {}\tConfigs: {}\n", topic.name,
              topic.id.to_string(), topic.partitions.size(),
              topic.partitions.empty() ? 0 : topic.partitions.front().replicas.size(), fmt::join(overrides, ","));
  }
  for (const client::described_partition& partition : topic.partitions) {
    if (only_overrides || !passes_filters(given, partition, min_in_sync)) continue;
    print_out("\tTopic: {}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\tElr: {}\tLastKnownElr: {}\n", topic.name,
              partition.id.value(), partition.leader == no_broker ? "none" : std::to_string(partition.leader.value()),
              broker_list(partition.replicas), broker_list(partition.in_sync_replicas),
              broker_list(partition.eligible_leader_replicas),
              broker_list(partition.last_known_eligible_leader_replicas));
  }
  return {};
}

result<void> describe_topics(const arguments& given, client::admin& admin, const std::vector<std::string>& topics) {
  std::vector<client::config_resource> resources;
  for (const std::string& name : topics) resources.push_back({.name = name});
  MOLDAU_TRY_ASSIGN(const auto described, all_values(admin.describe_topics(topics).get()));
  MOLDAU_TRY_ASSIGN(const auto configs, all_values(admin.describe_configs(resources).get()));
  for (const auto& [name, topic] : described) MOLDAU_TRY(print_topic(given, topic, configs.at({.name = name})));
  return {};
}

result<void> check_topic_options(const arguments& given, const std::string& action) {
  if (action != "create") MOLDAU_TRY(given.forbid("config replication-factor if-not-exists", action));
  if (action != "create" && action != "alter") MOLDAU_TRY(given.forbid("partitions replica-assignment", action));
  if (action != "describe") {
    MOLDAU_TRY(given.forbid(fmt::format("{} topics-with-overrides", partition_filters), action));
  }
  if (action == "alter") MOLDAU_TRY(given.required("partitions"));
  // An empty pattern, as of an unset shell variable, would select every topic.
  if ((action == "alter" || action == "delete") && config::trimmed(given.value("topic").value_or("")).empty()) {
    return usage_error("Missing required argument \"[topic]\"");
  }
  return {};
}

result<void> run_topics(const arguments& given, const environment&) {
  MOLDAU_TRY_ASSIGN(const std::string action, given.one_of("list describe create alter delete"));
  MOLDAU_TRY(check_topic_options(given, action));
  MOLDAU_TRY_ASSIGN(const auto settings, client_settings(given));
  MOLDAU_TRY_ASSIGN(auto admin, connect_admin(settings));
  if (action == "create") return create_topic(given, settings, admin);
  const std::string pattern = given.value("topic").value_or("");
  MOLDAU_TRY_ASSIGN(const auto topics, matching_topics(admin, pattern, given.has("exclude-internal")));
  if (action == "list") {
    print_out("{}\n", fmt::join(topics, "\n"));
    return {};
  }
  if (topics.empty()) {
    if (pattern.empty() || given.has("if-exists")) return {};
    return fail(errc::unknown_topic_or_partition, fmt::format("Topic '{}' does not exist as expected", pattern));
  }
  if (action == "describe") return describe_topics(given, admin, topics);
  if (action == "alter") return add_partitions(given, settings, admin, topics);
  // Deleting the offsets or transaction states by a wide pattern would break every group and producer.
  MOLDAU_TRY_ASSIGN(const auto ordinary, matching_topics(admin, pattern, true));
  for (const std::string& name : topics) {
    if (name.starts_with("__") && !std::ranges::binary_search(ordinary, name)) {
      return usage_error(fmt::format(
          "{} is an internal topic. Add --exclude-internal, or use 'moldau topic delete --internal'", name));
    }
  }
  MOLDAU_TRY(first_error(admin.delete_topics(topics).get()));
  cli::wait_for_brokers(settings, admin, topics, [](const auto&, const auto* seen) { return seen == nullptr; });
  return {};
}

}  // namespace

const tool topics_tool{
    .name = "kafka-topics",
    .options = {.flags = "list describe create alter delete if-exists if-not-exists exclude-internal "
                         "topics-with-overrides under-replicated-partitions unavailable-partitions "
                         "under-min-isr-partitions at-min-isr-partitions",
                .single = "bootstrap-server command-config topic partitions replication-factor replica-assignment",
                .repeated = "config"},
    .run = run_topics,
    .error_prefix = "Error while executing topic command : "};

}  // namespace moldau::kafka_tools
