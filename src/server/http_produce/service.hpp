#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>

#include "core/base/metrics.hpp"
#include "core/http/client.hpp"
#include "core/http/server.hpp"
#include "core/security/basic_auth.hpp"
#include "server/broker/access/client_quotas.hpp"
#include "server/broker/reports/user_meters.hpp"
#include "server/http_produce/dropped_records.hpp"
#include "server/http_produce/request_time.hpp"
#include "server/http_produce/requests.hpp"
#include "server/http_produce/writer.hpp"
#include "server/storage/async_mutex.hpp"

namespace moldau::broker {
class control_plane;
}

namespace moldau::http_produce {

class user_rights;

/// A broker's listener for producing over HTTP; see docs/guide/http.md. Lives on core 0, and parses on workers. Must be
/// stopped before it is destroyed.
class service {
 public:
  struct options {
    /// Empty for plain HTTP.
    http::secure_layer secure = {};
    /// Beside the cluster's users.
    security::basic_users users = {};
    /// Asked for each request without credentials, because the node's listeners may change. Empty: never.
    std::function<bool()> admits_anonymous = {};
    /// Adds further checks to the login.
    std::function<http::login_check(http::login_check)> guard_login = std::identity();
    std::size_t request_bytes_max = 0;
    std::int64_t timeout_ms = 0;
    std::unique_ptr<http_produce::writer> writer = {};
    /// Asks the node's schema registry with the credentials of `sender`. Empty if there is none.
    std::function<rt::task<http::response>(const http::request& sender, http::outgoing_request)> registry = {};
  };

  /// `of` serves clients, and outlives it.
  service(broker::control_plane& of, options chosen);

  /// Errors: those of `rt::transport::listen`.
  [[nodiscard]] result<void> listen(const rt::endpoint& at) { return server_.listen(at); }
  [[nodiscard]] rt::endpoint local() const { return server_.local(); }
  [[nodiscard]] rt::task<void> stop();

 private:
  using timed_handler = std::function<rt::task<http::response>(const http::request&, request_time&)>;
  /// Runs `handler` and charges its time to the user's `request_percentage`, unless that is used up.
  rt::task<http::response> run_within_quota(const http::request& request, timed_handler handler);
  rt::task<http::response> produce(const http::request& request, request_parser parse, request_time& time);
  rt::task<http::response> list_topics(const http::request& request, request_time& time) const;
  rt::task<http::response> list_clusters() const;
  [[nodiscard]] std::optional<refusal> check_topic(const std::string& topic, const user_rights& rights);
  /// Chooses the partitions of keys, and refuses the records that would make the broker refuse a whole batch.
  void place_records(const std::string& topic, std::span<record> records) const;
  /// Returns a 429 while the user's quota is overdrawn.
  [[nodiscard]] std::optional<http::response> check_quota(broker::quota_kind kind, const user_rights& of);
  void charge_quota(broker::quota_kind kind, const user_rights& of, std::uint64_t amount);
  void count_for_user(const user_rights& of, broker::user_measure measure, std::uint64_t amount);
  [[nodiscard]] std::optional<broker::client_quota> find_quota(broker::quota_kind kind, const user_rights& of) const;

  /// Logs a write to a topic in `moldau.audit.topics`, once for each connection and user.
  void audit_write(const http::request& request, const user_rights& of, const std::string& topic);

  broker::control_plane& node_;
  const options options_;
  storage::async_mutex large_schemas_;
  /// Held while a body is parsed whose records its bytes may not cover.
  storage::async_mutex large_bodies_;
  base::metrics& metrics_;
  dropped_records dropped_;
  /// See `uncovered_records_max`.
  std::size_t uncovered_records_ = 0;
  http::server server_;
};

}  // namespace moldau::http_produce
