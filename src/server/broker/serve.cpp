#include "server/broker/serve.hpp"

#include <utility>

#include "core/bytes/endian.hpp"
#include "core/wire/protocol/api_keys.hpp"
#include "server/broker/access/request_quota.hpp"
#include "server/broker/refusals.hpp"
#include "server/broker/shard.hpp"

namespace moldau::broker {
namespace {

std::size_t header_size(const request& to) {
  // Length and correlation id, then from response header 1 on an empty set of tagged fields.
  return 8 +
         (wire::protocol::response_header_version(static_cast<wire::protocol::api_key>(to.api_key), to.api_version) >= 1
              ? 1
              : 0);
}

std::vector<wire::splice> room_for_splices(std::size_t count) {
  std::vector<wire::splice> out;
  out.reserve(count);
  return out;
}

}  // namespace

bool charge_decoded(shard& at, request& what, std::size_t bytes) {
  at.budget().charge(bytes, what.memory);
  // A response has an entry for each of the request's, which is several times as large.
  if (bytes <= at.expanded_bytes_max() / 4) return true;
  at.refused(name_of_client(what) + ": its request has more entries than moldau.memory.bytes allows");
  return false;
}

void release_request(shard& at, request& what) {
  what.body = {};
  what.frame = shared_bytes::copy_of(as_bytes(what.client_id));
  what.client_id = as_text(what.frame);
  at.budget().give_back(std::exchange(what.memory, {}));
}

response_frame::response_frame(const request& to, std::size_t message_bytes, std::size_t splices)
    : head_(shared_bytes::allocate(header_size(to) + message_bytes)),
      writer_(head_.writable().subspan(header_size(to)), room_for_splices(splices)),
      header_bytes_(header_size(to)) {
  mutable_bytes header = head_.writable().first(header_bytes_);
  bytes::store_be(header.data() + 4, to.correlation_id);
  if (header_bytes_ > 8) header[8] = std::byte{0};
}

result<response> response_frame::finish(std::span<std::vector<rt::chunk>> externals) {
  MOLDAU_TRY(writer_.status());
  response out;
  out.size_bytes = header_bytes_ + writer_.position() + writer_.external_size();
  bytes::store_be(head_.writable().data(), static_cast<std::int32_t>(out.size_bytes - 4));
  out.message_bytes = head_.size();
  std::size_t chunks = 1;
  for (const auto& one : externals) chunks += 1 + one.size();
  out.chunks.reserve(chunks);
  std::size_t from = 0;
  for (const wire::splice& splice : writer_.splices()) {
    const std::size_t to = header_bytes_ + splice.position;
    if (to > from) out.chunks.emplace_back(head_.slice(from, to - from));
    for (rt::chunk& one : externals[splice.id]) {
      if (const auto* memory = std::get_if<shared_bytes>(&one)) out.message_bytes += memory->size();
      out.chunks.push_back(std::move(one));
    }
    from = to;
  }
  const std::size_t end = header_bytes_ + writer_.position();
  if (end > from) out.chunks.emplace_back(head_.slice(from, end - from));
  return out;
}

rt::task<answer> run_steps(shard& at, request& what, std::unique_ptr<served_request> steps) {
  // A parameter would live until the caller drops the task; the messages go before the response is sent.
  const std::unique_ptr<served_request> typed = std::move(steps);
  if (!typed->decode(at, what)) co_return answer::close_connection();
  error_counts errors;
  std::size_t size = 0;
  {
    const rt::any_task handler = typed->act(at, what);
    co_await handler.run();
    size = typed->take_response(handler, what.api_version, errors);
  }
  if (size >= large_response_bytes) co_await wait_for_memory(at, what, size);
  const request_stopwatch watch(at.world(), what);
  response_frame frame(what, size);
  typed->encode(frame.message(), what.api_version);
  auto encoded = frame.finish({});
  if (encoded) encoded->errors = std::move(errors);
  co_return answer_with(at, what, std::move(encoded));
}

answer answer_with(shard& at, const request& to, result<response> encoded) {
  if (encoded) return {.what = answer::kind::send, .frame = *std::move(encoded)};
  // It is a mistake of ours, yet whoever knows of it can ask again and again: it is told once an API.
  if (at.is_first_unanswerable(to.api_key)) {
    at.log().error("cannot answer api key {} version {}: {}", to.api_key, to.api_version, encoded.error().message);
  }
  return answer::close_connection();
}

}  // namespace moldau::broker
