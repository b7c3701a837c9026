#pragma once

#include <memory>

#include "moldau/streams/joins.hpp"

namespace moldau::streams {

/// What the nodes of a join of two tables know.
struct table_join {
  value_joiner how;
  join_kind kind = join_kind::inner;
  std::shared_ptr<table_rows> left;
  std::shared_ptr<table_rows> right;

  [[nodiscard]] bool has_result(const void* left_row, const void* right_row) const {
    return kind == join_kind::inner  ? left_row != nullptr && right_row != nullptr
           : kind == join_kind::left ? left_row != nullptr
                                     : left_row != nullptr || right_row != nullptr;
  }
  /// The joined row, or null if there is none.
  const void* join(const void* key, const void* left_row, const void* right_row, any_value& room) const {
    return has_result(left_row, right_row) ? how.join(key, left_row, right_row, room) : nullptr;
  }
};

}  // namespace moldau::streams
