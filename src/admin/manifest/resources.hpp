#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/copy/description.hpp"

/// Keeps a cluster's topics, users and connectors in Strimzi's files: `moldau apply`, `diff` and `export`.
namespace moldau::manifest {

enum class kind : std::uint8_t { topic, user, connector };
inline constexpr auto kind_names = std::to_array<std::string_view>({"topic", "user", "connector"});
inline constexpr auto strimzi_kinds = std::to_array<std::string_view>({"KafkaTopic", "KafkaUser", "KafkaConnector"});
using resource_id = std::pair<kind, std::string>;

/// "topic orders"
[[nodiscard]] inline std::string describe(const resource_id& id) {
  return std::string(kind_names.at(std::to_underlying(id.first))) + " " + id.second;
}

/// A resource's place in the files.
struct location {
  std::string path = {};
  int line = 0;
  /// The lines of its fields and settings.
  std::map<std::string, int> lines = {};

  /// "topics.yaml:12"
  [[nodiscard]] std::string of(const std::string& field = {}) const {
    return path + ":" + std::to_string(lines.contains(field) ? lines.at(field) : line);
  }
};

/// One key of a Kubernetes Secret.
struct secret_reference {
  std::string name = {};
  std::string key = {};

  friend auto operator<=>(const secret_reference&, const secret_reference&) = default;
};
/// The values of the Secrets among the files. A bad one is a mistake only once it is used.
using secret_values = std::map<secret_reference, result<std::string>>;

struct topic {
  /// -1 in a file leaves them to the cluster.
  std::int32_t partitions = -1;
  std::int16_t replicas = -1;
  /// Without inherited values.
  copy::setting_values config = {};
  location at = {};
  // Only in a cluster:
  topic_id id = {};
  bool is_mirrored = false;
  std::vector<client::config_entry> entries = {};
};

/// The principal `User:<name>`. It exists while it has a password, an ACL or a quota.
struct user {
  /// The iterations of each mechanism that has a password. A file names at most one mechanism.
  std::map<client::scram_mechanism, std::int32_t> credentials = {};
  secret_reference password = {};
  copy::acl_set acls = {};
  client::quota_values quotas = {};
  location at = {};
};

enum class connector_state : std::uint8_t { running, paused, stopped };
inline constexpr auto state_names = std::to_array<std::string_view>({"running", "paused", "stopped"});

struct connector {
  /// Without `name`. In a cluster, passwords are masked.
  copy::setting_values config = {};
  connector_state state = connector_state::running;
  location at = {};
  // Only in a cluster:
  bool has_failed = false;
  /// A connector without a worker doesn't show whether it is paused or stopped.
  bool is_state_known = true;
  /// Whether a masked setting equals the one in the files, where the worker could tell.
  std::map<std::string, bool> compared = {};
};

/// Ties a folder to its clusters, and to the names that it owns there.
struct binding {
  /// Clusters' ids, and workers' URLs. Without a worker, the folder owns no connector.
  std::vector<std::string> clusters = {};
  std::vector<std::string> workers = {};
  /// The kind of name, such as "topic" or "group", and a pattern. An empty kind stands for all.
  std::vector<std::pair<std::string, std::string>> scope = {};
  /// The rights outside the scope that its users and connectors may have.
  copy::acl_set grants = {};
  location at = {};
};

/// Another folder that is bound to the same cluster.
struct neighbour {
  binding bound = {};
  std::set<resource_id> declared = {};
};

/// The content of a set of files, or of a cluster.
struct resources {
  std::map<std::string, topic> topics = {};
  std::map<std::string, user> users = {};
  std::map<std::string, connector> connectors = {};
  std::vector<std::string> warnings = {};
  // Only in files:
  /// These are neither changed nor pruned.
  std::set<resource_id> unmanaged = {};
  std::map<std::string, connector> unmanaged_connectors = {};
  secret_values secrets = {};
  std::optional<manifest::binding> binding = {};
  /// Signs that resources are missing from the files as they were read. Each begins with its path.
  std::vector<std::string> gaps = {};
  /// Signs that the resources which were read aren't the intended ones, as in a patch. Each begins with its path.
  std::vector<std::string> unrendered = {};
  /// The places of resources whose label for another cluster may be misspelt. Pruning keeps them.
  std::map<resource_id, std::string> mislabelled = {};
  std::vector<neighbour> neighbours = {};
  // Only in a cluster:
  bool has_authorizer = true;
  /// Of all principals, if users were read.
  copy::acl_set acls = {};
  /// By topic, a sink that names it but isn't among `connectors`.
  std::map<std::string, std::string> other_sinks = {};
  /// By topic that may be pruned, the groups whose members read it now.
  std::map<std::string, std::set<std::string>> reading_groups = {};
  /// Pruning keeps these, each for the given reason.
  std::map<resource_id, std::string> essential = {};
  /// By source connector, the topics that it has written, as far as the worker tracks them.
  std::map<std::string, std::set<std::string>> active_topics = {};
};

/// A user's `metadata.name`. With a certificate, its principal has "CN=" before that.
[[nodiscard]] inline std::string name_in_files(const std::string& user) {
  return user.starts_with("CN=") && user != "CN=" && !user.contains(',') ? user.substr(3) : user;
}

/// The principal of the same `metadata.name` with the other kind of login. A whole subject has none.
[[nodiscard]] inline std::optional<std::string> other_principal(const std::string& user) {
  if (user.contains(',')) return std::nullopt;
  return name_in_files(user) == user ? "CN=" + user : name_in_files(user);
}

[[nodiscard]] inline bool is_internal_topic(std::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state" ||
         name == "__remote_log_metadata" || name.starts_with("__moldau");
}

/// A move of replicas sets and removes these.
[[nodiscard]] inline bool is_throttle(std::string_view setting) {
  return setting.ends_with(".throttled.replicas");
}

/// In the order of `client::acl_resource`, from `topic` on. Strimzi lacks the last two.
inline constexpr auto acl_resource_types =
    std::to_array<std::string_view>({"topic", "group", "cluster", "transactionalId", "delegationToken", "user"});

/// A field of a `spec`, and Kafka's name for it.
using field_name = std::pair<const char*, const char*>;
inline constexpr auto quota_fields =
    std::to_array<field_name>({{"producerByteRate", "producer_byte_rate"},
                               {"consumerByteRate", "consumer_byte_rate"},
                               {"requestPercentage", "request_percentage"},
                               {"controllerMutationRate", "controller_mutation_rate"}});
inline constexpr auto connector_fields = std::to_array<field_name>(
    {{"class", "connector.class"}, {"tasksMax", "tasks.max"}, {"version", "connector.plugin.version"}});

}  // namespace moldau::manifest
