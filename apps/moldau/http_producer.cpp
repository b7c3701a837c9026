#include "http_producer.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <vector>

#include "client/await_on.hpp"
#include "core/security/tls/settings.hpp"
#include "server/broker/access/throttle.hpp"
#include "server/broker/authentication/listener_loader.hpp"
#include "server/broker/control_plane.hpp"

namespace moldau::app {
namespace {

constexpr std::chrono::seconds credentials_check_interval{10};
constexpr std::int64_t stop_timeout_ms = 4'000;

http_produce::refusal delivery_failure(const error& why) {
  const std::string message = why.message.empty() ? std::string(name(why.code)) : why.message;
  switch (why.code) {
    case errc::message_too_large:
    case errc::record_list_too_large:
      return {http_produce::error_code::too_large, message};
    case errc::invalid_record:
    case errc::invalid_timestamp:
    case errc::invalid_argument:
      return {http_produce::error_code::invalid_payload, message};
    case errc::cancelled:
    case errc::closed:
    case errc::out_of_memory:
    case errc::timed_out:
      return {http_produce::error_code::retriable, message};
    default:
      return {why.retriable() ? http_produce::error_code::retriable : http_produce::error_code::failed, message};
  }
}

std::optional<bytes_view> optional_bytes(const std::optional<std::string>& text) {
  return text ? std::optional(as_bytes(*text)) : std::nullopt;
}

/// The bytes of all requests that may be in the producer at once.
std::size_t reserved_bytes_max(std::size_t request_bytes_max) {
  return std::max(std::size_t{32} << 20U, 4 * request_bytes_max);
}

/// At least the size of the records in their batches.
std::size_t encoded_bytes_max(std::span<const http_produce::record> records) {
  constexpr std::size_t record_overhead = 32;
  constexpr std::size_t header_overhead = 10;
  const auto size_of = [](const std::optional<std::string>& text) { return text ? text->size() : 0; };
  std::size_t out = 0;
  for (const http_produce::record& one : records) {
    if (one.failure) continue;
    out += record_overhead + size_of(one.key.data) + size_of(one.value.data);
    for (const auto& [name, value] : one.headers) out += header_overhead + name.size() + size_of(value);
  }
  return out;
}

async<client::delivery> send_record(client::producer& with, const std::string& topic, const http_produce::record& one) {
  std::vector<header_view> headers;
  headers.reserve(one.headers.size());
  for (const auto& [name, value] : one.headers) headers.push_back({name, optional_bytes(value)});
  return with.send({.topic = topic,
                    .partition = one.partition ? std::optional(partition_id(*one.partition)) : std::nullopt,
                    .key = optional_bytes(one.key.data),
                    .value = optional_bytes(one.value.data),
                    .headers = headers,
                    .timestamp_ms = one.timestamp_ms});
}

}  // namespace

http_producer::http_producer(broker::control_plane& of, std::size_t request_bytes_max, std::int64_t timeout_ms)
    : node_(of), request_bytes_max_(request_bytes_max), timeout_ms_(timeout_ms) {}

result<client::producer> http_producer::make_producer(const config::settings& credentials) const {
  const auto& listeners = node_.listeners();
  const auto own =
      std::ranges::find(listeners, node_.view().config->inter_broker_listener(), &broker::advertised_listener::name);
  MOLDAU_ASSERT(own != listeners.end());
  client::properties given = credentials;
  std::erase_if(
      given, [](const auto& one) { return one.first.starts_with("ssl.") && !security::tls::is_property(one.first); });
  given["bootstrap.servers"] = rt::endpoint{own->host, own->port}.to_string();
  given["client.id"] = fmt::format("{}{}", broker::http_writer_prefix, node_.id().value());
  client::producer_options options;
  MOLDAU_TRY_ASSIGN(options.client, client::client_options::from_properties(given));
  options.client.request_timeout_ms = timeout_ms_ / 2;
  options.delivery_timeout_ms = timeout_ms_;
  options.linger_ms = 0;
  // Room for a record's key and headers, which may come from the URL.
  options.request_bytes_max = request_bytes_max_ + (std::size_t{64} << 10U);
  // `write` limits the bytes. This leaves room for the batches' own overhead.
  options.buffer_memory_bytes = 2 * reserved_bytes_max(options.request_bytes_max);
  options.when_full = client::when_full::fail;
  options.max_block_ms = 0;
  return client::producer::make(std::move(options));
}

rt::task<result<void>> http_producer::update_producer() {
  rt::world& world = node_.main_world();
  if (is_stopped_) co_return fail(errc::closed, "The node is stopping.");
  if (producer_ && world.now() < next_check_) co_return result<void>();
  next_check_ = world.now() + credentials_check_interval;
  const auto config = node_.view().config;
  const auto credentials =
      co_await world.offload([&] { return broker::inter_broker_client_properties(world.files(), *config); });
  if (is_stopped_) co_return fail(errc::closed, "The node is stopping.");
  if (producer_ && credentials == credentials_) co_return result<void>();
  auto made = credentials ? make_producer(*credentials) : std::unexpected(credentials.error());
  if (!made) {
    world.log().named("rest").warn("can't use this node's credentials for HTTP producers: {}", made.error().message);
    if (producer_) co_return result<void>();
    co_return fail(errc::invalid_config, "The node can't connect to the cluster; its log says why.");
  }
  credentials_ = *credentials;
  if (auto old = std::exchange(producer_, *std::move(made))) retiring_.spawn(retire(*std::move(old)));
  co_return result<void>();
}

rt::task<void> http_producer::retire(client::producer old) {
  // The requests report the records that this gives up.
  static_cast<void>(co_await client::await_on(node_.main_world(), old.close(stop_timeout_ms)));
}

rt::task<void> http_producer::write(const std::string& topic, std::span<http_produce::record> records) {
  const auto ready = co_await update_producer();
  // A request is taken whole or not at all, because its sender repeats all of it.
  const std::size_t bytes = encoded_bytes_max(records);
  if (reserved_bytes_ > 0 && reserved_bytes_ + bytes > reserved_bytes_max(request_bytes_max_)) {
    for (http_produce::record& one : records) {
      if (!one.failure)
        one.failure = {http_produce::error_code::busy, "The node is busy with other requests. Nothing was written."};
    }
    co_return;
  }
  reserved_bytes_ += bytes;
  std::vector<std::pair<http_produce::record*, async<client::delivery>>> pending;
  for (http_produce::record& one : records) {
    if (one.failure) continue;
    pending.emplace_back(&one, ready ? send_record(*producer_, topic, one) : std::unexpected(ready.error()));
  }
  for (auto& [one, sent] : pending) {
    auto delivered = co_await client::await_on(node_.main_world(), std::move(sent));
    if (delivered) {
      one->delivered = {std::move(delivered->topic), delivered->partition, delivered->offset, delivered->timestamp_ms};
    } else {
      one->failure = delivery_failure(delivered.error());
    }
  }
  reserved_bytes_ -= bytes;
}

rt::task<void> http_producer::stop() {
  is_stopped_ = true;
  if (auto last = std::exchange(producer_, std::nullopt)) retiring_.spawn(retire(*std::move(last)));
  co_await retiring_.drained();
}

}  // namespace moldau::app
