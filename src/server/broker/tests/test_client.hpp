#pragma once

#include <cstdint>
#include <initializer_list>
#include <memory>
#include <string_view>
#include <utility>

#include "core/rt/task.hpp"
#include "core/rt/transport.hpp"
#include "core/rt/world.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/result.hpp"

namespace moldau::broker::testing {

/// A connection that speaks the protocol and nothing else: requests out, responses in, by hand.
class test_client {
 public:
  explicit test_client(std::unique_ptr<rt::connection> socket) : socket_(std::move(socket)) {}

  static rt::task<result<test_client>> connect(rt::world& world, rt::endpoint to);

  /// A response and the buffer that it views.
  template <typename Response>
  struct reply {
    Response message;
    shared_bytes frame;
  };

  template <typename Request>
  static shared_bytes frame_of(const Request& request, std::int16_t version, std::int32_t correlation) {
    const auto [frame, body] = frame_for(static_cast<wire::protocol::api_key>(Request::api_key), version, correlation,
                                         request.encoded_size(version));
    wire::writer to(body);
    request.encode(to, version);
    return frame;
  }
  template <typename Response>
  static result<reply<Response>> decode(shared_bytes frame, std::int16_t version) {
    wire::reader from(frame);
    MOLDAU_TRY(skip_header(from, static_cast<wire::protocol::api_key>(Response::api_key), version));
    auto message = Response::decode(from, version);
    if (!message) return std::unexpected<error>(std::move(message).error());
    return reply<Response>{*std::move(message), std::move(frame)};
  }

  template <typename Response, typename Request>
  rt::task<result<reply<Response>>> call(const Request& request, std::int16_t version) {
    return decoded<Response>(exchange(frame_of(request, version, ++correlation_)), version);
  }
  template <typename Response>
  rt::task<result<reply<Response>>> receive(std::int16_t version) {
    return decoded<Response>(receive_frame(), version);
  }
  template <typename Response>
  static rt::task<result<reply<Response>>> decoded(rt::task<result<shared_bytes>> comes, std::int16_t version) {
    auto frame = co_await std::move(comes);
    if (!frame) co_return std::unexpected<error>(std::move(frame).error());
    co_return decode<Response>(*std::move(frame), version);
  }

  rt::task<result<shared_bytes>> exchange(shared_bytes frame);
  rt::task<result<void>> send(shared_bytes frame);
  rt::task<result<shared_bytes>> receive_frame();
  rt::task<result<void>> read_exactly(mutable_bytes into);

  rt::connection& socket() { return *socket_; }

 private:
  /// A frame with its header, and where the body goes.
  static std::pair<shared_bytes, mutable_bytes> frame_for(wire::protocol::api_key key, std::int16_t version,
                                                          std::int32_t correlation, std::size_t body_bytes);
  static result<void> skip_header(wire::reader& from, wire::protocol::api_key key, std::int16_t version);

  std::unique_ptr<rt::connection> socket_;
  std::int32_t correlation_ = 0;
};

/// One uncompressed batch with a record for each value.
shared_bytes batch_of(std::initializer_list<std::string_view> values, std::int64_t timestamp_ms);

}  // namespace moldau::broker::testing
