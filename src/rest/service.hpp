#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>

#include "base/metrics.hpp"
#include "http/client.hpp"
#include "http/server.hpp"
#include "rest/dropped_records.hpp"
#include "rest/requests.hpp"
#include "rest/writer.hpp"
#include "security/basic_auth.hpp"
#include "storage/async_mutex.hpp"

namespace moldau::broker {
class control_plane;
}

namespace moldau::rest {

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
    std::size_t request_bytes_max = 0;
    std::int64_t timeout_ms = 0;
    std::unique_ptr<rest::writer> writer = {};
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
  rt::task<http::response> produce(const http::request& request, request_parser parse);
  rt::task<http::response> list_topics(const http::request& request) const;
  rt::task<http::response> list_clusters() const;
  [[nodiscard]] std::optional<refusal> check_topic(const std::string& topic, const user_rights& rights);
  /// Chooses the partitions of keys, and refuses the records that would make the broker refuse a whole batch.
  void place_records(const std::string& topic, std::span<record> records) const;
  /// Counts bytes against the user's quota. Returns how long the user has to pause.
  [[nodiscard]] rt::duration charge_quota(const user_rights& of, std::uint64_t bytes);

  /// Logs a write to a topic in `moldau.audit.topics`, once a minute for each user and address.
  void audit_write(const http::request& request, const user_rights& of, const std::string& topic);

  broker::control_plane& node_;
  const options options_;
  storage::async_mutex large_schemas_;
  base::metrics& metrics_;
  dropped_records dropped_;
  std::set<std::string> audited_writes_;
  rt::time_point audited_writes_expiry_ = {};
  /// See `uncovered_records_max`.
  std::size_t uncovered_records_ = 0;
  http::server server_;
};

}  // namespace moldau::rest
