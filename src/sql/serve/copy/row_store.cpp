#include "sql/serve/copy/row_store.hpp"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <ranges>

#include <boost/unordered/unordered_flat_set.hpp>

#include "core/base/assert.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t segment_bytes = std::size_t{256} << 10U;

}  // namespace

key_hash hash_key(std::string_view key) {
  const XXH128_hash_t hash = XXH3_128bits(key.data(), key.size());
  return {hash.low64, hash.high64};
}

result<void> commit_mark::check_keys(std::span<const key_hash> keys) const {
  if (!unreadable) return {};
  if (keys.empty()) return fail(errc::invalid_record, unreadable->begin()->second);
  for (const key_hash& key : keys) {
    if (unreadable->contains(key)) return fail(errc::invalid_record, unreadable->at(key));
  }
  return {};
}

result<void> commit_mark::check_key(std::string_view key) const {
  if (!unreadable) return {};
  const key_hash hash = hash_key(key);
  return check_keys({&hash, 1});
}

std::optional<stored_row> row_store::find_staged(const key_hash& key) const {
  for (const staged_change& one : std::views::reverse(staged_)) {
    if (one.key == key) return one.row.transform([&](location at) { return row_at(at); });
  }
  return find(key);
}

std::optional<stored_row> row_store::find(const key_hash& key) const {
  const auto alias = aliases_.find(key);
  const auto found = index_.find(alias == aliases_.end() ? key : alias->second);
  return found == index_.end() ? std::nullopt : std::optional(row_at(found->second));
}

result<void> row_store::open_segment(std::size_t row_bytes) {
  block_store::block sealed;
  if (!tail_.empty()) {
    const segment_slot& full = slots_[tail_slot_];
    MOLDAU_TRY_ASSIGN(sealed, blocks_.store({tail_.data(), full.part.segment->starts[full.appended_rows]}));
  }
  const std::size_t capacity = std::max(segment_bytes, row_bytes);
  const auto bytes = std::make_shared_for_overwrite<char[]>(capacity);
  auto segment = std::make_shared<row_segment>(std::min(2 * capacity / row_bytes, segment_rows_max));
  const std::scoped_lock lock(mutex_);
  if (sealed) slots_[tail_slot_].part.bytes.swap(sealed);
  if (free_slots_.empty()) {
    free_slots_.push_back(static_cast<std::uint32_t>(slots_.size()));
    slots_.emplace_back();
  }
  tail_slot_ = free_slots_.back();
  free_slots_.pop_back();
  slots_[tail_slot_] = {.part = {.segment = std::move(segment), .bytes = bytes}};
  tail_ = {bytes.get(), capacity};
  return {};
}

result<void> row_store::stage(const stored_row& row) {
  encoded_.clear();
  sql::append_cell(encoded_, row.key);
  sql::append_cell(encoded_, row.alias);
  encoded_ += row.cells;
  const staged_change change{.key = hash_key(row.key), .has_alias = row.alias.has_value()};
  const auto fits = [&](const segment_slot& in) {
    return in.appended_rows < in.part.segment->removed_at.size() &&
           in.part.segment->starts[in.appended_rows] + encoded_.size() <= tail_.size();
  };
  if (tail_.empty() || !fits(slots_[tail_slot_])) MOLDAU_TRY(open_segment(encoded_.size()));
  // Readers stop at the published rows.
  segment_slot& tail = slots_[tail_slot_];
  std::uint32_t* const start = &tail.part.segment->starts[tail.appended_rows];
  start[1] = start[0] + static_cast<std::uint32_t>(encoded_.copy(tail_.data() + start[0], encoded_.size()));
  staged_.push_back(change);
  staged_.back().row = location{tail_slot_, tail.appended_rows++};
  return {};
}

std::vector<row_store::change> row_store::list_staged() const {
  std::vector<change> out;
  boost::unordered_flat_set<key_hash> seen(staged_.size());
  for (const staged_change& one : std::views::reverse(staged_)) {
    if (!seen.insert(one.key).second) continue;
    // This also brings the entry into the processor's cache before `publish` takes the lock.
    const auto before = index_.find(one.key);
    if (one.row || before != index_.end()) out.push_back({row_at(one.row ? *one.row : before->second), !one.row});
  }
  std::ranges::reverse(out);
  return out;
}

