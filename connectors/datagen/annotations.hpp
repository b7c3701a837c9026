#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

#include "moldau/connect/value.hpp"
#include "moldau/core/result.hpp"

namespace moldau::connectors::datagen {

/// Both bounds are included.
struct integer_range {
  std::int64_t least = 0;
  std::int64_t most = 0;
};

/// `most` itself is excluded.
struct real_range {
  double least = 0;
  double most = 1;
};

/// The numbers of an `iteration`: from `start` in steps, wrapping around before `restart`.
class number_sequence {
 public:
  /// Without `restart` it wraps at the end of `limits`.
  [[nodiscard]] static result<number_sequence> parse(const connect::value& json, integer_range limits);
  [[nodiscard]] std::int64_t at(std::uint64_t position) const;

 private:
  std::int64_t start_ = 0;
  bool is_descending_ = false;
  std::uint64_t step_ = 1;
  std::uint64_t initial_distance_ = 0;
  /// The greatest distance from the start.
  std::uint64_t distance_max_ = 0;
};

/// The same for floats.
struct real_sequence {
  double start = 0;
  double step = 1;
  double initial = 0;
  /// `restart` - `start`; 0 without one.
  double span = 0;

  [[nodiscard]] static result<real_sequence> parse(const connect::value& json);
  [[nodiscard]] double at(std::uint64_t position) const;
};

/// The `arg.properties` of one Avro type, as Confluent's Avro Random Generator defines them. Errors are
/// `invalid_argument`.
class annotations {
 public:
  explicit annotations(connect::value json) : json_(std::move(json)) {}

  /// Null if it is absent.
  const connect::value& take(std::string_view name);
  /// `range`, or `usual` without one. A missing bound is that of `limits`.
  [[nodiscard]] result<integer_range> take_integer_range(integer_range limits, integer_range usual);
  [[nodiscard]] result<real_range> take_real_range(double magnitude_max, real_range usual);
  /// `length`; without one, from 8 to 15.
  [[nodiscard]] result<integer_range> take_length();
  /// The names that nobody has taken, separated by commas.
  [[nodiscard]] std::string unused() const;

 private:
  connect::value json_;
  std::set<std::string, std::less<>> taken_;
};

[[nodiscard]] std::unexpected<error> bad_annotation(std::string why);
/// Any JSON number.
[[nodiscard]] result<double> real_of(const connect::value& json, std::string_view name);

}  // namespace moldau::connectors::datagen
