#include "sql/views/operators/exact_sum.hpp"

#include <cmath>
#include <limits>

#include "moldau/core/result.hpp"
#include "sql/query/row_batch.hpp"

namespace moldau::views {
namespace {

/// The rounding error of `sum`, which is `a + b`.
double find_rounding_error(double a, double b, double sum) {
  const double b_share = sum - a;
  return (a - (sum - b_share)) + (b - b_share);
}

}  // namespace

void exact_sum::add(double number, std::int64_t weight) {
  if (std::isnan(number)) {
    nans_ += weight;
  } else if (std::isinf(number)) {
    (number > 0 ? positive_infinities_ : negative_infinities_) += weight;
  } else {
    const auto times = static_cast<double>(weight);
    const double product = number * times;
    add_finite(product);
    if (weight != 1 && weight != -1) add_finite(std::fma(number, times, -product));
  }
}

void exact_sum::add_finite(double number) {
  std::size_t kept = 0;
  for (const double part : parts_) {
    const double sum = number + part;
    if (const double lost = find_rounding_error(number, part, sum); lost != 0) parts_[kept++] = lost;
    number = sum;
  }
  if (!std::isfinite(number)) throw error{errc::invalid_record, "a sum is too large for a DOUBLE"};
  parts_.resize(kept);
  if (number != 0) parts_.push_back(number);
}

double exact_sum::round() const {
  constexpr double infinity = std::numeric_limits<double>::infinity();
  if (nans_ > 0 || (positive_infinities_ > 0 && negative_infinities_ > 0))
    return std::numeric_limits<double>::quiet_NaN();
  if (positive_infinities_ > 0 || negative_infinities_ > 0) return positive_infinities_ > 0 ? infinity : -infinity;
  double total = 0;
  for (std::size_t left = parts_.size(); left > 0; --left) {
    const double sum = total + parts_[left - 1];
    const double lost = find_rounding_error(total, parts_[left - 1], sum);
    total = sum;
    if (lost == 0) continue;
    // If the sum lay halfway between two doubles, the smaller parts decide between them.
    const double neighbour = total + 2 * lost;
    const bool is_halfway = neighbour - total == 2 * lost;
    return is_halfway && left > 1 && (lost < 0) == (parts_[left - 2] < 0) ? neighbour : total;
  }
  return total;
}

void exact_sum::append_to(std::string& to) const {
  for (const std::int64_t count : {positive_infinities_, negative_infinities_, nans_})
    sql::append_varint(to, static_cast<std::uint64_t>(count));
  sql::append_varint(to, parts_.size());
  for (const double part : parts_) sql::append_fixed_cell(to, part);
}

void exact_sum::take_from(std::string_view& from) {
  for (std::int64_t* const count : {&positive_infinities_, &negative_infinities_, &nans_})
    *count = static_cast<std::int64_t>(sql::take_varint(from));
  parts_.resize(sql::take_varint(from));
  for (double& part : parts_) part = sql::read_fixed_cell<double>(sql::take_cell(from).value());
}

}  // namespace moldau::views
