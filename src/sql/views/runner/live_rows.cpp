#include "sql/views/runner/live_rows.hpp"

#include <algorithm>

namespace moldau::views {
namespace {

constexpr std::size_t live_row_overhead_bytes = 256;

}  // namespace

void live_rows::apply(const result_change& change) {
  if (!has_keys_) {
    ++added_rows_;
    last_rows_.push_back(change.value.value());
    if (last_rows_.size() > last_rows_max_) last_rows_.pop_front();
    return;
  }
  if (const auto before = by_key_.extract(change.key)) {
    size_bytes_ -= live_row_overhead_bytes + before.mapped()->second.size();
    rows_.erase(before.mapped());
  }
  if (!change.value) return;
  const auto [row, is_new] = rows_.emplace(order_.locate(change.key, *change.value), *change.value);
  if (!is_new) return;
  size_bytes_ += live_row_overhead_bytes + change.value->size();
  by_key_.emplace(change.key, row);
}

std::vector<std::string_view> live_rows::list(std::size_t count) const {
  const std::size_t shown = std::min(count, has_keys_ ? rows_.size() : last_rows_.size());
  std::vector<std::string_view> out;
  out.reserve(shown);
  auto keyed = rows_.begin();
  for (std::size_t i = 0; i < shown; ++i)
    out.emplace_back(has_keys_ ? (keyed++)->second : last_rows_[last_rows_.size() - shown + i]);
  return out;
}

}  // namespace moldau::views
