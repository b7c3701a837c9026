#include "admin/manifest/planner.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "admin/copy/messages.hpp"
#include "admin/manifest/binding.hpp"
#include "admin/manifest/connector_topics.hpp"
#include "admin/manifest/side_effects.hpp"
#include "admin/operations/secrets.hpp"
#include "admin/operations/setting_effects.hpp"
#include "connect/references.hpp"
#include "connect/url_secrets.hpp"
#include "core/base/assert.hpp"
#include "core/config/topic_config.hpp"
#include "core/config/value.hpp"

namespace moldau::manifest {
namespace {

using detail_lines = std::vector<std::string>;

template <typename Map>
const Map::mapped_type* find_in(const Map& all, const std::string& name) {
  const auto found = all.find(name);
  return found == all.end() ? nullptr : &found->second;
}

template <typename T>
std::string describe_value(std::string_view name, const T* before, const T& after) {
  return before == nullptr ? fmt::format("+ {}: {}", name, after) : fmt::format("~ {}: {} -> {}", name, *before, after);
}

/// Brokers show "0.50" as "0.5", and "compact, delete" without its space.
bool is_same_setting(const std::string& name, const std::string& one, const std::string& other) {
  const config::definition* const definition = config::find_topic_definition(name);
  if (one == other || definition == nullptr) return one == other;
  const auto parsed = config::parse_value(*definition, one);
  return parsed && parsed == config::parse_value(*definition, other);
}

/// Whether removing this setting, beside the other changes, deletes records that the topic now keeps.
bool removal_deletes_records(const topic& now, std::vector<client::config_change> changes, const std::string& name) {
  if (!name.starts_with("retention.") && name != "cleanup.policy" && name != "remote.storage.enable") return false;
  const auto with_removal = operations::describe_losses(now.entries, changes);
  std::erase_if(changes, [&](const client::config_change& one) { return one.name == name; });
  const auto without = operations::describe_losses(now.entries, changes);
  return std::ranges::any_of(with_removal,
                             [&](const std::string& loss) { return std::ranges::count(without, loss) == 0; });
}

/// Whether a worker would show this value so.
bool is_shown_as(const std::string& value, const std::string& shown) {
  if (shown == connect::hidden) return !value.empty() && !connect::is_reference(value);
  return value == shown || connect::hide_url_secrets(value) == shown;
}

result<std::string> mask_references(const std::string& written) {
  return resolve_secrets(written, [](const secret_reference&) { return std::string(connect::hidden); });
}

struct planner {
  const resources& files;
  const resources& cluster;
  const plan_options& options;
  std::map<std::string, std::string> used_topics = find_used_topics(files, cluster);
  change_set out = {};

  void record(resource_id id, bool exists, detail_lines details) {
    if (!details.empty())
      out.differences.push_back({exists ? action::update : action::create, std::move(id), std::move(details)});
  }

  /// Whether the files have this user, but with the other kind of login.
  [[nodiscard]] bool has_changed_login(const resource_id& id) const {
    const auto other = id.first == kind::user ? other_principal(id.second) : std::nullopt;
    return other && files.users.contains(*other) && !files.users.contains(id.second);
  }

  [[nodiscard]] bool is_unmanaged(const resource_id& id) const {
    const auto other = id.first == kind::user ? other_principal(id.second) : std::nullopt;
    return files.unmanaged.contains(id) || (other && files.unmanaged.contains({kind::user, *other}));
  }

  /// Empty if nothing speaks against deleting it.
  [[nodiscard]] std::string find_reason_to_spare(const resource_id& id) const {
    if (cluster.essential.contains(id)) return cluster.essential.at(id);
    if (id.first == kind::topic && used_topics.contains(id.second)) return used_topics.at(id.second);
    if (id.first == kind::topic && cluster.other_sinks.contains(id.second))
      return fmt::format("connector {}, which isn't in these files, reads it", cluster.other_sinks.at(id.second));
    if (files.mislabelled.contains(id)) return files.mislabelled.at(id);
    // The files have this user, so only its former password or login is at stake.
    if (!files.binding || has_changed_login(id) || (id.first == kind::user && files.users.contains(id.second)))
      return {};
    for (const neighbour& other : files.neighbours) {
      if (other.declared.contains(id) || is_claimed_by(other.bound, *files.binding, id))
        return fmt::format("it is also in the scope of {}. Give the folders scopes that don't overlap",
                           other.bound.at.path);
    }
    return {};
  }

