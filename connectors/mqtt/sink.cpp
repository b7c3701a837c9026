#include "sink.hpp"

#include <algorithm>
#include <utility>

#include "core/values/json.hpp"

namespace moldau::connectors::mqtt {
namespace {

constexpr const char* task_number_key = "mqtt.task.number";
/// A server of 3.1.1 doesn't announce its limit, and may drop messages beyond it. This is Paho's default.
constexpr std::size_t window_of_3_1_1 = 10;
constexpr std::size_t window_max = 100;
constexpr std::size_t flush_bytes = 256U << 10U;
/// The length of the topic, a packet id and an empty list of properties.
constexpr std::size_t publish_overhead_bytes = 5;

std::tuple<std::string, std::int32_t, std::int64_t> position_of(const connect::record& one) {
  return {one.original_topic, one.original_partition, one.original_offset};
}

std::string position_text(const connect::record& one) {
  return one.original_topic + "-" + std::to_string(one.original_partition) + " offset " +
         std::to_string(one.original_offset);
}

}  // namespace

connect::sink_declaration mqtt_sink::declare(const connect::settings& given) {
  using namespace connect;  // NOLINT(google-build-using-namespace)
  return {.rows = row_need::preferred,
          .style = value_style::json,
          .text = raw_values::parsed,
          .bytes = raw_values::parsed,
          .deletions = given.has("behavior.on.null.values") ? deletion_form::tombstone : deletion_form::marked_row};
}

result<std::vector<connect::properties>> mqtt_sink::task_configs(std::int32_t most) {
  std::vector<connect::properties> out(static_cast<std::size_t>(most), given_);
  for (std::size_t i = 0; i < out.size(); ++i) out[i][task_number_key] = std::to_string(i);
  return out;
}

result<void> mqtt_sink_task::start(const connect::settings& with, connect::sink_context& context) {
  context_ = &context;
  MOLDAU_TRY_ASSIGN(options_, client_options::from(with));
  is_retained_ = with.flag("mqtt.retained.enabled");
  if (const std::int64_t number = with.integer(task_number_key); number > 0) {
    options_.login.client_id += "-" + std::to_string(number);
  }
  if (options_.qos == 0) {
    context.log(connect::severity::warning, "With mqtt.qos=0, the server can drop a message without telling the sink");
  }
  // In a kept session, the server would take a new message of QoS 2 for a duplicate if its id was in use at a crash.
  options_.login.has_clean_session = true;
  const result<void> done = ensure_connection();
  if (done || !done.error().retriable()) return done;
  context.log(connect::severity::warning, "will connect again for the first record: " + done.error().message);
  return {};
}

result<void> mqtt_sink_task::ensure_connection() {
  // The worker doesn't call an idle sink, so nothing keeps its connection alive.
  if (connection_ && !connection_->is_stale()) return {};
  connection_.reset();
  MOLDAU_TRY_ASSIGN(connection_, connection::open(options_, *context_));
  const packet_properties& offered = connection_->welcome().properties;
  std::string mismatch;
  if (offered.qos_max < options_.qos)
    mismatch = "its highest QoS is " + std::to_string(offered.qos_max) + "; lower mqtt.qos";
  if (is_retained_ && !offered.has_retain) mismatch = "it retains no messages; set mqtt.retained.enabled=false";
  return mismatch.empty() ? result<void>() : connection_->give_up(mismatch);
}

result<void> mqtt_sink_task::put(std::span<const connect::record> records) {
  if (records.empty()) return {};
  const bool is_retry = outage_.backoff_ms() > 0;
  const clock::time_point begun = clock::now();
  result<void> done = publish_all(records, is_retry);
  // The task's status keeps the first error, which should name the record that broke the connection.
  if (!done && done.error().retriable() && !is_retry && clock::now() - begun < options_.timeout &&
      !context_->is_stopping()) {
    drop_connection();
    done = publish_all(records, true);
  }
  if (!done) {
    drop_connection();
    const auto failure = outage_.note(done.error(), options_);
    context_->retry_after_ms(outage_.backoff_ms());
    return failure;
  }
  settled_.clear();
  outage_.end();
  return {};
}

void mqtt_sink_task::drop_connection() {
  connection_.reset();
  unconfirmed_.clear();
}

result<void> mqtt_sink_task::publish_all(std::span<const connect::record> records, bool is_retry) {
  MOLDAU_TRY(ensure_connection());
  const std::size_t window = options_.login.version == protocol::v3_1_1
                                 ? window_of_3_1_1
                                 : std::min<std::size_t>(window_max, connection_->welcome().properties.receive_max);
  // A retry begins with single records, in case the server closed the connection over one of them.
  std::size_t singles_left = is_retry ? window_max : 0;
  for (const connect::record& one : records) {
    if (settled_.contains(position_of(one))) continue;
    if (singles_left > 0) {
      --singles_left;
      MOLDAU_TRY(publish_alone(one));
      continue;
    }
    while (unconfirmed_.size() >= window) MOLDAU_TRY(await_confirmation());
    MOLDAU_TRY(publish(one));
    if (connection_->queued_bytes() >= flush_bytes) MOLDAU_TRY(connection_->flush());
  }
  return await_all_confirmations();
}

result<void> mqtt_sink_task::publish_alone(const connect::record& one) {
  MOLDAU_TRY(publish(one));
  if (const result<void> done = await_all_confirmations(); !done) {
    const std::size_t size = one.value.bytes().size();
    return fail(done.error().code, done.error().message + ", while publishing " + position_text(one) +
                                       (size > 0 ? ", a value of " + std::to_string(size) + " bytes" : ""));
  }
  settled_.insert(position_of(one));
  return {};
}

result<void> mqtt_sink_task::await_all_confirmations() {
  if (options_.qos == 0) connection_->ping();
  while (!unconfirmed_.empty() || connection_->awaits_ping()) MOLDAU_TRY(await_confirmation());
  return {};
}

result<void> mqtt_sink_task::publish(const connect::record& one) {
  if (const std::string why = check_topic_name(one.topic); !why.empty()) {
    return refuse(one, "'" + one.topic + "' is no MQTT topic: " + why);
  }
  std::string json;
  std::string_view payload = as_text(one.value.bytes());
  if (const connect::value_kind kind = one.value.kind();
      kind != connect::value_kind::null && kind != connect::value_kind::string && kind != connect::value_kind::bytes) {
    if (const auto done = values::append_json(json, one.value); !done) return refuse(one, done.error().message);
    payload = json;
  }
  if (payload.size() + one.topic.size() + publish_overhead_bytes > body_bytes_max) {
    return refuse(one, "it is too large for MQTT");
  }
  std::uint16_t id = 0;
  while (options_.qos > 0 && (id == 0 || unconfirmed_.contains(id))) id = connection_->next_id();
  const std::string encoded = encode_publish(
      {.topic = one.topic, .payload = payload, .qos = options_.qos, .is_retained = is_retained_, .id = id},
      options_.login.version);
  if (const std::size_t limit = connection_->welcome().properties.packet_bytes_max; encoded.size() > limit) {
    return refuse(one, "it is larger than the server's limit of " + std::to_string(limit) + " bytes");
  }
  connection_->queue(encoded);
  if (id != 0) unconfirmed_.emplace(id, &one);
  return {};
}

result<void> mqtt_sink_task::await_confirmation() {
  const clock::time_point deadline = clock::now() + options_.timeout;
  MOLDAU_TRY_ASSIGN(packet got, connection_->await_packet());
  // Responses to pings mustn't hide a server that confirms nothing.
  while (got.type == packet_type::pingresp && !unconfirmed_.empty()) {
    if (clock::now() >= deadline) return connection_->retry_later("it confirms no message");
    MOLDAU_TRY_ASSIGN(got, connection_->await_packet());
  }
  const auto found = unconfirmed_.find(got.id);
  const bool is_confirmation = options_.qos == 1 ? got.type == packet_type::puback
                                                 : got.type == packet_type::pubrec || got.type == packet_type::pubcomp;
  if (!is_confirmation || found == unconfirmed_.end()) return {};
  const connect::record& one = *found->second;
  if (got.reason >= reason::failure) {
    const std::string why = describe_reason(got.reason, got.properties.reason_text);
    if (got.reason != reason::topic_name_invalid && got.reason != reason::packet_too_large &&
        got.reason != reason::payload_format_invalid) {
      const bool may_retry = got.reason == reason::quota_exceeded || got.type == packet_type::pubcomp;
      const std::string message = "publishing to " + one.topic + " failed: " + why;
      return may_retry ? connection_->retry_later(message) : connection_->give_up(message);
    }
    MOLDAU_TRY(refuse(one, why));
  } else if (got.type == packet_type::pubrec) {
    // A server may hold the message back until this release, and drop it with the session.
    connection_->queue(encode_ack(packet_type::pubrel, got.id));
    return {};
  }
  settled_.insert(position_of(one));
  unconfirmed_.erase(found);
  return {};
}

result<void> mqtt_sink_task::refuse(const connect::record& one, const std::string& why) {
  MOLDAU_TRY(context_->report(one, {errc::invalid_record, position_text(one) + " can't be published: " + why}));
  settled_.insert(position_of(one));
  return {};
}

void mqtt_sink_task::close(std::span<const connect::topic_offset> /*partitions*/) {
  // The topic may have been re-created, with other records at these offsets.
  settled_.clear();
}

void mqtt_sink_task::stop() {
  if (connection_) connection_->close();
  connection_.reset();
}

}  // namespace moldau::connectors::mqtt
