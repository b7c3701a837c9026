#include <memory>

#include "core/wire/protocol/envelope_request.hpp"
#include "core/wire/protocol/envelope_response.hpp"
#include "server/broker/forwarding.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"

namespace moldau::broker {
namespace {

using wire::protocol::envelope_request;
using wire::protocol::envelope_response;

rt::task<envelope_response> answer_envelope(shard& at, request& what, const envelope_request& message) {
  const auto got = co_await open_envelope(at, what, message);
  if (!got) co_return envelope_response{.error_code = got.error().code};
  what.keep_alive = std::make_shared<shared_bytes>(got->frame);
  // The response in an Envelope has no length before it.
  co_return envelope_response{.response_data = got->frame.view().subspan(sizeof(std::int32_t))};
}

}  // namespace

rt::task<answer> envelope(shard& at, request& what) {
  return serve<envelope_request>(at, what, answer_envelope);
}

}  // namespace moldau::broker