  bool may_prune(const resource_id& id) {
    if (!options.prune.includes(id.first, id.second) && !has_changed_login(id)) return false;
    if (is_unmanaged(id) || (files.binding && !is_in_scope(*files.binding, id))) return false;
    const std::string reason = find_reason_to_spare(id);
    if (!reason.empty()) out.warnings.push_back(fmt::format("{} isn't pruned, because {}", describe(id), reason));
    return reason.empty();
  }

  void plan_new_topic(const std::string& name, const topic& wanted) {
    detail_lines details;
    if (wanted.partitions > 0) details.push_back(fmt::format("+ partitions: {}", wanted.partitions));
    if (wanted.replicas > 0) details.push_back(fmt::format("+ replicas: {}", wanted.replicas));
    for (const auto& [setting, value] : wanted.config) details.push_back(fmt::format("+ {}: {}", setting, value));
    out.new_topics.push_back({.name = name,
                              .partitions = wanted.partitions,
                              .replication_factor = wanted.replicas,
                              .configs = wanted.config});
    out.differences.push_back({action::create, {kind::topic, name}, std::move(details)});
  }

  void plan_topic(const std::string& name, const topic& wanted, const topic& now) {
    detail_lines details;
    const auto refuse = [&](const std::string& field, std::string_view cause) {
      out.obstacles.push_back(fmt::format("{}: topic {} {}", wanted.at.of(field), name, cause));
    };
    if (wanted.partitions > 0 && wanted.partitions != now.partitions) {
      details.push_back(describe_value("partitions", &now.partitions, wanted.partitions));
      if (wanted.partitions > now.partitions) {
        out.partitions[name].total = wanted.partitions;
      } else {
        refuse("partitions", fmt::format("has {} partitions, and partitions can't be removed", now.partitions));
      }
    }
    if (wanted.replicas > 0 && wanted.replicas != now.replicas) {
      details.push_back(describe_value("replicas", &now.replicas, wanted.replicas));
      refuse("replicas", fmt::format("has the replication factor {}. Change it first with 'moldau cluster replicate'",
                                     now.replicas));
    }
    plan_settings(name, wanted, now, details);
    if (now.is_mirrored && !details.empty()) refuse("", "is a mirror, and follows its source. Change it there");
    record({kind::topic, name}, true, std::move(details));
  }

  void plan_settings(const std::string& name, const topic& wanted, const topic& now, detail_lines& details) {
    std::vector<client::config_change> changes;
    for (const auto& [setting, value] : wanted.config) {
      const std::string* const before = find_in(now.config, setting);
      if (before != nullptr && is_same_setting(setting, *before, value)) continue;
      changes.push_back({.name = setting, .value = value});
      details.push_back(describe_value(setting, before, value));
    }
    for (const auto& [setting, value] : now.config) {
      // A mirror also sets the values that its source inherits.
      if (wanted.config.contains(setting) || is_throttle(setting) || now.is_mirrored) continue;
      if (config::is_automatic_setting(setting, value, static_cast<std::size_t>(now.replicas))) continue;
      changes.push_back({.name = setting, .what = client::config_change::operation::remove});
      details.push_back(fmt::format("- {}: {}", setting, value));
    }
    if (changes.empty()) return;
    const bool may_delete = std::ranges::count(options.prune.patterns, resource_id{kind::topic, name}) > 0;
    for (const client::config_change& one : changes) {
      if (may_delete || wanted.config.contains(one.name) || !removal_deletes_records(now, changes, one.name)) continue;
      out.obstacles.push_back(
          fmt::format("{}: topic {} has {}={}, and the default would delete records. Write the value that you want "
                      "in the file, or add --prune topic:{}",
                      wanted.at.of("config"), name, one.name, now.config.at(one.name), name));
    }
    for (const std::string& loss : operations::describe_losses(now.entries, changes))
      out.warnings.push_back(fmt::format("topic {}: {}", name, loss));
    out.settings[{.name = name}] = std::move(changes);
  }

