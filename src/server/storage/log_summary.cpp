#include "server/storage/log_summary.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <ranges>
#include <string_view>

#include "core/bytes/crc32c.hpp"
#include "core/bytes/endian.hpp"
#include "moldau/core/bytes.hpp"
#include "server/storage/checked_numbers.hpp"
#include "server/storage/file_names.hpp"

namespace moldau::storage {
namespace {

constexpr std::int64_t summary_version = 1;
/// How many numbers come first, and how many follow for each segment.
constexpr std::size_t summary_head_numbers = 6;
constexpr std::size_t summary_segment_numbers = 8;

using topic_id_bytes = std::array<std::byte, 16>;

std::string encode_summary(const log_summary& summary) {
  const auto id = std::bit_cast<topic_id_bytes>(summary.topic_id);
  std::vector<std::int64_t> numbers{summary_version,
                                    bytes::load_be<std::int64_t>(id.data()),
                                    bytes::load_be<std::int64_t>(id.data() + 8),
                                    summary.log_start.value(),
                                    summary.snapshot.at.value(),
                                    summary.snapshot.value};
  for (const segment_summary& one : summary.segments) {
    numbers.insert(numbers.end(),
                   {one.base.value(), one.end.value(), static_cast<std::int64_t>(one.log_bytes),
                    static_cast<std::int64_t>(one.offset_index_bytes), static_cast<std::int64_t>(one.time_index_bytes),
                    static_cast<std::int64_t>(one.aborted_count), one.aborted_checksum, one.max_timestamp_ms});
  }
  return encode_checked_numbers(numbers);
}

std::optional<log_summary> parse_summary(std::string_view text) {
  const auto numbers = parse_checked_numbers(text);
  if (!numbers || numbers->size() < summary_head_numbers || numbers->front() != summary_version) return std::nullopt;
  std::span<const std::int64_t> rest(*numbers);
  topic_id_bytes id{};
  bytes::store_be(id.data(), rest[1]);
  bytes::store_be(id.data() + 8, rest[2]);
  log_summary out{.topic_id = std::bit_cast<topic_id>(id),
                  .log_start = offset(rest[3]),
                  .snapshot = {.at = offset(rest[4]), .value = static_cast<std::uint32_t>(rest[5])},
                  .segments = {}};
  for (rest = rest.subspan(summary_head_numbers); rest.size() >= summary_segment_numbers;
       rest = rest.subspan(summary_segment_numbers)) {
    out.segments.push_back({.base = offset(rest[0]),
                            .end = offset(rest[1]),
                            .log_bytes = static_cast<std::uint64_t>(rest[2]),
                            .offset_index_bytes = static_cast<std::uint64_t>(rest[3]),
                            .time_index_bytes = static_cast<std::uint64_t>(rest[4]),
                            .aborted_count = static_cast<std::uint64_t>(rest[5]),
                            .aborted_checksum = static_cast<std::uint32_t>(rest[6]),
                            .max_timestamp_ms = rest[7]});
  }
  return out;
}

}  // namespace

bool segment_summary::matches_aborted(std::span<const aborted_entry> entries) const {
  return entries.size() >= aborted_count && checksum_of(entries.first(aborted_count)) == aborted_checksum;
}

const segment_summary* log_summary::find(offset base) const {
  const auto found = std::ranges::lower_bound(segments, base, {}, &segment_summary::base);
  return found != segments.end() && found->base == base ? &*found : nullptr;
}

std::uint32_t checksum_of(std::span<const aborted_entry> entries) {
  return entries.empty() ? 0 : bytes::crc32c(encode_txn_index({entries.begin(), entries.end()}));
}

result<std::optional<log_summary>> read_summary(rt::file_system& files, const std::string& directory) {
  const std::string path = rt::join_path(directory, names::summary);
  if (!files.exists(path)) return std::nullopt;
  MOLDAU_TRY_ASSIGN(const shared_bytes content, files.read_file(path));
  auto summary = parse_summary(as_text(content));
  // `rm *` leaves this file behind.
  const auto is_present = [&](const segment_summary& one) {
    return files.exists(rt::join_path(directory, segment_file_name(one.base, names::log)));
  };
  if (summary && std::ranges::none_of(std::views::reverse(summary->segments), is_present)) summary.reset();
  return summary;
}

result<void> write_summary(rt::file_system& files, const std::string& directory, const log_summary& summary) {
  const std::string path = rt::join_path(directory, names::summary);
  const std::string text = encode_summary(summary);
  const auto before = files.read_file(path);
  if (!before && before.error().code == errc::io_error) return std::unexpected<error>(before.error());
  if (before && as_text(*before) == text) return {};
  return files.write_file_atomically(path, as_bytes(text));
}

result<void> overwrite_summary(rt::file_system& files, const std::string& directory, const log_summary& summary) {
  const std::string text = encode_summary(summary);
  MOLDAU_TRY_ASSIGN(const auto file, files.open(rt::join_path(directory, names::summary), rt::open_mode::create));
  std::string before(text.size() + 1, '\0');
  MOLDAU_TRY_ASSIGN(const std::size_t size, file->read_at(0, std::as_writable_bytes(std::span(before))));
  if (std::string_view(before).substr(0, size) == text) return {};
  MOLDAU_TRY(file->write_at(0, as_bytes(text)));
  return size > text.size() ? file->truncate(text.size()) : result<void>();
}

}  // namespace moldau::storage
