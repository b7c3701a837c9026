#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "moldau/core/result.hpp"

namespace moldau::connectors::s3 {

/// A `path.format`. Its syntax is Joda-Time's, where `Y` is the calendar year; in Java's own patterns it isn't.
class joda_pattern {
 public:
  /// Errors: an unclosed quote, or a letter other than y, Y, x, w, M, D, d, e, H, m and s.
  [[nodiscard]] static result<joda_pattern> compile(std::string_view pattern);

  [[nodiscard]] std::string format(std::int64_t local_ms) const;
  /// Whether `text` has the form of a result of `format`.
  [[nodiscard]] bool matches(std::string_view text) const { return matches_from(0, text); }
  /// Months are then named in English.
  [[nodiscard]] bool has_month_names() const;

 private:
  /// A run of one letter, or literal text.
  struct piece {
    char letter = 0;
    std::size_t count = 0;
    std::string text = {};
  };

  [[nodiscard]] bool matches_from(std::size_t index, std::string_view text) const;

  std::vector<piece> pieces_;
};

}  // namespace moldau::connectors::s3
