#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

#include "core/rt/event.hpp"
#include "core/rt/task.hpp"
#include "core/rt/world.hpp"
#include "core/wire/arena.hpp"
#include "moldau/core/result.hpp"
#include "server/broker/response_errors.hpp"
#include "server/broker/wiring/controller_acts.hpp"
#include "server/broker/wiring/lazy_connection.hpp"
#include "server/broker/wiring/metadata_service.hpp"

namespace moldau::broker {

/// What the active controller answered, with the memory that the message's text points into.
template <typename Response>
struct controller_answer {
  std::shared_ptr<const void> keep_alive;
  Response message;

  [[nodiscard]] const Response* operator->() const { return &message; }
  [[nodiscard]] const Response& operator*() const { return message; }
};

struct ask_options {
  /// How long an active controller is looked for, and its answer waited for.
  std::int64_t timeout_ms = 30'000;
  /// The version of the client's request that this is, or the highest to use.
  std::int16_t version_max = INT16_MAX;
};

/// To the active controller, wherever it is: a function call when it is in this process, a connection to its controller
/// listener otherwise. One connection an API, so that a slow CreateTopics holds up no heartbeat.
///
///     auto answer = co_await channel.ask<alter_partition_response>(request);
///
/// Lives on core 0; `ask_controller` (controller_call.hpp) brings a request there from any core.
class controller_channel {
 public:
  controller_channel(rt::world& world, metadata_service& metadata, std::shared_ptr<const connection_factory> factory,
                     std::string client_id);

  /// Asks again until the time is over while no controller is active, the one asked isn't it any more
  /// (NOT_CONTROLLER), or the connection to it breaks: what was asked for may then have been done already. The answer
  /// of this process's controller comes when what it wrote is applied here, but for heartbeats and word of
  /// directories, which wait for nothing.
  ///
  /// `request`, and what it points into, must live until this is awaited.
  /// Errors: `timed_out`; `kafka_storage_error`, when the metadata log can't be written any more; `closed`.
  template <typename Response, typename Request>
  [[nodiscard]] rt::task<result<controller_answer<Response>>> ask(const Request& request, ask_options options = {}) {
    const rt::time_point deadline = world_.now() + std::chrono::milliseconds(options.timeout_ms);
    for (;;) {
      auto got = co_await (metadata_.leads() ? ask_here<Response>(request, options)
                                             : ask_there<Response>(request, options, deadline));
      if (got && !is_refused(got->message)) co_return got;
      if (!got && !is_worth_another_try(got.error())) co_return got;
      if (!co_await wait_to_ask_again(deadline)) {
        co_return fail(errc::timed_out, got ? "no controller is active" : got.error().message);
      }
    }
  }

  /// Asks this process's controller alone. Errors: `not_controller`; as `ask`.
  template <typename Response, typename Request>
  [[nodiscard]] rt::task<result<controller_answer<Response>>> ask_here(const Request& request, ask_options options) {
    auto arena = std::make_shared<wire::arena>();
    const std::int16_t version = std::min(options.version_max, Request::max_stable_version);
    const auto act = [&](metadata::controller& controller, std::int64_t now_ms) {
      return act_on(controller, request, version, now_ms, *arena);
    };
    result<Response> done;
    if constexpr (answered_at_once<Request>) {
      done = metadata_.tell(act);
    } else {
      done = co_await metadata_.call(act);
    }
    if (!done) co_return std::unexpected<error>(std::move(done).error());
    co_return controller_answer<Response>{std::move(arena), *std::move(done)};
  }

  /// Asks the controller in another process, once, over the connection for `api_key`: an Envelope takes that of the
  /// request in it.
  template <typename Response, typename Request>
  rt::task<result<controller_answer<Response>>> ask_there(const Request& request, const ask_options& options,
                                                          rt::time_point deadline,
                                                          std::int16_t api_key = Request::api_key) {
    MOLDAU_CO_TRY_ASSIGN(const auto connection, co_await connect(api_key));
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(deadline - world_.now()).count();
    auto reply = co_await connection->template call<Response>(
        request, {.timeout_ms = std::max<std::int64_t>(left, 1), .version_max = options.version_max});
    if (!reply) co_return std::unexpected<error>(std::move(reply).error());
    co_return controller_answer<Response>{std::make_shared<shared_bytes>(std::move(reply->bytes)),
                                          std::move(reply->message)};
  }

  [[nodiscard]] static bool is_worth_another_try(const error& why);
  /// A little later, or when another node leads; false when the time is over.
  [[nodiscard]] rt::task<bool> wait_to_ask_again(rt::time_point deadline);

  /// Another node is the active controller, or one is again: whoever waits for it asks.
  void leader_changed();
  /// Ends what is asked of other nodes.
  void close();

 private:
  template <typename Response>
  static bool is_refused(Response& answer) {
    for (const auto& [code, count] : settle_errors(answer)) {
      if (code == errc::not_controller) return true;
    }
    return false;
  }
  /// Errors: `not_controller` while nobody leads.
  [[nodiscard]] rt::task<result<std::shared_ptr<peer::connection>>> connect(std::int16_t api_key);

  rt::world& world_;
  metadata_service& metadata_;
  std::shared_ptr<const connection_factory> factory_;
  std::string client_id_;
  std::map<std::int16_t, std::unique_ptr<lazy_connection>> connections_;
  rt::event news_;
  bool closed_ = false;
};

}  // namespace moldau::broker
