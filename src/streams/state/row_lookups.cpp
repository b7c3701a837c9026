#include "streams/state/row_lookups.hpp"

#include <algorithm>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "streams/operators/producer_jitter.hpp"

namespace moldau::streams {
namespace {

constexpr std::size_t remembered_lookups = 4'096;

}  // namespace

void row_lookups::watch_lookups(reporter of_late_row, reporter of_removed_row) {
  report_late_row_ = std::move(of_late_row);
  report_removed_row_ = std::move(of_removed_row);
  recent_.resize(remembered_lookups);
}

void row_lookups::note_gap(std::int64_t time_ms, std::int64_t now_ms) {
  gap_until_ms_ = std::max(gap_until_ms_, time_ms);
  gap_seen_ms_ = now_ms;
}

void row_lookups::note_lookup(bytes_view key, std::int64_t time_ms, bool is_found, std::int64_t next_ms) {
  if (!is_watched()) return;
  const std::size_t hash = std::hash<std::string_view>()(as_text(key));
  lookup& known = recent_[hash % remembered_lookups];
  if (known.hash != hash) known = {.hash = hash};
  known.time_ms = std::max(known.time_ms, time_ms);
  if (may_have_lost_row(time_ms, is_found, next_ms)) return report_removed_row_(next_ms - time_ms);
  if (!is_found && next_ms > time_ms) check_miss(time_ms, next_ms);
  ++(is_found ? known.hits : known.misses);
  known.awaits_row = !is_found && next_ms <= time_ms;
}

void row_lookups::check_miss(std::int64_t time_ms, std::int64_t row_ms) const {
  if (row_ms - time_ms <= missed_row_delay_max_ms_) report_late_row_(std::abs(row_ms - time_ms));
}

void row_lookups::check_update(bytes_view key, std::int64_t row_ms, bool is_deletion) {
  if (!is_watched()) return;
  const std::size_t hash = std::hash<std::string_view>()(as_text(key));
  lookup& known = recent_[hash % remembered_lookups];
  if (known.hash != hash) return;
  if (known.time_ms - row_ms > producer_jitter_ms) {
    report_late_row_(known.time_ms - row_ms);
  } else if (known.awaits_row && !is_deletion) {
    check_miss(known.time_ms, row_ms);
  }
  known.awaits_row = false;
  std::uint32_t uncertain = may_have_lost_row(known.time_ms, /*is_found=*/false, row_ms) ? known.misses : 0;
  if (may_have_lost_row(known.time_ms, /*is_found=*/true, row_ms)) uncertain += known.hits;
  for (; uncertain > 0; --uncertain) report_removed_row_(row_ms - known.time_ms);
  known.misses = known.hits = 0;
}

}  // namespace moldau::streams
