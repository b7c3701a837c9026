#include "core/wire/protocol/share_acknowledge_request.hpp"
#include "core/wire/protocol/share_acknowledge_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"
#include "server/broker/share/share_call.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::share_acknowledge_request;
using wire::protocol::share_acknowledge_response;

rt::task<share_acknowledge_response> answer_share_acknowledge(shard& at, request& what,
                                                              const share_acknowledge_request& message) {
  share_call call(at, what);
  share_acknowledge_response out;
  auto begun = call.read(message);
  if (begun) begun = co_await call.advance_session(message.share_session_epoch, false);
  if (!begun) {
    out.error_code = begun.error().code;
    out.error_message = call.keep_message(begun.error());
    co_return out;
  }
  co_await call.acknowledge();
  out.acquisition_lock_timeout_ms = call.lock_duration_ms();
  for (const share_call::named_partition& one : call.named()) {
    auto& part = call.add_to(out, one.id, !one.outcome && one.outcome.error().code == errc::not_leader_or_follower);
    if (one.outcome) continue;
    part.error_code = one.outcome.error().code;
    part.error_message = call.keep_message(one.outcome.error());
  }
  co_return out;
}

}  // namespace

rt::task<answer> share_acknowledge(shard& at, request& what) {
  return serve<share_acknowledge_request>(at, what, answer_share_acknowledge);
}

}  // namespace moldau::broker
