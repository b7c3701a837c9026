#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace moldau::values {

/// The rule for summer time at the end of a zone file, such as "CET-1CEST,M3.5.0,M10.5.0/3" (RFC 8536, section 3.3).
class zone_rule {
 public:
  /// Nothing if the text is malformed, or has no summer time.
  [[nodiscard]] static std::optional<zone_rule> parse(std::string_view text);

  /// The seconds that local time is ahead of UTC.
  [[nodiscard]] std::int64_t offset_s(std::int64_t utc_s) const;

 private:
  /// A yearly change of the offset.
  struct change {
    /// "Mm.w.d", "Jn", which never counts the 29th of February, and "n".
    enum class form : std::uint8_t { weekday_of_month, day_without_leap, day_from_zero };

    form kind = form::day_from_zero;
    unsigned month = 1;
    /// 5 is the last one.
    unsigned week = 1;
    unsigned day = 0;
    /// In the local time before the change. It may be negative, or above a day.
    std::int64_t time_s = 7200;

    [[nodiscard]] std::int64_t day_in(std::int64_t year) const;
  };

  class reader;

  std::int64_t standard_offset_s_ = 0;
  std::int64_t summer_offset_s_ = 0;
  change start_;
  change end_;
};

}  // namespace moldau::values
