#include "server/storage/offset_index.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <optional>
#include <ranges>

#include "core/bytes/endian.hpp"

namespace moldau::storage {

result<void> read_exactly(rt::file& from, access how, std::uint64_t position, mutable_bytes into) {
  MOLDAU_TRY_ASSIGN(const std::size_t got,
                    how == access::resident ? from.read_resident(position, into) : from.read_at(position, into));
  if (got == into.size()) return {};
  // A resident read that comes short may have met a page that isn't there.
  if (how == access::resident) return fail(errc::would_block);
  return fail(errc::malformed, "a file ends before what it should hold");
}

result<std::vector<std::byte>> read_index_file(rt::file_system& files, const std::string& path,
                                               std::size_t entry_size) {
  MOLDAU_TRY_ASSIGN(const auto file, files.open(path, rt::open_mode::read));
  MOLDAU_TRY_ASSIGN(const std::uint64_t size, file->size());
  std::vector<std::byte> out;
  const auto ends_in_zeros = [&] {
    const auto last = bytes_view(out).last(std::min(entry_size, out.size()));
    return std::ranges::all_of(last, [](std::byte b) { return b == std::byte{0}; });
  };
  for (std::uint64_t step = 512 * entry_size; out.size() < size; step *= 2) {
    const std::size_t had = out.size();
    out.resize(static_cast<std::size_t>(std::min(size, had + step)));
    MOLDAU_TRY(read_exactly(*file, access::blocking, had, mutable_bytes(out).subspan(had)));
    if (ends_in_zeros()) break;
  }
  return out;
}

offset_index offset_index::parse(bytes_view content, offset base, std::uint64_t log_size) {
  offset_index out(base);
  const std::size_t count = content.size() / entry_size;
  for (std::size_t i = 0; i < count; ++i) {
    const std::byte* at = content.data() + i * entry_size;
    const entry next{.relative = bytes::load_be<std::uint32_t>(at), .position = bytes::load_be<std::uint32_t>(at + 4)};
    const entry last = out.entries_.empty() ? entry{} : out.entries_.back();
    if (next.position <= last.position || next.position >= log_size) break;
    if (!out.entries_.empty() && next.relative <= last.relative) break;
    out.entries_.push_back(next);
  }
  return out;
}

void offset_index::append(offset last, std::uint32_t position) {
  entries_.push_back({.relative = static_cast<std::uint32_t>(last - base_), .position = position});
}

offset_position offset_index::floor(offset at) const {
  const std::int64_t relative = at - base_;
  auto above =
      std::ranges::upper_bound(entries_, relative, {}, [](const entry& e) { return std::int64_t{e.relative}; });
  if (above == entries_.begin()) return {.offset = base_, .position = 0};
  --above;
  return {.offset = base_ + above->relative, .position = above->position};
}

offset_position offset_index::back() const {
  if (entries_.empty()) return {.offset = base_, .position = 0};
  return {.offset = base_ + entries_.back().relative, .position = entries_.back().position};
}

void offset_index::truncate(offset last, std::uint64_t position) {
  while (!entries_.empty() && (entries_.back().position >= position || base_ + entries_.back().relative > last)) {
    entries_.pop_back();
  }
}

std::vector<std::byte> offset_index::encode(std::size_t first) const {
  std::vector<std::byte> out((entries_.size() - first) * entry_size);
  std::byte* to = out.data();
  for (std::size_t i = first; i < entries_.size(); ++i, to += entry_size) {
    bytes::store_be(to, entries_[i].relative);
    bytes::store_be(to + 4, entries_[i].position);
  }
  return out;
}

/// Reads a page of entries at a time, which costs no more than one would. Offsets grow about evenly from entry to
/// entry, so a guess between the two ends nearly always hits the page at once; where they don't, every other probe
/// halves what is left.
result<offset_position> floor_in_file(rt::file& index, access how, std::uint64_t size, offset base, offset at) {
  constexpr std::uint64_t page_entries = 512;
  std::array<std::byte, page_entries * offset_index::entry_size> page;
  const std::int64_t target = at - base;
  offset_position best{.offset = base, .position = 0};
  // Who looks in every segment asks for the log's start in the later ones, too.
  if (target < 0) return best;
  // Entries before `low` aren't above the target, and those from `high` on are.
  std::uint64_t low = 0;
  std::uint64_t high = size / offset_index::entry_size;
  std::int64_t relative_low = 0;
  std::optional<std::int64_t> relative_high;
  for (bool halve = false; low < high;) {
    const std::uint64_t left = high - low;
    std::uint64_t probe = high - 1;
    if (relative_high) {
      const double share =
          static_cast<double>(target - relative_low) / static_cast<double>(*relative_high - relative_low);
      const auto guess = static_cast<std::uint64_t>(share * static_cast<double>(left));
      probe = low + (halve ? left / 2 : std::min(guess, left - 1));
      halve = !halve;
    }
    const std::uint64_t page_start = probe / page_entries * page_entries;
    const std::uint64_t first = std::max(page_start, low);
    const std::uint64_t end = std::min(page_start + page_entries, high);
    MOLDAU_TRY(read_exactly(index, how, first * offset_index::entry_size,
                            mutable_bytes(page).first((end - first) * offset_index::entry_size)));
    const auto relative = [&](std::uint64_t i) -> std::int64_t {
      const std::byte* entry = page.data() + (i - first) * offset_index::entry_size;
      // Zeros past the first entry are the tail that was never filled.
      if (i > 0 && bytes::load_be<std::uint32_t>(entry + 4) == 0) return std::numeric_limits<std::int64_t>::max();
      return bytes::load_be<std::uint32_t>(entry);
    };
    const auto numbers = std::views::iota(first, end);
    const std::uint64_t above =
        first + static_cast<std::uint64_t>(
                    std::ranges::partition_point(numbers, [&](std::uint64_t i) { return relative(i) <= target; }) -
                    numbers.begin());
    if (above > first) {
      low = above;
      relative_low = relative(above - 1);
      const std::byte* entry = page.data() + (above - 1 - first) * offset_index::entry_size;
      best = {.offset = base + relative_low, .position = bytes::load_be<std::uint32_t>(entry + 4)};
    }
    if (above < end) {
      high = above;
      relative_high = relative(above);
    }
  }
  return best;
}

}  // namespace moldau::storage
