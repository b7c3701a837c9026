#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "admin/cli/context.hpp"
#include "moldau/client/producer.hpp"

namespace moldau::cli {

/// Refuses records that their topic's retention would delete on arrival.
class expiry_guard {
 public:
  expiry_guard(const context& in, std::string topic) : in_(in), topic_(std::move(topic)) {}

  /// Call it before `writer` gets a record with that timestamp. The first call blocks, and may create the topic. A user
  /// who may not read the topic's settings gets a note instead of a refusal. Errors: `invalid_timestamp`.
  [[nodiscard]] result<void> check(client::producer& writer, std::int64_t timestamp_ms);

 private:
  const context& in_;
  std::string topic_;
  /// Negative if no record expires on arrival.
  std::optional<std::int64_t> retention_ms_;
  bool is_retention_hidden_ = false;
};

}  // namespace moldau::cli
