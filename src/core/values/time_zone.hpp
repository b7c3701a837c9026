#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

namespace moldau::values {

/// A fixed offset or a zone of the system's time zone database. Default: UTC. Immutable, cheap to copy, any thread.
///
/// Times are microseconds since 1970 and must stay a day away from the limits of `std::int64_t`.
class time_zone {
 public:
  /// Accepts "UTC", "+02:00", "GMT-3" and names such as "Europe/Berlin". Errors: there is no such zone.
  [[nodiscard]] static result<time_zone> find(std::string_view name);

  [[nodiscard]] bool is_fixed() const { return rules_ == nullptr; }
  /// Seconds east of UTC at that instant.
  [[nodiscard]] std::int64_t offset_s(std::int64_t utc_us) const;
  [[nodiscard]] std::int64_t to_local_us(std::int64_t utc_us) const { return utc_us + offset_s(utc_us) * 1'000'000; }
  /// As in Java's Calendar, a repeated local time is the later instant, and a skipped one moves forward.
  [[nodiscard]] std::int64_t to_utc_us(std::int64_t local_us) const;
  /// The latest instant up to `utc_us` whose local time the clock will never fall below again. It differs from
  /// `utc_us` only in the hour before clocks are set back.
  [[nodiscard]] std::int64_t settled_us(std::int64_t utc_us) const;
  /// The offset at that instant, as "+01:00".
  [[nodiscard]] std::string offset_text(std::int64_t utc_us) const;
  /// The zone's name, or its fixed offset as "+01:00".
  [[nodiscard]] const std::string& name() const { return name_; }

 private:
  struct rules;

  std::string name_ = "+00:00";
  std::int64_t fixed_offset_s_ = 0;
  std::shared_ptr<const rules> rules_;
};

}  // namespace moldau::values
