#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "moldau/core/record.hpp"
#include "streams/runtime/time/watermark.hpp"
#include "streams/topology/task_id.hpp"

/// A watermark travels as a record without key and value, in every partition of an internal topic.
namespace moldau::streams {

inline constexpr std::string_view watermark_header = "moldau.watermark";

/// The value of that header.
struct watermark_message {
  task_id writer = {};
  /// The limit of an idle writer is its time.
  watermark mark = {};
  /// The writer has processed all that the users' topics held at its start.
  bool has_snapshot_ended = true;
  std::int64_t timer_clock_ms = -1;
  /// After a gap in the input of a joined table: the time of the record behind it. Otherwise -1.
  std::int64_t gap_ms = -1;

  friend bool operator==(const watermark_message&, const watermark_message&) = default;
};

/// Whether a record of an internal topic is a watermark, and so no input of the topology.
[[nodiscard]] inline bool is_watermark(const record_view& record) {
  return !record.key && !record.value && record.headers.size() == 1 && record.headers.front().key == watermark_header;
}

[[nodiscard]] std::vector<std::byte> write_watermark(const watermark_message& message);
/// `record` must be a watermark. None if it is cut off.
[[nodiscard]] std::optional<watermark_message> read_watermark(const record_view& record);

}  // namespace moldau::streams
