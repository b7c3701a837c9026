#include "server/storage/segments/set_aside.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <vector>

#include "core/bytes/endian.hpp"
#include "server/storage/batch_walk.hpp"
#include "server/storage/file_names.hpp"
#include "server/storage/folder_scan.hpp"
#include "server/storage/recovery/batch_pieces.hpp"

namespace moldau::storage {
namespace {

constexpr std::string_view aside_infix = ".aside-";
constexpr std::uint64_t aside_piece_bytes = 1U << 20U;

/// A log may need another repair before the first has ended, so the same segment may be set aside twice.
std::string unused_aside_path(rt::file_system& files, const std::string& directory, offset base, offset end) {
  for (int number = 0;; ++number) {
    std::string path =
        rt::join_path(directory, segment_file_name(base, fmt::format("{}{}-{}", aside_infix, end.value(), number)));
    if (!files.exists(path)) return path;
  }
}

/// Nothing if the batch at `position` is damaged or unreadable.
std::optional<batch_info> sound_batch_at(rt::file& file, std::uint64_t position, std::uint64_t size) {
  const auto header = read_batch_info(file, access::blocking, position, size);
  if (!header || !*header) return std::nullopt;
  return has_valid_checksum(file, position, (*header)->size).value_or(false) ? *header : std::nullopt;
}

/// Finds a batch behind a damaged header or an unreadable page, by the bytes of its base offset.
std::optional<batch_info> search_base_offset(rt::file& file, std::uint64_t position, std::uint64_t size, offset base) {
  constexpr std::uint64_t page_bytes = 4096;
  std::array<std::byte, sizeof(std::int64_t)> wanted{};
  bytes::store_be<std::int64_t>(wanted.data(), base.value());
  std::vector<std::byte> window;
  for (std::uint64_t at = position - position % page_bytes; at < size; at += page_bytes) {
    const std::size_t carried = std::min(window.size(), wanted.size() - 1);
    window.erase(window.begin(), window.end() - static_cast<std::ptrdiff_t>(carried));
    window.resize(carried + std::min(page_bytes, size - at));
    if (!read_exactly(file, access::blocking, at, mutable_bytes(window).subspan(carried))) window.clear();
    for (std::size_t i = 0; i + wanted.size() <= window.size(); ++i) {
      if (!std::ranges::equal(bytes_view(window).subspan(i, wanted.size()), wanted)) continue;
      if (auto found = sound_batch_at(file, at - carried + i, size)) return found;
    }
  }
  return std::nullopt;
}

std::optional<batch_info> find_aside_batch(rt::file& file, std::uint64_t size, const set_aside_file& in, offset from,
                                           bool is_compacted) {
  batch_walk walk(file, 0, size);
  std::optional<std::uint64_t> previous;
  for (auto header = walk.next_header(); header && *header; header = walk.next_header()) {
    if ((*header)->last_offset() < from) {
      previous = walk.position();
      continue;
    }
    const auto found = sound_batch_at(file, walk.position(), size);
    if (!found) break;
    if (found->base == from) return found;
    if (!is_compacted || found->base < from || found->last >= in.end) break;
    // Compaction has left this gap only if both neighbours confirm the batch's place.
    const auto behind = sound_batch_at(file, found->end(), size);
    const bool fits_behind = behind ? behind->base > found->last : found->end() == size;
    if (fits_behind && (!previous || sound_batch_at(file, *previous, size))) return found;
    break;
  }
  return search_base_offset(file, previous.value_or(0), size, from);
}

}  // namespace

std::optional<set_aside_file> parse_set_aside_name(std::string_view name) {
  const std::size_t at = name.find(aside_infix);
  if (at == std::string_view::npos) return std::nullopt;
  const auto base = parse_segment_file_name(name.substr(0, at), "");
  const std::string_view rest = name.substr(at + aside_infix.size());
  std::int64_t end = 0;
  if (!base || std::from_chars(rest.data(), rest.data() + rest.size(), end).ec != std::errc{}) return std::nullopt;
  return set_aside_file{.name = std::string(name), .base = *base, .end = offset(end)};
}

result<void> set_log_file_aside(rt::file_system& files, const std::string& directory, offset base, offset end) {
  return files.rename(rt::join_path(directory, segment_file_name(base, names::log)),
                      unused_aside_path(files, directory, base, end));
}

result<void> set_segment_aside(rt::file_system& files, const std::string& directory, offset base, offset end) {
  return take_segment_away(files, directory, base, [&](const std::string& path) {
    return path.ends_with(names::log) ? set_log_file_aside(files, directory, base, end) : files.remove(path);
  });
}

result<void> set_tail_aside(rt::file_system& files, const std::string& directory, rt::file& segment,
                            std::uint64_t position, offset base, offset end) {
  const auto copy = [&]() -> result<void> {
    MOLDAU_TRY_ASSIGN(const std::uint64_t size, segment.size());
    MOLDAU_TRY_ASSIGN(const auto to,
                      files.open(unused_aside_path(files, directory, base, end), rt::open_mode::create_empty));
    std::vector<std::byte> piece;
    for (std::uint64_t at = position; at < size; at += piece.size()) {
      piece.resize(std::min(aside_piece_bytes, size - at));
      MOLDAU_TRY(read_exactly(segment, access::blocking, at, piece));
      MOLDAU_TRY(to->write_at(at - position, piece));
    }
    MOLDAU_TRY(to->sync_data());
    return files.sync_directory(directory);
  };
  const auto copied = copy();
  // A full disk must not keep the broker from starting. The cut frees at least as much as the copy has taken.
  return !copied && copied.error().code == errc::disk_full ? result<void>() : copied;
}

result<shared_bytes> read_set_aside_batches(rt::file_system& files, const std::string& directory,
                                            std::span<const set_aside_file> kept, offset from, bool is_compacted) {
  for (const set_aside_file& one : kept) {
    if (from < one.base || from >= one.end) continue;
    MOLDAU_TRY_ASSIGN(const auto file, files.open(rt::join_path(directory, one.name), rt::open_mode::read));
    MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
    const auto first = find_aside_batch(*file, size, one, from, is_compacted);
    if (!first) continue;
    batch_info last = *first;
    // The leader may have compacted further, and dropped the tombstones of records that are still here.
    while (!is_compacted && last.end() - first->position < aside_piece_bytes) {
      const auto next = sound_batch_at(*file, last.end(), size);
      if (!next || next->base != last.last + 1) break;
      last = *next;
    }
    shared_bytes out = shared_bytes::allocate(last.end() - first->position);
    MOLDAU_TRY(read_exactly(*file, access::blocking, first->position, out.writable()));
    return out;
  }
  return shared_bytes();
}

}  // namespace moldau::storage
