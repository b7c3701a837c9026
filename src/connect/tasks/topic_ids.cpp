#include "connect/tasks/topic_ids.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>

#include "core/config/topic_origin.hpp"

namespace moldau::connect {
namespace {

constexpr std::int64_t topic_ids_retry_ms = 200;
/// The broker that is asked may learn of a new topic later than the one that the consumer asked.
constexpr int unknown_topic_attempts = 10;

/// Topics that are gone, and those of brokers without topic ids, are left out.
result<std::map<std::string, std::string>> current_topic_ids(const environment& env, task_status& status,
                                                             client::admin& admin, std::set<std::string> missing,
                                                             int attempts) {
  std::map<std::string, std::string> ids;
  for (int attempt = 0; !missing.empty() && attempt < attempts;) {
    const auto described =
        status.wait(admin.describe_topics({missing.begin(), missing.end()}), stall::brokers, "the brokers");
    if (described) {
      ++attempt;
      for (const auto& [name, topic] : *described) {
        if (!topic) continue;
        missing.erase(name);
        if (!topic->id.is_zero()) ids.emplace(name, topic->id.to_string());
      }
    } else if (!described.error().retriable()) {
      return std::unexpected(described.error());
    }
    if (!missing.empty() && attempt < attempts && !env.wishes->wait_ms(topic_ids_retry_ms)) {
      return fail(errc::cancelled, "the task is stopping");
    }
  }
  return ids;
}

/// The ids of the topics that a mirror or a restore has copied this one from, the oldest first.
result<std::vector<std::string>> read_ancestor_ids(const environment& env, task_status& status, client::admin& admin,
                                                   const std::string& topic) {
  const client::config_resource resource{.name = topic};
  while (true) {
    const auto described = status.wait(admin.describe_configs({resource}), stall::brokers, "the brokers");
    if (described && described->at(resource)) {
      const auto& entries = *described->at(resource);
      const auto found = std::ranges::find(entries, config::origin_property, &client::config_entry::name);
      const auto origin = config::topic_origin::parse(found == entries.end() ? "" : found->value.value_or(""));
      std::vector<std::string> out;
      if (!origin) return out;
      for (const topic_id& id : origin->ancestors) out.push_back(id.to_string());
      return out;
    }
    const error& why = described ? described->at(resource).error() : described.error();
    if (!why.retriable() || why.code == errc::unknown_topic_or_partition) return std::unexpected(why);
    if (!env.wishes->wait_ms(topic_ids_retry_ms)) return fail(errc::cancelled, "the task is stopping");
  }
}

/// Decides which id a topic goes by: a copy goes by that of its original. It asks the brokers only about changes.
class topic_identities {
 public:
  topic_identities(const environment& env, task_status& status, client::admin& admin)
      : env_(env), status_(status), admin_(admin) {}

  /// The entry to store for a topic whose present id is `id`. Its "topic_id" differs from the stored one only if the
  /// topic was created again.
  result<value> find_entry(const std::string& topic, const std::string& id, const value& stored) {
    std::string known(stored["topic_id"].text());
    const bool is_known = known == id || stored["copy_id"].text() == id;
    if (is_known && !stored["cluster_id"].is_null()) return stored;
    const std::string& cluster = cluster_id();
    if (!is_known) {
      if (!ancestors_.contains(topic)) ancestors_.emplace(topic, read_ancestor_ids(env_, status_, admin_, topic));
      const result<std::vector<std::string>>& read = ancestors_.at(topic);
      if (!read && read.error().code == errc::cancelled) return std::unexpected(read.error());
      const std::string_view earlier_cluster = stored["cluster_id"].text();
      if (!read && read.error().code == errc::topic_authorization_failed && !earlier_cluster.empty() &&
          !cluster.empty() && earlier_cluster != cluster) {
        return fatal(
            fmt::format("the topic {} is on another cluster than before. To tell a copy from a new topic, the "
                        "connector needs the right DescribeConfigs on it. Grant it, and restart the task",
                        topic));
      }
      const std::vector<std::string> ancestors = read.value_or(std::vector<std::string>());
      if (std::ranges::count(ancestors, known) == 0) known = ancestors.empty() ? id : ancestors.front();
    }
    return value::map({{"topic_id", known}, {"copy_id", id}, {"cluster_id", cluster}});
  }

 private:
  /// Empty if the brokers don't tell.
  const std::string& cluster_id() {
    if (cluster_id_) return *cluster_id_;
    const auto described = status_.wait(admin_.describe_cluster(), stall::brokers, "the brokers");
    return cluster_id_.emplace(described ? described->id : std::string());
  }

