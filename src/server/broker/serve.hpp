#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <utility>

#include "core/rt/task.hpp"
#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"
#include "server/broker/request.hpp"
#include "server/broker/response_room.hpp"

namespace moldau::broker {

class shard;

/// Charges what a request's decoded message takes to the core's memory budget, until it is answered.
/// Returns false, and logs why, if that is too much for the node's budget.
[[nodiscard]] bool charge_decoded(shard& at, request& what, std::size_t bytes);
/// Gives all of that back before, and the frame with it: a request that waits for what others do must not take the
/// memory that they need. The handler has let go of the message's arrays, and looks at nothing that views the frame any
/// more but the client's id. Other requests may run inside this call.
void release_request(shard& at, request& what);

/// The body as `Request`; nothing if it doesn't parse, which closes the connection, as in Kafka.
template <typename Request>
[[nodiscard]] std::optional<Request> decode_request(shard& at, request& what) {
  wire::reader from(what.body);
  auto message = Request::decode(from, what.api_version);
  if (!charge_decoded(at, what, from.memory_taken()) || !message) return std::nullopt;
  return *std::move(message);
}

/// Room for a response: its length and header written, the message still to come.
class response_frame {
 public:
  response_frame(const request& to, std::size_t message_bytes, std::size_t splices = 0);

  [[nodiscard]] wire::writer& message() { return writer_; }
  /// The bytes that `writer_.splices()` asks for stand in `externals`, indexed by the splice's id.
  /// Errors: what the writer says of a message that this version can't hold.
  [[nodiscard]] result<response> finish(std::span<std::vector<rt::chunk>> externals);

 private:
  shared_bytes head_;
  wire::writer writer_;
  std::size_t header_bytes_;
};

/// `message` of that size, its errors settled.
template <typename Message>
[[nodiscard]] result<response> encode_response(const request& to, const Message& message, std::size_t size_bytes,
                                               error_counts errors, std::span<std::vector<rt::chunk>> externals = {}) {
  response_frame frame(to, size_bytes, externals.size());
  message.encode(frame.message(), to.api_version);
  auto out = frame.finish(externals);
  if (out) out->errors = std::move(errors);
  return out;
}
template <typename Message>
[[nodiscard]] result<response> encode_response(const request& to, Message& message,
                                               std::span<std::vector<rt::chunk>> externals = {}) {
  error_counts errors = settle_errors(message);
  return encode_response(to, message, message.encoded_size(to.api_version), std::move(errors), externals);
}

/// An answer that sends `message`; one that can't be encoded closes the connection, and says so in the log.
[[nodiscard]] answer answer_with(shard& at, const request& to, result<response> encoded);

/// The steps of `serve` that depend on a message's type.
class served_request : public bytes::pooled {
 public:
  virtual ~served_request() = default;
  /// False if the body doesn't parse.
  [[nodiscard]] virtual bool decode(shard& at, request& what) = 0;
  [[nodiscard]] virtual rt::any_task act(shard& at, request& what) = 0;
  /// Takes the response from the finished task of `act`, settles its errors, and returns its encoded size.
  [[nodiscard]] virtual std::size_t take_response(const rt::any_task& done, std::int16_t version,
                                                  error_counts& errors) = 0;
  virtual void encode(wire::writer& to, std::int16_t version) = 0;
};

[[nodiscard]] rt::task<answer> run_steps(shard& at, request& what, std::unique_ptr<served_request> steps);

/// The frame of most handlers: decodes the body as `Request`, runs `handler(shard, request, message)` (a task of the
/// response message) and encodes what it returns.
template <typename Request, typename Handler>
rt::task<answer> serve(shard& at, request& what, Handler handler) {
  using response_type = decltype(handler(at, what, std::declval<Request&>()))::value_type;
  class steps final : public served_request {
   public:
    explicit steps(Handler given) : handler_(std::move(given)) {}
    bool decode(shard& on, request& asked) override {
      wire::reader from(asked.body);
      auto decoded = Request::decode(from, asked.api_version);
      if (charge_decoded(on, asked, from.memory_taken()) && decoded) message_.set(*std::move(decoded));
      return message_.is_set();
    }
    rt::any_task act(shard& on, request& asked) override { return handler_(on, asked, message_.get()); }
    std::size_t take_response(const rt::any_task& done, std::int16_t version, error_counts& errors) override {
      response_.set(std::move(done.value<response_type>().get()));
      errors = settle_errors(response_.get());
      return response_.get().encoded_size(version);
    }
    void encode(wire::writer& to, std::int16_t version) override { response_.get().encode(to, version); }

   private:
    Handler handler_;
    rt::slot<Request> message_;
    rt::slot<response_type> response_;
  };
  return run_steps(at, what, std::unique_ptr<served_request>(new steps(std::move(handler))));
}

}  // namespace moldau::broker
