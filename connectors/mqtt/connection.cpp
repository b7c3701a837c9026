#include "connection.hpp"

#include <algorithm>
#include <utility>

#include "common/assert.hpp"
#include "core/values/backoff.hpp"

namespace moldau::connectors::mqtt {

result<std::unique_ptr<connection>> connection::open(const client_options& options,
                                                     const connect::worker_context& context) {
  MOLDAU_CONNECTOR_ASSERT(!options.servers.empty());
  std::string messages;
  bool may_retry = false;
  for (const server_address& server : options.servers) {
    auto made = std::make_unique<connection>(options, context, server);
    const result<void> done = made->log_in();
    if (done) return made;
    may_retry = may_retry || done.error().retriable();
    messages.append(messages.empty() ? "" : "; ").append(done.error().message);
  }
  return may_retry ? connect::retriable(std::move(messages)) : connect::fatal(std::move(messages));
}

connection::connection(const client_options& options, const connect::worker_context& context,
                       const server_address& server)
    : options_(options), server_(server), stream_(options, [&context] { return context.is_stopping(); }) {}

std::unexpected<error> connection::name_server(const error& why) const {
  return fail(why.code, "MQTT server " + server_.text() + ": " + why.message);
}

std::unexpected<error> connection::retry_later(std::string why) const {
  return name_server(connect::retriable(std::move(why)).error());
}

std::unexpected<error> connection::give_up(std::string why) const {
  return name_server(connect::fatal(std::move(why)).error());
}

result<void> connection::log_in() {
  if (const auto done = stream_.connect(server_); !done) return name_server(done.error());
  queue(encode_connect(options_.login));
  MOLDAU_TRY_ASSIGN(const packet response, await_packet());
  if (response.type != packet_type::connack) {
    return give_up("it didn't respond with CONNACK; check the port and the scheme");
  }
  if (response.reason != 0) {
    constexpr std::uint8_t passing[] = {reason::server_unavailable, reason::server_busy, reason::shutting_down,
                                        reason::quota_exceeded, reason::connection_rate_exceeded};
    const std::string why = "the login failed: " + describe_reason(response.reason, response.properties.reason_text);
    return std::ranges::count(passing, response.reason) > 0 ? retry_later(why) : give_up(why);
  }
  const packet_properties& offered = response.properties;
  welcome_ = {.type = response.type,
              .properties = {.receive_max = offered.receive_max,
                             .packet_bytes_max = offered.packet_bytes_max,
                             .qos_max = offered.qos_max,
                             .has_retain = offered.has_retain},
              .has_session = response.has_session};
  keep_alive_ = std::chrono::seconds(offered.keep_alive_seconds.value_or(options_.login.keep_alive_seconds));
  return {};
}

bool connection::is_stale() const {
  // Without a keep-alive, a firewall may have forgotten the connection.
  return clock::now() - sent_at_ >= (keep_alive_.count() > 0 ? keep_alive_ : std::chrono::seconds(60));
}

std::uint16_t connection::next_id() {
  if (++last_id_ == 0) ++last_id_;
  return last_id_;
}

result<void> connection::flush() {
  if (output_.empty()) return {};
  const result<void> done = stream_.write(std::exchange(output_, {}));
  sent_at_ = clock::now();
  return done ? done : name_server(done.error());
}

void connection::ping() {
  queue(encode_empty(packet_type::pingreq));
  if (pings_++ == 0) quiet_since_ = clock::now();
}

result<std::optional<packet>> connection::take_packet() {
  auto decoded =
      decode_packet(std::string_view(input_).substr(input_used_), options_.login.version, options_.packet_bytes_max);
  if (!decoded) {
    const char* const advice = decoded.error().code == errc::message_too_large ? ", more than mqtt.max.packet.bytes"
                                                                               : "; check the port and the scheme";
    return give_up("it sent " + decoded.error().message + advice);
  }
  const std::optional<packet>& got = *decoded;
  if (!got) return decoded;
  input_used_ += got->size_bytes;
  if (got->type == packet_type::pingresp && pings_ > 0) --pings_;
  if (got->type != packet_type::disconnect) return decoded;
  const std::string why = describe_reason(got->reason, got->properties.reason_text);
  return retry_later("it disconnected: " + why);
}

result<std::optional<packet>> connection::receive(clock::time_point deadline) {
  while (true) {
    if (auto got = take_packet(); !got || *got) return got;
    input_.erase(0, std::exchange(input_used_, 0));
    // Also while acknowledgements are sent, or a dead server would go unnoticed.
    const clock::time_point idle_since = std::min(sent_at_, quiet_since_);
    if (keep_alive_.count() > 0 && pings_ == 0 && clock::now() - idle_since >= keep_alive_ * 0.5) ping();
    MOLDAU_TRY(flush());
    const std::size_t before = input_.size();
    if (const auto done = stream_.read(input_, deadline); !done) return name_server(done.error());
    if (input_.size() == before) break;
    quiet_since_ = clock::now();
  }
  if (pings_ > 0 && clock::now() - quiet_since_ >= options_.timeout) {
    return retry_later("it doesn't respond to pings");
  }
  return std::nullopt;
}

result<packet> connection::await_packet() {
  const clock::time_point deadline = clock::now() + options_.timeout;
  MOLDAU_TRY_ASSIGN(std::optional<packet> got, receive(deadline));
  if (got) return *std::move(got);
  return retry_later(clock::now() < deadline ? "no response before the task stopped"
                                             : "no response within mqtt.connect.timeout.seconds");
}

void connection::close() {
  queue(encode_empty(packet_type::disconnect));
  if (flush()) stream_.finish();
}

std::unexpected<error> outage::note(const error& why, const client_options& options) {
  if (failures_++ == 0) since_ = clock::now();
  const auto lasted = std::chrono::duration_cast<std::chrono::milliseconds>(clock::now() - since_);
  if (why.retriable() && options.retry_time_max && lasted >= *options.retry_time_max) {
    return connect::fatal(why.message + "; max.retry.time.ms has passed");
  }
  return std::unexpected(why);
}

std::int64_t outage::backoff_ms() const {
  return failures_ == 0 ? 0 : values::backoff_ms(100, failures_ - 1, 6400);
}

}  // namespace moldau::connectors::mqtt
