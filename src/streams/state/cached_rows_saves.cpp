#include <algorithm>
#include <array>
#include <limits>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/state/big_endian.hpp"
#include "streams/state/cached_rows.hpp"

/// Saves hand the changed rows to the database in the order of their keys.
namespace moldau::streams {
namespace {

/// Listing a row costs this much less than sorting it.
constexpr std::size_t listed_rows_per_unit = 8;
/// A written row counts twice, and once more for each so many bytes.
constexpr std::size_t written_bytes_per_unit = 256;
constexpr std::size_t merged_rows_max = 1'024;
/// After a save in steps, further deleted rows stay cached until they are evicted.
constexpr std::size_t removed_rows_max = 262'144;

void prefetch_contents(const arena_row& row) {
  constexpr std::size_t line_bytes = 64;
  const std::size_t size = std::min<std::size_t>(row.key_size + row.value_size, 8 * line_bytes);
  for (std::size_t at = 0; at < size; at += line_bytes) __builtin_prefetch(row.data() + at);
  __builtin_prefetch(row.data() + size);
}

}  // namespace

bool cached_rows::is_before(const sort_entry& left, const sort_entry& right) const {
  if (left.prefix() != right.prefix()) return left.prefix() < right.prefix();
  return arena_[dirty_[left.position]].key_text() < arena_[dirty_[right.position]].key_text();
}

void cached_rows::list_changes(save_progress& save, std::size_t& rows_left) const {
  save.entries.reserve(save.count);
  for (; save.listed < save.count && rows_left > 0; ++save.listed) {
    if (save.listed % listed_rows_per_unit == 0) --rows_left;
    const arena_row& row = arena_[dirty_[save.listed]];
    if (!needs_saving(row)) continue;
    const std::string_view key = row.key_text();
    if (save.entries.empty()) save.common = key;
    if (!key.starts_with(save.common))
      save.common.erase(std::ranges::mismatch(save.common, key).in1, save.common.end());
    save.entries.push_back({.position = static_cast<std::uint32_t>(save.listed)});
  }
}

void cached_rows::sort_run(save_progress& save, std::size_t& rows_left) const {
  const std::span run =
      std::span(save.entries).subspan(save.sorted, std::min(rows_left, save.entries.size() - save.sorted));
  if (run.empty()) return;
  for (sort_entry& each : run) {
    const bytes_view rest = arena_[dirty_[each.position]].key().subspan(save.common.size());
    std::array<std::byte, sizeof(std::uint64_t)> prefix{};
    std::ranges::copy(rest.first(std::min(rest.size(), prefix.size())), prefix.begin());
    each.high = number_at<std::uint32_t>(prefix, 0);
    each.low = number_at<std::uint32_t>(prefix, sizeof(std::uint32_t));
  }
  std::ranges::sort(run, [this](const sort_entry& left, const sort_entry& right) { return is_before(left, right); });
  save.runs.emplace_back(run);
  save.sorted += run.size();
  rows_left -= run.size();
}

void cached_rows::merge_runs(save_progress& save, std::size_t& rows_left, const change_visitor& visit) const {
  const auto is_later = [this](std::span<const sort_entry> left, std::span<const sort_entry> right) {
    return is_before(right.front(), left.front());
  };
  std::ranges::make_heap(save.runs, is_later);
  std::vector<row_ref> rows;
  while (rows_left > 0 && !save.runs.empty()) {
    rows.clear();
    while (rows.size() < std::min(rows_left, merged_rows_max) && !save.runs.empty()) {
      std::ranges::pop_heap(save.runs, is_later);
      std::span<const sort_entry>& run = save.runs.back();
      rows.push_back(run.front().position);
      run = run.subspan(1);
      if (run.empty()) {
        save.runs.pop_back();
      } else {
        std::ranges::push_heap(save.runs, is_later);
      }
    }
    // In a loop without branches, the cache misses overlap.
    for (row_ref& each : rows) each = dirty_[each];
    for (std::size_t i = 0; i < rows.size(); ++i) {
      // The header comes first, since it tells the row's size.
      if (i + 2 * prefetch_distance < rows.size()) __builtin_prefetch(&arena_[rows[i + 2 * prefetch_distance]]);
      if (i + prefetch_distance < rows.size()) prefetch_contents(arena_[rows[i + prefetch_distance]]);
      const arena_row& row = arena_[rows[i]];
      visit(row.key(), row.value_or_null(), row.timestamp_ms);
      rows_left -= std::min(rows_left, 2 + row.size_bytes / written_bytes_per_unit);
    }
  }
}

bool cached_rows::advance_save(save_progress& save, std::size_t& rows_left, const change_visitor& visit) const {
  // A phase that doesn't finish leaves no work for the later ones.
  list_changes(save, rows_left);
  sort_run(save, rows_left);
  merge_runs(save, rows_left, visit);
  return save.listed == save.count && save.sorted == save.entries.size() && save.runs.empty();
}

void cached_rows::for_each_unsaved(const change_visitor& visit) const {
  MOLDAU_ASSERT(!save_);
  save_progress all{.count = dirty_.size()};
  std::size_t rows_left = std::numeric_limits<std::size_t>::max();
  advance_save(all, rows_left, visit);
}

void cached_rows::begin_save() {
  save_ = save_progress{.count = dirty_.size(), .has_changed = std::vector<bool>(dirty_.size())};
}

bool cached_rows::visit_unsaved_in_steps(std::size_t& rows_left, const change_visitor& visit) {
  MOLDAU_ASSERT(save_.has_value() && !has_changes());
  return advance_save(*save_, rows_left, visit);
}

void cached_rows::mark_saved() {
  MOLDAU_ASSERT(walks_ == 0 && !(save_ && has_changes()));
  const std::optional<save_progress> steps = std::exchange(save_, std::nullopt);
  dirty_by_key_.clear();
  const std::vector<row_ref> changed = std::exchange(dirty_, {});
  dirty_bytes_ = 0;
  std::vector<row_ref> gone;
  for (std::size_t at = 0; at < changed.size(); ++at) {
    if (at + prefetch_distance < changed.size()) __builtin_prefetch(&arena_[changed[at + prefetch_distance]]);
    arena_row& row = arena_[changed[at]];
    if (steps && (at >= steps->count || steps->has_changed[at])) {
      if (at < steps->count) row.may_be_saved = 1;
      add_change(changed[at]);
      continue;
    }
    row.may_be_saved = needs_saving(row);
    row.change_number = 0;
    if ((row.is_deleted || is_expired(row)) && (!steps || gone.size() < removed_rows_max)) gone.push_back(changed[at]);
  }
  taken_ = dirty_.size();
  changed_again_ = decltype(changed_again_)();
  is_changed_again_ = std::vector<bool>(taken_);
  is_taking_ = false;
  for (std::size_t i = 0; i < gone.size(); ++i) {
    if (i + prefetch_distance < gone.size()) prefetch_slots(gone[i + prefetch_distance]);
    remove(gone[i]);
  }
  // Unsaved rows move to new segments, which may have expired too. So only the memory that is there now is released.
  for (std::size_t left = arena_.segment_count(); left > 0 && arena_.is_oldest_before(times_.keep_from_ms); --left) {
    evict_oldest_segment();
  }
  settle_memory();
}

}  // namespace moldau::streams