  const environment& env_;
  task_status& status_;
  client::admin& admin_;
  std::optional<std::string> cluster_id_;
  std::map<std::string, result<std::vector<std::string>>> ancestors_;
};

result<void> forget_sink_offsets(const environment& env, task_status& status,
                                 const std::vector<topic_partition>& partitions) {
  std::vector<topic_offset> offsets;
  for (const topic_partition& one : partitions) {
    env.say(severity::warning, fmt::format("topic {} was deleted and created again: partition {} starts over",
                                           one.topic, one.partition.value()));
    offsets.push_back({one.topic, one.partition.value(), -1});
  }
  properties config = env.config;
  config.insert_or_assign(std::string(topic_recreated_property), "true");
  while (true) {
    const auto connector = env.connector->make_connector();
    if (!connector) return fatal("the plug-in couldn't make a connector");
    const auto done = connector->alter_offsets(config, std::span<const topic_offset>(offsets));
    if (done || !done.error().retriable()) {
      status.recovered(stall::plugin);
      return done;
    }
    status.stalled(stall::plugin, done.error().message);
    if (!env.wishes->wait_ms(5 * topic_ids_retry_ms)) return fail(errc::cancelled, "the task is stopping");
  }
}

}  // namespace

std::string topic_ids_owner(std::string_view connector) {
  return fmt::format("__moldau_topic_ids.{}", connector);
}

value topic_id_key(const topic_partition& partition) {
  return value::map({{"kafka_topic", partition.topic}, {"kafka_partition", partition.partition.value()}});
}

result<std::vector<topic_partition>> check_topic_ids(const environment& env, task_status& status, client::admin& admin,
                                                     const std::vector<topic_partition>& partitions,
                                                     bool is_new_assignment,
                                                     std::map<topic_partition, topic_identity>& current_ids) {
  std::set<std::string> topics;
  for (const topic_partition& one : partitions) topics.insert(one.topic);
  const int attempts = is_new_assignment ? unknown_topic_attempts : 1;
  MOLDAU_TRY_ASSIGN(const auto ids, current_topic_ids(env, status, admin, std::move(topics), attempts));
  topic_identities identities(env, status, admin);

  std::vector<topic_partition> recreated;
  std::vector<std::pair<value, value>> changed;
  const auto compare = [&]() -> result<void> {
    recreated.clear();
    changed.clear();
    for (const topic_partition& one : partitions) {
      const auto id = ids.find(one.topic);
      if (id == ids.end()) continue;
      const value stored = env.stored_topic_id(topic_id_key(one));
      MOLDAU_TRY_ASSIGN(value entry, identities.find_entry(one.topic, id->second, stored));
      current_ids[one] = {.id = std::string(entry["topic_id"].text()), .own_id = id->second};
      if (!stored.is_null() && stored["topic_id"].text() != current_ids[one].id) recreated.push_back(one);
      if (entry != stored) changed.emplace_back(topic_id_key(one), std::move(entry));
    }
    return {};
  };
  constexpr std::string_view store = "the worker's offset storage";
  MOLDAU_TRY(compare());
  if (!recreated.empty()) {
    // The partition's previous owner may have dealt with it a moment ago.
    MOLDAU_TRY(status.wait(env.store_topic_ids({}), stall::brokers, store));
    MOLDAU_TRY(compare());
  }
  if (!recreated.empty()) MOLDAU_TRY(forget_sink_offsets(env, status, recreated));
  if (changed.empty()) return recreated;
  const auto stored = status.wait(env.store_topic_ids(std::move(changed)), stall::brokers, store);
  if (stored) return recreated;
  // With the old id in the store, the partition would start over at every check.
  const auto is_stale = [&](const topic_partition& one) {
    return env.stored_topic_id(topic_id_key(one))["topic_id"].text() != current_ids.at(one).id;
  };
  if (env.wishes->is_stopping() || std::ranges::any_of(recreated, is_stale)) return std::unexpected(stored.error());
  env.say(severity::warning,
          "can't store the ids of its topics, so a re-created topic may go unnoticed: " + stored.error().message);
  return recreated;
}

std::optional<std::int64_t> read_end_offset(const environment& env, task_status& status, client::admin& admin,
                                            const topic_partition& partition) {
  while (true) {
    const auto listed =
        status.wait(admin.list_offsets({{partition, client::offset_spec::latest()}}), stall::brokers, "the brokers");
    if (listed && listed->at(partition)) return listed->at(partition)->offset.value();
    const error& why = listed ? listed->at(partition).error() : listed.error();
    if (why.retriable() && why.code != errc::unknown_topic_or_partition && env.wishes->wait_ms(topic_ids_retry_ms)) {
      continue;
    }
    env.say(severity::warning, fmt::format("can't read the end offset of {}-{}: {}", partition.topic,
                                           partition.partition.value(), why.message));
    return std::nullopt;
  }
}

}  // namespace moldau::connect
