#pragma once

#include <cstdint>
#include <deque>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "moldau/connect/record.hpp"
#include "moldau/connect/transform.hpp"
#include "moldau/core/record.hpp"

namespace moldau::connect {

/// Records of a sink that its task hasn't taken yet, as they cross to it. Most need no object of their own: no headers,
/// no transforms, and the topic's name is somebody else's.
class pending_records {
 public:
  /// `topic` must live until `clear`. Headers of `raw` are left out.
  void add(std::string_view topic, std::int32_t partition, const record_view& raw, typed_value&& key,
           typed_value&& content) {
    values_.push_back(std::move(key));
    const typed_value& first = values_.back();
    raw_.push_back({.topic = detail::lend(topic),
                    .key_type = first.schema.raw(),
                    .key = first.value.raw(),
                    .value_type = content.schema.raw(),
                    .content = content.value.raw(),
                    .timestamp_ms = raw.timestamp_ms,
                    .headers = nullptr,
                    .header_count = 0,
                    .partition = partition,
                    .timestamp_type = static_cast<std::int8_t>(raw.timestamp_type),
                    .reserved = {},
                    .source_partition = {},
                    .source_offset = {},
                    .offset = raw.offset.value(),
                    .original_topic = detail::lend(topic),
                    .original_offset = raw.offset.value(),
                    .original_partition = partition,
                    .reserved_too = 0});
    values_.push_back(std::move(content));
  }
  void add(record one) {
    records_.push_back(std::move(one));
    raw_.push_back(lent_.emplace_back(records_.back()).raw());
  }

  [[nodiscard]] std::span<const abi::record> all() const { return raw_; }
  /// Returns the keys and values that the records had, for the caller to free.
  std::vector<typed_value> clear() {
    raw_.clear();
    lent_.clear();
    records_.clear();
    std::vector<typed_value> unused = std::exchange(values_, {});
    values_.reserve(unused.size());
    return unused;
  }
  /// Those that came from this partition.
  void forget(std::string_view topic, std::int32_t partition) {
    std::erase_if(raw_, [&](const abi::record& one) {
      return one.original_partition == partition && detail::view(one.original_topic) == topic;
    });
  }

 private:
  std::vector<abi::record> raw_;
  /// What `raw_` points to: keys and values in turn, or whole records.
  std::vector<typed_value> values_;
  std::deque<record> records_;
  std::deque<detail::lent_record> lent_;
};

}  // namespace moldau::connect
