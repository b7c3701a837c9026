#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "moldau/client/producer.hpp"
#include "moldau/core/bytes.hpp"

namespace moldau::streams {

/// A copy of an outgoing record, to send it later or again.
class kept_record {
 public:
  explicit kept_record(const client::outgoing_record& from)
      : partition(from.partition),
        topic_(from.topic),
        key_(copy(from.key)),
        value_(copy(from.value)),
        timestamp_ms_(from.timestamp_ms) {
    for (const header_view& each : from.headers) headers_.emplace_back(each.key, copy(each.value));
  }

  /// Valid until `headers` changes.
  [[nodiscard]] client::outgoing_record view(std::vector<header_view>& headers) const {
    headers.clear();
    for (const auto& [name, value] : headers_) headers.push_back({.key = name, .value = view_of(value)});
    return {.topic = topic_,
            .partition = partition,
            .key = view_of(key_),
            .value = view_of(value_),
            .headers = headers,
            .timestamp_ms = timestamp_ms_};
  }
  [[nodiscard]] const std::string& topic() const { return topic_; }

  std::optional<partition_id> partition;

 private:
  using nullable = std::optional<std::string>;
  static nullable copy(std::optional<bytes_view> from) { return from ? nullable(as_text(*from)) : std::nullopt; }
  static std::optional<bytes_view> view_of(const nullable& from) {
    return from ? std::optional(as_bytes(*from)) : std::nullopt;
  }

  std::string topic_;
  nullable key_;
  nullable value_;
  std::vector<std::pair<std::string, nullable>> headers_;
  std::optional<std::int64_t> timestamp_ms_;
};

}  // namespace moldau::streams
