#include "streams/state/record_key_index.hpp"

#include <algorithm>

#include "core/base/assert.hpp"

namespace moldau::streams {
namespace {

std::size_t allocated_bytes(const std::vector<row_ref>& rows) {
  constexpr std::size_t allocator_overhead_bytes = 24;
  return rows.capacity() == 0 ? 0 : rows.capacity() * sizeof(row_ref) + allocator_overhead_bytes;
}

}  // namespace

hash_index::slot* record_key_index::find_slot(std::string_view key) {
  const std::string_view wanted = record_key(key);
  return index_.find(hash_index::hash_of(wanted), [&](std::uint32_t value) {
    const row_ref any = (value & list_flag) == 0 ? value : lists_[value & ~list_flag].rows.back();
    return record_key(rows_[any].key_text()) == wanted;
  });
}

std::span<row_ref> record_key_index::rows_of(hash_index::slot& slot) {
  if ((slot.value & list_flag) == 0) return {&slot.value, 1};
  row_list& list = lists_[slot.value & ~list_flag];
  return std::span(list.rows).subspan(list.first);
}

std::size_t record_key_index::count_before(std::span<const row_ref> rows, std::string_view key) const {
  const auto key_of = [this](row_ref each) { return rows_[each].key_text(); };
  // Rows mostly arrive and leave in the order of their times.
  if (key_of(rows.back()) < key) return rows.size();
  if (key_of(rows.front()) >= key) return 0;
  return static_cast<std::size_t>(std::ranges::lower_bound(rows, key, {}, key_of) - rows.begin());
}

void record_key_index::insert(row_ref row) {
  const std::string_view key = rows_[row].key_text();
  hash_index::slot* const slot = find_slot(key);
  if (slot == nullptr) return index_.insert(hash_index::hash_of(record_key(key)), row);
  const std::size_t before = count_before(rows_of(*slot), key);
  if ((slot->value & list_flag) == 0) {
    if (free_lists_.empty()) {
      free_lists_.push_back(static_cast<std::uint32_t>(lists_.size()));
      lists_.emplace_back();
    }
    std::vector<row_ref>& rows = lists_[free_lists_.back()].rows;
    rows.reserve(4);
    rows.push_back(slot->value);
    list_bytes_ += allocated_bytes(rows);
    slot->value = free_lists_.back() | list_flag;
    free_lists_.pop_back();
  }
  row_list& list = lists_[slot->value & ~list_flag];
  list_bytes_ -= allocated_bytes(list.rows);
  list.rows.insert(list.rows.begin() + static_cast<std::ptrdiff_t>(list.first + before), row);
  list_bytes_ += allocated_bytes(list.rows);
}

void record_key_index::erase(row_ref row) {
  const std::string_view key = rows_[row].key_text();
  hash_index::slot* const slot = find_slot(key);
  MOLDAU_ASSERT(slot != nullptr);
  if (slot->value == row) return index_.erase(*slot);
  const std::span<row_ref> rows = rows_of(*slot);
  const std::size_t at = count_before(rows, key);
  MOLDAU_ASSERT(at < rows.size() && rows[at] == row);
  const std::uint32_t number = slot->value & ~list_flag;
  row_list& list = lists_[number];
  list_bytes_ -= allocated_bytes(list.rows);
  if (rows.size() == 2) {
    slot->value = rows[1 - at];
    list = {};
    free_lists_.push_back(number);
    if (free_lists_.size() == lists_.size()) {
      lists_ = decltype(lists_)();
      free_lists_ = decltype(free_lists_)();
    }
    return;
  }
  if (at < rows.size() / 2) {
    std::ranges::copy_backward(rows.first(at), rows.begin() + static_cast<std::ptrdiff_t>(at + 1));
    ++list.first;
  } else {
    list.rows.erase(list.rows.begin() + static_cast<std::ptrdiff_t>(list.first + at));
  }
  if (list.first > list.rows.size() / 2) {
    list = {.rows = std::vector(list.rows.begin() + static_cast<std::ptrdiff_t>(list.first), list.rows.end())};
  }
  list_bytes_ += allocated_bytes(list.rows);
}

void record_key_index::replace(row_ref from, row_ref to) {
  const std::string_view key = rows_[from].key_text();
  hash_index::slot* const slot = find_slot(key);
  MOLDAU_ASSERT(slot != nullptr);
  const std::span<row_ref> rows = rows_of(*slot);
  const std::size_t at = count_before(rows, key);
  MOLDAU_ASSERT(at < rows.size() && rows[at] == from);
  rows[at] = to;
}

std::span<const row_ref> record_key_index::find_range(std::string_view from, std::string_view to) {
  hash_index::slot* const slot = find_slot(from);
  if (slot == nullptr) return {};
  std::span<const row_ref> rows = rows_of(*slot);
  rows = rows.subspan(count_before(rows, from));
  const auto end = std::ranges::upper_bound(rows, to, {}, [this](row_ref each) { return rows_[each].key_text(); });
  return {rows.begin(), end};
}

}  // namespace moldau::streams
