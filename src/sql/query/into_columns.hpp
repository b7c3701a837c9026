#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "moldau/core/result.hpp"
#include "sql/query/origins.hpp"

namespace moldau::sql {

/// Where each part of a written record comes from. The numbers are places in `chosen`.
struct into_columns {
  using place = std::optional<std::size_t>;
  struct part {
    place column = {};
    /// A column `_record` whose own part is taken, with its bytes.
    place stored = {};
  };

  /// The indexes of the result's columns that the writer needs.
  std::vector<std::size_t> chosen = {};
  part key = {};
  part value = {};
  part headers = {};
  part timestamp = {};
  /// With fields, `value.column` only marks tombstones. `presence` tells them from the missing side of an outer join.
  std::vector<std::pair<std::string, std::size_t>> fields = {};
  place presence = {};
  /// A `_record` of the target, whose partition the row keeps.
  place partition = {};
};

/// `is_target` gets a `column_origin::table`. Errors: `invalid_request` if the columns don't make a record.
[[nodiscard]] result<into_columns> choose_into_columns(std::span<const column_origin> columns,
                                                       const std::function<bool(const std::string&)>& is_target);

}  // namespace moldau::sql
