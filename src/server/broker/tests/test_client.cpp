#include "server/broker/tests/test_client.hpp"

#include <cstdlib>
#include <optional>
#include <vector>

#include "core/bytes/endian.hpp"
#include "core/wire/batch_builder.hpp"
#include "core/wire/protocol/request_header.hpp"
#include "core/wire/protocol/response_header.hpp"

namespace moldau::broker::testing {

rt::task<result<test_client>> test_client::connect(rt::world& world, rt::endpoint to) {
  auto socket = co_await world.net().connect(std::move(to), 5000);
  if (!socket) co_return std::unexpected<error>(std::move(socket).error());
  co_return test_client(*std::move(socket));
}

rt::task<result<shared_bytes>> test_client::exchange(shared_bytes frame) {
  MOLDAU_CO_TRY(co_await send(std::move(frame)));
  co_return co_await receive_frame();
}

rt::task<result<void>> test_client::send(shared_bytes frame) {
  std::vector<rt::chunk> chunks;
  chunks.emplace_back(std::move(frame));
  co_return co_await socket_->write(std::move(chunks));
}

rt::task<result<shared_bytes>> test_client::receive_frame() {
  std::byte length[4];
  MOLDAU_CO_TRY(co_await read_exactly(length));
  shared_bytes frame = shared_bytes::allocate(static_cast<std::size_t>(bytes::load_be<std::int32_t>(length)));
  MOLDAU_CO_TRY(co_await read_exactly(frame.writable()));
  co_return frame;
}

rt::task<result<void>> test_client::read_exactly(mutable_bytes into) {
  while (!into.empty()) {
    auto got = co_await socket_->read_some(into);
    if (!got) co_return std::unexpected<error>(std::move(got).error());
    if (*got == 0) co_return fail(errc::closed, "the peer has ended");
    into = into.subspan(*got);
  }
  co_return result<void>{};
}

std::pair<shared_bytes, mutable_bytes> test_client::frame_for(wire::protocol::api_key key, std::int16_t version,
                                                              std::int32_t correlation, std::size_t body_bytes) {
  wire::protocol::request_header header;
  header.request_api_key = static_cast<std::int16_t>(key);
  header.request_api_version = version;
  header.correlation_id = correlation;
  header.client_id = "test";
  const std::int16_t header_version = wire::protocol::request_header_version(key, version);
  const std::size_t header_bytes = header.encoded_size(header_version);
  shared_bytes out = shared_bytes::allocate(4 + header_bytes + body_bytes);
  const mutable_bytes room = out.writable();
  bytes::store_be(room.data(), static_cast<std::int32_t>(header_bytes + body_bytes));
  wire::writer to(room.subspan(4, header_bytes));
  header.encode(to, header_version);
  return {std::move(out), room.subspan(4 + header_bytes)};
}

result<void> test_client::skip_header(wire::reader& from, wire::protocol::api_key key, std::int16_t version) {
  auto header = wire::protocol::response_header::decode(from, wire::protocol::response_header_version(key, version));
  if (!header) return std::unexpected<error>(std::move(header).error());
  return {};
}

shared_bytes batch_of(std::initializer_list<std::string_view> values, std::int64_t timestamp_ms) {
  wire::batch_builder builder;
  builder.begin({});
  for (const std::string_view value : values) {
    if (!builder.append(timestamp_ms, std::nullopt, as_bytes(value))) std::abort();
  }
  wire::codec_context context;
  return *builder.finish(context);
}

}  // namespace moldau::broker::testing
