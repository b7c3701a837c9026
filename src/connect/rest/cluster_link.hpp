#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "connect/fencing.hpp"
#include "connect/group/membership.hpp"
#include "connect/rest/access.hpp"
#include "connect/rest/security.hpp"
#include "connect/stores/topic_stores.hpp"
#include "core/http/client.hpp"
#include "core/http/server.hpp"
#include "core/rt/world.hpp"

namespace moldau::connect {

/// How distributed workers ask each other: what only the leader may do goes to it, and what changes tasks is signed
/// with a key that the leader has written to the configurations' topic (KIP-507).
class cluster_link {
 public:
  struct options {
    rt::world& home;
    const worker_config& config;
    topic_config_store& configs;
    membership& group;
    rest_security& security;
    task_fencer& fencer;
  };
  explicit cluster_link(options chosen) : in_(chosen) {}

  /// The internal requests of other workers, Java's too.
  void add_routes(http::server& to, const rest_access& access);
  /// The leader's answer; nothing if this worker leads. With an unknown leader, or one hop too many, a 409.
  rt::task<std::optional<http::response>> ask_leader(const http::request& asked);
  /// The answer of the worker at "http://host:port".
  rt::task<std::optional<http::response>> ask_worker(std::string url, const http::request& asked);
  /// Has the leader write a connector's task configurations.
  rt::task<result<void>> publish_tasks(std::string name, std::vector<properties> tasks);
  /// Has the leader fence the tasks of a connector's earlier configurations, if that is still to do. Returns once the
  /// tasks of this version may start. Errors: `errc::rebalance_in_progress` if it isn't the newest version.
  rt::task<result<void>> admit_tasks(std::string name, std::uint64_t tasks_version);
  /// The leader sees to it that there is a key that isn't too old.
  rt::task<void> renew_key();

 private:
  rt::task<result<http::response>> send(std::string url, http::outgoing_request request);
  rt::task<http::response> forward(std::string url, const http::request& asked);
  /// Signs the request and sends it to the leader.
  rt::task<result<void>> tell_leader(http::outgoing_request out, std::string_view subject);
  /// The refusal of a request without the right signature.
  [[nodiscard]] std::optional<http::response> check_signature(const http::request& asked) const;
  rt::task<http::response> take_tasks(const http::request& asked);
  rt::task<http::response> take_fence(const http::request& asked);

  options in_;
};

/// The base64 of a message's HMAC-SHA256, by a key in base64.
[[nodiscard]] std::string sign(std::string_view key, std::string_view message);

}  // namespace moldau::connect
