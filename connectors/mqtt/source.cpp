#include "source.hpp"

#include <algorithm>
#include <random>
#include <utility>

#include "common/assert.hpp"

namespace moldau::connectors::mqtt {
namespace {

using connect::record;
using connect::schema;
using connect::severity;
using connect::value;

constexpr std::size_t poll_records_max = 1000;
constexpr std::size_t poll_bytes_max = 1U << 20U;
constexpr std::chrono::milliseconds idle_poll_time{200};
/// The worker reports deliveries between polls, and the server waits for their acknowledgements.
constexpr std::chrono::milliseconds busy_poll_time{1};

/// A member of a shared subscription takes messages away from the others.
std::string_view without_sharing(std::string_view filter) {
  if (filter.starts_with("$queue/")) return filter.substr(7);
  return filter.starts_with("$share/") ? filter.substr(filter.find('/', 7) + 1) : filter;
}

}  // namespace

result<void> mqtt_source_task::start(const connect::settings& with, connect::source_context& context) {
  context_ = &context;
  MOLDAU_TRY_ASSIGN(options_, client_options::from(with));
  topic_ = connect::detail::trim(with.text("kafka.topic"));
  filters_ = with.list("mqtt.topics");
  if (context.is_preview()) {
    // The running connector keeps its session and its messages.
    options_.login.client_id = "moldau-check-" + std::to_string(std::random_device()());
    options_.login.has_clean_session = true;
    for (std::string& filter : filters_) filter = std::string(without_sharing(filter));
    return {};
  }
  if (options_.qos == 0 || options_.login.has_clean_session) {
    context.log(severity::warning,
                "With mqtt.qos=0 or mqtt.clean.session.enabled=true, a restart or a lost connection loses messages");
  }
  if (options_.login.has_clean_session) return {};

  if (std::ranges::any_of(filters_, [](const std::string& one) { return one != without_sharing(one); })) {
    context.log(
        severity::warning,
        "This connector's session keeps its part of the shared subscription even while the connector is stopped "
        "or deleted. Remove the session when you delete the connector");
  }

  partition_ = value::map({{"client.id", options_.login.client_id}});
  const value stored = context.stored_offset(partition_);
  expects_session_ = !stored.is_null();
  for (std::string& old : connect::detail::split(stored["topics"].text())) {
    if (std::ranges::count(filters_, old) == 0 && check_topic_filter(old).empty()) {
      removed_filters_.push_back(std::move(old));
    }
  }
  const value current = value::map({{"topics", with.text("mqtt.topics")}});
  if (current != stored) unstored_offset_ = current;
  return {};
}

result<void> mqtt_source_task::subscribe() {
  MOLDAU_TRY_ASSIGN(connection_, connection::open(options_, *context_));
  if (expects_session_ && !connection_->welcome().has_session) {
    context_->log(severity::warning, "The MQTT server no longer has the session of " + options_.login.client_id +
                                         ", so messages since the last connection may be lost");
  }
  expects_session_ = false;
  const protocol version = options_.login.version;
  // Even if the session exists: the last connection may have ended before its SUBSCRIBE.
  connection_->queue(encode_subscribe(connection_->next_id(), filters_, options_.qos, version));
  subscribe_deadline_ = clock::now() + options_.timeout;
  return {};
}

result<std::vector<record>> mqtt_source_task::poll() {
  std::vector<record> out;
  if (!connection_ && !context_->wait_ms(outage_.backoff_ms())) return out;
  result<void> done = connection_ ? result<void>() : subscribe();
  if (done) done = read_messages(out);
  if (done) return out;

  // The server sends the unacknowledged messages again, and their ids may mean other messages by then.
  connection_.reset();
  unacknowledged_.clear();
  unacknowledged_ids_.clear();
  if (context_->is_stopping()) return out;
  const auto failure = outage_.note(done.error(), options_);
  if (out.empty() || !failure.error().retriable()) return failure;
  // Those of QoS 0 won't come again.
  context_->log(severity::warning, "will reconnect: " + done.error().message);
  return out;
}

result<void> mqtt_source_task::read_messages(std::vector<record>& into) {
  MOLDAU_TRY(connection_->flush());
  clock::time_point deadline = clock::now() + (unacknowledged_.empty() ? idle_poll_time : busy_poll_time);
  // The worker takes a poll without an error for a recovery.
  if (subscribe_deadline_) deadline = *subscribe_deadline_;
  for (std::size_t bytes = 0; into.size() < poll_records_max && bytes < poll_bytes_max;) {
    MOLDAU_TRY_ASSIGN(const std::optional<packet> got, connection_->receive(deadline));
    if (!got) break;
    MOLDAU_TRY(handle(*got, into));
    bytes += got->size_bytes;
    // A long backlog may precede the SUBACK.
    if (subscribe_deadline_) subscribe_deadline_ = clock::now() + options_.timeout;
    deadline = {};
  }
  if (subscribe_deadline_ && clock::now() >= *subscribe_deadline_) {
    return connection_->retry_later("no response to SUBSCRIBE");
  }
  return {};
}

result<void> mqtt_source_task::handle(const packet& got, std::vector<record>& into) {
  switch (got.type) {
    case packet_type::publish:
      // Older servers repeat a message within one connection. A second acknowledgement could hit a reused id.
      if (got.qos > 0 && !unacknowledged_ids_.insert(got.id).second) return {};
      ++sequence_;
      if (got.qos > 0) unacknowledged_.push_back({.sequence = sequence_, .id = got.id, .qos = got.qos});
      warn_of_stale_filter(got.topic);
      into.push_back(make_record(got));
      return {};
    case packet_type::pubrel:
      connection_->queue(encode_ack(packet_type::pubcomp, got.id));
      return {};
    case packet_type::suback:
      MOLDAU_TRY(check_subscription(got));
      if (removed_filters_.empty()) break;
      // Only now, so that a topic under both an old and a new filter has no gap.
      connection_->queue(encode_unsubscribe(connection_->next_id(), removed_filters_, options_.login.version));
      return {};
    case packet_type::unsuback:
      if (std::ranges::any_of(got.payload, [](std::uint8_t code) { return code >= reason::failure; })) {
        context_->log(severity::warning, "The MQTT server keeps a subscription that mqtt.topics no longer has");
      }
      removed_filters_.clear();
      break;
    default:
      return {};
  }
  // The subscriptions match the settings.
  subscribe_deadline_.reset();
  outage_.end();
  expects_session_ = !options_.login.has_clean_session;
  if (!unstored_offset_.is_null()) {
    into.push_back({.topic = {}, .source_partition = partition_, .source_offset = std::exchange(unstored_offset_, {})});
  }
  return {};
}

void mqtt_source_task::warn_of_stale_filter(std::string_view topic) {
  const auto matches = [&](std::string_view filter) { return matches_filter(topic, without_sharing(filter)); };
  if (has_warned_of_stale_filter_ || std::ranges::any_of(filters_, matches)) return;
  has_warned_of_stale_filter_ = true;
  context_->log(severity::warning,
                "The topic " + std::string(topic) +
                    " matches no filter of mqtt.topics. If such messages keep arriving, the session has "
                    "an older subscription: add its filter to mqtt.topics, and then remove it again");
}

result<void> mqtt_source_task::check_subscription(const packet& response) {
  if (response.payload.size() != filters_.size())
    return connection_->give_up("its SUBACK doesn't match the topic filters");
  for (std::size_t i = 0; i < filters_.size(); ++i) {
    const auto granted = static_cast<std::uint8_t>(response.payload[i]);
    if (granted >= reason::failure) {
      return connection_->give_up("the subscription to " + filters_[i] +
                                  " failed: " + describe_reason(granted, response.properties.reason_text));
    }
    if (granted < options_.qos) {
      return connection_->give_up("it grants only QoS " + std::to_string(granted) + " for " + filters_[i] +
                                  "; lower mqtt.qos");
    }
  }
  return {};
}

record mqtt_source_task::make_record(const packet& message) const {
  static const schema text = schema::string();
  static const schema bytes = schema::bytes();
  static const schema number = schema::int32();
  static const schema flag = schema::boolean();
  record out{.topic = topic_,
             .key_schema = text,
             .key = message.topic,
             .value_schema = bytes,
             .value = value::bytes(as_bytes(message.payload)),
             .headers = {{"mqtt.message.id", number, std::int32_t{message.id}},
                         {"mqtt.qos", number, message.qos},
                         {"mqtt.retained", flag, message.is_retained},
                         {"mqtt.duplicate", flag, message.is_duplicate}},
             // For `delivered`. Without a source partition it isn't stored.
             .source_offset = value::map({{"sequence", sequence_}})};
  const packet_properties& extra = message.properties;
  if (extra.content_type) out.headers.push_back({"mqtt.content.type", text, *extra.content_type});
  if (extra.response_topic) out.headers.push_back({"mqtt.response.topic", text, *extra.response_topic});
  if (extra.correlation_data) {
    out.headers.push_back({"mqtt.correlation.data", bytes, value::bytes(as_bytes(*extra.correlation_data))});
  }
  for (const auto& [name, content] : extra.user) {
    // A publisher must not be able to imitate the headers above.
    out.headers.push_back({(name.starts_with("mqtt.") ? "mqtt.user." : "") + std::string(name), text, content});
  }
  return out;
}

void mqtt_source_task::delivered(const record& which, std::int32_t /*partition*/, std::int64_t /*offset*/) {
  const std::int64_t sequence = which.source_offset["sequence"].integer();
  // QoS 0, or from an earlier connection.
  if (unacknowledged_.empty() || sequence < unacknowledged_.front().sequence) return;
  const unacknowledged first = unacknowledged_.front();
  // The worker reports in order, and MQTT wants acknowledgements in order.
  MOLDAU_CONNECTOR_ASSERT(sequence == first.sequence && connection_);
  connection_->queue(encode_ack(first.qos == 1 ? packet_type::puback : packet_type::pubrec, first.id));
  unacknowledged_ids_.erase(first.id);
  unacknowledged_.pop_front();
}

void mqtt_source_task::stop() {
  if (connection_) connection_->close();
  connection_.reset();
}

}  // namespace moldau::connectors::mqtt
