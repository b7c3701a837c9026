#include "views/runner/input_windows.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "moldau/connect/config.hpp"
#include "sql/engine.hpp"
#include "sql/names.hpp"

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

}  // namespace

std::vector<std::int64_t> find_input_windows_ms(const plan& of) {
  std::vector<std::int64_t> out(of.inputs.size());
  if (!of.uses_clock) return out;
  const std::vector<node> nodes = read_nodes(of.operators);
  // The age of the oldest record that matters in each node's rows.
  std::vector<std::int64_t> ages_ms(nodes.size());
  ages_ms.back() = unlimited_age_ms;
  for (std::size_t i = nodes.size(); i-- > 0;) {
    const node& one = nodes[i];
    if (one.kind == node_kind::input && ages_ms[i] != unlimited_age_ms) out.at(one.source) = ages_ms[i];
    std::int64_t age_ms = one.kind <= node_kind::union_all ? ages_ms[i] : unlimited_age_ms;
    if (one.kind == node_kind::clock) age_ms = std::min(ages_ms[i], measure_window_ms(one, of.time_zone));
    for (const std::size_t input : one.inputs) ages_ms[input] = std::max(ages_ms[input], age_ms);
  }
  return out;
}

}  // namespace moldau::views
