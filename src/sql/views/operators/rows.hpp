#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sql/query/row_batch.hpp"

namespace moldau::views {

/// Replaces `cells` with the contents of the row's cells.
void split_cells(std::string_view row, std::vector<sql::cell_content>& cells);

/// Sums the weights of equal rows, and drops those whose sum is 0. A batch whose weights have one sign stays as it is.
void consolidate(sql::row_batch& rows);

/// A row without its key.
struct weighted_row {
  std::string_view payload;
  std::int64_t weight = 0;
};

/// The rows of a step's inputs, by their leading cells. The batches must outlive it.
class grouped_rows {
 public:
  /// With `has_empty_group`, the group without key cells exists although it has no rows.
  grouped_rows(std::span<const sql::row_batch* const> inputs, std::size_t key_count, bool has_empty_group = false);

  [[nodiscard]] std::size_t size() const { return keys_.size(); }
  [[nodiscard]] std::string_view key(std::size_t group) const { return keys_[group]; }
  [[nodiscard]] std::span<const weighted_row> rows(std::size_t group, std::size_t input = 0) const {
    const std::size_t slot = group * input_count_ + input;
    return std::span(rows_).subspan(starts_[slot], starts_[slot + 1] - starts_[slot]);
  }

 private:
  std::size_t input_count_;
  std::vector<std::string_view> keys_;
  std::vector<std::size_t> starts_;
  std::vector<weighted_row> rows_;
};

}  // namespace moldau::views
