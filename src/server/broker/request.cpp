#include "server/broker/request.hpp"

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/protocol/request_header.hpp"
#include "core/wire/reader.hpp"

namespace moldau::broker {

bool parse_header(shared_bytes frame, request& into) {
  if (frame.size() < 4) return false;
  into.api_key = bytes::load_be<std::int16_t>(frame.data());
  into.api_version = bytes::load_be<std::int16_t>(frame.data() + 2);
  const auto* api = wire::protocol::find_api(into.api_key);
  if (api == nullptr) return false;
  into.frame_bytes = frame.size();
  into.frame = std::move(frame);
  wire::reader from(into.frame.view());
  auto header =
      wire::protocol::request_header::decode(from, wire::protocol::request_header_version(api->key, into.api_version));
  if (!header) return false;
  into.correlation_id = header->correlation_id;
  into.client_id = header->client_id.value_or(std::string_view{});
  into.body = from.rest();
  return true;
}

}  // namespace moldau::broker
