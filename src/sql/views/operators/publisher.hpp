#pragma once

#include <memory>
#include <string>
#include <vector>

#include "sql/views/operators/operator.hpp"

namespace moldau::views {

/// Turns the changes of a view's rows into upserts and tombstones.
class publisher {
 public:
  /// `setup` is that of the last node.
  explicit publisher(const operator_setup& setup);

  [[nodiscard]] std::vector<result_change> publish(const step_context& context, const row_batch& changes);
  [[nodiscard]] std::span<const sql::result_column> outputs() const { return outputs_; }

 private:
  [[nodiscard]] std::string write_object(const sql::result_batch& values, std::size_t row,
                                         std::span<const std::size_t> columns) const;
  [[nodiscard]] std::vector<result_change> publish_by_columns(const row_batch& changes,
                                                              const sql::result_batch& values) const;

  const plan& planned_;
  std::string counts_prefix_;
  std::vector<std::size_t> all_columns_;
  /// Each column's name in quotes, and a colon.
  std::vector<std::string> labels_;
  std::vector<sql::result_column> outputs_;
  std::unique_ptr<sql::row_query> reader_;
};

}  // namespace moldau::views