  void plan_password(const std::string& name, const user& wanted, const user& now, detail_lines& details) {
    const auto [mechanism, iterations] = *wanted.credentials.begin();
    // The old password must not stay valid for the other mechanism.
    auto credentials = now.credentials;
    constexpr auto sha_512 = client::scram_mechanism::sha_512;
    if (mechanism != sha_512 && credentials.contains(sha_512) && may_prune({kind::user, name})) {
      credentials.erase(sha_512);
      out.deleted_passwords.push_back({name, sha_512});
      details.emplace_back("- password for SCRAM-SHA-512");
    }
    if (now.credentials.contains(mechanism) && !options.sets_passwords) {
      if (options.find_secret(wanted.password)) out.kept_passwords.push_back(describe({kind::user, name}));
      return;
    }
    credentials.emplace(mechanism, iterations);
    // As with `moldau user set`. SHA-512 is set last, so the run after an interruption still finds it missing.
    if (now.credentials.empty()) credentials.emplace(client::scram_mechanism::sha_256, iterations);
    details.emplace_back(now.credentials.contains(mechanism) ? "~ password" : "+ password");
    const auto password = options.find_secret(wanted.password);
    if (!password) {
      out.missing_secrets.push_back(
          fmt::format("{}: user {}: {}", wanted.at.of("authentication"), name, password.error().message));
      return;
    }
    for (const auto& [each, count] : credentials) out.passwords.push_back({name, each, *password, count});
  }

  detail_lines plan_user(const std::string& name, const user& wanted, const user& now) {
    detail_lines details;
    if (!wanted.credentials.empty()) {
      plan_password(name, wanted, now, details);
    } else if (!now.credentials.empty() && may_prune({kind::user, name})) {
      for (const auto& [mechanism, iterations] : now.credentials) out.deleted_passwords.push_back({name, mechanism});
      details.emplace_back("- password");
    } else if (!now.credentials.empty()) {
      out.warnings.push_back(
          fmt::format("{}: user {} has no authentication here, but keeps its password; only --prune deletes one",
                      wanted.at.of(), name));
    }
    if (!wanted.acls.empty() && !cluster.has_authorizer) {
      out.obstacles.push_back(
          fmt::format("{}: user {} has ACLs, but the cluster has no authorizer. Set authorizer.class.name on its nodes",
                      wanted.at.of("authorization"), name));
    }
    for (const client::acl_binding& acl : wanted.acls) {
      if (!now.acls.contains(acl)) details.push_back("+ " + copy::describe_acl(acl));
      (now.acls.contains(acl) ? out.acls.kept : out.acls.created).insert(acl);
      out.acls.wanted.insert(acl);
    }
    for (const client::acl_binding& acl : now.acls) {
      if (wanted.acls.contains(acl)) continue;
      out.acls.revoked.insert(acl);
      details.push_back("- " + copy::describe_acl(acl));
    }
    plan_quotas(name, wanted.quotas, now.quotas, details);
    return details;
  }

  void plan_quotas(const std::string& name, const client::quota_values& wanted, const client::quota_values& now,
                   detail_lines& details) {
    const client::quota_entity entity{{"user", name}};
    for (const auto& [field, quota] : quota_fields) {
      const double* const before = find_in(now, quota);
      const double* const after = find_in(wanted, quota);
      if (after != nullptr && (before == nullptr || *before != *after)) {
        out.quotas[entity][quota] = *after;
        details.push_back(describe_value(field, before, *after));
      } else if (after == nullptr && before != nullptr) {
        out.quotas[entity][quota] = std::nullopt;
        details.push_back(fmt::format("- {}: {}", field, *before));
      }
    }
  }

  /// The value to send for one setting, and whether it differs from the stored one, which may be null.
  std::pair<result<std::string>, bool> plan_connector_value(const std::string& written,
                                                            const std::string* stored) const {
    // A worker of Strimzi's resolves the references itself.
    if (stored != nullptr && *stored == written) return {written, false};
    const auto value = resolve_secrets(written, options.find_secret);
    if (stored == nullptr || (options.sets_passwords && stored->contains(connect::hidden))) return {value, true};
    if (value) return {value, !is_shown_as(*value, *stored)};
    const auto masked = mask_references(written);
    if (masked && is_shown_as(*masked, *stored)) return {*stored, false};
    return {value, true};
  }

  /// Whether this setting holds the password of a user that keeps its own.
  [[nodiscard]] bool holds_kept_password(const std::string& setting, const std::string& written) const {
    if (options.sets_passwords) return false;
    bool is_login = written.contains(secret_prefix) && setting.ends_with(".override.sasl.jaas.config");
    bool is_set = false;
    const auto note = [&](const secret_reference& used) -> result<std::string> {
      for (const auto& [name, one] : files.users) {
        if (one.credentials.empty() || one.password != used) continue;
        is_login = true;
        const user* const now = find_in(cluster.users, name);
        if (now == nullptr || !now->credentials.contains(one.credentials.begin()->first)) is_set = true;
      }
      return std::string();
    };
    return resolve_secrets(written, note) && is_login && !is_set;
  }

