#include "server/broker/controller_call.hpp"

#include <chrono>

namespace moldau::broker {

rt::task<answer> run_on_controller(shard& at, request& what, std::unique_ptr<controller_request> steps, bool waits) {
  MOLDAU_ASSERT(what.peer->controller);
  auto done = co_await at.world().call_on(0, [&]() -> rt::task<result<void>> {
    metadata_service& metadata = at.control().metadata();
    MOLDAU_CO_TRY(steps->act(metadata, what.api_version));
    if (waits) MOLDAU_CO_TRY(co_await metadata.await_own_records());
    rt::world& world = at.owner().main_world();
    while (waits && !steps->settle(*metadata.image(), world.now())) {
      if (!metadata.leads()) co_return fail(errc::not_controller, "this node isn't the active controller any more");
      co_await world.sleep_for(std::chrono::milliseconds(10));
    }
    co_return result<void>();
  });
  if (done) co_return answer_with(at, what, steps->encode(what));
  error why = std::move(done).error();
  // Another controller takes over from one that stops, and the broker retries there.
  if (why.code == errc::closed || why.code == errc::kafka_storage_error) why.code = errc::not_controller;
  co_return what.api->errors->refuse(at, what, why);
}

}  // namespace moldau::broker
