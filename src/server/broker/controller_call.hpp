#pragma once

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "server/broker/api_table.hpp"
#include "server/broker/control_plane.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/shard.hpp"
#include "server/broker/wiring/controller_channel.hpp"

namespace moldau::broker {

/// What the controller's function for `Request` answers.
template <typename Request>
using controller_response = decltype(act_on(std::declval<metadata::controller&>(), std::declval<const Request&>(),
                                            std::int16_t{}, std::int64_t{}, std::declval<wire::arena&>())
                                         .response);

/// Asks the active controller in this node's own name, from any core:
/// `co_await ask_controller(at, create_topics_request{…})`. As `controller_channel::ask`. Clients' requests go by
/// forwarding.hpp instead, or they would have the node's permissions.
template <typename Request>
auto ask_controller(shard& at, const Request& request, ask_options options = {}) {
  return at.world().task_on(0, [&owner = at.control(), &request, options] {
    return owner.controllers().ask<controller_response<Request>>(request, options);
  });
}

/// The steps of `answer_by_controller` that depend on a request's type.
class controller_request {
 public:
  virtual ~controller_request() = default;
  /// On core 0. Errors: as `metadata_service::tell`.
  [[nodiscard]] virtual result<void> act(metadata_service& metadata, std::int16_t version) = 0;
  /// On core 0, again and again once the records are applied. The response waits until it returns true.
  [[nodiscard]] virtual bool settle(const metadata::image& /*applied*/, rt::time_point /*now*/) { return true; }
  /// On the request's core, after `act` has succeeded.
  [[nodiscard]] virtual result<response> encode(const request& to) = 0;
};

/// With `waits`, the response is sent only after the records of `steps` are applied.
[[nodiscard]] rt::task<answer> run_on_controller(shard& at, request& what, std::unique_ptr<controller_request> steps,
                                                 bool waits);

/// Runs `message` on this node's controller, and lets `complete(response)` add the items that were taken out of it.
/// `charge` is for requests that create or delete partitions.
template <typename Request, typename Complete>
rt::task<answer> answer_by_controller(shard& at, request& what, const Request& message, Complete complete,
                                      metadata::mutation_charge charge = {}) {
  class steps final : public controller_request {
   public:
    steps(const Request& asked, Complete&& given, metadata::mutation_charge&& quota)
        : message_(asked), complete_(std::move(given)), charge_(std::move(quota)) {}
    result<void> act(metadata_service& metadata, std::int16_t version) override {
      auto done = metadata.tell([&](metadata::controller& controller, std::int64_t now_ms) {
        return act_on(controller, message_, std::min(version, Request::max_stable_version), now_ms, arena_, charge_);
      });
      if (!done) return std::unexpected(std::move(done).error());
      response_.set(*std::move(done));
      return {};
    }
    result<response> encode(const request& to) override {
      complete_(response_.get());
      return encode_response(to, response_.get());
    }

   private:
    const Request& message_;
    Complete complete_;
    metadata::mutation_charge charge_;
    wire::arena arena_;
    rt::slot<controller_response<Request>> response_;
  };
  return run_on_controller(
      at, what, std::unique_ptr<controller_request>(new steps(message, std::move(complete), std::move(charge))),
      !answered_at_once<Request>);
}

/// The whole handler of an API whose work is all the controller's, and whose access rule covers the whole request.
template <typename Request>
rt::task<answer> serve_by_controller(shard& at, request& what) {
  MOLDAU_ASSERT(what.api->access.for_whole_request().has_value());
  const auto message = decode_request<Request>(at, what);
  if (!message) co_return answer::close_connection();
  co_return co_await answer_by_controller(at, what, *message, [](auto&) {});
}

}  // namespace moldau::broker
