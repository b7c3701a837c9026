#include "streams/state/cached_rows.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

#include "core/base/assert.hpp"
#include "streams/state/big_endian.hpp"

namespace moldau::streams {
namespace {

constexpr std::int64_t before_all_rows_ms = std::numeric_limits<std::int64_t>::min();
constexpr std::int64_t after_all_rows_ms = std::numeric_limits<std::int64_t>::max();
/// Opening a store reads no more saved rows than this to find their latest time.
constexpr std::size_t scanned_rows_max = 500'000;
/// Less garbage than this isn't collected while the budget has room.
constexpr std::size_t tolerated_garbage_bytes = std::size_t{256} << 10U;
constexpr std::size_t tree_node_bytes = 48;

/// `value` may lie in the row.
void assign_value(arena_row& row, bytes_view value, std::int64_t timestamp_ms) {
  if (!value.empty()) std::memmove(row.data() + row.key_size, value.data(), value.size());
  row.value_size = static_cast<std::uint32_t>(value.size());
  row.timestamp_ms = timestamp_ms;
}

}  // namespace

cached_rows::cached_rows(row_source& saved, std::shared_ptr<cache_budget> budget, std::optional<time_range> saved_times)
    : saved_(saved), budget_(std::move(budget)), saved_times_(saved_times) {
  uncached_until_ms_ = find_newest_saved_ms();
  budget_->caches_.push_back(this);
}

cached_rows::~cached_rows() {
  budget_->used_bytes_ -= reported_bytes_;
  std::erase(budget_->caches_, this);
}

std::int64_t cached_rows::time_of(bytes_view key) const {
  if (times_.suffix_bytes == 0 || key.size() < times_.suffix_bytes) return 0;
  return number_at<std::int64_t>(key, key.size() - times_.suffix_bytes);
}

std::int64_t cached_rows::find_newest_saved_ms() {
  std::int64_t newest_ms = before_all_rows_ms;
  std::size_t rows_left = times_.suffix_bytes == 0 ? 0 : scanned_rows_max;
  saved_.walk({}, {}, [&](bytes_view key, bytes_view, std::int64_t) {
    newest_ms = rows_left == 0 ? after_all_rows_ms : std::max(newest_ms, time_of(key));
    return rows_left-- > 0;
  });
  return newest_ms;
}

bool cached_rows::enable_expiry(std::size_t suffix_bytes) {
  MOLDAU_ASSERT(index_.size() == 0 && suffix_bytes >= sizeof(std::int64_t));
  times_.suffix_bytes = suffix_bytes;
  const bool is_known =
      saved_times_ && saved_times_->suffix_bytes == suffix_bytes && saved_times_->newest_ms != after_all_rows_ms;
  uncached_until_ms_ = times_.newest_ms = is_known ? saved_times_->newest_ms : find_newest_saved_ms();
  return true;
}

void cached_rows::expire_before(std::int64_t time_ms) {
  MOLDAU_ASSERT(times_.suffix_bytes > 0);
  times_.keep_from_ms = std::max(times_.keep_from_ms, time_ms);
}

std::optional<cached_rows::time_range> cached_rows::times() const {
  return times_.suffix_bytes == 0 ? std::nullopt : std::optional(times_);
}

hash_index::slot* cached_rows::find(std::uint32_t hash, bytes_view key) {
  return index_.find(hash, [&](row_ref each) { return arena_[each].key_text() == as_text(key); });
}

hash_index::slot& cached_rows::slot_of(row_ref ref) {
  hash_index::slot* const slot =
      index_.find(hash_index::hash_of(arena_[ref].key_text()), [ref](row_ref each) { return each == ref; });
  MOLDAU_ASSERT(slot != nullptr);
  return *slot;
}

row_ref cached_rows::insert(std::uint32_t hash, bytes_view key, std::size_t value_size) {
  MOLDAU_ASSERT(key.size() >= times_.suffix_bytes);
  const std::int64_t time_ms = time_of(key);
  const row_ref ref = arena_.add(key, value_size, time_ms);
  arena_[ref].may_be_saved = time_ms <= uncached_until_ms_;
  times_.newest_ms = std::max(times_.newest_ms, time_ms);
  index_.insert(hash, ref);
  if (by_record_key_) by_record_key_->insert(ref);
  return ref;
}

arena_row& cached_rows::relocate(hash_index::slot& slot, std::size_t value_capacity) {
  arena_row& old = arena_[slot.value];
  const row_ref ref = arena_.add(old.key(), value_capacity, time_of(old.key()));
  arena_row& row = arena_[ref];
  row.change_number = old.change_number;
  row.is_deleted = old.is_deleted;
  row.may_be_saved = old.may_be_saved;
  if (row.change_number != 0) {
    dirty_[row.change_number - 1U] = ref;
    dirty_bytes_ = dirty_bytes_ + row.size_bytes - old.size_bytes;
  }
  if (by_record_key_) by_record_key_->replace(slot.value, ref);
  slot.value = ref;
  arena_.discard(old);
  return row;
}

void cached_rows::remove(row_ref ref) {
  arena_row& row = arena_[ref];
  MOLDAU_ASSERT(row.change_number == 0);
  const hash_index::slot& slot = slot_of(ref);
  if (row.may_be_saved && !row.is_deleted) {
    uncached_until_ms_ = std::max(uncached_until_ms_, time_of(row.key()));
    saved_keys_.add(slot.hash);
  }
  index_.erase(slot);
  if (by_record_key_) by_record_key_->erase(ref);
  arena_.discard(row);
}

void cached_rows::prefetch_slots(row_ref ref) const {
  const std::string_view key = arena_[ref].key_text();
  const std::uint32_t hash = hash_index::hash_of(key);
  index_.prefetch(hash);
  saved_keys_.prefetch(hash);
  if (by_record_key_) by_record_key_->prefetch(key);
}

bool cached_rows::get(bytes_view key, stored_value& into) {
  const std::uint32_t hash = hash_index::hash_of(as_text(key));
  saved_keys_.prefetch(hash);
  if (const hash_index::slot* const slot = find(hash, key)) {
    arena_row& row = arena_[slot->value];
    if (row.is_deleted) return false;
    row.was_read = 1;
    into.bytes.assign(row.value().begin(), row.value().end());
    into.timestamp_ms = row.timestamp_ms;
    return true;
  }
  if (!may_be_uncached(key) || !saved_keys_.may_be_saved(hash)) return false;
  if (walks_ > 0) return saved_.get(key, into);
  // `key` may lie in `into`, as when a caller follows a chain of keys.
  if (!saved_.get(key, loaded_)) {
    if (saved_keys_.note_miss()) settle_memory();
    return false;
  }
  assign_value(arena_[insert(hash, key, loaded_.bytes.size())], loaded_.bytes, loaded_.timestamp_ms);
  std::swap(into, loaded_);
  settle_memory();
  return true;
}

void cached_rows::add_change(row_ref ref) {
  constexpr std::uint32_t changes_max = (1U << 28U) - 1;
  MOLDAU_ASSERT(dirty_.size() < changes_max);
  dirty_.push_back(ref);
  arena_[ref].change_number = dirty_.size() & changes_max;
  dirty_bytes_ += arena_[ref].size_bytes;
}

void cached_rows::put(bytes_view key, std::optional<bytes_view> value, std::int64_t timestamp_ms) {
  const bytes_view bytes = value.value_or(bytes_view());
  const std::uint32_t hash = hash_index::hash_of(as_text(key));
  hash_index::slot* const slot = find(hash, key);
  bool has_grown = slot == nullptr;
  if (slot != nullptr) {
    const arena_row& old = arena_[slot->value];
    if (bytes.size() > old.value_capacity()) {
      // A value that has grown is likely to grow again.
      relocate(*slot, bytes.size() + bytes.size() / 4);
      has_grown = true;
    } else if (old.value_capacity() > 4 * bytes.size() + 256 || (walks_ > 0 && old.change_number == 0)) {
      // In a walk, the visitor may still look at the committed value.
      relocate(*slot, bytes.size());
      has_grown = true;
    }
  }
  const row_ref ref = slot != nullptr ? slot->value : insert(hash, key, bytes.size());
  arena_row& row = arena_[ref];
  assign_value(row, bytes, timestamp_ms);
  row.is_deleted = !value;
  // A commit must hold all changes of a record or none.
  MOLDAU_ASSERT(!is_taking_);
  if (row.change_number == 0) {
    add_change(ref);
    has_grown = true;
  } else {
    const std::uint32_t at = row.change_number - 1U;
    if (save_ && at < save_->count) save_->has_changed[at] = true;
    if (at < taken_ && !is_changed_again_[at]) {
      is_changed_again_[at] = true;
      changed_again_.push_back(at);
    }
  }
  if (has_grown) settle_memory();
}

bool cached_rows::take(const std::function<bool(const changelog_record&)>& to) {
  bool wants_more = true;
  const auto hand_over = [&](row_ref ref) {
    const arena_row& row = arena_[ref];
    wants_more = to({.key = row.key(), .value = row.value_or_null(), .timestamp_ms = row.timestamp_ms});
  };
  while (wants_more && !changed_again_.empty()) {
    const std::uint32_t at = changed_again_.back();
    changed_again_.pop_back();
    is_changed_again_[at] = false;
    if (const std::size_t left = changed_again_.size(); left >= 2 * prefetch_distance) {
      __builtin_prefetch(&dirty_[changed_again_[left - 2 * prefetch_distance]]);
      __builtin_prefetch(&arena_[dirty_[changed_again_[left - prefetch_distance]]]);
    }
    hand_over(dirty_[at]);
  }
  while (wants_more && taken_ < dirty_.size()) {
    if (taken_ + prefetch_distance < dirty_.size()) __builtin_prefetch(&arena_[dirty_[taken_ + prefetch_distance]]);
    hand_over(dirty_[taken_++]);
  }
  is_changed_again_.resize(taken_);
  is_taking_ = has_changes();
  return !is_taking_;
}

std::size_t cached_rows::uncommitted_bytes() const {
  return dirty_bytes_ + dirty_.size() * (sizeof(row_ref) + sizeof(sort_entry) + sizeof(hash_index::slot)) +
         dirty_by_key_.size() * tree_node_bytes;
}

std::size_t cached_rows::unsaved_bytes() const {
  if (times_.suffix_bytes == 0) return dirty_bytes_;
  std::size_t sum = 0;
  for (const row_ref each : dirty_) sum += needs_saving(arena_[each]) ? arena_[each].size_bytes : 0;
  return sum;
}

std::size_t cached_rows::evictable_bytes() const {
  const std::size_t bytes = arena_.row_bytes() - dirty_bytes_;
  return walks_ > 0 || bytes < dirty_bytes_ / 16 ? 0 : bytes;
}

void cached_rows::evict_oldest_segment() {
  MOLDAU_ASSERT(walks_ == 0);
  const bool only_collects_garbage = arena_.garbage_bytes() > arena_.row_bytes() / 4;
  std::vector<row_ref> rows;
  arena_.list_oldest(rows);
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (i + prefetch_distance < rows.size()) prefetch_slots(rows[i + prefetch_distance]);
    const arena_row& row = arena_[rows[i]];
    if (row.change_number != 0 || ((row.was_read || only_collects_garbage) && !is_expired(row))) {
      assign_value(relocate(slot_of(rows[i]), row.value_capacity()), row.value(), row.timestamp_ms);
    } else {
      remove(rows[i]);
    }
  }
  arena_.release_oldest();
  report_memory();
}

void cached_rows::report_memory() {
  // The sort of the next commit is paid for in advance.
  const std::size_t bytes = arena_.memory_bytes() + index_.memory_bytes() +
                            (by_record_key_ ? by_record_key_->memory_bytes() : 0) +
                            dirty_.capacity() * sizeof(row_ref) + dirty_.size() * sizeof(sort_entry) +
                            dirty_by_key_.size() * tree_node_bytes + saved_keys_.memory_bytes();
  budget_->used_bytes_ = budget_->used_bytes_ + bytes - std::exchange(reported_bytes_, bytes);
}

void cached_rows::settle_memory() {
  const auto is_wasteful = [this] {
    return arena_.garbage_bytes() > arena_.row_bytes() / 2 + tolerated_garbage_bytes ||
           arena_.memory_bytes() > cache_budget::store_bytes_max;
  };
  while (is_wasteful() && evictable_bytes() > 0) evict_oldest_segment();
  report_memory();
  budget_->enforce();
}

}  // namespace moldau::streams
