#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "sql/views/dataflow.hpp"
#include "sql/views/row_order.hpp"

namespace moldau::views {

/// The current rows of a query that is followed. Without a key, it keeps only the last ones.
class live_rows {
 public:
  live_rows(const plan& of, std::size_t last_rows_max)
      : has_keys_(of.key != key_kind::none), last_rows_max_(last_rows_max), order_(of), rows_(order_) {}

  void apply(const result_change& change);
  /// At most `count` rows, as JSON objects: the first in their order, or the last that were added.
  [[nodiscard]] std::vector<std::string_view> list(std::size_t count) const;
  [[nodiscard]] bool has_keys() const { return has_keys_; }
  /// Includes the rows that it hasn't kept.
  [[nodiscard]] std::size_t total() const { return has_keys_ ? rows_.size() : added_rows_; }
  [[nodiscard]] std::size_t size_bytes() const { return size_bytes_; }

 private:
  using sorted_rows = std::map<row_order::position, std::string, row_order>;

  bool has_keys_;
  std::size_t last_rows_max_;
  row_order order_;
  sorted_rows rows_;
  std::map<std::string, sorted_rows::iterator> by_key_;
  std::deque<std::string> last_rows_;
  std::size_t added_rows_ = 0;
  std::size_t size_bytes_ = 0;
};

}  // namespace moldau::views
