#include "admin/manifest/cluster.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "admin/copy/applier.hpp"
#include "admin/manifest/batches.hpp"
#include "admin/operations/connect_cluster.hpp"
#include "connect/declared_keys.hpp"
#include "core/base/assert.hpp"
#include "core/config/text.hpp"
#include "server/metadata/acls.hpp"

namespace moldau::manifest {
namespace {

/// A broker's refusal names a setting only in its text.
std::string field_named_by(const error& why, const location& at) {
  std::string out;
  if (why.code == errc::invalid_replication_factor) return "replicas";
  for (const auto& [field, line] : at.lines) {
    if (field.size() > out.size() && why.message.contains(field)) out = field;
  }
  return out;
}

/// Brokers that don't tell the caller's rights return no operation.
bool lacks_right(const std::vector<client::acl_operation>& granted, client::acl_operation needed) {
  return !granted.empty() && std::ranges::count(granted, needed) == 0;
}

/// Sends the requests of a change set, and collects the refusals. Its calls fail only if the cluster can't be reached.
struct change_sender {
  const endpoints& at;
  const change_set& changes;
  const resources& files;
  bool validate_only = false;
  bool needs_rights = true;
  std::vector<std::string> refusals = {};
  operations::connect_cluster workers{0, {"the worker"}, at.worker, at.timeout_ms};

  void refuse(const resource_id& id, const error& why, const std::string& field = {}) {
    if (!needs_rights &&
        (why.code == errc::topic_authorization_failed || why.code == errc::cluster_authorization_failed))
      return;
    const auto place_in = [&](const auto& all) {
      if (!all.contains(id.second)) return std::string();
      const location& place = all.at(id.second).at;
      return place.of(field.empty() ? field_named_by(why, place) : field) + ": ";
    };
    const std::string place = id.first == kind::topic  ? place_in(files.topics)
                              : id.first == kind::user ? place_in(files.users)
                                                       : place_in(files.connectors);
    refusals.push_back(
        fmt::format("{}{}: {}", place, describe(id), why.message.empty() ? name(why.code) : why.message));
  }

  static std::string name_in(const std::string& key) { return key; }
  static std::string name_in(const client::config_resource& key) { return key.name; }
  static std::string name_in(const client::quota_entity& key) { return key.at("user").value_or(""); }
  std::string name_in(const topic_id& key) const {
    const auto found = std::ranges::find_if(changes.deleted_topics, [&](const auto& one) { return one.second == key; });
    return found == changes.deleted_topics.end() ? "" : found->first;
  }

  /// `already_done` is the cluster's response to a change that it has made before.
  template <typename Outcomes>
  result<void> collect(kind type, async<Outcomes> call, errc already_done = errc::none) {
    MOLDAU_TRY_ASSIGN(const Outcomes all, at.time.wait(std::move(call)));
    for (const auto& [key, outcome] : all) {
      if (!outcome && outcome.error().code != already_done) refuse({type, name_in(key)}, outcome.error());
    }
    return {};
  }

  result<void> send_topics() {
    constexpr std::size_t assumed_default_partitions = 16;
    const auto records_of = [&](const client::new_topic& one) {
      return 1 + one.configs.size() +
             (one.partitions > 0 ? static_cast<std::size_t>(one.partitions) : assumed_default_partitions);
    };
    for (auto& batch : split_into_batches(changes.new_topics, records_of))
      MOLDAU_TRY(
          collect(kind::topic, at.admin.create_topics(std::move(batch), validate_only), errc::topic_already_exists));
    for (auto& batch : split_into_batches(changes.partitions, [](const auto& one) { return one.second.total; }))
      MOLDAU_TRY(
          collect(kind::topic, at.admin.create_partitions(std::move(batch), validate_only), errc::invalid_partitions));
    for (auto& batch : split_into_batches(changes.settings))
      MOLDAU_TRY(collect(kind::topic, at.admin.alter_configs(std::move(batch), validate_only)));
    return {};
  }

  result<void> send_quotas() {
    for (auto& batch : split_into_batches(changes.quotas))
      MOLDAU_TRY(collect(kind::user, at.admin.alter_client_quotas(std::move(batch), validate_only)));
    return {};
  }

