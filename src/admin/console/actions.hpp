#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "admin/console/json.hpp"
#include "admin/console/options.hpp"
#include "admin/console/parameters.hpp"
#include "admin/console/records.hpp"

/// The routes that change the cluster, and those that preview such changes: see docs/internals/console.md. They block,
/// and run on workers.
namespace moldau::console {

struct action_context {
  /// With the user's credentials.
  const options& settings;
  client::admin& admin;
  const record_browser& records;
};

struct action {
  std::string_view path;
  /// A change is a POST, is logged, and is refused with `--read-only`. Any other action is a GET.
  bool is_change = false;
  std::vector<std::string> known = {};
  /// The parameters that are left out of the log.
  std::vector<std::string> unlogged = {};
  result<json> (*run)(const action_context& in, const parameters& given) = nullptr;
};

[[nodiscard]] std::vector<action> topic_actions();
[[nodiscard]] std::vector<action> record_actions();
[[nodiscard]] std::vector<action> group_actions();
[[nodiscard]] std::vector<action> access_actions();
[[nodiscard]] std::vector<action> schema_actions();
[[nodiscard]] std::vector<action> rights_actions();
[[nodiscard]] std::vector<action> mirror_actions();

/// A destructive change needs the parameter `confirm` with the name of its object.
[[nodiscard]] result<void> require_confirmation(const parameters& given, const std::string& name);
/// The same for a change that is destructive only at times. Errors: `operation_not_attempted`, with `losses` as its
/// message, so that the page can ask.
[[nodiscard]] result<void> confirm_losses(const parameters& given, const std::string& name, const std::string& losses);
/// Refuses the topics of the cluster, of Connect and of a schema registry.
[[nodiscard]] result<void> check_ordinary_topic(const action_context& in, const client::described_topic& topic,
                                                const std::vector<client::config_entry>& settings);
/// The topic that the parameter names. Errors: `unknown_topic_or_partition`; it is never created.
[[nodiscard]] result<client::described_topic> describe_named_topic(client::admin& admin, const parameters& given,
                                                                   const std::string& parameter);
/// Gives a registry's refusal the code of a missing right, and leaves other errors as they are.
[[nodiscard]] std::unexpected<error> registry_failure(error why);

/// Succeeds if all outcomes did. Otherwise the error says how many did.
template <typename Key, typename T>
[[nodiscard]] result<void> require_all(const result<client::outcomes<Key, T>>& outcomes) {
  if (!outcomes) return std::unexpected(outcomes.error());
  std::size_t succeeded = 0;
  const error* failure = nullptr;
  for (const auto& [key, one] : *outcomes) {
    if (one) ++succeeded;
    if (!one && failure == nullptr) failure = &one.error();
  }
  if (failure == nullptr) return {};
  if (succeeded == 0) return std::unexpected(*failure);
  return fail(failure->code, "Only " + std::to_string(succeeded) + " of " + std::to_string(outcomes->size()) +
                                 " changes were made: " + failure->message);
}

}  // namespace moldau::console
