#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "admin/console/json.hpp"
#include "core/values/json.hpp"
#include "sql/query/engine.hpp"

namespace moldau::console {

inline constexpr std::size_t query_rows_max = 10'000;
inline constexpr std::size_t query_result_bytes_max = std::size_t{8} << 20U;
/// The console's memory for a cell, beside its text.
inline constexpr std::size_t query_cell_bytes = 48;

/// Each cell is its JSON as text, because JavaScript would round the numbers.
struct query_rows final : sql::result_sink {
  bool wants_text() const override { return false; }
  result<void> begin(const std::vector<std::string>& names) override {
    columns = names;
    return {};
  }
  result<void> write(std::span<const connect::value> row) override {
    std::vector<std::string> cells(row.size());
    for (std::size_t i = 0; i < row.size(); ++i) {
      MOLDAU_TRY(values::append_json(cells[i], row[i]));
      bytes += cells[i].size() + query_cell_bytes;
    }
    is_truncated = rows.size() == query_rows_max || bytes > query_result_bytes_max;
    if (is_truncated) return fail(errc::closed);
    rows.push_back(std::move(cells));
    return {};
  }
  result<void> finish() override { return {}; }

  [[nodiscard]] json to_json(const std::vector<std::string>& warnings) const {
    return {{"columns", columns}, {"rows", rows}, {"truncated", is_truncated}, {"warnings", warnings}};
  }

  std::vector<std::string> columns;
  std::vector<std::vector<std::string>> rows;
  std::size_t bytes = 0;
  bool is_truncated = false;
};

}  // namespace moldau::console
