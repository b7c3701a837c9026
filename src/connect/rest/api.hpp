#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "connect/herder.hpp"
#include "connect/rest/access.hpp"
#include "connect/validation.hpp"
#include "core/base/metrics.hpp"
#include "core/http/server.hpp"
#include "moldau/client/admin.hpp"

namespace moldau::connect {

/// Kafka Connect's REST interface, over what a worker knows.
class rest_api {
 public:
  struct options {
    rt::world& home;
    const worker_config& config;
    plugins& known;
    config_store& configs;
    status_store& statuses;
    source_offset_stores& offsets;
    offset_store& topic_ids;
    const rest_access& access;
    herder& work;
    client::admin& admin;
    std::string cluster_id;
    /// Nothing: there are no references.
    resolver resolve = {};
    /// Asks the leader instead, for what only it may do; nothing: this worker leads. Null: there are no others.
    std::function<rt::task<std::optional<http::response>>(const http::request&)> ask_leader = {};
    /// Asks the worker of that id.
    std::function<rt::task<std::optional<http::response>>(std::string, const http::request&)> ask_worker = {};
    /// Fences a source's earlier tasks. Null without exactly-once sources.
    std::function<rt::task<result<void>>(std::string)> fence_tasks = {};
    /// Null for a standalone worker.
    std::function<bool()> is_rebalancing = {};
    /// Whether a connector and its tasks run by the time that their creation is answered.
    bool waits_for_start = true;
    /// May be null.
    const base::metrics* more_metrics = nullptr;
  };

  explicit rest_api(options chosen);

  void add_routes(http::server& to);
  /// The routes under /admin, which may have listeners of their own.
  void add_admin_routes(http::server& to);
  /// Checks a configuration and stores it. Errors: `errc::invalid_argument`, with every mistake; why it couldn't start.
  rt::task<result<void>> put(std::string name, properties config, std::optional<target_state> target);
  /// The log has another level, by the word of another worker.
  void level_changed();
  /// What the server answers itself has the same form.
  [[nodiscard]] static http::response error_response(int status, std::string_view sentence);

 private:
  using answer = rt::task<result<http::response>>;
  using body = answer (rest_api::*)(const http::request&);

  void add(http::server& to, http::method verb, std::string_view path, body what, bool for_leader = false);

  // Connectors.
  answer root(const http::request& asked);
  answer health(const http::request& asked);
  answer list(const http::request& asked);
  answer create(const http::request& asked);
  answer show(const http::request& asked);
  answer show_config(const http::request& asked);
  answer put_config(const http::request& asked);
  answer patch_config(const http::request& asked);
  answer compare_config(const http::request& asked);
  answer remove(const http::request& asked);
  answer show_status(const http::request& asked);
  answer show_tasks(const http::request& asked);
  answer show_task_status(const http::request& asked);
  answer restart(const http::request& asked);
  answer restart_task(const http::request& asked);
  answer pause(const http::request& asked);
  answer resume(const http::request& asked);
  answer stop(const http::request& asked);
  answer topics(const http::request& asked);
  answer reset_topics(const http::request& asked);
  // Offsets.
  answer show_offsets(const http::request& asked);
  answer alter_offsets(const http::request& asked);
  answer reset_offsets(const http::request& asked);
  // Plug-ins and the worker itself.
  answer list_plugins(const http::request& asked);
  answer show_plugin(const http::request& asked);
  answer check_config(const http::request& asked);
  answer list_loggers(const http::request& asked);
  answer show_logger(const http::request& asked);
  answer set_logger(const http::request& asked);
  answer metrics(const http::request& asked);

  answer store(std::string name, properties config, std::optional<target_state> target, int status);
  answer set_target(const http::request& asked, target_state target, int status);
  [[nodiscard]] result<const configured_connector*> find(std::string_view name) const;
  [[nodiscard]] std::string type_of(const properties& config) const;
  [[nodiscard]] json info_json(const std::string& name, const configured_connector& of) const;
  [[nodiscard]] result<json> status_json(const std::string& name) const;
  /// A sink's offset beyond its partition's end sets `warning`, or is refused if that is null.
  [[nodiscard]] rt::task<result<void>> change_offsets(std::string name, std::optional<json> wanted,
                                                      std::string* warning);
  [[nodiscard]] rt::task<result<void>> change_sink_offsets(const std::string& name, const plugin& type,
                                                           const properties& config, const std::optional<json>& wanted,
                                                           std::string* warning);

  [[nodiscard]] json logger_json() const;

  options in_;
  /// Names that somebody may ask for; their level is the log's.
  std::set<std::string, std::less<>> loggers_ = {"org.apache.kafka.connect", "root"};
  std::int64_t level_changed_ms_ = 0;
};

}  // namespace moldau::connect
