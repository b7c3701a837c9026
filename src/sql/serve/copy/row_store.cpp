#include "sql/serve/copy/row_store.hpp"

#include <algorithm>
#include <ranges>

#include <boost/unordered/unordered_flat_set.hpp>

#include "core/base/assert.hpp"

namespace moldau::serve {
namespace {

constexpr std::size_t segment_bytes = std::size_t{256} << 10U;
/// With the pointers of its node.
constexpr std::size_t leading_entry_bytes = 64;

}  // namespace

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
  const key_hash& own = alias == aliases_.end() ? key : alias->second;
  if (const auto changed = unmerged_.find(own); changed != unmerged_.end())
    return changed->second.transform([&](location at) { return row_at(at); });
  const auto found = index_.find(own);
  return found == index_.end() ? std::nullopt : std::optional(row_at(found->second));
}

std::optional<commit_mark> row_store::look_up_all(const key_selection& wanted,
                                                  const std::function<void(const stored_row&)>& visit) const {
  std::vector<stored_row> rows;
  std::size_t examined = 0;
  const std::scoped_lock lock(mutex_);
  for (const std::string& prefix : wanted.prefixes) {
    const std::uint64_t first = hash_key(find_first_part(prefix)).low;
    for (auto entry = leading_.lower_bound({first, {}}); entry != leading_.end() && entry->first == first; ++entry) {
      if (++examined > leading_rows_max) return std::nullopt;
      const std::optional<stored_row> row = find(entry->second);
      if (row && row->lookup_key().starts_with(prefix)) rows.push_back(*row);
    }
  }
  for (const stored_row& row : rows) visit(row);
  for (const key_hash& key : wanted.keys) {
    if (const std::optional<stored_row> row = find(key); row && !wanted.has_prefix_of(row->lookup_key())) visit(*row);
  }
  return mark_;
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
    const auto before = index_.find(one.key);
    if (one.row || before != index_.end()) out.push_back({row_at(one.row ? *one.row : before->second), !one.row});
  }
  std::ranges::reverse(out);
  return out;
}

row_store::change_map row_store::replace_rows(std::vector<alias_change>& aliases) {
  change_map changes(staged_.size());
  for (const staged_change& one : staged_) {
    const auto [change, is_first] = changes.try_emplace(one.key);
    if (const auto known = is_first ? index_.find(one.key) : index_.end(); known != index_.end())
      change->second = known->second;
    if (const std::optional<location> before = std::exchange(change->second, one.row)) {
      segment_slot& slot = slots_[before->slot];
      slot.part.segment->removed_at[before->row].store(version_ + 1, std::memory_order_relaxed);
      MOLDAU_ASSERT(slot.current_rows > 0);
      --slot.current_rows;
      const sql::cell_content alias = aliases_.empty() && aliases.empty() ? std::nullopt : row_at(*before).alias;
      if (alias) aliases.push_back({hash_key(*alias), one.key, true});
    }
    if (one.row) ++slots_[one.row->slot].current_rows;
    if (one.has_alias) aliases.push_back({hash_key(*row_at(*one.row).alias), one.key});
  }
  return changes;
}

std::optional<row_store::leading_entry> row_store::make_leading_entry(location at, const key_hash& key) const {
  const std::string_view first = find_first_part(row_at(at).lookup_key());
  return first.empty() ? std::nullopt : std::optional(leading_entry(hash_key(first).low, key));
}

void row_store::reserve_index(std::size_t added) {
  if (index_.size() + added <= index_.max_load()) return;
  decltype(index_) larger;
  larger.reserve(index_.size() + std::max(added, index_.size() / 2));
  larger.insert(index_.begin(), index_.end());
  const std::scoped_lock lock(mutex_);
  index_.swap(larger);
}

void row_store::merge_change(const key_hash& key, std::optional<location> row) {
  const auto known = index_.find(key);
  if (known != index_.end() && row) {
    known->second = *row;
  } else if (known != index_.end()) {
    const auto entry = leading_.empty() ? std::nullopt : make_leading_entry(known->second, key);
    const auto leading = entry ? leading_.find(*entry) : leading_.end();
    const std::scoped_lock lock(mutex_);
    index_.erase(known);
    if (leading != leading_.end()) leading_.erase(leading);
  } else if (row) {
    reserve_index(1);
    const std::scoped_lock lock(mutex_);
    index_.emplace(key, *row);
  }
}

void row_store::apply_staged(commit_mark* mark) {
  std::vector<alias_change> aliases;
  change_map changes = replace_rows(aliases);
  std::size_t added = 0;
  std::size_t removed = 0;
  for (const auto& [key, row] : changes) {
    if (index_.contains(key) == row.has_value()) continue;
    ++(row ? added : removed);
    if (const auto entry = row ? make_leading_entry(*row, key) : std::nullopt) {
      const auto place = leading_.lower_bound(*entry);
      const std::scoped_lock lock(mutex_);
      leading_.insert(place, *entry);
    }
  }
  std::vector<std::uint32_t> filled_slots;
  for (const staged_change& one : staged_) {
    if (one.row && (filled_slots.empty() || filled_slots.back() != one.row->slot))
      filled_slots.push_back(one.row->slot);
  }
  {
    const std::scoped_lock lock(mutex_);
    ++version_;
    if (mark != nullptr) mark_ = std::move(*mark);
    row_count_ = row_count_ + added - removed;
    unmerged_.swap(changes);
    for (const std::uint32_t slot : filled_slots) slots_[slot].part.rows = slots_[slot].appended_rows;
    for (const alias_change& one : aliases) {
      if (!one.is_removal) {
        aliases_[one.alias] = one.key;
      } else if (const auto found = aliases_.find(one.alias); found != aliases_.end() && found->second == one.key) {
        aliases_.erase(found);
      }
    }
  }
  reserve_index(added);
  for (const auto& [key, row] : unmerged_) merge_change(key, row);
  MOLDAU_ASSERT(index_.size() == row_count_);
  staged_.clear();
  const std::scoped_lock lock(mutex_);
  unmerged_.swap(changes);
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
                                (segment_rows * (sizeof(std::uint32_t) + sizeof(std::uint64_t))) +
                                (leading_.size() * leading_entry_bytes) + tail_.size() + other_bytes_);
  blocks_.charge(fixed_bytes - std::exchange(charged_bytes_, fixed_bytes));
  return {};
}

row_snapshot row_store::take_snapshot() const {
  row_snapshot out;
  const std::scoped_lock lock(mutex_);
  out.parts.reserve(slots_.size());
  for (const segment_slot& slot : slots_) {
    if (slot.part.rows > 0) out.parts.push_back(slot.part);
  }
  out.version = version_;
  out.row_count = row_count_;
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
  return row_count_;
}

}  // namespace moldau::serve
