#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "core/base/log.hpp"
#include "core/base/metrics.hpp"
#include "core/http/client.hpp"
#include "core/http/server.hpp"
#include "core/security/audit/http_events.hpp"
#include "core/security/basic_auth.hpp"
#include "server/registry/api.hpp"
#include "server/registry/registrations.hpp"
#include "server/registry/schema_topic.hpp"
#include "server/registry/store.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::registry {

/// A schema registry: the REST API on top of the `_schemas` topic. Any number of them may share the topic.
///
/// It has no background work. Each request first reads the topic to its end, so it sees every write that any registry
/// has acknowledged. Lives on one core, and parses schemas on workers. Must be stopped before it is destroyed.
class service {
 public:
  struct options {
    topic_options topic;
    /// Empty for plain HTTP.
    http::secure_layer secure = {};
    /// If there are any, requests need basic authentication.
    security::basic_users users = {};
    /// How long a request keeps trying while the topic is unavailable.
    std::int64_t timeout_ms = 10'000;
    /// Replaces the check of `users`.
    http::login_check login = {};
    /// Empty: every user may do everything.
    std::function<subject_rights(const http::request&)> rights_of = {};
    /// Limits the changes of an HTTP producer that writes to `topic`. Empty: only the checks above apply.
    std::function<subject_rights(const http::request&, std::string topic)> rights_of_producer = {};
    /// Null, or outlives the service.
    base::metrics* metrics = nullptr;
    security::audit::http_events audit = {};
    /// Applies until a request sets the global level.
    std::string default_compatibility = "BACKWARD";
  };

  service(rt::world& world, options chosen);

  /// Errors: those of `rt::transport::listen`.
  [[nodiscard]] result<void> listen(const rt::endpoint& at) { return server_.listen(at); }
  [[nodiscard]] rt::endpoint local() const { return server_.local(); }
  [[nodiscard]] rt::task<void> stop();
  /// Serves a request for the HTTP producer `sender`, with its credentials, its address and its parameter "topic".
  [[nodiscard]] rt::task<http::response> serve_for(const http::request& sender, http::outgoing_request asked);
  /// `explain_unregistered` for each query, after every write that any registry has acknowledged. It needs no `listen`.
  /// Errors: the topic wasn't available until `deadline`. The call must have returned before the service is destroyed.
  [[nodiscard]] rt::task<result<std::vector<std::string>>> check_registrations(std::vector<registration_query> queries,
                                                                               rt::time_point deadline);

 private:
  /// This registry's write in flight, and what the log says of it.
  struct pending_write {
    conditional_write write;
    /// Set once the log has a conditional write behind the state that this one is based on.
    std::optional<bool> has_won = {};
  };

  rt::task<http::response> serve(const api_route& route, const http::request& request);
  void log_change(const http::request& request) const;
  rt::task<api_result<api_reply>> serve_read(const api_route& route, const http::request& request,
                                             rt::time_point deadline);
  rt::task<api_result<api_reply>> serve_by_id(const api_route& route, const http::request& request,
                                              rt::time_point deadline);
  rt::task<api_result<api_reply>> serve_write(const api_route& route, const http::request& request,
                                              rt::time_point deadline);
  /// Runs the handler. With `is_writer`, its records become the pending write.
  rt::task<api_result<api_reply>> evaluate(const api_route& route, const http::request& request,
                                           bool is_writer = false);
  /// Whether the pending write is in the log; if not, it never will be.
  rt::task<result<bool>> commit(rt::time_point deadline);

  rt::task<result<void>> catch_up(rt::time_point deadline);
  /// Catches up behind a barrier, so that a replaced leader can't hide newer writes.
  rt::task<result<void>> catch_up_for_certain(rt::time_point deadline);
  rt::task<result<void>> catch_up_once();
  rt::task<result<void>> read_to_end();
  rt::task<void> apply(topic_chunk chunk);
  /// Waits a little. False if the error is final, or the time is over.
  rt::task<bool> may_retry(errc code, rt::time_point deadline);
  [[nodiscard]] std::unexpected<api_error> unavailable(const error& why);

  rt::world& world_;
  const base::logger log_;
  const std::int64_t timeout_ms_;
  const http::login_check login_;
  const std::function<subject_rights(const http::request&)> rights_of_;
  const decltype(options::rights_of_producer) rights_of_producer_;
  schema_topic topic_;
  http::router routes_;
  const security::audit::http_events audit_;
  http::server server_;

  /// Guards the three below, and is never held during I/O.
  storage::async_mutex state_lock_;
  store state_;
  std::int32_t next_sequence_ = 0;
  std::optional<pending_write> pending_;

  storage::async_mutex write_lock_;
  /// As the last writer has read it.
  std::optional<std::int64_t> copied_ms_;
  storage::async_mutex read_lock_;
  /// Requests that wait for the same read share its result.
  std::uint64_t reads_begun_ = 0;
  result<void> last_read_;
  /// Callers that wait for the same barrier share it. Barriers are numbered from 1.
  storage::async_mutex barrier_lock_{world_};
  std::uint64_t barriers_begun_ = 0;
  std::uint64_t last_committed_barrier_ = 0;
  rt::time_point next_barrier_due_{};
  std::string last_warning_;
  /// Each warning of a reply is logged once.
  std::set<std::string> logged_warnings_;
  bool is_stopping_ = false;
};

}  // namespace moldau::registry
