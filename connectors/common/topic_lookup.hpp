#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

/// Asks the worker about a sink's assigned partitions, so that the sink can tell whether the offsets in its target
/// belong to the topic that it reads. Call it on the task's thread.
class topic_lookup : private connect::worker_context {
 public:
  explicit topic_lookup(const connect::sink_context& context) : worker_context(context) {}

  /// Empty if it is unknown. It changes only between a partition's `close` and its next `open`.
  [[nodiscard]] std::string topic_id(std::string_view topic, std::int32_t partition) const {
    return std::string(ask(query("topic_id", topic, partition)).text());
  }

  /// Unlike `topic_id`, this differs between a mirrored or restored topic and its original. It is for a sink that
  /// can't tell whether the copy has lost records that were written.
  [[nodiscard]] std::string own_topic_id(std::string_view topic, std::int32_t partition) const {
    const connect::value id = ask(query("own_topic_id", topic, partition));
    // Older workers know only the topic's own id.
    return id.is_null() ? topic_id(topic, partition) : std::string(id.text());
  }

  /// The offset after the last record. This sends a request to the brokers.
  [[nodiscard]] std::optional<std::int64_t> end_offset(std::string_view topic, std::int32_t partition) const {
    return ask_number(query("end_offset", topic, partition));
  }

  /// The offset that the sink's consumer group has committed. This sends a request too.
  [[nodiscard]] std::optional<std::int64_t> group_offset(std::string_view topic, std::int32_t partition) const {
    return ask_number(query("group_offset", topic, partition));
  }

  /// For a record that the sink has written from `offset`, but that didn't arrive when the partition was read again.
  /// True if the partition has something else there, which a transform may have dropped, or which is a transaction's
  /// marker. False if it has that record, or if retention or compaction may have removed it. Errors are retriable.
  [[nodiscard]] result<bool> has_replaced_record(std::string_view topic, std::int32_t partition, std::int64_t offset,
                                                 std::int64_t timestamp_ms) const {
    MOLDAU_TRY_ASSIGN(const connect::value found, ask_record(topic, partition, offset));
    if (found.is_null()) return false;
    if (found["offset"].is_null() || found["offset"].integer() != offset) return !found["may_be_removed"].boolean();
    return !found["timestamp"].is_null() && found["timestamp"].integer() != timestamp_ms;
  }

  /// The timestamp of the first record at or after `offset`, if there is one. Errors are retriable.
  [[nodiscard]] result<std::optional<std::int64_t>> timestamp_from(std::string_view topic, std::int32_t partition,
                                                                   std::int64_t offset) const {
    MOLDAU_TRY_ASSIGN(const connect::value found, ask_record(topic, partition, offset));
    return found["timestamp"].is_null() ? std::nullopt : std::optional(found["timestamp"].integer());
  }

  /// Whether the partition has no record before `offset`, as after a group's reset to the earliest offset. This may
  /// fetch. Errors are retriable.
  [[nodiscard]] result<bool> is_at_start(std::string_view topic, std::int32_t partition, std::int64_t offset) const {
    if (offset <= 0) return true;
    MOLDAU_TRY_ASSIGN(const connect::value first, ask_record(topic, partition, 0));
    return !first["offset"].is_null() && first["offset"].integer() >= offset;
  }

  /// Whether a materialized view wrote the topic's first record. This fetches. Errors are retriable.
  [[nodiscard]] result<bool> is_view(std::string_view topic) const {
    MOLDAU_TRY_ASSIGN(const connect::value first, ask_record(topic, 0, 0));
    return first["is_from_view"] == connect::value(true);
  }

  /// The argument of `abi::host::stored_offset`, and so of `test_worker::store`.
  [[nodiscard]] static connect::value query(std::string_view name, std::string_view topic, std::int32_t partition) {
    return connect::value::map({{"query", name}, {"topic", topic}, {"partition", partition}});
  }

  [[nodiscard]] static connect::value record_query(std::string_view topic, std::int32_t partition,
                                                   std::int64_t offset) {
    return connect::value::map({{"query", "record"}, {"topic", topic}, {"partition", partition}, {"offset", offset}});
  }

 private:
  /// This connects to the brokers and fetches.
  [[nodiscard]] result<connect::value> ask_record(std::string_view topic, std::int32_t partition,
                                                  std::int64_t offset) const {
    connect::value found = ask(record_query(topic, partition, offset));
    if (found["error"].is_null()) return found;
    return connect::retriable("Reading " + std::string(topic) + "-" + std::to_string(partition) + " at offset " +
                              std::to_string(offset) + ": " + std::string(found["error"].text()));
  }
  [[nodiscard]] connect::value ask(const connect::value& request) const {
    return connect::value(host_.stored_offset(host_.self, &request.raw()));
  }
  [[nodiscard]] std::optional<std::int64_t> ask_number(const connect::value& request) const {
    const connect::value number = ask(request);
    return number.is_null() ? std::nullopt : std::optional(number.integer());
  }
};

/// False if either id is unknown.
[[nodiscard]] inline bool are_different_topics(std::string_view id, std::string_view other_id) {
  return !id.empty() && !other_id.empty() && id != other_id;
}

/// For a sink that applies changes by key, and would write a restored partition from before the restore's end.
[[nodiscard]] inline std::unexpected<error> refuse_replay_after_restore(const std::string& partition,
                                                                        std::int64_t offset) {
  return connect::fatal(
      "The partition " + partition + " has lost records that were written, as after a restore. Its record at offset " +
      std::to_string(offset) +
      " is no newer than those, so writing from there could undo them. Stop the connector, set its offset with "
      "'moldau connect offsets' to the first record that was produced after the restore, and resume it");
}

}  // namespace moldau::connectors