  /// The protocol can't validate ACLs, so this applies the controller's own rules.
  result<void> check_acls() {
    if (changes.acls.created.empty()) return {};
    MOLDAU_TRY_ASSIGN(auto described, at.time.wait(at.admin.describe_features()));
    const std::int16_t level = described.features["metadata.version"].finalized.value_or(0);
    for (const client::acl_binding& one : changes.acls.created) {
      const metadata::acl stored{.resource_type = std::to_underlying(one.resource),
                                 .resource_name = one.name,
                                 .pattern_type = std::to_underlying(one.pattern),
                                 .principal = one.principal,
                                 .host = one.host,
                                 .operation = std::to_underlying(one.operation),
                                 .permission = std::to_underlying(one.permission)};
      if (const auto valid = metadata::check_new_acl(stored, level); !valid)
        refuse({kind::user, one.principal.substr(one.principal.find(':') + 1)}, valid.error(), copy::describe_acl(one));
    }
    return {};
  }

  /// For the requests that have no validation.
  result<void> check_rights() {
    const client::describe_options with_rights{.authorized_operations = true};
    if (!changes.acls.is_empty() || !changes.passwords.empty() || !changes.deleted_passwords.empty()) {
      MOLDAU_TRY_ASSIGN(const auto cluster, at.time.wait(at.admin.describe_cluster(with_rights)));
      if (lacks_right(cluster.authorized_operations, client::acl_operation::alter))
        refusals.emplace_back("changing passwords and ACLs needs the permission Alter on the cluster");
    }
    std::vector<std::string> names;
    for (const auto& [name, id] : changes.deleted_topics) names.push_back(name);
    for (auto& batch : split_into_batches(names)) {
      MOLDAU_TRY_ASSIGN(const auto topics, at.time.wait(at.admin.describe_topics(std::move(batch), with_rights)));
      for (const auto& [name, one] : topics) {
        if (one && lacks_right(one->authorized_operations, client::acl_operation::remove))
          refusals.push_back(fmt::format("deleting topic {} needs the permission Delete on it", name));
      }
    }
    return {};
  }

  void check_connector(const std::string& name, const copy::setting_values& config) {
    const auto checked = workers.validate(name, config);
    if (!checked) return refuse({kind::connector, name}, checked.error(), "class");
    // The worker lists neither this family nor the settings of nested plug-ins in full.
    std::set<std::string, std::less<>> declared{"topic.creation.*"};
    for (const operations::json& field : checked->at("fields")) {
      const std::string setting = operations::text_member(field, "name");
      declared.insert(setting);
      for (const operations::json& cause : field.at("errors"))
        refuse({kind::connector, name}, {errc::invalid_config, setting + ": " + cause.get<std::string>()}, setting);
    }
    if (!files.connectors.contains(name)) return;
    for (const auto& setting : config) {
      if (connect::is_nested_plugin_key(setting.first) || connect::is_declared_key(declared, setting.first)) continue;
      at.warn(fmt::format("{}: connector {} declares no setting '{}', so it may be ignored",
                          files.connectors.at(name).at.of(setting.first), name, setting.first));
    }
  }

  result<void> send_credentials(const std::vector<client::user_change>& all) {
    for (auto& batch : split_into_batches(all))
      MOLDAU_TRY(collect(kind::user, at.admin.alter_users(std::move(batch)), errc::resource_not_found));
    return {};
  }
  result<void> delete_passwords() { return send_credentials(changes.deleted_passwords); }
  result<void> set_passwords() { return send_credentials(changes.passwords); }

  result<void> send_acls() {
    const copy::session session(at.admin, at.time);
    return copy::run_inline(
        copy::apply_acls(session, changes.acls, [this](const std::string& line) { refusals.push_back(line); }));
  }

