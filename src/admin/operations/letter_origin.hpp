#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/record.hpp"

/// The headers in which Connect, Streams, share groups, the HTTP listener and Spring describe a dead letter.
namespace moldau::operations {

/// Any member may be unknown.
struct letter_origin {
  std::string topic = {};
  std::optional<std::int32_t> partition = {};
  std::optional<std::int64_t> offset = {};
  std::string reason = {};
  /// The letter is a result from a Streams store, and no record of the topic.
  bool is_from_store = false;
  /// A share group's letter without a copy of its job.
  bool is_reference = false;
};

/// Whether the header is about a failure, so that a record that is sent again must lose it.
[[nodiscard]] bool describes_failure(std::string_view header);
/// Nothing if no header describes a failure.
[[nodiscard]] std::optional<letter_origin> find_letter_origin(const record_view& record);

}  // namespace moldau::operations
