#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "sql/serve/copy/table_shape.hpp"
#include "sql/serve/query/tokens.hpp"

namespace moldau::serve::postgres {

/// A query that may ask for rows by their key, or by its leading parts:
///
///     SELECT * | column [AS name], ... FROM table [alias] WHERE column = value [AND ...] [LIMIT n]
///
/// It refers to the query's text. A plan that is used again allocates nothing.
struct lookup_plan {
  struct output {
    /// Empty for a star.
    std::string_view column;
    std::string_view alias;
  };
  struct condition {
    std::string_view column;
    /// The parameter's number, or 0 for a constant.
    std::size_t parameter = 0;
    std::string_view constant = {};
    bool is_number = false;
    /// The type to which the value is cast, if any.
    result_kind cast = result_kind::unknown;
  };
  struct column {
    std::size_t index = 0;
    std::string_view name;
  };

  /// Returns false for any other statement.
  [[nodiscard]] bool parse(std::span<const token> tokens);
  /// Fills `columns` and `key`. Returns false unless the columns exist, and the conditions are for the key's
  /// leading parts.
  [[nodiscard]] bool resolve(const table_shape& shape);

  std::string_view table;
  std::vector<output> outputs;
  std::vector<condition> conditions;
  std::size_t rows_max = SIZE_MAX;

  std::vector<column> columns;
  /// The condition for each of those parts.
  std::vector<const condition*> key;
};

/// Whether a value of the first kind equals a key's part exactly if their texts mean the same in the part's type.
[[nodiscard]] bool compares_exactly(result_kind value, result_kind part);

}  // namespace moldau::serve::postgres
