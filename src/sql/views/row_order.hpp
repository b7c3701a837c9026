#pragma once

#include <vector>

#include "moldau/connect/value.hpp"
#include "sql/views/plan.hpp"

namespace moldau::views {

/// The order in which a live table shows a result: by the query's `ORDER BY`, and then by the key.
class row_order {
 public:
  /// The values by which a row is sorted.
  using position = std::vector<connect::value>;

  explicit row_order(const plan& of);

  /// `key` and `row` are those of a `result_change` that is no tombstone. Different keys have different positions.
  [[nodiscard]] position locate(std::string_view key, std::string_view row) const;
  [[nodiscard]] bool operator()(const position& left, const position& right) const;

 private:
  std::vector<sort_column> order_;
  /// For each of the result's columns.
  std::vector<bool> is_time_;
};

}  // namespace moldau::views
