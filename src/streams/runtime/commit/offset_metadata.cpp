#include "streams/runtime/commit/offset_metadata.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <functional>
#include <limits>
#include <optional>
#include <utility>
#include <vector>

#include "core/base/assert.hpp"
#include "core/bytes/murmur2.hpp"
#include "core/bytes/varint.hpp"
#include "core/values/base64.hpp"
#include "core/values/streams_commit_notes.hpp"
#include "streams/state/big_endian.hpp"

/// The text is Base64. Its bytes begin as in Kafka Streams: version 2, the partition's time (int64) and, unless the
/// text ends there, the number of Kafka's processor entries (int32). We write 0 for that, then our own format's number
/// and the operators, latest first. Each has:
///
///     uint32  its key
///     varint  how far its time is below that of the operator before; for the first, below 2^63 - 1
///     varint  0 without an `open_from_ms`, else 1 + how far that is below its time
///
/// The formats of stores follow as operators with times below -1, which earlier releases ignore.
namespace moldau::streams {
namespace {

constexpr std::byte metadata_version{2};
constexpr std::byte packed_times_format{1};
constexpr std::size_t entry_count_at = 1 + sizeof(std::int64_t);
constexpr std::size_t first_operator_at = entry_count_at + sizeof(std::uint32_t);
constexpr std::size_t decoded_metadata_max_bytes = offset_metadata_max_bytes / 4 * 3;
/// A format is written as this time less its number.
constexpr std::int64_t first_format_ms = -2;

/// The distance between two times may not fit in a signed number.
std::uint64_t distance_ms(std::int64_t higher_ms, std::int64_t lower_ms) {
  MOLDAU_ASSERT(higher_ms >= lower_ms);
  return static_cast<std::uint64_t>(higher_ms) - static_cast<std::uint64_t>(lower_ms);
}

std::int64_t time_below(std::int64_t higher_ms, std::uint64_t by_ms) {
  const std::uint64_t room_ms = distance_ms(higher_ms, std::numeric_limits<std::int64_t>::min());
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(higher_ms) - std::min(by_ms, room_ms));
}

void append_distance(std::vector<std::byte>& to, std::uint64_t distance) {
  std::array<std::byte, bytes::varint_size(std::numeric_limits<std::uint64_t>::max())> room{};
  to.insert(to.end(), room.data(), bytes::write_varint(room.data(), distance));
}

operator_times read_packed_times(bytes_view from) {
  operator_times out;
  std::int64_t time_ms = std::numeric_limits<std::int64_t>::max();
  while (from.size() > sizeof(std::uint32_t)) {
    const auto key = number_at<std::uint32_t>(from, 0);
    from = from.subspan(sizeof(std::uint32_t));
    const std::optional<std::uint64_t> step = bytes::read_varint64(from);
    const std::optional<std::uint64_t> open = bytes::read_varint64(from);
    if (!step || !open) break;
    time_ms = time_below(time_ms, *step);
    out[key] = {.time_ms = time_ms,
                .open_from_ms = *open == 0 ? operator_time::none_ms : time_below(time_ms, *open - 1)};
  }
  return out;
}

/// The format before: Kafka's processor entries, with the operator's key in eight hexadecimal digits.
operator_times read_processor_entries(bytes_view from) {
  constexpr std::uint32_t digits = 8;
  constexpr std::size_t time_at = sizeof(std::uint32_t) + digits;
  constexpr std::size_t entry_bytes = time_at + sizeof(std::int64_t);
  operator_times out;
  for (; from.size() >= entry_bytes; from = from.subspan(entry_bytes)) {
    const std::string_view text = as_text(from.subspan(sizeof(std::uint32_t), digits));
    const char* const end = text.data() + text.size();
    std::uint32_t key = 0;
    // Kafka Streams has other keys.
    if (number_at<std::uint32_t>(from, 0) != digits || std::from_chars(text.data(), end, key, 16).ptr != end) break;
    out[key].time_ms = number_at<std::int64_t>(from, time_at);
  }
  return out;
}

offset_metadata decode_metadata(std::string_view text) {
  const std::optional<std::string> decoded = values::from_base64(text);
  if (!decoded) return {};
  const bytes_view all = as_bytes(*decoded);
  if (all.size() < entry_count_at || all[0] > metadata_version) return {};
  offset_metadata out{.partition_time_ms = number_at<std::int64_t>(all, 1)};
  if (all.size() <= first_operator_at) return out;
  const bytes_view rest = all.subspan(first_operator_at);
  if (number_at<std::uint32_t>(all, entry_count_at) > 0) {
    out.operators = read_processor_entries(rest);
  } else if (rest[0] == packed_times_format) {
    for (const auto& [key, time] : read_packed_times(rest.subspan(1))) {
      if (time.time_ms > first_format_ms) {
        out.operators[key] = time;
      } else {
        out.formats[key] = static_cast<std::uint32_t>(distance_ms(first_format_ms, time.time_ms));
      }
    }
  }
  return out;
}

void rewind_times(offset_metadata& of, std::int64_t to_ms) {
  of.is_rewound = true;
  of.partition_time_ms = std::min(of.partition_time_ms, to_ms);
  for (auto& [key, time] : of.operators) {
    if (time.time_ms <= to_ms) continue;
    time = {.time_ms = to_ms, .open_from_ms = time_below(time.open_from_ms, distance_ms(time.time_ms, to_ms))};
  }
}

}  // namespace

