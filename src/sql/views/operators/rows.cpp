#include "sql/views/operators/rows.hpp"

#include <boost/unordered/unordered_flat_map.hpp>
#include <numeric>

namespace moldau::views {
namespace {

using row_numbers = boost::unordered_flat_map<std::string_view, std::size_t, std::hash<std::string_view>>;

}  // namespace

void split_cells(std::string_view row, std::vector<sql::cell_content>& cells) {
  cells.clear();
  while (!row.empty()) cells.push_back(sql::take_cell(row));
}

void consolidate(sql::row_batch& rows) {
  std::size_t additions = 0;
  for (std::size_t i = 0; i < rows.size(); ++i) additions += rows.weight(i) > 0 ? 1 : 0;
  if (additions == 0 || additions == rows.size()) return;
  row_numbers firsts(rows.size());
  std::vector<std::int64_t> sums(rows.size());
  for (std::size_t i = 0; i < rows.size(); ++i)
    sums[firsts.try_emplace(rows.row(i), i).first->second] += rows.weight(i);
  if (firsts.size() == rows.size()) return;
  sql::row_batch out;
  for (std::size_t i = 0; i < rows.size(); ++i) {
    if (sums[i] != 0) out.add(rows.row(i), sums[i]);
  }
  rows = std::move(out);
}

grouped_rows::grouped_rows(std::span<const sql::row_batch* const> inputs, std::size_t key_count, bool has_empty_group)
    : input_count_(inputs.size()) {
  row_numbers groups;
  if (has_empty_group) groups.emplace(keys_.emplace_back(), 0);
  std::vector<std::pair<std::size_t, weighted_row>> slotted;
  for (std::size_t input = 0; input < inputs.size(); ++input) {
    for (std::size_t i = 0; i < inputs[input]->size(); ++i) {
      const std::string_view row = inputs[input]->row(i);
      std::string_view payload = row;
      for (std::size_t cell = 0; cell < key_count; ++cell) sql::take_cell(payload);
      const auto [group, is_new] = groups.try_emplace(row.substr(0, row.size() - payload.size()), keys_.size());
      if (is_new) keys_.push_back(group->first);
      slotted.emplace_back(group->second * input_count_ + input, weighted_row{payload, inputs[input]->weight(i)});
    }
  }
  starts_.resize(keys_.size() * input_count_ + 1);
  for (const auto& [slot, row] : slotted) ++starts_[slot + 1];
  std::partial_sum(starts_.begin(), starts_.end(), starts_.begin());
  std::vector<std::size_t> next = starts_;
  rows_.resize(slotted.size());
  for (const auto& [slot, row] : slotted) rows_[next[slot]++] = row;
}

}  // namespace moldau::views
