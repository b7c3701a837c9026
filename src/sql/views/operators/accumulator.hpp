#pragma once

#include <cmath>
#include <cstdint>
#include <string>
#include <string_view>

#include "sql/views/operators/exact_sum.hpp"
#include "sql/views/operators/import.hpp"
#include "sql/views/sort_key.hpp"

namespace moldau::views {

[[nodiscard]] inline __int128_t read_signed(std::string_view content) {
  switch (content.size()) {
    case 1:
      return sql::read_fixed_cell<std::int8_t>(content);
    case 2:
      return sql::read_fixed_cell<std::int16_t>(content);
    case 4:
      return sql::read_fixed_cell<std::int32_t>(content);
    case 8:
      return sql::read_fixed_cell<std::int64_t>(content);
    default:
      return sql::read_fixed_cell<__int128_t>(content);
  }
}

/// One call's state in one group.
struct accumulator {
  /// The count of a call that was added to the query after the group had got rows.
  static constexpr std::int64_t unknown = -1;

  /// Of the arguments that aren't null.
  std::int64_t count = 0;
  __int128_t sum = 0;
  exact_sum float_sum = {};
  /// A sort key with the argument as its payload.
  std::string first = {};

  void add_to_sum(__int128_t number, std::int64_t weight) {
    constexpr __int128_t limit = __int128_t{10'000'000'000'000'000'000U} * 10'000'000'000'000'000'000U;
    const bool is_product_too_large = weight != 1 && (number < 0 ? -number : number) > limit / std::abs(weight);
    if (is_product_too_large || __builtin_add_overflow(sum, number * weight, &sum) || sum >= limit || sum <= -limit)
      throw error{errc::invalid_record, "a sum has more than 38 digits"};
  }

  void append_to(std::string& to, call_kind kind) const {
    sql::append_varint(to, static_cast<std::uint64_t>(count));
    if (kind == call_kind::sum || kind == call_kind::average) sql::append_fixed_cell(to, sum);
    if (kind == call_kind::float_sum || kind == call_kind::float_average) float_sum.append_to(to);
    if (kind == call_kind::first) sql::append_cell(to, first);
  }

  void take_from(std::string_view& from, call_kind kind) {
    count = static_cast<std::int64_t>(sql::take_varint(from));
    if (kind == call_kind::sum || kind == call_kind::average) sum = read_signed(sql::take_cell(from).value());
    if (kind == call_kind::float_sum || kind == call_kind::float_average) float_sum.take_from(from);
    if (kind == call_kind::first) first = sql::take_cell(from).value();
  }

  void append_result(std::string& to, const aggregate_call& call) const {
    if (count == unknown) return sql::append_cell(to, std::nullopt);
    if (call.kind == call_kind::count || call.kind == call_kind::count_rows) return sql::append_fixed_cell(to, count);
    if (count == 0) return sql::append_cell(to, std::nullopt);
    switch (call.kind) {
      case call_kind::sum:
        return sql::append_fixed_cell(to, sum);
      case call_kind::average:
        return sql::append_fixed_cell(
            to, static_cast<double>(static_cast<long double>(sum) / (count * std::pow(10.0L, call.scale))));
      case call_kind::float_sum:
        return sql::append_fixed_cell(to, float_sum.round());
      case call_kind::float_average:
        return sql::append_fixed_cell(to, float_sum.round() / static_cast<double>(count));
      default:
        return sql::append_cell(to, sorted_payload(first));
    }
  }
};

/// The beginning of the keys of a call's distinct values, or of its bags of candidates.
[[nodiscard]] inline std::string call_prefix(const operator_setup& setup, std::size_t call) {
  std::string out = setup.state_prefix('v');
  sql::append_varint(out, call);
  return out;
}

/// `row_operator::import_state` of an aggregate.
void import_groups(const import_context& from);

}  // namespace moldau::views
