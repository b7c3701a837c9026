#include "streams/state/replaced_rows.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "streams/state/storage.hpp"
#include "streams/state/timed_store.hpp"

namespace moldau::streams {
namespace {

constexpr std::string_view replaced_rows_format = "a store of replaced rows";
/// Rows stay this long after the stream has passed them, for its writers that stall.
constexpr std::int64_t replaced_rows_margin_ms = 3'600'000;
/// One of these follows each replaced value.
constexpr std::byte row_updated_mark{0};
constexpr std::byte row_deleted_mark{1};

}  // namespace

store_spec make_replaced_rows_store(const store_spec& table) {
  store_spec out = make_window_store(replaced_rows_name(table.name), replaced_rows_margin_ms);
  out.format = replaced_rows_format;
  out.logged = table.logged;
  out.in_memory = table.in_memory;
  out.make = [make_windows = out.make](const store_parts& parts) {
    std::unique_ptr<state_store> store = make_windows(parts);
    // The stream's progress expires the rows, not the table's.
    dynamic_cast<timed_store&>(*store).keep_from(0);
    return store;
  };
  return out;
}

std::string replaced_rows_name(std::string_view table) {
  return std::string(table) + "-replaced-rows";
}

bool holds_replaced_rows(const store_spec& store) {
  return store.format == replaced_rows_format;
}

leading_table::leading_table(std::unique_ptr<state_store> table, window_store& replaced, times of)
    : table_(std::move(table)),
      rows_(dynamic_cast<key_value_store&>(*table_)),
      replaced_(replaced),
      retention_(dynamic_cast<timed_store&>(replaced)),
      times_(std::move(of)),
      last_expiry_ms_(times_.wall_clock_ms()),
      day_start_ms_(last_expiry_ms_),
      replaced_before_day_ms_(times_.last_replaced_ms) {}

void leading_table::limit_later_rows(history of) {
  history_.emplace(std::move(of));
}

bool leading_table::end_snapshot() {
  if (!history_ || history_->snapshot_until_ms >= 0) return false;
  history_->snapshot_until_ms = std::max<std::int64_t>(std::min(history_->highest_ms, start_ms_), 0);
  return true;
}

void leading_table::note_gap(std::int64_t time_ms, std::int64_t now_ms) {
  if (!history_) return row_lookups::note_gap(time_ms, now_ms);
  history_->gap_until_ms = std::max(history_->gap_until_ms, time_ms);
  history_->gap_seen_ms = now_ms;
}

bool leading_table::get_as_of(bytes_view key, std::int64_t time_ms, stored_value& into) {
  end_snapshot();
  oldest_lookup_ms_ = std::min(oldest_lookup_ms_, time_ms);
  std::int64_t next_ms = -1;
  const bool is_found = find_row(key, time_ms, into, next_ms);
  // After a miss, the next change is the writing of the row that was read.
  if (!is_found && next_ms >= 0 && !has_gap()) next_ms = into.timestamp_ms;
  // A table that follows the stream's time may have yet to read a row that was written before the record.
  const bool awaits_row = !is_found && history_ && history_->written_ms;
  note_lookup(key, awaits_row ? std::max(time_ms, history_->written_ms()) : time_ms, is_found, next_ms);
  return is_found;
}

bool leading_table::find_row(bytes_view key, std::int64_t time_ms, stored_value& into, std::int64_t& next_ms) {
  const bool has_row = rows_.get(key, into);
  if (has_row && into.timestamp_ms <= time_ms) return true;
  const std::optional<std::int64_t> replaced_ms = get_replaced(key, time_ms, into);
  next_ms = replaced_ms.value_or(has_row ? into.timestamp_ms : -1);
  if (replaced_ms && into.timestamp_ms <= time_ms) {
    if (history_ && into.timestamp_ms < history_->gap_until_ms && *replaced_ms <= history_->gap_seen_ms)
      history_->report(*replaced_ms - time_ms);
    return true;
  }
  if (history_) {
    return (has_row || replaced_ms) && takes_later_row(key, time_ms, into.timestamp_ms, replaced_ms.has_value());
  }
  if (!has_row || time_ms >= std::max(times_.complete_from_ms, retention_.timed_contents().oldest_ms)) return false;
  return !was_deleted(key, time_ms) && (!replaced_ms || rows_.get(key, into));
}

bool leading_table::takes_later_row(bytes_view key, std::int64_t time_ms, std::int64_t row_ms, bool has_changed) {
  if (row_ms - time_ms <= new_row_tolerance_ms) return true;
  const bool is_written_before = history_->written_ms && row_ms - history_->written_ms() <= new_row_tolerance_ms;
  if (was_deleted(key, time_ms)) return is_written_before;
  const bool is_of_snapshot = row_ms <= history_->snapshot_until_ms;
  const bool has_expired = !is_of_snapshot && time_ms < retention_.timed_contents().oldest_ms;
  // If the table had rows before the record, this one may be new, so that live traffic would have missed it.
  const bool may_be_new = !is_written_before && earliest_change_ms_ < time_ms;
  if ((is_of_snapshot && (has_changed || may_be_new)) || has_expired || row_ms <= history_->gap_seen_ms)
    history_->report(row_ms - time_ms);
  return is_of_snapshot || has_expired || is_written_before;
}

std::optional<std::int64_t> leading_table::get_replaced(bytes_view key, std::int64_t time_ms, stored_value& into) {
  std::optional<std::int64_t> out;
  if (time_ms >= times_.last_replaced_ms) return out;
  const auto take_first = [&](bytes_view, std::int64_t replaced_ms, bytes_view value, std::int64_t written_ms) {
    if (value.empty()) return false;
    into.bytes.assign(value.begin(), value.end() - 1);
    into.timestamp_ms = written_ms;
    out = replaced_ms;
    return false;
  };
  replaced_.walk(key, time_ms + 1, times_.last_replaced_ms, take_first);
  return out;
}

bool leading_table::was_deleted(bytes_view key, std::int64_t time_ms) {
  if (times_.last_replaced_ms < 0) return false;
  bool is_deleted = false;
  replaced_.walk(key, 0, time_ms, [&](bytes_view, std::int64_t, bytes_view value, std::int64_t) {
    is_deleted = !value.empty() && value.back() == row_deleted_mark;
    return true;
  });
  return is_deleted;
}

void leading_table::put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) {
  check_update(key, timestamp_ms, !value);
  const bool has_row = rows_.get(key, old_row_);
  earliest_change_ms_ = std::min(earliest_change_ms_, timestamp_ms);
  if (history_) history_->highest_ms = std::max(history_->highest_ms, timestamp_ms);
  // In a replay, both stores may already have this update.
  if (has_row || !value) times_.last_replaced_ms = std::max(times_.last_replaced_ms, timestamp_ms);
  if (has_row && old_row_.timestamp_ms < timestamp_ms) {
    old_row_.bytes.push_back(value ? row_updated_mark : row_deleted_mark);
    replaced_.put(key, timestamp_ms, bytes_view(old_row_.bytes), old_row_.timestamp_ms);
  }
  rows_.put(key, value, timestamp_ms);
}

void leading_table::before_commit() {
  constexpr std::int64_t expiry_interval_ms = 60'000;
  constexpr std::int64_t wait_max_ms = 86'400'000;
  rows_.before_commit();
  const std::int64_t now_ms = times_.wall_clock_ms();
  if (oldest_lookup_ms_ == no_lookup_ms) {
    // The interval begins with a lookup, so that it sees all writers of the stream.
    last_expiry_ms_ = now_ms;
  } else if (now_ms - last_expiry_ms_ >= expiry_interval_ms) {
    last_expiry_ms_ = now_ms;
    const std::int64_t awaited_ms = times_.watermark_ms == nullptr ? now_ms : std::min(*times_.watermark_ms, now_ms);
    retention_.keep_from(std::min(std::exchange(oldest_lookup_ms_, no_lookup_ms), awaited_ms) -
                         replaced_rows_margin_ms);
  }
  // A stream that is silent, or has much older timestamps, must not fill the disk.
  if (now_ms - day_start_ms_ >= wait_max_ms) {
    retention_.keep_from(std::min(std::exchange(replaced_before_day_ms_, times_.last_replaced_ms), day_start_ms_));
    day_start_ms_ = now_ms;
  }
}

}  // namespace moldau::streams
