#include "sql/views/runner/input_windows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/connect/config.hpp"
#include "sql/query/engine.hpp"
#include "sql/query/names.hpp"
#include "sql/views/planner/syntax.hpp"

namespace moldau::views {
namespace {

constexpr std::int64_t unlimited_age_ms = std::numeric_limits<std::int64_t>::max();

/// The distance from the clock to the horizon varies, as with "since midnight". So this takes the longest one at the
/// end of each hour of a year.
std::int64_t measure_window_ms(const node& clock, const std::string& time_zone) {
  if (clock.comparison != comparison_kind::greater && clock.comparison != comparison_kind::greater_or_equal &&
      clock.comparison != comparison_kind::equal) {
    return unlimited_age_ms;
  }
  sql::engine_options options;
  options.lock = sql::engine_lock{.memory_bytes = std::uint64_t{256} << 20U};
  options.startup = {"SET GLOBAL TimeZone = " + sql::quote_text(time_zone)};
  const auto engine = sql::open_engine(options);
  if (!engine) return unlimited_age_ms;
  // A horizon that is a number fails the cast, and one that doesn't rise with the clock is null.
  const auto found = (*engine)->fetch_texts(
      fmt::format("WITH moldau_input_0 AS (SELECT c0, epoch_ms(c0) AS w FROM (SELECT date_trunc('hour', now()) + "
                  "to_hours(i) - INTERVAL 1 MILLISECOND AS c0 FROM range(8800) hours(i))) "
                  "SELECT CASE WHEN max(at_ms - epoch_ms(bound::TIMESTAMPTZ)) > 0 AND count(horizon) > 0 THEN "
                  "max(at_ms - epoch_ms(horizon::TIMESTAMPTZ)) ELSE 0 END FROM ({}) t(bound, horizon, at_ms)",
                  clock.sql));
  const std::int64_t window_ms = found ? connect::detail::parse<std::int64_t>(found->at(0).at(0)).value_or(0) : 0;
  // A condition such as `expires > now()` says nothing about a record's age.
  return window_ms > 0 ? window_ms : unlimited_age_ms;
}

/// The input's column that a `map` passes on unchanged as `column`. Its statement is a chain of nested select lists;
/// any other form gives nothing.
std::optional<std::size_t> find_mapped_column(std::string_view statement, std::size_t column) {
  const std::string list_end = fmt::format("{}.w FROM (", row_alias);
  const std::string item_start = fmt::format(", {}.c", row_alias);
  constexpr std::string_view select = "SELECT ";
  while (!statement.starts_with("SELECT * FROM moldau_input_0)")) {
    const std::size_t end = statement.find(list_end);
    if (end == std::string_view::npos || !statement.starts_with(select)) return std::nullopt;
    const std::string list = fmt::format(", {}", statement.substr(select.size(), end - select.size()));
    const std::size_t alias = list.find(fmt::format(" AS c{}, ", column));
    const std::size_t item = list.rfind(item_start, alias);
    if (list.contains(select) || alias == std::string::npos || item == std::string::npos) return std::nullopt;
    const std::size_t number = item + item_start.size();
    const auto source = connect::detail::parse<std::int64_t>(std::string_view(list).substr(number, alias - number));
    if (!source) return std::nullopt;
    column = static_cast<std::size_t>(*source);
    statement.remove_prefix(end + list_end.size());
  }
  return column;
}

/// Whether this cell of the node's rows is always the timestamp of the row's record.
bool is_record_timestamp(const definition& of, const std::vector<node>& nodes, std::size_t index, std::size_t column) {
  const node& one = nodes[index];
  if (one.kind == node_kind::input) {
    const std::size_t of_table = of.plan.inputs.at(one.source).columns.at(column);
    return of.inputs.at(one.source).layout->sources.at(of_table) == sql::column_source::timestamp;
  }
  std::optional<std::size_t> source;
  if (one.kind == node_kind::map) source = find_mapped_column(one.sql, column);
  if (one.kind == node_kind::pick) source = one.picked.at(column);
  if (one.kind == node_kind::union_all) source = column;
  if (one.kind == node_kind::clock) source = column + 1;
  return source && std::ranges::all_of(
                       one.inputs, [&](std::size_t input) { return is_record_timestamp(of, nodes, input, *source); });
}

}  // namespace

std::vector<std::int64_t> find_input_windows_ms(const definition& of) {
  std::vector<std::int64_t> out(of.inputs.size());
  if (!of.plan.uses_clock) return out;
  const std::vector<node> nodes = read_nodes(of.plan.operators);
  // The age of the oldest record that matters in each node's rows.
  std::vector<std::int64_t> ages_ms(nodes.size());
  ages_ms.back() = unlimited_age_ms;
  for (std::size_t i = nodes.size(); i-- > 0;) {
    const node& one = nodes[i];
    if (one.kind == node_kind::input && ages_ms[i] != unlimited_age_ms) out.at(one.source) = ages_ms[i];
    std::int64_t age_ms = one.kind <= node_kind::union_all ? ages_ms[i] : unlimited_age_ms;
    if (one.kind == node_kind::clock) {
      age_ms = ages_ms[i];
      if (is_record_timestamp(of, nodes, one.inputs.at(0), 0))
        age_ms = std::min(age_ms, measure_window_ms(one, of.plan.time_zone));
    }
    for (const std::size_t input : one.inputs) ages_ms[input] = std::max(ages_ms[input], age_ms);
  }
  return out;
}

std::int64_t find_expiry_period_ms(const definition& of) {
  const std::int64_t window_ms = std::ranges::max(of.inputs, {}, &input_topic::window_ms).window_ms;
  return window_ms == 0 ? 0 : window_ms + timestamp_lead_max_ms;
}

}  // namespace moldau::views
