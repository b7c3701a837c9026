#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/wiring/lazy_connection.hpp"

namespace moldau::broker {

class shard;

/// Connections to the inter-broker listeners of other brokers, for one purpose: one to each broker, opened when it is
/// first asked and anew when it has ended. Requests to a broker go out at once and are answered in order, so a long
/// poll and short requests want a link each.
///
///     broker_link link = link_to_brokers(shard, "replica-fetcher");
///     auto answer = co_await link.ask<fetch_response>(leader, request);
///
/// Lives on one core.
class broker_link {
 public:
  struct options {
    std::shared_ptr<const connection_factory> connections;
    std::string client_id;
    /// Where a broker takes other brokers' requests; nothing while it isn't registered. Asked anew for each request.
    std::function<std::optional<rt::endpoint>(broker_id)> find;
    std::int64_t connect_timeout_ms = 2'000;
    /// `request.timeout.ms`
    std::int64_t request_timeout_ms = 30'000;
  };

  broker_link(rt::world& world, options options) : world_(world), options_(std::move(options)) {}

  /// One request, tried once, in the highest version that both sides know and that isn't above `call.version_max`.
  /// `request`, and what it points into, must live until this is awaited.
  /// Errors: `broker_not_available`, when it isn't registered; `network_exception`, `timed_out`, `malformed`,
  /// `unsupported_version`, `closed`.
  template <typename Response, typename Request>
  [[nodiscard]] rt::task<result<peer::reply<Response>>> ask(broker_id to, const Request& request,
                                                            peer::call_options call = {}) {
    MOLDAU_CO_TRY_ASSIGN(const auto connection, co_await connect(to));
    co_return co_await connection->template call<Response>(request, std::move(call));
  }

  /// Ends the connections to those brokers, and the requests over them; the next request opens another.
  void drop_if(const std::function<bool(broker_id)>& is_gone);
  /// Ends all connections, and what waits for an answer over them.
  void close();

 private:
  rt::task<result<std::shared_ptr<peer::connection>>> connect(broker_id to);

  rt::world& world_;
  options options_;
  std::map<broker_id, std::unique_ptr<lazy_connection>> connections_;
  bool closed_ = false;
};

/// Where that broker takes other brokers' requests; nothing while it isn't registered.
[[nodiscard]] std::optional<rt::endpoint> endpoint_between_brokers(const shard& from, broker_id id);

/// Requests to a broker that the controller has fenced would wait for their timeout: this fails them at once.
void drop_fenced_brokers(const shard& from, broker_link& link);

/// A link from this core that finds brokers in its image of the metadata. It must not outlive the shard.
[[nodiscard]] broker_link link_to_brokers(shard& from, std::string purpose);

}  // namespace moldau::broker