  /// Whether a connector with this text in the files has another value stored, as after a change of its secret.
  [[nodiscard]] bool is_stored_differently(const std::string& written) const {
    for (const auto& [name, now] : cluster.connectors) {
      const connector* const wanted = find_in(files.connectors, name);
      for (const auto& [setting, is_equal] : now.compared) {
        if (!is_equal && wanted != nullptr && wanted->config.at(setting) == written) return true;
      }
    }
    return false;
  }

  void plan_connector(const std::string& name, const connector& wanted, const connector* found) {
    const connector now = found == nullptr ? connector() : *found;
    detail_lines details;
    copy::setting_values config;
    bool is_password_given = false;
    bool keeps_other_login = false;
    bool needs_changed_login = false;
    for (const auto& [setting, shown] : operations::hide_secrets(wanted.config, {})) {
      const std::string& written = wanted.config.at(setting);
      const std::string* const stored = find_in(now.config, setting);
      const auto [value, differs_visibly] = plan_connector_value(written, stored);
      const bool* const is_equal = find_in(now.compared, setting);
      const bool differs_in_mask = is_equal != nullptr && !*is_equal;
      const bool is_login = holds_kept_password(setting, written);
      const bool differs = differs_visibly || (differs_in_mask && !is_login);
      const std::string place = fmt::format("{}: connector {}", wanted.at.of(setting), name);
      if (value) config[setting] = is_login && !differs ? *stored : *value;
      if (is_login && !differs && differs_in_mask) keeps_other_login = true;
      if (is_login && differs && is_stored_differently(written)) needs_changed_login = true;
      if (!value) {
        (mask_references(written) ? out.missing_secrets : out.obstacles)
            .push_back(fmt::format("{}: {}", place, value.error().message));
      }
      const bool is_masked = stored != nullptr && stored->contains(connect::hidden);
      const bool has_reference = written.contains(secret_prefix);
      if (differs) {
        // Only a stored value tells whether the plug-in defines a setting as a password.
        const bool is_public =
            stored != nullptr && !stored->empty() && !stored->contains("${") && !is_masked && !has_reference;
        details.push_back(is_public ? describe_value(setting, stored, shown)
                                    : (stored == nullptr ? "+ " : "~ ") + setting);
      } else if (is_masked && hides_written_text(written, *stored)) {
        if (is_equal != nullptr) continue;
        // Without its secret, nobody expects a comparison.
        if (has_reference && value && *value == *stored) {
          is_password_given = true;
          continue;
        }
        out.warnings.push_back(
            fmt::format("{}: {} holds a password, which can't be compared. After changing it, use --set-passwords",
                        place, setting));
      } else if (is_masked && value && *value != *stored) {
        is_password_given = true;
      }
    }
    for (const auto& [setting, value] : now.config) {
      if (!wanted.config.contains(setting)) details.push_back("- " + setting);
    }
    if (keeps_other_login) {
      out.warnings.push_back(
          fmt::format("{}: connector {} keeps its stored login, which differs from the given one, because its user "
                      "keeps its password. To change both, use --set-passwords",
                      wanted.at.of(), name));
    }
    if (needs_changed_login) {
      out.obstacles.push_back(
          fmt::format("{}: connector {} would get a login that differs from the one in use, while its user keeps its "
                      "password. To change both, use --set-passwords",
                      wanted.at.of(), name));
    }
    if (is_password_given && details.empty()) out.kept_passwords.push_back(describe({kind::connector, name}));
    connector_change change{.is_new = found == nullptr};
    if (!details.empty() && config.size() == wanted.config.size()) change.config = std::move(config);
    if (!now.is_state_known) {
      change.state = wanted.state;
      details.push_back(fmt::format("~ state: unassigned -> {}", state_names.at(std::to_underlying(wanted.state))));
    } else if (wanted.state != now.state) {
      change.state = wanted.state;
      details.push_back(describe_value("state",
                                       change.is_new ? nullptr : &state_names.at(std::to_underlying(now.state)),
                                       state_names.at(std::to_underlying(wanted.state))));
    }
    if (now.has_failed)
      out.warnings.push_back(fmt::format("connector {} has failed; 'moldau connect status' shows the cause", name));
    if (!details.empty()) out.connectors[name] = std::move(change);
    record({kind::connector, name}, found != nullptr, std::move(details));
  }

