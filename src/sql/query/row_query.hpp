#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "sql/query/engine.hpp"
#include "sql/query/row_batch.hpp"

namespace moldau::sql {

/// A query over batches of rows. Its input number N is the table `moldau_input_N`, with the columns `c0`, `c1` and so
/// on, and then the weight `w`. The result's last column must be a weight too, of type BIGINT.
struct row_query_text {
  std::string text;
  /// The types of each input's cells, in DuckDB's syntax.
  std::vector<std::vector<std::string>> input_types = {};
  /// In this many leading columns of the result, values that SQL calls equal get equal bytes.
  std::size_t key_count = 0;
};

/// It is planned once, and runs on many batches. Its engine must outlive it.
///
/// Errors: `invalid_record` if an expression fails on a row, and `message_too_large` beyond the limits or the engine's
/// memory.
class row_query {
 public:
  virtual ~row_query() = default;
  /// Without the weight.
  [[nodiscard]] virtual const std::vector<std::string>& output_types() const = 0;
  /// Appends the result to `out`.
  [[nodiscard]] virtual result<void> run(std::span<const row_batch* const> inputs, row_batch& out, std::size_t rows_max,
                                         std::size_t bytes_max) = 0;
  /// The result's values by column, including the weight, as a sink gets them that doesn't want text.
  [[nodiscard]] virtual result<result_batch> read_values(const row_batch& input) = 0;
};

}  // namespace moldau::sql
