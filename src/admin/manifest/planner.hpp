#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "admin/copy/plan.hpp"
#include "admin/manifest/resources.hpp"
#include "admin/manifest/secrets.hpp"
#include "admin/manifest/selection.hpp"

namespace moldau::manifest {

enum class action : std::uint8_t { create, update, remove };

/// One resource's difference, in words and without secrets.
struct difference {
  action what;
  resource_id id;
  std::vector<std::string> details = {};
};

struct connector_change {
  bool is_new = false;
  /// The whole configuration, with its secrets. A mask keeps the stored one.
  std::optional<copy::setting_values> config = {};
  std::optional<connector_state> state = {};
};

/// The requests that make a cluster match the files.
struct change_set {
  std::vector<difference> differences = {};
  std::vector<std::string> warnings = {};
  /// Nothing may be applied while there is one of these.
  std::vector<std::string> obstacles = {};
  /// The same, but a mere comparison needs no secrets.
  std::vector<std::string> missing_secrets = {};
  /// These users and connectors keep their stored password, although one was given that may differ.
  std::vector<std::string> kept_passwords = {};

  std::vector<client::new_topic> new_topics = {};
  std::map<std::string, client::new_partitions> partitions = {};
  std::map<client::config_resource, std::vector<client::config_change>> settings = {};
  std::map<std::string, topic_id> deleted_topics = {};
  std::vector<client::user_change> passwords = {};
  std::vector<client::user_change> deleted_passwords = {};
  copy::acl_changes acls = {};
  std::map<client::quota_entity, client::quota_changes> quotas = {};
  std::map<std::string, connector_change> connectors = {};
  std::vector<std::string> deleted_connectors = {};
};

struct plan_options {
  /// Resources that are deleted unless the files have or use them. A pattern that is a topic's exact name also allows
  /// removing the settings that keep its records.
  selection prune = {};
  bool sets_passwords = false;
  secret_lookup find_secret = {};
};

/// The obstacles that need no cluster: anything outside a binding's scope, unrendered files, and gaps when pruning.
[[nodiscard]] std::vector<std::string> check_files(const resources& files, const selection& prune);

/// The resources of the cluster that `plan_changes` needs.
[[nodiscard]] selection choose_for_plan(const resources& files, const selection& prune);

/// Depends only on its arguments, so the run after an interrupted one plans the rest. Unlike `copy::make_plan`, it
/// takes every value as written, and adapts none to the cluster.
[[nodiscard]] change_set plan_changes(const resources& files, const resources& cluster, const plan_options& options);

}  // namespace moldau::manifest