  void plan_deletion(const resource_id& id) {
    const auto& [type, name] = id;
    detail_lines details;
    if (type == kind::topic) {
      out.deleted_topics[name] = cluster.topics.at(name).id;
      details.emplace_back("- all its records");
    }
    if (type == kind::user) details = plan_user(name, {}, cluster.users.at(name));
    if (has_changed_login(id)) details.insert(details.begin(), "the files give this name another kind of login");
    if (type == kind::connector) out.deleted_connectors.push_back(name);
    out.differences.push_back({action::remove, id, std::move(details)});
  }

  /// Without a binding, this may be another team's folder or scope.
  void warn_of_emptied_scopes() {
    const std::set<resource_id> declared = list_ids(files);
    for (const resource_id& pattern : options.prune.patterns) {
      const auto is_declared = [&](const resource_id& id) { return matches_pattern(pattern, id); };
      const auto is_deleted = [&](const difference& one) {
        return one.what == action::remove && matches_pattern(pattern, one.id);
      };
      if (std::ranges::any_of(declared, is_declared) || std::ranges::none_of(out.differences, is_deleted)) continue;
      out.warnings.push_back(
          fmt::format("pruning empties the scope '{0}:{1}', because the files have no {0} in it. A {2} guards against "
                      "the wrong folder",
                      kind_names.at(std::to_underlying(pattern.first)), pattern.second, binding_kind));
    }
  }
};

}  // namespace

std::vector<std::string> check_files(const resources& files, const selection& prune) {
  std::vector<std::string> out = check_scope(files, prune);
  out.insert(out.end(), files.unrendered.begin(), files.unrendered.end());
  if (prune.is_empty() || files.gaps.empty() || !files.unrendered.empty()) return out;
  out.insert(out.end(), files.gaps.begin(), files.gaps.end());
  out.emplace_back("--prune needs all files in full, because it deletes what they lack");
  return out;
}

selection choose_for_plan(const resources& files, const selection& prune) {
  selection out = prune;
  out.names.merge(list_ids(files));
  for (const auto& [name, one] : files.users) {
    if (const auto other = other_principal(name)) out.names.emplace(kind::user, *other);
  }
  // The connectors' users are checked too, but they alone don't call for the right to read users.
  if (out.has_kind(kind::user)) {
    for (const auto& [name, one] : files.connectors) {
      for (const std::string& login : list_scram_users(one)) out.names.emplace(kind::user, login);
    }
  }
  // Their topics are in use too, but they alone don't call for a worker.
  if (out.has_kind(kind::connector)) {
    for (const auto& [name, one] : files.unmanaged_connectors) out.names.emplace(kind::connector, name);
  }
  return out;
}

change_set plan_changes(const resources& files, const resources& cluster, const plan_options& options) {
  if (auto refusals = check_files(files, options.prune); !refusals.empty()) return {.obstacles = std::move(refusals)};
  planner plan{files, cluster, options};
  for (const auto& [name, wanted] : files.topics) {
    if (const topic* const now = find_in(cluster.topics, name)) {
      plan.plan_topic(name, wanted, *now);
    } else {
      plan.plan_new_topic(name, wanted);
    }
  }
  for (const auto& [name, wanted] : files.users) {
    const user* const now = find_in(cluster.users, name);
    plan.record({kind::user, name}, now != nullptr, plan.plan_user(name, wanted, now == nullptr ? user() : *now));
  }
  for (const auto& [name, wanted] : files.connectors)
    plan.plan_connector(name, wanted, find_in(cluster.connectors, name));
  std::set<resource_id> known = list_ids(files);
  for (const resource_id& id : list_ids(cluster)) {
    if (known.insert(id).second && plan.may_prune(id)) plan.plan_deletion(id);
  }
  for (std::string& one : describe_side_effects(files, cluster, plan.out)) plan.out.warnings.push_back(std::move(one));
  if (files.binding) {
    for (const difference& one : plan.out.differences) MOLDAU_ASSERT(is_in_scope(*files.binding, one.id));
  } else {
    plan.warn_of_emptied_scopes();
    for (std::string& one : options.prune.report_unmatched(known)) plan.out.warnings.push_back(std::move(one));
  }
  return std::move(plan.out);
}

}  // namespace moldau::manifest
