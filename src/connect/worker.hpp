#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/group/membership.hpp"
#include "connect/herder.hpp"
#include "connect/rest/api.hpp"
#include "connect/rest/cluster_link.hpp"
#include "connect/rest/security.hpp"
#include "core/http/server.hpp"
#include "core/security/audit/log.hpp"

namespace moldau::connect {

/// A connector as a file describes it.
struct connector_file {
  std::string name;
  properties config;
  std::optional<target_state> target = {};
};
/// From properties, flat JSON, or JSON with `name`, `config` and `initial_state`.
/// Errors: `errc::invalid_argument`, with `path` in front.
[[nodiscard]] result<connector_file> read_connector_file(std::string_view path, std::string_view text);
/// Java's properties. Errors: `errc::invalid_argument`, with `path` and every mistake.
[[nodiscard]] result<properties> read_properties_file(std::string_view path, std::string_view text);

/// A Connect worker with everything that belongs to it: stores, connectors, REST. Lives on its world's core.
class worker {
 public:
  struct options {
    rt::world& home;
    worker_config config;
    library_loader loader;
    /// Where stock connectors lie; `plugin.path` comes on top.
    std::vector<std::string> plugin_folders = {};
    /// What other machines call this one.
    std::string host_name = "localhost";
    /// In the container image, REST listens on every address by default.
    bool is_in_image = false;
    /// Made at the start, by a standalone worker.
    std::vector<connector_file> connectors = {};
    resolver resolve = {};
  };

  explicit worker(options chosen);
  ~worker();

  /// Returns once REST answers and the connectors of files have started. Errors: why it can't work; then `stop` it.
  rt::task<result<void>> start();
  /// Calls `on_timeout` if the stop hasn't ended 15 s after the tasks' own timeout, as when all brokers are down.
  rt::task<void> stop(std::function<void()> on_timeout = {});

  /// Where REST listens: `listeners`, then `admin.listeners`.
  [[nodiscard]] std::vector<rt::endpoint> endpoints() const;
  /// The addresses of `listeners` for a client on this machine, such as "http://localhost:8083".
  [[nodiscard]] const std::vector<std::string>& urls() const { return urls_; }
  /// Tasks or a write of the audit log that didn't stop in time, whose threads may never end.
  [[nodiscard]] bool has_stuck_tasks() const {
    return (work_ && work_->has_stuck_tasks()) || (audit_log_ && audit_log_->is_stuck());
  }

 private:
  class listener;

  void make_stores();
  /// Opens REST's ports, and gives the id by which others know this worker.
  [[nodiscard]] result<std::string> listen();
  /// Whether REST listens only on loopback because nothing asks for more.
  [[nodiscard]] bool is_local_by_default() const;
  /// `property` is "listeners" or "admin.listeners".
  [[nodiscard]] result<void> open_listener(std::string_view property, std::string_view address);
  rt::task<result<void>> join_group();
  void renew_keys();

  options in_;
  plugins known_;
  std::unique_ptr<config_store> configs_;
  std::unique_ptr<status_store> statuses_;
  std::unique_ptr<offset_store> offsets_;
  std::unique_ptr<source_offset_stores> source_offsets_;
  /// A standalone worker keeps the ids of its sinks' topics in a second file, a distributed one in `offsets_`.
  std::unique_ptr<offset_store> topic_ids_file_;
  std::optional<client::admin> admin_;
  std::unique_ptr<herder> work_;
  std::unique_ptr<listener> listener_;
  /// Of a distributed worker: `configs_` as what it is, and the group.
  topic_config_store* shared_configs_ = nullptr;
  std::unique_ptr<task_fencer> fencer_;
  std::unique_ptr<membership> group_;
  std::unique_ptr<cluster_link> link_;
  std::unique_ptr<rt::timer> key_timer_;
  rt::gate renewing_;
  base::metrics audit_metrics_;
  std::unique_ptr<security::audit::log> audit_log_;
  std::optional<rest_access> access_;
  std::optional<rest_security> security_;
  /// "http" or "https": how other workers reach this one.
  std::string advertised_scheme_;
  std::unique_ptr<rest_api> api_;
  std::vector<std::string> urls_;
  std::vector<std::unique_ptr<http::server>> servers_;
};

}  // namespace moldau::connect
