#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::connect {

/// Java's SimpleDateFormat in UTC and the locale en_US: names are English, and a year's first week is the one from
/// Sunday to Saturday that holds 1 January. Times are milliseconds since 1970.
class date_format {
 public:
  /// A run of one pattern letter, or literal text.
  struct piece {
    char letter = 0;
    std::size_t count = 0;
    std::string text = {};
  };

  /// Errors: `errc::invalid_argument` for a pattern that Java refuses.
  [[nodiscard]] static result<date_format> compile(std::string_view pattern);

  struct precise_time {
    std::int64_t ms = 0;
    /// Below a millisecond.
    std::int32_t ns = 0;
  };

  [[nodiscard]] std::string format(std::int64_t time_ms) const;
  /// Unlike in Java, S is a fraction of a second.
  [[nodiscard]] std::string format_exactly(precise_time time) const;
  /// S is a fraction of a second. Errors: `bad_data`, also where `parse` would change the text's meaning. With
  /// `is_date`, a time may follow the format's end.
  [[nodiscard]] result<precise_time> parse_exactly(std::string_view text, std::int64_t now_ms, bool is_date) const;
  /// The number of S.
  [[nodiscard]] int fraction_digits() const;
  [[nodiscard]] bool has_zone() const;

  /// As lenient as Java: the 31st of April is the 1st of May, and text after the last field is ignored. A two-digit
  /// year lies between 80 years before `now_ms` and 20 years after it. Errors: `bad_data`.
  /// `surprise`, if given, is set to a sentence when that leniency has changed the text's meaning.
  [[nodiscard]] result<std::int64_t> parse(std::string_view text, std::int64_t now_ms,
                                           std::string_view* surprise = nullptr) const;
  /// Names a letter that is probably mistaken for another, such as Y for y. Empty if there is none.
  [[nodiscard]] std::string_view pattern_surprise(bool is_exact = false) const;

  [[nodiscard]] bool empty() const { return pieces_.empty(); }

 private:
  enum class strictness : std::uint8_t { java, exact, exact_date };
  [[nodiscard]] result<precise_time> read(std::string_view text, std::int64_t now_ms, strictness mode,
                                          std::string_view& surprise) const;

  std::string pattern_;
  std::vector<piece> pieces_;
};

}  // namespace moldau::connect
