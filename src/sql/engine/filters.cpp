#include "sql/engine/filters.hpp"

#include <optional>
#include <vector>

namespace moldau::sql::duck {
namespace {

using expression = duckdb_v2_expression_handle;
using pushdown_info = duckdb_v2_table_function_filter_pushdown_info_handle;

std::optional<std::int64_t> read_constant(expression from) {
  if (get(duckdb_v2_expression_get_type, from) != DUCKDB_V2_EXPRESSION_TYPE_VALUE_CONSTANT) return std::nullopt;
  const owned_value constant(get(duckdb_v2_expression_constant_get_value, from));
  if (get(duckdb_v2_value_is_null, constant)) return std::nullopt;
  const auto type = get(duckdb_v2_logical_type_get_id, owned_type(get(duckdb_v2_value_get_logical_type, constant)));
  if (type == DUCKDB_V2_LOGICAL_TYPE_ID_BIGINT) return get(duckdb_v2_value_get_bigint, constant);
  if (type == DUCKDB_V2_LOGICAL_TYPE_ID_TIMESTAMP_TZ) return get(duckdb_v2_value_get_timestamp_tz, constant);
  return std::nullopt;
}

/// The filter for `low <= high`, or for `low < high`.
row_filter read_order(pushdown_info info, expression low, expression high, bool is_strict = false) {
  const auto min = read_constant(low);
  const auto max = read_constant(high);
  const expression other = min ? high : low;
  if (get(duckdb_v2_expression_get_type, other) != DUCKDB_V2_EXPRESSION_TYPE_BOUND_COLUMN_REF) return {};
  row_filter out{.kind = row_filter::operation::range,
                 .column = get(duckdb_v2_table_function_filter_pushdown_get_column_index, info,
                               get(duckdb_v2_expression_column_ref_get_index, other))};
  if (min) out.min = is_strict && *min < out.max ? *min + 1 : *min;
  if (max) out.max = is_strict && *max > out.min ? *max - 1 : *max;
  return out;
}

row_filter read_condition(pushdown_info info, expression from) {
  const auto count = [&] { return get(duckdb_v2_expression_get_child_count, from); };
  const auto child = [&](std::size_t index) { return get(duckdb_v2_expression_get_child, from, index); };
  const auto between = [&](std::size_t low, std::size_t high) {
    return row_filter{.children = {read_order(info, child(low), child(0)), read_order(info, child(0), child(high))}};
  };
  row_filter out;
  switch (get(duckdb_v2_expression_get_type, from)) {
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_LESSTHAN:
      return read_order(info, child(0), child(1), true);
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_LESSTHANOREQUALTO:
      return read_order(info, child(0), child(1));
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_GREATERTHAN:
      return read_order(info, child(1), child(0), true);
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_GREATERTHANOREQUALTO:
      return read_order(info, child(1), child(0));
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_BETWEEN:
      return between(1, 2);
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_EQUAL:
    case DUCKDB_V2_EXPRESSION_TYPE_COMPARE_IN:
      out.kind = row_filter::operation::any_of;
      for (std::size_t i = 1; i < count(); ++i) out.children.push_back(between(i, i));
      return out;
    case DUCKDB_V2_EXPRESSION_TYPE_CONJUNCTION_OR:
      out.kind = row_filter::operation::any_of;
      [[fallthrough]];
    case DUCKDB_V2_EXPRESSION_TYPE_CONJUNCTION_AND:
      for (std::size_t i = 0; i < count(); ++i) out.children.push_back(read_condition(info, child(i)));
      return out;
    default:
      return out;
  }
}

}  // namespace

row_filter read_filters(pushdown_info info) {
  row_filter out;
  for (std::size_t i = 0; i < get(duckdb_v2_table_function_filter_pushdown_get_filter_count, info); ++i) {
    out.children.push_back(read_condition(info, get(duckdb_v2_table_function_filter_pushdown_get_filter, info, i)));
  }
  return out;
}

}  // namespace moldau::sql::duck
