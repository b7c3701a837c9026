#include "server/coord/transaction_metadata.hpp"

#include <fmt/format.h>

#include <array>
#include <string>

#include "core/wire/coordinator/transaction_log_key.hpp"
#include "core/wire/coordinator/transaction_log_value.hpp"
#include "core/wire/reader.hpp"

namespace moldau::coord {
namespace {

using wire::coordinator::transaction_log_key;
using wire::coordinator::transaction_log_value;

/// The two bytes before a key's or a value's message.
result<std::int16_t> transaction_record_head(bytes_view bytes) {
  if (bytes.size() < 2) return fail(errc::malformed, "it is shorter than two bytes");
  return wire::reader(bytes).i16();
}

}  // namespace

std::string_view state_name(transaction_state state) {
  static constexpr std::array<std::string_view, 6> names{"Empty",        "Ongoing",        "PrepareCommit",
                                                         "PrepareAbort", "CompleteCommit", "CompleteAbort"};
  return names.at(static_cast<std::size_t>(state));
}

shared_bytes encode_transaction_key(std::string_view transactional_id) {
  return encode_key(transaction_log_key{.transactional_id = transactional_id});
}

shared_bytes encode_transaction_value(const transaction_metadata& metadata, std::int16_t feature_level) {
  transaction_log_value value;
  value.producer_id = metadata.producer.id;
  value.producer_epoch = metadata.producer.epoch;
  value.transaction_timeout_ms = metadata.timeout_ms;
  value.transaction_status = static_cast<std::int8_t>(metadata.state);
  value.transaction_last_update_timestamp_ms = metadata.updated_ms;
  value.transaction_start_timestamp_ms = metadata.started_ms;
  auto& topics = value.transaction_partitions.emplace();
  for (const topic_partition& one : metadata.partitions) {
    if (topics.empty() || topics.back().topic != one.topic) topics.emplace_back().topic = one.topic;
    topics.back().partition_ids.push_back(one.partition);
  }
  if (metadata.state == transaction_state::empty) value.transaction_partitions.reset();
  // A client may still use the new protocol after the level was lowered, and version 0 would lose its next id.
  if (feature_level == 0 && metadata.protocol < epoch_bump_protocol) return encode_value(value, 0);
  value.previous_producer_id = metadata.previous_id;
  value.next_producer_id = metadata.next_id;
  value.client_transaction_version = metadata.protocol;
  return encode_value(value, 1);
}

result<std::string_view> decode_transaction_key(bytes_view key) {
  MOLDAU_TRY_ASSIGN(const std::int16_t type, transaction_record_head(key));
  if (type != transaction_log_key::type_id) return fail(errc::malformed, fmt::format("its type {} is unknown", type));
  wire::reader from(key.subspan(2));
  MOLDAU_TRY_ASSIGN(const auto message, transaction_log_key::decode(from, 0));
  return message.transactional_id;
}

result<transaction_metadata> decode_transaction_value(bytes_view value) {
  MOLDAU_TRY_ASSIGN(const std::int16_t version, transaction_record_head(value));
  if (version < 0 || version > transaction_log_value::max_version) {
    return fail(errc::malformed, fmt::format("its version {} is unknown", version));
  }
  wire::reader from(value.subspan(2));
  MOLDAU_TRY_ASSIGN(const auto message, transaction_log_value::decode(from, version));
  if (message.transaction_status < 0 ||
      message.transaction_status > static_cast<std::int8_t>(transaction_state::complete_abort)) {
    return fail(errc::malformed, fmt::format("its state {} is unknown", static_cast<int>(message.transaction_status)));
  }
  transaction_metadata out{.producer = {message.producer_id, message.producer_epoch},
                           .previous_id = message.previous_producer_id,
                           .next_id = message.next_producer_id,
                           .timeout_ms = message.transaction_timeout_ms,
                           .state = static_cast<transaction_state>(message.transaction_status),
                           .partitions = {},
                           .updated_ms = message.transaction_last_update_timestamp_ms,
                           .started_ms = message.transaction_start_timestamp_ms,
                           .protocol = message.client_transaction_version};
  if (!message.transaction_partitions) return out;
  for (const auto& topic : *message.transaction_partitions) {
    for (const partition_id partition : topic.partition_ids)
      out.partitions.insert({std::string(topic.topic), partition});
  }
  return out;
}

}  // namespace moldau::coord
