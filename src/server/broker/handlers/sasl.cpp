// The connection's authenticator serves SASL requests. They get here only where no login is due: on a listener without
// SASL, or during a session that needs no renewal.
#include "core/wire/protocol/sasl_authenticate_request.hpp"
#include "core/wire/protocol/sasl_authenticate_response.hpp"
#include "core/wire/protocol/sasl_handshake_request.hpp"
#include "core/wire/protocol/sasl_handshake_response.hpp"
#include "server/broker/handlers.hpp"
#include "server/broker/serve.hpp"

namespace moldau::broker {

rt::task<answer> sasl_handshake(shard& at, request& what) {
  if (!decode_request<wire::protocol::sasl_handshake_request>(at, what)) co_return answer::close_connection();
  wire::protocol::sasl_handshake_response out;
  out.error_code = errc::illegal_sasl_state;
  co_return answer_with(at, what, encode_response(what, out));
}

rt::task<answer> sasl_authenticate(shard& at, request& what) {
  if (!decode_request<wire::protocol::sasl_authenticate_request>(at, what)) co_return answer::close_connection();
  wire::protocol::sasl_authenticate_response out;
  out.error_code = errc::illegal_sasl_state;
  out.error_message = "SaslAuthenticate request received after successful authentication";
  co_return answer_with(at, what, encode_response(what, out));
}

}  // namespace moldau::broker
