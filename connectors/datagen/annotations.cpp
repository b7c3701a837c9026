#include "annotations.hpp"

#include <algorithm>
#include <cmath>
#include <utility>

#include "moldau/connect/config.hpp"
#include "moldau/connect/decimal.hpp"

namespace moldau::connectors::datagen {
namespace {

using connect::value;
using connect::value_kind;

constexpr std::int64_t length_max = 1'000'000;

result<std::int64_t> integer_of(const value& object, std::string_view name, std::int64_t otherwise) {
  const value& json = object[name];
  if (json.is_null()) return otherwise;
  if (json.kind() != value_kind::int64) return bad_annotation(std::string(name) + " must be a whole number of 64 bits");
  return json.integer();
}

result<double> real_or(const value& object, std::string_view name, double otherwise) {
  return object[name].is_null() ? otherwise : real_of(object[name], name);
}

/// Reads {"min": ..., "max": ...}, whose maximum is excluded.
result<integer_range> read_bounds(const value& json, std::string_view name, integer_range limits) {
  if (json["min"].is_null() && json["max"].is_null()) return bad_annotation(std::string(name) + " needs min or max");
  MOLDAU_TRY_ASSIGN(const std::int64_t least, integer_of(json, "min", limits.least));
  MOLDAU_TRY_ASSIGN(const std::int64_t end, integer_of(json, "max", INT64_MAX));
  if (!json["max"].is_null() && end <= least) return bad_annotation(std::string(name) + " needs a min below its max");
  const integer_range out{.least = least, .most = json["max"].is_null() ? limits.most : end - 1};
  if (out.least < limits.least || out.most > limits.most || out.least > out.most) {
    return bad_annotation(std::string(name) + " must lie within " + std::to_string(limits.least) + " and " +
                          std::to_string(limits.most));
  }
  return out;
}

std::uint64_t distance_between(std::int64_t one, std::int64_t other) {
  return static_cast<std::uint64_t>(std::max(one, other)) - static_cast<std::uint64_t>(std::min(one, other));
}

}  // namespace

std::unexpected<error> bad_annotation(std::string why) {
  return fail(errc::invalid_argument, std::move(why));
}

result<double> real_of(const value& json, std::string_view name) {
  std::optional<double> out;
  if (json.kind() == value_kind::int64 || json.kind() == value_kind::float64) out = json.number();
  if (json.kind() == value_kind::decimal) out = connect::detail::parse<double>(connect::decimal_text(json));
  if (!out) return bad_annotation(std::string(name) + " must be a number");
  return *out;
}

result<number_sequence> number_sequence::parse(const value& json, integer_range limits) {
  if (json["start"].is_null()) return bad_annotation("iteration needs start");
  number_sequence out;
  MOLDAU_TRY_ASSIGN(out.start_, integer_of(json, "start", 0));
  MOLDAU_TRY_ASSIGN(const std::int64_t initial, integer_of(json, "initial", out.start_));
  MOLDAU_TRY_ASSIGN(const std::int64_t restart, integer_of(json, "restart", out.start_));
  MOLDAU_TRY_ASSIGN(const std::int64_t step, integer_of(json, "step", restart < out.start_ ? -1 : 1));
  out.is_descending_ = step < 0;
  const bool restarts = !json["restart"].is_null();
  if (step == 0 || (restarts && (restart == out.start_ || (restart < out.start_) != out.is_descending_))) {
    return bad_annotation("an iteration's step must lead from start towards restart");
  }
  std::int64_t last = out.is_descending_ ? limits.least : limits.most;
  if (restarts) last = out.is_descending_ ? restart + 1 : restart - 1;
  const auto [lowest, highest] = std::minmax(out.start_, last);
  if (lowest < limits.least || highest > limits.most) return bad_annotation("the iteration doesn't fit the type");
  if (initial < lowest || initial > highest) return bad_annotation("initial must lie between start and restart");
  out.step_ = distance_between(step, 0);
  out.initial_distance_ = distance_between(initial, out.start_);
  out.distance_max_ = distance_between(last, out.start_);
  return out;
}

std::int64_t number_sequence::at(std::uint64_t position) const {
  using wide = __uint128_t;
  const auto distance =
      static_cast<std::uint64_t>((wide{position} * step_ + initial_distance_) % (wide{distance_max_} + 1));
  const auto start = static_cast<std::uint64_t>(start_);
  return static_cast<std::int64_t>(is_descending_ ? start - distance : start + distance);
}

result<real_sequence> real_sequence::parse(const value& json) {
  real_sequence out;
  MOLDAU_TRY_ASSIGN(out.start, real_of(json["start"], "an iteration's start"));
  MOLDAU_TRY_ASSIGN(out.initial, real_or(json, "initial", out.start));
  MOLDAU_TRY_ASSIGN(const double restart, real_or(json, "restart", out.start));
  out.span = restart - out.start;
  MOLDAU_TRY_ASSIGN(out.step, real_or(json, "step", out.span < 0 ? -1 : 1));
  if (out.step == 0 || (!json["restart"].is_null() && out.span * out.step <= 0)) {
    return bad_annotation("an iteration's step must lead from start towards restart");
  }
  return out;
}

double real_sequence::at(std::uint64_t position) const {
  const double distance = initial - start + static_cast<double>(position) * step;
  return start + (span == 0 ? distance : std::fmod(distance, span));
}

const value& annotations::take(std::string_view name) {
  taken_.emplace(name);
  return json_[name];
}

result<integer_range> annotations::take_integer_range(integer_range limits, integer_range usual) {
  const value& json = take("range");
  return json.is_null() ? usual : read_bounds(json, "range", limits);
}

result<real_range> annotations::take_real_range(double magnitude_max, real_range usual) {
  const value& json = take("range");
  if (json.is_null()) return usual;
  if (json["min"].is_null() && json["max"].is_null()) return bad_annotation("range needs min or max");
  real_range out;
  MOLDAU_TRY_ASSIGN(out.least, real_or(json, "min", -magnitude_max));
  MOLDAU_TRY_ASSIGN(out.most, real_or(json, "max", magnitude_max));
  if (out.least >= out.most) return bad_annotation("range needs a min below its max");
  if (out.least < -magnitude_max || out.most > magnitude_max) return bad_annotation("the range doesn't fit the type");
  return out;
}

result<integer_range> annotations::take_length() {
  const value& json = take("length");
  if (json.is_null()) return integer_range{.least = 8, .most = 15};
  if (json.kind() == value_kind::map) {
    MOLDAU_TRY_ASSIGN(integer_range out, read_bounds(json, "length", {.least = 0, .most = length_max}));
    if (json["max"].is_null()) out.most = out.least + 15;
    return out;
  }
  if (json.kind() != value_kind::int64 || json.integer() < 0 || json.integer() > length_max) {
    return bad_annotation("length must be a whole number from 0 to " + std::to_string(length_max));
  }
  return integer_range{.least = json.integer(), .most = json.integer()};
}

std::string annotations::unused() const {
  std::string out;
  for (std::size_t i = 0; i < json_.map_size(); ++i) {
    const std::string_view name = json_.map_key(i).text();
    if (!taken_.contains(name)) out.append(out.empty() ? "" : ", ").append(name);
  }
  return out;
}

}  // namespace moldau::connectors::datagen