  result<void> create_connector(const std::string& name, const connector_change& change) {
    operations::json body{{"name", name}, {"config", change.config.value()}};
    // A connector that the file stops must not run even for a moment.
    if (change.state) body["initial_state"] = config::upper_case(state_names.at(std::to_underlying(*change.state)));
    const auto made = at.worker({.verb = "POST",
                                 .target = "/connectors",
                                 .body = operations::json_text(body),
                                 .timeout_ms = std::max<std::int64_t>(at.timeout_ms, 90'000)});
    if (made || workers.describe(name)) return {};
    return fail(made.error().code, operations::hide_secrets_in(made.error().message, *change.config, {}));
  }

  result<void> update_connector(const std::string& name, const connector_change& change) {
    if (change.state == connector_state::paused) MOLDAU_TRY(workers.change("PUT", name, "/pause"));
    if (change.state == connector_state::stopped) MOLDAU_TRY(workers.change("PUT", name, "/stop"));
    if (change.config) MOLDAU_TRY(workers.update(name, *change.config));
    if (change.state == connector_state::running) MOLDAU_TRY(workers.change("PUT", name, "/resume"));
    return {};
  }

  /// Kafka's workers confirm a deletion before its tasks stop, and drop the connector's status afterwards.
  void wait_for_deleted_connectors() {
    const std::int64_t deadline_ms = at.time.wall_ms() + at.timeout_ms;
    for (const std::string& name : changes.deleted_connectors) {
      while (true) {
        const auto status = workers.change("GET", name, "/status");
        if (!status && status.error().code == errc::not_found) break;
        if (at.time.wall_ms() >= deadline_ms) {
          at.warn(fmt::format("connector {} is deleted, but may still run: {}", name,
                              status ? "the worker still has its status" : status.error().message));
          break;
        }
        at.time.sleep_ms(50);
      }
    }
  }

  /// Deletions come first, so that a renamed connector doesn't run twice.
  result<void> send_connectors() {
    for (const std::string& name : changes.deleted_connectors) {
      const auto done = workers.change("DELETE", name, "");
      if (!done && done.error().code != errc::not_found) refuse({kind::connector, name}, done.error());
    }
    // A task that still runs would also create its deleted topic again.
    if (refusals.empty() && !(changes.connectors.empty() && changes.deleted_topics.empty()))
      wait_for_deleted_connectors();
    for (const auto& [name, change] : changes.connectors) {
      if (!refusals.empty()) break;
      const auto done = change.is_new ? create_connector(name, change) : update_connector(name, change);
      if (!done) refuse({kind::connector, name}, done.error());
    }
    return {};
  }

  /// By id where the cluster has ids: a topic that was created again since the listing is another one.
  result<void> delete_topics() {
    std::vector<topic_id> ids;
    std::vector<std::string> names;
    for (const auto& [name, id] : changes.deleted_topics) id.is_zero() ? names.push_back(name) : ids.push_back(id);
    for (auto& batch : split_into_batches(ids))
      MOLDAU_TRY(collect(kind::topic, at.admin.delete_topics_by_id(std::move(batch)), errc::unknown_topic_id));
    for (auto& batch : split_into_batches(names))
      MOLDAU_TRY(collect(kind::topic, at.admin.delete_topics(std::move(batch)), errc::unknown_topic_or_partition));
    return {};
  }
};

}  // namespace

result<std::vector<std::string>> check_changes(const endpoints& at, const change_set& changes, const resources& files,
                                               bool needs_rights) {
  change_sender sender{
      .at = at, .changes = changes, .files = files, .validate_only = true, .needs_rights = needs_rights};
  MOLDAU_TRY(sender.send_topics());
  MOLDAU_TRY(sender.send_quotas());
  MOLDAU_TRY(sender.check_acls());
  if (needs_rights) MOLDAU_TRY(sender.check_rights());
  for (const auto& [name, change] : changes.connectors) {
    if (change.config) sender.check_connector(name, *change.config);
  }
  // A rule with several operations is refused once for each.
  sender.refusals.erase(std::ranges::unique(sender.refusals).begin(), sender.refusals.end());
  return std::move(sender.refusals);
}

result<void> apply_changes(const endpoints& at, const change_set& changes, const resources& files) {
  MOLDAU_ASSERT(changes.obstacles.empty() && changes.missing_secrets.empty());
  change_sender sender{.at = at, .changes = changes, .files = files};
  // A user can log in only while its denials and quotas exist, and a connector starts after its topics and its login.
  for (const auto step : {&change_sender::send_topics, &change_sender::delete_passwords, &change_sender::send_quotas,
                          &change_sender::send_acls, &change_sender::set_passwords, &change_sender::send_connectors,
                          &change_sender::delete_topics}) {
    MOLDAU_TRY((sender.*step)());
    if (!sender.refusals.empty()) return fail(errc::unknown_server_error, copy::join_some(sender.refusals, "\n"));
  }
  return {};
}

}  // namespace moldau::manifest
