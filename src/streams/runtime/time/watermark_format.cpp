#include "streams/runtime/time/watermark_format.hpp"

#include "streams/state/big_endian.hpp"

/// Each release has appended fields, and topics may still hold the shorter forms:
///
///     int32, int32  the writer's sub-topology and partition
///     int64         its limit
///     int8          1 if it is idle
///     int64         unused; release 0.6 ends here
///     int64         its time; release 0.7 ends here
///     int8          1 if its snapshot has ended
///     int64         its timer clock; release 0.8 ends here, unless there is a gap
///     int64         the time behind a gap, or -1
///     int64         its limit for live traffic
namespace moldau::streams {
namespace {

constexpr std::size_t watermark_limit_at = 8;
constexpr std::size_t watermark_idle_at = 16;
constexpr std::size_t watermark_time_at = 25;
constexpr std::size_t watermark_snapshot_at = 33;
constexpr std::size_t watermark_timer_clock_at = 34;
constexpr std::size_t watermark_gap_at = 42;
constexpr std::size_t watermark_live_limit_at = 50;

}  // namespace

std::vector<std::byte> write_watermark(const watermark_message& message) {
  std::vector<std::byte> out;
  append_number(out, message.writer.subtopology);
  append_number(out, message.writer.partition);
  append_number(out, message.mark.limit_ms);
  out.push_back(static_cast<std::byte>(message.mark.is_idle));
  append_number(out, std::int64_t{-1});
  append_number(out, message.mark.reached_ms);
  out.push_back(static_cast<std::byte>(message.has_snapshot_ended));
  append_number(out, message.timer_clock_ms);
  append_number(out, message.gap_ms);
  append_number(out, message.mark.live_limit_ms);
  return out;
}

std::optional<watermark_message> read_watermark(const record_view& record) {
  const bytes_view bytes = record.headers.front().value.value_or(bytes_view());
  if (bytes.size() < watermark_time_at) return std::nullopt;
  const auto time_at = [&](std::size_t at, std::int64_t otherwise_ms) {
    return bytes.size() >= at + sizeof(std::int64_t) ? number_at<std::int64_t>(bytes, at) : otherwise_ms;
  };
  return watermark_message{
      .writer = {number_at<std::int32_t>(bytes, 0), number_at<std::int32_t>(bytes, sizeof(std::int32_t))},
      .mark = {.reached_ms = time_at(watermark_time_at, -1),
               .limit_ms = time_at(watermark_limit_at, -1),
               .is_idle = bytes[watermark_idle_at] != std::byte{0},
               .live_limit_ms = time_at(watermark_live_limit_at, -1)},
      .has_snapshot_ended = bytes.size() <= watermark_snapshot_at || bytes[watermark_snapshot_at] != std::byte{0},
      .timer_clock_ms = time_at(watermark_timer_clock_at, record.timestamp_ms),
      .gap_ms = time_at(watermark_gap_at, -1)};
}

}  // namespace moldau::streams
