#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace moldau::views {

/// A sum of doubles without rounding, so that a removed number leaves no trace in it.
class exact_sum {
 public:
  /// Throws `invalid_record` if finite numbers overflow.
  void add(double number, std::int64_t weight);
  /// The nearest double.
  [[nodiscard]] double round() const;

  void append_to(std::string& to) const;
  void take_from(std::string_view& from);

 private:
  void add_finite(double number);

  std::int64_t positive_infinities_ = 0;
  std::int64_t negative_infinities_ = 0;
  std::int64_t nans_ = 0;
  /// Their binary digits don't overlap, and the smallest is first (Shewchuk's expansions).
  std::vector<double> parts_;
};

}  // namespace moldau::views
