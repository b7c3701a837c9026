#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/connector.hpp"

namespace moldau::connectors {

/// Asks the worker about a sink's assigned partitions, so that the sink can tell whether the offsets in its target
/// belong to the topic that it reads. Older workers know nothing. Call it on the task's thread.
class topic_lookup : private connect::worker_context {
 public:
  explicit topic_lookup(const connect::sink_context& context) : worker_context(context) {}

  /// Empty if it is unknown. It changes only between a partition's `close` and its next `open`.
  [[nodiscard]] std::string topic_id(std::string_view topic, std::int32_t partition) const {
    return std::string(ask(query("topic_id", topic, partition)).text());
  }

  /// The offset after the last record. This sends a request to the brokers.
  [[nodiscard]] std::optional<std::int64_t> end_offset(std::string_view topic, std::int32_t partition) const {
    return ask_number(query("end_offset", topic, partition));
  }

  /// The offset that the sink's consumer group has committed. This sends a request too.
  [[nodiscard]] std::optional<std::int64_t> group_offset(std::string_view topic, std::int32_t partition) const {
    return ask_number(query("group_offset", topic, partition));
  }

  /// The argument of `abi::host::stored_offset`, and so of `test_worker::store`.
  [[nodiscard]] static connect::value query(std::string_view name, std::string_view topic, std::int32_t partition) {
    return connect::value::map({{"query", name}, {"topic", topic}, {"partition", partition}});
  }

 private:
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

}  // namespace moldau::connectors
