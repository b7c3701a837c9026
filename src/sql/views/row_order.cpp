#include "sql/views/row_order.hpp"

#include <algorithm>
#include <tuple>

#include "core/values/json.hpp"

namespace moldau::views {

row_order::row_order(const plan& of) : order_(of.order) {
  for (const view_column& column : of.columns) is_time_.push_back(column.type.starts_with("TIME"));
}

row_order::position row_order::locate(std::string_view key, std::string_view row) const {
  const auto parse = [](std::string_view text) {
    return values::parse_json(text, values::json_fractions::decimal).value();
  };
  position out;
  const connect::value cells = order_.empty() ? connect::value() : parse(row);
  for (const sort_column& one : order_) {
    const connect::value& cell = cells.map_value(one.column);
    // Otherwise a whole second would come after its fractions.
    const bool has_zone = is_time_[one.column] && cell.text().ends_with('Z');
    out.push_back(has_zone ? connect::value(cell.text().substr(0, cell.text().size() - 1)) : cell);
  }
  const connect::value parts = parse(key);
  for (std::size_t i = 0; i < parts.map_size(); ++i) out.push_back(parts.map_value(i));
  return out;
}

bool row_order::operator()(const position& left, const position& right) const {
  const auto rank = [](const connect::value& of) { return std::tuple(of.number(), of.text()); };
  for (std::size_t i = 0; i < std::min(left.size(), right.size()); ++i) {
    const connect::value& one = left[i];
    const connect::value& other = right[i];
    if (one == other) continue;
    const sort_column how = i < order_.size() ? order_[i] : sort_column();
    if (one.is_null() || other.is_null()) return one.is_null() == how.has_nulls_first;
    const bool is_less =
        rank(one) != rank(other) ? rank(one) < rank(other) : values::to_json(one) < values::to_json(other);
    return is_less != how.is_descending;
  }
  return false;
}

}  // namespace moldau::views
