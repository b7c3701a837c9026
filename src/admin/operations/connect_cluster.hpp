#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "admin/operations/connectors.hpp"
#include "admin/operations/json.hpp"
#include "admin/operations/secrets.hpp"

namespace moldau::operations {

/// The members that a connector has in a list. `connect` is the number of its Connect cluster.
[[nodiscard]] json connector_view(std::size_t connect, const connector_sample& connector);

/// Whether the workers have refused a request only because they rebalance.
[[nodiscard]] bool is_worker_rebalancing(const error& why);

/// The REST API of one Connect cluster, moldau's or Kafka's. Calls block, and any thread may make them. No result and
/// no error contains a secret.
class connect_cluster {
 public:
  /// `id` is its number in the API. `urls` are its workers.
  connect_cluster(std::size_t id, std::vector<std::string> urls, worker_transport send, std::int64_t timeout_ms);

  [[nodiscard]] result<connect_sample> take_sample();
  /// The brokers aren't asked, so it lacks the topics of a sink's pattern, and the number of dead letters.
  [[nodiscard]] result<json> describe(const std::string& name);
  [[nodiscard]] result<json> list_plugins();
  [[nodiscard]] result<json> describe_plugin(const std::string& class_name);

  /// Whether each of these values equals the stored one. Errors: `not_found` for a worker of Apache Kafka.
  [[nodiscard]] result<std::map<std::string, bool>> compare(const std::string& name, const connector_config& values);
  [[nodiscard]] result<json> validate(const std::string& name, connector_config config);
  [[nodiscard]] result<void> create(const std::string& name, connector_config config);
  /// Errors: `already_exists` if `revision`, from `describe`, is given and the configuration has changed since.
  [[nodiscard]] result<void> update(const std::string& name, connector_config config, const std::string& revision = {});
  /// Each partition and offset is JSON text, because JavaScript would round large numbers.
  [[nodiscard]] result<json> offsets(const std::string& name);
  [[nodiscard]] result<void> set_offset(const std::string& name, const std::string& partition,
                                        const std::string& offset);
  /// A request without a body to `/connectors/<name><suffix>`.
  [[nodiscard]] result<void> change(const std::string& verb, const std::string& name, std::string_view suffix);
  /// Any other request. Its response and its error are as the worker sent them, so they may contain secrets.
  [[nodiscard]] result<json> call(const std::string& verb, const std::string& target, const json& body = {});

 private:
  /// The types of each plug-in's settings by its class, for the time of one call; empty if its definition can't be
  /// read.
  using definition_cache = std::map<std::string, std::optional<std::map<std::string, connect::config_type>>>;

  /// `call` for a body that holds `config`.
  [[nodiscard]] result<json> call_with_secrets(const std::string& verb, const std::string& target, const json& body,
                                               const connector_config& config);
  [[nodiscard]] result<connector_config> stored_config(const std::string& name);
  [[nodiscard]] result<json> definitions(const std::string& class_name, bool is_connector);
  [[nodiscard]] secret_keys find_secret_keys(const connector_config& config, definition_cache& cache);
  /// Hides the secrets in the traces of `status`.
  [[nodiscard]] result<connector_sample> summarize(const std::string& name, json& status,
                                                   const connector_config& config, definition_cache& cache);

  const std::size_t id_;
  const std::vector<std::string> urls_;
  const worker_transport send_;
  const std::int64_t timeout_ms_;
  /// The worker that responded last.
  std::atomic<std::size_t> current_ = 0;
};

}  // namespace moldau::operations