void row_store::remove_row(location at, const key_hash& key) {
  segment_slot& slot = slots_[at.slot];
  slot.part.segment->removed_at[at.row].store(version_, std::memory_order_relaxed);
  MOLDAU_ASSERT(slot.current_rows > 0);
  --slot.current_rows;
  if (aliases_.empty()) return;
  const sql::cell_content alias = row_at(at).alias;
  const auto found = alias ? aliases_.find(hash_key(*alias)) : aliases_.end();
  if (found != aliases_.end() && found->second == key) aliases_.erase(found);
}

void row_store::apply_staged(commit_mark* mark) {
  const std::scoped_lock lock(mutex_);
  ++version_;
  if (mark != nullptr) mark_ = std::move(*mark);
  for (const staged_change& one : staged_) {
    if (!one.row) {
      if (const auto found = index_.find(one.key); found != index_.end()) {
        remove_row(found->second, one.key);
        index_.erase(found);
      }
      continue;
    }
    segment_slot& slot = slots_[one.row->slot];
    slot.part.rows = one.row->row + 1;
    ++slot.current_rows;
    const auto [entry, is_new] = index_.try_emplace(one.key, *one.row);
    if (!is_new) remove_row(std::exchange(entry->second, *one.row), one.key);
    if (one.has_alias) aliases_[hash_key(*row_at(*one.row).alias)] = one.key;
  }
  staged_.clear();
}

result<void> row_store::publish(commit_mark mark) {
  const std::size_t changes = staged_.size();
  apply_staged(&mark);
  if (changes > segment_rows_max * 16) staged_.shrink_to_fit();
  // Each change replaces one row, and a segment has at most as many rows to move as it has lost.
  return compact((2 * changes) + 1);
}

result<void> row_store::compact(std::size_t rows_max) {
  std::vector<std::uint32_t> emptied;
  std::size_t segment_rows = 0;
  const std::uint32_t first_tail = tail_slot_;
  for (std::uint32_t i = 0; i < slots_.size(); ++i) {
    if (!slots_[i].part.segment) continue;
    segment_rows += slots_[i].part.segment->removed_at.size();
    const bool is_sparse = 2 * slots_[i].current_rows < slots_[i].part.rows && i != first_tail;
    if (!is_sparse || (slots_[i].current_rows > 0 && staged_.size() >= rows_max)) continue;
    emptied.push_back(i);
    for (std::uint32_t row = 0; slots_[i].current_rows > 0 && row < slots_[i].part.rows; ++row) {
      if (slots_[i].part.segment->removed_at[row].load(std::memory_order_relaxed) == 0)
        MOLDAU_TRY(stage(row_at({i, row})));
    }
  }
  if (!staged_.empty()) apply_staged(nullptr);
  for (const std::uint32_t slot : emptied) {
    MOLDAU_ASSERT(slots_[slot].current_rows == 0);
    // The block is freed outside of the lock.
    segment_slot freed;
    const std::scoped_lock lock(mutex_);
    std::swap(freed, slots_[slot]);
    free_slots_.push_back(slot);
  }
  const auto fixed_bytes =
      static_cast<std::int64_t>((index_.bucket_count() * (sizeof(key_hash) + sizeof(location) + 1)) +
                                (aliases_.bucket_count() * ((2 * sizeof(key_hash)) + 1)) +
                                (segment_rows * (sizeof(std::uint32_t) + sizeof(std::uint64_t))) + tail_.size());
  blocks_.charge(fixed_bytes - std::exchange(charged_bytes_, fixed_bytes));
  return {};
}

row_snapshot row_store::take_snapshot() const {
  row_snapshot out;
  const std::scoped_lock lock(mutex_);
  out.parts.reserve(slots_.size());
  for (const segment_slot& slot : slots_) {
    if (slot.current_rows > 0) out.parts.push_back(slot.part);
  }
  out.version = version_;
  out.row_count = index_.size();
  out.mark = mark_;
  out.blocks = &blocks_;
  return out;
}

commit_mark row_store::mark() const {
  const std::scoped_lock lock(mutex_);
  return mark_;
}

std::size_t row_store::size() const {
  const std::scoped_lock lock(mutex_);
  return index_.size();
}

}  // namespace moldau::serve