std::uint32_t operator_key(std::string_view store) {
  return static_cast<std::uint32_t>(bytes::murmur2(as_bytes(store)));
}

encoded_offset_metadata write_offset_metadata(std::int64_t partition_time_ms, const operator_times& operators,
                                              const store_formats& formats) {
  std::vector<std::pair<std::int64_t, std::uint32_t>> order;
  for (const auto& [key, time] : operators) {
    if (time != operator_time()) order.emplace_back(time.time_ms, key);
  }
  std::size_t omitted = order.size();
  for (const auto& [key, format] : formats) order.emplace_back(first_format_ms - format, key);
  std::ranges::sort(order, std::greater());
  std::vector<std::byte> out{metadata_version};
  append_number(out, partition_time_ms);
  if (!order.empty()) {
    append_number(out, std::uint32_t{0});
    out.push_back(packed_times_format);
  }
  std::int64_t previous_ms = std::numeric_limits<std::int64_t>::max();
  for (const auto& [time_ms, key] : order) {
    const std::size_t size_before = out.size();
    const bool is_format = time_ms <= first_format_ms;
    const std::int64_t open_from_ms = is_format ? operator_time::none_ms : operators.at(key).open_from_ms;
    append_number(out, key);
    append_distance(out, distance_ms(std::exchange(previous_ms, time_ms), time_ms));
    append_distance(out, open_from_ms == operator_time::none_ms ? 0 : distance_ms(time_ms, open_from_ms) + 1);
    if (out.size() > decoded_metadata_max_bytes) {
      out.resize(size_before);
      break;
    }
    if (!is_format) --omitted;
  }
  return {.text = values::to_base64(out), .omitted_operators = omitted};
}

offset_metadata read_offset_metadata(std::string_view text) {
  offset_metadata out = decode_metadata(text.substr(0, text.find(' ')));
  out.accepts_state_loss = text.contains(values::state_loss_note);
  // The last reset counts, so that a wrong time can be corrected.
  if (const std::size_t at = text.rfind(values::stream_time_note); at != std::string_view::npos) {
    std::int64_t time_ms = -1;
    std::from_chars(text.data() + at + values::stream_time_note.size(), text.data() + text.size(), time_ms);
    rewind_times(out, std::max<std::int64_t>(time_ms, 0));
  }
  return out;
}

}  // namespace moldau::streams
